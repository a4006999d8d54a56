//! As much of a file's language as it takes to tell its values from its code.

use std::ops::Range;
use std::path::Path;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    /// An option's value or an argument.
    Words,
    /// A value is in a string, and anything else is an expression.
    Code {
        comment: &'static str,
    },
    Shell,
    /// A value needs no quotes.
    Settings,
    /// A value has quotes or tags, and may be text in another language.
    Data,
    Unknown,
}

impl Syntax {
    pub fn of(path: &Path, text: &str) -> Syntax {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let interpreter = text.lines().next().and_then(|it| it.strip_prefix("#!"));
        match name.rsplit_once('.').map_or("", |it| it.1) {
            "py" | "rb" | "pl" | "ex" | "exs" => Syntax::Code { comment: "#" },
            "go" | "rs" | "js" | "mjs" | "cjs" | "ts" | "c" | "h" | "cc" | "cpp" | "java"
            | "kt" | "cs" | "zig" | "php" => Syntax::Code { comment: "//" },
            "lua" => Syntax::Code { comment: "--" },
            "sh" | "bash" => Syntax::Shell,
            "yml" | "yaml" | "conf" | "cfg" | "cnf" | "ini" | "properties" => Syntax::Settings,
            "toml" | "json" | "xml" | "sql" => Syntax::Data,
            _ => match interpreter {
                Some(line) if line.split(' ').any(|it| it.ends_with("sh")) => Syntax::Shell,
                Some(_) => Syntax::Code { comment: "#" },
                None => Syntax::Unknown,
            },
        }
    }

    pub fn is_program(self) -> bool {
        matches!(self, Syntax::Code { .. } | Syntax::Shell)
    }
}

/// The parts of a text that can hold a value: the strings and comments of code, and all of any
/// other text.
pub(crate) struct Literals(Vec<Range<usize>>);

impl Literals {
    pub fn of(syntax: Syntax, text: &str) -> Literals {
        let Syntax::Code { comment } = syntax else {
            return Literals(Vec::from_iter(Some(0..text.len())));
        };
        let (bytes, mut at, mut found) = (text.as_bytes(), 0, Vec::new());
        while at < bytes.len() {
            let rest = &bytes[at..];
            let (opening, closing) = match rest {
                [b'"', b'"', b'"', ..] | [b'\'', b'\'', b'\'', ..] => (3, &rest[..3]),
                [b'"' | b'\'' | b'`', ..] => (1, &rest[..1]),
                [b'/', b'*', ..] => (2, &b"*/"[..]),
                _ if rest.starts_with(comment.as_bytes()) => (comment.len(), &b"\n"[..]),
                _ => {
                    at += 1;
                    continue;
                }
            };
            let ends_with_line = closing == b"\"" || closing == b"'";
            let mut end = at + opening;
            while end < bytes.len()
                && !bytes[end..].starts_with(closing)
                && !(ends_with_line && bytes[end] == b'\n')
            {
                end += if bytes[end] == b'\\' { 2 } else { 1 };
            }
            found.push(at + opening..end.min(bytes.len()));
            at = end + closing.len();
        }
        Literals(found)
    }

    /// The pieces of a part that are in literals.
    pub fn within(&self, part: Range<usize>) -> impl Iterator<Item = Range<usize>> {
        let Range { start, end } = part;
        let later = &self.0[self.0.partition_point(|it| it.end <= start)..];
        later
            .iter()
            .take_while(move |it| it.start < end)
            .map(move |it| it.start.max(start)..it.end.min(end))
    }

    pub fn contain(&self, part: &Range<usize>) -> bool {
        self.within(part.clone()).next().as_ref() == Some(part)
    }
}
