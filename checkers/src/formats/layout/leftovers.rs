//! Accounts for the fields of a table that have no role. Each is harmless, or is used in a rival
//! reading. If the calls need it, or nothing tells what it is, the file is refused. A rival reading
//! is not refused for that, since the first verdict would then stand unchecked.

use rustc_hash::FxHashSet;

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::data::Data;
use super::guesses::Doubt;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Column, Row, Table};
use super::{parts, urls, watch, wrapped, zeros};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{Map, Rival};
use crate::formats::unused::{self, Reading};
use crate::history::Value;

/// What the calls lack, although their functions need it.
#[derive(Debug, Default)]
pub(super) struct Gaps {
    /// A write, if no write has a value.
    pub argument: Option<Row>,
    /// Whether no read has a result.
    pub result: bool,
    /// Whether reads have at most 0 or "", in a field that is for arguments too.
    pub data: bool,
}

/// Where a field has values, among the records of clients.
#[derive(Debug, Clone, Default)]
struct Spread {
    rows: usize,
    first: Row,
    requests: usize,
    answers: usize,
    successes: usize,
    answers_to_reads: usize,
    of_swaps: usize,
    /// The records in which it is more than the zero that a struct has in an unused field.
    set_in_swaps: usize,
    set_elsewhere: usize,
}

impl Spread {
    /// That of a field which every record has.
    fn of_all(calls: &Calls) -> Spread {
        let count = |is_so: fn(&&Call) -> bool| calls.all.iter().filter(is_so).count();
        Spread {
            rows: calls.all.iter().flat_map(Call::rows).count() + calls.strays.len(),
            requests: count(|call| call.asked.is_some()),
            answers: count(|call| call.answered.is_some()),
            successes: count(|call| call.outcome == Meaning::Ok),
            ..Spread::default()
        }
    }

    /// Whether the field is in just all records, requests, answers or successes.
    fn is_everywhere(&self, all: &Spread) -> bool {
        let pairs = [
            [self.rows, all.rows],
            [self.requests, all.requests],
            [self.answers, all.answers],
            [self.successes, all.successes],
        ];
        pairs.contains(&[self.rows; 2])
    }
}

/// Returns the readings that use a field without a role, and all such fields.
pub(super) fn settle(
    data: &Data,
    calls: &Calls,
    clock: &Clock,
    gaps: &Gaps,
    doubts: &mut Vec<Doubt>,
) -> Settled<(Vec<Rival>, Vec<Col>)> {
    let (table, roles) = (data.table, data.roles);
    let spreads = spreads(table, calls);
    let totals = Spread::of_all(calls);
    let left = roles.left(table);
    if let Some(row) = gaps.argument {
        return Err(without_argument(table, &left, row, gaps));
    }
    let unused = watch::fields(data, calls, clock, &left, None);
    let keys = roles.all(Role::Key).iter();
    let keys = Vec::from_iter(keys.map(|at| &*table.columns[*at].path));
    let (of_routes, routes) = urls::settle((data, calls, clock), &keys, doubts)?;
    let mut rivals = Vec::new();
    for (number, (at, column)) in left.iter().copied().enumerate() {
        let spread = &spreads[at];
        let is_everywhere = spread.is_everywhere(&totals);
        let is_id = || is_everywhere && is_request_id(data, calls, at);
        let could_be_result = gaps.result && spread.answers_to_reads > 0 && !is_id();
        let is_duration = is_duration((table, roles), calls, clock, at);
        let is_incidental = is_duration || is_incidental(table, roles, at);
        let is_constant = column.words.len() == 1 && is_everywhere;
        let is_inert = is_constant && (!could_be_result || roles.are_standard);
        let is_harmless = spread.rows == 0 || is_incidental || is_inert;
        let mut readings = unused.readings(number, &keys);
        if spread.rows == 0 || is_duration || routes.contains(&at) {
            readings.clear();
        } else if is_constant {
            let is_blank = column.all(lexicon::is_no_error);
            readings.retain(|reading| is_blank && reading.is_of_update());
        }
        if !is_harmless && !roles.has(Role::Process) && is_everywhere && repeats(table, at, column)
        {
            let process = Map::of_field(Role::Process, &column.path);
            readings.extend(Reading::both_ways("the client", Role::Process, process));
        }
        let may_hold_data = (gaps.result || gaps.data)
            && !is_duration
            && may_hold_data(table, roles, (at, spread))
            && !is_id();
        let is_needed = could_be_old(table, roles, spread)
            || could_be_amount((table, roles), calls, at)
            || calls.have_overlapped && is_everywhere;
        let may_go_on = table.map.checks_rivals || readings.is_empty();
        // What only describes an error, such as its class, cannot make that a success.
        let is_of_errors = spread.successes + spread.of_swaps == 0 && spread.answers == spread.rows;
        let is_covered = roles.are_standard
            || routes.contains(&at) && is_everywhere
            || is_of_errors && readings.is_empty()
            || may_go_on && is_told_by_values(table, at, is_everywhere, &readings);
        let is_result = may_hold_data && (gaps.result || holds_written_values(data, calls, at));
        let is_unclear = is_result
            || could_be_result && (spread.answers_to_reads == spread.rows || !is_harmless)
            || !is_harmless && (is_needed || !is_covered);
        if is_unclear && !table.map.is_rival {
            return Err(refusal((data, calls), (at, spread), &keys, &readings));
        }
        rivals.extend(may_hold_data.then(|| as_role(&column.path, Role::Result, "the result")));
        rivals.extend(as_arguments(roles, &column.path, spread).filter(|_| !is_incidental));
        rivals.extend(urls::with_parts(table, calls, at, readings));
    }
    rivals.extend(as_keys((data, calls, clock), &keys, &routes));
    rivals.extend(of_routes);
    Ok((rivals, left.into_iter().map(|(at, _)| at).collect()))
}

fn without_argument(table: &Table, left: &[(Col, &Column)], row: Row, gaps: &Gaps) -> Refusal {
    let here = left.iter().filter(|(at, _)| table.cell(row, *at).is_some());
    let places = here.flat_map(|(at, _)| table.lineage(*at));
    let choices = places.map(|at| Map::of_field(Role::Value, &table.columns[at].path));
    let choices = choices.chain((!gaps.result).then(zeros::of_values));
    let words = [
        "a write without a value",
        "a field that says what was written",
    ];
    Refusal::of(table, row, words, choices)
}

/// The readings in which the key is a field that only its name has made the node, or a further
/// part of the client. The fields with `routes` have their own.
fn as_keys(
    (data, calls, clock): (&Data, &Calls, &Clock),
    keys: &[&str],
    routes: &[Col],
) -> Vec<Rival> {
    let (table, roles) = (data.table, data.roles);
    let is_key = |value: &Value| value.as_name().is_some_and(unused::names_key);
    let clients = roles.all(Role::Process).iter().copied();
    let others = clients.clone().filter(|at| !table.columns[*at].all(is_key));
    let client = others.min_by_key(|at| Role::Process.rank(&table.columns[*at].name));
    let is_guessed = |at: &Col| roles.of(*at).is_some_and(|role| !table.map.names(role));
    let fields = clients
        .chain(roles.one(Role::Node))
        .filter(|at| Some(*at) != client && is_guessed(at) && !routes.contains(at));
    let fields = Vec::from_iter(fields.map(|at| (at, &table.columns[at])));
    let unused = watch::fields(data, calls, clock, &fields, client);
    let mut rivals = Vec::new();
    for (number, (at, column)) in fields.into_iter().enumerate() {
        for rival in Reading::offer(&column.path, unused.as_key(number, keys)) {
            let this = roles.entries_like(table, at);
            rivals.push(Rival { this, ..rival });
        }
    }
    rivals
}

/// Whether `readings` has all that the values of a field could mean. Something that only some calls
/// have may also be an argument, such as a lifetime, and an answer may be a version.
fn is_told_by_values(table: &Table, at: Col, is_everywhere: bool, readings: &[Reading]) -> bool {
    let column = &table.columns[at];
    let is_plain = |value: &Value| value.as_items().is_none() && !matches!(value, Value::Map(_));
    let is_answer = table
        .lineage(at)
        .any(|at| Role::Result.fits(&table.columns[at].name));
    let is_word = |value: &Value| lexicon::truth(value).is_some() || unused::is_words(value);
    // With one value, only its presence could be a key, and that does not tell what it means.
    let tells = |reading: &Reading| column.words.len() > 1 || !reading.is_excusing_key();
    let has_readings = readings.iter().any(tells) && (is_answer || column.all(is_word));
    let is_plain_everywhere =
        is_everywhere && column.all(is_plain) && !column.words.iter().any(unused::is_sentence);
    !unused::names_version(&column.name)
        && (has_readings || is_plain_everywhere || column.all(unused::names_node))
}

/// Whether each call, and not only each read, has another text in the field that no client wrote.
fn is_request_id(data: &Data, calls: &Calls, at: Col) -> bool {
    let mut seen = wrapped::written(data, calls);
    let has_new_text = |call: &Call| {
        let text = call.rows().find_map(|row| data.table.cell(row, at));
        text.is_some_and(|text| text.as_name().is_some() && seen.insert(text.identity()))
    };
    let is_update = |call: &Call| data.usage(call) != Usage::Reads;
    calls.all.iter().any(is_update) && calls.all.iter().all(has_new_text)
}

/// Whether several records have the same number or text in the field.
fn repeats(table: &Table, at: Col, column: &Column) -> bool {
    let values = (0..table.len()).filter_map(|row| Some(table.cell(row, at)?.identity()));
    column.all(|value| value.as_name().is_some() || value.as_int().is_some())
        && FxHashSet::from_iter(values).len() < column.filled
}

/// Whether the field has the time that each call took, in some unit.
fn is_duration((table, roles): (&Table, &Roles), calls: &Calls, clock: &Clock, at: Col) -> bool {
    let length = |call: &Call| {
        if roles.are_events {
            let time = |row| clock.exact((table, roles), row, Role::Time);
            return Some(time(call.answered()?)? - time(call.asked()?)?);
        }
        let span = clock.span((table, roles), call.answered()?).ok()?;
        Some(span.end? - span.start)
    };
    let mut latency = unused::Latency::default();
    let mut lengths = (calls.all.iter()).filter_map(|call| call.answered().zip(length(call)));
    lengths.all(|(row, length)| latency.see(length, table.cell(row, at))) && latency.fits()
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

fn spreads(table: &Table, calls: &Calls) -> Vec<Spread> {
    let mut spreads = vec![Spread::default(); table.columns.len()];
    let mut count = |row: Row, call: Option<&Call>| {
        let usage = call.map(|call| calls.functions.all[call.f as usize].usage);
        let answered = call.filter(|call| call.answered() == Some(row));
        let is_success = answered.is_some_and(|call| call.outcome == Meaning::Ok);
        for (column, value) in table.cells(row).filter(|(_, value)| !value.is_nil()) {
            let spread = &mut spreads[column];
            spread.first = if spread.rows == 0 { row } else { spread.first };
            spread.rows += 1;
            spread.requests += usize::from(call.is_some_and(|call| call.asked() == Some(row)));
            spread.answers += usize::from(answered.is_some());
            spread.successes += usize::from(is_success);
            spread.answers_to_reads += usize::from(is_success && usage == Some(Usage::Reads));
            let (is_swap, is_set) = (usage == Some(Usage::Swaps), !lexicon::is_zero(value));
            spread.of_swaps += usize::from(is_swap);
            spread.set_in_swaps += usize::from(is_set && is_swap);
            spread.set_elsewhere += usize::from(is_set && !is_swap);
        }
    };
    for call in &calls.all {
        call.rows().for_each(|row| count(row, Some(call)));
    }
    calls.strays.iter().for_each(|row| count(*row, None));
    spreads
}

/// Whether the field's name, or that of an object around it, says that it is no part of the call.
fn is_incidental(table: &Table, roles: &Roles, at: Col) -> bool {
    let name = &table.columns[at].name;
    let mut around = table.lineage(at).map(|at| &table.columns[at].name);
    around.any(|name| unused::is_incidental(name))
        || lexicon::is_message(name) && roles.has(Role::Status)
}

/// Whether the field could have what reads have returned. An object such as `response` is named
/// like a time, which says nothing about its members.
fn may_hold_data(table: &Table, roles: &Roles, (at, spread): (Col, &Spread)) -> bool {
    let column = &table.columns[at];
    let names = table.lineage(at).map(|at| &table.columns[at].name);
    let mut within = names.take_while(|name| !Role::Result.fits(name));
    let is_incidental = within.any(|name| unused::is_incidental(name))
        || lexicon::is_message(&column.name) && roles.has(Role::Status);
    spread.answers_to_reads > 0 && column.words.len() > 1 && !is_incidental
}

/// Whether reads have a written value in the field, and no write has anything in it.
fn holds_written_values(data: &Data, calls: &Calls, at: Col) -> bool {
    let of_usage = |usage| {
        calls
            .all
            .iter()
            .filter(move |call| data.usage(call) == usage)
    };
    let filled = |call: &Call| {
        let cell = data.table.cell(call.answered()?, at);
        cell.filter(|value| !lexicon::is_zero(value))
            .map(Value::identity)
    };
    let arguments = of_usage(Usage::Writes).filter_map(|call| data.argument(call).ok());
    let written = FxHashSet::from_iter(arguments.map(|argument| argument.identity()));
    of_usage(Usage::Writes).all(|call| filled(call).is_none())
        && (of_usage(Usage::Reads).filter_map(filled)).any(|value| written.contains(&value))
}

/// The readings in which a field that only compare-and-sets fill is their old or their new value.
fn as_arguments(roles: &Roles, path: &str, spread: &Spread) -> impl Iterator<Item = Rival> {
    let is_of_swaps = spread.set_in_swaps > 0 && spread.set_elsewhere == 0;
    let vacant = [Role::Old, Role::New]
        .into_iter()
        .filter(move |role| is_of_swaps && !roles.has(*role));
    vacant.map(|role| as_role(path, role, "an argument of a compare-and-set"))
}

fn as_role(path: &str, role: Role, what: &str) -> Rival {
    Rival {
        question: format!("whether `{path}` is {what}"),
        this: Map::of_field(Role::Ignore, path),
        other: Map::of_field(role, path),
        is_stricter: false,
    }
}

fn refusal(
    (data, calls): (&Data, &Calls),
    (at, spread): (Col, &Spread),
    keys: &[&str],
    readings: &[Reading],
) -> Refusal {
    let (table, roles) = (data.table, data.roles);
    let column = &table.columns[at];
    // No read of such a store returns an object, so that option would accuse it.
    let has_only_plain_values = wrapped::stores_plain_values(data, calls)
        && calls
            .all
            .iter()
            .any(|call| data.usage(call) == Usage::Writes);
    let may_be_whole = |at: Col| {
        let mut all = (0..table.len()).flat_map(|row| parts::of(table, row, at));
        let is_member = |part: parts::Part| part.path.ends_with(char::is_alphabetic);
        !has_only_plain_values || !all.any(is_member)
    };
    let is_flag = column.all(|value| lexicon::truth(value).is_some());
    let is_answer = spread.answers > 0;
    let could_be = |role: &Role| match role {
        Role::Key | Role::Process => !roles.has(*role),
        Role::Id => roles.are_events && !roles.has(*role),
        Role::Time => roles.are_events && !roles.has(*role) && column.holds_times(),
        Role::Result | Role::Error => is_answer && may_be_whole(at),
        Role::Status => is_answer && column.has_few_words() && may_be_whole(at),
        Role::Found | Role::Applied => is_answer && is_flag,
        Role::Version => is_answer && unused::names_version(&column.name),
        Role::Value | Role::Old | Role::New => {
            column.all(|v| !matches!(v, Value::Bool(_)))
                && (spread.answers_to_reads == 0 || may_be_whole(at))
        }
        role => *role == Role::Ignore,
    };
    let roles = Role::all().filter(could_be);
    let choices = roles.map(|role| Map::of_field(role, &column.path));
    let around = column.parent.filter(|at| is_answer && may_be_whole(*at));
    let around = around.map(|around| Map::of_field(Role::Result, &table.columns[around].path));
    let rows = (0..table.len()).filter(|_| is_answer);
    let parts = rows
        .map(|row| parts::of(table, row, at))
        .find(|parts| !parts.is_empty());
    let is_plain =
        column.all(|value| value.as_items().is_none() && !matches!(value, Value::Map(_)));
    let may_be_part = !keys.is_empty() && spread.requests > 0 && is_plain;
    let further_key = may_be_part.then(|| unused::key_with(keys, &column.path));
    let names_key =
        |part: &parts::Part| Role::Key.fits(part.path.rsplit('.').next().unwrap_or_default());
    let parts = parts.into_iter().flatten().filter(|part| !names_key(part));
    let choices = parts
        .map(|part| Map::of_field(Role::Result, &part.path))
        .chain(readings.iter().filter_map(Reading::with_failures))
        .chain(further_key)
        .chain(choices)
        .chain(around);
    let found = format!("the field `{}` could change the verdict", column.path);
    Refusal::of(
        table,
        spread.first,
        [&found, "to know what it is for"],
        choices,
    )
}
