//! Notices that an answer may be an object, a list or a text around its result.

use std::cell::LazyCell;
use std::ops::Deref;

use rustc_hash::FxHashSet;

use super::calls::{Call, Calls};
use super::data::Data;
use super::members::Members;
use super::parts::{self, ITEMS_MAX, Part, unwrapping};
use super::table::{Col, Row, opened};
use crate::formats::hints::{has_flag_beside, role_in_outcome};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{Map, Rival, word_of};
use crate::formats::unused;
use crate::history::Value;

/// The most such readings of a file that are checked.
const RIVALS_MAX: usize = 32;

pub(super) fn stores_plain_values(data: &Data, calls: &Calls) -> bool {
    let is_plain = |value: &Value| match value.as_name() {
        Some(text) => opened(text).is_none(),
        None => !matches!(value, Value::Map(_) | Value::List(_)),
    };
    calls.all.iter().all(|call| {
        !matches!(data.usage(call), Usage::Writes | Usage::Updates)
            || data.argument(call).is_ok_and(|value| is_plain(&value))
    })
}

impl Data<'_> {
    pub fn role_of(&self, path: &str) -> Option<Role> {
        self.roles.of(self.table.find(path)?)
    }

    pub fn has_role(&self, path: &str) -> bool {
        self.role_of(path).is_some()
    }

    /// The fields that may hold the answer of a call.
    pub fn answering_fields(&self, call: &Call) -> impl Iterator<Item = Col> {
        let is_shared = self.roles.are_events || self.usage(call) == Usage::Reads;
        let values = self
            .roles
            .all(Role::Value)
            .iter()
            .filter(move |_| is_shared);
        self.roles.all(Role::Result).iter().chain(values).copied()
    }

    /// Whether a call changes a value and answers with what it was or became.
    pub fn answers_state(&self, call: &Call) -> bool {
        let f = &self.functions[call.f as usize].name;
        lexicon::is_answering_write(f) || self.usage(call) == Usage::Other && lexicon::may_count(f)
    }

    /// Whether an update's answer is its argument, or a value that it may have replaced.
    pub fn is_stored(
        &self,
        call: &Call,
        (row, column): (Row, Col),
        written: &impl Deref<Target = FxHashSet<String>>,
    ) -> bool {
        let answer = self.table.whole(row, column);
        self.argument(call).ok().as_ref() == answer.as_deref()
            || self.answers_state(call)
                && answer.is_some_and(|own| written.contains(&own.identity()))
    }

    /// Whether the value of a completion is an object around the field of results. An update that
    /// lacks this field may have another answer.
    pub fn wraps_result(&self, call: &Call, row: Row) -> bool {
        let is_wrapper =
            |at: Col| self.roles.of(at) == Some(Role::Value) && self.table.cell(row, at).is_none();
        let mut results = self.roles.all(Role::Result).iter();
        let f = &self.functions[call.f as usize].name;
        results.any(|at| self.table.lineage(*at).any(is_wrapper))
            && self.roles.cell(self.table, row, Role::Value).is_none()
            && (self.usage(call) == Usage::Reads
                || lexicon::is_answering_write(f)
                || !self.lacks(Some(row), &[Role::Result]))
    }
}

/// The readings in which one part of an answer is its result.
pub(super) fn rivals(data: &Data, calls: &Calls) -> Vec<Rival> {
    let functions = &calls.functions.all;
    let stores_plain_values = stores_plain_values(data, calls);
    let mut updates = functions.iter().filter(|f| f.usage == Usage::Updates);
    let is_long = |value: &Value| {
        value
            .as_items()
            .is_some_and(|items| items.len() > ITEMS_MAX)
    };
    let has_long_lists = |at: &Col| data.table.columns[*at].words.iter().any(is_long);
    let mut answers = [Role::Result, Role::Value]
        .into_iter()
        .flat_map(|role| data.roles.all(role));
    let may_collect = data.roles.are_standard
        || updates.any(|function| !function.removes())
        || answers.any(has_long_lists);
    let written = LazyCell::new(|| written(data, calls));
    let members = Members::of(data, calls, &written);
    let mut rivals: Vec<Rival> = Vec::new();
    for call in calls.all.iter().filter(|call| call.outcome == Meaning::Ok) {
        let Some(row) = call.answered() else {
            continue;
        };
        for column in data.answering_fields(call) {
            let is_list = (data.table.cell(row, column))
                .is_some_and(|answer| matches!(answer, Value::List(_)) && !has_flag_beside(answer));
            let is_drain = functions[call.f as usize].name == "drain";
            let found = match data.usage(call) {
                Usage::Reads if is_list && (may_collect || is_drain) => Vec::new(),
                Usage::Reads if let Some(rival) = of_error(data, row, column, &written) => {
                    vec![rival]
                }
                Usage::Reads if stores_plain_values => of_read(data, row, column, &written),
                Usage::Reads => Vec::from_iter(of_document(data, row, column, &written)),
                Usage::Other if !data.answers_state(call) => Vec::new(),
                _ if functions[call.f as usize].name == "txn" => Vec::new(),
                _ => match parts::of(data.table, row, column) {
                    parts if parts.is_empty() || data.is_stored(call, (row, column), &written) => {
                        Vec::new()
                    }
                    parts => of_update(data, call, &parts, &members),
                },
            };
            for rival in found {
                if rivals.len() < RIVALS_MAX && !rivals.contains(&rival) {
                    rivals.push(rival);
                }
            }
        }
    }
    // The user sees the first reading that changes the verdict, so the least likely come last.
    let is_judged = |rival: &Rival| {
        let mut flags = members.judged_flags.iter();
        flags.any(|(_, path)| rival.other.fields.contains(&(Role::Applied, path.clone())))
    };
    let (unlikely, likely) = rivals.into_iter().partition(is_judged);
    [members.statuses, likely, members.rivals, unlikely].concat()
}

/// The identities of the values that clients have sent.
pub(super) fn written(data: &Data, calls: &Calls) -> FxHashSet<String> {
    let updates = calls
        .all
        .iter()
        .filter(|call| data.usage(call) != Usage::Reads);
    let values = updates.filter_map(|call| data.stored(call).or_else(|| data.argument(call).ok()));
    values.map(|value| value.identity()).collect()
}

/// The reading in which a read has failed, if its answer has an error and no client has written it.
fn of_error(
    data: &Data,
    row: Row,
    column: Col,
    written: &impl Deref<Target = FxHashSet<String>>,
) -> Option<Rival> {
    let path = &data.table.columns[column].path;
    let parts = parts::of(data.table, row, column);
    let error = parts.iter().find(|part| {
        let is_member = part.path == format!("{path}.{}", part.name());
        is_member && Role::Error.fits(part.name()) && !lexicon::is_no_error(&part.value)
    })?;
    let is_written = written.contains(&data.table.whole(row, column)?.identity());
    (!is_written && !data.has_role(&error.path)).then(|| as_outcome(Role::Error, error, &parts))
}

/// The reading in which a read returns only the member of its answer that a client has written.
fn of_document(data: &Data, row: Row, column: Col, written: &FxHashSet<String>) -> Option<Rival> {
    let (role, path) = (data.roles.of(column)?, &data.table.columns[column].path);
    let answer = data.table.whole(row, column)?;
    let Value::Map(members) = &*answer else {
        return None;
    };
    let is_written = |value: &Value| !value.is_nil() && written.contains(&value.identity());
    let (name, _) = members.iter().find(|(_, member)| is_written(member))?;
    let member = format!("{path}.{}", name.as_name()?);
    let is_named = data.table.map.fields.contains(&(role, path.clone()));
    (!is_written(&answer) && !data.has_role(&member) && !is_named).then(|| Rival {
        question: format!("whether a read returns all of `{path}`, or only `{member}`"),
        this: Map::of_field(role, path),
        other: Map::of_field(Role::Result, &member),
        is_stricter: false,
    })
}

fn of_read(
    data: &Data,
    row: Row,
    column: Col,
    written: &impl Deref<Target = FxHashSet<String>>,
) -> Vec<Rival> {
    let role = data.roles.of(column).unwrap_or(Role::Result);
    let path = &data.table.columns[column].path;
    if data.table.map.fields.contains(&(role, path.clone())) {
        return Vec::new();
    }
    let mut parts = parts::of(data.table, row, column);
    // An answer such as `{"Ok": null}` has found nothing.
    if parts.is_empty() {
        parts = parts::with_nulls(data.table, row, column);
    }
    let rival = |part: &Part| {
        // An item of `value` that has the role of the value would follow a key.
        let is_item = data.roles.are_events && !part.name().starts_with(char::is_alphabetic);
        let mut other = unwrapping(if is_item { Role::Result } else { role }, part, &parts);
        // Go returns a value and whether it was found.
        if let [
            first,
            Part {
                path,
                value: Value::Bool(_),
            },
        ] = parts.as_slice()
            && first.path == part.path
        {
            other.add(&Map::of_field(Role::Found, path));
        }
        Rival {
            question: format!(
                "whether a read returns all of `{path}`, or only `{}`",
                part.path
            ),
            this: Map::of_field(role, path),
            other,
            is_stricter: false,
        }
    };
    let has_appends = (data.functions.iter()).any(|function| function.name.contains("append"));
    let is_data = |part: &&Part| {
        let is_status = unused::is_words(&part.value)
            && !has_appends
            && !written.contains(&part.value.identity())
            && !written.contains(&Value::str(&word_of(&part.value)).identity());
        Role::Value.fits(part.name())
            || !is_status && (parts.len() == 1 || !unused::is_incidental(part.name()))
    };
    parts.iter().filter(is_data).map(rival).collect()
}

/// The readings in which a part of an update's answer is its total, its flag, or how it ended.
fn of_update(data: &Data, call: &Call, parts: &[Part], members: &Members) -> Vec<Rival> {
    let (usage, f) = (data.usage(call), &data.functions[call.f as usize].name);
    let is_answered =
        data.table.map.is_void(f) || data.flag(call).is_some() || usage == Usage::Other;
    let mut rivals = Vec::new();
    for part @ Part { path, value } in parts.iter().filter(|part| !data.has_role(&part.path)) {
        let place = (call.f, path.clone());
        let is_total = lexicon::whole_number(value).is_some() && lexicon::may_count(f);
        let is_count = usage == Usage::Updates
            && lexicon::truth(value).is_some()
            && !members.other_than_flags.contains(&place);
        let role = role_in_outcome(part.name(), value)
            .or(is_total.then_some(Role::Result))
            .or(is_count.then_some(Role::Applied));
        let rival = match role {
            Some(role @ (Role::Status | Role::Error)) => as_outcome(role, part, parts),
            // A write has no condition, so `members` finds out what its other flags say.
            Some(Role::Applied) if usage == Usage::Writes && !Role::Applied.fits(part.name()) => {
                continue;
            }
            Some(role) if !is_answered && !unused::is_remark(part.name()) => Rival {
                question: format!("whether `{path}` is the result of `{f}`"),
                this: Map::of_void(f),
                other: unwrapping(role, part, parts),
                is_stricter: false,
            },
            _ => continue,
        };
        let [milder, stricter] = rival.both_ways();
        rivals.push(milder);
        rivals.extend((!members.judged_flags.contains(&place)).then_some(stricter));
    }
    rivals
}

/// The reading in which a part of an answer is its status or its error.
fn as_outcome(role: Role, part: &Part, parts: &[Part]) -> Rival {
    Rival {
        question: format!("whether `{}` says how an operation ended", part.path),
        this: Map::of_field(Role::Ignore, &part.path),
        other: unwrapping(role, part, parts),
        is_stricter: false,
    }
}
