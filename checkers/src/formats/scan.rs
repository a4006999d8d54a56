//! The cursor and the per-operation limits shared by the EDN and JSON parsers.

use crate::history::Value;
use crate::history::value::MicroOps;

use super::error::{ParseError, Parsed};
use super::extras::Extras;
use super::scratch::Scratch;

/// The maximum nesting depth of an operation. This limit prevents stack overflows when a [`Value`]
/// is parsed, traversed or dropped.
pub const DEPTH_MAX: usize = 256;

/// The maximum number of values in an operation. This limit caps memory use per operation.
pub const OP_VALUES_MAX: usize = 8 << 20;

pub(super) struct Cursor<'t> {
    pub text: &'t str,
    pub at: usize,
    depth: usize,
    values: usize,
    scratch: &'t mut Scratch,
}

impl<'t> Cursor<'t> {
    pub fn new(text: &'t str, scratch: &'t mut Scratch) -> Cursor<'t> {
        Cursor {
            text,
            at: 0,
            depth: 0,
            values: 0,
            scratch,
        }
    }

    #[inline]
    pub fn recycle(&mut self, value: Value) {
        self.scratch.recycle(value);
    }

    /// The fields of the operation beyond the standard ones.
    #[inline]
    pub fn extras(&mut self) -> &mut Extras {
        &mut self.scratch.extras
    }

    #[inline]
    pub fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    #[inline]
    pub fn peek_second(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at + 1).copied()
    }

    /// Creates an error for an unexpected byte at the cursor or an unexpected end of the text.
    #[cold]
    pub fn unexpected(&self, expected: &'static str) -> Box<ParseError> {
        match self.peek() {
            Some(_) => ParseError::bad(self.at, expected),
            None => ParseError::cut(self.at, expected),
        }
    }

    /// Increases the nesting depth. Fails if the depth exceeds [`DEPTH_MAX`].
    pub fn enter(&mut self) -> Parsed<()> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(ParseError::found(
                self.at,
                format!("nesting deeper than {DEPTH_MAX} levels"),
                "less deeply nested values",
            ));
        }
        Ok(())
    }

    pub fn leave(&mut self) {
        self.depth -= 1;
    }

    /// An empty list, reusing an allocation if possible.
    #[inline]
    pub fn list(&mut self) -> Vec<Value> {
        self.scratch.list()
    }

    /// An empty transaction, reusing an allocation if possible.
    #[inline]
    pub fn scratch_packed(&mut self) -> Box<MicroOps> {
        self.scratch.packed()
    }

    /// Counts one value toward [`OP_VALUES_MAX`].
    #[inline]
    pub fn count(&mut self) -> Parsed<()> {
        self.values += 1;
        if self.values > OP_VALUES_MAX { Err(self.too_many()) } else { Ok(()) }
    }

    #[cold]
    fn too_many(&self) -> Box<ParseError> {
        let found = format!("an operation of more than {OP_VALUES_MAX} values");
        ParseError::found(self.at, found, "fewer values")
    }

    /// Pairs up alternating keys and values.
    pub fn entries(&mut self, mut members: Vec<Value>) -> Vec<(Value, Value)> {
        let mut entries = Vec::with_capacity(members.len() / 2);
        let mut drained = members.drain(..);
        while let (Some(key), Some(value)) = (drained.next(), drained.next()) {
            entries.push((key, value));
        }
        drop(drained);
        self.scratch.keep(members);
        entries
    }

    /// Parses a signed integer of at most 18 digits. The following byte must satisfy `ends`.
    #[inline]
    pub fn short_int(&mut self, ends: impl Fn(u8) -> bool) -> Option<i64> {
        let rest = self.text.as_bytes().get(self.at..)?;
        if !matches!(rest.first(), Some(b'0'..=b'9' | b'-')) {
            return None;
        }
        let Some((magnitude, length)) = short_natural(rest) else {
            return self.longer_int(ends);
        };
        if !ends(rest[length]) {
            return None;
        }
        self.at += length;
        Some(magnitude)
    }

    /// A fast path that parses space-terminated natural numbers into `members`. Most numbers are
    /// short, so a plain loop is fastest.
    #[inline]
    pub fn short_naturals(&mut self, members: &mut Vec<Value>) -> Parsed<()> {
        const DIGITS_MAX: usize = 9;
        let text = self.text.as_bytes();
        let mut rest = text.get(self.at..).unwrap_or_default();
        let before = members.len();
        while let [first @ b'0'..=b'9', after, ..] = rest {
            let mut number = u32::from(first - b'0');
            let (mut length, mut next) = (1, *after);
            while next.is_ascii_digit() && length < DIGITS_MAX && number > 0 {
                number = number * 10 + u32::from(next - b'0');
                length += 1;
                next = rest.get(length).copied().unwrap_or_default();
            }
            if next != b' ' {
                break;
            }
            if self.values + (members.len() - before) >= OP_VALUES_MAX {
                return Err(self.too_many());
            }
            members.push(Value::Int(number.into()));
            rest = &rest[length + 1..];
        }
        self.values += members.len() - before;
        self.at = text.len() - rest.len();
        Ok(())
    }

    /// The slow path of [`Cursor::short_int`]. Handles negative numbers, long numbers, and numbers
    /// near the end of the text.
    fn longer_int(&mut self, ends: impl Fn(u8) -> bool) -> Option<i64> {
        const DIGITS_MAX: usize = 18;
        let bytes = self.text.as_bytes();
        let negative = bytes.get(self.at) == Some(&b'-');
        let digits = bytes.get(self.at + usize::from(negative)..)?;
        let (mut magnitude, mut length) = (0, 0);
        while let Some(digit @ b'0'..=b'9') = digits.get(length) {
            if length == DIGITS_MAX {
                return None;
            }
            magnitude = magnitude * 10 + i64::from(digit - b'0');
            length += 1;
        }
        let padded = length > 1 && digits[0] == b'0';
        if length == 0 || padded || !digits.get(length).is_some_and(|b| ends(*b)) {
            return None;
        }
        self.at += usize::from(negative) + length;
        Some(if negative { -magnitude } else { magnitude })
    }

    /// Consumes four hexadecimal digits and returns their value.
    pub fn hex4(&mut self) -> Parsed<u16> {
        const EXPECTED: &str = "four hexadecimal digits after \\u";
        let mut unit = 0;
        for _ in 0..4 {
            let digit = self
                .peek()
                .and_then(|b| char::from(b).to_digit(16))
                .ok_or_else(|| self.unexpected(EXPECTED))?;
            unit = unit * 16 + digit as u16;
            self.at += 1;
        }
        Ok(unit)
    }

    /// Parses the digits after `\u`. A UTF-16 surrogate pair takes two escapes.
    pub fn unicode_escape(&mut self) -> Parsed<char> {
        const PAIR: &str = "a \\u escape to complete the UTF-16 surrogate pair";
        let escape_at = self.at;
        let first = self.hex4()?;
        if !(0xd800..0xdc00).contains(&first) {
            return char::from_u32(u32::from(first)).ok_or_else(|| {
                ParseError::bad(escape_at, "a character, not an unpaired UTF-16 surrogate")
            });
        }
        for expected in *b"\\u" {
            if self.peek() != Some(expected) {
                return Err(self.unexpected(PAIR));
            }
            self.at += 1;
        }
        let second_at = self.at;
        let second = self.hex4()?;
        match char::decode_utf16([first, second]).next() {
            Some(Ok(character)) => Ok(character),
            _ => Err(ParseError::bad(second_at, PAIR)),
        }
    }
}

/// The number of bytes before the next quote, backslash or control character in a JSON string.
#[inline]
pub(super) fn json_plain_length(bytes: &[u8]) -> Option<usize> {
    first_special(
        bytes,
        |b| matches!(b, b'"' | b'\\' | 0..0x20),
        |word| {
            equal(word, b'"') | equal(word, b'\\') | (word.wrapping_sub(LOW_BITS * 0x20) & !word)
        },
    )
}

/// The number of bytes before the next quote or backslash in an EDN string.
#[inline]
pub(super) fn edn_plain_length(bytes: &[u8]) -> Option<usize> {
    first_special(
        bytes,
        |b| matches!(b, b'"' | b'\\'),
        |word| equal(word, b'"') | equal(word, b'\\'),
    )
}

const LOW_BITS: u64 = 0x0101_0101_0101_0101;
const HIGH_BITS: u64 = LOW_BITS << 7;

/// Parses the digits at the start of `bytes`. Returns the value and the number of digits. Three
/// multiplications combine the digits into groups of two, four and eight.
#[inline]
pub(super) fn leading_digits(bytes: [u8; 8]) -> (i64, usize) {
    let word = u64::from_le_bytes(bytes) ^ (LOW_BITS * u64::from(b'0'));
    // The XOR maps digits to 0–9, so any larger byte is a non-digit. The addition sets the high bit
    // of such bytes. Its carry may corrupt later bytes, but only the first non-digit matters.
    let others = (word.wrapping_add(LOW_BITS * (0x80 - 10)) | word) & HIGH_BITS;
    let length = others.trailing_zeros() as usize / 8;
    // Shift the last digit into the top byte, which pads the number with leading zeros.
    let word = word.unbounded_shl(64 - 8 * length as u32);
    let pairs = (word * 10 + (word >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    let all = (fours * 10_000 + (fours >> 32)) & 0xffff_ffff;
    (all as i64, length)
}

/// Parses a leading natural number of at most 15 digits, and returns its value and length. Returns
/// `None` if the number has leading zeros or is too close to the end of the text.
#[inline(always)]
pub(super) fn short_natural(text: &[u8]) -> Option<(i64, usize)> {
    let bytes: &[u8; 8] = text.first_chunk()?;
    if !bytes[1].is_ascii_digit() {
        return bytes[0]
            .is_ascii_digit()
            .then(|| (i64::from(bytes[0] - b'0'), 1));
    }
    let (first, length) = leading_digits(*bytes);
    if length == 0 || text[0] == b'0' {
        return None;
    }
    if length < 8 {
        return Some((first, length));
    }
    let (second, more) = leading_digits(*text[length..].first_chunk()?);
    (more < 8).then(|| (first * 10i64.pow(more as u32) + second, length + more))
}

/// Returns a mask with the high bit set at the first `byte` in `word`. Earlier high bits are clear.
#[inline]
fn equal(word: u64, byte: u8) -> u64 {
    let zero_where_equal = word ^ (LOW_BITS * u64::from(byte));
    zero_where_equal.wrapping_sub(LOW_BITS) & !zero_where_equal
}

/// Finds the first special byte, testing eight bytes at a time with `marks` (Mycroft's zero-byte
/// test). `marks` may report false matches, but only after the first real match.
#[inline]
fn first_special(
    bytes: &[u8],
    is_special: impl Fn(u8) -> bool,
    marks: impl Fn(u64) -> u64,
) -> Option<usize> {
    let (words, rest) = bytes.as_chunks::<8>();
    for (i, word) in words.iter().enumerate() {
        let marked = marks(u64::from_le_bytes(*word)) & HIGH_BITS;
        if marked != 0 {
            return Some(i * 8 + marked.trailing_zeros() as usize / 8);
        }
    }
    let in_rest = rest.iter().position(|b| is_special(*b))?;
    Some(words.len() * 8 + in_rest)
}
