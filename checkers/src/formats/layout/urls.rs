//! Accounts for the fields that hold [routes](crate::formats::routes).
//!
//! Each part of a route is an unused field of its own. If the key could be in a route, and the
//! functions do not agree on one, the verdict is withheld.

use std::borrow::Cow;

use rustc_hash::{FxHashMap, FxHashSet};

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::data::Data;
use super::guesses::Doubt;
use super::keys::only_member;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use super::watch;
use crate::formats::lexicon::{Meaning, Role, Usage};
use crate::formats::map::{Map, Rival, word_of};
use crate::formats::routes::{self, KeyEvidence, PARTS_MAX, Request, Route, Routes, Sent};
use crate::formats::unused::{self, Reading, Unused};
use crate::history::Value;

const BY_FUNCTION: &str =
    "if it differs by function, pass one for each, or log the key in a field of its own";

/// The parts of a route, with their names.
type Parts<'t> = Vec<(Cow<'t, str>, &'t str)>;

/// A field with routes, and the calls that have one.
struct Field<'t> {
    at: Col,
    first: Row,
    /// Each is here at most twice, which is enough to show that it repeats.
    requests: Vec<Request<'t>>,
    routes: Routes,
    /// Whether the texts are paths that the functions share, so that each is a key as it stands.
    are_keys: bool,
}

fn request<'t>(table: &'t Table, calls: &'t Calls, call: &Call, at: Col) -> Option<Request<'t>> {
    let text = call.rows().find_map(|row| table.cell(row, at)?.as_name())?;
    let function = &calls.functions.all[call.f as usize];
    Some((function.name_in_map(), Route::among_others(text)?))
}

impl<'t> Field<'t> {
    /// Most calls of some function must have a route.
    fn of(table: &'t Table, calls: &'t Calls, at: Col) -> Option<Field<'t>> {
        let mut words = table.columns[at].words.iter();
        words.find_map(|word| Route::of(word.as_name()?))?;
        let (mut requests, mut first, mut balances) = (Vec::new(), None, FxHashMap::default());
        let mut counts = FxHashMap::default();
        for call in &calls.all {
            let request = request(table, calls, call, at);
            *balances.entry(call.f).or_insert(0) += if request.is_some() { 1 } else { -1 };
            first = first.or(request.and(call.rows().next()));
            let is_needed = |(f, route): &Request<'t>| {
                let count = counts.entry((*f, route.text)).or_insert(0);
                *count += 1;
                *count <= 2
            };
            requests.extend(request.filter(is_needed));
        }
        balances.into_values().find(|balance| *balance > 0)?;
        let are_routes = routes::are_routes(&requests)
            || routes::keep_reads_apart(&requests)
                && !unused::names_tenant(&table.columns[at].name);
        Some(Field {
            at,
            are_keys: !are_routes,
            first: first?,
            routes: Routes::of(&requests),
            requests,
        })
    }

    fn has_named_part(&self, table: &Table) -> bool {
        (table.columns.iter()).any(|part| part.parent == Some(self.at))
    }

    fn varying_parts(&self) -> Vec<Cow<'t, str>> {
        varying_names(
            self.requests
                .iter()
                .map(|(f, route)| (*f, route.parts().collect())),
        )
    }

    /// The key of a call, and the parts of its route that are no parts of that.
    fn key_and_rest(
        &self,
        data: &Data,
        call: &Call,
        request: Request<'t>,
        has_pairs: bool,
    ) -> (String, Parts<'t>) {
        let in_pair = || data.argument(call).ok()?.as_items()?.first().cloned();
        let key = data.key(call).ok().flatten();
        let key = key.or_else(|| has_pairs.then(in_pair)?);
        let key = word_of(&key.unwrap_or_default()).into_owned();
        let is_key = data.roles.of(self.at) == Some(Role::Key);
        let mut used = if is_key { self.routes.parts_of_key(request) } else { Vec::new() };
        used.extend(key.split('/').chain([&*key]));
        let rest = request.1.parts().filter(|(_, text)| !used.contains(text));
        let rest = rest.collect();
        (key, rest)
    }

    /// The parts that vary beside the key, and that the map does not name.
    fn open_parts(&self, data: &Data<'t>, calls: &'t Calls, has_pairs: bool) -> Vec<Cow<'t, str>> {
        let beside_keys = varying_names(calls.all.iter().filter_map(|call| {
            let request = request(data.table, calls, call, self.at)?;
            let (_, rest) = self.key_and_rest(data, call, request, has_pairs);
            Some((request.0, rest))
        }));
        let path = &data.table.columns[self.at].path;
        let is_named = |name: &str| data.table.find(&format!("{path}.{name}")).is_some();
        let mut names = self.varying_parts();
        names.retain(|name| beside_keys.contains(name) && !is_named(name));
        names
    }

    fn hidden_key(&self, data: &Data, calls: &Calls) -> Option<KeyEvidence> {
        if self.are_keys {
            return routes::keep_functions_apart(&self.requests).then_some(KeyEvidence::Weak);
        }
        let mut sent = Sent::default();
        for argument in calls.all.iter().filter_map(|call| data.argument(call).ok()) {
            sent.has_objects |= only_member(&argument).is_some();
            let values = argument
                .as_items()
                .unwrap_or(std::slice::from_ref(&argument));
            sent.values
                .extend(values.iter().map(|value| word_of(value).into_owned()));
        }
        let mut reads = (calls.all.iter()).filter(|call| data.usage(call) == Usage::Reads);
        let has_data = |call: &Call| {
            data.result(call, &Value::Nil)
                .is_ok_and(|result| !result.is_nil())
        };
        // Keys that never repeat look like the IDs of requests, but no read finds them.
        let may_be_unique = !reads.any(has_data)
            && self.routes.has_segments()
            && !self.routes.agree(&self.requests);
        KeyEvidence::of(&self.routes, &self.requests, &sent)
            .or(may_be_unique.then_some(KeyEvidence::Weak))
    }

    /// The entries that make a part that varies the key.
    fn as_keys(&self, table: &Table) -> impl Iterator<Item = Map> {
        let path = &table.columns[self.at].path;
        let parts = self.varying_parts().into_iter();
        parts.map(move |name| Map::of_field(Role::Key, &format!("{path}.{name}")))
    }

    /// Adds the parts to the questions whether the whole field is the key.
    fn name_parts<'r>(&self, table: &Table, rivals: impl Iterator<Item = &'r mut Rival>) {
        let parts = Vec::from_iter(self.as_keys(table).map(|key| key.option()));
        for rival in rivals.filter(|rival| parts.len() > 1 && rival.other.names(Role::Key)) {
            rival.question += &format!(" (a part of it would be {})", parts.join(" or "));
        }
    }

    /// Each part as the key, after the whole field in each of these roles.
    fn choices(&self, table: &Table, roles: &[Role]) -> Vec<Map> {
        let path = &table.columns[self.at].path;
        let whole = roles.iter().map(|role| Map::of_field(*role, path));
        whole.chain(self.as_keys(table)).collect()
    }

    fn refusal(&self, table: &Table, roles: &[Role]) -> Refusal {
        let path = &table.columns[self.at].path;
        let found = format!("routes in `{path}` that do not show which of their parts is the key");
        let expected =
            format!("to know the segment, counted from 0, or the parameter; {BY_FUNCTION}");
        Refusal::of(
            table,
            self.first,
            [&found, &expected],
            self.choices(table, roles),
        )
    }

    fn doubt(&self, table: &Table, roles: &[Role], evidence: KeyEvidence) -> Doubt {
        let path = &table.columns[self.at].path;
        let options =
            Vec::from_iter(self.choices(table, roles).iter().map(Map::option)).join(" or ");
        Doubt {
            reason: format!(
                "the routes in `{path}` do not show which of their parts is the key. Pass \
                 {options}, where segments are counted from 0; {BY_FUNCTION}"
            ),
            is_of_valid_too: evidence == KeyEvidence::Strong,
        }
    }

    /// The readings in which the whole route, or one of its parts, is a further part of the key.
    fn rivals(
        &self,
        (data, calls, clock): (&Data<'t>, &'t Calls, &Clock),
        keys: &[&str],
    ) -> Vec<Rival> {
        let (table, column) = (data.table, &data.table.columns[self.at]);
        let is_key = data.roles.of(self.at) == Some(Role::Key);
        // Keys in invocations are tried as they stand, like any other field.
        let has_route = |row: Row| table.cell(row, self.at).is_some();
        let is_asked = calls.all.iter().filter_map(Call::asked).any(has_route);
        let is_whole_open = !is_key
            && !(self.are_keys && is_asked)
            && !self.has_named_part(table)
            && self.routes.agree(&self.requests);
        let path_of = |name: &str| format!("{}.{name}", column.path);
        let has_pairs = have_keys_in_values(data, calls);
        let mut names = self.open_parts(data, calls, has_pairs);
        // The whole route finds that segment, wherever each function has it.
        if is_whole_open && (self.requests.iter()).all(|own| self.routes.has_key_in_segment(*own)) {
            names.retain(|name| name.parse::<usize>().is_err());
        }
        let mut unused = Unused::default();
        // A name such as `endpoint` speaks of the host, which is left out.
        let whole = unused.add(&column.path, "route");
        let numbered = names.iter().map(|name| unused.add(&path_of(name), name));
        let numbers = Vec::from_iter(numbered);
        watch::records((data, calls, clock), None, &mut unused, |row, call| {
            let request = request(table, calls, call, self.at);
            let Some(request) = request.filter(|_| call.asked() == Some(row)) else {
                // A call that was never sent or answered may lack its route.
                return (request.is_some() || call.outcome == Meaning::Ok).then(Vec::new);
            };
            let (key, rest) = self.key_and_rest(data, call, request, has_pairs);
            let parts = rest.into_iter().filter_map(|(name, text)| {
                let number = numbers[names.iter().position(|own| *own == name)?];
                // A segment beside the key is likely its directory, even if it is a number.
                let is_directory = (has_pairs || !keys.is_empty())
                    && name.parse::<usize>().is_ok()
                    && !unused::names_node(&Value::str(text));
                Some((number, as_value(text, is_directory)))
            });
            let is_path = !self.routes.has_only_parameters();
            let own_key = is_whole_open.then(|| self.routes.key(request));
            let own_key = own_key.filter(|own| *own != key);
            let values = parts.chain(own_key.map(|own| (whole, as_value(&own, is_path))));
            Some(Vec::from_iter(
                values.map(|(number, value)| (number, Cow::Owned(value))),
            ))
        });
        let paths = names.iter().map(|name| path_of(name));
        let fields = [(whole, column.path.clone())].into_iter();
        let offer =
            |(number, path): (usize, String)| Reading::offer(&path, unused.as_key(number, keys));
        let fields = fields.chain(numbers.iter().copied().zip(paths));
        let mut rivals = Vec::from_iter(fields.flat_map(offer));
        // A path may name a node's record or the node that serves it, which must not accuse.
        let of_whole = Map::of_field(Role::Ignore, &column.path);
        let has_only_nodes = self.routes.has_only_nodes();
        rivals.retain(|rival| !(has_only_nodes && rival.is_stricter && rival.this == of_whole));
        self.name_parts(
            table,
            rivals.iter_mut().filter(|rival| rival.this == of_whole),
        );
        rivals
    }
}

/// The names of the parts that vary among the calls of a function.
fn varying_names<'t>(calls: impl Iterator<Item = (&'t str, Parts<'t>)>) -> Vec<Cow<'t, str>> {
    let mut firsts = FxHashMap::<&str, Parts>::default();
    let mut names = Vec::new();
    for (f, parts) in calls {
        let first = firsts.entry(f).or_insert_with(|| parts.clone());
        let added = parts.iter().filter(|part| !first.contains(part));
        for (name, _) in added.chain(first.iter().filter(|part| !parts.contains(part))) {
            if !names.contains(name) && names.len() < PARTS_MAX {
                names.push(name.clone());
            }
        }
    }
    names
}

fn have_keys_in_values(data: &Data, calls: &Calls) -> bool {
    calls.all.iter().any(|call| {
        let f = &calls.functions.all[call.f as usize].name;
        (data.argument(call)).is_ok_and(|argument| unused::holds_keys(f, &argument))
    })
}

/// A part of a path is more likely a key than a parameter is, and its spelling says so.
fn as_value(text: &str, is_path: bool) -> Value {
    // With its spaces, a key would pass for a message.
    let text = word_of(&routes::value_of(text)).replace(' ', "+");
    let value = routes::value_of(&text);
    if !is_path {
        return value;
    }
    Value::str(&format!("/{}", text.trim_start_matches('/')))
}

/// Offers the readings of a field. The question whether a path is the key also names its parts.
pub(super) fn with_parts(
    table: &Table,
    calls: &Calls,
    at: Col,
    readings: Vec<Reading>,
) -> Vec<Rival> {
    let mut rivals = Reading::offer(&table.columns[at].path, readings);
    if let Some(field) = Field::of(table, calls, at) {
        field.name_parts(table, rivals.iter_mut());
    }
    rivals
}

/// Refuses a function whose routes all lack the parts that the map names as the key.
fn require_parts((table, roles): (&Table, &Roles), calls: &Calls) -> Settled<()> {
    let keys = roles.all(Role::Key);
    let mut fields = keys.iter().filter_map(|at| table.columns[*at].parent);
    let Some(field) = fields.find_map(|at| Field::of(table, calls, at)) else {
        return Ok(());
    };
    let has_key = |row| keys.iter().any(|at| table.whole(row, *at).is_some());
    let keyed = calls.all.iter().filter(|call| call.rows().any(has_key));
    let keyed = FxHashSet::from_iter(keyed.map(|call| call.f));
    let mut lacking = calls.all.iter().filter(|call| !keyed.contains(&call.f));
    let Some(row) = lacking.find_map(Call::asked) else {
        return Ok(());
    };
    let words = [
        "a function that never has a key",
        "a part of its route for each function, or the key in a field of its own",
    ];
    let mut choices = Vec::from_iter(field.as_keys(table));
    choices.retain(|part| !table.map.fields.contains(&part.fields[0]));
    choices
        .iter_mut()
        .for_each(|part| part.add(&roles.entries_like(table, keys[0])));
    Err(Refusal::of(table, row, words, choices))
}

/// The fields of the key that hold routes. One that is named like a key may hold URLs as data.
pub(super) fn of_key(
    (table, roles): (&Table, &Roles),
    calls: &Calls,
) -> Settled<Vec<(Col, Routes)>> {
    require_parts((table, roles), calls)?;
    let mut all = Vec::new();
    let fields = roles.all(Role::Key).iter().copied();
    let fields = fields.filter(|at| !Role::Key.fits(&table.columns[*at].name));
    let fields = fields.filter_map(|at| Field::of(table, calls, at));
    for field in fields.filter(|field| !field.are_keys) {
        if !field.routes.agree(&field.requests) {
            return Err(field.refusal(table, &[]));
        }
        all.push((field.at, field.routes));
    }
    Ok(all)
}

/// Returns the readings that take a key from a route, and the fields that have no others.
pub(super) fn settle(
    (data, calls, clock): (&Data, &Calls, &Clock),
    keys: &[&str],
    doubts: &mut Vec<Doubt>,
) -> Settled<(Vec<Rival>, Vec<Col>)> {
    let (table, roles) = (data.table, data.roles);
    let node = roles.one(Role::Node);
    let left = roles.left(table).into_iter().map(|(at, _)| at);
    let fields = left
        .chain(node.filter(|_| !table.map.names(Role::Node)))
        .chain(roles.routes.iter().map(|(at, _)| *at));
    let (mut rivals, mut columns) = (Vec::new(), Vec::new());
    for field in fields.filter_map(|at| Field::of(table, calls, at)) {
        let own = field.rivals((data, calls, clock), keys);
        let lacks_key = keys.is_empty() && !have_keys_in_values(data, calls);
        let hidden = lacks_key.then(|| field.hidden_key(data, calls)).flatten();
        let may_be_key = hidden.is_some() || lacks_key && !field.are_keys && !own.is_empty();
        let whole = || {
            let has_key = field.routes.agree(&field.requests);
            if has_key { &[Role::Ignore, Role::Key][..] } else { &[Role::Ignore] }
        };
        if may_be_key && !table.map.checks_rivals && !roles.are_standard {
            return Err(field.refusal(table, whole()));
        }
        doubts.extend(hidden.map(|hidden| field.doubt(table, whole(), hidden)));
        rivals.extend(own);
        columns.extend((!field.are_keys || field.has_named_part(table)).then_some(field.at));
    }
    Ok((rivals, columns))
}
