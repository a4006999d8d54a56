//! Executes a plan's fault schedule and records each fault.
//!
//! Injection can fail, for example if there is no leader yet or another fault has stopped the
//! nodes. The runner then retries until the fault's planned end time. A fault that begins late ends
//! as much later.
//!
//! A fault with a trigger waits for its event until that time, and is skipped if none comes.
//!
//! A quiet period ends the active faults, and holds back those that are due.

mod failover;
mod record;
pub(super) mod schedule;
mod timing;
mod until;
mod victims;

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::{Process, Value};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::RunContext;
use super::sdk::Inbox;
use super::steps::{ProblemKind, RunStep, StepOutcome, StepRecord};
use crate::faults::effects::{self, Links};
use crate::faults::evidence::{Evidence, Injected};
use crate::faults::past::{Past, find_first_leader};
use crate::faults::selector::{NodeSelector, SelectedNodes, cut_off_by, minority_side};
use crate::faults::testbed::{Moment, Testbed};
use crate::faults::trigger::{Armed, Fired, Held, Trigger};
use crate::faults::{Fault, Outage, membership};
use crate::plan::schedule::PlannedFault;
use crate::topology::node::NodeId;
pub use record::{FaultRecord, Silence};
pub(super) use timing::{Earlier, Timing};
pub(super) use until::{Demand, Stage, Until};

const RETRY_PAUSE: Duration = Duration::from_millis(50);
const QUIET: &str = "a program asked for a quiet period";

/// Takes out the nodes that `grow` adds. If that fails, the first such fault is to blame.
pub(super) async fn remove_spares(
    context: &RunContext,
    spares: &[NodeId],
) -> Result<(), Box<FaultRecord>> {
    let first = context
        .plan
        .faults
        .iter()
        .find(|it| it.fault.effects().adds_a_member());
    let Some((testbed, first)) = context.testbed.as_ref().zip(first) else {
        return Ok(());
    };
    let began = Instant::now();
    let left = membership::leave(&**testbed, spares).await;
    left.map(drop).map_err(|reason| {
        Box::new(FaultRecord {
            begin_ns: Some(context.time_ns(began)),
            end_ns: Some(context.time_ns(Instant::now())),
            nodes: spares.to_vec(),
            evidence: Evidence::Indeterminate { reason },
            ..FaultRecord::skipped(first, &context.topology, String::new())
        })
    })
}

/// Runs a fault that is due.
pub(super) async fn run_fault(
    context: &RunContext,
    planned: &PlannedFault,
    end: Until,
    past: &Mutex<Past>,
) -> Option<FaultRecord> {
    let Some(testbed) = &context.testbed else {
        end.settle();
        return None;
    };
    let mut record = FaultRecord::skipped(planned, &context.topology, String::new());
    let own = testbed.custom_faults();
    record.maintenance = own.is_ok_and(|own| own.is_maintenance(record.family));
    // A shutdown is part of the fault, so a node that takes its time does not make the fault late.
    let is_shutdown =
        planned.when.is_none() && planned.fault.effects().process == effects::Process::Stopped;
    let end = if is_shutdown { end.with_delay() } else { end };
    let injection = match &planned.when {
        None => inject_by(context, testbed, planned, &end, past).await,
        Some(trigger) => {
            let over = end.reached(&context.stop);
            match trigger.arm(&**testbed, &planned.fault) {
                Ok(armed) => {
                    end.report(|| Stage::Armed);
                    end.settle();
                    let armed = unless_quiet(context, testbed, planned, trigger, armed);
                    inject_at_event(testbed, planned, trigger, armed, over, past).await
                }
                Err(reason) => Err(reason),
            }
        }
    };
    let outcome = match injection {
        Ok(active) => {
            let end = match &planned.when {
                Some(trigger) => end.after_trigger(Duration::from_millis(trigger.for_ms)),
                None if is_shutdown => end,
                None => end.with_delay(),
            };
            keep_until(context, testbed, (planned, &mut record), active, end, past).await
        }
        Err(reason) => {
            end.settle();
            record.evidence = Evidence::Skipped { reason };
            note(context, &record, "skipped");
            record.outcome()
        }
    };
    // The step of crash states ends only once they have been tried.
    if let step @ RunStep::Fault { .. } = RunStep::of_fault(planned) {
        context
            .fault_steps
            .lock()
            .push(StepRecord::new(step, outcome, &context.stop));
    }
    Some(record)
}

/// Lets the events of a quiet period pass.
fn unless_quiet<'a>(
    context: &'a RunContext,
    testbed: &'a Arc<dyn Testbed>,
    planned: &'a PlannedFault,
    trigger: &'a Trigger,
    armed: Armed<'a>,
) -> Armed<'a> {
    Box::pin(async move {
        let mut fired = armed.await;
        while let Some(end) = context.system.inbox().and_then(Inbox::quiet_until) {
            drop(fired);
            tokio::time::sleep_until(end).await;
            fired = match trigger.arm(&**testbed, &planned.fault) {
                Ok(armed) => armed.await,
                Err(_) => std::future::pending().await,
            };
        }
        fired
    })
}

async fn until_quiet(context: &RunContext) {
    match context.system.inbox() {
        Some(inbox) => inbox.until_quiet().await,
        None => std::future::pending().await,
    }
}

/// Takes out the nodes that only another partition has cut off, which may have ended since.
/// This one must still be in place.
fn settle_sides(
    record: &mut FaultRecord,
    planned: &PlannedFault,
    selected: &SelectedNodes,
    testbed: &dyn Testbed,
) {
    if planned.fault.action.outage() != Outage::Links {
        return;
    }
    let mut lasting = cut_off_by(&testbed.topology(), |link| selected.links.contains(&link));
    if lasting.is_empty() {
        lasting = minority_side(testbed);
    }
    record.minority_side.retain(|node| lasting.contains(node));
}

/// The nodes that a fault has stopped or cut off.
fn away(planned: &PlannedFault, record: &FaultRecord) -> Vec<NodeId> {
    match planned.fault.action.outage() {
        Outage::Nothing => Vec::new(),
        Outage::Nodes => record.nodes.clone(),
        Outage::Links => record.minority_side.clone(),
    }
}

/// Records the start of a fault, waits until its end, heals it, and records the evidence.
async fn keep_until(
    context: &RunContext,
    testbed: &Arc<dyn Testbed>,
    (planned, record): (&PlannedFault, &mut FaultRecord),
    active: Active,
    end: Until,
    past: &Mutex<Past>,
) -> StepOutcome {
    let Active {
        selected,
        mut injected,
        what,
        began,
    } = active;
    context.answers.note_fault();
    record.what = what;
    record.nodes.clone_from(&selected.nodes);
    record.minority_side = minority_side(testbed.as_ref());
    record.stopped = injected.silenced();
    record.discarded = injected.discarded();
    record.lost_nothing = injected.lost_nothing();
    let away = away(planned, record);
    record.before = victims::note_begin(context, planned, record, began, past);
    past.lock().note_begin(&away);
    // A node carries on with its activity when one request fails.
    if let Ok(events) = testbed.events()
        && planned.fault.action.on_request().is_none()
    {
        events.begin_activity(&selected.nodes, record.family);
    }
    super::expiry::record_skew(context, planned, began);
    let begin = note(context, record, "begin");
    record.begin_ns = Some(begin);
    // The recording for crash states does no harm.
    let harms = planned.fault.action.crash_states().is_none();
    let injection = harms.then(|| context.time_ns(began)..begin);
    context.injections.lock().extend(injection);
    let hooks = |moment| testbed.hooks(moment, record.family, &selected.nodes);
    let began = hooks(Moment::Begin).await;
    let connected = failover::connected_in(&context.topology, planned, record, &selected);
    let lasts = until_over(context, &end, &mut *injected, record);
    record.silence = failover::watch(context, connected, begin, lasts).await;
    record.note_length(planned, context.time_ns(Instant::now()) - begin);
    record.note_delay(planned, end.late(), &context.plan.setting);
    settle_sides(record, planned, &selected, &**testbed);
    let mut silenced = record.stopped.clone();
    let keep_to_it = testbed.clients_keep_to_their_node();
    silenced.retain(|node| keep_to_it && context.answers.any_since(*node, begin));
    record.evidence = injected.heal().await;
    past.lock().note_end(&away);
    if let Ok(events) = testbed.events() {
        let must_recover = !away.is_empty() || record.effects().links == Links::Held;
        events.end_activity(&selected.nodes, record.family, must_recover);
    }
    if !silenced.is_empty() {
        record.evidence = contradicted(&context.topology.names(&silenced), &record.evidence);
    }
    let doubt = testbed.take_doubt();
    let ended = hooks(Moment::End).await;
    let outcome = conclude(record, began.and(ended.clone()).err().or(doubt), ended);
    let end_ns = note(context, record, "end");
    record.end_ns = Some(end_ns);
    past.lock()
        .note_return(&away, end_ns, planned.fault.effects().restarts());
    context.leadership.ask_soon();
    outcome
}

async fn until_over(
    context: &RunContext,
    end: &Until,
    injected: &mut dyn Injected,
    record: &FaultRecord,
) {
    tokio::select! {
        biased;
        () = end.announce(injected, record) => {}
        () = end.reached(&context.stop) => {}
        () = until_quiet(context) => {}
    }
}

/// `doubt` is why the fault may have had no effect, and `ended` the result of its last hooks.
fn conclude(
    record: &mut FaultRecord,
    doubt: Option<String>,
    ended: Result<(), String>,
) -> StepOutcome {
    if matches!(record.evidence, Evidence::Unhealed { .. }) {
        return record.outcome();
    }
    if let Some(reason) = doubt {
        record.evidence = Evidence::Indeterminate { reason };
    }
    let Err(why) = ended else {
        return record.outcome();
    };
    let problem = format!("the end of fault {} was not shown: {why}", record.id);
    StepOutcome::failed(ProblemKind::CommandFailed, problem)
}

/// Downgrades a fault's evidence because supposedly stopped nodes still responded.
fn contradicted(answered: &str, evidence: &Evidence) -> Evidence {
    Evidence::indeterminate(format!(
        "clients of {} got responses while the node was stopped: either a process of the node \
         kept running, or the clients also use other nodes, which `{{peers}}` in their command \
         declares ({})",
        answered,
        evidence.reason()
    ))
}

/// A fault that has been injected.
pub(super) struct Active {
    pub selected: SelectedNodes,
    pub injected: Box<dyn Injected>,
    /// The first moment at which it could do harm.
    began: Instant,
    pub what: String,
}

/// Makes one attempt. `same` is the node at which the fault's trigger has fired.
async fn inject(
    testbed: &Arc<dyn Testbed>,
    planned: &PlannedFault,
    same: Option<NodeId>,
    past: &Mutex<Past>,
) -> Result<Active, String> {
    find_first_leader(past, &planned.fault.on, &**testbed).await;
    let on = past
        .lock()
        .apply(&planned.fault.on, same, &testbed.topology())?;
    let action = Arc::clone(&planned.fault.action);
    let began = Instant::now();
    let (selected, injected) = Fault { action, on }.inject(testbed).await?;
    Ok(Active {
        began,
        what: injected.what(),
        selected,
        injected,
    })
}

async fn inject_by(
    context: &RunContext,
    testbed: &Arc<dyn Testbed>,
    planned: &PlannedFault,
    end: &Until,
    past: &Mutex<Past>,
) -> Result<Active, String> {
    context.answers.note_fault();
    loop {
        if let Some(why) = context.driver.why_over() {
            return Err(why.to_owned());
        }
        let injected = match context.system.inbox().and_then(Inbox::quiet_until) {
            Some(_) => Err(QUIET.to_owned()),
            None => inject(testbed, planned, None, past).await,
        };
        match injected {
            Ok(active) => return Ok(active),
            Err(reason) => {
                let next = Instant::now() + RETRY_PAUSE;
                if !end.sleep_within(next, &context.stop).await {
                    return Err(reason);
                }
            }
        }
    }
}

/// Waits for the event until the time is `over`. Makes one attempt, since a later one would not
/// come at the event.
pub(super) async fn inject_at_event(
    testbed: &Arc<dyn Testbed>,
    planned: &PlannedFault,
    trigger: &Trigger,
    armed: Armed<'_>,
    over: impl Future<Output = ()>,
    past: &Mutex<Past>,
) -> Result<Active, String> {
    let Fired { node, event, held } = tokio::select! {
        biased;
        fired = armed => fired,
        () = over => return Err(trigger.never_came(&**testbed, &planned.fault)),
    };
    let began = Instant::now();
    if trigger.hold_ms > 0 {
        sleep(Duration::from_millis(trigger.hold_ms)).await;
    }
    let names_nodes = matches!(held, Some(Held::Request(_)));
    let mut active = match (held, planned.fault.action.on_request()) {
        (Some(Held::Request(held)), Some(fault)) => {
            let selected = NodeSelector::Links(vec![held.link])
                .resolve(&**testbed)
                .await?;
            let injected = fault.strike(held)?;
            Active {
                began,
                what: injected.what(),
                selected,
                injected,
            }
        }
        // What is held goes on once the fault is in place.
        (_held, _) => inject(testbed, planned, Some(node), past).await?,
    };
    let place = if names_nodes || active.selected.nodes == [node] {
        String::new()
    } else {
        format!(" on {}", testbed.name(node))
    };
    active.began = began;
    active.what += &format!(", {event}{place}");
    Ok(active)
}

/// Reports a fault event in the history, log and progress output. Returns the event's time.
fn note(context: &RunContext, record: &FaultRecord, event: &'static str) -> i64 {
    // A fault has no evidence until it ends.
    let evidence = serde_json::to_string(&record.evidence).ok();
    let evidence = evidence.filter(|_| event != "begin");
    tracing::info!(fault = record.id, event, what = record.what, evidence);
    context.progress.fault(&format!("{event}: {}", record.what));
    let value = fault_event(record.id, event, &record.what);
    context
        .recorder
        .event(Process::NEMESIS, record.family, value)
}

/// The value of a nemesis event.
pub(crate) fn fault_event(id: u32, event: &str, what: &str) -> Value {
    Value::Map(vec![
        (Value::keyword("fault"), Value::Int(i64::from(id))),
        (Value::keyword("event"), Value::str(event)),
        (Value::keyword("what"), Value::str(what)),
    ])
}
