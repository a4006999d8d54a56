//! The readings that the values of one member suggest.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;

use super::neighbors::Update;
use crate::formats::layout::functions::Function;
use crate::formats::layout::parts;
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{ANY, CREATED, Map, Rival, word_of};
use crate::formats::unused::{self, is_incidental, is_words};
use crate::history::Value;

/// A member with more different values does not say how a call ended.
const WORDS_MAX: usize = 4;
/// The writes with some word are no refusals if reads have returned at least this many of them.
const SEEN_MIN: usize = 3;

/// One member of the answers of one function.
pub(super) struct Member<'a> {
    /// The number of the function.
    pub f: u32,
    pub function: &'a Function,
    pub path: &'a str,
    /// Each success of the function, with the member's value. That is nil if it is missing.
    answers: Vec<(&'a Update, &'a Value)>,
    is_ever_missing: bool,
}

fn is_null(value: &Value) -> bool {
    value.is_nil() || value.as_name() == Some("")
}

fn is_flag(value: &Value) -> bool {
    lexicon::truth(value).is_some()
}

impl<'a> Member<'a> {
    pub fn new(
        (f, function): (u32, &'a Function),
        path: &'a str,
        answers: impl Iterator<Item = (&'a Update, Option<&'a Value>)> + Clone,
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

    fn values(&self) -> impl Iterator<Item = &'a Value> {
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
    fn are_most(&self, is_so: impl Fn(&Update, &Value) -> bool) -> bool {
        let filled = self.answers.iter().filter(|(_, value)| !is_null(value));
        let those = filled
            .clone()
            .filter(|(update, value)| is_so(update, value));
        2 * those.count() > filled.count()
    }

    /// Whether it is the key or the argument of each call.
    pub fn only_repeats(&self) -> bool {
        let repeats = |part: fn(&Update) -> &Value| {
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
        let agrees = |(update, value): &&(&Update, &Value)| {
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
            !are_flags && self.are_most(|update, value| update.replaced.as_ref() == Some(value))
        };
        let replaces = self.function.usage == Usage::Writes || self.function.removes();
        (replaces && is_possible && !is_incidental(self.name())).then(|| Rival {
            this: Map::of_void(f),
            ..Rival::of_previous_value(self.path, f)
        })
    }

    /// The value by which a write's flag may say that its key is new. That is false for `existed`
    /// and true for `created`, so it is the one that fits more calls.
    pub fn flag_of_new_key(&self) -> Option<Value> {
        let name = self.name();
        let may_tell = self.function.usage == Usage::Writes
            && !is_incidental(name)
            && lexicon::flag(name).is_none();
        let values = match self.few_values().filter(|_| may_tell)?[..] {
            [Value::Bool(is_set)]
                if self.may_be_constant_result() || *is_set && self.is_ever_missing =>
            {
                [false, true].map(Value::Bool)
            }
            [one, other] if is_flag(one) && is_flag(other) => [one.clone(), other.clone()],
            _ => return None,
        };
        let is_named =
            |value: &Value| Role::Found.fits(name) && lexicon::truth(value) == Some(false);
        values
            .into_iter()
            .max_by_key(|value| (is_named(value), self.fit(value)))
    }

    pub fn as_presence(&self, of_new_key: &Value) -> Rival {
        let (f, path) = (&self.function.name, self.path);
        Rival {
            question: format!("whether `{path}` says that the key of a `{f}` existed"),
            this: Map::of_void(f),
            other: Map::of_successes_but(path, &word_of(of_new_key), CREATED),
            is_stricter: true,
        }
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

    /// The word by which a map names each answer. Numbers, IDs and nodes all count as one word.
    fn words(&self) -> Vec<String> {
        // A node may have any name, or the number 0.
        let may_be_node = is_incidental(self.name());
        let is_named = |value: &Value| match value {
            Value::Bool(_) | Value::Int(..0) => true,
            _ => is_null(value) || !may_be_node && (*value == Value::Int(0) || is_words(value)),
        };
        let word = |value| if is_named(value) { word_of(value).into_owned() } else { ANY.into() };
        self.values().map(word).collect()
    }

    /// Whether the calls with this word may have been refused. `answers` are those calls.
    fn may_refuse(&self, word: &str, answers: &[(&Update, &Value)]) -> bool {
        let name = self.name();
        let is_worded = answers.iter().any(|(_, value)| is_words(value));
        // The codes and flags of a status have their usual meanings.
        let is_usual = Meaning::of(word).is_some() || Role::Status.fits(name) && !is_worded;
        if word.is_empty() || is_usual {
            return false;
        }
        if lexicon::is_trouble(name)
            || lexicon::is_trouble(word)
            || answers.iter().any(|(_, value)| unused::names_node(value))
        {
            return true;
        }
        let count = |was_seen: bool| {
            let is_so = |(update, _): &&(&Update, &Value)| update.was_seen == Some(was_seen);
            answers.iter().filter(is_so).count()
        };
        match self.function.usage {
            Usage::Writes | Usage::Other => count(true) < SEEN_MIN.max(2 * count(false)),
            _ if !self.is_named() => false,
            // False already has a reading, in which the flag says that the call took place.
            Usage::Swaps | Usage::Tries => match answers.first() {
                Some((_, Value::Bool(is_set))) => *is_set && !Role::Applied.fits(name),
                _ => is_worded,
            },
            _ => false,
        }
    }

    /// The readings in which the calls with one of the member's words were refused.
    pub fn as_refusals(&self) -> Vec<Rival> {
        let (words, name) = (self.words(), self.name());
        let distinct = BTreeSet::from_iter(&words);
        let is_harmless = is_incidental(name) && !lexicon::is_trouble(name);
        if Role::Error.fits(name) || is_harmless || !(2..=WORDS_MAX).contains(&distinct.len()) {
            return Vec::new();
        }
        let may_refuse = |word: &&String| {
            let answers = self.answers.iter().zip(&words);
            let own = answers.filter_map(|(answer, own)| (own == *word).then_some(*answer));
            self.may_refuse(word, &Vec::from_iter(own))
        };
        let rival = |word: &String| {
            let mut other = Map::of_successes_but(self.path, word, Meaning::Info.name());
            let is_spared = |own: &&&String| word == ANY && **own != word && !own.is_empty();
            for success in distinct.iter().filter(is_spared) {
                other.add(&Map::of_word(self.path, success, Meaning::Ok.name()));
            }
            Rival {
                question: format!("whether `{}` says that an operation was refused", self.path),
                this: Map::of_field(Role::Ignore, self.path),
                other,
                is_stricter: false,
            }
        };
        let refusing = distinct.iter().copied().filter(may_refuse);
        refusing.map(rival).collect()
    }
}
