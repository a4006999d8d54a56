//! Finds the words by which a write says that it has created its key, such as HTTP's 201.

use super::calls::{Call, Calls};
use super::guesses::Guesses;
use super::habits::Habits;
use super::roles::Roles;
use super::table::Table;
use crate::formats::lexicon::{Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};

const HTTP_CREATED: &str = "201";

/// Notes the status that the map gives such a word, or else offers that reading.
pub(super) fn find(
    (table, roles): (&Table, &Roles),
    calls: &Calls,
    habits: &mut [Habits],
    guesses: &mut Guesses,
) {
    let is_write = |call: &&Call| {
        call.outcome == Meaning::Ok && calls.functions.all[call.f as usize].usage == Usage::Writes
    };
    for column in roles.all(Role::Status).iter().copied() {
        let path = &table.columns[column].path;
        let (mut has_code, mut has_other) = (false, false);
        for call in calls.all.iter().filter(is_write) {
            let cell = call.answered().and_then(|row| table.cell(row, column));
            let word = cell.map(word_of).unwrap_or_default();
            if table.map.meaning(path, &word) == Some(CREATED) {
                habits[call.f as usize].existed = Some(column);
            }
            has_code |= word == HTTP_CREATED;
            has_other |= word != HTTP_CREATED;
        }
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
