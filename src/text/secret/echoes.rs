//! Masks the secrets that come back in what other programs print: logs, errors and answers.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::Range;
use std::sync::Once;

use faultbench_checkers::history::sorting::sort_few;
use memchr::memmem;
use parking_lot::RwLock;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::Value;

use super::names::is_telling;
use super::syntax::Syntax;
use super::{Secret, as_in_json, forms, is_secret, spliced};

const MASK: &str = "***";
/// The most secrets that are taken from one file.
pub(crate) const FILE_SECRETS_MAX: usize = 32;
/// Files and the environment add no spellings beyond this number. Options and arguments do.
const SPELLINGS_MAX: usize = 512;
const ESCAPED_IN_URLS: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

static SPELLINGS: RwLock<BTreeMap<String, Spelling>> = RwLock::new(BTreeMap::new());

/// One way in which a secret can appear in a text.
struct Spelling {
    shown: String,
    /// It is a whole option or argument, such as `password=admin`. That is the only way to
    /// recognize a secret that is an ordinary word.
    is_phrase: bool,
}

fn add(value: &str, shown: &str) {
    let spellings = [
        value.to_owned(),
        as_in_json(value),
        // As Python prints it.
        value.replace('\\', r"\\").replace('\'', r"\'"),
        utf8_percent_encode(value, ESCAPED_IN_URLS).to_string(),
        percent_decode_str(value).decode_utf8_lossy().into_owned(),
    ];
    // A password that is also the project's name is in every path, and these must stay usable.
    let is_in_paths = || std::env::current_dir().is_ok_and(|it| it.iter().any(|it| it == value));
    if is_telling(value) && !is_in_paths() {
        let entry = |it| {
            (
                it,
                Spelling {
                    shown: shown.to_owned(),
                    is_phrase: false,
                },
            )
        };
        SPELLINGS
            .write()
            .extend(spellings.into_iter().filter(|it| is_telling(it)).map(entry));
    }
}

pub(super) fn note_given(secret: &Secret) {
    add(secret.expose(), &secret.to_string());
}

pub(crate) fn note_phrase(phrase: &str, shown: &str) {
    if phrase != shown {
        let spellings = [
            (phrase.to_owned(), shown.to_owned()),
            (as_in_json(phrase), as_in_json(shown)),
        ];
        SPELLINGS.write().extend(spellings.map(|(it, shown)| {
            (
                it,
                Spelling {
                    shown,
                    is_phrase: true,
                },
            )
        }));
    }
}

/// Notes a secret that a program gets by other means than faultbench's options.
pub(crate) fn note(value: &str) {
    if !is_known(value) && SPELLINGS.read().len() < SPELLINGS_MAX {
        add(value, MASK);
    }
}

pub(crate) fn note_file(syntax: Syntax, text: &str) {
    forms::secrets(syntax, text)
        .take(FILE_SECRETS_MAX)
        .for_each(|it| note(&text[it]));
}

/// Nodes and test programs inherit the environment.
pub(crate) fn note_environment() {
    static NOTED: Once = Once::new();
    NOTED.call_once(|| {
        for (name, value) in std::env::vars_os() {
            let value = value.to_string_lossy();
            if is_secret(&name.to_string_lossy(), &value) {
                note(&value);
            } else {
                note_file(Syntax::Words, &value);
            }
        }
    });
}

pub(super) fn is_known(value: &str) -> bool {
    SPELLINGS.read().get(value).is_some_and(|it| !it.is_phrase)
}

/// The length of the longest spelling, which is 0 if no secret is known.
pub(crate) fn longest_bytes() -> usize {
    SPELLINGS.read().keys().map(String::len).max().unwrap_or(0)
}

/// A known secret in a text.
pub(crate) struct Echo {
    pub range: Range<usize>,
    /// Differs between secrets.
    pub number: usize,
    pub is_phrase: bool,
    shown: String,
}

/// In order, and the longest first. They may overlap.
pub(crate) fn find(bytes: &[u8]) -> Vec<Echo> {
    let is_in_word = |at: Option<usize>| {
        at.and_then(|at| bytes.get(at))
            .is_some_and(u8::is_ascii_alphanumeric)
    };
    let mut found = Vec::new();
    for (number, (text, spelling)) in SPELLINGS.read().iter().enumerate() {
        for at in memmem::find_iter(bytes, text) {
            let (range, is_phrase) = (at..at + text.len(), spelling.is_phrase);
            if !is_phrase || !is_in_word(at.checked_sub(1)) && !is_in_word(Some(range.end)) {
                found.push(Echo {
                    range,
                    number,
                    is_phrase,
                    shown: spelling.shown.clone(),
                });
            }
        }
    }
    sort_few(&mut found, |it| (it.range.start, Reverse(it.range.end)));
    found
}

/// The text without the secrets that this process knows.
pub(crate) fn masked(text: &str) -> Cow<'_, str> {
    let found = find(text.as_bytes());
    if found.is_empty() {
        return Cow::Borrowed(text);
    }
    Cow::Owned(spliced(
        text,
        found.into_iter().map(|it| (it.range, it.shown)),
    ))
}

/// Masks an error that may quote a line of this TOML text, in which quotes may be missing.
pub(crate) fn masked_error(error: &str, file: &str) -> String {
    note_file(Syntax::Data, file);
    let bare = file
        .replace(['"', '\''], "")
        .replace(" = ", "=")
        .replace(',', " ");
    for line in bare.lines().filter(|it| it.len() <= forms::LINE_BYTES_MAX) {
        note_file(Syntax::Words, line);
    }
    masked(error).into_owned()
}

/// Gives the options in a text the placeholders that they have in this process, and changes
/// nothing else. Earlier versions stored the values.
pub(crate) fn with_placeholders(text: &str) -> String {
    let phrases = find(text.as_bytes()).into_iter().filter(|it| it.is_phrase);
    spliced(text, phrases.map(|it| (it.range, it.shown)))
}

/// Masks each string and key. Returns whether any had a secret.
pub(crate) fn mask_json(value: &mut Value) -> bool {
    let mut had_secret = false;
    match value {
        Value::String(text) => {
            if let Cow::Owned(new) = masked(text) {
                (*text, had_secret) = (new, true);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|it| had_secret |= mask_json(it)),
        Value::Object(fields) => {
            for (key, mut field) in std::mem::take(fields) {
                let shown = masked(&key);
                had_secret |= mask_json(&mut field) || shown != key;
                fields.insert(shown.into_owned(), field);
            }
        }
        _ => {}
    }
    had_secret
}

/// Masks a stream. Holds back an end that may be the start of a secret, until it is dropped.
pub(crate) struct Masking<W: Write> {
    out: W,
    held: Vec<u8>,
}

impl<W: Write> Masking<W> {
    pub fn new(out: W) -> Self {
        Masking {
            out,
            held: Vec::new(),
        }
    }

    /// Passes on this many bytes, or fewer if a secret reaches beyond them.
    fn pass_on(&mut self, mut bytes: usize) -> io::Result<()> {
        let (mut out, mut end) = (Vec::new(), 0);
        for echo in find(&self.held) {
            if echo.range.start >= end && echo.range.end > bytes {
                bytes = bytes.min(echo.range.start);
            } else if echo.range.start >= end {
                out.extend(&self.held[end..echo.range.start]);
                out.extend(echo.shown.as_bytes());
                end = echo.range.end;
            }
        }
        out.extend(&self.held[end..bytes]);
        self.held.drain(..bytes);
        self.out.write_all(&out)
    }
}

impl<W: Write> Write for Masking<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.held.extend(bytes);
        let begun =
            |it: &String| (1..it.len()).rfind(|end| self.held.ends_with(&it.as_bytes()[..*end]));
        let begun = SPELLINGS.read().keys().filter_map(begun).max();
        self.pass_on(self.held.len() - begun.unwrap_or(0))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl<W: Write> Drop for Masking<W> {
    fn drop(&mut self) {
        let _ = self.pass_on(self.held.len());
    }
}
