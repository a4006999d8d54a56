//! Collects the responses to one request from all groups, to judge its fields by them.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::recorded::{Group, Recorded};
use super::responses::{is_refusal, response_to};
use super::written::{LIFETIME_MIN, is_word};

/// The fields of a request are judged by about this many of its responses.
const SAMPLES_MAX: usize = 2000;
const USUAL_PERCENT_MIN: usize = 80;
pub(super) const DISTINCT_VALUES_MIN: usize = 4;
/// A count is beyond chance by at least this much, and by so many standard deviations.
const BEYOND_CHANCE_MIN: f64 = 5.0;
pub(super) const DEVIATIONS_MIN: f64 = 4.0;
/// A lifetime in whole seconds has changed after this time.
const OLD_NS_MIN: i64 = 1_100_000_000;

#[derive(Clone, Copy)]
pub(super) struct Sample<'a> {
    pub group: &'a Group,
    pub own: &'a Json,
    /// The response of the first reference instance.
    pub expected: Option<&'a Json>,
    /// Whether a lifetime would have counted down since the group's last operation.
    pub is_old: bool,
    /// Whether both responses are from one reference instance, for two unrelated groups.
    pub is_unrelated: bool,
}

/// Why an order or a choice varies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Variation {
    Random,
    /// More reference instances would tell.
    Unclear,
    /// The operations decide it, apart from some mistakes.
    Rare,
}

/// Counts how many of the values in one place come from requests.
#[derive(Default)]
pub(super) struct Origins {
    pub count: usize,
    pub written: usize,
    distinct: BTreeSet<String>,
    has_word: bool,
    /// The values that are at most a little below a written number.
    remainders: usize,
    /// The numbers up to 0, which may stand for no lifetime.
    blanks: usize,
    /// The largest number, and whether it was written.
    largest: (f64, bool),
    old: usize,
    old_and_written: usize,
}

pub(super) fn is_beyond_chance(count: usize, by_chance: f64, variance: f64) -> bool {
    count as f64 - by_chance >= BEYOND_CHANCE_MIN.max(DEVIATIONS_MIN * variance.sqrt())
}

pub(super) fn is_usual(count: usize, total: usize) -> bool {
    100 * count >= USUAL_PERCENT_MIN * total
}

/// The values at a path, in which `*` is any name. Each has its depth, and a list precedes its
/// items.
pub(super) fn values_at<'v>(value: &'v Json, path: &str) -> Vec<(usize, &'v Json)> {
    let mut found = Vec::from_iter((path.is_empty() && !is_refusal(value)).then_some((0, value)));
    match value {
        Json::Array(items) => {
            let step = usize::from(path.is_empty());
            let within = items.iter().flat_map(|item| values_at(item, path));
            found.extend(within.map(|(depth, item)| (depth + step, item)));
        }
        Json::Object(fields) if !is_refusal(value) => {
            let path = path.strip_prefix('/');
            for (name, field) in fields.iter().filter(|_| path.is_some()) {
                let rests = [name.as_str(), "*"].into_iter();
                let mut rests = rests.filter_map(|name| path?.strip_prefix(name));
                if let Some(rest) = rests.find(|rest| rest.is_empty() || rest.starts_with('/')) {
                    found.extend(values_at(field, rest));
                }
            }
        }
        _ => {}
    }
    found
}

impl Origins {
    pub fn add(&mut self, sample: Sample<'_>, text: &str, is_written: bool) {
        self.count += 1;
        self.written += usize::from(is_written);
        self.old += usize::from(sample.is_old);
        self.old_and_written += usize::from(sample.is_old && is_written);
        if is_written && self.distinct.len() < DISTINCT_VALUES_MIN {
            self.distinct.insert(text.to_owned());
        }
        self.blanks += usize::from(text.parse::<f64>().is_ok_and(|number| number <= 0.0));
        self.has_word |= is_written && is_word(text);
        if let Ok(number) = text.parse::<f64>()
            && number >= LIFETIME_MIN
        {
            self.remainders += usize::from(is_written || sample.group.has_little_more_than(number));
            if (number, is_written) > self.largest {
                self.largest = (number, is_written);
            }
        }
    }

    /// A written word such as `qvh` is no coincidence, but a few small numbers may well be.
    pub fn are_written(&self) -> bool {
        is_usual(self.written, self.count)
            && (self.distinct.len() >= DISTINCT_VALUES_MIN || self.has_word)
    }

    pub fn are_mostly_blank(&self) -> bool {
        is_usual(self.blanks, self.count)
    }

    /// Whether they stay as they were written while time passes.
    pub fn stand_still(&self) -> bool {
        self.old >= DISTINCT_VALUES_MIN && is_usual(self.old_and_written, self.old)
    }

    /// Whether enough time has passed for that, and they have not.
    pub fn may_run_down(&self) -> bool {
        self.old >= DISTINCT_VALUES_MIN && !self.stand_still()
    }

    pub fn may_be_lifetimes(&self) -> bool {
        let have_run_down = self.old < DISTINCT_VALUES_MIN || 4 * self.old_and_written < self.old;
        (self.largest.1
            || self.remainders > 0 && is_usual(self.remainders, self.count - self.blanks))
            && have_run_down
    }
}

impl Group {
    /// Those of its first reference instance, each with the name of its request.
    pub fn first_responses(&self) -> impl Iterator<Item = (&str, &Json)> {
        self.instances.iter().take(1).flat_map(|instance| {
            let answered = self.operations.iter().zip(&instance.responses);
            let reads = instance.dumps.iter().flat_map(|(_, reads)| reads);
            let answered = answered.map(|(operation, response)| (&*operation.name, &**response));
            answered.chain(reads.map(|(read, response)| (&**read, &**response)))
        })
    }
}

impl Recorded {
    /// Those of the operations and reads that a reference instance has answered.
    pub fn names_of_requests(&self) -> BTreeSet<&str> {
        let groups = self.groups.values().chain(&self.unrelated);
        let responses = groups.flat_map(Group::first_responses);
        responses.map(|(name, _)| name).collect()
    }

    /// The responses to the operations of this name, or to this read in each group's last dump.
    pub fn samples<'a>(&'a self, name: &'a str) -> Vec<Sample<'a>> {
        let mut all = Vec::new();
        for group in self.groups.values() {
            all.extend(self.sample_of_dump(group, name));
            let responses = group.instances.first().map(|first| &first.responses);
            for (at, operation) in group.operations.iter().enumerate() {
                let own = operation.responses.as_ref();
                all.extend(own.filter(|_| operation.name == name).map(|own| Sample {
                    group,
                    own,
                    expected: responses.and_then(|all| Some(&**all.get(at)?)),
                    is_old: false,
                    is_unrelated: false,
                }));
            }
        }
        all.extend(self.samples_of_unrelated(name));
        let step = all.len() / SAMPLES_MAX + 1;
        all.into_iter().step_by(step).collect()
    }

    /// Two unrelated groups have the same operations, so the later one is expected to be alike.
    fn samples_of_unrelated<'a>(&'a self, name: &str) -> Vec<Sample<'a>> {
        let texts = |group: &'a Group| group.operations.iter().map(|operation| &operation.text);
        let mut all = Vec::new();
        for (at, group) in self.unrelated.iter().enumerate() {
            let mut later = self.unrelated[at + 1..].iter();
            let Some(other) = later.find(|other| texts(other).eq(texts(group))) else {
                continue;
            };
            let (Some(own), Some(expected)) = (group.instances.first(), other.instances.first())
            else {
                continue;
            };
            let sample = |own, expected, is_old| Sample {
                group,
                own,
                expected,
                is_old,
                is_unrelated: true,
            };
            let responses = own.responses.iter().zip(&expected.responses);
            for (operation, (own, expected)) in group.operations.iter().zip(responses) {
                if operation.name == name {
                    all.push((0, sample(&**own, Some(&**expected), false)));
                }
            }
            let expected = (expected.dumps.first()).and_then(|(_, reads)| response_to(reads, name));
            for (round, (_, reads)) in own.dumps.iter().enumerate() {
                let is_old = round > 0 && !self.has_held_clocks();
                let own = response_to(reads, name);
                all.extend(own.map(|own| (round, sample(own, expected, is_old))));
            }
        }
        // The sample before a dump shows what is alike by chance, so it must be another group's.
        all.sort_by_key(|(round, _)| *round);
        all.into_iter().map(|(_, sample)| sample).collect()
    }

    fn sample_of_dump<'a>(&self, group: &'a Group, read: &str) -> Option<Sample<'a>> {
        let dump = group.dumps.last()?;
        // An operation of unknown outcome may not have had the effect that it has on an instance.
        let instance = group
            .instances
            .first()
            .filter(|_| group.unknown().is_none());
        let expected = instance.and_then(|instance| instance.dump_at(dump.position));
        let changed = group.operations.last().and_then(|last| last.end.time);
        let age_ns = dump
            .end
            .time
            .zip(changed)
            .map(|(now, then)| now.saturating_sub(then));
        Some(Sample {
            group,
            own: response_to(&dump.reads, read)?,
            expected: expected.and_then(|reads| response_to(reads, read)),
            is_old: age_ns >= Some(OLD_NS_MIN) && !self.has_held_clocks(),
            is_unrelated: false,
        })
    }
}
