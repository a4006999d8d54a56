//! When a fault ends, and who hears of its course.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::record::FaultRecord;
use super::timing::Timing;
use crate::faults::evidence::Injected;
use crate::runner::stop::Stop;

pub(in crate::runner) enum Until {
    Time(Instant),
    Planned(Arc<Timing>),
    Asked(Demand),
}

/// A fault that somebody has asked for while the run is in progress.
pub(in crate::runner) struct Demand {
    /// It ends at either of these.
    pub told: Stop,
    pub end: Instant,
    pub asked: Instant,
    /// The caller is waiting, so it is not tried again after this time.
    pub gives_up: Instant,
    pub stage: watch::Sender<Stage>,
}

#[derive(Debug, Clone)]
pub(crate) enum Stage {
    Due,
    Armed,
    Active(FaultRecord),
    Over(FaultRecord),
}

impl Until {
    /// Resolves at the end, or when the run is stopped.
    pub(super) async fn reached(&self, stop: &Stop) {
        match self {
            Until::Time(end) => drop(stop.sleep_until(*end).await),
            Until::Planned(timing) => tokio::select! {
                biased;
                () = stop.requested() => {}
                () = timing.until_end() => {}
            },
            Until::Asked(it) => tokio::select! {
                biased;
                () = stop.requested() => {}
                _ = it.told.sleep_until(it.end) => {}
            },
        }
    }

    /// Sleeps until the `time` of another try. Returns false if it is too late by then.
    pub(super) async fn sleep_within(&self, time: Instant, stop: &Stop) -> bool {
        match self {
            Until::Time(end) => time < *end && stop.sleep_until(time).await,
            Until::Planned(timing) => {
                timing.end().is_none_or(|end| time < end)
                    && tokio::select! {
                        biased;
                        () = timing.until_end() => false,
                        is_due = stop.sleep_until(time) => is_due,
                    }
            }
            Until::Asked(it) => {
                time < it.end.min(it.gives_up)
                    && it.told.sleep_until(time).await
                    && !stop.is_requested()
            }
        }
    }

    /// The end of a fault without a trigger, which begins now.
    pub(super) fn with_delay(mut self) -> Until {
        match &mut self {
            Until::Planned(timing) => timing.begin(),
            Until::Asked(demand) => demand.end += demand.asked.elapsed(),
            Until::Time(_) => {}
        }
        self
    }

    /// For a fault that waits for its trigger or is skipped, and so delays no other.
    pub(super) fn settle(&self) {
        if let Until::Planned(timing) = self {
            timing.settle();
        }
    }

    pub(super) fn late(&self) -> Duration {
        if let Until::Planned(timing) = self { timing.late() } else { Duration::ZERO }
    }

    /// The end of a fault whose trigger has just fired.
    pub(super) fn after_trigger(self, lasts: Duration) -> Until {
        let end = Instant::now() + lasts;
        match self {
            Until::Asked(demand) => Until::Asked(Demand { end, ..demand }),
            Until::Time(_) | Until::Planned(_) => Until::Time(end),
        }
    }

    /// Tells a caller who waits once the fault is in effect. Resolves only if it never will be.
    pub(super) async fn announce(&self, injected: &mut dyn Injected, record: &FaultRecord) {
        if !matches!(self, Until::Asked(_)) || injected.takes_effect().await {
            self.report(|| Stage::Active(record.clone()));
            std::future::pending().await
        }
    }

    pub(super) fn report(&self, stage: impl FnOnce() -> Stage) {
        if let Until::Asked(demand) = self {
            demand.stage.send_replace(stage());
        }
    }
}
