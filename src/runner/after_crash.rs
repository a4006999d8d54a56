//! The end of a run whose load is already recorded, on nodes that have started on a crash state.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use faultbench_checkers::history::events::Phase;
use faultbench_workloads::closing::Element;
use faultbench_workloads::grammar::Group;

use super::ending::{self, Needs};
use super::steps::RunStep;
use super::written::Written;
use super::{RunContext, RunFacts, enter, recovery, sum_up};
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
    pub written: Written,
    pub groups: Vec<Group>,
}

/// Waits for recovery, reads and checks each node, and gives the `harmed` one the sequel.
pub(crate) async fn run(
    context: &Arc<RunContext>,
    earlier: Earlier,
    harmed: Option<NodeId>,
) -> RunFacts {
    context
        .next_process
        .store(earlier.process, Ordering::Relaxed);
    context.answers.note_published(&earlier.published);
    context.recorder.with_written(|it| *it = earlier.written);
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
        let only_read = "this crash state is only read";
        let kills_all = harmed.and(context.plan.setting.final_restart);
        let needs = Needs {
            check: harmed.map(|it| vec![it]).ok_or(only_read),
            majorities: Err("no fresh cluster can be started beside a crash state"),
            restart_of_all: kills_all.map(drop).ok_or(only_read),
        };
        ending::finish(context, &mut facts, earlier.issued, |_| needs).await;
    };
    let broken = context.unless_broken(phases).await;
    sum_up(context, facts, broken)
}
