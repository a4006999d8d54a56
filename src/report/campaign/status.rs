//! Shows a campaign in progress on standard error: one status line, and each finding once.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressState};

use crate::report::layout::counted;
use crate::report::reading::spinner;
use crate::series::campaign::Campaign;
use crate::series::record::Record;

/// Without a terminal, the least time between two status lines.
const PLAIN_EVERY: Duration = Duration::from_secs(30);

pub struct StatusLine {
    bar: ProgressBar,
    until: Option<Instant>,
    is_quiet: bool,
    printed: Option<Instant>,
    /// The signatures of the findings so far, with their labels.
    announced: BTreeSet<String>,
}

/// Minutes and seconds, after the hours if there are any.
pub(super) fn clock(seconds: u64) -> String {
    match seconds / 3600 {
        0 => format!("{}:{:02}", seconds / 60, seconds % 60),
        hours => format!("{hours}:{:02}:{:02}", seconds / 60 % 60, seconds % 60),
    }
}

fn left(until: Option<Instant>) -> String {
    let left = until.map(|it| it.saturating_duration_since(Instant::now()));
    left.map_or(String::new(), |it| {
        format!("{} left · ", clock(it.as_secs()))
    })
}

impl StatusLine {
    pub fn begin(until: Option<Instant>, is_quiet: bool) -> StatusLine {
        let bar = if is_quiet { ProgressBar::hidden() } else { spinner("{left}{wide_msg}") };
        let write = move |_: &ProgressState, out: &mut dyn Write| {
            let _ = out.write_str(&left(until));
        };
        bar.set_style(bar.style().with_key("left", write));
        bar.set_message("0 runs");
        StatusLine {
            bar,
            until,
            is_quiet,
            printed: None,
            announced: BTreeSet::new(),
        }
    }

    pub fn set(&mut self, text: String) {
        if self.bar.is_hidden() && self.printed.is_none_or(|at| at.elapsed() >= PLAIN_EVERY) {
            self.printed = Some(Instant::now());
            self.say(&format!("{}{text}", left(self.until)));
        }
        self.bar.set_message(text);
    }

    fn say(&self, line: &str) {
        if !self.is_quiet {
            self.bar.suspend(|| errln!("{line}"));
        }
    }

    /// `run` gets a line of its own.
    pub fn update(&mut self, campaign: &Campaign, run: Option<&Record>) {
        run.into_iter()
            .for_each(|run| self.say(&super::ended(campaign, run)));
        let findings = campaign.findings.distinct();
        for finding in findings.iter().filter(|it| !it.is_open) {
            let label = super::label(campaign, finding).filter(|_| !finding.counts());
            if self.announced.insert(format!(
                "{}{}",
                finding.signature,
                label.unwrap_or_default()
            )) {
                self.say(&format!("found: {}", super::title(campaign, finding)));
            }
        }
        let count = findings.iter().filter(|it| it.counts()).count();
        let mut parts = vec![
            counted(campaign.runs().count(), "run"),
            counted(count, "finding"),
        ];
        let points = &campaign.crash_points;
        if !points.all.is_empty() {
            parts.push(format!(
                "{} of {}",
                points.tried(),
                counted(points.all.len(), "crash point")
            ));
        }
        let states = campaign.crash_states.states.tried as usize;
        parts.extend((states > 0).then(|| counted(states, "crash state")));
        self.set(parts.join(" · "));
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
