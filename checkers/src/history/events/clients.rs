//! Says which processes stand for the same client.
//!
//! A process has one call at a time, and ends with an unknown outcome. A client goes on after a
//! timeout, and on a coarse clock its calls may have to overlap those of others in ways that one
//! process cannot express. Such a client uses several processes, and a `same-client` event ties
//! each to its first. The client made its calls one after the other, in the order of their
//! invocations.

use rustc_hash::FxHashMap;

use super::HISTORY;
use crate::history::{Op, OpType, Process, Value};

const SAME_CLIENT: &str = "same-client";

/// A process that makes calls for the client whose first process is `client`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SameClient {
    pub process: i64,
    pub client: i64,
}

impl SameClient {
    pub fn of(op: &Op) -> Option<SameClient> {
        let is_about_file = matches!(&op.process, Process::Named(name) if name == HISTORY);
        if !is_about_file || op.f != SAME_CLIENT {
            return None;
        }
        Some(SameClient {
            process: op.value.get("process")?.as_int()?,
            client: op.value.get("client")?.as_int()?,
        })
    }

    pub fn event(self, index: u64) -> Op {
        Op {
            index,
            kind: OpType::Info,
            process: Process::Named(HISTORY.into()),
            f: SAME_CLIENT.into(),
            value: Value::Map(vec![
                (Value::keyword("process"), self.process.into()),
                (Value::keyword("client"), self.client.into()),
            ]),
            ..Op::default()
        }
    }
}

/// The client of each process, according to the `same-client` events so far.
#[derive(Debug, Default)]
pub struct Clients {
    by_process: FxHashMap<i64, i64>,
}

impl Clients {
    /// Takes note of the event if it is a `same-client` event, and says whether it is.
    pub fn see(&mut self, op: &Op) -> bool {
        let Some(same) = SameClient::of(op) else {
            return false;
        };
        self.by_process.insert(same.process, self.of(same.client));
        true
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.by_process.is_empty()
    }

    /// The first process of this process's client.
    #[inline]
    pub fn of(&self, process: i64) -> i64 {
        self.by_process.get(&process).copied().unwrap_or(process)
    }

    /// The event under the name of its client.
    pub fn renamed(&self, op: &Op) -> Op {
        let mut op = op.clone();
        if let Process::Client(process) = &mut op.process {
            *process = self.of(*process);
        }
        op
    }
}
