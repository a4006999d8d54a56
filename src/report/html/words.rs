//! The page's text and tables, which work without JavaScript.

use std::fmt::Write;

use faultbench_checkers::check::report::{Finding, Report};
use faultbench_checkers::consistency::Model;
use faultbench_checkers::statistics::availability::Availability;
use faultbench_checkers::statistics::{FunctionStatistics, Scope, Statistics};

use super::failures::STORY_CHARS_MAX;
use super::picture::{Fault, Picture};
use super::texts::clipped;
use crate::report::diagram::lattice::Standing;
use crate::report::explanation::{self, WRONG};
use crate::report::layout::counted;
use crate::report::markup::escape;
use crate::report::outage;
use crate::verdict::explanation::Explanation;
use crate::verdict::glossary;

/// The number of findings that are expanded when the page opens.
const FINDINGS_OPEN: usize = 1;
/// The fault table starts collapsed if it has more rows than this.
const FAULTS_OPEN: usize = 12;
const SCOPES_MAX: usize = 100;
const NAME_CHARS_MAX: usize = 80;

/// The list of findings. `page.js` attaches the button handlers.
pub fn findings(picture: &Picture, report: &Report, known: &[Explanation]) -> String {
    if picture.failures.is_empty() {
        return String::new();
    }
    let items: Vec<String> = Explanation::of_each(&report.findings, known)
        .zip(0..picture.failures.len())
        .map(|((found, explained), n)| finding(picture, n, found, &explained))
        .collect();
    let (open, folded) = items.split_at(items.len().min(FINDINGS_OPEN));
    let mut out = format!("<ol class=\"findings\">\n{}</ol>\n", open.concat());
    if !folded.is_empty() {
        let _ = write!(
            out,
            "<details><summary>{}</summary>\n\
             <ol class=\"findings\" start=\"{}\">\n{}</ol>\n</details>\n",
            counted(folded.len(), "more finding"),
            open.len() + 1,
            folded.concat()
        );
    }
    out
}

/// A finding's sentence and the table of its operations.
pub fn explained(explained: &Explanation) -> String {
    let (title, text) = (
        escape(&explained.title),
        escape(&clipped(&explained.text, STORY_CHARS_MAX)),
    );
    let mut out = format!("<p><strong>{title}</strong>: {text}</p>\n");
    out += "<div class=\"table calls\" tabindex=\"0\"><table>\n";
    for (n, row) in explanation::table(&explained.operations).iter().enumerate() {
        let tag = if n == 0 { "th" } else { "td" };
        out += if row[0].starts_with(WRONG) { "<tr class=\"wrong\">" } else { "<tr>" };
        out.extend(
            row.iter()
                .map(|cell| format!("<{tag}>{}</{tag}>", escape(cell))),
        );
        out += "</tr>\n";
    }
    out + "</table></div>\n"
}

fn definition(entry: glossary::Entry, example_is: &str) -> String {
    let example = escape(&entry.example().collect::<Vec<_>>().join("\n"));
    let (name, definition) = (entry.name, escape(entry.definition));
    format!("<p><code>{name}</code>: {definition} {example_is}:</p>\n<pre>{example}</pre>\n")
}

fn finding(picture: &Picture, number: usize, found: &Finding, explanation: &Explanation) -> String {
    let failure = &picture.failures[number];
    let mut out = format!(
        "<li>{}<details><summary>{}: definition and proof</summary>\n",
        explained(explanation),
        escape(found.anomaly)
    );
    out.extend(glossary::anomaly(found.anomaly).map(|entry| definition(entry, "Example")));
    if let Some(cause) = &explanation.cause {
        let _ = writeln!(out, "<p>Usual cause: {}</p>", escape(cause));
    }
    if let Some(proof) = found.proof() {
        let _ = writeln!(
            out,
            "<p>Proof: {}</p>",
            escape(&clipped(&proof, STORY_CHARS_MAX))
        );
    }
    if !failure.states.is_empty() {
        let states = failure.states.iter().map(|state| escape(state));
        let states: Vec<String> = states
            .map(|state| format!("<code>{state}</code>"))
            .collect();
        let _ = writeln!(out, "<p>Possible prior states: {}</p>", states.join(" "));
    }
    if let Some(svg) = &failure.diagram {
        out += &diagram(svg);
    }
    out += "</details>\n";
    let index = |row: &u32| {
        let bar = &picture.ops[*row as usize];
        bar.complete.unwrap_or(bar.invoke).to_string()
    };
    let mut indices: Vec<String> = failure.ops.iter().map(index).collect();
    let beyond = failure.beyond.iter();
    indices.extend(beyond.map(|index| format!("{index} (not in the timeline)")));
    let _ = write!(out, "<p class=\"ops\">Operations {}", indices.join(" "));
    if !failure.ops.is_empty() {
        let _ = write!(
            out,
            " <button type=\"button\" class=\"show\" data-failure=\"{number}\">Show in the \
             timeline</button>"
        );
    }
    out.push_str("</p></li>\n");
    out
}

fn diagram(svg: &str) -> String {
    format!("<div class=\"diagram\" tabindex=\"0\">\n{svg}\n</div>\n")
}

/// Renders the section that shows which consistency models hold.
pub fn lattice(report: &Report) -> String {
    let checked = report
        .claims
        .iter()
        .filter_map(|claim| Model::from_name(claim.model));
    let definitions: String = checked
        .map(|model| definition(glossary::model(model), "Forbidden"))
        .collect();
    Standing::of(report).map_or_else(String::new, |standing| {
        format!(
            "<section id=\"models\">\n<h2>Consistency models</h2>\n{definitions}{}</section>\n",
            diagram(&standing.svg())
        )
    })
}

/// A list of notes, or an empty string if there are none.
pub fn notes(class: &str, notes: &[String]) -> String {
    let items = notes.iter().map(|note| {
        let note = escape(&clipped(note, STORY_CHARS_MAX));
        format!("<li>{note}</li>\n")
    });
    let items: String = items.collect();
    if items.is_empty() {
        items
    } else {
        format!("<ul class=\"{class}\">\n{items}</ul>\n")
    }
}

/// The table of faults with their nodes, outages and observed effects.
pub fn faults(picture: &Picture, statistics: Option<&Statistics>) -> String {
    if picture.faults.is_empty() {
        return String::new();
    }
    let head = [
        "Fault",
        "from",
        "to",
        "longest outage",
        "served",
        "evidence",
    ];
    let served = statistics.map_or(&[][..], |statistics| &statistics.faults);
    let row = |(n, fault): (usize, &Fault)| {
        let served = served.get(n).map(|scope| share(&scope.availability));
        vec![
            format!("{} {}", fault.number, fault.band.name()),
            seconds(Some(fault.band.begin)),
            seconds(fault.band.end),
            fault.outages.as_ref().map_or_else(unknown, outage::longest),
            served.unwrap_or_else(unknown),
            fault.evidence.clone(),
        ]
    };
    let rows = picture.faults.iter().enumerate().take(SCOPES_MAX).map(row);
    let open = if picture.faults.len() > FAULTS_OPEN { "" } else { " open" };
    format!(
        "<section id=\"faults\">\n<h2>Faults</h2>\n<details{open}><summary>{} injected</summary>\n\
         {}{}</details>\n</section>\n",
        picture.faults.len(),
        table(&head, rows),
        more(picture.faults.len())
    )
}

/// The share of calls served, e.g. `98.5 % of 120`.
fn share(of: &Availability) -> String {
    match of.invoked {
        0 => unknown(),
        all => format!("{:.1} % of {all}", 100.0 * of.served as f64 / all as f64),
    }
}

fn unknown() -> String {
    "–".to_owned()
}

fn seconds(time: Option<i64>) -> String {
    time.map_or_else(unknown, |ns| format!("{:.2} s", ns as f64 / 1e9))
}

/// A note that counts the omitted rows.
fn more(rows: usize) -> String {
    match rows.saturating_sub(SCOPES_MAX) {
        0 => String::new(),
        more => format!("<p>… and {more} more</p>\n"),
    }
}

/// Call statistics: overall, by phase and by node.
pub fn statistics(statistics: &Statistics) -> String {
    let overall = &statistics.overall;
    let mut out = functions(&overall.functions);
    let availability = escape(&overall.availability.text());
    let _ = writeln!(out, "<p>Availability: {availability}</p>");
    for (title, named, found) in [
        ("By phase", "Phase", &statistics.phases),
        ("By node", "Node", &statistics.nodes),
    ] {
        if !found.is_empty() {
            let _ = write!(
                out,
                "<details><summary>{title}</summary>\n{}</details>\n",
                scopes(named, found)
            );
        }
    }
    out
}

fn functions(functions: &[FunctionStatistics]) -> String {
    let head = [
        "Function",
        "ok",
        "failed",
        "indefinite",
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
        vec![
            clipped(&of.f, NAME_CHARS_MAX),
            of.ok.to_string(),
            of.fail.to_string(),
            of.info.to_string(),
            of.rate.map_or_else(unknown, |rate| format!("{rate:.1}")),
            ms(|latency| latency.p50),
            ms(|latency| latency.p95),
            ms(|latency| latency.p99),
            ms(|latency| latency.max),
        ]
    });
    table(&head, rows.take(SCOPES_MAX))
}

fn scopes(named: &str, scopes: &[Scope]) -> String {
    let head = [
        named,
        "from",
        "to",
        "ok",
        "failed",
        "indefinite",
        "available",
    ];
    let rows = scopes.iter().take(SCOPES_MAX).map(|scope| {
        let sum = |count: fn(&FunctionStatistics) -> u64| {
            scope.functions.iter().map(count).sum::<u64>().to_string()
        };
        vec![
            clipped(&scope.name, NAME_CHARS_MAX),
            seconds(scope.begin),
            seconds(scope.end),
            sum(|of| of.ok),
            sum(|of| of.fail),
            sum(|of| of.info),
            scope.availability.text(),
        ]
    });
    table(&head, rows) + &more(scopes.len())
}

/// A horizontally scrolling table whose first column holds the row headers.
fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut out = String::from("<div class=\"table\" tabindex=\"0\"><table>\n<thead><tr>");
    for name in head {
        let _ = write!(out, "<th scope=\"col\">{}</th>", escape(name));
    }
    out.push_str("</tr></thead>\n<tbody>\n");
    for row in rows {
        out.push_str("<tr>");
        for (n, cell) in row.iter().enumerate() {
            let cell = escape(cell);
            let _ = match n {
                0 => write!(out, "<th scope=\"row\">{cell}</th>"),
                _ => write!(out, "<td>{cell}</td>"),
            };
        }
        out.push_str("</tr>\n");
    }
    out.push_str("</tbody>\n</table></div>\n");
    out
}
