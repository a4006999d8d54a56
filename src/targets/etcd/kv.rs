//! Stores registers, sets, accounts and lists in etcd.
//!
//! Read-modify-write operations use optimistic transactions, as etcd's own libraries do. Only the
//! commit can have an unknown outcome.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Step};
use serde_json::{Value as Json, json};

use super::gateway::{self, Found, Gateway, GatewayError};
use crate::targets::optimistic::{Lists, TRIES_MAX, apply, contended};
use crate::targets::outcomes::{declined, stored, unavailable, unsupported};

/// A key, or the keys from the first up to but not including the second.
type Span = (String, Option<String>);

pub struct Kv {
    pub gateway: Gateway,
    /// Whether the node answers reads without consulting its peers.
    pub serializable: bool,
}

impl Kv {
    pub async fn call(&mut self, call: &Call) -> Result<Outcome, GatewayError> {
        let value = match *call {
            Call::Read { key } => {
                let request = gateway::get(&self.gateway.key("register", key), self.serializable);
                let found = self.range(&request).await?;
                found
                    .first()
                    .map_or(Value::Nil, |found| stored(&found.value))
            }
            Call::Write { key, value } => {
                let key = self.gateway.key("register", key);
                return self.put(&key, &value.to_string()).await;
            }
            Call::Cas { key, old, new } => return self.compare_and_set(key, old, new).await,
            // Each element of the set is a separate key.
            Call::Add { element } => return self.put(&self.gateway.key("set", element), "").await,
            Call::ReadSet => {
                let mut request = gateway::get_all(&self.gateway.key("set", ""), self.serializable);
                request["keys_only"] = true.into();
                let found = self.range(&request).await?;
                let names = found
                    .iter()
                    .filter_map(|found| found.key.rsplit('/').next());
                Value::List(names.map(stored).collect())
            }
            Call::OpenAccounts { accounts, balance } => {
                let key = |account| self.gateway.key("account", account);
                let keys: Vec<String> = (0..accounts).map(key).collect();
                let absent = keys.iter().map(|key| gateway::unchanged(key, 0)).collect();
                let open = |key: &String| put(key, &balance.to_string());
                // Ignore a failed condition: it means that an earlier attempt opened all accounts.
                self.commit(absent, keys.iter().map(open).collect()).await?;
                return Ok(Outcome::Ok(None));
            }
            Call::ReadAccounts { .. } => {
                let request = gateway::get_all(&self.gateway.key("account", ""), self.serializable);
                balances(&self.range(&request).await?)
            }
            Call::Transfer { from, to, amount } => return self.transfer(from, to, amount).await,
            Call::Txn { ref ops } => return self.transact(call, ops).await,
            _ => return Ok(unsupported(call)),
        };
        Ok(Outcome::Ok(Some(value)))
    }

    async fn compare_and_set(
        &mut self,
        key: i64,
        old: i64,
        new: i64,
    ) -> Result<Outcome, GatewayError> {
        let key = self.gateway.key("register", key);
        let holds = gateway::holds(&key, &old.to_string());
        let write = put(&key, &new.to_string());
        if !self.commit(vec![holds], vec![write]).await? {
            return Ok(declined("the register holds another value"));
        }
        Ok(Outcome::Ok(None))
    }

    async fn transfer(&mut self, from: i64, to: i64, amount: i64) -> Result<Outcome, GatewayError> {
        let keys = [from, to].map(|account| self.gateway.key("account", account));
        let spans = keys.iter().map(|key| (key.clone(), None)).collect();
        for _ in 0..TRIES_MAX {
            let read = self.snapshot(&spans, false).await?;
            let balance = |key: &String| read.get(key)?.value.parse::<i64>().ok();
            let (Some(source), Some(sink)) = (balance(&keys[0]), balance(&keys[1])) else {
                return Ok(declined("an account is not open"));
            };
            if source < amount {
                return Ok(declined("not enough money"));
            }
            let puts = vec![
                put(&keys[0], &(source - amount).to_string()),
                put(&keys[1], &(sink + amount).to_string()),
            ];
            if self.commit(conditions(&spans, &read), puts).await? {
                return Ok(Outcome::Ok(None));
            }
        }
        Ok(contended())
    }

    /// Runs a transaction. Lists are stored as JSON arrays. A register is a one-element list.
    async fn transact(&mut self, call: &Call, steps: &[Step]) -> Result<Outcome, GatewayError> {
        let read_only = call.is_read();
        let prefix = self.gateway.key("list", "");
        let name = |key| format!("{prefix}{}", sortable(key));
        let span = |step: &Step| match *step {
            Step::Scan { from, to } => (name(from), Some(name(to.max(from)))),
            _ => (name(step.key()), None),
        };
        let spans: BTreeSet<Span> = steps.iter().map(span).collect();
        for _ in 0..TRIES_MAX {
            let read = self
                .snapshot(&spans, read_only && self.serializable)
                .await?;
            let Some(lists) = lists(&read) else {
                return Ok(unavailable("a list is not a JSON array of numbers"));
            };
            let (found, changed) = apply(steps, lists);
            let outcome = Outcome::Ok(call.txn_value(found.iter().map(Option::as_deref)));
            if read_only {
                return Ok(outcome);
            }
            let change = |(key, items): (&i64, &Vec<i64>)| match items.is_empty() {
                true => json!({ "request_delete_range": { "key": gateway::bytes(&name(*key)) } }),
                false => put(&name(*key), &json!(items).to_string()),
            };
            let changes = changed.iter().map(change).collect();
            if self.commit(conditions(&spans, &read), changes).await? {
                return Ok(outcome);
            }
        }
        Ok(contended())
    }

    pub(super) async fn range(&mut self, request: &Json) -> Result<Vec<Found>, GatewayError> {
        let range = self.gateway.ask("/v3/kv/range", request).await?;
        Ok(gateway::found(&range))
    }

    pub(super) async fn put(&mut self, key: &str, value: &str) -> Result<Outcome, GatewayError> {
        let request = gateway::put(key, value);
        self.gateway.ask("/v3/kv/put", &request).await?;
        Ok(Outcome::Ok(None))
    }

    /// Reads several keys atomically. This read precedes the commit, so an error here means that
    /// nothing was written.
    async fn snapshot(
        &mut self,
        spans: &BTreeSet<Span>,
        serializable: bool,
    ) -> Result<BTreeMap<String, Found>, GatewayError> {
        let get = |(key, end): &Span| json!({ "request_range": gateway::up_to(gateway::get(key, serializable), end) });
        let gets: Vec<Json> = spans.iter().map(get).collect();
        let request = json!({ "success": gets });
        let answer = self.gateway.ask("/v3/kv/txn", &request).await;
        let answer = answer.map_err(|error| GatewayError::NotSent(error.reason()))?;
        let ranges = answer["responses"].as_array().into_iter().flatten();
        let found = ranges.flat_map(|range| gateway::found(&range["response_range"]));
        Ok(found.map(|found| (found.key.clone(), found)).collect())
    }

    /// Applies `changes` if all conditions hold. Returns whether the changes were applied.
    pub(super) async fn commit(
        &mut self,
        conditions: Vec<Json>,
        changes: Vec<Json>,
    ) -> Result<bool, GatewayError> {
        let request = json!({ "compare": conditions, "success": changes });
        let answer = self.gateway.ask("/v3/kv/txn", &request).await?;
        Ok(answer["succeeded"].as_bool().unwrap_or(false))
    }
}

/// A put within a transaction.
pub(super) fn put(key: &str, value: &str) -> Json {
    json!({ "request_put": gateway::put(key, value) })
}

/// The conditions that nothing in the spans has changed since it was read. A condition on a range
/// covers only the keys that exist, so each key that was found needs its own to detect a delete.
fn conditions(spans: &BTreeSet<Span>, read: &BTreeMap<String, Found>) -> Vec<Json> {
    let found = read.values();
    let newest = found
        .clone()
        .map(|found| found.mod_revision)
        .max()
        .unwrap_or(0);
    let none_added = |(key, end): &Span| match end {
        Some(_) => Some(gateway::up_to(gateway::not_after(key, newest), end)),
        None => (!read.contains_key(key)).then(|| gateway::unchanged(key, 0)),
    };
    let unchanged = found.map(|found| gateway::unchanged(&found.key, found.mod_revision));
    unchanged
        .chain(spans.iter().filter_map(none_added))
        .collect()
}

/// Spells a key so that etcd's order of bytes is the order of the numbers.
fn sortable(key: i64) -> String {
    match key {
        0.. => format!("{key:019}"),
        _ => format!("-{:019}", key - i64::MIN),
    }
}

fn balances(found: &[Found]) -> Value {
    let one = |found: &Found| {
        let account = found.key.rsplit('/').next()?.parse().ok()?;
        Some((Value::Int(account), Value::Int(found.value.parse().ok()?)))
    };
    Value::Map(found.iter().filter_map(one).collect())
}

/// Parses each [`sortable`] key, and each value as a JSON array of numbers.
fn lists(read: &BTreeMap<String, Found>) -> Option<Lists> {
    let list = |found: &Found| {
        let name = found.key.rsplit('/').next()?;
        let key = match name.strip_prefix('-') {
            Some(digits) => digits.parse::<i64>().ok()?.checked_add(i64::MIN)?,
            None => name.parse().ok()?,
        };
        Some((key, serde_json::from_str(&found.value).ok()?))
    };
    read.values().map(list).collect()
}
