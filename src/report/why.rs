//! Presents the moment at which a failure became inevitable, with what happened just before.

use std::fmt::Write;

use maud::{Markup, html};

use super::layout::{Text, counted, field, fields};
use super::logs::seconds;
use super::style::{DIM, DOUBT};
use crate::runner::faults::FaultRecord;
use crate::series::why::evidence::{Event, Kind};
use crate::series::why::{Branches, WHY, Why};
use crate::text::clip::{clipped, escaped};

const EVENTS_IN_TERMINAL_MAX: usize = 24;
const EVENTS_ON_PAGE_MAX: usize = 100;
const TERMINAL_CHARS_MAX: usize = 160;
/// The plot's size, and the room for its labels.
const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 130.0;
const LEFT: f64 = 48.0;
const MARGIN: f64 = 24.0;

pub fn text(why: &Why) -> Text {
    let mut out = Text::from(format!("{}\n\n", sentence(why)));
    for fault in &why.evidence.faults {
        field(&mut out, &format!("fault {}", fault.id), &in_place(fault));
    }
    let events = why.evidence.most_telling(EVENTS_IN_TERMINAL_MAX);
    out.push_str(if why.evidence.faults.is_empty() { "" } else { "\n" });
    write_events(&mut out, "in the interval", &events, left_out(why, &events));
    let next = Vec::from_iter(&why.evidence.next);
    write_events(&mut out, "just after it", &next, None);
    fields(&mut out, "branches", why.branches.iter().map(outcome));
    let took = format!("{} in {:.0} s", counted(why.runs, "run"), why.seconds);
    field(&mut out, "search", &took);
    let (run, at) = (&why.run, format!("{:.3}s", why.inevitable_ns as f64 / 1e9));
    out.copyable("logs", [format!("faultbench logs {run} --around {at}")]);
    let node = events
        .iter()
        .rev()
        .map(|it| &*it.node)
        .find(|it| !it.is_empty());
    let node = node.and_then(|it| it.split('/').next()).unwrap_or("NODE");
    out.copyable(
        "look",
        [format!("faultbench replay {run} --at {at} --shell {node}")],
    );
    out
}

fn write_events(out: &mut String, heading: &str, events: &[&Event], note: Option<String>) {
    let Some(width) = events.iter().map(|it| it.node.len()).max() else {
        return;
    };
    let _ = writeln!(out, "  {DIM}{heading}{DIM:#}");
    for event in events {
        let style = match event.kind {
            Kind::Fault | Kind::Call => anstyle::Style::new().bold(),
            Kind::RareLog => DOUBT,
            Kind::File => anstyle::Style::new(),
            Kind::Log => DIM,
        };
        let (time, node, kind) = (precise(event.time_ns), &event.node, label(event.kind));
        let text = clipped(&described(event), TERMINAL_CHARS_MAX);
        let _ = writeln!(
            out,
            "  {style}{time:>10}  {node:width$}  {kind:5}  {text}{style:#}"
        );
    }
    out.extend(note.map(|note| format!("    {note}\n")));
    out.push('\n');
}

fn table(events: &[&Event]) -> Markup {
    html! {
        table.unusual {
            @for event in events {
                tr {
                    td { (precise(event.time_ns)) }
                    td { (event.node) }
                    td { (label(event.kind)) }
                    td { samp { (described(event)) } }
                }
            }
        }
    }
}

/// The result as a section of the report page.
pub fn section(why: &Why) -> String {
    let events = why.evidence.most_telling(EVENTS_ON_PAGE_MAX);
    let section = html! {
        h2 { "When the failure became inevitable" }
        p { (sentence(why)) " (" a href=(WHY) { "the data" } ")" }
        (plot(why))
        @for fault in &why.evidence.faults { p { "Fault " (fault.id) ": " (in_place(fault)) } }
        @if !events.is_empty() { h3 { "In the interval" } (table(&events)) }
        @if let Some(note) = left_out(why, &events) { p { (note) } }
        @if !why.evidence.next.is_empty() {
            h3 { "Just after it" }
            (table(&Vec::from_iter(&why.evidence.next)))
        }
    };
    section.into_string()
}

fn sentence(why: &Why) -> String {
    let (failure, to) = (escaped(&why.failure), seconds(why.inevitable_ns));
    let at_end = why
        .branches
        .iter()
        .find(|it| it.time_ns == why.inevitable_ns);
    let shown = match at_end.map_or(0, |it| it.failed) {
        0 => "it had happened by the second".to_owned(),
        failed => format!("{failed} of {failed} at the second had it"),
    };
    let mut text = match why.avoidable_ns {
        Some(from) if from >= why.inevitable_ns => format!(
            "The failure ({failure}) never became inevitable: a branch at {} still avoided it.",
            seconds(from)
        ),
        Some(from) => format!(
            "The failure ({failure}) became inevitable between {} and {to}: a branch at the first \
             time avoided it, and {shown}.",
            seconds(from)
        ),
        None if why.is_precise => format!(
            "The failure ({failure}) was inevitable when the load began, at {to}. It needs no later \
             fault: its cause is in the start-up, or the load alone brings it about."
        ),
        None => format!("The failure ({failure}) was inevitable by {to}. No branch avoided it."),
    };
    if !why.is_precise && why.avoidable_ns < Some(why.inevitable_ns) {
        text += match why.branches.iter().any(|it| it.undecided > 0) {
            true => {
                " The interval is wide, because some branches failed in another way or had no verdict."
            }
            false => {
                " The search ended early; raise --runs or --time-limit to narrow the interval."
            }
        };
    }
    text
}

fn in_place(fault: &FaultRecord) -> String {
    let what = escaped(&fault.what);
    match (fault.begin_ns.map(seconds), fault.end_ns.map(seconds)) {
        (Some(begin), Some(end)) => format!("{what}, from {begin} to {end}"),
        _ => what,
    }
}

fn precise(ns: i64) -> String {
    format!("{:.4} s", ns as f64 / 1e9)
}

fn label(kind: Kind) -> &'static str {
    match kind {
        Kind::Fault => "fault",
        Kind::Call => "op",
        Kind::RareLog => "log !",
        Kind::File => "file",
        Kind::Log => "log",
    }
}

fn described(event: &Event) -> String {
    let times = if event.count > 1 { format!(" (×{})", event.count) } else { String::new() };
    escaped(&event.text) + &times
}

fn left_out(why: &Why, shown: &[&Event]) -> Option<String> {
    let more = why.evidence.events.len() - shown.len() + why.evidence.events_left_out;
    (more > 0).then(|| format!("… and {more} more, mostly earlier"))
}

fn outcome(at: &Branches) -> String {
    let runs = at.failed + at.passed + at.undecided;
    format!("{}: {} of {runs} failed", seconds(at.time_ns), at.failed)
}

/// The share of the branches that failed, over the time at which they part from the run.
fn plot(why: &Why) -> Markup {
    let decided = Vec::from_iter(why.branches.iter().filter(|it| it.failed + it.passed > 0));
    let last = decided.iter().map(|it| it.time_ns).max().unwrap_or(0);
    let (first, last) = (
        why.load_ns,
        last.max(why.inevitable_ns).max(why.load_ns + 1),
    );
    let share = |ns: i64| (ns.max(first) - first) as f64 / (last - first) as f64;
    let x = |ns: i64| (LEFT + share(ns) * (WIDTH - LEFT - MARGIN)).round();
    let y = |share: f64| (HEIGHT - MARGIN - share * (HEIGHT - 1.5 * MARGIN)).round();
    let odds = |at: &Branches| y(f64::from(at.failed) / f64::from(at.failed + at.passed));
    let points = Vec::from_iter(
        decided
            .iter()
            .map(|at| format!("{},{}", x(at.time_ns), odds(at))),
    );
    let from = x(why.avoidable_ns.unwrap_or(first));
    html! {
        svg.odds viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) role="img"
            aria-label="The share of branches that failed, by the time at which they part from the run" {
            rect x=(from) y=(y(1.0)) width=((x(why.inevitable_ns) - from).max(2.0))
                height=(y(0.0) - y(1.0)) {}
            @for (share, label) in [(0.0, "0 %"), (1.0, "100 %")] {
                line x1=(LEFT) x2=(WIDTH - MARGIN) y1=(y(share)) y2=(y(share)) {}
                text x=(LEFT - 8.0) y=(y(share) + 4.0) text-anchor="end" { (label) }
            }
            text x=(x(first)) y=(HEIGHT - 4.0) { (seconds(first)) }
            text x=(WIDTH / 2.0) y=(HEIGHT - 4.0) text-anchor="middle" {
                "share of branches that fail, by the time of branching"
            }
            text x=(x(last)) y=(HEIGHT - 4.0) text-anchor="end" { (seconds(last)) }
            polyline points=(points.join(" ")) {}
            @for at in &decided {
                circle cx=(x(at.time_ns)) cy=(odds(at)) r="3.5" { title { (outcome(at)) } }
            }
        }
    }
}
