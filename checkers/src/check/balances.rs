//! Parses the balances of a read, and formats accounts for findings.

use std::collections::BTreeMap;

use serde_json::json;

use crate::check::OpError;
use crate::{Op, Value};

const ACCOUNTS_LISTED_MAX: usize = 16;

pub(crate) struct Balances {
    pub by_account: BTreeMap<i64, Option<i64>>,
}

impl Balances {
    pub fn of(op: &Op) -> Result<Balances, OpError> {
        let expected = "a map from account numbers to integer balances";
        let wrong = |what: String| OpError::new(op, what, expected);
        let by_place: Vec<(Value, Value)>;
        let entries: &[(Value, Value)] = match &op.value {
            Value::Map(entries) => entries,
            // A list holds the balances of accounts 0, 1 and so on.
            Value::List(balances) => {
                let numbered = (0i64..).map(Value::Int).zip(balances.iter().cloned());
                by_place = numbered.collect();
                &by_place
            }
            Value::Nil => &[],
            other => return Err(wrong(format!("a read of the bank returned {other}"))),
        };
        let mut by_account = BTreeMap::new();
        for (account, balance) in entries {
            let number = account_number(account)
                .ok_or_else(|| wrong(format!("{account} is not an account number")))?;
            let balance = match balance {
                Value::Nil => None,
                Value::Int(n) => Some(*n),
                other => return Err(wrong(format!("account {number} holds {other}"))),
            };
            if by_account.insert(number, balance).is_some() {
                return Err(wrong(format!("account {number} appears twice in one read")));
            }
        }
        Ok(Balances { by_account })
    }

    pub fn total(&self) -> i128 {
        self.by_account
            .values()
            .flatten()
            .map(|b| i128::from(*b))
            .sum()
    }

    pub fn is_empty(&self) -> bool {
        self.by_account.values().all(Option::is_none)
    }

    pub fn json(&self) -> serde_json::Value {
        self.by_account
            .iter()
            .map(|(a, b)| (a.to_string(), json!(b)))
            .collect()
    }
}

pub(crate) fn account_number(value: &Value) -> Option<i64> {
    value.as_int().or_else(|| value.as_name()?.parse().ok())
}

pub(crate) fn head(accounts: &[i64]) -> &[i64] {
    &accounts[..accounts.len().min(ACCOUNTS_LISTED_MAX)]
}

pub(crate) fn listed(accounts: &[i64]) -> String {
    let names: Vec<String> = head(accounts).iter().map(i64::to_string).collect();
    let more = accounts.len() - names.len();
    let noun = if accounts.len() == 1 { "account" } else { "accounts" };
    match more {
        0 => format!("{noun} {}", names.join(", ")),
        _ => format!("{noun} {} and {more} more", names.join(", ")),
    }
}
