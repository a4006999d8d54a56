//! The terminal output of `faultbench probe`.

use std::collections::BTreeSet;
use std::fmt::Write;

use faultbench_checkers::history::sorting::sort_few;
use faultbench_workloads::grammar::FailedRule;
use serde_json::Value as Json;

use super::layout::{Text, field, fields, fitted};
use super::style::{DIM, DOUBT};
use super::text::{problems, word};
use crate::series::probe::Probed;
use crate::series::probe::correction::Correction;
use crate::series::probe::learning::{Learned, Line};
use crate::targets::description::Description;
use crate::targets::description::layout::NodeKind;
use crate::targets::description::restart::Restart;
use crate::targets::description::role::Stage;
use crate::text::clip::clipped;
use crate::text::shell::typed_path;
use crate::verdict::{Exit, Verdict};

/// Longer requests and answers are truncated, except with `--json`.
const ANSWER_CHARS_MAX: usize = 300;

/// The hint shown when a probe finds a violation.
const MORE_LIKELY_THE_CLIENT: &str = "the client first: these operations ran one at a time and \
 without faults, so a bug in the store is unlikely";

/// Formats one workload's calls and answers. If the probe failed, also shows the verdict.
pub fn text(probed: &Probed, verdict: &Verdict) -> String {
    let mut out = format!("{}\n", probed.workload);
    for call in &probed.calls {
        let answer = match &call.answer {
            Json::Null => "no response".to_owned(),
            answer => response(answer.clone()),
        };
        let (node, question) = (&call.node, clipped(&call.question, ANSWER_CHARS_MAX));
        let _ = writeln!(out, "  {DIM}{node}{DIM:#}  {question:<50}  {answer}");
    }
    out.extend(probed.failed_rules.as_deref().map(failed_rules));
    let exit = verdict.exit();
    let mut rest = Text::default();
    if exit == Exit::Safety {
        let _ = writeln!(rest, "  {DOUBT}contradiction{DOUBT:#}: {}", probed.sentence);
        match &probed.weaker_promise {
            Some(advice) => field(&mut rest, "what to do", advice),
            None => field(&mut rest, "look at", MORE_LIKELY_THE_CLIENT),
        }
    } else if probed.is_explained {
        let _ = writeln!(rest, "  {DOUBT}not supported{DOUBT:#}: {}", probed.sentence);
        let is_told = |problem: &str| probed.missing.iter().any(|it| it.explains(problem));
        fields(
            &mut rest,
            "also",
            probed.problems.iter().filter(|it| !is_told(it)),
        );
    } else if exit != Exit::Valid {
        let _ = writeln!(rest, "  {}: {}", word(exit), probed.sentence);
        problems(&mut rest, verdict, Some(exit));
    }
    for missing in &probed.missing {
        if !(probed.is_explained && missing.is_certain) {
            field(&mut rest, "note", &missing.problem());
        }
        field(&mut rest, "what to do", &missing.advice);
    }
    fields(&mut rest, "warning", &probed.warning);
    rest.copyable(
        "run",
        (exit != Exit::Valid).then(|| typed_path(&probed.dir)),
    );
    out + &fitted(&rest)
}

/// What the responses of all nodes have shown about the target file.
pub(crate) fn learned(learned: &Learned, file: &str) -> String {
    let file = typed_path(file);
    let mut out = lines(&format!("Added to {file}:"), &learned.added);
    let mut facts = Text::default();
    fields(&mut facts, "nodes", &learned.nodes);
    fields(&mut facts, "note", &learned.notes);
    out += &fitted(&facts);
    let advice = format!("Put these lines at the top of {file}, or use --update:");
    out += &lines(&advice, &learned.lines);
    if out.is_empty() { out } else { format!("target file\n{out}") }
}

/// What `--update` has changed in a draft.
pub(crate) fn correction(correction: &Correction, workload: &str, file: &str) -> String {
    let mut out = format!("draft {workload} in {}\n", typed_path(file));
    let all = &correction.decisions;
    for decision in all.iter().filter(|decision| decision.was_on) {
        if let Some(problem) = &decision.problem {
            let [text, problem] =
                [&decision.text, problem].map(|text| clipped(text, ANSWER_CHARS_MAX));
            let _ = writeln!(
                out,
                "  {DOUBT}switched off{DOUBT:#} in {}: {text}\n    {DIM}{problem}{DIM:#}",
                decision.list
            );
        }
    }
    let were_off = Vec::from_iter(all.iter().filter(|decision| !decision.was_on));
    let on = were_off
        .iter()
        .filter(|decision| decision.problem.is_none())
        .count();
    let _ = writeln!(
        out,
        "  Switched on {on} of the {} alternatives under `off`. The file says why the others stay there.",
        were_off.len()
    );
    if let Some(ms) = correction.settle_ms {
        let _ = writeln!(
            out,
            "  Writes take a while to show, so `settle-ms` is now {ms}."
        );
    }
    out
}

fn lines(heading: &str, lines: &[Line]) -> String {
    let mut out = if lines.is_empty() { String::new() } else { format!("  {heading}\n") };
    for Line { key, value, reason } in lines {
        let reason = clipped(reason, ANSWER_CHARS_MAX);
        let _ = writeln!(out, "    {DIM}# {reason}{DIM:#}\n    {key} = {value}");
    }
    out
}

fn failed_rules(all: &[FailedRule]) -> String {
    let mut out = match all {
        [] => "  Each rule of the grammar has succeeded.\n".to_owned(),
        _ => format!("  {DOUBT}These rules never succeeded{DOUBT:#}. Correct or remove them:\n"),
    };
    let shown = |text: &String| clipped(text, ANSWER_CHARS_MAX);
    for it in all {
        let _ = writeln!(out, "    {}: {}", it.rule, shown(&it.text));
        if let Some(request) = &it.request {
            let _ = writeln!(out, "      {DIM}request{DIM:#}  {}", shown(request));
        }
        let _ = writeln!(out, "      {DIM}error{DIM:#}    {}", shown(&it.error));
    }
    out
}

/// The type `info` already says that the outcome is unknown, so its error needs only the reason.
fn response(mut answer: Json) -> String {
    if answer["type"] == "info" && answer["error"][1].is_string() {
        answer["error"] = answer["error"][1].take();
    }
    answer.to_string().chars().take(ANSWER_CHARS_MAX).collect()
}

/// Lists the nodes of a target with roles, in an order in which they can start.
pub fn roles(description: &Description) -> String {
    let layout = &description.layout;
    // Each pass settles the depth of at least one more node.
    let mut depths = vec![0; layout.len()];
    for (node, kind) in layout.iter().flat_map(|_| layout.iter().enumerate()) {
        let awaited = kind.after.iter().map(|(other, _)| depths[other.0] + 1);
        depths[node] = awaited.max().unwrap_or(0);
    }
    let mut nodes = Vec::from_iter(layout.iter().zip(depths));
    sort_few(&mut nodes, |(_, depth)| *depth);
    let heading = ["node", "role", "runs", ""].map(str::to_owned);
    let rows = nodes.iter().map(|(kind, _)| row(description, kind));
    let rows = Vec::from_iter([heading].into_iter().chain(rows));
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let [a, b, c] = [0, 1, 2].map(|column| width(column).unwrap_or(0));
    let line = |[node, role, runs, notes]: &[String; 4]| {
        let line = format!("  {node:a$}  {role:b$}  {runs:c$}  {notes}");
        format!("{}\n", line.trim_end())
    };
    match layout.is_empty() {
        true => String::new(),
        false => format!("roles\n{}", String::from_iter(rows.iter().map(line))),
    }
}

fn row(description: &Description, kind: &NodeKind) -> [String; 4] {
    let programs = kind.processes.iter().filter_map(|it| it.command.first());
    let runs = match &kind.container {
        Some(container) => vec![&container.image],
        None => programs.collect(),
    };
    let runs = Vec::from_iter(runs.iter().map(|text| text.render(|_| None)));
    let mut notes = Vec::new();
    if description.serves.as_ref() == Some(&kind.role) {
        notes.push("serves clients".to_owned());
    }
    notes.extend(kind.once.then(|| "runs once".to_owned()));
    notes.extend((kind.restart != Restart::Never).then(|| "restarts".to_owned()));
    for (stage, word) in [
        (Stage::Started, "started"),
        (Stage::Ready, "ready"),
        (Stage::Finished, "finished"),
    ] {
        let awaited = kind.after.iter().filter(|(_, other)| *other == stage);
        let names = Vec::from_iter(awaited.map(|(node, _)| &*description.layout[node.0].name));
        let names = names.join(", ");
        notes.extend((!names.is_empty()).then(|| format!("after {names} {word}")));
    }
    if BTreeSet::from_iter(description.layout.iter().flat_map(|it| &it.networks)).len() > 1 {
        notes.push(format!("on {}", kind.networks.join(", ")));
    }
    notes.extend(kind.address.map(|address| format!("at {address}")));
    let (name, role) = (kind.name.clone(), kind.role.clone());
    [name, role, runs.join(", "), notes.join("; ")]
}
