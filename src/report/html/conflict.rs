//! The picture of one finding: its operations and the faults around them, on a time axis.

use std::cmp::Reverse;

use faultbench_checkers::check::report::Finding;
use faultbench_checkers::check::times::with_digits;
use faultbench_checkers::history::sorting::sort_few;
use maud::{Markup, html};

use super::axis::{Axis, LINE_PIXELS};
use super::picture::{Band, Clock, Failure, Outcome, Picture};
use super::texts::clipped;
use crate::report::explanation::WRONG;
use crate::verdict::explanation::Explanation;
use crate::verdict::explanation::operations::Operation;

const OPERATIONS_MAX: usize = 8;
const FAULTS_MAX: usize = 4;
const WIDTH_PIXELS: f64 = 620.0;
/// The column that names each row's process and node.
const GUTTER_PIXELS: f64 = 104.0;
const GUTTER_CHARS_MAX: usize = 13;
const LABEL_CHARS_MAX: usize = 69;
const BAR_PIXELS: f64 = 8.0;
/// The width of an operation that takes no time.
const INSTANT_PIXELS: f64 = 4.0;
const FAULT_ROW_PIXELS: f64 = 20.0;

/// A bar with its labels.
struct Row {
    /// The process, and its node if that is known.
    who: Vec<String>,
    /// One line for each step, and for each remark on a step.
    lines: Vec<String>,
    begin: i64,
    end: i64,
    outcome: Outcome,
    is_wrong: bool,
}

/// Draws nothing if the finding has neither operations nor a time.
pub fn figure(picture: &Picture, failure: &Failure, found: &Finding, told: &Explanation) -> Markup {
    let operations = chosen(&told.operations).into_iter();
    let mut rows = Vec::from_iter(operations.map(|it| Row::of(picture, failure, it)));
    if rows.is_empty() && picture.clock == Clock::Nanoseconds {
        rows.extend(found.time.map(|time| Row::moment(&told.title, time)));
    }
    let mut instants = Vec::from_iter(rows.iter().flat_map(|it| [it.begin, it.end]));
    instants.sort_unstable();
    let [first, .., last] = instants[..] else {
        return html! {};
    };
    let mut faults = faults_around(picture, &rows, first, last);
    let caption = caption(picture.clock, &rows, told.operations.len(), faults.len());
    faults.truncate(FAULTS_MAX);
    sort_few(&mut faults, |it| it.begin);
    instants.extend(
        faults
            .iter()
            .flat_map(|it| [Some(it.begin), it.end])
            .flatten(),
    );
    let axis = Axis::new(picture.clock, instants, GUTTER_PIXELS..WIDTH_PIXELS);
    let mut bottom = faults.len() as f64 * FAULT_ROW_PIXELS;
    let mut bars = Vec::new();
    for row in &rows {
        bars.push(row.draw(&axis, bottom));
        bottom += (row.lines.len() + 1) as f64 * LINE_PIXELS + 2.0;
    }
    let content = html! {
        @for (n, band) in faults.iter().enumerate() {
            (fault(&axis, band, n as f64 * FAULT_ROW_PIXELS, bottom))
        }
        @for bar in bars { (bar) }
    };
    axis.figure(bottom, &caption, &content)
}

/// If there are too many operations, the wrong ones and the others get equal room.
fn chosen(all: &[Operation]) -> Vec<&Operation> {
    let (mut wrong, others): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.wrong);
    wrong.truncate(OPERATIONS_MAX - others.len().min(OPERATIONS_MAX / 2));
    let mut chosen = Vec::from_iter(wrong.into_iter().chain(others).take(OPERATIONS_MAX));
    sort_few(&mut chosen, |it| it.indices);
    chosen
}

/// The faults between `first` and `last`, beginning with those during an operation. If there are
/// none, the last fault before that time.
fn faults_around<'a>(picture: &'a Picture, rows: &[Row], first: i64, last: i64) -> Vec<&'a Band> {
    let overlaps =
        |it: &Band, from: i64, to: i64| it.begin <= to && it.end.is_none_or(|end| end >= from);
    let all = || picture.faults.iter().map(|it| &it.band);
    let mut faults = Vec::from_iter(all().filter(|it| overlaps(it, first, last)));
    if faults.is_empty() {
        faults.extend(all().filter(|it| it.begin < first).max_by_key(|it| it.end));
    }
    sort_few(&mut faults, |it| {
        let during = rows.iter().filter(|row| overlaps(it, row.begin, row.end));
        Reverse(during.map(|row| row.is_wrong).max())
    });
    faults
}

fn caption(clock: Clock, rows: &[Row], operations: usize, faults: usize) -> String {
    let mut text = String::from(match clock {
        Clock::Nanoseconds => "The axis keeps the order of events, but is not to scale.",
        Clock::Indices => "The history has no times, so the axis shows the order of its events.",
    });
    if rows.iter().any(Row::is_unknown) {
        text += " An operation with a dashed line may take effect later, or never.";
    }
    for (all, most, what) in [
        (operations, OPERATIONS_MAX, "operations"),
        (faults, FAULTS_MAX, "faults"),
    ] {
        if all > most {
            text += &format!(" Only {most} of {all} {what} are drawn.");
        }
    }
    text
}

fn fault(axis: &Axis, band: &Band, top: f64, bottom: f64) -> Markup {
    let begin = with_digits(band.begin, 2);
    let when = match band.end {
        Some(end) => format!(", {begin}–{} s", with_digits(end, 2)),
        None => format!(", from {begin} s"),
    };
    let label = clipped(&band.name(), LABEL_CHARS_MAX.saturating_sub(when.len())) + &when;
    let y = top + LINE_PIXELS - 2.0;
    html! {
        (axis.shade(band, top, bottom))
        (axis.shade(band, top, top + FAULT_ROW_PIXELS))
        text.soft x="0" y=(y) { "fault" }
        text x=(axis.text_x(axis.x(band.begin) + 4.0, &label)) y=(y) { (label) }
    }
}

impl Row {
    fn of(picture: &Picture, failure: &Failure, op: &Operation) -> Row {
        let [begin, end] = match (picture.clock, op.begin_ns) {
            (Clock::Nanoseconds, Some(begin)) => [begin, op.end_ns.unwrap_or(begin)],
            _ => op.indices.map(|it| i64::try_from(it).unwrap_or(i64::MAX)),
        };
        let mut bars = failure.ops.iter().map(|row| &picture.ops[*row as usize]);
        let bar = bars.find(|bar| bar.invoke == op.indices[0]);
        let mut lines = Vec::new();
        for (request, response) in &op.steps {
            let arrow = if response.is_empty() { "" } else { " → " };
            lines.push(format!("{request}{arrow}{response}"));
            let note = op.notes.iter().find(|note| note.0 == *request);
            lines.extend(note.map(|note| format!("({})", note.1)));
        }
        if let (Some(label), Some(first)) = (&op.label, lines.first_mut()) {
            *first = format!("{label}: {first}");
        }
        let mut who = vec![format!("process {}", op.process)];
        who.extend(op.node.iter().map(|node| format!("on {node}")));
        Row {
            who,
            lines,
            begin,
            end: end.max(begin),
            outcome: bar.map_or(Outcome::Ok, |bar| bar.outcome),
            is_wrong: op.wrong,
        }
    }

    /// A finding without operations, such as a failed assertion.
    fn moment(title: &str, time: i64) -> Row {
        Row {
            who: Vec::new(),
            lines: vec![title.to_owned()],
            begin: time,
            end: time,
            outcome: Outcome::Ok,
            is_wrong: true,
        }
    }

    fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::Info | Outcome::Open)
    }

    fn draw(&self, axis: &Axis, top: f64) -> Markup {
        let class = match self.outcome {
            _ if self.is_wrong => "wrong",
            Outcome::Ok => "ok",
            Outcome::Fail => "fail",
            Outcome::Info | Outcome::Open => "info",
        };
        let lines = Vec::from_iter(self.lines.iter().enumerate().map(|(n, line)| match n {
            0 if self.is_wrong => clipped(&format!("{WRONG} {line}"), LABEL_CHARS_MAX),
            _ => clipped(line, LABEL_CHARS_MAX),
        }));
        let (left, right) = (axis.x(self.begin), axis.x(self.end));
        let text_x = lines.iter().fold(left, |x, line| axis.text_x(x, line));
        let baseline = |n: usize| top + (n + 1) as f64 * LINE_PIXELS - 2.0;
        let y = top + lines.len() as f64 * LINE_PIXELS + 4.0;
        html! {
            line.grid x1="0" x2=(axis.pixels.end) y1=(top) y2=(top) {}
            @for (n, who) in self.who.iter().enumerate() {
                text.soft x="0" y=(baseline(n)) { (clipped(who, GUTTER_CHARS_MAX)) }
            }
            g.(class) {
                @for (n, line) in lines.iter().enumerate() {
                    text x=(text_x) y=(baseline(n)) { (line) }
                }
                @if self.is_unknown() {
                    @let middle = y + BAR_PIXELS / 2.0;
                    line.dashed x1=(right) x2=(axis.pixels.end) y1=(middle) y2=(middle) {}
                }
                @let width = (right - left).max(INSTANT_PIXELS);
                rect x=(left) y=(y) width=(width) height=(BAR_PIXELS) rx="2" {}
            }
        }
    }
}
