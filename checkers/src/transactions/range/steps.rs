//! Parses and stores the steps of transactions on rows.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::check::OpError;
use crate::check::report::Finding;
use crate::history::CallId;
use crate::transactions::Register;
use crate::transactions::codes::Code;
use crate::transactions::history::{History, TxnId};
use crate::{Op, OpType, Value};

const EXPECTED: &str = "steps [:w key value], [:r key value-or-nil], [:delete key] without a \
                        result, and [:scan [from to] rows] with rows as [key value] pairs or a map";
const ONE_KIND: &str = "keys and bounds that are all whole numbers or all strings";

/// A key or a bound. Strings are ordered by their bytes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Number(i64),
    Text(String),
}

impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Key::Number(number) => write!(f, "{number}"),
            Key::Text(text) => write!(f, "{text:?}"),
        }
    }
}

/// The keys from the first bound up to, but not including, the second. `None` is no bound.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Range(Option<Key>, Option<Key>);

impl Range {
    fn contains(&self, key: &Key) -> bool {
        self.0.as_ref().is_none_or(|from| from <= key) && self.1.as_ref().is_none_or(|to| key < to)
    }
}

impl std::fmt::Display for Range {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let bound = |bound: &Option<Key>| bound.as_ref().map_or("nil".to_owned(), Key::to_string);
        write!(f, "[{} {}]", bound(&self.0), bound(&self.1))
    }
}

/// Keys are numbered as in the history. A result is `None` if it is unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    Write(u32, Code),
    Delete(u32),
    Read(u32, Option<Code>),
    /// The rows are sorted by the numbers of their keys.
    Scan(Box<Range>, Option<Vec<(u32, Code)>>),
}

impl Step {
    fn asks_the_same(&self, other: &Step) -> bool {
        match (self, other) {
            (Step::Read(key, _), Step::Read(other, _)) => key == other,
            (Step::Scan(range, _), Step::Scan(other, _)) => range == other,
            _ => self == other,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Steps {
    by_txn: Vec<Vec<Step>>,
    keys: BTreeMap<Key, u32>,
    /// Whether the keys are numbers, once a key or a bound has been seen.
    has_numbers: Option<bool>,
}

impl Steps {
    pub fn of(&self, txn: TxnId) -> &[Step] {
        &self.by_txn[txn as usize]
    }

    pub fn scans(&self) -> usize {
        let steps = self.by_txn.iter().flatten();
        steps
            .filter(|step| matches!(step, Step::Scan(_, Some(_))))
            .count()
    }

    /// The numbers of the history's keys that lie in `range`.
    pub fn keys_in<'s>(&'s self, range: &'s Range) -> impl Iterator<Item = u32> + 's {
        let from = range.0.as_ref().map_or(Bound::Unbounded, Bound::Included);
        let keys = self.keys.range((from, Bound::Unbounded));
        keys.take_while(|(key, _)| range.contains(key))
            .map(|(_, number)| *number)
    }

    /// Parses an event. Returns `None` for a completion that adds nothing to its invocation.
    pub fn parse(
        &mut self,
        call: CallId,
        op: &Op,
        history: &mut History<Register>,
    ) -> Result<Option<Vec<Step>>, OpError> {
        let is_known = op.kind != OpType::Invoke && call.number < self.by_txn.len();
        if is_known && (op.kind != OpType::Ok || op.value.is_nil()) {
            return Ok(None);
        }
        let items = op.value.as_items().or(op.value.is_nil().then_some(&[]));
        let items = items.ok_or_else(|| OpError::in_transaction(op, &op.value, EXPECTED))?;
        let step = |item| {
            let step = self.step(item, op.kind == OpType::Ok, history);
            step.map_err(|expected| OpError::in_transaction(op, item, &expected))
        };
        let steps: Vec<Step> = items.iter().map(step).collect::<Result<_, _>>()?;
        if let Some(asked) = self.by_txn.get(call.number).filter(|_| is_known) {
            let mut pairs = asked.iter().zip(&steps);
            let is_same = asked.len() == steps.len() && pairs.all(|(a, b)| a.asks_the_same(b));
            if !is_same && !asked.is_empty() {
                let expected = "the steps of its invocation, with the results filled in";
                return Err(OpError::of_value(op, "a transaction returns", expected));
            }
        }
        Ok(Some(steps))
    }

    pub fn store(&mut self, call: CallId, steps: Option<Vec<Step>>) {
        match (steps, self.by_txn.get_mut(call.number)) {
            (Some(steps), Some(known)) => *known = steps,
            (Some(steps), None) => self.by_txn.push(steps),
            (None, _) => {}
        }
    }

    /// Parses one step. The error says what was expected.
    fn step(
        &mut self,
        item: &Value,
        has_result: bool,
        history: &mut History<Register>,
    ) -> Result<Step, String> {
        let (f, key, value) = match item.as_items() {
            Some([f, key]) => (f.as_name(), key, &Value::Nil),
            Some([f, key, value]) => (f.as_name(), key, value),
            _ => return Err(EXPECTED.to_owned()),
        };
        if f == Some("scan") {
            let range = match key.as_items() {
                Some([from, to]) => Range(self.bound(from)?, self.bound(to)?),
                None if key.is_nil() => Range(None, None),
                _ => return Err(EXPECTED.to_owned()),
            };
            let rows = has_result.then(|| self.rows(value, history));
            return Ok(Step::Scan(Box::new(range), rows.transpose()?));
        }
        let key = self.bound(key)?.ok_or(ONE_KIND)?;
        let key = self.number(key, history);
        match f {
            Some("w") if !value.is_nil() => Ok(Step::Write(key, history.codes.code(value))),
            Some("r") => Ok(Step::Read(
                key,
                has_result.then(|| history.codes.code(value)),
            )),
            Some("delete") if value.is_nil() => Ok(Step::Delete(key)),
            _ => Err(EXPECTED.to_owned()),
        }
    }

    fn bound(&mut self, value: &Value) -> Result<Option<Key>, String> {
        let key = match value {
            Value::Nil => return Ok(None),
            Value::Int(number) => Key::Number(*number),
            name => Key::Text(name.as_name().ok_or(ONE_KIND)?.to_owned()),
        };
        let is_number = matches!(key, Key::Number(_));
        let is_usual = *self.has_numbers.get_or_insert(is_number) == is_number;
        is_usual
            .then_some(Some(key))
            .ok_or_else(|| ONE_KIND.to_owned())
    }

    fn number(&mut self, key: Key, history: &mut History<Register>) -> u32 {
        *self.keys.entry(key).or_insert_with_key(|key| match key {
            Key::Number(number) => history.key_number(&Value::Int(*number)),
            Key::Text(text) => history.key_number(&Value::str(text)),
        })
    }

    fn rows(
        &mut self,
        found: &Value,
        history: &mut History<Register>,
    ) -> Result<Vec<(u32, Code)>, String> {
        let pairs: Option<Vec<(&Value, &Value)>> = match found {
            Value::Nil => Some(Vec::new()),
            Value::Map(entries) => Some(entries.iter().map(|(key, value)| (key, value)).collect()),
            rows => rows
                .as_items()
                .and_then(|rows| rows.iter().map(pair).collect()),
        };
        let mut rows = Vec::new();
        for (key, value) in pairs.ok_or(EXPECTED)? {
            // The keys of a JSON object are strings, even if they stand for numbers.
            let is_quoted = matches!(found, Value::Map(_)) && self.has_numbers == Some(true);
            let number = key
                .as_name()
                .filter(|_| is_quoted)
                .and_then(|key| key.parse().ok());
            let key = self.bound(number.map(Value::Int).as_ref().unwrap_or(key))?;
            let key = key.filter(|_| !value.is_nil()).ok_or(EXPECTED)?;
            rows.push((self.number(key, history), history.codes.code(value)));
        }
        rows.sort_unstable();
        Ok(rows)
    }

    /// Makes a finding list its transactions' own steps, instead of the reads inferred from them.
    pub fn show(&self, finding: &mut Finding, history: &History<Register>) {
        let listed = finding.details.get_mut("transactions");
        for json in listed
            .and_then(|listed| listed.as_array_mut())
            .into_iter()
            .flatten()
        {
            let txn = history
                .txns
                .iter()
                .position(|row| json["index"] == row.indices[0]);
            let steps = txn.map_or(&[][..], |txn| &self.by_txn[txn]);
            json["micro_operations"] = steps.iter().map(|step| text(step, history)).collect();
        }
    }
}

fn pair(row: &Value) -> Option<(&Value, &Value)> {
    match row.as_items()? {
        [key, value] => Some((key, value)),
        _ => None,
    }
}

fn text(step: &Step, history: &History<Register>) -> String {
    let row = |key: &u32, value: &Code| {
        format!("{} {}", history.key_text(*key), history.codes.text(*value))
    };
    match step {
        Step::Write(key, value) => format!("w {}", row(key, value)),
        Step::Delete(key) => format!("delete {}", history.key_text(*key)),
        Step::Read(key, Some(value)) => format!("r {}", row(key, value)),
        Step::Read(key, None) => format!("r {} ?", history.key_text(*key)),
        Step::Scan(range, None) => format!("scan {range} ?"),
        Step::Scan(range, Some(rows)) => {
            let rows: Vec<String> = rows.iter().map(|(key, value)| row(key, value)).collect();
            format!("scan {range} {{{}}}", rows.join(", "))
        }
    }
}
