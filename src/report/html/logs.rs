//! The page's log pane, and the unusual lines of its failures. `logs.js` fills the pane.

use std::collections::BinaryHeap;

use maud::{Markup, html};
use serde::Serialize;

use crate::report::logs::{repeats, seconds, why_untimed};
use crate::report::markup::{encoded, inert};
use crate::text::clip::clipped;
use crate::verdict::logs::baseline::Baseline;
use crate::verdict::logs::line::{Line, Source, UnusualLine};
use crate::verdict::logs::{Logs, Span, WHOLE_RUN, window};
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// What the lines may add to the size of a page.
pub const PANE_BYTES_MAX: usize = 4 << 20;
/// The lines are chosen from this much of the logs, up to the end of the last failure's window.
pub const PANE_READ_BYTES_MAX: u64 = 8 << 20;
const LINE_CHARS_MAX: usize = 1000;
/// What a line's numbers take in the page, at most.
const COLUMNS_BYTES: usize = 40;
/// This many rare lines are kept wherever they are. Further ones compete like any other line.
const PREFERRED_RARE_MAX: usize = 1000;

#[derive(Debug, Default)]
pub struct LogPane {
    sources: Vec<Source>,
    /// In the order of their arrival.
    lines: Vec<Kept>,
    notes: Vec<String>,
}

/// The greatest is the first to be left out.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Kept {
    is_ordinary: bool,
    distance_ns: u64,
    /// Counts down, so that earlier lines go first.
    order: i64,
    time_ns: i64,
    source: usize,
    number: u64,
    is_rare: bool,
    text: String,
    bytes: usize,
}

/// The lines as columns.
#[derive(Default, Serialize)]
pub(super) struct PaneData<'a> {
    sources: Vec<SourceData<'a>>,
    at: Vec<i64>,
    source: Vec<usize>,
    number: Vec<u64>,
    rare: Vec<u8>,
    text: Vec<&'a str>,
}

#[derive(Serialize)]
struct SourceData<'a> {
    node: &'a str,
    file: &'a str,
    label: String,
}

impl LogPane {
    /// Without results, no line is marked as rare.
    pub fn of(run: &RunDir, results: Option<&Results>) -> LogPane {
        let logs = Logs::open(run);
        let baseline = results.map(|results| Baseline::of(run, &logs, results));
        let windows = results.map(window::of_failures).unwrap_or_default();
        let failures = Vec::from_iter(windows.into_iter().map(|it| it.span));
        let is_rare = |line: &Line| baseline.as_ref().is_some_and(|it| it.is_rare(line));
        LogPane::within(&logs, &failures, is_rare, PANE_BYTES_MAX)
    }

    fn within(
        logs: &Logs,
        failures: &[Span],
        is_rare: impl Fn(&Line) -> bool,
        bytes_max: usize,
    ) -> LogPane {
        let sources = Vec::from_iter(logs.sources().cloned());
        let mut is_partial = logs.end_of(WHOLE_RUN, PANE_READ_BYTES_MAX) != WHOLE_RUN;
        let end = failures.iter().map(|it| *it.end()).max();
        let end = end.filter(|_| is_partial).unwrap_or(i64::MAX);
        let read = logs.lines(logs.end_of(i64::MIN..=end, PANE_READ_BYTES_MAX));
        let (mut kept, mut bytes, mut rare) = (BinaryHeap::new(), 0, 0);
        for (line, n) in read.zip(0_i64..) {
            let distance = |it: &Span| line.time_ns.clamp(*it.start(), *it.end());
            let distances = failures
                .iter()
                .map(|it| distance(it).abs_diff(line.time_ns));
            let is_rare = is_rare(&line);
            rare += usize::from(is_rare);
            let text = match line.text.len() {
                ..=LINE_CHARS_MAX => line.text,
                _ => clipped(&line.text, LINE_CHARS_MAX),
            };
            let line = Kept {
                is_ordinary: !is_rare || rare > PREFERRED_RARE_MAX,
                distance_ns: distances.min().unwrap_or(0),
                order: -n,
                time_ns: line.time_ns,
                source: sources.iter().take_while(|it| *it != line.source).count(),
                number: line.number,
                is_rare,
                bytes: inert(&serde_json::json!(text).to_string()).len() + COLUMNS_BYTES,
                text,
            };
            bytes += line.bytes;
            kept.push(line);
            while bytes > bytes_max {
                bytes -= kept.pop().map_or(bytes, |line| line.bytes);
                is_partial = true;
            }
        }
        let mut lines = kept.into_vec();
        lines.sort_by_key(|line| -line.order);
        let partial = is_partial.then(|| {
            let count = lines.len();
            format!("To keep the page small, it has only {count} lines; `faultbench logs` has all.")
        });
        let notes = partial.into_iter().chain(why_untimed(logs));
        LogPane {
            notes: notes.chain(logs.problems.clone()).collect(),
            sources,
            lines,
        }
    }

    /// `origin` is the time at the left edge of the timeline.
    pub(super) fn data(&self, origin: i64) -> PaneData<'_> {
        let mut data = PaneData::default();
        for source in &self.sources {
            let (node, file, label) = (&*source.node, &*source.file, source.label());
            data.sources.push(SourceData { node, file, label });
        }
        for line in &self.lines {
            data.at.push(line.time_ns.saturating_sub(origin));
            data.source.push(line.source);
            data.number.push(line.number);
            data.rare.push(line.is_rare.into());
            data.text.push(&line.text);
        }
        data
    }

    pub(super) fn section(&self) -> Markup {
        let nodes = self.sources.chunk_by(|a, b| a.node == b.node);
        html! {
            @if !self.sources.is_empty() {
                section id="logs" aria-label="Logs of the nodes" {
                    .tools hidden {
                        input id="log-search" type="search" placeholder="Search the logs"
                            aria-label="Search the logs";
                        label.group { "Node " select id="log-node" {} }
                        label.group { input id="log-rare" type="checkbox"; "Only rare lines" }
                        output id="log-count" {}
                    }
                    div id="log-pane" tabindex="0" role="group" aria-label="Log lines" hidden {
                        div id="log-rows" {}
                    }
                    @for note in &self.notes { p.window { (note) } }
                    dl.setup {
                        @for logs in nodes {
                            div { dt { (logs[0].node) } dd { @for log in logs { (link(log)) " " } } }
                        }
                    }
                }
            }
        }
    }
}

fn link(Source { node, file }: &Source) -> Markup {
    html! { a href=(encoded(&format!("nodes/{node}/{file}"))) { (file) } }
}

/// The unusual lines of a failure. Each time is a button that shows the line in the pane.
pub(super) fn unusual(lines: &[UnusualLine]) -> Markup {
    html! {
        @if !lines.is_empty() {
            table.unusual {
                caption { "Unusual log lines" }
                @for line in lines {
                    tr {
                        td {
                            button type="button" data-at=(line.time_ns) data-node=(line.node)
                                data-file=(line.file) data-line=(line.line) {
                                (seconds(line.time_ns))
                            }
                        }
                        td { (line.label()) }
                        td { samp { (line.text) } (repeats(line)) }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::logs::tests::logged;

    #[test]
    fn a_full_pane_keeps_rare_lines_and_those_near_the_failure() {
        let dir = tempfile::tempdir().unwrap();
        // Each `<` takes six bytes in the page.
        let text = "<".repeat(100) + "\n";
        let pieces = Vec::from_iter((0..100).map(|time| (time, "n1", text.as_str())));
        let logs = Logs::open(&logged(dir.path(), &pieces));
        let pane = LogPane::within(
            &logs,
            std::slice::from_ref(&(50..=51)),
            |line| line.time_ns == 7,
            3500,
        );
        let data = pane.data(0);
        assert_eq!(data.at, [7, 49, 50, 51, 52]);
        assert_eq!(data.rare, [1, 0, 0, 0, 0]);
        assert!(inert(&serde_json::to_string(&data).unwrap()).len() < 3500);
        assert!(pane.section().into_string().contains("only 5 lines"));
    }
}
