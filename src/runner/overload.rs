//! Finds out whether the machine, and not the store, is the reason for a missed deadline.
//!
//! The load average would not tell: a node that hangs does so on a busy machine too. The evidence
//! is that a node was ready to run for most of the time, and was not given a CPU.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::client::{CpuUse, System};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A node is starved if it waits for a CPU for half of the time, and this many times as long as it
/// runs.
const WAITED_PER_RAN_MIN: u32 = 3;
/// Shorter periods say nothing about a machine.
const MEASURED_MIN: Duration = Duration::from_secs(1);
const STALL_POLL: Duration = Duration::from_millis(200);

/// What can be starved. A node looks idle while it waits for its virtual disk or for a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Node(NodeId),
    Disks,
    LateCommands,
}

/// Measures the nodes' CPU use from its creation on.
pub struct CpuMeter {
    start: std::time::Instant,
    before: Vec<(NodeId, CpuUse)>,
    disks_before: CpuUse,
    late_commands_before: CpuUse,
    /// For each node, how often it was seen idle.
    idle_polls: BTreeMap<NodeId, u32>,
    topology: Topology,
}

impl CpuMeter {
    pub fn start(system: &dyn System, topology: &Topology) -> CpuMeter {
        let of = |node| (node, system.cpu_use(node).unwrap_or_default());
        CpuMeter {
            start: std::time::Instant::now(),
            before: topology.nodes().map(of).collect(),
            disks_before: system.cpu_use_of_disks(),
            late_commands_before: system.cpu_use_of_late_commands(),
            idle_polls: BTreeMap::new(),
            topology: topology.clone(),
        }
    }

    /// Describes the first thing that was starved, if any: a node, or something that it waits for.
    pub fn overload(&self, system: &dyn System) -> Option<String> {
        self.overload_among(system, |_| true)
    }

    /// Likewise, for a first start or a join: a series of waits that had the time `within` each.
    /// A node that was started late was there only for the last one.
    pub(crate) fn overload_in_start(
        &self,
        system: &dyn System,
        within: Duration,
    ) -> Option<String> {
        self.first_starved(system, self.start.elapsed().min(within), |_| true)
    }

    pub(super) fn overload_among(
        &self,
        system: &dyn System,
        counts: impl Fn(Part) -> bool,
    ) -> Option<String> {
        self.first_starved(system, self.start.elapsed(), counts)
    }

    fn first_starved(
        &self,
        system: &dyn System,
        elapsed: Duration,
        counts: impl Fn(Part) -> bool,
    ) -> Option<String> {
        let nodes = self.topology.nodes().map(Part::Node);
        let parts = nodes.chain([Part::Disks, Part::LateCommands]);
        let mut counted = parts.filter(|it| counts(*it));
        counted.find_map(|it| starved(self.name(it), self.used(system, it)?, elapsed))
    }

    fn name(&self, part: Part) -> String {
        match part {
            Part::Node(node) => self.topology.name(node),
            Part::Disks => "the virtual disks".into(),
            Part::LateCommands => "the commands that timed out".into(),
        }
    }

    /// To be called at each poll of [`with_longest_stall`].
    pub(super) fn poll(&mut self, system: &dyn System) {
        for node in self.topology.nodes().filter(|it| system.is_idle(*it)) {
            *self.idle_polls.entry(node).or_default() += 1;
        }
    }

    /// The time in which no thread of the node has waited for a CPU. Many threads may wait at once,
    /// so the sum of their waits can cover all the time of a node that is mostly idle.
    pub(super) fn unhindered(&self, system: &dyn System, node: NodeId) -> Duration {
        let waited = self
            .used(system, Part::Node(node))
            .unwrap_or_default()
            .waited;
        let idle = STALL_POLL * self.idle_polls.get(&node).copied().unwrap_or(0);
        self.start.elapsed().saturating_sub(waited).max(idle)
    }

    fn used(&self, system: &dyn System, part: Part) -> Option<CpuUse> {
        Some(match part {
            Part::Node(node) => {
                let (_, before) = self.before.iter().find(|(own, _)| *own == node)?;
                system.cpu_use(node)?.since(*before)
            }
            Part::Disks => system.cpu_use_of_disks().since(self.disks_before),
            Part::LateCommands => system
                .cpu_use_of_late_commands()
                .since(self.late_commands_before),
        })
    }
}

fn starved(
    node: impl std::fmt::Display,
    CpuUse { ran, waited }: CpuUse,
    elapsed: Duration,
) -> Option<String> {
    let is_starved = waited >= elapsed / 2 && waited >= WAITED_PER_RAN_MIN * ran;
    (is_starved && elapsed >= MEASURED_MIN).then(|| {
        format!("in {elapsed:.1?}, {node} ran for {ran:.1?} and waited {waited:.1?} for a CPU")
    })
}

/// Runs `work`, and returns the longest time for which the runner got no turn meanwhile.
pub(super) async fn with_longest_stall<T>(
    work: impl Future<Output = T>,
    mut at_each_poll: impl FnMut(),
) -> (T, Duration) {
    let (mut work, mut longest) = (std::pin::pin!(work), Duration::ZERO);
    loop {
        let asleep = Instant::now();
        let done = tokio::select! {
            biased;
            done = &mut work => Some(done),
            () = sleep(STALL_POLL) => None,
        };
        longest = longest.max(asleep.elapsed().saturating_sub(STALL_POLL));
        if let Some(done) = done {
            return (done, longest);
        }
        at_each_poll();
    }
}

/// Describes a stall of the runner, if it used up half of a deadline.
pub(super) fn stall(stalled: Duration, within: Duration) -> Option<String> {
    (stalled >= (within / 2).max(MEASURED_MIN))
        .then(|| format!("faultbench itself stalled for {stalled:.1?} of {within:.1?}"))
}

#[cfg(test)]
mod tests {
    use futures_util::future::BoxFuture;

    use super::*;
    use crate::runner::client::Client;

    /// Only the first node is idle.
    #[derive(Default)]
    struct Crowded {
        /// How long the threads of each node have waited in all.
        nodes: Duration,
        disks: CpuUse,
        late_commands: CpuUse,
    }

    impl System for Crowded {
        fn connect(&self, _node: NodeId) -> Box<dyn Client> {
            unreachable!("a meter makes no calls")
        }

        fn settle(&self, _within: Duration) -> BoxFuture<'_, Result<(), String>> {
            unreachable!("a meter does not wait")
        }

        fn cpu_use(&self, _node: NodeId) -> Option<CpuUse> {
            let ran = Duration::ZERO;
            Some(CpuUse {
                ran,
                waited: self.nodes,
            })
        }

        fn cpu_use_of_disks(&self) -> CpuUse {
            self.disks
        }

        fn cpu_use_of_late_commands(&self) -> CpuUse {
            self.late_commands
        }

        fn is_idle(&self, node: NodeId) -> bool {
            node == NodeId(0)
        }
    }

    #[test]
    fn a_node_was_unhindered_while_it_was_idle_however_long_its_threads_have_waited() {
        let mut meter = CpuMeter::start(&Crowded::default(), &Topology::of(2));
        let later = Crowded {
            nodes: Duration::from_secs(3600),
            ..Crowded::default()
        };
        (0..10).for_each(|_| meter.poll(&later));
        assert_eq!(meter.unhindered(&later, NodeId(0)), 10 * STALL_POLL);
        assert_eq!(meter.unhindered(&later, NodeId(1)), Duration::ZERO);
    }

    #[test]
    fn starved_disks_and_commands_are_overload_and_busy_ones_are_not() {
        let used = |ran, waited| CpuUse {
            ran: Duration::from_millis(ran),
            waited: Duration::from_millis(waited),
        };
        let disks = |disks| Crowded {
            disks,
            ..Crowded::default()
        };
        let commands = |late_commands| Crowded {
            late_commands,
            ..Crowded::default()
        };
        let overload = |before: Crowded, after: Crowded| {
            let within = Duration::from_secs(2);
            let mut meter = CpuMeter::start(&before, &Topology::of(2));
            meter.start -= within;
            meter.overload_in_start(&after, within)
        };
        for (name, with) in [("disks", disks as fn(_) -> _), ("commands", commands)] {
            let from_zero = |now| overload(Crowded::default(), with(now));
            assert!(from_zero(used(200, 1400)).is_some_and(|it| it.contains(name)));
            assert_eq!(from_zero(used(1000, 1000)), None);
            assert_eq!(from_zero(used(10, 100)), None);
            assert_eq!(overload(with(used(200, 1400)), with(used(210, 1500))), None);
        }
    }

    #[test]
    fn only_a_node_that_waits_for_a_cpu_is_starved() {
        let in_twenty = |ran, waited| {
            let [ran, waited, elapsed] = [ran, waited, 20].map(Duration::from_secs);
            starved(NodeId(0), CpuUse { ran, waited }, elapsed).is_some()
        };
        assert!(in_twenty(1, 15));
        // These nodes sleep, spin, and share a core with one other program.
        assert!(!in_twenty(0, 1) && !in_twenty(20, 0) && !in_twenty(10, 10));
    }
}
