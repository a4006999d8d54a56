//! The nodes' wall clocks.

use std::fs::File;
use std::io::{BufRead, BufReader};

use super::Cluster;
use crate::faults::skew::Skew;
use crate::faults::testbed::ClockSeen;
use crate::host::clock::{Clock, Keeper, lead_ns};
use crate::host::process::try_clock;
use crate::targets::template::Template;
use crate::topology::node::NodeId;

/// One fake clock per node, or an error that explains why the run has no fake clocks.
pub struct Clocks(Result<Vec<Clock>, String>);

impl Clocks {
    /// Creates fake clocks only if `wanted` is true, because they slow down program startup.
    pub fn new(nodes: usize, wanted: bool) -> Clocks {
        if !wanted {
            return Clocks(Err("the nodes in this run have no fake clocks".to_owned()));
        }
        let made = Keeper::new().and_then(|keeper| {
            let clocks = (0..nodes).map(|_| Clock::new(&keeper));
            clocks.collect::<Result<Vec<_>, _>>()
        });
        let tried = made.map_err(|error| error.to_string()).and_then(|clocks| {
            try_clock(&clocks[0]).map_err(|error| error.to_string())?;
            Ok(clocks)
        });
        Clocks(tried)
    }

    /// The node's fake clock; `None` if it uses the host's clock.
    pub fn of(&self, node: NodeId) -> Option<&Clock> {
        self.0.as_ref().ok().map(|clocks| &clocks[node.0])
    }

    /// Sets the node's clock to the host's time plus `skew`. Fails if the node has no fake clock.
    pub fn set(&self, node: NodeId, skew: Skew) -> Result<(), String> {
        let clocks = self.0.as_ref().map_err(String::clone)?;
        if skew == Skew::NONE {
            clocks[node.0].reset()
        } else {
            clocks[node.0].set(skew)
        }
        Ok(())
    }

    /// Each node's offset from the host's clock, in nanoseconds. Empty if clocks are not faked.
    pub fn ahead(&self) -> Vec<i64> {
        self.running().map(Clock::offset_ns).collect()
    }

    pub fn reset_all(&self) {
        self.running().for_each(Clock::reset);
    }

    fn running(&self) -> impl Iterator<Item = &Clock> {
        self.0.iter().flatten().filter(|it| !it.is_held())
    }

    pub fn hold_all(&self, ns: i64) -> Result<(), String> {
        self.0.as_ref()?.iter().for_each(|it| it.hold(ns));
        Ok(())
    }
}

impl Cluster {
    /// See [`Clock::hold`].
    pub(in crate::backend) fn renew_clocks(&self) {
        self.clocks
            .0
            .iter()
            .flatten()
            .filter(|it| it.is_held())
            .for_each(Clock::renew);
    }

    /// Measures the offset of the node's clock and counts the processes that use the clock.
    pub(super) fn clock_seen(&self, node: NodeId) -> Result<ClockSeen, String> {
        let clock = self
            .clocks
            .of(node)
            .ok_or("the node uses the host's clock")?;
        let offset_ns = self.measure_clock_offset(node)?;
        let processes = self.members[node.0].lock().by_clock(clock)?;
        Ok(ClockSeen {
            offset_ns,
            processes,
        })
    }

    /// Measures how far the node's clock is ahead of the host's, in nanoseconds. Node and host each
    /// subtract the shared monotonic time from their own wall time, so the delay between the two
    /// readings does not affect the result.
    fn measure_clock_offset(&self, node: NodeId) -> Result<i64, String> {
        let argv = ["{faultbench}", "time"].map(Template::of);
        let (mut process, output) = self.task_on_host(node, &argv)?.start_with_stdout()?;
        let mut line = String::new();
        let read = BufReader::new(File::from(output)).read_line(&mut line);
        read.map_err(|error| error.to_string())?;
        process.kill().map_err(|error| error.to_string())?;
        let lead: i64 = line
            .trim()
            .parse()
            .map_err(|_| format!("`faultbench time` printed {line:?}, expected a number"))?;
        Ok(lead - lead_ns())
    }
}
