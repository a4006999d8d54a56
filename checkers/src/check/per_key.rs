//! Runs a separate single-object checker for each independent key.

mod models;

use std::collections::HashMap;

use super::budget::Budget;
use super::report::{Finding, NOTHING_TESTED, Report, Validity};
use super::{Checker, OpError, words};
use crate::history::CallId;
use crate::history::intern::Interner;
use crate::{Op, Value};

/// The reason given for an `unknown` verdict if the transactions have no dependencies.
pub(crate) const NO_DEPENDENCY: &str =
    "no transaction read or replaced another's write: nothing was tested";

type Make = Box<dyn Fn() -> Box<dyn Checker> + Send>;

/// One checker per key, or a single checker if the history has no keys.
pub(crate) struct PerKey {
    make: Make,
    keyless: Box<dyn Checker>,
    has_keyless: bool,
    keys: Interner,
    parts: Vec<KeyChecker>,
}

struct KeyChecker {
    checker: Box<dyn Checker>,
    /// Maps call numbers in the whole history to call numbers within this key.
    numbers: HashMap<usize, usize>,
}

impl PerKey {
    pub fn new(make: Make) -> PerKey {
        PerKey {
            keyless: make(),
            make,
            has_keyless: false,
            keys: Interner::default(),
            parts: Vec::new(),
        }
    }
}

impl Checker for PerKey {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let is_mixed = match op.key {
            Some(_) => self.has_keyless,
            None => !self.parts.is_empty(),
        };
        if is_mixed {
            let expected = "a key on every operation, or on none";
            return Err(OpError::new(
                op,
                "only some operations have a key",
                expected,
            ));
        }
        let Some(key) = &op.key else {
            self.keyless.take(call, op)?;
            self.has_keyless = true;
            return Ok(());
        };
        let id = self.keys.intern(key) as usize;
        while self.parts.len() <= id {
            self.parts.push(KeyChecker {
                checker: (self.make)(),
                numbers: HashMap::new(),
            });
        }
        let part = &mut self.parts[id];
        let next = part.numbers.len();
        let number = part.numbers.get(&call.number).copied().unwrap_or(next);
        let op = Op {
            key: None,
            ..op.clone()
        };
        part.checker.take(CallId { number, ..call }, &op)?;
        part.numbers.insert(call.number, number);
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        self.keyless.takes_ends_alone()
    }

    fn event(&mut self, op: &Op) {
        let parts = self.parts.iter_mut().map(|part| &mut part.checker);
        for checker in parts.chain([&mut self.keyless]) {
            checker.event(op);
        }
    }

    fn takes_packed(&self) -> bool {
        self.keyless.takes_packed()
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let (keys, keyless) = (self.keys, self.keyless);
        // The interner reserves an id for nil even if no operation has that key.
        let parts = self.parts.into_iter().zip(0u32..);
        let parts = parts.filter(|(part, _)| !part.numbers.is_empty());
        let reports = parts.map(|(part, id)| of_key(keys.value(id), part.checker.finish(budget)));
        let joined = reports.reduce(and);
        joined.unwrap_or_else(|| keyless.finish(budget))
    }
}

/// Names the key in each of the report's findings, and in the reason for an `unknown` verdict.
fn of_key(key: &Value, mut report: Report) -> Report {
    let add_key = |finding: &mut Finding| {
        finding.summary = format!("for key {key}, {}", finding.summary);
        finding.add("independent_key", Some(words::json(key)));
    };
    report.findings.iter_mut().for_each(add_key);
    if let Some(reason) = report
        .unknown
        .as_mut()
        .filter(|reason| !is_untested(reason))
    {
        *reason = format!("key {key}: {reason}");
    }
    report
}

/// Whether `reason` says that a key was untested. Untested keys do not affect the overall verdict.
fn is_untested(reason: &str) -> bool {
    // A report on several claims lists one reason for each.
    reason.ends_with(NOTHING_TESTED) || reason.ends_with(NO_DEPENDENCY)
}

fn and(mut one: Report, mut other: Report) -> Report {
    let untested = |report: &Report| report.unknown.as_deref().is_some_and(is_untested);
    if untested(&one) && !untested(&other) {
        std::mem::swap(&mut one, &mut other);
    }
    if !untested(&other) {
        one.validity = one.validity.and(other.validity);
        one.unknown = one.unknown.or(other.unknown);
        models::join(&mut one.figures, &other.figures);
        for claim in &mut one.claims {
            let same = other.claims.iter().find(|same| same.model == claim.model);
            claim.validity = same.map_or(claim.validity, |same| claim.validity.and(same.validity));
        }
    }
    if one.validity != Validity::Unknown {
        one.unknown = None;
    }
    for (name, figure) in other.figures {
        let sum = |same: &serde_json::Value| Some(same.as_u64()? + figure.as_u64()?);
        match one.figures.get_mut(&name) {
            Some(same) => *same = sum(same).map_or(same.take(), Into::into),
            None => one.figure(&name, figure),
        }
    }
    one.findings.extend(other.findings);
    one.findings.truncate(Report::FINDINGS_MAX);
    one.warnings.extend(other.warnings);
    one.witness.extend(other.witness);
    one
}
