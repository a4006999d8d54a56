//! Reads whose values several writes make up: sums, and strings that grow by appends.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;

use crate::{Op, Value};

/// What the writes that have begun on one key can add up to.
#[derive(Debug)]
pub(super) enum Supply {
    Sums {
        least: i64,
        most: i64,
    },
    /// A string ends with what was last put or appended.
    Strings {
        endings: FxHashSet<String>,
        lengths: BTreeSet<usize>,
    },
}

fn text(value: &Value) -> String {
    match value {
        Value::Nil => String::new(),
        Value::Str(text) => text.to_string(),
        other => other.identity(),
    }
}

impl Supply {
    pub fn of_sums(init: &Value) -> Supply {
        let init = init.as_int().unwrap_or(0);
        Supply::Sums {
            least: init,
            most: init,
        }
    }

    pub fn of_strings(init: &Value) -> Supply {
        let init = text(init);
        Supply::Strings {
            lengths: BTreeSet::from([init.len()]),
            endings: FxHashSet::from_iter([init]),
        }
    }

    /// Adds the invocation of a write.
    pub fn add(&mut self, op: &Op) {
        match self {
            Supply::Sums { least, most } => {
                let amount = op.value.as_int().unwrap_or(1);
                let amount = if op.f == "decrement" { amount.saturating_neg() } else { amount };
                let bound = if amount < 0 { least } else { most };
                *bound = bound.saturating_add(amount);
            }
            Supply::Strings { endings, lengths } => {
                let pair = op.value.as_items().filter(|_| op.f == "cas");
                let ending = text(pair.and_then(<[Value]>::last).unwrap_or(&op.value));
                lengths.insert(ending.len());
                endings.insert(ending);
            }
        }
    }

    /// False only if no choice of the writes gives this value.
    pub fn may_give(&self, value: &Value) -> bool {
        match self {
            Supply::Sums { least, most } => value
                .as_int()
                .is_none_or(|sum| (*least..=*most).contains(&sum)),
            Supply::Strings { endings, lengths } => {
                let text = text(value);
                let ending = |length: &usize| text.get(text.len() - length..);
                text.is_empty()
                    || lengths
                        .range(1..=text.len())
                        .filter_map(ending)
                        .any(|it| endings.contains(it))
            }
        }
    }
}
