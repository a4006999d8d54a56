//! A model of the states of a cluster's nodes. It finds the steps that bring one node into a
//! situation, and those that afterwards make the cluster depend on that node.
//!
//! The cluster has three [parts](crate::faults::selector::Part), any two of which are a majority.

use std::collections::{HashSet, VecDeque};

use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;

pub const PARTS: [usize; 3] = [0, 1, 2];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Lag {
    #[default]
    Current,
    Behind,
    /// So far behind that the log may no longer be enough.
    FarBehind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct States {
    away: [bool; 3],
    lag: [Lag; 3],
    /// `None` if the model cannot tell.
    leader: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Leave(usize),
    Return(usize),
    /// The load goes on until the cluster has acted on its state.
    Wait,
    /// The same, for much longer.
    LongWait,
}

/// The state of the victim as a fault strikes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    Following,
    Leading,
    /// A follower is away, so the victim has one of the only copies of the latest writes.
    Needed,
    /// The same for the leader.
    NeededToLead,
    /// It has taken over from a leader that is still away.
    Succeeding,
    CatchingUp,
    FarBehind,
    /// It leads, and another node is catching up from it.
    Feeding,
}

/// How the cluster depends on the victim afterwards. A hidden loss shows only then.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Duty {
    Nothing,
    /// There is no majority without it.
    Quorum,
    /// It is the only current node of a majority. It must lead, and bring the others up to date.
    Source,
}

impl Situation {
    pub const ALL: [Situation; 8] = [
        Situation::Needed,
        Situation::Succeeding,
        Situation::CatchingUp,
        Situation::Feeding,
        Situation::NeededToLead,
        Situation::Following,
        Situation::Leading,
        Situation::FarBehind,
    ];
    /// Those that a few steps reach, under any load.
    pub const BRIEF: &[Situation] = Situation::ALL.split_at(7).0;

    pub fn leads(self) -> bool {
        use Situation::{Feeding, Leading, NeededToLead, Succeeding};
        matches!(self, Leading | NeededToLead | Succeeding | Feeding)
    }

    pub fn name(self) -> &'static str {
        match self {
            Situation::Following | Situation::Leading => "undisturbed",
            Situation::Needed | Situation::NeededToLead => "needed for the majority",
            Situation::Succeeding => "just elected",
            Situation::CatchingUp => "catching up",
            Situation::FarBehind => "far behind",
            Situation::Feeding => "feeding another",
        }
    }
}

impl Default for States {
    fn default() -> States {
        States {
            away: [false; 3],
            lag: [Lag::Current; 3],
            leader: Some(0),
        }
    }
}

impl States {
    pub fn present(self) -> impl Iterator<Item = usize> + Clone {
        PARTS.into_iter().filter(move |part| !self.away[*part])
    }

    pub fn absent(self) -> impl Iterator<Item = usize> {
        PARTS.into_iter().filter(move |part| self.away[*part])
    }

    fn current(self) -> Vec<usize> {
        self.present()
            .filter(|it| self.lag[*it] == Lag::Current)
            .collect()
    }

    #[must_use]
    pub fn after(mut self, step: Step) -> States {
        let lag = match step {
            Step::Leave(part) | Step::Return(part) => {
                self.away[part] = step == Step::Leave(part);
                return self;
            }
            Step::Wait => Lag::Behind,
            Step::LongWait => Lag::FarBehind,
        };
        if self.present().count() < 2 {
            return self;
        }
        self.leader = match self.current()[..] {
            [only] => Some(only),
            _ => self.leader.filter(|it| !self.away[*it]),
        };
        for part in PARTS {
            self.lag[part] = if self.away[part] { lag.max(self.lag[part]) } else { Lag::Current };
        }
        self
    }

    /// A leader that has crashed may or may not be elected again.
    pub fn crash(&mut self, part: usize) {
        self.leader = self.leader.filter(|it| *it != part);
    }

    fn is_in(self, situation: Situation, victim: usize) -> bool {
        let has_all = self.present().count() == PARTS.len();
        let current = self.current();
        let is_calm = current.len() == PARTS.len();
        let is_bare = current.len() == 2
            && current.contains(&victim)
            && self.absent().any(|it| self.lag[it] == Lag::Behind);
        let leads = self.leader == Some(victim);
        match situation {
            Situation::Following => is_calm && !leads,
            Situation::Leading => is_calm && leads,
            Situation::Needed => is_bare && self.leader.is_some() && !leads,
            Situation::NeededToLead => is_bare && leads,
            Situation::Succeeding => is_bare && self.leader.is_none(),
            Situation::CatchingUp => has_all && self.lag[victim] == Lag::Behind,
            Situation::FarBehind => has_all && self.lag[victim] == Lag::FarBehind,
            Situation::Feeding => has_all && leads && !is_calm,
        }
    }

    /// A shortest way to the situation.
    pub fn way_to(self, situation: Situation, victim: usize, rng: &mut ChaCha8Rng) -> Vec<Step> {
        let wait = if situation == Situation::FarBehind { Step::LongWait } else { Step::Wait };
        self.search(wait, rng, |states| states.is_in(situation, victim))
    }

    /// A shortest way to the duty, and the wait in which the victim does it.
    pub fn way_to_duty(self, duty: Duty, victim: usize, rng: &mut ChaCha8Rng) -> Vec<Step> {
        if duty == Duty::Nothing {
            return Vec::new();
        }
        let mut way = self.search(Step::Wait, rng, |states| {
            let is_needed = states.present().count() == 2 && !states.away[victim];
            is_needed && (duty == Duty::Quorum || states.current() == [victim])
        });
        way.push(Step::Wait);
        way
    }

    /// Every goal can be reached from every state.
    fn search(
        self,
        wait: Step,
        rng: &mut ChaCha8Rng,
        is_goal: impl Fn(States) -> bool,
    ) -> Vec<Step> {
        let mut seen = HashSet::new();
        let mut queue = VecDeque::from([(self, Vec::new())]);
        while let Some((states, way)) = queue.pop_front() {
            if is_goal(states) {
                return way;
            }
            // A node catches up within moments, so others must leave before it returns.
            let has_returned = matches!(way.last(), Some(Step::Return(_)));
            let leaving = states.present().filter(|_| !has_returned).map(Step::Leave);
            let mut steps = Vec::from_iter(leaving.chain(states.absent().map(Step::Return)));
            steps.push(wait);
            steps.shuffle(rng);
            for step in steps {
                let next = states.after(step);
                if seen.insert((next, matches!(step, Step::Return(_)))) {
                    queue.push_back((next, [&way[..], &[step]].concat()));
                }
            }
        }
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seed::Seed;

    fn walk(states: States, way: &[Step]) -> States {
        way.iter().fold(states, |states, step| states.after(*step))
    }

    #[test]
    fn every_node_can_get_into_every_situation_and_then_lead() {
        let rng = &mut Seed(1).stream("campaign", 0);
        let unknown = States {
            leader: None,
            ..States::default()
        };
        for start in [States::default(), unknown] {
            for situation in Situation::ALL {
                for victim in PARTS {
                    let there = walk(start, &start.way_to(situation, victim, rng));
                    assert!(there.is_in(situation, victim), "{situation:?} of {victim}");
                    let end = walk(there, &there.way_to_duty(Duty::Source, victim, rng));
                    assert_eq!(end.leader, Some(victim), "{situation:?}");
                }
            }
        }
    }

    #[test]
    fn the_other_copy_leaves_before_the_node_that_lacks_the_writes_returns() {
        let rng = &mut Seed(1).stream("campaign", 0);
        let way = States::default().way_to(Situation::Needed, 1, rng);
        assert_eq!(way, [Step::Leave(2), Step::Wait]);
        assert_eq!(
            walk(States::default(), &way).way_to_duty(Duty::Source, 1, rng),
            [Step::Leave(0), Step::Return(2), Step::Wait]
        );
    }
}
