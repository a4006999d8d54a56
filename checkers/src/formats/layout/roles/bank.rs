//! Gives roles to the fields that only a bank has.

use super::Roles;
use crate::formats::layout::table::{Col, Table};
use crate::formats::lexicon::bank::{ALL_ACCOUNTS, FROM, TO};
use crate::formats::lexicon::{Role, plain};
use crate::formats::map::word_of;
use crate::history::Value;

/// Finds the two accounts of transfers, and the results whose members are accounts.
pub(super) fn find(table: &Table, roles: &mut Roles) {
    let is_transfer = |word: &Value| plain(&word_of(word)) == "transfer";
    let functions = roles.one(Role::F).map(|at| &table.columns[at].words);
    if !functions.is_some_and(|words| words.iter().any(is_transfer)) {
        return;
    }
    let outcome = |at: Col| {
        let mut outcomes = [Role::Error, Role::Status].into_iter();
        outcomes.find(|it| it.fits(&table.columns[at].name))
    };
    let is_balance = |at: &Col| table.columns[*at].all(|value| value.as_int().is_some());
    for (at, column) in table.columns.iter().enumerate() {
        let is_free = |at: Col| matches!(roles.of(at), None | Some(Role::F));
        if roles.of(at).is_some() || !table.lineage(at).all(is_free) {
            continue;
        }
        let is_named = |names: &str| names.split(' ').any(|name| plain(&column.name) == name);
        let parts = (0..table.columns.len()).filter(|it| table.columns[*it].parent == Some(at));
        let accounts = Vec::from_iter(parts.clone().filter(|it| outcome(*it).is_none()));
        let has_accounts = !accounts.is_empty() && accounts.iter().all(is_balance);
        let is_count = column.words.iter().any(|value| value.as_int().is_some());
        if is_named(ALL_ACCOUNTS) && !is_count {
            roles.give(at, Role::Result);
        } else if has_accounts && Role::Result.fits(&column.name) {
            roles.give(at, Role::Result);
            for part in parts {
                if let Some(role) = outcome(part).filter(|_| roles.of(part).is_none()) {
                    roles.give(part, role);
                }
            }
        }
        for (role, names) in [(Role::Old, FROM), (Role::New, TO)] {
            let has_usual_name = table.columns.iter().any(|other| role.fits(&other.name));
            if is_named(names) && !has_usual_name && !roles.has(role) && !roles.are_standard {
                roles.give(at, role);
            }
        }
    }
}
