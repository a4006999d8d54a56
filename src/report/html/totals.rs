//! The total that each read of a bank saw.
//!
//! A report cites only the first read with each anomaly, so the bank's checker judges the reads
//! again while the page is made.

use std::collections::BTreeSet;

use faultbench_checkers::check::report::Report;
use faultbench_checkers::check::{Checker, Params};
use faultbench_checkers::history::Paired;
use faultbench_checkers::{BANK_FUNCTIONS, Bank, Op};

#[derive(Debug)]
pub struct Totals {
    pub(super) expected: i64,
    pub(super) reads: Vec<Read>,
}

#[derive(Debug)]
pub(super) struct Read {
    /// The index and the time of the response.
    pub index: u64,
    pub time: i64,
    pub total: i128,
    /// The position of the first finding whose anomaly this read has.
    pub finding: Option<usize>,
}

/// Takes the [`Totals`] from a streamed history.
pub struct TotalsReader {
    bank: Bank,
    /// The anomaly of each finding.
    anomalies: Vec<&'static str>,
    pub totals: Totals,
}

impl TotalsReader {
    /// `None` unless the report is that of a bank.
    pub fn of(report: &Report) -> Option<TotalsReader> {
        let total = report
            .figures
            .get("total")
            .filter(|_| report.checker == "bank");
        let expected = total?.as_i64()?;
        Some(TotalsReader {
            bank: Bank::new(&Params {
                total: Some(expected),
                ..Params::default()
            }),
            anomalies: report.findings.iter().map(|it| it.anomaly).collect(),
            totals: Totals {
                expected,
                reads: Vec::new(),
            },
        })
    }

    pub fn push(&mut self, op: &Op, paired: Paired) {
        if let Some(call) = paired.call()
            && BANK_FUNCTIONS.contains(&&*op.f)
            // The verdict already reports a malformed operation.
            && self.bank.take(call, op).is_ok()
            && let Some((total, anomalies)) = self.bank.judged_read()
        {
            self.totals.reads.push(Read {
                index: op.index,
                time: op.time.unwrap_or(0),
                total,
                finding: self.anomalies.iter().position(|it| anomalies.contains(it)),
            });
        }
    }
}

impl Totals {
    /// The indices of the responses that have the anomaly of a finding.
    pub fn wrong_in(&self, finding: usize) -> BTreeSet<u64> {
        let reads = self.reads.iter().filter(|it| it.finding == Some(finding));
        reads.map(|it| it.index).collect()
    }
}
