//! dbcop's 2019 YAML format: nested lists of sessions, transactions and events.
//!
//! ```text
//! - - events:
//!     - write:    true
//!       variable: 0
//!       value:    1
//!       success:  true
//!     success:    true
//! ```
//!
//! Two dashes start a new session. One dash starts another transaction in the same session. The
//! transaction's own `success` field comes after the events. This is not a general YAML parser.
//!
//! Source: the histories of dbcop (Biswas & Enea, OOPSLA 2019).

use crate::history::{Op, OpType};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::transaction::{End, MicroOp, Transaction};
use super::{Format, Grammar, Step};

pub(super) static DBCOP_YAML: Format = Format {
    name: "dbcop-yaml",
    about: "dbcop's 2019 YAML: transactions (lists of events) grouped by session",
    sessions_only: true,
    promise: None,
    detect: |text| begins(text.lines().next().unwrap_or_default()) == Some(Begins::Session),
    grammar: || Box::new(Text::default()),
    writer: None,
};

const BEGIN: &str = "`- - events:` or `- events:` to start a transaction";
const EVENT: &str = "every event to have `write:`, `variable:`, `value:` and `success:`";
const LINE: &str = "one of the fields `write:`, `variable:`, `value:` or `success:`";

#[derive(Default)]
struct Text {
    transaction: Transaction,
    /// The number of sessions started.
    sessions: i64,
}

#[derive(Clone, Copy, PartialEq)]
enum Begins {
    Session,
    Transaction,
}

/// Whether the line starts a session, a transaction, or neither.
fn begins(line: &str) -> Option<Begins> {
    let inner = line.trim().strip_prefix('-')?.trim_start();
    let (begins, events) = match inner.strip_prefix('-') {
        Some(inner) => (Begins::Session, inner.trim_start()),
        None => (Begins::Transaction, inner),
    };
    let rest = events.strip_prefix("events:")?.trim();
    (rest.is_empty() || rest == "[]").then_some(begins)
}

#[derive(Default)]
struct Event {
    writes: Option<bool>,
    key: Option<i64>,
    value: Option<Option<i64>>,
    success: Option<bool>,
}

impl Event {
    /// Sets a field. Returns `None` for an unknown name, an invalid value or a duplicate field.
    fn take(&mut self, name: &str, value: &str) -> Option<()> {
        let is_new = match name {
            "write" => self.writes.replace(truth(value)?).is_none(),
            "variable" => self.key.replace(value.parse().ok()?).is_none(),
            "value" => self.value.replace(number(value)?).is_none(),
            "success" => self.success.replace(truth(value)?).is_none(),
            _ => false,
        };
        is_new.then_some(())
    }

    /// Returns `None` if a field is missing, and `Some(None)` if the event did not succeed.
    fn micro_op(&self) -> Option<Option<MicroOp>> {
        let micro_op = MicroOp {
            writes: self.writes?,
            key: self.key?,
            value: self.value?,
        };
        Some(self.success?.then_some(micro_op))
    }
}

fn truth(text: &str) -> Option<bool> {
    text.parse().ok()
}

fn number(text: &str) -> Option<Option<i64>> {
    match text {
        "~" | "null" => Some(None),
        digits => digits.parse().ok().map(Some),
    }
}

impl Text {
    /// Parses the rest of a transaction from offset `used`. Returns the end offset and whether the
    /// transaction succeeded.
    fn events(&mut self, text: &str, mut used: usize, context: Context) -> Parsed<(usize, bool)> {
        let mut event: Option<Event> = None;
        let mut success = None;
        while used < text.len() {
            let (line, has_end) = super::line_at(text, used, context)?;
            if begins(line).is_some() {
                break;
            }
            let member = line.trim();
            let (is_first, member) = match member.strip_prefix('-') {
                Some(member) => (true, member.trim_start()),
                None => (false, member),
            };
            let bad = || ParseError::bad(used, LINE);
            if is_first {
                self.finish(event.replace(Event::default()), used)?;
            }
            if !member.is_empty() {
                let (name, value) = member.split_once(':').ok_or_else(bad)?;
                let (name, value) = (name.trim(), value.trim());
                match event.as_mut().filter(|event| event.success.is_none()) {
                    Some(event) => event.take(name, value).ok_or_else(bad)?,
                    None if name == "success" && success.is_none() => {
                        success = Some(truth(value).ok_or_else(bad)?);
                    }
                    None => return Err(bad()),
                }
            }
            used += line.len() + usize::from(has_end);
        }
        self.finish(event, used)?;
        match success {
            Some(success) => Ok((used, success)),
            None => Err(ParseError::bad(used, LINE)),
        }
    }

    fn finish(&mut self, event: Option<Event>, at: usize) -> Parsed<()> {
        let Some(event) = event else {
            return Ok(());
        };
        let lacks = || ParseError::found(at, "an incomplete event", EVENT);
        let micro_op = event.micro_op().ok_or_else(lacks)?;
        micro_op.map_or(Ok(()), |micro_op| self.transaction.push(micro_op, at))
    }
}

impl Grammar for Text {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if let Some(step) = self.transaction.due(text, op, context) {
            return Ok(step);
        }
        let (line, has_end) = super::line_at(text, 0, context)?;
        let begins = begins(line).ok_or_else(|| ParseError::bad(0, BEGIN))?;
        let used = line.len() + usize::from(has_end);
        // A transaction ends only when the next transaction starts or the input ends.
        let (used, success) = match self.events(text, used, context) {
            Ok((used, _)) if used == text.len() && !context.at_end => {
                return Err(ParseError::cut(used, LINE));
            }
            Err(fault) if fault.at >= text.len() && !context.at_end => {
                return Err(ParseError::cut(fault.at, LINE));
            }
            read => read?,
        };
        self.sessions += i64::from(begins == Begins::Session);
        if self.transaction.is_empty() {
            return Ok(Step::Nothing { used });
        }
        let kind = if success { OpType::Ok } else { OpType::Fail };
        let end = End {
            session: self.sessions - 1,
            kind,
            used,
        };
        Ok(self.transaction.invoke(end, op, context))
    }

    fn may_drop_truncated_end(&self) -> bool {
        false
    }
}
