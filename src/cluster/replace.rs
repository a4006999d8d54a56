//! Replaces a member of the cluster, through the target's driver or its `replace` command.

use std::time::Duration;

use tokio::time::timeout;

use super::Cluster;
use super::nodes::TARGETED;
use crate::node::NodeId;

const REPLACE_TIMEOUT: Duration = Duration::from_secs(3);

impl Cluster {
    /// Asks the other nodes, one at a time, to replace `node`. Stops at the first success.
    pub(super) async fn replace_by_others(&self, node: NodeId) -> Result<String, String> {
        let mut refusals = Vec::new();
        for other in self.all().filter(|other| *other != node) {
            let replaced = match self.target.description.replace.as_slice() {
                [] => {
                    let seat = self.seat(other, &self.watch);
                    let replaced = timeout(REPLACE_TIMEOUT, self.target.replace(&seat, node));
                    let late = |_| Err(format!("no answer within {REPLACE_TIMEOUT:?}"));
                    replaced.await.unwrap_or_else(late)
                }
                command => {
                    let mut task = self.task(other, command)?;
                    task.set_env(TARGETED, &node.to_string());
                    let ran = task.run_aside().await.map_err(|failed| failed.why);
                    ran.map(|()| format!("replaced by {other}"))
                }
            };
            match replaced {
                Ok(replaced) => return Ok(replaced),
                Err(refusal) => refusals.push(format!("{other}: {refusal}")),
            }
        }
        Err(format!("cannot replace {node}: {}", refusals.join("; ")))
    }
}
