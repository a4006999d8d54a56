//! Drops the records that no map could make readable, for a user who skips bad lines.

use super::refusal::Refusal;
use super::roles::Roles;
use super::table::{Row, Table};
use crate::formats::lexicon::Role;
use crate::formats::times::Written;

/// Empties each record that lacks a part or has an unreadable time, and says why.
pub(super) fn drop_records(table: &mut Table, roles: &Roles) -> Vec<Refusal> {
    let mut dropped = Vec::new();
    for row in 0..table.len() {
        if let Some(role) = lacking(table, roles, row) {
            let found = format!("a record without a usable {}", role.name());
            dropped.push(Refusal::of(table, row, [&found, "an operation"], []));
            table.empty(row);
        }
    }
    dropped
}

fn lacking(table: &Table, roles: &Roles, row: Row) -> Option<Role> {
    let time = if roles.has(Role::Start) { Role::Start } else { Role::End };
    let needed: &[Role] = if roles.are_events { &[Role::Type] } else { &[time, Role::F] };
    Role::all().find(|role| match roles.cell(table, row, *role) {
        None => needed.contains(role) && roles.has(*role),
        Some(value) => {
            role.is_time() && value.as_name() != Some("") && Written::of(value).is_none()
        }
    })
}
