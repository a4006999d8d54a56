//! Finds the calls that lack or repeat their keys, and the responses that have another key than
//! their request.

use rustc_hash::{FxHashMap, FxHashSet};

use super::calls::{Call, Calls, DefaultKey};
use super::failures::error_of;
use super::guesses::Doubt;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::roles::uses::is_key_of_answer;
use super::table::{Col, Table, opened};
use crate::formats::lexicon::{Meaning, Role, Usage, are_accumulating, is_zero};
use crate::formats::map::{Map, word_of};
use crate::formats::unused::names_tenant;
use crate::history::{Op, OpType, Value};

fn cells<'a>(table: &'a Table, call: &'a Call, at: Col) -> impl Iterator<Item = &'a Value> {
    let cells = call.rows().filter_map(move |row| table.cell(row, at));
    cells.filter(|key| key.as_name() != Some(""))
}

/// Whether a request's key is this one, or a path such as `/kv/a` that ends with it.
fn names(own: &Value, key: &Value) -> bool {
    let path = own.as_name().filter(|text| text.contains('/'));
    own == key
        || path
            .and_then(|path| path.strip_suffix(&*word_of(key)))
            .is_some_and(|rest| rest.ends_with(['/', '=']))
}

/// Whether every call has this field, and mostly one path in it for each key of the responses.
fn is_path_of_key(table: &Table, calls: &Calls, at: Col, answered: Col) -> bool {
    let (mut paths, mut balance) = (FxHashMap::default(), 0);
    for call in &calls.all {
        let Some(path) = cells(table, call, at).next() else {
            return false;
        };
        for key in cells(table, call, answered) {
            balance += if names(path, key) { 1 } else { -1 };
            if names(path, key) && *paths.entry(key.identity()).or_insert(path) != path {
                return false;
            }
        }
    }
    balance > 0
}

fn is_in_answer(table: &Table, at: Col) -> bool {
    let mut names = table.lineage(at).map(|at| &table.columns[at].name);
    names.any(|name| Role::Result.fits(name) || is_key_of_answer(name))
}

/// The field of the key, if only responses have one.
fn only_answered(table: &Table, roles: &Roles) -> Option<Col> {
    let are_answered = roles
        .all(Role::Key)
        .iter()
        .all(|at| is_in_answer(table, *at));
    (roles.one(Role::Key)).filter(|_| are_answered && !table.map.names(Role::Key))
}

/// A response without data, such as a 404, need not repeat the key. Refuses a call that then has
/// none, unless it has neither changed nor shown anything.
pub(super) fn require((table, roles): (&Table, &Roles), calls: &Calls) -> Settled<()> {
    let Some(answered) = only_answered(table, roles) else {
        return Ok(());
    };
    let lacks_key = |call: &&Call| {
        let reads = calls.functions.all[call.f as usize].usage == Usage::Reads;
        let is_void = call.outcome == Meaning::Fail || reads && call.outcome == Meaning::Info;
        let mut keys = roles.all(Role::Key).iter();
        !is_void && keys.all(|at| call.rows().all(|row| table.cell(row, *at).is_none()))
    };
    let mut lacking = calls.all.iter().filter(lacks_key);
    let Some((row, call)) = lacking.find_map(|call| Some((call.rows().next()?, call))) else {
        return Ok(());
    };
    let fields = roles.left(table).into_iter();
    let fields =
        fields.filter(|(at, _)| cells(table, call, *at).any(|own| own.as_name().is_some()));
    let choices = fields.map(|(_, column)| Map::of_field(Role::Key, &column.path));
    let found = format!("a call without `{}`", table.columns[answered].path);
    Err(Refusal::of(
        table,
        row,
        [&found, "a key in every request"],
        choices,
    ))
}

fn is_keyed((table, roles): (&Table, &Roles), call: &Call) -> bool {
    let mut parts = roles.all(Role::Key).iter();
    parts.any(|at| cells(table, call, *at).next().is_some())
}

/// Whether the call is a transaction or a transfer, which has further keys in its value.
fn spans_keys((table, roles): (&Table, &Roles), calls: &Calls, call: &Call) -> bool {
    let mut values = (call.rows()).filter_map(|row| roles.cell(table, row, Role::Value));
    ["txn", "transfer"].contains(&&*calls.functions.all[call.f as usize].name)
        || values.any(|value| matches!(value.as_items(), Some([Value::List(_), ..])))
}

/// The checkers of transactions need a key in every call or in none. The others take the calls
/// without one for an object of their own.
///
/// A field that is named like a key has no default, and a function that never has a key may be for
/// all objects.
pub(super) fn default_key((table, roles): (&Table, &Roles), calls: &Calls) -> DefaultKey {
    if !(calls.all.iter()).any(|call| spans_keys((table, roles), calls, call)) {
        return DefaultKey::Never;
    }
    let parts = roles.all(Role::Key);
    let has_key = |call: &&Call| is_keyed((table, roles), call);
    let keyed = FxHashSet::from_iter(calls.all.iter().filter(has_key).map(|call| call.f));
    let shows_default =
        |call: &Call| call.outcome == Meaning::Ok && keyed.contains(&call.f) && !has_key(&call);
    if keyed.is_empty() || (parts.iter()).any(|at| Role::Key.fits(&table.columns[*at].name)) {
        DefaultKey::Never
    } else if calls.all.iter().any(shows_default) {
        DefaultKey::Always
    } else {
        DefaultKey::WithoutSuccess
    }
}

/// Whether a call is an update with an unknown outcome, even by what the map says of its error.
fn is_open_update((table, roles): (&Table, &Roles), calls: &Calls, call: &Call) -> bool {
    let function = &calls.functions.all[call.f as usize];
    if function.usage == Usage::Reads || call.outcome != Meaning::Info {
        return false;
    }
    let error = call
        .answered()
        .and_then(|row| error_of((table, roles), row));
    let mut end = Op {
        kind: OpType::Info,
        error: error.map(|(_, error)| error.clone()),
        ..Op::default()
    };
    table.map.reinterpret(&mut end);
    end.kind != OpType::Fail
}

/// The reasons to withhold a verdict because some calls lack their keys.
pub(super) fn doubts(fields: (&Table, &Roles), calls: &Calls) -> impl Iterator<Item = Doubt> {
    let of_updates = doubt_updates(fields, calls).map(|reason| Doubt {
        reason,
        is_of_valid_too: false,
    });
    let of_reads = doubt_reads(fields, calls).map(|reason| Doubt {
        reason,
        is_of_valid_too: true,
    });
    of_updates.into_iter().chain(of_reads)
}

/// A read of a set or a counter may be of all objects, if it lacks the key that every update has.
fn doubt_reads((table, roles): (&Table, &Roles), calls: &Calls) -> Option<String> {
    let (path, functions) = (
        &table.columns[roles.one(Role::Key)?].path,
        &calls.functions.all,
    );
    if !are_accumulating(functions.iter().map(|function| &*function.name)) {
        return None;
    }
    let successes = calls.all.iter().filter(|call| call.outcome == Meaning::Ok);
    let (reads, updates): (Vec<&Call>, Vec<&Call>) =
        successes.partition(|call| functions[call.f as usize].usage == Usage::Reads);
    let has_key = |call: &&Call| is_keyed((table, roles), call);
    // If all reads are of all objects, the first reading of the file has judged them.
    let is_judged = table.map.is_rival && !reads.iter().any(has_key);
    let may_read_all = reads.iter().any(|read| !has_key(read));
    (may_read_all && !is_judged && updates.iter().map(has_key).min() == Some(true)).then(|| {
        format!(
            "every update has `{path}` but some read lacks it, so that may be a read of all keys. \
             Log one read for each key, or pass {} if no read has a key",
            Map::of_field(Role::Ignore, path).option()
        )
    })
}

/// An update with an unknown outcome may have changed any object, if it lacks a part of its key
/// that every success has, or that no request is known to have.
fn doubt_updates((table, roles): (&Table, &Roles), calls: &Calls) -> Option<String> {
    let parts = roles.all(Role::Key);
    let has = |call: &Call, at: Col| call.rows().any(|row| table.whole(row, at).is_some());
    let open = (calls.all.iter()).filter(|call| is_open_update((table, roles), calls, call));
    let open = Vec::from_iter(open);
    let is_missed = |at: Col| {
        let having = calls.all.iter().filter(|call| has(call, at));
        let functions = FxHashSet::from_iter(having.map(|call| call.f));
        let name = &table.columns[at].name;
        let is_tenant = names_tenant(name) && !Role::Key.fits(name);
        // Each function may have a field of its own for the key, but not for the tenant.
        let needs_part = |call: &Call| {
            is_tenant || functions.contains(&call.f) || !parts.iter().any(|at| has(call, *at))
        };
        !functions.is_empty() && open.iter().any(|call| !has(call, at) && needs_part(call))
    };
    let is_from_responses = |at: Col| {
        let is_asked = |call: &Call| {
            (call.asked != call.answered || call.outcome == Meaning::Info)
                && (call.asked()).is_some_and(|row| table.whole(row, at).is_some())
        };
        let mut successes = calls.all.iter().filter(|call| call.outcome == Meaning::Ok);
        !calls.all.iter().any(is_asked) || successes.all(|call| has(call, at))
    };
    let mut own = (parts.iter().copied()).filter(|at| !roles.repeated_keys.contains(at));
    let at = own.find(|at| !open.is_empty() && is_missed(*at) && is_from_responses(*at))?;
    let path = &table.columns[at].path;
    Some(format!(
        "an update with an unknown outcome has no `{path}`, so it may have changed any key. Log \
         `{path}` with each request, even if it is the default, or pass --map \
         'error:*WORDS*=fail' if such an update had no effect"
    ))
}

fn has_key(table: &Table, call: &Call, fields: &[Col], key: &Value) -> bool {
    fields
        .iter()
        .any(|at| cells(table, call, *at).any(|own| names(own, key)))
}

/// Whether the field is the key in an object such as `prev_kv`, beside the call's own key.
fn is_in_copy((table, roles): (&Table, &Roles), calls: &Calls, at: Col) -> bool {
    let depth = |at: Col| table.lineage(at).count();
    let is_original = |other: &Col| {
        let has_same = |call: &Call| {
            let mut keys = cells(table, call, at).filter(|key| !is_zero(key));
            // A response may spell the key as a path.
            let is_path = |key| cells(table, call, *other).any(|own| names(key, own));
            keys.all(|key| has_key(table, call, &[*other], key) || is_path(key))
        };
        let [own, original] = [at, *other].map(|at| &table.columns[at]);
        own.name == original.name
            && (own.filled < original.filled || depth(at) > depth(*other))
            && calls.all.iter().all(has_same)
    };
    !table.map.names(Role::Key) && roles.all(Role::Key).iter().any(is_original)
}

/// Whether some calls have both fields, and always the same value in them.
fn repeats(table: &Table, calls: &Calls, fields: [Col; 2]) -> bool {
    let are_equal = |call: &Call| {
        let [one, other] = fields.map(|at| cells(table, call, at).next());
        Some(one? == other?)
    };
    calls.all.iter().filter_map(are_equal).min() == Some(true)
}

/// Takes the fields of responses out of the key, if the requests have one. Those that mostly repeat
/// it are compared with it. Any other may be an encoding.
pub(super) fn find_repeated((table, roles): (&Table, &mut Roles), calls: &Calls) {
    let mut copies = roles.all(Role::Key).to_vec();
    copies.retain(|at| !is_in_answer(table, *at) && is_in_copy((table, roles), calls, *at));
    for copy in copies {
        roles.give(copy, Role::Ignore);
        // Beside the call's own value, that of such an object is the result.
        let is_beside = |at: &Col| table.columns[*at].parent == table.columns[copy].parent;
        let (beside, others): (Vec<Col>, Vec<Col>) =
            roles.all(Role::Value).iter().copied().partition(is_beside);
        if !others.is_empty() && !table.map.names(Role::Value) {
            let news = beside
                .into_iter()
                .filter(|at| !repeats(table, calls, [*at, others[0]]));
            news.for_each(|at| roles.give(at, Role::Result));
        }
    }
    let is_in_answer = |at: &Col| is_in_answer(table, *at);
    if let Some(answered) = only_answered(table, roles) {
        let mut left = roles.left(table).into_iter().map(|(at, _)| at);
        if let Some(path) = left.find(|at| is_path_of_key(table, calls, *at, answered)) {
            roles.give(path, Role::Key);
        }
    }
    let (mut answered, asked): (Vec<Col>, Vec<Col>) =
        roles.all(Role::Key).iter().copied().partition(is_in_answer);
    // A map that names the key has left those of the responses without a role.
    let left = roles.left(table).into_iter();
    answered.extend(
        left.filter(|(at, column)| Role::Key.fits(&column.name) && is_in_answer(at))
            .map(|(at, _)| at),
    );
    let balance = |at: Col| {
        let mut balance = 0;
        for call in &calls.all {
            for key in cells(table, call, at).filter(|key| !is_zero(key)) {
                asked.iter().find_map(|at| cells(table, call, *at).next())?;
                balance += if has_key(table, call, &asked, key) { 1 } else { -1 };
            }
        }
        (!asked.is_empty()).then_some(balance)
    };
    for at in answered {
        match balance(at) {
            Some(0..) => {
                roles.give(at, Role::Key);
                roles.repeated_keys.push(at);
            }
            Some(_) if !table.map.names(Role::Key) => roles.give(at, Role::Ignore),
            _ => {}
        }
    }
}

/// The name and the value of the only member of an object, which may be in a text.
pub(super) fn only_member(value: &Value) -> Option<(Value, Value)> {
    let text = value.as_name().filter(|text| text.starts_with('{'));
    let inside = text.and_then(opened);
    match inside.as_ref().unwrap_or(value) {
        Value::Map(members) if members.len() == 1 => members.first().cloned(),
        _ => None,
    }
}

/// Whether the values and the results have objects, and all are like `{"KEY": VALUE}`.
pub(super) fn name_values((table, roles): (&Table, &Roles), calls: &Calls) -> bool {
    let mut has_objects = false;
    for call in &calls.all {
        let fields = [Role::Value, Role::Result].map(|role| roles.all(role));
        let places =
            (call.rows()).flat_map(|row| fields.into_iter().flatten().map(move |at| (row, *at)));
        for value in places.filter_map(|(row, at)| table.whole(row, at)) {
            match only_member(&value) {
                Some((name, _)) if has_named_key(table, roles, call, &name) => has_objects = true,
                None if !matches!(*value, Value::Map(_)) => {}
                _ => return false,
            }
        }
    }
    has_objects
}

fn has_named_key(table: &Table, roles: &Roles, call: &Call, name: &Value) -> bool {
    let mut keys = (roles.all(Role::Key).iter()).flat_map(|at| cells(table, call, *at));
    keys.any(|key| word_of(key) == word_of(name) || names(key, name))
}

/// The part of a response that shows it to be for another key.
pub(super) fn of_other_request((table, roles): (&Table, &Roles), call: &Call) -> Option<Value> {
    let mut keys = roles
        .repeated_keys
        .iter()
        .flat_map(|at| cells(table, call, *at));
    let is_other = |key: &&Value| {
        let asked = roles
            .all(Role::Key)
            .iter()
            .filter(|at| !roles.repeated_keys.contains(at));
        !is_zero(key) && !has_key(table, call, &Vec::from_iter(asked.copied()), key)
    };
    let key = keys.find(is_other)?;
    Some(Value::Map(vec![(Value::str("key"), key.clone())]))
}
