//! The schedules that take nodes through an activity and crash them in it.

use std::collections::BTreeMap;

use super::CrashPoint;
use crate::faults::choice::{ALL, FIRST_FOLLOWERS, FIRST_LEADER, SAME};
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::request_fault::RequestFault;
use crate::faults::trigger::{Event, LOAD, START_UP, Trigger};
use crate::faults::{DISK, KILL, PAUSE, POWER, POWER_CLEAN, REQUEST};
use crate::plan::script::{Entry, Script};
use crate::series::campaign::Strategy;
use crate::series::campaign::classes::NODES_WITH_COPIES;
use crate::series::campaign::classes::known::Sequel;
use crate::series::campaign::space::{Draft, Load, Space};
use crate::text::names::Name;
use crate::verdict::results::Results;

/// The first round comes after the store has some data.
pub const FIRST_ROUND_MS: u64 = 1_000;
/// The load goes on for this long after the last round.
const LAST_CALM_MS: u64 = 500;
/// How long a node is away before it recovers or catches up.
pub const AWAY_MS: u64 = 800;
/// How long a crashed node stays down.
const DOWN_MS: u64 = 100;
/// The time that a fault needs to stop a node. Until then, a trigger would see the steady load.
const STOPPING_MS: u64 = 200;
pub const RECOVERY_MS_MIN: u64 = 1_000;
/// A run is at least this long, and longer if the store recovers slowly.
pub const RUN_MS: u64 = 20_000;
/// Enough for a verdict under a modest load.
pub const SHORT_RUN_MS: u64 = 4_000;
const ROUNDS_MAX: usize = 12;
/// A damaged node may refuse to run, which wastes the later rounds.
const DAMAGES_MAX: usize = 3;
/// How long writes go on between an error and the restart.
const MORE_WRITES_MS: u64 = 800;
/// The time between faults on requests, for the sender to try again.
const RETRY_MS: u64 = 600;
const MAINTENANCE_GAP_MS: u64 = 400;

/// How long things have taken in earlier runs.
#[derive(Default)]
pub struct Timing {
    /// The shortest start of a cluster.
    start_ms: Option<u64>,
    /// The longest fault of each family.
    faults_ms: BTreeMap<Name, u64>,
}

impl Timing {
    pub fn learn(&mut self, results: &Results) {
        self.start_ms = self
            .start_ms
            .into_iter()
            .chain(results.times_ms.ready)
            .min();
        let observed = results.faults.iter().filter(|it| it.observed());
        // A fault that has met a crash may have waited for a deadline.
        for fault in observed.filter(|_| results.verdict.liveness.ok()) {
            let took_ns = fault.end_ns.unwrap_or_default() - fault.begin_ns.unwrap_or_default();
            let longest = self.faults_ms.entry(fault.family).or_default();
            *longest = (*longest).max(took_ns.unsigned_abs() / 1_000_000);
        }
    }

    fn recovery_ms(&self) -> u64 {
        RECOVERY_MS_MIN.max(self.start_ms.unwrap_or_default()) + 500
    }
}

/// One crash at a point.
#[derive(Debug, Clone)]
pub struct Crash {
    pub fault: Request,
    pub event: Event,
    /// The role that receives the request.
    pub to: Option<String>,
    pub is_rare: bool,
    /// How many times longer than usual a request is held.
    pub stretch: u64,
    pub nth: u32,
    pub hold_ms: u64,
    /// Picks the node.
    pub node: u8,
}

/// A run that repeats one activity, with one crash in each round.
#[derive(Debug, Clone)]
pub struct Rounds {
    /// Lacks the schedule.
    pub draft: Draft,
    pub crashes: Vec<Crash>,
    /// The nodes that take turns to crash.
    victims: Vec<Places>,
    cause: Cause,
    /// The fault that ends each round, if the crash itself does not restart the node.
    restart: Option<Request>,
    /// How long a trigger is armed.
    window_ms: u64,
    recovery_ms: u64,
    length_ms_max: u64,
    /// Set if the faults are on requests.
    requests: Option<Requests>,
}

#[derive(Debug, Clone)]
struct Requests {
    /// The sending role, or else all nodes.
    senders: Places,
    /// A sender should have given up after this time.
    timeout_ms: u64,
}

impl Requests {
    fn of(space: &Space, point: &CrashPoint) -> Option<Requests> {
        point.fault.is_of(&REQUEST).then(|| Requests {
            senders: point.role.clone().map_or(Places::from(&ALL), Places::Named),
            timeout_ms: space.felt_ms(),
        })
    }
}

/// How a node is brought into an activity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cause {
    StartUp,
    Load,
    /// It is stopped for a while.
    Outage(Request),
    /// It loses its disk.
    Loss(Request),
    /// It is asked to. If the target file chooses the node, any node may crash.
    Maintenance(Request),
    /// It has done all maintenance, so that it has all its files.
    Rest(Rest),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rest {
    maintenance: Vec<Request>,
    /// The fault after the last round, which makes the cluster need the victim.
    duty: Option<Entry>,
    rounds_max: usize,
}

impl Rest {
    fn new(space: &Space, point: &CrashPoint, workload: &str, has_peers: bool) -> (Rest, Places) {
        let [leader, followers] = [&FIRST_LEADER, &FIRST_FOLLOWERS];
        let on_leader = point.on_leader == Some(true);
        let [victim, other] = if on_leader { [leader, followers] } else { [followers, leader] };
        let victim = Places::Choice(victim, point.role.clone());
        let aimed = |it: Request| {
            if it.is_open() && point.role.is_none() { it.on(victim.clone()) } else { it }
        };
        let duty = Request::of(&PAUSE).on(Places::Choice(other, point.role.clone()));
        let rest = Rest {
            maintenance: space.maintenance(workload).into_iter().map(aimed).collect(),
            duty: has_peers.then(|| Entry::new(duty).for_ms(space.felt_ms())),
            // After its restart, the leader is one no more.
            rounds_max: if on_leader && has_peers { 1 } else { DAMAGES_MAX },
        };
        (rest, victim)
    }
}

pub(super) fn cause(space: &Space, during: &str) -> Option<Cause> {
    let is_named = |it: &Request| it.family() == during;
    Some(match during {
        // With several steps, a restart in the middle would run them out of order.
        START_UP if !space.target.has_several_processes_on_a_node() => Cause::StartUp,
        LOAD => Cause::Load,
        "kill" => Cause::Outage(Request::of(&KILL)),
        "pause" => Cause::Outage(Request::of(&PAUSE)),
        "replace" | "lose-disk" => {
            Cause::Loss(space.disk_losses().into_iter().find(is_named)?.opened())
        }
        _ => Cause::Maintenance(space.all_maintenance().find(is_named)?),
    })
}

pub fn can_crash(space: &Space, during: &str) -> bool {
    cause(space, during).is_some()
}

pub fn draft(workload: &str, nodes: usize, fault: String) -> Draft {
    Draft {
        strategy: Strategy::CrashPoints,
        settings: Vec::new(),
        workload: workload.to_owned(),
        nodes,
        load: Load::Modest,
        network: None,
        schedule: Script::default(),
        fault,
        during: None,
        length_ms: 0,
        is_exclusive: false,
    }
}

impl Rounds {
    /// A run without crashes, for points like this one.
    pub fn new(
        space: &Space,
        timing: &Timing,
        point: &CrashPoint,
        workload: &str,
        nodes: usize,
    ) -> Rounds {
        let during = &point.during;
        let victims = space.target.nodes_of(point.role.as_deref(), nodes);
        let mut victims = Vec::from_iter(victims.into_iter().map(|it| space.place(it)));
        let mut cause = cause(space, during).unwrap_or(Cause::Load);
        if point.on_leader.is_some() {
            let has_peers = victims.len() >= NODES_WITH_COPIES;
            let (rest, victim) = Rest::new(space, point, workload, has_peers);
            cause = Cause::Rest(rest);
            victims = vec![victim];
        }
        let recovery_ms = timing.recovery_ms();
        let took_ms = timing
            .faults_ms
            .get(during.as_str())
            .copied()
            .unwrap_or(recovery_ms);
        let what = match &point.fault {
            fault if fault.is_of(&DISK) => "errors",
            fault if fault.is_of(&REQUEST) => "failed requests",
            _ if point.power => "power cuts",
            _ => "crashes",
        };
        let name = match cause {
            Cause::Rest(_) => "damaged files".to_owned(),
            Cause::Outage(_) => format!("{what} after {during}"),
            _ => format!("{what} during {during}"),
        };
        Rounds {
            draft: Draft {
                strategy: point.strategy(),
                during: Some(during.to_owned()),
                ..draft(workload, nodes, name)
            },
            restart: match space.classes[point.class].nature.sequel {
                Sequel::Restart => Some(Request::of(&KILL)),
                Sequel::PowerCut => Some(Request::of(&POWER).in_mode(&POWER_CLEAN)),
                _ => None,
            },
            requests: Requests::of(space, point),
            crashes: Vec::new(),
            victims,
            window_ms: match cause {
                Cause::StartUp | Cause::Load | Cause::Rest(_) => RECOVERY_MS_MIN,
                Cause::Outage(_) => AWAY_MS + recovery_ms,
                Cause::Loss(_) => took_ms.min(4 * recovery_ms) + recovery_ms,
                Cause::Maintenance(_) => took_ms.min(4 * recovery_ms),
            },
            cause,
            recovery_ms,
            length_ms_max: space.length_ms(u64::MAX),
        }
    }

    pub fn is_start_up(&self) -> bool {
        self.cause == Cause::StartUp
    }

    pub fn is_catch_up(&self) -> bool {
        self.victims.len() > 1 && matches!(self.cause, Cause::Outage(_) | Cause::Loss(_))
    }

    /// In a cluster, the next round hits another node while this one recovers.
    fn round_ms(&self) -> u64 {
        if self.requests.is_some() && self.cause == Cause::Load {
            return RETRY_MS;
        }
        let writes_ms = if self.restart.is_some() { MORE_WRITES_MS } else { 0 };
        self.window_ms + writes_ms + self.recovery_ms / if self.victims.len() == 1 { 1 } else { 2 }
    }

    /// The start of a round.
    fn start_ms(&self, round: usize) -> u64 {
        let before_ms = match &self.cause {
            Cause::Rest(rest) => {
                2 * FIRST_ROUND_MS + MAINTENANCE_GAP_MS * rest.maintenance.len() as u64
            }
            _ => 0,
        };
        let held_ms: u64 = self
            .crashes
            .iter()
            .take(round)
            .filter_map(|it| self.held_ms(it))
            .sum();
        FIRST_ROUND_MS + before_ms + held_ms + round as u64 * self.round_ms()
    }

    /// How long the fault keeps its request, if it does.
    fn held_ms(&self, crash: &Crash) -> Option<u64> {
        match crash.fault.only_action()?.on_request()? {
            RequestFault::Drop | RequestFault::Late => {
                Some(crash.stretch * self.requests.as_ref()?.timeout_ms)
            }
            RequestFault::Orphan => Some(crash.stretch * 2 * RETRY_MS),
            _ => None,
        }
    }

    /// What comes after the last round. A second recovery shows whether the first has left the
    /// files in order.
    fn finale(&self) -> Option<Entry> {
        let kill = || {
            Some(Entry::new(
                Request::of(&KILL).on(self.victims.first()?.clone()),
            ))
        };
        match &self.cause {
            Cause::StartUp => None,
            Cause::Rest(rest) if rest.duty.is_some() => rest.duty.clone(),
            _ if self.restart.is_some() || self.requests.is_some() => None,
            _ => kill().map(|it| it.for_ms(DOWN_MS)),
        }
    }

    /// The most crashes in one run.
    pub fn room(&self) -> usize {
        match &self.cause {
            // Each node starts once.
            Cause::StartUp => self.victims.len(),
            Cause::Rest(rest) => rest.rounds_max,
            _ => {
                let wanted = RUN_MS.max(6 * self.recovery_ms) / self.round_ms();
                let allowed = self
                    .length_ms_max
                    .saturating_sub(FIRST_ROUND_MS + LAST_CALM_MS)
                    / self.round_ms();
                (wanted.max(2).min(allowed) as usize).clamp(1, ROUNDS_MAX)
            }
        }
    }

    pub fn length_ms(&self) -> u64 {
        let rounds = if self.is_start_up() { 0 } else { self.crashes.len() };
        let least_ms = match self.cause {
            Cause::Load if self.requests.is_some() && self.crashes.iter().all(|it| !it.is_rare) => {
                SHORT_RUN_MS
            }
            Cause::Load => RUN_MS / 2,
            Cause::Loss(_) => RUN_MS,
            _ => 0,
        };
        least_ms
            .min(self.length_ms_max)
            .max(self.start_ms(rounds) + self.finale_ms())
    }

    fn finale_ms(&self) -> u64 {
        let lasts = self.finale().map(|it| it.lasts).unwrap_or_default();
        LAST_CALM_MS.max(lasts.as_millis() as u64)
    }

    /// The expected time of the run.
    pub fn cost_ms(&self) -> u64 {
        self.length_ms() + 2 * self.recovery_ms
    }

    /// A run for each crash by itself.
    pub fn apart(&self) -> impl Iterator<Item = Rounds> {
        self.crashes.iter().map(|crash| Rounds {
            crashes: vec![crash.clone()],
            ..self.clone()
        })
    }

    /// The draft with its schedule.
    pub fn written(&self) -> Draft {
        let first = self
            .crashes
            .first()
            .map_or(0, |crash| usize::from(crash.node));
        let rounds = self.crashes.iter().enumerate();
        let mut entries = Vec::new();
        if let Cause::Rest(rest) = &self.cause {
            let times = (FIRST_ROUND_MS..).step_by(MAINTENANCE_GAP_MS as usize);
            let works = rest.maintenance.iter().cloned().zip(times);
            entries.extend(works.map(|(work, at)| Entry::new(work).at_ms(at)));
        }
        for (round, crash) in rounds {
            let node = &self.victims[(first + round) % self.victims.len()];
            let at = self.start_ms(round);
            entries.extend(self.round(crash, node, at));
            entries.extend(self.restart.clone().map(|restart| {
                let restart = Entry::new(restart.on(node.clone())).for_ms(DOWN_MS);
                restart.at_ms(at + self.window_ms + MORE_WRITES_MS)
            }));
        }
        entries.extend(
            self.finale()
                .map(|it| it.at_ms(self.length_ms() - self.finale_ms())),
        );
        Draft {
            schedule: Script { entries },
            length_ms: self.length_ms(),
            ..self.draft.clone()
        }
    }

    fn round(&self, crash: &Crash, node: &Places, at: u64) -> Vec<Entry> {
        let trigger = Trigger {
            nth: crash.nth,
            hold_ms: crash.hold_ms,
            at_start_up: self.is_start_up(),
            ..Trigger::new(crash.event.clone(), self.held_ms(crash).unwrap_or(DOWN_MS))
        };
        let crash_on =
            |places: Places| Entry::triggered(crash.fault.clone().on(places), trigger.clone());
        let from = |senders: &Places| match &crash.to {
            Some(to) => Places::Named(format!("{senders}>{to}")),
            None => senders.clone(),
        };
        let any = self.requests.as_ref().map(|it| from(&it.senders));
        let crash = crash_on(
            any.clone()
                .filter(|_| self.cause == Cause::Load)
                .unwrap_or_else(|| from(node)),
        );
        let on_node = |request: &Request| Entry::new(request.clone().on(node.clone()));
        match &self.cause {
            Cause::StartUp => vec![crash],
            Cause::Rest(_) => vec![Entry::new(crash.request).at_ms(at).for_ms(DOWN_MS)],
            // An error shows only if the restart follows it.
            Cause::Load if self.restart.is_some() => {
                vec![crash.at_ms(at).within_ms(self.window_ms)]
            }
            // The load goes on, so a rare operation may come in a later round.
            Cause::Load => vec![crash.at_ms(at)],
            // The others may take their time to let the node back in.
            Cause::Loss(loss) => vec![
                on_node(loss).at_ms(at).for_ms(AWAY_MS),
                crash.at_ms(at + STOPPING_MS),
            ],
            Cause::Outage(outage) => vec![
                on_node(outage).at_ms(at).for_ms(AWAY_MS),
                crash.at_ms(at + STOPPING_MS).within_ms(self.window_ms),
            ],
            // The trigger must be armed before the work begins.
            Cause::Maintenance(work) if work.is_open() => vec![
                crash.at_ms(at).within_ms(self.window_ms),
                on_node(work).at_ms(at + 5),
            ],
            Cause::Maintenance(work) => vec![
                crash_on(any.unwrap_or(Places::from(&SAME)))
                    .at_ms(at)
                    .within_ms(self.window_ms),
                Entry::new(work.clone()).at_ms(at + 5),
            ],
        }
    }
}

#[cfg(test)]
mod tests;
