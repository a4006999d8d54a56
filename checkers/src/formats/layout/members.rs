//! Finds out what the members of an update's answer could mean, from their values in all calls.
//!
//! A member may be the value that the update replaced, say whether the key existed, or mark a
//! refusal. The order of the calls in the file only selects the readings; the checkers judge them.

mod member;
mod neighbors;
mod words;

use std::collections::BTreeMap;
use std::ops::Deref;

use rustc_hash::FxHashSet;

use super::calls::{Call, Calls};
use super::data::Data;
use super::parts::{self, Part};
use super::table::{Col, Column};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::Rival;
use crate::formats::unused::names_node;
use crate::history::Value;
use member::Member;

/// The most members of all answers that are looked at. An answer with more is a map of data.
const MEMBERS_MAX: usize = 64;

/// The number of a function, and the path of a member of its answers.
type Place = (u32, String);

#[derive(Default)]
pub(super) struct Members {
    /// The readings that explain every word of a member.
    pub statuses: Vec<Rival>,
    pub rivals: Vec<Rival>,
    /// The members whose values show that they are no flags or counts.
    pub other_than_flags: FxHashSet<Place>,
    /// The flags of removals that the reading of a write's flag judges too.
    pub judged_flags: FxHashSet<Place>,
}

impl Members {
    /// `written` has the identities of the values that clients have sent.
    pub fn of(
        data: &Data,
        calls: &Calls,
        written: &impl Deref<Target = FxHashSet<String>>,
    ) -> Members {
        let values = values(data, calls, written);
        if values.is_empty() {
            return Members::default();
        }
        let updates = neighbors::updates(data, calls);
        let mut all = Vec::new();
        for ((f, path), values) in &values {
            let own = updates
                .iter()
                .filter(|update| calls.all[update.call].f == *f);
            let answers = own.map(|update| (update, values.get(&update.call)));
            all.push(Member::new(
                (*f, &data.functions[*f as usize]),
                path,
                answers,
            ));
        }
        all.retain(|member| !member.only_repeats());
        let mut found = Members::default();
        let mut others = Vec::new();
        for member in &all {
            let previous = member.as_previous_value(written);
            if previous.is_some() || !member.is_mostly_flags() {
                found.other_than_flags.insert(member.place());
            }
            let is_void = data.table.map.is_void(&member.function.name);
            if let Some(rival) = previous {
                found.rivals.extend((!is_void).then_some(rival));
                continue;
            }
            let is_open = !is_void && data.habits[member.f as usize].existed.is_none();
            others.push(member);
            if is_open && let Some(of_new_key) = member.flag_of_new_key() {
                found.rivals.push(member.as_presence(&of_new_key));
                let is_shared = |other: &&Member| {
                    other.path == member.path && other.function.removes() && other.is_ever_true()
                };
                let shared = all.iter().filter(is_shared);
                if lexicon::truth(&of_new_key) == Some(false) {
                    found.judged_flags.extend(shared.map(Member::place));
                }
            }
            found
                .rivals
                .extend(member.as_unchanged().filter(|_| is_open));
        }
        found.statuses = words::as_statuses(data, &others);
        for rival in others.into_iter().flat_map(Member::as_refusals) {
            if !found.rivals.contains(&rival) {
                found.rivals.push(rival);
            }
        }
        found
    }
}

/// The statuses with a value that nothing explains. Only an event's type makes successes of these.
fn unexplained_statuses(data: &Data) -> Vec<Col> {
    let is_unexplained = |at: &Col| {
        let Column {
            path, name, words, ..
        } = &data.table.columns[*at];
        let is_unknown = |value: &Value| match value {
            Value::Bool(_) => lexicon::flag(name).is_none(),
            _ => words::is_unknown(value) || names_node(value),
        };
        let mut entries = data.table.map.words.iter();
        words.iter().any(is_unknown) && !entries.any(|entry| entry.field == *path)
    };
    let statuses = data.roles.all(Role::Status).iter().copied();
    Vec::from_iter(statuses.filter(|at| data.roles.are_standard && is_unexplained(at)))
}

/// The values of each member that has no role, and of each unexplained status, by their calls.
fn values(
    data: &Data,
    calls: &Calls,
    written: &impl Deref<Target = FxHashSet<String>>,
) -> BTreeMap<Place, BTreeMap<usize, Value>> {
    let statuses = unexplained_statuses(data);
    let is_update = |call: &Call| match data.usage(call) {
        Usage::Reads | Usage::Asks => false,
        Usage::Other => data.answers_state(call),
        _ => data.functions[call.f as usize].name != "txn",
    };
    let mut members = BTreeMap::<Place, BTreeMap<usize, Value>>::new();
    for (number, call) in calls.all.iter().enumerate() {
        let is_success = call.outcome == Meaning::Ok;
        let Some(row) = call.answered().filter(|_| is_success && is_update(call)) else {
            continue;
        };
        let mut found = Vec::new();
        for column in data.answering_fields(call) {
            let parts = parts::with_nulls(data.table, row, column);
            if !parts.is_empty() && !data.is_stored(call, (row, column), written) {
                found.extend(parts.into_iter().filter(|part| !data.has_role(&part.path)));
            }
        }
        found.extend(statuses.iter().filter_map(|at| {
            Some(Part {
                path: data.table.columns[*at].path.clone(),
                value: data.table.cell(row, *at)?.clone(),
            })
        }));
        for Part { path, value } in found {
            let place = (call.f, path);
            if members.len() < MEMBERS_MAX || members.contains_key(&place) {
                members.entry(place).or_default().insert(number, value);
            }
        }
    }
    members
}
