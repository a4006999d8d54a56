//! The page's text and tables, which work without JavaScript.

use faultbench_checkers::check::report::{Finding, Report};
use faultbench_checkers::consistency::Model;
use faultbench_checkers::statistics::availability::Availability;
use faultbench_checkers::statistics::{FunctionStatistics, Scope, Statistics};
use maud::{Markup, PreEscaped, html};

use super::conflict;
use super::failures::STORY_CHARS_MAX;
use super::picture::{Fault, Picture};
use super::texts::clipped;
use crate::report::diagram::lattice::Standing;
use crate::report::explanation::{self, WRONG};
use crate::report::layout::counted;
use crate::report::markup::{row, table};
use crate::report::{next_steps, outage, requests, service};
use crate::text::shell::relative;
use crate::verdict::explanation::Explanation;
use crate::verdict::glossary;
use crate::verdict::results::Results;
use crate::verdict::unanswered::Unanswered;

/// The number of findings that are expanded when the page opens.
const FINDINGS_OPEN: usize = 1;
/// The fault table starts collapsed if it has more rows than this.
const FAULTS_OPEN: usize = 12;
/// The same for the functions, of which a grammar can have hundreds.
const FUNCTIONS_OPEN: usize = 20;
const FUNCTIONS_MAX: usize = 500;
const SCOPES_MAX: usize = 100;
const NAME_CHARS_MAX: usize = 80;

/// The list of findings. `page.js` attaches the button handlers.
pub fn findings(picture: &Picture, report: &Report, known: &[Explanation]) -> Markup {
    let items: Vec<Markup> = Explanation::of_each(&report.findings, known)
        .zip(0..picture.failures.len())
        .map(|((found, explained), n)| finding(picture, n, found, &explained))
        .collect();
    let (open, folded) = items.split_at(items.len().min(FINDINGS_OPEN));
    html! {
        @if !open.is_empty() { ol.findings { @for item in open { (item) } } }
        @if !folded.is_empty() {
            details {
                summary { (counted(folded.len(), "more finding")) }
                ol.findings start=(open.len() + 1) { @for item in folded { (item) } }
            }
        }
    }
}

/// A finding's sentence and the table of its operations.
pub fn explained(explained: &Explanation) -> Markup {
    let requests = requests::section(explained.requests.as_ref());
    html! { (sentence(explained)) (requests) (operations(explained)) }
}

/// The requests of a grammar that have probably crashed the store.
pub fn unanswered(run: &Results) -> Markup {
    html! {
        @if let Some(it) = Unanswered::of(run) {
            p { (requests::UNANSWERED) }
            (requests::section(Some(&it.requests)))
        }
    }
}

fn sentence(explained: &Explanation) -> Markup {
    html! { p { strong { (explained.title) } ": " (clipped(&explained.text, STORY_CHARS_MAX)) } }
}

/// Sets the parts between backticks as code. If they are not in pairs, the text stays as it is.
pub fn with_code(text: &str) -> Markup {
    if text.matches('`').count() % 2 == 1 {
        return html! { (text) };
    }
    html! {
        @for (n, part) in text.split('`').enumerate() {
            @if n % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// The commands that help to explain a failed run. A page outlives `latest`, so they use the path.
pub fn next_steps(run: &Results) -> Markup {
    html! {
        @for step in next_steps::of(run, &relative(&run.dir)) {
            p.next { code { (step.command) } " " (step.purpose) "." }
        }
    }
}

fn operations(explained: &Explanation) -> Markup {
    html! {
        .table.calls tabindex="0" {
            table {
                @for (n, row) in explanation::table(&explained.operations).iter().enumerate() {
                    tr class=[row[0].starts_with(WRONG).then_some("wrong")] {
                        @for cell in row { @if n == 0 { th { (cell) } } @else { td { (cell) } } }
                    }
                }
            }
        }
    }
}

fn definition(entry: glossary::Entry, example_is: &str) -> Markup {
    html! {
        p { code { (entry.name) } ": " (with_code(entry.definition)) " " (example_is) ":" }
        pre { (entry.example().collect::<Vec<_>>().join("\n")) }
    }
}

fn finding(picture: &Picture, number: usize, found: &Finding, explanation: &Explanation) -> Markup {
    let failure = &picture.failures[number];
    let bars = failure.ops.iter().map(|row| &picture.ops[*row as usize]);
    html! {
        li {
            (sentence(explanation))
            (requests::section(explanation.requests.as_ref()))
            .evidence {
                (conflict::figure(picture, failure, found, explanation))
                (operations(explanation))
            }
            @if let Some(cause) = &explanation.cause {
                p { strong { "Usual cause" } ": " (with_code(cause)) }
            }
            (super::logs::unusual(&explanation.unusual_lines))
            details {
                summary { (found.anomaly) ": definition and proof" }
                @if let Some(entry) = glossary::anomaly(found.anomaly) {
                    (definition(entry, "Example"))
                }
                @if let Some(proof) = found.proof() {
                    p { "Proof: " (clipped(&proof, STORY_CHARS_MAX)) }
                }
                @if !failure.states.is_empty() {
                    p { "Possible prior states:" @for it in &failure.states { " " code { (it) } } }
                }
                @if let Some(svg) = &failure.diagram { (diagram(svg)) }
                @if !failure.ops.is_empty() || !failure.beyond.is_empty() {
                    p.ops {
                        "Indices in the history:"
                        @for bar in bars { " " (bar.complete.unwrap_or(bar.invoke)) }
                        @for index in &failure.beyond { " " (index) " (not in the timeline)" }
                    }
                }
            }
            @if !failure.ops.is_empty() {
                button.show type="button" data-failure=(number) { "Show in the timeline" }
            }
        }
    }
}

fn diagram(svg: &str) -> Markup {
    html! { .diagram tabindex="0" { (PreEscaped(svg)) } }
}

/// Renders the section that shows which consistency models hold.
pub fn lattice(report: &Report) -> Markup {
    let claims = report.claims.iter();
    let checked = claims.filter_map(|claim| Model::from_name(claim.model));
    html! {
        @if let Some(standing) = Standing::of(report) {
            section id="models" {
                h2 { "Consistency models" }
                @for model in checked { (definition(glossary::model(model), "Forbidden")) }
                (diagram(&standing.svg()))
            }
        }
    }
}

/// A list of notes, or nothing if there are none.
pub fn notes(class: &str, notes: &[String]) -> Markup {
    html! {
        @if !notes.is_empty() {
            ul.(class) {
                @for note in notes {
                    // `clipped` has escaped the breaks before the lines of a quoted log.
                    @let text = clipped(note, STORY_CHARS_MAX).replace(r"\u{a}    | ", "\n| ");
                    li { (with_code(&text)) }
                }
            }
        }
    }
}

/// The table of faults with their nodes, outages and observed effects.
pub fn faults(picture: &Picture, statistics: Option<&Statistics>) -> Markup {
    let head = [
        "Fault",
        "from",
        "to",
        "longest outage",
        "time served",
        "evidence",
    ];
    let served = statistics.map_or(&[][..], |statistics| &statistics.faults);
    let row = |(n, fault): (usize, &Fault)| {
        let served = served.get(n).map(|scope| share(&scope.availability));
        row(
            format!("{} {}", fault.number, fault.band.name()),
            [
                seconds(Some(fault.band.begin)),
                seconds(fault.band.end),
                fault.outages.as_ref().map_or_else(unknown, outage::longest),
                served.unwrap_or_else(unknown),
                fault.evidence.clone(),
            ],
        )
    };
    let rows = picture.faults.iter().enumerate().take(SCOPES_MAX).map(row);
    let count = picture.faults.len();
    html! {
        @if count > 0 {
            section id="faults" {
                h2 { "Faults" }
                details open[count <= FAULTS_OPEN] {
                    summary { (count) " injected" }
                    (table(None, &head, rows))
                    (more(count))
                }
            }
        }
    }
}

/// The share of the time in which clients were served, as in the terminal.
fn share(of: &Availability) -> String {
    match of.client_ns {
        0 => unknown(),
        _ => service::percent(of),
    }
}

fn unknown() -> String {
    "–".to_owned()
}

fn seconds(time: Option<i64>) -> String {
    time.map_or_else(unknown, |ns| format!("{:.2} s", ns as f64 / 1e9))
}

/// A note that counts the omitted rows.
fn more(rows: usize) -> Markup {
    html! { @if rows > SCOPES_MAX { p { "… and " (rows - SCOPES_MAX) " more" } } }
}

/// Call statistics: overall, by phase and by node.
pub fn statistics(statistics: &Statistics) -> Markup {
    let parts = [
        ("By phase", "Phase", &statistics.phases),
        ("By node", "Node", &statistics.nodes),
    ];
    html! {
        (functions(&statistics.overall.functions))
        p { "Served: " (statistics.overall.availability.text()) }
        @for (title, named, found) in parts {
            @if !found.is_empty() { details { summary { (title) } (scopes(named, found)) } }
        }
    }
}

fn functions(functions: &[FunctionStatistics]) -> Markup {
    let head = [
        "Function",
        "ok",
        "failed",
        "unknown",
        "per second",
        "p50",
        "p95",
        "p99",
        "max",
    ];
    let rows = functions.iter().map(|of| {
        let ms = |ns: fn(&faultbench_checkers::statistics::Latency) -> u64| {
            let latency = of.latency.as_ref().map(ns);
            latency.map_or_else(unknown, |ns| format!("{:.1} ms", ns as f64 / 1e6))
        };
        row(
            clipped(&of.f, NAME_CHARS_MAX),
            [
                of.ok.to_string(),
                of.fail.to_string(),
                of.info.to_string(),
                of.rate.map_or_else(unknown, |rate| format!("{rate:.1}")),
                ms(|latency| latency.p50),
                ms(|latency| latency.p95),
                ms(|latency| latency.p99),
                ms(|latency| latency.max),
            ],
        )
    });
    let table = table(None, &head, rows.take(FUNCTIONS_MAX));
    html! {
        @if functions.len() <= FUNCTIONS_OPEN { (table) } @else {
            details { summary { (counted(functions.len(), "function")) } (table) }
        }
    }
}

fn scopes(named: &str, scopes: &[Scope]) -> Markup {
    let head = [named, "from", "to", "ok", "failed", "unknown", "served"];
    let rows = scopes.iter().take(SCOPES_MAX).map(|scope| {
        let sum = |count: fn(&FunctionStatistics) -> u64| {
            scope.functions.iter().map(count).sum::<u64>().to_string()
        };
        row(
            clipped(&scope.name, NAME_CHARS_MAX),
            [
                seconds(scope.begin),
                seconds(scope.end),
                sum(|of| of.ok),
                sum(|of| of.fail),
                sum(|of| of.info),
                scope.availability.text(),
            ],
        )
    });
    html! { (table(None, &head, rows)) (more(scopes.len())) }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_note_keeps_the_lines_of_a_quoted_log() {
        let note = "n1 has crashed\n    | <first>\n    | second".to_owned();
        let page = super::notes("notes", &[note]).into_string();
        assert!(
            page.contains("crashed\n| &lt;first&gt;\n| second"),
            "{page}"
        );
    }
}
