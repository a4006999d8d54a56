//! Checks that each read of a counter lies between a lower and an upper bound.
//!
//! Based on Jepsen's `counter` checker. The lower bound is the sum of the increments acknowledged
//! before the read began. The upper bound is the sum of the increments attempted before the read
//! ended. Decrements count toward the lower bound once attempted, and toward the upper bound once
//! acknowledged. Failed operations are ignored. The check is O(n). It is weaker than
//! linearizability because each read is checked separately. If some reads are marked final, the
//! others may miss acknowledged adds. This suits eventually consistent counters.

use serde_json::{Value as Json, json};

use crate::check::budget::Budget;
use crate::check::report::{Basis, Finding, Report};
use crate::check::sums::Sums;
use crate::check::words::{Moment, of_key};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["add", "read"];

/// Checks one counter per key. `add` takes the amount to add, which may be negative. `read` returns
/// the counter's value.
#[derive(Default)]
pub struct CounterBounds {
    keys: Interner,
    events: Vec<Event>,
    calls: Vec<Call>,
}

/// An invocation or completion of a call, in the order of the history.
#[derive(Debug, Clone, Copy)]
struct Event {
    call: usize,
    is_completion: bool,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    key: ValueId,
    kind: OpType,
    /// The amount added, or the value read.
    value: i64,
    is_read: bool,
    is_final: bool,
    at: Moment,
    /// The sums of the adds that were acknowledged before this read began.
    acknowledged: Sums,
}

impl Checker for CounterBounds {
    fn take(&mut self, CallId { number, .. }: CallId, op: &Op) -> Result<(), OpError> {
        let value = || {
            op.value
                .as_int()
                .ok_or_else(|| OpError::wrong_value(op, "an integer"))
        };
        let is_read = op.f == "read";
        let is_completion = op.kind != OpType::Invoke;
        if is_completion {
            let call = &mut self.calls[number];
            if is_read && op.kind == OpType::Ok {
                call.value = value()?;
            }
            call.kind = op.kind;
            call.is_final |= op.is_final;
            call.at = Moment::of(op);
        } else {
            let value = if is_read { 0 } else { value()? };
            self.calls.push(Call {
                key: self.keys.intern(keys::of(op)),
                kind: OpType::Info,
                value,
                is_read,
                is_final: op.is_final,
                at: Moment::of(op),
                acknowledged: Sums::default(),
            });
        }
        self.events.push(Event {
            call: number,
            is_completion,
        });
        Ok(())
    }

    fn finish(mut self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new(
            "counter-bounds",
            "a counter that equals the sum of its increments",
        );
        // The acknowledged and attempted sums of each key.
        let mut sums = vec![[Sums::default(); 2]; self.keys.len()];
        let (mut reads, mut errors) = (0u64, 0u64);
        let converges = self.calls.iter().any(|call| call.is_final);
        let mut worst: Option<(i128, Finding)> = None;
        for event in &self.events {
            let call = &mut self.calls[event.call];
            if call.kind == OpType::Fail {
                continue;
            }
            let is_ok = call.kind == OpType::Ok;
            let [acknowledged, attempted] = &mut sums[call.key as usize];
            match (call.is_read, event.is_completion) {
                (true, false) => call.acknowledged = *acknowledged,
                (true, true) if is_ok => {
                    let may_lag = converges && !call.is_final;
                    let owed = if may_lag { Sums::default() } else { call.acknowledged };
                    let lower = owed.plus + attempted.minus;
                    let upper = attempted.plus + owed.minus;
                    let value = i128::from(call.value);
                    let off = (lower - value).max(value - upper);
                    reads += u64::from(!may_lag || off > 0);
                    if off <= 0 {
                        continue;
                    }
                    errors += 1;
                    if worst.as_ref().is_none_or(|(most, _)| off > *most) {
                        worst = Some((
                            off,
                            out_of_bounds(call, lower, upper, self.keys.value(call.key)),
                        ));
                    }
                }
                (false, false) => *attempted = *attempted + Sums::of(call.value),
                (false, true) if is_ok => *acknowledged = *acknowledged + Sums::of(call.value),
                _ => {}
            }
        }
        report.figure("reads", reads);
        report.figure("errors", errors);
        if let Some((_, mut finding)) = worst {
            finding.summary += &format!(". Reads out of bounds: {errors} of {reads}");
            report.add_violations([finding]);
        }
        if reads == 0 {
            report.doubt(match converges {
                true => "no final read of the counter succeeded, so no add could be missed",
                false => "no read of the counter succeeded, so its value was never observed",
            });
        }
        report
    }
}

fn out_of_bounds(call: &Call, lower: i128, upper: i128, key: &Value) -> Finding {
    let number = |n: i128| i64::try_from(n).map_or_else(|_| Json::from(n.to_string()), Json::from);
    let (title, bound) = if i128::from(call.value) < lower {
        ("Counter too low", format!("at least {lower}"))
    } else {
        ("Counter too high", format!("at most {upper}"))
    };
    let summary = format!(
        "a read{} returned {}, but the counter must have been {bound}",
        of_key(key),
        call.value
    );
    let details = json!({
        "lower": number(lower),
        "value": call.value,
        "upper": number(upper),
    });
    Finding::new("out-of-bounds", summary, &[call.at], details)
        .with_title(title)
        .resting_on(Basis::EarlierUpdates)
}

#[cfg(test)]
mod tests;
