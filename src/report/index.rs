//! The index page of stored runs: a verdict matrix, a searchable list, a comparison of two runs,
//! and trends.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::html::{STYLE, class, texts::clipped};
use super::markup::{escape, fill, inert};
use crate::common::names::counted;
use crate::verdict::Exit;
use crate::verdict::run_dir::listing::{Entry, State};

/// Only the newest runs are listed.
const RUNS_MAX: usize = 5000;
/// Maximum number of fault columns in the matrix.
const COLUMNS_MAX: usize = 16;
/// Maximum length of the note beside a verdict.
const WHAT_CHARS_MAX: usize = 160;

const TEMPLATE: &str = include_str!("index/page.html");
const OWN_STYLE: &str = include_str!("index/index.css");
const SCRIPT: &str = include_str!("index/index.js");

/// The page's location, which determines its links.
pub struct Place<'a> {
    /// The path from the page to the store directory. Unless empty, the path ends with a slash.
    pub store: &'a str,
    /// Whether `faultbench serve` provides downloads and live pages.
    pub is_served: bool,
}

/// Renders the index page. `runs` must be sorted newest first.
pub fn page(runs: &[Entry], place: &Place<'_>) -> String {
    let shown = &runs[..runs.len().min(RUNS_MAX)];
    fill(TEMPLATE, |name| match name {
        "title" => escape(&title(runs)),
        "style" => format!("{STYLE}{OWN_STYLE}"),
        "matrix" => matrix(shown),
        "runs" => table(shown, place) + &left_out(runs.len()),
        "data" => inert(&serde_json::to_string(shown).expect("entries are plain data")),
        "script" => SCRIPT.to_owned(),
        other => unreachable!("the template asks for {other}"),
    })
}

/// Formats the number of runs, as in `1 run` or `500 runs`.
pub fn title(runs: &[Entry]) -> String {
    counted(runs.len(), "run")
}

fn left_out(runs: usize) -> String {
    match runs.saturating_sub(RUNS_MAX) {
        0 => String::new(),
        more => format!("<p>… and {}</p>\n", counted(more, "older run")),
    }
}

/// The state's label and CSS class.
fn word(state: State) -> (&'static str, &'static str) {
    match state {
        State::Ended(code) => {
            let exit = Exit::from_code(code).unwrap_or(Exit::Harness);
            (exit.word(), class(exit))
        }
        State::GoingOn => ("running", "doubt"),
        State::BrokenOff => ("aborted", "doubt"),
        State::Unreadable => ("unreadable", "doubt"),
    }
}

/// Names the system and its version. The format must match the `place` field in `index/index.js`.
fn system(run: &Entry) -> String {
    match run.version.as_str() {
        "" => run.system.clone(),
        version => format!("{} ({version})", run.system),
    }
}

/// The number of runs per verdict.
type Counts = BTreeMap<(&'static str, &'static str), usize>;

/// Renders a table of verdicts by system, workload and fault. Clicking a count filters the runs.
fn matrix(runs: &[Entry]) -> String {
    let mut rows: BTreeMap<(String, &str), BTreeMap<&str, Counts>> = BTreeMap::new();
    let mut columns: BTreeMap<&str, usize> = BTreeMap::new();
    for run in runs.iter().filter(|run| !run.system.is_empty()) {
        *columns.entry(&run.nemesis).or_default() += 1;
        let row = rows.entry((system(run), &run.workload)).or_default();
        let cell = row.entry(&run.nemesis).or_default();
        *cell.entry(word(run.state)).or_default() += 1;
    }
    if rows.is_empty() {
        return "<p>There are no runs yet: <code>faultbench run --workload bank --nemesis \
                partition</code> starts one.</p>\n"
            .to_owned();
    }
    let mut columns: Vec<(&str, usize)> = columns.into_iter().collect();
    columns.sort_by_key(|(_, runs)| std::cmp::Reverse(*runs));
    let hidden = columns.len().saturating_sub(COLUMNS_MAX);
    columns.truncate(COLUMNS_MAX);
    let mut out = String::from(
        "<section id=\"matrix\" aria-label=\"Systems by faults\">\n<div class=\"table\" \
         tabindex=\"0\"><table>\n<thead><tr><th scope=\"col\">System, workload</th>",
    );
    for (nemesis, _) in &columns {
        let _ = write!(out, "<th scope=\"col\">{}</th>", escape(nemesis));
    }
    out.push_str("</tr></thead>\n<tbody>\n");
    for ((system, workload), cells) in &rows {
        let (system, workload) = (escape(system), escape(workload));
        let _ = write!(out, "<tr><th scope=\"row\">{system}, {workload}</th>");
        for (nemesis, _) in &columns {
            let counts = cells.get(nemesis).into_iter().flatten();
            let counts = counts.map(|((word, class), count)| {
                format!("<span class=\"chip {class}\">{count} {word}</span>")
            });
            let _ = write!(out, "<td>{}</td>", counts.collect::<String>());
        }
        out.push_str("</tr>\n");
    }
    out.push_str("</tbody>\n</table></div>\n");
    if hidden > 0 {
        let _ = writeln!(
            out,
            "<p>… and {hidden} more kinds of faults; see the list below</p>"
        );
    }
    out.push_str("</section>\n");
    out
}

/// A row for each run, newest first.
fn table(runs: &[Entry], place: &Place<'_>) -> String {
    let head = [
        "Run",
        "Verdict",
        "System",
        "Workload",
        "Faults",
        "Seed",
        "longest outage",
        "p99",
        "served",
    ];
    let mut out =
        String::from("<div class=\"table\" tabindex=\"0\"><table id=\"list\">\n<thead><tr>");
    for name in head {
        let _ = write!(out, "<th scope=\"col\">{name}</th>");
    }
    out.push_str("</tr></thead>\n<tbody>\n");
    for run in runs {
        row(&mut out, run, place);
    }
    out.push_str("</tbody>\n</table></div>\n");
    out
}

/// The note beside a verdict: the anomalies found, or why the run is not valid.
fn what(run: &Entry) -> String {
    match run.state {
        State::Ended(0) => String::new(),
        _ if run.anomalies.is_empty() => run.sentence.clone(),
        _ => run.anomalies.join(", "),
    }
}

fn row(out: &mut String, run: &Entry, place: &Place<'_>) {
    let (word, class) = word(run.state);
    let at = format!("{}{}", place.store, run.path);
    let link = |file: &str, name: &str| {
        format!(
            "<a href=\"{}{}\">{}</a>",
            escape(&encoded(&at)),
            file,
            escape(name)
        )
    };
    let time = run.path.rsplit('/').next().unwrap_or_default();
    let is_live = place.is_served && run.state == State::GoingOn;
    let mut links = if run.has_page || is_live { link("/report.html", time) } else { escape(time) };
    links += &format!(" <small>{}", link("/run.log", "log"));
    if place.is_served {
        links += &format!(" {} {}", link("/", "files"), link(".tar.gz", "download"));
    }
    let figure = |figure: Option<f64>, unit: &str| {
        figure.map_or_else(|| "–".to_owned(), |figure| format!("{figure:.1} {unit}"))
    };
    let figures = &run.figures;
    let _ = write!(
        out,
        "<tr><th scope=\"row\">{links}</small></th>\
         <td><span class=\"chip {class}\">{word}</span> <span class=\"what\">{}</span></td>",
        escape(&clipped(&what(run), WHAT_CHARS_MAX)),
    );
    for cell in [
        system(run),
        run.workload.clone(),
        run.nemesis.clone(),
        run.seed.to_string(),
        figure(figures.outage_ms, "ms"),
        figure(figures.p99_ms, "ms"),
        figure(figures.served_percent, "%"),
    ] {
        let _ = write!(out, "<td>{}</td>", escape(&cell));
    }
    out.push_str("</tr>\n");
}

/// Percent-encodes a path for a URL.
pub fn encoded(path: &str) -> String {
    let mut out = String::with_capacity(path.len());
    for byte in path.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' | b'/' => {
                out.push(char::from(byte));
            }
            other => {
                let _ = write!(out, "%{other:02X}");
            }
        }
    }
    out
}
