//! Picks the few rare log lines that are most likely to explain a failure.
//!
//! Most rare lines merely echo a fault: every node reports that it cannot reach another. A line
//! ranks higher if it is severe, speaks of stored data, comes from a node that the failure names,
//! or occurs only once. The ranking knows no particular target.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::history::sorting::sort_few;
use serde_json::Value as Json;

use super::Logs;
use super::baseline::Baseline;
use super::line::{Line, UnusualLine};
use super::window::{self, Window};
use crate::text::clip::clipped;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// The number of lines for each failure, and the number of failures that get any.
pub const UNUSUAL_LINES_MAX: usize = 5;
pub const FAILURES_MAX: usize = 10;
/// Only this much at the end of a window is read.
pub const WINDOW_BYTES_MAX: u64 = 8 << 20;
const TEXT_CHARS_MAX: usize = 300;
/// Messages that are this alike differ only in a name, so just one is shown.
const SAME_LIKENESS_MIN: f64 = 0.75;

/// The score of a log level. The first of these words in a line counts.
const LEVELS: [(f64, &str); 5] = [
    (
        6.0,
        "panic panicked fatal ftl crit critical emerg assertion",
    ),
    (3.0, "error err severe"),
    (1.5, "warn warning wrn"),
    (0.0, "info inf notice note"),
    (-1.0, "debug dbg trace"),
];
/// How the words begin that speak of stored data, and of a broken expectation.
const OF_DATA: &str = "snapshot checkpoint compact truncat restor recover replay rollback rewind \
                       discard purg delet resync catchup corrupt checksum mismatch inconsisten \
                       conflict diverg missing skip";
/// How the words begin that speak of an unreachable peer.
const OF_NETWORK: &str = "connect disconnect reconnect dial unreachable refused timeout timed \
                          deadline socket pipe tcp network heartbeat prob unhealthy inactive";
/// The fields of a JSON line that its short form leaves out.
const ROUTINE_FIELDS: &str = "ts t time timestamp @timestamp caller logger stacktrace";

/// The lines of one message.
struct Kind<'a> {
    /// The last line, or the first if the window has no end. A node that the failure names is
    /// preferred.
    line: Line<'a>,
    count: u64,
    nodes: BTreeSet<&'a str>,
}

struct Candidate<'a> {
    kind: Kind<'a>,
    words: BTreeSet<String>,
    score: f64,
}

/// Adds unusual lines to the results of a run that failed.
pub fn add(run: &RunDir, results: &mut Results) {
    let windows = window::of_failures(results);
    if windows.is_empty() {
        return;
    }
    let logs = Logs::open(run);
    let baseline = Baseline::of(run, &logs, results);
    for (n, window) in windows.iter().take(FAILURES_MAX).enumerate() {
        let lines = within(&logs, &baseline, window, UNUSUAL_LINES_MAX);
        match results.explanations.get_mut(n) {
            Some(explanation) => explanation.unusual_lines = lines,
            None => results.unusual_lines = lines,
        }
    }
}

/// The `count` most unusual lines in the window, in the order of their arrival.
pub fn within(logs: &Logs, baseline: &Baseline, window: &Window, count: usize) -> Vec<UnusualLine> {
    let candidate = |(message, kind): (String, _)| {
        let is_new = !baseline.occurs_before(&message, *window.span.start());
        Candidate::new(kind, &message, is_new, window)
    };
    let kinds = rare_kinds(logs, baseline, window);
    let mut left = Vec::from_iter(kinds.into_iter().map(candidate));
    // Of equals, the earliest wins: a cause comes before its effects.
    sort_few(&mut left, |it| {
        std::cmp::Reverse((it.kind.line.time_ns, it.kind.line.number))
    });
    let mut chosen = Vec::new();
    while chosen.len() < count {
        let best = (0..left.len()).max_by(|a, b| left[*a].score.total_cmp(&left[*b].score));
        let Some(best) = best.map(|at| left.remove(at)) else {
            break;
        };
        left.retain_mut(|other| {
            let likeness = likeness(&best.words, &other.words);
            other.score -= 4.0 * likeness.powi(2);
            likeness < SAME_LIKENESS_MIN
        });
        chosen.push(best.kind);
    }
    sort_few(&mut chosen, |kind| (kind.line.time_ns, kind.line.number));
    let unusual = |Kind { line, count, .. }| UnusualLine {
        time_ns: line.time_ns,
        node: line.source.node.clone(),
        file: line.source.file.clone(),
        line: line.number,
        text: clipped(&in_short(&line.text), TEXT_CHARS_MAX),
        count,
    };
    chosen.into_iter().map(unusual).collect()
}

fn rare_kinds<'a>(
    logs: &'a Logs,
    baseline: &Baseline,
    window: &Window,
) -> BTreeMap<String, Kind<'a>> {
    let mut kinds: BTreeMap<String, Kind> = BTreeMap::new();
    let is_named = |line: &Line| window.nodes.contains(&line.source.node);
    let lines = logs.lines(logs.end_of(window.span.clone(), WINDOW_BYTES_MAX));
    for line in lines.filter(|line| !is_stack_frame(&line.text)) {
        let Some(message) = baseline.rare_message(&line, *window.span.start()) else {
            continue;
        };
        let kind = kinds.entry(message).or_insert_with(|| Kind {
            line: line.clone(),
            count: 0,
            nodes: BTreeSet::new(),
        });
        kind.count += 1;
        kind.nodes.insert(&line.source.node);
        let has_end = *window.span.end() < i64::MAX;
        if (is_named(&line), has_end) > (is_named(&kind.line), false) {
            kind.line = line;
        }
    }
    kinds
}

impl<'a> Candidate<'a> {
    /// `is_new` is false if an earlier fault caused the message too, and no failure followed.
    fn new(kind: Kind<'a>, message: &str, is_new: bool, window: &Window) -> Candidate<'a> {
        let text = in_short(&kind.line.text).to_lowercase();
        let all = || text.split(|c: char| !c.is_alphabetic());
        let message = message.to_lowercase();
        let words = BTreeSet::from_iter(message.split([' ', '_']).map(str::to_owned));
        let begins = |word: &str, stems: &str| stems.split(' ').any(|stem| word.starts_with(stem));
        let is_of_network = all().any(|word| begins(word, OF_NETWORK));
        let traits = [
            (2.0, words.iter().any(|word| begins(word, OF_DATA))),
            (-3.5, is_of_network),
            (1.5, window.nodes.contains(&kind.line.source.node)),
            (1.0, kind.nodes.len() == 1),
            (2.0, is_new),
        ];
        let traits = traits.iter().filter(|(_, has)| *has).map(|(it, _)| it);
        let repeats = (kind.count as f64).log2().min(6.0);
        let score = all().find_map(level).unwrap_or(0.0) + traits.sum::<f64>() - 0.4 * repeats;
        Candidate { kind, words, score }
    }
}

fn level(word: &str) -> Option<f64> {
    // As in `IOException` and `KeyError`.
    let is_thrown = word.ends_with("exception") || word.ends_with("error");
    let word = if is_thrown { "error" } else { word };
    let mut levels = LEVELS.iter();
    let found = levels.find(|(_, names)| names.split(' ').any(|name| name == word));
    found.map(|(score, _)| *score)
}

/// The share of their words that two messages have in common.
fn likeness(one: &BTreeSet<String>, other: &BTreeSet<String>) -> f64 {
    let shared = one.intersection(other).count();
    shared as f64 / (one.len() + other.len() - shared).max(1) as f64
}

/// Most runtimes indent the frames of a backtrace. Go also prints bare calls, and their goroutine.
pub fn is_stack_frame(text: &str) -> bool {
    let call = text.split_once('(').filter(|_| text.ends_with(')'));
    text.starts_with("  ")
        || text.starts_with("goroutine ")
        || text.starts_with("created by ")
        || call.is_some_and(|(function, _)| !function.contains(' '))
}

/// Leaves out a line's own timestamp. A JSON line becomes its level, its message and its fields.
pub fn in_short(text: &str) -> String {
    let Ok(Json::Object(mut fields)) = serde_json::from_str(text) else {
        let is_time = |word: &&str| {
            word.contains(|c: char| c.is_ascii_digit())
                && !word.contains(|c: char| c.is_alphabetic() && c != 'T' && c != 'Z')
        };
        let words = Vec::from_iter(text.split_whitespace().skip_while(is_time));
        return words.join(" ");
    };
    let plain = |value: Json| match value {
        Json::String(text) => text,
        other => other.to_string(),
    };
    let leading = ["level", "msg", "message"].map(|name| fields.remove(name).map(plain));
    fields.retain(|name, _| !ROUTINE_FIELDS.split(' ').any(|routine| routine == name));
    let rest = fields.into_iter();
    let rest = rest.map(|(name, value)| format!("{name}={}", plain(value)));
    Vec::from_iter(leading.into_iter().flatten().chain(rest)).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_short_form_begins_with_what_the_line_says() {
        let json = r#"{"level":"warn","ts":"2026","caller":"a.go:1","msg":"slow","took":2}"#;
        assert_eq!(in_short(json), "warn slow took=2");
        let plain = "[7] 2026/01/01 12:00:00.5 [WRN] 3 peers left";
        assert_eq!(in_short(plain), "[WRN] 3 peers left");
    }

    #[test]
    fn frames_are_told_from_messages() {
        let frames = ["    at a.B.c(B.java:1)", "main.(*T).run(0xc0, {0x1, 0x2})"];
        assert_eq!(frames.map(is_stack_frame), [true; 2]);
        let messages = ["panic: closed (again)", "java.io.EOFException"];
        assert_eq!(messages.map(is_stack_frame), [false; 2]);
    }
}
