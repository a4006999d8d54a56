//! Formats transactions, keys and values for findings.

use serde_json::{Value as Json, json};

use super::codes::Code;
use super::history::{History, Mop, MopKind, Outcome, TxnId};
use super::{Datatype, Results};
use crate::check::report::{Basis, Finding};
use crate::consistency::Anomaly;

/// How many trailing elements of a long collection are shown.
const TAIL: usize = 3;

impl<D: Datatype> History<D> {
    /// Names a transaction by its history index and process.
    pub fn txn_name(&self, txn: TxnId) -> String {
        let row = self.txn(txn);
        let index = match row.outcome {
            Outcome::Info => row.indices[0],
            _ => row.indices[1],
        };
        format!("the transaction at op {index} (process {})", row.process)
    }

    /// Names the transaction's process, as in `process 3`.
    pub fn who(&self, txn: TxnId) -> String {
        format!("process {}", self.txn(txn).process)
    }

    /// The history index of each transaction's completion.
    pub fn completions(&self, txns: &[TxnId]) -> Vec<u64> {
        txns.iter().map(|txn| self.txn(*txn).indices[1]).collect()
    }

    pub fn key_text(&self, key: u32) -> String {
        self.codes.text(self.keys.codes[key as usize])
    }

    /// Formats a collection: `[1 2]`, `#{… 7 8 9}`.
    pub fn elements_text(&self, elements: &[Code]) -> String {
        let mut elements = elements.to_vec();
        let [open, close] = D::Results::brackets(&mut elements);
        let (dots, shown) = match elements.len() {
            0..=4 => ("", &elements[..]),
            long => ("… ", &elements[long - TAIL..]),
        };
        let shown: Vec<String> = shown.iter().map(|code| self.codes.text(*code)).collect();
        format!("{open}{dots}{}{close}", shown.join(" "))
    }

    pub fn seen_text(&self, mop: &Mop) -> String {
        match mop.kind {
            MopKind::ReadAll => self.elements_text(self.elements(mop)),
            _ => self.codes.text(mop.value),
        }
    }

    pub fn txn_json(&self, txn: TxnId) -> Json {
        let row = self.txn(txn);
        let mops = self.mops_of(txn).iter().map(|mop| {
            let (f, value) = match mop.kind {
                MopKind::Write => (D::WRITE.name(), self.codes.text(mop.value)),
                MopKind::Unknown => ("r", "?".to_owned()),
                _ => ("r", self.seen_text(mop)),
            };
            format!("{f} {} {value}", self.key_text(mop.key))
        });
        json!({
            "index": row.indices[0],
            "completion_index": row.indices[1],
            "process": row.process,
            "invoked_at": row.times[0],
            "completed_at": row.times[1],
            "outcome": match row.outcome {
                Outcome::Ok => "ok",
                Outcome::Fail => "fail",
                Outcome::Info => "info",
            },
            "micro_operations": mops.collect::<Vec<String>>(),
        })
    }

    /// The invocation and completion indices of each transaction.
    pub fn indices(&self, txns: &[TxnId]) -> Vec<u64> {
        let mut indices = Vec::new();
        for txn in txns {
            let row = self.txn(*txn);
            indices.extend(row.indices);
            if row.indices[0] == row.indices[1] {
                indices.pop();
            }
        }
        indices
    }

    pub fn finding(
        &self,
        anomaly: Anomaly,
        summary: String,
        txns: &[TxnId],
        details: Json,
    ) -> Finding {
        let ends = txns.iter().filter_map(|txn| self.txn(*txn).times[1]);
        Finding {
            anomaly: anomaly.name(),
            summary,
            ops: self.indices(txns),
            time: ends.max(),
            details,
        }
        .resting_on((D::READS_REVEAL == super::ReadsReveal::Sum).then_some(Basis::EarlierUpdates))
    }
}
