//! Reads the data through every node. A read that may lag is repeated until it is up to date, or
//! the recovery deadline has passed. That only decides how long to wait, and the checker judges.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::check::durability::RECOVERED;
use faultbench_workloads::Call;
use faultbench_workloads::closing::Element;
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::Ending;
use crate::runner::overload::CpuMeter;
use crate::runner::steps::{StepOutcome, StepProblem};
use crate::runner::worker::Worker;
use crate::runner::written::Extent;
use crate::runner::{RunContext, RunFacts, Unserved, copies};
use crate::topology::node::NodeId;

pub(crate) const POLL_PAUSE: Duration = Duration::from_millis(100);
/// After an interrupt, reads begin for only this long. A lag is then no violation.
const READS_AFTER_STOP: Duration = Duration::from_secs(1);
/// A client may be a program that has to start, which is not worth it for fewer reads.
const READS_PER_CLIENT_MIN: usize = 16;

/// What all readers share.
struct Reading<'a> {
    context: &'a Arc<RunContext>,
    /// The nodes that have missed the recovery deadline. They get only one more chance.
    down: Vec<NodeId>,
    /// Reads may lag until then.
    deadline: Instant,
    given_up: &'a [Call],
    /// The acknowledged elements of sets and streams that may show only after a while.
    published: HashSet<Element>,
    /// The first read that each node has not answered. Such a node gets no more.
    unanswered: Mutex<BTreeMap<NodeId, (&'static str, Unserved)>>,
    stopped: OnceLock<Instant>,
}

/// A client for each node.
type Readers = Vec<(NodeId, Worker)>;

impl Ending<'_> {
    pub(super) async fn read(&mut self, extent: Extent) -> StepOutcome {
        let context = self.context;
        let (workload, setting) = (&*context.workload, &context.plan.setting);
        let mut reads =
            (context.recorder).with_written(|it| it.reads(workload, self.issued, extent));
        let meter = CpuMeter::start(&*context.system, &context.topology);
        // In a simulation, an update may have been acknowledged in this very nanosecond.
        let began_ns = context.time_ns(Instant::now()) + 1;
        let reading = Reading::new(context, self.facts, &self.given_up);
        let mut clients = reading.clients(reads.len());
        let is_lagging_set = reads.contains(&Call::ReadSet) && !reading.published.is_empty();
        let (mut behind, mut do_reads_count) = (Vec::new(), !setting.lets_reads_lag());
        // A node that is down may have the writes that the others wait for.
        if !do_reads_count && self.facts.has_recovered() && !context.lacks_majority() {
            context.recorder.mark_calls_final(is_lagging_set);
            (context.recorder).with_written(|it| it.owe_updates_before(Some(began_ns)));
            behind = reading.all(&mut clients, &reads, true).await;
            (context.recorder).with_written(|it| it.owe_updates_before(None));
            let was_cut_short = !behind.is_empty() && context.stop.is_requested();
            do_reads_count = !was_cut_short && reading.unanswered.lock().is_empty();
            // Unless the checker asks for marked reads, one that was up to date has said it all.
            if !workload.converges() {
                reads.clone_from(&behind);
            }
        }
        let is_marked = is_lagging_set || do_reads_count && workload.converges();
        let is_announced = do_reads_count && !is_marked && !reads.is_empty();
        context.recorder.mark_calls_final(is_marked);
        if is_announced {
            context.record_event(RECOVERED, Value::Int(began_ns));
        }
        reading.all(&mut clients, &reads, false).await;
        reading.dump(&mut clients[0]).await;
        context.recorder.mark_calls_final(false);
        if is_announced {
            context.record_event(RECOVERED, Value::Nil);
        }
        let has_waited_in_vain = !behind.is_empty() || is_lagging_set && reading.is_late();
        let outcome = reading.outcome();
        if has_waited_in_vain {
            let overload = meter.overload(&*context.system);
            self.facts.overload = self.facts.overload.take().or(overload);
        }
        self.given_up.extend(behind);
        outcome
    }
}

pub(super) fn unanswered(read: &str, why: &Unserved) -> StepProblem {
    why.as_problem(&format!("no answer to the final {read}"))
}

impl<'a> Reading<'a> {
    fn new(context: &'a Arc<RunContext>, facts: &RunFacts, given_up: &'a [Call]) -> Reading<'a> {
        let down = facts.recovery.iter().filter(|(_, served)| served.is_err());
        let setting = &context.plan.setting;
        let mut deadline = Instant::now();
        // Such nodes were left alone for that long in the recovery.
        if !(setting.is_maelstrom() && context.workload.converges()) {
            deadline += setting.recovery_deadline();
        }
        Reading {
            context,
            down: down.map(|(node, _)| *node).collect(),
            deadline,
            given_up,
            published: context.answers.published(),
            unanswered: Mutex::default(),
            stopped: OnceLock::new(),
        }
    }

    /// The run's clients, in groups that have one for each node. There is at least one group.
    fn clients(&self, reads: usize) -> Vec<Readers> {
        let (context, nodes) = (self.context, self.context.servers());
        let per_node = context.plan.setting.concurrency / nodes.len().max(1);
        let groups = per_node.min(reads.div_ceil(READS_PER_CLIENT_MIN)).max(1);
        let readers = |_| Vec::from_iter(nodes.iter().map(|it| (*it, Worker::new(*it, context))));
        (0..groups).map(readers).collect()
    }

    fn is_stopped(&self) -> bool {
        let since = || self.stopped.get_or_init(Instant::now).elapsed();
        self.context.recorder.has_failed()
            || self.context.stop.is_requested() && since() >= READS_AFTER_STOP
    }

    fn is_late(&self) -> bool {
        Instant::now() >= self.deadline || self.is_stopped()
    }

    /// How long this node may take to answer one read.
    fn patience(&self, node: NodeId) -> Duration {
        if self.down.contains(&node) || self.context.lacks_majority() {
            Duration::ZERO
        } else {
            self.context.plan.setting.recovery_deadline()
        }
    }

    /// Makes each read through every node. If it `waits`, returns the reads that still lag.
    async fn all(&self, clients: &mut [Readers], reads: &[Call], waits: bool) -> Vec<Call> {
        let next = &AtomicUsize::new(0);
        let groups = clients.iter_mut().map(|readers| async move {
            let mut behind = Vec::new();
            while let Some(call) = reads.get(next.fetch_add(1, Ordering::Relaxed))
                && !self.is_stopped()
            {
                loop {
                    // An answer may be as old as its call.
                    let is_last = self.is_late() || self.given_up.contains(call);
                    if self.is_current(readers, call).await || !waits {
                        break;
                    } else if is_last || !self.unanswered.lock().is_empty() {
                        behind.push(call.clone());
                        break;
                    }
                    sleep(POLL_PAUSE).await;
                }
            }
            behind
        });
        join_all(groups).await.concat()
    }

    /// Reads through every node. Returns false if an answer lags.
    async fn is_current(&self, readers: &mut Readers, call: &Call) -> bool {
        let reads = readers.iter_mut().map(|(node, reader)| async move {
            if self.unanswered.lock().contains_key(node) {
                return None;
            }
            let shown = self.through(*node, reader, call).await;
            let shown = shown.map_err(|why| self.note_unanswered(*node, call.f(), why));
            Some((shown.ok()?, reader.has_lagged()))
        });
        let answers = Vec::from_iter(join_all(reads).await.into_iter().flatten());
        let do_agree = answers.windows(2).all(|pair| pair[0].0 == pair[1].0);
        let must_agree = self.context.plan.setting.eventual().is_some();
        (do_agree || !must_agree) && !answers.iter().any(|(_, has_lagged)| *has_lagged)
    }

    /// Repeats a read of a set or a stream until it has shown each published element.
    async fn through(
        &self,
        node: NodeId,
        reader: &mut Worker,
        call: &Call,
    ) -> Result<Vec<Element>, Unserved> {
        // A new watch may begin at any revision, so it owes nothing.
        let owed = self.published.iter().copied();
        let owed = owed.filter(|it| call.covers(*it) && !matches!(call, Call::Watch { .. }));
        let mut owed: HashSet<Element> = owed.collect();
        loop {
            let (is_last, deadline) = (self.is_late(), Instant::now() + self.patience(node));
            let shown = reader.read_until(call, deadline, |_| self.is_stopped());
            let shown = shown.await?;
            let missing = &owed - &HashSet::from_iter(shown.iter().copied());
            let is_delivering = call.is_stream() && missing.len() < owed.len();
            if missing.is_empty() {
                return Ok(shown);
            } else if self.is_stopped() {
                reader.leave_unanswered(call);
                return Ok(shown);
            } else if is_last && !is_delivering {
                return Ok(shown);
            }
            if call.is_stream() {
                owed = missing;
            }
            if !is_delivering {
                sleep(POLL_PAUSE).await;
            }
        }
    }

    /// Does nothing unless the workload has a grammar.
    async fn dump(&self, readers: &mut Readers) {
        let dumps = readers.iter_mut().map(|(node, reader)| async move {
            if !self.unanswered.lock().contains_key(node)
                && let Err(why) = reader.dump_all(self.patience(*node)).await
            {
                self.note_unanswered(*node, "dump", why);
            }
        });
        join_all(dumps).await;
        if self
            .unanswered
            .lock()
            .keys()
            .all(|it| self.context.excuse_for_damage(*it))
        {
            copies::compare(self.context).await;
        }
    }

    fn note_unanswered(&self, node: NodeId, f: &'static str, why: Unserved) {
        self.unanswered.lock().entry(node).or_insert((f, why));
    }

    fn outcome(self) -> StepOutcome {
        let (context, mut failed) = (self.context, self.unanswered.into_inner());
        failed.retain(|node, _| !context.excuse_for_damage(*node));
        if context.lacks_majority() {
            failed.clear();
        }
        StepOutcome::of(failed.iter().map(|(node, (f, why))| {
            unanswered(
                &format!("{f} through {}", context.topology.name(*node)),
                why,
            )
        }))
    }
}
