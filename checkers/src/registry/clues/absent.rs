//! Decides which results mean "nothing", and offers the other reading wherever that is a guess.

use std::collections::BTreeSet;

use super::{Clues, is_read, payload};
use crate::formats::Map;
use crate::formats::hints::may_be_error;
use crate::formats::lexicon::{Meaning, is_removal};
use crate::formats::map::word_of;
use crate::registry::alternative::{Alternative, Choice};
use crate::registry::answers::{Blanks, spelled};
use crate::registry::claims::Judged;
use crate::registry::models::ModelKind;
use crate::registry::understand::Understood;
use crate::{Op, OpType, Value};

const ZERO: Value = Value::Int(0);

/// Whether the model's reads and removals answer nil when there is nothing.
pub(in crate::registry) fn may_find_nothing(model: &ModelKind) -> bool {
    model.judged == Judged::Registers || model.name == "kv" || is_container(model)
}

/// Whether a read of the model may end with an error because its key does not exist.
pub(super) fn may_lack_key(model: &ModelKind) -> bool {
    may_find_nothing(model) || matches!(model.judged, Judged::Counters | Judged::GrowingSets)
}

fn is_container(model: &ModelKind) -> bool {
    let takes = |f: &&str| ["dequeue", "pop", "delete-min"].contains(f);
    model.functions.iter().any(takes)
}

/// Whether the steps of the model's transactions read single values, which may be absent.
fn has_register_steps(model: &ModelKind) -> bool {
    ["multi-register", "rw-register", "rw-range", "long-fork"].contains(&model.name)
}

/// Whether the model's checker takes reads of an unwritten 0 for reads of the initial value.
fn may_start_at_zero(model: &ModelKind) -> bool {
    model.judged == Judged::Registers || ["multi-register", "rw-register"].contains(&model.name)
}

/// Whether clients may return this value for nothing, although they also write it. Languages give
/// "" to a missing string. A test that has chosen -1 for that purpose does not write it.
fn is_blank(value: &&Value) -> bool {
    value.as_name() == Some("")
}

/// The reading in which `other` says that the value means "nothing".
fn as_nothing(value: &Value, other: Map) -> Alternative {
    let this = Map::of_word("result", &word_of(value), "value");
    let question = format!("whether {value} means \"nothing\"");
    Alternative::milder(question, Choice::Map(this), Choice::Map(other))
}

impl Clues {
    /// Whether the store has another way to say that it found nothing.
    fn has_found_nothing(&self) -> bool {
        self.has_read_nil || self.absence.is_some()
    }

    /// The readings in which a removal's error says that its key is absent, and in which an unknown
    /// error does, if its function has no other way to say so.
    pub fn as_missing_keys(&self, model: &ModelKind, map: &Map) -> Vec<Alternative> {
        let of_removals = self.errors.as_missed_keys(map).or_else(|| {
            let has_missed = self.flags.declining_updates().any(is_removal);
            (!has_missed).then(|| self.errors.as_coded_absences(false, map))?
        });
        let is_open = may_lack_key(model) && !self.has_found_nothing();
        let of_reads = is_open.then(|| self.errors.as_coded_absences(true, map));
        Vec::from_iter(of_reads.flatten().into_iter().chain(of_removals))
    }

    /// The unknown words that reads returned, although clients write none.
    fn strange(&self) -> impl Iterator<Item = &Value> {
        let is_unknown = |word: &&Value| self.suspects.iter().all(|known| known.value != **word);
        self.words_read
            .iter()
            .filter(|_| !self.has_written_words)
            .filter(is_unknown)
    }

    /// The words that calls returned although no client wrote them.
    fn unwritten(&self) -> impl Iterator<Item = &Value> {
        let suspects = self.suspects.iter();
        let suspects = suspects.filter(|it| it.is_returned && !it.is_written);
        let words = suspects.map(|it| &it.value).chain(self.strange().take(1));
        words.filter(|word| !(self.has_written_booleans && matches!(word, Value::Bool(_))))
    }

    pub(super) fn conclude_absent(&self, understood: &mut Understood, map: &Map, has_init: bool) {
        let model = understood.model;
        understood.words.answers.blanks = (!map.nil.is_empty()).then(|| Blanks {
            words: map.nil.clone(),
            is_keyed: understood.is_keyed,
        });
        let is_open = |value: &&Value| {
            map.meaning("result", &word_of(value)).is_none() && !map.nil.contains(&spelled(value))
        };
        for value in self.unwritten().filter(is_open) {
            if may_find_nothing(model) {
                self.conclude_word(understood, value);
            } else if has_register_steps(model) {
                let other = Map::of_nil(&spelled(value));
                understood.alternatives.push(as_nothing(value, other));
            }
        }
        if may_find_nothing(model) {
            let errors = self.strange().filter(|word| may_be_error(word));
            understood
                .alternatives
                .extend(Alternative::of_errors(errors, map));
        }
        // Writing such a value to one key says nothing about what an absent key reads as.
        let is_keyed_store = may_start_at_zero(model) || ["kv", "rw-range"].contains(&model.name);
        if is_keyed_store && !self.has_found_nothing() {
            let both = self
                .suspects
                .iter()
                .filter(|it| it.is_read && it.is_written);
            let blanks = both.map(|it| &it.value).filter(is_open).filter(is_blank);
            let erased = |value| as_nothing(value, Map::of_nil(&spelled(value)));
            understood.alternatives.extend(blanks.map(erased));
        }
        understood.words.answers.is_empty_a_value = model.name == "kv"
            && map.meaning("result", "") == Some("value")
            && self.unwritten().any(|word| word.as_name() == Some(""));
        if self.has_read_zero && is_open(&&ZERO) {
            self.conclude_zero(understood, has_init);
        }
    }

    /// The reading in which a read of -1 has failed, if updates answer numbers too, and none can
    /// have led to that value.
    pub(super) fn as_failed_read(
        &self,
        sample: &[Op],
        understood: &Understood,
        map: &Map,
    ) -> Option<Alternative> {
        const CODE: Value = Value::Int(-1);
        self.suspects
            .iter()
            .find(|code| code.value == CODE && code.is_read)?;
        let lowers = |op: &Op| {
            let is_negative = payload(&op.value).as_int().is_some_and(i64::is_negative);
            op.kind == OpType::Invoke && (is_negative || understood.words.subtracts(&op.f))
        };
        let numbers = |kind: OpType| {
            let updates = sample
                .iter()
                .filter(move |op| op.kind == kind && !is_read(&op.f));
            BTreeSet::from_iter(updates.filter_map(|op| payload(&op.value).as_int()))
        };
        let answers_numbers = understood.model.judged == Judged::Counters
            || !numbers(OpType::Ok).is_subset(&numbers(OpType::Invoke));
        let is_code = answers_numbers && !sample.iter().any(lowers);
        Alternative::of_errors([&CODE], map).filter(|_| is_code)
    }

    fn conclude_word(&self, understood: &mut Understood, value: &Value) {
        let word = word_of(value);
        let entry = |meaning: &str| Map::of_word("result", &word, meaning);
        let meaning = match Meaning::of(&word) {
            _ if word.is_empty() => Meaning::Absent,
            Some(Meaning::Ok | Meaning::Invoke) => return,
            Some(meaning) => meaning,
            None => {
                return understood.alternatives.push(Alternative {
                    question: format!("whether {value}, which no client wrote, means \"nothing\""),
                    ..as_nothing(value, entry("absent"))
                });
            }
        };
        let this = entry(meaning.name());
        if meaning == Meaning::Absent && self.has_found_nothing() {
            understood.alternatives.push(Alternative::stricter(
                format!("whether {value} means \"nothing\", as nil does in other reads"),
                Choice::Map(this.clone()),
                Choice::Map(entry("value")),
            ));
        }
        // This model takes "" for nothing by itself.
        if word.is_empty() && understood.model.name == "kv" {
            return;
        }
        understood.notes.push(format!(
            "{value} as a status, because no client wrote it ({}); use {} to override",
            this.option(),
            entry("value").option()
        ));
        let results = understood.words.answers.results.get_or_insert_default();
        results.add(&this);
    }

    fn conclude_zero(&self, understood: &mut Understood, has_init: bool) {
        const NOTE: &str = "registers that start at 0, because reads return 0 and no client wrote \
                            it; use --init nil to override";
        let model = understood.model;
        let start = |this, other| {
            let [this, other] = [this, other].map(Choice::Init);
            Alternative::milder("whether the initial value is 0", this, other)
        };
        // A write of zero explains no read of another key, and none at all if it failed.
        let may_be_zero = self.has_early_zero || !self.has_found_nothing();
        if !has_init && may_start_at_zero(model) && !self.has_written_zero {
            understood.notes.push(NOTE.to_owned());
            understood
                .alternatives
                .extend(self.has_found_nothing().then(|| Alternative {
                    is_stricter: true,
                    ..start(ZERO, Value::Nil)
                }));
        } else if !has_init && may_be_zero && (may_start_at_zero(model) || model.name == "kv") {
            understood.alternatives.push(start(Value::Nil, ZERO));
        }
        // No initial value explains a read of what was removed.
        if self.has_found_nothing() {
            return;
        }
        if ["kv", "rw-range"].contains(&model.name) {
            let other = Map::of_nil("0");
            understood.alternatives.push(as_nothing(&ZERO, other));
        } else if is_container(model) && !self.has_written_zero {
            let other = Map::of_word("result", "0", "absent");
            understood.alternatives.push(as_nothing(&ZERO, other));
        }
    }
}
