//! One client of a reference instance. It waits until the instance serves, and tells a lasting
//! refusal from a temporary one.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::grammar::{Generator, GrammarCall, Group, Operation, refusal};
use faultbench_workloads::{Call, Failure, Outcome, Workload};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::backend::cluster::Cluster;
use crate::faults::testbed::Testbed;
use crate::runner::client::{Client, System};
use crate::runner::groups::{Made, MadeOnGroup};
use crate::topology::node::NodeId;

pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// The unrelated groups count down from this one.
const LAST_UNRELATED: u32 = 999_998;
const UNRELATED_OPERATIONS_MAX: usize = 24;
const WITNESSES_MAX: usize = 6;
/// An instance's first lasting refusal must outlast an election.
const FIRST_REFUSAL_LASTS: Duration = Duration::from_secs(1);

/// What all clients of one instance share.
pub(super) struct Instance<'a> {
    pub cluster: &'a Cluster,
    pub generator: &'a Generator,
    pub made: &'a Made,
    /// For each call.
    pub within: Duration,
    pub unrelated_groups: AtomicU32,
    pub has_refused: Mutex<bool>,
}

pub(super) struct Connection<'a> {
    instance: &'a Instance<'a>,
    client: Box<dyn Client>,
    pub node: NodeId,
}

pub(super) struct Unanswered {
    pub f: &'static str,
    pub why: String,
    /// The store may have got the call.
    pub was_sent: bool,
}

impl Instance<'_> {
    pub fn unrelated_group(&self) -> Group {
        let next = || {
            Group(
                LAST_UNRELATED
                    .saturating_sub(self.unrelated_groups.fetch_add(1, Ordering::Relaxed)),
            )
        };
        let mut names = std::iter::repeat_with(next);
        names
            .find(|name| !self.made.groups.contains_key(name))
            .unwrap_or_default()
    }

    fn originals(&self) -> impl Iterator<Item = &MadeOnGroup> + Clone {
        self.made
            .groups
            .values()
            .filter(|made| !made.answered.is_empty())
    }
}

impl<'a> Connection<'a> {
    pub fn new(instance: &'a Instance<'a>, node: NodeId) -> Connection<'a> {
        let client = instance.cluster.connect(node);
        Connection {
            instance,
            client,
            node,
        }
    }

    /// Repeats some of the run's groups under other names. Nothing depends on their outcomes, so
    /// they can be sent again until the instance serves.
    pub async fn send_unrelated_groups(&mut self, count: usize) -> Result<(), Unanswered> {
        let (instance, began) = (self.instance, Instant::now());
        for original in instance.originals().cycle().take(count) {
            while let Err(unanswered) = self.copy(original).await {
                if began.elapsed() >= instance.within || instance.cluster.has_crashed() {
                    return Err(unanswered);
                }
                sleep(RETRY_PAUSE).await;
            }
        }
        self.call(&instance.generator.probe()).await.map(drop)
    }

    async fn copy(&mut self, original: &MadeOnGroup) -> Result<(), Unanswered> {
        let (group, mut remembered) = (
            self.instance.unrelated_group(),
            self.instance.generator.remembered(),
        );
        for (_, operation) in original.answered.iter().take(UNRELATED_OPERATIONS_MAX) {
            let Some(sent) = remembered.fill(&Operation {
                group,
                ..operation.clone()
            }) else {
                break;
            };
            remembered.note(operation, &self.call(&GrammarCall::Op(sent).into()).await?);
        }
        Ok(())
    }

    /// Whether the node serves the first operations of one of the run's groups, up to one that is
    /// like the refused one.
    async fn serves_others(&mut self, refused: &Operation) -> bool {
        let instance = self.instance;
        let (group, mut served) = (instance.unrelated_group(), 0);
        let witnesses = instance.originals().take(1).flat_map(|made| &made.answered);
        for (_, witness) in Vec::from_iter(witnesses.take(WITNESSES_MAX)) {
            let own = Operation {
                group,
                ..witness.clone()
            };
            let Some(sent) = instance.generator.remembered().fill(&own) else {
                break;
            };
            match self.call_once(&GrammarCall::Op(sent).into()).await {
                Outcome::Ok(_) => served += 1,
                _ => return served > 0 && witness.name == refused.name,
            }
        }
        served > 0
    }

    pub async fn call_once(&mut self, call: &Call) -> Outcome {
        let within = self.instance.within;
        let outcome = timeout(within, self.client.call(call)).await;
        let late = |_| {
            Outcome::Info(format!(
                "no response within {within:?} (--recovery-deadline)"
            ))
        };
        let outcome = outcome.unwrap_or_else(late);
        if !matches!(outcome, Outcome::Ok(_) | Outcome::Fail(_)) {
            self.client = self.instance.cluster.connect(self.node);
        }
        outcome
    }

    /// Tries the next node while the call has certainly had no effect. A refusal is the response
    /// once every node has given it twice, while other operations were served.
    pub async fn call(&mut self, call: &Call) -> Result<Value, Unanswered> {
        let (
            Instance {
                cluster,
                within,
                has_refused,
                ..
            },
            began,
        ) = (self.instance, Instant::now());
        let (servers, mut refusals, mut served) = (cluster.topology().servers().count(), 0, 0);
        loop {
            let (why, was_sent) = match self.call_once(call).await {
                Outcome::Ok(returned) => return Ok(call.ok_value(returned)),
                Outcome::Fail(Failure::Unavailable(error))
                    if began.elapsed() < *within && !cluster.has_crashed() =>
                {
                    if let Call::Grammar { call } = call
                        && let GrammarCall::Op(operation) = &**call
                    {
                        let is_old = *has_refused.lock() || began.elapsed() >= FIRST_REFUSAL_LASTS;
                        if refusals >= 2 * servers && served >= 2 && is_old {
                            *has_refused.lock() = true;
                            return Ok(Value::List(vec![refusal(&error); call.requests().len()]));
                        }
                        served += usize::from(self.serves_others(operation).await);
                    }
                    refusals += 1;
                    *self = Connection::new(self.instance, NodeId((self.node.0 + 1) % servers));
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                Outcome::Fail(failure) => (failure.reason().to_owned(), false),
                Outcome::ClientEnded(why) | Outcome::ClientBroken(why) => (why, false),
                Outcome::Info(why) | Outcome::Malformed(why) => (why, true),
            };
            return Err(Unanswered {
                f: call.f(),
                why,
                was_sent,
            });
        }
    }
}
