//! Tracks attempted writes by value. A client may retry a failed write, so several writes can have
//! the same value. An observed value is attributed to a failed write only if no other write can
//! explain it.

use std::hash::Hash;

use rustc_hash::FxHashMap;

use super::words::ReportedFailure;
use crate::{Op, OpType};

/// The writes of a history, indexed by value.
#[derive(Debug)]
pub(crate) struct Attempts<K> {
    /// The value and invocation index of each pending write, by call ID.
    open: FxHashMap<usize, (K, u64)>,
    of: FxHashMap<K, Writes>,
}

/// All writes of one value.
#[derive(Debug, Default)]
struct Writes {
    /// The invocation index of the earliest write that may have taken effect.
    begun: Option<u64>,
    /// The first failed write.
    refused: Option<ReportedFailure>,
}

/// The source of an observed value.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Origin<'a> {
    /// A write that may have taken effect before the observation.
    Write,
    /// Some writes of the value began before the observation, but all were reported as failed.
    Refused(&'a ReportedFailure),
    /// No client had tried to write the value.
    Nobody,
}

impl<K> Default for Attempts<K> {
    fn default() -> Self {
        Attempts {
            open: FxHashMap::default(),
            of: FxHashMap::default(),
        }
    }
}

impl<K: Copy + Eq + Hash> Attempts<K> {
    pub fn begin(&mut self, call: usize, op: &Op, value: K) {
        self.open.insert(call, (value, op.index));
    }

    pub fn asked(&self, call: usize) -> Option<K> {
        self.open.get(&call).map(|(value, _)| *value)
    }

    /// Records a write's completion. If its invocation is missing, the write may have started at
    /// any time.
    pub fn end(&mut self, call: usize, op: &Op, value: K) {
        let (value, begun) = self.open.remove(&call).unwrap_or((value, 0));
        self.ended(value, begun, op);
    }

    /// Records the completion `op` of a write invoked at index `begun`.
    pub fn ended(&mut self, value: K, begun: u64, op: &Op) {
        match op.kind {
            OpType::Fail => {
                let writes = self.of.entry(value).or_default();
                writes
                    .refused
                    .get_or_insert_with(|| ReportedFailure::of(op));
            }
            _ => self.may_write(value, begun),
        }
    }

    /// Records that a write invoked at index `begun` may have taken effect.
    pub fn may_write(&mut self, value: K, begun: u64) {
        let first = &mut self.of.entry(value).or_default().begun;
        *first = Some(first.map_or(begun, |first| first.min(begun)));
    }

    /// Treats all pending writes as possibly applied.
    pub fn finish(&mut self) {
        for (value, begun) in std::mem::take(&mut self.open).into_values() {
            self.may_write(value, begun);
        }
    }

    /// Classifies the source of `value`. `shown` is the index of the event that observed the value.
    pub fn origin(&self, value: K, shown: u64) -> Origin<'_> {
        match self.of.get(&value) {
            Some(Writes {
                begun: Some(begun), ..
            }) if *begun < shown => Origin::Write,
            Some(Writes {
                refused: Some(refusal),
                ..
            }) => Origin::Refused(refusal),
            _ => Origin::Nobody,
        }
    }

    /// The number of distinct values with a failed write.
    pub fn refused(&self) -> usize {
        let writes = self.of.values();
        writes.filter(|writes| writes.refused.is_some()).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origin_prefers_a_write_that_may_have_taken_effect() {
        let op = |index, kind| Op {
            index,
            kind,
            ..Op::default()
        };
        let mut attempts: Attempts<char> = Attempts::default();
        attempts.begin(0, &op(1, OpType::Invoke), 'a');
        attempts.end(0, &op(2, OpType::Fail), 'a');
        attempts.begin(1, &op(5, OpType::Invoke), 'a');
        attempts.begin(2, &op(6, OpType::Invoke), 'b');
        assert_eq!(attempts.asked(2), Some('b'));
        attempts.end(1, &op(7, OpType::Info), 'a');
        attempts.finish();
        assert!(
            matches!(attempts.origin('a', 4), Origin::Refused(refusal) if refusal.end.index == 2)
        );
        assert_eq!(attempts.origin('a', 6), Origin::Write);
        assert_eq!(attempts.origin('b', 9), Origin::Write);
        assert_eq!(attempts.origin('b', 3), Origin::Nobody);
        assert_eq!(attempts.origin('c', 9), Origin::Nobody);
        attempts.end(3, &op(9, OpType::Ok), 'c');
        assert_eq!(attempts.origin('c', 4), Origin::Write);
        assert_eq!(attempts.refused(), 1);
    }
}
