//! Draws runs that differ in everything at once: size, load, workload, settings, maintenance, and
//! a few kinds of fault that follow and overlap each other.

mod schedule;

use std::collections::{BTreeMap, BTreeSet};

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::matrix::{FIRST_WORKLOADS, OptionValue};
use super::space::{Draft, Load, Space};
use super::{Campaign, Combination, Strategy};
use crate::faults::FAMILIES;
use crate::faults::link::conditions::{Conditions, Delay, Distribution};
use crate::plan::script::Script;
use crate::seed::Seed;
use schedule::Schedule;

/// The kinds of run. Each reaches code that the others rarely do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Shape {
    /// Several faults, in sequence and overlapping.
    Mix,
    /// A second fault hits the nodes that have just taken over from one that is away.
    Failover,
    /// As many calls as the store can take, without faults.
    Rush,
    /// Frequent maintenance, without faults.
    Upkeep,
    /// One node misses so many updates that it may need a copy of the data.
    Lag,
}

/// Each shape with its weight, and the workloads that it suits best.
const SHAPES: [(Shape, u32, &[&str]); 5] = [
    (Shape::Rush, 3, &["list-append"]),
    (Shape::Mix, 3, &FIRST_WORKLOADS),
    (Shape::Failover, 2, &["set", "register", "broadcast"]),
    (Shape::Upkeep, 2, &["set", "watch"]),
    (Shape::Lag, 2, &["queue", "watch"]),
];
const SUITED_WEIGHT: u32 = 5;

const RUSH_MS: u64 = 15_000;
const UPKEEP_MS: u64 = 8_000;

#[derive(Default)]
pub struct Swarm {
    drawn: BTreeMap<(Shape, String), u32>,
    /// The position that the next run will have among the campaign's combinations.
    next: usize,
    /// The kind of each run so far, by its position.
    kinds: BTreeMap<usize, (Shape, String)>,
    /// See [`Swarm::prefer`].
    preferred: BTreeMap<(Shape, String), f64>,
    preferred_families: BTreeMap<&'static str, f64>,
}

/// What earlier runs have ruled out.
#[derive(Default)]
pub struct Avoided<'a> {
    pub settings: BTreeSet<&'a str>,
    pub sizes: BTreeSet<usize>,
}

impl Swarm {
    /// Makes the next draw favor the kinds of run, and of fault, that reached rare assertions.
    pub fn prefer(&mut self, campaign: &Campaign) {
        self.next = campaign.combinations.len();
        for kind in self.drawn.keys() {
            let is_of_kind = |at| self.kinds.get(&at) == Some(kind);
            let preference = campaign.assertions.preference(is_of_kind);
            self.preferred.insert(kind.clone(), preference);
        }
        for family in FAMILIES.iter().map(|family| family.name) {
            let has_it =
                |it: &Combination| it.strategy != Strategy::CrashPoints && it.has_family(family);
            let preference = campaign.preference(has_it);
            self.preferred_families.insert(family, preference);
        }
    }

    /// `seed` is that of the run.
    pub fn draw(&mut self, space: &Space, avoided: &Avoided<'_>, seed: u64) -> Option<Draft> {
        let rng = &mut Seed(seed).stream("campaign", 0);
        let mut sizes = space.sizes();
        sizes.retain(|size| !avoided.sizes.contains(size));
        let (shape, workload) = self.least_tried(space, &sizes)?;
        self.kinds.insert(self.next, (shape, workload.clone()));
        let is_first = self.drawn[&(shape, workload.clone())] == 1;
        sizes.retain(|size| !matches!(shape, Shape::Lag | Shape::Failover) || *size >= 3);
        let is_usual = shape != Shape::Mix || rng.random_bool(0.4);
        let mut draft = Draft {
            strategy: Strategy::Swarm,
            settings: settings(space, &workload, (shape, is_first), avoided, rng),
            workload,
            nodes: *if is_usual { sizes.first() } else { sizes.choose(rng) }?,
            load: match shape {
                Shape::Mix => *[Load::Light, Load::Usual, Load::Usual, Load::Heavy].choose(rng)?,
                Shape::Failover => Load::Usual,
                Shape::Upkeep => *[Load::Light, Load::Usual, Load::Heavy].choose(rng)?,
                Shape::Rush | Shape::Lag => Load::Saturating,
            },
            network: None,
            schedule: Script::default(),
            fault: String::new(),
            during: None,
            length_ms: space.length_ms(if shape == Shape::Rush { RUSH_MS } else { UPKEEP_MS }),
            // Some races need calls that really run at the same time. One such run is affordable.
            is_exclusive: shape == Shape::Rush && self.drawn.len() == 1 && is_first,
        };
        let mut schedule = Schedule {
            space,
            draft: &mut draft,
            seed,
            preferred: &self.preferred_families,
        };
        match shape {
            Shape::Mix => schedule.mix(rng),
            Shape::Failover => schedule.failover(rng),
            Shape::Lag => schedule.lag(is_first, rng),
            Shape::Rush | Shape::Upkeep => {}
        }
        if shape != Shape::Lag && !(shape == Shape::Rush && is_first) {
            schedule.maintain(if shape == Shape::Upkeep { 1.0 } else { 0.4 }, rng);
        }
        let families = draft.schedule.entries.iter().map(|it| it.request.family());
        let families = Vec::from_iter(BTreeSet::from_iter(families));
        draft.fault = if families.is_empty() { "no fault".to_owned() } else { families.join("+") };
        let is_slowed = shape == Shape::Mix && draft.nodes > 1 && rng.random_bool(0.2);
        draft.network = (is_slowed && space.allows("delay")).then(slow_network);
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
                    Shape::Lag | Shape::Failover => sizes.iter().any(|size| *size >= 3),
                    Shape::Mix | Shape::Rush => true,
                };
                let weight = weight * if suited.contains(&&**workload) { SUITED_WEIGHT } else { 1 };
                let key = (shape, workload.clone());
                let tries = self.drawn.get(&key).copied().unwrap_or_default();
                let weight = f64::from(weight) * self.preferred.get(&key).unwrap_or(&1.0);
                all.extend(is_possible.then_some(((0.5 + f64::from(tries)) / weight, key)));
            }
        }
        let (_, key) = all.into_iter().min_by(|a, b| a.0.total_cmp(&b.0))?;
        *self.drawn.entry(key.clone()).or_default() += 1;
        Some(key)
    }
}

/// The only network conditions that a campaign chooses.
pub fn slow_network() -> Conditions {
    let delay = Delay {
        mean_us: 5_000,
        jitter_us: 5_000,
        distribution: Distribution::Uniform,
    };
    Conditions {
        delay: Some(delay),
        ..Conditions::default()
    }
}

/// The first run of a shape with a workload has the settings that suit it best.
fn settings(
    space: &Space,
    workload: &str,
    (shape, is_first): (Shape, bool),
    avoided: &Avoided<'_>,
    rng: &mut ChaCha8Rng,
) -> Vec<OptionValue> {
    // Stress slows a store down, and a node needs a copy only after a snapshot.
    let probability = match shape {
        Shape::Rush if is_first => 0.0,
        Shape::Lag if is_first => 1.0,
        Shape::Rush => 0.3,
        Shape::Mix | Shape::Failover | Shape::Upkeep => 0.6,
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
            settings.push(OptionValue::new(name, value));
        }
    }
    settings.retain(|setting| !avoided.settings.contains(&*setting.to_string()));
    settings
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
                seen.extend(draft.settings.iter().map(OptionValue::to_string));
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
    fn the_kind_of_run_that_reached_a_rare_assertion_is_preferred() {
        let mixes = |is_rewarded: bool| {
            let (mut space, mut swarm) = (Space::of_built_in("raft"), Swarm::default());
            space.matrix.workloads = vec!["bank".to_owned()];
            let mut campaign = Campaign::default();
            for at in 0..30 {
                swarm.prefer(&campaign);
                let draft = swarm.draw(&space, &Avoided::default(), at as u64).unwrap();
                campaign.combinations.push(space.combination(&draft, at, 1));
                // The first run is a mix.
                let rare = super::super::assertions::tests::sometimes("m", is_rewarded && at == 0);
                campaign.assertions.add(at, vec![rare]);
            }
            swarm.drawn[&(Shape::Mix, "bank".to_owned())]
        };
        assert!(mixes(true) > mixes(false));
    }

    #[test]
    fn faults_are_drawn_within_the_users_time_limit() {
        let mut space = Space::of_built_in("etcd");
        space.given.time_limit = Some(std::time::Duration::from_secs(5));
        let mut swarm = Swarm::default();
        for seed in 0..40 {
            let plan = swarm
                .draw(&space, &Avoided::default(), seed)
                .unwrap()
                .outline(&space, seed);
            assert_eq!(plan.setting.time_limit_ms, 5_000);
            assert!(
                !plan.faults.is_empty() || swarm.kinds[&0].0 == Shape::Rush,
                "{seed}"
            );
        }
    }

    #[test]
    fn mixes_reach_every_role() {
        let (space, mut swarm) = (Space::of_built_in("seaweedfs"), Swarm::default());
        let topology = space.target.topology(0);
        let mut hit = BTreeSet::new();
        for seed in 0..40 {
            let draft = swarm.draw(&space, &Avoided::default(), seed).unwrap();
            let faults = draft.outline(&space, seed).faults;
            let kills = faults.iter().filter(|it| it.fault.family() == "kill");
            hit.extend(kills.flat_map(|it| it.nodes()).map(|it| topology.name(it)));
        }
        assert_eq!(hit.len(), topology.size(), "{hit:?}");
    }

    #[test]
    fn the_nodes_that_take_over_are_hit_while_the_old_leader_is_away() {
        let (space, mut swarm) = (Space::of_built_in("raft"), Swarm::default());
        let drafts = (0..40).map(|seed| swarm.draw(&space, &Avoided::default(), seed).unwrap());
        let drafts = Vec::from_iter(drafts);
        let is_failover = |pair: &[crate::plan::script::Entry]| {
            pair[0].request.to_string() == "partition:leader" && pair[1].request.needs_partition()
        };
        let failovers = drafts
            .iter()
            .filter(|it| it.schedule.entries.windows(2).any(is_failover));
        assert!(failovers.count() >= 3);
        // Only the first run can have the machine to itself without waiting for others.
        assert!(drafts[0].is_exclusive && drafts[1..].iter().all(|it| !it.is_exclusive));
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
            let has = |family: &&str| {
                draft
                    .schedule
                    .requests()
                    .iter()
                    .any(|it| it.family() == *family)
            };
            assert!(
                draft.nodes > 1 && !space.excluded.iter().any(has),
                "{draft:?}"
            );
        }
    }
}
