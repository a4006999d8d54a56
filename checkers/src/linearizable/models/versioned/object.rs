//! The sequential specification of a versioned register.

use crate::history::intern::{NIL, ValueId};
use crate::linearizable::model::Model;
use crate::linearizable::register::{Register, RegisterOp};

/// How a store numbers the writes of one register.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Numbering {
    /// Each write gets a greater version than the one before. Keys may share a sequence.
    Increasing,
    /// The version is the number of writes so far.
    Counting,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum VersionedOp {
    Access(Access),
    /// A conditional write that was declined, because the register did not have this version.
    Mismatch(i64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Access {
    pub effect: RegisterOp,
    /// The version that a conditional write replaces.
    pub expected: Option<i64>,
    /// The version that was read or created, if the store revealed it.
    pub version: Option<i64>,
}

impl VersionedOp {
    pub fn access(self) -> Option<Access> {
        match self {
            VersionedOp::Access(access) => Some(access),
            VersionedOp::Mismatch(_) => None,
        }
    }
}

impl Access {
    /// The register's value afterwards.
    pub fn value(self) -> ValueId {
        self.effect.written().or(self.effect.found()).unwrap_or(NIL)
    }

    pub fn writes(self) -> bool {
        self.effect.written().is_some()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Held {
    pub value: ValueId,
    /// The version, or a lower bound if no answer has revealed the version yet.
    pub version: i64,
    pub is_exact: bool,
}

#[derive(Clone)]
pub(crate) struct Versioned {
    numbering: Numbering,
    init: Held,
    /// Versions that the register certainly had, sorted. No order may skip one.
    pub shown: Vec<i64>,
    /// The versions that acknowledged writes created, sorted. No other write can have created one.
    pub created: Vec<i64>,
}

impl Versioned {
    pub fn new(numbering: Numbering, init: Held) -> Versioned {
        Versioned {
            numbering,
            init,
            shown: Vec::new(),
            created: Vec::new(),
        }
    }

    /// Moves on to a version, unless that skips one that the register certainly had.
    fn moved(&self, from: Held, version: i64, is_exact: bool) -> Option<Held> {
        let is_past =
            |shown: &i64| *shown < from.version || *shown == from.version && from.is_exact;
        let next = self.shown.get(self.shown.partition_point(is_past));
        next.is_none_or(|next| version <= *next).then_some(Held {
            version,
            is_exact,
            ..from
        })
    }

    /// Learns that the register has this version.
    fn revealed(&self, held: Held, version: i64) -> Option<Held> {
        if held.is_exact || version < held.version {
            return (version == held.version).then_some(held);
        }
        self.moved(held, version, true)
    }

    /// Like [`Versioned::revealed`], for an operation that did not create the version.
    fn found(&self, held: Held, version: Option<i64>) -> Option<Held> {
        match version {
            None => Some(held),
            Some(version) if !held.is_exact && self.is_created(version) => None,
            Some(version) => self.revealed(held, version),
        }
    }

    fn is_created(&self, version: i64) -> bool {
        self.created.binary_search(&version).is_ok()
    }
}

impl Model for Versioned {
    type State = Held;
    type Op = VersionedOp;

    fn init(&self) -> Held {
        self.init
    }

    fn step(&self, held: &Held, op: &VersionedOp) -> Option<Held> {
        let access = match *op {
            VersionedOp::Access(access) => access,
            VersionedOp::Mismatch(version) => return (held.version != version).then_some(*held),
        };
        let value = Register { init: NIL }.step(&held.value, &access.effect)?;
        if !access.writes() {
            return self.found(*held, access.version);
        }
        let before = self.found(Held { value, ..*held }, access.expected)?;
        let is_exact = self.numbering == Numbering::Counting;
        let after = self.moved(before, before.version.checked_add(1)?, is_exact)?;
        access
            .version
            .map_or(Some(after), |version| self.revealed(after, version))
    }

    /// A read that may be the first to reveal its version changes what is known about the register.
    fn reads_only(&self, op: &VersionedOp) -> bool {
        let is_known = |version| self.numbering == Numbering::Counting || self.is_created(version);
        op.access()
            .is_none_or(|access| !access.writes() && access.version.is_none_or(is_known))
    }
}
