//! Restores the values that a writer leaves out because they are 0, false or "", as Go's
//! `omitempty` does.
//!
//! A read that found its key and has no value shows that the writer does so. Without one, an
//! argument that is left out is nil, and zero is another reading. The entries `value:=` and `old:=`
//! of a map say `zero` or `nil`. A total that is left out is zero, and the other reading ignores
//! all totals. A field that is null is not left out.

use std::collections::BTreeSet;

use super::calls::{Call, Calls};
use super::data::Data;
use super::guesses::Guesses;
use super::table::Row;
use crate::formats::lexicon::{Meaning, Role, Usage, may_count};
use crate::formats::map::{Map, Rival};
use crate::history::Value;

const ZERO: &str = "zero";
const NIL: &str = "nil";

/// What stands for the values that are left out. Nil restores nothing.
#[derive(Debug, Default)]
pub(super) struct Zeros {
    value: Value,
    amount: Value,
    old: Value,
}

/// The zero of a value's type.
fn zero_like(value: &Value) -> Option<Value> {
    match value {
        Value::Int(_) => Some(Value::Int(0)),
        Value::Bool(_) => Some(Value::Bool(false)),
        Value::Str(_) => Some(Value::str("")),
        _ => None,
    }
}

fn is_zero_of_type(value: &Value) -> bool {
    zero_like(value).as_ref() == Some(value)
}

fn entry(role: Role, meaning: &str) -> Map {
    Map::of_word(role.name(), "", meaning)
}

/// The entry by which a written value that is left out is zero.
pub(super) fn of_values() -> Map {
    entry(Role::Value, ZERO)
}

impl Map {
    /// Whether it says that a field with this role is zero if it is left out.
    pub(super) fn omits_zero(&self, role: Role) -> bool {
        self.meaning(role.name(), "") == Some(ZERO)
    }
}

impl Data<'_> {
    fn counts(&self, call: &Call) -> bool {
        matches!(self.usage(call), Usage::Updates | Usage::Other)
            && may_count(&self.functions[call.f as usize].name)
    }

    /// Whether the record has no field with these roles, not even one that is null.
    pub fn lacks(&self, row: Option<Row>, roles: &[Role]) -> bool {
        let has_role = |at| self.roles.of(at).is_some_and(|role| roles.contains(&role));
        row.is_some_and(|row| !self.table.cells(row).any(|(at, _)| has_role(at)))
    }

    fn lacks_argument(&self, call: &Call) -> bool {
        self.lacks(call.asked(), &[Role::Value, Role::New])
    }

    pub fn has_found(&self, call: &Call) -> bool {
        self.usage(call) == Usage::Reads
            && call.outcome == Meaning::Ok
            && self.flag(call) == Some(true)
    }

    /// Whether a compare-and-set lacks both of the values that others have in fields of their own.
    fn lacks_pair(&self, call: &Call) -> bool {
        let lacks_both = |row| self.lacks(Some(row), &[Role::Value, Role::Old, Role::New]);
        self.usage(call) == Usage::Swaps && self.has_pair_apart() && call.rows().all(lacks_both)
    }

    fn has_pair_apart(&self) -> bool {
        self.roles.has(Role::Old) || self.roles.has(Role::New)
    }

    /// Whether this update answers nothing, although its function answers a total.
    fn lacks_total(&self, call: &Call) -> bool {
        let function = &self.functions[call.f as usize];
        let is_said = || function.usage == Usage::Other && self.table.map.omits_zero(Role::Result);
        (self.habits[call.f as usize].may_answer_totals() || is_said())
            && call.outcome == Meaning::Ok
            && self.lacks(call.answered(), &[Role::Result])
            && may_count(function.name_in_map())
            && !self.table.map.is_void(function.name_in_map())
    }

    fn lacks_result(&self, call: &Call) -> bool {
        self.has_found(call) && self.lacks(call.answered(), &[Role::Result, Role::Value])
    }

    /// The value that a call wrote or read.
    pub fn stored(&self, call: &Call) -> Option<Value> {
        let value = match self.usage(call) {
            Usage::Reads if call.outcome == Meaning::Ok => self.result(call, &Value::Nil).ok(),
            Usage::Writes => self.argument(call).ok(),
            Usage::Swaps => self.argument(call).ok()?.as_items()?.last().cloned(),
            _ => None,
        };
        value.filter(|value| !value.is_nil())
    }
}

/// The readings in which the functions that leave out a total answer none, or had no response.
fn rivals_of_totals(data: &Data, calls: &Calls) -> Vec<Rival> {
    if data.table.map.omits_zero(Role::Result) {
        return Vec::new();
    }
    let lacking = calls.all.iter().filter(|call| data.lacks_total(call));
    let names = lacking.map(|call| data.functions[call.f as usize].name_in_map());
    let rivals = |f: &str| {
        [Map::of_void(f), Map::of_word(f, "", Meaning::Info.name())].map(|other| Rival {
            question: format!("whether a total that `{f}` leaves out is zero"),
            this: entry(Role::Result, ZERO),
            other,
            is_stricter: false,
        })
    };
    BTreeSet::from_iter(names)
        .into_iter()
        .flat_map(rivals)
        .collect()
}

impl Zeros {
    /// Adds the other readings to `guesses`.
    pub fn infer(data: &Data, calls: &Calls, guesses: &mut Guesses) -> Zeros {
        guesses.rivals.extend(rivals_of_totals(data, calls));
        let any = |is_so: &dyn Fn(&Call) -> bool| calls.all.iter().any(is_so);
        let is_bare = |call: &Call| data.lacks_argument(call) && data.stored(call).is_none();
        let of_read = any(&|it| data.lacks_result(it) && data.stored(it).is_none());
        let of_write =
            any(&|it| matches!(data.usage(it), Usage::Writes | Usage::Swaps) && is_bare(it));
        let of_amount = any(&|it| data.counts(it) && data.lacks_argument(it))
            && any(&|it| data.counts(it) && data.argument(it).is_ok_and(|n| n.as_int().is_some()));
        let of_old = data.has_pair_apart()
            && any(&|it| data.usage(it) == Usage::Swaps && data.lacks(it.asked(), &[Role::Old]));
        if !(of_read || of_write || of_amount || of_old) {
            return Zeros::default();
        }
        let stored = || calls.all.iter().filter_map(|call| data.stored(call));
        let zero = stored().find(is_zero_of_type);
        let zero = zero.or_else(|| stored().find_map(|value| zero_like(&value)));
        let zero = zero.unwrap_or_default();
        let shows_zero =
            |it: &Call| data.has_found(it) && data.stored(it).is_some_and(|v| is_zero_of_type(&v));
        let is_shown = of_read && !zero.is_nil() && !any(&shows_zero);
        let [value, old] = [Role::Value, Role::Old].map(|it| data.table.map.meaning(it.name(), ""));
        let omits_zero = value.map_or(is_shown, |it| it == ZERO);
        let mut offer = |role, what: &str, is_stricter| {
            guesses.rivals.push(Rival {
                question: format!("whether {what} that is left out is zero"),
                this: entry(role, NIL),
                other: entry(role, ZERO),
                is_stricter,
            });
        };
        if of_old && old.is_none() {
            offer(Role::Old, "an expected value", false);
            if omits_zero {
                offer(Role::Old, "an expected value", true);
            }
        }
        if of_amount && value.is_none() {
            offer(Role::Value, "an amount", false);
        }
        if of_write && value.is_none() && !is_shown && any(&|it| data.has_found(it)) {
            offer(Role::Value, "a written value", true);
            offer(Role::Value, "a written value", false);
        }
        if is_shown && value.is_none() {
            guesses.notes.push(format!(
                "a file that leaves out the value {zero}, because a read found its key and has no \
                 value; use {} to override",
                entry(Role::Value, NIL).option()
            ));
        }
        let only_if = |is_so: bool, zero: &Value| if is_so { zero.clone() } else { Value::Nil };
        Zeros {
            value: only_if(omits_zero, &zero),
            amount: only_if(of_amount && value == Some(ZERO), &Value::Int(0)),
            old: only_if(old == Some(ZERO), &zero),
        }
    }

    /// The argument of a call, with what was left out of it.
    pub fn in_argument(&self, data: &Data, call: &Call, mut argument: Value) -> Value {
        let restore = |place: &mut Value, zero: &Value, is_left_out: &dyn Fn() -> bool| {
            if place.is_nil() && !zero.is_nil() && is_left_out() {
                place.clone_from(zero);
            }
        };
        if !self.value.is_nil() && data.lacks_pair(call) {
            argument = Value::List(vec![Value::Nil; 2]);
        }
        let lacks_value = || data.lacks_argument(call);
        match (data.usage(call), &mut argument) {
            (Usage::Swaps, Value::List(pair)) if pair.len() == 2 => {
                restore(&mut pair[0], &self.old, &|| {
                    data.lacks(call.asked(), &[Role::Old])
                });
                restore(&mut pair[1], &self.value, &lacks_value);
            }
            (Usage::Writes, value) => restore(value, &self.value, &lacks_value),
            (_, amount) => restore(amount, &self.amount, &|| data.counts(call) && lacks_value()),
        }
        argument
    }

    /// The result of a call, or the zero that was left out in its place.
    pub fn in_result(&self, data: &Data, call: &Call, result: Value) -> Value {
        if data.lacks_total(call) {
            return Value::Int(0);
        }
        let is_left_out = result.is_nil() && !self.value.is_nil() && data.lacks_result(call);
        if is_left_out { self.value.clone() } else { result }
    }
}
