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

/// The fields of responses that mostly repeat the key of the request, and so add nothing to it.
pub(super) fn repeated((table, roles): (&Table, &Roles), calls: &Calls) -> Vec<Col> {
    let is_in_answer = |at: &Col| {
        table.lineage(*at).any(|at| {
            Role::Result.fits(&table.columns[at].name) || is_key_of_answer(&table.columns[at].name)
        })
    };
    let (mut answered, asked): (Vec<Col>, Vec<Col>) =
        roles.all(Role::Key).iter().copied().partition(is_in_answer);
    answered.retain(|at| {
        let mut balance = 0;
        for call in &calls.all {
            for key in cells(table, call, *at).filter(|key| !is_zero(key)) {
                if asked
                    .iter()
                    .all(|at| cells(table, call, *at).next().is_none())
                {
                    return false;
                }
                balance += if has_key(table, call, &asked, key) { 1 } else { -1 };
            }
        }
        balance >= 0
    });
    answered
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
