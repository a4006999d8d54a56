//! Shows that a store which may lose writes under faults keeps them again once it has healed.
//!
//! Its caveat excuses the history's losses, so the history cannot show that. Here, one update must
//! change what a read answers, and all nodes must come to give the same answers. The reads are not
//! recorded, because they may lag.

use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::call::Step;
use faultbench_workloads::{Call, Outcome};
use tokio::time::{Instant, sleep, timeout};

use super::RunContext;
use super::client::Client;
use super::worker::Worker;
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// An update, and the read that shows it.
struct Probe {
    update: Call,
    read: Call,
}

impl Probe {
    /// `None` if the workload has no read that shows an update and changes nothing.
    fn of(context: &RunContext, n: u64) -> Option<Probe> {
        let examples = context.workload.examples();
        let is_served = |read: &Call| examples.iter().any(|it| is_like(it, read));
        let mut updates = context.workload.final_updates(n).into_iter();
        updates.find_map(|update| {
            let read = read_of(&update).filter(is_served)?;
            Some(Probe { update, read })
        })
    }
}

fn is_like(one: &Call, other: &Call) -> bool {
    discriminant(one) == discriminant(other)
}

fn read_of(update: &Call) -> Option<Call> {
    Some(match *update {
        Call::Write { key, .. } | Call::Inc { key } | Call::Pay { key, .. } => Call::Read { key },
        Call::Add { .. } | Call::Broadcast { .. } => Call::ReadSet,
        Call::Increment { .. } => Call::ReadCounter,
        Call::Txn { ref ops } => {
            let step = ops.iter().find_map(|step| match *step {
                Step::Append { key, .. } => Some(Step::Read { key }),
                Step::Write { key, .. } => Some(Step::ReadRegister { key }),
                _ => None,
            });
            Call::Txn { ops: vec![step?] }
        }
        _ => return None,
    })
}

/// Makes reads through one node.
struct Reader {
    node: NodeId,
    client: Box<dyn Client>,
}

impl Reader {
    /// `None` if the node does not answer. The final reads have judged that.
    async fn answer(&mut self, context: &RunContext, read: &Call) -> Option<Value> {
        let within = context.plan.setting.op_timeout() + context.start_allowance.get();
        match timeout(within, self.client.call(read)).await {
            Ok(Outcome::Ok(answer)) => Some(match (read, answer.unwrap_or_default()) {
                (Call::ReadSet, Value::List(items)) => Value::Set(items),
                (_, answer) => answer,
            }),
            Ok(Outcome::Fail(_)) => None,
            _ => {
                self.client = context.connect(self.node);
                None
            }
        }
    }
}

struct ReadBack<'a> {
    context: &'a Arc<RunContext>,
    readers: Vec<Reader>,
    /// The final reads, which show the data of the load.
    old_reads: Vec<Call>,
}

/// What the nodes' answers say of an update.
enum Seen {
    Everywhere,
    /// No update or no read has succeeded.
    Untested,
    Not(String),
}

/// Says what is wrong if no update comes to show on all nodes. `unused` and the numbers above it
/// belong to no earlier call.
pub(super) async fn make(context: &Arc<RunContext>, issued: u64, unused: u64) -> Option<String> {
    let reader = |node| Reader {
        node,
        client: context.connect(node),
    };
    let mut read_back = ReadBack {
        readers: context.servers().into_iter().map(reader).collect(),
        old_reads: context.workload.final_reads(issued),
        context,
    };
    let start = Instant::now();
    let mut problem = None;
    for (n, writer) in (unused..).zip((0..read_back.readers.len()).cycle()) {
        // A late failover may lose this update too. Each next one gets more time to spread.
        let until = Instant::now() + start.elapsed().max(RETRY_PAUSE);
        match read_back.test(writer, &Probe::of(context, n)?, until).await {
            Seen::Everywhere => return None,
            Seen::Untested => sleep(RETRY_PAUSE).await,
            Seen::Not(why) => problem = Some(why),
        }
        if context.stop.is_requested() || context.recorder.has_failed() {
            return None;
        }
        if start.elapsed() >= context.plan.setting.recovery_deadline() {
            break;
        }
    }
    problem.map(|why| format!("the faults had healed, but after --recovery-deadline, {why}"))
}

impl ReadBack<'_> {
    async fn test(&mut self, writer: usize, probe: &Probe, until: Instant) -> Seen {
        let context = self.context;
        let writer = &mut self.readers[writer];
        let Some(before) = writer.answer(context, &probe.read).await else {
            return Seen::Untested;
        };
        let mut worker = Worker::new(writer.node, context);
        if worker.call(&probe.update).await.is_err() {
            return Seen::Untested;
        }
        loop {
            let seen = self.look(probe, &before).await;
            let is_over = Instant::now() >= until || context.stop.is_requested();
            if is_over || matches!(seen, Seen::Everywhere) {
                return seen;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn look(&mut self, probe: &Probe, before: &Value) -> Seen {
        match self.common_answer(&probe.read).await {
            Ok(Some(answer)) if answer == *before => {
                let f = probe.update.f();
                return Seen::Not(format!("an acknowledged `{f}` still showed in no read"));
            }
            Ok(Some(_)) => {}
            Ok(None) => return Seen::Untested,
            Err(why) => return Seen::Not(why),
        }
        let is_other = |it: &&Call| is_like(it, &probe.read) && **it != probe.read;
        for read in Vec::from_iter(self.old_reads.iter().filter(is_other).cloned()) {
            if let Err(why) = self.common_answer(&read).await {
                return Seen::Not(why);
            }
        }
        Seen::Everywhere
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
