//! Draws new groups from the grammar for a reference instance.
//!
//! Only many different groups show whether the operations decide a field. A short run or a shrunk
//! plan has too few.

use std::time::Duration;

use faultbench_checkers::dumps::{Position, Replay};
use faultbench_workloads::grammar::{Generator, GrammarCall, Group, Operation, Remembered};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::connection::{Connection, Instance};
use super::tasks::TIME_PAUSE;
use crate::runner::groups::MadeOnGroup;

/// Each is sent twice, under two names.
const GROUPS: usize = 32;
const DRAWN_OPERATIONS: usize = 12;
const COPIED_OPERATIONS_MAX: usize = 48;

/// Every second group has few operations of its own, and then some of the original's. So many
/// groups have the field that differs, even if it is rare.
fn operations(generator: &Generator, number: usize, originals: &[&MadeOnGroup]) -> Vec<Operation> {
    let (group, choice) = (Group(number as u32), number / 2);
    let original = originals.iter().cycle().nth(choice);
    let Some(original) = original.filter(|_| number % 2 == 1) else {
        return generator.operations(group, DRAWN_OPERATIONS);
    };
    let subset_bits = (GROUPS / 2).ilog2() as usize;
    let all = &original.answered[..original.answered.len().min(COPIED_OPERATIONS_MAX)];
    let is_kept = |at: usize| at + 1 == all.len() || (choice >> (at % subset_bits)) & 1 == 1;
    let kept = (0..all.len()).filter(|at| is_kept(*at));
    let mut operations = generator.operations(group, choice % 3);
    operations.extend(kept.map(|at| all[at].1.clone()));
    operations
}

/// What the instance has returned for one group.
struct Sent {
    group: Group,
    remembered: Remembered,
    replay: Replay,
}

impl Sent {
    /// `None` if the instance has not answered one of the calls.
    async fn of(
        instance: &Instance<'_>,
        connection: &mut Connection<'_>,
        operations: &[Operation],
    ) -> Option<Sent> {
        let (group, mut remembered) = (instance.unrelated_group(), instance.generator.remembered());
        let mut replay = Replay {
            group: group.to_string(),
            ..Replay::default()
        };
        for operation in operations {
            let own = Operation {
                group,
                ..operation.clone()
            };
            if let Some(filled) = remembered.fill(&own) {
                let call = GrammarCall::Op(filled).into();
                let responses = connection.call(&call).await.ok()?;
                remembered.note(&own, &responses);
                replay.responses.push(responses);
                replay.operations.push((own.name.to_owned(), own.text));
            }
        }
        Some(Sent {
            group,
            remembered,
            replay,
        })
    }

    async fn dump(&mut self, generator: &Generator, connection: &mut Connection<'_>) {
        let call = GrammarCall::Dump(generator.dump(self.group, &self.remembered));
        let position = Position {
            operations: self.replay.responses.len(),
            clock_steps: 0,
        };
        let dump = connection.call(&call.into()).await;
        self.replay.dumps.extend(dump.map(|dump| (position, dump)));
    }
}

/// The second round comes after a pause, so that no time in whole seconds is the same in both. It
/// also repeats the dumps of the first, which shows what changes with time.
async fn in_two_rounds(
    instance: &Instance<'_>,
    mut connection: Connection<'_>,
    groups: &[Vec<Operation>],
) -> Vec<Replay> {
    let mut all = Vec::new();
    for pause in [Duration::ZERO, TIME_PAUSE] {
        sleep(pause).await;
        let goes_on =
            |since: Instant| since.elapsed() < instance.within && !instance.cluster.has_crashed();
        let began = Instant::now();
        for operations in groups.iter().take_while(|_| goes_on(began)) {
            all.extend(Sent::of(instance, &mut connection, operations).await);
        }
        sleep(instance.generator.settle()).await;
        let began = Instant::now();
        for sent in all.iter_mut().take_while(|_| goes_on(began)) {
            sent.dump(instance.generator, &mut connection).await;
        }
    }
    all.into_iter().map(|sent| sent.replay).collect()
}

/// A slow instance gets fewer groups.
pub(super) async fn send(
    instance: &Instance<'_>,
    connections: Vec<Connection<'_>>,
    originals: &[&MadeOnGroup],
) -> Vec<Replay> {
    let drawn = |number| operations(instance.generator, number, originals);
    let all = Vec::from_iter((0..GROUPS).map(drawn));
    let shares = all.chunks(GROUPS.div_ceil(connections.len().max(1)));
    let mut calls = Vec::new();
    for (share, connection) in shares.zip(connections) {
        calls.push(in_two_rounds(instance, connection, share));
    }
    join_all(calls).await.into_iter().flatten().collect()
}
