//! A checked history as one page that needs nothing else: the verdict, the findings in words, the
//! picture, the statistics.
//!
//! The page holds its data as columns ([`data`]) and draws what is visible of them on a canvas, as
//! Porcupine's and Knossos' pictures cannot once a history has more than some hundred operations.
//! It fetches nothing and says so to the browser (`Content-Security-Policy`), which then runs no
//! script but the page's own, whatever a value in the history looks like.

pub mod collect;
mod data;
pub mod failures;
mod lanes;
mod linearizations;
pub mod lookup;
pub mod picture;
pub mod setup;
mod sightings;
pub mod survey;
pub mod texts;
mod tracks;
mod window;
pub(super) mod words;

use std::io;
use std::path::Path;

use faultbench_checkers::check::report::Report;
use faultbench_checkers::statistics::Statistics;

use self::collect::Collector;
use self::failures::STORY_CHARS_MAX;
use self::picture::Picture;
use self::window::Window;
use crate::explanation::Explanation;
use crate::plan::Setting;
use crate::report::markup::{escape, fill};
use crate::report::{sentence, text};
use crate::results::Results;
use crate::verdict::{Exit, Verdict};

/// Bytes of a page at the most: a browser opens it at once, and it fits into a mail.
pub const PAGE_BYTES_MAX: usize = 16 << 20;
/// Calls a page holds at the most, unless those of its findings alone are more.
pub const PAGE_CALLS_MAX: usize = 200_000;
/// Warnings and problems listed.
const NOTES_MAX: usize = 50;
/// Characters of the history's name.
const SOURCE_CHARS_MAX: usize = 300;

const TEMPLATE: &str = include_str!("html/page.html");
pub(super) const STYLE: &str = include_str!("html/page.css");
/// One module to the browser, in the order in which its parts build on each other.
const SCRIPTS: [&str; 9] = [
    include_str!("html/columns.js"),
    include_str!("html/view.js"),
    include_str!("html/draw.js"),
    include_str!("html/cells.js"),
    include_str!("html/tracks.js"),
    include_str!("html/overview.js"),
    include_str!("html/card.js"),
    include_str!("html/input.js"),
    include_str!("html/page.js"),
];

/// What a page tells in words.
pub struct Story<'a> {
    /// What it is about, in a few words.
    pub title: &'a str,
    /// The verdict in one sentence.
    pub sentence: &'a str,
    /// `None` while the run goes on.
    pub verdict: Option<&'a Verdict>,
    /// `None` if there was nothing to judge.
    pub report: Option<&'a Report>,
    pub explanations: &'a [Explanation],
    pub statistics: Option<&'a Statistics>,
    pub warnings: &'a [String],
    /// What was asked for; `None` for a history from elsewhere.
    pub setting: Option<&'a Setting>,
    /// The run, once it has ended.
    pub run: Option<&'a Results>,
}

impl<'a> Story<'a> {
    /// Of a run.
    pub fn of_run(title: &'a str, results: &'a Results) -> Story<'a> {
        let report = results.report.as_ref();
        Story {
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

    /// Of a run that nobody can judge yet.
    pub fn going_on(title: &'a str, sentence: &'a str, setting: &'a Setting) -> Story<'a> {
        Story {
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

    /// The verdict in a word, and the class that gives it its colour.
    fn word(&self) -> (&'static str, &'static str) {
        match self.verdict.map(Verdict::exit) {
            Some(exit) => (text::plain_word(exit), class(exit)),
            None => ("running", "doubt"),
        }
    }
}

/// Writes the page of a history that was collected.
///
/// # Errors
/// The file cannot be written.
pub fn write(path: &Path, story: &Story<'_>, collector: Collector) -> io::Result<()> {
    std::fs::write(path, page(story, collector))
}

/// Puts the smallest plan, found when the page was there already, into its section.
///
/// # Errors
/// The page cannot be read or written, or has no such section.
pub fn add_smallest(path: &Path, section: &str) -> io::Result<()> {
    // No value of a history can look like it: all are escaped.
    const BEGIN: &str = "<section id=\"smallest\">";
    const END: &str = "</section>";
    let page = std::fs::read_to_string(path)?;
    let parts = page.split_once(BEGIN);
    let parts = parts.and_then(|(before, rest)| Some((before, rest.split_once(END)?.1)));
    let (before, after) = parts.ok_or_else(|| io::Error::other("an older faultbench wrote it"))?;
    std::fs::write(path, [before, BEGIN, "\n", section, END, after].concat())
}

/// The page of a history that was collected, of at most [`PAGE_BYTES_MAX`] bytes.
pub fn page(story: &Story<'_>, collector: Collector) -> String {
    let mut picture = collector.finish(story.report);
    picture.tell_faults(story);
    sized(story, &picture, PAGE_CALLS_MAX, PAGE_BYTES_MAX)
}

impl Picture {
    /// Adds what is known of faults beside the history.
    fn tell_faults(&mut self, story: &Story<'_>) {
        let outages = story
            .statistics
            .map_or(&[][..], |statistics| &statistics.outages);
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

/// The page with as many calls as fit into both limits, halving until they do.
fn sized(story: &Story<'_>, picture: &Picture, calls_max: usize, bytes_max: usize) -> String {
    let mut calls_max = calls_max.min(picture.ops.len());
    loop {
        let window = Window::around_telling(picture, calls_max);
        let page = compose(story, picture, &window);
        if page.len() <= bytes_max || calls_max == 0 {
            return page;
        }
        calls_max /= 2;
    }
}

fn compose(story: &Story<'_>, picture: &Picture, window: &Window) -> String {
    let title = texts::clipped(&story.title, SOURCE_CHARS_MAX);
    let sentence = texts::clipped(&story.sentence, STORY_CHARS_MAX);
    let (word, class) = story.word();
    let part = |name: &str| match name {
        "title" => escape(&format!("{word}: {title}")),
        "class" => class.to_owned(),
        "word" => word.to_owned(),
        "sentence" => escape(&sentence),
        "setup" => match story.setting {
            Some(setting) => setup::table(setting, story.run),
            None => String::new(),
        },
        "findings" => story.report.map_or_else(String::new, |report| {
            words::findings(picture, report, story.explanations)
        }),
        "problems" => words::notes("problems", &problems(story)),
        "window" => words::notes("window", &left_out(picture, window)),
        "lattice" => story.report.map_or_else(String::new, words::lattice),
        "faults" => words::faults(picture, story.statistics),
        "statistics" => story.statistics.map_or_else(String::new, words::statistics),
        "style" => STYLE.to_owned(),
        "data" => data::encode(picture, window, story.verdict.is_none()),
        "script" => SCRIPTS.concat(),
        other => unreachable!("the template asks for {other}"),
    };
    fill(TEMPLATE, part)
}

pub(super) fn class(exit: Exit) -> &'static str {
    match exit {
        Exit::Valid => "good",
        Exit::Safety => "bad",
        _ => "doubt",
    }
}

/// What stands beside the findings: problems of the other parts, warnings.
fn problems(story: &Story<'_>) -> Vec<String> {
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

/// What the picture does not hold of the history.
fn left_out(picture: &Picture, window: &Window) -> Vec<String> {
    let held = picture.ops.len() as u64 - window.left_out;
    if held == picture.calls {
        return Vec::new();
    }
    vec![format!(
        "The lanes hold {held} of {} calls, those that tell most: all would make the page too \
         large. Hatched stretches stand for what is left out.",
        picture.calls
    )]
}

#[cfg(test)]
mod tests;
