//! What to run, as typed options. A [`RunSpec`] and a seed make a plan.

mod command;
#[cfg(feature = "run")]
mod in_memory;
pub mod options;
#[cfg(feature = "run")]
mod planning;
#[cfg(feature = "run")]
mod timing;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use crate::faults::link::conditions::Conditions;
use crate::plan::burst::Burst;
use crate::plan::images::Ids;
use crate::plan::program::Device;
use crate::plan::script::Script;
use crate::plan::virtual_time::VirtualTime;
pub use command::{Given, OptionError};
#[cfg(can_run)]
pub(super) use planning::{RECORDED_GRAMMAR_RATE_PER_S, claimed};

/// The options of `faultbench run`, whose help describes them. Each defaults to what it does there.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RunSpec {
    pub target: Option<String>,
    pub workload: Option<String>,
    pub options: BTreeMap<String, String>,
    pub binaries: BTreeMap<String, PathBuf>,
    pub upgrades: BTreeMap<String, PathBuf>,
    pub references: BTreeMap<String, PathBuf>,
    /// Archives, by image name.
    pub images: BTreeMap<String, PathBuf>,
    pub ids: Option<Ids>,
    pub bug: Option<String>,
    pub nodes: Option<usize>,
    pub op_timeout: Option<Duration>,
    pub recovery_deadline: Option<Duration>,
    pub model: Option<String>,
    pub consistency: Vec<String>,
    pub nemesis: Vec<String>,
    pub schedule: Option<Schedule>,
    pub network: Option<Conditions>,
    pub overlap: bool,
    pub allow_skips: bool,
    /// A cluster gets the sequel too, as a lone node always does.
    pub sequel: bool,
    pub final_restart: bool,
    pub fault_duration: Option<Duration>,
    pub fault_gap: Option<Duration>,
    pub time_limit: Option<Duration>,
    pub concurrency: Option<Concurrency>,
    pub rate: Option<u32>,
    pub bursts: Vec<Burst>,
    /// The names of operations that the workload's grammar does not draw.
    pub skipped_ops: Vec<String>,
    pub virtual_time: Option<VirtualTime>,
    pub simulated: bool,
    /// The user's own test program and its arguments, in place of a workload.
    pub program: Vec<String>,
    /// The devices that the nodes do not get for that program.
    pub without: Vec<Device>,
    /// A plan to load instead of generating one. Only the backend's two fields above apply to it.
    pub file: Option<PathBuf>,
    /// Overrides the target's failure detection time.
    pub notices: Option<Duration>,
    /// The fault families to leave out of a random mix.
    pub excluded: Vec<&'static str>,
    /// The options as they were spelled, which reports show as the way to repeat the run.
    pub asked: Vec<Given>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Schedule {
    /// The user's words. They may name the target's own faults and roles, so they are read with it.
    Text(String),
    Entries(Script),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Concurrency {
    Clients(usize),
    PerNode(usize),
}

impl Concurrency {
    pub fn clients(self, nodes: usize) -> usize {
        match self {
            Concurrency::Clients(clients) => clients,
            Concurrency::PerNode(clients) => clients.saturating_mul(nodes),
        }
    }
}

impl fmt::Display for Concurrency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Concurrency::Clients(clients) => write!(f, "{clients}"),
            Concurrency::PerNode(clients) => write!(f, "{clients}n"),
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Schedule::Text(text) => text.fmt(f),
            Schedule::Entries(script) => script.fmt(f),
        }
    }
}

impl RunSpec {
    pub fn target(&self) -> &str {
        self.target.as_deref().unwrap_or("raft")
    }

    /// Takes from `base` whatever these options leave open. The result is [`Self::spelled`].
    #[must_use]
    pub fn over(self, base: RunSpec) -> RunSpec {
        fn or<T>(first: Vec<T>, second: Vec<T>) -> Vec<T> {
            if first.is_empty() { second } else { first }
        }
        let seeded = self
            .virtual_time
            .clone()
            .filter(|it| it.kernel_seed.is_some());
        let merged = RunSpec {
            target: self.target.or(base.target),
            workload: self.workload.or(base.workload),
            ids: self.ids.or(base.ids),
            bug: self.bug.or(base.bug),
            nodes: self.nodes.or(base.nodes),
            op_timeout: self.op_timeout.or(base.op_timeout),
            recovery_deadline: self.recovery_deadline.or(base.recovery_deadline),
            model: self.model.or(base.model),
            schedule: self.schedule.or(base.schedule),
            network: self.network.or(base.network),
            fault_duration: self.fault_duration.or(base.fault_duration),
            fault_gap: self.fault_gap.or(base.fault_gap),
            time_limit: self.time_limit.or(base.time_limit),
            concurrency: self.concurrency.or(base.concurrency),
            rate: self.rate.or(base.rate),
            file: self.file.or(base.file),
            notices: self.notices.or(base.notices),
            options: base.options.into_iter().chain(self.options).collect(),
            binaries: base.binaries.into_iter().chain(self.binaries).collect(),
            upgrades: base.upgrades.into_iter().chain(self.upgrades).collect(),
            references: base.references.into_iter().chain(self.references).collect(),
            images: base.images.into_iter().chain(self.images).collect(),
            consistency: or(self.consistency, base.consistency),
            bursts: or(self.bursts, base.bursts),
            skipped_ops: or(self.skipped_ops, base.skipped_ops),
            program: or(self.program, base.program),
            without: or(self.without, base.without),
            nemesis: or(self.nemesis, base.nemesis),
            excluded: or(self.excluded, base.excluded),
            overlap: self.overlap || base.overlap,
            allow_skips: self.allow_skips || base.allow_skips,
            sequel: self.sequel || base.sequel,
            final_restart: self.final_restart || base.final_restart,
            simulated: self.simulated || base.simulated,
            virtual_time: seeded.or(base.virtual_time).or(self.virtual_time),
            asked: Vec::new(),
        };
        merged.spelled()
    }
}

#[cfg(feature = "run")]
#[cfg(test)]
mod tests;
