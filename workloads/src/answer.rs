//! Validates the results from external clients. Without validation, an `ok` with a missing value
//! would look like a read of an empty store.

use faultbench_checkers::Value;

use crate::call::{Call, NO_VALUE, Step, ints};

/// The type of a call's result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Returns {
    /// No result. Any value, such as echoed arguments, is dropped.
    Nothing,
    Number,
    NumberOrNull,
    /// An optional fencing token.
    Token,
    Identifier,
    /// Any value, or none.
    Optional,
    Numbers,
    Balances,
    Steps,
    Leader,
    States,
    /// The optional revision of a write or a delete.
    Revision,
    Events,
    /// So many responses in the store's own form.
    Responses(usize),
    /// Any value, which the checker interprets.
    Anything,
}

impl Returns {
    fn of(call: &Call) -> Returns {
        match call {
            Call::Write { .. }
            | Call::Cas { .. }
            | Call::Add { .. }
            | Call::Broadcast { .. }
            | Call::OpenAccounts { .. }
            | Call::Transfer { .. }
            | Call::Increment { .. }
            | Call::Inc { .. }
            | Call::Pay { .. }
            | Call::Enqueue { .. }
            | Call::Release { .. } => Returns::Nothing,
            Call::ReadCounter | Call::Revision => Returns::Number,
            Call::Read { .. } | Call::Dequeue => Returns::NumberOrNull,
            Call::Acquire { .. } => Returns::Token,
            Call::Custom { .. } => Returns::Optional,
            Call::Grammar { call } => Returns::Responses(call.requests().len()),
            Call::Generate => Returns::Identifier,
            Call::ReadSet | Call::Drain => Returns::Numbers,
            Call::ReadAccounts { .. } => Returns::Balances,
            Call::Txn { .. } => Returns::Steps,
            Call::Put { .. } | Call::Delete { .. } => Returns::Revision,
            Call::Watch { .. } | Call::Rewind { .. } => Returns::Events,
            Call::Inspect => Returns::Leader,
            Call::Breaker => Returns::States,
            Call::Echo { .. }
            | Call::Send { .. }
            | Call::Poll { .. }
            | Call::Storage { .. }
            | Call::KeyValue { .. } => Returns::Anything,
        }
    }

    fn in_words(self) -> &'static str {
        match self {
            Returns::Nothing => NO_VALUE,
            Returns::Revision => "the change's revision (a whole number) or null",
            Returns::Events => {
                "a list of [revision, value] pairs of whole numbers (the value of a delete is \
                 null), or of parts such as {\"stream\": 1, \"from\": 5, \"offset\": 0, \
                 \"events\": [[5, 7]]}"
            }
            Returns::Anything => "a value",
            Returns::Responses(_) => "a list with one response for each request",
            Returns::Number => "a whole number",
            Returns::NumberOrNull => "a whole number, or null if there is none",
            Returns::Token => "a fencing token (a whole number) or null",
            Returns::Optional => "the value that was read, or null",
            Returns::Identifier => "an identifier: a whole number or a string",
            Returns::Numbers => "a list of whole numbers (if there are none, use [] or null)",
            Returns::Balances => "a map from every account to its balance, such as {\"0\": 10}",
            Returns::Steps => {
                "the transaction's steps, with the result of each \"r\" step filled in: a list \
                 ([] or null if empty) or a register's value (null if unset), and that of each \
                 \"scan\" step: a list of [key, value] pairs"
            }
            Returns::Leader => "the leader and its term number, such as [\"n1\", 3]",
            Returns::States => {
                "the breaker's cooldown and recent states, such as {\"rest_ms\": \
                 1000, \"states\": [[\"closed\", 0]]}"
            }
        }
    }
}

impl Call {
    /// Validates the value of an `ok` response and returns the result to record. Returns `Ok(None)`
    /// for calls that have no result. The error describes the expected value.
    pub fn returned(&self, value: Option<&Value>) -> Result<Option<Value>, &'static str> {
        if let Call::Storage { call } = self {
            return call.returned(value);
        }
        if let Call::KeyValue { call } = self {
            return call.returned(value);
        }
        let returns = Returns::of(self);
        let fits = match (returns, value) {
            (Returns::Nothing, Some(Value::Bool(false))) => None,
            (Returns::Nothing, _) => return Ok(None),
            (Returns::Optional, None) if self.is_read() => None,
            (Returns::Optional, value) => return Ok(value.cloned()),
            (Returns::Token, None | Some(Value::Nil)) => Some(Value::Nil),
            (Returns::NumberOrNull, Some(Value::Nil)) => Some(Value::Nil),
            (Returns::Number | Returns::NumberOrNull | Returns::Token, Some(Value::Int(n))) => {
                Some(Value::Int(*n))
            }
            (Returns::Identifier, Some(id @ (Value::Int(_) | Value::Str(_)))) => Some(id.clone()),
            (Returns::Numbers, Some(value)) => numbers(value).map(|numbers| ints(&numbers)),
            (Returns::Revision, None | Some(Value::Nil)) => return Ok(None),
            (Returns::Revision, Some(revision @ Value::Int(_))) => Some(match self {
                Call::Delete { .. } => revision.clone(),
                _ => Value::List(vec![self.value(), revision.clone()]),
            }),
            (Returns::Events, Some(Value::Nil)) => Some(ints(&[])),
            (Returns::Events, Some(value)) => {
                // Bare events would join the process's own stream, which a rewind has left.
                let may_be_bare = matches!(self, Call::Watch { .. });
                let fits = |item| may_be_bare && is_event(item) || is_part(item);
                value
                    .as_items()
                    .filter(|events| events.iter().all(fits))
                    .map(|_| value.clone())
            }
            (Returns::Responses(count), Some(Value::List(all))) if all.len() == count => {
                value.cloned()
            }
            (Returns::Anything, value) => value.cloned(),
            (Returns::Balances, Some(value)) => balances(value),
            (Returns::Steps, Some(value)) => self.completed(value),
            (Returns::Leader, Some(said)) => match said.as_items() {
                Some([Value::Int(_) | Value::Str(_), Value::Int(_)]) => Some(said.clone()),
                _ => None,
            },
            (Returns::States, Some(value)) => {
                let has = |name| value.get(name).is_some();
                (has("rest_ms") && has("states")).then(|| value.clone())
            }
            _ => None,
        };
        fits.map(Some).ok_or(returns.in_words())
    }

    /// Fills in the transaction's read results. Returns `None` if `value` does not match the steps.
    fn completed(&self, value: &Value) -> Option<Value> {
        let Call::Txn { ops } = self else {
            return None;
        };
        let said = value.as_items().filter(|said| said.len() == ops.len())?;
        let found = |(step, said): (&Step, &Value)| {
            let [f, key, value] = said.as_items()? else {
                return None;
            };
            let same = *key == Value::Int(step.key());
            match (*step, f.as_name()?) {
                (Step::Read { .. }, "r") if same => numbers(value),
                (Step::ReadRegister { .. }, "r") if same => match value {
                    Value::Nil => Some(Vec::new()),
                    value => value.as_int().map(|value| vec![value]),
                },
                (Step::Write { value: wrote, .. }, "w") if same && *value == wrote.into() => {
                    Some(Vec::new())
                }
                (Step::Append { element, .. }, "append") if same && *value == element.into() => {
                    Some(Vec::new())
                }
                (Step::Delete { .. }, "delete") if same && value.is_nil() => Some(Vec::new()),
                (Step::Scan { from, to }, "scan") if *key == ints(&[from, to]) => rows(value),
                _ => None,
            }
        };
        let found: Vec<Vec<i64>> = ops.iter().zip(said).map(found).collect::<Option<_>>()?;
        self.txn_value(found.iter().map(|list| Some(&list[..])))
    }
}

fn is_event(item: &Value) -> bool {
    matches!(
        item.as_items(),
        Some([Value::Int(_), Value::Int(_) | Value::Nil])
    )
}

/// Whether this is a [part of a named stream](crate::watch::part).
fn is_part(item: &Value) -> bool {
    let events = item.get("events").and_then(Value::as_items);
    matches!(item.get("stream"), Some(Value::Int(_) | Value::Str(_)))
        && matches!(item.get("from"), Some(Value::Int(_)))
        && matches!(item.get("offset"), Some(Value::Int(0..)))
        && events.is_some_and(|events| events.iter().all(is_event))
}

/// Parses a list of numbers. Many stores return null for an empty set or list.
fn numbers(value: &Value) -> Option<Vec<i64>> {
    if *value == Value::Nil {
        return Some(Vec::new());
    }
    value.as_items()?.iter().map(Value::as_int).collect()
}

/// Parses `[key value]` pairs into keys and values in turn.
fn rows(value: &Value) -> Option<Vec<i64>> {
    let rows = value.as_items().or(value.is_nil().then_some(&[]))?;
    let pair = |row| numbers(row).filter(|pair| pair.len() == 2);
    Some(rows.iter().map(pair).collect::<Option<Vec<_>>>()?.concat())
}

/// Parses balances, converting JSON's string keys to account numbers.
fn balances(value: &Value) -> Option<Value> {
    let Value::Map(entries) = value else {
        return None;
    };
    let entry = |(account, balance): &(Value, Value)| {
        let account = match account {
            Value::Int(number) => *number,
            text => text.as_name()?.parse().ok()?,
        };
        matches!(balance, Value::Int(_)).then(|| (Value::Int(account), balance.clone()))
    };
    entries
        .iter()
        .map(entry)
        .collect::<Option<_>>()
        .map(Value::Map)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn txn() -> Call {
        let ops = vec![Step::Append { key: 1, element: 5 }, Step::Read { key: 2 }];
        Call::Txn { ops }
    }

    fn txn_on_registers() -> Call {
        let ops = vec![
            Step::Write { key: 1, value: 5 },
            Step::ReadRegister { key: 2 },
        ];
        Call::Txn { ops }
    }

    fn step(f: &str, key: i64, value: Value) -> Value {
        Value::List(vec![Value::str(f), Value::Int(key), value])
    }

    #[test]
    fn unneeded_results_are_dropped() {
        let write = Call::Write { key: 1, value: 2 };
        for said in [None, Some(&Value::Nil), Some(&Value::str("OK"))] {
            assert_eq!(write.returned(said), Ok(None));
        }
        let cas = Call::Cas {
            key: 1,
            old: 2,
            new: 3,
        };
        assert!(cas.returned(Some(&Value::Bool(false))).is_err());
    }

    #[test]
    fn an_ok_without_its_value_is_refused() {
        let reads = [
            Call::Read { key: 1 },
            Call::ReadSet,
            Call::ReadCounter,
            Call::ReadAccounts { accounts: 1 },
            Call::Dequeue,
            Call::Drain,
            Call::Breaker,
            txn(),
            txn_on_registers(),
        ];
        for call in reads {
            assert!(call.returned(None).is_err(), "{call:?}");
            assert!(call.returned(Some(&Value::str("7"))).is_err(), "{call:?}");
        }
        let nil = Some(&Value::Nil);
        assert_eq!(Call::Read { key: 1 }.returned(nil), Ok(Some(Value::Nil)));
        assert_eq!(Call::Dequeue.returned(nil), Ok(Some(Value::Nil)));
        for call in [Call::ReadSet, Call::Drain] {
            assert_eq!(call.returned(nil), Ok(Some(ints(&[]))));
        }
        assert_eq!(
            Call::Acquire { lock: 1 }.returned(None),
            Ok(Some(Value::Nil))
        );
    }

    #[test]
    fn a_rewind_returns_only_named_streams() {
        let deleted = Value::List(vec![Value::Int(5), Value::Nil]);
        let part = crate::watch::part(1, 5, 0, vec![deleted.clone()]);
        let [bare, named] = [deleted, part].map(|item| Value::List(vec![item]));
        let (watch, to) = (Call::Watch { key: 0 }, crate::Past::Delete);
        let rewind = Call::Rewind { key: 0, to };
        for (call, said) in [(&watch, &bare), (&watch, &named), (&rewind, &named)] {
            assert_eq!(call.returned(Some(said)), Ok(Some(said.clone())));
        }
        assert!(rewind.returned(Some(&bare)).is_err());
        let revision = Value::Int(5);
        let recorded = Call::Delete { key: 0 }.returned(Some(&revision));
        assert_eq!(recorded, Ok(Some(revision)));
    }

    #[test]
    fn accounts_become_numbers() {
        let read = Call::ReadAccounts { accounts: 1 };
        let said = Value::Map(vec![(Value::str("0"), Value::Int(10))]);
        let balances = Value::Map(vec![(Value::Int(0), Value::Int(10))]);
        assert_eq!(read.returned(Some(&said)), Ok(Some(balances)));
        let said = Value::Map(vec![(Value::str("0"), Value::Nil)]);
        assert!(read.returned(Some(&said)).is_err());
    }

    #[test]
    fn a_register_read_returns_a_scalar() {
        let wrote = step("w", 1, Value::Int(5));
        for (holds, found) in [(Value::Nil, &[][..]), (Value::Int(7), &[7])] {
            let said = Value::List(vec![wrote.clone(), step("r", 2, holds.clone())]);
            let recorded = txn_on_registers().txn_value([None, Some(found)].into_iter());
            let read = recorded
                .as_ref()
                .and_then(|steps| steps.as_items()?[1].as_items());
            assert_eq!(read.map(|read| &read[2]), Some(&holds));
            assert_eq!(txn_on_registers().returned(Some(&said)), Ok(recorded));
        }
        let list = Value::List(vec![wrote, step("r", 2, ints(&[7]))]);
        assert!(txn_on_registers().returned(Some(&list)).is_err());
    }

    #[test]
    fn a_scan_returns_pairs() {
        let ops = vec![Step::Delete { key: 1 }, Step::Scan { from: 0, to: 9 }];
        let call = Call::Txn { ops };
        let said = |rows| {
            let scan = Value::List(vec![Value::str("scan"), ints(&[0, 9]), rows]);
            call.returned(Some(&Value::List(vec![
                step("delete", 1, Value::Nil),
                scan,
            ])))
        };
        let recorded = said(Value::List(vec![ints(&[2, 7])])).unwrap().unwrap();
        assert_eq!(
            recorded.to_string(),
            "[[:delete 1 nil] [:scan [0 9] [[2 7]]]]"
        );
        assert!(said(ints(&[2, 7])).is_err());
    }

    #[test]
    fn a_transaction_returns_its_own_steps() {
        let append = step("append", 1, Value::Int(5));
        let found = step("r", 2, ints(&[7]));
        let complete = Value::List(vec![append.clone(), found.clone()]);
        let recorded = txn().txn_value([None, Some(&[7][..])].into_iter());
        assert_eq!(txn().returned(Some(&complete)), Ok(recorded));
        let of_nothing = Value::List(vec![append.clone(), step("r", 2, Value::Nil)]);
        let recorded = txn().txn_value([None, Some(&[][..])].into_iter());
        assert_eq!(txn().returned(Some(&of_nothing)), Ok(recorded));
        for wrong in [
            vec![append.clone()],
            vec![append.clone(), step("r", 3, ints(&[7]))],
            vec![step("append", 1, Value::Int(6)), found.clone()],
            vec![append, found.clone(), found],
        ] {
            let said = Value::List(wrong);
            assert!(txn().returned(Some(&said)).is_err(), "{said}");
        }
    }
}
