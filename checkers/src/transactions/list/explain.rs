//! Explains dependencies between transactions on lists.

use super::List;
use crate::graph::{WR, WW};
use crate::transactions::codes::Code;
use crate::transactions::history::{History, Mop, MopKind, TxnId};
use crate::transactions::{Reason, Step};

/// The position of an element in its key's version order.
fn place(history: &History<List>, mop: &Mop) -> Option<usize> {
    let lists = &history.results[mop.key as usize];
    let mut order = lists.branch(lists.longest()).iter();
    order.position(|element| *element == mop.value)
}

pub(super) fn reason(history: &History<List>, step: &Step, from: &str, to: &str) -> Option<Reason> {
    if step.kind == WR {
        return read(history, step, from, to);
    }
    let mops = history.mops_of(step.from).iter();
    let mops = mops.filter(|mop| match step.kind {
        WW => mop.kind == MopKind::Write,
        _ => mop.is_read(),
    });
    let nexts = mops.filter_map(|mop| {
        let length = match mop.kind {
            MopKind::Write => place(history, mop)? + 1,
            _ => mop.value as usize,
        };
        let next = Next::after(history, step.to, mop.key, length)?;
        Some((next.place.unwrap_or(usize::MAX) - length, mop, next))
    });
    let (_, mop, next) = nexts.min_by_key(|(distance, ..)| *distance)?;
    Some(next.reason(history, mop, from, to))
}

fn read(history: &History<List>, step: &Step, from: &str, to: &str) -> Option<Reason> {
    let wrote = |txn: TxnId, key: u32, element: Code| {
        let mut writes = history.writes(txn);
        writes.any(|mop| mop.key == key && mop.value == element)
    };
    // Skip the reader's own trailing appends.
    let (read, element) = history.reads(step.to).find_map(|read| {
        let mut seen = history.elements(read).iter().rev().copied();
        let found = seen.find(|element| !wrote(step.to, read.key, *element))?;
        wrote(step.from, read.key, found).then_some((read, found))
    })?;
    let (key, seen) = (history.key_text(read.key), history.seen_text(read));
    let element = history.codes.text(element);
    Some(Reason {
        why: format!("{to} saw {from}'s append of {element} in key {key} = {seen}"),
        key: Some(read.key),
    })
}

/// A transaction's first append beyond some position of a list.
pub(super) struct Next {
    element: Code,
    /// `None` if the element was never read. Such elements are ordered last.
    place: Option<usize>,
}

impl Next {
    /// Finds the first element that `txn` appended to `key` at position `length` or later.
    pub fn after(history: &History<List>, txn: TxnId, key: u32, length: usize) -> Option<Next> {
        let appends = history.writes(txn).filter(|mop| mop.key == key);
        appends
            .map(|mop| Next {
                element: mop.value,
                place: place(history, mop),
            })
            .filter(|next| next.place.is_none_or(|at| at >= length))
            .min_by_key(|next| next.place.unwrap_or(usize::MAX))
    }

    /// Explains why this append must follow `mop`. `from` ran `mop`, and `to` ran the append.
    pub fn reason(self, history: &History<List>, mop: &Mop, from: &str, to: &str) -> Reason {
        let (key, next) = (history.key_text(mop.key), history.codes.text(self.element));
        let seen = history.seen_text(mop);
        Reason {
            why: match (mop.kind, self.place) {
                (MopKind::Write, Some(_)) => format!(
                    "key {key} lists {from}'s append of {seen} ahead of {to}'s append of {next}"
                ),
                (MopKind::Write, None) => format!(
                    "reads of key {key} show {from}'s append of {seen} but never {to}'s append of \
                     {next}"
                ),
                _ => format!("{from} read key {key} = {seen} and missed {to}'s append of {next}"),
            },
            key: Some(mop.key),
        }
    }
}
