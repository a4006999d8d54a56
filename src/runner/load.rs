//! The load phase: the planned calls and faults, side by side.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use futures_util::FutureExt;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::demands::Open;
use super::driver::LoadEnd;
use super::feed::{self, Begun};
use super::needed_calls::NeededCalls;
use super::queue::{OpQueue, Tally};
use super::steps::{ProblemKind, RunStep, StepProblem};
use super::timetable::Timetable;
use super::worker::Worker;
use super::{LoadSoFar, RunContext, RunFacts, faults};
use crate::topology::node::NodeId;

const PROGRESS_EVERY: Duration = Duration::from_millis(200);

/// What the later phases need to know about the load.
pub(super) struct Loaded {
    /// How far the load got in the workload's sequence of calls, counting those that were left out.
    pub calls: u64,
    pub planned: u64,
    pub watches_files: bool,
    /// Follows the steps that come after the load, until it is dropped.
    _feeding: JoinSet<()>,
}

/// `leader` is known only if the plan comes from a feed.
pub(super) async fn run(
    context: &Arc<RunContext>,
    leader: Option<NodeId>,
    facts: &mut RunFacts,
) -> (Loaded, Vec<StepProblem>) {
    let (start, tally, mut feeding) = (Instant::now(), Arc::<Tally>::default(), JoinSet::new());
    let (ended, has_ended) = oneshot::channel();
    let demands = Open::at(context);
    let feed = context.feed.lock().take();
    // A feed says nothing of the end until it has come.
    let has_limit = feed.is_none();
    let table = Arc::new(Timetable::new(&context.plan, start));
    match feed {
        Some(feed) => {
            let shared = (Arc::clone(context), Arc::clone(&tally));
            feeding.spawn(feed::follow(feed, shared, leader, ended));
        }
        None => drop(ended.send(begin_all(context, &tally, &table))),
    }
    let (mut holders, mut problems) = (JoinSet::new(), Vec::new());
    let calls = async {
        let mut begun = has_ended.await.expect("following a feed does not panic");
        let is_listed = begun.end.makes_late_calls;
        let end = match has_limit && !is_listed {
            true => {
                table
                    .instant(context.plan.setting.time_limit(), &context.stop)
                    .await
            }
            false => Instant::now(),
        };
        context.driver.end_load(LoadEnd {
            at: end,
            is_listed,
            needs_all_calls: begun.needed == NeededCalls::All,
        });
        while let Some(done) = begun.workers.join_next().await {
            match done {
                Ok(worker) => drop(holders.spawn(worker.keep_lock().boxed())),
                Err(error) => {
                    problems.push(ProblemKind::Harness.with(format!("a client failed: {error}")))
                }
            }
        }
        begun
    };
    let begun = tokio::select! {
        biased;
        begun = calls => begun,
        never = report(context, &tally, &table, start, &mut facts.standstill) => match never {},
    };
    end_faults(context, facts, demands, begun.faults).await;
    facts.load = start.elapsed();
    facts.planned = begun.planned - tally.left_out();
    facts.issued = tally.issued();
    facts.has_missed_a_call = tally.has_missed();
    let calls = (tally.issued() + tally.left_out()) as u64;
    let loaded = Loaded {
        calls: begun.end.calls.unwrap_or(calls),
        planned: begun.planned as u64,
        watches_files: begun.end.watches_files,
        _feeding: feeding,
    };
    (loaded, problems)
}

/// Waits for the faults, and records the steps that ran beside the load.
async fn end_faults(
    context: &RunContext,
    facts: &mut RunFacts,
    demands: Option<Open>,
    planned: JoinSet<Vec<faults::FaultRecord>>,
) {
    let mut waits = Vec::new();
    if let Some(demands) = demands {
        let closed = demands.close().await;
        for step in closed.steps {
            facts.steps.expect(step);
        }
        (facts.faults, waits) = (closed.records, closed.waits);
    }
    // Faults keep their planned duration, even if the workload finishes first.
    facts.faults.extend(planned.join_all().await.concat());
    sort_few(&mut facts.faults, |record| record.id);
    facts.steps.extend(context.fault_steps.lock().drain(..));
    for (number, waited) in (1..).zip(waits) {
        let outcome = waited.outcome(&facts.faults, &context.topology);
        if !outcome.problems().is_empty() {
            facts.overload = facts.overload.take().or(waited.overload);
        }
        facts
            .steps
            .record(RunStep::Wait { number }, outcome, &context.stop);
    }
}

/// Starts a task for each worker and each fault of a plan that is known as a whole.
fn begin_all(context: &Arc<RunContext>, tally: &Arc<Tally>, table: &Arc<Timetable>) -> Begun {
    let (plan, setting) = (&context.plan, &context.plan.setting);
    let queue = Arc::new(OpQueue::new(&plan.ops));
    let shared = plan.ops.iter().filter(|it| it.by.is_none()).count();
    let needed = NeededCalls::of(setting, plan.end(), shared, setting.concurrency);
    // A `JoinSet` aborts its tasks when dropped.
    let (mut workers, mut faults) = (JoinSet::new(), JoinSet::new());
    for (lane, node) in queue.workers(setting.concurrency, &context.topology) {
        let mut worker = Worker::new(node, context);
        let (queue, tally) = (Arc::clone(&queue), Arc::clone(tally));
        let table = Arc::clone(table);
        workers.spawn(async move {
            worker.work((&queue, lane), (&table, needed), &tally).await;
            worker
        });
    }
    let for_faults = Arc::clone(context);
    let table = Arc::clone(table);
    faults.spawn(async move { faults::schedule::carry_out(&for_faults, &table).await });
    Begun {
        workers,
        faults,
        planned: plan.ops.len(),
        end: plan.end(),
        needed,
    }
}

/// Shows the progress, and notes the longest time for which the runner got no CPU.
async fn report(
    context: &RunContext,
    tally: &Tally,
    table: &Timetable,
    start: Instant,
    standstill: &mut Duration,
) -> Infallible {
    let (mut ticks, mut reported) = (tokio::time::interval(PROGRESS_EVERY), start);
    loop {
        let due = ticks.tick().await;
        // A late tick means that the runner stalled. Exclude time spent printing progress.
        *standstill = due.max(reported).elapsed().max(*standstill);
        context.progress.load(LoadSoFar {
            elapsed: start.elapsed(),
            limit: context.plan.setting.time_limit() + table.halted(),
            issued: tally.issued(),
            succeeded: tally.succeeded(),
        });
        reported = Instant::now();
    }
}
