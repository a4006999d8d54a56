//! Interpolation, such as `${TAG:-latest}`, and the files that define variables.

use std::collections::{BTreeMap, BTreeSet};

use super::yaml::{EXPANDED_BYTES_MAX, Node, Value};

const NESTING_LEVELS_MAX: usize = 16;

pub type Values = BTreeMap<String, String>;

/// A name and its value.
type Assignment = (String, String);

/// The variables of one compose project.
#[derive(Default)]
pub struct Variables {
    /// From the target file. They override the shell's.
    pub fixed: Values,
    pub shell: Values,
    /// From `.env`. The shell's override them.
    pub defaults: Values,
    /// The shell's variables that were looked up.
    pub from_shell: Values,
    /// The variables that were used without a value or a default.
    pub unset: BTreeSet<String>,
    /// How much text the variables have produced.
    pub bytes: usize,
}

impl Variables {
    pub fn get(&mut self, name: &str) -> Option<String> {
        if let Some(value) = self.fixed.get(name) {
            return Some(value.clone());
        }
        let shell = self.shell.get(name).cloned();
        let used = shell.clone().map(|value| (name.to_owned(), value));
        self.from_shell.extend(used);
        shell.or_else(|| self.defaults.get(name).cloned())
    }

    /// Interpolates all values below `node`. Keys stay as they are.
    pub fn fill(&mut self, node: &mut Node) -> Result<(), String> {
        match &mut node.value {
            Value::Null => Ok(()),
            Value::Text(text) => {
                let filled = self.expand(text, &Values::new(), 0);
                *text = filled.map_err(|problem| format!("line {}: {problem}", node.line))?;
                Ok(())
            }
            Value::List(items) => items.iter_mut().try_for_each(|item| self.fill(item)),
            Value::Map(all) => all.iter_mut().try_for_each(|it| self.fill(&mut it.node)),
        }
    }

    /// Interpolates `text`. `local` holds the values of variables that the project does not define.
    pub fn expand(&mut self, text: &str, local: &Values, level: usize) -> Result<String, String> {
        if level > NESTING_LEVELS_MAX {
            return Err(format!(
                "variables are nested more than {NESTING_LEVELS_MAX} levels deep"
            ));
        }
        let mut out = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            out += before;
            let (name, after_name) = split_name(after);
            if let Some(after) = after.strip_prefix('{') {
                let end = closing_brace(after).ok_or_else(|| malformed(text))?;
                out += &self.substitute(&after[..end], local, level)?;
                rest = &after[end + 1..];
            } else if name.is_empty() {
                out.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
            } else {
                out += &self.substitute(name, local, level)?;
                rest = after_name;
            }
        }
        Ok(out + rest)
    }

    /// The value of what stands between `${` and `}`.
    fn substitute(&mut self, inner: &str, local: &Values, level: usize) -> Result<String, String> {
        let (name, rest) = split_name(inner);
        let value = self.get(name).or_else(|| local.get(name).cloned());
        self.bytes += value.as_ref().map_or(0, String::len);
        if self.bytes > EXPANDED_BYTES_MAX {
            return Err(format!(
                "the variables expand to more than {EXPANDED_BYTES_MAX} bytes"
            ));
        }
        let (value, operation) = match rest.strip_prefix(':') {
            Some(operation) => (value.filter(|value| !value.is_empty()), operation),
            None => (value, rest),
        };
        match (operation.split_at_checked(1), value) {
            _ if name.is_empty() => Err(malformed(&format!("${{{inner}}}"))),
            (_, None) if rest.is_empty() => {
                self.unset.insert(name.to_owned());
                Ok(String::new())
            }
            (_, Some(value)) if rest.is_empty() => Ok(value),
            (Some(("-" | "?", _)), Some(value)) => Ok(value),
            (Some(("-", other)), None) | (Some(("+", other)), Some(_)) => {
                self.expand(other, local, level + 1)
            }
            (Some(("+", _)), None) => Ok(String::new()),
            (Some(("?", why)), None) => {
                let why = self.expand(why, local, level + 1)?;
                let colon = if why.is_empty() { "" } else { ": " };
                Err(format!(
                    "set the variable {name}, in the environment or in `.env`{colon}{why}"
                ))
            }
            _ => Err(malformed(&format!("${{{inner}}}"))),
        }
    }

    /// Parses `.env` or an `env_file`. Values may refer to `local` and to earlier lines.
    pub fn parse_file(&mut self, text: &str, local: &Values) -> Result<Values, String> {
        let (mut known, mut values) = (local.clone(), Values::new());
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let (assigned, after) = self.assignment(rest, &known).map_err(|problem| {
                let before = &text[..text.len() - rest.len()];
                format!("line {}: {problem}", before.matches('\n').count() + 1)
            })?;
            known.extend(assigned.clone());
            values.extend(assigned);
            rest = after.trim_start();
        }
        Ok(values)
    }

    /// Reads one assignment or comment, and returns the text after it.
    fn assignment<'a>(
        &mut self,
        text: &'a str,
        known: &Values,
    ) -> Result<(Option<Assignment>, &'a str), String> {
        let (line, after_line) = text.split_once('\n').unwrap_or((text, ""));
        if line.starts_with('#') {
            return Ok((None, after_line));
        }
        let end = line.find(['=', ':']);
        let name = line[..end.unwrap_or(line.len())].trim();
        let exported = name.strip_prefix("export");
        let exported = exported.filter(|name| name.starts_with(char::is_whitespace));
        let name = exported.unwrap_or(name).trim().to_owned();
        let is_plain = |c: char| c.is_alphanumeric() || "_.-[]".contains(c);
        if name.is_empty() || !name.chars().all(is_plain) {
            return Err("expected NAME=VALUE".to_owned());
        }
        let Some(end) = end else {
            return Ok((self.get(&name).map(|value| (name, value)), after_line));
        };
        let value = text[end + 1..].trim_start_matches([' ', '\t']);
        let (value, after) = match value.split_at_checked(1) {
            Some(("'", value)) => quoted(value, '\'')?,
            Some(("\"", value)) => {
                let (value, after) = quoted(value, '"')?;
                (self.expand(&value, known, 0)?, after)
            }
            _ => {
                let value = line[end + 1..].trim_start();
                let value = value.split_once(" #").map_or(value, |(value, _)| value);
                (self.expand(value.trim_end(), known, 0)?, after_line)
            }
        };
        Ok((Some((name, value)), after))
    }
}

/// Reads up to the closing quote. Within single quotes, only the quote itself can be escaped.
fn quoted(text: &str, quote: char) -> Result<(String, &str), String> {
    let mut out = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c == quote {
            return Ok((out, chars.as_str()));
        }
        match (c == '\\').then(|| chars.next()).flatten() {
            None => out.push(c),
            Some(next) if next == quote => out.push(quote),
            Some(next) if quote == '\'' => out.extend([c, next]),
            Some('$') => out += "$$",
            Some(next) => match "abfnrtv\\".find(next) {
                Some(at) => out.push(b"\x07\x08\x0c\n\r\t\x0b\\"[at].into()),
                None => out.extend([c, next]),
            },
        }
    }
    Err(format!("the closing {quote} is missing"))
}

/// Splits off a leading variable name, which may be empty.
fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|c: char| c.is_ascii_digit()) {
        return ("", text);
    }
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    text.split_at(end.unwrap_or(text.len()))
}

/// Finds the brace that matches an opening one before `text`, or else the last one.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    let matching = text.bytes().position(|byte| {
        open += i32::from(byte == b'{') - i32::from(byte == b'}');
        open == 0
    });
    matching.or_else(|| text.rfind('}'))
}

fn malformed(text: &str) -> String {
    format!(
        "cannot interpolate {text:?}; expected ${{NAME}} or ${{NAME:-DEFAULT}}, or $$ for a \
         literal $"
    )
}
