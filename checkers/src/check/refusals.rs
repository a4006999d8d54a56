//! Finds a compare-and-set that was declined although its register held the expected value.
//!
//! A store may also decline for another reason, such as a conflict. So a refusal counts only if no
//! other update of its key was in progress, and if it has the words that the store usually gives a
//! compare-and-set and never another call.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use super::report::{Finding, Report, Validity};
use super::steps::Key;
use super::words::Moment;
use crate::history::CallId;
use crate::statistics::availability::is_declined;
use crate::{Op, OpType, Value};

/// Why a built-in client declines a call whose key is unset.
pub const NO_SUCH_KEY: &str = "there is no such key";

#[derive(Default)]
pub(super) struct Refusals {
    /// In the order of their starts.
    registers: BTreeMap<Key, Vec<Call>>,
    /// The position of each open call in its register.
    open: FxHashMap<usize, usize>,
    /// How many compare-and-sets were declined with each reason.
    reasons: BTreeMap<String, u64>,
    reasons_of_others: FxHashSet<String>,
}

struct Call {
    /// What a read has found, or a compare-and-set expects.
    found: Option<i64>,
    written: Option<i64>,
    kind: OpType,
    began: u64,
    /// At `u64::MAX` while its outcome is unknown.
    ended: Moment,
    /// Why a compare-and-set was declined, without numbers.
    reason: Option<String>,
}

impl Refusals {
    pub fn take(&mut self, call: CallId, op: &Op) {
        let calls = self.registers.entry(Key::of_op(op)).or_default();
        if op.kind == OpType::Invoke {
            let (found, written) = match op.value.as_items() {
                Some([old, new]) => (old.as_int(), new.as_int()),
                _ => (None, op.value.as_int()),
            };
            self.open.insert(call.number, calls.len());
            return calls.push(Call {
                found,
                written,
                kind: OpType::Info,
                began: op.index,
                ended: Moment {
                    index: u64::MAX,
                    time: None,
                },
                reason: None,
            });
        }
        let own = self.open.remove(&call.number);
        let Some(own) = own.and_then(|it| calls.get_mut(it)) else {
            return;
        };
        own.kind = op.kind;
        if op.kind != OpType::Info {
            own.ended = Moment::of(op);
        }
        if op.f == "read" {
            own.found = op.value.as_int();
        }
        let Some(error) = op.error.as_ref().filter(|it| is_declined(it)) else {
            return;
        };
        let text = error.as_items().and_then(<[Value]>::last);
        let text = text.and_then(Value::as_name).unwrap_or_default();
        let reason = text.replace(|it: char| it.is_ascii_digit() || it == '-', "");
        if op.f == "cas" {
            *self.reasons.entry(reason.clone()).or_default() += 1;
            own.reason = Some(reason);
        } else {
            self.reasons_of_others.insert(reason);
        }
    }

    /// Any other violation says more, and the rules here take the other calls to be linearizable.
    pub fn conclude(mut self, report: &mut Report) {
        if report.validity == Validity::Invalid {
            return;
        }
        (self.reasons).retain(|reason, _| !self.reasons_of_others.contains(reason));
        // Few registers are unset, so these words are never the usual ones.
        self.reasons.remove(NO_SUCH_KEY);
        let usual = self.reasons.iter().max_by_key(|(_, count)| **count);
        let mismatches = [usual.map(|(it, _)| it.as_str()), Some(NO_SUCH_KEY)];
        let has_compared =
            |it: &&Call| it.reason.is_some() && mismatches.contains(&it.reason.as_deref());
        let mut wrong = Vec::new();
        for (key, calls) in &self.registers {
            let register = Register::of(calls);
            let mut refusals = calls.iter().filter(has_compared);
            wrong.extend(refusals.find_map(|it| Some((it, register.proof(it)?, key))));
        }
        if let Some((refusal, proof, key)) = wrong.iter().min_by_key(|it| it.0.ended.index) {
            report.overrule(finding(key, refusal, proof));
        }
    }
}

fn finding(key: &Key, refusal: &Call, proof: &[Moment]) -> Finding {
    let old = refusal.found.unwrap_or_default();
    let summary = format!(
        "a compare-and-set that expected {old} in {key} was declined {}, although it \
         held {old} during the whole call",
        refusal.ended
    );
    let mut events = [proof, &[refusal.ended]].concat();
    events.sort_by_key(|it| it.index);
    Finding::new("nonlinearizable", summary, &events, json!({}))
        .with_title("Wrongly declined compare-and-set")
        .with_wrong([refusal.ended.index])
}

struct Register<'a> {
    /// In the order of their starts.
    updates: Vec<&'a Call>,
    /// The successful calls at some moment of which the register held each value.
    witnesses: FxHashMap<i64, Vec<&'a Call>>,
    /// How many updates may have written each value.
    writers: FxHashMap<i64, usize>,
}

impl<'a> Register<'a> {
    fn of(calls: &'a [Call]) -> Register<'a> {
        let mut register = Register {
            updates: calls.iter().filter(|it| it.written.is_some()).collect(),
            witnesses: FxHashMap::default(),
            writers: FxHashMap::default(),
        };
        for call in calls.iter().filter(|it| it.kind != OpType::Fail) {
            if let Some(value) = call.written {
                *register.writers.entry(value).or_default() += 1;
            }
            for value in call.found.into_iter().chain(call.written) {
                if call.kind == OpType::Ok {
                    register.witnesses.entry(value).or_default().push(call);
                }
            }
        }
        register
    }

    /// The ends of the calls which show that the expected value was there during the refusal.
    fn proof(&self, refusal: &Call) -> Option<Vec<Moment>> {
        let old = refusal.found?;
        let witnesses = self.witnesses.get(&old)?;
        let before = witnesses
            .iter()
            .rfind(|it| it.ended.index < refusal.began)?;
        let begun = (self.updates).partition_point(|it| it.began < refusal.ended.index);
        let others = || {
            let others = self.updates[..begun].iter().rev();
            others.filter(|it| it.began != refusal.began)
        };
        let may_have_replaced = |it: &&Call| {
            it.kind != OpType::Fail && it.written != Some(old) && it.ended.index > before.began
        };
        // A value that was written once cannot have gone and come back.
        let is_unique = self.writers.get(&old) == Some(&1);
        let is_later = |it: &&&Call| is_unique && it.began > refusal.ended.index;
        let proof = match witnesses.iter().find(is_later) {
            Some(after) => vec![before.ended, after.ended],
            None if others().any(may_have_replaced) => return None,
            None => vec![before.ended],
        };
        let is_rival = |it: &&Call| it.kind != OpType::Info && it.ended.index > refusal.began;
        if others().any(is_rival) { None } else { Some(proof) }
    }
}

#[cfg(test)]
mod tests;
