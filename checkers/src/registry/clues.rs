//! Finds answers in disguise: errors that mean "no such key", and results that mean "nothing" or
//! "failed". Only the whole history can tell, because a client may write any word as a value.

mod absent;
mod flags;
mod worded;

use std::collections::BTreeSet;

use super::alternative::{Alternative, Choice};
use super::answers::is_absence;
use super::claims::Judged;
use super::errors::{Errors, is_foreign};
use super::understand::Understood;
use crate::formats::hints::{ErrorText, may_be_error};
use crate::formats::lexicon::{Meaning, Usage, is_removal, plain};
use crate::formats::map::{result_of, word_of};
use crate::formats::{Map, Rival, swaps};
use crate::{Op, OpType, Value};
pub(super) use absent::may_find_nothing;
use absent::may_lack_key;
use flags::Flags;
use worded::Worded;

/// The innermost last item: the value in `[key value]`, or the new one in `[key [old new]]`.
pub(super) fn payload(mut value: &Value) -> &Value {
    while let Value::List(items) = value
        && let [_, last] | [_, _, last] = items.as_slice()
    {
        value = last;
    }
    value
}

/// Whether a function, or a step of a transaction, returns a stored value. Cheaper than [`Usage`].
pub(super) fn is_read(f: &str) -> bool {
    matches!(
        f,
        "read"
            | "get"
            | "r"
            | "load"
            | "fetch"
            | "lookup"
            | "dequeue"
            | "deq"
            | "pop"
            | "take"
            | "poll"
            | "delete-min"
    )
}

/// A value that may stand for something else.
#[derive(Debug)]
struct Suspect {
    value: Value,
    is_returned: bool,
    /// Whether a read returned it, and not only the write that repeats it.
    is_read: bool,
    is_written: bool,
}

/// What the events so far say about answers in disguise.
#[derive(Debug, Default)]
pub(super) struct Clues {
    suspects: Vec<Suspect>,
    /// The first words that reads returned, and whether any client wrote a word.
    words_read: Vec<Value>,
    has_written_words: bool,
    has_written_booleans: bool,
    /// Whether a write was invoked without a value, and whether any call was invoked with one.
    has_bare_write: bool,
    has_argument: bool,
    /// The writing functions that answered false, and whether any answered true.
    refusing_writes: BTreeSet<String>,
    has_acknowledgments: bool,
    flags: Flags,
    worded: Worded,
    absence: Option<String>,
    errors: Errors,
    has_read_nil: bool,
    has_read_zero: bool,
    has_written_zero: bool,
    /// Whether a read returned zero before any client had begun to write it.
    has_early_zero: bool,
    /// Whether the store answered a compare-and-set that the value was another. The event `fail`
    /// says only that the call had no effect.
    has_refused_swap: bool,
}

impl Clues {
    /// The number of different spellings of the lexicon's words that are tracked.
    const SUSPECTS_MAX: usize = 32;

    #[inline(always)]
    pub fn see(&mut self, op: &Op) {
        if matches!(op.kind, OpType::Fail | OpType::Info) {
            if let Some(error) = &op.error {
                self.error(op, error);
            } else if !matches!(op.value, Value::Nil | Value::List(_)) {
                self.swap_failed(op, swaps::arguments(&op.value).is_none());
            }
            return;
        }
        if let Some(error) = op.error.as_ref().filter(|_| op.kind == OpType::Ok) {
            self.errors.see_success(op, error);
        }
        if op.kind == OpType::Invoke && !self.has_argument {
            self.has_argument = !op.value.is_nil();
            self.has_bare_write |= Usage::of(&op.f) == Some(Usage::Writes);
        }
        // Most values say nothing new. Which numbers are zero is hard to predict, so do not branch.
        let is_zero_open = !(self.has_read_zero && self.has_written_zero);
        match payload(&op.value) {
            Value::Nil if self.has_read_nil => {}
            Value::Int(int) if *int >= i64::from(is_zero_open) => {}
            value => self.value(op, value),
        }
    }

    #[inline(never)]
    fn value(&mut self, op: &Op, value: &Value) {
        if let (OpType::Ok, Value::Bool(is_so)) = (op.kind, value) {
            self.flags.see(&op.f, *is_so);
        }
        match value {
            // A struct has this in place of the value that a removal does not send.
            Value::Str(text) if text.is_empty() && is_removal(&op.f) => {}
            // The survey passes the steps of a transaction one by one.
            _ if op.f == "txn" => {}
            Value::Nil => {
                self.has_read_nil = op.kind == OpType::Ok && is_read(&op.f);
            }
            Value::Int(0) => self.zero(op.kind == OpType::Invoke, is_read(&op.f)),
            value @ (Value::Int(-1) | Value::Str(_) | Value::Keyword(_) | Value::Symbol(_)) => {
                self.worded.see(op, value, is_read(&op.f));
                self.word(op, value);
            }
            Value::Bool(_) if op.kind == OpType::Invoke => self.has_written_booleans = true,
            Value::Bool(false) if is_read(&op.f) => self.word(op, value),
            Value::Bool(false) if Usage::of(&op.f) == Some(Usage::Swaps) => {
                self.has_refused_swap |= matches!(result_of(&op.value, true), Value::Bool(_));
            }
            Value::Map(_) if op.kind == OpType::Invoke && swaps::has_object(op) => {
                if let Some([_, new]) = swaps::arguments(value) {
                    self.value(op, new);
                }
            }
            Value::Bool(is_so) if Usage::of(&op.f) == Some(Usage::Writes) => {
                self.has_acknowledgments |= is_so;
                self.refusing_writes
                    .extend((!is_so).then(|| op.f.to_string()));
            }
            _ => {}
        }
    }

    /// Notes a call that did not succeed. `says_why` means that it names a value or a mismatch.
    #[inline(never)]
    fn swap_failed(&mut self, op: &Op, says_why: bool) {
        self.has_refused_swap |=
            says_why && op.kind == OpType::Fail && Usage::of(&op.f) == Some(Usage::Swaps);
    }

    #[inline(never)]
    fn error(&mut self, op: &Op, error: &Value) {
        // The tests of Jepsen and of faultbench do not judge a refusal.
        if !self.has_refused_swap && op.kind == OpType::Fail && is_foreign(error) {
            self.swap_failed(op, !is_read(&op.f) && ErrorText::of(error).is_mismatch());
        }
        match is_absence(op) {
            Some(word) => {
                self.absence.get_or_insert_with(|| word.into_owned());
            }
            None => self.errors.see(op, error),
        }
    }

    pub fn lack_arguments(&self) -> bool {
        self.has_bare_write && !self.has_argument
    }

    /// Notes a step of a transaction.
    pub fn step(&mut self, op: &Op, is_read: bool, value: &Value) {
        let is_asked = op.kind == OpType::Invoke;
        match value {
            Value::Nil => self.nil(op, is_read),
            Value::Int(0) => self.zero(is_asked, is_read),
            Value::Int(-1) | Value::Str(_) | Value::Keyword(_) if is_read != is_asked => {
                self.word(op, value);
            }
            _ => {}
        }
    }

    /// Notes a step of a transaction that has no value.
    pub fn nil(&mut self, op: &Op, is_read: bool) {
        self.has_read_nil |= is_read && op.kind == OpType::Ok;
    }

    /// Notes a zero in a call or in a step of a transaction.
    pub fn zero(&mut self, is_asked: bool, is_read: bool) {
        self.has_written_zero |= is_asked && !is_read;
        if is_read && !is_asked {
            self.has_read_zero = true;
            self.has_early_zero |= !self.has_written_zero;
        }
    }

    fn word(&mut self, op: &Op, value: &Value) {
        /// The lexicon has no longer words.
        const WORD_BYTES_MAX: usize = 24;
        let is_asked = op.kind == OpType::Invoke;
        if let Some(word) = value.as_name() {
            self.has_written_words |= is_asked;
            let is_short =
                word.len() <= WORD_BYTES_MAX && !word.bytes().any(|byte| byte.is_ascii_digit());
            if !self.has_written_words
                && self.words_read.len() < Clues::SUSPECTS_MAX
                && (is_short || may_be_error(value))
                && Usage::of(&op.f) == Some(Usage::Reads)
                && !self.words_read.contains(value)
            {
                self.words_read.push(value.clone());
            }
            if !is_short || !is_placeholder(word) && Meaning::of(word).is_none() {
                return;
            }
        }
        let known = self
            .suspects
            .iter()
            .position(|known| word_of(&known.value) == word_of(value));
        if known.is_none() && self.suspects.len() < Clues::SUSPECTS_MAX {
            self.suspects.push(Suspect {
                value: value.clone(),
                is_returned: false,
                is_read: false,
                is_written: false,
            });
            return self.word(op, value);
        }
        if let Some(suspect) = known.map(|at| &mut self.suspects[at]) {
            suspect.is_written |= is_asked;
            suspect.is_returned |= !is_asked;
            // Of a transaction's answer, only the reads get here.
            suspect.is_read |= !is_asked && (is_read(&op.f) || op.f == "txn");
        }
    }

    /// Adds the guesses that the clues support. `map` and `has_init` say what the user has settled.
    pub fn conclude(&self, understood: &mut Understood, map: &Map, has_init: bool) {
        let model = understood.model;
        if model.functions.is_empty() {
            return;
        }
        let is_register = model.judged == Judged::Registers || model.name == "kv";
        if let Some(word) = self.absence.as_ref().filter(|_| is_register) {
            understood.words.answers.absences = Some(map.clone());
            if map.meaning("error", word).is_none() {
                let [this, other] =
                    ["absent", "fail"].map(|to| Map::of_word("error", word, to).option());
                let note = format!(
                    "an error that answers a read with nil ({this}); use {other} to ignore such reads"
                );
                understood.notes.push(note);
            }
        }
        if !self.has_written_booleans {
            self.conclude_booleans(understood, map);
        }
        understood.notes.extend(self.errors.with_value.clone());
        self.conclude_absent(understood, map, has_init);
        if may_lack_key(model) {
            understood.alternatives.extend(self.errors.as_absences(map));
        }
        understood
            .alternatives
            .extend(self.errors.as_lost_answers(map));
        understood.alternatives.extend(self.errors.as_failures(map));
        if self.has_refused_swap && is_register && map.failed_cas_informs().is_none() {
            understood.alternatives.push(Rival::of_failed_cas().into());
        }
    }

    /// The readings in which the words and codes that calls answer are errors.
    pub fn as_errors(&self, sample: &[Op], understood: &Understood, map: &Map) -> Vec<Alternative> {
        let mut readings = self.worded.as_errors(sample, understood, map);
        readings.extend(self.as_failed_read(sample, understood, map));
        readings
    }

    /// Decides what true and false from a write mean.
    fn conclude_booleans(&self, understood: &mut Understood, map: &Map) {
        const NOTE: &str = "writes that are refused if they answer false; use --map \
                            'result:false=ok' to override";
        understood.words.answers.has_acknowledgments = self.has_acknowledgments;
        understood.words.answers.flags.clone_from(map);
        (understood.alternatives).extend(self.flags.as_void(map));
        for f in (self.flags.declining_updates()).filter(|_| self.has_acknowledgments) {
            if map.has_applied_flag() {
                understood.words.answers.flags.add(&Map::of_flag(f));
            } else if !map.answers_flag(f) && !map.is_void(f) {
                let question = format!("whether true from `{f}` says that it changed something");
                let [this, other] = [Map::of_void(f), Map::of_flag(f)].map(Choice::Map);
                understood
                    .alternatives
                    .push(Alternative::stricter(question, this, other));
            }
        }
        // From a removal or a set, false is an answer. Other updates are refused, as writes are.
        let (model, words) = (understood.model, &understood.words);
        let is_refusal = |f: &&str| {
            let ours = words.function(f);
            model.ignores_answers(ours)
                && !is_removal(ours)
                && !matches!(model.judged, Judged::Sets | Judged::GrowingSets)
        };
        let writes = self.refusing_writes.iter().map(String::as_str);
        let refusing =
            Vec::from_iter(writes.chain(self.flags.declining_updates().filter(is_refusal)));
        for f in refusing.iter().copied() {
            let outcome = match map.if_false(f) {
                Some(Meaning::Ok) => OpType::Ok,
                Some(Meaning::Fail) => OpType::Fail,
                Some(_) => OpType::Info,
                // A full queue says false. From a store, false may also hide a timeout.
                None if ["enqueue", "offer", "push"].contains(&f) => OpType::Fail,
                None => {
                    let rival = Rival::of_false(f, [Meaning::Info, Meaning::Fail]);
                    understood.alternatives.push(rival.into());
                    OpType::Info
                }
            };
            understood
                .words
                .answers
                .refusals
                .push((f.to_owned(), outcome));
        }
        let is_guessed = refusing.iter().any(|f| map.if_false(f).is_none());
        understood.notes.extend(is_guessed.then(|| NOTE.to_owned()));
    }

    /// Whether "" is a value, and the store has another answer for an absent key. `has_flag` means
    /// that reads say whether they found their key.
    pub fn tell_empty_from_absent(&self, has_flag: bool) -> bool {
        let mut suspects = self.suspects.iter();
        let empty = suspects.find(|it| it.value.as_name() == Some(""));
        empty.is_some_and(|it| has_flag || it.is_written && self.has_read_nil)
    }
}

/// Whether a word is one that tables and logs put where there is no value, such as `-` or `n/a`.
fn is_placeholder(word: &str) -> bool {
    const WORDS: [&str; 11] = [
        "",
        "na",
        "nan",
        "undefined",
        "unset",
        "nothing",
        "novalue",
        "miss",
        "void",
        "init",
        "initial",
    ];
    WORDS.contains(&&*plain(word))
}
