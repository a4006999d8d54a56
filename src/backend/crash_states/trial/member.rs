//! The two trials of a cluster's member: a start without its peers, and one with them.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::check::assertions;
use faultbench_checkers::check::report::{Report, Validity};
use tokio::time::{sleep, timeout};

use super::{Depth, Problem, Trials, Tried, in_light_of};
use crate::backend::cluster::Cluster;
use crate::backend::crash_states::snapshot::{Restored, Snapshot};
use crate::backend::crash_states::story::Story;
use crate::faults::testbed::Processes;
use crate::plan::Plan;
use crate::runner::after_crash::{self, Earlier};
use crate::runner::client::System;
use crate::runner::sdk::Inbox;
use crate::runner::steps::ProblemKind;
use crate::runner::stop::stop_pair;
use crate::runner::written::Written;
use crate::runner::{RunContext, RunFacts, RunInputs, Silent};
use crate::topology::node::NodeId;
use crate::verdict::{Cause, Symptom, Verdict, VerdictInputs, judge};

const CRASH_POLL: Duration = Duration::from_millis(50);
/// Beyond the time of the cluster's start, a node has this long to become idle.
const IDLE_WITHIN: Duration = Duration::from_secs(1);

impl Trials<'_> {
    /// Returns what makes the state a suspect. That is no failure yet, since a node without peers
    /// may wait, refuse or exit.
    pub async fn start_alone(
        &mut self,
        victim: NodeId,
        own: &Restored,
    ) -> Result<Option<Symptom>, String> {
        let mut nodes = self.new_nodes(false)?;
        nodes
            .cluster
            .put_files(victim, &own.image, own.start.mode)?;
        nodes.cluster.revive(victim)?;
        let usual = self.of.cluster.started_in();
        let idle = nodes.cluster.until_idle(victim, usual);
        let is_busy = timeout(usual + IDLE_WITHIN, idle).await.is_err();
        let ending = nodes.finish();
        if let Some(message) = nodes.cluster.inbox().and_then(Inbox::first_failure) {
            return Ok(Some(Symptom::anomaly(assertions::FAILED, Some(&message))));
        }
        Ok(match ending.crashes.is_empty() {
            true => is_busy.then_some(Symptom::NoRecovery),
            false => Some(Symptom::of_liveness(Cause::Crashed, &ending.failure_output)),
        })
    }

    /// Starts all nodes, and ends the run as after any crash.
    pub(super) async fn rejoin(
        &mut self,
        snapshot: &Snapshot,
        story: &Story,
        depth: Depth,
    ) -> Result<Tried, String> {
        let mut nodes = self.new_nodes(false)?;
        snapshot.put_into(&nodes.cluster)?;
        let context = self.context(&nodes.cluster, story)?;
        nodes.cluster.record_assertions(&context.recorder);
        nodes.watch_logs(context.recorder.zero().into_std())?;
        let earlier = Earlier {
            issued: story.issued(),
            planned: self.planned,
            process: story.free_process(),
            written: Written::of(Some(&self.of.plan.setting), story.ops()),
            groups: story.groups(),
            published: story.published(&self.of.plan.ops),
        };
        let harmed = (depth != Depth::Reads).then_some(snapshot.victim);
        let within = self.of.plan.setting.recovery_deadline();
        let run = async {
            start(&nodes.cluster, snapshot, within).await?;
            Ok::<_, String>(after_crash::run(&context, earlier, harmed).await)
        };
        let facts = tokio::select! {
            biased;
            facts = run => facts?,
            () = until_crash(&nodes.cluster) => RunFacts::default(),
        };
        let ending = nodes.finish();
        let story = story.clone().followed_by(context.recorder.take())?;
        let report = self.request.report(story.with_replays())?;
        let verdict = self.verdict(&report, &facts, &ending.crashes);
        let Some(problem) = in_light_of(ending, problem_in(&verdict, &facts)) else {
            let is_valid = verdict.safety == Validity::Valid
                && facts.client_broken.is_none()
                && facts.steps.problems().next().is_none();
            let failed = facts.steps.problems_of(ProblemKind::CommandFailed).next();
            self.doubt = self.doubt.take().or(failed);
            return Ok(if is_valid { Tried::Passed(None) } else { Tried::Undecided });
        };
        let mut tried = self.failure(&nodes, problem, &report, story);
        if let Tried::Failed(failure) = &mut tried {
            failure.facts = Some(facts);
        }
        Ok(tried)
    }

    fn context(&self, cluster: &Arc<Cluster>, story: &Story) -> Result<Arc<RunContext>, String> {
        let plan = Plan {
            setting: self.of.plan.setting.clone(),
            faults: Vec::new(),
            ops: Vec::new(),
        };
        let inputs = RunInputs {
            system: Arc::clone(cluster) as _,
            testbed: Some(Arc::clone(cluster) as _),
            progress: Box::new(Silent),
        };
        let context = RunContext::new(plan, inputs, story.recorder(), stop_pair().1);
        context.map(Arc::new).map_err(|error| error.to_string())
    }

    fn verdict(&self, report: &Report, facts: &RunFacts, crashes: &[String]) -> Verdict {
        judge(&VerdictInputs {
            report: Some(report),
            facts: Some(facts),
            setting: Some(&self.of.plan.setting),
            crashes,
            ..VerdictInputs::default()
        })
    }
}

/// Those that were joining come last, once the others serve or have had their time.
async fn start(cluster: &Cluster, snapshot: &Snapshot, within: Duration) -> Result<(), String> {
    let is_member = |node: &NodeId| !snapshot.nodes[node.0].start.is_joining;
    let members = Vec::from_iter(cluster.all().filter(is_member));
    if members.len() < snapshot.nodes.len()
        && let Err(why) = cluster.recover(&members, within).await
    {
        tracing::info!("without the joining nodes, {why}");
    }
    cluster.all().try_for_each(|it| cluster.revive(it))
}

async fn until_crash(cluster: &Cluster) {
    while !cluster.has_crashed() {
        sleep(CRASH_POLL).await;
    }
}

/// Apart from a crash.
fn problem_in(verdict: &Verdict, facts: &RunFacts) -> Option<Problem> {
    if verdict.safety == Validity::Invalid {
        return Some(Problem::Violation);
    } else if let Some(malformed) = &facts.malformed {
        return Some(Problem::Malformed(malformed.first.clone()));
    }
    let first = verdict.liveness.problems.first();
    first.cloned().map(Problem::NoRecovery)
}
