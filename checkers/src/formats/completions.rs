//! Copies the function and key from an invocation to its completion. Call/return logs record these
//! fields only in the invocation.

use std::borrow::Cow;

use rustc_hash::FxHashMap;

use crate::history::{Op, OpType, Process, Value};

use super::fields::UNNAMED;

/// The function and key of each process's pending invocation.
#[derive(Default)]
pub(super) struct Answers {
    open: FxHashMap<Process, (Cow<'static, str>, Option<Value>)>,
}

impl Answers {
    /// Remembers an invocation, or fills in a completion from its invocation.
    pub fn pass(&mut self, op: &mut Op) {
        if op.kind == OpType::Invoke {
            let asked = (op.f.clone(), op.key.clone());
            self.open.insert(op.process.clone(), asked);
        } else if let Some((f, key)) = self.open.remove(&op.process)
            && op.f == UNNAMED
        {
            op.f = f;
            op.key = op.key.take().or(key);
        }
    }
}
