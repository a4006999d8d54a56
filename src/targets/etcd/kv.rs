//! Stores registers, sets, accounts and lists in etcd.
//!
//! Read-modify-write operations use optimistic transactions, as etcd's own libraries do. Only the
//! commit can have an unknown outcome.

use std::collections::HashMap;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Step, ints};
use serde_json::{Value as Json, json};

use super::gateway::{self, Found, Gateway, GatewayError};
use crate::targets::optimistic::{Lists, TRIES_MAX, apply, contended};
use crate::targets::outcomes::{declined, unavailable, unsupported};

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
                match found.first().map(|found| found.value.parse()) {
                    None => Value::Nil,
                    Some(Ok(number)) => Value::Int(number),
                    Some(Err(_)) => return Ok(unavailable("the register does not hold a number")),
                }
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
                let element = |found: &Found| found.key.rsplit('/').next()?.parse().ok();
                ints(&found.iter().filter_map(element).collect::<Vec<i64>>())
            }
            Call::OpenAccounts { accounts, balance } => {
                let key = |account| self.gateway.key("account", account);
                let keys: Vec<String> = (0..accounts).map(key).collect();
                let absent = keys.iter().map(|key| gateway::unchanged(key, 0)).collect();
                let put = |key: &String| gateway::put(key, &balance.to_string());
                // Ignore a failed condition: it means that an earlier attempt opened all accounts.
                self.commit(absent, keys.iter().map(put).collect()).await?;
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
        let write = gateway::put(&key, &new.to_string());
        if !self.commit(vec![holds], vec![write]).await? {
            return Ok(declined("the register holds another value"));
        }
        Ok(Outcome::Ok(None))
    }

    async fn transfer(&mut self, from: i64, to: i64, amount: i64) -> Result<Outcome, GatewayError> {
        let keys = [from, to].map(|account| self.gateway.key("account", account));
        for _ in 0..TRIES_MAX {
            let read = self.snapshot(&keys, false).await?;
            let balance = |key: &String| read.get(key)?.value.parse::<i64>().ok();
            let (Some(source), Some(sink)) = (balance(&keys[0]), balance(&keys[1])) else {
                return Ok(declined("an account is not open"));
            };
            if source < amount {
                return Ok(declined("not enough money"));
            }
            let puts = vec![
                gateway::put(&keys[0], &(source - amount).to_string()),
                gateway::put(&keys[1], &(sink + amount).to_string()),
            ];
            if self.commit(conditions(&keys, &read), puts).await? {
                return Ok(Outcome::Ok(None));
            }
        }
        Ok(contended())
    }

    /// Runs a transaction. Lists are stored as JSON arrays. A register is a one-element list.
    async fn transact(&mut self, call: &Call, steps: &[Step]) -> Result<Outcome, GatewayError> {
        let mut keys: Vec<String> = steps
            .iter()
            .map(|step| self.gateway.key("list", step.key()))
            .collect();
        keys.sort();
        keys.dedup();
        let read_only = call.is_read();
        for _ in 0..TRIES_MAX {
            let read = self.snapshot(&keys, read_only && self.serializable).await?;
            let Ok(lists) = lists(&read) else {
                return Ok(unavailable("a list is not a JSON array of numbers"));
            };
            let (found, changed) = apply(steps, lists, |key| self.gateway.key("list", key));
            let outcome = Outcome::Ok(call.txn_value(found.iter().map(Option::as_deref)));
            if read_only {
                return Ok(outcome);
            }
            let puts = changed
                .iter()
                .map(|(key, items)| gateway::put(key, &json!(items).to_string()));
            if self
                .commit(conditions(&keys, &read), puts.collect())
                .await?
            {
                return Ok(outcome);
            }
        }
        Ok(contended())
    }

    async fn range(&mut self, request: &Json) -> Result<Vec<Found>, GatewayError> {
        let range = self.gateway.ask("/v3/kv/range", request).await?;
        Ok(gateway::found(&range))
    }

    async fn put(&mut self, key: &str, value: &str) -> Result<Outcome, GatewayError> {
        let request = gateway::put(key, value);
        self.gateway.ask("/v3/kv/put", &request).await?;
        Ok(Outcome::Ok(None))
    }

    /// Reads several keys atomically. This read precedes the commit, so an error here means that
    /// nothing was written.
    async fn snapshot(
        &mut self,
        keys: &[String],
        serializable: bool,
    ) -> Result<HashMap<String, Found>, GatewayError> {
        let get = |key: &String| json!({ "request_range": gateway::get(key, serializable) });
        let gets: Vec<Json> = keys.iter().map(get).collect();
        let request = json!({ "success": gets });
        let answer = self.gateway.ask("/v3/kv/txn", &request).await;
        let answer = answer.map_err(|error| GatewayError::NotSent(error.reason()))?;
        let ranges = answer["responses"].as_array().into_iter().flatten();
        let found = ranges.flat_map(|range| gateway::found(&range["response_range"]));
        Ok(found.map(|found| (found.key.clone(), found)).collect())
    }

    /// Applies `puts` if all conditions hold. Returns whether the puts were applied.
    async fn commit(
        &mut self,
        conditions: Vec<Json>,
        puts: Vec<Json>,
    ) -> Result<bool, GatewayError> {
        let puts: Vec<Json> = puts
            .into_iter()
            .map(|put| json!({ "request_put": put }))
            .collect();
        let request = json!({ "compare": conditions, "success": puts });
        let answer = self.gateway.ask("/v3/kv/txn", &request).await?;
        Ok(answer["succeeded"].as_bool().unwrap_or(false))
    }
}

/// Builds one condition per key, requiring that the key is unchanged since it was read.
fn conditions(keys: &[String], read: &HashMap<String, Found>) -> Vec<Json> {
    let revision = |key: &String| read.get(key).map_or(0, |found| found.mod_revision);
    keys.iter()
        .map(|key| gateway::unchanged(key, revision(key)))
        .collect()
}

fn balances(found: &[Found]) -> Value {
    let one = |found: &Found| {
        let account = found.key.rsplit('/').next()?.parse().ok()?;
        Some((Value::Int(account), Value::Int(found.value.parse().ok()?)))
    };
    Value::Map(found.iter().filter_map(one).collect())
}

/// Parses each value as a JSON array of numbers.
fn lists(read: &HashMap<String, Found>) -> serde_json::Result<Lists> {
    let list = |(key, found): (&String, &Found)| {
        let items = serde_json::from_str(&found.value)?;
        Ok((key.clone(), items))
    };
    read.iter().map(list).collect()
}
