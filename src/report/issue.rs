//! The text of a failing run for an issue tracker, in Markdown.

mod repeats;
mod storage;

use std::collections::BTreeSet;
use std::fmt::Write;

use faultbench_checkers::OpType;
use faultbench_checkers::check::times::with_digits;
use faultbench_checkers::history::sorting::sort_few;

use super::{explanation, requests};
use crate::plan::manifest::{COPIES, Manifest};
use crate::series::gate::markdown::{code, text};
use crate::series::shrink::example::FAULT_ROW;
use crate::text::clip::{clipped, escaped};
use crate::text::file::editable;
use crate::text::names::counted;
use crate::text::secret;
use crate::text::shell::quote;
use crate::verdict::explanation::operations::Operation;
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, cannot_write};
use crate::verdict::unanswered::Unanswered;
use crate::verdict::{Exit, sentence};
use repeats::Repeats;
pub(crate) use repeats::{note_case, note_replay, note_smallest};

/// The most lines of a list or a block. The run's directory has the rest.
const LINES_MAX: usize = 14;
const LINE_CHARS_MAX: usize = 220;
const PARAGRAPH_CHARS_MAX: usize = 1200;

/// Writes nothing unless the store has failed.
pub(crate) fn write(dir: &RunDir, results: &Results) -> Result<(), String> {
    let has_failed = matches!(results.verdict.exit(), Exit::Safety | Exit::Liveness);
    let Some(manifest) = Manifest::read(dir.path())?.filter(|_| has_failed) else {
        return Ok(());
    };
    let issue = Issue {
        dir,
        results,
        manifest,
        repeats: Repeats::of(dir),
    };
    let sections = [
        issue.failure(),
        issue.steps(),
        issue.storage(),
        issue.again(),
        issue.setup(),
    ];
    let all = Vec::from_iter(sections.into_iter().filter(|it| !it.is_empty())).join("\n");
    // The reader has the directory in another place.
    let all = all
        .replace(&text(&format!("{}/", results.dir)), "")
        .replace(&format!("{}/", results.dir), "");
    editable::write(&dir.issue(), all.as_bytes())
        .map(drop)
        .map_err(|error| cannot_write(&dir.issue(), &error))
}

struct Issue<'a> {
    dir: &'a RunDir,
    results: &'a Results,
    manifest: Manifest,
    repeats: Repeats,
}

impl Issue<'_> {
    fn failure(&self) -> String {
        let results = self.results;
        let first = results
            .explanations
            .first()
            .filter(|_| results.verdict.exit() == Exit::Safety);
        let title = first.map(|it| it.title.clone());
        let title = title.or_else(|| Some(results.symptoms.first()?.to_string()));
        let title = clipped(&title.unwrap_or_default(), LINE_CHARS_MAX);
        let mut out = format!(
            "# {}: {}\n\n",
            text(results.setting.target_name()),
            text(&title)
        );
        let expected = match &results.report {
            _ if results.verdict.exit() == Exit::Liveness => {
                "no node fails, and all serve again once the faults have ended"
            }
            _ if results.setting.program.is_some() => "the test program passes",
            Some(report) => &report.promise,
            None => "consistency",
        };
        let _ = writeln!(out, "**Expected:** {}.\n", text(expected));
        let _ = writeln!(out, "**Observed:** {}", prose(sentence::headline(results)));
        if let Some(first) = first {
            let _ = write!(
                out,
                "\nIn detail: {}\n{}",
                prose(&first.text),
                calls(&first.operations, first.requests.as_ref())
            );
        } else if let Some((_, log)) = results
            .verdict
            .liveness
            .problems
            .first()
            .and_then(|it| it.split_once('\n'))
        {
            out += &block(log.lines());
        }
        if let Some(it) = Unanswered::of(results) {
            let _ = write!(
                out,
                "\n{}\n\n{}",
                requests::UNANSWERED,
                requests::block(&it.requests)
            );
        }
        out
    }

    fn steps(&self) -> String {
        let setting = &self.results.setting;
        let load = match &setting.program {
            Some(it) => format!(
                "Run {}.",
                code(&Vec::from_iter(it.argv.iter().map(|it| quote(it))).join(" "))
            ),
            None => format!(
                "Run the workload {} with {}, at {} operations/s.",
                code(&setting.workload),
                counted(setting.concurrency, "client"),
                setting.rate_per_s
            ),
        };
        let mut faults = Vec::from_iter(self.results.faults.iter().filter(|it| it.was_injected()));
        sort_few(&mut faults, |it| it.begin_ns);
        let at = |ns: Option<i64>| with_digits(ns.unwrap_or_default(), 2);
        let faults = faults.iter().map(|it| {
            let when = it
                .when
                .as_ref()
                .map(|when| format!(" {when}"))
                .unwrap_or_default();
            let until = it.end_ns.filter(|_| it.end_ns != it.begin_ns);
            let until = until
                .map(|_| format!(", until {} s", at(it.end_ns)))
                .unwrap_or_default();
            format!(
                "At {} s: {}{until}.",
                at(it.begin_ns),
                text(&format!("{}{when}", it.in_words(&setting.topology())))
            )
        });
        let mut out = "## Steps\n\n".to_owned();
        let steps = [format!("Start {}.", counted(setting.nodes, "node")), load]
            .into_iter()
            .chain(faults)
            .chain(self.sequel());
        for (number, step) in (1..).zip(few(steps)) {
            let _ = writeln!(out, "{number}. {step}");
        }
        if let Some(it) = &self.repeats.smallest {
            let size = format!(
                "{} and {}",
                counted(it.calls, "operation"),
                counted(it.faults, "fault")
            );
            let _ = write!(
                out,
                "\nThe plan in `{}` needs only {size}:\n{}",
                it.file(),
                calls(&it.operations, it.requests.as_ref())
            );
            out.extend(
                it.text
                    .iter()
                    .map(|it| format!("\nResult: {}\n", prose(it))),
            );
        }
        out
    }

    /// The step after the last fault, if the failure has shown only then.
    fn sequel(&self) -> Option<String> {
        let first = self.results.explanations.first()?;
        let wrong = first.operations.iter().find(|it| it.wrong)?;
        let ends = self.results.faults.iter().filter_map(|it| it.end_ns);
        let last_ns = ends.max()?;
        let history = self.dir.history_reader().ok()?.map_while(Result::ok);
        let before = history.take_while(|it| it.index < wrong.indices[0]);
        let mut after = before.filter(|it| it.time > Some(last_ns) && it.kind == OpType::Ok);
        let is_restarted = self
            .results
            .restarted_ns
            .is_some_and(|it| Some(it) < wrong.begin_ns);
        (is_restarted || after.any(|it| it.f == "reopen")).then(|| {
            "After the recovery, make more updates, and then restart or reopen the store."
                .to_owned()
        })
    }

    fn again(&self) -> String {
        let mut commands = vec!["faultbench replay ./RUN".to_owned()];
        commands.extend(
            self.repeats
                .smallest
                .as_ref()
                .map(|it| format!("{}/{}", commands[0], it.file())),
        );
        let given = self.results.setting.given_text();
        let secrets = BTreeSet::from_iter(secret::names_in(&given)).into_iter();
        commands.splice(
            ..0,
            secrets.map(|it| format!("export {}=YOUR-OWN", secret::variable(it))),
        );
        let often = self.repeats.in_words(self.results);
        format!(
            "## To repeat it\n\nUnpack the run's directory, which is `RUN` below. A replay executes the commands in its `{COPIES}`.\n{}\n{often}\n",
            block(commands)
        )
    }

    fn setup(&self) -> String {
        let results = self.results;
        let setting = &results.setting;
        let mut lines = vec![format!(
            "{}: {}",
            text(setting.target_name()),
            results
                .target_version
                .as_deref()
                .map_or("the target has no `version`".to_owned(), code)
        )];
        lines.extend(self.manifest.programs.iter().map(|(path, hash)| {
            format!(
                "{}: SHA-256 `{hash:.16}`",
                code(&path.file_name().unwrap_or_default().to_string_lossy())
            )
        }));
        lines.extend(setting.images.iter().map(|(name, image)| {
            format!(
                "image {}: {}",
                code(name),
                code(image.digest.as_deref().unwrap_or("no digest"))
            )
        }));
        let options = setting
            .options
            .iter()
            .map(|(name, value)| code(&format!("{name}={value}")));
        let options = options.chain(setting.bug.iter().map(|it| code(&format!("--bug {it}"))));
        let options = Vec::from_iter(options.chain([format!("seed {}", setting.seed)]));
        let mut lines = few(lines);
        lines.push(format!("settings: {}", options.join(", ")));
        lines.push(format!(
            "faultbench {}, on {}",
            text(&self.manifest.faultbench),
            text(&results.machine)
        ));
        let left_out = self
            .manifest
            .left_out
            .iter()
            .map(|it| format!("left out: {}, since {}", code(&it.what), prose(&it.why)));
        lines.extend(few(left_out));
        for (what, files) in [
            ("a secret was overwritten in", &self.manifest.overwritten),
            ("not searched for secrets:", &self.manifest.unsearched),
        ] {
            lines.extend(few(files.iter().map(|it| format!("{what} {}", code(it)))));
        }
        format!("## Versions and settings\n\n- {}\n", lines.join("\n- "))
    }
}

/// Escapes a sentence of faultbench, in which backticks mark names.
fn prose(sentence: &str) -> String {
    let sentence = clipped(&sentence, PARAGRAPH_CHARS_MAX);
    if !sentence.matches('`').count().is_multiple_of(2) {
        return text(&sentence);
    }
    let parts = sentence.split('`').enumerate();
    parts
        .map(|(at, part)| if at % 2 == 0 || part.is_empty() { text(part) } else { code(part) })
        .collect()
}

fn few(lines: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut lines = Vec::from_iter(lines);
    if lines.len() > LINES_MAX + 1 {
        let more = lines.split_off(LINES_MAX).len();
        lines.push(format!("… and {more} more"));
    }
    lines
}

/// A block of code, with an empty line before it. Its indentation cannot be ended by its text.
fn block(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let lines = lines
        .into_iter()
        .map(|it| clipped(&escaped(it.as_ref().trim_end()), LINE_CHARS_MAX));
    let lines = String::from_iter(few(lines).iter().map(|it| format!("    {it}\n")));
    if lines.is_empty() { lines } else { format!("\n{lines}") }
}

fn calls(operations: &[Operation], requests: Option<&Requests>) -> String {
    if let Some(requests) = requests {
        return format!("\n{}", requests::block(requests));
    }
    let mut rows = operations.to_vec();
    // A table that is too long must not lose the wrong response, or the faults before it.
    if rows.len() > LINES_MAX {
        rows.retain(|it| it.wrong || !it.notes.is_empty() || it.process == FAULT_ROW);
        rows.drain(..rows.len().saturating_sub(LINES_MAX - 1));
    }
    let mut table = String::new();
    explanation::write_table(&mut table, &rows);
    if rows.len() < operations.len() {
        table = format!("{}\n… and other operations", table.trim_end());
    }
    block(
        anstream::adapter::strip_str(&table)
            .to_string()
            .trim_end()
            .lines(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_table_keeps_its_wrong_response() {
        let row = |at: u32| Operation {
            steps: vec![(format!("read key {at}"), "nil".to_owned())],
            wrong: at == 40,
            ..Operation::default()
        };
        let table = calls(&Vec::from_iter((0..60).map(row)), None);
        assert!(table.contains("read key 40"), "{table}");
    }

    #[test]
    fn the_text_of_a_store_stays_text() {
        assert_eq!(prose("lost `a*b` <img> *x*"), "lost `a*b` &lt;img> \\*x\\*");
        assert_eq!(prose("a ` [b](c)"), "a \\` \\[b\\](c)");
        assert_eq!(block(["```", "a\n# b"]), "\n    ```\n    a\\u{a}# b\n");
    }
}
