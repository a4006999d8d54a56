//! Notices that records which look like completions may be whole calls, with two times under names
//! that the lexicon lacks.

use super::calls::{Call, Calls};
use super::roles::Roles;
use super::table::{Col, Table};
use crate::formats::lexicon::Role;
use crate::formats::map::{Map, Rival};
use crate::formats::times::Written;

/// The most fields that are tried as a start or an end.
const TIMES_MAX: usize = 6;

/// Ignores each pair of fields that could be the start and the end of the calls, and returns the
/// readings in which it is.
pub(super) fn rivals((table, roles): (&Table, &mut Roles), calls: &Calls) -> Vec<Rival> {
    if calls.all.iter().any(|call| call.asked.is_some()) {
        return Vec::new();
    }
    let left = Vec::from_iter(roles.left(table).into_iter().map(|(at, _)| at));
    let times = roles.one(Role::Time).into_iter().chain(left.clone());
    let times = times.filter(|at| table.columns[*at].holds_times());
    let times = Vec::from_iter(times.take(TIMES_MAX));
    let pairs = times
        .iter()
        .flat_map(|start| times.iter().map(|end| [*start, *end]));
    let entry = |role, at: Col| Map::of_field(role, &table.columns[at].path);
    let mut rivals = Vec::new();
    for pair @ [start, end] in pairs.filter(|pair| is_span(table, calls, *pair)) {
        let (mut this, mut other) = (Map::default(), entry(Role::Start, start));
        other.add(&entry(Role::End, end));
        for at in left.iter().copied() {
            if pair.contains(&at) {
                this.add(&entry(Role::Ignore, at));
                roles.give(at, Role::Ignore);
            } else if roles.are_standard {
                // Only Jepsen's events may have fields of which nothing is known.
                other.add(&entry(Role::Ignore, at));
            }
        }
        let [start, end] = pair.map(|at| &table.columns[at].path);
        let rival = Rival {
            question: format!("whether each operation lasted from `{start}` to `{end}`"),
            this,
            other,
            is_stricter: true,
        };
        rivals.extend(rival.both_ways());
    }
    rivals
}

/// Whether every call has the first time, and the second is never earlier and sometimes later.
fn is_span(table: &Table, calls: &Calls, pair: [Col; 2]) -> bool {
    let mut has_length = false;
    let mut rows = calls.all.iter().filter_map(Call::answered);
    let is_ordered =
        rows.all(
            |row| match pair.map(|at| Some(Written::of(table.cell(row, at)?)?.exact(1))) {
                [Some(start), Some(end @ 1..)] => {
                    has_length |= start < end;
                    start <= end
                }
                [start, _] => start.is_some(),
            },
        );
    is_ordered && has_length
}
