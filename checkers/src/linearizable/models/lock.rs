//! Locks with `acquire` and `release`. Anyone may release a `mutex`; only the holder may release an
//! `owner-mutex`. Acquiring a `fenced-lock` returns a token larger than all earlier tokens
//! (Kleppmann, *How to do distributed locking*, 2016). The holder of a `reentrant-mutex` may
//! acquire it again, and must release it once per acquire.
//!
//! The call's value identifies the owner and defaults to the process id. A client may get a new
//! process id after an unknown outcome. Such a client must pass a stable name as the value.
//!
//! An acquire with an unknown outcome is assumed to get the smallest possible token. This choice
//! leaves the most tokens available for later acquires.

use crate::Op;
use crate::check::OpError;
use crate::history::Value;
use crate::history::intern::{Interner, ValueId};
use crate::linearizable::model::Model;
use crate::linearizable::models::number;
use crate::linearizable::vocabulary::Vocabulary;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LockOp {
    /// The second field is the fencing token, if known.
    Acquire(ValueId, Option<i64>),
    Release(ValueId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Holder {
    owner: ValueId,
    times: u32,
}

/// A lock. Its state is the holder and the last token.
#[derive(Debug, Clone, Copy, Default)]
pub struct Lock {
    is_reentrant: bool,
}

impl Model for Lock {
    type State = (Option<Holder>, Option<i64>);
    type Op = LockOp;

    fn init(&self) -> Self::State {
        (None, None)
    }

    fn step(&self, (holder, last): &Self::State, op: &LockOp) -> Option<Self::State> {
        match (*op, *holder) {
            (LockOp::Acquire(owner, token), None) => {
                let next = match token {
                    Some(token) if last.is_some_and(|last| token <= last) => return None,
                    Some(token) => Some(token),
                    None => last.map(|last| last.saturating_add(1)),
                };
                Some((Some(Holder { owner, times: 1 }), next))
            }
            (LockOp::Acquire(owner, _), Some(held)) => {
                let times = held.times + 1;
                let is_its = self.is_reentrant && held.owner == owner;
                is_its.then_some((Some(Holder { owner, times }), *last))
            }
            (LockOp::Release(owner), Some(held)) if held.owner == owner => {
                let times = held.times - 1;
                Some(((times > 0).then_some(Holder { owner, times }), *last))
            }
            (LockOp::Release(_), _) => None,
        }
    }
}

pub(crate) type Mutexes = Locks<false>;
pub(crate) type FencedLocks = Locks<true>;

/// The vocabulary of locks. `FENCED` locks return tokens.
pub(crate) struct Locks<const FENCED: bool> {
    owners: Interner,
    /// Whether only the holder may release the lock.
    is_owned: bool,
    is_reentrant: bool,
}

impl<const FENCED: bool> Locks<FENCED> {
    /// Locks that anyone may release.
    pub fn shared() -> Self {
        Locks {
            owners: Interner::default(),
            is_owned: false,
            is_reentrant: false,
        }
    }

    pub fn reentrant() -> Self {
        Locks {
            is_reentrant: true,
            ..Locks::owned()
        }
    }

    /// Locks that only their holder may release.
    pub fn owned() -> Self {
        Locks {
            is_owned: true,
            ..Locks::shared()
        }
    }

    /// The owner that a call names: its value, or its process if the value is nil.
    fn owner(&mut self, op: &Op) -> ValueId {
        match &op.value {
            _ if !self.is_owned => 0,
            Value::Nil => {
                let process = op.process.client().unwrap_or_default();
                self.owners.intern(&Value::Int(process))
            }
            named => self.owners.intern(named),
        }
    }
}

impl<const FENCED: bool> Vocabulary for Locks<FENCED> {
    type Op = LockOp;
    type Model = Lock;
    const OBJECT: &'static str = if FENCED { "fenced lock" } else { "mutex" };

    fn model(&self) -> Lock {
        Lock {
            is_reentrant: self.is_reentrant,
        }
    }

    fn invoked(&mut self, op: &Op) -> Result<LockOp, OpError> {
        let owner = self.owner(op);
        Ok(match op.f.as_ref() {
            "acquire" => LockOp::Acquire(owner, None),
            _ => LockOp::Release(owner),
        })
    }

    fn answered(&mut self, call: &LockOp, op: &Op) -> Result<Option<LockOp>, OpError> {
        match *call {
            LockOp::Acquire(owner, _) if FENCED => {
                number(op).map(|token| Some(LockOp::Acquire(owner, Some(token))))
            }
            other => Ok(Some(other)),
        }
    }

    fn describe(&self, op: &LockOp) -> String {
        match op {
            LockOp::Acquire(_, Some(token)) => format!("acquire with token {token}"),
            LockOp::Acquire(_, None) => "acquire".to_owned(),
            LockOp::Release(_) => "release".to_owned(),
        }
    }

    fn describe_state(&self, (holder, last): &<Lock as Model>::State) -> String {
        let holder = match holder {
            None => "no owner".to_owned(),
            Some(_) if !self.is_owned => "an owner".to_owned(),
            Some(held) => {
                let owner = self.owners.value(held.owner);
                match held.times {
                    1 => format!("the owner {owner}"),
                    times => format!("the owner {owner} (acquired {times} times)"),
                }
            }
        };
        match last {
            None => holder,
            Some(last) => format!("{holder} (last token {last})"),
        }
    }
}
