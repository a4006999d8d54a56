//! The names of functions.

use std::sync::LazyLock;

use rustc_hash::FxHashMap;

use super::{indexed, lists, plain};

/// What the calls of a function take and return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    /// Takes nothing, and returns a value.
    Reads,
    /// Takes a value, and returns nothing.
    Writes,
    /// May take a value, and may return what it did.
    Updates,
    /// Takes an old and a new value, and may be declined.
    Swaps,
    /// May be declined.
    Tries,
    /// Takes an element, and returns whether it is there.
    Asks,
    Other,
}

impl Usage {
    /// Returns `None` for an unknown function.
    pub fn of(f: &str) -> Option<Usage> {
        const FUNCTIONS: [(Usage, &str); 7] = [
            (
                Usage::Reads,
                "read get r load fetch lookup select readall members list balance dequeue deq pop \
                 take poll consume receive recv drain deletemin generate nextid",
            ),
            (
                Usage::Writes,
                "write put set w store update enqueue enq push offer produce publish",
            ),
            (
                Usage::Updates,
                "add append insert delete del remove inc incr incrby increment dec decr decrby \
                 decrement broadcast credit debit deposit withdraw release unlock transfer",
            ),
            (
                Usage::Swaps,
                "cas compareandset compareandswap compareexchange",
            ),
            (Usage::Tries, "acquire lock trylock txn"),
            (Usage::Asks, "contains"),
            (
                Usage::Other,
                "echo send getandset getset getandput swap getandappend appendandget",
            ),
        ];
        static KNOWN: LazyLock<FxHashMap<&str, Usage>> = LazyLock::new(|| indexed(&FUNCTIONS));
        KNOWN.get(f).or_else(|| KNOWN.get(&*plain(f))).copied()
    }
}

/// Whether a function changes a value, and answers with what it was or became.
pub(in crate::formats) fn is_answering_write(f: &str) -> bool {
    lists(
        "getandset getset getandput swap getandappend appendandget",
        &plain(f),
    )
}

/// Whether a function may change a counter. A part of its name is enough, as in `fetchadd`, because
/// the reading in which it does not is checked too.
pub(in crate::formats) fn may_count(f: &str) -> bool {
    let (f, parts) = (plain(f), "add faa inc dec sub credit debit");
    parts.split(' ').any(|part| f.contains(part))
}

/// Whether these are the functions of a counter or a set, whose value is never nil.
pub(crate) fn are_accumulating<'f>(mut functions: impl Iterator<Item = &'f str> + Clone) -> bool {
    !(functions.clone()).any(|f| Usage::of(f) == Some(Usage::Writes))
        && functions.any(|f| is_addition(f) || may_count(f))
}

/// Whether a function may add an element to a set.
pub(in crate::formats) fn is_addition(f: &str) -> bool {
    matches!(f, "add" | "insert")
}

pub(crate) fn is_removal(f: &str) -> bool {
    lists("delete del remove", f)
}

/// Whether a function may answer that its key does not exist.
pub(crate) fn may_miss(f: &str) -> bool {
    Usage::of(f) == Some(Usage::Reads) || is_removal(f)
}

/// Whether a function works whatever its key holds. Its errors are then not about the data.
pub(crate) fn is_unconditional(f: &str) -> bool {
    matches!(Usage::of(f), Some(Usage::Writes | Usage::Updates)) && !is_removal(f)
}

/// Whether the name of a field is like `deleted` or `num_removed`.
pub(in crate::formats) fn names_removal(name: &str) -> bool {
    let name = plain(name);
    name.contains("delete") || name.contains("remove")
}
