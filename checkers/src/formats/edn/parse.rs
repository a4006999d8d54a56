//! A pull parser that converts EDN text directly into values and operations.

use crate::formats::error::{ParseError, Parsed};
use crate::formats::fields::{Context, Field, Fields};
use crate::formats::packing::InEdn;
use crate::formats::predicted_keys::Maps;
use crate::formats::scan::Cursor;
use crate::formats::scratch::Scratch;
use crate::history::Op;
use crate::history::Value;
use crate::history::value::Text;

use super::number::number;
use super::token::{ends_token, is_blank};

pub(in crate::formats) struct Edn<'t> {
    pub cursor: Cursor<'t>,
    /// Whether the text is complete. Incomplete text may end in the middle of a token.
    text_is_whole: bool,
}

const VALUE: &str = "a value";
const KEYWORD: &str = "a keyword";
const TAG: &str = "`#` to start a tag (#inst), a set (#{) or a discarded form (#_)";
const OPERATION: &str = "an operation: a map such as {:type :invoke, :process 0, :f :read}";

impl<'t> Edn<'t> {
    pub fn new(text: &'t str, scratch: &'t mut Scratch) -> Edn<'t> {
        Edn {
            cursor: Cursor::new(text, scratch),
            text_is_whole: false,
        }
    }

    /// Creates a parser for a complete text, such as a line.
    pub fn whole(text: &'t str, scratch: &'t mut Scratch) -> Edn<'t> {
        Edn {
            cursor: Cursor::new(text, scratch),
            text_is_whole: true,
        }
    }

    pub fn op(&mut self, context: Context, op: &mut Op) -> Parsed<()> {
        self.cursor.recycle(std::mem::take(&mut op.value));
        let start = self.cursor.at;
        while self.cursor.peek() == Some(b'^') {
            self.metadata()?;
            self.space()?;
        }
        if self.cursor.peek() == Some(b'#') {
            self.op_tag()?;
        }
        if self.cursor.peek() != Some(b'{') {
            return Err(self.cursor.unexpected(OPERATION));
        }
        self.cursor.at += 1;
        let mut fields = Fields::of(op, context);
        self.cursor.extras().current.clear();
        loop {
            if self.cursor.peek() == Some(b',') {
                self.cursor.at += 1;
            }
            self.space()?;
            if self.cursor.peek() == Some(b'}') {
                self.cursor.at += 1;
                break;
            }
            self.entry(&mut fields)?;
        }
        let is_complete = fields.is_complete();
        let parsed = fields.finish(start, context);
        match self.cursor.extras() {
            extras if extras.current.is_empty() => parsed.map(|()| extras.pass(op)),
            extras => extras.account(parsed, is_complete, op, start),
        }
    }

    /// Parses an operation's record tag, such as `#jepsen.history.Op`.
    fn op_tag(&mut self) -> Parsed<()> {
        let at = self.cursor.at;
        self.cursor.at += 1;
        self.token_end(OPERATION)?;
        let tag = &self.cursor.text[at + 1..self.cursor.at];
        if tag != "op" && tag.rsplit(['.', '/']).next() != Some("Op") {
            return Err(ParseError::bad(at, OPERATION));
        }
        self.space()
    }

    fn entry(&mut self, fields: &mut Fields<'_>) -> Parsed<()> {
        let key_at = self.cursor.at;
        let field = match self.cursor.peek() {
            Some(b':') => self.field()?,
            _ => None,
        };
        let Some(field) = field else {
            self.cursor.at = key_at;
            return self.other_entry(fields);
        };
        self.value_of_key()?;
        fields.claim(field, key_at)?;
        self.member(field, fields)
    }

    #[inline]
    fn value_of_key(&mut self) -> Parsed<()> {
        self.space()?;
        match self.cursor.peek() {
            Some(b'}') => Err(self.cursor.unexpected("a value for the preceding key")),
            _ => Ok(()),
        }
    }

    /// Parses an entry whose key is not a standard field keyword.
    #[cold]
    fn other_entry(&mut self, fields: &mut Fields<'_>) -> Parsed<()> {
        let key_at = self.cursor.at;
        let key = self.value()?;
        self.value_of_key()?;
        match key.as_name() {
            Some(name) => match Field::from_name(name) {
                Some(field) => {
                    fields.claim(field, key_at)?;
                    self.member(field, fields)?;
                }
                None => {
                    let value = self.value()?;
                    self.cursor.extras().current.push((key, value));
                }
            },
            None => self.value()?.discard(),
        }
        Ok(())
    }

    /// Looks up the field named by the keyword at the cursor.
    #[inline]
    fn field(&mut self) -> Parsed<Option<Field>> {
        let name = &self.cursor.text.as_bytes()[self.cursor.at + 1..];
        match Field::at_start::<b' '>(name) {
            Some((field, length)) => {
                self.cursor.at += 1 + length;
                Ok(Some(field))
            }
            None => self.keyword().map(Field::from_name),
        }
    }

    /// Parses the next value, skipping whitespace, comments and discarded forms (`#_`).
    pub fn value(&mut self) -> Parsed<Value> {
        self.space()?;
        self.value_here()
    }

    fn value_here(&mut self) -> Parsed<Value> {
        let Some(byte) = self.cursor.peek() else {
            return Err(self.cursor.unexpected(VALUE));
        };
        match byte {
            b'0'..=b'9' | b'-' | b'+' => self.number_or_symbol(),
            b':' => Ok(Value::keyword(self.keyword()?)),
            b'[' => self.members_until(b']').map(Value::List),
            b'(' => self.members_until(b')').map(Value::List),
            b'{' => self.map().map(Value::Map),
            b'"' => Ok(Value::Str(self.string()?.into())),
            b'#' => self.dispatch(),
            b'\\' => {
                let character = self.character()?;
                Ok(Value::str(character.encode_utf8(&mut [0; 4])))
            }
            b'^' => {
                self.metadata()?;
                self.nested()
            }
            _ => self.symbol(),
        }
    }

    /// Parses a nested value, counting it toward the depth limit.
    fn nested(&mut self) -> Parsed<Value> {
        self.cursor.enter()?;
        let value = self.value()?;
        self.cursor.leave();
        Ok(value)
    }

    /// Skips whitespace, comments and discarded forms (`#_`).
    #[inline]
    pub fn space(&mut self) -> Parsed<()> {
        if self.cursor.peek() == Some(b' ') {
            self.cursor.at += 1;
        }
        match self.cursor.peek() {
            Some(byte) if byte > b'#' && byte != b',' && byte != b';' => Ok(()),
            _ => self.long_space(),
        }
    }

    fn long_space(&mut self) -> Parsed<()> {
        while let Some(byte) = self.cursor.peek() {
            match byte {
                _ if is_blank(byte) => self.cursor.at += 1,
                b';' => {
                    let rest = &self.cursor.text.as_bytes()[self.cursor.at..];
                    self.cursor.at += memchr::memchr(b'\n', rest).unwrap_or(rest.len());
                }
                b'#' if self.cursor.peek_second() == Some(b'_') => self.discard()?,
                _ => break,
            }
        }
        Ok(())
    }

    pub fn discard(&mut self) -> Parsed<()> {
        self.cursor.at += "#_".len();
        self.nested()?;
        Ok(())
    }

    fn metadata(&mut self) -> Parsed<()> {
        self.cursor.at += 1;
        self.nested()?;
        Ok(())
    }

    /// Advances to the end of the current token.
    #[inline]
    pub(super) fn token_end(&mut self, expected: &'static str) -> Parsed<()> {
        while let Some(byte) = self.cursor.peek() {
            if ends_token(byte) {
                return Ok(());
            }
            self.cursor.at += 1;
        }
        if self.text_is_whole { Ok(()) } else { Err(self.cursor.unexpected(expected)) }
    }

    /// The keyword at the cursor, without its colon.
    #[inline]
    fn keyword(&mut self) -> Parsed<&'t str> {
        let at = self.cursor.at;
        self.cursor.at += 1;
        self.token_end(KEYWORD)?;
        let name = &self.cursor.text[at + 1..self.cursor.at];
        if name.is_empty() || name.starts_with(':') {
            return Err(ParseError::bad(at, KEYWORD));
        }
        Ok(name)
    }

    fn number_or_symbol(&mut self) -> Parsed<Value> {
        if let Some(int) = self.cursor.short_int(ends_token) {
            return Ok(Value::Int(int));
        }
        let at = self.cursor.at;
        self.token_end("a number")?;
        let token = &self.cursor.text[at..self.cursor.at];
        if token
            .trim_start_matches(['+', '-'])
            .starts_with(|c: char| c.is_ascii_digit())
        {
            return number(token).map_err(|expected| ParseError::bad(at, expected));
        }
        Ok(Value::Symbol(token.into()))
    }

    fn symbol(&mut self) -> Parsed<Value> {
        let at = self.cursor.at;
        self.token_end("a symbol")?;
        Ok(match &self.cursor.text[at..self.cursor.at] {
            "" => return Err(ParseError::bad(at, VALUE)),
            "nil" => Value::Nil,
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            name => Value::Symbol(name.into()),
        })
    }

    fn map(&mut self) -> Parsed<Vec<(Value, Value)>> {
        let members = self.members_until(b'}')?;
        if members.len() % 2 == 1 {
            return Err(ParseError::bad(
                self.cursor.at - 1,
                "a value for the last key of the map",
            ));
        }
        Ok(self.cursor.entries(members))
    }

    /// Parses the members of a collection. The cursor must be at the opening bracket.
    fn members_until(&mut self, close: u8) -> Parsed<Vec<Value>> {
        self.cursor.enter()?;
        self.cursor.at += 1;
        let mut members = self.cursor.list();
        loop {
            self.cursor.short_naturals(&mut members)?;
            self.space()?;
            match self.cursor.peek() {
                Some(byte) if byte == close => break,
                Some(b')' | b']' | b'}') => {
                    let expected = format!("`{}` or another member", char::from(close));
                    return Err(ParseError::bad(self.cursor.at, expected));
                }
                _ => {}
            }
            let member = self.value_here()?;
            self.cursor.count()?;
            members.push(member);
        }
        self.cursor.at += 1;
        self.cursor.leave();
        Ok(members)
    }

    /// Parses a form that starts with `#`.
    fn dispatch(&mut self) -> Parsed<Value> {
        match self.cursor.peek_second() {
            None => Err(ParseError::cut(self.cursor.text.len(), TAG)),
            Some(b'{') => {
                self.cursor.at += 1;
                self.members_until(b'}').map(Value::Set)
            }
            Some(b'#') => self.symbolic_number(),
            Some(b':') => self.namespaced_map(),
            Some(byte) if byte.is_ascii_alphabetic() || byte >= 0x80 => self.tagged(),
            Some(_) => Err(ParseError::bad(self.cursor.at, TAG)),
        }
    }

    /// `##NaN`, `##Inf`, `##-Inf`.
    fn symbolic_number(&mut self) -> Parsed<Value> {
        const EXPECTED: &str = "##NaN, ##Inf or ##-Inf";
        let at = self.cursor.at;
        self.cursor.at += "##".len();
        self.token_end(EXPECTED)?;
        Ok(Value::Float(match &self.cursor.text[at..self.cursor.at] {
            "##NaN" => f64::NAN,
            "##Inf" => f64::INFINITY,
            "##-Inf" => f64::NEG_INFINITY,
            _ => return Err(ParseError::bad(at, EXPECTED)),
        }))
    }

    /// Parses `#:ns{:a 1}`, which means `{:ns/a 1}`. A key written as `:_/a` becomes plain `:a`.
    fn namespaced_map(&mut self) -> Parsed<Value> {
        let at = self.cursor.at;
        self.cursor.at += 1;
        let namespace = self.keyword()?;
        self.space()?;
        if self.cursor.peek() != Some(b'{') {
            return Err(self.cursor.unexpected("a map after the namespace"));
        }
        if namespace.contains('/') {
            return Err(ParseError::bad(at, "a namespace without `/`"));
        }
        let qualify = |name: Text| -> Text {
            match name.split_once('/') {
                None => format!("{namespace}/{name}").into(),
                Some(("_", plain)) => plain.into(),
                Some(_) => name,
            }
        };
        let mut entries = self.map()?;
        for (key, _) in &mut entries {
            *key = match std::mem::take(key) {
                Value::Keyword(name) => Value::Keyword(qualify(name)),
                Value::Symbol(name) => Value::Symbol(qualify(name)),
                other => other,
            };
        }
        Ok(Value::Map(entries))
    }

    fn tagged(&mut self) -> Parsed<Value> {
        let at = self.cursor.at;
        self.cursor.at += 1;
        self.token_end(TAG)?;
        let tag = &self.cursor.text[at + 1..self.cursor.at];
        let value = self.nested()?;
        Ok(Value::Tagged(tag.into(), Box::new(value)))
    }
}

impl<'t> Maps<'t> for Edn<'t> {
    type Notation = InEdn;

    fn of(text: &'t str, scratch: &'t mut Scratch) -> Edn<'t> {
        Edn::new(text, scratch)
    }

    fn cursor(&mut self) -> &mut Cursor<'t> {
        &mut self.cursor
    }

    #[inline]
    fn scalar(&mut self, field: Field, fields: &mut Fields<'_>, at: usize) -> Parsed<()> {
        if let Some(int) = self.cursor.short_int(ends_token) {
            return fields.set_int(field, int, at);
        }
        match self.cursor.peek() {
            Some(b':') => fields.set_name(field, self.keyword()?, at),
            Some(b'"') => fields.set_name(field, &self.string()?, at),
            _ => fields.set_scalar(field, self.value()?, at),
        }
    }

    fn value(&mut self) -> Parsed<Value> {
        self.value_here()
    }

    fn next_value(&mut self, field: &mut Option<Field>) -> Parsed<bool> {
        if matches!(self.cursor.peek(), Some(b'{' | b',')) {
            self.cursor.at += 1;
        }
        self.space()?;
        if self.cursor.peek() != Some(b':') {
            return Ok(false);
        }
        *field = self.field()?;
        self.space()?;
        Ok(true)
    }
}
