//! Takes secrets out of options and arguments where these enter the program.
//!
//! The value becomes a [`Secret`], and the text keeps only how that is displayed, which is the
//! placeholder `{secret:NAME}`. Plans, names, journals and reports therefore have no value that
//! they could show. [`exposed`] puts the values back for the programs that need them.

pub(crate) mod echoes;
pub(crate) mod files;
pub(crate) mod forms;
pub(crate) mod names;
pub(crate) mod stored;
pub(crate) mod syntax;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::path::Path;

use faultbench_checkers::history::sorting::sort_few;
use parking_lot::Mutex;

use names::{has_random_word, is_in_name, is_secret_name, may_be_secret_name};
use syntax::Syntax;

const OPENING: &str = "{secret:";
/// A number with fewer digits is a size or a count, whatever its name.
const SECRET_DIGITS_MIN: usize = 4;

/// The secrets that this process was given, by name.
static GIVEN: Mutex<BTreeMap<String, Secret>> = Mutex::new(BTreeMap::new());

/// A password, token or key. `Display` and `Debug` show its placeholder.
#[derive(Clone)]
pub(crate) struct Secret {
    name: String,
    value: String,
}

impl Secret {
    /// Further values with the same name get `NAME-2` and so on. No part of a placeholder is
    /// derived from the value, because a short password can be guessed from its hash.
    fn new(name: &str, value: &str) -> Secret {
        let words = name.split(|c: char| !c.is_ascii_alphanumeric());
        let stem = Vec::from_iter(words.filter(|it| !it.is_empty())).join("-");
        let stem = if stem.is_empty() { "value".to_owned() } else { stem.to_lowercase() };
        let mut secret = Secret {
            name: stem.clone(),
            value: value.to_owned(),
        };
        let mut given = GIVEN.lock();
        for number in 2_u64.. {
            if given.get(&secret.name).is_none_or(|it| it.value == value) {
                break;
            }
            secret.name = format!("{stem}-{number}");
        }
        given.insert(secret.name.clone(), secret.clone());
        echoes::note_given(&secret);
        secret
    }

    fn named(name: &str) -> Option<Secret> {
        let given = GIVEN.lock().get(name).cloned();
        given.or_else(|| Some(Secret::new(name, &from_environment(name)?)))
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn expose(&self) -> &str {
        &self.value
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{OPENING}{}}}", self.name)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The environment variable that can supply the secret with this name.
pub(crate) fn variable(name: &str) -> String {
    format!(
        "FAULTBENCH_SECRET_{}",
        name.to_uppercase().replace('-', "_")
    )
}

/// CI systems set the variable of a secret that they lack to nothing.
fn from_environment(name: &str) -> Option<String> {
    std::env::var(variable(name))
        .ok()
        .filter(|it| !it.is_empty())
}

fn placeholders(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    text.match_indices(OPENING).filter_map(|(at, _)| {
        let rest = &text[at + OPENING.len()..];
        let (name, rest) =
            rest.split_at(rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '-')?);
        (rest.starts_with('}') && !name.is_empty()).then(|| (at..text.len() - rest.len() + 1, name))
    })
}

/// The names in a text's placeholders.
pub(crate) fn names_in(text: &str) -> impl Iterator<Item = &str> {
    placeholders(text).map(|(_, name)| name)
}

/// The secrets that a text's placeholders stand for, as far as they are known.
pub(crate) fn all_in(text: &str) -> impl Iterator<Item = Secret> {
    names_in(text).filter_map(Secret::named)
}

pub(crate) fn is_missing(name: &str) -> bool {
    Secret::named(name).is_none()
}

/// Replaces parts of a text, which come in order. Skips one that overlaps the last.
pub(crate) fn spliced(
    text: &str,
    parts: impl IntoIterator<Item = (Range<usize>, impl AsRef<str>)>,
) -> String {
    let (mut out, mut end) = (String::new(), 0);
    for (range, new) in parts {
        if range.start >= end {
            out.extend([&text[end..range.start], new.as_ref()]);
            end = range.end;
        }
    }
    out + &text[end..]
}

fn filled(text: &str, value: impl Fn(&str) -> Option<String>) -> String {
    spliced(
        text,
        placeholders(text).filter_map(|(range, name)| Some((range, value(name)?))),
    )
}

/// The text with the real values. The placeholder of a missing secret stays.
pub(crate) fn exposed(text: &str) -> String {
    filled(text, |name| Some(Secret::named(name)?.value))
}

/// Like [`exposed`], for placeholders in the strings of a JSON document.
pub(crate) fn exposed_in_json(text: &str) -> String {
    filled(text, |name| Some(as_in_json(Secret::named(name)?.expose())))
}

fn as_in_json(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

/// Whether the whole of a value with this name is a secret.
fn is_secret(name: &str, value: &str) -> bool {
    let is_count = value.len() < SECRET_DIGITS_MIN && value.bytes().all(|it| it.is_ascii_digit());
    let is_named = is_secret_name(name) && !name.starts_with("--no-")
        || may_be_secret_name(name) && has_random_word(value) && !value.contains("://");
    let is_path = || value.contains('/') && Path::new(value).exists();
    (is_named || echoes::is_known(value))
        && !(is_count || forms::is_switch(value) || value.contains(OPENING) || is_path())
}

fn parts_of_value(name: &str, value: &str) -> Vec<Range<usize>> {
    echoes::note_environment();
    if is_secret(name, value) {
        return Vec::from_iter(Some(0..value.len()));
    }
    let parts = forms::secrets(Syntax::Words, value);
    parts
        .filter(|it| !value[it.clone()].contains(OPENING))
        .collect()
}

pub(crate) fn is_in_option(name: &str, value: &str) -> bool {
    !parts_of_value(name, value).is_empty()
}

fn hidden(name: &str, text: &str, parts: Vec<Range<usize>>) -> String {
    let placeholder = |it: Range<usize>| (it.clone(), Secret::new(name, &text[it]).to_string());
    let shown = spliced(text, parts.iter().cloned().map(placeholder));
    if parts.iter().any(|it| it.len() < text.len()) {
        echoes::note_phrase(text, &shown);
    }
    shown
}

/// An option's value with placeholders for its secrets. A URL loses only its password.
pub(crate) fn hide_option(name: &str, value: &str) -> String {
    let shown = hidden(name, value, parts_of_value(name, value));
    echoes::note_phrase(&format!("{name}={value}"), &format!("{name}={shown}"));
    shown
}

/// The words of a command, with placeholders for their secrets.
pub(crate) fn hide_arguments(argv: &[String]) -> Vec<String> {
    change_arguments(argv, hidden)
}

fn replaced(text: &str, parts: Vec<Range<usize>>, stand_in: &str) -> String {
    let text = spliced(text, parts.into_iter().map(|it| (it, stand_in)));
    filled(&echoes::masked(&text), |_| Some(stand_in.to_owned()))
}

/// Like [`hide_option`], with one word for all secrets and no way back.
pub(crate) fn without_value(name: &str, value: &str, stand_in: &str) -> String {
    replaced(value, parts_of_value(name, value), stand_in)
}

/// Like [`hide_arguments`], with one word for all secrets and no way back.
pub(crate) fn without_arguments(argv: &[String], stand_in: &str) -> Vec<String> {
    change_arguments(argv, |_, word, parts| replaced(word, parts, stand_in))
}

/// A generated password may begin with a hyphen.
fn is_flag(word: &str) -> bool {
    word.starts_with("--")
        || word.starts_with('-') && (word.contains('=') || !has_random_word(word))
}

/// `change` gets each word with a name for its secrets, and their places in it.
fn change_arguments(
    argv: &[String],
    change: impl Fn(&str, &str, Vec<Range<usize>>) -> String,
) -> Vec<String> {
    // Some flags, such as the `-a` of redis-cli, are known only together with their program.
    let line = argv.join(" ");
    let in_line = Vec::from_iter(
        forms::led(&line)
            .into_iter()
            .filter(|it| forms::is_literal(Syntax::Words, &line[it.clone()])),
    );
    let (mut start, mut flag) = (0, None);
    let mut shown = Vec::new();
    for word in argv {
        let is_name = |it: &str| it.chars().all(is_in_name);
        let (name, value) = match (flag, word.split_once('=')) {
            (Some(flag), _) if !is_flag(word) && is_secret(flag, word) => (flag, &**word),
            (Some("-u" | "--user"), _) => match word.split_once(':') {
                Some((_, password))
                    if names::is_telling(password)
                        && !password.starts_with("//")
                        && !word.contains(OPENING) =>
                {
                    ("password", password)
                }
                _ => ("argument", &**word),
            },
            // In `PASSWORD=x psql`, which is a script, the value ends at the space.
            (_, Some((name, value)))
                if is_name(name) && (name.starts_with('-') || !value.contains(' ')) =>
            {
                (name, value)
            }
            _ => ("argument", &**word),
        };
        let skipped = word.len() - value.len();
        let parts = parts_of_value(name, value).into_iter();
        let mut parts = Vec::from_iter(parts.map(|it| it.start + skipped..it.end + skipped));
        if parts.is_empty() {
            let own = in_line
                .iter()
                .filter(|it| start <= it.start && it.end <= start + word.len());
            parts.extend(own.map(|it| it.start - start..it.end - start));
            sort_few(&mut parts, |it| it.start);
        }
        shown.push(change(name, word, parts));
        start += word.len() + 1;
        flag = (word.starts_with('-') && is_name(word)).then_some(&**word);
    }
    shown
}

#[cfg(test)]
mod tests;
