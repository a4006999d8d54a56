//! Generates runs that differ in everything at once: size, load, workload, settings, maintenance,
//! and a sequence of faults. `episodes` chooses the faults, `states` finds the steps between them,
//! and `schedule` gives them times.

mod episodes;
mod schedule;
mod states;

use std::collections::BTreeSet;

use faultbench_checkers::history::sorting::sort_few;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::classes::ClassId;
use super::classes::known;
use super::lessons::Lessons;
use super::matrix::{FIRST_WORKLOADS, OptionValue};
use super::space::{Draft, Load, REPEAT_FACTOR, Space};
use crate::faults::effects::Device;
use crate::faults::link::conditions::{Conditions, Delay, Distribution};
use crate::plan::burst::Burst;
use crate::seed::Seed;
use crate::series::campaign::Strategy;
use crate::series::campaign::ledger::{Choice, Offer};
use crate::text::names::counted;
use episodes::{Stage, Victim};
use schedule::{Episode, Schedule};
use states::Situation;

/// The last decision of a class's most revealing case.
pub const FIRST_CASE: &str = "first case";

/// A run without faults. Under a saturating load, the first ones are shorter.
const CALM_MS: u64 = 8_000;
/// Another episode is added to a sequence that is shorter.
const SEQUENCE_MS_MIN: u64 = 10_000;
const EPISODES_MAX: usize = 200;
/// The workloads that never overwrite anything.
const ADDING_WORKLOADS: [&str; 3] = ["set", "broadcast", "queue"];
const LOADS: [Load; 4] = [Load::Light, Load::Modest, Load::Usual, Load::Heavy];

/// Writes the sequence of one run.
pub struct Sequences<'a> {
    pub space: &'a Space,
    pub lessons: &'a Lessons,
    pub seed: u64,
}

/// Which options get a value that makes rare work frequent.
#[derive(Clone, Copy, PartialEq)]
enum Stress {
    All,
    Some,
    None,
}

const STRESS: [(&str, Stress); 3] = [
    ("all stress settings", Stress::All),
    ("some stress settings", Stress::Some),
    ("no stress settings", Stress::None),
];

impl Sequences<'_> {
    fn stage(&self, class: ClassId, nodes: usize) -> Stage<'_> {
        Stage {
            space: self.space,
            lessons: self.lessons,
            main: class,
            topology: self.space.target.topology(nodes),
        }
    }

    fn rng(&self, stream: u64) -> ChaCha8Rng {
        Seed(self.seed).stream("campaign", stream)
    }

    /// The run that is most likely to show whether the store survives a class of faults. Each
    /// further try strikes later, because a slow store may not have acknowledged a write yet.
    /// The second strikes the leader, because followers may have no files.
    /// `choice` ends with the class.
    pub fn first_case(&self, class: ClassId, choice: &Choice<'_>) -> Option<Draft> {
        let space = self.space;
        let rng = &mut self.rng(0);
        let mut sizes = space.sizes().into_iter();
        let (nodes, mut episode) =
            sizes.find_map(|it| Some((it, self.stage(class, it).first_case(rng)?)))?;
        let tries_before = choice.runs_with(FIRST_CASE) as u32;
        if tries_before == 1 {
            episode.situation = match episode.situation {
                Situation::Needed => Situation::NeededToLead,
                _ => Situation::Leading,
            };
        }
        // Only the best workload will do for a fault that can lose data.
        let mut workloads = self.workloads(class);
        if !space.classes[class].effects.can_harm_data() {
            sort_few(&mut workloads, |name| !self.lessons.untried.contains(name));
        }
        let workload = *workloads.first()?;
        let mut schedule = Schedule::new(space, nodes, rng);
        schedule.at_ms *= u64::from(REPEAT_FACTOR.pow(tries_before));
        schedule.add(&episode);
        let mut draft = Draft {
            settings: space.full_stress(workload),
            ..Draft::new(Strategy::Swarm, workload, nodes)
        };
        // A frugal store stays within its quota under a modest load.
        if tries_before > 0 && space.classes[class].name == known::CPU {
            draft.load = Load::Heavy;
        }
        let choice = choice.with(episode.victim()).with(FIRST_CASE);
        Some(self.finish(draft, class, schedule, &choice))
    }

    /// `choice` ends with the strategy.
    pub fn next(&self, choice: &Choice<'_>) -> Option<Draft> {
        let classes = &self.space.classes;
        let is_calm = |id: ClassId| [known::LOAD, known::MAINTENANCE].contains(&classes[id].name);
        let open = classes.ids().filter(|it| !self.lessons.closed.contains(it));
        let open = open.filter(|it| is_calm(*it) || classes[*it].is_drawn());
        let offers = open.map(|it| classes.offer(it));
        choice.among(offers).into_iter().find_map(|class| {
            let is_new = class.choice.runs() == 0 && self.lessons.untested.contains(&class.value);
            match class.value {
                id if is_calm(id) => self.calm(id, class.choice),
                id if is_new => self.first_case(id, &class.choice),
                id => self.of_faults(id, class.choice),
            }
        })
    }

    /// As many calls as the store can take, or frequent maintenance.
    fn calm(&self, class: ClassId, mut choice: Choice<'_>) -> Option<Draft> {
        let space = self.space;
        let is_of_load = space.classes[class].name == known::LOAD;
        let mut workloads = self.workloads(class);
        workloads.retain(|it| is_of_load || !space.maintenance(it, space.sizes()[0]).is_empty());
        // Races show best in transactions, and maintenance in what a watch gets.
        let best = if is_of_load { "list-append" } else { "watch" };
        sort_few(&mut workloads, |it| *it != best);
        workloads.truncate(if choice.runs() == 0 { 1 } else { usize::MAX });
        let workload = choice.pick(workloads.into_iter().map(|it| Offer::new(it, it)))?;
        self.calm_with(class, workload, &choice)
    }

    /// `choice` ends with the workload.
    pub fn calm_with(&self, class: ClassId, workload: &str, choice: &Choice<'_>) -> Option<Draft> {
        let space = self.space;
        let rng = &mut self.rng(0);
        let runs = choice.runs() as u64;
        let is_of_load = space.classes[class].name == known::LOAD;
        let nodes = space.sizes()[0];
        // Stress slows a store down.
        let stress = if is_of_load && runs == 0 { Stress::None } else { Stress::Some };
        let draft = Draft {
            settings: self.settings(workload, stress, rng),
            load: if is_of_load { Load::Saturating } else { *LOADS.choose(rng)? },
            ..Draft::new(Strategy::Swarm, workload, nodes)
        };
        let mut schedule = Schedule::new(space, nodes, rng);
        schedule.at_ms = if is_of_load { CALM_MS / 2 * (1 + runs).min(4) } else { CALM_MS };
        if !is_of_load {
            schedule.maintain(workload, 1.0);
        }
        Some(self.finish(draft, class, schedule, choice))
    }

    fn of_faults(&self, class: ClassId, mut choice: Choice<'_>) -> Option<Draft> {
        let space = self.space;
        let rng = &mut self.rng(0);
        let victims = |nodes: usize| self.stage(class, nodes).victims();
        let mut all: Vec<Victim> = Vec::new();
        for victim in space.sizes().into_iter().flat_map(victims) {
            all.extend((!all.contains(&victim)).then_some(victim));
        }
        let victim = choice.pick(all.into_iter().map(|it| Offer::new(it.clone(), it)))?;
        let mut sizes = space.sizes();
        sizes.retain(|it| victims(*it).contains(&victim));
        let nodes = choice.pick(sizes.iter().map(|it| Offer::new(counted(*it, "node"), *it)))?;
        let stage = self.stage(class, nodes);
        let episode = stage.chosen(&victim, &mut choice, rng)?;
        let workloads = self.workloads(class).into_iter();
        let workload = choice.pick(workloads.map(|it| Offer::new(it, it)))?;
        // A node needs a copy of the data only after a snapshot.
        let absence = (self.lessons.absence).filter(|_| episode.situation == Situation::FarBehind);
        let stress = STRESS
            .iter()
            .take(if absence.is_some() { 1 } else { STRESS.len() });
        let stress = choice.pick(stress.map(|(label, it)| Offer::new(label, *it)))?;
        let is_slowed = nodes > 1 && space.allows("delay") && rng.random_bool(0.2);
        let draft = Draft {
            settings: self.settings(workload, stress, rng),
            load: *LOADS.choose(rng)?,
            network: (is_slowed && absence.is_none()).then(slow_network),
            ..Draft::new(Strategy::Swarm, workload, nodes)
        };
        let times = &mut self.rng(1);
        let mut schedule = Schedule::new(space, nodes, times);
        schedule.absence = absence;
        extend(&mut schedule, episode, &stage, rng);
        schedule.maintain(workload, 0.4);
        Some(self.finish(draft, class, schedule, &choice))
    }

    /// A fault that can lose data needs a workload that reads it all. A wrong clock needs one in
    /// which the order of updates matters.
    fn workloads(&self, class: ClassId) -> Vec<&String> {
        let all = self.space.matrix.workloads.iter();
        let all = all.filter(|workload| self.lessons.suits(self.space, class, workload));
        let class = &self.space.classes[class];
        let suits = |it: &&String| {
            if class.effects.device == Some(Device::Clock) {
                !ADDING_WORKLOADS.contains(&it.as_str())
            } else {
                !class.effects.can_harm_data() || FIRST_WORKLOADS.contains(&it.as_str())
            }
        };
        let best = Vec::from_iter(all.clone().filter(suits));
        let is_fit = |it: &&String| {
            best.is_empty() || best.contains(it) || self.space.target.has_grammar(it)
        };
        all.filter(is_fit).collect()
    }

    fn settings(&self, workload: &str, stress: Stress, rng: &mut ChaCha8Rng) -> Vec<OptionValue> {
        let matrix = &self.space.matrix;
        let mut settings = match stress {
            Stress::All => self.space.full_stress(workload),
            Stress::Some => self.space.stress(workload, rng),
            Stress::None => Vec::new(),
        };
        // Two weak values together need not keep the promise of either.
        let mut is_weakened = false;
        for (name, option) in matrix.options.iter().filter(|_| stress == Stress::Some) {
            // What a value adds to `survives` is tested by its classes.
            let is_free = option.stress.is_empty() && option.survives.is_empty();
            if let Some(value) = matrix.others(name, workload).choose(rng)
                && is_free
                && rng.random()
                && !(is_weakened && option.weak.contains(value))
            {
                is_weakened |= option.weak.contains(value);
                settings.push(OptionValue::new(name, value));
            }
        }
        settings
    }

    fn finish(
        &self,
        mut draft: Draft,
        class: ClassId,
        schedule: Schedule<'_>,
        choice: &Choice<'_>,
    ) -> Draft {
        draft.length_ms = self.space.length_ms(schedule.at_ms);
        let squeezed = |it: &Burst| it.squeezed(schedule.at_ms, draft.length_ms);
        draft.bursts = schedule.bursts.iter().map(squeezed).collect();
        draft.schedule = schedule.finish(draft.length_ms, self.seed);
        let families = draft.schedule.entries.iter().map(|it| it.request.family());
        let families = Vec::from_iter(BTreeSet::from_iter(families));
        draft.fault = if families.is_empty() { "no fault".to_owned() } else { families.join("+") };
        draft
            .testing(class, self.space, self.lessons)
            .picked(choice)
    }
}

/// Adds episodes until the run is long enough, or a node may be gone for good.
fn extend(schedule: &mut Schedule<'_>, first: Episode, stage: &Stage<'_>, rng: &mut ChaCha8Rng) {
    let mut next = Some(first);
    for _ in 0..EPISODES_MAX {
        let Some(episode) = next else {
            return;
        };
        schedule.add(&episode);
        let mut strikes = episode.overlapping.iter().chain([&episode.strike]);
        if strikes.any(|it| it.effects.can_destroy_node())
            || schedule.at_ms >= stage.space.length_ms(SEQUENCE_MS_MIN)
        {
            return;
        }
        next = stage.drawn(rng);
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

#[cfg(test)]
pub mod tests;
