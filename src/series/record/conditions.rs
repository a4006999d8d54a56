//! Takes from a run's results what its victims were, and which faults and events it has had.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::dumps;
use serde::Deserialize;

use crate::faults::node_states::NodeStates;
use crate::plan::schedule::PlannedFault;
use crate::runner::faults::FaultRecord;
use crate::series::judge::{Conditions, ON_LEADER, TIMES};
use crate::topology::node::NodeId;
use crate::verdict::results::Results;

/// What became of a planned fault. A crash state that fails gets a number of its own.
pub(crate) fn record_of<'a>(
    planned: &PlannedFault,
    results: &'a Results,
) -> Option<&'a FaultRecord> {
    let is_its = |it: &&FaultRecord| match planned.fault.action.crash_states() {
        Some(_) => it.family == planned.fault.family(),
        None => it.id == planned.id,
    };
    results.faults.iter().find(is_its)
}

pub(crate) fn states_before(planned: &PlannedFault, run: &Results) -> NodeStates {
    let states = record_of(planned, run).map(|it| NodeStates {
        leader: leader_before(it, run),
        ..it.before.clone()
    });
    states.unwrap_or_default()
}

/// Older results know the leader only from their statistics.
fn leader_before(fault: &FaultRecord, run: &Results) -> Option<NodeId> {
    if run.faults.iter().any(|it| it.before.leader.is_some()) {
        return fault.before.leader;
    }
    let mut leaders = run.statistics.as_ref()?.leaders.iter();
    let last = leaders.rfind(|it| Some(it.since) <= fault.begin_ns)?;
    run.setting.topology().find(&last.node)
}

impl Conditions {
    /// Until this time on the history's clock. What follows a failure may be its effect.
    pub(crate) fn of_run(run: &Results, until_ns: i64) -> Conditions {
        let topology = run.setting.topology();
        let leading = topology.leading();
        let leaders = run.statistics.iter().flat_map(|it| &it.leaders);
        let (mut had, mut last_fault_ns) = (Conditions::default(), None);
        let mut counts = BTreeMap::<_, u32>::new();
        for fault in run
            .faults
            .iter()
            .filter(|it| it.observed() && it.begin_ns <= Some(until_ns))
        {
            had.faults.insert(fault.family.to_owned());
            let is_live = !fault.effects().is_after_the_run();
            // Only a crash state that fails has a record for each of its crashes.
            let count = counts.entry(fault.family).or_default();
            *count += u32::from(is_live);
            had.faults
                .extend((*count > 1).then(|| format!("{}{TIMES}{count}", fault.family)));
            last_fault_ns = last_fault_ns.max(fault.begin_ns.filter(|_| is_live));
            let Some(leader) = fault.before.leader else {
                continue;
            };
            let is_among_few = |nodes: &[NodeId]| {
                nodes.contains(&leader) && leading.votes_of(nodes) <= leading.minority()
            };
            let is_hit = is_among_few(&fault.nodes) && is_live;
            had.faults
                .extend(is_hit.then(|| format!("{}{ON_LEADER}", fault.family)));
            let span = fault.begin_ns..=Some(until_ns);
            had.election |= (is_among_few(&fault.stopped) || is_among_few(&fault.minority_side))
                && leaders
                    .clone()
                    .any(|it| span.contains(&Some(it.since)) && it.node != topology.name(leader));
        }
        if let Some(changed) = &run.changed_files {
            let (earlier, later): (BTreeSet<_>, _) = changed
                .keys()
                .cloned()
                .partition(|it| changed[it].first <= until_ns);
            let before = earlier
                .iter()
                .filter(|it| Some(changed[*it].first) < last_fault_ns);
            had.files_before_fault = before.cloned().collect();
            (had.files, had.other_files) = (Some(earlier), later);
        }
        had.operations = &names(run, dumps::SERVED_BY_REFERENCE) | &admin_actions(run);
        had
    }
}

fn names(run: &Results, figure: &str) -> BTreeSet<String> {
    let report = run.report.as_ref();
    let listed = report.and_then(|report| report.figures.get(figure));
    listed
        .and_then(|names| BTreeSet::deserialize(names).ok())
        .unwrap_or_default()
}

/// The names of those that have succeeded. No reference instance gets them.
pub(crate) fn admin_actions(run: &Results) -> BTreeSet<String> {
    names(run, dumps::SERVED_ADMIN)
}
