//! Explains dependencies between transactions on sets.

use super::Set;
use crate::graph::{WR, WW};
use crate::transactions::codes::Code;
use crate::transactions::history::{History, Mop, TxnId};
use crate::transactions::{Reason, Step};

fn shows(history: &History<Set>, read: &Mop, element: Code) -> bool {
    history.elements(read).contains(&element)
}

pub(super) fn reason(history: &History<Set>, step: &Step, from: &str, to: &str) -> Option<Reason> {
    if step.kind == WW {
        return order_of_adds(history, step, from, to);
    }
    // Finds a read by `reader` and an add by `adder`. `is_shown` says whether the read saw the add.
    let find = |reader: TxnId, adder: TxnId, is_shown: bool| {
        history.reads(reader).find_map(|read| {
            let mut adds = history.writes(adder).filter(|add| add.key == read.key);
            let add = adds.find(|add| shows(history, read, add.value) == is_shown)?;
            Some((read, history.codes.text(add.value)))
        })
    };
    let (read, element) = match step.kind {
        WR => find(step.to, step.from, true)?,
        _ => find(step.from, step.to, false)?,
    };
    let (key, seen) = (history.key_text(read.key), history.seen_text(read));
    let why = match step.kind {
        WR => format!("{to} saw {from}'s add of {element} in key {key} = {seen}"),
        _ => format!("{from} read key {key} = {seen} and missed {to}'s add of {element}"),
    };
    let key = Some(read.key);
    Some(Reason { why, key })
}

/// Explains a `ww` edge by citing a read that has the first element but not the second.
fn order_of_adds(history: &History<Set>, step: &Step, from: &str, to: &str) -> Option<Reason> {
    let pairs = history.writes(step.from).flat_map(|first| {
        let second = history.writes(step.to).filter(|add| add.key == first.key);
        second.map(move |second| (first, second))
    });
    let pairs: Vec<(&Mop, &Mop)> = pairs.collect();
    let mut reads = history.mops.iter().filter(|mop| mop.is_read());
    let (read, first, second) = reads.find_map(|read| {
        let mut pairs = pairs.iter().filter(|(first, _)| first.key == read.key);
        let (first, second) = pairs.find(|(first, second)| {
            shows(history, read, first.value) && !shows(history, read, second.value)
        })?;
        Some((read, first, second))
    })?;
    let (key, reader) = (history.key_text(read.key), history.txn_name(read.txn));
    let [first, second] = [first, second].map(|add| history.codes.text(add.value));
    let seen = history.seen_text(read);
    Some(Reason {
        why: format!(
            "{reader} read key {key} = {seen} with {from}'s add of {first} but without {to}'s add \
             of {second}"
        ),
        key: Some(read.key),
    })
}
