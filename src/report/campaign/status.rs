//! Shows a campaign in progress on standard error: one status line, and each finding once.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressState};

use crate::report::layout::counted;
use crate::report::reading::spinner;
use crate::series::campaign::Campaign;
use crate::series::record::Record;

/// Without a terminal, the time between two status lines.
const PLAIN_EVERY: Duration = Duration::from_secs(25);

pub struct StatusLine {
    bar: ProgressBar,
    until: Option<Instant>,
    is_quiet: bool,
    has_printed: bool,
    /// Dropping it ends the thread that repeats the status.
    _lasts: Sender<()>,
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
        format!("up to {} left · ", clock(it.as_secs()))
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
        let (lasts, ended) = mpsc::channel();
        let shown = bar.clone();
        let repeat = move || {
            while ended.recv_timeout(PLAIN_EVERY) == Err(RecvTimeoutError::Timeout) {
                if shown.is_hidden() || shown.is_finished() {
                    errln!("{}{}", left(until), shown.message());
                }
            }
        };
        if !is_quiet && let Err(error) = thread::Builder::new().spawn(repeat) {
            errln!("warning: cannot show the campaign's status: {error}");
        }
        StatusLine {
            bar,
            until,
            is_quiet,
            has_printed: false,
            _lasts: lasts,
            announced: BTreeSet::new(),
        }
    }

    pub fn set(&mut self, text: String) {
        if self.bar.is_hidden() && !self.has_printed {
            self.has_printed = true;
            self.say(&format!("{}{text}", left(self.until)));
        }
        self.bar.set_message(text);
    }

    /// Leaves the terminal to other progress, and only repeats this text from time to time.
    pub(crate) fn give_way(&self, text: String) {
        self.bar.finish_and_clear();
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
        let findings = Vec::from_iter(campaign.findings.groups().iter().map(|it| it.main));
        for finding in findings.iter().filter(|it| !it.is_open) {
            let label = super::finding::label(campaign, finding).filter(|_| !finding.counts());
            let label = label.map(|it| format!(" ({it})")).unwrap_or_default();
            if self
                .announced
                .insert(format!("{}{label}", finding.signature))
            {
                self.say(&format!("found: {}{label}", finding.early_title));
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
