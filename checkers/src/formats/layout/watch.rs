//! Shows the calls of a table to the rule for [unused](crate::formats::unused) fields.

use std::borrow::Cow;

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::data::Data;
use super::table::{Col, Column, Row};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::unused::{self, End, Event, Unused};
use crate::history::Value;

/// Watches these fields. `client` is a field that tells the clients apart by itself.
pub(super) fn fields(
    data: &Data,
    calls: &Calls,
    clock: &Clock,
    left: &[(Col, &Column)],
    client: Option<Col>,
) -> Unused {
    let mut unused = Unused::default();
    if left.is_empty() {
        return unused;
    }
    let mut numbers = vec![None; data.table.columns.len()];
    for (at, column) in left {
        numbers[*at] = Some(unused.add(&column.path, &column.name));
    }
    records((data, calls, clock), client, &mut unused, |row, _| {
        let cells = data.table.cells(row).filter(|(_, value)| !value.is_nil());
        let values = cells.filter_map(|(at, value)| Some((numbers[at]?, Cow::Borrowed(value))));
        Some(values.collect())
    });
    unused
}

/// Shows the records of all calls in the order of the file, each with the `values` of its fields.
/// A record without any such list is left out.
pub(super) fn records<'v>(
    (data, calls, clock): (&Data, &Calls, &Clock),
    client: Option<Col>,
    unused: &mut Unused,
    values: impl Fn(Row, &Call) -> Option<Vec<(usize, Cow<'v, Value>)>>,
) {
    let (table, roles) = (data.table, data.roles);
    let records = calls
        .all
        .iter()
        .flat_map(|call| call.rows().map(move |row| (row, call)));
    let mut records = Vec::from_iter(records);
    records.sort_unstable_by_key(|(row, _)| *row);
    for (row, call) in records {
        let Some(values) = values(row, call) else {
            continue;
        };
        let f = &calls.functions.all[call.f as usize].name;
        // The false that the map takes for a missing key may come with a refusal too.
        let has_succeeded = call.outcome == Meaning::Ok
            || call.outcome == Meaning::Absent && table.map.if_false(f) == Some(Meaning::Absent);
        let result = (call.answered() == Some(row) && has_succeeded).then(|| {
            let steps = data.argument(call).ok().filter(|_| f == "txn");
            data.result(call, &steps.unwrap_or_default())
                .unwrap_or_default()
        });
        let end = match &result {
            _ if call.answered() != Some(row) => End::NotYet,
            Some(result) => End::Success {
                is_stated: roles.type_decides(table, row)
                    || roles.cell(table, row, Role::Status).is_some(),
                has_result: !lexicon::is_zero(result),
            },
            None => End::NoSuccess,
        };
        let begins = call.asked() == Some(row);
        let argument = roles
            .cell(table, row, Role::Value)
            .filter(|_| begins && end == End::NotYet || f == "txn");
        let mut times = [Role::Time, Role::Start, Role::End].into_iter();
        let named = client.and_then(|at| lexicon::process(table.cell(row, at)?));
        let key = result.as_ref().and_then(|_| data.key(call).ok()?);
        let sends_data = f != "txn" && data.usage(call) != Usage::Reads;
        let sent =
            (result.is_some() && sends_data).then(|| data.argument(call).unwrap_or_default());
        let event = Event {
            client: named.unwrap_or(if calls.lack_clients { row as i64 } else { call.client }),
            f,
            begins,
            end,
            time: times.find_map(|role| clock.exact((table, roles), row, role)),
            holds_keys: argument.is_some_and(|argument| unused::holds_keys(f, argument)),
            key: key.as_ref(),
            data: sent.as_ref().or(result.as_ref()),
        };
        let values = values.iter().map(|(number, value)| (*number, &**value));
        unused.see(event, &Vec::from_iter(values));
    }
}
