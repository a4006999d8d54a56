//! The schedules of the recording runs.

use super::rounds::{
    AWAY_MS, Cause, FIRST_ROUND_MS, RECOVERY_MS_MIN, RUN_MS, SHORT_RUN_MS, cause, draft,
};
use super::sizes;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::request_fault::RequestFault;
use crate::faults::trigger::{Event, FileEvent, Operation, Side, Trigger};
use crate::faults::{KILL, PAUSE};
use crate::plan::script::{Entry, Script};
use crate::series::campaign::Strategy;
use crate::series::campaign::matrix::OptionValue;
use crate::series::campaign::space::{Draft, Space};
use crate::topology::node::NodeId;

pub fn all(space: &Space, strategy: Strategy) -> Vec<Draft> {
    let workloads = &space.matrix.workloads;
    let Some(first) = workloads.first() else {
        return Vec::new();
    };
    let sizes = sizes(space);
    if strategy == Strategy::Requests {
        // Workloads differ more in their requests than in their file operations.
        let short = workloads.iter().map(|it| of_requests(space, it, sizes[0]));
        return short
            .chain([of_rare_requests(space, first, sizes[0])])
            .collect();
    }
    let mut settings = vec![space.full_stress(first), Vec::new()];
    settings.dedup();
    let of_size = |nodes| {
        settings
            .iter()
            .map(move |it| of_files(space, first, nodes, it.clone()))
    };
    sizes.into_iter().flat_map(of_size).collect()
}

/// A harmless fault on every link makes the run count all requests.
fn of_requests(space: &Space, workload: &str, nodes: usize) -> Draft {
    let all = Vec::from_iter(
        space
            .target
            .topology(nodes)
            .nodes()
            .map(|it| it.to_string()),
    );
    let late = RequestFault::Late
        .request()
        .on(Places::Named(all.join("+")));
    let entries = vec![Entry::triggered(
        late,
        Trigger::new(RequestFault::Late.usual_event(), 1),
    )];
    Draft {
        strategy: Strategy::Requests,
        schedule: Script { entries },
        length_ms: SHORT_RUN_MS,
        ..draft(workload, nodes, "recording of requests".to_owned())
    }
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
    for fault in space.maintenance(workload).into_iter().chain(kills) {
        draft
            .schedule
            .entries
            .push(Entry::new(fault).at_ms(draft.length_ms).for_ms(AWAY_MS));
        draft.length_ms += AWAY_MS + space.felt_ms();
    }
    draft
}

/// A run that goes through every activity once.
fn of_files(space: &Space, workload: &str, nodes: usize, settings: Vec<OptionValue>) -> Draft {
    let mut schedule = Script::default();
    let mut at = 2 * FIRST_ROUND_MS;
    let mut add = |entry: Entry, lasts_ms: u64, then_ms: u64| {
        schedule.entries.push(entry.at_ms(at).for_ms(lasts_ms));
        at += lasts_ms + then_ms;
    };
    for work in space.all_maintenance() {
        let work = if work.is_open() { work.on(space.place(NodeId(0))) } else { work };
        add(Entry::new(work), 500, 300);
    }
    for group in space.target.topology(nodes).exposed().groups() {
        let (last, has_peers) = (
            group.nodes().next_back().unwrap_or(NodeId(0)),
            group.size() > 1,
        );
        let placed = |request: Request| request.on(space.place(last));
        if has_peers {
            add(
                Entry::new(placed(Request::of(&PAUSE))),
                AWAY_MS,
                RECOVERY_MS_MIN,
            );
        }
        // A trigger makes the run count file operations.
        let write = Event::File(FileEvent {
            side: Side::Before,
            operation: Operation::Write,
            pattern: "*".to_owned(),
        });
        let kill = Entry::triggered(placed(Request::of(&KILL)), Trigger::new(write, AWAY_MS));
        let recovery_ms = space.felt_ms();
        add(kill.within_ms(AWAY_MS), AWAY_MS, recovery_ms);
        for request in space.disk_losses().iter().filter(|_| has_peers) {
            let is_meant = request.may_hit(&group, last);
            if is_meant && let Some(Cause::Loss(loss)) = cause(space, request.family()) {
                add(Entry::new(placed(loss)), recovery_ms, 500);
            }
        }
    }
    Draft {
        settings,
        schedule,
        length_ms: at,
        ..draft(workload, nodes, "recording".to_owned())
    }
}
