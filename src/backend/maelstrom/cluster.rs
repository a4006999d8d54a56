//! Shares the router between tasks, and keeps the network's clock in step with the nodes' clock.
//!
//! Tokio's clock is paused, so it jumps to the next timer once every task is waiting. The loop
//! below waits only if all nodes are idle. Otherwise, the loop advances the clock at the pace of
//! real time.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::{Instant, advance, timeout_at};

use super::router::{Abort, Router};

/// The resolution of Tokio's timers.
const TICK: Duration = Duration::from_millis(1);
/// The most that the clock advances in one round. After a stall, the clock thus catches up
/// gradually, and nodes can reply before their clients time out.
const STEP_MS_MAX: u128 = 10;
/// How far each round of messages advances the clock, so that time passes even without latency.
const ROUND: Duration = Duration::from_micros(50);
/// Warn if busy nodes have prevented fast-forwarding for this long.
const BUSY_WARNING_AFTER: Duration = Duration::from_secs(1);

pub struct Cluster {
    router: Mutex<Router>,
    changed: Notify,
    pub start: Instant,
}

/// How the clock proceeds after a round.
enum Next {
    /// Advance to this time on the nodes' clock, then start another round.
    Round(Duration),
    /// Nothing happens until this time, unless a client or a fault acts first.
    Idle(Option<Instant>),
}

#[derive(Default)]
struct Pace {
    /// When fast-forwarding stopped, as `(real time, time on the run's clock)`.
    following: Option<(std::time::Instant, Duration)>,
    /// Real time spent on busy nodes, not counting their startup.
    busy: Duration,
}

impl Cluster {
    pub fn new(router: Router) -> Cluster {
        Cluster {
            router: Mutex::new(router),
            changed: Notify::new(),
            start: Instant::now(),
        }
    }

    /// Locks the router, and wakes the routing task so that it acts on the caller's changes.
    pub fn router(&self) -> MutexGuard<'_, Router> {
        self.changed.notify_one();
        self.router.lock()
    }

    /// Waits until every node has answered its setup requests.
    pub async fn until_ready(&self) {
        while !self.router.lock().nodes.iter().all(|(_, node)| node.is_ready()) {
            tokio::time::sleep(TICK).await;
        }
    }

    /// Routes messages and moves the clocks. Returns only if the run cannot continue.
    pub async fn drive(&self) -> Abort {
        let mut pace = Pace::default();
        loop {
            match self.round(&mut pace) {
                Err(abort) => return abort,
                Ok(Next::Round(time)) => {
                    let behind = time.saturating_sub(self.start.elapsed());
                    advance(TICK * behind.as_millis().min(STEP_MS_MAX) as u32).await;
                }
                Ok(Next::Idle(Some(until))) => {
                    drop(timeout_at(until, self.changed.notified()).await)
                }
                Ok(Next::Idle(None)) => self.changed.notified().await,
            }
        }
    }

    /// Delivers due messages, lets the nodes run, and collects their output.
    fn round(&self, pace: &mut Pace) -> Result<Next, Abort> {
        let router = &mut *self.router.lock();
        router.abort.clone().map_or(Ok(()), Err)?;
        let (now, begun) = (self.start.elapsed(), std::time::Instant::now());
        if let Some(time) = &mut router.time {
            time.advance_to(if pace.following.is_some() {
                now
            } else {
                now.max(time.now() + ROUND)
            });
        }
        let is_due = router
            .network
            .next_arrival()
            .is_some_and(|at| at <= Instant::now());
        router.deliver();
        let setup_deadline = router.check_setup();
        let Some(time) = &mut router.time else {
            let until_tick = (now + TICK).saturating_sub(pace.follow(now));
            router.collect(if is_due { Duration::ZERO } else { until_tick });
            return Ok(Next::Round(pace.follow(now)));
        };
        let is_idle = time.run_until_idle().map_err(Abort::NeedsRealTime)?;
        let (node_time, timer) = (time.now(), time.next_deadline());
        let has_output = router.collect(Duration::ZERO);
        if !is_idle {
            pace.busy += setup_deadline.map_or(begun.elapsed(), |_| Duration::ZERO);
            if pace.busy > BUSY_WARNING_AFTER {
                router
                    .warnings
                    .entry("busy")
                    .or_insert_with(|| BUSY.to_owned());
            }
            return Ok(Next::Round(pace.follow(now)));
        }
        pace.following = None;
        // A node may have read from stdin during this round, making room for more input.
        let has_more_input = router.flush();
        let is_ahead = node_time >= now + TICK || timer.is_some_and(|at| at <= now);
        if has_output || has_more_input || is_ahead || router.abort.is_some() {
            return Ok(Next::Round(node_time));
        }
        let timer = timer.and_then(|at| self.start.checked_add(at));
        Ok(Next::Idle(
            [timer, setup_deadline, router.network.next_arrival()]
                .into_iter()
                .flatten()
                .min(),
        ))
    }
}

const BUSY: &str = "a node kept computing or polling instead of waiting, so part of the run passed \
                    in real time";

impl Pace {
    /// The time that the clock should show if it follows real time.
    fn follow(&mut self, now: Duration) -> Duration {
        let (since, time) = *self
            .following
            .get_or_insert((std::time::Instant::now(), now));
        time + since.elapsed()
    }
}
