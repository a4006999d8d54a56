//! Starts each fault of a plan that is known as a whole, at its time.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::{Earlier, FaultRecord, Timing, Until, run_fault, victims};
use crate::faults::past::Past;
use crate::runner::RunContext;
use crate::runner::timetable::Timetable;
use crate::runner::watch::LEADER_PAUSE_MIN;

/// Runs the fault schedule until the last fault is healed or a stop is requested. After a stop, the
/// result omits the faults that were scheduled for later.
pub(in crate::runner) async fn carry_out(
    context: &Arc<RunContext>,
    table: &Arc<Timetable>,
) -> Vec<FaultRecord> {
    let mut running = JoinSet::new();
    let past = Arc::<Mutex<Past>>::default();
    let timings: Arc<[Arc<Timing>]> = context.plan.faults.iter().map(|_| Arc::default()).collect();
    for n in 0..timings.len() {
        let (context, table) = (Arc::clone(context), Arc::clone(table));
        let (timings, past) = (Arc::clone(&timings), Arc::clone(&past));
        running.spawn(async move {
            let record = run_nth(n, &context, &table, &timings, &past).await;
            timings[n].settle();
            table.note_fault_ended(Duration::from_millis(context.plan.faults[n].end_ms));
            record
        });
    }
    let mut records: Vec<_> = running.join_all().await.into_iter().flatten().collect();
    sort_few(&mut records, |record| record.id);
    records
}

async fn run_nth(
    n: usize,
    context: &RunContext,
    table: &Timetable,
    timings: &[Arc<Timing>],
    past: &Mutex<Past>,
) -> Option<FaultRecord> {
    let (planned, timing, stop) = (&context.plan.faults[n], &timings[n], &context.stop);
    let times = Duration::from_millis(planned.start_ms)..Duration::from_millis(planned.end_ms);
    let until = async |time| stop.sleep_until(table.instant(time, stop).await).await;
    let leaders = context.testbed.as_ref().and_then(|it| it.leaders());
    let has_slow_polls = leaders.and_then(|it| it.polled_every()) > Some(LEADER_PAUSE_MIN);
    // The fault's record says who led, which an earlier fault may have changed.
    if n > 0 && has_slow_polls && until(times.start.saturating_sub(LEADER_PAUSE_MIN)).await {
        context.leadership.ask_soon();
    }
    if planned.is_at_start_up() || !until(times.start).await {
        return None;
    }
    let others = context.plan.faults.iter().zip(timings);
    let before = others.filter(|(other, _)| other.start_ms < planned.start_ms);
    let earlier = Vec::from_iter(before.filter_map(|(other, timing)| {
        Some(Earlier {
            timing: Arc::clone(timing),
            pause: Duration::from_millis(planned.start_ms.checked_sub(other.latest_end_ms())?),
        })
    }));
    let due = table.instant(times.start, stop).await;
    if !timing.until_start(due, &earlier, stop).await {
        return None;
    }
    let planned = &victims::aimed(context, planned, past).await;
    let end = async { timing.plan_end(table.instant(times.end, stop).await) };
    let fault = run_fault(context, planned, Until::Planned(Arc::clone(timing)), past);
    tokio::join!(biased; end, fault).1
}
