//! Plume's text format: one `r(key,value,session,transaction)` or `w(…)` per line.
//!
//! Each session's transactions are listed in execution order. A transaction ID of -1 marks an
//! aborted transaction. Within a session, consecutive lines with this ID form one transaction. The
//! [`gathered`] module regroups interleaved lines, and [`transaction`](super::transaction) converts
//! transactions to operations.
//!
//! Sources: Plume (OOPSLA 2024), and PolySI, IsoVista and AWDIT, which use its format.

mod gathered;
mod write;

use rustc_hash::FxHashSet;

use crate::history::{Op, OpType};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::scan::leading_digits;
use super::transaction::{End, MicroOp, Transaction};
use super::{Format, Grammar, Step};
use gathered::Gathered;

pub(super) static PLUME: Format = Format {
    name: "plume",
    about: "Plume's text: one `r(key,value,session,transaction)` per line",
    sessions_only: true,
    promise: None,
    detect: |text| text.starts_with("r(") || text.starts_with("w("),
    grammar: || Box::new(Text::default()),
    writer: Some(|| Box::new(write::Lines::default())),
};

/// The ID that all aborted transactions share.
const ABORTED: i64 = -1;

const LINE: &str = "a line such as `w(key,value,session,transaction)`, with four integers";
const TOGETHER: &str = "each transaction's lines to be consecutive, like those of the earlier \
                        transactions (group them with `sort -s -t, -k3,3n -k4,4n`)";
const LINE_END: &str = "the rest of a line such as `w(1,2,0,7)`";

#[derive(Default)]
struct Text {
    transaction: Transaction,
    /// The `(session, transaction)` pairs already read.
    ended: FxHashSet<(i64, i64)>,
    is_begun: bool,
    /// Set if transactions are interleaved.
    gathered: Option<Gathered>,
}

#[derive(Clone, Copy)]
struct Line {
    writes: bool,
    key: i64,
    value: i64,
    session: i64,
    transaction: i64,
    /// The line's length in bytes, excluding the newline.
    length: usize,
}

impl Line {
    fn kind(&self) -> OpType {
        match self.transaction {
            ABORTED => OpType::Fail,
            _ => OpType::Ok,
        }
    }

    fn micro_op(&self) -> MicroOp {
        MicroOp {
            writes: self.writes,
            key: self.key,
            value: Some(self.value),
        }
    }
}

/// Whether lines of different transactions are interleaved within `text`.
fn is_interleaved(text: &str, context: Context) -> bool {
    let (mut ended, mut last, mut at) = (FxHashSet::default(), None, 0);
    while let Ok(line) = line(text, at, context) {
        let owner = (line.session, line.transaction);
        if last != Some(owner) {
            ended.extend(
                last.replace(owner)
                    .filter(|(_, transaction)| *transaction != ABORTED),
            );
            if ended.contains(&owner) {
                return true;
            }
        }
        at += line.length;
        at += blanks(&text[at..]);
    }
    false
}

impl Grammar for Text {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if !std::mem::replace(&mut self.is_begun, true) && is_interleaved(text, context) {
            self.gathered = Some(Gathered::default());
        }
        if let Some(gathered) = &mut self.gathered {
            return gather(gathered, &mut self.transaction, text, op, context);
        }
        if let Some(step) = self.transaction.due(text, op, context) {
            return Ok(step);
        }
        let first = line(text, 0, context)?;
        let owner = (first.session, first.transaction);
        if self.ended.contains(&owner) {
            let found = format!("transaction {} of session {} again", owner.1, owner.0);
            return Err(ParseError::found(0, found, TOGETHER));
        }
        let mut used = 0;
        let mut next = first;
        while (next.session, next.transaction) == owner {
            self.transaction.push(next.micro_op(), used)?;
            used += next.length;
            let after = used + blanks(&text[used..]);
            match (after == text.len(), context.at_end) {
                (true, true) => break,
                (true, false) => return Err(ParseError::cut(after, LINE)),
                (false, _) => {}
            }
            match line(text, after, context) {
                Ok(line) => next = line,
                Err(fault) if fault.incomplete && !context.at_end => return Err(fault),
                // A bad line ends the transaction. The next call reports the bad line.
                Err(_) => break,
            }
            next.length += after - used;
        }
        if first.transaction != ABORTED {
            self.ended.insert(owner);
        }
        let end = End {
            session: first.session,
            kind: first.kind(),
            used,
        };
        Ok(self.transaction.invoke(end, op, context))
    }
}

/// Buffers one line. Once the input has ended, yields the next buffered event instead.
fn gather(
    gathered: &mut Gathered,
    transaction: &mut Transaction,
    text: &str,
    op: &mut Op,
    context: Context,
) -> Parsed<Step> {
    if !text.is_empty() {
        let line = line(text, 0, context)?;
        gathered.push(line)?;
        return Ok(Step::Nothing { used: line.length });
    }
    if let Some(step) = transaction.complete(op, context) {
        return Ok(step);
    }
    let Some(whole) = gathered.next() else {
        return Ok(Step::End);
    };
    transaction.clear();
    for micro_op in whole.micro_ops {
        transaction.push(micro_op, 0)?;
    }
    let end = End {
        session: whole.session,
        kind: whole.kind,
        used: 0,
    };
    Ok(transaction.invoke(end, op, context))
}

fn blanks(text: &str) -> usize {
    let is_blank = |byte: &u8| matches!(byte, b' ' | b'\n' | b'\r' | b'\t');
    text.bytes().take_while(is_blank).count()
}

/// A fast path for lines with no whitespace and at most seven digits per number.
fn usual(text: &[u8]) -> Option<Line> {
    let writes = match text.first_chunk()? {
        b"w(" => true,
        b"r(" => false,
        _ => return None,
    };
    let mut at = 2;
    let mut numbers = [0; 4];
    for (number, after) in numbers.iter_mut().zip(*b",,,)") {
        let (int, length) = leading_digits(*text[at..].first_chunk()?);
        if !(1..8).contains(&length) || text[at + length] != after {
            return None;
        }
        (*number, at) = (int, at + length + 1);
    }
    let [key, value, session, transaction] = numbers;
    (text.get(at) == Some(&b'\n')).then_some(Line {
        writes,
        key,
        value,
        session,
        transaction,
        length: at,
    })
}

fn line(text: &str, at: usize, context: Context) -> Parsed<Line> {
    if let Some(line) = usual(&text.as_bytes()[at..]) {
        return Ok(line);
    }
    let (line, ended) = super::line_at(text, at, context)?;
    let bytes = line.as_bytes();
    let wrong = |offset: usize| {
        // A number at the very end of the text may be truncated.
        let mut rest = bytes[offset..].iter();
        let is_cut = !ended && rest.all(|byte| matches!(byte, b'0'..=b'9' | b'-'));
        if is_cut {
            ParseError::cut(at + line.len(), LINE_END)
        } else {
            ParseError::bad(at + offset, LINE)
        }
    };
    let writes = match bytes {
        [b'w', b'(', ..] => true,
        [b'r', b'(', ..] => false,
        [b'r' | b'w'] => return Err(wrong(1)),
        _ => return Err(wrong(0)),
    };
    let mut offset = 2;
    let mut numbers = [0; 4];
    for (number, after) in numbers.iter_mut().zip(*b",,,)") {
        offset += bytes[offset..]
            .iter()
            .take_while(|byte| **byte == b' ')
            .count();
        let (int, length) = int(&bytes[offset..]).ok_or_else(|| wrong(offset))?;
        (*number, offset) = (int, offset + length);
        if bytes.get(offset) != Some(&after) {
            return Err(wrong(offset));
        }
        offset += 1;
    }
    if blanks(&line[offset..]) != line.len() - offset {
        return Err(ParseError::bad(at + offset, "the end of the line"));
    }
    let [key, value, session, transaction] = numbers;
    Ok(Line {
        writes,
        key,
        value,
        session,
        transaction,
        length: line.len(),
    })
}

/// Returns the value and length of a leading integer. A non-digit byte must follow the integer.
fn int(bytes: &[u8]) -> Option<(i64, usize)> {
    let word = bytes.first_chunk::<8>();
    if let Some((value, length @ 1..8)) = word.map(|word| leading_digits(*word)) {
        return Some((value, length));
    }
    let negative = bytes.first() == Some(&b'-');
    let from = usize::from(negative);
    let mut value: i64 = 0;
    for (at, byte) in bytes.iter().enumerate().skip(from) {
        if !byte.is_ascii_digit() {
            return (at > from).then_some((value, at));
        }
        let digit = i64::from(byte - b'0');
        let signed = if negative { -digit } else { digit };
        value = value.checked_mul(10)?.checked_add(signed)?;
    }
    None
}
