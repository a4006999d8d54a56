//! Decides the serializable and snapshot models by running the transactions in every order.

use std::collections::BTreeMap;

use super::store::{Step, Table, Txn, change};
use crate::OpType;

#[derive(Clone, Copy)]
pub struct Rules {
    pub is_serial: bool,
    pub in_sessions: bool,
    pub in_time: bool,
    /// Whether the history has times, so that no read can see a later delete.
    pub has_times: bool,
}

#[derive(Clone, Default)]
struct World {
    table: Table,
    /// For each key, when the transaction that last removed its row began.
    removed: BTreeMap<i64, usize>,
    /// The changes of the transactions that have taken their snapshots.
    running: BTreeMap<usize, BTreeMap<i64, Option<i64>>>,
    committed: Vec<usize>,
}

pub fn has_order(txns: &[Txn], rules: Rules) -> bool {
    can_go_on(&World::default(), txns, rules)
}

fn can_go_on(world: &World, txns: &[Txn], rules: Rules) -> bool {
    let is_left = |at: &usize| txns[*at].outcome != OpType::Fail && !world.committed.contains(at);
    let left: Vec<usize> = (0..txns.len()).filter(is_left).collect();
    if left.iter().all(|at| txns[*at].outcome == OpType::Info) {
        return true;
    }
    left.iter().any(|&at| {
        let (txn, mut next) = (&txns[at], world.clone());
        if let Some(changes) = next.running.remove(&at) {
            change(&mut next.table, &changes);
            let removed = changes.iter().filter(|(_, value)| value.is_none());
            next.removed
                .extend(removed.map(|(key, _)| (*key, txn.begin)));
            next.committed.push(at);
            return can_go_on(&next, txns, rules);
        }
        let goes_first = |other: &Txn| {
            other.end < txn.begin
                && (rules.in_time || rules.in_sessions && other.process == txn.process)
        };
        let waits = left.iter().any(|other| goes_first(&txns[*other]));
        if waits || rules.is_serial && !world.running.is_empty() {
            return false;
        }
        let Some(changes) = run(world, txn, rules) else {
            return false;
        };
        let mut locked = world.running.values().flat_map(BTreeMap::keys);
        let conflicts = locked.any(|key| changes.contains_key(key));
        next.running.insert(at, changes);
        !conflicts && can_go_on(&next, txns, rules)
    })
}

/// Runs a transaction on a snapshot. Returns its changes, or `None` if its results differ.
fn run(world: &World, txn: &Txn, rules: Rules) -> Option<BTreeMap<i64, Option<i64>>> {
    let (mut table, mut changes) = (world.table.clone(), BTreeMap::new());
    let mut own = Vec::new();
    for step in &txn.steps {
        let observed = match *step {
            Step::Write(key, value) => {
                changes.insert(key, Some(value));
                0..0
            }
            Step::Delete(key) => {
                changes.extend(table.contains_key(&key).then_some((key, None)));
                own.push(key);
                0..0
            }
            Step::Read(key, _) => key..key + 1,
            Step::Scan(from, to, _) => from..to,
        };
        let is_right = step.run(&mut table) == *step;
        let mut absent = observed.filter(|key| !table.contains_key(key) && !own.contains(key));
        let is_future = |key| {
            world
                .removed
                .get(&key)
                .is_some_and(|begin| *begin > txn.end)
        };
        if txn.outcome == OpType::Ok && (!is_right || rules.has_times && absent.any(is_future)) {
            return None;
        }
    }
    Some(changes)
}
