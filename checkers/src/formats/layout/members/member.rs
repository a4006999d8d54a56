//! The readings that the values of one member suggest.

use std::cmp::Reverse;

use rustc_hash::FxHashSet;

use super::neighbors::Success;
use crate::formats::layout::functions::Function;
use crate::formats::layout::parts;
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};
use crate::formats::unused::{self, CHANCE_MAX, is_remark, is_words};
use crate::history::Value;

/// A member with more different values does not say how a call ended.
pub(super) const WORDS_MAX: usize = 4;

/// One member of the answers of one function.
pub(super) struct Member<'a> {
    /// The number of the function.
    pub f: u32,
    pub function: &'a Function,
    pub path: &'a str,
    /// Each success of the function, with the member's value. That is nil if it is missing.
    pub answers: Vec<(&'a Success, &'a Value)>,
    is_ever_missing: bool,
}

pub(super) fn is_null(value: &Value) -> bool {
    value.is_nil() || value.as_name() == Some("")
}

fn is_flag(value: &Value) -> bool {
    lexicon::truth(value).is_some()
}

impl<'a> Member<'a> {
    pub fn new(
        (f, function): (u32, &'a Function),
        path: &'a str,
        answers: impl Iterator<Item = (&'a Success, Option<&'a Value>)> + Clone,
    ) -> Member<'a> {
        Member {
            f,
            function,
            path,
            is_ever_missing: answers.clone().any(|(_, value)| value.is_none()),
            answers: Vec::from_iter(
                answers.map(|(update, value)| (update, value.unwrap_or(&Value::Nil))),
            ),
        }
    }

    pub fn place(&self) -> (u32, String) {
        (self.f, self.path.to_owned())
    }

    pub fn name(&self) -> &str {
        parts::last_name(self.path)
    }

    /// An item of a list has no name. It may be a plain answer beside its key.
    pub fn is_named(&self) -> bool {
        self.name().starts_with(char::is_alphabetic)
    }

    pub fn values(&self) -> impl Iterator<Item = &'a Value> {
        self.answers.iter().map(|(_, value)| *value)
    }

    /// Its different values other than null, if they are few.
    pub fn few_values(&self) -> Option<Vec<&'a Value>> {
        let mut distinct = Vec::new();
        for value in self.values().filter(|value| !is_null(value)) {
            if !distinct.contains(&value) {
                (distinct.len() < WORDS_MAX).then(|| distinct.push(value))?;
            }
        }
        Some(distinct)
    }

    /// Whether this holds for most of the answers in which the member is not null.
    fn are_most(&self, is_so: impl Fn(&Success, &Value) -> bool) -> bool {
        let filled = self.answers.iter().filter(|(_, value)| !is_null(value));
        let those = filled
            .clone()
            .filter(|(update, value)| is_so(update, value));
        2 * those.count() > filled.count()
    }

    /// Whether it is the key or the argument of each call.
    pub fn only_repeats(&self) -> bool {
        let repeats = |part: fn(&Success) -> &Value| {
            (self.answers.iter()).all(|(update, value)| !value.is_nil() && part(update) == *value)
        };
        repeats(|update| &update.key) || repeats(|update| &update.argument)
    }

    pub fn is_mostly_flags(&self) -> bool {
        !self.are_most(|_, value| !is_flag(value))
    }

    pub fn is_ever_true(&self) -> bool {
        self.values()
            .any(|value| lexicon::truth(value) == Some(true))
    }

    /// In how many answers the member has this value just if the call found nothing.
    pub fn fit(&self, of_nothing: &Value) -> usize {
        let agrees = |(update, value): &&(&Success, &Value)| {
            let said = if value.is_nil() { &Value::Bool(false) } else { *value };
            (said == of_nothing) == update.has_found_nothing
        };
        self.answers.iter().filter(agrees).count()
    }

    /// Whether a value that never varies could be a result. Only the member's name can tell.
    fn may_be_constant_result(&self) -> bool {
        let name = self.name();
        Role::Found.fits(name)
            || unused::may_be_blank_result(self.path)
                && !lexicon::is_trouble(name)
                && Meaning::of(name) != Some(Meaning::Ok)
    }

    /// Whether it mostly holds words that clients have stored, which are no statuses.
    pub fn has_written_words(&self, written: &FxHashSet<String>) -> bool {
        self.are_most(|call, value| {
            is_words(value) && *value != call.argument && written.contains(&value.identity())
        })
    }

    /// Whether it is mostly what the last update has left in the key.
    fn follows_writes(&self) -> bool {
        self.are_most(|update, value| update.replaced.as_ref() == Some(value))
    }

    /// Whether it follows the writes too often for chance, or has a name for that.
    pub fn is_surely_previous(&self) -> bool {
        let filled = self.values().filter(|value| !is_null(value)).count();
        self.follows_writes() && (filled > CHANCE_MAX || Role::Old.fits(self.name()))
    }

    pub fn as_previous_value(&self, written: &FxHashSet<String>) -> Option<Rival> {
        let f = &self.function.name;
        let are_flags = self.values().all(|value| is_null(value) || is_flag(value));
        let is_possible = if self.values().all(is_null) {
            self.may_be_constant_result() && !Role::Found.fits(self.name())
        } else if self.values().any(is_null) {
            let may_be_count = are_flags && self.is_ever_missing;
            !may_be_count && self.are_most(|_, value| written.contains(&value.identity()))
        } else {
            // Without any null, numbers may be written values by chance.
            !are_flags && self.follows_writes()
        };
        let replaces = self.function.usage == Usage::Writes || self.function.removes();
        (replaces && is_possible && !is_remark(self.name())).then(|| Rival {
            this: Map::of_void(f),
            ..Rival::of_previous_value(self.path, f)
        })
    }

    /// The value by which the flag says that a key is new, if its name tells.
    fn named_flag_of_new_key(&self) -> Option<bool> {
        match &*lexicon::plain(self.name()) {
            CREATED => Some(true),
            name => (name == "existed" || Role::Found.fits(name)).then_some(false),
        }
    }

    /// The values by which a write's flag may say that its key is new, and that it is not. Unless
    /// the name tells which is which, they are in the order that fits more calls.
    pub fn flags_of_presence(&self) -> Option<[Value; 2]> {
        let (name, named) = (self.name(), self.named_flag_of_new_key());
        let may_tell = self.function.usage == Usage::Writes
            && !is_remark(name)
            && lexicon::flag(name).is_none();
        let mut values = match self.few_values().filter(|_| may_tell)?[..] {
            [Value::Bool(is_set)]
                if self.may_be_constant_result() || *is_set && self.is_ever_missing =>
            {
                [false, true].map(Value::Bool)
            }
            // A constant 1 is usually the number of rows that a write has changed.
            [Value::Int(bit @ 0..=1)]
                if named.is_some() || *bit == 0 && self.may_be_constant_result() =>
            {
                [0, 1].map(Value::Int)
            }
            [one, other] if is_flag(one) && is_flag(other) => [one.clone(), other.clone()],
            _ => return None,
        };
        values.sort_by_key(|value| Reverse((lexicon::truth(value) == named, self.fit(value))));
        Some(values)
    }

    /// The reading in which the flag says whether the key existed. A store that always gets that
    /// backwards looks like one whose flag means the opposite, so there may be a second reading.
    pub fn as_presence(&self, [of_new_key, of_old_key]: &[Value; 2]) -> Vec<Rival> {
        let (f, path) = (&self.function.name, self.path);
        let reading = |value: &Value| Map::of_successes_but(path, &word_of(value), CREATED);
        let mut rivals = vec![Rival {
            question: format!("whether `{path}` says that the key of a `{f}` existed"),
            this: Map::of_void(f),
            other: reading(of_new_key),
            is_stricter: true,
        }];
        if self.named_flag_of_new_key().is_none() {
            let maps = [of_new_key, of_old_key].map(reading);
            rivals.push(Rival::of_opposite(path, f, maps));
        }
        rivals
    }

    /// The reading in which every addition says that it has changed nothing.
    pub fn as_unchanged(&self) -> Option<Rival> {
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
}
