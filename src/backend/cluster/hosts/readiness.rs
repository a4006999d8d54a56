//! Checks that the store serves clients, and that the run's keys are unused. The calls in this
//! module are not part of the history.

use std::time::{Duration, Instant};

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Failure, Outcome};
use tokio::time::{sleep, timeout};

use super::Hosts;
use crate::backend::cluster::nodes::Nodes;
use crate::runner::client::{Client, System};
use crate::targets::json;
use crate::topology::node::NodeId;

/// The timeout for one call, including the startup of a client program.
const CALL_WITHIN: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const SHOWN_CHARS_MAX: usize = 60;

impl Hosts {
    /// Waits until the node accepts connections and answers a read.
    pub(super) async fn until_node_serves(&self, node: NodeId) -> Result<(), String> {
        let (start, within) = (Instant::now(), self.target.recovery_deadline);
        while let Err(why) = self.serves(node).await {
            if start.elapsed() >= within {
                let host = &self.hosts[node.0];
                return Err(format!(
                    "{host} did not serve clients within {within:.1?} (--recovery-deadline): {why}"
                ));
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(())
    }

    async fn serves(&self, node: NodeId) -> Result<(), String> {
        if !self.target.description.serves_clients(node) {
            // This machine may have no route to the other roles.
            let answer = self.host(node).ask("if fb_listens; then echo open; fi")?;
            return (answer == "open")
                .then_some(())
                .ok_or("its port is closed".to_owned());
        }
        let location = self.monitor(node);
        let prepare = async {
            let connected = location.dial_tcp(location.server()).await;
            connected.map_err(|error| error.to_string())?;
            self.target.prepare(&location).await
        };
        let prepared = timeout(CALL_WITHIN, prepare).await;
        prepared.map_err(|_| format!("no response within {CALL_WITHIN:?}"))??;
        let probe = self.workload.probe();
        // Skip the read if the workload has setup calls, because reads may fail before setup.
        if probe.is_read() && self.workload.setup().is_empty() {
            call(&mut *self.connect(node), &probe).await?;
        }
        Ok(())
    }

    /// Fails if the workload's first keys hold old data, which a checker would report as an
    /// anomaly.
    pub(super) async fn check_keys_unused(&self) -> Result<(), String> {
        let mut client = self.connect(NodeId(0));
        let reads = [self.workload.probe()]
            .into_iter()
            .chain(self.workload.final_reads(1));
        for read in reads.filter(shows_old_data) {
            let start = Instant::now();
            let found = loop {
                match call(&mut *client, &read).await {
                    Ok(found) => break found,
                    Err(why) if start.elapsed() >= self.target.recovery_deadline => {
                        return Err(format!(
                            "cannot check that the run's keys are unused: {why}"
                        ));
                    }
                    Err(_) => client = self.connect(NodeId(0)),
                }
                sleep(RETRY_PAUSE).await;
            };
            if !is_empty(&read, &found) {
                let found: String = json::of(&found)
                    .to_string()
                    .chars()
                    .take(SHOWN_CHARS_MAX)
                    .collect();
                return Err(format!(
                    "the client sees data from an earlier run: `{}` returned {found} before this \
                     run wrote anything; pass {{run}} to the client and make it part of every key, \
                     or set `wipe`",
                    read.f()
                ));
            }
        }
        Ok(())
    }
}

/// Returns the call's result, or nil if it has none. Fails if the store is unavailable.
async fn call(client: &mut dyn Client, call: &Call) -> Result<Value, String> {
    match timeout(CALL_WITHIN, client.call(call)).await {
        Ok(Outcome::Ok(found)) => Ok(found.unwrap_or_default()),
        Ok(Outcome::Fail(Failure::Unavailable(why)) | Outcome::Info(why)) => Err(why),
        // Ignore other failures here. If the client is broken, the runner will report it.
        Ok(_) => Ok(Value::Nil),
        Err(_) => Err(format!("no response within {CALL_WITHIN:?}")),
    }
}

/// Whether the call could reveal data from an earlier run. Old bank accounts are harmless, because
/// their total never changes.
fn shows_old_data(call: &Call) -> bool {
    matches!(
        call,
        Call::Read { .. }
            | Call::ReadSet
            | Call::ReadCounter
            | Call::Txn { .. }
            | Call::Dequeue
            | Call::KeyValue { .. }
    )
}

fn is_empty(read: &Call, found: &Value) -> bool {
    match (read, found) {
        (_, Value::Nil) | (Call::ReadCounter, Value::Int(0)) => true,
        (Call::Txn { .. }, Value::List(steps)) => steps.iter().all(|step| match step {
            Value::List(step) => step
                .last()
                .is_none_or(|found| is_empty(&Call::ReadSet, found)),
            _ => true,
        }),
        (_, Value::List(elements) | Value::Set(elements)) => elements.is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use faultbench_workloads::{Step, ints};

    use super::*;

    #[test]
    fn old_data_is_recognized_in_every_kind_of_read() {
        let txn = Call::Txn {
            ops: vec![Step::Read { key: 3 }],
        };
        let list = |found: &[i64]| txn.txn_value([Some(found)].into_iter()).unwrap();
        for (read, unused, used) in [
            (Call::Read { key: 0 }, Value::Nil, Value::Int(0)),
            (Call::ReadCounter, Value::Int(0), Value::Int(1)),
            (Call::ReadSet, ints(&[]), ints(&[0])),
            (txn.clone(), list(&[]), list(&[0])),
        ] {
            assert!(
                is_empty(&read, &unused) && !is_empty(&read, &used),
                "{read:?}"
            );
        }
    }
}
