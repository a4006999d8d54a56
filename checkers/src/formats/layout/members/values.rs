//! Collects the values of each member of the answers of each function.

use std::collections::BTreeMap;
use std::ops::Deref;

use rustc_hash::FxHashSet;

use super::refusals::is_usual_code;
use super::words;
use crate::formats::layout::calls::{Call, Calls};
use crate::formats::layout::data::Data;
use crate::formats::layout::parts::{self, Part};
use crate::formats::layout::table::{Col, Column};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{ANY, word_of};
use crate::formats::unused::names_node;
use crate::history::Value;

/// The most members of all answers that are looked at. An answer with more is a map of data.
const MEMBERS_MAX: usize = 64;

/// The number of a function, and the path of a member of its answers.
pub(super) type Place = (u32, String);

/// The values of each member, by the numbers of their calls.
pub(super) type ByPlace = BTreeMap<Place, BTreeMap<usize, Value>>;

#[derive(Default)]
pub(super) struct Values {
    /// The members of updates that have no role, and the statuses that nothing explains.
    pub open: ByPlace,
    /// The members of reads, and those whose role is a guess. They may still mark a refusal.
    pub others: ByPlace,
}

/// The statuses with a value that nothing explains. Only an event's type makes successes of these.
fn unexplained_statuses(data: &Data) -> Vec<Col> {
    let is_unexplained = |at: &Col| {
        let Column {
            path, name, words, ..
        } = &data.table.columns[*at];
        let is_unknown = |value: &Value| match value {
            Value::Bool(_) => lexicon::flag(name).is_none(),
            Value::Int(code) => lexicon::flag(name).is_none() && !is_usual_code(*code),
            _ => words::is_unknown(value) || names_node(value),
        };
        let has_entry = |word: &str| data.table.map.meaning(path, word).is_some();
        let is_open = |value: &Value| is_unknown(value) && !has_entry(&word_of(value));
        words.iter().any(is_open) && !has_entry(ANY)
    };
    let statuses = data.roles.all(Role::Status).iter().copied();
    Vec::from_iter(statuses.filter(|at| data.roles.are_standard && is_unexplained(at)))
}

/// The objects such as `result` that are not the result themselves, but hold fields.
fn wrappers(data: &Data) -> Vec<Col> {
    let is_wrapper = |(at, column): &(Col, &Column)| {
        column.has_parts && Role::Result.fits(&column.name) && data.roles.of(*at).is_none()
    };
    let columns = data.table.columns.iter().enumerate();
    columns.filter(is_wrapper).map(|(at, _)| at).collect()
}

/// Whether the role of a field leaves open that it marks a refusal.
fn may_be_other(data: &Data, path: &str) -> bool {
    let map = &data.table.map;
    !map.ignores(path)
        && data.role_of(path).is_none_or(|role| {
            role == Role::Ignore || role == Role::Applied && !map.names(Role::Applied)
        })
}

fn insert(members: &mut ByPlace, (number, call): (usize, &Call), Part { path, value }: Part) {
    let place = (call.f, path);
    if members.len() < MEMBERS_MAX || members.contains_key(&place) {
        members.entry(place).or_default().insert(number, value);
    }
}

impl Values {
    pub fn of(
        data: &Data,
        calls: &Calls,
        written: &impl Deref<Target = FxHashSet<String>>,
    ) -> Values {
        let (statuses, wrappers) = (unexplained_statuses(data), wrappers(data));
        let is_judged = |call: &Call| match data.usage(call) {
            Usage::Asks => false,
            Usage::Other => data.answers_state(call),
            _ => data.functions[call.f as usize].name != "txn",
        };
        let mut values = Values::default();
        for (number, call) in calls.all.iter().enumerate() {
            let is_success = call.outcome == Meaning::Ok;
            let Some(row) = call.answered().filter(|_| is_success && is_judged(call)) else {
                continue;
            };
            let reads = data.usage(call) == Usage::Reads;
            for column in data.answering_fields(call).chain(wrappers.iter().copied()) {
                // What a read returns as a whole is data.
                if reads && data.table.cell(row, column).is_some() {
                    continue;
                }
                let parts = parts::with_nulls(data.table, row, column);
                if parts.is_empty() || data.is_stored(call, (row, column), written) {
                    continue;
                }
                for part in parts {
                    if !reads && !wrappers.contains(&column) && !data.has_role(&part.path) {
                        insert(&mut values.open, (number, call), part);
                    } else if may_be_other(data, &part.path) {
                        insert(&mut values.others, (number, call), part);
                    }
                }
            }
            let members = if reads { &mut values.others } else { &mut values.open };
            for at in &statuses {
                if let Some(value) = data.table.cell(row, *at).cloned() {
                    let path = data.table.columns[*at].path.clone();
                    insert(members, (number, call), Part { path, value });
                }
            }
        }
        values
    }
}
