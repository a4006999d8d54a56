//! Reads reports from etcd's robustness tests. A report has one directory per client. Each
//! directory contains the client's requests (`operations.json`) and watches (`watch.json`), with
//! one object per line. These files are concatenated into one history.
//!
//! Requests become operations such as `etcd/txn`, in the compact forms described in [`value`]. Each
//! watch becomes an event with the process name `watch` and the value
//! `[[revision [:put key value]] …]`.
//!
//! Source: `tests/robustness` in etcd (github.com/etcd-io/etcd). Older versions write `range`
//! instead of `range-operation`, and store the arguments in the same object as `Type`.

mod value;

use std::borrow::Cow;
use std::collections::HashSet;

use crate::history::{Op, OpType, Process, Value};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::in_order::{Call, End, InOrder};
use super::json::Json;
use super::scratch::Scratch;
use super::{Format, Grammar, Step};

pub(super) static ETCD_REPORT: Format = Format {
    name: "etcd-report",
    about: "a report from etcd's robustness tests: `client-N/operations.json`, `watch.json`",
    sessions_only: false,
    promise: None,
    detect,
    grammar: || Box::new(Report::default()),
    writer: None,
};

const WATCH: Process = Process::Named(Cow::Borrowed("watch"));

const LINE: &str = "a request or a watch from etcd's robustness tests";

fn detect(text: &str) -> bool {
    /// The number of characters to inspect when detecting the format. Whitespace is not counted,
    /// since newer reports are pretty-printed.
    const BEGINNING_CHARS: usize = 100;
    let non_blank = text.chars().filter(|c| !c.is_ascii_whitespace());
    let beginning: String = non_blank.take(BEGINNING_CHARS).collect();
    let is_request =
        beginning.contains("\"Input\":{\"Type\":") && beginning.contains("\"LeaseGrant\":");
    beginning.starts_with("{\"ClientId\":") && is_request
        || beginning.starts_with("{\"Request\":{\"Key\":")
}

#[derive(Default)]
struct Report {
    in_order: InOrder,
    /// Hashes of the watch events seen so far.
    watched: HashSet<u64>,
    scratch: Scratch,
}

impl Grammar for Report {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if text.is_empty() {
            return Ok(if self.in_order.next(op, context) {
                Step::Op { used: 0 }
            } else {
                Step::End
            });
        }
        let mut json = Json::new(text, &mut self.scratch);
        let (mut call, mut seen) = (Call::default(), None);
        let (mut end, mut returned) = (None, 0);
        json.members(|key, json| {
            match key {
                "ClientId" => call.client = value::int(json)?,
                "Input" => (call.f, call.argument) = value::request(json)?,
                "Call" => call.begin = (value::int(json)?, 0),
                "Output" => end = Some(value::response(json)?),
                "Return" => returned = value::int(json)?,
                "Responses" => seen = Some(value::watched(json, &self.watched)?),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        let used = json.cursor.at;
        if let Some((seen, hashes)) = seen {
            // Record the hashes only after a full parse, since an incomplete line will be retried.
            self.watched.extend(hashes);
            *op = Op {
                index: context.position,
                kind: OpType::Info,
                process: WATCH,
                f: Cow::Borrowed("watch"),
                value: Value::List(seen),
                ..Op::default()
            };
            return Ok(Step::Op { used });
        }
        let end: value::Response = end.ok_or_else(|| ParseError::bad(0, LINE))?;
        call.end = Some(End {
            at: (returned, 0),
            kind: end.kind(),
            error: end.error,
            value: end.value,
        });
        self.in_order.push(call)?;
        Ok(Step::Nothing { used })
    }
}
