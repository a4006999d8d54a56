//! Refuses the result of a write that has no known meaning, and offers the maps that give it one.

use super::data::Data;
use super::functions::Function;
use super::parts::{self, Part};
use super::refusal::Refusal;
use super::table::{Col, Row};
use crate::formats::lexicon::{self, Role, Usage, is_zero};
use crate::formats::map::{CREATED, Map, word_of};
use crate::formats::swaps;
use crate::history::Value;

impl Data<'_> {
    pub fn unused(
        &self,
        function: &Function,
        (row, column): (Row, Col),
        result: &Value,
    ) -> Refusal {
        let (f, path) = (&function.name, &self.table.columns[column].path);
        let found = format!("a `{f}` that returned {result} in `{path}`");
        let void = Map::of_void(f);
        let is_object = matches!(result, Value::Map(_));
        let replaced = Map::of_word("f", f, "get-and-set");
        let previous = match function.usage {
            Usage::Writes if is_object => self.found_in_part(&replaced, row, column),
            Usage::Writes => vec![replaced],
            _ if !is_object || swaps::found_in(result).is_some() => vec![Map::of_current(f)],
            _ => self.found_in_part(&Map::of_current(f), row, column),
        };
        let own = if function.usage == Usage::Swaps { "no" } else { CREATED };
        let words = ["ok", own, "fail", "info"]
            .into_iter()
            .map(|meaning| Map::of_word(path, &word_of(result), meaning));
        let status = (!is_object).then(|| Map::of_field(Role::Status, path));
        let mut parts = parts::of(self.table, row, column);
        parts.push(Part {
            path: path.clone(),
            value: result.clone(),
        });
        let flags = parts
            .iter()
            .filter(|part| lexicon::truth(&part.value).is_some());
        let flags = flags.flat_map(|part| {
            let may_tell_presence = function.usage == Usage::Writes
                && matches!(part.value, Value::Bool(_))
                && part.path != *path
                && !self.has_role(&part.path);
            let creations = ["false", "true"]
                .into_iter()
                .filter(move |_| may_tell_presence);
            let creations = creations.map(|word| Map::of_successes_but(&part.path, word, CREATED));
            // A field that has other results too must keep its role.
            let is_flag = |value: &Value| lexicon::truth(value).is_some() || is_zero(value);
            let is_shared = part.path == *path && !self.table.columns[column].all(is_flag);
            let flag = if is_shared {
                Map::of_flag(f)
            } else {
                parts::unwrapping(Role::Applied, part, &parts)
            };
            [flag].into_iter().chain(creations)
        });
        let echoed = self.roles.left(self.table).into_iter();
        let echoed = echoed.filter(|(at, _)| {
            !self.roles.has(Role::Value) && self.table.cell(row, *at) == Some(result)
        });
        let choices = echoed
            .map(|(_, field)| Map::of_field(Role::Value, &field.path))
            .chain(status)
            .chain(flags)
            .chain(words)
            .chain([void])
            .chain(previous);
        let expected = "no result, or a status that is known";
        Refusal::of(self.table, row, [&found, expected], choices)
    }

    /// The maps by which one member of the object in `column` is the value that a call found.
    /// `answering` is the entry by which its function answers that value.
    fn found_in_part(&self, answering: &Map, row: Row, column: Col) -> Vec<Map> {
        let is_part = |at: &Col| self.table.lineage(*at).skip(1).any(|above| above == column);
        let parts = self.table.cells(row).map(|(at, _)| at).filter(is_part);
        let as_found = |at: Col| {
            let mut map = Map::of_field(Role::Result, &self.table.columns[at].path);
            map.add(answering);
            map
        };
        parts.map(as_found).collect()
    }
}
