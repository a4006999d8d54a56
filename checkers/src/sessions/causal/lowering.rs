//! Converts register operations and transactions to *units*, which are lists of reads and writes.

use super::history::{Access, History, Outcome, Recorder};
use crate::check::{InitialValue, OpError, Params, keys};
use crate::history::Span;
use crate::sessions::calls::Recording;
use crate::sessions::history::Units;
use crate::{Op, Value};

const FUNCTIONS: &[&str] = &["read", "write", "cas", "txn"];

const MICRO_OPS: &str = "a list of micro-operations [f key value], where f is r or w";

/// The value of a `read` or `write` is the value read or written. A `txn` carries a list of
/// `[r key value]` and `[w key value]`. A `cas` carries `[old new]`; if it succeeds, it is recorded
/// as a read of `old` and a write of `new`.
#[derive(Clone)]
pub(crate) struct Lowering {
    recorder: Recorder,
    initial: InitialValue,
}

impl Lowering {
    pub fn new(params: &Params) -> Lowering {
        let mut recorder = Recorder::new(&Value::Nil);
        recorder.timeless = params.sessions_only;
        Lowering {
            recorder,
            initial: InitialValue::new(params),
        }
    }

    pub fn units(&mut self) -> &mut Units<u32> {
        &mut self.recorder.units
    }

    pub fn finish(mut self) -> History {
        self.recorder.begin_with(&self.initial);
        self.recorder.finish()
    }
}

impl Recording for Lowering {
    type Done = Vec<Access>;

    /// The operation's accesses, in order. Reads are included only if their results are known.
    fn lower(&mut self, op: &Op, is_ok: bool) -> Result<Vec<Access>, OpError> {
        let key = keys::of(op);
        let recorder = &mut self.recorder;
        let mut accesses = Vec::new();
        match op.f.as_ref() {
            "read" if is_ok => accesses.push(recorder.read(key, &op.value)),
            "read" => {}
            "write" | "get-and-set" => accesses.push(recorder.write(key, &op.value)),
            "cas" => {
                let Some([old, new]) = op.value.as_items() else {
                    return Err(OpError::of_value(
                        op,
                        "the arguments of a cas are",
                        "[old new]",
                    ));
                };
                // If the compare-and-set does not succeed, the checker ignores this read.
                accesses.push(recorder.read(key, old));
                accesses.push(recorder.write(key, new));
            }
            "txn" => {
                let wrong = |found: &Value| OpError::in_transaction(op, found, MICRO_OPS);
                for micro_op in op.value.as_items().ok_or_else(|| wrong(&op.value))? {
                    let Some([f, key, value]) = micro_op.as_items() else {
                        return Err(wrong(micro_op));
                    };
                    match f.as_name() {
                        Some("r") if is_ok => accesses.push(recorder.read(key, value)),
                        Some("r") => {}
                        Some("w") => accesses.push(recorder.write(key, value)),
                        _ => return Err(wrong(micro_op)),
                    }
                }
            }
            _ => return Err(OpError::unknown_function(op, FUNCTIONS)),
        }
        Ok(accesses)
    }

    /// A `cas` or a write may answer with only a flag. Some writes name their value only then.
    fn is_known_from_invocation(&self, op: &Op, accesses: &Vec<Access>) -> bool {
        let has_value = || accesses.iter().all(|write| !self.recorder.is_nil(*write));
        matches!(&*op.f, "cas" | "get-and-set") || op.f == "write" && has_value()
    }

    fn answer(&mut self, op: &Op, accesses: &mut Vec<Access>) {
        if op.f == "get-and-set" {
            accesses.insert(0, self.recorder.read(keys::of(op), &op.value));
        }
    }

    fn unit(&mut self, process: i64, span: Span, outcome: Outcome, accesses: Vec<Access>) {
        self.recorder.unit(process, span, outcome, &accesses);
    }
}
