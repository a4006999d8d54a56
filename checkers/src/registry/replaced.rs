//! Finds out whether writes answer with the value that they replaced.
//!
//! Such an answer is a value that was written to the same key, or nothing at first. A count or a
//! revision may look like a written number by chance, so with less evidence the user decides.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::alternative::{Alternative, Choice};
use super::understand::Understood;
use super::words::MappedFunction;
use crate::check::keys::{self, Separator};
use crate::formats::Map;
use crate::formats::lexicon::Meaning;
use crate::formats::map::word_of;
use crate::{Op, OpType, Process, Value};

/// Counts what the successful calls of one function answered.
#[derive(Debug, Default)]
struct Tally {
    appends: bool,
    /// Whether any function appends, so that a value may only begin with what was written.
    may_be_longer: bool,
    blanks: usize,
    /// Answers that repeat the argument, and any others that have a value.
    echoes: usize,
    news: usize,
    /// Of the news: those that were written to the key, and those of them that are not 0 or 1.
    written: usize,
    telling: usize,
    /// Of the news: the integers, and those that end with the call's own argument.
    numbers: usize,
    extended: usize,
    /// Of the news: the objects that no client has written. Their members have their own readings.
    wrappers: usize,
}

impl Tally {
    fn add(&mut self, answer: &Value, argument: Option<&Value>, written: &[Value]) {
        let text = word_of(answer);
        let is_source = |value: &Value| match (answer, word_of(value)) {
            (Value::Str(_), part) if self.may_be_longer => {
                !part.is_empty() && text.starts_with(&*part)
            }
            (Value::Str(_), whole) => text == whole,
            _ => !self.appends && value == answer,
        };
        let is_written = written.iter().any(is_source);
        if text.is_empty() {
            self.blanks += 1;
        } else if argument.is_some_and(|own| {
            own == answer || own.to_string() == text || own.as_name() == Some(&text)
        }) {
            self.echoes += 1;
        } else if !matches!(answer, Value::Bool(_))
            && answer.as_name().and_then(Meaning::of).is_none()
        {
            self.news += 1;
            self.written += usize::from(is_written);
            self.telling += usize::from(is_written && !matches!(answer, Value::Int(0 | 1)));
            self.wrappers += usize::from(!is_written && matches!(answer, Value::Map(_)));
            self.numbers += usize::from(answer.as_int().is_some());
            self.extended +=
                usize::from(argument.is_some_and(|own| text.ends_with(&*word_of(own))));
        }
    }

    fn function(&self) -> &'static str {
        match self.appends {
            true if 2 * (self.extended + self.echoes) > self.news + self.echoes => "append-and-get",
            true => "get-and-append",
            false => "get-and-set",
        }
    }

    fn is_likely(&self) -> bool {
        // Many answers of 0 and 1 are counts.
        (self.telling > 0 || self.news <= 2)
            && 2 * self.written > self.news + self.echoes
            && (self.blanks > 0 || self.numbers == 0)
    }

    fn is_possible(&self) -> bool {
        self.telling > 0 || self.blanks > 0 && self.echoes + self.wrappers < self.news
    }
}

/// The tally of each writing function, under its name in the history.
fn tallies<'o>(ops: &'o [Op], understood: &Understood) -> BTreeMap<&'o str, Tally> {
    let mut tallies: BTreeMap<&str, Tally> = BTreeMap::new();
    let mut separator = understood.is_keyed.then(Separator::default);
    let mut open: FxHashMap<Process, Op> = FxHashMap::default();
    let mut written: FxHashMap<String, Vec<Value>> = FxHashMap::default();
    let mut has_appends = false;
    for theirs in ops {
        let op = understood.words.said(theirs).into_owned();
        let separated = separator.as_mut().and_then(|keys| keys.separated(&op).ok());
        let op = separated.unwrap_or(op);
        if op.process.client().is_none() || matches!(&*op.f, "read" | "get") {
            continue;
        }
        if op.kind == OpType::Invoke {
            has_appends |= op.f == "append";
            let new = op
                .value
                .as_items()
                .filter(|_| op.f == "cas")
                .and_then(<[Value]>::last);
            let values = written.entry(keys::of(&op).identity()).or_default();
            values.push(new.unwrap_or(&op.value).clone());
            open.insert(op.process.clone(), op);
        } else if op.kind == OpType::Ok && matches!(&*op.f, "write" | "put" | "append" | "delete") {
            let tally = tallies.entry(&theirs.f).or_default();
            tally.appends = op.f == "append";
            tally.may_be_longer = has_appends;
            let asked = open.remove(&op.process);
            // A late event is sampled without its invocation, which it may only repeat.
            if asked.is_some() || tally.blanks > 0 && tally.echoes == 0 {
                let values = written.entry(keys::of(&op).identity()).or_default();
                tally.add(&op.value, asked.as_ref().map(|asked| &asked.value), values);
            }
        }
    }
    tallies
}

/// Has the answers of writes judged, or says that they are not. `map` is what the user has settled.
pub(super) fn conclude(ops: &[Op], understood: &mut Understood, map: &Map) {
    if !understood.model.functions.contains(&"get-and-set") || understood.has_ends_alone {
        return;
    }
    let tallies = tallies(ops, understood);
    let is_usual =
        (tallies.values()).any(|tally| !tally.appends && tally.news > 0 && tally.is_likely());
    for (f, tally) in tallies {
        // If one function answers the previous value, another that always answers null may too.
        let is_blank = !tally.appends && tally.blanks > 0 && tally.news + tally.echoes == 0;
        if is_usual && is_blank && !map.is_void(f) {
            understood.alternatives.push(Alternative::stricter(
                format!("whether null from `{f}` is the previous value"),
                Choice::Map(Map::of_void(f)),
                Choice::Map(Map::of_word("f", f, tally.function())),
            ));
        }
        if tally.news == 0 || map.is_void(f) {
            continue;
        }
        let name = tally.function();
        let what = if name == "append-and-get" { "the new value" } else { "the previous value" };
        let judged = Choice::Map(Map::of_word("f", f, name));
        let void = Choice::Map(Map::of_void(f));
        if tally.is_likely() {
            let ours = MappedFunction {
                name,
                is_negative: false,
            };
            understood.words.functions.insert(0, (f.to_owned(), ours));
            let note = format!(
                "`{f}` operations that answer {what}; use {void} to ignore their responses"
            );
            understood.notes.push(note);
            continue;
        }
        let note =
            format!("`{f}` operations whose responses are ignored; use {judged} if each is {what}");
        understood.notes.push(note);
        if tally.is_possible() {
            let question = format!("whether `{f}` answers {what}");
            let judged = Alternative::stricter(question, void, judged);
            understood.alternatives.push(judged);
        }
    }
}
