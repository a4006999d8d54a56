//! Finds what a write says about the earlier state of its key, such as HTTP's 201 for a new one.

use std::collections::{BTreeMap, BTreeSet};

use super::calls::{Call, Calls};
use super::guesses::Guesses;
use super::habits::Habits;
use super::roles::Roles;
use super::table::{Col, Table};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};
use crate::formats::unused;

const HTTP_CREATED: &str = "201";

/// Notes the field in which the map names a word for a new key, or else offers that reading.
pub(super) fn find(
    (table, roles): (&Table, &Roles),
    calls: &Calls,
    habits: &mut [Habits],
    guesses: &mut Guesses,
) {
    let may_create = |call: &&Call| {
        let function = &calls.functions.all[call.f as usize];
        call.outcome == Meaning::Ok && (function.usage == Usage::Writes || function.adds())
    };
    let answers = roles
        .all(Role::Status)
        .iter()
        .chain(roles.all(Role::Result));
    for column in answers.copied() {
        let path = &table.columns[column].path;
        let (mut has_code, mut has_other) = (false, false);
        for call in calls.all.iter().filter(may_create) {
            let cell = call.answered().and_then(|row| table.cell(row, column));
            let word = cell.map(word_of).unwrap_or_default();
            if cell.is_some() && table.map.tells_creation(path) {
                habits[call.f as usize].existed = Some(column);
            }
            has_code |= word == HTTP_CREATED && roles.of(column) == Some(Role::Status);
            has_other |= word != HTTP_CREATED;
        }
        share_with_removals(table, calls, column, habits, guesses);
        // Some stores answer every write with that code.
        if has_code && has_other && table.map.meaning(path, HTTP_CREATED).is_none() {
            guesses.rivals.push(Rival {
                question: format!("whether {HTTP_CREATED} means that the key did not exist"),
                this: Map::of_word(path, HTTP_CREATED, Meaning::Ok.name()),
                other: Map::of_word(path, HTTP_CREATED, CREATED),
                is_stricter: true,
            });
        }
    }
}

/// If a write says with false that its key did not exist, the same flag answers a removal. One that
/// is never true there may be the unused field of a struct.
fn share_with_removals(
    table: &Table,
    calls: &Calls,
    column: Col,
    habits: &mut [Habits],
    guesses: &mut Guesses,
) {
    let (path, map) = (&table.columns[column].path, &table.map);
    let is_creation = |word: &&str| map.meaning(path, word) == Some(CREATED);
    if !["false", "0", ""].iter().any(is_creation) {
        return;
    }
    let functions = (0..).zip(&calls.functions.all).zip(habits);
    for ((number, function), habits) in functions {
        let f = &function.name;
        if !function.removes() || map.is_void(f) || habits.flag.is_some() {
            continue;
        }
        let own = calls
            .all
            .iter()
            .filter(|call| call.f == number && call.outcome == Meaning::Ok);
        let flags = own.filter_map(|call| lexicon::truth(table.cell(call.answered()?, column)?));
        match flags.max() {
            Some(is_set) if is_set || map.answers_flag(f) => habits.flag = Some(column),
            Some(_) => guesses.rivals.push(Rival {
                question: format!("whether `{path}` is the answer of `{f}`"),
                this: Map::of_void(f),
                other: Map::of_flag(f),
                is_stricter: true,
            }),
            None => {}
        }
    }
}

/// The readings in which a field that is always empty is the value that a write or a removal has
/// replaced. Only the answers of that function may have it, unless it is an answer with that name.
pub(super) fn as_previous_values((table, roles): (&Table, &Roles), calls: &Calls) -> Vec<Rival> {
    let is_open = |at: Col| {
        let column = &table.columns[at];
        column.words.iter().all(|value| value.as_name() == Some(""))
            && !column.has_parts
            && table.lineage(at).all(|at| roles.of(at).is_none())
            && unused::may_be_blank_result(&column.path)
            && !table.map.ignores(&column.path)
    };
    let are_open = Vec::from_iter((0..table.columns.len()).map(is_open));
    // The functions whose answers have each field. `None` stands for an invocation.
    let mut holders = BTreeMap::<Col, BTreeSet<Option<u32>>>::new();
    for call in calls.all.iter().filter(|_| are_open.contains(&true)) {
        for row in call.rows() {
            let holder = (call.answered() == Some(row)).then_some(call.f);
            for (at, _) in table.cells(row).filter(|(at, _)| are_open[*at]) {
                holders.entry(at).or_default().insert(holder);
            }
        }
    }
    let mut rivals = Vec::new();
    for (at, holders) in holders {
        let (column, path) = (&table.columns[at], &table.columns[at].path);
        let is_named = Role::Old.fits(&column.name)
            && (column.parent).is_some_and(|above| Role::Result.fits(&table.columns[above].name));
        let functions = holders
            .iter()
            .flatten()
            .map(|f| &calls.functions.all[*f as usize]);
        let replacing =
            functions.filter(|function| function.usage == Usage::Writes || function.removes());
        let is_only_theirs = replacing.clone().count() == holders.len();
        let open = replacing
            .filter(|function| (is_named || is_only_theirs) && !table.map.is_void(&function.name));
        rivals.extend(open.map(|function| Rival::of_previous_value(path, &function.name)));
    }
    rivals
}
