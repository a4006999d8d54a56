//! The requests that a driver has got, in a form that can be piped into it again.

use std::io::{self, Write};

use faultbench_workloads::{Call, CustomCall};
use serde_json::Value as Json;

use super::START;
use crate::targets::description::STOP;
use crate::targets::stdio;

/// Later requests to one process are not kept.
const REQUESTS_MAX: usize = 20_000;

#[derive(Clone, Default)]
pub(crate) struct Sent(Vec<Call>);

impl Sent {
    pub(super) fn push(&mut self, call: &Call) {
        if self.0.len() < REQUESTS_MAX {
            self.0.push(call.clone());
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The requests of several processes, for one. It closes the engine where a process had ended.
    pub fn joined(all: Vec<Sent>) -> Sent {
        let mut calls = Vec::<Call>::new();
        for sent in all.into_iter().filter(|it| !it.is_empty()) {
            if calls.last().is_some_and(|it| it.f() != STOP) {
                calls.push(
                    CustomCall {
                        f: STOP,
                        key: None,
                        value: Json::Null,
                    }
                    .into(),
                );
            }
            calls.extend(sent.0);
        }
        Sent(calls)
    }

    /// The engine is opened in the driver's working directory.
    pub fn write(&self, out: impl Write) -> io::Result<()> {
        let mut out = io::BufWriter::new(out);
        for (id, call) in (1..).zip(&self.0) {
            let mut request = stdio::request(id, call);
            if call.f() == START {
                request["value"] = ".".into();
            }
            writeln!(out, "{request}")?;
        }
        out.flush()
    }
}
