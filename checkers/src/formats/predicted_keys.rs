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

/// Up to 16 bytes of text, stored as integers for fast comparison.
struct Short {
    length: usize,
    words: [u64; 2],
    /// Select the bytes of `words` that are in use.
    masks: [u64; 2],
}

const SHORT_BYTES: usize = 16;

/// Two words are faster to compare than one vector register.
#[inline(always)]
fn words(bytes: &[u8; SHORT_BYTES]) -> [u64; 2] {
    let (halves, _) = bytes.as_chunks();
    [u64::from_le_bytes(halves[0]), u64::from_le_bytes(halves[1])]
}

impl Short {
    fn new(text: &[u8]) -> Option<Short> {
        let mut bytes = [0; SHORT_BYTES];
        bytes.get_mut(..text.len())?.copy_from_slice(text);
        let mut used = [0; SHORT_BYTES];
        used[..text.len()].fill(u8::MAX);
        (!text.is_empty()).then(|| Short {
            length: text.len(),
            words: words(&bytes),
            masks: words(&used),
        })
    }

    /// Strips this prefix from `text`.
    #[inline(always)]
    fn after<'t>(&self, text: &'t [u8]) -> Option<&'t [u8]> {
        let [low, high] = words(text.first_chunk()?);
        if low & self.masks[0] != self.words[0] || high & self.masks[1] != self.words[1] {
            return None;
        }
        text.get(self.length..)
    }
}

/// Parses a pair such as the arguments of a compare-and-set, and returns the text after it.
#[inline(always)]
fn pair<'t, M: Maps<'t>>(text: &'t [u8], map: &mut M, fields: &mut Fields) -> Option<&'t [u8]> {
    let text = text.strip_prefix(b"[")?;
    let (first, length) = short_natural(text)?;
    let text = text[length..].strip_prefix(&[M::Notation::SEPARATOR])?;
    let (second, length) = short_natural(text)?;
    let text = text[length..].strip_prefix(b"]")?;
    let mut items = map.cursor().list();
    items.extend([first, second].iter().map(|int| Value::Int(*int)));
    fields.set_list(items);
    Some(text)
}

/// Parses a natural number, and returns the text after it.
#[inline(always)]
fn natural<'t>(text: &'t [u8], field: Field, fields: &mut Fields) -> Option<&'t [u8]> {
    let (int, length) = short_natural(text)?;
    fields.set_int(field, int, 0).ok()?;
    text.get(length..)
}

/// Parses any value at the start of `rest`, and returns its length.
#[inline(never)]
fn any<'t, M: Maps<'t>>(
    rest: &[u8],
    map: &mut M,
    field: Field,
    fields: &mut Fields,
) -> Option<usize> {
    let begin = map.cursor().text.len() - rest.len();
    map.cursor().at = begin;
    map.member(field, fields).ok()?;
    let length = map.cursor().at - begin;
    (M::Notation::SPANS_LINES || memchr::memchr(b'\n', &rest[..length]).is_none()).then_some(length)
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
        if matches!(op.value, Value::List(_) | Value::Set(_) | Value::Packed(_)) {
            map.cursor().recycle(std::mem::take(&mut op.value));
        }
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
                Field::Value if rest.starts_with(b"[") => pair(rest, &mut map, &mut fields),
                // With an arm for each field, `natural` need not tell them apart again.
                Field::Value => natural(rest, Field::Value, &mut fields),
                Field::Key => natural(rest, Field::Key, &mut fields),
                Field::Process => natural(rest, Field::Process, &mut fields),
                Field::Time => natural(rest, Field::Time, &mut fields),
                Field::Index => natural(rest, Field::Index, &mut fields),
                _ => None,
            };
            rest = match known {
                Some(after) => after,
                None => {
                    let (read, after) = rest.split_at(any(rest, &mut map, *field, &mut fields)?);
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
        map.cursor().extras().pass(op);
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
