//! Finds the totals in what the updates of a counter answer.

use std::collections::{BTreeSet, HashMap};

use super::alternative::{Alternative, Choice};
use crate::check::keys;
use crate::{Op, OpType, Value};

/// Whether a function of a model changes a counter.
pub(super) fn counts(f: &str) -> bool {
    matches!(f, "add" | "increment" | "decrement") || answers_total(f)
}

fn answers_total(f: &str) -> bool {
    matches!(f, "add-and-get" | "get-and-add")
}

/// The function, the argument and the answer of each successful update.
fn updates(ops: &[Op]) -> Vec<(&str, &Value, &Value)> {
    let mut asked = HashMap::new();
    let mut all = Vec::new();
    for op in ops.iter().filter(|op| counts(&op.f)) {
        if op.kind == OpType::Invoke {
            asked.insert(&op.process, &op.value);
        } else if let Some(argument) = asked.remove(&op.process)
            && op.kind == OpType::Ok
        {
            all.push((&*op.f, argument, &op.value));
        }
    }
    all
}

/// The functions that answer another number than their amount, and so a total.
pub(super) fn answering(ops: &[Op]) -> BTreeSet<&str> {
    let size = |value: &Value| value.as_int().map(i64::unsigned_abs);
    let is_other = |(f, argument, answer): &(&str, &Value, &Value)| {
        !answers_total(f) && size(answer).is_some() && size(argument) != size(answer)
    };
    let others = updates(ops).into_iter().filter(is_other);
    others.map(|(f, ..)| f).collect()
}

/// Whether there are reads, but hardly any number shows the answers of updates to be totals. They
/// may then be other numbers, such as positions in a log.
pub(super) fn seldom_fit(ops: &[Op]) -> bool {
    /// Concurrent updates make many numbers of a correct counter differ.
    const NUMBERS_PER_MATCH_MAX: usize = 4;
    // Each counter has the sum of its amounts, and its latest answer.
    let mut counters: HashMap<String, (i64, Option<i64>)> = HashMap::new();
    let mut amounts = HashMap::new();
    let (mut has_reads, mut numbers, mut matches) = (false, 0, 0);
    for op in ops {
        if op.kind == OpType::Invoke {
            amounts.insert(&op.process, op.value.as_int().unwrap_or(1));
        }
        let Some(number) = op.value.as_int().filter(|_| op.kind == OpType::Ok) else {
            continue;
        };
        let (sum, latest) = counters.entry(keys::of(op).identity()).or_default();
        let is_match = if counts(&op.f) {
            let sign = if op.f == "decrement" { -1 } else { 1 };
            let amount = amounts
                .get(&op.process)
                .map_or(0, |amount| amount.wrapping_mul(sign));
            let before = std::mem::replace(sum, sum.wrapping_add(amount));
            *latest = Some(number);
            number == before || number == *sum
        } else {
            has_reads = true;
            *latest == Some(number)
        };
        // Zero may also be a code for success.
        numbers += usize::from(number != 0);
        matches += usize::from(is_match && number != 0);
    }
    has_reads && numbers > NUMBERS_PER_MATCH_MAX * matches
}

/// The reading in which a counter starts at 0, and its first update was lost or repeated.
pub(super) fn from_zero(held: &Value, ops: &[Op]) -> Option<Alternative> {
    /// A larger offset is more likely an opening balance than the work of retries.
    const REPEATS_MAX: i64 = 3;
    let amount = ops
        .first()
        .filter(|op| answers_total(&op.f))?
        .value
        .as_int()?;
    let is_offset = |times: i64| amount.checked_mul(times) == held.as_int();
    let [this, other] = [held.clone(), Value::Int(0)].map(Choice::Init);
    (-1..=REPEATS_MAX)
        .any(is_offset)
        .then(|| Alternative::stricter("at which value its counter starts", this, other))
}

/// Infers a counter's initial value if the history starts with an update that answers a total.
pub(super) fn opening(ops: &[Op]) -> Option<Value> {
    let [asked, answered, ..] = ops else {
        return None;
    };
    let is_call = asked.kind == OpType::Invoke && answered.kind == OpType::Ok;
    let added = match &*asked.f {
        _ if !is_call || asked.process != answered.process => return None,
        "add-and-get" => asked.value.as_int()?,
        "get-and-add" => 0,
        _ => return None,
    };
    let before = answered.value.as_int()?.checked_sub(added)?;
    (before != 0).then_some(Value::Int(before))
}

/// Answers of the form `[amount total]` or `[total amount]`. Their invocations have the amount,
/// bare or as `[amount nil]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Pairs {
    total_at: usize,
    /// Whether each value follows its key.
    is_keyed: bool,
}

impl Pairs {
    /// `ops` have their keys apart. `is_keyed` means that the history has them in its values.
    pub fn of(ops: &[Op], is_keyed: bool) -> Option<Pairs> {
        let updates = updates(ops);
        let pairs = updates.iter().filter_map(|(_, argument, answer)| {
            let amount = match (argument, argument.as_items()) {
                (Value::Nil, _) => 1,
                (Value::Int(amount), _) | (_, Some([Value::Int(amount), Value::Nil])) => *amount,
                _ => return None,
            };
            let is_amount = |it: &i64| it.unsigned_abs() == amount.unsigned_abs();
            match answer.as_items()? {
                [Value::Int(first), Value::Int(second)] => Some([second, first].map(is_amount)),
                _ => None,
            }
        });
        let fits = pairs.reduce(|all, one| [all[0] && one[0], all[1] && one[1]])?;
        let total_at = fits.iter().rposition(|fits| *fits)?;
        Some(Pairs { total_at, is_keyed })
    }

    /// Leaves only the amount in the invocation of an update, and only the total in its answer.
    pub fn say(self, op: &mut Op) {
        let value = match &mut op.value {
            Value::List(pair) if self.is_keyed && op.key.is_none() && pair.len() == 2 => {
                &mut pair[1]
            }
            value => value,
        };
        *value = match value.as_items() {
            Some([Value::Int(amount), Value::Nil]) => Value::Int(*amount),
            Some(pair @ [Value::Int(_), Value::Int(_)]) if op.kind == OpType::Ok => {
                pair[self.total_at].clone()
            }
            _ => return,
        };
    }
}
