//! Translates operations to Redis commands.

use std::sync::Arc;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Step, ints};

use super::wire::{Reply, Wire, WireError, command};
use super::{key_value, requests};
use crate::targets::outcomes::{in_doubt, unsupported};
use crate::targets::responses::{NoResponse, answered};

/// The hash tag of every key. On a cluster, this tag puts all keys on one shard, so a transaction
/// can use several keys.
pub const TAG: &str = "{faultbench}";

/// Controls how a write waits for replication.
#[derive(Debug, Clone, Copy, Default)]
pub struct Durability {
    /// How many replicas must acknowledge a write. 0 skips `WAIT`.
    pub wait_replicas: u32,
    /// The timeout of `WAIT`.
    pub wait_ms: u64,
}

/// The result of an operation on one server.
pub enum Done {
    Outcome(Outcome),
    /// The server did nothing. The error may redirect to another server.
    Refused(String),
}

pub async fn perform(redis: &mut Wire, call: &Call, durability: Durability) -> Done {
    let outcome = match make(redis, call).await {
        Ok(outcome) => outcome,
        Err(WireError::Refused(why)) => return Done::Refused(why),
        Err(WireError::Unclear(why)) => in_doubt(call, why),
        Err(WireError::Malformed(why)) => Outcome::Malformed(why),
    };
    let wrote = matches!(outcome, Outcome::Ok(_)) && !call.is_read();
    if wrote && durability.wait_replicas > 0 {
        return Done::Outcome(wait(redis, durability, outcome).await);
    }
    Done::Outcome(outcome)
}

/// Waits for replicas to acknowledge this connection's writes.
async fn wait(redis: &mut Wire, durability: Durability, outcome: Outcome) -> Outcome {
    let wanted = durability.wait_replicas;
    let replicas = redis.ask(&[&"WAIT", &wanted, &durability.wait_ms]).await;
    match replicas.and_then(|replicas| replicas.int()) {
        Ok(replicas) if replicas >= Some(wanted.into()) => outcome,
        Ok(replicas) => {
            let replicas = replicas.unwrap_or(0);
            Outcome::Info(format!(
                "{replicas} of {wanted} replicas acknowledged the write"
            ))
        }
        Err(error) => Outcome::Info(error.reason()),
    }
}

async fn make(redis: &mut Wire, call: &Call) -> Result<Outcome, WireError> {
    let number = |number: Option<i64>| Some(number.map_or(Value::Nil, Value::Int));
    let value = match call {
        Call::Read { key } => number(redis.ask(&[&"GET", &register(redis, *key)]).await?.int()?),
        Call::Write { key, value } => {
            redis.ask(&[&"SET", &register(redis, *key), value]).await?;
            None
        }
        Call::Cas { key, old, new } => {
            let key = register(redis, *key);
            return key_value::compare_and_set(redis, &key, old, new).await;
        }
        Call::KeyValue { call } => {
            let prefix = key(redis, "");
            return key_value::make(redis, &prefix, call).await;
        }
        Call::Add { element } => {
            redis.ask(&[&"SADD", &key(redis, "set"), element]).await?;
            None
        }
        Call::ReadSet => {
            let elements = redis
                .ask(&[&"SMEMBERS", &key(redis, "set")])
                .await?
                .ints()?;
            Some(ints(&elements))
        }
        Call::Grammar { call: drawn } => {
            let rules = &Arc::clone(&redis.rules);
            let declared = requests::Declared { rules, call };
            return match requests::ask(redis, &drawn.requests(), declared).await {
                Ok(responses) => Ok(answered(responses)),
                Err(NoResponse::NoEffect(why)) => Err(WireError::Refused(why)),
                Err(NoResponse::InDoubt(why)) if call.is_read() => Err(WireError::Refused(why)),
                Err(other) => Ok(other.outcome(call)),
            };
        }
        Call::Txn { ops } => return transact(redis, call, ops).await,
        Call::Increment { by } => {
            redis.ask(&[&"INCRBY", &key(redis, "counter"), by]).await?;
            None
        }
        Call::Pay { key, amount } => {
            redis
                .ask(&[&"INCRBY", &register(redis, *key), amount])
                .await?;
            None
        }
        Call::ReadCounter => {
            let read = redis.ask(&[&"GET", &key(redis, "counter")]).await?.int()?;
            number(Some(read.unwrap_or(0)))
        }
        Call::Enqueue { element } => {
            redis
                .ask(&[&"RPUSH", &key(redis, "queue"), element])
                .await?;
            None
        }
        Call::Dequeue => number(redis.ask(&[&"LPOP", &key(redis, "queue")]).await?.int()?),
        Call::Drain => {
            let queue = key(redis, "queue");
            let all = command(&[&"LRANGE", &queue, &0, &-1]);
            let replies = redis.transact(&[all, command(&[&"DEL", &queue])]).await?;
            let all = replies.into_iter().next().unwrap_or(Reply::Nil);
            Some(ints(&all.ints()?))
        }
        _ => return Ok(unsupported(call)),
    };
    Ok(Outcome::Ok(value))
}

/// Runs a transaction over lists or registers and returns the values read.
async fn transact(redis: &mut Wire, call: &Call, steps: &[Step]) -> Result<Outcome, WireError> {
    let of_step = |step: &Step| {
        let list = key(redis, &format!("list:{}", step.key()));
        Some(match step {
            Step::Append { element, .. } => command(&[&"RPUSH", &list, element]),
            Step::Read { .. } => command(&[&"LRANGE", &list, &0, &-1]),
            Step::Write { key, value } => command(&[&"SET", &register(redis, *key), value]),
            Step::ReadRegister { key } => command(&[&"GET", &register(redis, *key)]),
            Step::Delete { .. } | Step::Scan { .. } => return None,
        })
    };
    let Some(commands) = steps.iter().map(of_step).collect::<Option<Vec<String>>>() else {
        return Ok(unsupported(call));
    };
    let mut found = Vec::new();
    for (step, reply) in steps.iter().zip(redis.transact(&commands).await?) {
        found.push(match step {
            Step::Read { .. } => Some(reply.ints()?),
            Step::ReadRegister { .. } => Some(reply.int()?.into_iter().collect()),
            _ => None,
        });
    }
    Ok(Outcome::Ok(
        call.txn_value(found.iter().map(Option::as_deref)),
    ))
}

/// The key of one of this run's objects.
pub fn key(redis: &Wire, name: &str) -> String {
    format!("{TAG}:{}:{name}", redis.prefix)
}

fn register(redis: &Wire, register: i64) -> String {
    key(redis, &format!("register:{register}"))
}
