//! A pull parser that converts JSON (RFC 8259) directly into values and operations.
//!
//! An integer is an [`Int`](Value::Int) if it fits 64 bits and a [`BigNumber`](Value::BigNumber)
//! otherwise. Whole numbers such as 1.0 count as integers. Other numbers are
//! [`Float`](Value::Float)s.

use std::borrow::Cow;

use crate::history::Op;
use crate::history::Value;

use super::comments;
use super::error::{ParseError, Parsed};
use super::fields::{Context, Field, Fields};
use super::packing::InJson;
use super::predicted_keys::Maps;
use super::quoted::Quoting;
use super::scan::{Cursor, json_plain_length};
use super::scratch::Scratch;

pub(super) struct Json<'t> {
    pub cursor: Cursor<'t>,
    /// Whether a decimal with more digits than a float holds stays as it is written.
    pub is_exact: bool,
}

const VALUE: &str = "a JSON value";
const OPERATION: &str =
    r#"an operation: an object such as {"type":"invoke","process":0,"f":"read"}"#;

impl<'t> Json<'t> {
    pub fn new(text: &'t str, scratch: &'t mut Scratch) -> Json<'t> {
        Json {
            cursor: Cursor::new(text, scratch),
            is_exact: false,
        }
    }

    pub fn op(&mut self, context: Context, op: &mut Op) -> Parsed<()> {
        self.cursor.recycle(std::mem::take(&mut op.value));
        let start = self.cursor.at;
        if self.cursor.peek() != Some(b'{') {
            return Err(self.cursor.unexpected(OPERATION));
        }
        self.cursor.at += 1;
        let mut fields = Fields::of(op, context);
        self.space();
        self.cursor.extras().current.clear();
        let mut is_closed = self.cursor.peek() == Some(b'}');
        self.cursor.at += usize::from(is_closed);
        while !is_closed {
            self.entry(&mut fields)?;
            is_closed = self.next_member(b'}', "`,` or `}`")?;
        }
        let is_complete = fields.is_complete();
        let parsed = fields.finish(start, context);
        match self.cursor.extras() {
            extras if extras.current.is_empty() => parsed.map(|()| extras.pass(op)),
            extras => extras.account(parsed, is_complete, op, start),
        }
    }

    fn entry(&mut self, fields: &mut Fields<'_>) -> Parsed<()> {
        let key_at = self.cursor.at;
        let field = match Field::at_start::<b'"'>(self.rest_after_quote()) {
            Some((field, length)) => {
                self.cursor.at += 1 + length;
                self.colon()?;
                field
            }
            None => {
                let key = self.key()?;
                match Field::from_name(&key) {
                    Some(field) => field,
                    None => return self.other_entry(&key),
                }
            }
        };
        fields.claim(field, key_at)?;
        self.member(field, fields)
    }

    /// Parses the value of a non-standard key.
    #[cold]
    fn other_entry(&mut self, key: &str) -> Parsed<()> {
        let value = self.value()?;
        self.cursor.extras().current.push((Value::str(key), value));
        Ok(())
    }

    /// The text after the quote at the cursor. Empty if there is no quote.
    #[inline]
    fn rest_after_quote(&self) -> &'t [u8] {
        let rest = &self.cursor.text.as_bytes()[self.cursor.at..];
        rest.strip_prefix(b"\"").unwrap_or_default()
    }

    /// Parses an object key and the following colon.
    pub fn key(&mut self) -> Parsed<Cow<'t, str>> {
        if self.cursor.peek() != Some(b'"') {
            return Err(self.cursor.unexpected("a string as the key"));
        }
        let key = self.string()?;
        self.colon()?;
        Ok(key)
    }

    #[inline]
    fn colon(&mut self) -> Parsed<()> {
        self.space();
        if self.cursor.peek() != Some(b':') {
            return Err(self.cursor.unexpected("`:` after a key"));
        }
        self.cursor.at += 1;
        self.space();
        Ok(())
    }

    /// Skips a comma or the closing bracket. Returns true for the bracket.
    #[inline]
    fn next_member(&mut self, close: u8, expected: &'static str) -> Parsed<bool> {
        self.space();
        match self.cursor.peek() {
            Some(b',') => {
                self.cursor.at += 1;
                self.space();
                Ok(false)
            }
            Some(byte) if byte == close => {
                self.cursor.at += 1;
                Ok(true)
            }
            _ => Err(self.cursor.unexpected(expected)),
        }
    }

    /// Calls `take` for each key of the object at the cursor. `take` must parse the value and
    /// return true, or return false to skip the value. Null is treated as an empty object.
    pub fn members(&mut self, mut take: impl FnMut(&str, &mut Self) -> Parsed<bool>) -> Parsed<()> {
        if self.is_null()? {
            return Ok(());
        }
        if self.cursor.peek() != Some(b'{') {
            return Err(self.cursor.unexpected("an object"));
        }
        self.cursor.enter()?;
        self.cursor.at += 1;
        self.space();
        if self.cursor.peek() == Some(b'}') {
            self.cursor.at += 1;
            self.cursor.leave();
            return Ok(());
        }
        loop {
            let key = self.key()?;
            if !take(&key, self)? {
                self.skip()?;
            }
            if self.next_member(b'}', "`,` or `}`")? {
                self.cursor.leave();
                return Ok(());
            }
        }
    }

    /// Calls `take` to parse each item of the array at the cursor. Null counts as `[]`.
    pub fn items(&mut self, mut take: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        if self.is_null()? {
            return Ok(());
        }
        if self.cursor.peek() != Some(b'[') {
            return Err(self.cursor.unexpected("an array"));
        }
        self.cursor.enter()?;
        self.cursor.at += 1;
        self.space();
        if self.cursor.peek() == Some(b']') {
            self.cursor.at += 1;
            self.cursor.leave();
            return Ok(());
        }
        loop {
            take(self)?;
            self.cursor.count()?;
            if self.next_member(b']', "`,` or `]`")? {
                self.cursor.leave();
                return Ok(());
            }
        }
    }

    /// If the next token is `null`, consumes it and returns true.
    fn is_null(&mut self) -> Parsed<bool> {
        let is_null = self.cursor.peek() == Some(b'n');
        if is_null {
            self.literal("null", Value::Nil)?;
        }
        Ok(is_null)
    }

    pub fn skip(&mut self) -> Parsed<()> {
        match self.cursor.peek() {
            Some(b'{') => self.members(|_, _| Ok(false)),
            Some(b'[') => self.items(Self::skip),
            Some(b'"') => self.string().map(|_| ()),
            _ => self.value().map(|_| ()),
        }
    }

    pub fn value(&mut self) -> Parsed<Value> {
        match self.cursor.peek() {
            Some(byte) if begins_number(byte) => self.number(),
            Some(b'"') => Ok(Value::Str(self.string()?.into())),
            Some(b'[') => self.array(),
            Some(b'{') => self.object(),
            Some(b'n') => self.literal("null", Value::Nil),
            Some(b't') => self.literal("true", Value::Bool(true)),
            Some(b'f') => self.literal("false", Value::Bool(false)),
            _ => Err(self.cursor.unexpected(VALUE)),
        }
    }

    fn literal(&mut self, literal: &'static str, value: Value) -> Parsed<Value> {
        let rest = &self.cursor.text[self.cursor.at..];
        if rest.starts_with(literal) {
            self.cursor.at += literal.len();
            Ok(value)
        } else if literal.starts_with(rest) {
            Err(ParseError::cut(self.cursor.text.len(), literal))
        } else {
            Err(ParseError::bad(self.cursor.at, VALUE))
        }
    }

    #[inline]
    pub fn space(&mut self) {
        // Fast path: JSON lines usually have no whitespace between tokens.
        if self
            .cursor
            .peek()
            .is_some_and(|byte| byte > b' ' && byte != b'/')
        {
            return;
        }
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.cursor.peek() {
            self.cursor.at += 1;
        }
        if let Some(b'/' | b'#') = self.cursor.peek() {
            self.cursor.at += comments::length(&self.cursor.text[self.cursor.at..]);
        }
    }

    fn array(&mut self) -> Parsed<Value> {
        self.cursor.enter()?;
        self.cursor.at += 1;
        self.space();
        let mut members = self.cursor.list();
        if self.cursor.peek() == Some(b']') {
            self.cursor.at += 1;
        } else {
            loop {
                let member = match self.cursor.short_int(ends_number) {
                    Some(int) => Value::Int(int),
                    None => self.value()?,
                };
                self.cursor.count()?;
                members.push(member);
                if self.next_member(b']', "`,` or `]`")? {
                    break;
                }
            }
        }
        self.cursor.leave();
        Ok(Value::List(members))
    }

    fn object(&mut self) -> Parsed<Value> {
        self.cursor.enter()?;
        self.cursor.at += 1;
        self.space();
        let mut entries = Vec::new();
        if self.cursor.peek() == Some(b'}') {
            self.cursor.at += 1;
        } else {
            loop {
                let key = Value::Str(self.key()?.into());
                self.cursor.count()?;
                let member = self.value()?;
                self.cursor.count()?;
                entries.push((key, member));
                if self.next_member(b'}', "`,` or `}`")? {
                    break;
                }
            }
        }
        self.cursor.leave();
        Ok(Value::Map(entries))
    }

    /// Parses a number. Whole numbers become integers, regardless of notation.
    fn number(&mut self) -> Parsed<Value> {
        let at = self.cursor.at;
        let number = self.number_as_written()?;
        Ok(match number {
            Value::Float(float) if self.is_exact => {
                exact(&self.cursor.text[at..self.cursor.at], float)
            }
            Value::Float(float) => whole(&self.cursor.text[at..self.cursor.at], float),
            other => other,
        })
    }

    fn number_as_written(&mut self) -> Parsed<Value> {
        if let Some(int) = self.cursor.short_int(ends_number) {
            return Ok(Value::Int(int));
        }
        let at = self.cursor.at;
        let rest = &self.cursor.text[at..];
        let Some(length) = rest.bytes().position(ends_number) else {
            return Err(ParseError::cut(
                self.cursor.text.len(),
                "the rest of a number",
            ));
        };
        self.cursor.at += length;
        number(&rest[..length]).map_err(|expected| ParseError::bad(at, expected))
    }

    #[inline]
    fn string(&mut self) -> Parsed<Cow<'t, str>> {
        self.cursor.string::<Quoted>()
    }
}

impl<'t> Maps<'t> for Json<'t> {
    type Notation = InJson;

    fn of(text: &'t str, scratch: &'t mut Scratch) -> Json<'t> {
        Json::new(text, scratch)
    }

    fn cursor(&mut self) -> &mut Cursor<'t> {
        &mut self.cursor
    }

    #[inline]
    fn scalar(&mut self, field: Field, fields: &mut Fields<'_>, at: usize) -> Parsed<()> {
        if self.cursor.peek() == Some(b'"') {
            return fields.set_name(field, &self.string()?, at);
        }
        match self.cursor.short_int(ends_number) {
            Some(int) => fields.set_int(field, int, at),
            // Leave `1.0` as a float, because a decimal point can mean that a time is in seconds.
            None if field == Field::Time && self.cursor.peek().is_some_and(begins_number) => {
                fields.set_scalar(field, self.number_as_written()?, at)
            }
            None => fields.set_scalar(field, self.value()?, at),
        }
    }

    fn value(&mut self) -> Parsed<Value> {
        Json::value(self)
    }

    fn next_value(&mut self, field: &mut Option<Field>) -> Parsed<bool> {
        // Skip the bracket or comma.
        self.cursor.at += 1;
        self.space();
        if self.cursor.peek() != Some(b'"') {
            return Ok(false);
        }
        *field = Field::from_name(&self.key()?);
        Ok(true)
    }
}

struct Quoted;

impl Quoting for Quoted {
    const ESCAPES: &'static str = r#"an escape: \" \\ \/ \b \f \n \r \t or \uXXXX"#;

    #[inline]
    fn plain_length(bytes: &[u8]) -> Option<usize> {
        json_plain_length(bytes)
    }

    fn other_escape(cursor: &mut Cursor<'_>) -> Parsed<char> {
        if cursor.peek() != Some(b'/') {
            return Err(cursor.unexpected(Self::ESCAPES));
        }
        cursor.at += 1;
        Ok('/')
    }
}

fn begins_number(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'-')
}

/// Converts a whole number in float notation, such as `1.0` or `1e3`, to an integer.
fn whole(token: &str, float: f64) -> Value {
    /// Above this limit, several integers round to the same float.
    const EXACT_MAX: f64 = (1u64 << 53) as f64;
    let fraction = token
        .split_once('.')
        .map(|(whole, fraction)| (whole, fraction.trim_end_matches('0')));
    match fraction {
        Some((whole, "")) => number(whole).unwrap_or(Value::Float(float)),
        _ if float.fract() == 0.0 && float.abs() < EXACT_MAX => Value::Int(float as i64),
        _ => Value::Float(float),
    }
}

/// Like [`whole`], but keeps the text of a decimal that a float would round.
fn exact(token: &str, float: f64) -> Value {
    const DIGITS_MAX: usize = 15;
    let digits = token.trim_end_matches('0');
    let is_long = digits.len() > DIGITS_MAX + 1 && !digits.ends_with('.');
    if is_long && !token.contains(['e', 'E']) {
        Value::BigNumber(digits.into())
    } else {
        whole(token, float)
    }
}

/// Parses a whole text as a number, without rounding it.
pub(super) fn exact_number(text: &str) -> Option<Value> {
    Some(match number(text).ok()? {
        Value::Float(float) => exact(text, float),
        other => other,
    })
}

fn ends_number(byte: u8) -> bool {
    !matches!(byte, b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-')
}

pub(super) fn is_number(text: &str) -> bool {
    number(text).is_ok()
}

/// Parses a numeric token. On failure, returns a description of the expected syntax.
fn number(token: &str) -> Result<Value, &'static str> {
    const EXPECTED: &str = "a JSON number such as 3, -1.5 or 2e10";
    let magnitude = token.strip_prefix('-').unwrap_or(token);
    let all_digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let (mantissa, exponent) = match magnitude.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, Some(exponent)),
        None => (magnitude, None),
    };
    let (whole, fraction) = match mantissa.split_once('.') {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (mantissa, None),
    };
    let unsigned = |exponent: &'_ str| all_digits(exponent.trim_start_matches(['+', '-']));
    let one_sign = |exponent: &str| !exponent.get(1..).unwrap_or("").contains(['+', '-']);
    let well_formed = all_digits(whole)
        && (whole.len() == 1 || !whole.starts_with('0'))
        && fraction.is_none_or(all_digits)
        && exponent.is_none_or(|exponent| unsigned(exponent) && one_sign(exponent));
    if !well_formed {
        return Err(EXPECTED);
    }
    if fraction.is_none() && exponent.is_none() {
        return Ok(match token.parse() {
            Ok(int) => Value::Int(int),
            Err(_) => Value::BigNumber(token.into()),
        });
    }
    match token.parse::<f64>() {
        Ok(float) if float.is_finite() => Ok(Value::Float(float)),
        _ => Err("a number within the range of a 64-bit float"),
    }
}
