//! Recovers the store on one crash state, and judges what it then returns.

mod member;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use faultbench_checkers::check::assertions;
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_workloads::Workload;
use faultbench_workloads::grammar::{Generator, GrammarCall};

use super::Recording;
use super::session::{Script, Session, Unserved};
use super::snapshot::Snapshot;
use super::story::Story;
use crate::backend::cluster::{Cluster, Deployment, Ending};
use crate::backend::host_watch::names_lack_of_space;
use crate::backend::log_watch::LogWatch;
use crate::host::disk::Trace;
use crate::host::scratch::{SCRATCH_BYTES_MAX, Scratch};
use crate::runner::overload::CpuMeter;
use crate::runner::sequel::{Sequel, Step};
use crate::runner::written::Extent;
use crate::runner::{RunFacts, Taken};
use crate::targets::library::{Library, Sent};
use crate::text::names::{Name, intern};
use crate::topology::node::NodeId;
use crate::verdict::analysis::Request;
use crate::verdict::logs::failure::FailureOutput;
use crate::verdict::{Cause, Symptom};

/// A driver gets a new process after this many states, in case it leaks.
const STATES_PER_PROCESS_MAX: u32 = 500;

pub enum Problem {
    Violation,
    Crash(Ending),
    NoStart { why: String, output: FailureOutput },
    Malformed(String),
    NoRecovery(String),
}

impl Problem {
    fn summary(&self, report: &Report) -> String {
        match self {
            Problem::Violation => report.findings.first().map(|it| it.summary.clone()),
            Problem::Crash(ending) => ending.crashes.first().cloned(),
            Problem::NoStart { why, .. } | Problem::Malformed(why) | Problem::NoRecovery(why) => {
                Some(why.clone())
            }
        }
        .unwrap_or_default()
    }

    /// No fault is active while a state is tried, so the limit is ours.
    fn blames_space(&self, summary: &str) -> bool {
        let output = match self {
            Problem::Crash(ending) => &ending.failure_output.lines[..],
            Problem::NoStart { output, .. } => &output.lines,
            Problem::NoRecovery(_) => &[],
            Problem::Violation | Problem::Malformed(_) => return false,
        };
        names_lack_of_space(summary) || output.iter().any(|it| names_lack_of_space(it))
    }

    fn symptoms(&self, report: &Report) -> Vec<Symptom> {
        vec![match self {
            Problem::Violation => return report.findings.iter().map(Symptom::of_finding).collect(),
            Problem::Crash(ending) => Symptom::of_liveness(Cause::Crashed, &ending.failure_output),
            Problem::NoStart { output, .. } => Symptom::of_liveness(Cause::SetupFailed, output),
            Problem::Malformed(_) => Symptom::MalformedReply,
            Problem::NoRecovery(_) => Symptom::NoRecovery,
        }]
    }
}

pub struct Failure {
    pub symptoms: Vec<Symptom>,
    pub problem: Problem,
    /// What the store did wrong.
    pub summary: String,
    pub story: Story,
    /// Of a cluster's recovery.
    pub facts: Option<RunFacts>,
    /// What a library's driver got on this state.
    pub requests: Sent,
}

impl Failure {
    fn may_be_lag(&self) -> bool {
        matches!(self.problem, Problem::Violation)
            && !self
                .symptoms
                .iter()
                .all(|it| it.is_named(assertions::FAILED))
    }
}

/// How far a state is examined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Depth {
    /// The final reads, in any process.
    Plain,
    /// Every read, in a new process like all deeper ones.
    Reads,
    Sequel,
    /// See [`Sequel::reopens_first`].
    Reopened,
    /// The same, on a disk that is recorded for a second crash.
    Recorded,
}

pub enum Tried {
    Passed(Option<Box<Recovery>>),
    /// The checker has no verdict, as when nothing was written yet.
    Undecided,
    Failed(Box<Failure>),
}

/// A recovery and the updates after it, as the disk has seen them.
pub struct Recovery {
    pub trace: Trace,
    pub story: Story,
    pub time: Range<Instant>,
}

/// Stops the nodes when it is dropped, also after an interrupt.
struct Nodes {
    cluster: Arc<Cluster>,
    states: u32,
    is_stopped: bool,
}

impl Nodes {
    /// Stamps their logs until they stop. Only a first state can fail, so its clock stays.
    fn watch_logs(&self, zero: Instant) -> Result<(), String> {
        if self.states > 1 {
            return Ok(());
        }
        let watch = LogWatch::of_brief_nodes(self.cluster.node_dirs(), zero.into());
        let watching = self.cluster.watch_logs(watch);
        watching
            .map(drop)
            .map_err(|error| format!("cannot watch the logs of a crash state: {error}"))
    }

    fn finish(&mut self) -> Ending {
        self.cluster.has_crashed();
        self.is_stopped = true;
        self.cluster.end_commands();
        self.cluster.finish()
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        if !self.is_stopped {
            self.cluster.end_commands();
            self.cluster.stop();
        }
    }
}

pub struct Trials<'a> {
    of: &'a Recording,
    pub workload: Box<dyn Workload>,
    generator: Option<Generator>,
    request: Request,
    /// The maintenance that has succeeded in the run itself.
    maintenance: Vec<Name>,
    /// A number that no call of the load has.
    pub planned: u64,
    /// A driver that has closed its engine, and can open the next state.
    idle: Option<Nodes>,
    reuses: bool,
    lasting_refusals: BTreeSet<String>,
    pub warnings: Vec<String>,
    /// Why a pass of the states would prove nothing. This ends the search.
    pub doubt: Option<String>,
    /// A crash that no single state has repeated.
    pub stray_failure: Option<Ending>,
    scratches: Vec<Scratch>,
}

impl<'a> Trials<'a> {
    pub fn new(of: &'a Recording, live: &Taken, planned: u64) -> Result<Trials<'a>, String> {
        let dirs = of.cluster.all().map(|it| of.cluster.node_dir(it));
        // A cluster waits far longer for its elections than for its syncs.
        let cover = if of.plan.records_a_cluster() {
            Scratch::cover_on_disk
        } else {
            Scratch::cover
        };
        let scratches: Result<_, _> = dirs.map(cover).collect();
        Ok(Trials {
            workload: of
                .plan
                .setting
                .workload()
                .map_err(|error| error.to_string())?,
            generator: of
                .plan
                .setting
                .grammar_generator()
                .map_err(|it| it.to_string())?,
            request: Request::of_run(&of.plan.setting, of.limits)?,
            maintenance: live.maintenance.iter().map(|it| intern(it)).collect(),
            planned,
            idle: None,
            reuses: true,
            lasting_refusals: BTreeSet::new(),
            warnings: Vec::new(),
            doubt: None,
            stray_failure: None,
            scratches: scratches
                .map_err(|error| format!("cannot mount a directory for crash states: {error}"))?,
            of,
        })
    }

    pub fn is_violated(&self, story: &Story) -> Result<bool, String> {
        Ok(self.request.validity(story.with_replays())? == Validity::Invalid)
    }

    /// Whether a new state costs a new process.
    pub fn is_slow(&self) -> bool {
        !self.reuses
    }

    pub fn retire(&mut self) {
        let ending = self.idle.take().map(|mut it| it.finish());
        self.stray_failure = self
            .stray_failure
            .take()
            .or(ending.filter(|it| !it.crashes.is_empty()));
    }

    /// A failure counts only in a new process, as after a real crash.
    pub async fn examine(
        &mut self,
        snapshot: &Snapshot,
        story: &Story,
        depth: Depth,
    ) -> Result<Tried, String> {
        if snapshot.nodes.len() > 1 {
            return self.rejoin(snapshot, story, depth).await;
        }
        let mut has_failed = false;
        let is_fit = |it: &mut Nodes| depth == Depth::Plain && it.states < STATES_PER_PROCESS_MAX;
        if let Some(node) = self.idle.take_if(is_fit) {
            match self.on(node, snapshot, story, depth, false).await? {
                Tried::Failed(_) => has_failed = true,
                other => return Ok(other),
            }
        }
        let node = self.new_nodes(depth == Depth::Recorded)?;
        let mut tried = self.on(node, snapshot, story, depth, false).await?;
        if matches!(&tried, Tried::Failed(it) if it.may_be_lag())
            && self.of.cluster.library().is_none()
            && self.of.plan.setting.lets_reads_lag()
        {
            let node = self.new_nodes(depth == Depth::Recorded)?;
            tried = self.on(node, snapshot, story, depth, true).await?;
        }
        if has_failed && !matches!(tried, Tried::Failed(_)) {
            self.reuses = false;
            self.retire();
            self.warnings.push(
                "a crash state failed in a driver that had opened others, but not in a new one; \
                 each further state got a new process. Make `stop` release the whole engine"
                    .to_owned(),
            );
        }
        Ok(tried)
    }

    fn script(&self, story: &Story, depth: Depth) -> Script {
        let sequel = Sequel {
            workload: &*self.workload,
            planned: self.planned,
            earlier: story.crashes.len() as u64,
            maintenance: &self.maintenance,
            reopens_first: depth != Depth::Sequel,
        };
        let dumps = self.generator.as_ref().map(|generator| {
            let dump = |group| GrammarCall::Dump(generator.dump(group, &generator.remembered()));
            story
                .groups()
                .into_iter()
                .map(|it| dump(it).into())
                .collect()
        });
        let steps = match depth {
            Depth::Plain | Depth::Reads => Vec::new(),
            Depth::Sequel | Depth::Reopened | Depth::Recorded => {
                [sequel.steps(), vec![Step::Restart]].concat()
            }
        };
        Script {
            extent: if depth == Depth::Plain { Extent::All } else { Extent::EveryWay },
            dumps,
            steps,
        }
    }

    /// Fails if the store cannot even start without data here, as when it needs `O_DIRECT`.
    pub async fn check_scratch(&mut self) -> Result<(), String> {
        let node = self.new_nodes(false)?;
        let started = node
            .cluster
            .bring_up(self.of.plan.setting.recovery_deadline())
            .await;
        started.map(drop).map_err(|why| {
            format!("the store does not start in the directory for crash states, even without data: {why}")
        })
    }

    fn new_nodes(&mut self, has_disk: bool) -> Result<Nodes, String> {
        self.retire();
        let cluster = self.of.cluster.successor(&self.of.plan.setting, has_disk)?;
        Ok(Nodes {
            cluster: Arc::new(cluster),
            states: 0,
            is_stopped: false,
        })
    }

    async fn on(
        &mut self,
        mut node: Nodes,
        snapshot: &Snapshot,
        story: &Story,
        depth: Depth,
        is_patient: bool,
    ) -> Result<Tried, String> {
        let goes_on = depth == Depth::Recorded;
        node.states += 1;
        drop(node.cluster.library().map(Library::take_sent));
        snapshot.put_into(&node.cluster)?;
        if goes_on {
            node.cluster.begin_traces()?;
        }
        let script = self.script(story, depth);
        let setting = &self.of.plan.setting;
        // A failure in a reused process is tried again in a new one.
        let meter =
            (node.states == 1).then(|| CpuMeter::start(&*node.cluster, &setting.topology()));
        let asserted = story.recorder();
        node.cluster.record_assertions(&asserted);
        let lasting = &mut self.lasting_refusals;
        let mut session = Session::new(&node.cluster, setting, story, is_patient, lasting);
        node.watch_logs(session.zero())?;
        let began = Instant::now();
        let served = session.serve(&*self.workload, &script).await;
        let trace = node.cluster.take_trace(NodeId(0));
        let closed = match &served {
            Ok(_) => session.close().await,
            Err(unserved) => Err(unserved.clone()),
        };
        let is_closed = matches!(closed, Ok(true));
        let within = setting.recovery_deadline();
        let late = meter.filter(|_| closed.is_err() && began.elapsed() >= within);
        let overload = late.and_then(|it| it.overload_in_start(&*node.cluster, within));
        node.cluster.catch_up_on_assertions();
        let story = session.into_story().followed_by(asserted.take())?;
        let report = self.request.report(story.with_replays())?;
        let validity = report.validity;
        let problem = if validity == Validity::Invalid {
            Some(Problem::Violation)
        } else {
            closed.err().map(Problem::from)
        };
        if problem.is_none() && !goes_on && self.reuses && is_closed {
            self.idle = Some(node);
        } else {
            self.reuses &= goes_on || problem.is_some();
            match (in_light_of(node.finish(), problem), overload) {
                (Some(Problem::NoStart { .. }), Some(why)) => return Ok(self.starved(&why)),
                (Some(problem), _) => return Ok(self.failure(&node, problem, &report, story)),
                (None, _) => {}
            }
        }
        let recovery = trace.zip(served.ok()).map(|(trace, end)| {
            Box::new(Recovery {
                trace,
                story: story.with_logs(&self.of.cluster.node_dirs()),
                time: began..end,
            })
        });
        Ok(if validity == Validity::Valid {
            Tried::Passed(recovery)
        } else {
            Tried::Undecided
        })
    }

    fn starved(&mut self, evidence: &str) -> Tried {
        self.doubt = Some(format!(
            "the machine was overloaded ({evidence}), and the store did not serve on a crash state \
             in time; use a less busy machine, or raise --recovery-deadline"
        ));
        Tried::Undecided
    }

    /// The nodes have stopped.
    fn failure(&mut self, nodes: &Nodes, problem: Problem, report: &Report, story: Story) -> Tried {
        let summary = problem.summary(report);
        if self.scratches.iter().any(Scratch::is_nearly_full) || problem.blames_space(&summary) {
            self.doubt = Some(lack_of_space(&summary, self.of.plan.records_a_cluster()));
            return Tried::Undecided;
        }
        Tried::Failed(Box::new(Failure {
            symptoms: problem.symptoms(report),
            summary,
            problem,
            story: story.with_logs(&nodes.cluster.node_dirs()),
            facts: None,
            requests: Sent::joined(Vec::from_iter(
                nodes
                    .cluster
                    .library()
                    .into_iter()
                    .flat_map(Library::take_sent),
            )),
        }))
    }
}

fn lack_of_space(summary: &str, is_on_disk: bool) -> String {
    if is_on_disk {
        return format!(
            "a crash state has run out of space; free some, or pass another --results-dir. It said: {summary}"
        );
    }
    format!(
        "a crash state needs more than the {} MiB of its tmpfs; lower --rate or --time-limit, or \
         test the store with `power`. It said: {summary}",
        SCRATCH_BYTES_MAX >> 20
    )
}

/// A crash explains a call that failed, and is a problem even if none did.
fn in_light_of(ending: Ending, problem: Option<Problem>) -> Option<Problem> {
    match problem {
        Some(Problem::Violation | Problem::Malformed(_)) => problem,
        _ if !ending.crashes.is_empty() => Some(Problem::Crash(ending)),
        Some(Problem::NoStart { why, .. }) if !ending.failure_output.lines.is_empty() => {
            Some(Problem::NoStart {
                why,
                output: ending.failure_output,
            })
        }
        _ => problem,
    }
}

impl From<Unserved> for Problem {
    fn from(unserved: Unserved) -> Problem {
        match unserved {
            Unserved::NotReady(why) => Problem::NoStart {
                why,
                output: FailureOutput::default(),
            },
            Unserved::Refused { f, why } => Problem::NoStart {
                output: FailureOutput::of(vec![why.clone()]),
                why: format!("`{f}` did not succeed after the restart: {why}"),
            },
            Unserved::Malformed(why) => Problem::Malformed(why),
        }
    }
}

#[cfg(test)]
mod tests;
