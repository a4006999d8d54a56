//! Turns the times of a plan into instants. Its clock stands still while a burst is being made.

use std::time::Duration;

use faultbench_workloads::Call;
use faultbench_workloads::grammar::GrammarCall;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::stop::Stop;
use crate::plan::Plan;

/// The calls of a burst that are not made within this time are left out.
const BURST_TIME_MAX: Duration = Duration::from_secs(40);

pub struct Timetable {
    start: Instant,
    halts: Vec<Halt>,
}

/// The clock's stop for one burst.
pub(super) struct Halt {
    pub at: Duration,
    /// The position of its last call in the plan.
    pub last_call: usize,
    took: watch::Sender<Option<Duration>>,
    /// The positions of all its calls in the plan, and of those that are steps of the clock.
    calls: Vec<usize>,
    clock_steps: Vec<usize>,
    progress: watch::Sender<Progress>,
}

/// What the calls of a grammar in a burst wait for.
struct Progress {
    /// The faults that should have ended before the burst, and have not.
    late_faults: usize,
    ended_calls: usize,
}

impl Timetable {
    pub fn new(plan: &Plan, start: Instant) -> Timetable {
        let is_clock_step = |position: &usize| {
            matches!(&plan.ops[*position].call,
                Call::Grammar { call } if matches!(**call, GrammarCall::ClockStepMs(_)))
        };
        let halt = |at_ms: u64| {
            let is_due = |position: &usize| plan.ops[*position].at_us == at_ms * 1000;
            let calls = Vec::from_iter((0..plan.ops.len()).filter(is_due));
            Some(Halt {
                at: Duration::from_millis(at_ms),
                last_call: *calls.last()?,
                took: watch::Sender::default(),
                clock_steps: calls.iter().copied().filter(is_clock_step).collect(),
                calls,
                progress: watch::Sender::new(Progress {
                    late_faults: plan
                        .faults
                        .iter()
                        .filter(|fault| fault.end_ms < at_ms)
                        .count(),
                    ended_calls: 0,
                }),
            })
        };
        let bursts = plan.setting.bursts.iter();
        let halts = bursts.filter_map(|it| halt(it.at_ms)).collect();
        Timetable { start, halts }
    }

    /// Waits for the bursts before this time, or for a stop.
    pub async fn instant(&self, time: Duration, stop: &Stop) -> Instant {
        let mut zero = self.start;
        for halt in self.halts.iter().take_while(|it| it.at < time) {
            let mut took = halt.took.subscribe();
            let ended = timeout_at(
                zero + halt.at + BURST_TIME_MAX,
                took.wait_for(Option::is_some),
            );
            tokio::select! {
                biased;
                () = stop.requested() => {}
                _ = ended => {}
            }
            zero += halt.took.borrow().unwrap_or(BURST_TIME_MAX);
        }
        zero + time
    }

    /// The latest instant at which this time can come.
    pub(super) fn latest(&self, time: Duration) -> Instant {
        let before = self.halts.iter().take_while(|it| it.at < time);
        let took = before.map(|it| it.took.borrow().unwrap_or(BURST_TIME_MAX));
        self.start + took.sum::<Duration>() + time
    }

    /// How long the clock has stood still so far.
    pub(super) fn halted(&self) -> Duration {
        let elapsed = self.start.elapsed();
        self.halts.iter().fold(Duration::ZERO, |sum, halt| {
            let since = elapsed.saturating_sub(halt.at + sum);
            sum + halt.took.borrow().unwrap_or(since.min(BURST_TIME_MAX))
        })
    }

    pub(super) fn note_fault_ended(&self, planned_end: Duration) {
        for halt in self.halts.iter().filter(|halt| planned_end < halt.at) {
            halt.progress
                .send_modify(|progress| progress.late_faults -= 1);
        }
    }

    pub(super) fn halt_at(&self, time: Duration) -> Option<&Halt> {
        self.halts.iter().find(|it| it.at == time)
    }
}

impl Halt {
    pub fn is_overdue(began: Instant) -> bool {
        began.elapsed() >= BURST_TIME_MAX
    }

    pub fn time_since(began: Instant) -> Duration {
        began.elapsed().min(BURST_TIME_MAX)
    }

    /// A grammar's calls wait for the faults before them. A step of the wall clock also waits for
    /// all earlier calls, whatever their clients, and the later ones wait for the step. `due` is
    /// when the burst began.
    pub async fn until_turn_of(&self, position: usize, due: Instant) {
        let step = self.clock_steps.iter().rfind(|step| **step <= position);
        let needed = step.map_or(0, |step| {
            self.calls.partition_point(|call| call < step) + usize::from(position > *step)
        });
        let mut progress = self.progress.subscribe();
        let turn = progress.wait_for(|now| now.late_faults == 0 && now.ended_calls >= needed);
        // After that time, the caller leaves the call out.
        let _ = timeout_at(due + BURST_TIME_MAX, turn).await;
    }

    /// Counts a call of a grammar as ended, and returns whether it was the last one.
    pub fn count_ended(&self) -> bool {
        let mut is_last = false;
        self.progress.send_modify(|progress| {
            progress.ended_calls += 1;
            is_last = progress.ended_calls == self.calls.len();
        });
        is_last
    }

    /// Lets the clock go on, after it has stood still for so long.
    pub fn end(&self, took: Duration) {
        self.took.send_replace(Some(took));
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::runner::stop::stop_pair;

    #[tokio::test(start_paused = true)]
    async fn later_times_wait_for_a_burst_but_not_forever() {
        let mut plan =
            Plan::of_calls(crate::plan::tests::setting(), vec![Call::ReadSet; 2]).unwrap();
        plan.ops[1].at_us = 2_000_000;
        plan.setting.bursts = ["1@0s", "1@2s"].map(|it| it.parse().unwrap()).into();
        let start = Instant::now();
        let table = Timetable::new(&plan, start);
        let (_stopper, stop) = stop_pair();
        let second = Duration::from_secs(1);
        assert_eq!(table.instant(Duration::ZERO, &stop).await, start);
        let burst = async {
            sleep(7 * second).await;
            table
                .halt_at(Duration::ZERO)
                .unwrap()
                .end(Halt::time_since(start))
        };
        let (due, _) = tokio::join!(table.instant(2 * second, &stop), burst);
        assert_eq!(due, start + 9 * second);
        assert_eq!(table.halted(), 7 * second);
        let last = table.instant(3 * second, &stop).await;
        assert_eq!(last, start + 10 * second + BURST_TIME_MAX);
        assert_eq!(last, table.latest(3 * second));
    }
}
