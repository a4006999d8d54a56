//! Sorts the responses of a survey by what happened to their keys, whatever their words.

use super::forms::Heard;
use super::refusals::{Clarity, Mark, marks};
use super::words::PASSED_ON;
use crate::targets::reading::response::Ending;
use crate::targets::survey::{Effect, Sample, Try};

#[derive(Default)]
pub(super) struct Evidence<'a> {
    /// Each read that has shown a write, with that write.
    pub values: Vec<(Heard<'a>, &'a Sample)>,
    /// Reads of a key that nobody wrote, by a node that has shown values before and after.
    pub missing: Vec<Heard<'a>>,
    /// Writes whose response is a success, even if they were never shown.
    pub acknowledged: Vec<Heard<'a>>,
    /// One success of each further function, such as `cas`.
    pub other_updates: Vec<Heard<'a>>,
    /// The responses of a serving node to operations whose conditions were false.
    pub declined: Vec<Heard<'a>>,
    /// Refusals while another node was serving.
    pub refusals: Vec<Refusal<'a>>,
    /// Refusals before the first election.
    pub early_refusals: Vec<Refusal<'a>>,
}

pub(super) struct Refusal<'a> {
    pub heard: Heard<'a>,
    pub marks: Vec<Mark>,
}

pub(super) fn is_shown(write: &Sample, samples: &[Sample]) -> bool {
    samples.iter().any(|read| read.shows(write))
}

impl<'a> Evidence<'a> {
    pub fn of(samples: &'a [Sample], tries: &'a [Try]) -> Evidence<'a> {
        let written = |read: &Sample| samples.iter().find(|write| read.shows(write));
        let mut evidence = Evidence::default();
        for Try { sample, effect } in tries {
            match effect {
                Effect::Shown => evidence.other_updates.extend(Heard::of(sample)),
                Effect::Impossible => evidence.declined.extend(Heard::of(sample)),
                Effect::Missing => {}
            }
        }
        let mut unexplained = Vec::new();
        let mut effective = Vec::new();
        for (at, sample) in samples.iter().enumerate() {
            let Some(heard) = Heard::of(sample) else {
                continue;
            };
            let serves = |others: &[Sample]| {
                let mut own = others.iter().filter(|other| other.node == sample.node);
                own.any(|other| other.is_after_election && written(other).is_some())
            };
            let writes_key = |other: &Sample| !other.call.is_read() && other.key() == sample.key();
            if let Some(write) = written(sample) {
                evidence.values.push((heard, write));
            } else if !heard.is_read() && is_shown(sample, samples) {
                effective.push(heard);
            } else if samples.iter().any(writes_key) {
                unexplained.push(heard);
            } else if serves(&samples[..at]) && serves(&samples[at..]) {
                evidence.missing.push(heard);
            }
        }
        evidence.sort_out(effective, unexplained);
        evidence
    }

    /// The responses that no rule for refusals may match.
    fn successes(&self) -> Vec<Heard<'a>> {
        let values = self.values.iter().map(|(read, _)| read);
        Vec::from_iter(
            values
                .chain(&self.missing)
                .chain(&self.acknowledged)
                .chain(&self.other_updates)
                .chain(&self.declined)
                .copied(),
        )
    }

    /// `effective` has the writes that a read has shown.
    fn sort_out(&mut self, effective: Vec<Heard<'a>>, unexplained: Vec<Heard<'a>>) {
        // A leader may answer each write with 303. Otherwise only followers do.
        let is_see_other = |heard: &Heard<'_>| {
            heard.response.ending == Ending::Http(hyper::StatusCode::SEE_OTHER)
                && heard.response.redirect.is_none()
        };
        let sees_other = effective.iter().any(is_see_other)
            && !effective
                .iter()
                .any(|write| write.response.has_good_status());
        let has_good_status = |heard: &Heard<'_>| {
            heard.response.has_good_status() || sees_other && is_see_other(heard)
        };
        // A leader may refuse a write that it then commits, but only rarely.
        let good = Vec::from_iter(effective.iter().filter(|write| has_good_status(write)));
        let matched = |write: &&&Heard<'a>| {
            let rule = write.exact_rule(None);
            good.iter().filter(|other| other.matches(&rule)).count()
        };
        let usual = good.iter().max_by_key(matched).map(|write| **write);
        let success_marks = usual.map(Heard::success_marks).unwrap_or_default();
        let says_success = |write: Heard<'a>| {
            has_good_status(&write)
                && !write.is_read()
                && !success_marks.is_empty()
                && success_marks.iter().all(|mark| write.matches(mark))
        };
        self.acknowledged.extend(usual);
        let others = effective.iter().chain(&unexplained);
        let (successful, doubtful): (Vec<Heard<'a>>, Vec<_>) =
            others.partition(|heard| says_success(**heard));
        self.acknowledged.extend(successful);
        let successes = self.successes();
        for &heard in &doubtful {
            let marks = marks(heard, &successes);
            let is_effective = effective
                .iter()
                .any(|write| std::ptr::eq(write.sample, heard.sample));
            if is_refusal(heard, &marks, &doubtful) {
                // The refusals of writes that took effect are no proof that a node follows.
                if heard.sample.is_after_election && !is_effective {
                    self.refusals.push(Refusal { heard, marks });
                } else {
                    self.early_refusals.push(Refusal { heard, marks });
                }
            } else if !heard.is_read()
                && has_good_status(&heard)
                && (heard.sample.is_after_election || is_effective)
            {
                self.acknowledged.push(heard);
            }
        }
        // More writes have turned out to be acknowledged.
        let successes = self.successes();
        for refusal in self.refusals.iter_mut().chain(&mut self.early_refusals) {
            refusal.marks = marks(refusal.heard, &successes);
        }
    }
}

/// Unknown words are a refusal only if the node gives them to reads and writes alike. So are words
/// by which it may say that it has passed a write on.
fn is_refusal(heard: Heard<'_>, marks: &[Mark], doubtful: &[Heard<'_>]) -> bool {
    let is_given_to_both = |mark: &Mark| {
        doubtful.iter().any(|other| {
            other.sample.node == heard.sample.node
                && other.is_read() != heard.is_read()
                && other.matches(&mark.rule)
        })
    };
    let may_acknowledge = !heard.is_read() && heard.response.has_good_status();
    let has_unknown_word =
        |mark: &Mark| mark.clarity == Clarity::Different && mark.rule.is.is_some();
    let least = if may_acknowledge && PASSED_ON.are_in(&heard.response.text) {
        None
    } else if may_acknowledge && marks.iter().any(has_unknown_word) {
        Some(Clarity::Negative)
    } else {
        Some(Clarity::NamesLeader)
    };
    let is_clear = |mark: &Mark| least.is_some_and(|least| mark.clarity >= least);
    marks
        .iter()
        .any(|mark| is_clear(mark) || is_given_to_both(mark))
}
