//! Explains dependencies between transactions on counters.

use super::Counter;
use crate::graph::WR;
use crate::transactions::history::{History, Mop, TxnId};
use crate::transactions::{Reason, Step};

pub(super) fn reason(
    history: &History<Counter>,
    step: &Step,
    from: &str,
    to: &str,
) -> Option<Reason> {
    // Finds `reader`'s read of a counter that `adder` changed. Also returns the amount added.
    let read_beside = |reader: TxnId, adder: TxnId| {
        history
            .reads(reader)
            .map(|read| (read, added(history, adder, read.key)))
            .find(|(_, added)| *added != 0)
    };
    if step.kind == WR {
        let (read, added) = read_beside(step.to, step.from)?;
        let (key, seen) = (history.key_text(read.key), history.seen_text(read));
        return Some(Reason {
            why: format!("{to} read key {key} = {seen} and saw {from}'s increment of {added}"),
            key: Some(read.key),
        });
    }
    grown(history, step, from, to).or_else(|| {
        let (read, added) = read_beside(step.from, step.to)?;
        let (key, seen) = (history.key_text(read.key), history.seen_text(read));
        Some(Reason {
            why: format!("{from} read key {key} = {seen} and missed {to}'s increment of {added}"),
            key: Some(read.key),
        })
    })
}

/// Explains the edge with a monotonic counter: `to` read a newer value than `from` did.
fn grown(history: &History<Counter>, step: &Step, from: &str, to: &str) -> Option<Reason> {
    let directions = history.directions();
    history.reads(step.from).find_map(|read| {
        let sign = directions[read.key as usize];
        let signed = |(_, shown): &(&Mop, i128)| sign * shown;
        let shown = history.shown_of_others(step.from, read.key);
        let first = shown.into_iter().min_by_key(signed)?;
        let shown = history.shown_of_others(step.to, read.key);
        let second = shown.into_iter().max_by_key(signed)?;
        let key = history.key_text(read.key);
        let [before, after] = [first, second].map(|(read, _)| history.seen_text(read));
        let how = if sign > 0 { "grows" } else { "falls" };
        (signed(&first) < signed(&second)).then(|| Reason {
            why: format!(
                "{from} read key {key} = {before}, an older value than the {after} that {to} read \
                 (the counter only {how})"
            ),
            key: Some(read.key),
        })
    })
}

/// The sum of a transaction's increments to a counter.
fn added(history: &History<Counter>, txn: TxnId, key: u32) -> i128 {
    let amounts = history.writes(txn).filter(|mop| mop.key == key);
    let amounts = amounts.filter_map(|mop| history.codes.as_int(mop.value));
    amounts.map(i128::from).sum()
}
