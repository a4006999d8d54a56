//! Converts between workload operations and the protocol of the embedded stores.

use faultbench_checkers::Value;
use faultbench_stores::protocol::{self, Condition, Op, Reply, StringOp};
use faultbench_workloads::key_value::{KeyValueCall, Payload};
use faultbench_workloads::{Call, Outcome, Step, ints};

use crate::targets::json;
use crate::targets::outcomes::{declined, unavailable};
use crate::text::clip::clipped;

/// The maximum length of a result that is quoted in an error.
const QUOTED_CHARS_MAX: usize = 200;
/// Workloads use a single set, which is stored under this key.
const THE_SET: i64 = 0;
/// The key of the register that holds the counter and generates unique ids.
const THE_COUNTER: i64 = 0;

/// Converts a call to a store operation. `None` if the stores do not support the call.
pub(super) fn operation(call: &Call) -> Option<Op> {
    Some(match *call {
        Call::Read { key } => Op::Read { key },
        Call::Write { key, value } => Op::Write { key, value },
        Call::Cas { key, old, new } => Op::Cas { key, old, new },
        Call::Inc { key } => Op::Add { key, amount: 1 },
        Call::Pay { key, amount } => Op::Add { key, amount },
        Call::Increment { by } => Op::Add {
            key: THE_COUNTER,
            amount: by,
        },
        Call::ReadCounter => Op::Read { key: THE_COUNTER },
        Call::Generate => Op::Add {
            key: THE_COUNTER,
            amount: 1,
        },
        Call::Add { element } | Call::Broadcast { element } => Op::SetAdd {
            key: THE_SET,
            element,
        },
        Call::ReadSet => Op::SetRead { key: THE_SET },
        Call::OpenAccounts { accounts, balance } => Op::OpenAccounts {
            accounts: (0..accounts).map(|account| (account, balance)).collect(),
        },
        Call::Transfer { from, to, amount } => Op::Transfer { from, to, amount },
        Call::ReadAccounts { .. } => Op::ReadAccounts,
        Call::Txn { ref ops } => Op::Txn {
            ops: ops.iter().map(micro_op).collect(),
        },
        Call::KeyValue { ref call } => Op::Strings {
            op: string_op(call),
        },
        Call::Inspect | Call::Breaker => Op::Status,
        _ => return None,
    })
}

fn string_op(call: &KeyValueCall) -> StringOp {
    let put = |key, value: Payload, ttl_s, only_if| StringOp::Put {
        key,
        value: value.text(),
        ttl_s,
        only_if,
    };
    match call.clone() {
        KeyValueCall::Read { key } => StringOp::Get(key),
        KeyValueCall::Scan { from, to } => StringOp::Scan(from, to),
        KeyValueCall::Delete { key } => StringOp::Delete(key),
        KeyValueCall::Write { key, value } => put(key, value, None, None),
        KeyValueCall::PutWithTtl { key, value, ttl_s } => put(key, value, Some(ttl_s), None),
        KeyValueCall::PutIfAbsent { key, value } => put(key, value, None, Some(Condition::Absent)),
        KeyValueCall::Cas { key, old, new } => {
            put(key, new, None, Some(Condition::Holds(old.text())))
        }
    }
}

fn micro_op(step: &Step) -> protocol::MicroOp {
    match *step {
        Step::Append { key, element } => protocol::MicroOp::Append {
            key,
            value: element,
        },
        Step::Read { key } => protocol::MicroOp::ReadList { key },
        Step::Write { key, value } => protocol::MicroOp::Write { key, value },
        Step::ReadRegister { key } => protocol::MicroOp::Read { key },
        Step::Delete { key } => protocol::MicroOp::Delete { key },
        Step::Scan { from, to } => protocol::MicroOp::Scan { from, to },
    }
}

pub(super) fn outcome(call: &Call, reply: Reply) -> Outcome {
    match reply {
        Reply::Ok(value) if !fits(call, &value) => {
            Outcome::Malformed(clipped(&format!("{value:?}"), QUOTED_CHARS_MAX).to_string())
        }
        Reply::Ok(protocol::Value::Status(status)) => status_outcome(call, &status),
        Reply::Ok(value) => Outcome::Ok(returned(call, value)),
        Reply::Declined(reason) => declined(reason),
        Reply::Unavailable(reason) => unavailable(reason),
        Reply::Indefinite(reason) => Outcome::Info(reason),
    }
}

/// Whether a result has the form that the protocol gives it.
fn fits(call: &Call, value: &protocol::Value) -> bool {
    use protocol::{MicroValue, Value as Result};
    let step_fits = |(step, found): (&Step, &MicroValue)| match found {
        MicroValue::List(_) => matches!(step, Step::Read { .. } | Step::Scan { .. }),
        MicroValue::Register(_) => matches!(step, Step::ReadRegister { .. }),
        MicroValue::Done => !step.is_read(),
    };
    match (call, value) {
        (Call::Txn { ops }, Result::Txn(found)) => {
            ops.len() == found.len() && ops.iter().zip(found).all(step_fits)
        }
        (Call::Read { .. } | Call::ReadCounter, Result::Register(_))
        | (Call::Generate, Result::Register(Some(_)))
        | (Call::Inc { .. } | Call::Increment { .. } | Call::Pay { .. }, Result::Register(_))
        | (Call::ReadSet, Result::Set(_) | Result::List(_))
        | (Call::ReadAccounts { .. }, Result::Accounts(_))
        | (Call::Inspect | Call::Breaker, Result::Status(_)) => true,
        (Call::KeyValue { .. }, Result::Strings(_)) => call.is_read(),
        (_, Result::Done) => call.returned(None).is_ok(),
        _ => false,
    }
}

/// The outcome of a call that asks for a node's status.
fn status_outcome(call: &Call, status: &protocol::Status) -> Outcome {
    if *call == Call::Breaker {
        let breaker = serde_json::to_value(&status.breaker).expect("a breaker serializes to JSON");
        return Outcome::Ok(json::value(&breaker));
    }
    match status.leader {
        Some(leader) => Outcome::Ok(Some(ints(&[leader as i64, status.term as i64]))),
        None => unavailable("the node reports no leader"),
    }
}

/// The value to record in the history. `None` if the call returns nothing.
fn returned(call: &Call, value: protocol::Value) -> Option<Value> {
    match value {
        protocol::Value::Register(_)
            if matches!(call, Call::Inc { .. } | Call::Increment { .. }) =>
        {
            None
        }
        protocol::Value::Register(None) if *call == Call::ReadCounter => Some(Value::Int(0)),
        protocol::Value::Register(value) => Some(value.map_or(Value::Nil, Value::Int)),
        protocol::Value::List(items) | protocol::Value::Set(items) => Some(ints(&items)),
        protocol::Value::Accounts(balances) => Some(Value::Map(
            balances
                .into_iter()
                .map(|(account, balance)| (Value::Int(account), Value::Int(balance)))
                .collect(),
        )),
        protocol::Value::Txn(found) => {
            let found = found.iter().map(|found| match found {
                protocol::MicroValue::List(items) => Some(&items[..]),
                protocol::MicroValue::Register(value) => Some(value.as_slice()),
                protocol::MicroValue::Done => None,
            });
            call.txn_value(found)
        }
        protocol::Value::Strings(rows) => {
            let rows = rows.iter().map(|(key, value)| (&**key, &**value));
            Some(call.as_key_value()?.found(rows))
        }
        protocol::Value::Done | protocol::Value::Status(_) => None,
    }
}
