//! The end of a run whose load is already recorded, on nodes that have started on a crash state.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use faultbench_checkers::history::events::Phase;
use faultbench_workloads::closing::Element;
use faultbench_workloads::grammar::Group;

use super::convergence::Writes;
use super::steps::RunStep;
use super::{RunContext, RunFacts, after_load, enter, recovery, sum_up};
use crate::topology::node::NodeId;

/// What the run had done before the crash.
pub(crate) struct Earlier {
    /// The calls of the load.
    pub issued: u64,
    /// A number that no call of the load has.
    pub planned: u64,
    /// A number that no process has yet.
    pub process: i64,
    pub published: Vec<Element>,
    pub writes: Writes,
    pub groups: Vec<Group>,
}

/// Waits for recovery, reads and checks each node, and gives the `harmed` one the sequel.
pub(crate) async fn run(
    context: &Arc<RunContext>,
    earlier: &Earlier,
    harmed: Option<NodeId>,
) -> RunFacts {
    context
        .next_process
        .store(earlier.process, Ordering::Relaxed);
    context.answers.note_published(&earlier.published);
    context.updates.set_writes(earlier.writes.clone());
    if let Some(groups) = &context.groups {
        groups.add(&earlier.groups, context.first_server());
    }
    let mut facts = RunFacts {
        calls_planned: earlier.planned,
        ..RunFacts::default()
    };
    enter(context, Phase::Recover);
    let phases = async {
        let recovered = recovery::wait(context, None)
            .await
            .add_to(&mut facts, context);
        facts
            .steps
            .record(RunStep::Recovery, recovered, &context.stop);
        let harmed = harmed
            .map(|it| vec![it])
            .ok_or("this crash state is only read");
        after_load::finish(context, &mut facts, earlier.issued, |_| harmed).await;
    };
    let broken = context.unless_broken(phases).await;
    sum_up(context, facts, broken)
}
