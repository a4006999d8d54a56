//! Learns what varies by itself, and then finds each group's first difference.

use std::sync::Arc;

use serde_json::Value as Json;

use super::difference::{Differ, Difference};
use super::ignored::{Ignored, Kind, Scope};
use super::mismatch::{Found, Mismatch};
use super::names::{CHANGED, DIFFERS, GROUP, NO_RESPONSE, PARTIAL, REPLICAS_DIFFER};
use super::recorded::{Dump, Group, Instance, Operation, Position, Reads, Recorded};
use crate::check::budget::{Budget, Exhausted};

/// One thing can hide another: the order of rows shows only once their ids are ignored.
const LEARNING_ROUNDS: usize = 3;

pub(super) struct Comparison<'a> {
    recorded: &'a Recorded,
    pub ignored: Ignored<'a>,
    /// The numbers of dumps that were compared.
    pub with_earlier: u64,
    pub between_nodes: u64,
    pub with_reference: u64,
}

impl<'a> Comparison<'a> {
    pub fn of(recorded: &'a Recorded) -> Comparison<'a> {
        let mut comparison = Comparison {
            recorded,
            ignored: Ignored::of(&recorded.ignore),
            with_earlier: 0,
            between_nodes: 0,
            with_reference: 0,
        };
        for instance in recorded.groups.values().flat_map(|it| &it.instances) {
            for pair in instance.dumps.windows(2).filter(|it| it[0].0 == it[1].0) {
                comparison.learn_from_dumps(&pair[0].1, &pair[1].1, Scope::OneNode);
            }
        }
        for pair in recorded.empty.windows(2) {
            comparison.learn_from_dumps(&pair[0].reads, &pair[1].reads, Scope::Nodes);
        }
        let groups = recorded.groups.values();
        for name in Vec::from_iter(groups.flat_map(|it| comparison.random_choices(it))) {
            comparison
                .ignored
                .learn(name, String::new(), Kind::Value, Scope::Instances);
        }
        for group in recorded.groups.values() {
            for other in group.instances.iter().skip(1) {
                comparison.learn_from_instances(group, &group.instances[0], other);
            }
        }
        comparison
    }

    fn learn(
        &mut self,
        name: &'a str,
        Difference { path, kind, .. }: Difference<'a>,
        scope: Scope,
    ) {
        match kind {
            // A process may seed its hash tables when it starts.
            Kind::Order => self.ignored.learn(name, path, kind, Scope::OneNode),
            Kind::Structure | Kind::Names if scope == Scope::OneNode => {}
            Kind::Structure | Kind::Names | Kind::Value => {
                self.ignored.learn(name, path, kind, scope)
            }
        }
    }

    /// The names of operations that have returned different things which the group had written.
    /// Unlike a new id or a time, such a choice may change what follows.
    fn random_choices(&self, group: &'a Group) -> Vec<&'a str> {
        let first_choice = |other: &'a Instance| {
            let responses = group.instances[0].responses.iter().zip(&other.responses);
            group.operations.iter().zip(responses).enumerate().find_map(
                |(at, (operation, (a, b)))| {
                    let was_written = |it: &Option<&Json>| {
                        it.is_some_and(|value| {
                            group.operations[..at].iter().any(|it| it.has_word(value))
                        })
                    };
                    let mut found = self.in_responses(group, operation, a, b).into_iter();
                    found
                        .any(|it| it.1.kind == Kind::Value && it.1.sides.iter().all(was_written))
                        .then_some(&*operation.name)
                },
            )
        };
        group
            .instances
            .iter()
            .skip(1)
            .filter_map(first_choice)
            .collect()
    }

    fn learn_from_dumps(&mut self, one: &'a Reads, other: &'a Reads, scope: Scope) {
        for _ in 0..LEARNING_ROUNDS {
            for (read, difference) in self.in_dumps(one, other, scope) {
                self.learn(read, difference, scope);
            }
        }
    }

    fn learn_from_instances(&mut self, group: &'a Group, one: &'a Instance, other: &'a Instance) {
        let mut alike = 0;
        for (operation, (a, b)) in group
            .operations
            .iter()
            .zip(one.responses.iter().zip(&other.responses))
        {
            for _ in 0..LEARNING_ROUNDS {
                for (_, difference) in self.in_responses(group, operation, a, b) {
                    self.learn(&operation.name, difference, Scope::Instances);
                }
            }
            if a != b && self.is_random(group, operation) {
                break;
            }
            alike += 1;
        }
        for (position, reads) in other.dumps.iter().filter(|it| it.0.operations <= alike) {
            if let Some(first) = one.dump_at(*position) {
                self.learn_from_dumps(first, reads, Scope::Instances);
            }
        }
    }

    fn in_dumps<'v>(&self, one: &'v Reads, other: &'v Reads, scope: Scope) -> Vec<Found<'v>> {
        let mut found = Vec::new();
        for (at, (read, a)) in one.iter().enumerate() {
            let same = other
                .get(at)
                .into_iter()
                .chain(other)
                .find(|it| it.0 == *read);
            if let Some((_, b)) = same.filter(|it| !Arc::ptr_eq(a, &it.1)) {
                let all = Differ::new(&self.ignored, read, &[read], scope).all(a, b);
                found.extend(all.into_iter().map(|it| (&**read, it)));
            }
        }
        found
    }

    /// Prefers the difference that is least likely to be chance.
    fn first_in_dumps(&self, one: &'a Reads, other: &'a Reads, scope: Scope) -> Option<Found<'a>> {
        self.in_dumps(one, other, scope)
            .into_iter()
            .min_by_key(|it| it.1.kind)
    }

    fn differ(&self, group: &Group, operation: &'a Operation, request: &str) -> Differ<'_> {
        let [request, whole] = [request, &operation.text].map(|it| it.replace(&group.name, GROUP));
        Differ::new(
            &self.ignored,
            &operation.name,
            &[&request, &whole],
            Scope::Instances,
        )
    }

    fn in_responses(
        &self,
        group: &Group,
        operation: &'a Operation,
        one: &'a Json,
        other: &'a Json,
    ) -> Vec<Found<'a>> {
        let mut found = Vec::new();
        for (at, request) in operation
            .text
            .split('\n')
            .enumerate()
            .filter(|(at, _)| one[at] != other[at])
        {
            let all = self
                .differ(group, operation, request)
                .all(&one[at], &other[at]);
            found.extend(all.into_iter().map(|it| (request, it)));
        }
        found
    }

    fn is_random(&self, group: &Group, operation: &'a Operation) -> bool {
        operation
            .text
            .split('\n')
            .any(|it| self.differ(group, operation, it).is_random())
    }

    /// The first mismatch of each group, those with the fewest operations first.
    pub fn mismatches(&mut self, budget: &Budget) -> Result<Vec<Mismatch<'a>>, Exhausted> {
        let (mut all, mut meter) = (Vec::new(), budget.meter());
        for group in self.recorded.groups.values() {
            meter.step(0)?;
            let found = [self.against_itself(group), self.against_reference(group)];
            all.extend(
                found
                    .into_iter()
                    .flatten()
                    .min_by_key(|it| (it.anomaly != NO_RESPONSE, it.end.index)),
            );
        }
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
                        Some(own) => (own, Scope::OneNode, &mut self.with_earlier),
                        None => (&dumps[0], Scope::Nodes, &mut self.between_nodes),
                    };
                *count += 1;
                let Some(found) = self.first_in_dumps(&earlier.reads, &dump.reads, scope) else {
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
                        self.first_in_dumps(&it.reads, &dump.reads, Scope::Nodes)?,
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

    fn against_reference(&mut self, group: &'a Group) -> Option<Mismatch<'a>> {
        let instance = group.instances.first()?;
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
                .in_responses(group, operation, expected, responses)
                .into_iter()
                .next()
            {
                return Some(Mismatch::of_operation(DIFFERS, group, at, found));
            } else if expected != responses && self.is_random(group, operation) {
                return None;
            }
            for dump in group
                .dumps
                .iter()
                .filter(|it| it.position.operations == at + 1)
            {
                let expected = instance.dump_at(dump.position)?;
                self.with_reference += 1;
                if let Some(found) = self.first_in_dumps(expected, &dump.reads, Scope::Instances) {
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
        if self.is_random(group, operation) {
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
            self.with_reference += 1;
            let [from_before, from_after] =
                [before, after].map(|it| self.in_dumps(it, &dump.reads, Scope::Instances));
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
            group
                .dumps
                .iter()
                .any(|it| !self.in_dumps(first, &it.reads, scope).is_empty())
        })
    }

    /// Call this after [`Self::mismatches`].
    pub fn why_nothing_was_shown(&self) -> Option<&'static str> {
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
        } else if self.with_reference == 0 {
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
