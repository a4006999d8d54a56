//! Finds each group's first difference.

use std::sync::Arc;

use serde_json::Value as Json;

use super::accepted;
use super::difference::{Difference, Found};
use super::ignored::{Kind, Scope};
use super::instance::{Instance, Position};
use super::learned::Ignored;
use super::mismatch::Mismatch;
use super::names::{CHANGED, DIFFERS, NO_RESPONSE, PARTIAL, REPLICAS_DIFFER};
use super::recorded::{Dump, Group, Recorded};
use super::responses::Reads;
use crate::check::budget::{Budget, Exhausted};

/// The numbers of dumps that were compared.
#[derive(Default, Clone, Copy)]
pub(super) struct Compared {
    pub with_earlier: u64,
    pub between_nodes: u64,
    pub with_reference: u64,
}

pub(super) struct Comparison<'a, 'i> {
    recorded: &'a Recorded,
    ignored: &'i Ignored<'a>,
    pub compared: Compared,
}

impl<'a, 'i> Comparison<'a, 'i> {
    pub fn of(recorded: &'a Recorded, ignored: &'i Ignored<'a>) -> Comparison<'a, 'i> {
        Comparison {
            recorded,
            ignored,
            compared: Compared::default(),
        }
    }

    /// Prefers the difference that is least likely to be chance.
    fn first_in_dumps(
        &self,
        group: &Group,
        dumps: [&'a Reads; 2],
        scope: Scope,
    ) -> Option<Found<'a>> {
        let all = self.ignored.in_dumps(group, dumps, scope);
        all.into_iter()
            .min_by_key(|(_, difference)| difference.kind)
    }

    /// The first mismatch of each group, those with the fewest operations first.
    pub fn mismatches(&mut self, budget: &Budget) -> Result<Vec<Mismatch<'a>>, Exhausted> {
        let (mut all, mut meter) = (Vec::new(), budget.meter());
        for group in self.recorded.groups.values() {
            meter.step(0)?;
            let found = [
                self.against_itself(group),
                self.after_either_outcome(group),
                (group.instances.first()).and_then(|first| self.against_reference(group, first)),
            ];
            all.extend(
                found
                    .into_iter()
                    .flatten()
                    .min_by_key(|it| (it.anomaly != NO_RESPONSE, it.end.index)),
            );
        }
        all.retain(|mismatch| !accepted::may_explain(mismatch, self.recorded));
        all.sort_by_key(|it| (it.dumps.is_none(), it.position.operations));
        Ok(all)
    }

    fn against_itself(&mut self, group: &'a Group) -> Option<Mismatch<'a>> {
        // An operation of unknown outcome may take effect between any two dumps.
        let answered = group.operations.len() - usize::from(group.unknown().is_some());
        let all = group.dumps.chunk_by(|a, b| a.position == b.position);
        for dumps in all.filter(|it| it[0].position.operations <= answered) {
            for (at, dump) in dumps.iter().enumerate().skip(1) {
                let (earlier, scope, count) =
                    match dumps[..at].iter().rfind(|it| it.node == dump.node) {
                        Some(own) => (own, Scope::OneNode, &mut self.compared.with_earlier),
                        None => (&dumps[0], Scope::Nodes, &mut self.compared.between_nodes),
                    };
                *count += 1;
                let Some(found) = self.first_in_dumps(group, [&earlier.reads, &dump.reads], scope)
                else {
                    continue;
                };
                let is_last = |it: &Dump| {
                    dumps
                        .iter()
                        .all(|later| later.node != it.node || later.end.index <= it.end.index)
                };
                let mut peers = dumps
                    .iter()
                    .filter(|it| dump.is_local && it.node != dump.node && is_last(it));
                let other = peers.find_map(|it| {
                    Some((
                        REPLICAS_DIFFER,
                        it,
                        self.first_in_dumps(group, [&it.reads, &dump.reads], Scope::Nodes)?,
                    ))
                });
                let (anomaly, expected, found) = other.unwrap_or((CHANGED, earlier, found));
                return Some(Mismatch {
                    dumps: Some([expected, dump]),
                    ..Mismatch::of_dump(anomaly, group, dump, found)
                });
            }
        }
        None
    }

    /// An operation of unknown outcome may take effect or not, but alike on all nodes. It may do so
    /// between two nodes' dumps, so only those count that were repeated until the nodes agreed.
    fn after_either_outcome(&mut self, group: &'a Group) -> Option<Mismatch<'a>> {
        group.unknown()?;
        let repeated = Vec::from_iter(group.dumps.iter().filter(|dump| dump.is_retry));
        for pair in repeated
            .windows(2)
            .filter(|pair| pair[0].round == pair[1].round)
        {
            self.compared.between_nodes += 1;
            let dumps = [&pair[0].reads, &pair[1].reads];
            if let Some(found) = self.first_in_dumps(group, dumps, Scope::Nodes) {
                return Some(Mismatch {
                    dumps: Some([pair[0], pair[1]]),
                    ..Mismatch::of_dump(REPLICAS_DIFFER, group, pair[1], found)
                });
            }
        }
        None
    }

    /// The differences from the instances after the first. All noise was learned from these, so
    /// what is left is in written data.
    pub fn against_further_instances(&mut self) -> Vec<Mismatch<'a>> {
        let mut all = Vec::new();
        for group in self.recorded.groups.values() {
            for instance in group.instances.iter().skip(1) {
                let found = self.against_reference(group, instance);
                all.extend(found.filter(|mismatch| {
                    mismatch.difference.kind != Kind::Order
                        && !accepted::may_explain(mismatch, self.recorded)
                }));
            }
        }
        all
    }

    fn against_reference(
        &mut self,
        group: &'a Group,
        instance: &'a Instance,
    ) -> Option<Mismatch<'a>> {
        let at = instance.responses.len();
        if let Some(operation) = group.unknown()
            && instance.unanswered.is_some()
            && at + 1 == group.operations.len()
        {
            let nothing = Difference {
                path: String::new(),
                kind: Kind::Structure,
                missing: None,
                sides: [None; 2],
            };
            return Some(Mismatch::of_operation(
                NO_RESPONSE,
                group,
                at,
                (&operation.text, nothing),
            ));
        }
        for (at, operation) in group.operations.iter().enumerate() {
            let Some(responses) = &operation.responses else {
                return self.after_unknown(group, instance, at);
            };
            let expected = instance.responses.get(at)?;
            if let Some(found) = self
                .ignored
                .in_responses(group, operation, [expected, responses])
                .into_iter()
                .next()
            {
                return Some(Mismatch::of_operation(DIFFERS, group, at, found));
            } else if expected != responses && self.ignored.is_random(group, operation) {
                return None;
            }
            for dump in group
                .dumps
                .iter()
                .filter(|it| it.position.operations == at + 1)
            {
                let expected = instance.dump_at(dump.position)?;
                self.compared.with_reference += 1;
                if let Some(found) =
                    self.first_in_dumps(group, [expected, &dump.reads], Scope::Instances)
                {
                    return Some(Mismatch::of_dump(DIFFERS, group, dump, found));
                }
            }
        }
        None
    }

    fn after_unknown(
        &mut self,
        group: &'a Group,
        instance: &'a Instance,
        at: usize,
    ) -> Option<Mismatch<'a>> {
        let operation = &group.operations[at];
        if self.ignored.is_random(group, operation) {
            return None;
        }
        // After a step of the clock, its effect would also depend on when it came.
        let position = |operations| Position {
            operations,
            clock_steps: operation.clock_steps,
        };
        let (before, after) = (
            instance.dump_at(position(at))?,
            instance.dump_at(position(at + 1))?,
        );
        for dump in group
            .dumps
            .iter()
            .filter(|it| it.position == position(at + 1))
        {
            self.compared.with_reference += 1;
            let [from_before, from_after] = [before, after].map(|it| {
                self.ignored
                    .in_dumps(group, [it, &dump.reads], Scope::Instances)
            });
            let is_in_both = |it: &Found<'_>| from_before.iter().any(|other| other.0 == it.0);
            let found = from_after.into_iter().min_by_key(|it| !is_in_both(it));
            if let Some(found) = found.filter(|_| !from_before.is_empty()) {
                return Some(Mismatch::of_dump(PARTIAL, group, dump, found));
            }
        }
        None
    }

    /// Whether a dump shows an effect of the group's operations, in a part that is compared.
    fn has_changed(&self, group: &Group, scope: Scope) -> bool {
        let Recorded {
            empty, empty_group, ..
        } = self.recorded;
        let renamed = |(read, response): &(Arc<str>, Arc<Json>)| {
            let text = response.to_string().replace(empty_group, &group.name);
            Some((
                Arc::clone(read),
                Arc::new(serde_json::from_str(&text).ok()?),
            ))
        };
        let empty = empty
            .first()
            .map(|it| Reads::from_iter(it.reads.iter().filter_map(renamed)));
        // The empty group lacks the reads that need a remembered value.
        let mut firsts = empty.iter().chain(group.dumps.first().map(|it| &it.reads));
        firsts.any(|first| {
            group.dumps.iter().any(|it| {
                !self
                    .ignored
                    .in_dumps(group, [first, &it.reads], scope)
                    .is_empty()
            })
        })
    }

    pub fn why_nothing_was_shown(&self, compared: Compared) -> Option<&'static str> {
        let end = self.recorded.last_fault_end.unwrap_or(u64::MAX);
        let is_early = |group: &Group| {
            group
                .operations
                .iter()
                .any(|it| it.responses.is_some() && it.end.index < end)
        };
        let mut changed = self
            .recorded
            .groups
            .values()
            .filter(|it| self.has_changed(it, Scope::Nodes))
            .peekable();
        if changed.peek().is_none() {
            Some(
                "no operation has changed a dump, so nothing was tested; check that `dump` reads what `ops` write",
            )
        } else if !changed.any(is_early) {
            Some("no dump had changed before the last fault ended; schedule the faults later")
        } else if compared.with_reference == 0 {
            Some("no dump was compared with a reference instance")
        } else if !self
            .recorded
            .groups
            .values()
            .any(|it| self.has_changed(it, Scope::Instances))
        {
            Some(
                "all that changes in the dumps differs between reference instances; declare the \
                 random operations under `ignore`, or add a read whose response is not random",
            )
        } else {
            None
        }
    }
}
