//! The Lamport diagram: one vertical line per participant, and one arrow per message.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, PreEscaped, html};
use svg::Node;

use super::journal::{Entry, Party};
use crate::report::diagram::ink::{self, LINE};
use crate::report::messages::lines;
use crate::verdict::explanation::operations::Operation;
use crate::verdict::results::Results;

const MESSAGES_SHOWN_MAX: usize = 48;

/// Widths in pixels.
const COLUMN: f64 = 64.0;
const TIME_COLUMN: f64 = 120.0;

const CLIENT_COLOUR: &str = "#3b82c4";
const DROPPED_COLOUR: &str = "#e5534b";

/// Renders a section of the report. `file` has all messages.
pub fn section(title: &str, results: &Results, entries: &[Entry], file: &str) -> Markup {
    let (shown, scope) = select(results, entries);
    html! {
        h2 { (title) }
        dl.setup {
            @for (name, line) in results.messages.iter().flat_map(lines) {
                div { dt { (name) } dd { (line) } }
            }
        }
        p {
            "The diagram shows " (scope) ". Time runs downward, and a dashed arrow is a dropped "
            "message. " a href=(file) { "All messages" }
        }
        .diagram tabindex="0" { (PreEscaped(svg(&shown))) }
    }
}

/// The messages of the diagram as lines of text.
pub fn text(results: &Results, entries: &[Entry]) -> String {
    let (shown, scope) = select(results, entries);
    let lines = shown
        .iter()
        .map(|entry| format!("  {:>9}  {}\n", time(entry), caption(entry)));
    format!("{}\nThe list shows {scope}.\n", lines.collect::<String>())
}

/// Returns the messages to show and a caption for them.
fn select<'a>(results: &Results, entries: &'a [Entry]) -> (Vec<&'a Entry>, &'static str) {
    if results.report.is_none() {
        let last = &entries[entries.len().saturating_sub(MESSAGES_SHOWN_MAX)..];
        return (
            last.iter().collect(),
            "the last messages before the run ended",
        );
    }
    let after_setup = || {
        entries
            .iter()
            .filter(|entry| ![&entry.from, &entry.to].contains(&&Party::SETUP))
    };
    if after_setup().nth(MESSAGES_SHOWN_MAX).is_none() {
        return (after_setup().collect(), "all messages except the setup");
    }
    let operations = results
        .explanations
        .first()
        .map_or(&[][..], |first| &first.operations);
    let around = operations
        .iter()
        .flat_map(|operation| following(operation, entries, MESSAGES_SHOWN_MAX / operations.len()));
    let around: BTreeMap<usize, &Entry> = around.map(|entry| (entry.sent, entry)).collect();
    if around.is_empty() {
        return (
            after_setup().take(MESSAGES_SHOWN_MAX).collect(),
            "the first messages after the setup",
        );
    }
    (
        around.into_values().collect(),
        "the operations of the first finding, and the messages that followed them",
    )
}

/// An operation's requests and replies, plus up to `count` server messages that the operation may
/// have caused.
fn following<'a>(operation: &Operation, entries: &'a [Entry], count: usize) -> Vec<&'a Entry> {
    /// Include messages sent up to this long after the operation ends.
    const EFFECTS_MS: u64 = 1000;
    let [begin_ms, end_ms] =
        [operation.begin_ns, operation.end_ns].map(|ns| ns.unwrap_or(0) as u64 / 1_000_000);
    let Ok(client) = operation.process.parse().map(Party::Client) else {
        return Vec::new();
    };
    let later = &entries[entries.partition_point(|entry| entry.sent_ms < begin_ms)..];
    let (mut informed, mut shown) = (BTreeMap::new(), Vec::new());
    for entry in later
        .iter()
        .take_while(|entry| entry.sent_ms <= end_ms + EFFECTS_MS)
    {
        let is_own = [&entry.from, &entry.to].contains(&&client) && entry.sent_ms <= end_ms;
        let is_effect = !entry.from.is_client()
            && !entry.to.is_client()
            && informed
                .get(&entry.from)
                .is_some_and(|since| *since < entry.sent);
        if is_own || is_effect && shown.len() < count {
            shown.push(entry);
            if let Some((arrival, None)) = entry.arrivals.first() {
                informed.entry(&entry.to).or_insert(*arrival);
            }
        }
    }
    shown
}

fn time(entry: &Entry) -> String {
    format!("{:.3} s", entry.sent_ms as f64 / 1e3)
}

fn caption(entry: &Entry) -> String {
    let fate = match &entry.arrivals[..] {
        [] => "  (in flight)".to_owned(),
        [(_, Some(reason))] => format!("  ✗ dropped: {reason}"),
        [_] => String::new(),
        _ => "  (duplicated)".to_owned(),
    };
    format!("{} → {}  {}{fate}", entry.from, entry.to, entry.label)
}

/// The participant on whose vertical line `party` is drawn. All clients share the first line.
fn lane(party: &Party) -> Party {
    if party.is_client() { Party::SETUP } else { party.clone() }
}

fn svg(entries: &[&Entry]) -> String {
    let ends = entries.iter().flat_map(|entry| [&entry.from, &entry.to]);
    let mut lanes = BTreeSet::new();
    lanes.extend(ends.map(lane));
    let x = |party: &Party| TIME_COLUMN + COLUMN * lanes.range(..lane(party)).count() as f64;
    // Collect each event's height, then turn the heights into y positions with a running sum.
    let mut y = BTreeMap::new();
    y.extend(entries.iter().map(|entry| (entry.sent, LINE)));
    let arrivals = entries.iter().flat_map(|entry| &entry.arrivals);
    y.extend(arrivals.map(|(moment, _)| (*moment, LINE / 3.0)));
    let mut bottom = 1.5 * LINE;
    for position in y.values_mut() {
        bottom += *position;
        *position = bottom.round();
    }
    let captions = TIME_COLUMN + COLUMN * (lanes.len() as f64 - 0.5);
    let widest = entries
        .iter()
        .map(|entry| ink::width(&caption(entry)))
        .fold(0.0, f64::max);
    let mut document = ink::document(captions + widest + LINE, bottom + LINE, "Lamport diagram");
    for party in &lanes {
        let name = if party.is_client() { "clients".to_owned() } else { party.to_string() };
        document.append(ink::text(x(party), LINE, &name).set("text-anchor", "middle"));
        let line = format!("M{},{} V{}", x(party), 1.5 * LINE, bottom + LINE);
        document.append(ink::stroke(line, "currentColor").set("opacity", 0.25));
    }
    for entry in entries {
        let top = y[&entry.sent];
        let colour = if entry.from.is_client() || entry.to.is_client() {
            CLIENT_COLOUR
        } else {
            "currentColor"
        };
        document.append(ink::text(0.0, top + LINE / 4.0, &time(entry)));
        document.append(ink::text(captions, top + LINE / 4.0, &caption(entry)).set("fill", colour));
        for (arrival, dropped) in &entry.arrivals {
            let path = format!("M{},{top} L{},{}", x(&entry.from), x(&entry.to), y[arrival]);
            let arrow = match dropped {
                Some(_) => ink::stroke(path, DROPPED_COLOUR).set("stroke-dasharray", "4 3"),
                None => ink::stroke(path, colour),
            };
            document.append(
                arrow
                    .set("stroke-width", 1)
                    .set("marker-end", "url(#arrow)"),
            );
        }
    }
    document.to_string()
}
