//! Shows the requests that have led to a failure in a workload with a grammar.

use maud::{Markup, html};

use super::layout::{Text, counted};
use crate::text::clip::{clipped, escaped};
use crate::verdict::requests::Requests;

/// Introduces the requests before a crash, whose cause only shrinking can confirm.
pub const UNANSWERED: &str = "The last request on this key group was the first to go unanswered:";
const LINES_MAX: usize = 30;
const LINE_CHARS_MAX: usize = 500;
const PAGE_LINES_MAX: usize = 300;
const PAGE_LINE_CHARS_MAX: usize = 2000;

fn last_lines(requests: &Requests, lines_max: usize, chars_max: usize) -> Vec<String> {
    let earlier = requests.lines.len().saturating_sub(lines_max);
    let note = (earlier > 0).then(|| format!("… {}", counted(earlier, "earlier line")));
    let lines = requests.lines[earlier..]
        .iter()
        .map(|it| clipped(it, chars_max));
    note.into_iter().chain(lines).collect()
}

fn settings(requests: &Requests) -> Option<String> {
    Some(escaped(&requests.settings.join(", "))).filter(|it| !it.is_empty())
}

fn entry(requests: &Requests) -> Option<String> {
    Some(format!("ignore = [{}]", escaped(requests.ignore.as_ref()?)))
}

/// Indented lines, which Markdown also shows as they are.
pub fn block(requests: &Requests) -> String {
    let lines = last_lines(requests, LINES_MAX, LINE_CHARS_MAX);
    lines.iter().flat_map(|it| ["    ", it, "\n"]).collect()
}

pub fn write(out: &mut Text, requests: &Requests) {
    if !requests.lines.is_empty() {
        out.unwrapped(&(block(requests) + "\n"));
    }
    out.copyable("settings", settings(requests));
    out.copyable("if harmless", entry(requests));
}

pub fn section(requests: Option<&Requests>) -> Markup {
    html! {
        @if let Some(it) = requests.filter(|it| !it.lines.is_empty()) {
            pre tabindex="0" { (last_lines(it, PAGE_LINES_MAX, PAGE_LINE_CHARS_MAX).join("\n")) }
        }
        @if let Some(all) = requests.and_then(settings) { p { "Settings: " code { (all) } } }
        @if let Some(entry) = requests.and_then(entry) {
            p { "If this difference is harmless, add to the grammar: " code { (entry) } }
        }
    }
}
