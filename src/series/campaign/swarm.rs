//! Draws runs that differ in everything at once: size, load, workload, settings, maintenance, and a
//! sequence of faults. `episodes` chooses the faults, `states` finds the steps between them, and
//! `schedule` gives them times.

mod episodes;
mod schedule;
mod states;

use std::collections::{BTreeMap, BTreeSet};

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::classes::known::{self, Trace};
use super::classes::{ClassId, NODES_WITH_COPIES};
use super::matrix::{FIRST_WORKLOADS, OptionValue};
use super::space::{Draft, Load, REPEAT_FACTOR, Space};
use super::{Campaign, Strategy};
use crate::faults::link::conditions::{Conditions, Delay, Distribution};
use crate::plan::script::Script;
use crate::seed::Seed;
use episodes::{Episodes, Stage};
use schedule::{Episode, Schedule};
use states::Situation;

/// What a run is mainly about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Focus {
    /// As many calls as the store can take, without faults.
    Load,
    /// Frequent maintenance, without faults.
    Maintenance,
    /// Faults in one situation, or in any.
    Faults(Option<Situation>),
}

const FAR_BEHIND: Focus = Focus::Faults(Some(Situation::FarBehind));

/// Each focus with its weight, and the workloads that see its bugs best.
const FOCUSES: [(Focus, u32, &[&str]); 5] = [
    (Focus::Load, 3, &["list-append"]),
    (Focus::Faults(None), 3, &FIRST_WORKLOADS),
    (
        Focus::Faults(Some(Situation::Succeeding)),
        2,
        &["set", "register", "broadcast"],
    ),
    (Focus::Maintenance, 2, &["set", "watch"]),
    (FAR_BEHIND, 2, &["queue", "watch"]),
];
const SUITED_WEIGHT: u32 = 5;

const LOAD_MS: u64 = 15_000;
const MAINTENANCE_MS: u64 = 8_000;
/// Another episode is added to a sequence that is shorter.
const SEQUENCE_MS_MIN: u64 = 10_000;
const EPISODES_MAX: usize = 200;

#[derive(Default)]
pub struct Swarm {
    drawn: BTreeMap<(Focus, String), u32>,
    episodes: Episodes,
    /// The position that the next run will have among the campaign's combinations.
    next: usize,
    /// The kind of each run so far, by its position.
    kinds: BTreeMap<usize, (Focus, String)>,
    /// See [`Swarm::prefer`].
    preferred: BTreeMap<(Focus, String), f64>,
}

/// What earlier runs have shown.
#[derive(Default)]
pub struct Lessons {
    /// The settings and the sizes to avoid.
    pub settings: BTreeSet<String>,
    pub sizes: BTreeSet<usize>,
    /// The share that each class deserves, by its id.
    pub appeal: Vec<f64>,
    pub broken: Vec<ClassId>,
}

impl Lessons {
    fn sizes(&self, space: &Space) -> Vec<usize> {
        let mut sizes = space.sizes();
        sizes.retain(|size| !self.sizes.contains(size));
        sizes
    }

    fn stage<'a>(&'a self, space: &'a Space, nodes: usize) -> Stage<'a> {
        Stage {
            space,
            topology: space.target.topology(nodes),
            appeal: &self.appeal,
            broken: &self.broken,
        }
    }

    fn allows(&self, setting: &OptionValue) -> bool {
        !self.settings.contains(&setting.to_string())
    }
}

fn draft(workload: &str, nodes: usize, load: Load, settings: Vec<OptionValue>) -> Draft {
    Draft {
        strategy: Strategy::Swarm,
        settings,
        workload: workload.to_owned(),
        nodes,
        load,
        network: None,
        schedule: Script::default(),
        fault: String::new(),
        during: None,
        length_ms: 0,
        is_exclusive: false,
    }
}

fn finish(mut draft: Draft, schedule: Schedule<'_>, space: &Space, seed: u64) -> Draft {
    draft.length_ms = space.length_ms(schedule.at_ms);
    draft.schedule = schedule.finish(draft.length_ms, seed);
    let families = draft.schedule.entries.iter().map(|it| it.request.family());
    let families = Vec::from_iter(BTreeSet::from_iter(families));
    draft.fault = if families.is_empty() { "no fault".to_owned() } else { families.join("+") };
    draft
}

/// The run that is most likely to show whether the store survives a class of faults. Each
/// further try strikes later, because a slow store may not have acknowledged a write yet.
pub fn first_case(
    space: &Space,
    lessons: &Lessons,
    class: ClassId,
    tries_before: u32,
    seed: u64,
) -> Option<Draft> {
    let rng = &mut Seed(seed).stream("campaign", 0);
    let mut sizes = lessons.sizes(space).into_iter();
    let (nodes, episode) =
        sizes.find_map(|it| Some((it, lessons.stage(space, it).first_case(class, rng)?)))?;
    let workload = space.matrix.workloads.first()?;
    let mut settings = space.full_stress(workload);
    settings.retain(|it| lessons.allows(it));
    settings.extend(space.classes[class].setting.clone());
    let mut schedule = Schedule::new(space, nodes, rng);
    schedule.at_ms *= u64::from(REPEAT_FACTOR.pow(tries_before));
    schedule.add(&episode);
    Some(finish(
        draft(workload, nodes, Load::Modest, settings),
        schedule,
        space,
        seed,
    ))
}

impl Swarm {
    /// Makes the next draw favor the kinds of run that reached rare assertions.
    pub fn prefer(&mut self, campaign: &Campaign) {
        self.next = campaign.combinations.len();
        for kind in self.drawn.keys() {
            let is_of_kind = |at| self.kinds.get(&at) == Some(kind);
            let preference = campaign.assertions.preference(is_of_kind);
            self.preferred.insert(kind.clone(), preference);
        }
    }

    /// `seed` is that of the run.
    pub fn draw(&mut self, space: &Space, lessons: &Lessons, seed: u64) -> Option<Draft> {
        let rng = &mut Seed(seed).stream("campaign", 0);
        let mut sizes = lessons.sizes(space);
        let (focus, workload) = self.least_tried(space, &sizes)?;
        self.kinds.insert(self.next, (focus, workload.clone()));
        let is_first = self.drawn[&(focus, workload.clone())] == 1;
        sizes.retain(|size| !focus.needs_peers() || *size >= NODES_WITH_COPIES);
        let is_usual = focus != Focus::Faults(None) || rng.random_bool(0.4);
        let nodes = *if is_usual { sizes.first() } else { sizes.choose(rng) }?;
        let load = match focus {
            Focus::Load | FAR_BEHIND => Load::Saturating,
            Focus::Faults(Some(_)) => Load::Usual,
            _ => *[
                Load::Light,
                Load::Modest,
                Load::Modest,
                Load::Usual,
                Load::Usual,
                Load::Heavy,
            ]
            .choose(rng)?,
        };
        let mut settings = settings(space, &workload, focus, is_first, rng);
        settings.retain(|it| lessons.allows(it));
        let mut draft = draft(&workload, nodes, load, settings);
        // Some races need calls that really run at the same time. One such run is affordable.
        draft.is_exclusive =
            focus == Focus::Load && self.drawn.len() == 1 && is_first && !space.target.is_library();
        let is_slowed = focus == Focus::Faults(None) && nodes > 1 && rng.random_bool(0.2);
        draft.network = (is_slowed && space.allows("delay")).then(slow_network);
        let times = &mut Seed(seed).stream("campaign", 1);
        let mut schedule = Schedule::new(space, nodes, times);
        let stage = lessons.stage(space, nodes);
        match focus {
            Focus::Load => schedule.at_ms = LOAD_MS,
            Focus::Maintenance => schedule.at_ms = MAINTENANCE_MS,
            FAR_BEHIND if is_first => schedule.add(&long_absence(&stage, rng)?),
            Focus::Faults(situation) => {
                let situations = situation.map_or_else(usual_situations, |it| vec![it]);
                self.sequence(&stage, &situations, &mut draft, &mut schedule, rng);
            }
        }
        if !is_first || ![Focus::Load, FAR_BEHIND].contains(&focus) {
            schedule.maintain(
                &workload,
                if focus == Focus::Maintenance { 1.0 } else { 0.4 },
            );
        }
        Some(finish(draft, schedule, space, seed))
    }

    /// Adds episodes until the run is long enough, or a node may be gone for good.
    fn sequence(
        &mut self,
        stage: &Stage<'_>,
        situations: &[Situation],
        draft: &mut Draft,
        schedule: &mut Schedule<'_>,
        rng: &mut ChaCha8Rng,
    ) {
        let classes = &stage.space.classes;
        let is_open = |id: &ClassId| classes[*id].is_drawn() && !stage.kinds(*id).is_empty();
        let mut open = Vec::from_iter(classes.ids().filter(is_open));
        let Ok(&first) = open.choose_weighted(rng, |it| stage.appeal[it.0]) else {
            schedule.at_ms = LOAD_MS;
            return;
        };
        if let Some(setting) = &classes[first].setting {
            draft.settings.retain(|it| it.name != setting.name);
            draft.settings.push(setting.clone());
        }
        // A fault that is not promised would call for a contrast run after any failure.
        open.retain(|id| {
            let class = &classes[*id];
            let mut twins = classes.iter().filter(|it| it.name == class.name);
            let chosen = twins.find(|it| {
                it.setting
                    .as_ref()
                    .is_some_and(|it| draft.settings.contains(it))
            });
            class.setting == chosen.and_then(|it| it.setting.clone())
                && (class.is_promised || !classes[first].is_promised && !stage.broken.contains(id))
        });
        let mut next = Some(first);
        for _ in 0..EPISODES_MAX {
            let episode =
                next.and_then(|id| self.episodes.episode(stage, id, situations, &open, rng));
            let Some(episode) = episode else {
                return;
            };
            schedule.add(&episode);
            let mut strikes = episode.strike.iter().chain(&episode.overlapping);
            if strikes.any(|it| it.nature.trace == Trace::Wound)
                || schedule.at_ms >= stage.space.length_ms(SEQUENCE_MS_MIN)
            {
                return;
            }
            next = open
                .choose_weighted(rng, |it| stage.appeal[it.0])
                .ok()
                .copied();
        }
    }

    /// Continues after this many runs of an earlier campaign.
    pub fn skip(&mut self, space: &Space, runs: usize) {
        for _ in 0..runs {
            self.least_tried(space, &space.sizes());
        }
    }

    fn least_tried(&mut self, space: &Space, sizes: &[usize]) -> Option<(Focus, String)> {
        let mut all = Vec::new();
        for (focus, weight, suited) in FOCUSES {
            for workload in &space.matrix.workloads {
                let is_possible = match focus {
                    Focus::Maintenance => !space.maintenance(workload).is_empty(),
                    _ => !focus.needs_peers() || sizes.iter().any(|it| *it >= NODES_WITH_COPIES),
                };
                let weight = weight * if suited.contains(&&**workload) { SUITED_WEIGHT } else { 1 };
                let key = (focus, workload.clone());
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

impl Focus {
    fn needs_peers(self) -> bool {
        matches!(self, Focus::Faults(Some(_)))
    }
}

/// A node falls far behind only under a load that is too costly for every run.
fn usual_situations() -> Vec<Situation> {
    let all = Situation::ALL.into_iter();
    all.filter(|it| *it != Situation::FarBehind).collect()
}

/// Behind a partition, the node keeps its clients and its memory.
fn long_absence(stage: &Stage<'_>, rng: &mut ChaCha8Rng) -> Option<Episode> {
    let mut classes = [known::PARTITION, known::KILL].into_iter();
    let first = classes.find_map(|it| stage.first_case(stage.space.classes.named(it), rng))?;
    Some(Episode {
        situation: Situation::FarBehind,
        strike: None,
        ..first
    })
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

/// The first run of a focus with a workload has the settings that suit it best.
fn settings(
    space: &Space,
    workload: &str,
    focus: Focus,
    is_first: bool,
    rng: &mut ChaCha8Rng,
) -> Vec<OptionValue> {
    // Stress slows a store down, and a node needs a copy only after a snapshot.
    let probability = match focus {
        Focus::Load if is_first => 0.0,
        FAR_BEHIND if is_first => 1.0,
        Focus::Load => 0.3,
        FAR_BEHIND => 0.8,
        Focus::Faults(_) | Focus::Maintenance => 0.6,
    };
    let mut settings = space.stress(workload, probability, rng);
    for (name, option) in &space.matrix.options {
        // What a value adds to `survives` is tested by its classes.
        let is_free = option.stress.is_empty() && option.survives.is_empty();
        if let Some(value) = space.matrix.others(name, workload).choose(rng)
            && !is_first
            && is_free
            && rng.random_bool(0.3)
        {
            settings.push(OptionValue::new(name, value));
        }
    }
    settings
}

#[cfg(test)]
pub mod tests;
