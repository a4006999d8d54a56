//! A worker's part of the load: each call at its time, until the load ends.

use std::sync::Arc;
use std::time::Duration;

use faultbench_workloads::Call;
use serde_json::json;
use tokio::time::Instant;

use super::Worker;
use crate::plan::{Setting, burst};
use crate::runner::driver::LoadCall;
use crate::runner::needed_calls::NeededCalls;
use crate::runner::queue::{DueCalls, OpQueue, Tally};
use crate::runner::timetable::{Halt, Timetable};

impl Worker {
    /// Makes the calls in one lane of the queue, each at its planned time, until the load ends.
    pub(in crate::runner) async fn work(
        &mut self,
        (queue, lane): (&OpQueue, usize),
        (table, needed): (&Timetable, NeededCalls),
        tally: &Tally,
    ) {
        let context = Arc::clone(&self.context);
        let limit = context.plan.setting.time_limit();
        let mut late = LateCalls::new(&context.plan.setting, queue.is_assigned(lane));
        while let Some(n) = queue.take(lane) {
            let planned = &context.plan.ops[n];
            let time = Duration::from_micros(planned.at_us);
            let due = self.wait_for(table.instant(time, &context.stop)).await;
            let is_late = Instant::now() >= due;
            let waits = !is_late || self.holds.is_some();
            let is_over =
                |it: &Worker| it.must_stop() || !late.goes_on(table.latest(limit), needed, tally);
            if (waits && !self.until(due).await) || (is_late && is_over(self)) {
                return;
            }
            let Some(halt) = table.halt_at(time) else {
                self.call_in_turn(&planned.call, &mut late, tally).await;
                continue;
            };
            // The groups of a grammar must all be dumped before the next fault begins.
            let is_of_grammar = context.groups.is_some();
            if is_of_grammar {
                tokio::select! {
                    biased;
                    () = halt.until_turn_of(n, due) => {}
                    () = context.stop.requested() => return,
                }
            } else if n == halt.last_call {
                self.end_burst(halt, due);
            }
            if Halt::is_overdue(due) {
                tally.note_left_out();
            } else {
                self.burst = Some(halt.at);
                self.call_in_turn(&planned.call, &mut late, tally).await;
                self.burst = None;
            }
            if is_of_grammar && halt.count_ended() {
                self.end_burst(halt, due);
            }
        }
    }

    fn end_burst(&self, halt: &Halt, due: Instant) {
        let took = Halt::time_since(due);
        let event =
            json!({ "at_ms": halt.at.as_millis() as u64, "took_ms": took.as_millis() as u64 });
        self.context.recorder.events().write(burst::EVENT, &event);
        // Only now, so that the history has the event before all that waits for it.
        halt.end(took);
    }

    /// Makes the calls of a lane as they arrive, until the load ends.
    pub(in crate::runner) async fn work_as_fed(&mut self, lane: &DueCalls, tally: &Tally) {
        let mut late = LateCalls::new(&self.context.plan.setting, lane.is_assigned);
        while let Some(call) = self.wait_for(lane.next()).await
            && !self.must_stop()
            && (lane.end.get()).is_none_or(|(end, needed)| late.goes_on(*end, *needed, tally))
        {
            self.call_in_turn(&call, &mut late, tally).await;
        }
    }

    async fn call_in_turn(&mut self, call: &Call, late: &mut LateCalls, tally: &Tally) {
        // An unknown outcome ends the process.
        let process = self.caller.process;
        // In the final balances, each transfer with an unknown outcome can stand in for a lost one.
        // So a client that has made one reads instead, until its node answers again.
        let is_transfer = matches!(call, Call::Transfer { .. }) && !late.is_assigned;
        if is_transfer && self.is_in_doubt {
            tally.note_left_out();
            self.is_in_doubt = self.call(&self.context.workload.probe()).await.is_err();
            return;
        }
        self.call_as_planned(call, tally).await;
        if self.caller.process == process {
            late.note_answer();
        } else {
            self.is_in_doubt |= is_transfer;
        }
    }

    async fn call_as_planned(&mut self, call: &Call, tally: &Tally) {
        if let Call::Grammar { call } = call
            && let Some(groups) = &Arc::clone(&self.context).groups
        {
            return Box::pin(self.call_on_group(groups, call, tally)).await;
        }
        let planned = LoadCall {
            call,
            process: &mut self.caller.process,
            tally,
        };
        if let Some(made) = self.context.driver.call(&self.context, planned) {
            return made.await;
        }
        let holds_one = self.holds.is_some() && matches!(call, Call::Acquire { .. });
        if holds_one || self.lacks(call) {
            return tally.note_left_out();
        }
        tally.note_issued();
        if self.call(call).await.is_ok() {
            tally.note_succeeded();
        }
        self.replace_if_stuck().await;
    }
}

/// Decides for one client whether it goes on after the time limit.
struct LateCalls {
    is_assigned: bool,
    patience: Duration,
    /// When a call of this client last had a known outcome.
    answered: Instant,
}

impl LateCalls {
    fn new(setting: &Setting, is_assigned: bool) -> LateCalls {
        LateCalls {
            is_assigned,
            patience: setting.recovery_deadline(),
            answered: Instant::now(),
        }
    }

    fn note_answer(&mut self) {
        self.answered = Instant::now();
    }

    /// Whether the next call begins, in a load whose time is up at `end`. The client gives up on a
    /// store that stays silent for the recovery deadline, and the run is then not covered.
    fn goes_on(&self, end: Instant, needed: NeededCalls, tally: &Tally) -> bool {
        let is_needed = match needed {
            NeededCalls::None => false,
            NeededCalls::Assigned => self.is_assigned,
            NeededCalls::All => true,
        };
        let until = if is_needed { end.max(self.answered) + self.patience } else { end };
        let goes_on = Instant::now() < until;
        tally.note_missed(is_needed && !goes_on);
        goes_on
    }
}
