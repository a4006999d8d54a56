//! The ways in which a line of text can hold a secret.

use std::ops::Range;
use std::path::Path;

use super::{is_code, is_in_name, is_secret_name, is_telling};

/// In these, a value after `=` or `:` needs no quotes.
const SETTINGS_EXTENSIONS: [&str; 7] = ["yml", "yaml", "conf", "cfg", "cnf", "ini", "properties"];
const SWITCHES: [&str; 10] = [
    "true", "false", "yes", "no", "on", "off", "null", "none", "0", "1",
];
/// Redis's settings, which are also written within other files.
const DIRECTIVES: [&str; 2] = ["requirepass", "masterauth"];
/// In code, a shorter token without digits is more likely one of a parser or a lock.
const TOKEN_CHARS_MIN: usize = 16;

/// A secret follows `lead` in a line that has `in_line`. Both are in lower case.
struct Lead {
    in_line: &'static str,
    lead: &'static str,
    /// A user's name comes first, and ends with this.
    after_name: Option<char>,
}

const fn lead(in_line: &'static str, lead: &'static str, after_name: Option<char>) -> Lead {
    Lead {
        in_line,
        lead,
        after_name,
    }
}

const LEADS: [Lead; 10] = [
    lead("authorization", "bearer ", None),
    lead("authorization", "basic ", None),
    lead("", "identified by ", None),
    lead("sentinel", "auth-pass ", Some(' ')),
    lead("-cli", " -a ", None),
    lead("mysql ", " -p", None),
    lead("mariadb ", " -p", None),
    lead(" on ", " >", None),
    lead("curl", " -u ", Some(':')),
    lead("curl", " --user ", Some(':')),
];

pub(super) struct Line<'a> {
    pub text: &'a str,
    /// In order, and apart from each other.
    pub secrets: Vec<Range<usize>>,
}

#[derive(Default)]
struct Reader {
    is_code: bool,
    has_bare_values: bool,
    is_in_secret_table: bool,
    /// The last line has ended with a name whose value is yet to come.
    is_continued: bool,
}

pub(super) fn lines<'a>(path: &Path, text: &'a str) -> impl Iterator<Item = Line<'a>> + use<'a> {
    let extension = path.extension().unwrap_or_default();
    let mut reader = Reader {
        is_code: is_code(path),
        has_bare_values: SETTINGS_EXTENSIONS.iter().any(|it| extension == *it),
        ..Reader::default()
    };
    text.split_inclusive('\n').map(move |text| {
        let mut secrets = reader.named(text);
        secrets.extend(led(text));
        secrets.retain(|it| is_literal(&text[it.clone()]));
        secrets.sort_by_key(|it| it.start);
        secrets.dedup_by(|later, first| later.start < first.end);
        Line { text, secrets }
    })
}

impl Reader {
    /// The values that follow the name of a secret, and the passwords in URLs.
    fn named(&mut self, text: &str) -> Vec<Range<usize>> {
        if let Some(table) = text
            .trim()
            .strip_prefix('[')
            .and_then(|it| it.strip_suffix(']'))
        {
            self.is_in_secret_table = is_secret_name(table);
        }
        let indent = text.len() - text.trim_start_matches([' ', '\t', '-']).len();
        let is_flag_next = text.trim_start_matches([' ', '"', '\'']).starts_with("--");
        let continued =
            (std::mem::take(&mut self.is_continued) && !is_flag_next).then(|| word(text, indent));
        let mut secrets = Vec::from_iter(continued);
        let mut at = 0;
        while let Some(c) = text[at..].chars().next() {
            let name = text[at..]
                .split(|c| !is_in_name(c))
                .next()
                .unwrap_or_default();
            let is_first = at <= indent;
            at += name.len().max(c.len_utf8());
            if is_secret_name(name) || self.is_in_secret_table && name == "default" {
                let is_token = ["token", "cookie"]
                    .iter()
                    .any(|it| name.to_lowercase().ends_with(it));
                let is_plain_word = |it: &str| !is_telling(it) && it.len() < TOKEN_CHARS_MIN;
                let value = self.value_after(name, text, at, is_first);
                secrets.extend(
                    value.filter(|it| {
                        !(self.is_code && is_token && is_plain_word(&text[it.clone()]))
                    }),
                );
            } else {
                secrets.extend(password_of_user(text, at));
            }
        }
        secrets
    }

    /// The name ends `at`.
    fn value_after(
        &mut self,
        name: &str,
        text: &str,
        at: usize,
        is_first: bool,
    ) -> Option<Range<usize>> {
        let rest = &text[at..];
        let is_flag = name.starts_with("--");
        let is_setting =
            self.has_bare_values && is_first || DIRECTIVES.iter().any(|it| name.ends_with(it));
        let after_name = rest.strip_prefix(['"', '\'']).unwrap_or(rest);
        let gap = after_name.trim_start_matches([' ', '\t']);
        let is_tag = rest.starts_with('>') && text[..at - name.len()].ends_with('<');
        if is_tag || rest.starts_with(":-") {
            return Some(word(text, at + if is_tag { 1 } else { 2 }));
        }
        let value = match gap.strip_prefix(|c| c == '=' || c == ':' || c == ',' && is_flag) {
            Some(value) => value.trim_start_matches([' ', '\t']),
            // As in SQL.
            None if rest.starts_with(" '") && !name.contains('_') => gap,
            None if (is_flag || is_setting)
                && (gap.len() < after_name.len() || gap.trim().is_empty()) =>
            {
                gap
            }
            None => return None,
        };
        self.is_continued = match value.trim() {
            // As in JSON.
            "" if !self.is_code && after_name.len() < rest.len() => true,
            "" | "\\" => is_flag,
            "|" | "|-" | ">" | ">-" => is_setting,
            _ => false,
        };
        let is_joined = rest.starts_with('=') && value.len() + 1 == rest.len();
        let is_variable = is_joined
            && (!name.contains(char::is_lowercase)
                || text[..at - name.len()].ends_with([';', '&', '?']));
        let is_quoted = value.starts_with(['"', '\'']);
        (is_quoted || is_setting || is_flag || is_variable)
            .then(|| word(text, text.len() - value.len()))
    }
}

/// The quoted text or the bare word that begins `at`.
fn word(text: &str, at: usize) -> Range<usize> {
    let rest = &text[at..];
    if let Some(quote) = rest.chars().next().filter(|it| matches!(it, '"' | '\'')) {
        return at + 1..at + 1 + rest[1..].find(quote).unwrap_or(0);
    }
    at..at
        + rest
            .find(|c: char| c.is_whitespace() || "\"';\\<}".contains(c))
            .unwrap_or(rest.len())
}

fn led(text: &str) -> Vec<Range<usize>> {
    let lower = text.to_ascii_lowercase();
    let mut secrets = Vec::new();
    for it in LEADS.iter().filter(|it| lower.contains(it.in_line)) {
        // `-P` is a port, and ` >` also a redirection.
        let searched = if it.lead.starts_with(' ') { text } else { &lower };
        let is_meant = it.lead != " >" || lower.trim_start().starts_with("user ");
        for (at, _) in searched.match_indices(it.lead).filter(|_| is_meant) {
            let at = at + it.lead.len();
            let name = it
                .after_name
                .map_or(Some(0), |end| Some(text[at..].find(end)? + 1));
            secrets.extend(name.map(|bytes| word(text, at + bytes)));
        }
    }
    secrets
}

/// `at` follows the scheme in `scheme://user:password@host`, or the user in `user:password@tcp(…)`.
fn password_of_user(text: &str, at: usize) -> Option<Range<usize>> {
    let is_end = |c: char| c.is_whitespace() || "/\"'".contains(c);
    let Some(rest) = text[at..].strip_prefix("://") else {
        let rest = text[at..].strip_prefix(':')?.split(is_end).next()?;
        return Some(at + 1..at + 1 + rest.find("@tcp(")?);
    };
    let authority = rest.split(is_end).next()?;
    let user = &authority[..authority.rfind('@')?];
    let start = at + "://".len();
    Some(start + user.find(':')? + 1..start + user.len())
}

/// Not a placeholder, a variable, a path or a switch.
fn is_literal(value: &str) -> bool {
    !value.trim().is_empty()
        && !value.starts_with(['$', '{', '[', '/', '-', '|', '>', '%', '=', ','])
        && !SWITCHES.contains(&&*value.to_lowercase())
}
