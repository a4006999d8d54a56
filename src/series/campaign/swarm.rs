//! Draws runs that differ in everything at once: size, load, workload, settings, maintenance, and
//! a few kinds of fault that follow and overlap each other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::Strategy;
use super::matrix::FIRST_WORKLOADS;
use super::space::{Draft, Load, Space};
use crate::faults::in_place::Members;
use crate::faults::{FAMILIES, Scope};
use crate::plan::script::Script;
use crate::seed::Seed;
use crate::topology::Topology;

/// The kinds of run. Each reaches code that the others rarely do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Shape {
    /// Several faults, in sequence and overlapping.
    Mix,
    /// As many calls as the store can take, without faults.
    Rush,
    /// Frequent maintenance, without faults.
    Upkeep,
    /// One node misses so many updates that it may need a copy of the data.
    Lag,
}

/// Each shape with its weight, and the workloads that it suits best.
const SHAPES: [(Shape, u32, &[&str]); 4] = [
    (Shape::Rush, 3, &["list-append"]),
    (Shape::Mix, 3, &FIRST_WORKLOADS),
    (Shape::Upkeep, 2, &["set", "watch"]),
    (Shape::Lag, 2, &["queue", "watch"]),
];
const SUITED_WEIGHT: u32 = 5;

/// The first fault comes after the store has some data.
const FIRST_FAULT_MS: u64 = 1_000;
const MIX_MS_MIN: u64 = 12_000;
const RUSH_MS: u64 = 20_000;
const UPKEEP_MS: u64 = 8_000;
const LAG_MS_MIN: u64 = 20_000;
const FAMILIES_MAX: usize = 4;

/// Some are listed twice to make them more likely. Those that do not fit the cluster are dropped.
const NODE_VICTIMS: [&str; 11] = [
    "leader",
    "leader",
    "one",
    "one",
    "recovered",
    "spared",
    "lagging",
    "minority",
    "majority",
    "majority-side",
    "all",
];
const LINK_VICTIMS: [&str; 10] = [
    "leader",
    "leader",
    "leader",
    "one",
    "recovered",
    "spared",
    "minority",
    "bridge",
    "one-way",
    "majority-ring",
];

#[derive(Default)]
pub struct Swarm {
    drawn: BTreeMap<(Shape, String), u32>,
}

/// What earlier runs have ruled out.
#[derive(Default)]
pub struct Avoided<'a> {
    pub settings: BTreeSet<&'a str>,
    pub sizes: BTreeSet<usize>,
}

impl Swarm {
    /// `seed` is that of the run.
    pub fn draw(&mut self, space: &Space, avoided: &Avoided<'_>, seed: u64) -> Option<Draft> {
        let rng = &mut Seed(seed).stream("campaign", 0);
        let mut sizes = space.sizes();
        sizes.retain(|size| !avoided.sizes.contains(size));
        let (shape, workload) = self.least_tried(space, &sizes)?;
        let is_first = self.drawn[&(shape, workload.clone())] == 1;
        sizes.retain(|size| shape != Shape::Lag || *size >= 3);
        let is_usual = shape != Shape::Mix || rng.random_bool(0.4);
        let mut draft = Draft {
            strategy: Strategy::Swarm,
            settings: settings(space, &workload, (shape, is_first), avoided, rng),
            workload,
            nodes: *if is_usual { sizes.first() } else { sizes.choose(rng) }?,
            load: match shape {
                Shape::Mix => *[Load::Light, Load::Usual, Load::Usual, Load::Heavy].choose(rng)?,
                Shape::Upkeep => *[Load::Light, Load::Usual, Load::Heavy].choose(rng)?,
                Shape::Rush | Shape::Lag => Load::Saturating,
            },
            network: None,
            schedule: Vec::new(),
            fault: String::new(),
            during: None,
            length_ms: if shape == Shape::Rush { RUSH_MS } else { UPKEEP_MS },
        };
        let mut schedule = Schedule {
            space,
            draft: &mut draft,
            seed,
            families: BTreeSet::new(),
        };
        match shape {
            Shape::Mix => schedule.mix(rng),
            Shape::Lag => schedule.lag(is_first, rng),
            Shape::Rush | Shape::Upkeep => {}
        }
        if shape != Shape::Lag && !(shape == Shape::Rush && is_first) {
            schedule.maintain(if shape == Shape::Upkeep { 1.0 } else { 0.4 }, rng);
        }
        let families = Vec::from_iter(schedule.families);
        draft.fault = if families.is_empty() { "no fault".to_owned() } else { families.join("+") };
        let is_slowed = shape == Shape::Mix && draft.nodes > 1 && rng.random_bool(0.2);
        draft.network = (is_slowed && space.allows("delay")).then_some("delay=5ms±5ms");
        Some(draft)
    }

    /// Continues after this many runs of an earlier campaign.
    pub fn skip(&mut self, space: &Space, runs: usize) {
        for _ in 0..runs {
            self.least_tried(space, &space.sizes());
        }
    }

    fn least_tried(&mut self, space: &Space, sizes: &[usize]) -> Option<(Shape, String)> {
        let mut all = Vec::new();
        for (shape, weight, suited) in SHAPES {
            for workload in &space.matrix.workloads {
                let is_possible = match shape {
                    Shape::Upkeep => !space.maintenance(workload).is_empty(),
                    Shape::Lag => sizes.iter().any(|size| *size >= 3),
                    Shape::Mix | Shape::Rush => true,
                };
                let weight = weight * if suited.contains(&&**workload) { SUITED_WEIGHT } else { 1 };
                let key = (shape, workload.clone());
                let tries = self.drawn.get(&key).copied().unwrap_or_default();
                all.extend(
                    is_possible.then_some(((0.5 + f64::from(tries)) / f64::from(weight), key)),
                );
            }
        }
        let (_, key) = all.into_iter().min_by(|a, b| a.0.total_cmp(&b.0))?;
        *self.drawn.entry(key.clone()).or_default() += 1;
        Some(key)
    }
}

/// The first run of a shape with a workload has the settings that suit it best.
fn settings(
    space: &Space,
    workload: &str,
    (shape, is_first): (Shape, bool),
    avoided: &Avoided<'_>,
    rng: &mut ChaCha8Rng,
) -> Vec<String> {
    // Stress slows a store down, and a node needs a copy only after a snapshot.
    let probability = match shape {
        Shape::Rush if is_first => 0.0,
        Shape::Lag if is_first => 1.0,
        Shape::Rush => 0.3,
        Shape::Mix | Shape::Upkeep => 0.6,
        Shape::Lag => 0.8,
    };
    let mut settings = space.stress(workload, probability, rng);
    for (name, option) in &space.matrix.options {
        if let Some(value) = option.safe().get(1..).and_then(|others| others.choose(rng))
            && !is_first
            && option.stress.is_empty()
            && option.affects(workload)
            && rng.random_bool(0.25)
        {
            settings.push(format!("{name}={value}"));
        }
    }
    settings.retain(|setting| !avoided.settings.contains(setting.as_str()));
    settings
}

/// A schedule that is being written.
struct Schedule<'a> {
    space: &'a Space,
    draft: &'a mut Draft,
    seed: u64,
    families: BTreeSet<String>,
}

/// A fault that a mix can use.
struct Kind {
    /// In `--nemesis` syntax.
    request: String,
    /// What its victims are, unless the request names them.
    scope: Option<Scope>,
    /// The store needs the other nodes to get over it.
    needs_calm: bool,
    weight: u32,
}

impl Schedule<'_> {
    /// Adds an entry, unless it conflicts with the cluster or with the other entries.
    fn add(&mut self, entry: String) -> bool {
        let members = Members {
            nodes: &Topology::of(self.draft.nodes),
            leaderless: self.space.target.is_leaderless(),
        };
        let custom = self.space.target.custom_faults().unwrap_or_default();
        let text = [&self.draft.schedule[..], std::slice::from_ref(&entry)]
            .concat()
            .join(";");
        let load = Duration::from_millis(self.draft.length_ms);
        let faults =
            Script::parse(&text, &custom).and_then(|it| it.faults(members, load, Seed(self.seed)));
        if let Ok(faults) = &faults {
            self.families = faults
                .iter()
                .map(|it| it.fault.family().to_owned())
                .collect();
            self.draft.schedule.push(entry);
        }
        faults.is_ok()
    }

    fn kinds(&self) -> Vec<Kind> {
        let (target, has_peers) = (&self.space.target, self.draft.nodes > 1);
        let kind = |request: String, family: &str, weight| {
            let built_in = FAMILIES.iter().find(|it| it.name == family);
            let is_power = family.ends_with("power");
            let is_borne = built_in.is_some_and(|it| it.bearable) || is_power;
            let is_open = is_borne && request == family;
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
                "partition" | "kill" => 12,
                "pause" => 6,
                "clock" => 4,
                _ => 1,
            };
            kind(family.name.to_owned(), family.name, weight)
        });
        let survived = self.space.survived().into_iter();
        let survived = survived.map(|request| kind(request.to_string(), request.family(), 6));
        let own = target.fault.iter().filter(|(_, fault)| fault.in_all);
        let own = own.map(|(name, _)| kind(name.clone(), name, 6));
        usual.chain(survived).chain(own).flatten().collect()
    }

    fn mix(&mut self, rng: &mut ChaCha8Rng) {
        let felt = self.space.felt_ms();
        self.draft.length_ms = MIX_MS_MIN.max(5 * felt / 2);
        let (all, count) = (self.kinds(), rng.random_range(2..=FAMILIES_MAX));
        let Ok(kinds) = all.choose_multiple_weighted(rng, count, |kind| kind.weight) else {
            return;
        };
        let kinds = Vec::from_iter(kinds);
        // `busy` is the end of the last fault so far.
        let (mut at, mut busy) = (FIRST_FAULT_MS, 0);
        while at + felt / 2 < self.draft.length_ms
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
            let fault = self.aimed(kind, felt, rng);
            if !self.add(format!("{fault} at {at}ms for {lasts}ms")) {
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
    fn aimed(&self, kind: &Kind, felt_ms: u64, rng: &mut ChaCha8Rng) -> String {
        let victims: &[&str] = match kind.scope {
            None => return kind.request.clone(),
            Some(Scope::Nodes) => &NODE_VICTIMS,
            Some(Scope::Links) => &LINK_VICTIMS,
        };
        let has_elections = self.draft.nodes > 1 && !self.space.target.is_leaderless();
        if has_elections && !self.draft.schedule.is_empty() && rng.random_bool(0.15) {
            let hold = rng.random_range(0..200);
            return format!(
                "{} on same when leader hold {hold}ms within {felt_ms}ms",
                kind.request
            );
        }
        format!("{}:{}", kind.request, victims.choose(rng).unwrap_or(&"one"))
    }

    fn lag(&mut self, is_first: bool, rng: &mut ChaCha8Rng) {
        let felt = self.space.felt_ms();
        let lasts = LAG_MS_MIN.max(felt * 3 / 2);
        self.draft.length_ms = FIRST_FAULT_MS + lasts + felt.max(4_000);
        // Behind a partition, the node keeps its clients and its memory.
        let mut families = vec!["partition", "partition", "pause", "kill"];
        families.retain(|family| self.space.allows(family));
        if let Some(family) = if is_first { families.first() } else { families.choose(rng) } {
            self.add(format!("{family}:one at {FIRST_FAULT_MS}ms for {lasts}ms"));
        }
    }

    /// Repeats each kind of maintenance with this probability.
    fn maintain(&mut self, probability: f64, rng: &mut ChaCha8Rng) {
        for name in self.space.maintenance(&self.draft.workload) {
            let (at, every) = (rng.random_range(500..1_500), rng.random_range(600..2_500));
            let every = every * self.draft.length_ms.max(MIX_MS_MIN) / MIX_MS_MIN;
            if rng.random_bool(probability) {
                self.add(format!("{name} at {at}ms every {every}ms"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_draft_is_a_plan_and_together_they_vary() {
        for target in ["etcd", "raft"] {
            let (space, mut swarm) = (Space::of_built_in(target), Swarm::default());
            let (mut seen, mut overlapping) = (BTreeSet::new(), 0);
            for seed in 0..80 {
                let draft = swarm.draw(&space, &Avoided::default(), seed).unwrap();
                let faults = draft.outline(&space, seed).faults;
                overlapping +=
                    usize::from(faults.windows(2).any(|it| it[1].start_ms < it[0].end_ms));
                seen.extend(faults.iter().map(|it| it.fault.family().to_owned()));
                seen.extend([
                    draft.nodes.to_string(),
                    format!("{:?}", draft.load),
                    draft.fault,
                ]);
                seen.extend(draft.settings);
            }
            for expected in [
                "1",
                "3",
                "5",
                "Light",
                "Saturating",
                "no fault",
                "kill",
                "power",
            ] {
                assert!(
                    seen.contains(expected),
                    "{target} lacks {expected}: {seen:?}"
                );
            }
            assert!(!seen.contains("lose-disk") && !seen.contains("reads=serializable"));
            assert!(overlapping > 20, "{target}: {overlapping}");
        }
    }

    #[test]
    fn excluded_faults_and_sizes_are_never_drawn() {
        let mut space = Space::of_built_in("etcd");
        space.excluded = vec!["power", "partition"];
        let avoided = Avoided {
            sizes: [1].into(),
            ..Avoided::default()
        };
        let mut swarm = Swarm::default();
        for seed in 0..40 {
            let draft = swarm.draw(&space, &avoided, seed).unwrap();
            let has = |family: &&str| draft.schedule.iter().any(|it| it.starts_with(family));
            assert!(
                draft.nodes > 1 && !space.excluded.iter().any(has),
                "{draft:?}"
            );
        }
    }
}
