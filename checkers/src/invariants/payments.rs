//! Checks that each payment is applied exactly once.
//!
//! The amounts that one account receives are different powers of ten. Each digit of a balance
//! therefore says how often one payment was applied, and no search is needed. A read must show
//! every payment that was acknowledged, or that another read had shown, before it began. It may
//! show those that had begun when it ended, unless they failed.

use serde_json::json;

use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::Moment;
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["pay", "read"];

/// The number of powers of ten that fit in an `i64`.
const DIGITS: usize = 19;
const FINDINGS_PER_ANOMALY_MAX: usize = 4;

const TWICE: &str = "applied-twice";
const MISSING: &str = "missing-payment";
const UNEXPECTED: &str = "unexpected-payment";

/// The key is the account, which starts at 0. `pay` adds its value to the account, and `read`
/// returns the balance.
#[derive(Default)]
pub struct Payments {
    keys: Interner,
    /// For each account and digit, the payment's position in `calls`.
    accounts: Vec<[Option<usize>; DIGITS]>,
    calls: Vec<Call>,
    events: u64,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    account: ValueId,
    is_read: bool,
    kind: OpType,
    /// The amount, or the balance that was read.
    value: i64,
    /// Positions among the events.
    began: u64,
    ended: u64,
    at: Moment,
    /// For a payment, the first read to end that showed it.
    seen: Option<Sighting>,
}

#[derive(Debug, Clone, Copy)]
struct Sighting {
    ended: u64,
    at: Moment,
}

impl Checker for Payments {
    fn take(&mut self, CallId { number, .. }: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind == OpType::Invoke {
            self.begin(op)?;
        } else {
            let call = &mut self.calls[number];
            if call.is_read && op.kind == OpType::Ok && !op.value.is_nil() {
                let balance = op.value.as_int();
                call.value = balance.ok_or_else(|| OpError::wrong_value(op, "an integer"))?;
            }
            (call.kind, call.ended, call.at) = (op.kind, self.events, Moment::of(op));
            if call.is_read && op.kind == OpType::Ok {
                self.note_sightings(self.calls[number]);
            }
        }
        self.events += 1;
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("payments", "payments that are applied exactly once");
        // Each digit of an account is reported once, with the first read that shows the problem.
        let mut is_reported = vec![[false; DIGITS]; self.accounts.len()];
        let mut is_checked = vec![false; self.calls.len()];
        let mut found = [TWICE, MISSING, UNEXPECTED].map(|anomaly| (anomaly, 0u64, Vec::new()));
        let is_ok = |call: &&Call| call.kind == OpType::Ok;
        for read in self.calls.iter().filter(is_ok).filter(|call| call.is_read) {
            let account = read.account as usize;
            for (digit, number) in self.accounts[account].into_iter().enumerate() {
                let payment = number.map(|number| &self.calls[number]);
                if let Some(number) = number {
                    is_checked[number] |= was_acknowledged(&self.calls[number], read);
                }
                let Some(anomaly) = judge(read, digit, payment) else {
                    continue;
                };
                let entry = found.iter_mut().find(|(name, ..)| *name == anomaly);
                if let Some((_, count, findings)) = entry
                    && !std::mem::replace(&mut is_reported[account][digit], true)
                {
                    *count += 1;
                    if findings.len() < FINDINGS_PER_ANOMALY_MAX {
                        findings.push(self.finding(anomaly, read, digit, payment));
                    }
                }
            }
        }
        let paid = self.calls.iter().filter(is_ok).filter(|it| !it.is_read);
        let (paid, checked) = (paid.count(), is_checked.iter().filter(|it| **it).count());
        report.figure("acknowledged", paid);
        report.figure("checked", checked);
        for (anomaly, count, mut findings) in found {
            report.figure(anomaly, count);
            if let Some(first) = findings.first_mut().filter(|_| count > 1) {
                first.summary += &format!(". The history has {count} such cases");
            }
            report.add_violations(findings);
        }
        if checked == 0 {
            report.doubt("no account was read after an acknowledged payment: nothing was tested");
        } else if checked < paid {
            report.warnings.push(format!(
                "{} of {paid} acknowledged payments are unchecked, because no read followed them",
                paid - checked
            ));
        }
        report
    }
}

impl Payments {
    fn begin(&mut self, op: &Op) -> Result<(), OpError> {
        let is_read = op.f == "read";
        let amount = op.value.as_int().filter(|_| !is_read).unwrap_or(0);
        let digit = amount.checked_ilog10();
        let digit = digit.filter(|digit| 10i64.pow(*digit) == amount);
        if !is_read && digit.is_none() {
            return Err(OpError::wrong_value(op, "a power of ten, such as 1 or 100"));
        }
        let account = self.keys.intern(keys::of(op));
        self.accounts.resize(self.keys.len(), [None; DIGITS]);
        if let Some(digit) = digit {
            let slot = &mut self.accounts[account as usize][digit as usize];
            if slot.is_some() {
                let what = format!("the account is paid {amount} a second time");
                return Err(OpError::new(op, what, "each amount once per account"));
            }
            *slot = Some(self.calls.len());
        }
        self.calls.push(Call {
            account,
            is_read,
            kind: OpType::Info,
            value: amount,
            began: self.events,
            ended: u64::MAX,
            at: Moment::of(op),
            seen: None,
        });
        Ok(())
    }

    fn note_sightings(&mut self, read: Call) {
        for (digit, number) in self.accounts[read.account as usize].into_iter().enumerate() {
            if let Some(number) = number.filter(|_| times(&read, digit) > 0) {
                self.calls[number].seen.get_or_insert(Sighting {
                    ended: read.ended,
                    at: read.at,
                });
            }
        }
    }

    fn finding(
        &self,
        anomaly: &'static str,
        read: &Call,
        digit: usize,
        paid: Option<&Call>,
    ) -> Finding {
        let account = match self.keys.value(read.account) {
            Value::Nil => "the account".to_owned(),
            key => format!("account {key}"),
        };
        let (amount, balance, times) = (10i64.pow(digit as u32), read.value, times(read, digit));
        let paid = paid.filter(|payment| payment.began < read.ended && balance >= 0);
        let payment = format!("the payment of {amount} to {account}");
        let often = if times == 2 { "twice".to_owned() } else { format!("{times} times") };
        let only_seen = paid.filter(|paid| anomaly == MISSING && !was_acknowledged(paid, read));
        let seen = only_seen.and_then(|paid| paid.seen).map(|seen| seen.at);
        let known = if seen.is_some() { "seen in a balance" } else { "acknowledged" };
        let (summary, note) = match (anomaly, paid) {
            (TWICE, _) => (
                format!("{payment} was sent once, but applied {often}: the balance is {balance}"),
                format!("counts {amount} {often}"),
            ),
            (MISSING, _) => (
                format!("{payment} was {known}, but a later read of {balance} lacks it"),
                format!("lacks {amount}"),
            ),
            (_, Some(_)) => (
                format!("{payment} failed, but was applied: the balance is {balance}"),
                format!("includes {amount}"),
            ),
            (_, None) => (
                format!("{account} held {balance}, which its payments cannot add up to"),
                "is not a sum of payments".to_owned(),
            ),
        };
        let events: Vec<Moment> = paid
            .map(|it| it.at)
            .into_iter()
            .chain(seen)
            .chain([read.at])
            .collect();
        let details = json!({ "amount": amount, "balance": balance, "times": times });
        let proof = "the amounts that one account receives are different powers of ten, so each \
                     digit of its balance says how often one payment was applied";
        Finding::new(anomaly, summary, &events, details)
            .with_note(read.at.index, None, &note)
            .with_proof(&[proof.to_owned()])
    }
}

fn is_owed(payment: &Call, read: &Call) -> bool {
    let was_seen = payment.seen.is_some_and(|seen| seen.ended < read.began);
    was_acknowledged(payment, read) || was_seen && payment.kind != OpType::Fail
}

fn was_acknowledged(payment: &Call, read: &Call) -> bool {
    payment.kind == OpType::Ok && payment.ended < read.began
}

/// How often the balance contains the payment with this digit.
fn times(read: &Call, digit: usize) -> i64 {
    read.value / 10i64.pow(digit as u32) % 10
}

/// The anomaly that one digit of a read shows.
fn judge(read: &Call, digit: usize, payment: Option<&Call>) -> Option<&'static str> {
    let begun = payment.filter(|payment| payment.began < read.ended);
    match (times(read, digit), begun) {
        _ if read.value < 0 => (digit == 0).then_some(UNEXPECTED),
        (0, Some(payment)) if is_owed(payment, read) => Some(MISSING),
        (0, _) => None,
        (1, Some(payment)) if payment.kind != OpType::Fail => None,
        (2.., Some(_)) => Some(TWICE),
        _ => Some(UNEXPECTED),
    }
}

#[cfg(test)]
mod tests;
