//! Checks a storage engine that takes one batch of writes at a time.
//!
//! Each read must see the result of some of the batches so far, each whole and in order. These
//! include every acknowledged batch. One with an unknown outcome may count for one read and not for
//! the next: an engine can recover it from the page cache, and then lose it in a power cut. It may
//! also take effect after later ones, unless all faults of the history are [`LOCAL_FAULTS`].
//!
//! A *buffered* engine owes less after a crash: a prefix of its batches that includes the last
//! flush. The history shows a crash as a call that was neither done nor declined.

mod batches;

use std::collections::BTreeMap;
use std::ops::Range;

use crate::check::budget::{Budget, Exhausted};
use crate::check::report::Report;
use crate::check::spelling::Spelling;
use crate::check::words::Moment;
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::events::{HARNESS, LOCAL_FAULTS};
use crate::statistics::availability::is_declined;
use crate::{Op, OpType, Process, Value};
use batches::{Batches, Read, Row};

pub const FUNCTIONS: &[&str] = &["batch", "get", "scan", "flush", "maintain", "reopen"];

pub struct Storage {
    is_buffered: bool,
    spelling: Spelling,
    /// `None` until the first fault.
    are_faults_local: Option<bool>,
    /// The calls in progress, by their numbers.
    open: BTreeMap<usize, Open>,
    events: Vec<Event>,
    batches: usize,
    acknowledged: usize,
    has_overlap: bool,
}

enum Open {
    Batch(usize),
    /// `owed` is the number of batches that had ended when it began.
    Read {
        keys: Range<i64>,
        owed: usize,
    },
    Flush {
        owed: usize,
    },
    Other,
}

enum Event {
    Begin {
        writes: Vec<Row>,
        at: Moment,
    },
    End {
        batch: usize,
        kind: OpType,
        at: Moment,
    },
    Read(Read),
    Flush {
        owed: usize,
    },
    Failure,
}

impl Storage {
    pub fn new(is_buffered: bool) -> Storage {
        Storage {
            is_buffered,
            spelling: Spelling::Numbers,
            are_faults_local: None,
            open: BTreeMap::new(),
            events: Vec::new(),
            batches: 0,
            acknowledged: 0,
            has_overlap: false,
        }
    }

    fn begin(&mut self, op: &Op) -> Result<Open, OpError> {
        let is_writing = self.open.values().any(|it| matches!(it, Open::Batch(_)));
        let owed = self.batches - usize::from(is_writing);
        Ok(match op.f.as_ref() {
            "batch" => {
                self.events.push(Event::Begin {
                    writes: rows(op)?,
                    at: Moment::of(op),
                });
                self.has_overlap |= is_writing;
                self.batches += 1;
                Open::Batch(self.batches - 1)
            }
            "get" | "scan" => Open::Read {
                keys: keys(op)?,
                owed,
            },
            "flush" => Open::Flush { owed },
            _ => Open::Other,
        })
    }

    fn judge(self, report: &mut Report, budget: &Budget) -> Result<(), Exhausted> {
        let meter = &mut budget.meter();
        let mut batches = Batches::default();
        batches.may_be_late = self.are_faults_local != Some(true);
        batches.spelling = self.spelling;
        for event in self.events {
            match event {
                Event::Begin { writes, at } => batches.begin(writes, at),
                Event::End { batch, kind, at } => batches.end(batch, kind, at),
                Event::Flush { owed } => batches.flush(owed),
                Event::Failure if self.is_buffered => batches.crash(),
                Event::Failure => {}
                Event::Read(read) => {
                    // Later reads would repeat the first loss.
                    if let Some(finding) = batches.judge(&read, meter)? {
                        report.add_violations(vec![finding]);
                        break;
                    }
                }
            }
        }
        Ok(())
    }
}

impl Checker for Storage {
    fn take(&mut self, CallId { number, .. }: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind == OpType::Invoke {
            let open = self.begin(op)?;
            self.open.insert(number, open);
            return Ok(());
        }
        let at = Moment::of(op);
        let is_ok = op.kind == OpType::Ok;
        match self.open.get(&number) {
            Some(&Open::Batch(batch)) => {
                self.acknowledged += usize::from(is_ok);
                self.events.push(Event::End {
                    batch,
                    kind: op.kind,
                    at,
                });
            }
            Some(Open::Read { keys, owed }) if is_ok => self.events.push(Event::Read(Read {
                rows: match op.f.as_ref() {
                    "get" => vec![Row {
                        key: keys.start,
                        value: op.value.clone(),
                    }],
                    _ => rows(op)?,
                },
                keys: keys.clone(),
                owed: *owed,
                at,
            })),
            Some(&Open::Flush { owed }) if is_ok => self.events.push(Event::Flush { owed }),
            _ => {}
        }
        let may_be_crash = !is_ok && !op.error.as_ref().is_some_and(is_declined);
        self.events.extend(may_be_crash.then_some(Event::Failure));
        self.open.remove(&number);
        Ok(())
    }

    fn event(&mut self, op: &Op) {
        if op.process == Process::Named(HARNESS.into()) {
            self.spelling = Spelling::Text;
        }
        if op.process == Process::NEMESIS {
            *self.are_faults_local.get_or_insert(true) &= LOCAL_FAULTS.contains(&&*op.f);
        }
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let mut report = match self.is_buffered {
            true => Report::new(
                "buffered-storage",
                "atomic writes that a flush makes durable",
            ),
            false => Report::new("storage", "atomic and durable writes"),
        };
        report.figure("acknowledged", self.acknowledged);
        if self.has_overlap {
            report.doubt("two batches overlap, so their order is unknown; use one client");
        } else if let Err(exhausted) = self.judge(&mut report, budget) {
            report.doubt(exhausted.to_string());
        }
        report
    }
}

fn rows(op: &Op) -> Result<Vec<Row>, OpError> {
    let row = |item: &Value| match item.as_items()? {
        [Value::Int(key), value] => Some(Row {
            key: *key,
            value: value.clone(),
        }),
        _ => None,
    };
    let wrong = || OpError::wrong_value(op, "a list of [key value] pairs with integer keys");
    let items = op.value.as_items().ok_or_else(wrong)?;
    let mut rows = Vec::with_capacity(items.len());
    for item in items {
        rows.push(row(item).ok_or_else(wrong)?);
    }
    Ok(rows)
}

fn keys(op: &Op) -> Result<Range<i64>, OpError> {
    match (op.f.as_ref(), &op.key, op.value.as_items()) {
        ("get", Some(Value::Int(key)), _) if *key < i64::MAX => Ok(*key..key + 1),
        ("get", ..) => Err(OpError::new(
            op,
            "`get` has no usable key".to_owned(),
            "an integer key",
        )),
        (_, _, Some([Value::Int(from), Value::Int(to)])) if from <= to => Ok(*from..*to),
        _ => Err(OpError::wrong_value(op, "a range of keys, such as [0 10]")),
    }
}

#[cfg(test)]
mod tests;
