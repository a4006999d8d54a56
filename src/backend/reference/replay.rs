//! Gives one reference instance the operations of some groups.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::dumps::{LastingDifferences, Position, Replay};
use faultbench_workloads::grammar::{Dump, Generator, GrammarCall, Group, Operation, Remembered};
use faultbench_workloads::{Call, Outcome, Workload};
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep, timeout};

use super::connection::{Connection, Instance, RETRY_PAUSE, Unanswered};
use super::tasks::{Refused, TIME_PAUSE, Task};
use super::unrelated;
use crate::backend::cluster::Cluster;
use crate::faults::testbed::{Clocks, Testbed};
use crate::runner::client::System;
use crate::runner::groups::{Made, MadeOnGroup};
use crate::runner::stop::Stop;
use crate::topology::node::NodeId;

/// An operation that the run has seen refused gets so many tries.
const REFUSED_TRIES: usize = 2;
/// An operation of unknown outcome has no response only if it fails this often.
const UNKNOWN_TRIES: usize = 4;
/// Beyond half of the groups and this number, errors are the instance's failure.
const FAILED_GROUPS_MAX: usize = 4;
const REFUSAL_PAUSE: Duration = Duration::from_millis(10);
/// A process closes its connections a moment before it is seen to have ended.
const EXIT_PAUSE: Duration = Duration::from_millis(250);
/// The final updates of a run are unlikely to reach this number.
const UNUSED_ROUND: u64 = 99_999;
/// How long the other nodes get to agree in the places where those of the run did not.
const COPIES_PATIENCE: Duration = Duration::from_secs(1);
/// No store lets a part of its data expire within this time.
const BEFORE_LIFETIMES: Duration = Duration::from_millis(500);

pub(super) struct Replaying {
    pub cluster: Arc<Cluster>,
    pub generator: Generator,
    pub made: Arc<Made>,
    pub task: Task,
    /// For the start, and for each call.
    pub within: Duration,
    pub clients: usize,
    /// An error of another build is a difference, and no bad luck.
    pub is_same_build: bool,
}

struct OnGroup<'a> {
    group: Group,
    made: &'a MadeOnGroup,
    until: Option<Position>,
    remembered: Remembered,
    replay: Replay,
    /// Those that are yet to be sent.
    refused: &'a [Refused],
    /// The reads with a remembered value, as they were sent.
    reads: BTreeSet<String>,
    /// An operation has needed a value that this instance did not return, or the instance has
    /// served one that the run has not.
    has_diverged: bool,
    /// Why one of its operations got no response, although the instance went on serving.
    failure: Option<Unanswered>,
}

struct Caller<'a> {
    of: &'a Replaying,
    connection: Connection<'a>,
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
        let last = self.replay.dumps.last().filter(|_| self.failure.is_none());
        last.is_some_and(|(position, _)| *position == self.position(clock_steps))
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
                    has_lifetime: self.task.has_lifetimes,
                    ..Replay::default()
                },
                refused: self.task.refused.get(&group).map_or(&[], Vec::as_slice),
                reads: BTreeSet::new(),
                has_diverged: false,
                failure: None,
                group,
                until,
            })
        });
        let (mut groups, mut drawn) = (Vec::from_iter(groups), Vec::new());
        let problem = tokio::select! {
            biased;
            () = stop.requested() => return Ok((Vec::new(), None)),
            problem = self.start_and_replay(&mut groups, &mut drawn) => problem?,
            never = self.renew_clocks() => match never {},
        };
        let mut sent = BTreeSet::new();
        let finished = |mut group: OnGroup<'_>| {
            group.replay.shared_read = group.reads.intersection(&sent).next().cloned();
            sent.append(&mut group.reads);
            group.replay
        };
        let replays = groups.into_iter().map(finished).chain(drawn);
        Ok((replays.collect(), problem))
    }

    fn servers(&self) -> usize {
        self.cluster.topology().servers().count()
    }

    async fn renew_clocks(&self) -> Infallible {
        loop {
            sleep(RETRY_PAUSE).await;
            self.cluster.renew_clocks();
        }
    }

    async fn start_and_replay(
        &self,
        groups: &mut [OnGroup<'_>],
        drawn: &mut Vec<Replay>,
    ) -> Result<Option<String>, String> {
        self.cluster.bring_up(self.within).await?;
        let node = NodeId(if self.task.uses_all_nodes { self.servers() - 1 } else { 0 });
        let instance = Instance {
            cluster: &self.cluster,
            generator: &self.generator,
            made: &self.made,
            within: self.within,
            unrelated_groups: Default::default(),
            has_refused: Default::default(),
        };
        let caller = |_| Caller {
            of: self,
            connection: Connection::new(&instance, node),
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
        if self.task.draws_groups {
            let originals = Vec::from_iter(groups.iter().map(|group| group.made));
            let connections = Vec::from_iter(callers.into_iter().map(|caller| caller.connection));
            *drawn = unrelated::send(&instance, connections, &originals).await;
        }
        Ok(None)
    }

    async fn until_step(
        &self,
        clock_steps: usize,
        groups: &mut [OnGroup<'_>],
        callers: &mut [Caller<'_>],
    ) -> Result<(), Unanswered> {
        if clock_steps == 0 {
            callers[0]
                .connection
                .send_unrelated_groups(self.task.unrelated_groups)
                .await?;
        }
        let mut all = Vec::new();
        for (some, caller) in groups
            .chunks_mut(groups.len().div_ceil(callers.len()).max(1))
            .zip(&mut *callers)
        {
            all.push(caller.answered(some, clock_steps));
        }
        try_join_all(all).await?;
        // A store may fail now and then, which costs only that group.
        let failed = groups
            .iter()
            .filter(|group| group.failure.is_some())
            .count();
        let is_hopeless =
            failed == groups.len() || failed > FAILED_GROUPS_MAX.max(groups.len() / 2);
        if let Some(failure) = groups
            .iter_mut()
            .filter(|_| is_hopeless)
            .find_map(|group| group.failure.take())
        {
            return Err(failure);
        }
        // One of these may hang the store, so they come one at a time.
        let caller = &mut callers[0];
        for group in &mut *groups {
            caller.unknown(group, clock_steps).await?;
        }
        match self.task.pause_before_repeat {
            Some(pause) => self.repeat_dumps(clock_steps, groups, caller, pause).await,
            None => Ok(()),
        }
    }

    async fn repeat_dumps(
        &self,
        clock_steps: usize,
        groups: &mut [OnGroup<'_>],
        caller: &mut Caller<'_>,
        pause: Duration,
    ) -> Result<(), Unanswered> {
        let is_last = clock_steps + 1 >= self.made.held_ns.len();
        let pause = if is_last { pause } else { Duration::ZERO };
        for group in &mut *groups {
            if !pause.is_zero() && !group.is_dumped(clock_steps) && group.failure.is_none() {
                caller.dump(group, clock_steps).await?;
            }
        }
        if !self
            .made
            .groups
            .keys()
            .any(|it| u64::from(it.0) % (UNUSED_ROUND + 1) == UNUSED_ROUND)
        {
            for call in self.generator.final_updates(UNUSED_ROUND) {
                // Only the time and the writes in between matter.
                caller.connection.call_once(&call).await;
            }
        }
        let pauses: &[_] = if self.task.has_lifetimes && is_last {
            &[BEFORE_LIFETIMES, pause.saturating_sub(BEFORE_LIFETIMES)]
        } else {
            &[pause]
        };
        for pause in pauses {
            sleep(*pause).await;
            for group in &mut *groups {
                if group.is_dumped(clock_steps) {
                    caller.dump(group, clock_steps).await?;
                }
            }
        }
        if self.task.uses_all_nodes {
            let dumped = groups
                .iter_mut()
                .filter(|group| group.is_dumped(clock_steps));
            self.dump_other_nodes(dumped.collect(), caller.connection.node)
                .await;
        }
        Ok(())
    }

    /// Leaves out a node that does not show its own copy.
    async fn dump_other_nodes(&self, mut groups: Vec<&mut OnGroup<'_>>, own: NodeId) {
        let (began, ignore) = (Instant::now(), &self.generator.grammar.ignore);
        groups
            .iter_mut()
            .for_each(|group| group.replay.of_other_nodes.clear());
        for node in NodeId::all(self.servers()).filter(|node| *node != own) {
            let mut client = self.cluster.connect(node);
            for group in &mut groups {
                let call = Call::from(GrammarCall::Dump(Dump {
                    is_local: true,
                    ..self.generator.dump(group.group, &group.remembered)
                }));
                let mut copy = None;
                while let Ok(Outcome::Ok(returned)) = timeout(self.within, client.call(&call)).await
                {
                    let copy = copy.insert(call.ok_value(returned));
                    let agrees = |lasting: &LastingDifferences| {
                        let mut expected = group.replay.dumps.last().into_iter();
                        expected.all(|(_, dump)| lasting.explain(ignore, [dump, copy]))
                    };
                    if agrees(&LastingDifferences::default())
                        || began.elapsed() >= COPIES_PATIENCE && agrees(&self.made.lasting)
                        || began.elapsed() >= self.generator.replica_lag(self.within)
                    {
                        break;
                    }
                    sleep(RETRY_PAUSE).await;
                }
                let Some(copy) = copy else {
                    break;
                };
                group.replay.of_other_nodes.push(copy);
            }
        }
    }
}

impl Caller<'_> {
    /// Sends the operations that the run has seen refused at this position.
    async fn refused(&mut self, group: &mut OnGroup<'_>, clock_steps: usize) {
        while let Some((refused, later)) = group.refused.split_first()
            && refused.position == group.position(clock_steps)
            && !group.has_diverged
            && let Some(sent) = group.remembered.fill(&refused.operation)
        {
            let (call, mut error) = (Call::from(GrammarCall::Op(sent)), None);
            for _ in 0..REFUSED_TRIES {
                match self.connection.call_once(&call).await {
                    Outcome::Fail(failure) => error = Some(failure.reason().to_owned()),
                    outcome => {
                        let is_served = matches!(outcome, Outcome::Ok(_));
                        group
                            .replay
                            .refusals
                            .extend(is_served.then_some((refused.index, None)));
                        group.has_diverged = true;
                        return;
                    }
                }
                sleep(REFUSAL_PAUSE).await;
            }
            group.replay.refusals.push((refused.index, error));
            group.refused = later;
        }
    }

    /// Whether the store has answered with an error, and neither hangs nor has crashed.
    fn goes_on_after(&self, failure: &Unanswered, began: Instant) -> bool {
        self.of.is_same_build
            && failure.was_sent
            && began.elapsed() < self.of.within
            && !self.of.cluster.has_crashed()
    }

    /// Takes all groups to their next dump, so that they share the pause before it.
    async fn answered(
        &mut self,
        groups: &mut [OnGroup<'_>],
        clock_steps: usize,
    ) -> Result<(), Unanswered> {
        let is_always_due = self.of.task.dumps_after_each;
        let has_dumps = self.of.task.refused.is_empty();
        let is_due = |it: &OnGroup<'_>| {
            has_dumps
                && it.failure.is_none()
                && !it.is_dumped(clock_steps)
                && (is_always_due || it.made.dumps.contains(&it.position(clock_steps)))
        };
        let mut pauses = self.of.task.late_operations;
        loop {
            let mut is_waiting = false;
            for group in &mut *groups {
                self.refused(group, clock_steps).await;
                while let Some((steps, operation)) =
                    group.made.answered.get(group.replay.responses.len())
                    && *steps == clock_steps
                    && group.goes_on(clock_steps)
                    && !is_due(group)
                {
                    let made = group.replay.responses.len();
                    if group
                        .until
                        .is_some_and(|until| until.operations <= made + pauses)
                    {
                        is_waiting = true;
                        break;
                    }
                    let began = Instant::now();
                    match self.operation(group, operation).await {
                        Err(failure) if self.goes_on_after(&failure, began) => {
                            (group.has_diverged, group.failure) = (true, Some(failure))
                        }
                        made => made?,
                    }
                    self.refused(group, clock_steps).await;
                }
            }
            if !groups.iter().any(is_due) {
                if !is_waiting {
                    return Ok(());
                }
                sleep(TIME_PAUSE).await;
                pauses -= 1;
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
        let (began, mut tries) = (Instant::now(), 1);
        while let Err(failure) = self.operation(group, operation).await {
            if tries == UNKNOWN_TRIES || !self.goes_on_after(&failure, began) {
                group.replay.unanswered = failure.was_sent.then(|| failure.why.clone());
                return Err(failure);
            }
            tries += 1;
        }
        if tries > 1 {
            // An earlier try may have taken effect too.
            group.replay.responses.pop();
            group.failure = Some(Unanswered {
                f: operation.name,
                why: "only a later try got a response".to_owned(),
                was_sent: true,
            });
            group.has_diverged = true;
            return Ok(());
        }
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
        if !self.of.task.pace.is_zero() {
            sleep(self.of.task.pace).await;
        }
        let responses = self.connection.call(&GrammarCall::Op(sent).into()).await?;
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
        let dump = self.of.generator.dump(group.group, &group.remembered);
        group
            .reads
            .extend(dump.reads_with_remembered().map(|(_, sent)| sent.clone()));
        let dump = self
            .connection
            .call(&GrammarCall::Dump(dump).into())
            .await?;
        group.replay.dumps.push((group.position(clock_steps), dump));
        Ok(())
    }
}
