//! A register history: sessions of *units* (operations or transactions), and each read's source.
//!
//! Values are unique per key, so each read identifies its *source*, the unit that wrote the value.
//! A read that no order can explain becomes a [`Misread`] and adds no edge. If a value was written
//! twice, its source is ambiguous. Reads of such values are counted but not checked.

mod part;
mod resolve;

use rustc_hash::FxHashMap;

use crate::check::InitialValue;
use crate::graph::rows::Rows;
use crate::history::intern::{Interner, ValueId};
use crate::history::{Span, Value};
use crate::sessions::history::{SessionHistory, Units};

pub use crate::sessions::history::{Outcome, UnitId};

/// The source of reads that returned the initial value.
pub const INIT: UnitId = u32::MAX;

/// A read of a value written by another unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Read {
    pub key: u32,
    /// The unit that wrote the value, or [`INIT`].
    pub source: UnitId,
}

/// The last value a unit wrote to a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Write {
    pub key: u32,
    pub value: ValueId,
}

/// Why a read is invalid in every order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The value was never written.
    ThinAir,
    /// Only aborted units wrote the value.
    Aborted,
    /// The writer overwrote the value within the same transaction.
    Intermediate,
    /// The reading transaction had already written a different value to the key.
    Internal,
    /// The reading transaction wrote the value only after the read.
    Future,
}

impl Fault {
    pub fn name(self) -> &'static str {
        match self {
            Fault::ThinAir => "thin-air-read",
            Fault::Aborted => "aborted-read",
            Fault::Intermediate => "intermediate-read",
            Fault::Internal => "internal",
            Fault::Future => "future-read",
        }
    }
}

/// A read that no order can explain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Misread {
    pub fault: Fault,
    pub unit: UnitId,
    pub key: u32,
    pub value: ValueId,
    /// The other unit that wrote the value, if any.
    pub writer: Option<Span>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Access {
    pub key: u32,
    /// The id of the *version*, a (key, value) pair.
    pub version: u32,
    pub is_write: bool,
}

/// Builds a [`History`] from units in completion order.
#[derive(Debug, Clone)]
pub struct Recorder {
    /// The values that a read of an unwritten key may return. Reports show the first one.
    initial: Vec<ValueId>,
    keys: Interner,
    values: Interner,
    /// The value of each version.
    versions: Vec<ValueId>,
    version_ids: FxHashMap<u64, u32>,
    /// Each unit stores the end offset of its range in `accesses`.
    pub(crate) units: Units<u32>,
    accesses: Vec<Access>,
    /// True if the history does not say how the units of different sessions are ordered in time.
    pub timeless: bool,
}

impl Recorder {
    /// `init` is the initial value of every key.
    pub fn new(init: &Value) -> Recorder {
        let mut values = Interner::default();
        Recorder {
            initial: vec![values.intern(init)],
            keys: Interner::default(),
            values,
            versions: Vec::new(),
            version_ids: FxHashMap::default(),
            units: Units::default(),
            accesses: Vec::new(),
            timeless: false,
        }
    }

    /// Creates a recorder for keys and versions that already have ids. `versions` yields the value
    /// of each version, or `None` for `init`.
    pub fn numbered(
        init: &Value,
        keys: Vec<Value>,
        versions: impl Iterator<Item = Option<Value>>,
    ) -> Recorder {
        let mut values = vec![init.clone()];
        let versions = versions.map(|value| {
            value.map_or(0, |value| {
                values.push(value);
                values.len() as ValueId - 1
            })
        });
        Recorder {
            versions: versions.collect(),
            initial: vec![0],
            keys: Interner::of_distinct(keys),
            values: Interner::of_distinct(values),
            ..Recorder::new(init)
        }
    }

    pub fn reserve(&mut self, accesses: usize) {
        self.accesses.reserve_exact(accesses);
    }

    /// Sets the initial value of every key. Call this after recording all writes.
    pub fn begin_with(&mut self, initial: &InitialValue) {
        let written = |value: &Value| {
            let value = self.values.intern(value);
            self.accesses
                .iter()
                .any(|access| access.is_write && self.versions[access.version as usize] == value)
        };
        let values = initial.values(written);
        self.initial = values.iter().map(|v| self.values.intern(v)).collect();
    }

    pub fn read(&mut self, key: &Value, value: &Value) -> Access {
        self.access(key, value, false)
    }

    pub fn write(&mut self, key: &Value, value: &Value) -> Access {
        self.access(key, value, true)
    }

    pub(crate) fn is_nil(&self, access: Access) -> bool {
        self.values
            .value(self.versions[access.version as usize])
            .is_nil()
    }

    fn access(&mut self, key: &Value, value: &Value, is_write: bool) -> Access {
        let (key, value) = (self.keys.intern(key), self.values.intern(value));
        let next = self.versions.len() as u32;
        let id = u64::from(key) << 32 | u64::from(value);
        let version = *self.version_ids.entry(id).or_insert(next);
        if version == next {
            self.versions.push(value);
        }
        Access {
            key,
            version,
            is_write,
        }
    }

    /// Records the next unit of a process. An indefinite unit that took effect ends its session,
    /// because it may have done so after the process's later units.
    pub fn unit(&mut self, process: i64, span: Span, outcome: Outcome, accesses: &[Access]) {
        self.accesses.extend_from_slice(accesses);
        let end = self.accesses.len() as u32;
        self.units.push(process, span, outcome, end);
    }

    pub fn end_session(&mut self, process: i64) {
        self.units.end_session(process);
    }
}

/// A history of registers, or of transactions on them.
pub type History = SessionHistory<Registers>;

#[derive(Debug, Default)]
pub struct Registers {
    pub(crate) keys: Interner,
    pub(crate) values: Interner,
    pub(crate) init: ValueId,
    /// `reads` and `writes` have one row per unit.
    reads: Rows<Read>,
    writes: Rows<Write>,
    /// One row per key: the units that write it, ascending.
    writers: Rows<UnitId>,
    pub(crate) misreads: Vec<Misread>,
    timeless: bool,
    /// Whether nothing in the history suggests that a session moved between replicas.
    pub(crate) is_one_store: bool,
    /// Reads of values that were written more than once.
    pub(crate) ambiguous_reads: u64,
}

impl History {
    pub fn previous(&self, unit: UnitId) -> Option<UnitId> {
        (self.position(unit) > 1).then(|| unit - 1)
    }

    pub fn is_timeless(&self) -> bool {
        self.data.timeless
    }

    /// A sort key that estimates when the unit took effect.
    pub fn turn(&self, unit: UnitId) -> u64 {
        if !self.data.timeless {
            return self.span(unit).completed;
        }
        let session = self.session(self.session_of(unit));
        (u64::from(unit - session.start) << 32) / u64::from(session.end - session.start)
    }

    /// The index of the unit's invocation, or 0 if unknown.
    pub fn began(&self, unit: UnitId) -> u64 {
        let span = self.span(unit);
        let stands_alone = self.is_acknowledged(unit) && span.invoked == span.completed;
        if stands_alone { 0 } else { span.invoked }
    }

    /// Whether every read has exactly one valid source.
    pub fn explains_all_reads(&self) -> bool {
        self.data.misreads.is_empty() && self.data.ambiguous_reads == 0
    }

    /// The number of reads-from edges.
    pub fn dependencies(&self) -> usize {
        let reads = self.data.reads.all().iter();
        reads.filter(|read| read.source != INIT).count()
    }

    /// The unit's reads, in program order, except for reads of its own writes.
    pub fn reads(&self, unit: UnitId) -> &[Read] {
        self.data.reads.of(unit)
    }

    /// The `(key, source)` of each read in [`Self::reads`] that did not return the initial value.
    pub fn reads_from(&self, unit: UnitId) -> impl Iterator<Item = (u32, UnitId)> + Clone {
        let written = self.reads(unit).iter().filter(|read| read.source != INIT);
        written.map(|read| (read.key, read.source))
    }

    /// The unit's final write to each key.
    pub fn writes(&self, unit: UnitId) -> &[Write] {
        self.data.writes.of(unit)
    }

    pub fn keys(&self) -> usize {
        self.data.writers.len()
    }

    /// The units that write `key`, in ascending order.
    pub fn writers(&self, key: u32) -> &[UnitId] {
        self.data.writers.of(key)
    }

    /// A dense id for the write to `key` by `unit`.
    pub fn write_id(&self, key: u32, unit: UnitId) -> u32 {
        let place = self.writers(key).partition_point(|writer| *writer < unit);
        (self.data.writers.range(key).start + place) as u32
    }

    /// The inverse of `write_id`: returns the key and the unit.
    pub fn write_of(&self, id: u32) -> (u32, UnitId) {
        let writers = &self.data.writers;
        (writers.row_of(id), writers.all()[id as usize])
    }

    pub fn write_count(&self) -> usize {
        self.data.writers.all().len()
    }

    /// Keeps the last unit of each session. `units` must be ascending.
    pub fn last_of_each_session(&self, units: impl Iterator<Item = UnitId>) -> Vec<UnitId> {
        let mut last: Vec<UnitId> = Vec::new();
        for unit in units {
            match last.last_mut() {
                Some(before) if self.session_of(*before) == self.session_of(unit) => *before = unit,
                _ => last.push(unit),
            }
        }
        last
    }

    /// The last value that `unit` wrote to `key`. Falls back to the initial value.
    pub(crate) fn value(&self, unit: UnitId, key: u32) -> &Value {
        let written = (unit != INIT)
            .then(|| self.writes(unit).iter().find(|write| write.key == key))
            .flatten();
        self.data
            .values
            .value(written.map_or(self.data.init, |w| w.value))
    }

    pub fn clock_bytes(&self) -> u64 {
        4 * self.sessions() as u64
    }
}
