//! The sequential specification of one key.

use crate::history::intern::ValueId;
use crate::linearizable::model::Model;

/// The deadline of a value that does not expire.
pub const NO_DEADLINE: i64 = i64::MAX;

/// What one write has left in a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Version {
    pub value: ValueId,
    /// The number of the call, if it gave the value a lifetime.
    pub expiring: Option<usize>,
    /// The latest end of that lifetime.
    pub deadline_ns: i64,
}

/// What an operation has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Found {
    Absent,
    /// The key is absent, or has another value than this.
    Without(ValueId),
    /// `value` is `None` if any will do. No clock was before `clock_ns` during the operation.
    Present {
        value: Option<ValueId>,
        clock_ns: i64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum KeyOp {
    Read(Found),
    Write(Version),
    WriteIf(Found, Version),
    Delete,
    Expire(Version),
}

impl KeyOp {
    pub fn found(self) -> Option<Found> {
        match self {
            KeyOp::Read(found) | KeyOp::WriteIf(found, _) => Some(found),
            _ => None,
        }
    }

    pub fn found_value(self) -> Option<ValueId> {
        match self.found()? {
            Found::Present { value, .. } => value,
            Found::Absent | Found::Without(_) => None,
        }
    }

    pub fn written(self) -> Option<Version> {
        match self {
            KeyOp::Write(version) | KeyOp::WriteIf(_, version) => Some(version),
            _ => None,
        }
    }
}

impl Found {
    fn fits(self, state: Option<Version>) -> bool {
        match self {
            Found::Absent => state.is_none(),
            Found::Without(value) => state.is_none_or(|held| held.value != value),
            Found::Present { value, clock_ns } => state.is_some_and(|held| {
                value.is_none_or(|it| it == held.value) && clock_ns <= held.deadline_ns
            }),
        }
    }
}

pub struct ExpiringKey;

impl Model for ExpiringKey {
    type State = Option<Version>;
    type Op = KeyOp;

    fn init(&self) -> Option<Version> {
        None
    }

    fn step(&self, state: &Option<Version>, op: &KeyOp) -> Option<Option<Version>> {
        match *op {
            KeyOp::Read(found) => found.fits(*state).then_some(*state),
            KeyOp::Write(version) => Some(Some(version)),
            KeyOp::WriteIf(found, version) => found.fits(*state).then_some(Some(version)),
            KeyOp::Delete => Some(None),
            KeyOp::Expire(version) => (*state == Some(version)).then_some(None),
        }
    }

    fn reads_only(&self, op: &KeyOp) -> bool {
        matches!(op, KeyOp::Read(_))
    }

    fn overwrites(&self, op: &KeyOp) -> bool {
        matches!(op, KeyOp::Write(_) | KeyOp::Delete)
    }
}
