//! Repeats the operations of a workload with a grammar on reference instances, after the run, and
//! adds their responses to the history.
//!
//! The first instance gets every group, or a sample of those in bursts. The others get the groups
//! that differ, so that the checker can learn what varies by itself.

mod connection;
mod replay;
mod tasks;
mod unrelated;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use faultbench_checkers::check::Checker;
use faultbench_checkers::dumps::{self, Dumps, Replay};
use faultbench_checkers::formats::json_lines;
use faultbench_checkers::history::CallId;
use faultbench_checkers::history::events::HARNESS;
use faultbench_checkers::{Op, Process};
use faultbench_workloads::grammar::Generator;
use tokio::runtime::Runtime;

use super::cluster::on_demand::runtime_in_hub;
use super::cluster::{Cluster, Deployment};
use super::images::Images;
use super::outcome::FinishedRun;
use crate::faults::Needs;
use crate::host::fabric::Fabric;
use crate::host::sandbox::has_own_mounts;
use crate::host::scratch::Scratch;
use crate::plan::Setting;
use crate::runner::groups::Made;
use crate::runner::recorder::event;
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome};
use crate::runner::stop::Stop;
use crate::targets;
use crate::verdict::run_dir::{RunDir, cannot_write};
use replay::Replaying;
use tasks::{Task, Tasks};

/// So much of each log is kept of an instance that has failed.
const LOG_BYTES_MAX: u64 = 1 << 20;

/// Some instances are in this directory, since a response may have a path.
const OTHER_DIR: &str = "2";

pub(super) struct Reference<'a> {
    /// That of the run.
    pub setting: &'a Setting,
    pub generator: Generator,
    pub network: &'a dyn Fn(&Setting) -> Result<Arc<Fabric>, String>,
    pub images: &'a Images,
    pub dir: &'a RunDir,
    pub stop: &'a Stop,
    pub has_crash_states: bool,
    /// See [`Plan::has_faults_between_bursts`](crate::plan::Plan::has_faults_between_bursts).
    pub are_faults_between_bursts: bool,
}

/// What all instances of one size share.
struct Site {
    setting: Setting,
    fabric: Arc<Fabric>,
    runtime: Option<Runtime>,
}

impl Drop for Site {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// The run's history, and a checker that has seen all of it.
struct History<'a> {
    dir: &'a RunDir,
    checker: Dumps,
    last: Op,
}

/// Replaces an instance's directory with these logs.
fn keep_only(dir: &Path, logs: Vec<(PathBuf, String)>) -> Result<(), String> {
    fs::remove_dir_all(dir).map_err(|error| cannot_write(dir, &error))?;
    for (path, text) in logs {
        let written =
            fs::create_dir_all(path.parent().unwrap_or(dir)).and_then(|()| fs::write(&path, text));
        written.map_err(|error| cannot_write(&path, &error))?;
    }
    Ok(())
}

impl<'a> History<'a> {
    fn read(dir: &'a RunDir) -> Result<History<'a>, String> {
        let (mut checker, mut last) = (Dumps::default(), Op::default());
        for op in dir.history_reader()? {
            last = op.map_err(|error| error.to_string())?;
            match last.process.client() {
                Some(process) => checker
                    .take(CallId { number: 0, process }, &last)
                    .map_err(|it| it.to_string())?,
                None => checker.event(&last),
            }
        }
        Ok(History { dir, checker, last })
    }

    fn add(&mut self, replays: Vec<Replay>) -> Result<(), String> {
        let (mut lines, path) = (Vec::new(), self.dir.history());
        for replay in replays {
            self.last = Op {
                index: self.last.index + 1,
                time: self.last.time,
                ..event(
                    Process::Named(HARNESS.into()),
                    dumps::REFERENCE,
                    replay.into_value(),
                )
            };
            self.checker.event(&self.last);
            json_lines::write(&self.last, &mut lines);
        }
        let written = File::options()
            .append(true)
            .open(&path)
            .and_then(|mut it| it.write_all(&lines));
        written.map_err(|error| cannot_write(&path, &error))
    }
}

impl Reference<'_> {
    pub fn compare(&self, run: &mut FinishedRun) -> Result<(), String> {
        let mut made = std::mem::take(&mut run.facts.made);
        if !run.crashes.is_empty() || run.facts.malformed.is_some() {
            // One of these is probably the cause, and would end the reference instance too.
            made.groups.values_mut().for_each(|it| it.unknown = None);
        }
        let outcome = self.on_instances(&Arc::new(made), run);
        let outcome = outcome.unwrap_or_else(|why| {
            StepOutcome::failed(
                ProblemKind::Harness,
                format!("the reference instance failed: {why}"),
            )
        });
        run.facts
            .steps
            .record(RunStep::Reference, outcome, self.stop);
        Ok(())
    }

    /// The target without faults, with this many nodes.
    fn site(&self, nodes: usize) -> Result<Site, String> {
        let mut setting = Setting {
            nemesis: Vec::new(),
            network: Default::default(),
            nodes,
            ..self.setting.clone()
        };
        setting.binaries.extend(self.setting.references.clone());
        let fabric = (self.network)(&setting)?;
        let runtime = Some(runtime_in_hub(&fabric)?);
        Ok(Site {
            setting,
            fabric,
            runtime,
        })
    }

    fn on_instances(&self, made: &Arc<Made>, run: &mut FinishedRun) -> Result<StepOutcome, String> {
        let mut history = History::read(self.dir)?;
        let mut tasks = Tasks::new(
            self.setting,
            made,
            self.has_crash_states,
            self.are_faults_between_bursts,
        );
        let fewest_nodes = if self.setting.roles.is_empty() {
            targets::describe(&self.setting.target)?.nodes.min
        } else {
            self.setting.nodes
        };
        let mut last = None::<Site>;
        while !self.stop.is_requested()
            && let Some(task) = tasks.next(&history.checker)
        {
            let nodes = if task.uses_all_nodes { self.setting.nodes } else { fewest_nodes };
            let fitting = last.take().filter(|site| site.setting.nodes == nodes);
            let site = last.insert(fitting.map_or_else(|| self.site(nodes), Ok)?);
            let (replays, outcome) = self.on_instance(site, made, task, run)?;
            history.add(replays)?;
            if outcome != StepOutcome::Done {
                return Ok(outcome);
            }
        }
        Ok(StepOutcome::Done)
    }

    fn on_instance(
        &self,
        site: &Site,
        made: &Arc<Made>,
        task: Task,
        run: &mut FinishedRun,
    ) -> Result<(Vec<Replay>, StepOutcome), String> {
        let (dir, target) = (self.dir.reference(), targets::build(&site.setting)?);
        let runtime = site.runtime.as_ref().ok_or("its runtime has ended")?;
        let nodes_dir = if task.is_elsewhere { dir.join(OTHER_DIR) } else { dir.clone() };
        fs::create_dir_all(&nodes_dir).map_err(|error| cannot_write(&nodes_dir, &error))?;
        // Syncs cost nothing in memory. A user's store may need a real file system.
        let is_in_memory =
            has_own_mounts() && target.is_built_in && !target.description.has_containers();
        let scratch = is_in_memory.then(|| Scratch::cover(&dir).ok()).flatten();
        let needs = Needs {
            clocks: !made.held_ns.is_empty(),
            ..Needs::default()
        };
        let cluster = Arc::new(Cluster::with_images(
            Arc::clone(&site.fabric),
            target,
            self.images,
            &nodes_dir,
            needs,
        )?);
        let replaying = Replaying {
            cluster: Arc::clone(&cluster),
            generator: self.generator.clone(),
            made: Arc::clone(made),
            within: self
                .setting
                .recovery_deadline()
                .max(self.setting.op_timeout()),
            clients: self.setting.concurrency,
            is_same_build: self.setting.references.is_empty(),
            task,
        };
        // Only the runtime's own threads are in the clients' network namespace.
        let replayed = runtime.block_on(runtime.spawn(replaying.run(self.stop.clone())));
        cluster.has_crashed();
        cluster.end_commands();
        let ending = cluster.finish();
        let is_full = scratch.as_ref().is_some_and(Scratch::is_nearly_full);
        let has_failed = !ending.crashes.is_empty() || !matches!(replayed, Ok(Ok((_, None))));
        let logs = if has_failed { cluster.log_ends(LOG_BYTES_MAX) } else { Vec::new() };
        drop((cluster, scratch));
        keep_only(&dir, logs)?;
        if is_full {
            return Err("its data does not fit in memory; lower --rate or --time-limit".to_owned());
        }
        let (mut replays, problem) = replayed.map_err(|error| error.to_string())??;
        let crash = ending.crashes.first();
        let crash = crash.map(|crash| format!("in the reference instance, {crash}"));
        if let Some(crash) = &crash {
            replays.iter_mut().for_each(|it| it.unanswered = None);
            if self.setting.references.is_empty() && run.crashes.is_empty() {
                run.crashes.push(crash.clone());
                run.failure_output = ending.failure_output;
            }
        }
        Ok((
            replays,
            StepOutcome::of(
                crash
                    .or(problem)
                    .map(|it| ProblemKind::CommandFailed.with(it)),
            ),
        ))
    }
}
