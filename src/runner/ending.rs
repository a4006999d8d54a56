//! The end of every run, once its faults have healed.
//!
//! 1. All nodes must serve again, and everything is read through each of them.
//! 2. Nodes that have crashed may get the post-recovery check.
//! 3. The store must take every kind of update, also with each node in a bare majority.
//! 4. If a node was restarted, all are restarted, and everything is read once more.
//!
//! Each update is followed by a read of its key. The only wait is the recovery deadline.

mod check;
mod lifetimes;
pub(crate) mod maintenance;
mod majorities;
mod read_back;
mod reads;
mod restart;
mod updates;

use std::sync::Arc;

use faultbench_checkers::history::events::Phase;
use faultbench_workloads::{Call, Driver};
use tokio::time::Instant;

use super::overload::CpuMeter;
use super::steps::{ProblemKind, RunStep, StepOutcome};
use super::written::Extent;
use super::{RunContext, RunFacts, Unserved, checks, disks, enter, recovery, sequel};
use crate::topology::node::NodeId;
pub(crate) use majorities::Behind;
pub(crate) use reads::POLL_PAUSE;
pub(crate) use restart::Taken;
pub use updates::RefusedUpdate;
use updates::Rounds;

const NO_MAJORITY: &str = "so many nodes refuse their damaged files that the others need not serve";
const MAY_REFUSE: &str = "a node may refuse its damaged files";

/// The steps that not every run needs. An error says why this one does not.
pub(super) struct Needs {
    /// The nodes that get the post-recovery check.
    pub check: Result<Vec<NodeId>, &'static str>,
    pub majorities: Result<(), &'static str>,
    pub restart_of_all: Result<(), &'static str>,
}

impl Needs {
    pub fn of(context: &RunContext, facts: &RunFacts) -> Needs {
        Needs {
            check: check::harmed(context, facts),
            majorities: majorities::are_needed(context, facts),
            restart_of_all: restart::is_needed(context, facts),
        }
    }
}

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

/// Takes the steps after the recovery. `issued` counts the calls of the load.
pub(super) async fn finish(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    issued: u64,
    needs: impl FnOnce(&RunFacts) -> Needs,
) {
    let had_recovered = facts.has_recovered();
    let meter = CpuMeter::start(&*context.system, &context.topology);
    let mut ending = Ending {
        context,
        facts,
        issued,
        given_up: Vec::new(),
    };
    enter(context, Phase::FinalReads);
    let mut read = ending.read(Extent::All).await;
    if had_recovered && read == StepOutcome::Done && lifetimes::outlast_keys(context).await {
        read = ending.read(Extent::All).await;
    }
    ending.record(RunStep::FinalReads, read);
    // The errors of a store that is down would look like violations to the checks.
    if !had_recovered {
        return;
    }
    if context.lacks_majority() {
        for step in RunStep::AFTER_FINAL_READS {
            ending.record(step, StepOutcome::not_needed(NO_MAJORITY));
        }
        return;
    }
    ending.record(RunStep::Checks, run_checks(context).await);
    if ending.goes_on() {
        enter(context, Phase::FinalUpdates);
        let needs = needs(ending.facts);
        ending.use_further(needs).await;
    }
    if !facts.has_recovered() {
        facts.overload = facts.overload.take().or(meter.overload(&*context.system));
    }
}

struct Ending<'a> {
    context: &'a Arc<RunContext>,
    facts: &'a mut RunFacts,
    /// The calls of the load.
    issued: u64,
    /// The reads that have lagged for a whole deadline, and so get no other.
    given_up: Vec<Call>,
}

impl Ending<'_> {
    fn record(&mut self, step: RunStep, outcome: StepOutcome) {
        self.facts.steps.record(step, outcome, &self.context.stop);
    }

    fn goes_on(&self) -> bool {
        self.facts.has_recovered()
            && !self.facts.steps.is_interrupted()
            && !self.context.stop.is_requested()
    }

    /// All that changes the store. It comes after the first reads, so that it can hide no loss.
    async fn use_further(&mut self, needs: Needs) {
        let context = self.context;
        let mut maintained = Vec::new();
        let checked = match &needs.check {
            Ok(nodes) => self.revise(nodes, &mut maintained).await,
            Err(reason) => StepOutcome::not_needed(reason),
        };
        self.record(RunStep::PostRecoveryCheck, checked);
        let rounds = Rounds::of(context, self.facts.calls_planned).await;
        // A restart could cure a store that has recovered only for reads, so these come first.
        if self.goes_on() {
            let updated = self.update(&rounds, needs.majorities).await;
            self.record(RunStep::FinalUpdates, updated);
        }
        if self.goes_on() && needs.check.is_err() {
            maintenance::repeat_failed(context, self.facts).await;
        }
        if self.goes_on() {
            let restarted = self.restart_and_read(&needs, &rounds).await;
            self.record(RunStep::FinalRestart, restarted);
        }
        for (work, maintained) in maintained {
            let name = work.name.to_owned();
            let outcome = work.outcome(maintained, &self.facts.faults).await;
            self.record(RunStep::Maintenance { name }, outcome);
        }
        if self.goes_on() && !context.lacks_majority() {
            let mut last = super::unanswered::repeat(context, self.facts).await;
            if last == StepOutcome::Done && context.system.may_lose_writes() {
                last = read_back::make(context, self.issued, rounds.unused()).await;
            }
            if last != StepOutcome::Done {
                self.record(RunStep::FinalUpdates, last);
            }
        }
        // The crash states go on from this history.
        self.facts.calls_planned = rounds.unused();
    }

    /// Makes each kind of update, tests the majorities, and reads what has changed.
    async fn update(&mut self, rounds: &Rounds, majorities: Result<(), &str>) -> StepOutcome {
        let (accepted, writer) = updates::until_accepted(rounds, self.facts).await;
        let caught_up = match (majorities, writer) {
            (Err(reason), _) => Some(StepOutcome::not_needed(reason)),
            (Ok(()), None) => Some(StepOutcome::not_needed("no update has succeeded")),
            (Ok(()), Some(_)) if accepted != StepOutcome::Done => None,
            (Ok(()), Some(writer)) => majorities::test(rounds, self.facts, writer).await,
        };
        if let Some(outcome) = caught_up {
            self.record(RunStep::CatchUp, outcome);
        }
        self.read_updates(accepted).await
    }

    async fn read_updates(&mut self, accepted: StepOutcome) -> StepOutcome {
        let setting = &self.context.plan.setting;
        // Nothing says how long these may take to show an update.
        let has_own_calls = setting.custom_workload.is_some() || setting.is_maelstrom();
        // A store that may lose writes may also lag, so `read_back` tests its new ones.
        let can_be_read = !has_own_calls
            && !self.context.system.may_lose_writes()
            && sequel::suits(&*self.context.workload);
        if accepted != StepOutcome::Done || !can_be_read || !self.goes_on() {
            return accepted;
        }
        self.read(Extent::New).await
    }

    async fn restart_and_read(&mut self, needs: &Needs, rounds: &Rounds) -> StepOutcome {
        let restarted = match (needs.restart_of_all, &needs.check) {
            (Ok(()), _) => self.restart_all().await,
            (Err(_), Ok(nodes)) if !self.context.plan.setting.skips_restarts => {
                self.restart_each(nodes).await
            }
            (Err(reason), _) => return StepOutcome::not_needed(reason),
        };
        let mut outcome = self.read_again(restarted).await;
        if let Some(taken) = &mut self.facts.sequel {
            taken.end_ns = self.context.time_ns(Instant::now());
        }
        if outcome == StepOutcome::Done && self.goes_on() {
            let (accepted, _) = updates::until_accepted(rounds, self.facts).await;
            outcome = self.read_updates(accepted).await;
        }
        outcome.after("the final restart")
    }

    /// Waits for the nodes after a restart, and reads and checks them as after the faults.
    async fn read_again(&mut self, restarted: Result<(), String>) -> StepOutcome {
        let context = self.context;
        if let Err(why) = restarted {
            return StepOutcome::of([Unserved::Unavailable(why).as_problem("a node failed")]);
        }
        let after_faults = std::mem::take(&mut self.facts.recovery);
        let recovered = recovery::wait(context, None).await;
        let recovered = recovered.add_to(self.facts, context);
        if recovered != StepOutcome::Done {
            return recovered;
        }
        self.facts.recovery = after_faults;
        let read = self.read(Extent::EveryWay).await;
        if read != StepOutcome::Done || context.workload.driver() == Driver::Commands {
            return read;
        }
        StepOutcome::of(checks::after_load(context).await)
    }
}

async fn run_checks(context: &RunContext) -> StepOutcome {
    context.driver.note_recovery(context);
    let broken = checks::after_load(context).await;
    let late = context.driver.after_checks(context).await;
    let late = late.map(|it| reads::unanswered(&it.what, &Unserved::Late(it.why)));
    StepOutcome::of(broken.into_iter().chain(late))
}

impl RunContext {
    fn may_have_refusing_node(&self) -> bool {
        let mut nodes = self.topology.nodes();
        nodes.any(|node| self.disk_report(node).may_refuse_to_run())
    }
}
