//! Refuses a file whose writes have lifetimes that may have run out. No reading of a field can let
//! data vanish, so a correct store would be accused.

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::Table;
use crate::formats::lexicon::{self, Role, Usage};
use crate::formats::map::Map;
use crate::formats::times::{self, Written};

/// The shortest unit that a lifetime may have if its name gives none.
const MILLISECOND_NS: i64 = 1_000_000;

/// The time from the first record to the last in attoseconds, if its unit is known.
fn length((table, roles): (&Table, &Roles), clock: &Clock) -> Option<i128> {
    let of_role =
        |role| (0..table.len()).filter_map(move |row| clock.exact((table, roles), row, role));
    let all = [Role::Time, Role::Start].into_iter().flat_map(of_role);
    clock.unit.and(all.clone().max()?.checked_sub(all.min()?))
}

pub(super) fn refuse(
    (table, roles): (&Table, &Roles),
    calls: &Calls,
    clock: &Clock,
) -> Settled<()> {
    let writes = |call: &&Call| calls.functions.all[call.f as usize].usage == Usage::Writes;
    for (at, column) in roles.left(table) {
        if !lexicon::names_lifetime(&column.name) {
            continue;
        }
        // A deadline may be on another clock than the file's.
        let length = length((table, roles), clock).filter(|_| !lexicon::is_clock(&column.name));
        let unit = match times::named(&lexicon::plain(&column.name)).1 {
            0 => MILLISECOND_NS,
            named => named,
        };
        // 0 and -1 stand for no lifetime.
        let is_short =
            |lifetime: Written| (1..=length.unwrap_or(i128::MAX)).contains(&lifetime.exact(unit));
        let mut requests = calls.all.iter().filter(writes).filter_map(Call::asked);
        let first = requests.find(|row| {
            table
                .cell(*row, at)
                .and_then(Written::of)
                .is_some_and(is_short)
        });
        if let Some(row) = first {
            let found = format!("a write with a lifetime in `{}`", column.path);
            let words = [&*found, "none that can run out during the history"];
            let ignore = Map::of_field(Role::Ignore, &column.path);
            return Err(Refusal::of(table, row, words, [ignore]));
        }
    }
    Ok(())
}
