//! Chooses the episodes of a run, and prefers the combinations that have not occurred.

use std::collections::BTreeMap;

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::schedule::{Episode, Strike};
use super::states::{Duty, Situation};
use crate::faults::request::Request;
use crate::faults::{KILL, PARTITION, PAUSE, RESTART};
use crate::series::campaign::classes::known::{self, Sequel, Trace};
use crate::series::campaign::classes::{Class, ClassId, Kind};
use crate::series::campaign::space::Space;
use crate::topology::Topology;

/// Something that an episode can try.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Combination {
    Case(ClassId, Situation, Duty),
    /// The lower id comes first.
    Pair(ClassId, ClassId),
}

/// How often each combination was drawn.
#[derive(Default)]
pub struct Episodes(BTreeMap<Combination, u32>);

/// What limits the episodes of one run.
pub struct Stage<'a> {
    pub space: &'a Space,
    pub topology: Topology,
    /// The share of each class, by its id.
    pub appeal: &'a [f64],
    /// The classes under which the store has failed.
    pub broken: &'a [ClassId],
}

impl Stage<'_> {
    pub fn kinds(&self, class: ClassId) -> Vec<&Kind> {
        let kinds = self.space.classes[class].kinds.iter();
        kinds
            .filter(|it| !it.groups(&self.topology).is_empty())
            .collect()
    }

    /// The first kind has as much weight as all others.
    fn kind(&self, class: ClassId, rng: &mut ChaCha8Rng) -> Option<&Kind> {
        let kinds = self.kinds(class);
        if rng.random_bool(0.4) { kinds.first() } else { kinds.choose(rng) }.copied()
    }

    /// Only the serving role has the commands that change members.
    fn group(&self, class: &Class, kind: &Kind, rng: &mut ChaCha8Rng) -> Option<Topology> {
        let groups = kind.groups(&self.topology);
        match class.nature.sequel {
            Sequel::Reunion => groups.first(),
            _ => groups.choose(rng),
        }
        .cloned()
    }

    /// The promised faults that take nodes away. A fault on all nodes needs them running. A class
    /// that is not promised gets none under which the store has failed, which would hide its
    /// result.
    fn outages(&self, class: &Class, kind: &Kind) -> Vec<Request> {
        let families = [&PARTITION, &PARTITION, &PARTITION, &PAUSE, &KILL, &RESTART];
        let mut outages = Vec::from(families.map(Request::of));
        outages.retain(|it| {
            let name = if it.is_partition() { known::PARTITION } else { known::KILL };
            let id = self.space.classes.named(name);
            self.space.classes[id].is_promised
                && self.kinds(id).iter().any(|kind| kind.request == *it)
                && (it.is_partition() || kind.request.places().is_none())
                && (class.is_promised || !self.broken.contains(&id))
        });
        outages
    }

    /// The case that is most likely to reveal a flaw, with as few other faults as possible.
    pub fn first_case(&self, id: ClassId, rng: &mut ChaCha8Rng) -> Option<Episode> {
        let class = &self.space.classes[id];
        let kind = *self.kinds(id).first()?;
        let mut outages = self.outages(class, kind);
        outages.truncate(1);
        let is_aimed = kind.request.places().is_none();
        let (situation, duty) = match (class.nature.trace, class.nature.sequel) {
            (Trace::Nothing, _) if !class.nature.is_instant => (Situation::Leading, Duty::Nothing),
            _ if !is_aimed => (Situation::Leading, Duty::Nothing),
            (_, Sequel::Reunion | Sequel::Rollout) => (Situation::Following, Duty::Quorum),
            _ => (Situation::Needed, Duty::Source),
        };
        Some(Episode {
            group: self.group(class, kind, rng)?,
            situation,
            strike: Some(strike(class, kind)),
            overlapping: Vec::new(),
            duty,
            outages,
        })
    }
}

fn strike(class: &Class, kind: &Kind) -> Strike {
    Strike {
        request: kind.request.clone(),
        nature: class.nature,
    }
}

impl Episodes {
    /// Draws by weight, which falls with each time that a combination was drawn.
    fn draw<T: Copy>(
        &mut self,
        options: &[T],
        weigh: impl Fn(T) -> (Combination, f64),
        rng: &mut ChaCha8Rng,
    ) -> Option<T> {
        let weight = |it: &T| {
            let (combination, weight) = weigh(*it);
            weight / f64::from(1 + self.0.get(&combination).unwrap_or(&0)).powi(2)
        };
        let chosen = *options.choose_weighted(rng, weight).ok()?;
        *self.0.entry(weigh(chosen).0).or_default() += 1;
        Some(chosen)
    }

    /// An episode for a class. The classes in `others` may overlap it.
    pub fn episode(
        &mut self,
        stage: &Stage<'_>,
        id: ClassId,
        situations: &[Situation],
        others: &[ClassId],
        rng: &mut ChaCha8Rng,
    ) -> Option<Episode> {
        let classes = &stage.space.classes;
        let class = &classes[id];
        let kind = stage.kind(id, rng)?;
        let duties = [Duty::Nothing, Duty::Quorum, Duty::Source];
        let cases = situations
            .iter()
            .flat_map(|it| duties.map(|duty| (*it, duty)));
        let weigh = |(situation, duty)| {
            let weight = match (duty, class.nature.trace) {
                (Duty::Nothing, Trace::Nothing) => 20.0,
                (Duty::Source, Trace::Unsynced | Trace::Wound) => 4.0,
                _ => 1.0,
            };
            (Combination::Case(id, situation, duty), weight)
        };
        let (situation, duty) = self.draw(&Vec::from_iter(cases), weigh, rng)?;
        let mut episode = Episode {
            group: stage.group(class, kind, rng)?,
            situation,
            strike: Some(strike(class, kind)),
            overlapping: Vec::new(),
            duty,
            outages: stage.outages(class, kind),
        };
        let mut others = others.to_vec();
        let mut last = class;
        for _ in 0..rng.random_range(1..=2) {
            others.retain(|it| last.can_overlap(&classes[*it]));
            let weigh = |it: ClassId| {
                (
                    Combination::Pair(id.min(it), id.max(it)),
                    stage.appeal[it.0],
                )
            };
            let Some(other) = self.draw(&others, weigh, rng) else {
                break;
            };
            last = &classes[other];
            episode
                .overlapping
                .extend(stage.kind(other, rng).map(|kind| strike(last, kind)));
        }
        // Members can agree on a change only while a majority is there.
        if episode
            .overlapping
            .iter()
            .any(|it| it.nature.trace == Trace::Wound)
        {
            episode.duty = Duty::Nothing;
        }
        Some(episode)
    }
}
