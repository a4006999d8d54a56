//! Explains violations of session guarantees on sets and lists.

use serde_json::json;

use super::history::{AddId, History, Misread, Origin, Read};
use super::violation::{Violation, Why};
use crate::check::report::Finding;
use crate::check::{shrink, words};
use crate::consistency::Model;
use crate::graph::cycles::Edge;
use crate::graph::{PROCESS, WR};
use crate::sessions::anomaly;
use crate::sessions::explain::Explanation;

/// The maximum number of elements to print for one read.
const LISTED_MAX: usize = 6;

impl History {
    /// Explains a read that shows an element more often than it was successfully added.
    pub fn misread(&self, misread: &Misread) -> Finding {
        let (name, title, why) = match misread.origin {
            Origin::OneAdd(_) => (
                "duplicate-elements",
                "Duplicate element",
                "and the same read lists it again, though it was added once",
            ),
            Origin::OwnLaterAdd => (
                "future-read",
                "Read from the future",
                "though the same transaction added it only later",
            ),
            Origin::FailedAdd(_) => (
                "aborted-read",
                "Dirty read",
                "though every attempt to add it was reported as failed",
            ),
            Origin::Nowhere => (
                "thin-air-read",
                "Value never written",
                "but no client added it",
            ),
        };
        let element = self.data.elements.value(misread.element);
        let key = self.data.keys.value(misread.key);
        let reader = self.span(misread.unit);
        let adder = match misread.origin {
            Origin::Nowhere | Origin::OwnLaterAdd => None,
            Origin::FailedAdd(span) => Some(span),
            Origin::OneAdd(unit) => Some(self.span(unit)),
        };
        let mut finding = self.finding(Explanation {
            anomaly: name,
            title,
            proof: Vec::new(),
            wrong: vec![misread.unit],
            summary: format!(
                "{} saw element {element} in {}, {why}",
                self.who(misread.unit),
                self.key(misread.key)
            ),
            units: vec![misread.unit],
            details: json!({
                "key": words::json(key),
                "element": words::json(element),
                "minimal": shrink::of_read(adder, reader, key),
            }),
        });
        finding.ops.splice(0..0, adder.map(|span| span.completed));
        finding
    }

    pub fn to_finding(&self, guarantee: Model, violation: &Violation) -> Finding {
        match violation {
            Violation::Missing { read, add, why } => self.missing(guarantee, read, *add, *why),
            Violation::Order { read, early, late } => {
                let summary = format!(
                    "{} read {} with {early} ahead of {late}, though {late} was added first",
                    self.who(read.unit),
                    self.key(read.key),
                    early = self.element(*early),
                    late = self.element(*late)
                );
                let units = vec![self.add(*late).unit, self.add(*early).unit, read.unit];
                self.of_read(guarantee, "Writes seen out of order", summary, units, read)
            }
            Violation::Rewritten { read, before } | Violation::Forked { read, before } => {
                let summary = format!(
                    "{} read {} as {}, but {} read it as {}. The lists disagree on the order of \
                     the appends",
                    self.who(read.unit),
                    self.key(read.key),
                    self.list(read),
                    self.who(before.unit),
                    self.list(before)
                );
                self.of_read(
                    guarantee,
                    "Diverging reads",
                    summary,
                    vec![before.unit, read.unit],
                    read,
                )
            }
            Violation::Cycle(cycle) => self.cycle(cycle),
        }
    }

    fn missing(&self, guarantee: Model, read: &Read, add: AddId, why: Why) -> Finding {
        let own = self.session_of(read.unit);
        let adder = self.add(add).unit;
        let mut units = vec![adder];
        // Finds a returned element that depends on the missing add.
        let witness = |implies_add: &dyn Fn(AddId) -> bool| {
            self.shown(read)
                .iter()
                .copied()
                .find(|shown| implies_add(*shown))
        };
        let element = self.element(add);
        let title = match why {
            Why::Own => "Own write not read",
            Why::Seen => "Stale read",
            Why::SameSession => "Writes seen out of order",
            Why::ReadBefore | Why::Known => "Effect seen without its cause",
            Why::Shorter => "Long fork",
        };
        let because = match why {
            Why::Own => format!("it had already added {element} itself"),
            Why::Seen => {
                let earlier = self.session(own).find(|unit| {
                    let mut reads = self.reads_of(*unit).iter();
                    reads.any(|r| r.key == read.key && self.shown(r).contains(&add))
                });
                units.extend(earlier);
                format!("it had seen {element} in an earlier read")
            }
            Why::SameSession => {
                let implies_add = |shown| {
                    let unit = self.add(shown).unit;
                    self.session_of(unit) == self.session_of(adder) && unit > adder
                };
                let later = witness(&implies_add);
                units.extend(later.map(|later| self.add(later).unit));
                later.map_or_else(String::new, |later| {
                    format!(
                        "it saw {}, which {} added after {element}",
                        self.element(later),
                        self.who(adder)
                    )
                })
            }
            Why::ReadBefore => format!("it saw an element that causally depends on {element}"),
            Why::Known => {
                format!("it had added or seen {element} or an element that depends on {element}")
            }
            Why::Shorter => {
                format!("another read saw {element} and missed an element that this read saw")
            }
        };
        let summary = format!(
            "{} read {} and did not see element {element}, though {because}",
            self.who(read.unit),
            self.key(read.key)
        );
        units.push(read.unit);
        self.of_read(guarantee, title, summary, units, read)
    }

    /// A read that has an add of `first`, and lacks one of `second` or else lists it later.
    fn reader_of_order(&self, first: u32, second: u32) -> Option<u32> {
        let reads = (0..self.units() as u32).flat_map(|unit| self.reads_of(unit));
        let reads = reads.filter(|it| self.adds_of(second).iter().any(|add| add.key == it.key));
        let ordered = reads.filter_map(|read| {
            let place = |unit| {
                self.shown(read)
                    .iter()
                    .position(|it| self.add(*it).unit == unit)
            };
            let (early, late) = (place(first)?, place(second));
            late.is_none_or(|it| early < it)
                .then_some((late.is_some(), read.unit))
        });
        ordered.min().map(|(_, unit)| unit)
    }

    /// Explains a cycle in which each operation must precede the next. Skips auxiliary graph nodes.
    fn cycle(&self, cycle: &[Edge]) -> Finding {
        let is_unit = |unit: u32| (unit as usize) < self.units();
        let mut sentences = Vec::new();
        let mut units = Vec::new();
        for edge in cycle.iter().filter(|edge| is_unit(edge.from)) {
            units.push(edge.from);
            let from = self.who_and_when(edge.from);
            sentences.push(match edge.kind {
                PROCESS => format!("{from} ran before {}", self.who_and_when(edge.to)),
                WR => format!(
                    "{} saw an element added by {from}",
                    self.who_and_when(edge.to)
                ),
                _ if is_unit(edge.to) => format!(
                    "a list shows an element from {from} ahead of one from {}",
                    self.who_and_when(edge.to)
                ),
                _ => format!("a read saw the add by {from} but not the next add in this cycle"),
            });
        }
        let edges = cycle.iter().filter(|edge| is_unit(edge.from));
        let readers = edges
            .zip(units.iter().cycle().skip(1))
            .filter_map(|(edge, next)| match edge.kind {
                PROCESS => None,
                WR => Some(*next),
                _ => self.reader_of_order(edge.from, *next),
            });
        let readers = Vec::from_iter(readers);
        let ends = units
            .iter()
            .chain(&readers)
            .filter_map(|unit| self.span(*unit).time);
        Finding {
            time: ends.max(),
            ..self.finding(Explanation {
                anomaly: "cyclic-causality",
                title: "Circular dependency",
                summary: format!(
                    "the reads fit no order of the adds: each of {} operations must precede the \
                     next, and the last must precede the first",
                    units.len()
                ),
                proof: sentences.clone(),
                units: [&units[..], &readers].concat(),
                wrong: if readers.is_empty() { units.clone() } else { readers.clone() },
                details: json!({ "steps": sentences }),
            })
        }
    }

    /// Builds a finding about `read`, which is the last of `units`.
    fn of_read(
        &self,
        guarantee: Model,
        title: &'static str,
        summary: String,
        units: Vec<u32>,
        read: &Read,
    ) -> Finding {
        self.finding(Explanation {
            anomaly: anomaly(guarantee),
            title,
            summary,
            proof: Vec::new(),
            wrong: vec![read.unit],
            units,
            details: json!({
                "key": words::json(self.data.keys.value(read.key)),
                "read": self.list(read),
            }),
        })
    }

    fn element(&self, add: AddId) -> String {
        self.data.elements.value(self.add(add).element).to_string()
    }

    fn list(&self, read: &Read) -> String {
        let shown = self.shown(read);
        let dots = if shown.len() > LISTED_MAX { "… " } else { "" };
        let tail = &shown[shown.len().saturating_sub(LISTED_MAX)..];
        let tail: Vec<String> = tail.iter().map(|add| self.element(*add)).collect();
        format!("[{dots}{}]", tail.join(" "))
    }

    fn key(&self, key: u32) -> String {
        match self.data.keys.value(key) {
            crate::Value::Nil => "the collection".to_owned(),
            key => format!("key {key}"),
        }
    }
}
