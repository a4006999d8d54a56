//! The schedules that take nodes through a phase and crash them in it.

use std::collections::BTreeMap;

use super::point::{Crash, CrashPoint};
use super::timing::{RECOVERY_MS_MIN, Timing};
use crate::faults::choice::{ALL, FIRST_FOLLOWERS, FIRST_LEADER, SAME};
use crate::faults::effects::{Effects, FollowUp, Process};
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::request_fault::RequestFault;
use crate::faults::trigger::{Event, LOAD, START_UP, Side, Trigger};
use crate::faults::{KILL, PAUSE, POWER, POWER_CLEAN, STRICT_POWER};
use crate::plan::burst::Burst;
use crate::plan::script::{Entry, Script};
use crate::series::campaign::Strategy;
use crate::series::campaign::cases::classes::{Hit, NODES_WITH_COPIES};
use crate::series::campaign::cases::lessons::Absence;
use crate::series::campaign::cases::space::{Draft, Space};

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
/// A run is at least this long, and longer if the store recovers slowly.
pub const RUN_MS: u64 = 20_000;
/// Enough for a verdict under a modest load.
pub const SHORT_RUN_MS: u64 = 4_000;
const ROUNDS_MAX: usize = 12;
/// No further round is added to a run whose bursts have this many calls.
const BURST_CALLS_MAX: u64 = 2_000;
/// A damaged node may refuse to run, which wastes the later rounds.
const DAMAGES_MAX: usize = 3;
/// The most crashes in a round that several points share.
const SHARED_ROUND_MAX: usize = 4;
/// A held operation goes on before its maintenance would time out.
const OVERLAP_MS_MAX: u64 = 8_000;
/// The time between faults on requests, for the sender to try again.
const RETRY_MS: u64 = 600;
/// A sender that has lost an answer tries again after its own timeout, which is often five seconds.
const LOST_ANSWER_MS_MIN: u64 = 6_000;
/// The burst before a round of maintenance.
const MAINTAINED_CALLS: u64 = 300;
const MAINTENANCE_GAP_MS: u64 = 400;

/// A run that repeats one phase, with crashes in each round.
#[derive(Debug, Clone)]
pub struct Rounds {
    /// Lacks the schedule.
    pub draft: Draft,
    pub crashes: Vec<Crash>,
    /// The nodes that take turns to crash.
    victims: Vec<Places>,
    cause: Cause,
    /// The fault that follows an error.
    restart: Option<Request>,
    /// How long a trigger is armed.
    window_ms: u64,
    recovery_ms: u64,
    /// The crashes in one round.
    per_round: usize,
    length_ms_max: u64,
    /// Set if the faults are on requests.
    requests: Option<Requests>,
    /// Its time counts from just before the start of a round.
    burst: Option<Burst>,
    /// The fault that cuts a node off.
    absence: Request,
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
        point.fault.effects().is_request_fault().then(|| Requests {
            senders: point.role.clone().map_or(Places::from(&ALL), Places::Named),
            timeout_ms: space.felt_ms(),
        })
    }
}

/// How a node is brought into a phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cause {
    StartUp,
    Load,
    /// It is stopped for a while.
    Outage(Request),
    /// It is cut off for this many milliseconds.
    Absence(u64),
    /// It loses its disk, or is upgraded.
    Renewal(Request),
    /// Its maintenance is held while something else happens to it.
    Overlap(Overlap),
    /// It is asked to. If the target file chooses the node, any node may crash.
    Maintenance(Request),
    /// It has done all maintenance, so that it has all its files.
    Rest(Rest),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Overlap {
    work: Request,
    /// Other maintenance. Without it, the node returns from an absence.
    other: Option<Request>,
    away_ms: u64,
    hold_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rest {
    maintenance: Vec<Request>,
    /// The fault after the last round, which makes the cluster need the victim.
    duty: Option<Entry>,
    rounds_max: usize,
}

impl Rest {
    fn new(space: &Space, point: &CrashPoint, draft: &Draft, has_peers: bool) -> (Rest, Places) {
        let [leader, followers] = [&FIRST_LEADER, &FIRST_FOLLOWERS];
        let on_leader = point.on_leader == Some(true);
        let [victim, other] = if on_leader { [leader, followers] } else { [followers, leader] };
        let victim = Places::Choice(victim, point.role.clone());
        let aimed = |it: Request| {
            if it.is_open() && point.role.is_none() { it.on(victim.clone()) } else { it }
        };
        let duty = Request::of(&PAUSE).on(Places::Choice(other, point.role.clone()));
        let works = space.maintenance(&draft.workload, draft.nodes);
        let rest = Rest {
            maintenance: works.into_iter().map(aimed).collect(),
            duty: has_peers.then(|| Entry::new(duty).for_ms(space.felt_ms())),
            // After its restart, the leader is one no more.
            rounds_max: if on_leader && has_peers { 1 } else { DAMAGES_MAX },
        };
        (rest, victim)
    }
}

pub(super) fn cause(space: &Space, during: &str) -> Option<Cause> {
    let is_named = |it: &Request| it.family() == during;
    let effects = Effects::named(during);
    Some(match during {
        // With several steps, a restart in the middle would run them out of order.
        START_UP if !space.target.has_several_processes_on_a_node() => Cause::StartUp,
        LOAD => Cause::Load,
        _ if effects.is_plain_kill() || effects.process == Process::Paused => {
            Cause::Outage(during.parse().ok()?)
        }
        _ if Absence::is_phase(during) => Cause::Absence(0),
        _ => match space.all_maintenance().find(is_named) {
            Some(work) => Cause::Maintenance(work),
            None => Cause::Renewal(space.renewals().into_iter().find(is_named)?.opened()),
        },
    })
}

pub fn can_crash(space: &Space, during: &str) -> bool {
    cause(space, during).is_some()
}

/// The cause for one point. The victim may lead, and nothing is written until another does.
fn cause_for(space: &Space, point: &CrashPoint, absence: Option<Absence>) -> Cause {
    let felt_ms = space.felt_ms();
    let away_ms = felt_ms + absence.map_or(AWAY_MS, |_| Absence::REST_MS);
    match (cause(space, &point.during), &point.beside) {
        (Some(Cause::Absence(_)), _) => Cause::Absence(away_ms),
        (Some(Cause::Maintenance(work)), Some(beside)) => {
            let other = space.all_maintenance().find(|it| it.family() == beside);
            Cause::Overlap(Overlap {
                work,
                away_ms: if other.is_some() { 0 } else { away_ms },
                // A node that returns may force an election first.
                hold_ms: if other.is_some() { felt_ms } else { 3 * felt_ms }.min(OVERLAP_MS_MAX),
                other,
            })
        }
        (cause, _) => cause.unwrap_or(Cause::Load),
    }
}

/// The harshest crash that the store promises to survive, or the one that the error needs.
fn after_error(space: &Space, point: &CrashPoint, nodes: usize) -> Option<Request> {
    let clean_cut = Request::of(&POWER).in_mode(&POWER_CLEAN);
    let mildest = match space.classes[point.class].effects.follow_up {
        Some(FollowUp::Restart) => Request::of(&KILL),
        Some(FollowUp::PowerCut) => clean_cut.clone(),
        _ => return None,
    };
    let topology = &space.target.topology(nodes);
    let victims = space.target.nodes_of(point.role.as_deref(), nodes);
    let is_promised = |cut: &Request| {
        let hit = Hit {
            what: cut,
            nodes: &victims[..victims.len().min(1)],
            topology,
        };
        let class = space.classes.of_hit(&hit, &BTreeMap::new());
        class
            .is_some_and(|it| space.classes[it].is_promised && space.classes[it].obstacle.is_none())
    };
    let mut cuts = [Request::of(&STRICT_POWER), clean_cut].into_iter();
    cuts.find(is_promised).or(Some(mildest))
}

fn name(point: &CrashPoint, cause: &Cause) -> String {
    let what = match &point.fault {
        fault if fault.effects().is_disk_fault() => "errors",
        fault if fault.effects().is_request_fault() => "failed requests",
        _ if point.power => "power cuts",
        _ => "crashes",
    };
    match cause {
        Cause::Rest(_) => "damaged files".to_owned(),
        Cause::Overlap(_) => point.phase(),
        Cause::Outage(_) | Cause::Absence(_) => format!("{what} after {}", point.during),
        _ => format!("{what} during {}", point.during),
    }
}

impl Rounds {
    /// A run without crashes, for points like this one.
    pub fn new(
        space: &Space,
        timing: &Timing,
        absence: Option<Absence>,
        point: &CrashPoint,
        mut draft: Draft,
    ) -> Rounds {
        let victims = space.target.nodes_of(point.role.as_deref(), draft.nodes);
        let mut victims = Vec::from_iter(victims.into_iter().map(|it| space.place(it)));
        let mut cause = cause_for(space, point, absence);
        // The absence was measured on the last node. The first may be a primary for good.
        if point.needs_absence() && point.is_new() {
            victims.drain(..victims.len() - 1);
        }
        if point.on_leader.is_some() {
            let has_peers = victims.len() >= NODES_WITH_COPIES;
            let (rest, victim) = Rest::new(space, point, &draft, has_peers);
            cause = Cause::Rest(rest);
            victims = vec![victim];
        }
        let recovery_ms = timing.recovery_ms();
        let took_ms = timing.faults_ms.get(point.during.as_str());
        let took_ms = took_ms.map_or(recovery_ms, |it| (*it).min(4 * recovery_ms));
        let per_round = if point.shares_rounds() { SHARED_ROUND_MAX } else { 1 };
        let recoveries_ms = recovery_ms * per_round.div_ceil(2) as u64;
        let restart = after_error(space, point, draft.nodes);
        let is_plain = draft.settings.is_empty()
            && point.is_new()
            && point.strategy() == Strategy::CrashPoints;
        draft.fault = name(point, &cause);
        draft.during = Some(point.phase());
        Rounds {
            draft,
            restart,
            requests: Requests::of(space, point),
            burst: match &cause {
                _ if point.needs_absence() => absence.map(|it| it.burst(space.felt_ms())),
                // Without stress settings, maintenance has work only after many writes.
                Cause::Maintenance(_) if is_plain => Some(Burst {
                    at_ms: 0,
                    calls: MAINTAINED_CALLS,
                }),
                _ => None,
            },
            absence: Absence::fault(space),
            crashes: Vec::new(),
            victims,
            window_ms: match &cause {
                Cause::StartUp | Cause::Load | Cause::Rest(_) => RECOVERY_MS_MIN,
                Cause::Outage(_) => AWAY_MS + recoveries_ms,
                Cause::Absence(away_ms) => away_ms + space.felt_ms() + recoveries_ms,
                Cause::Renewal(_) => took_ms + recoveries_ms,
                Cause::Maintenance(_) => took_ms,
                Cause::Overlap(it) => it.away_ms + it.hold_ms + 2 * AWAY_MS,
            },
            cause,
            recovery_ms,
            per_round,
            length_ms_max: space.length_ms(u64::MAX),
        }
    }

    /// In a cluster, the next round hits another node while this one recovers.
    fn round_ms(&self) -> u64 {
        if self.requests.is_some() && self.cause == Cause::Load {
            return RETRY_MS;
        }
        let restart_ms = if self.restart.is_some() { AWAY_MS } else { 0 };
        self.window_ms + restart_ms + self.recovery_ms / if self.victims.len() == 1 { 1 } else { 2 }
    }

    /// The start of a round.
    fn start_ms(&self, round: usize) -> u64 {
        let before_ms = match &self.cause {
            Cause::Rest(rest) => {
                2 * FIRST_ROUND_MS + MAINTENANCE_GAP_MS * rest.maintenance.len() as u64
            }
            _ => 0,
        };
        let earlier = self.crashes.iter().take(round * self.per_round);
        let held_ms: u64 = earlier.filter_map(|it| self.held_ms(it)).sum();
        FIRST_ROUND_MS + before_ms + held_ms + round as u64 * self.round_ms()
    }

    /// How long the fault keeps its request, if it does.
    fn held_ms(&self, crash: &Crash) -> Option<u64> {
        match crash.fault.only_action()?.on_request()? {
            RequestFault::Drop if crash.event.request()?.side == Side::After => {
                Some(LOST_ANSWER_MS_MIN.max(crash.stretch * self.requests.as_ref()?.timeout_ms))
            }
            RequestFault::Drop | RequestFault::Late => {
                Some(crash.stretch * self.requests.as_ref()?.timeout_ms)
            }
            RequestFault::Orphan => Some(crash.stretch * 2 * RETRY_MS),
            _ => None,
        }
    }

    /// The fault after the last round, which makes the cluster need a damaged node.
    fn duty(&self) -> Option<&Entry> {
        if let Cause::Rest(rest) = &self.cause { rest.duty.as_ref() } else { None }
    }

    /// The most crashes in one run.
    pub fn room(&self) -> usize {
        let wanted = RUN_MS.max(6 * self.recovery_ms) / self.round_ms();
        let allowed_ms = self
            .length_ms_max
            .saturating_sub(FIRST_ROUND_MS + LAST_CALM_MS);
        let rounds = (wanted.min(allowed_ms / self.round_ms()) as usize).clamp(1, ROUNDS_MAX);
        let bursts = self
            .burst
            .map_or(u64::MAX, |it| BURST_CALLS_MAX.div_ceil(it.calls));
        let rounds = bursts.min(rounds as u64) as usize;
        match &self.cause {
            // Each node starts once, and is upgraded once.
            Cause::StartUp => self.victims.len(),
            Cause::Renewal(it) if it.effects().is_upgrade() => rounds.min(self.victims.len()),
            Cause::Rest(rest) => rest.rounds_max,
            _ => rounds * self.per_round,
        }
    }

    pub fn length_ms(&self) -> u64 {
        let rounds = self.crashes.len().div_ceil(self.per_round);
        let rounds = if self.cause == Cause::StartUp { 0 } else { rounds };
        let least_ms = match self.cause {
            Cause::Load if self.crashes.iter().all(|it| !it.is_rare) => SHORT_RUN_MS,
            Cause::Load | Cause::Renewal(_) => RUN_MS / 2,
            _ => 0,
        };
        (least_ms.min(self.length_ms_max)).max(self.start_ms(rounds) + self.duty_ms())
    }

    fn duty_ms(&self) -> u64 {
        LAST_CALM_MS.max(self.duty().map_or(0, |it| it.lasts.as_millis() as u64))
    }

    /// The draft with its schedule.
    pub fn written(&self) -> Draft {
        let first = self.crashes.first().map_or(0, |it| usize::from(it.node));
        let mut entries = Vec::new();
        let mut bursts = Vec::new();
        if let Cause::Rest(rest) = &self.cause {
            let times = (FIRST_ROUND_MS..).step_by(MAINTENANCE_GAP_MS as usize);
            let works = rest.maintenance.iter().cloned().zip(times);
            entries.extend(works.map(|(work, at)| Entry::new(work).at_ms(at)));
        }
        for (round, crashes) in self.crashes.chunks(self.per_round).enumerate() {
            let node = &self.victims[(first + round) % self.victims.len()];
            let at = self.start_ms(round);
            for (nth, crash) in (1..).zip(crashes) {
                let armed = self.armed(crash, node, at);
                entries.extend(self.restart.clone().map(|restart| Entry {
                    request: restart.on(armed.request.places().unwrap_or(node).clone()),
                    when: Some(Trigger {
                        nth,
                        hold_ms: crash.after_error_ms,
                        ..Trigger::new(Event::Error, DOWN_MS)
                    }),
                    ..armed.clone()
                }));
                entries.push(armed);
            }
            entries.extend(self.causes(node, at));
            bursts.extend(self.burst.map(|it| Burst {
                at_ms: at + it.at_ms - 1,
                ..it
            }));
        }
        let duty = self.duty().cloned();
        entries.extend(duty.map(|it| it.at_ms(self.length_ms() - self.duty_ms())));
        Draft {
            schedule: Script { entries },
            bursts,
            length_ms: self.length_ms(),
            ..self.draft.clone()
        }
    }

    /// What brings the node into the phase. A trigger must be armed before its maintenance begins.
    fn causes(&self, node: &Places, at: u64) -> Vec<Entry> {
        let on_node = |request: &Request| Entry::new(request.clone().on(node.clone())).at_ms(at);
        let absence = |ms| on_node(&self.absence).for_ms(ms);
        match &self.cause {
            Cause::StartUp | Cause::Load | Cause::Rest(_) => Vec::new(),
            Cause::Outage(fault) | Cause::Renewal(fault) => vec![on_node(fault).for_ms(AWAY_MS)],
            Cause::Absence(ms) => vec![absence(*ms)],
            Cause::Maintenance(work) if work.is_open() => vec![on_node(work).at_ms(at + 5)],
            Cause::Maintenance(work) => vec![Entry::new(work.clone()).at_ms(at + 5)],
            Cause::Overlap(it) => {
                let held_at = at + it.away_ms + 5;
                let other = it
                    .other
                    .as_ref()
                    .map(|it| on_node(it).at_ms(held_at + STOPPING_MS));
                let restart = on_node(&Request::of(&KILL)).for_ms(DOWN_MS);
                vec![
                    other.unwrap_or(absence(it.away_ms + AWAY_MS)),
                    on_node(&it.work).at_ms(held_at),
                    restart.at_ms(held_at + it.hold_ms + AWAY_MS),
                ]
            }
        }
    }

    fn armed(&self, crash: &Crash, node: &Places, at: u64) -> Entry {
        let trigger = Trigger {
            nth: crash.nth,
            hold_ms: if let Cause::Overlap(it) = &self.cause { it.hold_ms } else { crash.hold_ms },
            at_start_up: self.cause == Cause::StartUp,
            optional: false,
            ..Trigger::new(crash.event.clone(), self.held_ms(crash).unwrap_or(DOWN_MS))
        };
        let from = |senders: &Places| match &crash.to {
            Some(to) => Places::Named(format!("{senders}>{to}")),
            None => senders.clone(),
        };
        let any = self.requests.as_ref().map(|it| from(&it.senders));
        let places = match &self.cause {
            Cause::Load => any.unwrap_or_else(|| from(node)),
            Cause::Maintenance(work) if !work.is_open() => any.unwrap_or(Places::from(&SAME)),
            _ => from(node),
        };
        let entry = Entry::triggered(crash.fault.clone().on(places), trigger);
        let from_ms = |ms| {
            entry
                .clone()
                .at_ms(at + ms)
                .within_ms(self.window_ms.max(1 + ms) - ms)
        };
        match &self.cause {
            Cause::StartUp => entry,
            Cause::Rest(_) => Entry::new(entry.request).at_ms(at).for_ms(DOWN_MS),
            // The load goes on, so a rare operation may come in a later round.
            Cause::Load => entry.at_ms(at),
            // The others may take their time to let the node back in.
            Cause::Renewal(_) => entry.at_ms(at + STOPPING_MS),
            Cause::Outage(_) => from_ms(STOPPING_MS),
            Cause::Absence(away_ms) => from_ms(away_ms - Absence::REST_MS / 2),
            Cause::Overlap(it) => from_ms(it.away_ms),
            Cause::Maintenance(_) => from_ms(0),
        }
    }
}

#[cfg(test)]
mod tests;
