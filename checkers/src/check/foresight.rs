//! Finds a read that ended before any client began to write its value. No store can do that, so it
//! breaks every model, including those whose definitions ignore real time.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use serde_json::json;

use super::report::{Finding, Report, Validity};
use super::words::Moment;
use crate::history::value::{MicroF, MicroValue, natural};
use crate::{Op, OpType, Value};

#[derive(Debug, Default)]
pub(super) struct Foresight {
    /// Whether a read returns many elements, each written by its own call.
    are_collections: bool,
    /// A value besides nil and zero that needs no write.
    init: Option<Value>,
    /// A hash of each key and value that a client has begun to write.
    written: FxHashSet<u64>,
    /// The first read of each key and value that had no write yet, with its process.
    early: FxHashMap<u64, (Moment, i64)>,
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
    pub fn new(are_collections: bool, init: Option<Value>) -> Foresight {
        Foresight {
            are_collections,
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

    fn step(&mut self, op: &Op, f: &str, key: u64, value: &Value) {
        match (f, value.as_items()) {
            ("r" | "read", Some(items)) if self.are_collections => {
                items
                    .iter()
                    .for_each(|item| self.access(op, true, key, item));
            }
            ("r" | "read", _) => self.access(op, true, key, value),
            ("w" | "write" | "append" | "add" | "broadcast", _) => {
                self.access(op, false, key, value)
            }
            _ => {}
        }
    }

    fn access(&mut self, op: &Op, is_read: bool, key: u64, value: &Value) {
        let is_blank =
            matches!(value, Value::Nil | Value::Int(0)) || self.init.as_ref() == Some(value);
        if is_read != (op.kind == OpType::Ok) || is_blank && !self.are_collections {
            return;
        }
        let id = mix(mix(key).wrapping_add(hash(value)));
        let process = op.process.client().unwrap_or_default();
        if is_read {
            if !self.written.contains(&id) {
                self.early.entry(id).or_insert((Moment::of(op), process));
            }
        } else if self.written.insert(id)
            && let Some((read, reader)) = self
                .early
                .remove(&id)
                .filter(|(read, _)| read.time < op.time)
        {
            let write = Moment::of(op);
            let summary = format!(
                "process {reader} read {value} {read}, but process {process} began to write that \
                 value only {write}"
            );
            let finding = Finding::new("future-read", summary, &[write, read], json!({}));
            self.found = Some(finding.with_title("Read from the future"));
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
