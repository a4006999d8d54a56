//! The bank: accounts whose balances always add up to the same total.
//!
//! Based on Jepsen's `bank` test. Each transfer is one transaction, as is each read of all
//! accounts. Under snapshot isolation or a stronger model, every read therefore sees the initial
//! total. The check makes one pass over the history and needs constant memory per call.

mod arguments;
pub mod order;

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::balances::{Account, Balances, head, listed};
use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::Moment;
use crate::check::{Checker, OpError, Params};
use crate::history::CallId;
use crate::{Op, OpType};
use arguments::{Opened, Transfer};

pub const FUNCTIONS: &[&str] = &["read", "transfer", "open"];

/// Checks a bank.
///
/// `open` takes `{:accounts n :balance b}` and opens accounts `0..n`. `transfer` takes the map
/// `{:from a :to b :amount n}`. A successful `read` returns the balance of each account, as a map
/// or as rows. Accounts have numbers or names.
pub struct Bank {
    total: Option<(i64, TotalFrom)>,
    accounts: Option<BTreeSet<Account>>,
    /// Accounts that received a transfer. A transfer may create its destination account.
    receivers: BTreeSet<Account>,
    /// The fields of reads that hold neither an account nor its balance.
    other_fields: BTreeSet<String>,
    opened: Opening,
    negative_balances: bool,
    /// Pending calls, by number.
    open: FxHashMap<usize, Call>,
    transfers: Ends,
    reads: Ends,
    reads_before_opening: u64,
    /// For each anomaly, the first read that showed it.
    found: Kept<&'static str, Finding, 1>,
    /// The largest deviation from the expected total.
    worst: i128,
    /// The total of the last complete read.
    last_total: i128,
    /// See [`Bank::judged_read`].
    judged: Option<(i128, Vec<&'static str>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TotalFrom {
    Given,
    Opening,
    FirstRead,
}

/// Whether the accounts are known to exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Opening {
    /// The history has no `open`, so the accounts existed from the start.
    Before,
    Begun,
    /// The `open` operation was acknowledged.
    Done,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    index: u64,
    /// Whether the accounts were known to exist when the call began.
    opened: bool,
}

/// Call counts by outcome. Calls that never completed count as indefinite.
#[derive(Debug, Default, Clone, Copy)]
struct Ends {
    invoked: u64,
    ok: u64,
    failed: u64,
}

impl Ends {
    fn figures(self) -> serde_json::Value {
        json!({
            "ok": self.ok,
            "failed": self.failed,
            "indefinite": self.invoked - self.ok - self.failed,
        })
    }
}

const WRONG_TOTAL: &str = "wrong-total";
const NEGATIVE: &str = "negative-balance";
const MISSING: &str = "missing-account";
const UNEXPECTED: &str = "unexpected-account";
const REPEATED: &str = "duplicate-account";

const FIELDS_LISTED_MAX: usize = 16;

/// Most important first.
const ANOMALIES: [&str; 5] = [WRONG_TOTAL, NEGATIVE, MISSING, UNEXPECTED, REPEATED];

impl Bank {
    pub fn new(params: &Params) -> Bank {
        Bank {
            total: params.total.map(|total| (total, TotalFrom::Given)),
            accounts: None,
            receivers: BTreeSet::new(),
            other_fields: BTreeSet::new(),
            opened: Opening::Before,
            negative_balances: params.negative_balances,
            open: FxHashMap::default(),
            transfers: Ends::default(),
            reads: Ends::default(),
            reads_before_opening: 0,
            found: Kept::default(),
            worst: 0,
            last_total: 0,
            judged: None,
        }
    }

    /// If the last event completed a read that was judged, that read's total and its anomalies.
    pub fn judged_read(&self) -> Option<(i128, &[&'static str])> {
        let (total, anomalies) = self.judged.as_ref()?;
        Some((*total, anomalies))
    }

    fn begin(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        match op.f.as_ref() {
            "read" => self.reads.invoked += 1,
            "transfer" => {
                self.receivers.insert(Transfer::of(op)?.to);
                self.transfers.invoked += 1;
            }
            _ => {
                let Opened { accounts, balance } = Opened::of(op)?;
                let total = balance.saturating_mul(accounts.len() as i64);
                self.opened = Opening::Begun;
                self.accounts = Some(accounts.into_iter().collect());
                if !matches!(self.total, Some((_, TotalFrom::Given))) {
                    self.total = Some((total, TotalFrom::Opening));
                }
            }
        }
        let opened = match self.opened {
            Opening::Before => true,
            Opening::Begun => false,
            // Without an invocation, the call may have started before the accounts were opened.
            Opening::Done => op.kind == OpType::Invoke,
        };
        let index = op.index;
        self.open.insert(call.number, Call { index, opened });
        Ok(())
    }

    fn end(&mut self, call: Call, op: &Op, balances: Option<&Balances>) {
        let ends = match op.f.as_ref() {
            "read" => &mut self.reads,
            "transfer" => &mut self.transfers,
            _ => {
                if op.kind == OpType::Ok {
                    self.opened = Opening::Done;
                }
                return;
            }
        };
        match op.kind {
            OpType::Ok => ends.ok += 1,
            OpType::Fail => ends.failed += 1,
            OpType::Info | OpType::Invoke => {}
        }
        if let Some(balances) = balances {
            self.judge(op, call, balances);
        }
    }

    fn judge(&mut self, op: &Op, call: Call, balances: &Balances) {
        if balances.is_empty() && !call.opened {
            self.reads_before_opening += 1;
            return;
        }
        self.judged = Some((balances.total(), Vec::new()));
        if self.other_fields.len() < FIELDS_LISTED_MAX {
            self.other_fields
                .extend(balances.other_fields.iter().cloned());
        }
        let accounts = self
            .accounts
            .get_or_insert_with(|| balances.by_account.keys().cloned().collect());
        let missing: Vec<Account> = accounts
            .iter()
            .filter(|account| {
                balances
                    .by_account
                    .get(account)
                    .copied()
                    .flatten()
                    .is_none()
            })
            .cloned()
            .collect();
        let unexpected: Vec<Account> = balances
            .by_account
            .keys()
            .filter(|account| !accounts.contains(account) && !self.receivers.contains(account))
            .cloned()
            .collect();
        let negative: Vec<Account> = balances
            .by_account
            .iter()
            .filter(|(_, balance)| balance.is_some_and(|b| b < 0))
            .map(|(account, _)| account.clone())
            .collect();
        let repeated = Vec::from_iter(balances.repeated.iter().cloned());
        // If the accounts are not the right ones, report them and do not check the total.
        let is_whole = missing.is_empty() && unexpected.is_empty() && repeated.is_empty();
        if is_whole {
            self.judge_total(op, call, balances);
        }
        let negative = if self.negative_balances { Vec::new() } else { negative };
        let odd = [
            (NEGATIVE, "saw a negative balance in", negative, ""),
            (MISSING, "did not see", missing, ""),
            (UNEXPECTED, "saw", unexpected, ", which no client opened"),
            (REPEATED, "saw", repeated, " more than once"),
        ];
        for (anomaly, verb, accounts, rest) in odd {
            if !accounts.is_empty() {
                let what = format!("{verb} {}{rest}", listed(&accounts));
                let details = json!({ "accounts": head(&accounts) });
                self.record(anomaly, op, call, balances, what, details);
            }
        }
    }

    fn judge_total(&mut self, op: &Op, call: Call, balances: &Balances) {
        let total = balances.total();
        let first = i64::try_from(total).unwrap_or(i64::MAX);
        let (expected, _) = *self.total.get_or_insert((first, TotalFrom::FirstRead));
        self.last_total = total;
        let difference = total - i128::from(expected);
        if difference == 0 {
            return;
        }
        let what = format!("saw a total of {total} instead of {expected}");
        let details = json!({
            "total": total.to_string(),
            "expected": expected,
            "difference": difference.to_string(),
        });
        self.record(WRONG_TOTAL, op, call, balances, what, details);
        if difference.abs() > self.worst.abs() {
            self.worst = difference;
        }
    }

    fn record(
        &mut self,
        anomaly: &'static str,
        op: &Op,
        call: Call,
        balances: &Balances,
        what: String,
        mut details: serde_json::Value,
    ) {
        if let Some((_, anomalies)) = &mut self.judged {
            anomalies.push(anomaly);
        }
        self.found.add(anomaly, || {
            details["read"] = balances.json();
            let at = Moment::of(op);
            let summary = format!("process {} read all accounts and {what}", op.process);
            let title = match anomaly {
                WRONG_TOTAL => "Wrong total",
                NEGATIVE => "Negative balance",
                MISSING => "Missing account",
                REPEATED => "Duplicate account",
                _ => "Unexpected account",
            };
            let begin = Moment {
                index: call.index,
                time: None,
            };
            Finding::new(anomaly, summary, &[begin, at], details).with_title(title)
        });
    }
}

impl Checker for Bank {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.judged = None;
        if let Some(key) = &op.key {
            let problem = format!("a bank operation has the independent key {key}");
            let expected = "one bank, without independent keys";
            return Err(OpError::new(op, problem, expected));
        }
        if op.kind == OpType::Invoke {
            return self.begin(call, op);
        }
        let is_read = op.f == "read" && op.kind == OpType::Ok;
        let balances = is_read.then(|| Balances::of(op)).transpose()?;
        if !self.open.contains_key(&call.number) {
            self.begin(call, op)?;
        }
        if let Some(begun) = self.open.remove(&call.number) {
            self.end(begun, op, balances.as_ref());
        }
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let promise = match self.total {
            Some((total, _)) => format!("a constant total of {total}"),
            None => "a constant total".to_owned(),
        };
        let mut report = Report::new("bank", promise);
        report.figure("transfers", self.transfers.figures());
        report.figure("reads", self.reads.figures());
        report.figure("reads_before_opening", self.reads_before_opening);
        if let Some((total, from)) = self.total {
            report.figure("total", total);
            report.figure("total_from", from.name());
        }
        let counts = ANOMALIES.map(|anomaly| (anomaly, self.found.count_of(anomaly)));
        let mut findings: Vec<Finding> = self.found.into_first().collect();
        for (anomaly, count) in counts {
            report.figure(anomaly, count);
            let mut found = findings.iter_mut().filter(|found| found.anomaly == anomaly);
            if let Some(finding) = found.next() {
                if count > 1 {
                    finding.summary += &format!(". In all, {count} reads have this problem");
                }
                finding.add("count", Some(count.into()));
                if anomaly == WRONG_TOTAL {
                    if self
                        .total
                        .is_some_and(|(total, _)| self.last_total == total.into())
                    {
                        finding.summary += ". The last read saw the correct total again";
                    } else if count > 1 {
                        finding.summary += &format!(
                            ". The last read still saw a wrong total ({})",
                            self.last_total
                        );
                    }
                    finding.add("worst_difference", Some(self.worst.to_string().into()));
                }
            }
        }
        let severity = |found: &Finding| ANOMALIES.iter().position(|name| *name == found.anomaly);
        findings.sort_by_key(severity);
        report.add_violations(findings);
        if !self.other_fields.is_empty() {
            let fields = Vec::from_iter(self.other_fields).join(", ");
            let warning = format!("these fields of reads were not checked: {fields:.200}");
            report.warnings.push(warning);
        }
        if self.reads.ok == self.reads_before_opening {
            report
                .doubt("no read succeeded once the accounts existed, so the total was not checked");
        }
        report
    }
}

impl TotalFrom {
    fn name(self) -> &'static str {
        match self {
            TotalFrom::Given => "given",
            TotalFrom::Opening => "the opening of the accounts",
            TotalFrom::FirstRead => "the first read",
        }
    }
}

#[cfg(test)]
mod tests;
