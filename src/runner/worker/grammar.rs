//! Makes the calls of a workload with a grammar, from the first dumps to the last.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::dumps;
use faultbench_workloads::Call;
use faultbench_workloads::grammar::{Dump, GrammarCall};
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use super::{RETRY_PAUSE, Unserved, Worker};
use crate::runner::RunContext;
use crate::runner::client::Refusals;
use crate::runner::groups::{Expected, Groups, REPLICA_PAUSE_MAX};
use crate::runner::queue::Tally;

fn advance_clock(context: &RunContext, groups: &Groups, ms: u32) -> Result<(), String> {
    let testbed = context.testbed.as_ref().ok_or("there are no nodes")?;
    groups.advance_clock(ms, |ns| testbed.clocks()?.hold_all(ns))
}

/// Holds the clocks, and records how each node's dump of an empty group looks. Returns a warning if
/// the clocks cannot be held.
pub(in crate::runner) async fn set_up(context: &Arc<RunContext>) -> Result<Option<String>, String> {
    let Some(groups) = &context.groups else {
        return Ok(None);
    };

    let unheld = context
        .plan
        .holds_clock()
        .then(|| advance_clock(context, groups, 0));
    let planned = context.plan.ops.iter().filter_map(|op| match &op.call {
        Call::Grammar { call } => Some(&**call),
        _ => None,
    });
    let names = BTreeSet::from_iter(planned.filter_map(|call| match call {
        GrammarCall::Op(it) if !it.needs_clock || groups.is_clock_held() => Some(it.name),
        _ => None,
    }));
    let mut event = json!({ "ignore": groups.generator.grammar.ignore, "operations": names });
    if !context.plan.setting.references.is_empty() {
        event[dumps::OTHER_BUILD] = true.into();
    }
    if !groups.is_clock_held() {
        event[dumps::RUNNING_CLOCKS] = true.into();
    }
    context.recorder.events().write(dumps::GRAMMAR, &event);
    for node in context.topology.servers() {
        let (mut worker, probe) = (
            Worker::before_faults(node, context),
            context.workload.probe(),
        );
        let served = worker
            .call_until_ok(
                &probe,
                Instant::now() + context.plan.setting.recovery_deadline(),
            )
            .await;
        served.map_err(|why| {
            format!(
                "the first dump did not succeed within --recovery-deadline: {}",
                why.reason()
            )
        })?;
    }
    Ok(unheld.and_then(Result::err).map(|why| {
        format!(
            "the rules under `needs-clock` were left out, because the clocks cannot be held: {why}"
        )
    }))
}

impl Worker {
    pub(super) async fn call_on_group(
        &mut self,
        groups: &Groups,
        planned: &GrammarCall,
        tally: &Tally,
    ) {
        let needs_clock = match planned {
            GrammarCall::Op(it) | GrammarCall::Admin(it) => it.needs_clock,
            GrammarCall::ClockStepMs(_) => true,
            GrammarCall::Dump(_) => false,
        };
        let is_shrunk = self.context.plan.setting.origin.is_some();
        tally.note_missed(is_shrunk && needs_clock && !groups.is_clock_held());
        if let GrammarCall::ClockStepMs(ms) = *planned {
            let _alone = groups.clock.write().await;
            if groups.is_clock_held() && advance_clock(&self.context, groups, ms).is_ok() {
                self.context
                    .record_event(dumps::CLOCK_STEP, Value::Int(ms.into()));
                sleep(groups.generator.settle()).await;
            }
        }
        if self.given_up_until >= Some(self.burst.unwrap_or(Duration::MAX)) {
            return tally.note_left_out();
        }
        let Some((call, earliest)) = groups.prepare(planned) else {
            return tally.note_left_out();
        };
        if let Some(earliest) = earliest.filter(|it| *it > Instant::now()) {
            sleep_until(earliest).await;
        }
        let _shared = groups.clock.read().await;
        tally.note_issued();
        if self.burst != self.burst_began_ns.map(|(burst, _)| burst) {
            self.burst_began_ns = self
                .burst
                .map(|burst| (burst, self.context.time_ns(Instant::now())));
        }
        let (patience, is_dump) = (self.patience(), matches!(call, GrammarCall::Dump(_)));
        let (call, deadline) = (Call::from(call), Instant::now() + patience);
        // A dump can be repeated, as after a restart has broken the connection.
        let served = if is_dump && self.burst.is_some() && !is_shrunk {
            self.call_until_ok(&call, deadline).await
        } else {
            self.call_once_available(&call, deadline).await
        };
        if served.is_ok() {
            tally.note_succeeded();
        } else if is_shrunk && !self.context.plan.setting.bursts.is_empty() {
            self.given_up_until = Some(Duration::MAX);
            tally.note_missed(true);
        } else if self.burst.is_some()
            && (Instant::now() + RETRY_PAUSE >= deadline || self.waits_in_vain())
        {
            // A store that a fault no longer hinders has had all its time to recover.
            let has_waited = !patience.is_zero() && !self.waits_in_vain();
            self.given_up_until = if has_waited { Some(Duration::MAX) } else { self.burst };
        }
        self.replace_if_stuck().await;
    }

    /// Whether its node has served an operation of this burst. An error that the client of a
    /// target file takes for a temporary one may then be the store's response, and last.
    pub(super) fn is_burst_served(&self) -> bool {
        let served_ns = self.context.answers.last_update_ns(self.caller.node);
        self.context.system.refusals() != Refusals::Handled
            && self
                .burst_began_ns
                .is_some_and(|(_, began_ns)| served_ns >= Some(began_ns))
    }

    /// How long a call of the load waits for a store that does not serve. A shrunk plan needs each
    /// of its calls, and a burst between two faults begins once the store has recovered.
    fn patience(&self) -> Duration {
        let plan = &self.context.plan;
        if plan.setting.origin.is_some() {
            return plan.setting.op_timeout();
        }
        let is_under_fault = |time: Duration| {
            let at_ms = time.as_millis() as u64;
            let mut faults = plan.faults.iter();
            faults.any(|fault| (fault.start_ms..fault.end_ms).contains(&at_ms))
        };
        match self.burst {
            Some(time) if !is_under_fault(time) => plan.setting.recovery_deadline(),
            _ => Duration::ZERO,
        }
    }

    /// Reads this node's copy of every group. `patience` is for each call.
    pub(in crate::runner) async fn dump_all(&mut self, patience: Duration) -> Result<(), Unserved> {
        let context = Arc::clone(&self.context);
        let Some(groups) = &context.groups else {
            return Ok(());
        };
        sleep(groups.generator.settle()).await;
        groups.begin_final_dumps();
        let (mut through, deadline) = (BTreeMap::new(), context.plan.setting.recovery_deadline());
        for group in groups
            .all()
            .into_iter()
            .take_while(|_| !context.stop.is_requested())
        {
            let dump = groups.dump(group);
            if let Expected::AsThrough(node) = groups.expected(group) {
                let worker = through
                    .entry(node)
                    .or_insert_with(|| Some(Worker::new(node, &context)));
                // That node's own reader reports it if the node does not serve.
                if let Some(it) = worker
                    && it.dump(&dump, Duration::ZERO).await.is_err()
                {
                    *worker = None;
                }
            }
            let mut dump = Dump {
                is_local: true,
                ..dump
            };
            let (expected, began) = (groups.expected(group), Instant::now());
            loop {
                let own = self.dump(&dump, patience).await?;
                let must_wait = |shown| groups.must_wait(&[shown, &own], began.elapsed(), deadline);
                if context.stop.is_requested()
                    || !matches!(&expected, Expected::Dump(shown) if must_wait(shown))
                {
                    break;
                }
                sleep((began.elapsed() / 4).clamp(RETRY_PAUSE, REPLICA_PAUSE_MAX)).await;
                dump.is_retry = true;
            }
        }
        Ok(())
    }

    pub(in crate::runner) async fn dump(
        &mut self,
        dump: &Dump,
        patience: Duration,
    ) -> Result<Value, Unserved> {
        let deadline = Instant::now() + patience;
        let call = GrammarCall::Dump(dump.clone());
        let has_no_copy = |why: &Unserved| dump.is_local && matches!(why, Unserved::Declined(_));
        self.result = Some(Value::Nil);
        self.call_until(&call.clone().into(), deadline, has_no_copy)
            .await?;
        if self.result == Some(Value::Nil) {
            let anywhere = Call::from(GrammarCall::Dump(Dump {
                is_local: false,
                is_retry: false,
                ..dump.clone()
            }));
            self.call_until_ok(&anywhere, deadline).await?;
        }
        Ok(call.recorded(self.result.take().unwrap_or_default()))
    }
}
