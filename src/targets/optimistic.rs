//! Optimistic transactions: read, then commit only if the keys are unchanged, and retry on
//! conflict.

use std::collections::BTreeMap;

use faultbench_workloads::{Outcome, Step};

use super::outcomes::declined;

/// The number of attempts before a transaction aborts.
pub const TRIES_MAX: usize = 8;

/// The outcome of a transaction that hit a conflict on every attempt.
pub fn contended() -> Outcome {
    declined(format!("aborted after {TRIES_MAX} conflicts"))
}

/// Maps each key to its list. A register is a one-element list, or empty if it is unset.
pub type Lists = BTreeMap<i64, Vec<i64>>;

/// Applies the steps to `lists`. Returns each step's result, along with the modified lists.
pub fn apply(steps: &[Step], mut lists: Lists) -> (Vec<Option<Vec<i64>>>, Lists) {
    let mut changed = Lists::new();
    let mut all_found = Vec::new();
    for step in steps {
        let items = lists.entry(step.key()).or_default();
        match *step {
            Step::Append { element, .. } => items.push(element),
            Step::Write { value, .. } => *items = vec![value],
            Step::Delete { .. } => items.clear(),
            Step::Read { .. } | Step::ReadRegister { .. } => all_found.push(Some(items.clone())),
            Step::Scan { from, to } => {
                let rows = lists.range(from..to.max(from));
                let rows = rows.filter_map(|(key, items)| Some([*key, *items.first()?]));
                all_found.push(Some(rows.flatten().collect()));
            }
        }
        if !step.is_read() {
            changed.insert(step.key(), lists[&step.key()].clone());
            all_found.push(None);
        }
    }
    (all_found, changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_sees_its_own_appends() {
        let steps = [
            Step::Read { key: 1 },
            Step::Append { key: 1, element: 9 },
            Step::Read { key: 1 },
            Step::Read { key: 2 },
        ];
        let (found, changed) = apply(&steps, Lists::from([(1, vec![7])]));
        assert_eq!(found, [Some(vec![7]), None, Some(vec![7, 9]), Some(vec![])]);
        assert_eq!(changed, Lists::from([(1, vec![7, 9])]));
    }

    #[test]
    fn a_scan_sees_the_transactions_own_writes_and_deletes() {
        let steps = [
            Step::Write { key: 1, value: 9 },
            Step::Delete { key: 2 },
            Step::Scan { from: 0, to: 4 },
        ];
        let lists = Lists::from([(2, vec![5]), (3, vec![6]), (4, vec![7])]);
        let (found, changed) = apply(&steps, lists);
        assert_eq!(found, [None, None, Some(vec![1, 9, 3, 6])]);
        assert_eq!(changed, Lists::from([(1, vec![9]), (2, vec![])]));
    }
}
