//! The index page of a results directory: its campaigns, a verdict matrix, a searchable list of
//! runs, a comparison of two runs, and trends.

pub mod campaigns;

use std::collections::BTreeMap;

use faultbench_checkers::history::sorting::sort_few;
use maud::{Markup, PreEscaped, html};

use self::campaigns::Listed;
use super::html::{STYLE, class, texts::clipped};
pub use super::markup::encoded;
use super::markup::{self, document, scripts, table};
use crate::text::names::counted;
use crate::verdict::Exit;
use crate::verdict::run_dir::listing::{Entry, State};

/// Only the newest runs are listed.
const RUNS_MAX: usize = 5000;
/// Maximum number of fault columns in the matrix.
const COLUMNS_MAX: usize = 16;
/// Maximum length of the note beside a verdict.
const WHAT_CHARS_MAX: usize = 160;

const HEAD: [&str; 9] = [
    "Run",
    "Verdict",
    "System",
    "Workload",
    "Faults",
    "Seed",
    "longest outage",
    "p99",
    "time served",
];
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
pub fn page(runs: &[Entry], campaigns: &[Listed], place: &Place<'_>) -> String {
    let shown = &runs[..runs.len().min(RUNS_MAX)];
    let (title, older) = (title(runs, campaigns), runs.len() - shown.len());
    let data = serde_json::to_string(shown).expect("entries are plain data");
    let body = html! {
        header { h1 { (title) } }
        main {
            (campaigns::section(campaigns, place))
            @if campaigns.is_empty() || !runs.is_empty() { (matrix(shown)) }
            section id="runs" aria-labelledby="runs-head" {
                h2 id="runs-head" { "Runs" }
                (PreEscaped(include_str!("index/tools.html")))
                (table(Some("list"), &HEAD, shown.iter().map(|run| row(run, place))))
                @if older > 0 { p { "… and " (counted(older, "older run")) } }
            }
        }
        (scripts(&data, &[SCRIPT]))
    };
    document(&title, &[STYLE, OWN_STYLE], body)
}

/// Says what the page lists, as in `1 run` or `2 campaigns and 500 runs`.
pub fn title(runs: &[Entry], campaigns: &[Listed]) -> String {
    let runs = counted(runs.len(), "run");
    match campaigns.len() {
        0 => runs,
        count => format!("{} and {runs}", counted(count, "campaign")),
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
fn matrix(runs: &[Entry]) -> Markup {
    let mut rows: BTreeMap<(String, &str), BTreeMap<&str, Counts>> = BTreeMap::new();
    let mut columns: BTreeMap<&str, usize> = BTreeMap::new();
    for run in runs.iter().filter(|run| !run.system.is_empty()) {
        *columns.entry(&run.nemesis).or_default() += 1;
        let row = rows.entry((system(run), &run.workload)).or_default();
        let cell = row.entry(&run.nemesis).or_default();
        *cell.entry(word(run.state)).or_default() += 1;
    }
    if rows.is_empty() {
        let command = "faultbench run --workload bank --nemesis partition";
        return html! { p { "There are no runs yet: " code { (command) } " starts one." } };
    }
    let mut columns: Vec<(&str, usize)> = columns.into_iter().collect();
    sort_few(&mut columns, |(_, runs)| std::cmp::Reverse(*runs));
    let hidden = columns.len().saturating_sub(COLUMNS_MAX);
    columns.truncate(COLUMNS_MAX);
    let mut head = vec!["System, workload"];
    head.extend(columns.iter().map(|(nemesis, _)| nemesis));
    let rows = rows.iter().map(|((system, workload), cells)| {
        let cell = |nemesis: &&str| {
            let counts = cells.get(nemesis).into_iter().flatten();
            html! { @for ((word, class), count) in counts { span.chip.(class) { (count) " " (word) } } }
        };
        markup::row(format!("{system}, {workload}"), head[1..].iter().map(cell))
    });
    html! {
        section id="matrix" {
            h2 { "Verdicts by fault" }
            (table(None, &head, rows))
            @if hidden > 0 { p { "… and " (hidden) " more kinds of faults; see the list below" } }
        }
    }
}

/// The note beside a verdict: the anomalies found, or why the run is not valid.
fn what(run: &Entry) -> String {
    match run.state {
        State::Ended(0) => String::new(),
        _ if run.anomalies.is_empty() => run.sentence.clone(),
        _ => run.anomalies.join(", "),
    }
}

fn row(run: &Entry, place: &Place<'_>) -> Markup {
    let (word, class) = word(run.state);
    let at = encoded(&format!("{}{}", place.store, run.path));
    let link = |file: &str, name: &str| html! { a href={ (at) (file) } { (name) } };
    let time = run.path.rsplit('/').next().unwrap_or_default();
    let is_live = place.is_served && run.state == State::GoingOn;
    let figure = |figure: Option<f64>, unit: &str| {
        figure.map_or_else(|| "–".to_owned(), |figure| format!("{figure:.1} {unit}"))
    };
    html! {
        tr {
            th scope="row" {
                @if run.has_page || is_live { (link("/report.html", time)) } @else { (time) }
                " " small {
                    (link("/run.log", "log"))
                    @if place.is_served { " " (link("/", "files")) " " (link(".tar.gz", "download")) }
                }
            }
            td { span.chip.(class) { (word) } " " span.what { (clipped(&what(run), WHAT_CHARS_MAX)) } }
            td { (system(run)) }
            td { (run.workload) }
            td { (run.nemesis) }
            td { (run.seed) }
            td { (figure(run.figures.outage_ms, "ms")) }
            td { (figure(run.figures.p99_ms, "ms")) }
            td { (figure(run.figures.served_percent, "%")) }
        }
    }
}
