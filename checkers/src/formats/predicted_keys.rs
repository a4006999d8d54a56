//! A fast path that predicts an operation's keys from an earlier operation.
//!
//! The order of map keys rarely changes within a file, and checking a predicted key takes one
//! comparison. On a mismatch, the full parser takes over. This module never reports errors itself.

use crate::history::{Op, OpType, Value};

use super::error::Parsed;
use super::fields::{Context, Field, FieldSet, Fields};
use super::packing::Notation;
use super::scan::{Cursor, short_natural};
use super::scratch::Scratch;

/// A parser for a format in which each operation is a map.
pub(super) trait Maps<'t>: Sized {
    type Notation: Notation;

    fn of(text: &'t str, scratch: &'t mut Scratch) -> Self;

    fn cursor(&mut self) -> &mut Cursor<'t>;

    /// Sets a field to the number or name at the cursor, without building a [`Value`].
    fn scalar(&mut self, field: Field, fields: &mut Fields<'_>, at: usize) -> Parsed<()>;

    fn value(&mut self) -> Parsed<Value>;

    /// Advances to the next value in a well-formed map. Returns false at the end of the map.
    fn next_value(&mut self, field: &mut Option<Field>) -> Parsed<bool>;

    /// Sets a field to the value at the cursor.
    #[inline]
    fn member(&mut self, field: Field, fields: &mut Fields<'_>) -> Parsed<()> {
        let at = self.cursor().at;
        if field.is_scalar() {
            return self.scalar(field, fields, at);
        }
        let packed = if fields.packs(field) {
            self.cursor().packed::<Self::Notation>()
        } else {
            None
        };
        let value = match packed {
            Some(value) => value,
            None => self.value()?,
        };
        fields.set_value(field, value, at);
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Outline {
    /// The text before each field's value, such as `,"process":`.
    keys: Vec<(Short, Field)>,
    seen: FieldSet,
    kinds: Vec<(Short, OpType)>,
    /// The function names seen so far, each as raw text and as a parsed name.
    functions: Vec<(Short, &'static str)>,
    /// The number of consecutive mispredicted operations.
    missed: u64,
}

const FUNCTIONS_MAX: usize = 8;

/// Up to 16 bytes of text, stored as an integer for fast comparison.
struct Short {
    length: usize,
    word: u128,
    /// Selects the bytes of `word` that are in use.
    mask: u128,
}

impl Short {
    fn new(text: &[u8]) -> Option<Short> {
        let mut bytes = [0; size_of::<u128>()];
        bytes.get_mut(..text.len())?.copy_from_slice(text);
        let others = 8 * (bytes.len() - text.len()) as u32;
        Some(Short {
            length: text.len(),
            word: u128::from_le_bytes(bytes),
            mask: u128::MAX.checked_shr(others)?,
        })
    }

    /// Strips this prefix from `text`.
    #[inline]
    fn after<'t>(&self, text: &'t [u8]) -> Option<&'t [u8]> {
        let word = u128::from_le_bytes(*text.first_chunk()?);
        (word & self.mask == self.word).then(|| &text[self.length..])
    }
}

impl Outline {
    /// Parses an operation using the predicted keys, and returns its length in bytes. A newline
    /// must follow the operation. If the result is `None`, the contents of `op` are unspecified.
    pub fn read<'t, M: Maps<'t>>(
        &mut self,
        text: &'t str,
        context: Context,
        op: &mut Op,
        scratch: &'t mut Scratch,
    ) -> Option<usize> {
        self.keys.first()?;
        let mut map = M::of(text, scratch);
        map.cursor().recycle(std::mem::take(&mut op.value));
        let mut fields = Fields::of(op, context);
        let mut rest = text.as_bytes();
        // Matching the next key also confirms that the previous value has ended.
        for (key, field) in &self.keys {
            rest = key.after(rest)?;
            let known = match field {
                Field::Type => self.kinds.iter().find_map(|(written, kind)| {
                    let after = written.after(rest)?;
                    fields.set_kind(*kind);
                    Some(after)
                }),
                Field::F => self.functions.iter().find_map(|(written, name)| {
                    let after = written.after(rest)?;
                    fields.set_function(name);
                    Some(after)
                }),
                // The value is already nil.
                Field::Value if rest.starts_with(M::Notation::NIL) => {
                    Some(&rest[M::Notation::NIL.len()..])
                }
                field => short_natural(rest).and_then(|(int, length)| {
                    let is_set = fields.set_int(*field, int, 0).is_ok();
                    is_set.then(|| &rest[length..])
                }),
            };
            rest = match known {
                Some(after) => after,
                None => {
                    let begin = text.len() - rest.len();
                    map.cursor().at = begin;
                    map.member(*field, &mut fields).ok()?;
                    let (read, after) = rest.split_at(map.cursor().at - begin);
                    if !M::Notation::SPANS_LINES && memchr::memchr(b'\n', read).is_some() {
                        return None;
                    }
                    if *field == Field::F && self.functions.len() < FUNCTIONS_MAX {
                        let name = fields.usual_function();
                        self.functions.extend(Short::new(read).zip(name));
                    }
                    after
                }
            };
        }
        if !rest.starts_with(b"}\n") {
            return None;
        }
        fields.mark_seen(self.seen);
        fields.finish(0, context).ok()?;
        self.missed = 0;
        Some(text.len() - rest.len() + 1)
    }

    /// Records that a valid operation missed the fast path. Learns the keys from `text` on the 2nd,
    /// 4th, 8th, … consecutive miss, so that irregular files cause little extra work.
    pub fn learn<'t, M: Maps<'t>>(&mut self, text: &'t str, scratch: &'t mut Scratch) {
        self.missed += 1;
        if self.missed > 1 && self.missed.is_power_of_two() {
            self.keys = keys::<M>(text, scratch).unwrap_or_default();
            self.seen = self
                .keys
                .iter()
                .fold(0, |seen, (_, field)| seen | field.bit());
            let kinds = M::Notation::KINDS.into_iter();
            self.kinds = kinds
                .filter_map(|(kind, name)| Some((Short::new(name)?, kind)))
                .collect();
        }
    }
}

/// Returns the keys of a map, or `None` if any key is too long or is not a known field.
fn keys<'t, M: Maps<'t>>(text: &'t str, scratch: &'t mut Scratch) -> Option<Vec<(Short, Field)>> {
    let mut map = M::of(text, scratch);
    let (mut keys, mut from, mut field) = (Vec::new(), 0, None);
    while map.next_value(&mut field).ok()? {
        let key = &text.as_bytes()[from..map.cursor().at];
        keys.push((Short::new(key)?, field?));
        map.value().ok()?;
        from = map.cursor().at;
    }
    Some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::edn::Edn;
    use crate::formats::json::Json;

    const CONTEXT: Context = Context {
        position: 0,
        at_end: false,
        lenient: false,
        packs: false,
    };

    /// Learns the keys of the first line, then tries the fast path on every line.
    macro_rules! read {
        ($parser:ident, $lines:expr) => {{
            let (mut outline, mut op) = (Outline::default(), Op::default());
            for _ in 0..2 {
                outline.learn::<$parser>($lines[0], &mut Scratch::default());
            }
            $lines.map(|line| {
                let text = format!("{line}\n{line}\n");
                let scratch = &mut Scratch::default();
                let read = outline.read::<$parser>(&text, CONTEXT, &mut op, scratch);
                read.map(|length| length == line.len())
            })
        }};
    }

    #[test]
    fn reads_operations_with_the_predicted_keys() {
        let json = [
            r#"{"time":5,"type":"invoke","process":0,"f":"read","value":null}"#,
            r#"{"time":1234567890,"type":"ok","process":12,"f":"read","value":[1,2]}"#,
            r#"{"time":-1,"type":"fail","process":"nemesis","f":"start","value":{"a":1}}"#,
            r#"{"type":"ok","process":0,"f":"read","value":7}"#,
        ];
        let edn = [
            "{:time 5, :type :invoke, :process 0, :f :read, :value nil}",
            "{:time 1234567890, :type :ok, :process 12, :f :read, :value [1 2]}",
            "{:time -1, :type :fail, :process :nemesis, :f :start, :value {:a 1}}",
            "{:type :ok, :process 0, :f :read, :value 7}",
        ];
        let expected = [Some(true), Some(true), Some(true), None];
        assert_eq!(read!(Json, json), expected);
        assert_eq!(read!(Edn, edn), expected);
    }
}
