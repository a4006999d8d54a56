//! Compares a store with itself: across faults, between replicas, and with reference instances.
//!
//! The key of an operation names a group, whose operations come one at a time.
//!
//! | `f` | invocation | `ok` |
//! |---|---|---|
//! | `read` | nil, `local` for a node's own copy, or `retry` | each read with its response |
//! | `admin` | requests that must change no dump | their responses |
//! | any other | requests, one on each line | a list with the response to each |
//!
//! If a dump has reads with remembered values, its invocation is a map. `copy` then has the usual
//! value, and `sent` has each such read as it was sent.
//!
//! The harness adds three events: `grammar` with the [`Ignore`] entries and the names of the
//! planned operations, `clock-step`, and `reference` with a [`Replay`].

mod accepted;
mod choices;
mod comparison;
mod difference;
mod doubts;
mod expiry;
mod fields;
mod findings;
mod ids;
mod ignored;
mod instance;
mod learned;
mod lifetimes;
mod mismatch;
mod names;
mod noise;
mod orders;
mod parts;
mod recorded;
mod replicas;
mod responses;
mod samples;
mod selections;
mod start;
mod states;
mod texts;
mod written;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::Op;
use crate::check::budget::{Budget, Exhausted};
use crate::check::report::{Report, Validity};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use comparison::{Compared, Comparison};
use doubts::Doubt;
pub use expiry::{Wait, given_lifetime};
pub use ignored::{Ignore, Only};
pub use instance::{Position, Replay};
use learned::Ignored;
use mismatch::Mismatch;
pub use names::*;
use noise::Noise;
use recorded::Recorded;
pub use recorded::Refusal;
pub use replicas::LastingDifferences;
pub use written::is_word;

/// A difference that could be chance counts once this many reference instances have agreed.
pub const INSTANCES_MIN: usize = 6;
/// The same for the order of a list, which often has only two elements.
const INSTANCES_FOR_ORDER_MIN: usize = 12;
/// Further instances get this many of the groups that differ in the same way.
const GROUPS_PER_DIFFERENCE: usize = 3;
const LISTED_GROUPS_MAX: usize = 1000;

#[derive(Default)]
pub struct Dumps(Recorded);

/// A group with a difference, which more reference instances might explain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Suspect {
    pub group: String,
    pub until: Position,
    /// The instances that have come so far.
    pub instances: usize,
    /// They are enough for a finding.
    pub is_certain: bool,
    pub may_be_chance: bool,
    /// Only a value or an order differs, which may follow from a time.
    pub may_be_time: bool,
    /// The difference is in the response to an operation, and in no dump.
    pub is_in_response: bool,
    /// Too few groups have shown whether the operations decide the field that differs.
    pub lacks_groups: bool,
}

fn is_certain(mismatch: &Mismatch<'_>) -> bool {
    let needed = if mismatch.difference.kind == ignored::Kind::Order {
        INSTANCES_FOR_ORDER_MIN
    } else {
        INSTANCES_MIN
    };
    !mismatch.may_be_chance() || mismatch.instances() >= needed
}

impl Dumps {
    /// A field that shows nothing written may hide the next difference of its group.
    fn mismatches<'a>(
        &'a self,
        noise: &mut Noise<'a>,
        budget: &Budget,
    ) -> Result<(Vec<Mismatch<'a>>, Compared), Exhausted> {
        loop {
            let mut comparison = Comparison::of(&self.0, &noise.ignored);
            let (found, compared) = (comparison.mismatches(budget)?, comparison.compared);
            if !noise.learn_unwritten(&found) {
                return Ok((found, compared));
            }
        }
    }

    pub fn suspects(&self) -> Vec<Suspect> {
        let mut noise = Noise::of(&self.0);
        if doubts::why_incomparable(&self.0, &noise.ignored).is_some() {
            return Vec::new();
        }
        let (found, _) = self
            .mismatches(&mut noise, &Budget::unlimited())
            .unwrap_or_default();
        let mut counts = BTreeMap::new();
        let first = found.iter().filter(|it| {
            let count = counts.entry(it.signature()).or_insert(0);
            *count += 1;
            *count <= GROUPS_PER_DIFFERENCE
        });
        let mut suspects: Vec<_> = first
            .map(|it| Suspect {
                group: it.group.name.clone(),
                until: it.position,
                instances: it.instances(),
                is_certain: is_certain(it),
                is_in_response: it.operation.is_some(),
                may_be_chance: it.may_be_chance(),
                may_be_time: it.may_be_time(),
                lacks_groups: noise.lacks_groups(it),
            })
            .collect();
        for (group, until) in noise.unclear_groups() {
            let is_new = suspects.iter().all(|other| other.group != group.name);
            if is_new && group.instances.len() < INSTANCES_FOR_ORDER_MIN {
                suspects.push(Suspect {
                    group: group.name.clone(),
                    until,
                    instances: group.instances.len(),
                    is_certain: false,
                    may_be_chance: true,
                    may_be_time: false,
                    is_in_response: false,
                    lacks_groups: false,
                });
            }
        }
        suspects
    }

    pub fn waits(&self) -> Vec<Wait> {
        let found = self.mismatches(&mut Noise::of(&self.0), &Budget::unlimited());
        expiry::waits(found.unwrap_or_default().0, &self.0)
    }

    /// Whether a value was taken for noise, although few groups have shown what it holds.
    pub fn has_learned_from_few_groups(&self) -> bool {
        self.0.groups.len() < fields::GROUPS_WANTED && {
            let learned = Noise::of(&self.0).ignored.entries();
            learned
                .iter()
                .any(|(.., kind)| *kind == ignored::Kind::Value)
        }
    }

    /// By the index of their completions.
    pub fn refusals(&self) -> &BTreeMap<u64, Refusal> {
        &self.0.refusals
    }

    /// In a short run, the store and the first instance may show a random bug in the same way.
    fn about_further_instances(&self, ignored: &Ignored<'_>) -> Option<String> {
        let mut found = Comparison::of(&self.0, ignored).against_further_instances();
        expiry::extract_expired(&mut found, &self.0, ignored);
        ids::extract_freed(&mut found, &self.0);
        selections::extract(&mut found, &self.0, ignored);
        let first = found.first()?;
        let is_comparable = doubts::why_incomparable(&self.0, ignored).is_none();
        is_comparable.then(|| doubts::about_instances(first))
    }

    fn add_findings(&self, report: &mut Report, mut found: Vec<Mismatch<'_>>, noise: &Noise<'_>) {
        let expired = expiry::extract_expired(&mut found, &self.0, &noise.ignored);
        let changed = expiry::extract_changed(&mut found, &self.0, &noise.ignored);
        let shared = ids::extract_freed(&mut found, &self.0);
        let selected = selections::extract(&mut found, &self.0, &noise.ignored);
        let certain = BTreeSet::from_iter(
            found
                .iter()
                .filter(|it| is_certain(it))
                .map(Mismatch::signature),
        );
        let open = Vec::from_iter(found.extract_if(.., |it| !certain.contains(&it.signature())));
        let listed = found.iter().take(LISTED_GROUPS_MAX).map(|it| {
            json!({
                "group": it.group.name, "anomaly": it.anomaly, "subject": it.subject(),
                "operations": it.position.operations, "index": it.end.index,
            })
        });
        if !found.is_empty() {
            report.figure("failed_groups", Vec::from_iter(listed));
            let lead =
                "make sure that these operations keep to their group, which they do not name";
            findings::add_list(report, "without_group", lead, self.0.without_group());
        }
        // No fault is blamed for what had already happened before it.
        found.sort_by_key(|mismatch| self.0.faults_before(mismatch.end));
        let mut seen = BTreeSet::new();
        let distinct = found
            .iter()
            .filter(|it| seen.insert((it.anomaly, it.subject())));
        report.add_violations(
            distinct
                .take(Report::FINDINGS_MAX)
                .map(|it| findings::of(it, &self.0)),
        );
        if let Some(request) = expired {
            report.doubt(doubts::about_expiry(request));
        } else if let Some(read) = changed {
            report.doubt(doubts::about_time(read));
        } else if let Some(read) = shared {
            report.doubt(ids::about_shared(&read));
        } else if let Some((_, name, path, _)) = selected.first().map(Mismatch::signature) {
            report.doubt(doubts::about_field(
                (name, &path),
                Doubt::IsSelection,
                &self.0,
                noise,
            ));
        } else if let Some(open) = open.first() {
            report.doubt(format!(
                "`{}` differs in group {}, but too few reference instances have \
                 shown whether it varies by itself",
                open.subject(),
                open.group.name
            ));
        }
    }
}

impl Checker for Dumps {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        self.0.take(op)
    }

    fn event(&mut self, op: &Op) {
        self.0.event(op);
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let mut report = Report::new(NAME, "the same data and responses as without faults");
        let mut noise = Noise::of(&self.0);
        let doubtful = noise.doubtful();
        let (found, compared) = self
            .mismatches(&mut noise, budget)
            .unwrap_or_else(|exhausted| {
                report.doubt(exhausted.to_string());
                Default::default()
            });
        match doubts::why_incomparable(&self.0, &noise.ignored) {
            Some(why) if !found.is_empty() => report.doubt(why),
            _ => self.add_findings(&mut report, found, &noise),
        }
        let about_field = doubtful.map(|(request, path, doubt)| {
            doubts::about_field((request, &path), doubt, &self.0, &noise)
        });
        let is_valid = report.validity == Validity::Valid;
        let against_valid = || {
            let about_expiry = expiry::untested(&self.0).map(doubts::about_expiry);
            about_expiry.or_else(|| self.about_further_instances(&noise.ignored))
        };
        if let Some(why) = doubts::about_refusals(&self.0)
            .or(about_field)
            .or_else(|| doubts::about_unwritten(&noise.ignored))
            .or_else(|| is_valid.then(against_valid)?)
        {
            report.doubt(why);
        }
        report.figure(
            SERVED_BY_REFERENCE,
            Vec::from_iter(self.0.served_by_reference()),
        );
        if !self.0.served_admin.is_empty() {
            report.figure(SERVED_ADMIN, Vec::from_iter(self.0.served_admin.clone()));
        }
        report.figure("succeeded", self.0.requests(true));
        report.figure("groups", self.0.groups.len());
        report.figure("compared_with_earlier", compared.with_earlier);
        report.figure("compared_between_nodes", compared.between_nodes);
        report.figure("compared_with_reference", compared.with_reference);
        // The history of a failed crash state lacks the rest of its run.
        let is_cut_short = self.0.has_crash_states && report.validity == Validity::Invalid;
        let refused = if is_cut_short { Vec::new() } else { self.0.requests(false) };
        findings::add_list(&mut report, "never_succeeded", "never succeeded", refused);
        findings::add_list(
            &mut report,
            "varying",
            "ignored, because it varies by itself",
            noise.ignored.learned(),
        );
        report.figure(
            "ignored",
            Vec::from_iter(self.0.ignore.iter().map(Ignore::to_string)),
        );
        let lead = "not compared in all groups, because the client could not read their own copies";
        findings::add_list(&mut report, "unread_nodes", lead, self.0.unread_nodes());
        if let Some(problem) = &self.0.unreadable {
            report.withdraw(problem);
        } else if report.validity == Validity::Valid
            && let Some(why) =
                Comparison::of(&self.0, &noise.ignored).why_nothing_was_shown(compared)
        {
            report.doubt(why);
            report.shows_nothing = true;
        }
        report
    }
}

#[cfg(test)]
mod laws;
#[cfg(test)]
mod tests;
