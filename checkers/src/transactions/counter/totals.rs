//! Lower and upper bounds on the result of a counter read.

use super::Counter;
use crate::check::sums::Sums;
use crate::transactions::history::{History, NEVER, Outcome, Txn, TxnId};

/// One transaction's increments to a counter.
#[derive(Debug, Clone, Copy)]
pub(super) struct Inc {
    pub txn: TxnId,
    pub sums: Sums,
}

pub(super) fn sum(incs: &[Inc]) -> Sums {
    incs.iter().fold(Sums::default(), |sum, inc| sum + inc.sums)
}

/// Prefix sums of increments, sorted by `K`.
#[derive(Debug, Default)]
struct PrefixSums<K> {
    places: Vec<K>,
    sums: Vec<Sums>,
}

impl<K: Ord + Copy> PrefixSums<K> {
    fn new(mut all: Vec<(K, Sums)>) -> PrefixSums<K> {
        all.sort_unstable_by_key(|(place, _)| *place);
        let mut sum = Sums::default();
        let sums = all.iter().map(|(_, sums)| {
            sum = sum + *sums;
            sum
        });
        PrefixSums {
            sums: sums.collect(),
            places: all.iter().map(|(place, _)| *place).collect(),
        }
    }

    fn before(&self, place: K) -> Sums {
        let count = self.places.partition_point(|other| *other < place);
        count
            .checked_sub(1)
            .map_or(Sums::default(), |at| self.sums[at])
    }

    fn between(&self, begin: K, end: K) -> Sums {
        self.before(end) - self.before(begin)
    }
}

/// The order that determines which increments must precede or follow a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequiredOrder {
    Nothing,
    Sessions,
    RealTime,
}

/// Prefix sums over all increments that may have taken effect.
#[derive(Debug, Default)]
pub(super) struct Totals {
    pub all: Sums,
    /// The acknowledged increments, in completion order.
    ended: PrefixSums<u32>,
    /// All increments, in invocation order.
    begun: PrefixSums<u32>,
    /// Like `session`, but with only the acknowledged increments. Both are in session order.
    session_ended: PrefixSums<(i64, TxnId)>,
    session: PrefixSums<(i64, TxnId)>,
}

impl Totals {
    pub fn new(history: &History<Counter>, incs: &[Inc]) -> Totals {
        let rows = || incs.iter().map(|inc| (inc, history.txn(inc.txn)));
        let is_sure = |outcome: Outcome| outcome == Outcome::Ok;
        let ended = rows().filter(|(_, row)| is_sure(row.outcome) && row.end != NEVER);
        let in_session = |(inc, row): (&Inc, &Txn)| ((row.process, inc.txn), inc.sums);
        let session = rows().filter(|(_, row)| row.invoked);
        let session_ended = session.clone().filter(|(_, row)| is_sure(row.outcome));
        Totals {
            all: sum(incs),
            ended: PrefixSums::new(ended.map(|(inc, row)| (row.end, inc.sums)).collect()),
            begun: PrefixSums::new(rows().map(|(inc, row)| (row.begin, inc.sums)).collect()),
            session_ended: PrefixSums::new(session_ended.map(in_session).collect()),
            session: PrefixSums::new(session.map(in_session).collect()),
        }
    }

    /// The minimum and maximum sum that `txn` can observe, excluding its `own` increments. A sum
    /// includes every increment ordered before `txn` and none ordered after it. Concurrent
    /// increments are optional.
    pub fn range(
        &self,
        history: &History<Counter>,
        txn: TxnId,
        own: Sums,
        kept: RequiredOrder,
    ) -> [i128; 2] {
        let row = history.txn(txn);
        let (must, cannot) = match kept {
            _ if !row.invoked => (Sums::default(), Sums::default()),
            RequiredOrder::Nothing => (Sums::default(), Sums::default()),
            RequiredOrder::Sessions => {
                let here = (row.process, txn);
                let first = (row.process, 0);
                let next = (row.process, txn + 1);
                let last = (row.process, TxnId::MAX);
                let earlier = self.session_ended.between(first, here);
                (earlier, self.session.between(next, last))
            }
            RequiredOrder::RealTime => {
                let ended = self.ended.before(row.begin);
                (ended, self.all - self.begun.before(row.end))
            }
        };
        let maybe = self.all - own - cannot;
        [must.plus + maybe.minus, maybe.plus + must.minus]
    }
}
