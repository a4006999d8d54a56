//! Makes one finding of the failures that have one cause.
//!
//! Only reports do so. Each fault keeps its own reruns, its own effect on the exit code and its own
//! place in the saved state.

use std::collections::BTreeSet;

use super::{Finding, Findings};
use crate::faults::crash_states::Flaw;
use crate::faults::effects::Effects;
use crate::verdict::Exit;

/// What a report shows as one finding.
pub(crate) struct Group<'a> {
    pub number: usize,
    /// It counts if any of them does, because the judge puts the worst first.
    pub main: &'a Finding,
    pub others: Vec<&'a Finding>,
}

impl<'a> Group<'a> {
    pub fn all(&self) -> impl Iterator<Item = &'a Finding> + Clone {
        [self.main].into_iter().chain(self.others.iter().copied())
    }

    /// The entries that would make it a known finding. An entry needs all of its faults in one run,
    /// so each fault gets its own.
    pub fn known_entries(&self) -> BTreeSet<String> {
        let all = self.all().filter(|it| it.known.is_none());
        let needed = all.filter(|it| it.exit != Exit::Valid || self.main.exit == Exit::Valid);
        needed.map(|it| it.as_known().join("\n")).collect()
    }
}

impl Finding {
    /// Faults count as one if both cut a node off, or if both only stop it and start it again.
    fn has_same_fault(&self, other: &Finding) -> bool {
        let Some((own, others)) = self.cause.as_ref().zip(other.cause.as_ref()) else {
            return self.cause == other.cause;
        };
        let both = [own, others].map(|fault| Effects::named(fault));
        own == others
            || both.into_iter().all(Effects::cuts_off)
            || both.into_iter().all(Effects::only_restarts)
    }

    /// The best evidence that both have decides: their shrunk operations, the flaws of their crash
    /// states, the store's own error, and lastly the symptom with its fault. `None` if nothing
    /// says that they have one cause, or two.
    fn has_same_cause(&self, other: &Finding) -> Option<bool> {
        if let Some((own, others)) = self.bug.zip(other.bug) {
            return Some(own == others);
        }
        let flaws = self.flaw.as_ref().zip(other.flaw.as_ref());
        if flaws.is_some_and(|(own, others)| own != others) || self.known != other.known {
            return Some(false);
        }
        let has_same_error = self.error.is_some() && self.error == other.error;
        let is_blamed_alike = self.symptom == other.symptom && self.has_same_fault(other);
        // The error says where the file was torn, which differs each time.
        let refuses_same_file = matches!(flaws, Some((Flaw::Torn(_), _)))
            && self.symptom.is_outage()
            && other.symptom.is_outage();
        if has_same_error || is_blamed_alike || refuses_same_file {
            Some(true)
        } else {
            None
        }
    }
}

impl Findings {
    /// The number of the finding that has its cause, or else a new one.
    pub(super) fn number_for(&self, new: &Finding) -> usize {
        let groups = self.groups();
        let same = groups
            .iter()
            .find(|group| group.all().filter_map(|it| it.has_same_cause(new)).min() == Some(true));
        same.map_or(groups.len() + 1, |it| it.number)
    }

    pub(crate) fn groups(&self) -> Vec<Group<'_>> {
        let mut groups: Vec<Group<'_>> = Vec::new();
        for finding in self.distinct() {
            match groups.get_mut(finding.number - 1) {
                Some(group) => group.others.push(finding),
                None => groups.push(Group {
                    number: finding.number,
                    main: finding,
                    others: Vec::new(),
                }),
            }
        }
        groups
    }
}
