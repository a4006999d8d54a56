//! A plan describes a run as plain data. It is generated from a seed before the run starts.
//!
//! The same seed and options give a byte-identical plan on every machine. `faultbench plan` prints
//! a plan. Each run saves its plan to a file, which `faultbench replay` can run again.

pub mod burst;
pub(crate) mod digest;
mod draw;
pub mod edit;
pub mod file;
mod generator;
pub mod images;
pub(crate) mod manifest;
mod needs;
pub(crate) mod on_demand;
mod op;
pub mod origin;
pub mod portable;
pub mod program;
mod restarts;
pub mod schedule;
pub mod script;
mod secrets;
pub mod steps;
pub mod swarm;
pub mod virtual_time;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use faultbench_checkers::consistency::{self, Model as Consistency};
use faultbench_checkers::registry::{CUSTOM, model_named};
use faultbench_workloads::custom::CustomWorkload;
use faultbench_workloads::suite::Suite;
use faultbench_workloads::{Call, Evidence, WORKLOADS, Workload, build_workload};
use serde::{Deserialize, Serialize};

pub use crate::compat::plan::*;
use crate::faults::Scope;
use crate::faults::in_place::Members;
use crate::faults::link::conditions::Conditions;
use crate::faults::request::Request;
use crate::seed::Seed;
use crate::text::names;
use crate::text::names::counted;
use crate::topology::node::NodeId;
use crate::topology::{Role, Topology};
use burst::Burst;
use images::{Ids, PlannedImage};
pub use op::PlannedOp;
use origin::Origin;
use program::TestProgram;
pub use restarts::FinalRestart;
use schedule::{FaultTiming, PlannedFault};
use script::Script;
use virtual_time::VirtualTime;

pub const PLAN_VERSION: u32 = 2;

/// The inputs from which a plan is generated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Setting {
    pub version: u32,
    pub seed: u64,
    pub target: String,
    /// The bug to switch on in an embedded store, if any.
    pub bug: Option<String>,
    /// Target options, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, String>,
    /// Explicit paths for the target's programs, used instead of a search in `PATH`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub binaries: BTreeMap<String, PathBuf>,
    /// Maps each program's name to the binary that replaces it during an upgrade.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrades: BTreeMap<String, PathBuf>,
    /// Maps each program's name to the binary that replaces it in a reference instance.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub references: BTreeMap<String, PathBuf>,
    /// The container images, by the names that the target gives them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<String, PlannedImage>,
    /// The user ids of containers. Unless `--ids` is given, it is filled in when the run starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<Ids>,
    pub nodes: usize,
    /// Empty if all nodes are alike.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<Role>,
    /// True if the target does not report a leader.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leaderless: bool,
    pub workload: String,
    /// The workload's definition, if the target file defines it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom_workload: Option<CustomWorkload>,
    /// The test commands that this run uses, if the workload is a suite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suite: Option<Suite>,
    /// The user's own test program, if that is the suite's only command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<TestProgram>,
    /// Overrides the workload's model with a built-in model (by name) or a program (by path).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// The consistency models to check. If empty, the workload's defaults apply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consistency: Vec<String>,
    /// The models that decide the verdict; `None` means all checked models. `compare` sets this
    /// field because it also checks models that the target does not promise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promised: Option<Vec<String>>,
    /// Conditions on every link between nodes, for the whole run.
    #[serde(default, skip_serializing_if = "Conditions::are_none")]
    pub network: Conditions,
    pub nemesis: Vec<Request>,
    /// True if the faults were picked at random, so that a run need not show each of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mixed: bool,
    /// The number of concurrent clients, spread over the nodes.
    pub concurrency: usize,
    pub rate_per_s: u32,
    /// Further calls, for which the schedule waits. In the order of their times.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bursts: Vec<Burst>,
    pub time_limit_ms: u64,
    pub op_timeout_ms: u64,
    /// How long the cluster may take to serve again after the last fault is healed.
    pub recovery_deadline_ms: u64,
    /// The nodes run in one process, with simulated time, disks and network.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub simulated: bool,
    /// A power cut also reaches what the nodes wrote while the cluster started, and a container's
    /// files outside its volumes. New plans with virtual disks have this; older ones do not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub whole_disk: bool,
    /// The rules of its virtual disks: 2 in new plans, and 1 in those that do not say.
    #[serde(default, skip_serializing_if = "DiskModel::is_first")]
    pub disk_model: DiskModel,
    /// Each node that has crashed or met an I/O error is used further, and restarted once more.
    /// New plans have this for a lone node, and with `--post-recovery-check`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sequel: bool,
    /// The post-recovery check leaves out its restarts, because the nodes have no disks, or to tell
    /// whether a failure needs them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_restarts: bool,
    /// The post-recovery check also happens without a crash, and its last restart is one of all
    /// nodes at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub final_restart: Option<FinalRestart>,
    /// The nodes get virtual disks if the machine has them, and the results have `changed_files`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lists_changed_files: bool,
    /// The run happens in a deterministic user-mode Linux.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_time: Option<VirtualTime>,
    /// The original `faultbench run` arguments, except the seed. Empty for other commands.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub asked: Vec<String>,
    /// The run that this plan was derived from; `None` for a generated plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

/// An edition of the rules by which a virtual disk loses data and fills up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "u32")]
pub struct DiskModel(u32);

impl DiskModel {
    const LATEST: DiskModel = DiskModel(2);

    pub(crate) fn is_first(&self) -> bool {
        *self == DiskModel::default()
    }
}

impl Default for DiskModel {
    fn default() -> DiskModel {
        DiskModel(1)
    }
}

impl TryFrom<u32> for DiskModel {
    type Error = String;

    fn try_from(number: u32) -> Result<DiskModel, String> {
        let latest = DiskModel::LATEST.0;
        let known = (1..=latest).contains(&number).then_some(DiskModel(number));
        known.ok_or_else(|| {
            format!("disk_model is {number}; expected 1 to {latest}, or upgrade faultbench")
        })
    }
}

impl Setting {
    /// The target's display name. For a target file, this is the file stem. With roles, a file that
    /// has one of the usual names goes by its directory, as in Compose.
    pub fn target_name(&self) -> &str {
        let path = Path::new(&self.target);
        let usual = ["compose", "docker-compose", "target"].map(|it| Some(OsStr::new(it)));
        let is_nameless = !self.roles.is_empty() && usual.contains(&path.file_stem());
        let dir = path.parent().and_then(Path::file_name);
        let stem = dir.filter(|_| is_nameless).or(path.file_stem());
        stem.and_then(|stem| stem.to_str()).unwrap_or(&self.target)
    }

    /// Whether the nodes speak Maelstrom's protocol.
    pub fn is_maelstrom(&self) -> bool {
        self.target == faultbench_workloads::maelstrom::TARGET
    }

    pub fn topology(&self) -> Topology {
        if !self.roles.is_empty() {
            return Topology::with_roles(&self.roles);
        }
        // Maelstrom nodes rely on names from `n0`, and reports must agree with the nodes' own logs.
        Topology::numbered_from(usize::from(!self.is_maelstrom()), self.nodes)
    }

    /// What the workload requires of a run.
    pub fn evidence(&self) -> Evidence {
        self.workload().map(|it| it.evidence()).unwrap_or_default()
    }

    pub fn op_timeout(&self) -> Duration {
        Duration::from_millis(self.op_timeout_ms)
    }

    pub fn time_limit(&self) -> Duration {
        Duration::from_millis(self.time_limit_ms)
    }

    pub fn recovery_deadline(&self) -> Duration {
        Duration::from_millis(self.recovery_deadline_ms)
    }

    /// Whether the operations were generated to fill the time limit. False for a shrunk plan or an
    /// explicit list of calls.
    pub fn is_drawn(&self) -> bool {
        self.origin.is_none() && self.time_limit_ms < TIME_MS_MAX
    }

    fn validate(&self) -> Result<(), PlanError> {
        in_range("--nodes", self.nodes as u64, 1, NODES_MAX)?;
        let in_roles: usize = self.roles.iter().map(|role| role.nodes.len()).sum();
        let is_in_order = self.roles.is_sorted_by_key(|role| role.once);
        let is_whole = in_roles == self.nodes && is_in_order;
        if !self.roles.is_empty() && (!is_whole || self.topology().servers().next().is_none()) {
            return Err(PlanError::Options(format!(
                "the target's roles have {}, not {}; set `nodes` in a role instead of --nodes",
                counted(in_roles, "node"),
                self.nodes
            )));
        }
        in_range("--concurrency", self.concurrency as u64, 1, CONCURRENCY_MAX)?;
        in_range("--rate", u64::from(self.rate_per_s), 1, RATE_PER_S_MAX)?;
        in_range("--time-limit in ms", self.time_limit_ms, 1, TIME_MS_MAX)?;
        in_range("--op-timeout in ms", self.op_timeout_ms, 1, TIME_MS_MAX)?;
        let deadline = self.recovery_deadline_ms;
        in_range("--recovery-deadline in ms", deadline, 1, TIME_MS_MAX)?;
        self.check_bursts()?;
        let claims = self.claims()?;
        let model = model_named(
            self.model
                .as_deref()
                .unwrap_or(self.workload()?.claim().model),
        );
        model
            .unwrap_or(&CUSTOM)
            .fits(&claims)
            .map_err(PlanError::Consistency)
    }

    /// The number of operations needed to fill the time limit.
    fn ops(&self) -> u64 {
        let paced = u64::from(self.rate_per_s).saturating_mul(self.time_limit_ms) / 1000;
        paced + self.bursts.iter().map(|it| it.calls).sum::<u64>()
    }

    /// Resolves the model names in [`Setting::consistency`].
    pub fn claims(&self) -> Result<Vec<Consistency>, PlanError> {
        let named = |name: &String| {
            Consistency::from_name(name).ok_or_else(|| {
                let known = consistency::MODELS.iter().map(|row| row.name);
                PlanError::Consistency(names::missing("consistency model", name, known))
            })
        };
        self.consistency.iter().map(named).collect()
    }

    pub fn workload(&self) -> Result<Box<dyn Workload>, PlanError> {
        if let Some(eventual) = self.eventual() {
            return Ok(Box::new(eventual));
        }
        workload(
            &self.workload,
            self.custom_workload.as_ref(),
            self.suite.as_ref(),
        )
    }

    /// Runs the workload's generator program. Returns `None` if there is no such program.
    pub(crate) fn generated(&self, count: u64) -> Result<Option<Vec<Call>>, PlanError> {
        let program = self
            .custom_workload
            .as_ref()
            .and_then(|custom| custom.generator.as_ref());
        let calls = program.map(|program| generator::calls(program, self.seed, count));
        calls.transpose().map_err(PlanError::Workload)
    }

    /// Sample calls that cover each kind of operation.
    pub fn examples(&self) -> Result<Vec<Call>, PlanError> {
        const GENERATED_CALLS: u64 = 12;
        Ok(self
            .generated(GENERATED_CALLS)?
            .unwrap_or(self.workload()?.examples()))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub setting: Setting,
    pub faults: Vec<PlannedFault>,
    pub ops: Vec<PlannedOp>,
}

/// When the faults of a plan begin and end.
#[derive(Debug, Clone)]
pub enum Timing {
    /// At random times, with these timing parameters.
    Drawn(FaultTiming),
    /// At the times given by `--schedule`.
    Written(Script),
}

#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error("there is no workload {name:?}; choose from {known}")]
    NoSuchWorkload { name: String, known: String },
    /// The target, its options, or a plan file cannot be used.
    #[error("{0}")]
    Options(String),
    #[error("{0}")]
    Nemesis(String),
    #[error("{0}")]
    Workload(String),
    #[error("{0}")]
    Consistency(String),
    #[error("{what} is {found}; it must be {expected}")]
    OutOfRange {
        what: &'static str,
        found: u64,
        expected: String,
    },
    #[error("an operation is sent to {node}, but the cluster has only {}", counted(*.nodes, "node"))]
    NoSuchNode { node: NodeId, nodes: usize },
    #[error("the plan has {ops} operations, but the limit is {max}; lower --rate or --time-limit")]
    TooLong { ops: u64, max: u64 },
}

/// The largest supported cluster.
pub const NODES_MAX: u64 = 32;
pub const CONCURRENCY_MAX: u64 = 10_000;
pub const RATE_PER_S_MAX: u64 = 10_000_000;
/// Upper limit for any duration in a plan: one week.
pub const TIME_MS_MAX: u64 = 7 * 24 * 3600 * 1000;
/// Maximum operations per plan. Each takes about 100 bytes in the file.
pub const OPS_MAX: u64 = 20_000_000;

impl Plan {
    /// Validates the setting and generates its operations and faults.
    pub fn draw(setting: Setting, timing: &Timing) -> Result<Plan, PlanError> {
        let mut plan = Plan::outline(setting, timing)?;
        plan.ops = plan.setting.draw_calls(0)?;
        Ok(plan)
    }

    /// Like [`Plan::draw`], but skips generating the operations, which is the slow part.
    pub fn outline(setting: Setting, timing: &Timing) -> Result<Plan, PlanError> {
        setting.validate()?;
        let seed = Seed(setting.seed);
        let members = Members {
            nodes: &setting.topology(),
            leaderless: setting.leaderless,
        };
        let load = setting.time_limit();
        let faults = match timing {
            Timing::Drawn(rhythm) => schedule::draw(&setting.nemesis, members, load, *rhythm, seed),
            Timing::Written(script) => script.faults(members, load, seed),
        }
        .map_err(PlanError::Nemesis)?;
        let ops = setting.ops();
        if ops > OPS_MAX {
            return Err(PlanError::TooLong { ops, max: OPS_MAX });
        }
        let ops = Vec::new();
        let mut plan = Plan {
            setting,
            faults: faults
                .into_iter()
                .map(PlannedFault::with_usual_trigger)
                .collect(),
            ops,
        };
        plan.setting.whole_disk = plan.needs().disks && !plan.setting.simulated;
        if plan.setting.whole_disk {
            plan.setting.disk_model = DiskModel::LATEST;
        }
        plan.decide_restarts();
        plan.validate().map(|()| plan)
    }

    /// A plan without faults, in which each call is made as soon as a client is free.
    pub fn of_calls(setting: Setting, calls: Vec<Call>) -> Result<Plan, PlanError> {
        setting.validate()?;
        let at_once = |call| PlannedOp {
            at_us: 0,
            by: None,
            call,
        };
        Ok(Plan {
            setting,
            faults: Vec::new(),
            ops: calls.into_iter().map(at_once).collect(),
        })
    }

    /// Checks that a plan's settings are in range and that all its nodes exist.
    fn validate(&self) -> Result<(), PlanError> {
        self.setting.validate()?;
        let (nodes, topology) = (self.setting.nodes, self.setting.topology());
        let is_missing = |node: &NodeId| topology.position(*node).is_none();
        for planned in &self.faults {
            planned
                .check(self.setting.leaderless)
                .map_err(PlanError::Nemesis)?;
            let is_link = planned.fault.action.family().strikes == Scope::Links;
            let named = planned.fault.nodes().into_iter();
            let named = named.filter(|node| !is_link || *node != NodeId::CLIENTS);
            let watched = planned.when.iter().flat_map(|it| it.of.iter().copied());
            if let Some(node) = named.chain(watched).find(is_missing) {
                return Err(PlanError::Nemesis(format!(
                    "fault {} ({}) names {node}, but the cluster has only {}",
                    planned.id,
                    planned.fault,
                    counted(nodes, "node")
                )));
            }
        }
        let makers = self.ops.iter().filter_map(|op| op.by);
        let leader = self.first_leader();
        match makers.map(|by| by.node).chain(leader).find(is_missing) {
            None => Ok(()),
            Some(node) => Err(PlanError::NoSuchNode { node, nodes }),
        }
    }
}

/// The workload with this name, which a target may have defined.
pub(crate) fn workload(
    name: &str,
    custom: Option<&CustomWorkload>,
    suite: Option<&Suite>,
) -> Result<Box<dyn Workload>, PlanError> {
    let built = build_workload(name, custom, suite).map_err(PlanError::Workload)?;
    built.ok_or_else(|| {
        let known: Vec<_> = WORKLOADS.iter().map(|kind| kind.name).collect();
        PlanError::NoSuchWorkload {
            name: name.to_owned(),
            known: known.join(", "),
        }
    })
}

fn in_range(what: &'static str, found: u64, min: u64, max: u64) -> Result<(), PlanError> {
    if (min..=max).contains(&found) {
        return Ok(());
    }
    Err(PlanError::OutOfRange {
        what,
        found,
        expected: format!("between {min} and {max}"),
    })
}

#[cfg(test)]
pub(crate) mod tests;
