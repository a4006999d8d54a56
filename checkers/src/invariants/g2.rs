//! Checks predicate reads and inserts for Adya's G2 anomaly.
//!
//! Based on Jepsen's `adya` test. For each key, two transactions search two tables for rows that
//! match a predicate. Each transaction inserts a row if it finds no match. Under serializability,
//! at most one transaction can insert. If both insert, each missed the other's row. The result is a
//! cycle of two anti-dependencies (Adya 1999, G2), which snapshot isolation allows. The checker
//! looks only at the inserts, so the history may omit the reads.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::history::sorting::sort_by_number;
use crate::{Op, OpType};

pub const FUNCTIONS: &[&str] = &["insert"];

/// Checks pairs of guarded inserts. `insert` takes the key, or `[key ids]` in Jepsen's format.
#[derive(Default)]
pub struct GuardedInserts {
    keys: Interner,
    /// The acknowledged inserts of each key.
    inserted: FxHashMap<ValueId, Vec<Moment>>,
    attempts: FxHashMap<ValueId, u64>,
}

impl GuardedInserts {
    fn key(&mut self, op: &Op) -> Result<ValueId, OpError> {
        let key = match (&op.key, op.value.as_items()) {
            (Some(key), _) => key,
            (None, Some([key, _])) => key,
            (None, None) => &op.value,
            _ => {
                return Err(OpError::of_value(
                    op,
                    "the value of `insert` is",
                    "a key, or [key ids]",
                ));
            }
        };
        Ok(self.keys.intern(key))
    }
}

impl Checker for GuardedInserts {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        match op.kind {
            OpType::Invoke => {
                let key = self.key(op)?;
                *self.attempts.entry(key).or_default() += 1;
            }
            OpType::Ok => {
                let key = self.key(op)?;
                let inserts = self.inserted.entry(key).or_default();
                inserts.push(Moment::of(op));
            }
            OpType::Fail | OpType::Info => {}
        }
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("g2", "at most one insert for each predicate");
        let mut both: Vec<(&ValueId, &Vec<Moment>)> = self
            .inserted
            .iter()
            .filter(|(_, inserts)| inserts.len() > 1)
            .collect();
        sort_by_number(&mut both, |(_, inserts)| inserts[0].index);
        report.figure("keys", self.attempts.len());
        report.figure("legal", self.inserted.len() - both.len());
        report.figure("illegal", both.len());
        let found = both
            .iter()
            .take(Report::FINDINGS_MAX)
            .map(|(key, inserts)| {
                let key = self.keys.value(**key);
                let summary = format!(
                    "{} transactions each found no row for key {key} and inserted one. If they \
                     had run one at a time, only the first would have inserted a row",
                    inserts.len()
                );
                let details = json!({ "key": words::json(key), "inserts": inserts.len() });
                Finding::new("G2", summary, inserts, details)
                    .with_title("Write skew")
                    .with_all_wrong()
            });
        report.add_violations(found);
        if self.attempts.values().all(|attempts| *attempts < 2) {
            report.doubt("no key had two insert attempts, so no inserts could conflict");
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use crate::Value;
    use crate::check::report::Validity;
    use crate::testing::recording::{Recording, anomalies, ints};

    fn pair(key: i64, id: i64) -> Value {
        Value::List(vec![Value::Int(key), ints(&[id])])
    }

    #[test]
    fn one_of_two_inserts_is_fine_and_both_are_not() {
        let mut recording = Recording::default();
        recording.invoke(0, "insert", pair(1, 1));
        recording.invoke(1, "insert", pair(1, 2));
        recording.ok(0, "insert", pair(1, 1));
        recording.fail(1, "insert", pair(1, 2));
        assert_eq!(recording.check("g2").validity, Validity::Valid);
        recording.call(0, "insert", pair(2, 3));
        recording.call(1, "insert", pair(2, 4));
        let report = recording.check("g2");
        assert_eq!(anomalies(&report), ["G2"]);
        assert_eq!(report.figures["legal"], 1);
        assert_eq!(report.findings[0].ops, [5, 7]);
        let summary = &report.findings[0].summary;
        assert!(
            summary.contains("key 2") && summary.contains("2 transactions"),
            "{summary}"
        );
    }

    #[test]
    fn keys_without_two_attempts_are_unknown() {
        let mut recording = Recording::default();
        assert_eq!(recording.check("g2").validity, Validity::Unknown);
        recording.call(0, "insert", Value::Int(1));
        let why = recording.check("g2").unknown.expect("a reason");
        assert!(why.contains("two insert attempts"), "{why}");
    }
}
