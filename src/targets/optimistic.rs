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

/// Maps each key in the store to its list. A register is a one-element list.
pub type Lists = BTreeMap<String, Vec<i64>>;

/// Applies the steps to `lists`. Returns each step's result, along with the modified lists.
pub fn apply(
    steps: &[Step],
    mut lists: Lists,
    name: impl Fn(i64) -> String,
) -> (Vec<Option<Vec<i64>>>, Lists) {
    let mut changed = Lists::new();
    let mut all_found = Vec::new();
    for step in steps {
        let items = lists.entry(name(step.key())).or_default();
        match *step {
            Step::Append { key, element } => {
                items.push(element);
                changed.insert(name(key), items.clone());
                all_found.push(None);
            }
            Step::Write { key, value } => {
                *items = vec![value];
                changed.insert(name(key), items.clone());
                all_found.push(None);
            }
            Step::Read { .. } | Step::ReadRegister { .. } => all_found.push(Some(items.clone())),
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
        let list = |key: i64| format!("list/{key}");
        let (found, changed) = apply(&steps, Lists::from([(list(1), vec![7])]), list);
        assert_eq!(found, [Some(vec![7]), None, Some(vec![7, 9]), Some(vec![])]);
        assert_eq!(changed, Lists::from([(list(1), vec![7, 9])]));
    }
}
