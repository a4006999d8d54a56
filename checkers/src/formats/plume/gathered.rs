//! Regroups interleaved transactions, which occur when several clients share a log. Transactions
//! are buffered until the end of the input, then yielded in order of first appearance.

use rustc_hash::FxHashMap;

use crate::formats::error::Parsed;
use crate::formats::in_order::{CALLS_MAX, too_many};
use crate::formats::transaction::MicroOp;
use crate::history::OpType;

use super::{ABORTED, Line};

#[derive(Default)]
pub(super) struct Gathered {
    transactions: Vec<Whole>,
    /// Maps `(session, transaction)` to an index into `transactions`.
    places: FxHashMap<(i64, i64), usize>,
    /// The transaction of each session's latest line.
    last: FxHashMap<i64, i64>,
    handed_out: usize,
    lines: usize,
}

pub(super) struct Whole {
    pub session: i64,
    pub kind: OpType,
    pub micro_ops: Vec<MicroOp>,
}

impl Gathered {
    pub fn push(&mut self, line: Line) -> Parsed<()> {
        if self.lines >= CALLS_MAX {
            return Err(too_many());
        }
        self.lines += 1;
        let owner = (line.session, line.transaction);
        let before = self.last.insert(line.session, line.transaction);
        // Aborted transactions share one ID, so group their lines only if they are consecutive.
        let goes_on = line.transaction != ABORTED || before == Some(ABORTED);
        let known = self.places.get(&owner).filter(|_| goes_on).copied();
        let place = known.unwrap_or_else(|| {
            self.transactions.push(Whole {
                session: line.session,
                kind: line.kind(),
                micro_ops: Vec::new(),
            });
            self.transactions.len() - 1
        });
        self.places.insert(owner, place);
        self.transactions[place].micro_ops.push(line.micro_op());
        Ok(())
    }

    /// Returns the next transaction. Call this only after pushing all lines.
    pub fn next(&mut self) -> Option<Whole> {
        let next = self.transactions.get_mut(self.handed_out)?;
        self.handed_out += 1;
        Some(Whole {
            micro_ops: std::mem::take(&mut next.micro_ops),
            ..*next
        })
    }
}
