//! Corrects what a name suggests by the functions whose records have the field.

use super::Roles;
use crate::formats::layout::table::{Col, Column, Table};
use crate::formats::lexicon::{self, Role, Usage};
use crate::formats::map::{Map, word_of};
use crate::formats::routes::Route;
use crate::formats::times::Written;
use crate::formats::unused::names_node;
use crate::history::Value;

/// The role of a field that is named like the old or the new value of a compare-and-set.
pub(super) fn of_pair(table: &Table, roles: &Roles, at: Col, role: Role) -> Option<Role> {
    let rows = (0..table.len()).filter(|row| table.cell(*row, at).is_some());
    // A member that only the values of completions have is a part of the answer.
    let is_request =
        |row| roles.cell(table, row, Role::Type).and_then(Value::as_name) == Some("invoke");
    let is_member = roles.are_standard && table.columns[at].parent.is_some();
    if is_member && (0..table.len()).any(is_request) && !rows.clone().any(is_request) {
        return None;
    }
    let mut functions = rows.map(|row| {
        roles
            .cell(table, row, Role::F)
            .map(word_of)
            .unwrap_or_default()
    });
    // A call may also be sent to a node.
    let column = &table.columns[at];
    let is_to = lexicon::plain(&column.name) == "to";
    let is_text = |value: &Value| value.as_name().is_some_and(|text| !text.is_empty());
    if column.all(names_node) || is_to && column.all(is_text) {
        let is_read = functions.any(|f| Usage::of(&f) == Some(Usage::Reads));
        return (!is_read).then_some(role);
    }
    // Without another argument, it may be the element that an `add` inserts.
    let has_argument = table
        .columns
        .iter()
        .any(|other| Role::Value.fits(&other.name));
    let counts =
        |f: &str| lexicon::may_count(f) && (has_argument || !f.eq_ignore_ascii_case("add"));
    let is_total =
        role == Role::New && !is_to && !roles.are_standard && functions.all(|f| counts(&f));
    Some(if is_total { Role::Result } else { role })
}

/// Finds the `value` of answers such as `{"value": null}`, if no read has found anything and other
/// answers are no objects.
pub(super) fn find_empty_results(table: &Table, roles: &mut Roles) {
    for (at, column) in table.columns.iter().enumerate() {
        let is_mixed_answer = |above: Col| {
            let answer = &table.columns[above];
            roles.of(above).is_none() && answer.filled > 0 && Role::Result.fits(&answer.name)
        };
        let is_empty = column.filled == 0 && !column.has_parts && roles.of(at).is_none();
        if is_empty && Role::Value.fits(&column.name) && column.parent.is_some_and(is_mixed_answer)
        {
            roles.give(at, Role::Result);
        }
    }
}

/// The entry that takes the function from lines such as `GET /kv/a HTTP/1.1`.
pub(super) fn method_in(column: &Column) -> Option<Map> {
    let is_line = |value: &Value| {
        value
            .as_name()
            .and_then(Route::of)
            .is_some_and(Route::has_method)
    };
    (column.all(is_line)).then(|| Map::of_field(Role::F, &format!("{}.method", column.path)))
}

/// Whether a logger has written the field, as in `caller: kv/client.go:41`.
pub(super) fn is_line_of_source(column: &Column) -> bool {
    let is_line = |value: &Value| {
        let parts = value.as_name().and_then(|text| text.rsplit_once(':'));
        parts.is_some_and(|(file, line)| {
            file.contains('.') && file.ends_with(char::is_alphabetic) && line.parse::<u32>().is_ok()
        })
    };
    lexicon::plain(&column.name) == "caller" && column.all(is_line)
}

/// Whether a field such as `ret` holds results, since its numbers are smaller than every start.
pub(super) fn is_result_before(table: &Table, column: &Column, start: Option<Col>) -> bool {
    let exact = |value: &Value| Written::of(value).map(|time| time.exact(1));
    let starts = start.into_iter().flat_map(|at| &table.columns[at].words);
    let earliest = starts.filter_map(exact).min();
    Role::Result.fits(&column.name) && column.all(|value| exact(value) < earliest)
}

/// Whether a name is like `response_key`.
pub(in crate::formats::layout) fn is_key_of_answer(name: &str) -> bool {
    matches!(lexicon::words(name).as_slice(), [answer, key] if Role::Result.fits(answer) && key == "key")
}

/// If the map names one half of `[key value]`, gives the other its role.
pub(super) fn find_pairs(table: &Table, roles: &mut Roles) {
    let halves = [(Role::Key, "value.0"), (Role::Value, "value.1")];
    let is_half = |(role, field): &(Role, String)| {
        halves.contains(&(*role, field)) || field.starts_with("value.1.")
    };
    let is_paired = table.map.fields.iter().any(is_half);
    let has_other_key = match roles.one(Role::Key) {
        Some(_) => table
            .find("value.0")
            .is_none_or(|at| roles.of(at) != Some(Role::Key)),
        None => table
            .find(Role::Key.name())
            .is_some_and(|at| table.columns[at].filled > 0),
    };
    for (role, field) in halves.into_iter().filter(|_| is_paired && !has_other_key) {
        if let Some(column) = table.find(field).filter(|at| roles.of(*at).is_none()) {
            roles.give(column, role);
        }
    }
}
