//! The names that secrets usually have, and what their values look like.

/// The ends of names, without their punctuation.
const SECRET_NAMES: [&str; 16] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "requirepass",
    "masterauth",
    "apikey",
    "accesskey",
    "secretkey",
    "privatekey",
    "authkey",
    "masterkey",
    "cookie",
    "encryptionkey",
    "signingkey",
];
/// Parts of names that harmless settings have too.
const DOUBTFUL_PARTS: [&str; 8] = [
    "passw",
    "secret",
    "token",
    "credential",
    "creds",
    "licence",
    "license",
    "authorization",
];
/// A shorter secret would also be found where it is none.
const TELLING_CHARS_MIN: usize = 6;
/// A secret of this length is telling even if it has only small letters.
const LONG_CHARS_MIN: usize = 12;
const RANDOM_CHARS_MIN: usize = 8;

pub(crate) fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '-' | '.')
}

fn last_word(name: &str) -> &str {
    name.rsplit(['_', '-', '.']).next().unwrap_or_default()
}

pub(crate) fn is_secret_name(name: &str) -> bool {
    if name == "PWD" {
        return false;
    }
    let name = name.to_lowercase();
    let (last, joined) = (last_word(&name), name.replace(['_', '-'], ""));
    SECRET_NAMES.iter().any(|it| joined.ends_with(it))
        || last == "pwd"
        || last != name && ["pass", "pw"].contains(&last)
}

/// Whether a value with this name is a secret if it [looks like one](has_random_word).
pub(crate) fn may_be_secret_name(name: &str) -> bool {
    let lower = name.to_lowercase();
    is_secret_name(name)
        || ["key", "auth", "pass", "pw"].contains(&last_word(&lower))
        || DOUBTFUL_PARTS.iter().any(|it| lower.contains(it))
}

/// Whether a text has a long word of both letters and digits.
pub(crate) fn has_random_word(text: &str) -> bool {
    text.split(|c: char| !c.is_ascii_alphanumeric())
        .any(|word| {
            word.len() >= RANDOM_CHARS_MIN
                && word.contains(char::is_alphabetic)
                && word.contains(char::is_numeric)
        })
}

/// Whether a value cannot be mistaken for an ordinary word or number.
pub(crate) fn is_telling(value: &str) -> bool {
    let is_ordinary = |c: char| c.is_lowercase() || "-_. ".contains(c);
    let is_mixed = value.contains(char::is_alphabetic)
        && !value.chars().skip(1).all(is_ordinary)
        && !value.chars().all(char::is_uppercase);
    value.len() >= LONG_CHARS_MIN || value.len() >= TELLING_CHARS_MIN && is_mixed
}
