//! Stores registers, sets, accounts and lists in etcd.
//!
//! Read-modify-write operations use optimistic transactions, as etcd's own libraries do. Only the
//! commit can have an unknown outcome.

use std::collections::BTreeMap;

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
    pub async fn register(&mut self, call: &Call) -> Outcome {
        match *call {
            Call::Read { key } => {
                let request = gateway::get(&self.gateway.key("register", key), self.serializable);
                let read = self.range(&request).await;
                let number =
                    |found: Vec<Found>| found.first().map(|f| f.value.parse().map(Value::Int));
                match read.map(number) {
                    Ok(None) => Outcome::Ok(Some(Value::Nil)),
                    Ok(Some(Ok(value))) => Outcome::Ok(Some(value)),
                    Ok(Some(Err(_))) => unavailable("the register does not hold a number"),
                    Err(refusal) => refusal.outcome(call),
                }
            }
            Call::Write { key, value } => {
                self.put(call, &self.gateway.key("register", key), &value.to_string())
                    .await
            }
            Call::Cas { key, old, new } => {
                let key = self.gateway.key("register", key);
                let holds = gateway::holds(&key, &old.to_string());
                let write = gateway::put(&key, &new.to_string());
                match self.commit(vec![holds], vec![write]).await {
                    Ok(true) => Outcome::Ok(None),
                    Ok(false) => declined("the register holds another value"),
                    Err(refusal) => refusal.outcome(call),
                }
            }
            _ => unsupported(call),
        }
    }

    /// Stores each element as a separate key.
    pub async fn set(&mut self, call: &Call) -> Outcome {
        match call {
            Call::Add { element } => self.put(call, &self.gateway.key("set", element), "").await,
            Call::ReadSet => {
                let mut request = gateway::get_all(&self.gateway.key("set", ""), self.serializable);
                request["keys_only"] = true.into();
                let element = |found: &Found| found.key.rsplit('/').next()?.parse().ok();
                match self.range(&request).await {
                    Ok(found) => {
                        let elements: Vec<i64> = found.iter().filter_map(element).collect();
                        Outcome::Ok(Some(ints(&elements)))
                    }
                    Err(refusal) => refusal.outcome(call),
                }
            }
            _ => unsupported(call),
        }
    }

    pub async fn bank(&mut self, call: &Call) -> Outcome {
        match *call {
            Call::OpenAccounts { accounts, balance } => {
                let keys: Vec<String> = (0..accounts)
                    .map(|account| self.gateway.key("account", account))
                    .collect();
                let absent = keys.iter().map(|key| gateway::unchanged(key, 0)).collect();
                let puts = keys
                    .iter()
                    .map(|key| gateway::put(key, &balance.to_string()));
                // Ignore a failed condition: it means that an earlier attempt opened all accounts.
                match self.commit(absent, puts.collect()).await {
                    Ok(_) => Outcome::Ok(None),
                    Err(refusal) => refusal.outcome(call),
                }
            }
            Call::ReadAccounts { .. } => {
                let request = gateway::get_all(&self.gateway.key("account", ""), self.serializable);
                match self.range(&request).await {
                    Ok(found) => Outcome::Ok(Some(balances(&found))),
                    Err(refusal) => refusal.outcome(call),
                }
            }
            Call::Transfer { from, to, amount } => self.transfer(call, from, to, amount).await,
            _ => unsupported(call),
        }
    }

    async fn transfer(&mut self, call: &Call, from: i64, to: i64, amount: i64) -> Outcome {
        let keys = [
            self.gateway.key("account", from),
            self.gateway.key("account", to),
        ];
        for _ in 0..TRIES_MAX {
            let read = match self.snapshot(&keys, false).await {
                Ok(read) => read,
                // Nothing was written yet.
                Err(refusal) => return unavailable(refusal.reason()),
            };
            let balance = |key: &String| read.get(key)?.value.parse::<i64>().ok();
            let (Some(source), Some(sink)) = (balance(&keys[0]), balance(&keys[1])) else {
                return declined("an account is not open");
            };
            if source < amount {
                return declined("not enough money");
            }
            let puts = vec![
                gateway::put(&keys[0], &(source - amount).to_string()),
                gateway::put(&keys[1], &(sink + amount).to_string()),
            ];
            match self.commit(conditions(&keys, &read), puts).await {
                Ok(true) => return Outcome::Ok(None),
                Ok(false) => {}
                Err(refusal) => return refusal.outcome(call),
            }
        }
        contended()
    }

    /// Runs a transaction. Lists are stored as JSON arrays. A register is a one-element list.
    pub async fn transact(&mut self, call: &Call, steps: &[Step]) -> Outcome {
        let mut keys: Vec<String> = steps
            .iter()
            .map(|step| self.gateway.key("list", step.key()))
            .collect();
        keys.sort();
        keys.dedup();
        let read_only = call.is_read();
        for _ in 0..TRIES_MAX {
            let read = match self.snapshot(&keys, read_only && self.serializable).await {
                Ok(read) => read,
                Err(refusal) => return unavailable(refusal.reason()),
            };
            let Ok(lists) = lists(&read) else {
                return unavailable("a list is not a JSON array of numbers");
            };
            let (found, changed) = apply(steps, lists, |key| self.gateway.key("list", key));
            let outcome = Outcome::Ok(call.txn_value(found.iter().map(Option::as_deref)));
            if read_only {
                return outcome;
            }
            let puts = changed
                .iter()
                .map(|(key, items)| gateway::put(key, &json!(items).to_string()));
            match self.commit(conditions(&keys, &read), puts.collect()).await {
                Ok(true) => return outcome,
                Ok(false) => {}
                Err(refusal) => return refusal.outcome(call),
            }
        }
        contended()
    }

    async fn range(&mut self, request: &Json) -> Result<Vec<Found>, GatewayError> {
        let range = self.gateway.ask("/v3/kv/range", request).await?;
        Ok(gateway::found(&range))
    }

    async fn put(&mut self, call: &Call, key: &str, value: &str) -> Outcome {
        match self
            .gateway
            .ask("/v3/kv/put", &gateway::put(key, value))
            .await
        {
            Ok(_) => Outcome::Ok(None),
            Err(refusal) => refusal.outcome(call),
        }
    }

    /// Reads several keys atomically.
    async fn snapshot(
        &mut self,
        keys: &[String],
        serializable: bool,
    ) -> Result<BTreeMap<String, Found>, GatewayError> {
        let get = |key: &String| json!({ "request_range": gateway::get(key, serializable) });
        let gets: Vec<Json> = keys.iter().map(get).collect();
        let answer = self
            .gateway
            .ask("/v3/kv/txn", &json!({ "success": gets }))
            .await?;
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
fn conditions(keys: &[String], read: &BTreeMap<String, Found>) -> Vec<Json> {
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
fn lists(read: &BTreeMap<String, Found>) -> serde_json::Result<Lists> {
    let list = |(key, found): (&String, &Found)| {
        let items = serde_json::from_str(&found.value)?;
        Ok((key.clone(), items))
    };
    read.iter().map(list).collect()
}
