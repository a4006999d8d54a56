//! Finds out what the members of an update's answer could mean, from their values in all calls.
//!
//! A member may be the value that the update replaced, say whether the key existed, or mark a
//! refusal. The order of the calls in the file only selects the readings; the checkers judge them.

mod neighbors;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use rustc_hash::FxHashSet;

use super::calls::Calls;
use super::data::Data;
use super::functions::Function;
use super::parts::{self, Part};
use super::table::{Col, Column};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{ANY, CREATED, Map, Rival, word_of};
use crate::formats::unused::{self, is_incidental, is_words};
use crate::history::Value;
use neighbors::Update;

/// The most members of all answers that are looked at. An answer with more is a map of data.
const MEMBERS_MAX: usize = 64;
/// A member with more different words does not say how a call ended.
const WORDS_MAX: usize = 4;
/// The writes with some word are no refusals if reads have returned at least this many of them.
const SEEN_MIN: usize = 3;

/// One member of the answers of one function.
struct Member<'a> {
    function: &'a Function,
    path: &'a str,
    /// Each success of the function, with the member's value. That is nil if it is missing.
    answers: Vec<(&'a Update, &'a Value)>,
    is_ever_missing: bool,
}

/// `written` has the identities of the values that clients have sent.
pub(super) fn rivals(
    data: &Data,
    calls: &Calls,
    written: &impl Deref<Target = FxHashSet<String>>,
) -> Vec<Rival> {
    let values = values(data, calls);
    if values.is_empty() {
        return Vec::new();
    }
    let updates = neighbors::updates(data, calls);
    let mut rivals = Vec::new();
    for ((f, path), values) in &values {
        let own = updates
            .iter()
            .filter(|update| calls.all[update.call].f == *f);
        let answers = own.map(|update| (update, values.get(&update.call).unwrap_or(&Value::Nil)));
        let answers = Vec::from_iter(answers);
        let member = Member {
            function: &data.functions[*f as usize],
            path,
            is_ever_missing: values.len() < answers.len(),
            answers,
        };
        if member.only_repeats() {
            continue;
        }
        let is_judged = !data.table.map.is_void(&member.function.name)
            && data.habits[*f as usize].existed.is_none();
        if let Some(rival) = member.as_previous_value(written) {
            rivals.extend(is_judged.then_some(rival));
        } else {
            let results = member
                .as_presence()
                .into_iter()
                .chain(member.as_unchanged());
            rivals.extend(results.filter(|_| is_judged));
            rivals.extend(member.as_refusals());
        }
    }
    rivals
}

/// The values of each member that has no role, by its function and path and then by its call. A
/// status counts too if an event's type has made a success of a word that nothing explains.
fn values(data: &Data, calls: &Calls) -> BTreeMap<(u32, String), BTreeMap<usize, Value>> {
    let has_unknown_word = |at: &Col| {
        let Column { path, words, .. } = &data.table.columns[*at];
        let is_explained = data
            .table
            .map
            .words
            .iter()
            .any(|entry| entry.field == *path);
        data.roles.are_standard && !is_explained && words.iter().any(is_unknown_word)
    };
    let statuses = data.roles.all(Role::Status).iter().copied();
    let statuses = Vec::from_iter(statuses.filter(has_unknown_word));
    let mut members = BTreeMap::<_, BTreeMap<usize, Value>>::new();
    for (number, call) in calls.all.iter().enumerate() {
        let f = &data.functions[call.f as usize].name;
        let is_update = !matches!(data.usage(call), Usage::Reads | Usage::Asks | Usage::Other)
            && !lexicon::is_answering_write(f)
            && f != "txn";
        let Some(row) = call
            .answered()
            .filter(|_| is_update && call.outcome == Meaning::Ok)
        else {
            continue;
        };
        let mut found = Vec::new();
        for column in data.answering_fields(call) {
            let parts = parts::with_nulls(data.table, row, column);
            if !parts.is_empty() && !data.repeats_argument(call, row, column) {
                found.extend(parts.into_iter().filter(|part| !data.has_role(&part.path)));
            }
        }
        found.extend(statuses.iter().filter_map(|at| {
            Some(Part {
                path: data.table.columns[*at].path.clone(),
                value: data.table.cell(row, *at)?.clone(),
            })
        }));
        for Part { path, value } in found {
            let member = (call.f, path);
            if members.len() < MEMBERS_MAX || members.contains_key(&member) {
                members.entry(member).or_default().insert(number, value);
            }
        }
    }
    members
}

fn is_unknown_word(value: &Value) -> bool {
    is_words(value) && Meaning::of(&word_of(value)).is_none()
}

fn is_null(value: &Value) -> bool {
    value.is_nil() || value.as_name() == Some("")
}

impl Member<'_> {
    fn name(&self) -> &str {
        parts::last_name(self.path)
    }

    fn values(&self) -> impl Iterator<Item = &Value> {
        self.answers.iter().map(|(_, value)| *value)
    }

    /// Whether it is the key or the argument of each call.
    fn only_repeats(&self) -> bool {
        let repeats = |part: fn(&Update) -> &Value| {
            (self.answers.iter()).all(|(update, value)| !value.is_nil() && part(update) == *value)
        };
        repeats(|update| &update.key) || repeats(|update| &update.argument)
    }

    /// Whether a value that never varies could be a result. Only the member's name can tell.
    fn may_be_constant_result(&self) -> bool {
        let name = self.name();
        Role::Found.fits(name)
            || unused::may_be_blank_result(self.path)
                && !lexicon::is_trouble(name)
                && Meaning::of(name) != Some(Meaning::Ok)
    }

    fn as_previous_value(&self, written: &FxHashSet<String>) -> Option<Rival> {
        let f = &self.function.name;
        let filled = Vec::from_iter(self.answers.iter().filter(|(_, value)| !is_null(value)));
        let are_most = |is_so: &dyn Fn(&Update, &Value) -> bool| {
            2 * filled
                .iter()
                .filter(|(update, value)| is_so(update, value))
                .count()
                > filled.len()
        };
        let are_flags = filled
            .iter()
            .all(|(_, value)| lexicon::truth(value).is_some());
        let is_possible = if filled.is_empty() {
            self.may_be_constant_result() && !Role::Found.fits(self.name())
        } else if filled.len() < self.answers.len() {
            let may_be_count = are_flags && self.is_ever_missing;
            are_most(&|_, value| written.contains(&value.identity())) && !may_be_count
        } else {
            // Without any null, numbers may be written values by chance.
            are_most(&|update, value| update.replaced.as_ref() == Some(value)) && !are_flags
        };
        let replaces = self.function.usage == Usage::Writes || self.function.removes();
        (replaces && is_possible && !is_incidental(self.name())).then(|| Rival {
            this: Map::of_void(f),
            ..Rival::of_previous_value(self.path, f)
        })
    }

    /// The word by which a map names each answer. Numbers, IDs and nodes all count as one word.
    fn words(&self) -> Vec<String> {
        let word = |value: &Value| {
            let is_small = value.as_int().is_some_and(|number| number <= 0);
            if is_null(value) || is_small || matches!(value, Value::Bool(_)) || is_words(value) {
                word_of(value).into_owned()
            } else {
                ANY.to_owned()
            }
        };
        self.values().map(word).collect()
    }

    /// The member's two values, if it is a flag or has two words for a success.
    fn two_values(&self) -> Option<[Value; 2]> {
        let mut distinct = Vec::new();
        for value in self.values() {
            if !distinct.contains(&value) && distinct.len() <= 2 {
                distinct.push(value);
            }
        }
        let is_success = |word: &&Value| {
            let text = word_of(word);
            is_words(word) && !lexicon::is_trouble(&text) && Meaning::of(&text) <= Some(Meaning::Ok)
        };
        let flag = [false, true].map(Value::Bool);
        match distinct[..] {
            [Value::Bool(_)] if self.may_be_constant_result() => Some(flag),
            [Value::Bool(true), Value::Nil] | [Value::Nil, Value::Bool(true)] => Some(flag),
            [one, other]
                if distinct.iter().all(|value| lexicon::truth(value).is_some())
                    || distinct.iter().all(is_success)
                        && distinct.iter().copied().any(is_unknown_word) =>
            {
                Some([one.clone(), other.clone()])
            }
            _ => None,
        }
    }

    /// Either value may stand for a new key, as with `existed` and `created`. The reading takes the
    /// one that fits more calls.
    fn as_presence(&self) -> Option<Rival> {
        let (f, name) = (&self.function.name, self.name());
        let may_tell = self.function.usage == Usage::Writes
            && !is_incidental(name)
            && lexicon::flag(name).is_none();
        let fit = |word: &Value| {
            let agrees = |(update, value): &&(&Update, &Value)| {
                let said = if value.is_nil() { &Value::Bool(false) } else { *value };
                (said == word) == update.replaced.is_none()
            };
            let is_named = Role::Found.fits(name) && lexicon::truth(word) == Some(false);
            (is_named, self.answers.iter().filter(agrees).count())
        };
        let of_new_key = self
            .two_values()
            .filter(|_| may_tell)?
            .into_iter()
            .max_by_key(fit)?;
        Some(Rival {
            question: format!(
                "whether `{}` says that the key of a `{f}` existed",
                self.path
            ),
            this: Map::of_void(f),
            other: Map::of_successes_but(self.path, &word_of(&of_new_key), CREATED),
            is_stricter: true,
        })
    }

    /// The reading in which every addition says that it has changed nothing.
    fn as_unchanged(&self) -> Option<Rival> {
        let f = &self.function.name;
        let is_possible = self.function.adds()
            && self.values().all(|value| *value == Value::Bool(false))
            && (self.may_be_constant_result() || Role::Applied.fits(self.name()));
        let mut other = Map::of_field(Role::Applied, self.path);
        other.add(&Map::of_flag(f));
        is_possible.then(|| Rival {
            question: format!("whether `{}` is the answer of `{f}`", self.path),
            this: Map::of_void(f),
            other,
            is_stricter: true,
        })
    }

    /// The readings in which the calls with one of the member's words were refused.
    fn as_refusals(&self) -> Vec<Rival> {
        let words = self.words();
        let distinct = BTreeSet::from_iter(&words);
        let names_trouble = lexicon::is_trouble(self.name());
        let is_status = Role::Status.fits(self.name()) || Role::Error.fits(self.name());
        let is_harmless = is_incidental(self.name()) && !names_trouble;
        if is_status || is_harmless || !(2..=WORDS_MAX).contains(&distinct.len()) {
            return Vec::new();
        }
        let is_suspect = |word: &&String| {
            let answers = self
                .answers
                .iter()
                .zip(&words)
                .filter(|(_, own)| own == word);
            let count = |was_seen: bool| {
                let updates = answers.clone().map(|((update, _), _)| update);
                updates
                    .filter(|update| update.was_seen == Some(was_seen))
                    .count()
            };
            let are_seen = count(true) >= SEEN_MIN.max(2 * count(false));
            let names_node = || {
                answers
                    .clone()
                    .any(|((_, value), _)| unused::names_node(value))
            };
            let is_hint = names_trouble || lexicon::is_trouble(word) || names_node();
            let is_success = word.is_empty() || Meaning::of(word) == Some(Meaning::Ok);
            !is_success && (is_hint || self.function.usage == Usage::Writes && !are_seen)
        };
        let rival = |word: &String| {
            let mut other = Map::of_successes_but(self.path, word, Meaning::Info.name());
            for success in distinct
                .iter()
                .filter(|own| word == ANY && **own != word && !own.is_empty())
            {
                other.add(&Map::of_word(self.path, success, Meaning::Ok.name()));
            }
            Rival {
                question: format!("whether `{}` says that an operation was refused", self.path),
                this: Map::of_field(Role::Ignore, self.path),
                other,
                is_stricter: false,
            }
        };
        distinct
            .iter()
            .copied()
            .filter(is_suspect)
            .map(rival)
            .collect()
    }
}
