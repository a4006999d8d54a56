//! Faults that a test starts and ends while the load lasts.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::check::suite::UNMET;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use super::RunContext;
use super::faults::{Demand, FaultRecord, Stage, Until, run_fault};
use super::steps::RunStep;
use super::stop::{Stop, Stopper, stop_pair};
use super::waited::Waited;
use crate::faults::Fault;
use crate::faults::past::Past;
use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;

const CLOSED: &str = "faults can be asked for only during the load, or of a cluster that is kept";

/// Where requests arrive from other threads.
#[derive(Default)]
pub struct Desk {
    demands: Mutex<Option<Arc<Demands>>>,
    /// The seeds of the test commands that are running.
    running: Mutex<Vec<u64>>,
}

/// The test that asks, as its environment shows it. The default is a user, or the only test.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Asker {
    /// Each execution of a test command has its own.
    pub seed: Option<u64>,
    /// The name of one of its parallel processes.
    pub worker: Option<String>,
}

/// Takes requests until it is closed or dropped.
pub(crate) struct Open {
    demands: Arc<Demands>,
}

/// All that a test has asked for.
pub(crate) struct Closed {
    /// One for each fault, even if it has left no record.
    pub(super) steps: Vec<RunStep>,
    pub(super) records: Vec<FaultRecord>,
    pub(super) waits: Vec<Waited>,
}

pub(crate) struct Demands {
    pub(super) context: Arc<RunContext>,
    runtime: Handle,
    past: Arc<Mutex<Past>>,
    /// `None` once the desk is closed.
    faults: Mutex<Option<Vec<Asked>>>,
    pub(super) waits: Mutex<Vec<Waited>>,
    closer: Stopper,
    closed: Stop,
}

#[derive(Clone)]
struct Asked {
    planned: PlannedFault,
    by: Asker,
    end: Arc<Stopper>,
    stage: watch::Receiver<Stage>,
}

/// Why a request was not met.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Unmet {
    Refused(String),
    NotInjected(String),
    /// The cluster has not done in time what was waited for.
    Late(String),
}

/// A fault, as its caller learns of it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FaultState {
    pub fault: u32,
    pub what: String,
    pub state: Course,
    pub nodes: Vec<String>,
    /// Once it has ended: whether it had an effect, and what shows that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Course {
    Armed,
    Active,
    Ended,
}

impl Desk {
    /// Counts the test command with this seed as running, for as long as the work takes.
    pub(crate) async fn during_test<T>(&self, seed: u64, work: impl Future<Output = T>) -> T {
        self.running.lock().push(seed);
        let done = work.await;
        self.running.lock().retain(|other| *other != seed);
        done
    }

    /// Whether `owner` is another test than `asker`, and runs beside it.
    fn are_parallel(&self, asker: &Asker, owner: &Asker) -> bool {
        asker != owner
            && ![asker, owner].contains(&&Asker::default())
            && owner
                .seed
                .is_none_or(|seed| self.running.lock().contains(&seed))
    }

    /// Does the work on the run's own threads, which are in the clients' network.
    pub(crate) fn ask<T, F>(&self, work: impl FnOnce(Arc<Demands>) -> F) -> Result<T, Unmet>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Unmet>> + Send + 'static,
    {
        let closed = || Unmet::Refused(CLOSED.to_owned());
        let demands = self.demands.lock().clone().ok_or_else(closed)?;
        let work = work(Arc::clone(&demands));
        let (sender, answer) = std::sync::mpsc::channel();
        demands.runtime.clone().spawn(async move {
            tokio::select! {
                biased;
                done = work => drop(sender.send(done)),
                () = demands.closed.requested() => {}
            }
        });
        answer.recv().map_err(|_| closed())?
    }
}

impl Open {
    /// `None` if the system has no desk. Must be called within the run's runtime.
    pub fn at(context: &Arc<RunContext>) -> Option<Open> {
        let desk = context.system.desk()?;
        let (closer, closed) = stop_pair();
        let demands = Arc::new(Demands {
            context: Arc::clone(context),
            runtime: Handle::current(),
            past: Arc::default(),
            faults: Mutex::new(Some(Vec::new())),
            waits: Mutex::default(),
            closer,
            closed,
        });
        *desk.demands.lock() = Some(Arc::clone(&demands));
        Some(Open { demands })
    }

    /// Ends the faults that are left.
    pub async fn close(self) -> Closed {
        let (mut steps, mut records) = (Vec::new(), Vec::new());
        for asked in self.end_all() {
            steps.push(RunStep::of_fault(&asked.planned));
            if let Stage::Over(record) = asked.reached(|it| matches!(it, Stage::Over(_))).await {
                records.push(record);
            }
        }
        let waits = std::mem::take(&mut *self.demands.waits.lock());
        Closed {
            steps,
            records,
            waits,
        }
    }

    fn end_all(&self) -> Vec<Asked> {
        let demands = &self.demands;
        if let Some(desk) = demands.context.system.desk() {
            *desk.demands.lock() = None;
        }
        demands.closer.request();
        let all = demands.faults.lock().take().unwrap_or_default();
        all.iter().for_each(|it| it.end.request());
        all
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.end_all();
    }
}

impl Asked {
    async fn reached(&self, is_it: impl FnMut(&Stage) -> bool) -> Stage {
        let mut stage = self.stage.clone();
        // The sender is gone once the fault is over, or the run is.
        drop(stage.wait_for(is_it).await);
        stage.borrow().clone()
    }

    fn is_over(&self) -> bool {
        matches!(*self.stage.borrow(), Stage::Over(_))
    }
}

impl Demands {
    fn all(&self) -> Vec<Asked> {
        self.faults.lock().clone().unwrap_or_default()
    }

    fn find(&self, id: u32) -> Result<Asked, Unmet> {
        let found = self.all().into_iter().find(|it| it.planned.id == id);
        found.ok_or_else(|| {
            Unmet::Refused(format!(
                "there is no fault {id}; give the number that `start` has printed"
            ))
        })
    }

    fn state(&self, planned: &PlannedFault, stage: &Stage) -> FaultState {
        let topology = &self.context.topology;
        let (state, record) = match stage {
            Stage::Due | Stage::Armed => (Course::Armed, None),
            Stage::Active(record) => (Course::Active, Some(record)),
            Stage::Over(record) => (Course::Ended, Some(record)),
        };
        let ended = record.filter(|_| state == Course::Ended);
        let nodes = record.into_iter().flat_map(|it| &it.nodes);
        FaultState {
            fault: planned.id,
            what: record.map_or_else(|| planned.in_words(topology), |it| it.what.clone()),
            state,
            nodes: nodes.map(|it| topology.name(*it)).collect(),
            observed: ended.map(FaultRecord::observed),
            evidence: ended.map(|it| it.evidence.reason().to_string()),
        }
    }

    /// The state, unless the fault is over and has had no effect.
    fn unless_skipped(&self, planned: &PlannedFault, stage: &Stage) -> Result<FaultState, Unmet> {
        match stage {
            Stage::Over(it) if !it.observed() => Err(Unmet::NotInjected(format!(
                "{} has not taken effect: {}",
                it.plan,
                it.evidence.reason()
            ))),
            _ => Ok(self.state(planned, stage)),
        }
    }

    /// Returns once the fault is in effect or armed. `plan` gets the run's plan, the active faults
    /// and a number.
    pub async fn start(
        &self,
        by: Asker,
        plan: impl FnOnce(&Plan, &[Fault], u32) -> Result<PlannedFault, String>,
    ) -> Result<FaultState, Unmet> {
        let asked = {
            let mut faults = self.faults.lock();
            let faults = faults
                .as_mut()
                .ok_or_else(|| Unmet::Refused(CLOSED.to_owned()))?;
            let planned = self.context.plan.faults.iter();
            let last = planned
                .chain(faults.iter().map(|it| &it.planned))
                .map(|it| it.id)
                .max();
            let active = faults
                .iter()
                .filter(|it| matches!(*it.stage.borrow(), Stage::Active(_)));
            let active = Vec::from_iter(active.map(|it| it.planned.fault.clone()));
            let planned = plan(&self.context.plan, &active, last.unwrap_or(0) + 1);
            let asked = self.begin(planned.map_err(Unmet::Refused)?, by);
            faults.push(asked.clone());
            asked
        };
        let stage = asked.reached(|it| !matches!(it, Stage::Due)).await;
        self.unless_skipped(&asked.planned, &stage)
    }

    fn begin(&self, planned: PlannedFault, by: Asker) -> Asked {
        let (end, told) = stop_pair();
        let (stage, heard) = watch::channel(Stage::Due);
        // An election may be in progress. Any other obstacle would last.
        let patience =
            self.context.plan.setting.recovery_deadline() * u32::from(planned.fault.on.is_role());
        let until = Until::Asked(Demand {
            told,
            end: Instant::now() + Duration::from_millis(planned.end_ms),
            asked: Instant::now(),
            gives_up: Instant::now() + patience,
            stage: stage.clone(),
        });
        let context = Arc::clone(&self.context);
        let past = Arc::clone(&self.past);
        let own = planned.clone();
        tokio::spawn(async move {
            if let Some(record) = run_fault(&context, &own, until, &past).await {
                stage.send_replace(Stage::Over(record));
            }
        });
        Asked {
            planned,
            by,
            end: Arc::new(end),
            stage: heard,
        }
    }

    /// Ends one fault, or all that are left except those of parallel tests.
    pub async fn end(&self, id: Option<u32>, by: &Asker) -> Result<Vec<FaultState>, Unmet> {
        let desk = self.context.system.desk();
        let is_due = |asked: &Asked| {
            !asked.is_over() && !desk.is_some_and(|desk| desk.are_parallel(by, &asked.by))
        };
        let ended = match id {
            Some(id) => vec![self.find(id)?],
            None => self.all().into_iter().filter(is_due).collect(),
        };
        ended.iter().for_each(|it| it.end.request());
        let mut states = Vec::new();
        for asked in ended {
            let stage = asked.reached(|it| matches!(it, Stage::Over(_))).await;
            states.push(self.state(&asked.planned, &stage));
        }
        Ok(states)
    }

    /// Waits until the fault's trigger has fired, and the fault is in effect.
    pub async fn fired(&self, id: u32, within: Option<Duration>) -> Result<FaultState, Unmet> {
        let asked = self.find(id)?;
        let within = self.or_deadline(within);
        let fired = asked.reached(|it| matches!(it, Stage::Active(_) | Stage::Over(_)));
        let late = |_| {
            Unmet::NotInjected(format!(
                "the trigger of fault {id} has not fired within {within:?}"
            ))
        };
        let stage = tokio::time::timeout(within, fired).await.map_err(late)?;
        self.unless_skipped(&asked.planned, &stage)
    }

    /// Tells the checker of an error that is not the store's. `fault` was asked for in vain.
    pub fn note(&self, unmet: &Unmet, fault: Option<&str>) {
        if let Unmet::Refused(why) | Unmet::NotInjected(why) = unmet {
            let event = json!({ "why": why, "asked": fault });
            self.context.recorder.events().write(UNMET, &event);
        }
    }

    pub(super) fn or_deadline(&self, within: Option<Duration>) -> Duration {
        within.unwrap_or(self.context.plan.setting.recovery_deadline())
    }

    /// Waits for the faults that have stopped a node, and end by themselves.
    pub(super) async fn until_outages_end(&self) {
        let is_outage = |it: &Stage| matches!(it, Stage::Active(it) if !it.stopped.is_empty());
        for asked in self.all() {
            if !asked.planned.lasts_until_ended() {
                asked.reached(|it| !is_outage(it)).await;
            }
        }
    }

    /// The faults in effect that last until somebody ends them.
    pub(super) fn unended(&self) -> Vec<FaultRecord> {
        let all = self
            .all()
            .into_iter()
            .filter(|it| it.planned.lasts_until_ended());
        let active = |it: Asked| match &*it.stage.borrow() {
            Stage::Active(record) => Some(record.clone()),
            _ => None,
        };
        all.filter_map(active).collect()
    }
}
