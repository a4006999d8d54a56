//! Executes a plan's fault schedule and records each fault.
//!
//! Injection can fail, for example if there is no leader yet or another fault has stopped the
//! nodes. The runner then retries until the fault's planned end time.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::{Process, Value};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::RunContext;
use crate::faults::evidence::{Evidence, Injected};
use crate::faults::selector::{SelectedNodes, minority_side};
use crate::faults::testbed::{Moment, Testbed};
use crate::plan::schedule::PlannedFault;
use crate::text::names::Name;
use crate::topology::node::{NodeId, names};

/// One fault as it happened.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FaultRecord {
    pub id: u32,
    #[serde(deserialize_with = "crate::text::names::deserialize")]
    pub family: Name,
    /// The request that produced this fault, such as `kill` or `kill:leader`.
    #[serde(default)]
    pub kind: String,
    /// Description of the planned fault.
    pub plan: String,
    /// Description of the fault that was actually injected.
    pub what: String,
    /// Nanoseconds since the start of the run; `None` if never injected.
    pub begin_ns: Option<i64>,
    pub end_ns: Option<i64>,
    /// Nodes that were cut off from a majority after injection.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub minority_side: Vec<NodeId>,
    /// Nodes that the fault stopped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<NodeId>,
    pub evidence: Evidence,
}

impl FaultRecord {
    pub fn observed(&self) -> bool {
        matches!(self.evidence, Evidence::Installed { .. })
    }
}

const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Runs the fault schedule until the last fault is healed or a stop is requested. After a stop, the
/// result omits the faults that were scheduled for later.
pub async fn carry_out(context: &Arc<RunContext>, load_start: Instant) -> Vec<FaultRecord> {
    let mut running = JoinSet::new();
    for n in 0..context.plan.faults.len() {
        let context = Arc::clone(context);
        running
            .spawn(async move { run_fault(&context, &context.plan.faults[n], load_start).await });
    }
    let mut records: Vec<_> = running.join_all().await.into_iter().flatten().collect();
    records.sort_by_key(|record| record.id);
    records
}

async fn run_fault(
    context: &RunContext,
    planned: &PlannedFault,
    load_start: Instant,
) -> Option<FaultRecord> {
    let testbed = context.testbed.as_ref()?;
    let start = load_start + Duration::from_millis(planned.start_ms);
    let end = load_start + Duration::from_millis(planned.end_ms);
    if !context.stop.sleep_until(start).await {
        return None;
    }
    let mut record = FaultRecord {
        id: planned.id,
        family: planned.fault.family(),
        kind: match &planned.kind {
            Some(request) => request.to_string(),
            None => planned.fault.family().to_owned(),
        },
        plan: planned.fault.to_string(),
        what: planned.fault.to_string(),
        begin_ns: None,
        end_ns: None,
        minority_side: Vec::new(),
        stopped: Vec::new(),
        evidence: Evidence::Skipped {
            reason: String::new(),
        },
    };
    context.answers.note_fault();
    match inject_by(context, testbed, planned, end).await {
        Ok((selected, injected)) => {
            record.what = injected.what();
            record.minority_side = minority_side(testbed.as_ref());
            record.stopped = injected.silenced();
            let begin = note(context, &record, "begin");
            record.begin_ns = Some(begin);
            let hooks = |moment| testbed.hooks(moment, record.family, &selected.nodes);
            let began = hooks(Moment::Begin).await;
            context.stop.sleep_until(end).await;
            let mut silenced = if testbed.clients_keep_to_their_node() {
                record.stopped.clone()
            } else {
                Vec::new()
            };
            silenced.retain(|node| context.answers.any_since(*node, begin));
            record.evidence = injected.heal().await;
            if !silenced.is_empty() {
                record.evidence = contradicted(&silenced, &record.evidence);
            }
            let (doubt, ended) = (testbed.take_doubt(), hooks(Moment::End).await);
            if let Err(problem) = &ended {
                let problem = format!("the end of fault {} was not shown: {problem}", record.id);
                context.ends_failed.lock().push(problem);
            }
            let is_healed = !matches!(record.evidence, Evidence::Unhealed { .. });
            if let Some(reason) = began.and(ended).err().or(doubt).filter(|_| is_healed) {
                record.evidence = Evidence::Indeterminate { reason };
            }
            record.end_ns = Some(note(context, &record, "end"));
        }
        Err(reason) => {
            record.evidence = Evidence::Skipped { reason };
            note(context, &record, "skipped");
        }
    }
    Some(record)
}

/// Downgrades a fault's evidence because supposedly stopped nodes still responded.
fn contradicted(answered: &[NodeId], evidence: &Evidence) -> Evidence {
    Evidence::indeterminate(format!(
        "clients of {} got responses while the node was stopped: either a process of the node \
         kept running, or the clients also use other nodes ({})",
        names(answered),
        evidence.reason()
    ))
}

async fn inject_by(
    context: &RunContext,
    testbed: &Arc<dyn Testbed>,
    planned: &PlannedFault,
    end: Instant,
) -> Result<(SelectedNodes, Box<dyn Injected>), String> {
    loop {
        match planned.fault.inject(testbed).await {
            Ok(injected) => return Ok(injected),
            Err(reason) => {
                let next = Instant::now() + RETRY_PAUSE;
                if next >= end || !context.stop.sleep_until(next).await {
                    return Err(reason);
                }
            }
        }
    }
}

/// Reports a fault event in the history, log and progress output. Returns the event's time.
fn note(context: &RunContext, record: &FaultRecord, event: &'static str) -> i64 {
    // A fault has no evidence until it ends.
    let evidence = serde_json::to_string(&record.evidence).ok();
    let evidence = evidence.filter(|_| event != "begin");
    tracing::info!(fault = record.id, event, what = record.what, evidence);
    context.progress.fault(&format!("{event}: {}", record.what));
    let value = Value::Map(vec![
        (Value::keyword("fault"), Value::Int(i64::from(record.id))),
        (Value::keyword("event"), Value::str(event)),
        (Value::keyword("what"), Value::str(&record.what)),
    ]);
    context
        .recorder
        .event(Process::NEMESIS, record.family, value)
}
