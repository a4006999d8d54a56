//! Corrects what a name suggests by the functions whose records have the field.

use super::Roles;
use crate::formats::layout::table::{Col, Table};
use crate::formats::lexicon::{self, Role, Usage};
use crate::formats::map::word_of;
use crate::formats::unused::names_node;

/// The role of a field that is named like the old or the new value of a compare-and-set.
pub(super) fn of_pair(table: &Table, roles: &Roles, at: Col, role: Role) -> Option<Role> {
    let rows = (0..table.len()).filter(|row| table.cell(*row, at).is_some());
    let mut functions = rows.map(|row| {
        roles
            .cell(table, row, Role::F)
            .map(word_of)
            .unwrap_or_default()
    });
    if table.columns[at].all(names_node) {
        let is_read = functions.any(|f| Usage::of(&f) == Some(Usage::Reads));
        return (!is_read).then_some(role);
    }
    let is_total =
        role == Role::New && !roles.are_standard && functions.all(|f| lexicon::may_count(&f));
    Some(if is_total { Role::Result } else { role })
}

/// Whether a name is like `response_key`.
pub(in crate::formats::layout) fn is_key_of_answer(name: &str) -> bool {
    matches!(lexicon::words(name).as_slice(), [answer, key] if Role::Result.fits(answer) && key == "key")
}
