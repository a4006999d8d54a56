//! The steps after the faults have healed: recovery, final reads, checks and final updates.

use std::sync::Arc;

use faultbench_checkers::history::events::Phase;

use super::overload::CpuMeter;
use super::steps::{ProblemKind, RunStep, StepOutcome};
use super::{
    RunContext, RunFacts, Unserved, checks, disks, enter, final_reads, final_updates, recovery,
    sequel,
};
use crate::topology::node::NodeId;

const NO_MAJORITY: &str = "so many nodes refuse their damaged files that the others need not serve";

pub(super) async fn recover(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    spares: &[NodeId],
) -> StepOutcome {
    disks::leave_out_refusing(context).await;
    let not_joined = recovery::join_the_rest(context, facts, spares).await;
    match (context.lacks_majority(), not_joined) {
        (true, None) => StepOutcome::not_needed(NO_MAJORITY),
        (true, Some(why)) => StepOutcome::failed(ProblemKind::Unsettled, why),
        (false, not_joined) => recovery::wait(context, not_joined)
            .await
            .add_to(facts, context),
    }
}

/// Reads the final state, runs the checks, and then changes the state once more. `harmed` picks the
/// nodes for the post-recovery check, or says why there is none.
pub(super) async fn finish(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    issued: u64,
    harmed: impl FnOnce(&RunFacts) -> Result<Vec<NodeId>, &'static str>,
) {
    let had_recovered = facts.has_recovered();
    let meter = CpuMeter::start(&*context.system, &context.topology);
    enter(context, Phase::FinalReads);
    let reads = context.workload.final_reads(issued);
    let mut read = final_reads::make(context, &reads, facts).await;
    if had_recovered && read == StepOutcome::Done && final_reads::outlast_keys(context).await {
        read = final_reads::make(context, &reads, facts).await;
    }
    facts.steps.record(RunStep::FinalReads, read, &context.stop);
    // Skip the checks if the store is down, because their errors would look like violations.
    if !had_recovered {
        return;
    }
    if context.lacks_majority() {
        for step in [
            RunStep::Checks,
            RunStep::PostRecoveryCheck,
            RunStep::FinalUpdates,
        ] {
            facts
                .steps
                .record(step, StepOutcome::not_needed(NO_MAJORITY), &context.stop);
        }
        return;
    }
    facts
        .steps
        .record(RunStep::Checks, check(context).await, &context.stop);
    let goes_on = |facts: &RunFacts| facts.has_recovered() && !facts.steps.is_interrupted();
    if goes_on(facts) {
        enter(context, Phase::FinalUpdates);
        let used = match harmed(facts) {
            Ok(nodes) => sequel::live::take(context, facts, issued, nodes).await,
            Err(reason) => StepOutcome::not_needed(reason),
        };
        facts
            .steps
            .record(RunStep::PostRecoveryCheck, used, &context.stop);
    }
    if goes_on(facts) {
        let updated = final_updates::make(context, facts, issued).await;
        facts
            .steps
            .record(RunStep::FinalUpdates, updated, &context.stop);
    }
    // The post-recovery check has already run all maintenance.
    if goes_on(facts) && facts.sequel.is_none() {
        sequel::maintenance::repeat_failed(context, facts).await;
    }
    if !facts.has_recovered() {
        facts.overload = facts.overload.take().or(meter.overload(&*context.system));
    }
}

async fn check(context: &RunContext) -> StepOutcome {
    context.driver.note_recovery(context);
    let broken = checks::after_load(context).await;
    let late = context.driver.after_checks(context).await;
    let late = late.map(|it| final_reads::unanswered(&it.what, &Unserved::Late(it.why)));
    StepOutcome::of(broken.into_iter().chain(late))
}
