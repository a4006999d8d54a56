//! Finds the phases of a store: the recording runs, and what they have reached.
//!
//! A tour goes through every phase that a fault or a command brings about at once. To find the
//! catch-up by snapshot, a node is then cut off for ever more writes, until it does
//! something with its files that no peer and no plain restart has done.

use std::collections::BTreeSet;

use serde::Serialize;

use super::rounds::{AWAY_MS, FIRST_ROUND_MS, RUN_MS, SHORT_RUN_MS};
use super::sizes;
use super::timing::RECOVERY_MS_MIN;
use crate::faults::effects::Effects;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::request_fault::RequestFault;
use crate::faults::trigger::{Event, FileCount, LOAD, Operation, Trigger};
use crate::faults::{KILL, PARTITION, PAUSE, UPGRADE};
use crate::plan::script::{Entry, Script};
use crate::series::campaign::Strategy;
use crate::series::campaign::cases::classes::NODES_WITH_COPIES;
use crate::series::campaign::cases::lessons::Absence;
use crate::series::campaign::cases::space::{Draft, Space};
use crate::series::record::Record;
use crate::topology::node::NodeId;
use crate::verdict::results::Results;

/// The name of a recording with an absence.
pub const ABSENCE: &str = "recording of an absence";
pub const BUSY_ABSENCE: &str = "an absence during maintenance";

/// The name of a case or of its faults in reports. Journals identify runs by the names above.
pub fn shown_name(stored: &str) -> String {
    stored
        .replace(ABSENCE, "catch-up of a node")
        .replace(BUSY_ABSENCE, "catch-up after maintenance")
}

const FIRST_ABSENCE: Absence = Absence {
    calls: Absence::CALLS_MIN,
};
/// A run costs as much as a thousand calls or more, so smaller steps would save nothing.
const GROWTH: u64 = 4;
/// The search for a snapshot ends here. It is also the absence if there is no search.
const LONGEST_ABSENCE: Absence = Absence { calls: 12_800 };
/// The time between the starts of two kinds of maintenance.
const MAINTENANCE_GAP_MS: u64 = 300;

/// One phase, for the report.
#[derive(Debug, Clone, Serialize)]
pub struct Phase {
    pub name: String,
    #[serde(rename = "reached")]
    pub is_reached: bool,
    /// How far a node was behind, or why the phase was not reached.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

#[derive(Debug, Default)]
enum Search {
    /// No tour of a cluster has ended.
    #[default]
    Waiting,
    Trying(Absence),
    Found(Absence),
    /// With the last absence that was tried.
    Ended(Absence),
}

#[derive(Default)]
pub struct Phases {
    /// All that the tours have seen.
    seen: Vec<FileCount>,
    search: Search,
    /// The most writes that a node has missed.
    behind: u64,
}

/// A trigger makes a run count file operations.
fn at_any_write(request: Request, for_ms: u64) -> Entry {
    Entry::triggered(request, Trigger::new(Event::any_write(), for_ms))
}

fn recording(strategy: Strategy, name: &str, workload: &str, nodes: usize) -> Draft {
    Draft {
        fault: name.to_owned(),
        ..Draft::new(strategy, workload, nodes)
    }
}

/// The last node that serves, if the others are a majority without it.
fn absentee(space: &Space) -> Option<NodeId> {
    let group = space
        .target
        .topology(sizes(space)[0])
        .exposed()
        .groups()
        .into_iter()
        .next()?;
    let can_leave = group.size() >= NODES_WITH_COPIES && space.allows(PARTITION.name);
    group.nodes().next_back().filter(|_| can_leave)
}

/// A run in which a node is cut off at this time, and has time to catch up.
fn with_absence(space: &Space, name: &str, absence: Absence, at_ms: u64) -> Option<Draft> {
    let workload = space.matrix.workloads.first()?;
    let felt_ms = space.felt_ms();
    let away_ms = felt_ms + Absence::REST_MS;
    let away = Entry::new(Absence::fault(space).on(space.place(absentee(space)?)));
    let entries = vec![away.at_ms(at_ms).for_ms(away_ms)];
    Some(Draft {
        settings: space.full_stress(workload),
        schedule: Script { entries },
        bursts: vec![absence.burst(at_ms + felt_ms)],
        length_ms: at_ms + away_ms + 2 * felt_ms,
        ..recording(Strategy::CrashPoints, name, workload, sizes(space)[0])
    })
}

impl Phases {
    /// The absence that leads to a snapshot, if one was found.
    pub fn found(&self) -> Option<Absence> {
        if let Search::Found(absence) = self.search { Some(absence) } else { None }
    }

    /// The longest absence that is worth its time; `None` while it is being measured.
    pub fn absence<'a>(
        &self,
        is_measured: bool,
        runs: impl Iterator<Item = &'a Record>,
    ) -> Option<Absence> {
        match self.search {
            Search::Found(absence) => Some(absence),
            Search::Ended(absence) => Some(absence.at_pace_of(runs)),
            Search::Waiting | Search::Trying(_) if is_measured => None,
            Search::Waiting | Search::Trying(_) => Some(LONGEST_ABSENCE.at_pace_of(runs)),
        }
    }

    /// The next run in search of a snapshot. A restart at its end shows what the node has kept.
    pub fn next_absence(&self, space: &Space) -> Option<Draft> {
        let Search::Trying(absence) = self.search else {
            return None;
        };
        let mut draft = with_absence(space, ABSENCE, absence, FIRST_ROUND_MS)?;
        let kill = Request::of(&KILL).on(space.place(absentee(space)?));
        let restart = at_any_write(kill, 100).at_ms(draft.length_ms);
        draft.schedule.entries.push(restart);
        draft.length_ms += AWAY_MS;
        Some(draft)
    }

    /// Maintenance may go on in the background until the snapshot arrives. It gets as many writes
    /// to work through as the node then misses. No restart follows, which would end a deadlock.
    pub fn busy_absence(&self, space: &Space) -> Option<Draft> {
        let absence = self.found()?;
        let node = space.place(absentee(space)?);
        let mut works = space.maintenance(space.matrix.workloads.first()?, sizes(space)[0]);
        works.retain(Request::is_open);
        let mut at_ms = FIRST_ROUND_MS + Absence::REST_MS;
        let entries = Vec::from_iter(works.into_iter().map(|work| {
            at_ms += MAINTENANCE_GAP_MS;
            Entry::new(work.on(node.clone())).at_ms(at_ms)
        }));
        let mut draft = with_absence(space, BUSY_ABSENCE, absence, at_ms + MAINTENANCE_GAP_MS)?;
        draft.bursts.insert(0, absence.burst(FIRST_ROUND_MS));
        let has_work = !entries.is_empty();
        draft.schedule.entries.splice(..0, entries);
        has_work.then_some(draft)
    }

    pub fn learn_tour(&mut self, space: &Space, results: &Results) {
        self.seen.extend_from_slice(&results.file_operations);
        if matches!(self.search, Search::Waiting) && results.setting.nodes == sizes(space)[0] {
            self.search = match absentee(space).is_some() && !self.seen.is_empty() {
                true => Search::Trying(FIRST_ABSENCE),
                false => Search::Ended(LONGEST_ABSENCE),
            };
        }
    }

    /// Returns whether the run has reached the phase.
    pub fn learn_absence(&mut self, run: &Record, results: &Results) -> bool {
        let Search::Trying(absence) = self.search else {
            return false;
        };
        let setting = &results.setting;
        let paced = u64::from(setting.rate_per_s) * setting.time_limit_ms / 1_000;
        let behind = run.ok_ops.saturating_sub(paced).min(absence.calls);
        self.behind = self.behind.max(behind);
        let all = &results.file_operations;
        let is_of_copy = |it: &FileCount| {
            Absence::is_phase(&it.during) || Effects::named(&it.during).restarts_empty()
        };
        let is_new = |it: &FileCount| {
            let mut others = all.iter().chain(&self.seen).filter(|it| !is_of_copy(it));
            !others.any(|other| other.operation == it.operation && other.files == it.files)
        };
        let is_reached = all
            .iter()
            .any(|it| Absence::is_phase(&it.during) && is_new(it));
        let calls = (GROWTH * absence.calls).min(LONGEST_ABSENCE.calls);
        let keeps_up = 2 * behind >= absence.calls;
        self.search = match is_reached {
            true => Search::Found(absence),
            false if keeps_up && calls > absence.calls => Search::Trying(Absence { calls }),
            false => Search::Ended(absence),
        };
        is_reached
    }

    /// Empty until a tour has seen a file operation.
    pub fn listed(&self, space: &Space) -> Vec<Phase> {
        let phase = |name: &str, is_reached: bool, why: &str| Phase {
            name: name.to_owned(),
            is_reached,
            note: (!is_reached).then(|| why.to_owned()),
        };
        let seen = BTreeSet::from_iter(self.seen.iter().map(|it| it.during.as_str()));
        let during = |name: &str, family: &str| {
            phase(name, seen.contains(family), "no file operation was seen")
        };
        let creates = |it: &FileCount| it.during == LOAD && it.operation == Operation::Create;
        let mut all = vec![
            during("recovery", KILL.name),
            phase(
                "a new file under load",
                self.seen.iter().any(creates),
                "declare `stress` settings",
            ),
        ];
        if absentee(space).is_some() {
            let joins = seen.iter().any(|it| Effects::named(it).restarts_empty());
            let sign = if self.found().is_some() { "" } else { "no sign of it at " };
            let behind =
                (self.behind > 0).then(|| format!("{sign}about {} writes behind", self.behind));
            all.extend([
                during("catch-up by log", PAUSE.name),
                Phase {
                    note: behind.or(Some("not tried".to_owned())),
                    ..phase("catch-up by snapshot", self.found().is_some(), "")
                },
                phase(
                    "join",
                    joins,
                    "it needs `replace` or `lose-disk` in `survives`",
                ),
            ]);
        }
        all.extend(
            space
                .maintenance_of(sizes(space)[0])
                .map(|it| during(it.family(), it.family())),
        );
        let upgrades = space.renewals().iter().any(|it| it.effects().is_upgrade());
        all.extend(upgrades.then(|| during(UPGRADE.name, UPGRADE.name)));
        all.retain(|_| !self.seen.is_empty());
        all
    }
}

/// The tours of a strategy, in order.
pub fn tours(space: &Space, strategy: Strategy) -> Vec<Draft> {
    let workloads = &space.matrix.workloads;
    let Some(first) = workloads.first() else {
        return Vec::new();
    };
    let sizes = sizes(space);
    let mut all = Vec::new();
    if strategy == Strategy::Requests {
        // Workloads differ more in their requests than in their file operations.
        all.extend(workloads.iter().map(|it| of_requests(space, it, sizes[0])));
        all.push(of_rare_requests(space, first, sizes[0]));
    } else {
        let mut settings = vec![space.full_stress(first), Vec::new()];
        settings.dedup();
        for nodes in sizes {
            all.extend(settings.iter().map(|it| Draft {
                settings: it.clone(),
                ..of_files(space, first, nodes)
            }));
        }
    }
    all
}

/// A harmless fault on every link makes the run count all requests.
fn of_requests(space: &Space, workload: &str, nodes: usize) -> Draft {
    let all = space.target.topology(nodes);
    let all = Vec::from_iter(all.nodes().map(|it| it.to_string()));
    let late = RequestFault::Late
        .request()
        .on(Places::Named(all.join("+")));
    let trigger = Trigger::new(RequestFault::Late.usual_event(), 1);
    let mut draft = recording(Strategy::Requests, "recording of requests", workload, nodes);
    draft.schedule.entries.push(Entry::triggered(late, trigger));
    draft.length_ms = SHORT_RUN_MS;
    draft
}

/// Adds maintenance, stress settings, and a restart in each role that calls another.
fn of_rare_requests(space: &Space, workload: &str, nodes: usize) -> Draft {
    let mut draft = of_requests(space, workload, nodes);
    draft.settings = space.full_stress(workload);
    draft.length_ms = RUN_MS / 2;
    let topology = space.target.topology(nodes);
    let groups = topology.exposed().groups();
    let callers = groups.iter().filter_map(|it| it.nodes().next_back());
    let callers = callers.filter(|it| {
        topology
            .role_of(*it)
            .is_none_or(|role| !role.calls.is_empty())
    });
    let kills = callers.map(|it| Request::of(&KILL).on(space.place(it)));
    for fault in space.maintenance(workload, nodes).into_iter().chain(kills) {
        let entry = Entry::new(fault).at_ms(draft.length_ms).for_ms(AWAY_MS);
        draft.schedule.entries.push(entry);
        draft.length_ms += AWAY_MS + space.felt_ms();
    }
    draft
}

fn of_files(space: &Space, workload: &str, nodes: usize) -> Draft {
    let mut draft = recording(Strategy::CrashPoints, "recording", workload, nodes);
    draft.length_ms = 2 * FIRST_ROUND_MS;
    let mut add = |entry: Entry, lasts_ms: u64, then_ms: u64| {
        let entry = entry.at_ms(draft.length_ms).for_ms(lasts_ms);
        draft.schedule.entries.push(entry);
        draft.length_ms += lasts_ms + then_ms;
    };
    for work in space.maintenance_of(nodes) {
        let work = if work.is_open() { work.on(space.place(NodeId(0))) } else { work };
        add(Entry::new(work), 500, 300);
    }
    for group in space.target.topology(nodes).exposed().groups() {
        let last = group.nodes().next_back().unwrap_or(NodeId(0));
        let has_peers = group.size() > 1;
        let placed = |request: Request| request.on(space.place(last));
        if has_peers {
            add(
                Entry::new(placed(Request::of(&PAUSE))),
                AWAY_MS,
                RECOVERY_MS_MIN,
            );
        }
        let kill = at_any_write(placed(Request::of(&KILL)), AWAY_MS);
        add(kill.within_ms(AWAY_MS), AWAY_MS, space.felt_ms());
        let mut renewals = space.renewals();
        renewals.retain(|it| (has_peers || it.effects().is_upgrade()) && it.may_hit(&group, last));
        for request in renewals {
            add(Entry::new(placed(request.opened())), space.felt_ms(), 500);
        }
    }
    draft
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fabric_that_cannot_hold_packets_drops_them() {
        let mut space = Space::of_built_in("etcd");
        let phases = Phases {
            search: Search::Trying(FIRST_ABSENCE),
            ..Phases::default()
        };
        for family in ["hold", "partition"] {
            let draft = phases.next_absence(&space).unwrap();
            assert_eq!(draft.outline(&space, 1).faults[0].fault.family(), family);
            space.excluded.push(family);
        }
        assert!(phases.next_absence(&space).is_none());
    }

    #[test]
    fn a_lone_node_transfers_no_leadership() {
        let space = Space::of_built_in("etcd");
        for tour in tours(&space, Strategy::CrashPoints) {
            let schedule = tour.schedule.to_string();
            assert!(schedule.contains("defragment"));
            assert_eq!(schedule.contains("transfer-leader"), tour.nodes > 1);
        }
    }
}
