//! Reads the final state from every node. A read of a set or a log that may lag is repeated until
//! it has shown every acknowledged element, or its time is up.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use faultbench_checkers::expiring::{AfterFaults, PROMPT_NS_MAX, PUT_WITH_TTL};
use faultbench_workloads::Call;
use faultbench_workloads::closing::Element;
use faultbench_workloads::key_value::TTL_S_MAX;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::expiry::has_expiry;
use super::steps::{StepOutcome, StepProblem};
use super::worker::Worker;
use super::{MUST_SUCCEED_WITHIN, RunContext, RunFacts, Unserved, convergence, copies};
use crate::topology::node::NodeId;

/// How long to wait for an element that no node shows. Only an element that some node has can be
/// expected to spread, and gets the recovery deadline.
const APPEARS_WITHIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Outages may make the wait for expiry so many times as long.
const EXPIRY_WAITS_MAX: u32 = 3;

/// What the readers of all nodes share.
struct Reading {
    reads: Vec<Call>,
    /// The nodes that have missed the recovery deadline. They get only one more chance.
    down: Vec<NodeId>,
    start: Instant,
    acknowledged: HashSet<Element>,
    shown_anywhere: Mutex<HashSet<Element>>,
    spreads_within: Duration,
    /// The reads whose first answer has yet to come. It may show what the others lack.
    unanswered: AtomicUsize,
}

pub(super) async fn make(
    context: &Arc<RunContext>,
    reads: &[Call],
    facts: &mut RunFacts,
) -> StepOutcome {
    convergence::wait(context, reads, facts).await;
    let down = facts.recovery.iter().filter(|(_, served)| served.is_err());
    let reading = Arc::new(Reading {
        reads: reads.to_vec(),
        down: down.map(|(node, _)| *node).collect(),
        start: Instant::now(),
        acknowledged: context.answers.published(),
        shown_anywhere: Mutex::default(),
        unanswered: AtomicUsize::new(0),
        // Such nodes have had their time while the cluster settled.
        spreads_within: match context.workload.converges() {
            true => APPEARS_WITHIN,
            false => context.plan.setting.recovery_deadline(),
        },
    });
    let mut readers = JoinSet::new();
    for node in context.servers() {
        let (context, reading) = (Arc::clone(context), Arc::clone(&reading));
        readers.spawn(async move {
            let missing = reading.read_node(&context, node).await.err();
            missing.filter(|_| !context.excuse_for_damage(node))
        });
    }
    let mut missing: Vec<_> = readers.join_all().await.into_iter().flatten().collect();
    if missing.is_empty() {
        copies::compare(context).await;
    }
    if context.lacks_majority() {
        missing.clear();
    }
    missing.sort_by(|(one, _), (other, _)| one.cmp(other));
    StepOutcome::of(missing.iter().map(|(read, why)| unanswered(read, why)))
}

/// Waits until every key with a lifetime must be gone. Returns false if there is none, or if the
/// run is stopped.
pub(super) async fn outlast_keys(context: &Arc<RunContext>) -> bool {
    let answers = &context.answers;
    let serving = context
        .servers()
        .into_iter()
        .max_by_key(|it| answers.last_made_ns(*it));
    let Some(node) = serving.filter(|_| has_expiry(context) && answers.has_succeeded(PUT_WITH_TTL))
    else {
        return false;
    };
    let tolerance = context.system.expiry();
    let [late, prompt] =
        [tolerance.late_ns, PROMPT_NS_MAX].map(|ns| Duration::from_nanos(ns.unsigned_abs()));
    let wait = Duration::from_secs(TTL_S_MAX.into()) + late;
    let mut end = Instant::now() + wait;
    let last_end = Instant::now() + wait * EXPIRY_WAITS_MAX;
    let mut worker = Worker::new(node, context);
    while Instant::now() < end {
        // An outage can delay expiry, so the history must show one. Only the checker judges it.
        let asked = Instant::now();
        let served = worker.call(&context.workload.probe()).await;
        let is_outage = served.is_err() || asked.elapsed() > prompt;
        if is_outage && tolerance.after_faults != AfterFaults::OnTime {
            end = last_end.min(Instant::now() + wait);
        }
        if !context.stop.sleep_until(Instant::now() + RETRY_PAUSE).await {
            return false;
        }
    }
    true
}

pub(super) fn unanswered(read: &str, why: &Unserved) -> StepProblem {
    why.as_problem(&format!("no answer to the final {read}"))
}

impl Reading {
    async fn read_node(
        &self,
        context: &Arc<RunContext>,
        node: NodeId,
    ) -> Result<(), (String, Unserved)> {
        let mut reader = Worker::new(node, context);
        let is_down = self.down.contains(&node) || context.lacks_majority();
        let patience = if is_down { Duration::ZERO } else { MUST_SUCCEED_WITHIN };
        for call in &self.reads {
            let read = self.read(context, &mut reader, call, patience).await;
            let node = context.topology.name(node);
            read.map_err(|why| (format!("{} through {node}", call.f()), why))?;
        }
        let dumped = reader.dump_all(patience).await;
        dumped.map_err(|why| (format!("dump through {}", context.topology.name(node)), why))
    }

    async fn read(
        &self,
        context: &RunContext,
        reader: &mut Worker,
        call: &Call,
        patience: Duration,
    ) -> Result<(), Unserved> {
        // A new watch may begin at any revision, so it owes nothing.
        let owed = self.acknowledged.iter().copied();
        let owed = owed.filter(|it| call.covers(*it) && !matches!(call, Call::Watch { .. }));
        let mut owed: HashSet<Element> = owed.collect();
        self.unanswered.fetch_add(1, Ordering::Relaxed);
        let mut is_first = true;
        loop {
            // An answer may be as old as its call.
            let asked_after = self.start.elapsed();
            let shown = reader.read_until_ok(call, Instant::now() + patience).await;
            if std::mem::take(&mut is_first) {
                self.unanswered.fetch_sub(1, Ordering::Relaxed);
            }
            let shown = HashSet::from_iter(shown?);
            let missing = &owed - &shown;
            let is_spreading = {
                let mut anywhere = self.shown_anywhere.lock();
                anywhere.extend(&shown);
                !missing.is_disjoint(&anywhere) || self.unanswered.load(Ordering::Relaxed) > 0
            };
            let within = if is_spreading { self.spreads_within } else { APPEARS_WITHIN };
            let is_delivering = call.is_stream() && missing.len() < owed.len();
            let is_late = asked_after >= within || context.recorder.has_failed();
            if missing.is_empty() || is_late && !is_delivering {
                return Ok(());
            }
            if call.is_stream() {
                owed = missing;
            }
            if !is_delivering {
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}
