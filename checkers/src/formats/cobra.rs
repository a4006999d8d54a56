//! Cobra's binary logs: one file per session, one directory per history.
//!
//! [`decode`] turns each record into a line, so line numbers in errors are really record numbers.
//! The lines are `S transaction`, `W write key`, `R transaction write key` and `C transaction`. A
//! line of `=====` separates sessions.
//!
//! The reader uses each write's unique ID as the written value and ignores the stored hash. Reads
//! of the initial state or of a missing key return nil. Reads of Cobra's garbage collection markers
//! are dropped. A transaction without a `C` record has an unknown outcome (`info`).
//!
//! Source: Cobra (Tan et al., OSDI 2020), and PolySI, which reads Cobra's logs.

mod decode;

pub use decode::{begins, sessions};

pub(super) use decode::decoded;

use crate::history::{Op, OpType};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::transaction::{End, MicroOp, Transaction};
use super::{Format, Grammar, Step};

pub(super) static COBRA: Format = Format {
    name: "cobra",
    about: "Cobra's binary logs: a directory with one log per session",
    sessions_only: true,
    promise: None,
    detect: |text| text.starts_with("S ") || text.starts_with(SESSION_END),
    grammar: || Box::new(Records::default()),
    writer: None,
};

const SESSION_END: &str = "=====";

/// Cobra reserves these IDs to represent the initial state and a missing key.
const INITIAL: i64 = 0xbebe_ebee;
const MISSING: i64 = 0xdead_beef;
/// The IDs that mark writes by Cobra's garbage collector.
const COLLECTED: [i64; 2] = [0x2333_2333, 0x6666_6666];

const START: &str = "a start record: `S` followed by a transaction ID";
const RECORD: &str = "a record of the transaction: R (read), W (write) or C (commit)";

#[derive(Default)]
struct Records {
    transaction: Transaction,
    /// The number of completed sessions.
    sessions: i64,
}

impl Grammar for Records {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if let Some(step) = self.transaction.due(text, op, context) {
            return Ok(step);
        }
        let (first, _) = super::line_at(text, 0, context)?;
        let mut used = first.len();
        if first == SESSION_END {
            self.sessions += 1;
            return Ok(Step::Nothing { used });
        }
        let Some(["S", id]) = words(first) else {
            return Err(ParseError::bad(0, START));
        };
        let mut kind = OpType::Info;
        while kind == OpType::Info {
            let at = used + usize::from(text[used..].starts_with('\n'));
            if at == text.len() && context.at_end {
                break;
            }
            let (line, _) = super::line_at(text, at, context)?;
            match words(line) {
                Some(["C", committed]) if committed == id => kind = OpType::Ok,
                // Another transaction starts, so the current transaction has no commit record.
                Some(["S", _]) => break,
                None if line == SESSION_END => break,
                None => match micro_op(line) {
                    Some(Some(micro_op)) => self.transaction.push(micro_op, at)?,
                    Some(None) => {}
                    None => return Err(ParseError::bad(at, RECORD)),
                },
                Some(_) => return Err(ParseError::bad(at, RECORD)),
            }
            used = at + line.len();
        }
        let end = End {
            session: self.sessions,
            kind,
            used,
        };
        Ok(self.transaction.invoke(end, op, context))
    }

    fn may_drop_truncated_end(&self) -> bool {
        false
    }
}

/// Splits a line of exactly two words.
fn words(line: &str) -> Option<[&str; 2]> {
    let (record, id) = line.split_once(' ')?;
    (!id.contains(' ')).then_some([record, id])
}

/// Parses a read or write. Returns `Some(None)` for a read of a garbage collection marker.
fn micro_op(line: &str) -> Option<Option<MicroOp>> {
    let mut words = line.split(' ');
    let record = words.next()?;
    let mut ints = [0; 3];
    let count = if record == "R" { 3 } else { 2 };
    for int in ints.iter_mut().take(count) {
        *int = words.next()?.parse().ok()?;
    }
    let (writes, from, write, key) = match (record, ints) {
        ("W", [write, key, _]) => (true, 0, write, key),
        ("R", [from, write, key]) => (false, from, write, key),
        _ => return None,
    };
    if words.next().is_some() {
        return None;
    }
    let nothing = |id| id == INITIAL || id == MISSING;
    if !writes && from == INITIAL && COLLECTED.contains(&write) {
        return Some(None);
    }
    let is_initial = !writes && nothing(from) && nothing(write);
    Some(Some(MicroOp {
        writes,
        key,
        value: (!is_initial).then_some(write),
    }))
}
