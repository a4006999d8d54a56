//! Writes a sequence of episodes as a schedule. In each, one node is brought into a situation,
//! suffers a fault while others overlap it, and is then made to matter.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand_chacha::ChaCha8Rng;

use super::states::{Duty, PARTS, Situation, States, Step};
use crate::faults::choice::{
    BRIDGE, FIRST_FOLLOWERS, FIRST_LEADER, MAJORITY_RING, NodeChoice, ONE_WAY, OTHER_FOLLOWERS,
    SAME,
};
use crate::faults::effects::{Effects, FollowUp};
use crate::faults::in_place::Members;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::trigger::{Event, Trigger};
use crate::faults::{KILL, PARTITION, POWER, POWER_CLEAN, Scope};
use crate::plan::burst::Burst;
use crate::plan::script::{Entry, Script};
use crate::seed::Seed;
use crate::series::campaign::cases::classes::NODES_WITH_COPIES;
use crate::series::campaign::cases::lessons::Absence;
use crate::series::campaign::cases::space::Space;
use crate::topology::Topology;

/// The first fault comes after the store has some data.
const FIRST_FAULT_MS: u64 = 1_000;
const BRIEF_MS: Range<u64> = 100..600;
/// The time between two faults that must come in order.
const STEP_MS: u64 = 50;
/// How long writes go on between an I/O error and the restart.
const MORE_WRITES_MS: u64 = 1_000;
const SELECTORS: [&NodeChoice; 3] = [&FIRST_LEADER, &FIRST_FOLLOWERS, &OTHER_FOLLOWERS];

#[derive(Debug, Clone)]
pub struct Strike {
    pub request: Request,
    pub effects: Effects,
}

#[derive(Debug, Clone)]
pub struct Episode {
    /// The victim's role, or the whole cluster.
    pub group: Topology,
    pub situation: Situation,
    pub strike: Strike,
    pub overlapping: Vec<Strike>,
    pub duty: Duty,
    /// The faults that can take nodes away. Without any, the victim is struck as it is.
    pub outages: Vec<Request>,
}

/// A schedule that is being written.
pub struct Schedule<'a> {
    space: &'a Space,
    topology: Topology,
    rng: &'a mut ChaCha8Rng,
    entries: Vec<Entry>,
    /// The time of the next step.
    pub at_ms: u64,
    /// Given if a node is to fall far behind, which takes so long that it happens once.
    pub absence: Option<Absence>,
    pub bursts: Vec<Burst>,
    /// By role.
    states: BTreeMap<Option<String>, States>,
}

/// An episode that is being written.
struct Scene<'a> {
    episode: &'a Episode,
    role: Option<String>,
    states: States,
    victim: usize,
    /// For each part that is away, the position of its entry.
    absences: BTreeMap<usize, usize>,
}

impl Scene<'_> {
    fn has_parts(&self) -> bool {
        self.episode.group.size() >= NODES_WITH_COPIES
    }

    fn can_move(&self) -> bool {
        self.has_parts() && !self.episode.outages.is_empty()
    }

    fn places(&self, part: usize) -> Places {
        Places::Choice(
            SELECTORS[if self.has_parts() { part } else { 0 }],
            self.role.clone(),
        )
    }

    /// The parts that can be a fault's victim. A wound is for a single node.
    fn victims(&self, effects: Effects) -> Vec<usize> {
        let wounds = effects.can_harm_data();
        let is_single = self.episode.group.size() <= NODES_WITH_COPIES + 1;
        if wounds && !is_single || !self.has_parts() { vec![0] } else { PARTS.to_vec() }
    }
}

impl<'a> Schedule<'a> {
    pub fn new(space: &'a Space, nodes: usize, rng: &'a mut ChaCha8Rng) -> Schedule<'a> {
        Schedule {
            space,
            topology: space.target.topology(nodes),
            rng,
            entries: Vec::new(),
            at_ms: FIRST_FAULT_MS,
            absence: None,
            bursts: Vec::new(),
            states: BTreeMap::new(),
        }
    }

    pub fn add(&mut self, episode: &Episode) {
        let first = episode.group.nodes().next();
        let role = first
            .and_then(|it| self.topology.role_of(it))
            .map(|it| it.name.clone());
        let mut scene = Scene {
            episode,
            states: self.states.get(&role).copied().unwrap_or_default(),
            role,
            victim: 0,
            absences: BTreeMap::new(),
        };
        // A lone node may never serve again, so its data must have been read before.
        let is_fatal = |it: &Strike| it.effects.is_instant() && it.effects.can_destroy_node();
        let strike = &episode.strike;
        if !scene.has_parts() && episode.overlapping.iter().chain([strike]).any(is_fatal) {
            self.at_ms += 2 * FIRST_FAULT_MS;
        }
        let began_ms = self.at_ms;
        self.approach(&mut scene);
        self.strike(&mut scene, strike, began_ms);
        self.reunite(&mut scene);
        if spreads(strike) && scene.has_parts() {
            for part in PARTS.into_iter().filter(|it| *it != scene.victim) {
                let felt_ms = self.space.felt_ms();
                self.push(strike.request.clone().on(scene.places(part)), felt_ms);
                self.at_ms += felt_ms;
            }
        }
        self.states.insert(scene.role, scene.states);
    }

    /// Chooses the victim that has the shortest way to the situation, and takes that way.
    fn approach(&mut self, scene: &mut Scene<'_>) {
        let victims = scene.victims(scene.episode.strike.effects).into_iter();
        let ways = victims.map(|victim| {
            let way = scene
                .states
                .way_to(scene.episode.situation, victim, self.rng);
            (way.len(), self.rng.random::<u32>(), victim, way)
        });
        let Some((_, _, victim, way)) = ways.min_by_key(|(steps, lot, ..)| (*steps, *lot)) else {
            return;
        };
        scene.victim = victim;
        self.walk(scene, &way);
    }

    /// The nodes that are away miss a burst.
    fn fall_behind(&mut self, scene: &Scene<'_>, absence: Absence) {
        self.bursts.push(absence.burst(self.at_ms));
        for (&part, &at) in &scene.absences {
            let request = &mut self.entries[at].request;
            if request.effects().is_partition() {
                *request = Absence::fault(self.space).on(scene.places(part));
            }
        }
    }

    fn walk(&mut self, scene: &mut Scene<'_>, way: &[Step]) {
        let felt_ms = self.space.felt_ms();
        for &step in way {
            if !scene.can_move() {
                return;
            }
            match step {
                Step::Leave(part) => {
                    let outage = scene.episode.outages.choose(self.rng).cloned();
                    let outage = outage.unwrap_or(Request::of(&PARTITION));
                    scene.absences.insert(part, self.entries.len());
                    self.push(outage.on(scene.places(part)), 0);
                    self.at_ms += STEP_MS;
                }
                Step::Return(part) => {
                    if let Some(at) = scene.absences.remove(&part) {
                        let entry = &mut self.entries[at];
                        entry.lasts = Duration::from_millis(self.at_ms) - entry.at;
                    }
                    self.at_ms += self.rng.random_range(10..400);
                }
                Step::Wait => self.at_ms += self.rng.random_range(felt_ms..felt_ms * 4 / 3),
                Step::LongWait => {
                    self.at_ms += felt_ms;
                    if let Some(absence) = self.absence.take() {
                        self.fall_behind(scene, absence);
                    }
                    self.at_ms += Absence::REST_MS;
                }
            }
            scene.states = scene.states.after(step);
        }
    }

    fn strike(&mut self, scene: &mut Scene<'_>, strike: &Strike, began_ms: u64) {
        if strike.effects.is_instant() {
            return self.crash(scene, strike, Some(began_ms));
        }
        let felt_ms = self.space.felt_ms();
        let lasts_ms = self.rng.random_range(felt_ms..felt_ms * 3 / 2);
        let request = self.aimed(scene, strike, scene.victim);
        self.push(request, lasts_ms);
        self.overlap(scene, began_ms, lasts_ms, None);
        self.at_ms += lasts_ms;
        scene.states = scene.states.after(Step::Wait);
        let mut follow_up = strike.effects.follow_up;
        // A node without a disk has no files to read again.
        follow_up.take_if(|next| *next == FollowUp::Restart && self.space.target.in_memory);
        let request = match follow_up {
            Some(FollowUp::PowerCut) => {
                self.at_ms -= (5 * STEP_MS).min(lasts_ms / 2);
                Request::of(&POWER).in_mode(&POWER_CLEAN)
            }
            Some(FollowUp::Restart | FollowUp::Rollout) => {
                self.at_ms += MORE_WRITES_MS;
                Request::of(&KILL)
            }
            Some(FollowUp::AllNodesUp) | None => {
                if strike.effects.follow_up == Some(FollowUp::AllNodesUp) {
                    self.reunite(scene);
                }
                let way = scene
                    .states
                    .way_to_duty(scene.episode.duty, scene.victim, self.rng);
                return self.serve(scene, &way);
            }
        };
        let effects = strike.effects;
        self.crash(scene, &Strike { request, effects }, None);
    }

    /// A brief fault, and then the duty. Whoever must leave for the duty does so first, or the
    /// victim would repair its loss from them. `began_ms` is given if other faults are to overlap
    /// this one.
    fn crash(&mut self, scene: &mut Scene<'_>, strike: &Strike, began_ms: Option<u64>) {
        let way = scene
            .states
            .way_to_duty(scene.episode.duty, scene.victim, self.rng);
        let leaving = way
            .iter()
            .take_while(|it| matches!(it, Step::Leave(_)))
            .count();
        self.walk(scene, &way[..leaving]);
        let lasts_ms = self.rng.random_range(BRIEF_MS);
        // All who have taken over may crash, so that only their disks know of it.
        let hits_majority = scene.episode.situation == Situation::Succeeding
            && scene.can_move()
            && !strike.effects.can_harm_data()
            && strike.request.places().is_none()
            && self.rng.random_bool(0.7);
        for part in scene
            .states
            .present()
            .filter(|it| hits_majority || *it == scene.victim)
            .collect::<Vec<_>>()
        {
            let request = self.aimed(scene, strike, part);
            self.push(request, lasts_ms);
            scene.states.crash(part);
        }
        if let Some(began_ms) = began_ms {
            self.overlap(scene, began_ms, lasts_ms, Some(scene.victim));
        }
        self.at_ms += lasts_ms + STEP_MS;
        self.serve(scene, &way[leaving..]);
    }

    /// A node that is to become the leader may need several elections.
    fn serve(&mut self, scene: &mut Scene<'_>, way: &[Step]) {
        self.walk(scene, way);
        if scene.episode.duty == Duty::Source {
            self.walk(scene, &[Step::Wait]);
        }
    }

    fn reunite(&mut self, scene: &mut Scene<'_>) {
        let way = Vec::from_iter(scene.states.absent().map(Step::Return));
        self.walk(scene, &way);
        let felt_ms = self.space.felt_ms();
        self.at_ms += self.rng.random_range(felt_ms * 2 / 3..felt_ms);
        scene.states = scene.states.after(Step::Wait);
    }

    /// Adds the faults that overlap the one that begins now. `down` is a part that it stops.
    fn overlap(&mut self, scene: &Scene<'_>, began_ms: u64, lasts_ms: u64, down: Option<usize>) {
        let felt_ms = self.space.felt_ms();
        for strike in &scene.episode.overlapping {
            let victims = scene.victims(strike.effects);
            let is_up = |it: &usize| Some(*it) != down && scene.states.present().any(|p| p == *it);
            let is_mild = !strike.effects.is_instant() && !strike.effects.can_harm_data();
            let open = victims.iter().copied().filter(|it| is_mild || is_up(it));
            // A store that trusts its clocks needs them most on the leader.
            let is_for_leader = is_mild && self.rng.random_bool(0.4);
            let part = open
                .choose(self.rng)
                .filter(|_| !is_for_leader)
                .unwrap_or(0);
            let request = self.aimed(scene, strike, part);
            let from_ms = match is_mild && self.rng.random_bool(0.6) {
                true => began_ms - self.rng.random_range(0..FIRST_FAULT_MS / 2),
                false => self.at_ms + self.rng.random_range(0..lasts_ms),
            };
            let rest_ms = match strike.effects.is_instant() {
                true => self.rng.random_range(BRIEF_MS),
                false => self.rng.random_range(felt_ms / 2..felt_ms),
            };
            let has_election = scene.episode.situation == Situation::Succeeding
                && !self.space.target.is_leaderless()
                && strike.effects.is_instant()
                && !strike.effects.can_destroy_node()
                && strike.request.places().is_none();
            self.entries
                .push(match has_election && self.rng.random_bool(0.5) {
                    true => {
                        let trigger = Trigger {
                            hold_ms: self.rng.random_range(0..200),
                            ..Trigger::new(Event::Leader, rest_ms)
                        };
                        let entry = Entry::triggered(request.on(&SAME), trigger);
                        entry.at_ms(began_ms).within_ms(2 * felt_ms)
                    }
                    false => {
                        let lasts_ms = self.at_ms.saturating_sub(from_ms) + rest_ms;
                        Entry::new(request).at_ms(from_ms).for_ms(lasts_ms)
                    }
                });
        }
    }

    /// Aims a fault at a part, unless it has victims of its own. Half of the faults on links hit
    /// another pattern of links instead.
    fn aimed(&mut self, scene: &Scene<'_>, strike: &Strike, part: usize) -> Request {
        let request = strike.request.clone();
        if request.places().is_some()
            || request.effects().adds_a_member()
            || self.space.target.defines(request.family())
        {
            return request;
        }
        let shapes = [&BRIDGE, &ONE_WAY, &MAJORITY_RING].into_iter();
        let shapes = shapes.filter(|it| it.nodes_min <= scene.episode.group.size());
        let borders = self.topology.borders().into_iter().map(Places::Named);
        let patterns = shapes
            .map(|it| Places::Choice(it, scene.role.clone()))
            .chain(borders);
        let is_pattern = request.scope() == Scope::Links && self.rng.random_bool(0.5);
        let pattern = patterns.choose(self.rng).filter(|_| is_pattern);
        request.on(pattern.unwrap_or(scene.places(part)))
    }

    fn push(&mut self, request: Request, lasts_ms: u64) {
        let entry = Entry::new(request).at_ms(self.at_ms).for_ms(lasts_ms);
        self.entries.push(entry);
    }

    /// Repeats each kind of maintenance with this probability.
    pub fn maintain(&mut self, workload: &str, probability: f64) {
        for work in self.space.maintenance(workload, self.topology.size()) {
            let at_ms = self.rng.random_range(500..1_500);
            let every_ms = self.rng.random_range(600..2_500);
            let every_ms = every_ms * self.space.felt_ms().max(3_000) / 3_000;
            if self.rng.random_bool(probability) {
                self.entries
                    .push(Entry::new(work).at_ms(at_ms).every_ms(every_ms));
            }
        }
    }

    /// The entries that do not conflict with each other, fitted to a load of this length.
    pub fn finish(mut self, length_ms: u64, seed: u64) -> Script {
        let members = Members {
            nodes: &self.topology,
            leaderless: self.space.target.is_leaderless(),
        };
        sort_few(&mut self.entries, |it| it.at);
        let entries = self.entries;
        let mut script = Script::default();
        for entry in (Script { entries }).squeezed(self.at_ms, length_ms).entries {
            script.entries.push(entry);
            if script
                .faults(members, Duration::from_millis(length_ms), Seed(seed))
                .is_err()
            {
                script.entries.pop();
            }
        }
        script
    }
}

fn spreads(strike: &Strike) -> bool {
    strike.effects.follow_up == Some(FollowUp::Rollout) && strike.request.places().is_none()
}
