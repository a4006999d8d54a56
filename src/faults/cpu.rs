//! CPU throttling, modeled on container quotas. A node gets a fixed amount of CPU time per period.
//! When the node has used that time, it is stopped until the next period.
//!
//! Unlike cgroups, this method needs no privileges, and needs no cleanup if faultbench is killed.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use tokio::time::Instant;

use super::effects::{Data, Declaration, Effects, Links, Members, Process};
use super::evidence::{Evidence, Injection, active};
use super::selector::SelectedNodes;
use super::task::{FaultEnd, FaultTask};
use super::testbed::Testbed;
use super::{Action, Family, Mode, Scope, Strength, blocking};
use crate::faults::link::units::Share;
use crate::topology::node::NodeId;

pub const FAMILY: Family = Family {
    name: "cpu",
    about: "throttle nodes to a share of one CPU",
    strikes: Scope::Nodes,
    modes: &[Mode::unnamed(Strength::Drawn {
        example: "10%",
        draw: |rng| {
            let ppm = 10_000 * rng.random_range(1..=20);
            Arc::new(Quota(Share { ppm }))
        },
        parse: |text| Ok(Arc::new(Quota(text.parse()?))),
    })],
    bearable: true,
    usual: &["one", "minority", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::Runs,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(&FAMILY, &[("", EFFECTS)]);

/// The quota period. The kernel and container engines use the same value by default.
const PERIOD: Duration = Duration::from_millis(100);
const POLL_MIN: Duration = Duration::from_millis(2);

/// The share of one CPU that a node may use.
#[derive(Debug)]
struct Quota(Share);

impl fmt::Display for Quota {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", FAMILY.name, self.0)
    }
}

impl Action for Quota {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let quota = PERIOD.mul_f64(self.0.fraction());
        let hold = |&node: &NodeId| {
            // Fail early if the node's CPU usage cannot be read.
            testbed.resources()?.cpu_time(node)?;
            let (name, testbed) = (testbed.name(node), Arc::clone(testbed));
            let held = FaultTask::begin(|fault| Throttled::hold(testbed, node, quota, fault));
            Ok((name, held))
        };
        let nodes: Result<_, String> = selected.nodes.iter().map(hold).collect();
        let what = format!("{self} {}", selected.nodes_in_words);
        Ok(active(what, heal(nodes?)))
    }
}

async fn heal(nodes: Vec<(String, FaultTask<Result<Throttled, String>>)>) -> Evidence {
    let (mut held_back, mut not) = (Vec::new(), Vec::new());
    for (node, held) in nodes {
        match held.end().await {
            Some(Ok(held)) if held.times > 0 => held_back.push(format!("{node} {held}")),
            Some(Ok(held)) => not.push(format!("{node} stayed within its quota: {held}")),
            Some(Err(error)) => not.push(error),
            None => not.push(format!("the task throttling {node} panicked")),
        }
    }
    if held_back.is_empty() {
        Evidence::indeterminate(not.join("; "))
    } else {
        Evidence::installed([held_back, not].concat().join("; "))
    }
}

#[derive(Debug, Default)]
struct Throttled {
    periods: u32,
    /// The number of periods in which the node exhausted its quota.
    times: u32,
    used: Duration,
    lasted: Duration,
}

impl Throttled {
    /// Enforces the quota until the fault ends.
    async fn hold(
        testbed: Arc<dyn Testbed>,
        node: NodeId,
        quota: Duration,
        mut fault: FaultEnd,
    ) -> Result<Throttled, String> {
        let mut held = Throttled::default();
        let begun = Instant::now();
        let mut lasts = true;
        while lasts {
            held.periods += 1;
            let end = begun + PERIOD * held.periods;
            let before = testbed.resources()?.cpu_time(node)?;
            let mut used = Duration::ZERO;
            while lasts && used < quota && Instant::now() < end {
                // Sleep for half of the remaining quota, then check the node's usage again.
                lasts = fault.sleep(((quota - used) / 2).max(POLL_MIN)).await;
                // CPU time resets to zero if the node restarts.
                used = testbed.resources()?.cpu_time(node)?.saturating_sub(before);
            }
            held.used += used;
            if lasts && used >= quota {
                held.times += 1;
                blocking(|| testbed.resources()?.hold_back(node, true))?;
                lasts = fault.sleep(end - Instant::now()).await;
                blocking(|| testbed.resources()?.hold_back(node, false))?;
            }
        }
        held.lasted = begun.elapsed();
        Ok(held)
    }
}

impl fmt::Display for Throttled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Throttled { periods, times, .. } = self;
        let share = 100.0 * self.used.as_secs_f64() / self.lasted.as_secs_f64();
        write!(
            f,
            "used {share:.1}% of a CPU, throttled in {times} of {periods} periods"
        )
    }
}
