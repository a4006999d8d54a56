//! Accounts for the fields that hold [routes](crate::formats::routes).
//!
//! Each part of a route is an unused field of its own. If the key could be in a route, and the
//! functions do not agree on one, the file is refused.

use std::borrow::Cow;

use rustc_hash::{FxHashMap, FxHashSet};

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::data::Data;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use super::watch;
use crate::formats::lexicon::Role;
use crate::formats::map::{Map, Rival, word_of};
use crate::formats::routes::{self, Request, Route, Routes};
use crate::formats::unused::{self, Reading, Unused};
use crate::history::Value;

/// The most parts of the routes in one field that are told apart.
const PARTS_MAX: usize = 64;

/// A field with routes, and the calls that have one.
struct Field<'t> {
    at: Col,
    first: Row,
    requests: Vec<Request<'t>>,
    routes: Routes,
    /// Whether the texts are paths that the functions share, so that each is a key as it stands.
    are_keys: bool,
}

fn request<'t>(table: &'t Table, calls: &'t Calls, call: &Call, at: Col) -> Option<Request<'t>> {
    let text = call.rows().find_map(|row| table.cell(row, at)?.as_name())?;
    let function = &calls.functions.all[call.f as usize];
    Some((function.name_in_map(), Route::of(text)?))
}

impl<'t> Field<'t> {
    /// Most calls of some function must have a route.
    fn of(table: &'t Table, calls: &'t Calls, at: Col) -> Option<Field<'t>> {
        let mut words = table.columns[at].words.iter();
        words.find_map(|word| Route::of(word.as_name()?))?;
        let (mut requests, mut first, mut balances) = (Vec::new(), None, FxHashMap::default());
        for call in &calls.all {
            let request = request(table, calls, call, at);
            *balances.entry(call.f).or_insert(0) += if request.is_some() { 1 } else { -1 };
            first = first.or(request.and(call.rows().next()));
            requests.extend(request);
        }
        balances.into_values().find(|balance| *balance > 0)?;
        let are_routes = routes::are_routes(&requests) || routes::keep_reads_apart(&requests);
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

    /// The names of the parts that vary among the calls of a function.
    fn varying_parts(&self) -> Vec<Cow<'t, str>> {
        let mut firsts = FxHashMap::<&str, Vec<_>>::default();
        let mut names = Vec::new();
        for (f, route) in &self.requests {
            let parts = Vec::from_iter(route.parts());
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

    /// The entries that make one of those parts the key.
    fn as_keys(&self, table: &Table) -> impl Iterator<Item = Map> {
        let path = &table.columns[self.at].path;
        let parts = self.varying_parts().into_iter();
        parts.map(move |name| Map::of_field(Role::Key, &format!("{path}.{name}")))
    }

    /// Offers each part as the key, and the whole field in each of these roles.
    fn refusal(&self, table: &Table, roles: &[Role]) -> Refusal {
        let path = &table.columns[self.at].path;
        let parts = self.as_keys(table);
        let whole = roles.iter().map(|role| Map::of_field(*role, path));
        let found = format!("routes in `{path}` that do not show which of their parts is the key");
        let expected = "to know the segment, counted from 0, or the parameter; if it differs by \
                        function, pass one for each, or log the key in a field of its own";
        Refusal::of(table, self.first, [&found, expected], whole.chain(parts))
    }

    /// The readings in which the whole route, or one of its parts, is a further part of the key.
    fn rivals(&self, (data, calls, clock): (&Data, &Calls, &Clock), keys: &[&str]) -> Vec<Rival> {
        let (table, column) = (data.table, &data.table.columns[self.at]);
        let is_key = data.roles.of(self.at) == Some(Role::Key);
        let is_whole_open = !is_key
            && !self.are_keys
            && !self.has_named_part(table)
            && self.routes.agree(&self.requests);
        let path_of = |name: &str| format!("{}.{name}", column.path);
        let mut names = self.varying_parts();
        names.retain(|name| table.find(&path_of(name)).is_none());
        let mut unused = Unused::default();
        // A name such as `endpoint` speaks of the host, which is left out.
        let whole = unused.add(&column.path, "route");
        let numbered = names.iter().map(|name| unused.add(&path_of(name), name));
        let numbers = Vec::from_iter(numbered);
        watch::records((data, calls, clock), None, &mut unused, |row, call| {
            let request = request(table, calls, call, self.at);
            let Some(request) = request.filter(|_| call.asked() == Some(row)) else {
                return Vec::new();
            };
            let mut used = if is_key { self.routes.parts_of_key(request) } else { Vec::new() };
            let key = data.key(call).ok().flatten().unwrap_or_default();
            let key = word_of(&key);
            used.push(&key);
            let parts = request.1.parts().filter(|(_, text)| !used.contains(text));
            let parts = parts.filter_map(|(name, text)| {
                let number = numbers[names.iter().position(|own| *own == name)?];
                // A segment beside the key is likely its directory, even if it is a number.
                let is_directory = !keys.is_empty()
                    && name.parse::<usize>().is_ok()
                    && !unused::names_node(&Value::str(text));
                Some((number, as_value(text, is_directory)))
            });
            let is_path = !self.routes.has_only_parameters();
            let own_key = is_whole_open.then(|| self.routes.key(request));
            let own_key = own_key.filter(|own| *own != key);
            let values = parts.chain(own_key.map(|own| (whole, as_value(&own, is_path))));
            Vec::from_iter(values.map(|(number, value)| (number, Cow::Owned(value))))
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
        rivals
    }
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
    let Some(field) = Field::of(table, calls, at) else {
        return rivals;
    };
    let parts = Vec::from_iter(field.as_keys(table).map(|key| key.option()));
    let is_of_key = |rival: &&mut Rival| parts.len() > 1 && rival.other.names(Role::Key);
    for rival in rivals.iter_mut().filter(is_of_key) {
        rival.question += &format!(" (a part of it would be {})", parts.join(" or "));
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
) -> Settled<(Vec<Rival>, Vec<Col>)> {
    let (table, roles) = (data.table, data.roles);
    let node = roles.one(Role::Node);
    let left = roles.left(table).into_iter().map(|(at, _)| at);
    let fields = left
        .chain(node.filter(|_| !table.map.names(Role::Node)))
        .chain(roles.routes.iter().map(|(at, _)| *at));
    let holds_keys = |call: &Call| {
        let f = &calls.functions.all[call.f as usize].name;
        (data.argument(call)).is_ok_and(|argument| unused::holds_keys(f, &argument))
    };
    let (mut rivals, mut columns) = (Vec::new(), Vec::new());
    for field in fields.filter_map(|at| Field::of(table, calls, at)) {
        let own = field.rivals((data, calls, clock), keys);
        let is_unchecked = !table.map.checks_rivals && !roles.are_standard && !own.is_empty();
        let lacks_key = keys.is_empty() && !calls.all.iter().any(holds_keys);
        let is_unclear = || {
            if field.are_keys {
                return routes::keep_functions_apart(&field.requests);
            }
            is_unchecked || field.routes.may_hide_key(&field.requests)
        };
        if lacks_key && is_unclear() {
            let has_key = field.routes.agree(&field.requests);
            let whole = if has_key { &[Role::Ignore, Role::Key][..] } else { &[Role::Ignore] };
            return Err(field.refusal(table, whole));
        }
        rivals.extend(own);
        columns.extend((!field.are_keys || field.has_named_part(table)).then_some(field.at));
    }
    Ok((rivals, columns))
}
