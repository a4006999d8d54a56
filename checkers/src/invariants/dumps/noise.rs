//! Learns what varies by itself. Data that clients have written is never among it.

mod doubtful;
mod unwritten;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::difference::{Difference, Found};
use super::fields::{CONSTANT_SAMPLES_MIN, Field, Fields};
use super::ignored::{Kind, Scope};
use super::instance::Instance;
use super::learned::Ignored;
use super::lifetimes::Lifetime;
use super::names::{GROUP, last_name};
use super::parts::Parts;
use super::recorded::{Group, Recorded};
use super::responses::{Reads, is_refusal};
use super::samples::{DISTINCT_VALUES_MIN, values_at};
use super::states::Varied;
use super::written::{number, text_of};
use crate::formats::lexicon::{names_duration, names_lifetime};

/// One thing can hide another: the order of rows shows only once their ids are ignored.
const LEARNING_ROUNDS: usize = 3;

pub(super) struct Noise<'a> {
    recorded: &'a Recorded,
    pub ignored: Ignored<'a>,
    /// By the name of a request, once a difference in it was seen.
    fields: BTreeMap<&'a str, Fields<'a>>,
    /// Whether each value that changes by itself has only ever grown, as a count of reads does.
    grows: BTreeMap<(&'a str, String), bool>,
    /// The names of the operations that pick among written values, each with the path of those.
    choices: BTreeSet<(&'a str, String)>,
    /// The flags and the like among what was learned, each with a read that has it.
    states: BTreeMap<Varied, &'a str>,
}

impl<'a> Noise<'a> {
    pub fn of(recorded: &'a Recorded) -> Noise<'a> {
        let mut noise = Noise {
            recorded,
            ignored: Ignored::of(&recorded.ignore),
            fields: BTreeMap::new(),
            grows: BTreeMap::new(),
            choices: BTreeSet::new(),
            states: BTreeMap::new(),
        };
        for group in recorded.groups.values() {
            for instance in &group.instances {
                for (one, other) in instance.repeated_dumps() {
                    noise.learn_from_dumps(group, [one, other], Scope::OneNode, false);
                }
            }
        }
        for pair in recorded.empty.windows(2) {
            let dumps = [&pair[0].reads, &pair[1].reads];
            noise.learn_from_dumps(&recorded.no_group, dumps, Scope::Nodes, false);
        }
        for group in recorded.groups.values() {
            for instance in &group.instances {
                let last = instance.dumps.last().into_iter().cycle();
                for ((_, own), other) in last.zip(&instance.of_other_nodes) {
                    noise.learn_from_dumps(group, [own, other], Scope::Nodes, true);
                }
            }
        }
        let groups = recorded.groups.values();
        let choices = BTreeSet::from_iter(groups.flat_map(|group| noise.random_choices(group)));
        for (name, path, has_words) in choices {
            // Two revisions may both happen to be numbers that the group has written.
            let origins = noise.fields(name).get(&path).map(|field| &field.origins);
            if has_words || origins.is_none_or(|origins| 2 * origins.written >= origins.count) {
                noise.choices.insert((name, path));
            }
        }
        for (name, _) in &noise.choices {
            noise.ignored.learn_choice(name);
        }
        for group in recorded.groups.values() {
            for other in group.instances.iter().skip(1) {
                noise.learn_from_instances(group, &group.instances[0], other);
            }
        }
        noise.learn_constants();
        noise.learn_latencies();
        if recorded.has_real_time() {
            noise.learn_lifetimes();
        }
        noise
    }

    fn learn_lifetimes(&mut self) {
        for (read, path) in self.grows.keys() {
            if self.ignored.varies(read, path, Kind::Value, Scope::OneNode)
                && let Some(lifetime) = Lifetime::of(self.recorded, read, path.clone())
            {
                let all = self.ignored.lifetimes.entry(read).or_default();
                all.push(lifetime);
            }
        }
        // An operation may show the same field, but is never repeated. A whole body has no name.
        let of_reads = self.ignored.lifetimes.values().flatten();
        let named = of_reads
            .filter(|own| names_lifetime(&own.path) || own.path.matches('/').count() > 1)
            .map(|own| (own.path.clone(), own.clone()));
        let named = BTreeMap::from_iter(named);
        let groups = self.recorded.groups.values().filter(|_| !named.is_empty());
        let operations = groups.flat_map(|group| &group.operations);
        for name in BTreeSet::from_iter(operations.map(|operation| &*operation.name)) {
            for (path, lifetime) in &named {
                if self.fields(name).get(path).is_some() {
                    self.parts(name, path);
                    (self.ignored).learn(name, path.clone(), Kind::Value, Scope::Instances);
                    let all = self.ignored.lifetimes.entry(name).or_default();
                    all.push(lifetime.clone());
                }
            }
        }
    }

    /// A value such as a boot id differs between instances, and so changes with each restart. A
    /// read that has seldom had it is judged by the other requests.
    fn learn_constants(&mut self) {
        for (name, path, kind) in self.ignored.entries() {
            let mut all = self.fields.values().filter_map(|fields| fields.get(&path));
            let is_constant = all.any(Field::is_constant) || self.is_constant_in_unrelated(&path);
            if kind == Kind::Value && is_constant && self.is_of_process(&path) {
                self.ignored.learn(name, path, kind, Scope::OneNode);
            }
        }
    }

    /// A latency in whole milliseconds is mostly 0, so it may have differed between instances, and
    /// not yet between two dumps of one.
    fn learn_latencies(&mut self) {
        for (name, path, kind) in self.ignored.entries() {
            if kind == Kind::Value
                && names_duration(last_name(&path))
                && (self.fields(name).get(&path)).is_some_and(|own| own.origins.are_mostly_blank())
            {
                self.ignored.learn(name, path, kind, Scope::OneNode);
            }
        }
    }

    fn is_constant_in_unrelated(&self, path: &str) -> bool {
        let of_group = |group: &Group| {
            let responses = group.first_responses();
            let found = responses.flat_map(|(_, response)| values_at(response, path));
            Vec::from_iter(found.filter_map(|(_, value)| text_of(value)))
        };
        let mut all = Vec::from_iter(self.recorded.unrelated.iter().map(of_group));
        all.retain(|values| !values.is_empty());
        all.len() >= CONSTANT_SAMPLES_MIN && all.iter().flatten().all(|value| *value == all[0][0])
    }

    /// Whether each node has shown one value for all groups until it restarted. A time in whole
    /// seconds may be constant on a fast reference instance, but is not in the run.
    fn is_of_process(&self, path: &str) -> bool {
        let mut firsts = BTreeMap::new();
        let mut dumps = self.recorded.groups.values().flat_map(|group| &group.dumps);
        dumps.all(|dump| {
            let values = dump
                .reads
                .iter()
                .flat_map(|(_, response)| values_at(response, path));
            let mut scalars = values
                .map(|(_, value)| value)
                .filter(|value| text_of(value).is_some());
            scalars
                .all(|value| *firsts.entry((dump.restarts, &dump.node)).or_insert(value) == value)
        })
    }

    fn fields(&mut self, name: &'a str) -> &Fields<'a> {
        let new = || Fields::of(&self.recorded.samples(name));
        self.fields.entry(name).or_insert_with(new)
    }

    /// Whether the clients can have caused the difference.
    fn is_in_data(
        &mut self,
        group: &Group,
        name: &'a str,
        difference: &Difference<'_>,
        scope: Scope,
    ) -> bool {
        if difference.kind == Kind::Order || group.name.is_empty() || self.ignored.is_choice(name) {
            return false;
        }
        if difference.has_word_of(group) {
            return true;
        }
        // A dump shows a lifetime by changing with time. Elsewhere, a fraction that differs a
        // little is more likely a rounding error.
        let is_whole = difference
            .sides
            .into_iter()
            .flatten()
            .all(|side| !side.is_f64());
        let may_be_time = is_whole && !self.recorded.is_read(name)
            || scope == Scope::OneNode
            || names_lifetime(&difference.path);
        let path = match (difference.missing, difference.sides) {
            // In another group, the same id may well name written data.
            (Some(id), _)
                if difference.kind == Kind::Names
                    && id.contains(char::is_numeric)
                    && !group.has_sent(id) =>
            {
                return false;
            }
            (Some(field), _) => format!("{}/{field}", difference.path),
            (_, [Some(one), Some(other)]) if difference.kind == Kind::Value => {
                let field = self.fields(name).get(&difference.path);
                let has_columns = field.is_some_and(|field| field.has_columns);
                let stands_still =
                    !has_columns && field.is_some_and(|field| field.origins.stand_still());
                if may_be_time && group.counts_down([one, other]) && !stands_still
                    || has_columns
                        && !group.has_written_items(one)
                        && !group.has_written_items(other)
                {
                    return false;
                }
                difference.path.clone()
            }
            _ => difference.path.clone(),
        };
        // Another request of the same name may have a map with data in this place.
        if difference.kind == Kind::Value {
            return self
                .fields(name)
                .get(&path)
                .is_some_and(Field::holds_written_values);
        }
        let has_field = self
            .fields(name)
            .within(&path)
            .any(|(_, field)| field.holds_written_values());
        has_field || self.has_written_parts(name, &path)
    }

    /// Whether the texts or rows within a field hold written values beside others.
    fn has_written_parts(&mut self, name: &'a str, path: &str) -> bool {
        let within = self.fields(name).within(path);
        let usual = within.filter(|(_, field)| field.origins.count >= DISTINCT_VALUES_MIN);
        let paths = Vec::from_iter(usual.map(|(path, _)| path.to_owned()));
        paths
            .iter()
            .any(|path| self.parts(name, path).has_written_values)
    }

    fn parts(&mut self, name: &'a str, path: &str) -> &Parts {
        let new = || Parts::of(&self.recorded.samples(name), path);
        self.ignored.learn_parts(name, path, new)
    }

    /// Processes differ in their hash orders anyway. An order that only another node has is more
    /// likely a replica's bug.
    fn learn_unless_order(
        &mut self,
        group: &Group,
        found: Found<'a>,
        scope: Scope,
        is_other_node: bool,
    ) {
        if !is_other_node || found.1.kind != Kind::Order {
            self.learn(group, found, scope);
        }
    }

    fn learn(&mut self, group: &Group, (name, difference): Found<'a>, scope: Scope) {
        let scope = match difference.kind {
            // A process may seed its hash tables when it starts.
            Kind::Order => Scope::OneNode,
            Kind::Structure | Kind::Names if scope == Scope::OneNode => return,
            _ => scope,
        };
        if (scope, difference.kind) == (Scope::OneNode, Kind::Value) {
            let [earlier, later] = difference.sides.map(|side| side.and_then(number));
            *self
                .grows
                .entry((name, difference.path.clone()))
                .or_insert(true) &= later > earlier;
        }
        if !self.is_in_data(group, name, &difference, scope) {
            if difference.kind == Kind::Value {
                self.parts(name, &difference.path);
            }
            if let Some(field) = Varied::of(group, &difference)
                && self.recorded.is_read(name)
            {
                self.states.entry(field).or_insert(name);
            }
            self.ignored
                .learn(name, difference.path, difference.kind, scope);
        }
    }

    /// The names of operations that have returned different things which the group had written.
    /// Unlike a new id or a time, such a choice may change what follows. A read of the dump has no
    /// choice. Each name comes with the path of those things, and whether they are words.
    fn random_choices(&self, group: &'a Group) -> Vec<(&'a str, String, bool)> {
        let is_choice = |(request, difference): &Found<'_>| {
            let is_written =
                |side: &Option<&Json>| side.is_some_and(|side| group.has_written_items(side));
            difference.kind == Kind::Value
                && (difference.sides.iter().all(is_written)
                    || difference.have_own_words(group) == [true; 2])
                && !self.recorded.is_read(&request.replace(&group.name, GROUP))
        };
        let first_choice = |other: &'a Instance| {
            let responses = group.instances[0].responses.iter().zip(&other.responses);
            let mut operations = group.operations.iter().zip(responses);
            operations.find_map(|(operation, (one, other))| {
                let differences = self.ignored.in_responses(group, operation, [one, other]);
                let (_, choice) = differences.into_iter().find(is_choice)?;
                let has_words = choice.has_word_of(group);
                Some((&*operation.name, choice.path, has_words))
            })
        };
        group
            .instances
            .iter()
            .skip(1)
            .filter_map(first_choice)
            .collect()
    }

    fn learn_from_dumps(
        &mut self,
        group: &'a Group,
        dumps: [&'a Reads; 2],
        scope: Scope,
        is_other_node: bool,
    ) {
        for _ in 0..LEARNING_ROUNDS {
            for found in self.ignored.in_dumps(group, dumps, scope) {
                // Whether a group's data exists is never a matter of chance.
                let is_absent = found.1.sides.into_iter().flatten().any(is_refusal);
                if !is_absent || group.name.is_empty() {
                    self.learn_unless_order(group, found, scope, is_other_node);
                }
            }
        }
    }

    fn learn_from_instances(&mut self, group: &'a Group, one: &'a Instance, other: &'a Instance) {
        let (mut alike, is_other_node) = (0, !other.of_other_nodes.is_empty());
        let responses = one.responses.iter().zip(&other.responses);
        for (operation, (a, b)) in group.operations.iter().zip(responses) {
            for _ in 0..LEARNING_ROUNDS {
                for (_, difference) in self.ignored.in_responses(group, operation, [a, b]) {
                    self.learn_unless_order(
                        group,
                        (&operation.name, difference),
                        Scope::Instances,
                        is_other_node,
                    );
                }
            }
            // Once the data differs, what follows is no evidence of noise.
            let has_diverged = !self
                .ignored
                .in_responses(group, operation, [a, b])
                .is_empty();
            if has_diverged || a != b && self.ignored.is_random(group, operation) {
                break;
            }
            alike += 1;
        }
        for (position, reads) in &other.dumps {
            if let Some(first) = one.dump_at(*position)
                && position.operations <= alike
            {
                self.learn_from_dumps(group, [first, reads], Scope::Instances, is_other_node);
            }
        }
    }
}
