//! Tells the results that say nothing from those that may be a refusal. The registry finds out what
//! the latter mean, as it does for events that are read one by one.

use std::cell::LazyCell;

use super::calls::{Call, Calls};
use super::data::Data;
use super::functions::Function;
use super::roles::Roles;
use super::table::{Col, Table};
use super::wrapped;
use crate::formats::codes::Codes;
use crate::formats::lexicon::{self, Answer, Meaning, Role, Usage, is_zero};
use crate::formats::map::{Map, Rival, result_of, word_of};
use crate::formats::unused::{is_incidental, is_words};
use crate::history::Value;

/// The answer of a call, unless it has none or that is an object with fields.
pub(super) fn plain_answer<'t>(
    (table, roles): (&'t Table, &Roles),
    call: &Call,
) -> Option<&'t Value> {
    let row = call.answered()?;
    let has = |role| table.cells(row).any(|(at, _)| roles.of(at) == Some(role));
    let role = if roles.are_events && !has(Role::Result) { Role::Value } else { Role::Result };
    let is_part = |(at, _): (Col, &Value)| {
        let mut around = table.lineage(at).skip(1);
        around.any(|above| roles.of(above) == Some(role))
    };
    let may_be_keyed = role == Role::Value && !roles.has(Role::Key);
    let answer = (roles.cell(table, row, role)).map(|answer| result_of(answer, may_be_keyed));
    answer.or_else(|| (!table.cells(row).any(is_part)).then_some(&Value::Nil))
}

/// The readings in which null or a code is a refusal, where other updates answer otherwise.
pub(super) fn rivals(data: &Data, calls: &Calls) -> Vec<Rival> {
    let written = LazyCell::new(|| wrapped::written(data, calls));
    let mut codes = Codes::default();
    for call in calls.all.iter().filter(|call| call.outcome == Meaning::Ok) {
        let f = data.functions[call.f as usize].name_in_map();
        let is_total = |answer: &&Value| answer.is_nil() && data.table.map.omits_zero(Role::Result);
        let answer = plain_answer((data.table, data.roles), call);
        if let Some(answer) = answer.filter(|answer| !is_total(answer)) {
            let argument = data.argument(call).unwrap_or_default();
            codes.see(f, [result_of(&argument, true), answer], || {
                !data.table.map.is_void(f)
                    && (*answer != Value::Int(1) || data.habits[call.f as usize].answers_values)
                    && written.contains(&answer.identity())
            });
        }
    }
    let mut rivals = codes.rivals(&data.table.map);
    rivals.extend(of_null_reads(data, calls, &codes));
    if may_refuse_everything(data, calls) {
        rivals.extend(codes.as_always_refused(&data.table.map));
    }
    rivals
}

/// What the map says about the calls of a function that answer null.
fn if_null(data: &Data, f: &Function) -> Option<Meaning> {
    Meaning::from_name(data.table.map.meaning(f.name_in_map(), "")?)
}

fn refuses_with_null(data: &Data, f: &Function) -> bool {
    matches!(if_null(data, f), Some(Meaning::Info | Meaning::Fail))
}

/// Whether null is the refusal of some function, and no read shows that any update took place.
fn may_refuse_everything(data: &Data, calls: &Calls) -> bool {
    let has_data = |call: &Call| {
        let is_empty = |result: &Value| {
            let result = result_of(result, data.roles.are_standard);
            is_zero(result) || result.as_items().is_some_and(<[Value]>::is_empty)
        };
        (data.functions[call.f as usize].usage, call.outcome) == (Usage::Reads, Meaning::Ok)
            && !(data.result(call, &Value::Nil)).is_ok_and(|result| is_empty(&result))
    };
    data.functions.iter().any(|f| refuses_with_null(data, f)) && !calls.all.iter().any(has_data)
}

/// The reading in which a read that answers null was refused, if the map says so of an update,
/// or if it reads a counter or a set.
fn of_null_reads(data: &Data, calls: &Calls, codes: &Codes) -> Option<Rival> {
    let refuses = |f: &Function| f.usage != Usage::Reads && refuses_with_null(data, f);
    // In Jepsen's own events, whose updates repeat their arguments, the type has the last word.
    let has_no_null = (!data.roles.are_standard || codes.has_results)
        && lexicon::are_accumulating(data.functions.iter().map(|f| &*f.name));
    let may_be_refusal = has_no_null || data.functions.iter().any(refuses);
    if !may_be_refusal || data.table.map.omits_zero(Role::Result) {
        return None;
    }
    let is_open = |call: &&Call| {
        let f = &data.functions[call.f as usize];
        (f.usage, call.outcome, if_null(data, f)) == (Usage::Reads, Meaning::Ok, None)
            && data
                .result(call, &Value::Nil)
                .is_ok_and(|result| result_of(&result, data.roles.are_standard).is_nil())
    };
    let f = &data.functions[calls.all.iter().find(is_open)?.f as usize].name;
    Some(Rival {
        question: format!("whether a `{f}` that answers null was refused"),
        this: Map::of_word(f, "", Meaning::Ok.name()),
        other: Map::of_word(f, "", Meaning::Info.name()),
        is_stricter: false,
    })
}

impl Data<'_> {
    /// Whether a result says nothing beyond the outcome.
    pub fn is_void(&self, call: &Call, result: &Value, column: Col) -> bool {
        let function = &self.functions[call.f as usize];
        let has_other_answer = function.usage != Usage::Swaps || self.roles.has(Role::Status);
        let habits = &self.habits[call.f as usize];
        let is_count = *result == Value::Int(0)
            && call.outcome == Meaning::Ok
            && habits.flag.is_none()
            && !habits.tells_absence
            && (matches!(function.usage, Usage::Swaps | Usage::Tries)
                || function.may_change_nothing(self.functions));
        let is_always_zero = is_zero(result) && !habits.has_results;
        is_always_zero && has_other_answer && !is_count
            || self.table.map.is_void(&function.name)
            || result.as_name().and_then(Meaning::of).is_some()
            || self.is_explained(result, column)
            || matches!(function.usage, Usage::Writes | Usage::Swaps)
                && !self.roles.are_standard
                && self.has_only_remarks(result, column)
    }

    /// Whether a result is an object whose members all describe the circumstances of the call, or
    /// say that the key exists.
    fn has_only_remarks(&self, result: &Value, column: Col) -> bool {
        let is_remark = |(name, _): &(Value, Value)| {
            let path = || format!("{}.{}", self.table.columns[column].path, word_of(name));
            is_incidental(&word_of(name))
                || self.table.map.ignores(&path())
                || self.table.find(&path()).and_then(|at| self.roles.of(at)) == Some(Role::Found)
        };
        matches!(result, Value::Map(members) if members.iter().all(is_remark))
    }

    /// Whether a member of this field is the status, so that the others do not answer the call.
    pub fn has_status_in(&self, call: &Call, column: Col) -> bool {
        let is_member = |at: &Col| self.table.lineage(*at).skip(1).any(|above| above == column);
        self.roles.all(Role::Status).iter().any(is_member)
            && !self
                .table
                .map
                .is_void(&self.functions[call.f as usize].name)
    }

    /// Whether the result only names its function, or the map says what it means.
    fn is_explained(&self, result: &Value, column: Col) -> bool {
        let map = &self.table.map;
        let said = || map.meaning(&self.table.columns[column].path, &word_of(result));
        result.as_name().and_then(Answer::of_variant).is_some()
            || !map.words.is_empty() && said().is_some_and(|meaning| meaning != "value")
    }

    /// Whether a result that is otherwise void may say that its call was refused.
    pub fn may_be_refusal(&self, call: &Call, result: &Value, column: Col) -> bool {
        let function = &self.functions[call.f as usize];
        let answer = result_of(result, true);
        if !self.is_void(call, result, column) || self.is_explained(answer, column) {
            return false;
        }
        if *answer == Value::Bool(false) {
            return matches!(function.usage, Usage::Swaps | Usage::Tries)
                || function.usage == Usage::Writes && self.roles.of(column) == Some(Role::Value)
                || self.habits[call.f as usize].has_other_than_flags
                || self.table.map.if_false(&function.name).is_some();
        }
        // A known word in a field for results has already decided the outcome.
        let has_decided = self.roles.of(column) == Some(Role::Result);
        let meaning = answer.as_name().and_then(Meaning::of);
        is_words(answer) && meaning.is_none_or(|meaning| meaning != Meaning::Ok && !has_decided)
    }
}
