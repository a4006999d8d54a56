//! dbcop's JSON: an array of sessions, where each session is an array of transactions. The outer
//! array may be the `data` member of an object that describes the run.
//!
//! A transaction is `{"events": […], "committed": true}`. A write event is `{"Write": {"variable":
//! 0, "version": 1}}`, and a `Read` event has the same fields. Reading an unwritten variable gives
//! a null version. In the 2019 format, an event is `{"write": true, "variable": 0, "value": 1,
//! "success": true}`, and `committed` is called `success`. The reader drops unsuccessful events and
//! treats uncommitted transactions as aborted.
//!
//! Source: dbcop's `docs/history-format.md` (Biswas & Enea, OOPSLA 2019).

mod bincode;

pub(super) use bincode::decoded;

use crate::history::Value;
use crate::history::{Op, OpType};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::json::Json;
use super::lexicon;
use super::scratch::Scratch;
use super::transaction::{End, MicroOp, Transaction};
use super::{Format, Grammar, Step};

pub(super) static DBCOP: Format = Format {
    name: "dbcop",
    about: "dbcop's JSON: transactions grouped by session (also reads history.bincode)",
    sessions_only: true,
    promise: None,
    detect,
    grammar: || Box::new(Sessions::default()),
    writer: None,
};

fn detect(text: &str) -> bool {
    match after(text, '{') {
        Some(members) => members.starts_with("\"params\""),
        None => after(text, '[')
            .and_then(|sessions| after(sessions, '['))
            .is_some_and(|transactions| transactions.starts_with([']', '{'])),
    }
}

fn after(text: &str, bracket: char) -> Option<&str> {
    text.strip_prefix(bracket).map(str::trim_start)
}

#[derive(Default)]
struct Sessions {
    place: Place,
    /// Whether the array of sessions is wrapped in an object that describes the run.
    described: bool,
    session: i64,
    transaction: Transaction,
    scratch: Scratch,
}

/// The parser's position. The `first` fields are true right after an opening bracket or a comma.
#[derive(Default, Clone, Copy, PartialEq)]
enum Place {
    #[default]
    Opening,
    /// Inside the object that describes the run.
    Description {
        first: bool,
    },
    Sessions {
        first: bool,
    },
    Transactions {
        first: bool,
    },
    /// Inside the enclosing object, after the array of sessions.
    Tail,
    End,
}

const EVENT: &str = r#"an event such as {"Write":{"variable":0,"version":1}}, with integers"#;
const TRANSACTION: &str = r#"a transaction: {"events":[…],"committed":true}"#;

impl Grammar for Sessions {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if let Some(step) = self.transaction.complete(op, context) {
            return Ok(step);
        }
        let Some(byte) = text.bytes().next() else {
            return self.end();
        };
        self.place = match (self.place, byte) {
            (Place::Opening, b'{') => {
                self.described = true;
                Place::Description { first: true }
            }
            (Place::Opening, b'[') => Place::Sessions { first: true },
            (Place::Description { first: false }, b',') => Place::Description { first: true },
            (Place::Sessions { first: false }, b',') => Place::Sessions { first: true },
            (Place::Transactions { first: false }, b',') => Place::Transactions { first: true },
            (Place::Tail, b',') => Place::Tail,
            (Place::Description { first: true }, b'"') => return self.description(text),
            (Place::Sessions { first: true }, b'[') => Place::Transactions { first: true },
            (Place::Transactions { .. }, b']') => {
                self.session += 1;
                Place::Sessions { first: false }
            }
            (Place::Sessions { .. }, b']') if self.described => Place::Tail,
            (Place::Sessions { .. }, b']') => Place::End,
            (Place::Transactions { first: true }, b'{') => {
                return self.transaction(text, context, op);
            }
            (Place::Tail, b'"') => return self.description(text),
            (Place::Tail, b'}') => Place::End,
            (place, _) => return Err(ParseError::bad(0, expected(place))),
        };
        Ok(Step::Nothing { used: 1 })
    }

    fn may_drop_truncated_end(&self) -> bool {
        false
    }
}

fn expected(place: Place) -> &'static str {
    match place {
        Place::Opening => "an array of sessions, or an object with that array in `data`",
        Place::Description { .. } => "a member such as `\"data\":[…]`",
        Place::Sessions { .. } => "a session: an array of transactions",
        Place::Transactions { .. } => TRANSACTION,
        Place::Tail => "`}` to close the top-level object",
        Place::End => "nothing after the sessions",
    }
}

impl Sessions {
    fn end(&mut self) -> Parsed<Step> {
        // Report the error only once. Otherwise, `--skip-bad-lines` would loop forever.
        match std::mem::replace(&mut self.place, Place::End) {
            Place::End => Ok(Step::End),
            place => Err(ParseError::cut(0, expected(place))),
        }
    }

    /// Parses one member of the enclosing object. Skips every member except `data`.
    fn description(&mut self, text: &str) -> Parsed<Step> {
        let mut json = Json::new(text, &mut self.scratch);
        let is_data = json.key()? == "data" && self.place != Place::Tail;
        if !is_data {
            json.value()?;
        } else if json.cursor.peek() == Some(b'[') {
            json.cursor.at += 1;
        } else {
            return Err(json.cursor.unexpected("`[` to open the array of sessions"));
        }
        let used = json.cursor.at;
        self.place = match self.place {
            _ if is_data => Place::Sessions { first: true },
            Place::Description { .. } => Place::Description { first: false },
            other => other,
        };
        Ok(Step::Nothing { used })
    }

    fn transaction(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        let mut json = Json::new(text, &mut self.scratch);
        let value = json.value()?;
        let used = json.cursor.at;
        let kind = match value.get("committed").or(value.get("success")) {
            Some(Value::Bool(true)) => lexicon::outcome(&value),
            Some(Value::Bool(false)) => OpType::Fail,
            _ => return Err(ParseError::bad(0, TRANSACTION)),
        };
        let events = value.get("events").and_then(Value::as_items);
        self.transaction.clear();
        for event in events.ok_or_else(|| ParseError::bad(0, TRANSACTION))? {
            let micro_op = micro_op(event).ok_or_else(|| ParseError::bad(0, EVENT))?;
            if event.get("success") != Some(&Value::Bool(false)) {
                self.transaction.push(micro_op, 0)?;
            }
        }
        self.scratch.recycle(value);
        self.place = Place::Transactions { first: false };
        let end = End {
            session: self.session,
            kind,
            used,
        };
        Ok(self.transaction.invoke(end, op, context))
    }
}

fn micro_op(event: &Value) -> Option<MicroOp> {
    let (writes, event, value) = match (event.get("Read"), event.get("Write"), event.get("write")) {
        (Some(read), None, None) => (false, read, "version"),
        (None, Some(write), None) => (true, write, "version"),
        (None, None, Some(Value::Bool(writes))) => (*writes, event, "value"),
        _ => return None,
    };
    let value = match event.get(value)? {
        Value::Nil if !writes => None,
        value => Some(value.as_int()?),
    };
    let key = event.get("variable")?.as_int()?;
    Some(MicroOp { writes, key, value })
}
