//! Injects faults into a simulated cluster.

use std::time::Duration;

use faultbench_stores::protocol::{Op, Reply, Token};
use faultbench_stores::simulation::{self, Forgotten};
use futures_util::future::BoxFuture;

use super::cluster::{Cluster, id};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::skew::Skew;
use crate::faults::testbed::{
    ClockSeen, Clocks, Contents, Disks, Leaders, Links, Membership, Pause, PowerCut, Processes,
    Restarts, StartMode, Testbed,
};
use crate::targets::newest_leader;
use crate::topology::Topology;
use crate::topology::node::NodeId;

const LEADER_POLL: Duration = Duration::from_millis(200);

impl Testbed for Cluster {
    fn topology(&self) -> Topology {
        Topology::of(self.all().count())
    }

    fn clients_keep_to_their_node(&self) -> bool {
        self.target.description.clients_keep_to_their_node()
    }

    fn recovery_deadline(&self) -> Duration {
        self.target.recovery_deadline
    }

    fn heal_all(&self) -> Result<(), String> {
        self.wires.lift_all();
        for node in self.all() {
            self.nodes.set_clock(id(node), 0, 1.0);
            self.nodes.resume(id(node));
            self.nodes.start(id(node), false);
        }
        Ok(())
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn restarts(&self) -> Result<&dyn Restarts, String> {
        Ok(self)
    }

    fn disks(&self) -> Result<&dyn Disks, String> {
        Ok(self)
    }

    fn clocks(&self) -> Result<&dyn Clocks, String> {
        Ok(self)
    }

    fn membership(&self) -> Result<&dyn Membership, String> {
        Ok(self)
    }
}

impl Processes for Cluster {
    fn kill(&self, node: NodeId) -> Result<Option<String>, String> {
        let was_up = self.nodes.kill(id(node));
        Ok(was_up.then(|| format!("{node} was killed")))
    }

    fn start(&self, node: NodeId) -> Result<(), String> {
        self.start_as(node, StartMode::Usual)
    }

    fn pause(&self, node: NodeId) -> Result<Option<Pause>, String> {
        Ok(self.nodes.pause(id(node)).then(|| Pause {
            incarnation: self.nodes.lives(id(node)),
            processes: 1,
            threads: 1,
        }))
    }

    fn is_paused(&self, node: NodeId, pause: &Pause) -> bool {
        self.nodes.is_paused(id(node)) && self.nodes.lives(id(node)) == pause.incarnation
    }

    fn resume(&self, node: NodeId, pause: &Pause) -> Result<bool, String> {
        Ok(self.is_paused(node, pause) && self.nodes.resume(id(node)))
    }
}

impl Links for Cluster {
    fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        self.wires.impose(links, conditions)
    }

    fn lift(&self, imposed: Imposed) {
        self.wires.lift(imposed);
    }

    fn is_cut(&self, link: Link) -> bool {
        self.wires.is_cut(link)
    }

    fn counters(&self, link: Link) -> LinkCounters {
        self.wires.counters(link)
    }
}

impl Leaders for Cluster {
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(async { newest_leader(&self.statuses().await) })
    }

    fn polled_every(&self) -> Option<Duration> {
        self.target.says_leader().then_some(LEADER_POLL)
    }

    fn leads(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let status = self.status(node).await;
            status.is_some_and(|status| status.leader == Some(id(node)))
        })
    }
}

impl Restarts for Cluster {
    /// Same as a kill. In real runs, the embedded stores also exit immediately on SIGTERM.
    fn stop(&self, node: NodeId) -> Result<Option<String>, String> {
        self.kill(node)
    }

    fn start_as(&self, node: NodeId, mode: StartMode) -> Result<(), String> {
        match mode {
            StartMode::Usual | StartMode::Joining => {
                self.nodes.start(id(node), mode == StartMode::Joining);
                Ok(())
            }
            StartMode::Removed | StartMode::Upgraded | StartMode::Drifted => {
                Err("simulated nodes cannot change their program or settings".to_owned())
            }
        }
    }

    fn until_serves(&self, _node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(self.until_serving(self.recovery_deadline()))
    }

    /// Simulated nodes have no command lines.
    fn commands(&self, _node: NodeId) -> Result<Vec<String>, String> {
        Ok(Vec::new())
    }
}

impl Disks for Cluster {
    fn empty_disk(&self, node: NodeId) -> Result<Contents, String> {
        let bytes = self.nodes.empty_disk(id(node)) as u64;
        Ok(Contents {
            files: u64::from(bytes > 0),
            bytes,
        })
    }

    fn cut_power(&self, node: NodeId, tear: Option<u64>) -> Result<Option<PowerCut>, String> {
        let cut = simulation::PowerCut {
            tear,
            strict_names: self.needs.strict_names,
        };
        let observed = |Forgotten { bytes, name }| {
            let name = if name { " and the file's name" } else { "" };
            format!("{node} was powered off and lost {bytes} bytes{name}")
        };
        let forgotten = self.nodes.cut_power(id(node), cut);
        Ok(forgotten.map(|forgotten| PowerCut {
            observed: observed(forgotten),
            forgot: forgotten.bytes > 0 || forgotten.name,
            was_written: self.nodes.has_data(id(node)),
            discarded: None,
        }))
    }
}

impl Clocks for Cluster {
    fn set_clock(&self, node: NodeId, skew: Skew) -> Result<(), String> {
        let Skew { offset_ns, rate } = skew;
        self.nodes.set_clock(id(node), offset_ns, rate);
        Ok(())
    }

    fn ahead(&self) -> Vec<i64> {
        // Only clock faults change the clocks, so skip the work if the plan has none.
        let all = self.all().filter(|_| self.needs.clocks);
        all.map(|node| self.nodes.clock_ahead_ns(id(node)))
            .collect()
    }

    fn read_clock(&self, node: NodeId) -> Result<ClockSeen, String> {
        Ok(ClockSeen {
            offset_ns: self.nodes.clock_ahead_ns(id(node)),
            processes: usize::from(self.nodes.is_up(id(node))),
        })
    }
}

impl Membership for Cluster {
    fn replace_member(&self, node: NodeId) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async move {
            let mut refusals = Vec::new();
            for other in self.all().filter(|other| *other != node) {
                let replace = Op::Replace { node: id(node) };
                match self.nodes.ask(id(other), replace, Token::default()).await {
                    Ok((Reply::Ok(_), _)) => {
                        return Ok(format!("{other} replaced it with a new member"));
                    }
                    Ok((refused, _)) => refusals.push(format!("{other}: {refused:?}")),
                    Err(error) => refusals.push(format!("{other}: {error}")),
                }
            }
            Err(refusals.join("; "))
        })
    }
}
