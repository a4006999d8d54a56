//! Splits the text of an alternative into literal text and placeholders.

use std::ops::RangeInclusive;

use faultbench_checkers::dumps::GROUP;

pub(super) const BUILT_IN: [&str; 3] = ["group", "letters", "unique"];
const FORMS: &str = "{NAME}, {NAME?}, {NAME=} or {NAME*1..3}";

pub(super) type Counts = RangeInclusive<usize>;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Part {
    Text(String),
    Number(RangeInclusive<i64>),
    Letters(Counts),
    Unique,
    Remembered(String),
    /// A rule, by its position.
    Rule(usize, Use),
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Use {
    Once,
    Optional,
    Same,
    Repeated { counts: Counts, separator: String },
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-' || c == '_'
}

pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic()) && text.chars().all(is_in_name)
}

/// `names` are those of the rules, in order.
pub(super) fn parse(text: &str, names: &[&str]) -> Result<Vec<Part>, String> {
    let (mut parts, mut literal, mut rest) = (Vec::new(), String::new(), text);
    while let Some((before, after)) = rest.split_once('{') {
        let inside = after
            .find(['{', '}'])
            .filter(|end| after[*end..].starts_with('}'));
        let found = inside.and_then(|end| Some((placeholder(&after[..end], names)?, end)));
        match (found, before.strip_suffix('\\')) {
            (Some((part, end)), None) => {
                literal += before;
                parts.extend([Part::Text(std::mem::take(&mut literal)), part?]);
                rest = &after[end + 1..];
                continue;
            }
            (Some(_), Some(unescaped)) => literal += unescaped,
            (None, _) => literal += before,
        }
        literal.push('{');
        rest = after;
    }
    parts.push(Part::Text(literal + rest));
    parts.retain(|it| !matches!(it, Part::Text(text) if text.is_empty()));
    Ok(parts)
}

/// `None` if the braces around this text are the store's own syntax.
fn placeholder(inside: &str, names: &[&str]) -> Option<Result<Part, String>> {
    let wrong = |expected: &str| format!("{{{inside}}} is not valid; expected {expected}");
    if inside.contains("..")
        && inside
            .chars()
            .all(|c| c.is_ascii_digit() || "-.".contains(c))
    {
        let expected = || wrong("two 64-bit integers, the lower one first, as in {-1..9}");
        return Some(range(inside).map(Part::Number).ok_or_else(expected));
    }
    let (name, rest) = inside.split_at(inside.find(|c| !is_in_name(c)).unwrap_or(inside.len()));
    let how = match (name, rest) {
        _ if !is_name(name) => return None,
        ("group", "") => return Some(Ok(Part::Text(GROUP.to_owned()))),
        ("unique", "") => return Some(Ok(Part::Unique)),
        ("letters", _) => {
            let lengths = rest.strip_prefix(':').and_then(range).map(Part::Letters);
            return Some(lengths.ok_or_else(|| wrong("{letters:70} or {letters:1..70}")));
        }
        (_, "") => Some(Use::Once),
        (_, "?") => Some(Use::Optional),
        (_, "=") => Some(Use::Same),
        _ => repeated(rest.strip_prefix('*')?),
    };
    Some(
        how.ok_or_else(|| wrong(FORMS))
            .and_then(|how| Ok(Part::Rule(position(name, names)?, how))),
    )
}

pub(super) fn position(name: &str, names: &[&str]) -> Result<usize, String> {
    names.iter().position(|it| *it == name).ok_or_else(|| {
        format!("there is no rule `{name}`; define `rules.{name}`, or correct the name")
    })
}

fn repeated(text: &str) -> Option<Use> {
    let numbers = &text[..text
        .find(|c: char| !c.is_ascii_digit() && c != '.')
        .unwrap_or(text.len())];
    let (counts, separator) = text.split_at(numbers.trim_end_matches('.').len());
    Some(Use::Repeated {
        counts: range(counts).filter(|_| !separator.starts_with(".."))?,
        separator: if separator.is_empty() { " " } else { separator }.to_owned(),
    })
}

fn range<T: std::str::FromStr + PartialOrd>(text: &str) -> Option<RangeInclusive<T>> {
    let (low, high) = text.split_once("..").unwrap_or((text, text));
    Some(low.parse().ok()?..=high.parse().ok()?).filter(|it| !it.is_empty())
}

impl Part {
    /// The rule without which this part cannot be written.
    pub fn needed_rule(&self) -> Option<usize> {
        match self {
            Part::Rule(_, Use::Optional) => None,
            Part::Rule(_, Use::Repeated { counts, .. }) if *counts.start() == 0 => None,
            Part::Rule(rule, _) => Some(*rule),
            _ => None,
        }
    }
}
