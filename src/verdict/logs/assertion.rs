//! Tells apart assertions that fail with the same words, by their site in the source.

use std::fmt;

use super::reports::uncaught_in_java;
use super::traces::{PYTHON_FRAME, Said};
use crate::text::clip::escaped;
use crate::text::pattern;

/// The fixed words of a line never contain this.
const BEFORE_SITE: &str = " @ ";
const IN_C: &str = ": Assertion ";
/// What runtimes say if the program gave no message.
const BARE: [&str; 7] = [
    "AssertionError",
    "java lang AssertionError",
    "assertion left right failed",
    "assertion failed false",
    "called Option unwrap on a None value",
    "explicit panic",
    "internal error entered unreachable code",
];

/// The parts of the reason for a crash.
pub(crate) struct Reason<'a> {
    pub words: &'a str,
    /// From the widest part to the narrowest, as in `log.py:load: assert rows`.
    pub site: Option<&'a str>,
}

impl Reason<'_> {
    pub fn parse(text: &str) -> Reason<'_> {
        match text
            .split_once(BEFORE_SITE)
            .filter(|(words, _)| may_have_site(words))
        {
            Some((words, site)) => Reason {
                words,
                site: Some(site),
            },
            None => Reason {
                words: text,
                site: None,
            },
        }
    }

    /// Whether it has some consecutive words of the other, and the first parts of its site.
    pub fn covers(&self, other: &Reason<'_>) -> bool {
        let has_site = |own| {
            other
                .site
                .is_some_and(|it| format!("{it}:").starts_with(&format!("{own}:")))
        };
        format!(" {} ", other.words).contains(&format!(" {} ", self.words))
            && self.site.is_none_or(has_site)
    }
}

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words)?;
        self.site
            .map_or(Ok(()), |site| write!(f, "{BEFORE_SITE}{site}"))
    }
}

fn may_have_site(words: &str) -> bool {
    BARE.contains(&words)
        || words.split(' ').count() == pattern::MESSAGE_WORDS_MAX
            && pattern::message(words) == words
}

/// Whether the line has the words of every other assertion without a message.
pub(crate) fn is_bare(line: &str) -> bool {
    BARE.contains(&&*pattern::message(uncaught_in_java(line).unwrap_or(line)))
}

/// `None` if the words of `failure` are enough. Line numbers change with every edit, so they are
/// used only where there is nothing else.
pub(super) fn site(failure: &Said<'_>, all: &[Said<'_>]) -> Option<String> {
    let site = if is_bare(failure.line) {
        in_python(failure)
            .or_else(|| in_java(failure))
            .or_else(|| all.iter().find_map(in_rust))
    } else {
        in_c(failure)
    };
    site.map(|it| escaped(&it))
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn in_python(failure: &Said<'_>) -> Option<String> {
    let (path, rest) = failure
        .frame?
        .strip_prefix(PYTHON_FRAME)?
        .split_once("\", line ")?;
    let (line, function) = rest.split_once(", in ")?;
    // The other lines of a long statement are not kept.
    let source = failure
        .source
        .map(str::trim)
        .filter(|it| !it.ends_with(['(', '\\']));
    let detail = source.map_or(line.to_owned(), |it| format!(" {it}"));
    Some(format!("{}:{function}:{detail}", file_name(path)))
}

fn in_java(failure: &Said<'_>) -> Option<String> {
    let (method, place) = failure
        .frame_below?
        .trim()
        .strip_prefix("at ")?
        .split_once('(')?;
    let line = place.trim_end_matches(')').split_once(':');
    Some(line.map_or(method.to_owned(), |(_, line)| format!("{method}:{line}")))
}

fn in_rust(report: &Said<'_>) -> Option<String> {
    let mut parts = report.line.split_once("panicked at ")?.1.split(':');
    Some(format!("{}:{}", file_name(parts.next()?), parts.next()?))
}

/// The line has the expression, but a long signature leaves no room for it among the words.
fn in_c(failure: &Said<'_>) -> Option<String> {
    let expression = failure
        .line
        .split_once(IN_C)?
        .1
        .strip_prefix(['`', '\''])?
        .rsplit_once("' failed")?
        .0;
    may_have_site(&pattern::message(failure.line)).then(|| expression.to_owned())
}
