//! Takes the only argument of a call out of a list of arguments, as in `"args": [4]`.

use rustc_hash::FxHashSet;

use super::calls::Calls;
use super::roles::Roles;
use super::table::{Col, Table};
use crate::formats::lexicon::{self, Role, Usage};
use crate::history::Value;

pub(super) fn unwrap(table: &mut Table, roles: &Roles, calls: &Calls) {
    for column in roles.all(Role::Value).iter().copied() {
        let is_request = lexicon::is_request(&table.columns[column].name);
        if is_request && wraps_arguments((table, roles), calls, column) {
            table.unwrap_single_items(column);
        }
    }
}

/// Whether the field has lists of at most one item, which no response shows to be stored values.
fn wraps_arguments((table, roles): (&Table, &Roles), calls: &Calls, column: Col) -> bool {
    let mut lists = FxHashSet::default();
    let mut has_writes = false;
    for call in &calls.all {
        let Some(value) = call.asked().and_then(|row| table.cell(row, column)) else {
            continue;
        };
        match (calls.functions.all[call.f as usize].usage, value.as_items()) {
            (Usage::Swaps, Some([_, _])) | (_, Some([])) => {}
            (usage @ (Usage::Writes | Usage::Updates | Usage::Asks | Usage::Other), Some([_])) => {
                has_writes |= matches!(usage, Usage::Writes | Usage::Other);
                lists.insert(value.identity());
            }
            _ => return false,
        }
    }
    let shows_list = |(result, is_drain): (&Value, bool)| {
        let mut items = result.as_items().into_iter().flatten();
        has_writes && !is_drain && lists.contains(&result.identity())
            || items.any(|item| lists.contains(&item.identity()))
    };
    let mut results = calls.all.iter().filter_map(|call| {
        let (function, row) = (&calls.functions.all[call.f as usize], call.answered()?);
        let cell = |role| roles.cell(table, row, role);
        let result = match function.usage {
            Usage::Reads => cell(Role::Result).or_else(|| cell(Role::Value)),
            Usage::Other => cell(Role::Result),
            _ => None,
        };
        Some((result?, function.name == "drain"))
    });
    !results.any(shows_list)
}
