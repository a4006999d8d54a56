//! Finds out how the calls of each function use the fields of a table.

use std::cell::LazyCell;

use rustc_hash::FxHashSet;

use super::calls::{Call, Calls};
use super::roles::Roles;
use super::table::{Col, Table};
use crate::formats::lexicon::{Meaning, Role, is_more_than_flag, is_zero};
use crate::formats::map::{result_of, word_of};
use crate::history::Value;

/// How the calls of one function use the fields.
#[derive(Debug, Clone, Default)]
pub(super) struct Habits {
    /// Whether any call has a result field, even one that is zero.
    pub has_result_field: bool,
    /// Whether any result is neither zero nor an empty string.
    pub has_results: bool,
    /// Whether any result is neither zero nor 1.
    pub has_other_than_counts: bool,
    pub has_other_than_flags: bool,
    /// How many results are a number other than zero, and how many of these equal their amount.
    numbers: usize,
    echoes: usize,
    /// How many results of any type repeat their argument, and how many others are not zero.
    repeats: usize,
    news: usize,
    /// Whether it is a write that answers with values of the store. The registry then finds out
    /// what they mean.
    pub answers_values: bool,
    /// Whether its results are `[key value]` with the key of their call.
    pub answers_pairs: bool,
    /// The flag that answers its calls.
    pub flag: Option<Col>,
    /// Whether it is a removal that says so if its key is absent. Any other success then found it.
    pub tells_absence: bool,
    /// The flag or the status by which it says whether its key existed, if it is a write.
    pub existed: Option<Col>,
}

/// If at least this many results equal their amounts, and none differs, they may be echoes.
const ECHOES_MIN: usize = 3;

impl Habits {
    /// `left_out` stands for an amount that the call lacks.
    fn see_result(&mut self, result: &Value, argument: Option<&Value>, left_out: i64) {
        self.has_result_field = true;
        self.has_results |= !is_zero(result);
        self.has_other_than_counts |= !is_zero(result) && *result != Value::Int(1);
        self.has_other_than_flags |= is_more_than_flag(result_of(result, true));
        if is_more_than_flag(result) {
            self.repeats += usize::from(argument == Some(result));
            self.news += usize::from(argument != Some(result));
        }
        if let Some(number) = result.as_int().filter(|number| *number != 0) {
            let amount = argument.and_then(Value::as_int).unwrap_or(left_out);
            self.numbers += 1;
            self.echoes += usize::from(amount == number);
        }
    }

    /// Results of 0 and 1 alone may be counts.
    pub fn mostly_repeats(&self) -> bool {
        self.has_other_than_counts && self.repeats >= self.news.max(1)
    }

    pub fn may_answer_totals(&self) -> bool {
        self.numbers > self.echoes || self.may_repeat_totals()
    }

    /// Whether the few numbers that it answers equal their amounts, perhaps by chance.
    pub fn may_repeat_totals(&self) -> bool {
        self.numbers == self.echoes && (1..ECHOES_MIN).contains(&self.echoes)
    }
}

/// The habits of each function, apart from its [flags](super::flags).
pub(super) fn of(table: &Table, roles: &Roles, calls: &Calls) -> Vec<Habits> {
    let left_out = if table.map.omits_zero(Role::Value) { 0 } else { 1 };
    let mut all = vec![Habits::default(); calls.functions.all.len()];
    for call in calls.all.iter().filter(|call| call.outcome == Meaning::Ok) {
        let (Some(row), habits) = (call.answered(), &mut all[call.f as usize]) else {
            continue;
        };
        for result in roles
            .all(Role::Result)
            .iter()
            .filter_map(|at| table.whole(row, *at))
        {
            let argument = (call.asked()).and_then(|row| roles.cell(table, row, Role::Value));
            habits.see_result(&result, argument, left_out);
        }
        let shared = roles
            .cell(table, row, Role::Value)
            .filter(|_| roles.are_events);
        habits.has_other_than_flags |= !habits.has_result_field
            && shared.is_some_and(|value| is_more_than_flag(result_of(value, true)));
    }
    for call in &calls.all {
        let removes = calls.functions.all[call.f as usize].removes();
        all[call.f as usize].tells_absence |= removes && call.outcome == Meaning::Absent;
    }
    for f in answering_values(table, roles, calls) {
        all[f as usize].answers_values = !roles.has(Role::Version);
    }
    for f in answering_pairs(table, roles, calls) {
        all[f as usize].answers_pairs = true;
    }
    all
}

/// The functions that answer each `[key argument]` with a pair for the same key, unless these could
/// be what the store holds: values that are pairs, or sets of two elements.
fn answering_pairs(table: &Table, roles: &Roles, calls: &Calls) -> FxHashSet<u32> {
    let mut keys = roles.all(Role::Key).iter().copied();
    let Some(first) = keys.find(|at| table.columns[*at].name == "0") else {
        return FxHashSet::default();
    };
    let key_of = |call: &Call| table.cell(call.asked()?, first);
    let pair_of = |call: &Call| {
        let argument = roles.cell(table, call.asked()?, Role::Value);
        Some([key_of(call)?, argument.filter(|value| !value.is_nil())?].map(Value::identity))
    };
    let stored = LazyCell::new(|| FxHashSet::from_iter(calls.all.iter().filter_map(pair_of)));
    let is_stored = |key, value| stored.contains(&[key, value].map(Value::identity));
    let (mut with_pairs, mut with_others) = (FxHashSet::default(), FxHashSet::default());
    for call in calls.all.iter().filter(|call| call.outcome == Meaning::Ok) {
        let Some(result) = (call.answered()).and_then(|row| roles.cell(table, row, Role::Result))
        else {
            continue;
        };
        match result.as_items() {
            Some([key, value]) if key_of(call) == Some(key) && !is_stored(key, result) => {
                let may_be_set = key != value && is_stored(key, key) && is_stored(key, value);
                with_pairs.extend((!may_be_set).then_some(call.f));
            }
            _ => with_others.extend([call.f]),
        }
    }
    &with_pairs - &with_others
}

/// The writing functions that answer with what another call wrote. 0 and 1 may be counts, unless
/// the function also answers with nothing.
fn answering_values(table: &Table, roles: &Roles, calls: &Calls) -> FxHashSet<u32> {
    let argument = |call: &Call| roles.cell(table, call.asked()?, Role::Value);
    let answer = |call: &Call| {
        let shared = roles.cell(table, call.answered()?, Role::Value);
        let result = roles.cell(table, call.answered()?, Role::Result);
        result.or(shared.filter(|_| roles.are_events))
    };
    let writes = calls.all.iter().filter(|call| {
        let function = &calls.functions.all[call.f as usize];
        let replaces = ["write", "put", "set", "w", "store", "update", "append"];
        replaces.contains(&&*function.name) && !table.map.is_void(&function.name)
    });
    let acknowledged = writes.clone().filter(|call| call.outcome == Meaning::Ok);
    let blank = acknowledged.clone().filter(|call| answer(call).is_none());
    let blank: FxHashSet<u32> = blank.map(|call| call.f).collect();
    let written = LazyCell::new(|| FxHashSet::from_iter(writes.filter_map(argument).map(word_of)));
    let answering = acknowledged.filter(|call| match answer(call) {
        None | Some(Value::Bool(_)) => false,
        Some(Value::Int(0 | 1)) if !blank.contains(&call.f) => false,
        Some(value) if is_zero(value) || argument(call) == Some(value) => false,
        Some(value) => written.contains(&word_of(value)),
    });
    answering.map(|call| call.f).collect()
}
