//! The steps that a plan implies, and the outcome of each.
//!
//! A step is missing until its outcome is recorded, and no outcome is ever taken back. So code that
//! returns early, or a task that is dropped, leaves a list that cannot pass.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::stop::Stop;
use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum RunStep {
    Start,
    Setup,
    Load,
    Fault {
        id: u32,
    },
    /// A test program's wait for the cluster. The first has the number 1.
    Wait {
        number: usize,
    },
    Heal,
    Recovery,
    FinalReads,
    /// The target's checks, and the last command of a suite.
    Checks,
    PostRecoveryCheck,
    /// One kind of maintenance in the post-recovery check.
    Maintenance {
        name: String,
    },
    FinalUpdates,
    /// Each node is part of a bare majority that acknowledges a write.
    CatchUp,
    /// The last restart, and the reads and updates after it.
    FinalRestart,
    /// The operations of a grammar are repeated without faults.
    Reference,
    CrashStates,
    /// The target's `stop` command.
    StopCommand,
    /// The backend has released its nodes, and handed over the history.
    Teardown,
    /// A kind that a later version added.
    #[serde(other)]
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "state", rename_all = "kebab-case")]
#[must_use = "the verdict needs the outcome of every step"]
pub(crate) enum StepOutcome {
    Done,
    /// What has happened in the run does not call for this step.
    NotNeeded {
        reason: String,
    },
    /// It was carried out, and says nothing about the store. Such a fault needs another of its kind
    /// that was observed.
    Inconclusive {
        reason: String,
    },
    Failed {
        problems: Vec<StepProblem>,
    },
    /// It ended after an interrupt, which may have cut it short.
    Interrupted,
    /// It never began, or never ended.
    #[serde(other)]
    Missing,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct StepProblem {
    pub kind: ProblemKind,
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ProblemKind {
    NotStarted,
    /// The store did not do in time what it was asked.
    Unserved,
    /// The client exited without an answer. Either its node was down or the client has a bug.
    ClientEnded,
    /// The nodes did not come to agree.
    Unsettled,
    CheckBroken,
    NotHealed,
    /// A command of the target failed, and nothing shows that the store is the reason.
    CommandFailed,
    /// The store failed, and a control experiment has neither blamed nor excused it.
    Undecided,
    #[serde(other)]
    Harness,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct StepRecord {
    step: RunStep,
    outcome: StepOutcome,
}

/// In the order of [`RunStep`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub(crate) struct Steps(Vec<StepRecord>);

impl RunStep {
    pub const OF_EVERY_RUN: [RunStep; 11] = [
        RunStep::Start,
        RunStep::Setup,
        RunStep::Load,
        RunStep::Heal,
        RunStep::Recovery,
        RunStep::FinalReads,
        RunStep::Checks,
        RunStep::FinalUpdates,
        RunStep::CatchUp,
        RunStep::FinalRestart,
        RunStep::Teardown,
    ];

    pub(super) const AFTER_FINAL_READS: [RunStep; 5] = [
        RunStep::Checks,
        RunStep::PostRecoveryCheck,
        RunStep::FinalUpdates,
        RunStep::CatchUp,
        RunStep::FinalRestart,
    ];

    pub fn of_fault(planned: &PlannedFault) -> RunStep {
        match planned.fault.action.crash_states() {
            Some(_) => RunStep::CrashStates,
            None => RunStep::Fault { id: planned.id },
        }
    }
}

impl fmt::Display for RunStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RunStep::Start => "the start",
            RunStep::Setup => "the setup",
            RunStep::Load => "the load",
            RunStep::Fault { id } => return write!(f, "fault {id}"),
            RunStep::Wait { number } => return write!(f, "wait {number} of the test"),
            RunStep::Heal => "the healing of the faults",
            RunStep::Recovery => "the recovery",
            RunStep::FinalReads => "the final reads",
            RunStep::Checks => "the final checks",
            RunStep::PostRecoveryCheck => "the post-recovery check",
            RunStep::Maintenance { name } => return write!(f, "the maintenance `{name}`"),
            RunStep::FinalUpdates => "the final updates",
            RunStep::CatchUp => "the test that every node has caught up",
            RunStep::FinalRestart => "the final restart",
            RunStep::Reference => "the comparison with a reference instance",
            RunStep::CrashStates => "the crash states",
            RunStep::StopCommand => "the stop command",
            RunStep::Teardown => "the teardown",
            RunStep::Other => "a step",
        })
    }
}

impl ProblemKind {
    pub fn with(self, text: String) -> StepProblem {
        StepProblem { kind: self, text }
    }

    pub fn is_missed_deadline(self) -> bool {
        use ProblemKind::*;
        match self {
            NotStarted | Unserved | ClientEnded | Unsettled => true,
            CheckBroken | NotHealed | CommandFailed | Undecided | Harness => false,
        }
    }
}

impl StepOutcome {
    /// Done, unless there is a problem.
    pub fn of(problems: impl IntoIterator<Item = StepProblem>) -> StepOutcome {
        let problems = Vec::from_iter(problems);
        if problems.is_empty() {
            StepOutcome::Done
        } else {
            StepOutcome::Failed { problems }
        }
    }

    pub fn failed(kind: ProblemKind, text: String) -> StepOutcome {
        StepOutcome::of([kind.with(text)])
    }

    pub fn not_needed(reason: &str) -> StepOutcome {
        StepOutcome::NotNeeded {
            reason: reason.to_owned(),
        }
    }

    /// Says in each problem that it came after this event.
    pub(super) fn after(mut self, event: &str) -> StepOutcome {
        if let StepOutcome::Failed { problems } = &mut self {
            for problem in problems {
                problem.text = format!("after {event}, {}", problem.text);
            }
        }
        self
    }

    pub fn problems(&self) -> &[StepProblem] {
        if let StepOutcome::Failed { problems } = self { problems } else { &[] }
    }
}

impl StepRecord {
    /// For a step that has just ended. Only here does an interrupt reach the verdict, so a step
    /// that stops early because of one need not say so.
    pub fn new(step: RunStep, outcome: StepOutcome, stop: &Stop) -> StepRecord {
        let is_interrupted = stop.is_requested() && outcome.problems().is_empty();
        let outcome = if is_interrupted { StepOutcome::Interrupted } else { outcome };
        StepRecord { step, outcome }
    }
}

impl Default for Steps {
    fn default() -> Steps {
        let mut steps = Steps(Vec::new());
        RunStep::OF_EVERY_RUN
            .into_iter()
            .for_each(|it| steps.expect(it));
        steps
    }
}

impl Extend<StepRecord> for Steps {
    fn extend<T: IntoIterator<Item = StepRecord>>(&mut self, records: T) {
        for record in records {
            let end = self.0.partition_point(|it| it.step <= record.step);
            match self.0[..end].last_mut() {
                Some(it) if it.step == record.step && it.outcome == StepOutcome::Missing => {
                    *it = record
                }
                _ => self.0.insert(end, record),
            }
        }
    }
}

impl Steps {
    /// Lists a step as missing, unless it is listed.
    pub fn expect(&mut self, step: RunStep) {
        if self.0.binary_search_by(|it| it.step.cmp(&step)).is_err() {
            self.extend([StepRecord {
                step,
                outcome: StepOutcome::Missing,
            }]);
        }
    }

    pub fn record(&mut self, step: RunStep, outcome: StepOutcome, stop: &Stop) {
        self.extend([StepRecord::new(step, outcome, stop)]);
    }

    /// Holds the list against the whole plan, of which the runner may have known only a part.
    /// Nothing else records the teardown as done, so no list is complete without this.
    pub fn close(&mut self, plan: &Plan, stop: &Stop) {
        for planned in &plan.faults {
            self.expect(RunStep::of_fault(planned));
        }
        if plan.setting.grammar().is_some() {
            self.expect(RunStep::Reference);
        }
        if plan.setting.sequel {
            self.expect(RunStep::PostRecoveryCheck);
        }
        if self
            .iter()
            .any(|it| it == (&RunStep::Teardown, &StepOutcome::Missing))
        {
            self.record(RunStep::Teardown, StepOutcome::Done, stop);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&RunStep, &StepOutcome)> {
        self.0.iter().map(|it| (&it.step, &it.outcome))
    }

    pub fn problems(&self) -> impl Iterator<Item = &StepProblem> {
        self.0.iter().flat_map(|it| it.outcome.problems())
    }

    pub fn problems_of(&self, kind: ProblemKind) -> impl Iterator<Item = String> {
        self.problems()
            .filter(move |it| it.kind == kind)
            .map(|it| it.text.clone())
    }

    pub fn has_problem(&self, kind: ProblemKind) -> bool {
        self.problems().any(|it| it.kind == kind)
    }

    pub fn is_interrupted(&self) -> bool {
        self.0
            .iter()
            .any(|it| it.outcome == StepOutcome::Interrupted)
    }

    /// The warning for a `stop` command that has failed. It is due whatever the verdict.
    pub fn stop_warning(&self) -> Option<String> {
        self.iter().find_map(|it| match it {
            (step @ RunStep::StopCommand, StepOutcome::Inconclusive { reason }) => Some(format!(
                "{step} failed, so it may not have cleaned up: {reason}"
            )),
            _ => None,
        })
    }

    /// Tells of the first step that is missing, was interrupted or has failed.
    pub fn why_incomplete(&self) -> Option<String> {
        self.iter().find_map(|(step, outcome)| match outcome {
            StepOutcome::Done
            | StepOutcome::NotNeeded { .. }
            | StepOutcome::Inconclusive { .. } => None,
            StepOutcome::Failed { problems } => {
                let first = problems.iter().find_map(|it| it.text.lines().next());
                Some(format!("{step} failed: {}", first.unwrap_or_default()))
            }
            StepOutcome::Interrupted => Some(format!("the run was interrupted during {step}")),
            StepOutcome::Missing => Some(format!("the run ended without {step}")),
        })
    }
}
