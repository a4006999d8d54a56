//! The interface that a simulated cluster presents to clients and the runner.

use std::hash::{DefaultHasher, Hasher};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::expiring::Tolerance;
use faultbench_stores::StoreKind;
use faultbench_stores::protocol::{ClientError, Op, Reply, Status, Token};
use faultbench_stores::simulation::Nodes;
use faultbench_stores::store::CallError;
use faultbench_workloads::Call;
use futures_util::future::{BoxFuture, join_all};
use rand::Rng;
use tokio::time::{Instant, sleep, timeout};

use super::wires::Wires;
use crate::backend::drive::{Deployment, Ending};
use crate::faults::Needs;
use crate::plan::Plan;
use crate::runner::client::{Client, EndingRules, System};
use crate::seed::Seed;
use crate::targets::embedded::node_status;
use crate::targets::embedded::session::{Session, Way};
use crate::targets::template::Template;
use crate::targets::{self, NodeStatus, Target, one_leads};
use crate::topology::node::NodeId;
use crate::verdict::logs::failure::FailureOutput;

/// Timeout for a status request. A paused node never responds.
const STATUS_WITHIN: Duration = Duration::from_millis(300);
const READY_POLL: Duration = Duration::from_millis(20);

/// Nodes of one store inside this process.
pub struct Cluster {
    pub(super) nodes: Arc<dyn Nodes>,
    pub(super) wires: Arc<Wires>,
    pub(super) target: Target,
    pub(super) needs: Needs,
    size: usize,
}

/// Converts to the stores' node ids, which start at 1.
pub(super) fn id(node: NodeId) -> u64 {
    node.0 as u64 + 1
}

impl Cluster {
    /// Creates a plan's cluster without starting it. Fails on invalid target or network options.
    pub fn new(store: &StoreKind, plan: &Plan) -> Result<Cluster, String> {
        let setting = &plan.setting;
        let target = targets::build(setting)?;
        // The addresses are never dialed; the stores only derive the membership from them.
        let addresses = vec![Ipv4Addr::LOCALHOST; setting.nodes];
        let place = target.place(NodeId(0), &addresses, Path::new("."));
        let config = target.render(&Template::of("{config}"), &place);
        let wires = Arc::new(Wires::new(setting.nodes, setting.seed, &setting.network)?);
        let seed = Seed(setting.seed).stream("nodes", 0).next_u64();
        let nodes = store.simulate(&config, seed, Arc::clone(&wires) as _);
        Ok(Cluster {
            nodes: nodes.map_err(|error| format!("invalid options for {}: {error}", store.name))?,
            wires,
            target,
            needs: Needs::of(plan.faults.iter().map(|planned| &planned.fault)),
            size: setting.nodes,
        })
    }

    pub(super) fn all(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        NodeId::all(self.size)
    }

    /// Waits until every node is ready. If the store has a leader, all nodes must report the same
    /// leader.
    pub(super) async fn until_serving(&self, within: Duration) -> Result<(), String> {
        let ready = || async {
            let statuses = self.statuses().await;
            if self.target.says_leader() {
                one_leads(&statuses).map(drop)
            } else {
                serve(&statuses)
            }
        };
        until(within, ready).await
    }

    /// A node's status; `None` if the node is down or does not respond.
    pub(super) async fn status(&self, node: NodeId) -> Option<Status> {
        let status = timeout(STATUS_WITHIN, self.nodes.status(id(node)));
        status.await.ok().flatten()
    }

    pub(super) async fn statuses(&self) -> Vec<Option<NodeStatus>> {
        let statuses = join_all(self.all().map(|node| self.status(node))).await;
        statuses
            .into_iter()
            .map(|status| status.as_ref().map(node_status))
            .collect()
    }

    /// A digest of all messages and the history.
    pub fn trace(&self, history: &[u8]) -> u64 {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(self.nodes.trace());
        hasher.write(history);
        hasher.finish()
    }
}

fn serve(statuses: &[Option<NodeStatus>]) -> Result<(), String> {
    let silent = statuses.iter().position(Option::is_none);
    silent.map_or(Ok(()), |node| {
        Err(format!("{} did not serve", NodeId(node)))
    })
}

/// Polls `look` until it succeeds. Returns its last error on timeout.
async fn until<F>(within: Duration, look: impl Fn() -> F) -> Result<(), String>
where
    F: Future<Output = Result<(), String>>,
{
    let deadline = Instant::now() + within;
    while let Err(why) = look().await {
        if Instant::now() >= deadline {
            return Err(format!("{why} after {within:.1?}"));
        }
        sleep(READY_POLL).await;
    }
    Ok(())
}

impl Deployment for Cluster {
    fn until_ready(&self, within: Duration) -> BoxFuture<'_, Result<Duration, String>> {
        Box::pin(async move {
            let start = Instant::now();
            for node in self.all() {
                self.nodes.start(id(node), false);
            }
            self.until_serving(within).await?;
            Ok(start.elapsed())
        })
    }

    fn finish(&self) -> Ending {
        let describe = |(id, how)| {
            format!(
                "{} exited unexpectedly: {how}",
                NodeId::numbered(id as usize)
            )
        };
        let crashes = self.nodes.crashes();
        let first = crashes.iter().take(1).flat_map(|(_, how)| how.lines());
        Ending {
            noticed: Vec::new(),
            failure_output: FailureOutput::of(first.map(str::to_owned).collect()),
            crashes: crashes.into_iter().map(describe).collect(),
            damage: None,
            stop_command: None,
        }
    }
}

impl System for Cluster {
    fn connect(&self, node: NodeId) -> Box<dyn Client> {
        let moves = self.target.description.clients.moves();
        let way = Direct {
            nodes: Arc::clone(&self.nodes),
            first: if moves { 0 } else { node.0 },
        };
        Box::new(if moves {
            Session::new(way, self.size, node.0)
        } else {
            Session::new(way, 1, 0)
        })
    }

    fn expiry(&self) -> Tolerance {
        self.target.description.expiry.tolerance()
    }

    fn supports(&self, call: &Call) -> bool {
        self.target.description.supports(call)
    }

    /// A simulated node says itself whether it has caught up.
    fn ending_rules(&self) -> EndingRules {
        EndingRules {
            may_cut_off: false,
            ..self.target.description.ending_rules()
        }
    }

    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.until_serving(within).await?;
            let caught_up = || async {
                for node in self.all() {
                    let status = self.status(node).await;
                    if !status.is_some_and(|status| status.caught_up) {
                        return Err(format!("{node} had not caught up"));
                    }
                }
                Ok(())
            };
            until(within, caught_up).await
        })
    }
}

/// Connects a client to simulated nodes. The client's node index 0 refers to node `first`.
struct Direct {
    nodes: Arc<dyn Nodes>,
    first: usize,
}

impl Way for Direct {
    fn ask<'a>(
        &'a mut self,
        node: usize,
        op: &'a Op,
        session: &'a mut Token,
    ) -> BoxFuture<'a, Result<Reply, ClientError>> {
        let node = id(NodeId(self.first + node));
        Box::pin(async move {
            match self.nodes.ask(node, op.clone(), session.clone()).await {
                Ok((reply, seen)) => {
                    *session = seen;
                    Ok(reply)
                }
                Err(CallError::NotSent(error)) => Err(ClientError::NotSent(error)),
                Err(CallError::InDoubt(error)) => Err(ClientError::InDoubt(error)),
            }
        })
    }
}
