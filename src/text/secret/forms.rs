//! The ways in which a line of text can hold a secret.

use std::collections::BTreeSet;
use std::ops::Range;

use faultbench_checkers::history::sorting::sort_few;
use memchr::memmem;

use super::names::{has_random_word, is_in_name, is_secret_name, is_telling};
use super::syntax::{Literals, Syntax};

/// A line with none of these has no secret, unless it continues one. They are in lower case.
const HINTS: [&str; 15] = [
    "pass",
    "pw",
    "secret",
    "token",
    "auth",
    "cookie",
    "key",
    "cred",
    "licen",
    "@",
    "identified by",
    "-cli",
    " -p",
    " >",
    "curl",
];
/// A longer line of a file is not searched, since the time grows with the square of its length.
pub(crate) const LINE_BYTES_MAX: usize = 4096;
/// What comes between a name and its quoted value in code, without spaces, quotes and brackets.
const ASSIGNMENTS: [&str; 13] = [
    "=",
    ":=",
    "=>",
    "=b",
    "=r",
    ":str=",
    ":&str=",
    ":string=",
    "string=",
    "or",
    "||",
    "??",
    ".unwrap_or",
];
/// The ends of functions that take a name and its default value.
const LOOKUPS: [&str; 5] = ["get(", "env(", "fetch(", "default(", "property("];
const CHOICE_LISTS_MAX: usize = 64;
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

struct Reader {
    syntax: Syntax,
    is_in_secret_table: bool,
    /// The last line has ended with a name whose value is yet to come.
    is_continued: bool,
}

pub(crate) struct Line<'a> {
    pub text: &'a str,
    /// Its position in the whole text.
    pub start: usize,
    pub has_hint: bool,
}

pub(crate) fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    let lower = text.to_ascii_lowercase();
    let mut hints = Vec::from_iter(
        HINTS
            .iter()
            .flat_map(|it| memmem::find_iter(lower.as_bytes(), it)),
    );
    hints.sort_unstable();
    let mut end = 0;
    text.split_inclusive('\n').map(move |text| {
        let start = end;
        end += text.len();
        let next = hints.get(hints.partition_point(|it| *it < start));
        Line {
            text,
            start,
            has_hint: next.is_some_and(|it| *it < end),
        }
    })
}

/// The secrets of a text, in order and apart from each other.
pub(crate) fn secrets(syntax: Syntax, text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut reader = Reader {
        syntax,
        is_in_secret_table: false,
        is_continued: false,
    };
    let found = lines(text).flat_map(
        move |Line {
                  text,
                  start,
                  has_hint,
              }| {
            let mut secrets = Vec::new();
            let is_short = text.len() <= LINE_BYTES_MAX || syntax == Syntax::Words;
            if is_short && (has_hint || reader.is_continued || reader.is_in_secret_table) {
                secrets = reader.named(text);
                secrets.extend(led(text));
            }
            secrets.retain(|it| is_literal(syntax, &text[it.clone()]));
            sort_few(&mut secrets, |it| it.start);
            secrets.dedup_by(|later, first| later.start < first.end);
            secrets
                .into_iter()
                .map(move |it| start + it.start..start + it.end)
        },
    );
    // The default of an option with a list of choices is no secret.
    let lists = memmem::find_iter(text.as_bytes(), "choices").take(CHOICE_LISTS_MAX);
    let lists = lists.filter_map(|at| text[at..].split_once(']')?.0.split_once('['));
    let choices = BTreeSet::from_iter(lists.flat_map(|it| it.1.split(['"', '\''])));
    let found = found.filter(move |it| !choices.contains(&text[it.clone()]));
    let mut literals = None;
    found.filter(move |it| {
        literals
            .get_or_insert_with(|| Literals::of(syntax, text))
            .contain(it)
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
            let is_default = self.is_in_secret_table && name == "default";
            if !name.is_empty()
                && is_secret_name(name.trim_end_matches(".default").trim_end_matches("-bin"))
                && !name.starts_with("--no-")
                || is_default
            {
                let value = self.value_after(name, text, at, is_first);
                let value = match self.syntax {
                    Syntax::Code { .. } | Syntax::Data => {
                        assigned(text, at - name.len()..at).or(value)
                    }
                    _ => value,
                };
                secrets.extend(value.filter(|it| {
                    !(self.syntax.is_program() && is_constant(name, &text[it.clone()]))
                }));
            } else if name.to_ascii_lowercase().ends_with("authorization") {
                secrets.extend(
                    assigned(text, at - name.len()..at).and_then(|it| credentials(text, it)),
                );
            }
            secrets.extend(password_of_user(text, at));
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
        let begins_setting = is_first && matches!(self.syntax, Syntax::Settings | Syntax::Unknown);
        let is_setting = begins_setting || DIRECTIVES.iter().any(|it| name.ends_with(it));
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
            "" if !self.syntax.is_program() && after_name.len() < rest.len() => true,
            "" | "\\" => is_flag,
            "|" | "|-" | ">" | ">-" => is_setting,
            _ => false,
        };
        let is_joined = rest.starts_with('=') && value.len() + 1 == rest.len();
        let before = &text[..at - name.len()];
        let mut found = word(text, text.len() - value.len());
        let is_variable = is_joined
            && (!name.contains(char::is_lowercase)
                || before.ends_with([';', '&', '?'])
                || self.syntax == Syntax::Words
                || self.syntax == Syntax::Shell && is_first);
        let is_header = self.syntax == Syntax::Words && rest.starts_with(": ");
        if value.starts_with(['"', '\'']) {
            return Some(found);
        } else if gap.starts_with(',') && self.syntax != Syntax::Settings {
            return None;
        } else if before.ends_with(['&', '?']) {
            found.end = text[found.clone()]
                .find('&')
                .map_or(found.end, |it| found.start + it);
        } else if begins_setting && !is_flag && gap.starts_with(['=', ':']) {
            found.end = found.start + value.split(" #").next()?.trim_end().len();
        }
        (is_setting || is_flag || is_variable || is_header).then_some(found)
    }
}

/// The secret part of an `authorization` header, which has any scheme or, as often in gRPC, none.
fn credentials(text: &str, value: Range<usize>) -> Option<Range<usize>> {
    let last = text[value.clone()].rsplit(' ').next()?;
    has_random_word(last).then(|| value.end - last.len()..value.end)
}

/// Whether a value in a program is rather a field's name, or a token of a parser or a lock.
fn is_constant(name: &str, value: &str) -> bool {
    let name = name.trim_start_matches('-').to_lowercase();
    let is_token = ["token", "cookie"].iter().any(|it| name.ends_with(it));
    let is_plain = !(is_telling(value) && value.contains(char::is_numeric));
    name.eq_ignore_ascii_case(value) || is_token && is_plain && value.len() < TOKEN_CHARS_MIN
}

/// The quoted value or default that code gives to a name.
fn assigned(text: &str, name: Range<usize>) -> Option<Range<usize>> {
    let quotes = ['"', '\''];
    let is_quoted = text[name.end..].starts_with(quotes);
    let from = name.end + usize::from(is_quoted);
    let quote = from + text[from..].find(quotes)?;
    let between = text[from..quote].replace([' ', '(', ')', '[', ']'], "");
    let call = text[..name.start].trim_end_matches(quotes).to_lowercase();
    let is_assigned = ASSIGNMENTS.contains(&&*between) && !text[..quote].ends_with('[')
        || between.ends_with("default=")
        || is_quoted
            && text[from..quote].trim() == ","
            && LOOKUPS.iter().any(|it| call.ends_with(it));
    is_assigned.then(|| word(text, quote))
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

pub(super) fn led(text: &str) -> Vec<Range<usize>> {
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
    let start = at + "://".len();
    let mut authority = rest.split(is_end).next()?;
    // What follows the colon is no port, so it is a password with a character that needs escaping.
    let is_port = |it: &str| !it.starts_with(char::is_alphabetic);
    if !authority.contains(['@', '[', '{'])
        && authority.split_once(':').is_some_and(|it| !is_port(it.1))
    {
        authority = rest.split(char::is_whitespace).next()?;
    }
    let user = &authority[..authority.rfind('@')?];
    if user.starts_with(super::OPENING) {
        return None;
    }
    let name = user
        .find(':')
        .map(|it| it + 1)
        .or(has_random_word(user).then_some(0))?;
    Some(start + name..start + user.len())
}

pub(super) fn is_switch(value: &str) -> bool {
    SWITCHES.iter().any(|it| it.eq_ignore_ascii_case(value))
}

/// Not a placeholder, a variable, a path or a switch.
pub(super) fn is_literal(syntax: Syntax, value: &str) -> bool {
    let is_escaped = syntax == Syntax::Words
        && value.starts_with(['$', '%'])
        && (value.starts_with('%') || has_random_word(value));
    !value.trim().is_empty()
        && (is_escaped
            || !value.starts_with(['$', '{', '[', '/', '-', '|', '>', '%', '=', ',', '`']))
        && !["./", "../"].iter().any(|it| value.starts_with(it))
        && !is_switch(value)
}
