//! Reads reports from etcd's robustness tests. A report has one directory per client. Each
//! directory contains the client's requests (`operations.json`) and watches (`watch.json`), with
//! one object per line. These files are concatenated into one history.
//!
//! Requests become operations such as `etcd/txn`, in the compact forms described in [`value`]. The
//! responses of each [`watch`] become events between them.
//!
//! Source: `tests/robustness` in etcd (github.com/etcd-io/etcd). Older versions write `range`
//! instead of `range-operation`, and store the arguments in the same object as `Type`.

mod value;
mod watch;

use crate::history::events::{HISTORY, RECORDS_COMPACTIONS};
use crate::history::{Op, OpType, Process};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::in_order::{Call, End, InOrder};
use super::json::Json;
use super::scratch::Scratch;
use super::{Format, Grammar, Step};
use watch::Notice;

pub(super) static ETCD_REPORT: Format = Format {
    name: "etcd-report",
    about: "a report from etcd's robustness tests: `client-N/operations.json`, `watch.json`",
    sessions_only: false,
    promise: None,
    detect,
    grammar: || Box::new(Report::default()),
    writer: None,
};

const LINE: &str = "a request or a watch from etcd's robustness tests";

/// Other logs also begin with a request and its key, but only a watch has one of these fields.
const WATCH_MARKS: [&str; 2] = [r#""WithPrefix""#, r#""Responses""#];

/// One of these follows the `Type` of a request, even if its null fields are left out.
const MARKS: [&str; 8] = [
    r#""LeaseGrant":"#,
    r#""LeaseRevoke":"#,
    r#""Txn":{"Conditions":"#,
    r#""Txn":{"OperationsOn"#,
    r#""Range":{"Start":"#,
    r#""Range":{"End":"#,
    r#""Compact":{"#,
    r#""defragment""#,
];

fn detect(text: &str) -> bool {
    /// The number of characters to inspect when detecting the format. Whitespace is not counted,
    /// since newer reports are pretty-printed.
    const BEGINNING_CHARS: usize = 100;
    let non_blank = text.chars().filter(|c| !c.is_ascii_whitespace());
    let beginning: String = non_blank.take(BEGINNING_CHARS).collect();
    let request = beginning.split_once("\"Input\":{\"Type\":");
    let is_request = request.is_some_and(|(_, it)| MARKS.iter().any(|mark| it.contains(mark)));
    beginning.starts_with("{\"ClientId\":") && is_request
        || beginning.starts_with("{\"Request\":{\"Key\":")
            && WATCH_MARKS.iter().any(|mark| text.contains(mark))
}

#[derive(Default)]
struct Report {
    in_order: InOrder,
    watches: i64,
    /// Once the files have been read, the latest comes first.
    notices: Vec<Notice>,
    is_read: bool,
    /// Whether the last event has yet to say that the report records compactions.
    knows_compactions: bool,
    next_of_calls: Option<Op>,
    scratch: Scratch,
}

impl Report {
    /// The next event of a call or of a watch.
    fn next_event(&mut self, context: Context) -> Option<Op> {
        if !std::mem::replace(&mut self.is_read, true) {
            self.notices.sort_by_key(Notice::due);
            self.notices.reverse();
        }
        let mut op = Op::default();
        if self.next_of_calls.is_none() && self.in_order.next(&mut op, context) {
            self.next_of_calls = Some(op);
        }
        let call = self.next_of_calls.as_ref();
        let is_due = |it: &mut Notice| call.is_none_or(|call| Some(it.due()) < call.time);
        let notice = self.notices.pop_if(is_due).map(Notice::into_op);
        let next = notice.or_else(|| self.next_of_calls.take());
        Some(Op {
            index: context.position,
            ..next.or_else(|| self.last_event())?
        })
    }

    fn last_event(&mut self) -> Option<Op> {
        std::mem::take(&mut self.knows_compactions).then(|| Op {
            kind: OpType::Info,
            process: Process::Named(HISTORY.into()),
            f: RECORDS_COMPACTIONS.into(),
            ..Op::default()
        })
    }
}

impl Grammar for Report {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if text.is_empty() {
            let Some(next) = self.next_event(context) else {
                return Ok(Step::End);
            };
            *op = next;
            return Ok(Step::Op { used: 0 });
        }
        let mut json = Json::new(text, &mut self.scratch);
        let mut call = Call::default();
        let mut request = None;
        let mut responses = None;
        let (mut end, mut returned) = (None, 0);
        json.members(|key, json| {
            match key {
                "ClientId" => call.client = value::int(json)?,
                "Input" => {
                    let asked = value::request(json)?;
                    call.f = asked.f;
                    call.argument = asked.argument;
                    self.knows_compactions |= asked.knows_compactions;
                }
                "Call" => call.begin = (value::int(json)?, 0),
                "Output" => end = Some(value::response(json)?),
                "Return" => returned = value::int(json)?,
                "Request" => request = Some(watch::request(json)?),
                "Responses" => responses = Some(watch::responses(json)?),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        let used = json.cursor.at;
        if request.is_some() || responses.is_some() {
            self.watches += 1;
            let notices = watch::of_watch(self.watches, request, responses.unwrap_or_default());
            self.notices.extend(notices);
            return Ok(Step::Nothing { used });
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
