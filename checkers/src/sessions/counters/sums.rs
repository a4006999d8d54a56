//! Checks that each counter read sums all `add` operations that it must see, plus any of the rest.
//!
//! Subset sum is NP-complete (Karp 1972), so the search is exhaustive only if there are few adds.
//! With more adds, monotonic reads are checked greedily, which may be inconclusive. Other reads are
//! checked one by one with dynamic programming, provided the range of sums is small.

use std::collections::BTreeMap;

use crate::check::budget::{Exhausted, Meter};

/// The `add` operations that each read must include.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Rule {
    /// The session's own `add` operations.
    pub own: bool,
    /// The `add` operations that the session's previous read included.
    pub last: bool,
    /// Any acknowledged add that precedes an included add in the same session.
    pub earlier: bool,
}

/// An add that may have taken effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Add {
    pub process: i64,
    pub amount: i64,
    pub begun: u64,
    pub ended: u64,
    pub is_acknowledged: bool,
    /// Whether the add was acknowledged and belongs to the session being checked.
    pub is_own: bool,
}

/// A read's result and completion index.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReadSum {
    pub sum: i128,
    pub ended: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Holds,
    /// The index of the first read that cannot be explained together with the earlier reads.
    Broken(usize),
    /// Inconclusive: there are too many subsets.
    Open,
}

/// Maximum number of adds for the exhaustive search.
const TRIED_MAX: usize = 12;
/// Maximum range of sums for dynamic programming.
const RANGE_MAX: i128 = 1 << 16;

/// Checks one session. `adds` must be in invocation order and `reads` in session order.
pub(super) fn decide(
    adds: &[Add],
    reads: &[ReadSum],
    rule: Rule,
    meter: &mut Meter,
) -> Result<Answer, Exhausted> {
    let begun = |read: &ReadSum| adds.partition_point(|add| add.begun < read.ended);
    if reads.iter().all(|read| begun(read) <= TRIED_MAX) {
        return Choices::new(adds).decide(reads, rule, meter);
    }
    let is_uniform = adds.windows(2).all(|pair| pair[0].amount == pair[1].amount);
    if rule.earlier && !is_uniform {
        return Ok(Answer::Open);
    }
    let mut pool = Pool::default();
    let mut own: Vec<&Add> = adds.iter().filter(|add| rule.own && add.is_own).collect();
    own.reverse();
    let mut adds = adds
        .iter()
        .filter(|add| !(rule.own && add.is_own))
        .peekable();
    for (at, read) in reads.iter().enumerate() {
        while let Some(add) = adds.next_if(|add| add.begun < read.ended) {
            meter.step(0)?;
            pool.put(add.amount.into());
        }
        while let Some(add) = own.pop_if(|add| add.ended < read.ended) {
            pool.sum += i128::from(add.amount);
        }
        let is_there = if rule.last {
            pool.take(read.sum).then_some(true)
        } else {
            pool.has(read.sum, meter)?
        };
        match is_there {
            Some(true) => {}
            Some(false) => return Ok(Answer::Broken(at)),
            None if is_uniform => return Ok(Answer::Broken(at)),
            None => return Ok(Answer::Open),
        }
    }
    Ok(Answer::Holds)
}

/// All subsets of a few adds, indexed by bit mask.
struct Choices<'a> {
    adds: &'a [Add],
    /// Each subset's sum, and whether the subset satisfies `Rule::earlier`.
    sums: Vec<(i128, bool)>,
}

impl Choices<'_> {
    fn new(adds: &[Add]) -> Choices<'_> {
        let adds = &adds[..adds.len().min(TRIED_MAX)];
        // For each add, the mask of the earlier acknowledged adds of its session.
        let earlier = adds.iter().enumerate().map(|(at, add)| {
            let before = adds[..at].iter().enumerate();
            let same =
                before.filter(|(_, other)| other.process == add.process && other.is_acknowledged);
            same.map(|(before, _)| 1 << before).sum::<usize>()
        });
        let mut sums = vec![(0, true)];
        for (add, earlier) in adds.iter().zip(earlier) {
            let with = sums.iter().enumerate().map(|(others, (sum, is_closed))| {
                let sum = sum + i128::from(add.amount);
                (sum, *is_closed && earlier & !others == 0)
            });
            let with: Vec<(i128, bool)> = with.collect();
            sums.extend(with);
        }
        Choices { adds, sums }
    }

    /// Checks the reads in order, tracking which subsets of the `add` operations remain possible.
    fn decide(
        &self,
        reads: &[ReadSum],
        rule: Rule,
        meter: &mut Meter,
    ) -> Result<Answer, Exhausted> {
        let bits = |is_in: &dyn Fn(&Add) -> bool| -> usize {
            let adds = self.adds.iter().enumerate().filter(|(_, add)| is_in(add));
            adds.map(|(at, _)| 1 << at).sum()
        };
        // Whether each subset is compatible with the reads so far.
        let mut follows = vec![true; self.sums.len()];
        let mut before = None;
        for (at, read) in reads.iter().enumerate() {
            let begun = bits(&|add| add.begun < read.ended);
            let own = bits(&|add| rule.own && add.is_own && add.ended < read.ended);
            if before.replace((begun, own, read.sum)) == Some((begun, own, read.sum)) {
                continue;
            }
            let mut explains = vec![false; self.sums.len()];
            for (choice, (sum, is_closed)) in self.sums.iter().enumerate() {
                meter.step(0)?;
                explains[choice] = *sum == read.sum
                    && follows[choice]
                    && (*is_closed || !rule.earlier)
                    && choice & !begun == 0
                    && own & !choice == 0;
            }
            if !explains.contains(&true) {
                return Ok(Answer::Broken(at));
            }
            if rule.last {
                follows = explains;
                for bit in 0..self.adds.len() {
                    for choice in 0..follows.len() {
                        follows[choice] |= choice >> bit & 1 == 1 && follows[choice ^ 1 << bit];
                    }
                }
            }
        }
        Ok(Answer::Holds)
    }
}

/// The `add` operations that a read may include. `left` maps each amount to the number of optional
/// operations with that amount. `sum` is the total of the required operations.
#[derive(Default)]
struct Pool {
    left: BTreeMap<i128, i128>,
    sum: i128,
}

impl Pool {
    fn put(&mut self, amount: i128) {
        if amount != 0 {
            *self.left.entry(amount).or_default() += 1;
        }
    }

    /// Consumes adds greedily and returns whether their total reached `sum`. Takes the largest
    /// amounts first, to save the small amounts for later reads.
    fn take(&mut self, sum: i128) -> bool {
        let goes_up = sum >= self.sum;
        let fitting = self
            .left
            .iter_mut()
            .filter(|(amount, _)| (**amount > 0) == goes_up);
        let mut fitting: Vec<(i128, &mut i128)> = fitting.map(|(a, count)| (*a, count)).collect();
        fitting.sort_by_key(|(amount, _)| std::cmp::Reverse(amount.abs()));
        for (amount, count) in fitting {
            let taken = ((sum - self.sum) / amount).min(*count);
            self.sum += taken * amount;
            *count -= taken;
        }
        self.sum == sum
    }

    /// Whether some subset reaches `sum`, or `None` if the range is too large to decide.
    fn has(&self, sum: i128, meter: &mut Meter) -> Result<Option<bool>, Exhausted> {
        // Start with all negative amounts included. Leaving out -n is then the same as adding n.
        let mut amounts: BTreeMap<i128, i128> = BTreeMap::new();
        let mut wanted = sum - self.sum;
        for (amount, count) in &self.left {
            wanted -= amount.min(&0) * count;
            *amounts.entry(amount.abs()).or_default() += count;
        }
        let range: i128 = amounts.iter().map(|(amount, count)| amount * count).sum();
        if !(0..=range).contains(&wanted) {
            return Ok(Some(false));
        }
        // The reachable sums have no gaps if no amount exceeds the total of all smaller amounts by
        // more than one. An example is 1, 2, 4.
        let mut below = 0;
        let is_dense = amounts.iter().all(|(amount, count)| {
            let is_next = *amount <= below + 1;
            below += amount * count;
            is_next
        });
        if is_dense || range > RANGE_MAX {
            return Ok(is_dense.then_some(true));
        }
        let mut possible = vec![false; range as usize + 1];
        possible[0] = true;
        for (amount, count) in amounts {
            // The number of adds of this amount needed to reach each sum.
            let mut taken = vec![0; possible.len()];
            for sum in amount as usize..possible.len() {
                meter.step(0)?;
                let before = sum - amount as usize;
                if !possible[sum] && possible[before] && taken[before] < count {
                    possible[sum] = true;
                    taken[sum] = taken[before] + 1;
                }
            }
        }
        Ok(Some(possible[wanted as usize]))
    }
}
