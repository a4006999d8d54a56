//! Joins a version that has a field of its own to its value, as `[version value]`.

use super::calls::{Call, Calls};
use super::roles::Roles;
use super::table::{Col, Column, Table};
use crate::formats::lexicon::{self, Role, Usage};
use crate::history::{OpType, Value};

fn is_inside(table: &Table, at: Col, fits: impl Fn(&str) -> bool) -> bool {
    let mut above = table.lineage(at).skip(1);
    above.any(|above| fits(&table.columns[above].name))
}

fn is_in_request(table: &Table, at: Col) -> bool {
    is_inside(table, at, lexicon::is_request)
}

/// Finds the versions of a register's requests and answers. Elsewhere, or if the answers' versions
/// never change, a field of that name may mean anything.
pub(super) fn find(table: &Table, roles: &mut Roles, calls: &Calls) {
    let is_version = |(_, column): &(Col, &Column)| {
        Role::Version.fits(&column.name) && column.all(|value| value.as_int().is_some())
    };
    let named = roles.left(table).into_iter().filter(is_version);
    let (asked, others): (Vec<_>, Vec<_>) = named.partition(|(at, _)| is_in_request(table, *at));
    let is_answer = |(at, column): &&(Col, &Column)| {
        column.words.len() > 1 && is_inside(table, *at, |name| Role::Result.fits(name))
    };
    let answered: Vec<_> = others.iter().filter(is_answer).collect();
    let mut usages = calls.functions.all.iter().map(|function| function.usage);
    let is_register = usages.all(|usage| matches!(usage, Usage::Reads | Usage::Writes));
    if is_register && !answered.is_empty() && !roles.are_standard && !roles.has(Role::Version) {
        for (at, _) in asked.iter().chain(answered) {
            roles.give(*at, Role::Version);
        }
    }
}

/// Adds the version to the value of an event, if the file has versions.
pub(super) fn joined(
    (table, roles): (&Table, &Roles),
    (call, usage): (&Call, Usage),
    kind: OpType,
    value: Value,
) -> Value {
    if !roles.has(Role::Version) {
        return value;
    }
    let version = |row: Option<usize>, is_wanted: &dyn Fn(bool) -> bool| {
        let columns = roles.all(Role::Version).iter();
        let mut columns = columns.filter(|at| is_wanted(is_in_request(table, **at)));
        columns.find_map(|at| table.cell(row?, *at).filter(|cell| !cell.is_nil()))
    };
    let expected = version(call.asked(), &|is_asked| is_asked || roles.are_events);
    let expected = expected.filter(|_| usage != Usage::Reads);
    // A conditional write cannot create version 0, so that is the unused field of a struct.
    let revealed = version(call.answered(), &|is_asked| !is_asked).filter(|version| {
        kind == OpType::Ok && (expected.is_none() || version.as_int() != Some(0))
    });
    match (revealed.or(expected), value) {
        (None, Value::Nil) => Value::Nil,
        // A declined compare-and-set answers false, whatever the version.
        (_, Value::Bool(false)) if kind == OpType::Ok && usage != Usage::Reads => {
            Value::Bool(false)
        }
        (version, Value::Bool(true)) if kind == OpType::Ok && usage == Usage::Swaps => {
            Value::List(vec![version.cloned().unwrap_or_default(), Value::Nil])
        }
        (version, value) => Value::List(vec![version.cloned().unwrap_or_default(), value]),
    }
}
