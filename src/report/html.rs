//! The self-contained report page: verdict, findings, timeline and statistics.
//!
//! To scale to long histories, the page stores its data in columns ([`data`]) and draws only the
//! visible part of the timeline. The page makes no network requests. Its `Content-Security-Policy`
//! allows only the embedded script.

mod axis;
pub mod collect;
mod conflict;
mod data;
pub mod failures;
mod files;
mod harness_events;
mod lanes;
mod linearizations;
pub mod logs;
pub mod lookup;
pub mod messages;
pub mod picture;
pub mod setup;
pub mod survey;
pub mod texts;
pub mod totals;
mod totals_plot;
mod tracks;
mod window;
pub(crate) mod words;

use std::io;
use std::path::{Path, PathBuf};

use faultbench_checkers::check::report::Report;
use faultbench_checkers::statistics::Statistics;
use maud::{PreEscaped, html};

use self::collect::Collector;
use self::failures::STORY_CHARS_MAX;
use self::logs::LogPane;
use self::picture::Picture;
use self::window::Window;
pub use crate::compat::html::*;
use crate::plan::Setting;
use crate::report::assertions;
use crate::report::markup::{document, scripts};
use crate::text::file::replace;
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{MESSAGES, RunDir};
use crate::verdict::sentence;
use crate::verdict::{Exit, Verdict};

/// The size limit keeps a page quick to open and small enough to email.
pub const PAGE_BYTES_MAX: usize = 16 << 20;
/// The maximum number of calls on a page. Calls cited by findings are always included.
pub const PAGE_CALLS_MAX: usize = 200_000;
const NOTES_MAX: usize = 50;
const SOURCE_CHARS_MAX: usize = 300;

pub(super) const STYLE: &str = include_str!("html/page.css");
/// The scripts in dependency order. They are concatenated into one module.
const SCRIPTS: [&str; 10] = [
    include_str!("html/columns.js"),
    include_str!("html/view.js"),
    include_str!("html/draw.js"),
    include_str!("html/cells.js"),
    include_str!("html/tracks.js"),
    include_str!("html/overview.js"),
    include_str!("html/card.js"),
    include_str!("html/input.js"),
    include_str!("html/logs.js"),
    include_str!("html/page.js"),
];

/// The text content of a page.
pub struct PageContent<'a> {
    pub title: &'a str,
    /// The verdict in one sentence.
    pub sentence: &'a str,
    /// `None` while the run is in progress.
    pub verdict: Option<&'a Verdict>,
    /// `None` if there was nothing to check.
    pub report: Option<&'a Report>,
    pub explanations: &'a [Explanation],
    pub statistics: Option<&'a Statistics>,
    pub warnings: &'a [String],
    /// `None` for an imported history.
    pub setting: Option<&'a Setting>,
    /// The run, once it has ended.
    pub run: Option<&'a Results>,
}

impl<'a> PageContent<'a> {
    pub fn of_run(title: &'a str, results: &'a Results) -> PageContent<'a> {
        let report = results.report.as_ref();
        PageContent {
            title,
            sentence: sentence::headline(results),
            explanations: &results.explanations,
            verdict: Some(&results.verdict),
            report,
            statistics: results.statistics.as_ref(),
            warnings: &results.warnings,
            setting: Some(&results.setting),
            run: Some(results),
        }
    }

    /// The content for a run in progress.
    pub fn going_on(title: &'a str, sentence: &'a str, setting: &'a Setting) -> PageContent<'a> {
        PageContent {
            title,
            sentence,
            verdict: None,
            report: None,
            explanations: &[],
            statistics: None,
            warnings: &[],
            setting: Some(setting),
            run: None,
        }
    }

    /// The verdict word and its CSS class.
    fn word(&self) -> (&'static str, &'static str) {
        match self.verdict.map(Verdict::exit) {
            Some(exit) => (exit.word(), class(exit)),
            None => ("running", "doubt"),
        }
    }
}

/// Why the page of a saved run cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    #[error("cannot read {} for the report page: {}", .0.display(), .1)]
    Read(PathBuf, #[source] io::Error),
    #[error("cannot write {}: {}", .0.display(), .1)]
    Write(PathBuf, #[source] io::Error),
}

/// Writes the page of a saved run from its results, its history and, if it has any, its messages.
pub fn write_run_page(dir: &RunDir, results: &Results) -> Result<(), PageError> {
    let (history, page) = (dir.history(), dir.page());
    let details = lookup::of_run(&history, results.report.as_ref());
    let details = details.map_err(|error| PageError::Read(history, error))?;
    let details = details.with_logs(LogPane::of(dir, Some(results)));
    let setting = &results.setting;
    let title = format!("{} {}", setting.target_name(), setting.workload);
    let written = write(&page, &PageContent::of_run(&title, results), details);
    written.map_err(|error| PageError::Write(page, error))?;
    if dir.path().join(MESSAGES).exists() {
        messages::add(dir, results)?;
    }
    Ok(())
}

pub fn write(path: &Path, story: &PageContent<'_>, collector: Collector) -> io::Result<()> {
    replace(path, page(story, collector))
}

/// Inserts the smallest plan into an existing page. Fails if the page lacks the `smallest` section.
pub fn add_smallest(path: &Path, section: &str) -> io::Result<()> {
    fill_section(path, "smallest", section)
}

/// Replaces the contents of the section `id` in an existing page.
pub fn fill_section(path: &Path, id: &str, section: &str) -> io::Result<()> {
    // History values are escaped, so they cannot match this marker.
    let begin = format!("<section id=\"{id}\">");
    const END: &str = "</section>";
    let page = std::fs::read_to_string(path)?;
    let parts = page.split_once(&begin);
    let parts = parts.and_then(|(before, rest)| Some((before, rest.split_once(END)?.1)));
    let (before, after) = parts.ok_or_else(|| io::Error::other("the page has an older format"))?;
    replace(path, [before, &begin, "\n", section, END, after].concat())
}

/// Renders a page of at most [`PAGE_BYTES_MAX`] bytes.
pub fn page(story: &PageContent<'_>, collector: Collector) -> String {
    let mut picture = collector.finish(story.report);
    picture.annotate_faults(story);
    sized(story, &picture, PAGE_CALLS_MAX, PAGE_BYTES_MAX)
}

impl Picture {
    /// Adds outages and evidence to the faults.
    fn annotate_faults(&mut self, story: &PageContent<'_>) {
        let is_measured = story
            .run
            .is_none_or(|run| run.setting.evidence().measures_service);
        let statistics = story.statistics.filter(|_| is_measured);
        let outages = statistics.map_or(&[][..], |statistics| &statistics.outages);
        for (fault, outages) in self.faults.iter_mut().zip(outages) {
            fault.outages = Some(outages.clone());
        }
        for fault in &mut self.faults {
            let records = story.run.iter().flat_map(|run| &run.faults);
            let record = records
                .into_iter()
                .find(|record| u64::from(record.id) == fault.number);
            if let Some(record) = record {
                fault.evidence = texts::clipped(&record.evidence.reason(), STORY_CHARS_MAX);
            }
        }
    }
}

/// Halves the number of calls until the page is within the limits on calls and bytes.
fn sized(story: &PageContent<'_>, picture: &Picture, calls_max: usize, bytes_max: usize) -> String {
    let mut calls_max = calls_max.min(picture.ops.len());
    loop {
        let window = Window::around_notable(picture, calls_max);
        let page = compose(story, picture, &window);
        if page.len() <= bytes_max || calls_max == 0 {
            return page;
        }
        calls_max /= 2;
    }
}

fn compose(story: &PageContent<'_>, picture: &Picture, window: &Window) -> String {
    let title = texts::clipped(&story.title, SOURCE_CHARS_MAX);
    let sentence = texts::clipped(&story.sentence, STORY_CHARS_MAX);
    let (heading, rest) = sentence.split_once(". ").unwrap_or((&sentence, ""));
    let (word, class) = story.word();
    let body = html! {
        header {
            h1 { span.verdict.(class) { (word) } " " bdi { (words::with_code(heading)) } }
            @if !rest.is_empty() { p.lead { (words::with_code(rest.trim_end_matches('.'))) "." } }
            (words::notes("problems", &problems(story)))
            @if let Some(setting) = story.setting { (setup::table(setting, story.run)) }
        }
        main {
            @if let Some(run) = story.run { (logs::unusual(&run.unusual_lines)) }
            @if let Some(report) = story.report {
                (words::findings(picture, report, story.explanations))
            }
            @if let Some(run) = story.run { (words::unanswered(run)) (words::next_steps(run)) }
            @if let Some(totals) = &picture.totals { (totals.section(picture)) }
            @if let Some(run) = story.run { (files::section(&run.failed_states)) }
            // `fill_section` fills these later.
            @for id in ["why", "smallest", "smallest-messages", "messages"] { section id=(id) {} }
            section id="picture" aria-label="Timeline of the history" {
                (PreEscaped(include_str!("html/tools.html")))
                (words::notes("window", &left_out(picture, window)))
                (PreEscaped(include_str!("html/timeline.html")))
            }
            (picture.logs.section())
            (words::faults(picture, story.statistics))
            @if let Some(report) = story.report { (assertions::section(&report.assertions())) }
            @if let Some(report) = story.report { (words::lattice(report)) }
            section id="statistics" {
                h2 { "Statistics" }
                @if let Some(statistics) = story.statistics { (words::statistics(statistics)) }
            }
        }
        (scripts(&data::encode(picture, window, story.verdict.is_none()), &SCRIPTS))
    };
    document(&format!("{word}: {title}"), &[STYLE], body)
}

pub(super) fn class(exit: Exit) -> &'static str {
    match exit {
        Exit::Valid => "good",
        Exit::Safety => "bad",
        _ => "doubt",
    }
}

/// Liveness, harness and coverage problems, followed by warnings.
fn problems(story: &PageContent<'_>) -> Vec<String> {
    let verdict = story.verdict.into_iter();
    let parts =
        verdict.flat_map(|verdict| [&verdict.liveness, &verdict.harness, &verdict.coverage]);
    let problems = parts.flat_map(|part| &part.problems);
    let mut notes: Vec<String> = problems.chain(story.warnings).cloned().collect();
    if notes.len() > NOTES_MAX {
        let more = notes.len() - NOTES_MAX;
        notes.truncate(NOTES_MAX);
        notes.push(format!("… and {more} more"));
    }
    notes
}

/// A note about the calls omitted from the timeline, if any.
fn left_out(picture: &Picture, window: &Window) -> Vec<String> {
    let held = picture.ops.len() as u64 - window.left_out;
    if held == picture.calls {
        return Vec::new();
    }
    vec![format!(
        "The timeline shows {held} of {} operations to keep the page small. Hatched areas mark the \
         omitted ones.",
        picture.calls
    )]
}

#[cfg(test)]
mod tests;
