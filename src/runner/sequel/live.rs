//! The sequel in a run in which nodes have crashed or met an I/O error.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::check::durability::RECOVERED;
use faultbench_workloads::{Call, Workload};
use tokio::time::{Instant, sleep};

use super::maintenance::{Maintained, Maintenance};
use super::{LAG_MAX, Sequel, Step, may_lag, reads_after, suits};
use crate::faults::blocking;
use crate::faults::testbed::Testbed;
use crate::plan::FinalRestart;
use crate::runner::overload::{CpuMeter, Part};
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome};
use crate::runner::worker::Worker;
use crate::runner::{
    MUST_SUCCEED_WITHIN, RunContext, RunFacts, Unserved, checks, convergence, final_reads,
    final_updates, recovery,
};
use crate::text::names::Name;
use crate::topology::node::NodeId;

/// Each of them may take a timeout, so no further update is sent until the next restart. Each
/// other node may refuse one more, while the client looks for the leader.
const UNSERVED_UPDATES_MAX: u32 = 6;

/// What a run's sequel has done.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Taken {
    /// A moment in each restart at which its node was down.
    pub down_ns: Vec<i64>,
    /// In one of them, a signal has ended a node that did not shut down.
    #[serde(default)]
    pub was_unclean: bool,
    /// The maintenance that has succeeded.
    pub maintenance: Vec<String>,
    /// The updates that were not sent, because the ones before them were not served.
    #[serde(default)]
    pub updates_left_out: u32,
    pub end_ns: i64,
}

/// The nodes that are to be maintained and restarted, or why there are none.
pub(in crate::runner) fn harmed(
    context: &RunContext,
    facts: &RunFacts,
) -> Result<Vec<NodeId>, &'static str> {
    let harms = facts
        .faults
        .iter()
        .filter(|it| it.effects().needs_post_recovery_check());
    let is_harmed = |node: &NodeId| {
        context.disk_report(*node).errors > 0 || harms.clone().any(|it| it.nodes.contains(node))
    };
    let mut nodes = Vec::from_iter(context.topology.servers().filter(is_harmed));
    // A plan without such faults has asked for the check, or is the contrast to one that had them.
    let has_final_restart = context.plan.setting.final_restart.is_some();
    if !context.plan.may_have_sequel() || nodes.is_empty() && has_final_restart {
        nodes = context.topology.servers().collect();
    }
    let may_refuse = |node| context.disk_report(node).may_refuse_to_run();
    if !context.plan.setting.sequel {
        Err("the plan does not ask for it")
    } else if nodes.is_empty() {
        Err("no fault has harmed a node that serves clients")
    } else if context.topology.nodes().any(may_refuse) {
        Err("a node may refuse its damaged files")
    } else if context.files().is_none() {
        Err("the nodes' files are not on this machine")
    } else if facts.steps.has_problem(ProblemKind::CheckBroken) {
        Err("a check of the target is broken")
    } else if !suits(&*context.workload) {
        Err("the workload's reads do not show its data")
    } else {
        Ok(nodes)
    }
}

pub(in crate::runner) async fn take(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    issued: u64,
    nodes: Vec<NodeId>,
) -> StepOutcome {
    let Some(testbed) = context.testbed.as_deref() else {
        return StepOutcome::Missing;
    };
    // A restart could cure whatever has kept maintenance from succeeding during the load.
    let has_refused = facts.faults.iter().any(|it| {
        it.maintenance
            && it.was_injected()
            && !it.observed()
            && !facts.faults.iter().any(|other| it.was_cut_short_by(other))
    });
    let sequel = Sequel {
        workload: &*context.workload,
        issued,
        planned: facts.calls_planned,
        earlier: 0,
        earlier_updates: Vec::new(),
        maintenance: &context.system.maintenance(),
        reopens_first: context.plan.setting.seed.is_multiple_of(2) && !has_refused,
    };
    let crashes = facts
        .faults
        .iter()
        .filter(|it| it.was_injected() && it.effects().is_crash() && !it.stopped.is_empty());
    let mut live = Live {
        context,
        testbed,
        worker: Worker::new(context.first_server(), context),
        nodes,
        crashed_ns: crashes.filter_map(|it| it.begin_ns).max(),
        has_only_read: true,
        unserved_updates: 0,
        is_refusing: false,
        do_reads_count: true,
        maintained: Vec::new(),
        overload: None,
        taken: Taken::default(),
    };
    // Each state of a recorded cluster gets the sequel. The run only shows that the nodes recover
    // from their own files, which tells the failure of a state from that of a copy.
    let mut steps = if context.plan.records_a_cluster() {
        vec![Step::Restart, Step::Recovered]
    } else if context.plan.setting.final_restart == Some(FinalRestart::AtOnce) {
        [vec![Step::Restart], sequel.reads()].concat()
    } else {
        sequel.steps()
    };
    steps.retain(|it| *it != Step::Restart || !context.plan.setting.skips_restarts);
    let outcome = live.take_all(&steps, facts, issued).await;
    context.recorder.mark_calls_final(false);
    live.taken.end_ns = context.time_ns(Instant::now());
    facts.sequel = Some(live.taken);
    facts.overload = facts.overload.take().or(live.overload);
    for (work, maintained) in live.maintained {
        let step = RunStep::Maintenance {
            name: work.name.to_owned(),
        };
        let outcome = work.outcome(maintained, &facts.faults).await;
        facts.steps.record(step, outcome, &context.stop);
    }
    outcome
}

/// The final reads, and those after the first of these steps that read an update back.
pub(super) fn cluster_reads(workload: &dyn Workload, issued: u64, steps: &[Step]) -> Vec<Call> {
    let mut reads = workload.final_reads(issued);
    for step in steps.iter().skip(1) {
        match step {
            Step::ReadBack(read) => reads.push(read.clone()),
            Step::Read(_) => {}
            _ => break,
        }
    }
    reads
}

/// A cluster is read as after its faults: through each node, once all serve, and with the checks.
async fn compare_nodes(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    reads: &[Call],
) -> StepOutcome {
    let after_faults = std::mem::take(&mut facts.recovery);
    let recovered = recovery::wait(context, None).await.add_to(facts, context);
    if recovered != StepOutcome::Done {
        return recovered;
    }
    facts.recovery = after_faults;
    (context.recorder).mark_calls_final(context.workload.converges());
    let read = final_reads::make(context, reads, facts).await;
    context.recorder.mark_calls_final(false);
    let broken = checks::after_load(context).await;
    StepOutcome::of(read.problems().iter().cloned().chain(broken))
}

struct Live<'a> {
    context: &'a Arc<RunContext>,
    testbed: &'a dyn Testbed,
    worker: Worker,
    nodes: Vec<NodeId>,
    /// When a fault last crashed a node.
    crashed_ns: Option<i64>,
    /// Nothing has happened to the store since the final reads.
    has_only_read: bool,
    unserved_updates: u32,
    /// The last update was not served.
    is_refusing: bool,
    /// False if the wait for a store whose reads may lag was cut short.
    do_reads_count: bool,
    maintained: Vec<(Maintenance<'a>, Maintained)>,
    /// How a node was starved in a restart or in maintenance that has failed.
    overload: Option<String>,
    taken: Taken,
}

impl Live<'_> {
    /// Goes on after maintenance has failed, because the reads may show something worse.
    async fn take_all(&mut self, steps: &[Step], facts: &mut RunFacts, issued: u64) -> StepOutcome {
        let context = self.context;
        let is_cluster = context.topology.size() > 1;
        let mut steps = steps.to_vec();
        for at in 0.. {
            let Some(step) = &steps.get(at).cloned() else {
                break;
            };
            if context.stop.is_requested() {
                return StepOutcome::Interrupted;
            }
            // The restart could cure a store that has recovered only for reads.
            let is_in_doubt =
                context.plan.setting.final_restart.is_some() || !is_cluster && self.is_refusing;
            if *step == Step::Restart && is_in_doubt {
                self.is_refusing = false;
                let accepted = final_updates::until_accepted(context, facts).await;
                if !accepted.problems().is_empty() {
                    return accepted;
                }
                steps.extend(
                    final_updates::reads(context, facts)
                        .into_iter()
                        .map(Step::ReadBack),
                );
            }
            let outcome = match step {
                Step::Recovered if is_cluster && at > 0 => {
                    let reads = cluster_reads(&*context.workload, issued, &steps[at..]);
                    compare_nodes(context, facts, &reads).await
                }
                Step::Recovered | Step::Read(_) | Step::ReadBack(_) if is_cluster => continue,
                Step::Recovered if convergence::is_needed(&context.plan.setting) => {
                    let reads = reads_after(&steps[at..]);
                    self.do_reads_count = convergence::wait(context, &reads, facts).await;
                    StepOutcome::Done
                }
                Step::Restart if self.kills_all(&steps[at + 1..]) => {
                    let why = self.kill_all().err().map(Unserved::Unavailable);
                    StepOutcome::of(
                        why.map(|why| why.as_problem("the restart of all nodes failed")),
                    )
                }
                _ => StepOutcome::of(self.take(step).await.err().map(|why| {
                    let what = match step {
                        Step::Read(call) | Step::ReadBack(call) | Step::Update(call) => {
                            format!("`{}`", call.f())
                        }
                        _ => "the restart in the post-recovery check".to_owned(),
                    };
                    why.as_problem(&format!("the store had recovered, but then {what} failed"))
                })),
            };
            if outcome != StepOutcome::Done {
                return outcome;
            }
        }
        StepOutcome::Done
    }

    async fn take(&mut self, step: &Step) -> Result<(), Unserved> {
        let context = self.context;
        let is_final =
            matches!(step, Step::Read(_) | Step::ReadBack(_)) && context.workload.converges();
        context
            .recorder
            .mark_calls_final(is_final && self.do_reads_count);
        self.has_only_read &= matches!(step, Step::Recovered | Step::Read(_) | Step::ReadBack(_));
        match step {
            Step::Recovered => {
                if !context.system.is_library() && may_lag(&context.plan.setting) {
                    sleep(LAG_MAX).await;
                }
                if let Some(down_ns) = self.taken.down_ns.last().copied().or(self.crashed_ns) {
                    context.record_event(RECOVERED, Value::Int(down_ns));
                }
            }
            Step::Read(call) | Step::ReadBack(call) => self.read(call).await?,
            Step::Update(call) => self.update(call).await?,
            Step::Updated => {}
            Step::Maintain(name) => self.maintain(name).await,
            Step::Restart => {
                for node in self.nodes.clone() {
                    self.restart(node).await.map_err(Unserved::Unavailable)?;
                }
            }
        }
        Ok(())
    }

    fn patience(&self) -> Duration {
        MUST_SUCCEED_WITHIN.max(self.context.plan.setting.recovery_deadline())
    }

    async fn read(&mut self, call: &Call) -> Result<(), Unserved> {
        let deadline = Instant::now() + self.patience();
        let is_lacking = |it: &Unserved| matches!(it, Unserved::Unsupported(_));
        self.worker.call_until(call, deadline, is_lacking).await?;
        // The final reads have just dumped every group.
        if self.has_only_read {
            return Ok(());
        }
        self.worker.dump_all(self.patience()).await?;
        crate::runner::copies::compare(self.context).await;
        Ok(())
    }

    /// Sending it again could apply it twice. The final updates show whether a server takes any.
    async fn update(&mut self, call: &Call) -> Result<(), Unserved> {
        let followers = self.context.topology.servers().count() as u32 - 1;
        if self.unserved_updates >= UNSERVED_UPDATES_MAX + followers {
            self.taken.updates_left_out += 1;
            return Ok(());
        }
        let served = if self.context.system.is_library() {
            let deadline = Instant::now() + self.context.plan.setting.recovery_deadline();
            self.worker.call_once_available(call, deadline).await
        } else {
            self.worker.call(call).await
        };
        self.is_refusing = match served {
            Err(why @ Unserved::Unavailable(_)) if self.context.system.is_library() => {
                return Err(why);
            }
            Err(Unserved::Unavailable(_) | Unserved::Late(_) | Unserved::ClientEnded(_)) => true,
            Err(Unserved::Declined(_) | Unserved::Unsupported(_)) | Ok(()) => false,
        };
        self.unserved_updates += u32::from(self.is_refusing);
        Ok(())
    }

    async fn maintain(&mut self, name: Name) {
        let (context, testbed) = (&**self.context, self.testbed);
        let meter = CpuMeter::start(&*context.system, &context.topology);
        let work = Maintenance {
            context,
            testbed,
            name,
        };
        let maintained = work.on(&self.nodes).await;
        match maintained {
            Maintained::Done => self.taken.maintenance.push(name.to_owned()),
            Maintained::Refused { .. } => {
                self.overload = self.overload.take().or(meter.overload(&*context.system))
            }
            Maintained::NotRequired | Maintained::Interrupted => {}
        }
        self.maintained.push((work, maintained));
    }

    /// Whether the restart before these steps is a kill of all nodes.
    fn kills_all(&self, later: &[Step]) -> bool {
        let plan = &self.context.plan;
        plan.records_a_cluster()
            || plan.setting.ends_by_killing_all() && !later.contains(&Step::Restart)
    }

    /// Kills all nodes, and starts them again.
    fn kill_all(&mut self) -> Result<(), String> {
        let began_ns = self.context.time_ns(Instant::now());
        for node in self.context.topology.nodes() {
            blocking(|| self.testbed.kill(node))?;
        }
        self.note_down(began_ns);
        (self.context.topology.nodes()).try_for_each(|it| self.testbed.start(it))
    }

    fn note_down(&mut self, began_ns: i64) {
        let down_ns = self.context.time_ns(Instant::now());
        self.taken.down_ns.push(down_ns);
        self.context.injections.lock().push(began_ns..down_ns);
    }

    async fn restart(&mut self, node: NodeId) -> Result<(), String> {
        let restarts = self.testbed.restarts()?;
        let began_ns = self.context.time_ns(Instant::now());
        let name = self.context.topology.name(node);
        tracing::info!("after the recovery, {name} is restarted");
        blocking(|| restarts.stop(node))?;
        self.taken.was_unclean |= restarts.was_ended_by_signal(node);
        self.note_down(began_ns);
        // A meter from before the stop would subtract the times of the old processes.
        let system = &*self.context.system;
        let meter = CpuMeter::start(system, &self.context.topology);
        self.testbed.start(node)?;
        self.worker = Worker::new(self.context.first_server(), self.context);
        self.unserved_updates = 0;
        let served = restarts.until_serves(node).await;
        if served.is_err() {
            let counts = |it| !matches!(it, Part::Node(other) if other != node);
            self.overload = meter.overload_among(system, counts);
        }
        served
    }
}
