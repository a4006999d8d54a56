//! Necessary conditions for a linearizable counter, checked in O(n log n).
//!
//! An operation sees all adds that were acknowledged before it began, and no add that began after
//! it ended. That bounds the value that it finds. If the counter moves in one direction only, each
//! result also bounds the results of all later operations.

use super::{Counter, CounterOp};
use crate::check::sums::Sums;
use crate::linearizable::model::Interval;
use crate::linearizable::vocabulary::{Contradiction, Piece, UNEXPLAINED};

/// What was known when an operation began.
#[derive(Clone, Copy, Default)]
struct Known {
    acknowledged: Sums,
    /// The furthest value that a counter with one direction has shown, and the operation.
    shown: Option<(i128, u32)>,
}

impl CounterOp {
    fn amount(self) -> i64 {
        match self {
            CounterOp::Add(amount) | CounterOp::AddAndGet(amount, _) => amount,
            CounterOp::Read(_) => 0,
        }
    }

    fn result(self) -> Option<i128> {
        match self {
            CounterOp::Read(value) | CounterOp::AddAndGet(_, value) => Some(value.into()),
            CounterOp::Add(_) => None,
        }
    }
}

impl Counter {
    /// Finds the first operation that needs a value outside its bounds. `describe` formats a state.
    pub(in crate::linearizable::models) fn out_of_bounds(
        &self,
        ops: &[Interval<CounterOp>],
        describe: &dyn Fn(i64) -> String,
    ) -> Option<Contradiction> {
        let sums = |op: &Interval<CounterOp>| Sums::of(op.op.amount());
        let direction = ops
            .iter()
            .map(sums)
            .fold(Sums::default(), |a, b| a + b)
            .direction();
        let mut events: Vec<(u32, u32)> = Vec::with_capacity(2 * ops.len());
        for (at, op) in (0..).zip(ops) {
            events.push((op.start, at));
            events.extend((!op.is_indefinite()).then_some((op.finish, at)));
        }
        events.sort_unstable();
        let mut at_start = vec![Known::default(); ops.len()];
        let (mut known, mut attempted) = (Known::default(), Sums::default());
        for (position, at) in events {
            let op = &ops[at as usize];
            if position == op.start {
                at_start[at as usize] = known;
                attempted = attempted + sums(op);
                continue;
            }
            let Known {
                acknowledged,
                shown,
            } = at_start[at as usize];
            let (init, others) = (i128::from(self.init), attempted - sums(op));
            let least = init + acknowledged.plus + others.minus;
            let most = init + others.plus + acknowledged.minus;
            let [low, high] = self.needed(op.op);
            let bound = |word: &str, value: i128| {
                let value = i64::try_from(value).map_or_else(|_| value.to_string(), describe);
                format!("the other updates leave at {word} {value} at that point")
            };
            if high < least || low > most {
                let reason = if high < least { bound("least", least) } else { bound("most", most) };
                return Some(contradiction(at, None, reason));
            }
            if let Some((value, earlier)) = shown
                && op.op.result().is_some()
                && (low - value) * direction < 0
            {
                let way = if direction > 0 { "down" } else { "up" };
                let reason =
                    format!("the counter never goes {way}, and had reached {value} by the ");
                return Some(contradiction(at, Some(earlier), reason));
            }
            known.acknowledged = known.acknowledged + sums(op);
            let is_further = |value: &i128| {
                known
                    .shown
                    .is_none_or(|(far, _)| (value - far) * direction > 0)
            };
            if let Some(value) = op.op.result().filter(is_further) {
                known.shown = Some((value, at));
            }
        }
        None
    }

    /// The least and the greatest state in which `op` can be legal.
    fn needed(&self, op: CounterOp) -> [i128; 2] {
        let after = op
            .result()
            .map_or(self.bounds.map(i128::from), |value| [value; 2]);
        after.map(|after| after - i128::from(op.amount()))
    }
}

fn contradiction(about: u32, earlier: Option<u32>, reason: String) -> Contradiction {
    let earlier = earlier.into_iter();
    let named = earlier.clone().map(Piece::Operation);
    Contradiction {
        about,
        story: earlier.chain([about]).collect(),
        fault: UNEXPLAINED,
        reason: [Piece::Text(reason)].into_iter().chain(named).collect(),
    }
}
