//! Explains dependencies between transactions on registers.

use super::Register;
use crate::graph::{WR, WW};
use crate::transactions::history::{History, Mop, MopKind, TxnId};
use crate::transactions::{Reason, Step};

pub(super) fn reason(
    history: &History<Register>,
    step: &Step,
    from: &str,
    to: &str,
) -> Option<Reason> {
    if step.kind == WR {
        let read = history.reads(step.to).find(|read| {
            let mut writes = history.writes(step.from);
            writes.any(|mop| mop.key == read.key && mop.value == read.value)
        })?;
        let (key, seen) = (history.key_text(read.key), history.seen_text(read));
        return Some(Reason {
            why: format!("{to} saw {from}'s write of {seen} to key {key}"),
            key: Some(read.key),
        });
    }
    let of_kind = |mop: &&Mop| match step.kind {
        WW => mop.kind == MopKind::Write,
        _ => mop.kind == MopKind::Read,
    };
    let mops = history.mops_of(step.from).iter().filter(of_kind);
    let (_, mop, next) = mops
        .filter_map(|mop| {
            let (sure, next) = overwritten(history, mop, step.to)?;
            Some((sure, mop, next))
        })
        .min_by_key(|(sure, ..)| *sure)?;
    let (key, before) = (history.key_text(mop.key), history.codes.text(mop.value));
    let write = history.codes.write_text(next.value);
    let next = history.codes.text(next.value);
    Some(Reason {
        why: match step.kind {
            WW => {
                format!("{to}'s write of {next} to key {key} replaced {from}'s write of {before}")
            }
            _ => format!("{from} read key {key} = {before} and missed {to}'s {write}"),
        },
        key: Some(mop.key),
    })
}

/// Finds the write by `txn` that replaced the value of `mop`. Also ranks the evidence: 0 (best) if
/// `txn` read the old value, 1 if the old value was the initial value, and 2 otherwise.
fn overwritten<'h>(
    history: &'h History<Register>,
    mop: &Mop,
    txn: TxnId,
) -> Option<(u32, &'h Mop)> {
    let mut writes = history.writes(txn);
    let next = writes.find(|write| write.key == mop.key && write.value != mop.value)?;
    let same = |other: &Mop| other.key == mop.key && other.value == mop.value;
    if history.reads(txn).any(same) {
        return Some((0, next));
    }
    let written = |other: &Mop| other.kind == MopKind::Write && same(other);
    Some((if history.mops.iter().any(written) { 2 } else { 1 }, next))
}
