//! Normalizes lock histories. Some tools record the lock's name as the operation's value, and some
//! tools wrap fencing tokens in maps.

use std::collections::{HashMap, HashSet};

use super::alternative::{Alternative, Choice};
use super::models::ModelKind;
use super::quoted_numbers::number_in;
use crate::formats::plain_name;
use crate::{Op, OpType, Value};

/// How a history records lock operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Locks {
    /// The value of an invocation is the lock's name.
    are_named: bool,
    /// The value of a completion is also the lock's name.
    are_echoed: bool,
    /// Results are maps, which may contain a fencing token.
    are_maps: bool,
    /// No two clients use one name, so the names may be those of owners, or their tokens.
    may_name_owners: bool,
}

/// Models in which an operation's value may be the lock's name. In other lock models, the value is
/// the owner or a number of permits.
const NAMED: [&str; 3] = ["mutex", "fenced-lock", "lock-safety"];

/// Models that a reentrant lock would violate.
const NOT_REENTRANT: [&str; 2] = ["mutex", "owner-mutex"];

const RETAKEN: &str = "a non-reentrant lock, although a client acquires it twice without releasing \
                       it; use --model reentrant-mutex if that is allowed";
const NAMES: &str = "named locks (each operation's value is the lock's name); use --independent \
                     false if all operations share one lock";

/// The fencing token in the result of an acquire.
pub(super) fn token(value: &Value) -> Option<i64> {
    let Value::Map(entries) = value else {
        return value.as_int();
    };
    let is_token = |name: &Value| {
        let name = plain_name(name.as_name().unwrap_or_default());
        name.contains("fenc") || name.ends_with("token")
    };
    let (_, token) = entries.iter().find(|(name, _)| is_token(name))?;
    token.as_int().or_else(|| number_in(token))
}

impl Locks {
    /// Detects how `ops` records locks. Also returns notes that explain the guesses to the user.
    pub fn of(ops: &[Op], model: &ModelKind, independent: Option<bool>) -> (Locks, Vec<String>) {
        let answered = || ops.iter().filter(|op| op.kind == OpType::Ok);
        let are_maps = answered().any(|op| matches!(op.value, Value::Map(_)));
        let are_named = independent.unwrap_or_else(|| NAMED.contains(&model.name))
            && ops.iter().all(|op| op.key.is_none())
            && (independent == Some(true) || !values_name_owners(ops));
        let is_name =
            |value: &Value| matches!(value, Value::Str(_) | Value::Keyword(_) | Value::Int(_));
        let mut invoked = ops.iter().filter(|op| op.kind == OpType::Invoke).peekable();
        let are_named =
            are_named && invoked.peek().is_some() && invoked.all(|op| is_name(&op.value));
        let mut asked = HashMap::new();
        let mut are_echoed = true;
        for op in ops {
            match op.kind {
                OpType::Invoke => drop(asked.insert(&op.process, &op.value)),
                OpType::Ok => {
                    are_echoed &= asked.get(&op.process).is_none_or(|it| **it == op.value)
                }
                OpType::Fail | OpType::Info => {}
            }
        }
        let locks = Locks {
            are_named,
            are_echoed,
            are_maps,
            may_name_owners: are_named && independent.is_none() && has_private_values(ops),
        };
        let is_retaken =
            NOT_REENTRANT.contains(&model.name) && !are_named && has_double_acquire(ops);
        let notes = [(are_named, NAMES), (is_retaken, RETAKEN)];
        let notes = notes.iter().filter(|(is_so, _)| *is_so);
        (locks, notes.map(|(_, note)| (*note).to_owned()).collect())
    }

    pub fn are_named(self) -> bool {
        self.are_named
    }

    /// The reading in which all operations share one lock, if the names of locks were a guess.
    pub fn as_one_lock(self) -> Option<Alternative> {
        let [this, other] = [true, false].map(Choice::Independent);
        let question = "whether the value of an operation names its lock, and not its owner";
        (self.may_name_owners).then(|| Alternative::stricter(question, this, other))
    }

    /// Rewrites an operation into the form that the lock models expect.
    pub fn say(self, op: &mut Op) {
        if self.are_maps && op.kind != OpType::Invoke && matches!(op.value, Value::Map(_)) {
            op.value = token(&op.value).map_or(Value::Nil, Value::Int);
        }
        if self.are_named && (op.kind == OpType::Invoke || self.are_echoed) && !op.value.is_nil() {
            op.key = Some(std::mem::take(&mut op.value));
        }
    }
}

/// Whether some process acquires twice without a release in between.
fn has_double_acquire(ops: &[Op]) -> bool {
    let mut holders = HashSet::new();
    let is_granted = |op: &&Op| op.kind == OpType::Ok && op.value != Value::Bool(false);
    let mut succeeded = ops.iter().filter(is_granted);
    succeeded.any(|op| match op.f.as_ref() {
        "acquire" => !holders.insert((&op.process, op.key.as_ref().map(ToString::to_string))),
        _ => {
            holders.remove(&(&op.process, op.key.as_ref().map(ToString::to_string)));
            false
        }
    })
}

/// Whether the values name owners rather than locks, as when process 3 always passes `client-3`.
fn values_name_owners(ops: &[Op]) -> bool {
    ops.iter().filter(|op| op.kind == OpType::Invoke).all(|op| {
        let client = op.process.client().map(|process| process.to_string());
        let name = op.value.to_string();
        let number = name.trim_matches(|c: char| !c.is_ascii_digit());
        client.is_some_and(|client| client == number)
    })
}

/// Whether each value belongs to one client, which becomes a new process after an unknown outcome.
fn has_private_values(ops: &[Op]) -> bool {
    /// In fewer calls, it is no surprise that no two clients want one lock.
    const ACQUIRES_MIN: usize = 5;
    let acquires = ops
        .iter()
        .filter(|op| op.kind == OpType::Invoke && op.f == "acquire");
    if acquires.count() < ACQUIRES_MIN {
        return false;
    }
    let mut users = HashMap::new();
    let mut ended = HashSet::new();
    ops.iter().all(|op| {
        ended.extend((op.kind == OpType::Info).then_some(&op.process));
        let is_asked = op.kind == OpType::Invoke;
        let before = is_asked.then(|| users.insert(op.value.identity(), &op.process));
        (before.flatten()).is_none_or(|user| *user == op.process || ended.contains(user))
    })
}
