//! Encodes session order and real-time order in a linear number of edges.
//!
//! Real time is encoded as a chain of auxiliary nodes (waypoints). Each completed transaction has
//! an edge to a waypoint. Transactions that complete with no invocation in between share a
//! waypoint. Each newly invoked transaction gets an edge from the most recent waypoint.

use rustc_hash::FxHashMap;

use super::Datatype;
use super::history::{History, NEVER, Outcome, TxnId};
use super::inference::Inference;
use crate::check::budget::{Exhausted, Meter};
use crate::graph::{Node, PROCESS, REALTIME, THROUGH};

/// Adds session and real-time edges, skipping failed transactions. A transaction with an unknown
/// outcome may take effect at any time after its invocation, so it gets no outgoing edges.
pub(crate) fn add<D: Datatype>(
    inference: &mut Inference<D>,
    meter: &mut Meter,
) -> Result<(), Exhausted> {
    sessions(inference, meter)?;
    if inference.history.sessions_only {
        Ok(())
    } else {
        real_time(inference, meter)
    }
}

/// Estimates when each transaction ran, for histories without timing information. The estimate is
/// the transaction's position in its session, scaled to `0..=NEVER`.
pub(crate) fn turns<D: Datatype>(history: &History<D>) -> Vec<u32> {
    let mut lengths: FxHashMap<i64, u64> = FxHashMap::default();
    for row in &history.txns {
        *lengths.entry(row.process).or_default() += 1;
    }
    let mut before: FxHashMap<i64, u64> = FxHashMap::default();
    let mut turn = |process: i64| {
        let place = before.entry(process).or_default();
        *place += 1;
        (*place * u64::from(NEVER) / lengths[&process]) as u32
    };
    history.txns.iter().map(|row| turn(row.process)).collect()
}

fn sessions<D: Datatype>(inference: &mut Inference<D>, meter: &mut Meter) -> Result<(), Exhausted> {
    let mut last: FxHashMap<i64, TxnId> = FxHashMap::default();
    for (txn, row) in (0..).zip(&inference.history.txns) {
        if !row.invoked || row.outcome == Outcome::Fail {
            continue;
        }
        meter.step(inference.builder.bytes())?;
        // A transaction with an unknown outcome never becomes a predecessor.
        let before = match row.end {
            NEVER => last.get(&row.process).copied(),
            _ => last.insert(row.process, txn),
        };
        if let Some(before) = before {
            inference.edge(before, txn, PROCESS);
            // On a coarse clock, only the client knows that it waited for the answer.
            if !inference.history.sessions_only && inference.history.txn(before).end > row.begin {
                inference.edge(before, txn, REALTIME);
            }
        }
    }
    Ok(())
}

fn real_time<D: Datatype>(
    inference: &mut Inference<D>,
    meter: &mut Meter,
) -> Result<(), Exhausted> {
    let history = inference.history;
    let committed = |txn: &TxnId| inference.committed[*txn as usize];
    let ended: Vec<TxnId> = history.ended.iter().copied().filter(committed).collect();
    let before = |txn: &TxnId, begin: u32| history.txn(*txn).end < begin;
    let mut ended = ended.into_iter().peekable();
    let mut instant: Option<Node> = None;
    for (txn, row) in (0..).zip(&history.txns) {
        if !row.invoked || row.outcome == Outcome::Fail {
            continue;
        }
        meter.step(inference.builder.bytes())?;
        if ended.peek().is_some_and(|txn| before(txn, row.begin)) {
            let next = inference.builder.add_nodes(1);
            if let Some(before) = instant.replace(next) {
                inference.builder.edge(before, next, THROUGH);
            }
            while let Some(txn) = ended.next_if(|txn| before(txn, row.begin)) {
                inference.builder.edge(txn, next, REALTIME);
            }
        }
        if let Some(instant) = instant {
            inference.builder.edge(instant, txn, THROUGH);
        }
    }
    Ok(())
}
