//! What writes give, and what a read lacks. Sums and strings are made up of several writes.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;

use super::accesses::{Access, Reads};
use crate::Value;

/// What one write gives to a value.
#[derive(Debug)]
pub(super) enum Part {
    Whole,
    Amount(i64),
    /// A string ends with what was last put or appended.
    Ending(String),
}

/// What the writes of one key can add up to.
#[derive(Debug)]
pub(super) enum Supply {
    Sums {
        least: i64,
        most: i64,
    },
    Strings {
        endings: FxHashSet<String>,
        lengths: BTreeSet<usize>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Missing {
    Whole,
    Increase,
    Decrease,
    Ending,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Lack {
    of: Missing,
    /// 1, unless it is of a sum.
    pub amount: u64,
}

fn text(value: &Value) -> String {
    match value {
        Value::Nil => String::new(),
        Value::Str(text) => text.to_string(),
        other => other.identity(),
    }
}

impl Part {
    /// `None` if the write names no value.
    pub fn of(reads: Reads, write: Access<'_>) -> Option<Part> {
        let amount = write.value.as_int().unwrap_or(1);
        Some(match reads {
            Reads::Sums if write.f == "decrement" => Part::Amount(amount.saturating_neg()),
            Reads::Sums => Part::Amount(amount),
            _ if write.value.is_nil() => return None,
            Reads::Strings => Part::Ending(text(write.value)),
            _ => Part::Whole,
        })
    }
}

impl Lack {
    pub const WHOLE: Lack = Lack {
        of: Missing::Whole,
        amount: 1,
    };

    pub fn is_whole(self) -> bool {
        self.of == Missing::Whole
    }

    /// How much of it a write would make up, for a read of `value`.
    pub fn share_of(self, part: &Part, value: &Value) -> u64 {
        match (self.of, part) {
            (Missing::Whole, _) => 1,
            (Missing::Increase, Part::Amount(amount @ 1..))
            | (Missing::Decrease, Part::Amount(amount @ ..0)) => amount.unsigned_abs(),
            (Missing::Ending, Part::Ending(ending)) if !ending.is_empty() => {
                u64::from(text(value).ends_with(ending))
            }
            _ => 0,
        }
    }
}

impl Supply {
    pub fn initial(reads: Reads, init: &Value) -> Supply {
        let sum = init.as_int().unwrap_or(0);
        match reads {
            Reads::Sums => Supply::Sums {
                least: sum,
                most: sum,
            },
            _ => Supply::Strings {
                lengths: BTreeSet::from([text(init).len()]),
                endings: FxHashSet::from_iter([text(init)]),
            },
        }
    }

    pub fn add(&mut self, part: &Part) {
        match (self, part) {
            (Supply::Sums { least, most }, Part::Amount(amount)) => {
                let bound = if *amount < 0 { least } else { most };
                *bound = bound.saturating_add(*amount);
            }
            (Supply::Strings { endings, lengths }, Part::Ending(ending)) => {
                lengths.insert(ending.len());
                endings.insert(ending.clone());
            }
            _ => {}
        }
    }

    /// `None` unless no choice of the writes gives this value.
    pub fn lack(&self, value: &Value) -> Option<Lack> {
        match self {
            Supply::Sums { least, most } => {
                let sum = value.as_int()?;
                let amount = sum.abs_diff(sum.clamp(*least, *most));
                let of = if sum > *most { Missing::Increase } else { Missing::Decrease };
                (amount > 0).then_some(Lack { of, amount })
            }
            Supply::Strings { endings, lengths } => {
                let text = text(value);
                let ending = |length: &usize| text.get(text.len() - length..);
                let is_given = text.is_empty()
                    || (lengths.range(1..=text.len()).filter_map(ending))
                        .any(|it| endings.contains(it));
                (!is_given).then_some(Lack {
                    of: Missing::Ending,
                    amount: 1,
                })
            }
        }
    }
}
