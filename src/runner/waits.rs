//! What a test can wait for between its faults: a leader, and the cluster's recovery.

use std::ops::Range;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::demands::{Demands, Unmet};
use super::overload::CpuMeter;
use super::recovery;
use super::waited::{Awaited, Waited};
use crate::faults::testbed::Leaders;
use crate::text::names;
use crate::topology::Topology;
use crate::topology::node::NodeId;

const LEADER_POLL: Duration = Duration::from_millis(50);

impl Demands {
    /// Waits until every node is ready, and all agree on the leader. Returns the time taken.
    pub async fn recovered(&self) -> Result<Duration, Unmet> {
        let topology = &self.context.topology;
        if let Some(record) = self.unended().iter().find(|it| !it.stopped.is_empty()) {
            let nodes = topology.names(&record.stopped);
            return Err(Unmet::Refused(format!(
                "fault {} keeps {nodes} stopped; end it first",
                record.id
            )));
        }
        let began = Instant::now();
        // The store's time begins when its nodes run again.
        let _ = timeout(self.or_deadline(None), self.until_outages_end()).await;
        let since = Instant::now();
        let recovery = recovery::wait(&self.context, None).await;
        let unserved = recovery.nodes.iter().find_map(|(node, served)| {
            Some(format!(
                "{}: {}",
                topology.name(*node),
                served.as_ref().err()?.reason()
            ))
        });
        let late = unserved
            .or(recovery.unsettled)
            .map(|why| format!("the cluster has not recovered within --recovery-deadline: {why}"));
        self.waits.lock().push(Waited {
            awaited: Awaited::Recovery,
            span_ns: self.span_since(since),
            is_short: false,
            late: late.clone(),
            overload: recovery.overload,
        });
        late.map_or(Ok(began.elapsed()), |it| Err(Unmet::Late(it)))
    }

    fn span_since(&self, began: Instant) -> Range<i64> {
        self.context.time_ns(began)..self.context.time_ns(Instant::now())
    }

    /// Waits until a node leads, and is not the one that is `left_out`.
    pub async fn leader(
        &self,
        role: Option<&str>,
        left_out: Option<NodeId>,
        within: Option<Duration>,
    ) -> Result<NodeId, Unmet> {
        let testbed = self.context.testbed.as_ref();
        let leaders = testbed.and_then(|it| it.leaders());
        let Some(leaders) = leaders.filter(|_| !self.context.plan.setting.leaderless) else {
            return Err(Unmet::Refused(
                "the target does not report its leader; set `leader` in its file".to_owned(),
            ));
        };
        let topology = &self.context.topology;
        let role = role.or_else(|| Some(&topology.role_of(left_out?)?.name));
        let leading = topology
            .roles()
            .iter()
            .filter(|it| it.has_leader)
            .map(|it| &*it.name);
        let all = match role {
            Some(name) => topology
                .only(name)
                .filter(|_| leading.clone().any(|it| it == name)),
            None => Some(topology.leading()),
        };
        let missing = || {
            names::missing(
                "role with a leader",
                role.unwrap_or_default(),
                leading.clone(),
            )
        };
        let all = all.ok_or_else(|| Unmet::Refused(missing()))?;
        let within = self.or_deadline(within);
        let system = &*self.context.system;
        let (began, meter) = (Instant::now(), CpuMeter::start(system, topology));
        let leader = until_one_leads(leaders, &all, left_out, within).await;
        self.waits.lock().push(Waited {
            awaited: Awaited::Leader {
                other_than: left_out,
            },
            span_ns: self.span_since(began),
            is_short: within < self.or_deadline(None),
            late: leader.clone().err(),
            overload: meter.overload(system),
        });
        leader.map_err(Unmet::Late)
    }
}

async fn until_one_leads(
    leaders: &dyn Leaders,
    all: &Topology,
    left_out: Option<NodeId>,
    within: Duration,
) -> Result<NodeId, String> {
    let deadline = Instant::now() + within;
    loop {
        // Followers may still name a dead node, and one that is cut off may name itself.
        let named = leaders.leader_of(all).await;
        let others = all.nodes().filter(|_| named.is_some() && named == left_out);
        for node in named
            .into_iter()
            .chain(others)
            .filter(|it| Some(*it) != left_out)
        {
            if leaders.leads(node).await {
                return Ok(node);
            }
        }
        if Instant::now() >= deadline {
            let other = if left_out.is_some() { "other " } else { "" };
            return Err(format!(
                "no {other}node has become the leader within {within:?}"
            ));
        }
        sleep(LEADER_POLL).await;
    }
}
