//! The part of an issue's text that shows a storage finding without faultbench.

use std::fmt::Write;
use std::fs;

use faultbench_checkers::{Op, OpType};
use serde_json::Value as Json;

use super::{Issue, LINES_MAX, block};
use crate::backend::bundle::SCRIPT;
use crate::faults::crash_states::FAMILY;
use crate::faults::fate::{self, Fate};
use crate::runner::failures::FailedState;
use crate::series::gate::markdown::code;
use crate::text::shell::quote;
use crate::verdict::explanation::operations::Operation;
use crate::verdict::run_dir::{BEGAN, REQUESTS};

/// A start of the store whose files are kept.
struct Start {
    /// Within the run's directory.
    folder: String,
    /// On the history's clock.
    at_ns: i64,
}

impl Issue<'_> {
    pub(super) fn storage(&self) -> String {
        let state = self.results.failed_states.first();
        let Some(start) = state.map_or_else(|| self.last_start(), |it| self.start_on(it)) else {
            return String::new();
        };
        let folder = &start.folder;
        let which = match state {
            Some(_) => "as the crash left them",
            None => "on which the driver last started before the failure",
        };
        let data = code(&format!("{folder}/data"));
        let mut out = format!("## Without faultbench\n\n{data} has the files {which}.\n");
        let others = state.iter().flat_map(|it| &it.other_folders);
        let others = Vec::from_iter(others.map(|it| code(&format!("{it}/data")))).join(", ");
        if !others.is_empty() {
            let _ = writeln!(
                out,
                "The damage may also be in the other nodes' files: {others}."
            );
        }
        if self.dir.path().join(SCRIPT).exists() {
            let _ = write!(
                out,
                "This starts the driver on a copy, and sends it `{REQUESTS}` from that folder:\n{}\n\
                 {}The earlier requests are in {}. A value is its number, a colon and filler.\n",
                block([format!("./{SCRIPT} {}", quote(folder))]),
                self.wrong_request(&start)
                    .map_or(String::new(), |id| format!(
                        "The response with `\"id\": {id}` is the wrong one. "
                    )),
                code(&format!("nodes/*/starts/*/{REQUESTS}"))
            );
        }
        let steps = state.map_or(&[][..], |it| &it.operations);
        if !steps.is_empty() {
            // A loss may lie far back.
            let recent = steps.len().saturating_sub(LINES_MAX / 2);
            let earlier = steps[..recent].iter().filter(|it| it.fate != Fate::Kept);
            let shown = earlier.take(LINES_MAX / 2 - 1).chain(&steps[recent..]);
            let lines = block(fate::table(shown));
            let _ = write!(
                out,
                "\nThe last file operations, and what survived. `report.html` has more.\n{lines}"
            );
        }
        out
    }

    fn wrong_call(&self) -> Option<&Operation> {
        self.results
            .explanations
            .first()?
            .operations
            .iter()
            .find(|it| it.wrong)
    }

    fn start_on(&self, state: &FailedState) -> Option<Start> {
        let crashes = self
            .results
            .faults
            .iter()
            .filter(|it| it.family == FAMILY.name);
        Some(Start {
            folder: state.folder.clone()?,
            at_ns: crashes.filter_map(|it| it.begin_ns).max().unwrap_or(0),
        })
    }

    /// The latest start that has kept its files, and came before the failure.
    fn last_start(&self) -> Option<Start> {
        let time = |text: &str| humantime::parse_rfc3339(text.trim()).ok();
        let zero = time(self.results.time_zero.as_deref()?)?;
        let failed_ns = self
            .wrong_call()
            .and_then(|it| it.end_ns)
            .unwrap_or(i64::MAX);
        let kept = self.dir.starts().into_iter().rev().filter_map(|folder| {
            let path = Some(self.dir.path().join(&folder)).filter(|it| it.join("data").is_dir())?;
            let began = time(&fs::read_to_string(path.join(BEGAN)).ok()?)?;
            Some(Start {
                folder: folder.display().to_string(),
                at_ns: began.duration_since(zero).unwrap_or_default().as_nanos() as i64,
            })
        });
        kept.into_iter().find(|it| it.at_ns <= failed_ns)
    }

    /// The id of the request that got the wrong answer. A call that failed was never sent.
    fn wrong_request(&self, start: &Start) -> Option<u64> {
        let last = self.wrong_call()?.indices[1];
        let history = self.dir.history_reader().ok()?.map_while(Result::ok);
        let is_answer =
            |it: &Op| matches!(it.kind, OpType::Ok | OpType::Info) && it.time >= Some(start.at_ns);
        let answers = history.take_while(|it| it.index <= last).filter(is_answer);
        let functions = Vec::from_iter(answers.map(|it| it.f));
        let f = functions.last()?;
        let earlier = functions.iter().filter(|it| *it == f).count() - 1;
        let sent = fs::read_to_string(self.dir.path().join(&start.folder).join(REQUESTS)).ok()?;
        let sent = sent.lines().filter_map(|it| it.parse::<Json>().ok());
        sent.filter(|it| it["f"] == **f).nth(earlier)?["id"].as_u64()
    }
}
