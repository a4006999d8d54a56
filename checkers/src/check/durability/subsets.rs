//! Searches for some transfers that together change the balances in a given way.

use rustc_hash::FxHashSet;

/// The search gives up after so many steps.
const STEPS_MAX: u32 = 200_000;

/// The accounts are positions in a list of balances.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Transfer {
    pub from: usize,
    pub to: usize,
    pub amount: i64,
}

impl Transfer {
    pub fn undone(self) -> Transfer {
        Transfer {
            from: self.to,
            to: self.from,
            ..self
        }
    }

    pub fn apply(self, balances: &mut [i64]) {
        balances[self.from] = balances[self.from].saturating_sub(self.amount);
        balances[self.to] = balances[self.to].saturating_add(self.amount);
    }
}

/// Whether no subset of the transfers makes this change. False if the search gives up.
pub(super) fn none_makes(change: &[i64], mut transfers: Vec<Transfer>) -> bool {
    // The accounts are settled one after the other, which rules out most subsets early.
    transfers.sort_by_key(|it| (it.from.min(it.to), it.from.max(it.to)));
    // The least and the most that the transfers from each position on can add to each account.
    let mut ranges = vec![vec![(0_i64, 0_i64); change.len()]; transfers.len() + 1];
    for (at, transfer) in transfers.iter().enumerate().rev() {
        ranges[at] = ranges[at + 1].clone();
        ranges[at][transfer.from].0 -= transfer.amount;
        ranges[at][transfer.to].1 += transfer.amount;
    }
    let size = |rest: &[i64]| {
        rest.iter()
            .map(|it| it.unsigned_abs() as u128)
            .sum::<u128>()
    };
    let (mut open, mut tried) = (vec![(0, change.to_vec())], FxHashSet::default());
    for _ in 0..STEPS_MAX {
        let Some((at, rest)) = open.pop() else {
            return true;
        };
        if size(&rest) == 0 {
            return false;
        }
        let mut accounts = rest.iter().zip(&ranges[at]);
        let is_in_reach = accounts.all(|(it, (least, most))| (least..=most).contains(&it));
        if !is_in_reach || !tried.insert((at, rest.clone())) {
            continue;
        }
        let mut taken = rest.clone();
        transfers[at].undone().apply(&mut taken);
        let [worse, better] =
            if size(&taken) < size(&rest) { [rest, taken] } else { [taken, rest] };
        open.extend([(at + 1, worse), (at + 1, better)]);
    }
    false
}
