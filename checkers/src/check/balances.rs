//! Parses the accounts and balances in a bank's operations, and formats accounts for findings.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use serde_json::json;

use crate::check::OpError;
use crate::formats::lexicon::bank::{ACCOUNT, ALL_ACCOUNTS, BALANCE};
use crate::formats::lexicon::plain;
use crate::{Op, Value};

const ACCOUNTS_LISTED_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
pub(crate) enum Account {
    Number(i64),
    Name(String),
}

impl Account {
    /// JSON writes the keys of a map as text, so "4" is account 4.
    pub fn of(value: &Value) -> Option<Account> {
        let named = || Some(Account::Name(value.as_name()?.to_owned()));
        money(value).map(Account::Number).or_else(named)
    }

    pub fn value(&self) -> Value {
        match self {
            Account::Number(number) => Value::Int(*number),
            Account::Name(name) => Value::str(name),
        }
    }
}

impl From<i64> for Account {
    fn from(number: i64) -> Account {
        Account::Number(number)
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value().fmt(f)
    }
}

/// A whole number, which SQL clients may write as text or as a decimal.
pub(crate) fn money(value: &Value) -> Option<i64> {
    /// Larger floats skip integers.
    const EXACT_MAX: f64 = (1u64 << 53) as f64;
    match value {
        Value::Int(number) => Some(*number),
        Value::Float(number) => {
            (number.fract() == 0.0 && number.abs() < EXACT_MAX).then_some(*number as i64)
        }
        value => {
            let text = value.as_name()?;
            let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
            let is_whole = fraction.bytes().all(|digit| digit == b'0');
            whole.parse().ok().filter(|_| is_whole)
        }
    }
}

/// The position of the member that has the most telling of these names.
fn position(members: &[(Value, Value)], names: &str) -> Option<usize> {
    names.split(' ').find_map(|wanted| {
        // Clojure's SQL clients put the table before the column, as in `:accounts/id`.
        let is_wanted = |name: &str| plain(name.rsplit('/').next().unwrap_or(name)) == wanted;
        let mut keys = members.iter().map(|(key, _)| key.as_name());
        keys.position(|name| name.is_some_and(is_wanted))
    })
}

pub(crate) fn field<'v>(members: &'v [(Value, Value)], names: &str) -> Option<&'v Value> {
    position(members, names).map(|at| &members[at].1)
}

#[derive(Default)]
pub(crate) struct Balances {
    pub by_account: BTreeMap<Account, Option<i64>>,
    /// The fields of rows that hold neither the account nor its balance.
    pub other_fields: BTreeSet<String>,
    /// The accounts that the read lists more than once. `by_account` has their last balances.
    pub repeated: BTreeSet<Account>,
}

impl Balances {
    pub fn of(op: &Op) -> Result<Balances, OpError> {
        let expected = "whole balances: a map from account to balance, or a list of balances, of \
                        pairs [account balance] or of rows {:id account, :balance n}";
        let mut balances = Balances::default();
        let added = balances.add_all(&op.value);
        added.map_err(|problem| OpError::new(op, problem, expected))?;
        Ok(balances)
    }

    fn add_all(&mut self, read: &Value) -> Result<(), String> {
        match read {
            Value::Nil => Ok(()),
            Value::Map(entries) => {
                let is_many = |at: &usize| {
                    matches!(
                        entries[*at].1,
                        Value::Map(_) | Value::List(_) | Value::Set(_)
                    )
                };
                if let Some(at) = position(entries, ALL_ACCOUNTS).filter(is_many) {
                    self.note_others(entries, &[at]);
                    return self.add_all(&entries[at].1);
                }
                let is_status = |(name, held): &&(Value, Value)| {
                    *held == Value::Bool(true) && name.as_name().is_some_and(|it| plain(it) == "ok")
                };
                let mut entries = entries.iter().filter(|it| !is_status(it));
                entries.try_for_each(|(account, held)| self.add(account, held))
            }
            Value::List(rows) | Value::Set(rows) => {
                let is_ordered = matches!(read, Value::List(_));
                (0..).zip(rows).try_for_each(|(place, row)| match row {
                    Value::Map(members) => self.add_row(members),
                    Value::List(pair) if pair.len() == 2 => self.add(&pair[0], &pair[1]),
                    held if is_ordered => self.add(&Value::Int(place), held),
                    _ => Err(format!("a read of the bank has {row} without its account")),
                })
            }
            other => Err(format!("a read of the bank returned {other}")),
        }
    }

    fn add_row(&mut self, members: &[(Value, Value)]) -> Result<(), String> {
        let places = [ACCOUNT, BALANCE].map(|names| position(members, names));
        let [account, balance] = match (places, members) {
            ([Some(account), Some(balance)], _) => [account, balance],
            ([Some(account), None], [_, _]) => [account, 1 - account],
            ([None, Some(balance)], [_, _]) => [1 - balance, balance],
            ([None, None], [(account, held)]) => return self.add(account, held),
            _ => {
                let row = Value::Map(members.to_vec());
                return Err(format!(
                    "the row {row} does not name its account and balance"
                ));
            }
        };
        self.note_others(members, &[account, balance]);
        self.add(&members[account].1, &members[balance].1)
    }

    fn add(&mut self, account: &Value, held: &Value) -> Result<(), String> {
        let account = Account::of(account).ok_or_else(|| format!("{account} is no account"))?;
        let mut balance = held;
        if let Value::Map(members) = held
            && let Some(at) = position(members, BALANCE)
        {
            self.note_others(members, &[at, position(members, ACCOUNT).unwrap_or(at)]);
            balance = &members[at].1;
        }
        let number = money(balance);
        if number.is_none() && !balance.is_nil() {
            return Err(format!("account {account} holds {held}"));
        }
        if self.by_account.insert(account.clone(), number).is_some() {
            self.repeated.insert(account);
        }
        Ok(())
    }

    fn note_others(&mut self, members: &[(Value, Value)], used: &[usize]) {
        let others = members
            .iter()
            .enumerate()
            .filter(|(at, _)| !used.contains(at));
        let names = others.map(|(_, (name, _))| name.to_string());
        self.other_fields.extend(names);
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
        let name = |account: &Account| match account {
            Account::Number(number) => number.to_string(),
            Account::Name(name) => name.clone(),
        };
        let accounts = self.by_account.iter();
        accounts.map(|(a, b)| (name(a), json!(b))).collect()
    }
}

pub(crate) fn head(accounts: &[Account]) -> &[Account] {
    &accounts[..accounts.len().min(ACCOUNTS_LISTED_MAX)]
}

pub(crate) fn listed(accounts: &[Account]) -> String {
    let names: Vec<String> = head(accounts).iter().map(Account::to_string).collect();
    let more = accounts.len() - names.len();
    let noun = if accounts.len() == 1 { "account" } else { "accounts" };
    match more {
        0 => format!("{noun} {}", names.join(", ")),
        _ => format!("{noun} {} and {more} more", names.join(", ")),
    }
}
