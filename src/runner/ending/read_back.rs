//! Shows that a store which may lose writes under faults keeps them again once it has healed.
//!
//! Its caveat excuses the history's losses, so the history cannot show that. Here, a round of
//! updates must all show, and all nodes must come to give the same answers, on old data too. The
//! reads are not recorded, because they may lag.

use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome};
use tokio::time::{Instant, sleep, timeout};

use crate::runner::RunContext;
use crate::runner::client::Client;
use crate::runner::steps::{ProblemKind, StepOutcome};
use crate::runner::worker::Worker;
use crate::runner::written::Extent;
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// One update would pass a store that drops only some.
const UPDATES_PER_ROUND: usize = 8;
/// How long each round has to show, in recovery deadlines. A late failover may lose an early
/// round, so the last one comes after a whole deadline. It gets another, since replicas may lag.
const WAITS: [f64; 4] = [0.125, 0.25, 0.625, 1.0];

/// An update, and the read that shows it.
struct Probe {
    update: Call,
    read: Call,
}

impl Probe {
    /// `None` if the workload has no read that shows an update and changes nothing.
    fn of(context: &RunContext, n: u64) -> Option<Probe> {
        let examples = context.workload.examples();
        let is_supported = |call: &Call| !context.answers.is_unsupported(call);
        let is_served =
            |read: &Call| is_supported(read) && examples.iter().any(|it| is_like(it, read));
        let updates = context.workload.final_updates(n).into_iter();
        updates.filter(is_supported).find_map(|update| {
            let read = read_of(&update).filter(is_served)?;
            Some(Probe { update, read })
        })
    }
}

fn is_like(one: &Call, other: &Call) -> bool {
    discriminant(one) == discriminant(other)
}

/// `None` for a conditional write, a delete or a key with a lifetime, which may leave no trace.
fn read_of(update: &Call) -> Option<Call> {
    match update {
        Call::Add { .. } | Call::Broadcast { .. } => Some(Call::ReadSet),
        Call::Increment { .. } => Some(Call::ReadCounter),
        _ if update.is_optional() => None,
        _ => update.reads_back().into_iter().next(),
    }
}

fn unanswered(read: &Call) -> String {
    format!("no node answered a `{}` any more", read.f())
}

/// Makes reads through one node.
struct Reader {
    node: NodeId,
    client: Box<dyn Client>,
}

impl Reader {
    /// `None` if the node does not answer. The final reads have judged that.
    async fn answer(&mut self, context: &RunContext, read: &Call) -> Option<Value> {
        if context.answers.is_unsupported(read) {
            return None;
        }
        // After a refusal, the client asks the next node.
        for _ in context.topology.servers() {
            if let Some(answer) = self.ask(context, read).await.ok()? {
                return Some(answer);
            }
        }
        None
    }

    /// `None` if the read was refused. Fails if its outcome is unknown.
    async fn ask(&mut self, context: &RunContext, read: &Call) -> Result<Option<Value>, ()> {
        let within = context.plan.setting.op_timeout() + context.start_allowance.get();
        match timeout(within, self.client.call(read)).await {
            Ok(Outcome::Ok(answer)) => Ok(Some(match (read, answer.unwrap_or_default()) {
                (Call::ReadSet, Value::List(items)) => Value::Set(items),
                // A scan may return its rows in any order.
                (Call::KeyValue { .. }, Value::List(rows)) => Value::Set(rows),
                (_, answer) => answer,
            })),
            Ok(Outcome::Fail(_)) => Ok(None),
            _ => {
                self.client = context.connect(self.node);
                Err(())
            }
        }
    }
}

struct ReadBack<'a> {
    context: &'a Arc<RunContext>,
    readers: Vec<Reader>,
    /// The reads that show the data of the load.
    old_reads: Vec<Call>,
    /// A number that no earlier call has.
    unused: u64,
    /// The reader whose node gets the updates.
    writer: usize,
    /// The client that makes them, once it has connected.
    worker: Option<Worker>,
}

/// The acknowledged updates that one read shows.
struct Made {
    probe: Probe,
    /// What the read answered before the first of them.
    before: Value,
    /// How much they have added to a set or a counter.
    growth: i64,
}

impl Made {
    fn shows_in(&self, answer: &Value) -> bool {
        let size = |answer: &Value| match answer {
            Value::Set(items) => Some(items.len() as i64),
            Value::Nil => Some(0),
            other => other.as_int(),
        };
        match (size(&self.before), size(answer)) {
            (Some(before), Some(now)) if self.growth > 0 => {
                now >= before.saturating_add(self.growth)
            }
            _ => *answer != self.before,
        }
    }
}

fn growth_by(update: &Call) -> i64 {
    match *update {
        Call::Add { .. } | Call::Broadcast { .. } => 1,
        Call::Increment { by } => by,
        _ => 0,
    }
}

/// Fails if no round of updates comes to show on all nodes. `unused` and
/// the numbers above it belong to no earlier call.
pub(super) async fn make(context: &Arc<RunContext>, issued: u64, unused: u64) -> StepOutcome {
    if Probe::of(context, unused).is_none() {
        return StepOutcome::Done;
    }
    let reader = |node| Reader {
        node,
        client: context.connect(node),
    };
    let mut read_back = ReadBack {
        readers: context.servers().into_iter().map(reader).collect(),
        old_reads: (context.recorder)
            .with_written(|it| it.reads(&*context.workload, issued, Extent::All)),
        writer: 0,
        worker: None,
        unused,
        context,
    };
    let Err(why) = read_back.test().await else {
        return StepOutcome::Done;
    };
    if read_back.must_stop() {
        StepOutcome::Missing
    } else {
        let problem = format!("the faults had healed, but after --recovery-deadline, {why}");
        StepOutcome::failed(ProblemKind::Unsettled, problem)
    }
}

impl ReadBack<'_> {
    fn must_stop(&self) -> bool {
        self.context.stop.is_requested() || self.context.recorder.has_failed()
    }

    /// Succeeds only if a round has shown. Otherwise, says what was wrong with the last one.
    async fn test(&mut self) -> Result<(), String> {
        let deadline = self.context.plan.setting.recovery_deadline();
        let mut seen = Ok(());
        for share in WAITS {
            let mut round = Vec::new();
            for _ in 0..UPDATES_PER_ROUND {
                self.update_within(deadline, &mut round).await?;
            }
            seen = self.wait_for(&round, deadline.mul_f64(share)).await;
            if seen.is_ok() || self.must_stop() {
                break;
            }
            self.change_writer();
        }
        seen
    }

    fn change_writer(&mut self) {
        self.writer = (self.writer + 1) % self.readers.len();
        self.worker = None;
    }

    /// Tries the nodes in turn, since some may be replicas.
    async fn update_within(
        &mut self,
        within: Duration,
        round: &mut Vec<Made>,
    ) -> Result<(), String> {
        let until = Instant::now() + within;
        let mut tries = 0;
        loop {
            let made = self.update(round).await;
            tries += 1;
            let is_over = Instant::now() >= until && tries >= self.readers.len();
            if made.is_ok() || is_over || self.must_stop() {
                return made;
            }
            self.change_writer();
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Adds the update to `round` if it is acknowledged.
    async fn update(&mut self, round: &mut Vec<Made>) -> Result<(), String> {
        let context = self.context;
        let probe = Probe::of(context, self.unused).ok_or("the client took no more updates")?;
        self.unused += 1;
        let before = self.any_answer(self.writer, &probe.read).await?;
        let node = self.readers[self.writer].node;
        let worker = self
            .worker
            .get_or_insert_with(|| Worker::new(node, context));
        let served = worker.call(&probe.update).await;
        let f = probe.update.f();
        served.map_err(|why| format!("no more `{f}` succeeded: {}", why.reason()))?;
        let growth = growth_by(&probe.update);
        match round.iter_mut().find(|it| it.probe.read == probe.read) {
            Some(earlier) => earlier.growth += growth,
            None => round.push(Made {
                probe,
                before,
                growth,
            }),
        }
        Ok(())
    }

    /// The answer of the reader `first`, or else that of another one.
    async fn any_answer(&mut self, first: usize, read: &Call) -> Result<Value, String> {
        let (earlier, later) = self.readers.split_at_mut(first);
        for reader in later.iter_mut().chain(earlier) {
            if let Some(answer) = reader.answer(self.context, read).await {
                return Ok(answer);
            }
        }
        Err(unanswered(read))
    }

    async fn wait_for(&mut self, round: &[Made], within: Duration) -> Result<(), String> {
        let until = Instant::now() + within;
        loop {
            let is_last = Instant::now() >= until;
            let seen = self.look(round).await;
            if seen.is_ok() || is_last || self.must_stop() {
                return seen;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn look(&mut self, round: &[Made]) -> Result<(), String> {
        for made in round {
            let read = &made.probe.read;
            let answer = self.common_answer(read).await?;
            if !made.shows_in(&answer.ok_or_else(|| unanswered(read))?) {
                let f = made.probe.update.f();
                return Err(format!("an acknowledged `{f}` still showed in no read"));
            }
        }
        let is_other = |old: &&Call| {
            let mut new = round.iter().map(|it| &it.probe.read);
            new.all(|new| is_like(old, new) && *old != new)
        };
        for read in Vec::from_iter(self.old_reads.iter().filter(is_other).cloned()) {
            self.common_answer(&read).await?;
        }
        Ok(())
    }

    /// The answer of all nodes that give one. Fails if two differ.
    async fn common_answer(&mut self, read: &Call) -> Result<Option<Value>, String> {
        let context = self.context;
        let mut first = None;
        for reader in &mut self.readers {
            let Some(answer) = reader.answer(context, read).await else {
                continue;
            };
            let (node, common) = first.get_or_insert_with(|| (reader.node, answer.clone()));
            if *common != answer {
                let [one, other] = [*node, reader.node].map(|it| context.topology.name(it));
                let f = read.f();
                return Err(format!(
                    "{one} and {other} still gave different answers to the same `{f}`"
                ));
            }
        }
        Ok(first.map(|(_, answer)| answer))
    }
}
