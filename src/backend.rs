//! The places where a plan can run. A [`Backend`] only records a history. The [`lifecycle`] around
//! that, from the run directory to the saved verdict, is the same for all of them.

pub(crate) mod build;
pub(crate) mod bundle;
pub mod cluster;
pub(crate) mod control;
pub mod crash_states;
mod crashes;
pub mod drive;
mod echoes;
pub mod guest;
pub(crate) mod host_watch;
mod hosts;
pub mod images;
pub mod kept;
pub mod lifecycle;
mod local;
pub mod log_limit;
mod log_search;
pub mod log_watch;
pub mod maelstrom;
pub mod outcome;
mod reference;
pub mod simulation;
pub mod suites;

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use serde::{Deserialize, Serialize};

use crate::faults::trigger::{Event, Trigger};
use crate::host::fabric::{CaptureMode, FabricChoice};
use crate::host::sandbox::{self, ProcessTracking, UserNamespace};
use crate::plan::images::Ids;
use crate::plan::{Plan, PlanError, Setting};
use crate::runner::stop::Stop;
use crate::runner::{Progress, Silent};
use crate::targets;
use crate::text::log::RunLog;
use crate::verdict::analysis::Limits;
use lifecycle::{Recorded, Running};
pub(crate) use local::survey;

/// A plan runs on the first backend that [takes](Backend::takes) it.
pub const BACKENDS: &[&dyn Backend] = &[
    &simulation::Simulation,
    &maelstrom::Maelstrom,
    &guest::GuestKernel,
    &hosts::ExistingHosts,
    &local::Local,
];

pub trait Backend: Sync {
    fn name(&self) -> &'static str;

    fn takes(&self, setting: &Setting) -> bool;

    /// Why this backend cannot inject faults of this family; `None` if it can.
    fn refusal(&self, family: &str) -> Option<String>;

    /// Whether every run of a plan gives the same history.
    fn repeats(&self) -> bool {
        false
    }

    /// Whether a run can start as a copy of another; see [`Options::forks`]. Such a backend needs
    /// no sandbox, so its runs can share a process.
    fn forks(&self) -> bool {
        false
    }

    /// Whether the nodes exchange packets that can be captured.
    fn has_packets(&self) -> bool {
        false
    }

    /// Whether faults can wait for the file operations, requests and log lines of nodes.
    fn has_events(&self) -> bool {
        false
    }

    /// Why the nodes cannot be [kept] running after a failure; `None` if they can.
    fn why_not_kept(&self) -> Option<String> {
        let name = self.name();
        Some(format!(
            "--keep-running needs a local cluster, not this backend ({name})"
        ))
    }

    fn parallelism(&self) -> Parallelism {
        Parallelism::Processes
    }

    /// The fault families that a random mix must leave out. May probe the host, which needs a
    /// process with a single thread.
    fn left_out_of_mixes(&self, _fabric: Option<&FabricChoice>) -> Vec<&'static str> {
        let families = crate::faults::FAMILIES.iter().map(|family| family.name);
        families
            .filter(|name| self.refusal(name).is_some())
            .collect()
    }

    /// Fails if this backend cannot work with the requested fabric.
    fn check_fabric(&self, _fabric: &FabricChoice) -> Result<(), RunError> {
        Ok(())
    }

    /// Fails if the plan cannot run here, for example because a program is not installed.
    fn check(&self, plan: &Plan) -> Result<(), RunError> {
        checked_target(plan).map(drop).map_err(RunError::Refused)
    }

    /// The sandbox that a process must enter before it records a run. Settles the options that
    /// depend on the host, which needs a process with a single thread the first time.
    fn sandbox(&self, _options: &mut Options) -> Result<Option<ProcessTracking>, RunError> {
        Ok(None)
    }

    /// Starts the nodes, and [drives](drive::drive) them through the plan.
    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError>;
}

/// The plan's target, if it suits the plan and its programs are installed.
fn checked_target(plan: &Plan) -> Result<targets::Target, String> {
    let target = targets::build(&plan.setting)?;
    target.description.check_plan(plan)?;
    target.check_installed().map(|()| target)
}

/// How several runs can be in progress at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Parallelism {
    /// A run stays within its thread.
    Threads,
    /// Each run needs a process of its own.
    Processes,
    /// Runs would share their nodes.
    Never,
}

/// Why a plan has no verdict. A failure of the store is a verdict, and never one of these.
#[derive(Debug, thiserror::Error, Serialize, Deserialize)]
pub enum RunError {
    /// The plan or the options cannot work. Nothing was run.
    #[error("{0}")]
    Refused(String),
    /// faultbench or its machine failed.
    #[error("{0}")]
    Harness(String),
}

impl RunError {
    /// For `map_err`: faultbench failed at `what`, as in "cannot write the journal".
    pub(crate) fn harness<E: Display>(what: impl Display) -> impl FnOnce(E) -> RunError {
        move |error| RunError::Harness(format!("{what}: {error}"))
    }
}

impl From<PlanError> for RunError {
    fn from(error: PlanError) -> RunError {
        RunError::Refused(error.to_string())
    }
}

pub type ProgressOf = fn() -> Box<dyn Progress>;

/// How to run a plan. Nothing here changes what the plan does.
#[derive(Clone, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    /// The parent of all run directories.
    #[serde(skip)]
    pub store: PathBuf,
    pub limits: Limits,
    /// Keep the nodes' data even if the run passes.
    pub keep_data: bool,
    /// Capture all packets.
    pub capture: bool,
    pub capture_mode: CaptureMode,
    /// Receives the cluster of a run that does not pass, still running.
    #[serde(skip)]
    pub keeper: Option<kept::Keeper>,
    /// `None` picks the best fabric that the host supports.
    pub fabric: Option<FabricChoice>,
    /// The sandbox maps the user's ranges of ids. This follows from the plans.
    #[serde(skip)]
    pub maps_id_range: bool,
    /// The `user` of a process on this machine. This follows from the plans too.
    #[serde(skip)]
    pub user: Option<String>,
    pub twice: Twice,
    /// Lets runs in virtual time share the beginnings of their plans.
    #[serde(skip)]
    pub forks: Option<Arc<guest::forks::Forks>>,
    /// Ends a run that shares its process, at once and without a result.
    #[serde(skip)]
    pub abandoned: Option<Stop>,
    /// The search of crash states ends at this time, and keeps what it has tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub search_until: Option<SystemTime>,
    /// A run whose failed crash states are tried before any other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replayed: Option<PathBuf>,
    /// The run that this one repeats. Its programs are compared with this one's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<PathBuf>,
    /// Save every file operation of a run in virtual time.
    pub traces_files: bool,
    /// Set in the guest of a run in virtual time.
    #[serde(skip)]
    pub in_guest: Option<guest::inside::InGuest>,
    /// What Maelstrom nodes print while they run.
    pub messages: maelstrom::options::Output,
    /// How much is logged to standard error.
    pub verbose: u8,
    #[serde(skip)]
    pub log: RunLog,
    #[serde(skip)]
    pub progress: ProgressOf,
    /// When faultbench was started.
    #[serde(skip)]
    pub started: Instant,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            store: PathBuf::new(),
            limits: Limits::default(),
            keep_data: false,
            capture: false,
            capture_mode: CaptureMode::default(),
            keeper: None,
            fabric: None,
            maps_id_range: false,
            user: None,
            twice: Twice::Never,
            forks: None,
            abandoned: None,
            search_until: None,
            replayed: None,
            original: None,
            traces_files: false,
            in_guest: None,
            messages: maelstrom::options::Output::default(),
            verbose: 0,
            log: RunLog::default(),
            progress: || Box::new(Silent),
            started: Instant::now(),
        }
    }
}

/// When a backend that [repeats](Backend::repeats) runs a plan again to compare the histories.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Twice {
    Never,
    /// After a failure, if a second run costs next to nothing.
    IfFailing,
    Always,
}

pub fn of(setting: &Setting) -> &'static dyn Backend {
    let found = BACKENDS.iter().find(|backend| backend.takes(setting));
    *found.expect("the local backend takes every plan")
}

/// Fails if the plan has a fault that its backend cannot inject.
pub fn check_faults(plan: &Plan) -> Result<(), RunError> {
    let backend = of(&plan.setting);
    let needs_events = |it: &Trigger| it.at_start_up || it.event != Event::Leader;
    let mut triggers = plan.faults.iter().flat_map(|planned| &planned.when);
    if let Some(trigger) = triggers.find(|it| needs_events(it) && !backend.has_events()) {
        return Err(RunError::Refused(format!(
            "`{trigger}` needs a local cluster or --virtual; on this backend ({}), faults can wait \
             only for `leader`, during the load",
            backend.name()
        )));
    }
    if plan.setting.program.is_some() && backend.why_not_kept().is_some() {
        let name = backend.name();
        return Err(RunError::Refused(format!(
            "a test program needs a local cluster, not this backend ({name})"
        )));
    }
    if plan.setting.grammar().is_some() && backend.why_not_kept().is_some() {
        let name = backend.name();
        return Err(RunError::Refused(format!(
            "a workload with a grammar needs a local cluster, not this backend ({name})"
        )));
    }
    if plan.faults_clients() && !backend.has_packets() {
        return Err(RunError::Refused(format!(
            "faults on the links of clients need a local cluster or --virtual, not this backend ({})",
            backend.name()
        )));
    }
    let faults = plan.faults.iter().map(|planned| &planned.fault);
    let refusal = faults
        .filter(|it| !it.hides_built_in())
        .find_map(|it| backend.refusal(it.family()));
    refusal.map_or(Ok(()), |why| Err(RunError::Refused(why)))
}

/// Returns the plan's backend, or fails if the plan cannot run on this machine.
pub fn check(plan: &Plan) -> Result<&'static dyn Backend, RunError> {
    plan.setting.check_secrets().map_err(RunError::Refused)?;
    let backend = of(&plan.setting);
    check_faults(plan)?;
    backend.check(plan).map(|()| backend)
}

impl Options {
    /// Notes what the sandbox needs for plans like these.
    pub(crate) fn suit(&mut self, plans: &[Plan]) {
        self.maps_id_range = plans.iter().any(|it| it.setting.ids == Some(Ids::Range));
        self.user = plans.iter().find_map(|it| local::user(&it.setting));
    }

    /// Fails if an option was requested that has no effect on any of these backends.
    pub fn check(&self, backends: &[&dyn Backend]) -> Result<(), RunError> {
        let refuse = |problem: &str| Err(RunError::Refused(problem.to_owned()));
        if self.twice == Twice::Always && !backends.iter().any(|backend| backend.repeats()) {
            return refuse(
                "--twice needs --virtual or a simulation: runs in real time always differ",
            );
        }
        if self.capture && !backends.iter().any(|backend| backend.has_packets()) {
            return refuse("--pcap needs a local cluster; other nodes' packets cannot be captured");
        }
        let why_not_kept = backends.iter().find_map(|backend| backend.why_not_kept());
        if let Some(why) = why_not_kept.filter(|_| self.keeper.is_some()) {
            return refuse(&why);
        }
        match (&self.fabric, backends) {
            (Some(fabric), [backend]) => backend.check_fabric(fabric),
            _ => Ok(()),
        }
    }
}

/// Enters the backend's sandbox, if it has one. The process must still have a single thread.
pub fn enter(backend: &dyn Backend, options: &mut Options) -> Result<(), RunError> {
    crate::host::claim::sweep();
    let Some(kept_by) = backend.sandbox(options)? else {
        return Ok(());
    };
    if let Some(user) = &options.user {
        local::stop_being_root(user).map_err(RunError::Harness)?;
    }
    let sandbox = sandbox::Options {
        kept_by,
        user_namespace: match options.maps_id_range {
            true => UserNamespace::WithRange,
            false => UserNamespace::WhenNeeded,
        },
    };
    let entered = sandbox::enter_to_write(sandbox, &options.store);
    entered
        .map(drop)
        .map_err(|error| RunError::Harness(error.to_string()))
}
