//! Checks that generated identifiers are unique. Based on Jepsen's `unique-ids` checker.

use serde_json::{Map, json};

use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::by_int::slot;
use crate::history::intern::Interner;
use crate::history::sorting::sort_by_number;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["generate"];

const IDS_LISTED_MAX: usize = 20;

/// Checks an identifier generator. A successful `generate` returns the identifier.
#[derive(Default)]
pub struct UniqueIds {
    ids: Interner,
    /// For each identifier: how often it was issued, and its first two occurrences.
    given: Vec<Given>,
    attempted: usize,
    acknowledged: u64,
    range: Option<(Value, Value)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Given {
    times: u64,
    first: Moment,
    second: Moment,
}

impl UniqueIds {
    fn give(&mut self, op: &Op) {
        let id = self.ids.intern(&keys::with(op, &op.value)) as usize;
        let given = slot(&mut self.given, id);
        given.times += 1;
        match given.times {
            1 => given.first = Moment::of(op),
            2 => given.second = Moment::of(op),
            _ => {}
        }
        let value = || op.value.clone();
        let (least, most) = self.range.get_or_insert_with(|| (value(), value()));
        if op.value < *least {
            *least = value();
        } else if op.value > *most {
            *most = value();
        }
    }
}

impl Checker for UniqueIds {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.attempted = self.attempted.max(call.number + 1);
        if op.kind == OpType::Ok {
            self.acknowledged += 1;
            self.give(op);
        }
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("unique-ids", "identifiers that never repeat");
        let repeated = self.given.iter().zip(0u32..);
        let mut repeated: Vec<(&Given, u32)> = repeated.filter(|(g, _)| g.times > 1).collect();
        sort_by_number(&mut repeated, |(given, _)| given.second.index);
        report.figure("attempted", self.attempted);
        report.figure("acknowledged", self.acknowledged);
        report.figure("duplicated", repeated.len());
        if let Some((least, most)) = &self.range {
            report.figure("range", vec![words::json(least), words::json(most)]);
        }
        if let Some((first, id)) = repeated.first() {
            let listed = repeated.iter().take(IDS_LISTED_MAX);
            let listed: Map<String, serde_json::Value> = listed
                .map(|(given, id)| (self.ids.value(*id).to_string(), given.times.into()))
                .collect();
            let mut summary = format!(
                "the identifier {} was issued {} times",
                self.ids.value(*id),
                first.times
            );
            if repeated.len() > 1 {
                summary += &format!(". In all, {} identifiers were repeated", repeated.len());
            }
            let events = [first.first, first.second];
            let details = json!({ "times": listed });
            let finding = Finding::new("duplicated", summary, &events, details);
            report.add_violations([finding.with_title("Duplicate identifier").with_all_wrong()]);
        }
        report
    }
}

#[cfg(test)]
mod tests;
