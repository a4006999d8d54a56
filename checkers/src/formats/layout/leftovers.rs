//! Accounts for the fields that have no role. Each must be known not to matter.

use super::calls::{Call, Calls};
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Column, Row, Table};
use super::zeros;
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{Map, Rival};
use crate::formats::possible_time::PossibleTime;
use crate::history::{Process, Value};

/// What the calls lack, although their functions need it.
#[derive(Debug, Default)]
pub(super) struct Gaps {
    /// A write, if no write has a value.
    pub argument: Option<Row>,
    /// Whether no read has a result.
    pub result: bool,
}

/// Where a field has values, among the records of clients.
#[derive(Debug, Clone, Default)]
struct Spread {
    rows: usize,
    first: Row,
    answers: usize,
    answers_to_reads: usize,
    of_swaps: usize,
}

/// Ignores the fields that cannot change a verdict, and refuses the file if there is any other.
/// Returns the readings in which an ignored field of Jepsen's events is the key or the time.
pub(super) fn settle(
    (table, roles): (&Table, &mut Roles),
    calls: &Calls,
    gaps: &Gaps,
) -> Settled<Vec<Rival>> {
    let spreads = spreads(table, calls);
    let answered = calls
        .all
        .iter()
        .filter(|call| call.answered.is_some())
        .count();
    let asked = calls.all.iter().filter(|call| call.asked.is_some()).count();
    let rows = calls.all.iter().flat_map(Call::rows).count() + calls.strays.len();
    let left = roles.left(table);
    if let Some(row) = gaps.argument {
        let here = left.iter().filter(|(at, _)| table.cell(row, *at).is_some());
        let places = here.flat_map(|(at, _)| table.lineage(*at));
        let choices = places.map(|at| Map::of_field(Role::Value, &table.columns[at].path));
        let choices = choices.chain((!gaps.result).then(zeros::of_values));
        let words = [
            "a write without a value",
            "a field that says what was written",
        ];
        return Err(Refusal::of(table, row, words, choices));
    }
    let mut rivals = Vec::new();
    for (at, column) in left {
        let spread = &spreads[at];
        let is_everywhere = spread.rows == rows
            || spread.rows == answered && spread.answers == answered
            || spread.rows == asked && spread.answers == 0;
        let could_be_result = gaps.result && spread.answers_to_reads > 0;
        let is_harmless = spread.rows == 0
            || column.words.len() == 1 && is_everywhere && (!could_be_result || roles.are_standard)
            || is_incidental(table, roles, at, spread);
        let is_extra = || {
            roles.are_standard
                && !could_be_old(table, roles, spread)
                && !could_be_amount((table, roles), calls, at)
                && !could_be_outcome((table, roles), calls, at)
        };
        if could_be_result && (spread.answers_to_reads == spread.rows || !is_harmless)
            || !is_harmless && !is_extra()
        {
            return Err(refusal((table, roles), at, spread));
        }
        let could_be_key = !is_harmless || names_places(column, asked);
        if could_be_key && !roles.has(Role::Key) && spread.rows >= asked && is_scalar(column) {
            rivals.push(Rival::of_key(&column.path));
        }
        if !is_harmless && !roles.has(Role::Time) && could_reorder(table, calls, at) {
            rivals.extend(Rival::of_time(&column.path));
        }
        roles.give(at, Role::Ignore);
    }
    Ok(rivals)
}

/// Whether only compare-and-sets have the field, and their value is no pair of old and new.
fn could_be_old(table: &Table, roles: &Roles, spread: &Spread) -> bool {
    let mut values = (roles.all(Role::Value).iter()).filter_map(|at| table.cell(spread.first, *at));
    spread.of_swaps == spread.rows
        && !roles.has(Role::Old)
        && values.any(|value| value.as_name().is_some() || value.as_int().is_some())
}

/// Whether only the updates of a counter or set have the field, and they have no other argument.
fn could_be_amount((table, roles): (&Table, &Roles), calls: &Calls, at: Col) -> bool {
    let has_it = |call: &&Call| call.rows().any(|row| table.cell(row, at).is_some());
    calls.all.iter().filter(has_it).all(|call| {
        let is_bare = |row| roles.cell(table, row, Role::Value).is_none();
        call.asked().is_some_and(is_bare)
            && lexicon::may_count(&calls.functions.all[call.f as usize].name)
    })
}

fn could_reorder(table: &Table, calls: &Calls, at: Col) -> bool {
    let mut events = Vec::new();
    for call in &calls.all {
        let event = |row| (row, call.client, call.answered() == Some(row));
        events.extend(call.rows().map(event));
    }
    events.sort_unstable();
    let mut time = PossibleTime::named(&table.columns[at].name);
    for (row, client, is_completion) in events {
        if let Some(value) = table.cell(row, at) {
            time.see(&Process::Client(client), is_completion, value);
        }
    }
    time.could_reorder()
}

/// Whether the field is alike in all invocations, and a completion's type leaves its outcome open.
/// A field with many different numbers is a measurement rather than a code.
fn could_be_outcome((table, roles): (&Table, &Roles), calls: &Calls, at: Col) -> bool {
    let column = &table.columns[at];
    let invocations = calls.all.iter().filter_map(Call::asked);
    let mut asked = invocations.filter_map(|row| table.cell(row, at));
    let first = asked.next();
    let mut completions = calls.all.iter().filter_map(Call::answered);
    (column.has_few_words() || column.words.iter().any(|word| word.as_name().is_some()))
        && asked.all(|value| Some(value) == first)
        && completions.any(|row| !roles.type_decides(table, row))
}

fn spreads(table: &Table, calls: &Calls) -> Vec<Spread> {
    let mut spreads = vec![Spread::default(); table.columns.len()];
    let mut count = |row: Row, is_answer: bool, answers_read: bool, swaps: bool| {
        for (column, _) in table.cells(row).filter(|(_, value)| !value.is_nil()) {
            let spread = &mut spreads[column];
            spread.first = if spread.rows == 0 { row } else { spread.first };
            spread.rows += 1;
            spread.answers += usize::from(is_answer);
            spread.answers_to_reads += usize::from(is_answer && answers_read);
            spread.of_swaps += usize::from(swaps);
        }
    };
    for call in &calls.all {
        let usage = calls.functions.all[call.f as usize].usage;
        for row in call.rows() {
            count(
                row,
                call.answered() == Some(row),
                usage == Usage::Reads && call.outcome == Meaning::Ok,
                usage == Usage::Swaps,
            );
        }
    }
    calls
        .strays
        .iter()
        .for_each(|row| count(*row, false, false, false));
    spreads
}

/// Whether a field that is usually incidental may name the object, as an array's index does. Its
/// values must then repeat.
fn names_places(column: &Column, calls: usize) -> bool {
    const PLACES: [&str; 6] = ["index", "idx", "i", "addr", "address", "line"];
    PLACES.contains(&&*lexicon::plain(&column.name)) && (2..calls).contains(&column.words.len())
}

fn is_scalar(column: &Column) -> bool {
    column.all(|value| value.as_name().is_some() || value.as_int().is_some())
}

/// Whether the field's name, or that of an object around it, says that it is no part of the call.
fn is_incidental(table: &Table, roles: &Roles, at: Col, spread: &Spread) -> bool {
    let column = &table.columns[at];
    let is_second = |role: &Role| role.fits(&column.name) && roles.has(*role);
    let is_time = |role: Role| role.is_time() && role.fits(&column.name) && column.holds_times();
    let is_unique = || {
        let ids = (0..table.len())
            .filter_map(|row| Some(format!("{:?} {}", table.part(row), table.cell(row, at)?)));
        let ids: rustc_hash::FxHashSet<String> = ids.collect();
        ids.len() == spread.rows
    };
    // Events are in the order of the file, unless a field holds their times.
    let could_be_time = roles.are_events && !roles.has(Role::Time) && column.holds_times();
    if could_be_time && lexicon::is_clock(&column.name) {
        return false;
    }
    table
        .lineage(at)
        .any(|at| lexicon::is_incidental(&table.columns[at].name))
        || [Role::Process, Role::Node].iter().any(is_second)
        || Role::all().any(is_time)
        || Role::Id.fits(&column.name) && is_unique()
        || lexicon::is_message(&column.name) && roles.has(Role::Status)
}

fn refusal((table, roles): (&Table, &Roles), at: Col, spread: &Spread) -> Refusal {
    let column = &table.columns[at];
    let is_flag = column.all(|value| lexicon::truth(value).is_some());
    let is_answer = spread.answers > 0;
    let could_be = |role: &Role| match role {
        Role::Key | Role::Process => !roles.has(*role),
        Role::Id => roles.are_events && !roles.has(*role),
        Role::Time => roles.are_events && !roles.has(*role) && column.holds_times(),
        Role::Result | Role::Error => is_answer,
        Role::Status => is_answer && column.has_few_words(),
        Role::Found | Role::Applied => is_answer && is_flag,
        Role::Version => {
            let name = lexicon::plain(&column.name);
            is_answer && (["rev", "revision"].contains(&&*name) || role.fits(&name))
        }
        Role::Value | Role::Old | Role::New => column.all(|v| !matches!(v, Value::Bool(_))),
        role => *role == Role::Ignore,
    };
    let roles = Role::all().filter(could_be);
    let choices = roles.map(|role| Map::of_field(role, &column.path));
    let around = column.parent.filter(|_| is_answer);
    let around = around.map(|around| Map::of_field(Role::Result, &table.columns[around].path));
    let choices = choices.chain(around);
    let found = format!("the field `{}` could change the verdict", column.path);
    Refusal::of(
        table,
        spread.first,
        [&found, "to know what it is for"],
        choices,
    )
}
