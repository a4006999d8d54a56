//! Finds a read that ended before any client began to write its value. No store can do that, so it
//! breaks every model, including those whose definitions ignore real time.

mod composed;

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use serde_json::json;

use super::report::{Finding, Report, Validity};
use super::words::Moment;
use crate::history::value::{MicroF, MicroValue, natural};
use crate::{Op, OpType, Value};
use composed::Supply;

/// What a read returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Reads {
    #[default]
    Values,
    /// Many elements, each written by its own call.
    Elements,
    Sums,
    Strings,
}

/// A read of a value that the writes so far cannot give.
#[derive(Debug)]
struct Early {
    at: Moment,
    process: i64,
    value: Value,
}

impl Early {
    fn of(op: &Op, value: &Value) -> Early {
        Early {
            at: Moment::of(op),
            process: op.process.client().unwrap_or_default(),
            value: value.clone(),
        }
    }

    /// The finding, if the write that explains the read began at a later time.
    fn finding(&self, write: &Op, what: &str) -> Option<Finding> {
        let Early { at, process, value } = self;
        let began = Moment::of(write);
        (at.time < write.time).then(|| {
            let writer = &write.process;
            let summary = format!(
                "process {process} read {value} {at}, but process {writer} began {what} only {began}"
            );
            Finding::new("future-read", summary, &[began, *at], json!({})).with_title("Read from the future")
        })
    }
}

/// A sum or a string, with its first read that is still unexplained.
#[derive(Debug)]
struct Composed {
    supply: Supply,
    early: Option<Early>,
}

#[derive(Debug, Default)]
pub(super) struct Foresight {
    reads: Reads,
    /// By the hash of the key.
    composed: FxHashMap<u64, Composed>,
    /// A value besides nil and zero that needs no write.
    init: Option<Value>,
    /// A hash of each key and value that a client has begun to write.
    written: FxHashSet<u64>,
    /// The first read of each key and value that had no write yet.
    early: FxHashMap<u64, Early>,
    found: Option<Finding>,
}

fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

fn hash(value: &Value) -> u64 {
    match value {
        Value::Nil => u64::MAX,
        Value::Int(int) => int.cast_unsigned(),
        Value::Str(text) => mix(FxBuildHasher.hash_one(text)),
        other => mix(FxBuildHasher.hash_one(other.identity())),
    }
}

impl Foresight {
    pub fn new(reads: Reads, init: Option<Value>) -> Foresight {
        Foresight {
            reads,
            init,
            ..Foresight::default()
        }
    }

    pub fn take(&mut self, op: &Op) {
        if self.found.is_some()
            || op.time.is_none()
            || !matches!(op.kind, OpType::Invoke | OpType::Ok)
        {
            return;
        }
        let object = op.key.as_ref().map_or(0, |key| mix(hash(key)));
        match (&*op.f, &op.value) {
            _ if matches!(self.reads, Reads::Sums | Reads::Strings) => self.compose(op, object),
            (_, Value::Packed(steps)) => {
                for step in steps.as_slice() {
                    let value = match step.value {
                        MicroValue::Int(int) => Some(int),
                        // The last element of a list is its newest.
                        MicroValue::List(begin, end) => {
                            let last = steps.digits(begin, end).rsplit(|byte| *byte == b' ').next();
                            last.and_then(natural)
                        }
                        MicroValue::Nil => None,
                    };
                    let key = object ^ step.key.cast_unsigned();
                    if let Some(value) = value {
                        self.access(op, step.f == MicroF::Read, key, &Value::Int(value));
                    }
                }
            }
            ("txn", Value::List(steps)) => {
                for step in steps {
                    if let Some([f, key, value]) = step.as_items() {
                        self.step(
                            op,
                            f.as_name().unwrap_or_default(),
                            object ^ hash(key),
                            value,
                        );
                    }
                }
            }
            ("cas", Value::List(pair)) if pair.len() == 2 => {
                self.access(op, false, object, &pair[1])
            }
            (f, value) => self.step(op, f, object, value),
        }
    }

    fn compose(&mut self, op: &Op, key: u64) {
        let supply = if self.reads == Reads::Sums { Supply::of_sums } else { Supply::of_strings };
        let Composed { supply, early } = self.composed.entry(key).or_insert_with(|| Composed {
            supply: supply(self.init.as_ref().unwrap_or(&Value::Nil)),
            early: None,
        });
        let only_reads = matches!(&*op.f, "read" | "get");
        if op.kind == OpType::Invoke && !only_reads {
            supply.add(op);
            let explained = early.take_if(|read| supply.may_give(&read.value));
            self.found =
                explained.and_then(|read| read.finding(op, "a write that this value needs"));
        } else if op.kind == OpType::Ok
            && (only_reads || op.f.contains("get"))
            && !supply.may_give(&op.value)
        {
            early.get_or_insert_with(|| Early::of(op, &op.value));
        }
    }

    fn step(&mut self, op: &Op, f: &str, key: u64, value: &Value) {
        match (f, value.as_items()) {
            ("r" | "read", Some(items)) if self.reads == Reads::Elements => {
                items
                    .iter()
                    .for_each(|item| self.access(op, true, key, item));
            }
            ("get-and-set", _) => self.access(op, op.kind == OpType::Ok, key, value),
            ("r" | "read" | "dequeue" | "pop" | "delete-min", _) => {
                self.access(op, true, key, value)
            }
            ("w" | "write" | "append" | "add" | "broadcast" | "enqueue" | "push" | "insert", _) => {
                self.access(op, false, key, value)
            }
            _ => {}
        }
    }

    fn access(&mut self, op: &Op, is_read: bool, key: u64, value: &Value) {
        let is_blank =
            matches!(value, Value::Nil | Value::Int(0)) || self.init.as_ref() == Some(value);
        if is_read != (op.kind == OpType::Ok) || is_blank && self.reads != Reads::Elements {
            return;
        }
        let id = mix(mix(key).wrapping_add(hash(value)));
        if is_read {
            if !self.written.contains(&id) {
                self.early.entry(id).or_insert_with(|| Early::of(op, value));
            }
        } else if self.written.insert(id)
            && let Some(read) = self.early.remove(&id)
        {
            self.found = self
                .found
                .take()
                .or_else(|| read.finding(op, "to write that value"));
        }
    }

    /// Adds the finding, which breaks every claim.
    pub fn conclude(self, report: &mut Report) {
        let is_news = report
            .claims
            .iter()
            .any(|claim| claim.validity != Validity::Invalid);
        if let Some(finding) = self
            .found
            .filter(|_| is_news || report.validity != Validity::Invalid)
        {
            report.add_violations([finding]);
            report.figures.remove("strongest_standing");
            report.unknown = None;
            for claim in &mut report.claims {
                claim.validity = Validity::Invalid;
            }
        }
    }
}
