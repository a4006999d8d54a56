//! The calls that a client can make, and their representation in a history.

pub(crate) mod grammar;
pub(crate) mod key_value;
pub(crate) mod storage;
mod value_text;

use faultbench_checkers::Value;
use faultbench_checkers::history::json;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::name::Name;
use grammar::GrammarCall;
use key_value::KeyValueCall;
use storage::StorageCall;

/// What is expected in the response to a call that has no result.
pub(crate) const NO_VALUE: &str = "no value; report a declined call as `fail`";

/// A client request. Each target translates calls to its own protocol. In a history, a call is
/// recorded in the `f`, `key` and `value` fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case")]
pub enum Call {
    /// Reads one register.
    Read { key: i64 },
    /// Writes one register.
    Write { key: i64, value: i64 },
    /// Compare-and-set of one register: writes `new` if the register holds `old`, fails otherwise.
    Cas { key: i64, old: i64, new: i64 },
    /// Adds an element to the set.
    Add { element: i64 },
    /// Adds an element to the set. The element need not be visible immediately.
    Broadcast { element: i64 },
    /// Reads the whole set.
    ReadSet,
    /// Opens accounts `0..accounts` with `balance` each, in one transaction.
    OpenAccounts { accounts: i64, balance: i64 },
    /// Moves `amount` between accounts. Fails if the source account has insufficient funds.
    Transfer { from: i64, to: i64, amount: i64 },
    /// Reads the accounts `0..accounts` in one transaction.
    ReadAccounts { accounts: i64 },
    /// Runs the steps in order as one transaction.
    Txn { ops: Vec<Step> },
    /// Adds `by` to the counter.
    Increment { by: i64 },
    /// Reads the counter.
    ReadCounter,
    /// Adds 1 to a register, which is initially unset.
    Inc { key: i64 },
    /// A call of a user-defined workload.
    Custom { call: Box<CustomCall> },
    /// Requests a unique identifier.
    Generate,
    /// Adds an element to the queue.
    Enqueue { element: i64 },
    /// Removes an element from the queue. Returns nil if the queue is empty.
    Dequeue,
    /// Removes all elements from the queue.
    Drain,
    /// Acquires the lock, and may return a fencing token. A client holds at most one lock.
    Acquire { lock: i64 },
    /// Releases the lock. The store declines if the client does not hold it.
    Release { lock: i64 },
    /// Asks the node for the current leader and term. Fails as unavailable if no leader is known.
    Inspect,
    /// Asks the node for its circuit breaker's recent states and cooldown.
    Breaker,
    /// Asks the node to echo a string that contains `number`.
    Echo { number: i64 },
    /// Appends a message to the log `key`, and returns the message's offset.
    Send { key: i64, message: i64 },
    /// Reads from the logs `key` and `key + 1`. Returns the messages that are new to this client.
    Poll { key: i64 },
    /// Writes a watched register, and may return the write's revision.
    Put { key: i64, value: i64 },
    /// Returns the changes to a register that have arrived since it was last watched.
    Watch { key: i64 },
    /// Unsets a watched register, and may return the revision. Fails if the register is unset.
    Delete { key: i64 },
    /// Starts another watch of a register, at a past revision. Returns the same as a watch.
    Rewind { key: i64, to: Past },
    /// Reads the revision of the whole store, which must not be stale.
    Revision,
    /// Adds `amount` to an account, which is a register that is initially unset.
    Pay { key: i64, amount: i64 },
    /// A call of a storage engine.
    Storage { call: StorageCall },
    /// Requests in the store's own syntax.
    Grammar { call: Box<GrammarCall> },
    /// A call on keys and values that are strings.
    KeyValue { call: Box<KeyValueCall> },
}

/// A past revision. Only the client knows its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Past {
    /// That of the register's last acknowledged write.
    Write,
    /// That of the register's last acknowledged delete.
    Delete,
    /// The oldest that the store's last compaction has kept.
    Compaction,
}

impl Past {
    fn name(self) -> &'static str {
        match self {
            Past::Write => "write",
            Past::Delete => "delete",
            Past::Compaction => "compaction",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CustomCall {
    #[serde(deserialize_with = "crate::name::deserialize")]
    pub f: Name,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Json>,
    #[serde(default, skip_serializing_if = "Json::is_null")]
    pub value: Json,
}

impl From<CustomCall> for Call {
    fn from(call: CustomCall) -> Call {
        Call::Custom {
            call: Box::new(call),
        }
    }
}

impl From<GrammarCall> for Call {
    fn from(call: GrammarCall) -> Call {
        Call::Grammar {
            call: Box::new(call),
        }
    }
}

/// A step of a transaction, on lists or on registers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// Appends an element to a list.
    Append { key: i64, element: i64 },
    /// Reads a list.
    Read { key: i64 },
    /// Writes a register.
    Write { key: i64, value: i64 },
    /// Reads a register.
    ReadRegister { key: i64 },
    /// Unsets a register.
    Delete { key: i64 },
    /// Reads the registers that are set, from key `from` up to but not including `to`.
    Scan { from: i64, to: i64 },
}

impl Step {
    /// The step's key, or the first key of a scan.
    pub fn key(&self) -> i64 {
        match *self {
            Step::Append { key, .. }
            | Step::Read { key }
            | Step::Write { key, .. }
            | Step::ReadRegister { key }
            | Step::Delete { key }
            | Step::Scan { from: key, .. } => key,
        }
    }

    pub fn is_read(&self) -> bool {
        matches!(
            self,
            Step::Read { .. } | Step::ReadRegister { .. } | Step::Scan { .. }
        )
    }

    /// The step as recorded in a history. `found` is the result of a read: a list's elements, a
    /// register's value as `[value]`, `[]` for an unset register, or a scan's keys and values in
    /// turn.
    pub fn value(&self, found: Option<&[i64]>) -> Value {
        let (f, argument) = match *self {
            Step::Append { element, .. } => ("append", Value::Int(element)),
            Step::Read { .. } => ("r", found.map_or(Value::Nil, ints)),
            Step::Write { value, .. } => ("w", Value::Int(value)),
            Step::ReadRegister { .. } => {
                let value = found.and_then(|found| found.first());
                ("r", value.map_or(Value::Nil, |value| Value::Int(*value)))
            }
            Step::Delete { .. } => ("delete", Value::Nil),
            Step::Scan { from, to } => {
                let rows = |found: &[i64]| Value::List(found.chunks(2).map(ints).collect());
                let rows = found.map_or(Value::Nil, rows);
                return Value::List(vec![Value::keyword("scan"), ints(&[from, to]), rows]);
            }
        };
        Value::List(vec![Value::keyword(f), Value::Int(self.key()), argument])
    }
}

pub fn ints(numbers: &[i64]) -> Value {
    Value::List(numbers.iter().copied().map(Value::Int).collect())
}

impl Call {
    /// The function name recorded in the history. Reads of all data types are named `read`.
    pub fn f(&self) -> &'static str {
        match self {
            Call::Read { .. } | Call::ReadSet | Call::ReadAccounts { .. } | Call::ReadCounter => {
                "read"
            }
            Call::Custom { call } => call.f,
            Call::Storage { call } => call.f(),
            Call::Grammar { call } => call.f(),
            Call::KeyValue { call } => call.f(),
            Call::Write { .. } | Call::Put { .. } => "write",
            Call::Watch { .. } => "watch",
            Call::Delete { .. } => "delete",
            Call::Rewind { .. } => "rewind",
            Call::Revision => "revision",
            Call::Cas { .. } => "cas",
            Call::Add { .. } | Call::Increment { .. } => "add",
            Call::Inc { .. } => "inc",
            Call::Generate => "generate",
            Call::Broadcast { .. } => "broadcast",
            Call::OpenAccounts { .. } => "open",
            Call::Transfer { .. } => "transfer",
            Call::Pay { .. } => "pay",
            Call::Txn { .. } => "txn",
            Call::Enqueue { .. } => "enqueue",
            Call::Dequeue => "dequeue",
            Call::Drain => "drain",
            Call::Acquire { .. } => "acquire",
            Call::Release { .. } => "release",
            Call::Inspect => "inspect",
            Call::Breaker => "breaker",
            Call::Echo { .. } => "echo",
            Call::Send { .. } => "send",
            Call::Poll { .. } => "poll",
        }
    }

    /// For a conditional write, a call that the store must decline right after this one.
    pub fn contrary(&self) -> Option<Call> {
        let mut contrary = self.clone();
        let new = match &mut contrary {
            Call::Cas { new, .. } => new,
            Call::KeyValue { call } => match &mut **call {
                KeyValueCall::Cas { new, .. } | KeyValueCall::PutIfAbsent { value: new, .. } => {
                    &mut new.0
                }
                _ => return None,
            },
            _ => return None,
        };
        *new = new.wrapping_add(100);
        Some(contrary)
    }

    pub fn as_key_value(&self) -> Option<&KeyValueCall> {
        match self {
            Call::KeyValue { call } => Some(call),
            _ => None,
        }
    }

    /// Whether the call is read-only. An error in a read-only call is always a definite failure.
    pub fn is_read(&self) -> bool {
        match self {
            Call::Txn { ops } => ops.iter().all(Step::is_read),
            Call::Custom { call } => call.f == "read",
            Call::Grammar { call } => matches!(**call, GrammarCall::Dump(_)),
            Call::Storage { call } => {
                matches!(call, StorageCall::Get(_) | StorageCall::Scan { .. })
            }
            Call::KeyValue { call } => call.is_read(),
            Call::Rewind { .. } | Call::Revision => true,
            _ => matches!(self.f(), "read" | "inspect" | "breaker" | "watch"),
        }
    }

    /// The key of the register or lock that the call accesses, if any.
    pub fn key(&self) -> Option<Value> {
        match self {
            Call::Read { key }
            | Call::Write { key, .. }
            | Call::Cas { key, .. }
            | Call::Inc { key }
            | Call::Pay { key, .. }
            | Call::Poll { key }
            | Call::Put { key, .. }
            | Call::Watch { key }
            | Call::Delete { key }
            | Call::Rewind { key, .. }
            | Call::Storage {
                call: StorageCall::Get(key),
            }
            | Call::Acquire { lock: key }
            | Call::Release { lock: key } => Some(Value::Int(*key)),
            Call::Grammar { call } => Some(Value::str(&call.group()?.to_string())),
            Call::KeyValue { call } => call.key().map(Value::str),
            Call::Custom { call } => json::value(call.key.as_ref()?),
            _ => None,
        }
    }

    /// The value recorded with the invocation: the call's arguments, or nil.
    pub fn value(&self) -> Value {
        match *self {
            Call::Txn { ref ops } => Value::List(ops.iter().map(|step| step.value(None)).collect()),
            Call::Custom { ref call } => json::value(&call.value).unwrap_or_default(),
            Call::Storage { ref call } => call.value(),
            Call::Grammar { ref call } => call.value(),
            Call::KeyValue { ref call } => {
                json::value(&call.argument_with(|it| it.0.into())).unwrap_or_default()
            }
            Call::Increment { by } | Call::Pay { amount: by, .. } => Value::Int(by),
            Call::Enqueue { element } => Value::Int(element),
            Call::Write { value, .. } | Call::Put { value, .. } => Value::Int(value),
            Call::Cas { old, new, .. } => Value::List(vec![Value::Int(old), Value::Int(new)]),
            Call::Add { element } | Call::Broadcast { element } => Value::Int(element),
            Call::OpenAccounts { accounts, balance } => {
                record(&[("accounts", accounts), ("balance", balance)])
            }
            Call::Transfer { from, to, amount } => {
                record(&[("from", from), ("to", to), ("amount", amount)])
            }
            Call::Echo { number } => Value::str(&format!("Please echo {number}")),
            Call::Send { key, message } => {
                micro_op("send", &[Value::str(&key.to_string()), message.into()])
            }
            Call::Poll { .. } => micro_op("poll", &[]),
            Call::Rewind { to, .. } => Value::str(to.name()),
            _ => Value::Nil,
        }
    }

    /// The value of a successful transaction, given each step's result. `None` for other calls.
    pub fn txn_value<'a>(&self, found: impl Iterator<Item = Option<&'a [i64]>>) -> Option<Value> {
        let Call::Txn { ops } = self else {
            return None;
        };
        let steps = ops.iter().zip(found).map(|(step, found)| step.value(found));
        Some(Value::List(steps.collect()))
    }

    /// The value recorded on success: the result if there is one, otherwise the arguments.
    pub fn ok_value(&self, returned: Option<Value>) -> Value {
        match (self, returned) {
            (Call::Grammar { call }, Some(responses)) => call.recorded(responses),
            (_, returned) => returned.unwrap_or_else(|| self.value()),
        }
    }
}

/// A transaction that consists of one micro-operation.
pub fn micro_op(f: &str, arguments: &[Value]) -> Value {
    Value::List(vec![Value::List(
        [&[Value::keyword(f)], arguments].concat(),
    )])
}

fn record(fields: &[(&str, i64)]) -> Value {
    Value::Map(
        fields
            .iter()
            .map(|(name, n)| (Value::keyword(name), Value::Int(*n)))
            .collect(),
    )
}
