//! Applies the entries `void=` to updates in events that are read one by one.

use std::borrow::Cow;
use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use crate::formats::codes::Codes;
use crate::formats::lexicon::{Usage, is_more_than_flag};
use crate::formats::map::{Map, result_in, result_of};
use crate::formats::unused::is_words;
use crate::history::{Op, OpType, Process, Value};

/// What the events so far say about the updates whose results are void.
#[derive(Debug, Default)]
pub(super) struct Voids {
    /// The argument of each client's open update.
    arguments: FxHashMap<Process, Value>,
    /// The functions that have results other than flags. Their false is a refusal.
    with_results: BTreeSet<Cow<'static, str>>,
    /// The codes and nulls among the results. Only the reader of layouts can ask about them.
    pub codes: Codes,
}

fn is_void_update(op: &Op, map: &Map) -> bool {
    map.is_void(&op.f) && matches!(Usage::of(&op.f), Some(Usage::Writes | Usage::Updates))
}

impl Voids {
    pub fn see(&mut self, op: &Op, map: &Map) {
        if op.kind == OpType::Ok && is_void_update(op, map) && is_more_than_flag(result_in(op)) {
            self.with_results.insert(op.f.clone());
        }
    }

    /// Whether only later events can tell if this one is a refusal.
    pub fn needs_hindsight(&self, op: &Op, map: &Map) -> bool {
        is_void_update(op, map) && is_false(op) && !self.tells_outcome(op)
    }

    fn tells_outcome(&self, op: &Op) -> bool {
        match result_in(op) {
            Value::Map(_) => true,
            Value::Bool(_) if Usage::of(&op.f) == Some(Usage::Writes) => true,
            Value::Bool(false) => self.with_results.contains(&*op.f),
            result => is_words(result),
        }
    }

    /// Makes a successful update repeat its argument, unless its result may tell its outcome.
    pub fn drop_result(&mut self, op: &mut Op, map: &Map) {
        if !is_void_update(op, map) {
            return;
        }
        if op.kind == OpType::Invoke {
            self.arguments.insert(op.process.clone(), op.value.clone());
            return;
        }
        let argument = self.arguments.remove(&op.process);
        let Some(argument) = argument.filter(|_| op.kind == OpType::Ok) else {
            return;
        };
        let sent = result_of(&argument, op.key.is_none());
        self.codes.see(&op.f, [sent, result_in(op)], || false);
        if !self.tells_outcome(op) {
            op.value = argument;
        }
    }
}

fn is_false(op: &Op) -> bool {
    op.kind == OpType::Ok && *result_in(op) == Value::Bool(false)
}
