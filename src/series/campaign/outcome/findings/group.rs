//! Joins the findings in which the store has failed with the same error after different faults.
//!
//! Only reports do so. Each fault keeps its own reruns, its own effect on the exit code and its own
//! place in the saved state.

use super::{Finding, Findings};
use crate::series::judge;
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
    pub fn as_known(&self) -> String {
        let mut entries = Vec::new();
        for finding in self
            .all()
            .filter(|it| it.exit != Exit::Valid || self.main.exit == Exit::Valid)
        {
            let entry = finding.as_known().join("\n");
            entries.extend((!entries.contains(&entry)).then_some(entry));
        }
        entries.join("\n")
    }
}

impl Finding {
    /// An anomaly has no message, and the same one can have any number of causes.
    fn has_same_cause(&self, other: &Finding) -> bool {
        if let Some((own, others)) = self.bug.zip(other.bug) {
            return own == others;
        }
        let [own, others] = [self, other].map(|it| it.message.as_ref()?.identity.as_ref());
        own.is_some()
            && own == others
            && self
                .flaw
                .as_ref()
                .zip(other.flaw.as_ref())
                .is_none_or(|(a, b)| a == b)
            && self.known == other.known
    }
}

impl Findings {
    pub(super) fn number(&mut self, judged: &[judge::Finding]) {
        let mut groups: Vec<Vec<usize>> = Vec::new();
        for (at, judged) in judged.iter().enumerate() {
            let fits = |group: &Vec<usize>| {
                group
                    .iter()
                    .all(|it| self.0[*it].has_same_cause(&self.0[at]))
            };
            self.0[at].number = match (judged.implied_by, groups.iter().position(fits)) {
                (Some(main), _) => self.0[main].number,
                (None, Some(group)) => {
                    groups[group].push(at);
                    group + 1
                }
                (None, None) => {
                    groups.push(vec![at]);
                    groups.len()
                }
            };
        }
    }

    pub(crate) fn groups(&self) -> Vec<Group<'_>> {
        let mut groups: Vec<Group<'_>> = Vec::new();
        for finding in self.distinct() {
            match groups.iter_mut().find(|it| it.number == finding.number) {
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
