//! Finds the successes whose own fields contradict their request, or each other.

use rustc_hash::FxHashSet;

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::data::Data;
use super::presence;
use super::table::{Col, Row};
use crate::formats::lexicon::{Meaning, Role, Usage, is_zero, truth};
use crate::formats::map::{ANY, Map, Rival, word_of};
use crate::history::Value;

/// The most results that are read as errors in another reading.
const ERRORS_MAX: usize = 32;

/// What the whole file says about such successes.
#[derive(Debug, Default)]
pub(super) struct Impossible {
    /// The keys that may exist without a value, because a client has written nothing or "" to them.
    blank_keys: FxHashSet<String>,
    /// The answers of the writes that have found a key which cannot have existed.
    writes: FxHashSet<Row>,
}

fn key_of(data: &Data, call: &Call) -> String {
    let key = data.key(call).ok().flatten();
    key.unwrap_or_default().identity()
}

/// Adds another reading than that in which the field has this role, unless the map gives it that.
fn offer(
    data: &Data,
    rivals: &mut Vec<Rival>,
    question: String,
    (role, column): (Role, Col),
    other: Map,
) {
    let path = &data.table.columns[column].path;
    let rival = Rival {
        question,
        this: Map::of_field(role, path),
        other,
        is_stricter: false,
    };
    if !data.table.map.fields.contains(&(role, path.clone())) && !rivals.contains(&rival) {
        rivals.push(rival);
    }
}

impl Data<'_> {
    /// The flag of a read that has found its key, if its result is null.
    fn flag_of_null(&self, call: &Call) -> Option<Col> {
        let is_null = self.has_found(call)
            && !self.lacks(call.answered(), &[Role::Result, Role::Value])
            && self
                .result(call, &Value::Nil)
                .is_ok_and(|result| result.is_nil());
        self.habits[call.f as usize].flag.filter(|_| is_null)
    }

    /// The field and the result of a write that has not repeated its argument, as it usually does.
    pub fn broken_echo(&self, call: &Call) -> Option<(Col, Value)> {
        let habits = &self.habits[call.f as usize];
        let must_repeat = habits.mostly_repeats()
            && !habits.answers_values
            && !self.roles.are_standard
            && self.usage(call) == Usage::Writes
            && call.outcome == Meaning::Ok
            && self.flag(call).is_none();
        let (column, result) = must_repeat.then(|| self.telling_result(call))??;
        let is_other = !is_zero(&result) && self.argument(call).is_ok_and(|asked| asked != *result);
        is_other.then(|| (column, result.into_owned()))
    }
}

/// A write's result that is not its argument may mean nothing, or be an error.
fn offer_for_echoes(data: &Data, calls: &Calls, rivals: &mut Vec<Rival>) {
    let mut offer =
        |question, role, column, other| offer(data, rivals, question, (role, column), other);
    let (mut errors, mut field) = (Map::default(), None);
    for call in &calls.all {
        if let Some((column, result)) = data.broken_echo(call) {
            let f = &data.functions[call.f as usize].name;
            let question = format!("whether `{f}` must repeat its argument");
            offer(question, Role::Result, column, Map::of_void(f));
            if errors.words.len() < ERRORS_MAX {
                let path = &data.table.columns[*field.insert(column)].path;
                errors.add(&Map::of_word(path, &word_of(&result), Meaning::Info.name()));
            }
        }
    }
    if let Some(column) = field {
        let question = "whether a write's result is an error if it is not its argument";
        offer(question.to_owned(), Role::Result, column, errors);
    }
}

/// A read may return the last value of a key together with a flag such as `deleted`.
fn offer_for_tombstones(data: &Data, calls: &Calls, rivals: &mut Vec<Rival>) {
    for column in data.roles.all(Role::Applied).iter().copied() {
        let cell = |call: &Call| data.table.cell(call.answered()?, column);
        let is_set = |call: &&Call| cell(call).and_then(truth) == Some(true);
        let mut having = calls.all.iter().filter(is_set);
        if let Some(word) = having.clone().find_map(cell).map(word_of)
            && having.all(|call| data.usage(call) == Usage::Reads)
        {
            let path = &data.table.columns[column].path;
            let mut absent = Map::of_field(Role::Status, path);
            for (word, meaning) in [
                (&*word, Meaning::Absent),
                ("", Meaning::Ok),
                (ANY, Meaning::Ok),
            ] {
                absent.add(&Map::of_word(path, word, meaning.name()));
            }
            let question = format!("whether a read with `{path}` has found nothing");
            offer(data, rivals, question, (Role::Applied, column), absent);
        }
    }
}

impl Impossible {
    /// Adds the readings in which these successes are possible to `rivals`.
    pub fn find(
        data: &Data,
        (calls, clock): (&Calls, &Clock),
        rivals: &mut Vec<Rival>,
    ) -> Impossible {
        offer_for_echoes(data, calls, rivals);
        offer_for_tombstones(data, calls, rivals);
        let mut offer =
            |question, role, column, other| offer(data, rivals, question, (role, column), other);
        let mut found = Impossible::default();
        for call in presence::impossible_writes(data, calls, clock) {
            let (f, habits) = (
                &data.functions[call.f as usize].name,
                &data.habits[call.f as usize],
            );
            if let Some(column) = habits.existed
                && !data
                    .table
                    .map
                    .tells_creation(&data.table.columns[column].path)
            {
                let question = format!("whether `{f}` says that its key existed");
                offer(question, Role::Found, column, Map::of_void(f));
            }
            found.writes.extend(call.answered());
        }
        let Some(flag) = calls.all.iter().find_map(|call| data.flag_of_null(call)) else {
            return found;
        };
        let is_miss =
            |call: &Call| data.usage(call) == Usage::Reads && data.flag(call) == Some(false);
        if !calls
            .all
            .iter()
            .any(|call| call.outcome == Meaning::Ok && is_miss(call))
        {
            let path = &data.table.columns[flag].path;
            let question = format!("whether `{path}` says that the key exists");
            offer(
                question,
                Role::Found,
                flag,
                Map::of_field(Role::Ignore, path),
            );
        }
        let writes_blank = |call: &&Call| {
            data.usage(call) != Usage::Reads
                && !data.functions[call.f as usize].removes()
                && data.stored(call).is_none_or(|value| is_zero(&value))
        };
        let blank = calls.all.iter().filter(writes_blank);
        found.blank_keys = blank.map(|call| key_of(data, call)).collect();
        found
    }

    /// The part of a success that no store can return.
    pub fn in_response(&self, data: &Data, call: &Call) -> Option<Value> {
        if call
            .answered()
            .is_some_and(|row| self.writes.contains(&row))
        {
            return Some(Value::Map(vec![(Value::str("found"), Value::Bool(true))]));
        }
        let Some(flag) = data.flag_of_null(call) else {
            return data.broken_echo(call).map(|(_, result)| result);
        };
        let name = Value::str(&data.table.columns[flag].name);
        let members = vec![(name, Value::Bool(true)), (Value::str("value"), Value::Nil)];
        (!self.blank_keys.contains(&key_of(data, call))).then_some(Value::Map(members))
    }
}
