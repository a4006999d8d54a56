//! Writes the faults and the maintenance of each shape of run.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use crate::faults::choice::{
    ALL, BRIDGE, LAGGING, LEADER, MAJORITY, MAJORITY_RING, MAJORITY_SIDE, MINORITY, NodeChoice,
    ONE, ONE_WAY, RECOVERED, SAME, SPARED,
};
use crate::faults::in_place::Members;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::trigger::{Event, Trigger};
use crate::faults::{CLOCK, CLOCK_JUMP, FAMILIES, KILL, PARTITION, PAUSE, Scope};
use crate::plan::script::Entry;
use crate::seed::Seed;
use crate::series::campaign::matrix::own_faults;
use crate::series::campaign::space::{Draft, Space};
use crate::topology::Topology;

/// The first fault comes after the store has some data.
const FIRST_FAULT_MS: u64 = 1_000;
/// Clocks are skewed this long before a failover.
const SKEW_AHEAD_MS: u64 = 300;
const MIX_MS_MIN: u64 = 12_000;
const LAG_MS_MIN: u64 = 20_000;
const FAMILIES_MAX: usize = 4;
/// The weight of a kind of fault. Partitions and kills have more, and packet faults less.
const USUAL_WEIGHT: u32 = 6;

/// Some are listed twice to make them more likely. Those that do not fit the cluster are dropped.
const NODE_VICTIMS: [&NodeChoice; 11] = [
    &LEADER,
    &LEADER,
    &ONE,
    &ONE,
    &RECOVERED,
    &SPARED,
    &LAGGING,
    &MINORITY,
    &MAJORITY,
    &MAJORITY_SIDE,
    &ALL,
];
const LINK_VICTIMS: [&NodeChoice; 10] = [
    &LEADER,
    &LEADER,
    &LEADER,
    &ONE,
    &RECOVERED,
    &SPARED,
    &MINORITY,
    &BRIDGE,
    &ONE_WAY,
    &MAJORITY_RING,
];

/// A schedule that is being written.
pub struct Schedule<'a> {
    pub space: &'a Space,
    pub draft: &'a mut Draft,
    pub seed: u64,
    /// By what to multiply the weights of fault families.
    pub preferred: &'a BTreeMap<&'static str, f64>,
}

/// A fault that a mix can use.
struct Kind {
    request: Request,
    /// What its victims are, unless the request names them.
    scope: Option<Scope>,
    /// The store needs the other nodes to get over it.
    needs_calm: bool,
    weight: u32,
}

impl Schedule<'_> {
    fn topology(&self) -> Topology {
        self.space.target.topology(self.draft.nodes)
    }

    /// Adds an entry, unless it conflicts with the cluster or with the other entries.
    fn add(&mut self, entry: Entry) -> bool {
        let members = Members {
            nodes: &self.topology(),
            leaderless: self.space.target.is_leaderless(),
        };
        let load = Duration::from_millis(self.draft.length_ms);
        let schedule = &mut self.draft.schedule;
        schedule.entries.push(entry);
        let fits = schedule.faults(members, load, Seed(self.seed)).is_ok();
        if !fits {
            schedule.entries.pop();
        }
        fits
    }

    fn kinds(&self) -> Vec<Kind> {
        let (target, has_peers) = (&self.space.target, self.draft.nodes > 1);
        let kind = |request: Request, weight| {
            let family = request.family();
            let built_in = FAMILIES.iter().find(|it| it.name == family);
            let is_power = family.ends_with("power");
            let is_borne = built_in.is_some_and(|it| it.bearable) || is_power;
            let is_open = is_borne && request.is_open();
            let scope = built_in.filter(|_| is_open).map(|it| it.strikes);
            let needs_calm = built_in.is_some() && !is_borne;
            let needs_peers = needs_calm || scope == Some(Scope::Links);
            (self.space.allows(family) && (has_peers || !needs_peers)).then_some(Kind {
                request,
                scope,
                needs_calm,
                weight,
            })
        };
        let usual = FAMILIES
            .iter()
            .filter(|it| it.bearable && it.name != "power");
        let usual = usual.map(|family| {
            let weight = match family.name {
                "partition" | "kill" => 2 * USUAL_WEIGHT,
                "pause" => USUAL_WEIGHT,
                "clock" => 4,
                _ => 1,
            };
            kind(Request::of(family), weight)
        });
        let survived = self.space.survived().into_iter();
        let survived = survived.map(|request| kind(request, USUAL_WEIGHT));
        let is_in_all = |it: &Request| target.fault.get(it.family()).is_some_and(|it| it.in_all);
        let own = own_faults(target)
            .filter(is_in_all)
            .map(|request| kind(request, USUAL_WEIGHT));
        usual.chain(survived).chain(own).flatten().collect()
    }

    pub fn mix(&mut self, rng: &mut ChaCha8Rng) {
        let felt = self.space.felt_ms();
        self.draft.length_ms = self.space.length_ms(MIX_MS_MIN.max(5 * felt / 2));
        let (all, count) = (self.kinds(), rng.random_range(2..=FAMILIES_MAX));
        let preference = |kind: &Kind| {
            let preferred = self.preferred.get(kind.request.family());
            preferred.filter(|_| kind.request.is_open()).unwrap_or(&1.0)
        };
        let weight = |kind: &Kind| f64::from(kind.weight) * preference(kind);
        let Ok(kinds) = all.choose_multiple_weighted(rng, count, weight) else {
            return;
        };
        let kinds = Vec::from_iter(kinds);
        // `busy` is the end of the last fault so far.
        let (mut at, mut busy) = (FIRST_FAULT_MS, 0);
        // However short the user wants a run to be, it gets a fault.
        while at + (felt / 2).min(self.draft.length_ms / 5) < self.draft.length_ms
            && let Ok(kind) = kinds.choose_weighted(rng, |kind| kind.weight)
        {
            if kind.needs_calm {
                at = at.max(busy + felt);
            }
            let is_brief = kind.scope == Some(Scope::Nodes) && rng.random_bool(0.5);
            let lasts = if is_brief {
                rng.random_range(100..600)
            } else {
                rng.random_range(felt..felt * 3 / 2)
            };
            let entry = self.aimed(kind, lasts, rng);
            if !self.add(entry.at_ms(at)) {
                at += 50;
                continue;
            }
            busy = busy.max(at + lasts);
            at = match rng.random_range(0..4) {
                _ if kind.needs_calm => busy + 2 * felt,
                0 | 1 => at + rng.random_range(lasts / 4..lasts),
                2 => at + lasts + rng.random_range(10..400),
                _ => busy + rng.random_range(felt / 3..felt),
            };
        }
    }

    /// The fault with its victims, and sometimes with a trigger.
    fn aimed(&self, kind: &Kind, lasts_ms: u64, rng: &mut ChaCha8Rng) -> Entry {
        let request = kind.request.clone();
        let victims: &[&'static NodeChoice] = match kind.scope {
            None => return Entry::new(request).for_ms(lasts_ms),
            Some(Scope::Nodes) => &NODE_VICTIMS,
            Some(Scope::Links) => &LINK_VICTIMS,
        };
        let borders = self.topology().borders();
        if kind.scope == Some(Scope::Links) && !borders.is_empty() && rng.random_bool(0.5) {
            let border = borders[rng.random_range(0..borders.len())].clone();
            return Entry::new(request.on(Places::Named(border))).for_ms(lasts_ms);
        }
        let has_elections = self.draft.nodes > 1 && !self.space.target.is_leaderless();
        if has_elections && !self.draft.schedule.entries.is_empty() && rng.random_bool(0.15) {
            let trigger = Trigger {
                hold_ms: rng.random_range(0..200_u32).into(),
                ..Trigger::new(Event::Leader, lasts_ms)
            };
            return Entry::triggered(request.on(&SAME), trigger).within_ms(self.space.felt_ms());
        }
        let victims = victims.choose(rng).copied().unwrap_or(&ONE);
        Entry::new(request.on(victims)).for_ms(lasts_ms)
    }

    /// The old leader returns while the others are still getting over the second fault.
    pub fn failover(&mut self, rng: &mut ChaCha8Rng) {
        let felt = self.space.felt_ms();
        self.draft.length_ms = self
            .space
            .length_ms(MIX_MS_MIN.max(FIRST_FAULT_MS + 3 * felt));
        let mut kinds = self.kinds();
        kinds.retain(|kind| kind.scope == Some(Scope::Nodes) && kind.weight >= USUAL_WEIGHT);
        let mut firsts = vec![&PARTITION, &PARTITION, &PARTITION, &PAUSE, &KILL];
        firsts.retain(|family| self.space.allows(family.name));
        let topology = self.topology();
        let roles = topology
            .roles()
            .iter()
            .filter(|it| it.is_exposed() && it.nodes.len() > 1);
        let role = Vec::from_iter(roles).choose(rng).copied();
        let has_leader = role.map_or(!self.space.target.is_leaderless(), |it| it.has_leader);
        let leader = if has_leader { &LEADER } else { &ONE };
        let entry = |request: Request, choice| {
            Entry::new(request.on(Places::Choice(choice, role.map(|it| it.name.clone()))))
        };
        let mut at = FIRST_FAULT_MS;
        while (at == FIRST_FAULT_MS || at + 3 * felt <= self.draft.length_ms)
            && let Some(first) = firsts.choose(rng)
            && let Ok(second) = kinds.choose_weighted(rng, |kind| kind.weight)
        {
            let (after, brief) = (
                rng.random_range(felt..felt * 3 / 2),
                rng.random_range(100..600),
            );
            let lasts = after + rng.random_range(0..brief + felt / 3);
            let is_cut_off = first.name == PARTITION.name;
            let victims = if is_cut_off && rng.random_bool(0.7) { &MAJORITY_SIDE } else { leader };
            // A store that trusts its clocks needs them most when the leader changes.
            if self.space.allows("clock") && rng.random_bool(0.5) {
                let skewed = if rng.random_bool(0.7) { leader } else { &MINORITY };
                let jump = Request::of(&CLOCK).in_mode(&CLOCK_JUMP);
                self.add(entry(jump, skewed).at_ms(at - SKEW_AHEAD_MS).for_ms(lasts));
            }
            self.add(entry(Request::of(first), leader).at_ms(at).for_ms(lasts));
            self.add(
                entry(second.request.clone(), victims)
                    .at_ms(at + after)
                    .for_ms(brief),
            );
            at += lasts + brief + felt;
        }
    }

    pub fn lag(&mut self, is_first: bool, rng: &mut ChaCha8Rng) {
        let felt = self.space.felt_ms();
        let lasts = LAG_MS_MIN.max(felt * 3 / 2);
        self.draft.length_ms = FIRST_FAULT_MS + lasts + felt.max(4_000);
        // Behind a partition, the node keeps its clients and its memory.
        let mut families = vec![&PARTITION, &PARTITION, &PAUSE, &KILL];
        families.retain(|family| self.space.allows(family.name));
        if let Some(family) = if is_first { families.first() } else { families.choose(rng) } {
            let entry = Entry::new(Request::of(family).on(&ONE));
            self.add(entry.at_ms(FIRST_FAULT_MS).for_ms(lasts));
        }
    }

    /// Repeats each kind of maintenance with this probability.
    pub fn maintain(&mut self, probability: f64, rng: &mut ChaCha8Rng) {
        for work in self.space.maintenance(&self.draft.workload) {
            let at: u32 = rng.random_range(500..1_500);
            let every: u64 = rng.random_range(600..2_500);
            let every = every * self.draft.length_ms.max(MIX_MS_MIN) / MIX_MS_MIN;
            if rng.random_bool(probability) {
                self.add(Entry::new(work).at_ms(at.into()).every_ms(every));
            }
        }
    }
}
