//! Gives one reference instance the operations of some groups.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::dumps::{Position, Replay};
use faultbench_workloads::grammar::{Generator, GrammarCall, Group, Operation, Remembered};
use faultbench_workloads::{Call, Failure, Outcome, Workload};
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep, timeout};

use crate::backend::cluster::Cluster;
use crate::faults::testbed::{Clocks, Testbed};
use crate::runner::client::{Client, System};
use crate::runner::groups::{Made, MadeOnGroup};
use crate::runner::stop::Stop;
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// A time in whole seconds changes during this pause.
const TIME_PAUSE: Duration = Duration::from_millis(1100);
/// A process closes its connections a moment before it is seen to have ended.
const EXIT_PAUSE: Duration = Duration::from_millis(250);
/// The final updates of a run are unlikely to reach this number.
const UNUSED_ROUND: u64 = 99_999;

pub(super) struct Task {
    /// Each with the position at which its replay may end early.
    pub groups: BTreeMap<Group, Option<Position>>,
    pub dumps_after_each: bool,
    /// Each group's last dump is repeated, after operations on another group.
    pub dumps_twice: bool,
    pub lets_time_pass: bool,
}

pub(super) struct Replaying {
    pub cluster: Arc<Cluster>,
    pub generator: Generator,
    pub made: Arc<Made>,
    pub task: Task,
    /// For the start, and for each call.
    pub within: Duration,
    pub clients: usize,
}

struct OnGroup<'a> {
    group: Group,
    made: &'a MadeOnGroup,
    until: Option<Position>,
    remembered: Remembered,
    replay: Replay,
    /// An operation has needed a value that this instance did not return.
    has_diverged: bool,
}

struct Caller<'a> {
    of: &'a Replaying,
    client: Box<dyn Client>,
    tries: usize,
}

struct Unanswered {
    f: &'static str,
    why: String,
    /// The store may have got the call.
    was_sent: bool,
}

impl OnGroup<'_> {
    fn position(&self, clock_steps: usize) -> Position {
        Position {
            operations: self.replay.responses.len(),
            clock_steps,
        }
    }

    fn goes_on(&self, clock_steps: usize) -> bool {
        !self.has_diverged
            && self
                .until
                .is_none_or(|it| self.position(clock_steps).operations < it.operations)
    }

    fn is_dumped(&self, clock_steps: usize) -> bool {
        self.replay
            .dumps
            .last()
            .is_some_and(|it| it.0 == self.position(clock_steps))
    }
}

impl Replaying {
    /// Also says why the replays are incomplete, if they are. Fails if the instance does not start.
    pub async fn run(self, stop: Stop) -> Result<(Vec<Replay>, Option<String>), String> {
        let groups = self.task.groups.iter().filter_map(|(&group, &until)| {
            Some(OnGroup {
                made: self.made.groups.get(&group)?,
                remembered: self.generator.remembered(),
                replay: Replay {
                    group: group.to_string(),
                    ..Replay::default()
                },
                has_diverged: false,
                group,
                until,
            })
        });
        let mut groups = Vec::from_iter(groups);
        let problem = tokio::select! {
            biased;
            () = stop.requested() => return Ok((Vec::new(), None)),
            problem = self.start_and_replay(&mut groups) => problem?,
            never = self.renew_clocks() => match never {},
        };
        Ok((groups.into_iter().map(|it| it.replay).collect(), problem))
    }

    async fn renew_clocks(&self) -> Infallible {
        loop {
            sleep(RETRY_PAUSE).await;
            self.cluster.renew_clocks();
        }
    }

    async fn start_and_replay(&self, groups: &mut [OnGroup<'_>]) -> Result<Option<String>, String> {
        self.cluster.bring_up(self.within).await?;
        let caller = |_| Caller {
            of: self,
            client: self.cluster.connect(NodeId(0)),
            tries: 0,
        };
        let mut callers = Vec::from_iter((0..self.clients).map(caller));
        for clock_steps in 0..self.made.held_ns.len().max(1) {
            if let Some(ns) = self.made.held_ns.get(clock_steps) {
                self.cluster.hold_all(*ns)?;
                sleep(self.generator.settle()).await;
            }
            if let Err(Unanswered { f, why, .. }) =
                self.until_step(clock_steps, groups, &mut callers).await
            {
                sleep(EXIT_PAUSE).await;
                return Ok(Some(format!(
                    "the reference instance did not answer `{f}`: {why}"
                )));
            }
        }
        Ok(None)
    }

    async fn until_step(
        &self,
        clock_steps: usize,
        groups: &mut [OnGroup<'_>],
        callers: &mut [Caller<'_>],
    ) -> Result<(), Unanswered> {
        let mut all = Vec::new();
        for (some, caller) in groups
            .chunks_mut(groups.len().div_ceil(callers.len()).max(1))
            .zip(&mut *callers)
        {
            all.push(caller.answered(some, clock_steps));
        }
        try_join_all(all).await?;
        // One of these may hang the store, so they come one at a time.
        let caller = &mut callers[0];
        for group in &mut *groups {
            caller.unknown(group, clock_steps).await?;
        }
        if !self.task.dumps_twice {
            return Ok(());
        }
        if !self
            .made
            .groups
            .keys()
            .any(|it| u64::from(it.0) % (UNUSED_ROUND + 1) == UNUSED_ROUND)
        {
            for call in self.generator.final_updates(UNUSED_ROUND) {
                caller.call(&call).await?;
            }
        }
        if self.task.lets_time_pass && self.made.held_ns.is_empty() {
            sleep(TIME_PAUSE).await;
        }
        for group in groups {
            if group.is_dumped(clock_steps) {
                caller.dump(group, clock_steps).await?;
            }
        }
        Ok(())
    }
}

impl Caller<'_> {
    /// Takes all groups to their next dump, so that they share the pause before it.
    async fn answered(
        &mut self,
        groups: &mut [OnGroup<'_>],
        clock_steps: usize,
    ) -> Result<(), Unanswered> {
        let is_always_due = self.of.task.dumps_after_each;
        let is_due = |it: &OnGroup<'_>| {
            !it.is_dumped(clock_steps)
                && (is_always_due || it.made.dumps.contains(&it.position(clock_steps)))
        };
        loop {
            for group in &mut *groups {
                while let Some((steps, operation)) =
                    group.made.answered.get(group.replay.responses.len())
                    && *steps == clock_steps
                    && group.goes_on(clock_steps)
                    && !is_due(group)
                {
                    self.operation(group, operation).await?;
                }
            }
            if !groups.iter().any(is_due) {
                return Ok(());
            }
            sleep(self.of.generator.settle()).await;
            for group in &mut *groups {
                if is_due(group) {
                    self.dump(group, clock_steps).await?;
                }
            }
        }
    }

    async fn unknown(
        &mut self,
        group: &mut OnGroup<'_>,
        clock_steps: usize,
    ) -> Result<(), Unanswered> {
        let unknown = group.made.unknown.as_ref();
        let Some((_, operation)) =
            unknown.filter(|it| it.0 == clock_steps && group.goes_on(clock_steps))
        else {
            return Ok(());
        };
        sleep(self.of.generator.settle()).await;
        self.dump(group, clock_steps).await?;
        let made = self.operation(group, operation).await;
        made.inspect_err(|it| group.replay.unanswered = it.was_sent.then(|| it.why.clone()))?;
        sleep(self.of.generator.settle()).await;
        self.dump(group, clock_steps).await
    }

    async fn operation(
        &mut self,
        group: &mut OnGroup<'_>,
        operation: &Operation,
    ) -> Result<(), Unanswered> {
        let Some(sent) = group.remembered.fill(operation) else {
            group.has_diverged = true;
            return Ok(());
        };
        let responses = self.call(&GrammarCall::Op(sent).into()).await?;
        // The store's client has not seen the response to an operation of unknown outcome.
        if group.replay.responses.len() < group.made.answered.len() {
            group.remembered.note(operation, &responses);
        }
        group.replay.responses.push(responses);
        Ok(())
    }

    async fn dump(
        &mut self,
        group: &mut OnGroup<'_>,
        clock_steps: usize,
    ) -> Result<(), Unanswered> {
        let dump = GrammarCall::Dump(self.of.generator.dump(group.group, &group.remembered));
        let dump = self.call(&dump.into()).await?;
        group.replay.dumps.push((group.position(clock_steps), dump));
        Ok(())
    }

    /// Tries the next node while the call has certainly had no effect.
    async fn call(&mut self, call: &Call) -> Result<Value, Unanswered> {
        let (
            Replaying {
                cluster, within, ..
            },
            began,
        ) = (self.of, Instant::now());
        loop {
            let (why, was_sent) = match timeout(*within, self.client.call(call)).await {
                Ok(Outcome::Ok(returned)) => return Ok(call.ok_value(returned)),
                Ok(Outcome::Fail(Failure::Unavailable(_)))
                    if began.elapsed() < *within && !cluster.has_crashed() =>
                {
                    self.tries += 1;
                    self.client =
                        cluster.connect(NodeId(self.tries % cluster.topology().servers().count()));
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                Ok(Outcome::Fail(failure)) => (failure.reason().to_owned(), false),
                Ok(Outcome::ClientEnded(why) | Outcome::ClientBroken(why)) => (why, false),
                Ok(Outcome::Info(why) | Outcome::Malformed(why)) => (why, true),
                Err(_) => (
                    format!("no response within {within:?} (--recovery-deadline)"),
                    true,
                ),
            };
            return Err(Unanswered {
                f: call.f(),
                why,
                was_sent,
            });
        }
    }
}
