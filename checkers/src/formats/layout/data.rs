//! Finds the key, the argument and the result of each call, and refuses a call whose data fits none
//! of them.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::calls::{Call, Calls};
use super::functions::Function;
use super::habits::Habits;
use super::keys::only_member;
use super::parts;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Column, Row, Table};
use crate::formats::lexicon::{self, Meaning, Role, Usage, is_zero};
use crate::formats::map::{CREATED, Map, Rival, word_of};
use crate::formats::routes::Route;
use crate::formats::swaps;
use crate::formats::unused::{is_words, reads_pair};
use crate::history::Value;

pub(super) struct Data<'a> {
    pub table: &'a Table,
    pub roles: &'a Roles,
    pub functions: &'a [Function],
    pub habits: &'a [Habits],
}

impl Data<'_> {
    /// A number that an increment returns may repeat its amount, or be the new total. If an update
    /// always returns 0 while another returns totals, that may be an unused field, or a total too.
    pub fn rivals(&self) -> impl Iterator<Item = Rival> {
        let functions = self.functions.iter().zip(self.habits);
        let has_totals = (functions.clone())
            .any(|(it, habits)| lexicon::may_count(&it.name) && habits.may_answer_totals());
        functions.filter_map(move |(function, habits)| {
            let (name, map) = (&function.name, &self.table.map);
            let has_zeros = has_totals && habits.has_result_field && !habits.has_results;
            let (answering, is_open) = match &**name {
                "add" | "inc" | "incr" | "incrby" | "increment" => {
                    ("add-and-get", habits.has_results || has_zeros)
                }
                "dec" | "decr" | "decrby" | "decrement" => ("subtract-and-get", has_zeros),
                _ => return None,
            };
            let is_settled = map.is_void(name)
                || map.answers_flag(name)
                || function.may_change_nothing(self.functions);
            (is_open && !is_settled).then(|| Rival {
                question: format!("whether `{name}` returns the new total"),
                this: Map::of_void(name),
                other: Map::of_word("f", name, answering),
                is_stricter: true,
            })
        })
    }

    pub fn usage(&self, call: &Call) -> Usage {
        self.functions[call.f as usize].usage
    }

    /// The value of a field, less the members that say how the call ended.
    fn without_outcome(&self, row: Row, column: Col) -> Option<Cow<'_, Value>> {
        let mut value = self.table.whole(row, column)?;
        if let Cow::Owned(Value::Map(members)) = &mut value {
            let outcomes = [Role::Status, Role::Error, Role::Applied]
                .into_iter()
                .flat_map(|it| self.roles.all(it));
            for part in outcomes.map(|at| &self.table.columns[*at]) {
                members
                    .retain(|(name, _)| part.parent != Some(column) || word_of(name) != part.name);
            }
            if members.is_empty() {
                return None;
            }
        }
        let member = self.roles.are_values_named.then(|| only_member(&value));
        Some(member.flatten().map_or(value, |(_, own)| Cow::Owned(own)))
    }

    /// The field with this role that has a value in the record. Zero yields to other values.
    fn field(&self, row: Row, role: Role) -> Settled<Option<(Col, Cow<'_, Value>)>> {
        let mut found: Option<(Col, Cow<Value>)> = None;
        for column in self.roles.all(role) {
            let Some(value) = self.without_outcome(row, *column) else {
                continue;
            };
            // An enum is a word in some records, and holds the value in others.
            let is_part = |at: &Col| {
                self.table
                    .lineage(*at)
                    .skip(1)
                    .any(|above| above == *column)
            };
            if matches!(value, Cow::Owned(_)) && self.roles.all(role).iter().any(is_part) {
                continue;
            }
            match &found {
                Some(_) if is_zero(&value) || self.roles.are_standard => {}
                Some((first, other)) if !is_zero(other) && *other != value => {
                    let [first, second] = [first, column].map(|at| &self.table.columns[*at].path);
                    let found = format!("both `{first}` and `{second}`");
                    let expected = format!("only one {}", role.name());
                    let roles = [
                        Role::Ignore,
                        Role::Key,
                        Role::Status,
                        Role::Result,
                        Role::Old,
                    ];
                    let both = |role| [first, second].map(|path| Map::of_field(role, path));
                    let choices = roles
                        .into_iter()
                        .filter(|other| *other != role)
                        .flat_map(both);
                    return Err(Refusal::of(self.table, row, [&found, &expected], choices));
                }
                _ => found = Some((*column, value)),
            }
        }
        Ok(found)
    }

    fn value(&self, row: Option<Row>, role: Role) -> Settled<Option<Value>> {
        let found = row.map(|row| self.field(row, role)).transpose()?.flatten();
        Ok(found.map(|(_, value)| value.into_owned()))
    }

    fn part_of_key(&self, call: &Call, row: Row, column: Col) -> Option<Value> {
        let part = self.table.whole(row, column)?;
        let routes = self.roles.routes.iter().find(|(at, _)| *at == column);
        let f = self.functions[call.f as usize].name_in_map();
        let key =
            routes.and_then(|(_, all)| Some(all.key((f, Route::among_others(part.as_name()?)?))));
        let key = key.as_deref().map(Value::str);
        Some(key.unwrap_or_else(|| part.into_owned()))
    }

    /// Several fields, such as a table and a row, make one key. A repeated key counts once, and a
    /// completion may add a part that its invocation lacks.
    pub fn key(&self, call: &Call) -> Settled<Option<Value>> {
        let parts = self.roles.all(Role::Key).iter().copied();
        let parts = parts.filter(|at| !self.roles.repeated_keys.contains(at));
        let part =
            |row, at| (self.part_of_key(call, row, at)).filter(|own| own.as_name() != Some(""));
        let joined = |mut parts: Vec<Value>| {
            if parts.len() > 1 { Some(Value::List(parts)) } else { parts.pop() }
        };
        let of_row = |row| joined(parts.clone().filter_map(|at| part(row, at)).collect());
        let mut keys = call.rows().filter_map(|row| Some((row, of_row(row)?)));
        match (keys.next(), keys.next()) {
            (Some((first, asked)), Some((row, key))) if key != asked && !is_zero(&key) => {
                let agrees = |at| (part(first, at).zip(part(row, at))).is_none_or(|(a, b)| a == b);
                let is_key = |at: Col| Role::Key.fits(&self.table.columns[at].name);
                if parts.clone().all(agrees) && !parts.clone().all(is_key) {
                    let of_call = parts
                        .clone()
                        .filter_map(|at| part(first, at).or(part(row, at)));
                    return Ok(joined(of_call.collect()));
                }
                let found = format!("a response for the key {key}");
                let expected = format!("one for {asked}");
                Err(Refusal::of(self.table, row, [&found, &expected], []))
            }
            (first, _) => Ok(first.map(|(_, key)| key)),
        }
    }

    pub fn argument(&self, call: &Call) -> Settled<Value> {
        let usage = self.usage(call);
        if usage == Usage::Reads {
            return self.argument_of_read(call);
        }
        let mut argument = Value::Nil;
        // Some clients log what they wrote only when the call ends.
        for row in call.rows().take(if usage == Usage::Writes { 2 } else { 1 }) {
            if argument.is_nil() {
                argument = self.argument_in(row, call)?;
            }
        }
        Ok(argument)
    }

    fn argument_in(&self, row: Row, call: &Call) -> Settled<Value> {
        let value = self.value(Some(row), Role::Value)?;
        let (old, new) = (
            self.field(row, Role::Old)?,
            self.value(Some(row), Role::New)?,
        );
        let is_transfer = self.functions[call.f as usize].name == "transfer";
        // A compare-and-set without the old value that others have expects an absent key.
        let knows_old = self.roles.has(Role::Old) || self.table.map.meaning("old", "").is_some();
        let is_new_alone =
            knows_old && matches!(value, Some(Value::Int(_) | Value::Str(_) | Value::Bool(_)));
        Ok(match (self.usage(call), old, new, value) {
            (Usage::Swaps, None, None, value) if !is_new_alone => value.unwrap_or_default(),
            (Usage::Swaps, .., Some(Value::List(pair))) if self.roles.are_standard => {
                Value::List(pair)
            }
            // The first of two positional arguments is the value of a write.
            (Usage::Swaps, None, Some(new), Some(old)) if !knows_old => Value::List(vec![old, new]),
            (Usage::Swaps, old, new, value) => {
                let old = old.map(|(_, old)| old.into_owned());
                let new = new.filter(|new| !is_zero(new) || value.is_none()).or(value);
                Value::List(vec![old.unwrap_or_default(), new.unwrap_or_default()])
            }
            (_, Some((_, from)), Some(to), Some(amount @ Value::Int(_))) if is_transfer => {
                let parts = [("from", from.into_owned()), ("to", to), ("amount", amount)];
                Value::Map(
                    parts
                        .map(|(name, part)| (Value::keyword(name), part))
                        .into(),
                )
            }
            (_, Some((column, old)), ..) if !is_zero(&old) && !self.roles.are_standard => {
                let (path, f) = (
                    &self.table.columns[column].path,
                    &self.functions[call.f as usize].name,
                );
                let found = format!("`{path}` in an operation of `{f}`");
                let choices = [
                    Map::of_field(Role::Ignore, path),
                    Map::of_word("f", f, "cas"),
                    Map::of_field(Role::Result, path),
                    Map::of_field(Role::Value, path),
                ];
                let words = [&*found, "it only in a compare-and-set"];
                return Err(Refusal::of(self.table, row, words, choices));
            }
            (_, _, new, value) => value.or(new).unwrap_or_default(),
        })
    }

    /// A read has no argument, except for a `[key nil]` pair or the steps of a transaction.
    fn argument_of_read(&self, call: &Call) -> Settled<Value> {
        let is_apart = self.roles.are_events || self.habits[call.f as usize].has_result_field;
        let row = call
            .asked()
            .filter(|_| is_apart || self.roles.value_is_argument());
        let Some((row, (column, value))) = row.zip(
            row.map(|row| self.field(row, Role::Value))
                .transpose()?
                .flatten(),
        ) else {
            return Ok(Value::Nil);
        };
        let is_result = self.value(call.answered(), Role::Result)?.as_ref() == Some(&*value);
        let path = &self.table.columns[column].path;
        match value.as_items() {
            _ if self.roles.are_standard => Ok(value.into_owned()),
            // A read that finds nothing answers with the pair that it has sent.
            _ if reads_pair("read", &value) => Ok(value.into_owned()),
            _ if is_zero(&value) || is_result => Ok(Value::Nil),
            Some([]) => Ok(Value::Nil),
            Some([_, Value::Nil] | [Value::List(_), ..]) => Ok(value.into_owned()),
            _ if call.outcome != Meaning::Ok
                || self.roles.has(Role::Key) && self.roles.value_is_argument() =>
            {
                Ok(Value::Nil)
            }
            items => {
                let found = format!("a read with the argument {value} in `{path}`");
                let mut key = Map::of_field(Role::Key, path);
                if items.is_some() {
                    key = Map::of_field(Role::Key, &format!("{path}.0"));
                    key.add(&Map::of_field(Role::Value, &format!("{path}.1")));
                }
                let results = self.roles.all(Role::Result).iter();
                let results = results.map(|at| &self.table.columns[*at].path);
                let others = [Role::Status, Role::Ignore];
                let others = results.flat_map(|path| others.map(|role| Map::of_field(role, path)));
                let choices = [key].into_iter().chain(others);
                Err(Refusal::of(
                    self.table,
                    row,
                    [&found, "only a result"],
                    choices,
                ))
            }
        }
    }

    /// The field of a completion that holds its result, with that result.
    fn answer(&self, call: &Call, row: Row) -> Settled<Option<(Col, Cow<'_, Value>)>> {
        let (function, habits) = (
            &self.functions[call.f as usize],
            &self.habits[call.f as usize],
        );
        // A write that replaced nothing answers null, while its `value` still has the argument.
        let has_own_field = habits.answers_values && habits.has_result_field
            || lexicon::is_answering_write(&function.name)
                && (habits.has_result_field
                    || self.table.map.names(Role::Result)
                        && !self.lacks(Some(row), &[Role::Result]));
        let is_shared = self.roles.are_events && !has_own_field
            || function.usage == Usage::Reads && !self.roles.value_is_argument();
        let mut result = self.field(row, Role::Result)?;
        if habits.answers_pairs {
            result = parts::without_key(result);
        }
        if is_shared
            && (result.is_none() || self.roles.are_standard && function.usage == Usage::Reads)
            && !self.wraps_result(call, row)
        {
            result = parts::joined(self.field(row, Role::Value)?, result);
        }
        Ok(result)
    }

    /// The value of a successful completion. `argument` is repeated if the call returns nothing.
    pub fn result(&self, call: &Call, argument: &Value) -> Settled<Value> {
        let (function, habits) = (
            &self.functions[call.f as usize],
            &self.habits[call.f as usize],
        );
        let Some(row) = call.answered() else {
            return Ok(Value::Nil);
        };
        match (function.usage, self.flag(call), self.answer(call, row)?) {
            (Usage::Reads, Some(false), _) => Ok(Value::Nil),
            (Usage::Reads | Usage::Other, _, result) => Ok(result
                .map(|(_, result)| result.into_owned())
                .unwrap_or_default()),
            (_, None | Some(true), result) if habits.answers_values => Ok(result
                .map(|(_, result)| result.into_owned())
                .unwrap_or_default()),
            (Usage::Swaps, Some(true), Some((column, result)))
                if self.is_news(call, argument, &result, column) =>
            {
                Ok(swaps::success_that_found(result.into_owned()))
            }
            (_, Some(flag), _) => Ok(Value::Bool(flag)),
            (Usage::Asks, _, Some((column, result)))
                if self.roles.of(column) == Some(Role::Result)
                    && let Some(is_there) = lexicon::truth(&result) =>
            {
                Ok(Value::Bool(is_there))
            }
            (Usage::Updates, ..) if let Some(was_there) = self.has_found_key(call) => {
                Ok(Value::Bool(!was_there))
            }
            (.., Some((column, _))) if habits.tells_absence && self.has_status_in(call, column) => {
                Ok(Value::Bool(true))
            }
            (.., Some((column, result))) if self.may_be_refusal(call, &result, column) => {
                Ok(result.into_owned())
            }
            _ if self.broken_echo(call).is_some() => Ok(argument.clone()),
            (_, _, Some((_, result)))
                if self.table.map.answers_flag(&function.name) && result.as_int().is_some() =>
            {
                Ok(result.into_owned())
            }
            (_, _, Some((column, result))) if !self.is_void(call, &result, column) => {
                let is_news = *result != *argument && !matches!(*result, Value::Bool(_));
                let has_no_use = matches!(function.usage, Usage::Writes | Usage::Swaps);
                let is_count =
                    matches!(*result, Value::Int(0 | 1)) && !habits.has_other_than_counts;
                let is_current = self.table.map.answers_current(&function.name)
                    && (!matches!(*result, Value::Map(_)) || swaps::found_in(&result).is_some());
                if is_news && has_no_use && !self.roles.are_standard && !is_current && !is_count {
                    return Err(self.unused(function, (row, column), &result));
                }
                Ok(result.into_owned())
            }
            (Usage::Asks | Usage::Tries, ..) if function.name != "txn" => Ok(Value::Nil),
            (.., Some(_)) if self.table.map.is_void(&function.name) => Ok(argument.clone()),
            _ if habits.tells_absence => Ok(Value::Bool(true)),
            // It may answer the previous value, and the key may have had none.
            _ if function.name == "append" && habits.has_results => Ok(Value::Nil),
            _ => Ok(argument.clone()),
        }
    }

    /// Whether a successful write says that its key or its element existed, if some writes say so.
    pub fn has_found_key(&self, call: &Call) -> Option<bool> {
        let (function, habits) = (
            &self.functions[call.f as usize],
            &self.habits[call.f as usize],
        );
        let column = habits.existed?;
        let is_result =
            (self.table.lineage(column)).any(|at| self.roles.of(at) == Some(Role::Result));
        let replaces = ["put", "set", "write"].contains(&&*function.name)
            && (is_result || !habits.has_results);
        let is_judged = call.outcome == Meaning::Ok
            && (replaces || function.adds())
            && !self.roles.has(Role::Version)
            && !self.table.map.is_void(&function.name);
        let cell = self
            .table
            .cell(call.answered().filter(|_| is_judged)?, column);
        let Column { path, words, .. } = &self.table.columns[column];
        if cell.is_none() && self.table.map.meaning(path, "") == Some(CREATED) {
            return Some(false);
        }
        let omits_false = *words == [Value::Bool(true)] && self.table.map.tells_creation(path);
        let cell = cell.or(omits_false.then_some(&Value::Bool(false)))?;
        if !self.table.map.tells_creation(path) {
            return lexicon::truth(cell);
        }
        Some(self.table.map.meaning(path, &word_of(cell)) != Some(CREATED))
    }

    /// The elements that a drain with an unknown outcome lists.
    pub fn drained_so_far(&self, call: &Call) -> Option<Value> {
        let is_drain = self.functions[call.f as usize].name == "drain";
        let result = is_drain.then(|| self.result(call, &Value::Nil).ok())??;
        result.as_items().is_some().then_some(result)
    }

    /// The flag that answers a call, if its function has one.
    pub fn flag(&self, call: &Call) -> Option<bool> {
        let column = self.habits[call.f as usize].flag?;
        let row = call.answered()?;
        // A word in place of the object around the flag may be an error.
        let mut around = self.table.lineage(column).skip(1);
        if around.any(|at| self.table.cell(row, at).is_some_and(is_words)) {
            return None;
        }
        let cell = self.table.cell(row, column);
        let has_data = || {
            self.usage(call) == Usage::Reads
                && self
                    .telling_result(call)
                    .is_some_and(|(_, result)| !is_zero(&result))
        };
        Some(cell.and_then(lexicon::truth).unwrap_or_else(has_data))
    }

    /// A result that is more than a flag or a status.
    pub fn telling_result(&self, call: &Call) -> Option<(Col, Cow<'_, Value>)> {
        let (column, result) = self.field(call.answered()?, Role::Result).ok()??;
        let is_telling = !matches!(*result, Value::Bool(_)) && !self.is_void(call, &result, column);
        is_telling.then_some((column, result))
    }

    /// Whether a successful compare-and-set answers neither of its values, nor a count.
    fn is_news(&self, call: &Call, argument: &Value, result: &Value, column: Col) -> bool {
        let is_part = argument.as_items().is_some_and(|it| it.contains(result))
            || swaps::arguments(argument).is_some_and(|it| it.contains(&result));
        let is_flag = is_zero(result) || matches!(result, Value::Int(1) | Value::Bool(_));
        !is_part && !is_flag && result != argument && !self.is_void(call, result, column)
    }

    /// The result of a compare-and-set that was refused. The registry finds out what it means.
    pub fn found_by_refusal(&self, call: &Call) -> Option<Value> {
        if self.usage(call) != Usage::Swaps || self.roles.has(Role::Version) {
            return None;
        }
        let answers_current = || {
            self.table
                .map
                .answers_current(&self.functions[call.f as usize].name)
        };
        if call.outcome == Meaning::Absent && answers_current() {
            return Some(Value::Map(vec![(Value::str("current"), Value::Nil)]));
        }
        let is_declined = call.outcome == Meaning::Ok && self.flag(call) == Some(false);
        let has_failed = matches!(call.outcome, Meaning::No | Meaning::Fail);
        let result = (is_declined || has_failed).then(|| self.telling_result(call));
        let in_value = || {
            let is_shared = self.roles.are_events && call.outcome == Meaning::No;
            let answer = self
                .value(call.answered().filter(|_| is_shared), Role::Value)
                .ok()??;
            let is_argument = self.argument(call).is_ok_and(|asked| asked == answer);
            (!is_argument && swaps::found_in(&answer).is_some()).then_some(answer)
        };
        let in_result = result?.map(|(_, result)| result.into_owned());
        in_result.or_else(in_value)
    }

    /// Notes on the results that a flag overrules, so that no checker sees them.
    pub fn unjudged(&self, calls: &Calls) -> Vec<String> {
        let dropped = |call: &Call| {
            let is_dropped = match (self.usage(call), self.flag(call)?) {
                (Usage::Swaps | Usage::Other, _) | (Usage::Reads, true) => false,
                (_, flag) => !flag || !self.habits[call.f as usize].answers_values,
            };
            let (column, result) = self.telling_result(call).filter(|_| is_dropped)?;
            let is_echo = self.argument(call).is_ok_and(|asked| asked == *result);
            let flag = self.habits[call.f as usize].flag?;
            (!is_zero(&result) && !is_echo).then_some((call.f as usize, column, flag))
        };
        let answered = calls.all.iter().filter(|call| call.outcome == Meaning::Ok);
        let note = |(at, column, flag): (usize, Col, Col)| {
            let f = &self.functions[at].name;
            let path = &self.table.columns[column].path;
            let flag = &self.table.columns[flag].path;
            format!("`{f}` operations that `{flag}` answers, so that their `{path}` is ignored")
        };
        let all: BTreeSet<_> = answered.filter_map(dropped).collect();
        all.into_iter().map(note).collect()
    }
}
