//! Shares the router between tasks, and keeps the network's clock in step with the nodes' clock.
//!
//! Tokio's clock is paused, so it jumps to the next timer once every task is waiting. The loop
//! below waits only if all nodes are idle. Otherwise, the loop advances the clock at the pace of
//! real time.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use faultbench_workloads::Workload;
use faultbench_workloads::maelstrom::Exercise;
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use rand::RngExt;
use tokio::sync::Notify;
use tokio::time::{Instant, advance, timeout_at};

use super::router::{Abort, Router};
use crate::backend::drive::{Deployment, Ending};
use crate::backend::log_watch::{LogWatch, Watching};
use crate::faults::testbed::Testbed;
use crate::seed::Seed;

/// The resolution of Tokio's timers.
const TICK: Duration = Duration::from_millis(1);
/// The most that the clock advances in one round. After a stall, the clock thus catches up
/// gradually, and nodes can reply before their clients time out.
const STEP_MS_MAX: u128 = 10;
/// How far each round of messages advances the clock, so that time passes even without latency.
const ROUND: Duration = Duration::from_micros(50);
/// The time between the starts of two nodes. Nodes may seed their random numbers from the clock.
const START_GAP_MS: std::ops::RangeInclusive<u32> = 2..=5;
/// Warn if busy nodes have prevented fast-forwarding for this long.
const BUSY_WARNING_AFTER: Duration = Duration::from_secs(1);

pub struct Cluster {
    router: Mutex<Router>,
    changed: Notify,
    pub start: Instant,
    pub exercise: Exercise,
    seed: u64,
    /// For each log, the highest offset that a client has asked to commit.
    pub committed: Mutex<BTreeMap<String, i64>>,
    /// The number of clients created so far. The runner creates one client per process, so process
    /// 7 is client `c7`. Process 0 makes no calls, so `c0` is free to send the setup requests.
    pub clients: AtomicU64,
    pub this: Weak<Cluster>,
    /// Why the run was abandoned.
    pub abort: OnceLock<Abort>,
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

impl Deployment for Cluster {
    /// Waits until every node has answered its setup requests. The router enforces the time limit.
    fn until_ready(&self, _: Duration) -> BoxFuture<'_, Result<Duration, String>> {
        Box::pin(async {
            let mut rng = Seed(self.seed).stream("start", 0);
            for node in self.topology().nodes() {
                self.router().start(node);
                tokio::time::sleep(TICK * rng.random_range(START_GAP_MS)).await;
            }
            while !self
                .router
                .lock()
                .nodes
                .iter()
                .all(|(_, node)| node.is_ready())
            {
                tokio::time::sleep(TICK).await;
            }
            Ok(self.start.elapsed())
        })
    }

    fn watch_logs(&self, watch: LogWatch) -> std::io::Result<Option<Watching>> {
        self.router.lock().logs = Some(watch);
        Ok(None)
    }

    fn workload(&self) -> Option<Box<dyn Workload>> {
        Some(Box::new(self.exercise))
    }

    fn supervise(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { drop(self.abort.set(self.drive().await)) })
    }

    /// The nodes end with the router. One that crashed has ended the run, and is in `abort`.
    fn finish(&self) -> Ending {
        if let Some(mut logs) = self.router.lock().logs.take() {
            logs.look_at_all();
        }
        Ending {
            noticed: Vec::new(),
            crashes: Vec::new(),
            failure_output: Default::default(),
            damage: None,
            stop_command: None,
        }
    }
}

impl Cluster {
    pub fn new(router: Router, exercise: Exercise, seed: u64) -> Arc<Cluster> {
        Arc::new_cyclic(|this| Cluster {
            router: Mutex::new(router),
            changed: Notify::new(),
            start: Instant::now(),
            exercise,
            seed,
            committed: Mutex::default(),
            clients: AtomicU64::new(0),
            this: Weak::clone(this),
            abort: OnceLock::new(),
        })
    }

    /// Locks the router, and wakes the routing task so that it acts on the caller's changes.
    pub fn router(&self) -> MutexGuard<'_, Router> {
        self.changed.notify_one();
        self.router.lock()
    }

    /// Routes messages and moves the clocks. Returns only if the run cannot continue.
    async fn drive(&self) -> Abort {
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
