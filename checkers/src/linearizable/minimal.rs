//! Shrinks a violation to a minimal set of conflicting operations.
//!
//! Deleting operations would be unsound, because deleting a write makes its reads look wrong.
//! Instead, an operation is *released*: it may take effect at any time after its invocation, or
//! never. Releasing cannot create a violation, so any violation that remains is caused by the
//! unreleased operations. [Delta debugging](least) minimizes the unreleased set.

use crate::check::budget::Meter;
use crate::check::shrink::least;
use crate::linearizable::model::{Interval, NEVER, by_finish};

/// The maximum number of operations examined while shrinking a history. Limiting work rather than
/// time gives the same result on every machine.
pub(crate) const OPS_TRIED_MAX: usize = 4_000_000;

/// Operations that cannot be linearized even if every other operation is made optional.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Core {
    /// Operation indices in ascending order.
    pub ops: Vec<u32>,
    /// False if the budget ran out before the set was shown to be minimal.
    pub is_least: bool,
}

/// Truncates the history at position `before`. Pending operations become indefinite.
pub(crate) fn until<O: Clone>(ops: &[Interval<O>], before: u32) -> Vec<Interval<O>> {
    ops.iter()
        .take_while(|op| op.start < before)
        .map(|op| Interval {
            finish: if op.finish > before { NEVER } else { op.finish },
            ..op.clone()
        })
        .collect()
}

struct Shrink<'a, O, P, I> {
    ops: &'a [Interval<O>],
    /// Indices of the operations that are still relevant, in ascending order.
    left: Vec<u32>,
    /// Removes operations that cannot affect the verdict.
    prune: P,
    is_impossible: I,
    meter: &'a Meter<'a>,
    /// Remaining budget, in operations examined.
    allowed: usize,
}

/// Finds a [`Core`] among the operations that complete by position `before`. `story` is a first
/// guess. Examines at most `allowed` operations in total. Returns `None` if the budget runs out.
pub(crate) fn core<O: Clone>(
    ops: &[Interval<O>],
    before: u32,
    story: Option<&[u32]>,
    prune: impl Fn(&mut Vec<Interval<O>>),
    is_impossible: impl Fn(&[Interval<O>]) -> bool,
    meter: &Meter<'_>,
    allowed: usize,
) -> Option<Core> {
    let begun = ops.partition_point(|op| op.start < before);
    let mut shrink = Shrink {
        ops,
        left: (0..begun as u32).collect(),
        prune,
        is_impossible,
        meter,
        allowed,
    };
    let by_then = |op: &u32| {
        let op = &ops[*op as usize];
        op.finish <= before && !op.is_indefinite()
    };
    let all = by_finish(shrink.left.iter().copied().filter(by_then), ops);
    let guess = story.map(|story| {
        let mut guess: Vec<u32> = story.iter().copied().filter(by_then).collect();
        guess.sort_unstable();
        guess.dedup();
        guess
    });
    // Try the guess first, then the last 1, 2, 4, … operations before the violation.
    let lasts = std::iter::successors(Some(1usize), |count| Some(count * 2))
        .take_while(|count| *count < 2 * all.len())
        .map(|count| all[all.len().saturating_sub(count)..].to_vec());
    let mut kept = None;
    for mut first in guess.into_iter().chain(lasts) {
        first.sort_unstable();
        if shrink.suffice(&first)? {
            kept = Some(first);
            break;
        }
    }
    let mut kept = kept?;
    let is_least = least(&mut kept, &mut |kept| shrink.suffice(kept)).is_some();
    Some(Core {
        ops: kept,
        is_least,
    })
}

impl<O, P, I> Shrink<'_, O, P, I>
where
    O: Clone,
    P: Fn(&mut Vec<Interval<O>>),
    I: Fn(&[Interval<O>]) -> bool,
{
    /// Whether the violation provably remains if all operations except `kept` are released. Returns
    /// `None` if the budget runs out.
    fn suffice(&mut self, kept: &[u32]) -> Option<bool> {
        self.allowed = self.allowed.checked_sub(self.left.len() + 1)?;
        let in_time = self.meter.check_clock().ok();
        in_time.filter(|()| self.meter.may_shrink())?;
        let mut keeps = kept.iter().peekable();
        let released = self.left.iter().map(|i| {
            let op = &self.ops[*i as usize];
            let finish = match keeps.next_if(|kept| *kept == i) {
                Some(_) => op.finish,
                None => NEVER,
            };
            Interval {
                finish,
                ..op.clone()
            }
        });
        let mut tried: Vec<Interval<O>> = released.collect();
        (self.prune)(&mut tried);
        if !(self.is_impossible)(&tried) {
            return Some(false);
        }
        // Forget the pruned operations. Later attempts only release more operations, so the same
        // ones would be pruned again.
        let mut rest = tried.iter().peekable();
        let ops = self.ops;
        self.left.retain(|i| {
            rest.next_if(|op| op.start == ops[*i as usize].start)
                .is_some()
        });
        Some(true)
    }
}
