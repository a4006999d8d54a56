//! Finds the responses that repeat another key than that of their request.

use super::calls::{Call, Calls};
use super::roles::Roles;
use super::roles::uses::is_key_of_answer;
use super::table::{Col, Table};
use crate::formats::lexicon::{Role, is_zero};
use crate::history::Value;

fn cells<'a>(table: &'a Table, call: &'a Call, at: Col) -> impl Iterator<Item = &'a Value> {
    let cells = call.rows().filter_map(move |row| table.cell(row, at));
    cells.filter(|key| key.as_name() != Some(""))
}

fn has_key(table: &Table, call: &Call, fields: &[Col], key: &Value) -> bool {
    fields
        .iter()
        .any(|at| cells(table, call, *at).any(|own| own == key))
}

/// Takes the fields of responses out of the key, if the requests have one. Those that mostly repeat
/// it are compared with it. Any other may be an encoding.
pub(super) fn find_repeated((table, roles): (&Table, &mut Roles), calls: &Calls) {
    let is_in_answer = |at: &Col| {
        table.lineage(*at).any(|at| {
            Role::Result.fits(&table.columns[at].name) || is_key_of_answer(&table.columns[at].name)
        })
    };
    let (answered, asked): (Vec<Col>, Vec<Col>) =
        roles.all(Role::Key).iter().copied().partition(is_in_answer);
    let balance = |at: Col| {
        let mut balance = 0;
        for call in &calls.all {
            for key in cells(table, call, at).filter(|key| !is_zero(key)) {
                asked.iter().find_map(|at| cells(table, call, *at).next())?;
                balance += if has_key(table, call, &asked, key) { 1 } else { -1 };
            }
        }
        Some(balance).filter(|_| !asked.is_empty())
    };
    for at in answered {
        match balance(at) {
            Some(0..) => roles.repeated_keys.push(at),
            Some(_) if !table.map.names(Role::Key) => roles.give(at, Role::Ignore),
            _ => {}
        }
    }
}

/// The part of a response that shows it to be for another key.
pub(super) fn of_other_request((table, roles): (&Table, &Roles), call: &Call) -> Option<Value> {
    let mut keys = roles
        .repeated_keys
        .iter()
        .flat_map(|at| cells(table, call, *at));
    let is_other = |key: &&Value| {
        let asked = roles
            .all(Role::Key)
            .iter()
            .filter(|at| !roles.repeated_keys.contains(at));
        !is_zero(key) && !has_key(table, call, &Vec::from_iter(asked.copied()), key)
    };
    let key = keys.find(is_other)?;
    Some(Value::Map(vec![(Value::str("key"), key.clone())]))
}
