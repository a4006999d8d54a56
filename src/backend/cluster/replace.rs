//! Removes or replaces a member of the cluster, through the target's driver or its commands.

use std::time::Duration;

use tokio::time::timeout;

use super::Cluster;
use super::nodes::TARGETED;
use crate::topology::node::NodeId;

const REPLACE_TIMEOUT: Duration = Duration::from_secs(3);

impl Cluster {
    /// Asks the other nodes in turn to remove or replace `node`. Stops at the first success.
    pub(super) async fn remove_by_others(
        &self,
        node: NodeId,
        add_back: bool,
    ) -> Result<String, String> {
        let description = &self.target.description;
        let (verb, command) = if add_back {
            ("replace", &description.replace)
        } else {
            ("remove", &description.remove)
        };
        let mut refusals = Vec::new();
        let name = self.topology.name(node);
        for other in self.topology.servers().filter(|other| *other != node) {
            let by = self.topology.name(other);
            let replaced = match command.as_slice() {
                [] => {
                    let location = self.location(other, &self.watch);
                    let replaced = timeout(
                        REPLACE_TIMEOUT,
                        self.target.remove(&location, node, add_back),
                    );
                    let late = |_| Err(format!("no answer within {REPLACE_TIMEOUT:?}"));
                    replaced.await.unwrap_or_else(late)
                }
                command => {
                    let mut task = self.task(other, command)?;
                    task.set_env(TARGETED, &name);
                    let ran = task.run_async().await.map_err(|failed| failed.why);
                    ran.map(|()| format!("{verb}d by {by}"))
                }
            };
            match replaced {
                Ok(replaced) => return Ok(replaced),
                Err(refusal) => refusals.push(format!("{by}: {refusal}")),
            }
        }
        Err(format!("cannot {verb} {name}: {}", refusals.join("; ")))
    }
}
