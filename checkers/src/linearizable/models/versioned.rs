//! Registers whose every write gets a version, which only the store's answers reveal. Examples are
//! etcd's revisions and Elasticsearch's sequence numbers.
//!
//! As in Jepsen's tests of etcd, a value is `[version value]`, and that of a compare-and-set is
//! `[version [old new]]`. A completion carries the version that the operation read or created, or
//! nil if the store did not say. A write that is invoked with a version is *conditional*: it
//! succeeds only if the register has that version. An empty register has version 0.

mod direct;
mod object;
#[cfg(test)]
mod tests;

use crate::check::budget::{Exhausted, Meter};
use crate::check::versions::version_and_value;
use crate::check::{OpError, Params};
use crate::history::intern::{Interner, NIL, ValueId};
use crate::linearizable::model::Interval;
use crate::linearizable::register::RegisterOp;
use crate::linearizable::vocabulary::{Direct, Vocabulary};
use crate::{Op, Value};
pub(crate) use object::Numbering;
use object::{Access, Held, Versioned, VersionedOp};

/// The errors with which the MIT 6.5840 labs decline a write whose version is not the register's.
const MISMATCHES: [&str; 2] = ["ErrVersion", "ErrNoKey"];

/// Whether the error says that a conditional write met another version.
pub(crate) fn is_mismatch(op: &Op) -> bool {
    let error = op.error.as_ref().and_then(Value::as_name);
    error.is_some_and(|error| MISMATCHES.contains(&error))
}

pub(crate) struct VersionedRegisters {
    numbering: Numbering,
    values: Interner,
    init: ValueId,
    /// A read of one of these values found the register empty. A value is removed as soon as a
    /// client tries to write it.
    blank: Vec<ValueId>,
    /// The version of an empty register. It is 0, unless the store gives that version to a write.
    empty_version: i64,
}

impl VersionedRegisters {
    pub fn new(numbering: Numbering, params: &Params) -> VersionedRegisters {
        let mut values = Interner::default();
        let init = params.init.as_ref().map_or(NIL, |init| values.intern(init));
        let mut blank = vec![NIL];
        blank.extend((init == NIL).then(|| values.intern(&Value::str(""))));
        VersionedRegisters {
            numbering,
            values,
            init,
            blank,
            empty_version: 0,
        }
    }

    /// Parses the argument or result of `op` into its version and what it did to the value.
    fn parse(&mut self, op: &Op) -> Result<(Option<i64>, RegisterOp), OpError> {
        let parts = version_and_value(&op.value);
        // The pair `[old new]` of a compare-and-set may come without a version.
        let parts = parts.filter(|(_, value)| op.f != "cas" || value.as_items().is_some());
        let (version, value) = parts.unwrap_or((None, &op.value));
        let effect = match (op.f.as_ref(), value.as_items()) {
            ("read", _) => RegisterOp::Read(self.values.intern(value)),
            ("write", _) => RegisterOp::Write(self.values.intern(value)),
            (_, Some([old, new])) => RegisterOp::Cas {
                old: self.values.intern(old),
                new: self.values.intern(new),
            },
            _ => return Err(OpError::wrong_value(op, "[version [old new]]")),
        };
        Ok((version, effect))
    }

    /// The version that the acknowledgment of a write reveals.
    fn acknowledged(&mut self, call: &Access, op: &Op) -> Result<Option<i64>, OpError> {
        let version = match version_and_value(&op.value) {
            Some((version, Value::Nil)) => version,
            _ if op.value.is_nil() || op.value == Value::Bool(true) => None,
            _ => match self.parse(op)? {
                (version, effect) if effect == call.effect => version,
                _ => {
                    let expected = "[version value], with the value of the invocation";
                    return Err(OpError::wrong_value(op, expected));
                }
            },
        };
        // A completion that repeats the invocation's version reveals nothing.
        Ok(version.filter(|_| version != call.expected))
    }
}

impl Vocabulary for VersionedRegisters {
    type Op = VersionedOp;
    type Model = Versioned;
    const OBJECT: &'static str = "versioned register";

    fn model(&self) -> Versioned {
        let (version, is_exact) = match (self.numbering, self.init) {
            (Numbering::Counting, _) => (0, true),
            (Numbering::Increasing, NIL) => (self.empty_version, true),
            (Numbering::Increasing, _) => (i64::MIN, false),
        };
        let init = Held {
            value: self.init,
            version,
            is_exact,
        };
        Versioned::new(self.numbering, init)
    }

    fn invoked(&mut self, op: &Op) -> Result<VersionedOp, OpError> {
        let (expected, effect) = self.parse(op)?;
        self.blank.retain(|blank| effect.written() != Some(*blank));
        Ok(VersionedOp::Access(Access {
            effect,
            expected: expected.filter(|_| effect.written().is_some()),
            version: None,
        }))
    }

    fn answered(&mut self, call: &VersionedOp, op: &Op) -> Result<Option<VersionedOp>, OpError> {
        let VersionedOp::Access(mut access) = *call else {
            return Ok(Some(*call));
        };
        match access.effect {
            RegisterOp::Read(_) => (access.version, access.effect) = self.parse(op)?,
            _ => access.version = self.acknowledged(&access, op)?,
        }
        if let Some(version) = access
            .version
            .filter(|_| !self.blank.contains(&access.value()))
        {
            self.empty_version = self.empty_version.min(version.saturating_sub(1));
        }
        Ok(Some(VersionedOp::Access(access)))
    }

    fn refused(&mut self, call: &VersionedOp, op: &Op) -> Option<VersionedOp> {
        let informs = self.numbering == Numbering::Counting && is_mismatch(op);
        let expected = call.access()?.expected.filter(|_| informs);
        expected.map(VersionedOp::Mismatch)
    }

    fn unanswered(&self, call: &VersionedOp) -> Option<VersionedOp> {
        call.access()?.effect.written().map(|_| *call)
    }

    /// Maps a read of an empty register to the initial value. Unless versions count the writes,
    /// stores disagree on the version that such a read returns.
    fn settled(&self, call: &VersionedOp) -> VersionedOp {
        let Some(read) = call.access().filter(|read| read.effect.written().is_none()) else {
            return *call;
        };
        if !self.blank.contains(&read.value()) {
            return *call;
        }
        VersionedOp::Access(Access {
            effect: RegisterOp::Read(self.init),
            expected: None,
            version: read
                .version
                .filter(|_| self.numbering == Numbering::Counting),
        })
    }

    /// A read may be the first to reveal its version.
    fn is_read(&self, op: &VersionedOp) -> bool {
        matches!(op, VersionedOp::Access(access) if !access.writes())
    }

    fn describe(&self, op: &VersionedOp) -> String {
        let access = match op {
            VersionedOp::Access(access) => access,
            VersionedOp::Mismatch(version) => {
                return format!("failed write over version {version}");
            }
        };
        let value = self.values.value(access.value());
        let (mut text, word) = match access.effect {
            RegisterOp::Write(_) => (format!("write of {value}"), "as"),
            RegisterOp::Cas { old, .. } => (
                format!("cas from {} to {value}", self.values.value(old)),
                "as",
            ),
            _ => (format!("read of {value}"), "at"),
        };
        text.extend(
            access
                .expected
                .map(|version| format!(" over version {version}")),
        );
        text.extend(
            access
                .version
                .map(|version| format!(" {word} version {version}")),
        );
        text
    }

    fn describe_state(&self, held: &Held) -> String {
        let (value, version) = (self.values.value(held.value), held.version);
        match held.is_exact {
            true => format!("{value} at version {version}"),
            false if version < 0 => value.to_string(),
            false => format!("{value} at version {version} or later"),
        }
    }

    fn prune(&self, ops: &mut Vec<Interval<VersionedOp>>) {
        // If versions count the writes, even a write that nobody read leaves a trace.
        if self.numbering == Numbering::Increasing {
            direct::drop_unobserved(ops, self.empty_version);
        }
    }

    fn decide(
        &self,
        ops: &[Interval<VersionedOp>],
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        let outcome = match direct::contradiction(ops) {
            Some(found) => Some(Err(found)),
            None => direct::by_versions(self.model(), ops, meter),
        };
        Ok(outcome.map(|outcome| Direct {
            method: "versions",
            outcome: outcome.map(|found| order.then_some(found)),
        }))
    }
}
