//! Collects and validates the fields of an operation during parsing.

use std::borrow::Cow;
use std::mem;

use crate::history::Value;
use crate::history::{Op, OpType, Process};

use super::error::{Foreign, ParseError, Parsed};
use super::lexicon::{self, Meaning};
use super::names::interned;
use super::times::Written;

/// The recognized keys of an operation map. Any others are [extras](super::extras).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Field {
    Index,
    Time,
    Type,
    Process,
    F,
    Node,
    Value,
    Key,
    Error,
    /// Jepsen's stack trace, used as the error if there is no `error` field.
    Exception,
    /// A flag from our EDN writer, meaning that `value` is a `[key value]` pair.
    Keyed,
    /// Marks the final operations of a Jepsen or Maelstrom test.
    Final,
}

impl Field {
    #[inline]
    pub fn from_name(name: &str) -> Option<Field> {
        Some(match name {
            "index" => Field::Index,
            "time" => Field::Time,
            "type" => Field::Type,
            "process" => Field::Process,
            "f" => Field::F,
            "node" => Field::Node,
            "value" => Field::Value,
            "key" => Field::Key,
            "error" => Field::Error,
            "exception" => Field::Exception,
            "keyed" => Field::Keyed,
            "final?" => Field::Final,
            _ => return None,
        })
    }

    /// A fast path for [`Field::from_name`]. Checks whether `text` starts with a common field name
    /// followed by the byte `END`. Returns the field and the length of the match.
    #[inline]
    pub fn at_start<const END: u8>(text: &[u8]) -> Option<(Field, usize)> {
        let word = u64::from_le_bytes(*text.first_chunk()?);
        let usual = &const { usual_fields(END) }[slot_of(word)];
        (word & usual.mask == usual.word).then_some((usual.field, usual.length))
    }

    pub const fn bit(self) -> FieldSet {
        1 << self as FieldSet
    }

    /// Whether the field holds a number or a name. Such fields are parsed without a [`Value`].
    pub fn is_scalar(self) -> bool {
        matches!(
            self,
            Field::Index | Field::Time | Field::Type | Field::Process | Field::F | Field::Node
        )
    }
}

pub(super) type FieldSet = u16;

/// A common field name and the byte after it, packed into a `u64` for fast comparison.
#[derive(Clone, Copy)]
struct PackedName {
    field: Field,
    length: usize,
    mask: u64,
    word: u64,
}

const SLOTS: usize = 32;

/// A perfect hash of the common field names, computed from their first two bytes.
#[inline]
const fn slot_of(word: u64) -> usize {
    (word ^ (word >> 8)) as usize % SLOTS
}

const fn usual_fields(end: u8) -> [PackedName; SLOTS] {
    let names: [(Field, &[u8]); 7] = [
        (Field::Index, b"index"),
        (Field::Time, b"time"),
        (Field::Type, b"type"),
        (Field::Process, b"process"),
        (Field::F, b"f"),
        (Field::Value, b"value"),
        (Field::Key, b"key"),
    ];
    // An empty slot has mask 0 and expects the word 1, so no input can match it.
    let mut slots = [PackedName {
        field: Field::Index,
        length: 0,
        mask: 0,
        word: 1,
    }; SLOTS];
    let mut row = 0;
    while row < names.len() {
        let (field, name) = names[row];
        let mut word = (end as u64) << (8 * name.len());
        let mut at = 0;
        while at < name.len() {
            word |= (name[at] as u64) << (8 * at);
            at += 1;
        }
        let slot = slot_of(word);
        assert!(slots[slot].length == 0, "two names hash to the same slot");
        slots[slot] = PackedName {
            field,
            length: name.len() + 1,
            mask: u64::MAX >> (8 * (7 - name.len())),
            word,
        };
        row += 1;
    }
    slots
}

const TUPLE_TAG: &str = "jepsen.independent.Tuple";

/// In lenient mode, operations without a process are assigned to this process.
pub const MISSING_PROCESS: Process = Process::Client(-1);

#[derive(Debug, Clone, Copy)]
pub(super) struct Context {
    /// The number of earlier operations in the file.
    pub position: u64,
    /// No more text follows.
    pub at_end: bool,
    /// Accept operations without a process.
    pub lenient: bool,
    /// Pack transactions when possible.
    pub packs: bool,
}

/// The operation being parsed. Leftovers from the previous operation are overwritten or cleared.
pub(super) struct Fields<'o> {
    op: &'o mut Op,
    seen: FieldSet,
    /// The offset of the marker that identifies `value` as a key-value tuple, if there is one.
    tuple: Option<usize>,
    packs: bool,
}

impl<'o> Fields<'o> {
    /// Clears `op`. Callers should recycle its value first to reuse the allocation.
    #[inline(always)]
    pub fn of(op: &'o mut Op, context: Context) -> Fields<'o> {
        op.index = context.position;
        op.time = None;
        op.value.set(|| Value::Nil);
        if let Some(key) = &mut op.key {
            key.set(|| Value::Nil);
            mem::forget(op.key.take());
        }
        // These fields are usually already `None`, and checking is cheaper than assigning.
        if op.node.is_some() {
            op.node = None;
        }
        if op.error.is_some() {
            op.error = None;
        }
        op.is_final = false;
        Fields {
            op,
            seen: 0,
            tuple: None,
            packs: context.packs,
        }
    }

    #[inline]
    pub fn packs(&self, field: Field) -> bool {
        self.packs && field == Field::Value
    }

    #[inline]
    fn has(&self, field: Field) -> bool {
        self.seen & field.bit() != 0
    }

    /// Marks the field as seen. If the field is a duplicate, returns an error at offset `at`.
    #[inline]
    pub fn claim(&mut self, field: Field, at: usize) -> Parsed<()> {
        if self.seen & field.bit() != 0 {
            return Err(ParseError::found(at, "a duplicate key", "each key once"));
        }
        self.seen |= field.bit();
        Ok(())
    }

    /// Marks several fields as seen at once, without checking for duplicates.
    #[inline]
    pub fn mark_seen(&mut self, seen: FieldSet) {
        self.seen = seen;
    }

    /// The error for an invalid value of `field` at offset `at`.
    #[cold]
    pub fn wrong(&self, field: Field, at: usize) -> Box<ParseError> {
        ParseError::bad(at, expectation(field))
    }

    #[inline]
    pub fn set_kind(&mut self, kind: OpType) {
        self.op.kind = kind;
    }

    #[inline]
    pub fn set_function(&mut self, name: &'static str) {
        self.op.f = Cow::Borrowed(name);
    }

    /// The function, if it is one of the built-in names.
    pub fn usual_function(&self) -> Option<&'static str> {
        match self.op.f {
            Cow::Borrowed(name) => Some(name),
            Cow::Owned(_) => None,
        }
    }

    #[inline(always)]
    pub fn set_int(&mut self, field: Field, int: i64, at: usize) -> Parsed<()> {
        match field {
            Field::Time => self.op.time = Some(int),
            Field::Index if int >= 0 => self.op.index = int as u64,
            Field::Process => self.op.process = Process::Client(int),
            Field::Value => self.op.value.set(|| Value::Int(int)),
            Field::Key => self.op.key.get_or_insert_default().set(|| Value::Int(int)),
            Field::Node => self.op.node = Some(int.to_string().into()),
            Field::F => return Err(self.wrong(field, at).foreign(Foreign::Perhaps)),
            _ => return Err(self.wrong(field, at)),
        }
        Ok(())
    }

    #[inline(always)]
    pub fn set_list(&mut self, items: Vec<Value>) {
        self.op.value.set(|| Value::List(items));
    }

    /// Stores a name in a [scalar](Field::is_scalar) field.
    #[inline]
    pub fn set_name(&mut self, field: Field, name: &str, at: usize) -> Parsed<()> {
        match field {
            Field::Type => match OpType::from_name(name) {
                Some(kind) => self.op.kind = kind,
                None => return Err(self.other_kind(name, at)),
            },
            // Most operations have the same function as the previous one.
            Field::F if self.op.f == name => {}
            Field::F => self.op.f = interned(name),
            Field::Process => {
                self.op.process = match lexicon::numbered(name) {
                    Some(id) => Process::Client(id),
                    None => Process::Named(interned(name)),
                }
            }
            Field::Node => self.op.node = Some(interned(name)),
            _ => return self.set_text(field, name, at),
        }
        Ok(())
    }

    /// The error for a type that Jepsen does not have.
    #[cold]
    fn other_kind(&self, name: &str, at: usize) -> Box<ParseError> {
        let foreign = Meaning::of(name).map_or(Foreign::Perhaps, |_| Foreign::Surely);
        self.wrong(Field::Type, at).foreign(foreign)
    }

    /// The error for a time that is no integer. Only all times together reveal their unit.
    #[cold]
    fn other_time(&self, time: &Value, at: usize) -> Box<ParseError> {
        let foreign = Written::of(time).map_or(Foreign::No, |_| Foreign::Surely);
        self.wrong(Field::Time, at).foreign(foreign)
    }

    /// Sets a field from a quoted number.
    #[cold]
    fn set_text(&mut self, field: Field, text: &str, at: usize) -> Parsed<()> {
        match text.parse() {
            Ok(number) => self.set_int(field, number, at),
            Err(_) if field == Field::Time => Err(self.other_time(&Value::str(text), at)),
            Err(_) => Err(self.wrong(field, at)),
        }
    }

    pub fn set_scalar(&mut self, field: Field, scalar: Value, at: usize) -> Parsed<()> {
        match (field, &scalar) {
            (Field::Time | Field::Index | Field::Node, Value::Nil) => Ok(()),
            (_, Value::Int(int)) => self.set_int(field, *int, at),
            (Field::Time, scalar) => Err(self.other_time(scalar, at)),
            (Field::F, Value::Bool(_) | Value::Map(_)) => {
                Err(self.wrong(field, at).foreign(Foreign::Perhaps))
            }
            // Languages that have only floats may write the integer 0 as `0.0`.
            (_, Value::Float(number)) if number.fract() == 0.0 => {
                self.set_int(field, *number as i64, at)
            }
            (_, scalar) => match scalar.as_name() {
                Some(name) => self.set_name(field, name, at),
                None => Err(self.wrong(field, at)),
            },
        }
    }

    /// Sets a non-scalar field, whose value is at offset `at`.
    #[inline]
    pub fn set_value(&mut self, field: Field, value: Value, at: usize) {
        match field {
            Field::Value => match value {
                Value::Tagged(tag, pair) if &*tag == TUPLE_TAG => {
                    self.op.value = *pair;
                    self.tuple = Some(at);
                }
                other => mem::replace(&mut self.op.value, other).discard(),
            },
            Field::Key => self.op.key = Some(value),
            Field::Error if !value.is_nil() => self.op.error = Some(value),
            Field::Exception if !value.is_nil() => {
                self.op.error.get_or_insert(value);
            }
            Field::Keyed if value == Value::Bool(true) => self.tuple = Some(at),
            Field::Final => self.op.is_final = value == Value::Bool(true),
            _ => {}
        }
    }

    /// Checks that all required fields are present. `at` is the offset of the operation's map.
    #[inline(always)]
    pub fn finish(self, at: usize, context: Context) -> Parsed<()> {
        if self.is_complete() && self.tuple.is_none() {
            Ok(())
        } else {
            self.complete(at, context)
        }
    }

    #[inline(never)]
    fn complete(self, at: usize, context: Context) -> Parsed<()> {
        if let Some(tuple_at) = self.tuple {
            split_pair(self.op, tuple_at)?;
        }
        if !self.has(Field::Type) {
            return Err(missing(at, "type", Field::Type));
        }
        if !self.has(Field::Process) {
            if !context.lenient {
                return Err(missing(at, "process", Field::Process));
            }
            self.op.process = MISSING_PROCESS;
        }
        if !self.has(Field::F) {
            // Elle's histories may omit `:f`. Infer `txn` from a list of micro-operations.
            if !is_transaction(&self.op.value) {
                // Call and return logs name the function only in the invocation.
                let is_return = self.op.kind.is_completion() && context.position > 0;
                let foreign = if is_return { Foreign::Perhaps } else { Foreign::No };
                return Err(missing(at, "f", Field::F).foreign(foreign));
            }
            self.op.f = Cow::Borrowed("txn");
        }
        Ok(())
    }

    /// Whether the event has a type, a process and a function of its own.
    pub fn is_complete(&self) -> bool {
        [Field::Type, Field::Process, Field::F]
            .into_iter()
            .all(|field| self.has(field))
    }
}

/// Splits the value, which is at offset `at`, into key and value.
fn split_pair(op: &mut Op, at: usize) -> Parsed<()> {
    if op.key.is_some() {
        return Err(ParseError::found(
            at,
            "both an independent tuple and a `key`",
            "only one of them",
        ));
    }
    let pair = match std::mem::take(&mut op.value).unpacked() {
        Value::List(items) => <[Value; 2]>::try_from(items).ok(),
        _ => None,
    };
    let [key, value] =
        pair.ok_or_else(|| ParseError::bad(at, "an independent tuple: a vector of key and value"))?;
    (op.key, op.value) = (Some(key), value);
    Ok(())
}

/// Splits the value into key and value if it is Jepsen's tuple, or if `is_keyed`.
pub(super) fn split_tuple(op: &mut Op, is_keyed: bool) -> Parsed<()> {
    match &mut op.value {
        Value::Tagged(tag, pair) if &**tag == TUPLE_TAG => op.value = mem::take(&mut **pair),
        _ if is_keyed => {}
        _ => return Ok(()),
    }
    split_pair(op, 0)
}

fn missing(at: usize, name: &str, field: Field) -> Box<ParseError> {
    let mut fault = ParseError::found(
        at,
        format!("an operation without `{name}`"),
        expectation(field),
    );
    if field == Field::Process {
        fault.advice = Some(
            "add the field, or pass --lenient to assign all such operations to a single process",
        );
    }
    fault
}

fn expectation(field: Field) -> &'static str {
    match field {
        Field::Index => "`index` to be a non-negative integer",
        Field::Time => {
            "`time` to be a whole number of nanoseconds, or a date such as 2024-05-01T10:00:00.5Z"
        }
        Field::Type => "`type` to be invoke, ok, fail or info",
        Field::Process => "`process` to be an integer or a name such as nemesis",
        Field::F => "`f` to be the name of a function",
        Field::Node => "`node` to be a name",
        _ => "a value",
    }
}

/// Whether the value is a list of micro-operations (lists that start with a function name).
pub(super) fn is_transaction(value: &Value) -> bool {
    let items = match value {
        Value::List(items) => items,
        Value::Packed(_) => return true,
        _ => return false,
    };
    let is_micro_op = |item: &Value| match item {
        Value::List(parts) => parts.first().is_some_and(|name| name.as_name().is_some()),
        _ => false,
    };
    !items.is_empty() && items.iter().all(is_micro_op)
}
