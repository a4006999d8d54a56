//! Counts the writes that each read missed. A sweep over time with a binary indexed tree (Fenwick,
//! 1994) takes O(n log n).

use rustc_hash::FxHashMap;

use super::{Lag, NEVER, Read, Write};
use crate::history::intern::{NIL, ValueId};
use crate::history::sorting::sort_ids;

/// Computes the lag of each read. An entry is `None` if the read matches no unique write. `writes`
/// and `reads` must belong to one key and be sorted by start time.
pub(super) fn stale(writes: &[Write], reads: &[Read]) -> Vec<Option<Lag>> {
    let finished = finished(writes);
    // Indices into `writes`, in order of completion.
    let mut by_end: Vec<u32> = (0..writes.len() as u32).collect();
    by_end.retain(|write| writes[*write as usize].end.at != NEVER);
    sort_ids(&mut by_end, |write| writes[write as usize].end.at);
    let mut next = by_end.into_iter().peekable();
    let mut done = Counts(vec![0; writes.len() + 1]);
    let earliest = earliest_ends(writes);
    let lag = |read: &Read| {
        while let Some(write) = next.next_if(|w| writes[*w as usize].end.at < read.begin.at) {
            done.add(write as usize);
        }
        let finished = match finished.get(&read.value) {
            Some(finished) => (*finished)?,
            // The read returned the initial state.
            None if read.value == NIL => 0,
            None => return None,
        };
        let after = writes.partition_point(|write| write.begin <= finished);
        let missed = done.total() - done.before(after);
        let first = earliest.get(after).copied();
        let times = first.and_then(|write| writes[write as usize].end.time);
        let ns = times.zip(read.begin.time);
        Some(Lag {
            writes: missed,
            ns: ns
                .filter(|_| missed > 0)
                .map(|(end, begin)| begin.saturating_sub(end)),
        })
    };
    reads.iter().map(lag).collect()
}

/// Maps each value to the position at which its write completed. A value that was written twice
/// maps to `None`.
fn finished(writes: &[Write]) -> FxHashMap<ValueId, Option<u32>> {
    let mut finished = FxHashMap::default();
    for write in writes {
        finished
            .entry(write.value)
            .and_modify(|known| *known = None)
            .or_insert(Some(write.end.at));
    }
    finished
}

/// For each `i`, the index of the write in `writes[i..]` that completed first.
fn earliest_ends(writes: &[Write]) -> Vec<u32> {
    let mut earliest: Vec<u32> = (0..writes.len() as u32).collect();
    for at in (1..writes.len()).rev() {
        let (this, after) = (earliest[at - 1], earliest[at]);
        if writes[after as usize].end.at < writes[this as usize].end.at {
            earliest[at - 1] = after;
        }
    }
    earliest
}

/// A Fenwick tree, with prefix sums in O(log n).
struct Counts(Vec<u32>);

impl Counts {
    fn add(&mut self, position: usize) {
        let mut at = position + 1;
        while at < self.0.len() {
            self.0[at] += 1;
            at += at.isolate_lowest_one();
        }
    }

    /// The sum over `0..position`.
    fn before(&self, position: usize) -> u64 {
        let mut at = position;
        let mut sum = 0;
        while at > 0 {
            sum += u64::from(self.0[at]);
            at &= at - 1;
        }
        sum
    }

    fn total(&self) -> u64 {
        self.before(self.0.len() - 1)
    }
}
