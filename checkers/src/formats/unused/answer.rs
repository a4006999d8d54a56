//! Tells whether an unused field could be the result or the outcome of the calls.
//!
//! A read that returns data has succeeded, so the words beside it mean no failure. Any other word
//! may, unless it only follows from the function.

use super::{End, Reading, may_be_blank_result, names_node};
use crate::formats::hints::ErrorText;
use crate::formats::lexicon::{self, Meaning, Role, SQL_SUCCESS, Usage};
use crate::formats::map::{ANY, CREATED, Map, word_of};
use crate::formats::times::Written;
use crate::history::Value;

/// Any further functions count as the last of these.
const FUNCTIONS_MAX: usize = 32;
/// The most different values of one field that are remembered.
const WORDS_MAX: usize = 32;
/// A status has at most this many words for success, and a numeric one this many codes.
const STATUSES_MAX: usize = 4;
/// A larger number is no code for success.
const CODE_MAX: u64 = 999;
/// A word in up to this many calls does not show that it follows from their function.
pub(crate) const CHANCE_MAX: usize = 2;

/// A set of functions, with one bit for each.
type Mask = u32;

#[derive(Debug)]
struct Function {
    name: String,
    usage: Usage,
    successes: usize,
}

#[derive(Debug, Default)]
pub(super) struct Functions {
    all: Vec<Function>,
}

/// The function of a call, by its number.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Called {
    number: usize,
    pub reads: bool,
}

impl Functions {
    pub fn count_success(&mut self, f: &str) -> Called {
        let known = self.all.iter().position(|known| known.name == f);
        let number = known.unwrap_or(self.all.len()).min(FUNCTIONS_MAX - 1);
        if number == self.all.len() {
            self.all.push(Function {
                name: f.to_owned(),
                usage: Usage::of(f).unwrap_or(Usage::Other),
                successes: 0,
            });
        }
        self.all[number].successes += 1;
        let reads = self.all[number].usage == Usage::Reads;
        Called { number, reads }
    }

    fn those(&self, is_so: impl Fn(usize, &Function) -> bool) -> Mask {
        let all = self.all.iter().enumerate();
        let chosen = all.filter(|(number, function)| is_so(*number, function));
        chosen.map(|(number, _)| 1 << number).sum()
    }
}

#[derive(Debug, Clone)]
struct Word {
    value: Value,
    /// The successes that have it, and their functions.
    count: usize,
    functions: Mask,
    is_beside_data: bool,
}

/// What the values of one field have shown in completions.
#[derive(Debug, Default, Clone)]
pub(super) struct Answers {
    has_name_of_error: bool,
    words: Vec<Word>,
    /// Whether reads returned data beside more values than `words` has room for.
    has_many_beside_data: bool,
    /// How many successes of each function have the field.
    counts: [usize; FUNCTIONS_MAX],
    /// The functions for which it is ever more than false, 0 or "".
    filled: Mask,
    /// The functions for which it stands beside a result.
    answered: Mask,
    has_unstated_outcomes: bool,
}

impl Answers {
    pub fn new(has_name_of_error: bool) -> Answers {
        Answers {
            has_name_of_error,
            ..Answers::default()
        }
    }

    pub fn see(&mut self, end: End, called: Called, value: &Value) {
        let is_full = self.words.len() == WORDS_MAX;
        let known = self.words.iter().position(|word| word.value == *value);
        if known.is_none() && !is_full {
            self.words.push(Word {
                value: value.clone(),
                count: 0,
                functions: 0,
                is_beside_data: false,
            });
        }
        let End::Success {
            is_stated,
            has_result,
        } = end
        else {
            return;
        };
        let (function, has_data) = (1 << called.number, called.reads && has_result);
        self.has_unstated_outcomes |= !is_stated;
        self.counts[called.number] += 1;
        self.answered |= if has_result { function } else { 0 };
        if self.filled & function == 0 && !lexicon::is_no_error(value) {
            self.filled |= function;
        }
        let number = known.or((!is_full).then(|| self.words.len() - 1));
        let Some(word) = number.map(|number| &mut self.words[number]) else {
            self.has_many_beside_data |= has_data;
            return;
        };
        word.count += 1;
        word.functions |= function;
        word.is_beside_data |= has_data;
    }

    /// Counts these words like those beside a read's data, unless they report a failure.
    pub fn with_successes(&self, successes: &[&Value]) -> Answers {
        let mut answers = self.clone();
        for word in &mut answers.words {
            let has_no_value = lexicon::is_zero(&word.value) && successes.contains(&&Value::Nil);
            word.is_beside_data |= has_no_value;
            word.is_beside_data |=
                successes.contains(&&word.value) && !self.is_trouble(&word.value);
        }
        answers
    }

    fn of_successes(&self) -> impl Iterator<Item = &Word> {
        self.words.iter().filter(|word| word.count > 0)
    }

    fn is_flag(&self) -> bool {
        let mut words = self.of_successes();
        words.all(|word| lexicon::truth(&word.value).is_some())
    }

    /// Whether it is a flag that is written as 0 and 1.
    fn has_bits(&self) -> bool {
        let is_bit = |word: &Word| matches!(word.value, Value::Int(0 | 1));
        self.of_successes().count() == 2 && self.of_successes().all(is_bit)
    }

    /// The functions of which some successes lack the field.
    fn lacking(&self, functions: &Functions) -> Mask {
        functions.those(|number, function| self.counts[number] < function.successes)
    }

    /// The readings in which the field says whether a read found its key, whether an update took
    /// place, or what else an update returned.
    pub fn as_result(&self, path: &str, functions: &Functions) -> Vec<Reading> {
        const RESULT: (&str, Role) = ("the result", Role::Result);
        let reads = functions.those(|_, function| function.usage == Usage::Reads);
        let having = functions.those(|number, _| self.counts[number] > 0);
        let is_false = |word: &&Word| lexicon::truth(&word.value) == Some(false);
        let falses = Vec::from_iter(self.of_successes().filter(is_false));
        let is_of_transactions =
            functions.those(|_, function| function.name == "txn") & having != 0;
        let removals = functions.those(|_, function| lexicon::is_removal(&function.name));
        let may_answer_removal = || {
            having & removals & !self.answered != 0 && self.is_flag() && may_be_blank_result(path)
        };
        let (what, role) = if having == 0 || is_of_transactions {
            return Vec::new();
        } else if self.filled & reads != 0 {
            // A flag such as `not_found` may be left out wherever there is data.
            let marks_absence = falses.is_empty()
                && self.lacking(functions) & reads != 0
                && !self.of_successes().any(|word| word.is_beside_data);
            if !self.is_flag() || marks_absence || falses.iter().any(|word| word.is_beside_data) {
                return Vec::new();
            }
            ("the flag for a key that exists", Role::Found)
        } else if self.filled == 0 && having & reads != 0 && !may_answer_removal() {
            return Vec::new();
        } else if self.is_flag() {
            ("the flag for an update that took place", Role::Applied)
        } else {
            RESULT
        };
        // A counter's first totals look like flags.
        let counters = functions.those(|_, function| lexicon::may_count(&function.name));
        let are_numbers = self
            .of_successes()
            .all(|word| word.value.as_int().is_some());
        let total =
            (role == Role::Applied && are_numbers && having & counters != 0).then_some(RESULT);
        let uses = [(what, role)].into_iter().chain(total);
        let writes = functions.those(|_, function| function.usage == Usage::Writes);
        let is_of_writes = if self.filled == 0 {
            having & !writes == 0 && may_be_blank_result(path)
        } else {
            self.filled & !writes == 0
        };
        let creations = (self.of_successes()).filter(|_| role == Role::Applied && is_of_writes);
        uses.flat_map(|(what, role)| Reading::both_ways(what, role, Map::of_field(role, path)))
            .chain(creations.map(|word| as_presence(path, (&word.value, CREATED), true)))
            .chain(
                self.as_inverse(path, functions)
                    .filter(|_| role == Role::Applied),
            )
            .collect()
    }

    /// The reading in which true says that an update has changed nothing, as `missing` does. If the
    /// flag varies, its usual meaning would already show a violation.
    fn as_inverse(&self, path: &str, functions: &Functions) -> Option<Reading> {
        let is_only_of = |is_so: fn(&str) -> bool| {
            self.filled & !functions.those(|_, function| is_so(&function.name)) == 0
        };
        let spelled = |truth: bool| {
            let mut values = self.of_successes().map(|word| &word.value);
            values.find(|value| lexicon::truth(value) == Some(truth))
        };
        let (yes, no) = (spelled(true)?, spelled(false));
        let entry = if is_only_of(lexicon::is_removal) {
            (yes, Meaning::Absent.name())
        } else {
            is_only_of(lexicon::is_addition)
                .then_some((no.unwrap_or(&Value::Bool(false)), CREATED))?
        };
        Some(as_presence(path, entry, no.is_none()))
    }

    fn has_http_codes(&self) -> bool {
        let mut codes = self.words.iter().map(|word| word.value.as_int());
        codes.clone().any(|code| matches!(code, Some(200..=204)))
            && codes.all(|code| matches!(code, Some(200..=204 | 301..=308 | 400..=429 | 500..=504)))
    }

    /// Whether the words alone report a failure.
    fn is_trouble(&self, value: &Value) -> bool {
        if lexicon::is_no_error(value) || self.has_name_of_error {
            return !lexicon::is_no_error(value);
        }
        let Some(text) = value.as_name() else {
            return self.has_http_codes() && value.as_int() >= Some(400);
        };
        let error = ErrorText::of(value);
        let is_phrase = lexicon::words(text).len() > 1;
        let is_named = error.refusal().or_else(|| error.lost_answer()).is_some();
        let is_worded = is_named || is_phrase && lexicon::is_trouble(text);
        matches!(Meaning::of(text), Some(Meaning::Fail | Meaning::Info))
            || is_worded && is_words(value)
    }

    /// The readings in which the field says that a call did not succeed.
    pub fn as_outcome(
        &self,
        path: &str,
        functions: &Functions,
        is_incidental: bool,
    ) -> Vec<Reading> {
        let fits = |successes: &[&Word]| !is_incidental && self.could_fail(successes, functions);
        let usual = self.outcomes(path, is_incidental, &fits);
        if !usual.is_empty() {
            return usual;
        }
        // A refusal may be a flag such as `wrong_leader`, or only the name of the leader. Such
        // fields are often harmless too, so they cannot withhold `valid`.
        let names_trouble = lexicon::is_trouble(path);
        let is_hint = |word: &Word| names_trouble || names_node(&word.value);
        let refuses = |successes: &[&Word]| {
            let succeeding = self.succeeding(successes, functions);
            let is_other = |word: &&Word| successes.iter().all(|known| known.value != word.value);
            // 0 may be a node like any other.
            let is_blank = |value: &Value| lexicon::is_no_error(value) && *value != Value::Int(0);
            let are_blank = successes.iter().all(|word| is_blank(&word.value));
            let mut others = self.of_successes().filter(is_other);
            self.words
                .iter()
                .all(|word| matches!(word.value, Value::Bool(_)))
                && self.could_fail(successes, functions)
                || are_blank && others.any(|word| is_hint(word) && word.functions & succeeding != 0)
        };
        let mut refusals = self.outcomes(path, false, &refuses);
        refusals.retain(|reading| !reading.is_stricter);
        refusals
    }

    /// The readings in which only a success has the field, as with the time of a commit.
    pub fn as_mark_of_success(&self, path: &str) -> Vec<Reading> {
        let reading = |other: Meaning| {
            let mut map = Map::of_field(Role::Status, path);
            let zeros = self.words.iter().filter(|word| word.value == Value::Int(0));
            for word in [""].into_iter().chain(zeros.map(|_| "0")) {
                map.add(&Map::of_word(path, word, other.name()));
            }
            map.add(&Map::of_word(path, ANY, Meaning::Ok.name()));
            Reading {
                what: "only in operations that succeeded",
                role: Role::Status,
                map,
                is_stricter: other == Meaning::Fail,
            }
        };
        let outcomes = [Meaning::Info, Meaning::Fail].into_iter();
        outcomes.filter(|_| self.filled != 0).map(reading).collect()
    }

    /// The functions of the calls that have one of these words, or lack the field.
    fn succeeding(&self, successes: &[&Word], functions: &Functions) -> Mask {
        let lacking = self.lacking(functions);
        successes
            .iter()
            .fold(lacking, |all, word| all | word.functions)
    }

    /// The readings for each choice of words for success, if it `fits` or another word is trouble.
    fn outcomes(
        &self,
        path: &str,
        is_incidental: bool,
        fits: &dyn Fn(&[&Word]) -> bool,
    ) -> Vec<Reading> {
        let is_failure = |word: &&Word| {
            let may_matter = word.count > 0 || !is_incidental && !is_refusal(&word.value);
            let is_cleared = word.is_beside_data && !self.has_name_of_error;
            may_matter && !is_cleared && self.is_trouble(&word.value)
        };
        let has_failures = self.words.iter().any(|word| is_failure(&word));
        let is_success = |word: &&Word| {
            // Either value of a flag may stand for success.
            let is_off = word.value == Value::Bool(false) || self.has_bits();
            let is_blank = lexicon::is_no_error(&word.value) && !is_off;
            !is_failure(word) && (word.is_beside_data || is_blank || is_incidental)
        };
        let known = Vec::from_iter(self.of_successes().filter(is_success));
        let mut choices = vec![known.clone()];
        if known.is_empty() && self.of_successes().count() <= STATUSES_MAX {
            let others = self.of_successes().filter(|word| !is_failure(word));
            choices.extend(others.map(|word| vec![word]));
        }
        let choices = choices
            .into_iter()
            .filter(|successes| has_failures || fits(successes));
        choices
            .flat_map(|successes| readings(path, &successes))
            .collect()
    }

    /// Whether some word could mean a failure, if `successes` and a missing field mean none.
    fn could_fail(&self, successes: &[&Word], functions: &Functions) -> bool {
        let lacking = self.lacking(functions);
        let succeeding = self.succeeding(successes, functions);
        let is_code = |value: &Value| value.as_int().is_some_and(|code| matches!(code, 0 | 200));
        let is_small = |value: &Value| {
            value
                .as_int()
                .is_some_and(|code| code.unsigned_abs() <= CODE_MAX)
        };
        let has_codes = matches!(successes, [only]
            if (is_code(&only.value) || self.has_unstated_outcomes && is_small(&only.value))
                && 2 * only.count >= self.counts.iter().sum()
                && self.words.len() <= STATUSES_MAX);
        let has_sql_states = (successes.iter()).any(|own| own.value.as_name() == Some(SQL_SUCCESS));
        let is_suspect = |word: &Word| {
            let is_apart = word.functions & succeeding != 0;
            let is_rare = word.count <= CHANCE_MAX && (lacking != 0 || !successes.is_empty());
            match &word.value {
                _ if has_sql_states => true,
                Value::Int(_) => has_codes || self.has_bits() && is_apart,
                Value::Bool(is_so) => is_apart || is_rare && (*is_so || !successes.is_empty()),
                value => is_words(value) && (is_apart || is_rare),
            }
        };
        // A flag that only plain updates always have is their result. That of a conditional call
        // may just as well say that it was refused.
        let declining = functions.those(|_, function| function.usage == Usage::Updates);
        let having = functions.those(|number, _| self.counts[number] > 0);
        let is_result = self.is_flag() && having & (lacking | !declining) == 0;
        let successes_max = if self.has_unstated_outcomes { STATUSES_MAX } else { 1 };
        let is_other = |word: &&Word| successes.iter().all(|known| known.value != word.value);
        let are_ids = lacking == 0
            && self.words.len() > STATUSES_MAX
            && self.of_successes().all(|word| word.count == 1);
        !is_result
            && !are_ids
            && !self.has_many_beside_data
            && successes.len() <= successes_max
            && self.of_successes().filter(is_other).any(is_suspect)
    }
}

/// Whether a value has several words, and is no date.
pub(in crate::formats) fn is_sentence(value: &Value) -> bool {
    value.as_name().is_some_and(|text| text.contains(' ')) && Written::of(value).is_none()
}

/// Whether a value is a word or a sentence, and not an ID or the name of a node.
pub(crate) fn is_words(value: &Value) -> bool {
    let text = value.as_name().unwrap_or_default();
    let has_digits = text.contains(|c: char| c.is_ascii_digit());
    is_sentence(value) || text.starts_with(char::is_alphabetic) && !has_digits && !names_node(value)
}

/// Whether an error only confirms that its call had no effect.
fn is_refusal(value: &Value) -> bool {
    ErrorText::of(value).lost_answer().is_none()
}

/// The reading in which this value of a flag says that the key did not exist.
fn as_presence(path: &str, (value, meaning): (&Value, &str), is_stricter: bool) -> Reading {
    Reading {
        what: "the flag that says whether the key existed",
        role: Role::Found,
        map: Map::of_successes_but(path, &word_of(value), meaning),
        is_stricter,
    }
}

/// The readings in which a call with any other word has an unknown outcome, or has failed.
fn readings(path: &str, successes: &[&Word]) -> [Reading; 2] {
    let is_error = successes
        .iter()
        .all(|word| lexicon::is_no_error(&word.value));
    let (what, role) =
        if is_error { ("an error", Role::Error) } else { ("a status", Role::Status) };
    [Meaning::Info, Meaning::Fail].map(|other| {
        let mut map = Map::of_field(role, path);
        if !is_error || other == Meaning::Fail {
            let words = successes.iter().map(|word| word_of(&word.value));
            for word in words.chain((!is_error).then(|| "".into())) {
                map.add(&Map::of_word(path, &word, Meaning::Ok.name()));
            }
            map.add(&Map::of_word(path, ANY, other.name()));
        }
        Reading {
            what,
            role,
            map,
            is_stricter: other == Meaning::Fail,
        }
    })
}
