//! A command as it stands in a README: one string, with a shell's quotes.

use std::path::Path;

use serde::Deserialize;

use super::Argv;
use crate::targets::template::Template;

/// Files that a store reads. Any other file may be data that an earlier try has left there.
const INPUT_EXTENSIONS: [&str; 25] = [
    "py",
    "js",
    "mjs",
    "cjs",
    "ts",
    "rb",
    "pl",
    "php",
    "lua",
    "exs",
    "jar",
    "dll",
    "sh",
    "toml",
    "yaml",
    "yml",
    "conf",
    "cfg",
    "ini",
    "properties",
    "xml",
    "env",
    "pem",
    "crt",
    "key",
];
const OPERATORS: &str = "|&;<>()\n";

#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a command as one string, or as a list of words"
)]
pub(crate) enum CommandLine {
    Line(String),
    Words(Vec<String>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Word {
    /// With its quotes.
    pub typed: String,
    pub text: String,
    /// It has a variable or a pattern, which a shell must expand.
    is_expanded: bool,
    has_operator: bool,
}

impl CommandLine {
    /// Leaves out what only sends a server to the background, and its output to a file.
    pub(crate) fn words(&self) -> Result<Vec<Word>, String> {
        let mut words = match self {
            CommandLine::Line(line) => split(line)?,
            CommandLine::Words(words) => return Ok(words.iter().map(|w| Word::of(w)).collect()),
        };
        if words.first().is_some_and(|word| word.typed == "nohup") {
            words.remove(0);
        }
        loop {
            let kept = match &words[..] {
                [kept @ .., last] if last.typed == "&" => kept,
                [kept @ .., operator, _] if operator.redirection() == Some("") => kept,
                [kept @ .., last] if last.redirection().is_some() => kept,
                _ => return Ok(words),
            };
            words.truncate(kept.len());
        }
    }
}

impl Word {
    fn of(text: &str) -> Word {
        Word {
            typed: crate::text::shell::quote(text),
            text: text.to_owned(),
            ..Word::default()
        }
    }

    /// What follows the `>`, if the word redirects output.
    fn redirection(&self) -> Option<&str> {
        let operator = self.typed.trim_start_matches(['1', '2', '&']);
        Some(operator.strip_prefix('>')?.trim_start_matches('>'))
    }

    pub(crate) fn is_assignment(&self) -> bool {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let name = self.typed.split_once('=').map(|(name, _)| name);
        name.is_some_and(|name| !name.is_empty() && name.chars().all(is_plain))
    }

    /// The option with its `=`, and the value, of a word such as `--dir=/tmp`.
    pub(crate) fn option_and_value(&self) -> (&str, &str) {
        let at = self.text.find('=').map_or(0, |at| at + 1);
        self.text.split_at(at)
    }

    /// A node runs in `{data}`, but its authors start it in the directory of their project.
    fn relocated(&self, previous: &str, dir: &Path) -> Word {
        if self.is_expanded || self.has_operator {
            return self.clone();
        }
        let (option, value) = self.option_and_value();
        let is_class_path = ["-cp", "-classpath", "--class-path"].contains(&previous);
        let is_settings = format!("{previous} {option}")
            .to_lowercase()
            .contains("conf");
        let relocate = |path: &str| {
            let home = std::env::home_dir().unwrap_or_default();
            match path.strip_prefix("~/") {
                Some(rest) if is_class_path || is_input(&home.join(rest), is_settings) => {
                    home.join(rest).display().to_string()
                }
                Some(rest) => format!("{{data}}/{rest}"),
                None if path.starts_with(['/', '{']) => path.to_owned(),
                None if is_class_path || is_input(&dir.join(path), is_settings) => {
                    format!("{{dir}}/{}", path.trim_start_matches("./"))
                }
                None => path.to_owned(),
            }
        };
        let value = if is_class_path {
            Vec::from_iter(value.split(':').map(relocate)).join(":")
        } else {
            relocate(value)
        };
        let text = format!("{option}{value}");
        if text == self.text {
            self.clone()
        } else if self.is_assignment() {
            let typed = format!("{option}{}", Word::of(&value).typed);
            Word {
                typed,
                ..Word::of(&text)
            }
        } else {
            Word::of(&text)
        }
    }
}

fn is_input(path: &Path, is_settings: bool) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str());
    let is_known = extension.is_some_and(|extension| INPUT_EXTENSIONS.contains(&extension));
    path.metadata()
        .is_ok_and(|file| file.is_file() && (is_settings || is_known || is_executable(&file)))
}

#[cfg(unix)]
fn is_executable(file: &std::fs::Metadata) -> bool {
    std::os::unix::fs::PermissionsExt::mode(&file.permissions()) & 0o111 != 0
}

#[cfg(not(unix))]
fn is_executable(_: &std::fs::Metadata) -> bool {
    false
}

/// The program and its arguments. The program is a shell if the words need one. `dir` is the
/// directory of the target file.
pub(super) fn argv(words: &[Word], dir: &Path) -> Argv {
    let previous = [""].into_iter().chain(words.iter().map(|word| &*word.text));
    let relocated = |(word, previous): (&Word, &str)| word.relocated(previous, dir);
    let words = Vec::from_iter(words.iter().zip(previous).map(relocated));
    let has_assignment = words.first().is_some_and(Word::is_assignment);
    let line = Vec::from_iter(words.iter().map(|word| &*word.typed)).join(" ");
    let script = if words.iter().any(|word| word.has_operator) {
        line
    } else if has_assignment {
        format!("exec env {line} \"$@\"")
    } else if words.iter().any(|word| word.is_expanded) {
        format!("exec {line} \"$@\"")
    } else {
        return words.iter().map(|word| Template::of(&word.text)).collect();
    };
    ["sh", "-c", &script, "sh"].map(Template::of).into()
}

/// Splits a line as a POSIX shell does, but expands nothing.
fn split(line: &str) -> Result<Vec<Word>, String> {
    let (mut words, mut word, mut quote) = (Vec::new(), Word::default(), None);
    let mut chars = line.trim().chars().peekable();
    while let Some(c) = chars.next() {
        match (quote, c) {
            (None, ' ' | '\t') => {
                if !word.typed.is_empty() {
                    words.push(std::mem::take(&mut word));
                }
                continue;
            }
            (None, '#') if word.typed.is_empty() => {
                while chars.next_if(|next| *next != '\n').is_some() {}
                continue;
            }
            (None | Some('"'), '\\') => {
                let escaped = chars.next().ok_or("it ends with a backslash")?;
                if quote.is_some() && !"$`\"\\\n".contains(escaped) {
                    word.text.push(c);
                }
                if escaped != '\n' {
                    word.typed.extend([c, escaped]);
                    word.text.push(escaped);
                }
                continue;
            }
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), _) if c == open => quote = None,
            _ => {
                word.is_expanded |= quote != Some('\'') && "$`".contains(c);
                word.is_expanded |= quote.is_none() && c == '*' && !word.text.contains(':');
                word.has_operator |= quote.is_none() && OPERATORS.contains(c);
                word.text.push(c);
            }
        }
        word.typed.push(c);
    }
    if let Some(open) = quote {
        return Err(format!("its quote {open} is not closed"));
    }
    if !word.typed.is_empty() {
        words.push(word);
    }
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(line: &str, dir: &Path) -> Vec<String> {
        let words = CommandLine::Line(line.to_owned()).words().unwrap();
        let argv = argv(&words, dir);
        argv.iter().map(|word| word.render(|_| None)).collect()
    }

    #[test]
    fn a_line_becomes_the_words_that_a_shell_would_pass() {
        let dir = tempfile::tempdir().unwrap();
        for file in ["kv.py", "old.db", "n1.json"] {
            std::fs::write(dir.path().join(file), "").unwrap();
        }
        for (line, expected) in [
            (r#"kv 'a b' "c\"\d" '' e\ f"#, r#"kv|a b|c"\d||e f"#),
            ("kv \\\n  --id {n} # the first", "kv|--id|{n}"),
            ("nohup kv -x > n1.log 2>&1 &", "kv|-x"),
            (
                "python3 kv.py --db old.db",
                "python3|{dir}/kv.py|--db|old.db",
            ),
            ("kv --state n1.json", "kv|--state|n1.json"),
            ("kv --config=n1.json", "kv|--config={dir}/n1.json"),
            ("kv ~/no-such-node", "kv|{data}/no-such-node"),
            ("java -cp out:lib/* Kv", "java|-cp|{dir}/out:{dir}/lib/*|Kv"),
            (
                "$BIN/kv kv.py",
                "sh|-c|exec $BIN/kv '{dir}/kv.py' \"$@\"|sh",
            ),
            ("ID=1 kv", "sh|-c|exec env ID=1 kv \"$@\"|sh"),
            ("mkdir -p a && kv", "sh|-c|mkdir -p a && kv|sh"),
        ] {
            assert_eq!(rendered(line, dir.path()).join("|"), expected);
        }
    }

    #[test]
    fn an_open_quote_is_refused() {
        assert!(split("kv 'a").unwrap_err().contains("not closed"));
        assert!(split("kv \\").is_err());
    }
}
