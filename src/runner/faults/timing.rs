//! Lets a fault that begins late keep its length, and the faults after it their pauses.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::runner::stop::Stop;

/// A pause may lose this share of its length, so that small delays do not add up over a run.
const PAUSE_LOST_MAX: f64 = 0.2;

/// The times of one planned fault.
#[derive(Default)]
pub(in crate::runner) struct Timing(watch::Sender<Times>);

#[derive(Default, Clone, Copy)]
struct Times {
    due: Option<Instant>,
    /// A burst or a feed may keep it unknown until it has come.
    planned_end: Option<Instant>,
    late: Duration,
    /// The fault can become no later.
    is_settled: bool,
}

/// A fault that the plan ends before another begins.
pub(in crate::runner) struct Earlier {
    pub timing: Arc<Timing>,
    pub pause: Duration,
}

impl Timing {
    /// Waits for as long as the earlier faults delay one that is `due`. Returns false after a stop.
    pub async fn until_start(&self, due: Instant, earlier: &[Earlier], stop: &Stop) -> bool {
        let mut late = Duration::ZERO;
        for Earlier { timing, pause } in earlier {
            let times = tokio::select! {
                biased;
                () = stop.requested() => return false,
                times = timing.once(|it| it.is_settled) => times,
            };
            late = late.max(times.late.saturating_sub(pause.mul_f64(PAUSE_LOST_MAX)));
        }
        self.0
            .send_modify(|it| (it.due, it.late) = (Some(due), late));
        late.is_zero() || stop.sleep_until(due + late).await
    }

    pub fn plan_end(&self, end: Instant) {
        self.0.send_modify(|it| it.planned_end = Some(end));
    }

    /// `None` until the planned end is known.
    pub fn since_planned_end(&self) -> Option<Duration> {
        self.0.borrow().planned_end.map(|it| it.elapsed())
    }

    /// For a fault that begins now.
    pub(super) fn begin(&self) {
        self.0.send_modify(|it| {
            // Timers have no finer steps than milliseconds.
            let late_ms = it.due.map_or(0, |due| due.elapsed().as_millis() as u64);
            it.late = Duration::from_millis(late_ms);
        });
        self.settle();
    }

    pub(super) fn settle(&self) {
        self.0.send_modify(|it| it.is_settled = true);
    }

    pub(super) fn late(&self) -> Duration {
        self.0.borrow().late
    }

    /// `None` until the planned end is known.
    pub(super) fn end(&self) -> Option<Instant> {
        let times = *self.0.borrow();
        Some(times.planned_end? + times.late)
    }

    pub(super) async fn until_end(&self) {
        self.once(|it| it.planned_end.is_some()).await;
        if let Some(end) = self.end() {
            tokio::time::sleep_until(end).await;
        }
    }

    async fn once(&self, holds: impl FnMut(&Times) -> bool) -> Times {
        let mut changes = self.0.subscribe();
        let times = changes.wait_for(holds).await;
        *times.expect("the sender is ours")
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::runner::stop::stop_pair;

    /// The milliseconds at which two faults are in place and end. They are planned for 0 to 1 s and
    /// for 2 to 3 s, and the first takes so long to inject.
    async fn course(injection_ms: u64) -> [[u128; 2]; 2] {
        let (zero, ms) = (Instant::now(), Duration::from_millis);
        let (_stopper, stop) = stop_pair();
        let run = async |timing: &Timing, start_ms, injection_ms, earlier: &[Earlier]| {
            timing.plan_end(zero + ms(start_ms + 1000));
            sleep(ms(start_ms)).await;
            assert!(
                timing
                    .until_start(zero + ms(start_ms), earlier, &stop)
                    .await
            );
            sleep(ms(injection_ms)).await;
            timing.begin();
            let begin = zero.elapsed();
            timing.until_end().await;
            [begin, zero.elapsed()].map(|it| it.as_millis())
        };
        let (first, second) = (Arc::<Timing>::default(), Timing::default());
        let earlier = [Earlier {
            timing: Arc::clone(&first),
            pause: ms(1000),
        }];
        let both = tokio::join!(
            run(&first, 0, injection_ms, &[]),
            run(&second, 2000, 0, &earlier)
        );
        both.into()
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_fault_keeps_its_length_and_does_not_run_into_the_next() {
        assert_eq!(course(0).await, [[0, 1000], [2000, 3000]]);
        assert_eq!(course(150).await, [[150, 1150], [2000, 3000]]);
        assert_eq!(course(5000).await, [[5000, 6000], [6800, 7800]]);
    }
}
