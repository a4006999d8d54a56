//! Chooses the episodes of a run.

use std::fmt;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::schedule::{Episode, Strike};
use super::states::{Duty, Situation};
use crate::faults::effects::FollowUp;
use crate::faults::request::Request;
use crate::faults::{KILL, PARTITION, PAUSE, RESTART};
use crate::series::campaign::cases::classes::known;
use crate::series::campaign::cases::classes::{ClassId, Kind, NODES_WITH_COPIES};
use crate::series::campaign::cases::lessons::Lessons;
use crate::series::campaign::cases::space::Space;
use crate::series::campaign::ledger::SINGLE_NODE;
use crate::series::campaign::ledger::{Choice, Offer};
use crate::topology::Topology;

/// Whom a fault hits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Victim {
    role: Option<String>,
    /// `None` if the role has too few nodes for a majority without the victim.
    leads: Option<bool>,
}

/// What limits the episodes of one run.
pub struct Stage<'a> {
    pub space: &'a Space,
    pub lessons: &'a Lessons,
    /// The class that the run is about.
    pub main: ClassId,
    pub topology: Topology,
}

impl Victim {
    fn of(group: &Topology, leads: bool) -> Victim {
        let role = group.nodes().next().and_then(|it| group.role_of(it));
        Victim {
            role: role.map(|it| it.name.clone()),
            leads: (group.size() >= NODES_WITH_COPIES).then_some(leads),
        }
    }
}

impl fmt::Display for Victim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side = |leads| if leads { "leader" } else { "follower" };
        f.write_str(self.leads.map_or(SINGLE_NODE, side))?;
        self.role.iter().try_for_each(|it| write!(f, " of {it}"))
    }
}

impl Episode {
    pub fn victim(&self) -> Victim {
        Victim::of(&self.group, self.situation.leads())
    }
}

impl Stage<'_> {
    fn kinds(&self, class: ClassId) -> Vec<&Kind> {
        let kinds = self.space.classes[class].kinds.iter();
        kinds
            .filter(|it| !self.groups(class, it).is_empty())
            .collect()
    }

    /// Only the serving role has the commands that change members.
    fn groups(&self, class: ClassId, kind: &Kind) -> Vec<Topology> {
        let mut groups = kind.groups(&self.topology);
        if self.space.classes[class].effects.follow_up == Some(FollowUp::AllNodesUp) {
            groups.truncate(1);
        }
        groups
    }

    /// All whom the main class can hit.
    pub fn victims(&self) -> Vec<Victim> {
        let kinds = self.kinds(self.main).into_iter();
        let groups = kinds.flat_map(|it| self.groups(self.main, it));
        let sides = |group: Topology| [true, false].map(|leads| Victim::of(&group, leads));
        groups.flat_map(sides).collect()
    }

    /// The promised faults that take nodes away. A fault on all nodes needs them running.
    fn outages(&self, kind: &Kind) -> Vec<Request> {
        let families = [&PARTITION, &PARTITION, &PARTITION, &PAUSE, &KILL, &RESTART];
        let mut outages = Vec::from(families.map(Request::of));
        outages.retain(|it| {
            let name = if it.is_partition() { known::PARTITION } else { known::KILL };
            let id = self.space.classes.named(name);
            self.space.classes[id].is_promised
                && !self.space.target.is_emptied_by(it.effects())
                && self.kinds(id).iter().any(|kind| kind.request == *it)
                && (it.is_partition() || kind.request.places().is_none())
                && self.lessons.may_help(self.space, id, self.main)
        });
        outages
    }

    /// The classes whose faults the run can have. One that is not promised would call for a
    /// contrast run after any failure.
    fn companions(&self) -> Vec<ClassId> {
        let classes = &self.space.classes;
        let main = &classes[self.main];
        let fits = |id: &ClassId| {
            let class = &classes[*id];
            let mut twins = classes.iter().filter(|it| it.name == class.name);
            let has_twin = twins.any(|it| it.setting == main.setting);
            class.is_drawn()
                && !self.kinds(*id).is_empty()
                && if has_twin { class.setting == main.setting } else { class.setting.is_none() }
                && (class.is_promised || !main.is_promised)
                && self.lessons.may_help(self.space, *id, self.main)
        };
        classes.ids().filter(fits).collect()
    }

    fn strike(&self, class: ClassId, kind: &Kind) -> Strike {
        Strike {
            request: kind.request.clone(),
            effects: self.space.classes[class].effects,
        }
    }

    fn episode(&self, class: ClassId, kind: &Kind, group: Topology) -> Episode {
        Episode {
            group,
            situation: Situation::Leading,
            strike: self.strike(class, kind),
            overlapping: Vec::new(),
            duty: Duty::Nothing,
            outages: self.outages(kind),
        }
    }

    /// The case that is most likely to reveal a flaw, with as few other faults as possible.
    pub fn first_case(&self, rng: &mut ChaCha8Rng) -> Option<Episode> {
        let effects = self.space.classes[self.main].effects;
        let kind = *self.kinds(self.main).first()?;
        let group = self.groups(self.main, kind).choose(rng)?.clone();
        let mut episode = self.episode(self.main, kind, group);
        episode.outages.truncate(1);
        let is_mild = !effects.can_harm_data() && !effects.is_instant();
        if !is_mild && kind.request.places().is_none() {
            (episode.situation, episode.duty) = match effects.follow_up {
                Some(FollowUp::AllNodesUp | FollowUp::Rollout) => {
                    (Situation::Following, Duty::Quorum)
                }
                _ => (Situation::Needed, Duty::Source),
            };
        }
        Some(episode)
    }

    fn situations(&self, victim: &Victim) -> Vec<Situation> {
        let is_possible = |it: &Situation| match it {
            _ if victim.leads.is_none() => *it == Situation::Leading,
            Situation::FarBehind => self.lessons.absence.is_some(),
            _ => true,
        };
        let all = Situation::ALL.into_iter().filter(is_possible);
        all.filter(|it| victim.leads.is_none_or(|leads| it.leads() == leads))
            .collect()
    }

    /// The first episode of a run, which the ledger picks.
    pub fn chosen(
        &self,
        victim: &Victim,
        choice: &mut Choice<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Episode> {
        let group_of = |kind: &Kind| {
            let mut groups = self.groups(self.main, kind).into_iter();
            groups.find(|it| Victim::of(it, victim.leads == Some(true)) == *victim)
        };
        let mut kinds = self.kinds(self.main);
        kinds.retain(|it| group_of(it).is_some());
        let group = group_of(kinds.first()?)?;
        let situations = self.situations(victim).into_iter();
        let situation = choice.pick(situations.map(|it| Offer::new(it.name(), it)))?;
        let kind = choice.pick(kinds.into_iter().map(|it| Offer::new(&it.request, it)))?;
        let episode = Episode {
            situation,
            ..self.episode(self.main, kind, group)
        };
        Some(self.varied(episode, self.main, rng))
    }

    /// A further episode, which the seed picks.
    pub fn drawn(&self, rng: &mut ChaCha8Rng) -> Option<Episode> {
        let class = *self.companions().choose(rng)?;
        let kind = *self.kinds(class).choose(rng)?;
        let group = self.groups(class, kind).choose(rng)?.clone();
        let episode = Episode {
            situation: *Situation::BRIEF.choose(rng)?,
            ..self.episode(class, kind, group)
        };
        Some(self.varied(episode, class, rng))
    }

    /// Adds a duty, and one or two faults that overlap the episode's own.
    fn varied(&self, mut episode: Episode, class: ClassId, rng: &mut ChaCha8Rng) -> Episode {
        let classes = &self.space.classes;
        let mut others = self.companions();
        let mut last = class;
        for _ in 0..rng.random_range(1..=2) {
            others.retain(|it| classes[last].can_overlap(&classes[*it]));
            let Some(&other) = others.choose(rng) else {
                break;
            };
            last = other;
            let strike = self
                .kinds(other)
                .choose(rng)
                .map(|it| self.strike(other, it));
            episode.overlapping.extend(strike);
        }
        // Members can agree on a change only while a majority is there.
        if (episode.overlapping.iter()).all(|it| !it.effects.can_destroy_node()) {
            let duties = [Duty::Nothing, Duty::Quorum, Duty::Source];
            episode.duty = duties[rng.random_range(0..duties.len())];
        }
        episode
    }
}
