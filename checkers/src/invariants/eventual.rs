//! Checks registers whose reads may lag, but which lose no acknowledged write and converge.
//!
//! Any read may return nil, or any value whose write has begun and does not fail. A read that is
//! marked as final must also be up to date: no acknowledged write may have begun after the write of
//! its value was acknowledged. The final reads of a key must agree.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::{Moment, of_key};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

pub const NAME: &str = "eventual-register";
pub(crate) const FUNCTIONS: &[&str] = &["read", "write", "cas", "delete"];
/// The figure with the time of the first write that a final read has found.
pub const FIRST_KEPT_NS: &str = "first_kept_ns";
pub const DISAGREE: &str = "nodes-disagree";

#[derive(Default)]
pub(crate) struct Eventual {
    keys: Interner,
    values: Interner,
    calls: Vec<Call>,
    events: usize,
}

struct Call {
    key: ValueId,
    /// What it has written or read.
    value: ValueId,
    is_read: bool,
    is_final: bool,
    kind: OpType,
    /// The positions of its events. A call with an unknown outcome never ends.
    began: usize,
    ended: usize,
    at: Moment,
}

/// The calls on one key, in the order of their starts.
#[derive(Default)]
struct Register<'a> {
    writes: Vec<&'a Call>,
    writes_of: FxHashMap<ValueId, Vec<&'a Call>>,
    /// The values that reads other than the final ones have returned.
    seen: FxHashSet<ValueId>,
    /// Final reads that no write and no other read of this key separates.
    rounds: Vec<Vec<&'a Call>>,
    /// The number of writes to any key before the last round, while that is open.
    round_after: Option<usize>,
}

/// The earliest finding of one anomaly, and how many there are.
#[derive(Default)]
struct Earliest {
    count: u64,
    first: Option<(usize, Finding)>,
}

impl Earliest {
    fn add(&mut self, position: usize, finding: impl FnOnce() -> Finding) {
        self.count += 1;
        if self.first.as_ref().is_none_or(|first| position < first.0) {
            self.first = Some((position, finding()));
        }
    }

    fn finding(self, counted: &str) -> Option<Finding> {
        let (_, mut finding) = self.first?;
        if self.count > 1 {
            finding.summary += &format!(". {counted}: {}", self.count);
        }
        Some(finding)
    }
}

impl Checker for Eventual {
    fn take(&mut self, CallId { number, .. }: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind == OpType::Invoke {
            let value = match (&*op.f, op.value.as_items()) {
                ("cas", Some([_, new])) => new,
                ("delete", _) => &Value::Nil,
                ("cas", _) => return Err(OpError::wrong_value(op, "[old new]")),
                _ => &op.value,
            };
            self.calls.push(Call {
                key: self.keys.intern(keys::of(op)),
                value: self.values.intern(value),
                is_read: op.f == "read",
                is_final: op.is_final,
                kind: OpType::Info,
                began: self.events,
                ended: usize::MAX,
                at: Moment::of(op),
            });
        } else {
            let call = &mut self.calls[number];
            if call.is_read {
                call.value = self.values.intern(&op.value);
            }
            if op.kind != OpType::Info {
                call.ended = self.events;
            }
            call.kind = op.kind;
            call.is_final |= op.is_final;
            call.at = Moment::of(op);
        }
        self.events += 1;
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new(NAME, "eventual consistency without lost writes");
        let registers = self.registers();
        let [mut unwritten, mut lost, mut apart] = <[Earliest; 3]>::default();
        let reads = self.calls.iter().filter(|call| call.is_read);
        for read in reads.filter(|read| read.kind == OpType::Ok) {
            let register = &registers[read.key as usize];
            if self.is_unwritten(register, read) {
                unwritten.add(read.ended, || self.unwritten(register, read));
            }
        }
        let mut kept = Vec::new();
        for register in &registers {
            let (mut is_lost, mut is_apart) = (false, false);
            for round in &register.rounds {
                let mut round = round.clone();
                round.retain(|read| !self.is_unwritten(register, read));
                let current = round
                    .iter()
                    .find(|read| self.missed(register, read).is_none());
                kept.extend(current.into_iter().flat_map(|read| register.sources(read)));
                let behind = round
                    .iter()
                    .find_map(|read| Some((*read, self.missed(register, read)?)));
                let differing = match (current, behind) {
                    (Some(current), Some((read, _))) => Some((*current, read)),
                    (Some(current), None) => register.differing(current, &round),
                    (None, Some((read, write))) if !std::mem::replace(&mut is_lost, true) => {
                        lost.add(write.ended, || self.lost(write, read));
                        None
                    }
                    (None, _) => None,
                };
                if let Some((one, other)) = differing
                    && !std::mem::replace(&mut is_apart, true)
                {
                    let write = behind.map(|(_, write)| write);
                    apart.add(other.ended, || self.apart(write, one, other));
                }
            }
        }
        kept.retain(|write| write.kind == OpType::Ok);
        let times = kept.iter().filter_map(|write| write.at.time);
        report.figure(FIRST_KEPT_NS, times.min());
        report.figure("lost_keys", lost.count);
        report.figure("diverged_keys", apart.count);
        let findings = [
            lost.finding("Keys with a lost write"),
            unwritten.finding("Such reads"),
            apart.finding("Keys that differ"),
        ];
        report.add_violations(findings.into_iter().flatten());
        if report.findings.is_empty()
            && let Some(why) = why_untested(&registers, !kept.is_empty())
        {
            report.doubt(why);
            report.shows_nothing = true;
        }
        report
    }
}

/// A pass needs a final read of each key that was written before the last of the final reads.
fn why_untested(registers: &[Register<'_>], has_kept: bool) -> Option<String> {
    if !has_kept {
        let why = "no final read found an acknowledged write, so no loss could have shown";
        return Some(why.to_owned());
    }
    let last_read = |register: &Register<'_>| Some(register.rounds.last()?.last()?.began);
    let end = registers.iter().filter_map(last_read).max();
    let is_unread = |register: &&Register<'_>| {
        let mut ends = register.writes.iter().map(|write| Some(write.ended));
        ends.any(|ended| last_read(register) < ended && ended < end)
    };
    let unread = registers.iter().filter(is_unread).count();
    if unread == 0 {
        return None;
    }
    Some(format!(
        "the final reads left out {unread} of the written keys, so a loss may not have shown"
    ))
}

impl<'a> Register<'a> {
    /// The writes that the read may have got its value from.
    fn sources(&self, read: &'a Call) -> impl Iterator<Item = &'a Call> {
        let writes = self.writes_of.get(&read.value).into_iter().flatten();
        let is_source = |write: &&Call| write.kind != OpType::Fail && write.began < read.ended;
        writes.copied().filter(is_source)
    }

    /// A write with an unknown outcome may take effect between two final reads.
    fn differing(&self, one: &'a Call, round: &[&'a Call]) -> Option<(&'a Call, &'a Call)> {
        let may_be_new = |read: &'a Call| {
            let mut sources = self.sources(read);
            !self.seen.contains(&read.value) && sources.any(|write| write.kind == OpType::Info)
        };
        let mut settled = [one].into_iter().chain(round.iter().copied());
        let one = settled.find(|read| !may_be_new(read))?;
        let other = settled.find(|read| read.value != one.value && !may_be_new(read))?;
        Some((one, other))
    }
}

impl Eventual {
    fn registers(&self) -> Vec<Register<'_>> {
        let mut registers = Vec::from_iter((0..self.keys.len()).map(|_| Register::default()));
        let mut writes = 0;
        for call in &self.calls {
            let register = &mut registers[call.key as usize];
            if !call.is_read {
                writes += 1;
                register.writes_of.entry(call.value).or_default().push(call);
                if call.kind == OpType::Ok {
                    register.writes.push(call);
                }
            } else if call.kind == OpType::Ok && call.is_final {
                if register.round_after.replace(writes) != Some(writes) {
                    register.rounds.push(Vec::new());
                }
                register
                    .rounds
                    .last_mut()
                    .into_iter()
                    .for_each(|round| round.push(call));
            } else if call.kind == OpType::Ok {
                register.seen.insert(call.value);
                register.round_after = None;
            }
        }
        registers
    }

    fn value(&self, call: &Call) -> &Value {
        self.values.value(call.value)
    }

    fn is_unwritten(&self, register: &Register<'_>, read: &Call) -> bool {
        !self.value(read).is_nil() && register.sources(read).next().is_none()
    }

    /// The newest write that was acknowledged before the read, if the read shows an older state.
    fn missed<'a>(&self, register: &Register<'a>, read: &'a Call) -> Option<&'a Call> {
        let newest = *(register.writes.iter()).rfind(|write| write.ended < read.began)?;
        let mut sources = register.sources(read);
        if sources.all(|source| source.ended < newest.began) {
            Some(newest)
        } else {
            None
        }
    }

    fn found(&self, read: &Call) -> String {
        match self.value(read) {
            Value::Nil => "nothing".to_owned(),
            value => value.to_string(),
        }
    }

    fn unwritten(&self, register: &Register<'_>, read: &Call) -> Finding {
        let (key, value) = (self.keys.value(read.key), self.value(read));
        let read_of = format!("a read{} returned {value}", of_key(key));
        let mut writes = register.writes_of.get(&read.value).into_iter().flatten();
        match writes.find(|write| write.kind == OpType::Fail) {
            Some(write) => {
                let summary = format!("{read_of}, although its write failed {}", write.at);
                Finding::new("aborted-read", summary, &[write.at, read.at], json!({}))
            }
            None => {
                let summary = format!("{read_of}, which no client had written");
                Finding::new("garbage-read", summary, &[read.at], json!({}))
            }
        }
    }

    fn lost(&self, write: &Call, read: &Call) -> Finding {
        let update = match self.value(write) {
            Value::Nil => "delete of".to_owned(),
            value => format!("write of {value} to"),
        };
        let summary = format!(
            "the {update} key {} was acknowledged {}, but no final read showed it; one found {}",
            self.keys.value(write.key),
            write.at,
            self.found(read)
        );
        Finding::new("lost-write", summary, &[write.at, read.at], json!({}))
    }

    /// `missed` is a write that `other` lacks.
    fn apart(&self, missed: Option<&Call>, one: &Call, other: &Call) -> Finding {
        let summary = format!(
            "the replicas did not converge: one final read{} found {}, and another found {}",
            of_key(self.keys.value(one.key)),
            self.found(one),
            self.found(other)
        );
        let mut events = Vec::from_iter(missed.map(|write| write.at));
        events.extend(if one.ended < other.ended {
            [one.at, other.at]
        } else {
            [other.at, one.at]
        });
        let finding = Finding::new(DISAGREE, summary, &events, json!({}));
        match missed {
            Some(_) => finding.with_wrong([other.at.index]),
            None => finding.with_all_wrong(),
        }
    }
}

#[cfg(test)]
mod tests;
