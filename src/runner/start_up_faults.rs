//! Faults that hit nodes during their first start. They come before the history, so only the
//! results record them.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::faults::{FaultRecord, inject_at_event};
use super::stop::{Stop, Stopper, stop_pair};
use crate::faults::testbed::Testbed;
use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;

pub struct StartUpFaults {
    running: JoinSet<FaultRecord>,
    started: Stopper,
}

impl StartUpFaults {
    /// Returns when every trigger is armed.
    pub async fn arm(testbed: &Arc<dyn Testbed>, plan: &Plan) -> StartUpFaults {
        let (started, has_started) = stop_pair();
        let mut running = JoinSet::new();
        for planned in plan.faults.iter().filter(|it| it.is_at_start_up()) {
            let (armed, is_armed) = oneshot::channel();
            running.spawn(run(
                Arc::clone(testbed),
                planned.clone(),
                armed,
                has_started.clone(),
            ));
            let _ = is_armed.await;
        }
        StartUpFaults { running, started }
    }

    /// Disarms the triggers, and waits until the faults have ended.
    pub async fn finish(self) -> Vec<FaultRecord> {
        self.started.request();
        let mut records = self.running.join_all().await;
        sort_few(&mut records, |record| record.id);
        records
    }
}

async fn run(
    testbed: Arc<dyn Testbed>,
    planned: PlannedFault,
    is_armed: oneshot::Sender<()>,
    has_started: Stop,
) -> FaultRecord {
    let hit = async {
        let trigger = planned.when.as_ref().ok_or("it has no trigger")?;
        let armed = trigger.arm(&*testbed, &planned.fault)?;
        drop(is_armed);
        let (over, past) = (has_started.requested(), Mutex::default());
        let active = inject_at_event(&testbed, &planned, trigger, armed, over, &past).await?;
        let lasts = Duration::from_millis(trigger.for_ms);
        has_started
            .sleep_until(tokio::time::Instant::now() + lasts)
            .await;
        Ok::<_, String>(FaultRecord {
            what: format!("{}, at start-up", active.what),
            nodes: active.selected.nodes,
            stopped: active.injected.silenced(),
            discarded: active.injected.discarded(),
            lost_nothing: active.injected.lost_nothing(),
            evidence: active.injected.heal().await,
            ..FaultRecord::skipped(&planned, &testbed.topology(), String::new())
        })
    };
    hit.await
        .unwrap_or_else(|reason| FaultRecord::skipped(&planned, &testbed.topology(), reason))
}
