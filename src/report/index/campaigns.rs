//! Finds the reports of campaigns in a results directory, and lists them on the index page.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use faultbench_checkers::history::sorting::sort_few;
use maud::{Markup, html};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{Place, WHAT_CHARS_MAX};
use crate::report::html::setup::when;
use crate::report::html::texts::clipped;
use crate::report::markup::{encoded, row, table};
use crate::series::gate::journal::Folder;

/// The number of findings that are named for each campaign.
const FINDINGS_MAX: usize = 5;

/// The report of a campaign, or of one of its shards.
pub struct Listed {
    /// The page, relative to the results directory.
    page: String,
    name: String,
    written: Option<SystemTime>,
    /// `None` if the report's JSON cannot be read.
    summary: Option<Summary>,
}

/// The part of `report.json` that the list shows.
#[derive(Deserialize)]
struct Summary {
    findings: Vec<Finding>,
    combinations: Vec<Combination>,
    interrupted: bool,
}

#[derive(Deserialize)]
struct Finding {
    /// A report shows those with the same number as one. Earlier versions wrote none.
    number: Option<usize>,
    /// Early versions wrote only the signature.
    title: Option<String>,
    signature: String,
    known: Option<String>,
    promised: Option<bool>,
}

#[derive(Deserialize)]
struct Combination {
    runs: Vec<IgnoredAny>,
}

/// The name of the campaign whose page is `file`, or `None` for any other file.
pub(crate) fn name_of_page(store: &Path, file: &Path) -> Option<String> {
    let shard = file
        .file_name()?
        .to_str()?
        .strip_prefix("report")?
        .strip_suffix(".html")?;
    let folder = file.parent()?.file_name()?.to_str()?;
    let target = folder.strip_prefix("campaign-")?;
    let name = match shard {
        "" => target.to_owned(),
        shard => format!("{target}, shard {}", shard.strip_prefix('-')?),
    };
    (file.parent()? == Folder::of(store, folder).path()).then_some(name)
}

/// All reports in a results directory, newest first.
pub fn list(store: &Path) -> Vec<Listed> {
    let folders = children(Folder::of(store, "").path());
    let files = folders.iter().flat_map(|it| children(it));
    let mut all = Vec::from_iter(files.filter_map(|file| {
        let name = name_of_page(store, &file)?;
        let json = fs::read(file.with_extension("json")).ok();
        let parts = file.strip_prefix(store).ok()?.iter();
        Some(Listed {
            page: Vec::from_iter(parts.map(|it| it.to_string_lossy())).join("/"),
            name,
            written: file.metadata().and_then(|it| it.modified()).ok(),
            summary: json.and_then(|it| serde_json::from_slice(&it).ok()),
        })
    }));
    sort_few(&mut all, |it| (Reverse(it.written), it.page.clone()));
    all
}

fn children(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|it| it.path()).collect()
}

pub(super) fn section(all: &[Listed], place: &Place<'_>) -> Markup {
    let head = ["Report", "Written", "Runs", "Findings"];
    html! {
        @if !all.is_empty() {
            section id="campaigns" {
                h2 { "Campaigns" }
                (table(None, &head, all.iter().map(|it| it.row(place))))
            }
        }
    }
}

impl Listed {
    fn row(&self, place: &Place<'_>) -> Markup {
        let url = encoded(&format!("{}{}", place.store, self.page));
        // A copied file may have any time, and not every time can be formatted.
        let written = self
            .written
            .map(|it| it.min(SystemTime::now()).max(SystemTime::UNIX_EPOCH));
        let written = written.map(|it| when(&humantime::format_rfc3339_seconds(it).to_string()));
        let [runs, findings] = match &self.summary {
            Some(summary) => [summary.runs(), summary.findings()],
            None => [html! { "–" }, html! { span.chip.doubt { "unreadable" } }],
        };
        row(
            html! { a href=(url) { (self.name) } },
            [html! { (written.unwrap_or_default()) }, runs, findings],
        )
    }
}

impl Summary {
    fn runs(&self) -> Markup {
        let runs: usize = self.combinations.iter().map(|it| it.runs.len()).sum();
        html! { (runs) @if self.interrupted { ", interrupted" } }
    }

    fn findings(&self) -> Markup {
        let (mut findings, mut seen) = (Vec::from_iter(&self.findings), BTreeSet::new());
        findings.retain(|it| it.number.is_none_or(|number| seen.insert(number)));
        let more = findings.len().saturating_sub(FINDINGS_MAX);
        html! {
            @if findings.is_empty() { "none" }
            @for it in findings.iter().take(FINDINGS_MAX) {
                div {
                    (clipped(it.title.as_ref().unwrap_or(&it.signature), WHAT_CHARS_MAX))
                    @if it.known.is_some() { small { " (known)" } }
                    @else if it.promised == Some(false) { small { " (not promised)" } }
                }
            }
            @if more > 0 { "… and " (more) " more" }
        }
    }
}
