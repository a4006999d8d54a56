//! Recognizes keys, passwords and files of environment values, by their usual names and forms.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use memchr::memmem;

/// Takes the place of every secret, so that a server and its clients still agree.
pub(super) const STAND_IN: &str = "left-out";
pub(super) const NAMED_AS_SECRET: &str =
    "it is named as a key, a secret or a file of environment values";

const KEY_EXTENSIONS: [&str; 8] = [
    "key", "p12", "pfx", "jks", "keystore", "keytab", "creds", "kdbx",
];
const KEY_NAMES: [&str; 10] = [
    "id_rsa",
    "id_ecdsa",
    "id_ed25519",
    "netrc",
    "pgpass",
    "htpasswd",
    "npmrc",
    "pypirc",
    "credentials",
    "keyfile",
];
/// The ends of names, without their punctuation.
const SECRET_NAMES: [&str; 14] = [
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
];
/// In these, a value needs no quotes.
const SETTINGS_EXTENSIONS: [&str; 7] = ["yml", "yaml", "conf", "cfg", "cnf", "ini", "properties"];
const SWITCHES: [&str; 9] = ["true", "false", "yes", "no", "on", "off", "null", "0", "1"];
/// A secret of letters and digits that is this long is also replaced where it has no name.
const TELLING_CHARS_MIN: usize = 6;

pub(crate) fn is_secret_name(name: &str) -> bool {
    let name = name.to_lowercase();
    let last = name.rsplit(['_', '-', '.']).next().unwrap_or_default();
    let joined = name.replace(['_', '-'], "");
    SECRET_NAMES.iter().any(|it| joined.ends_with(it))
        || last != name && ["pass", "pwd"].contains(&last)
}

/// An error says why the file must stay behind.
pub(super) fn check_name(path: &Path) -> Result<(), String> {
    let name = path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let parts = Vec::from_iter(name.split('.'));
    let extension = parts.last().copied().unwrap_or_default();
    let is_code = ["py", "go", "rs", "sh", "js", "rb", "c", "java"].contains(&extension);
    let is_secret =
        |part: &&str| KEY_NAMES.contains(part) || is_secret_name(part.trim_end_matches('s'));
    let in_folder = path
        .parent()
        .and_then(Path::file_name)
        .is_some_and(|it| it == "secrets" || it == ".ssh");
    if parts[1..].contains(&"env") {
        Err("it has environment values".to_owned())
    } else if KEY_EXTENSIONS.contains(&extension)
        || !is_code && parts.iter().any(is_secret)
        || in_folder
    {
        Err("its name is that of a key or a secret".to_owned())
    } else {
        Ok(())
    }
}

pub(super) fn check_contents(bytes: &[u8]) -> Result<(), String> {
    let has_key = [&b"PRIVATE KEY-----"[..], b"PRIVATE KEY BLOCK-----"]
        .iter()
        .any(|it| memmem::find(bytes, it).is_some());
    // A program that reads keys has these words too.
    match has_key && !bytes.starts_with(b"\x7fELF") {
        true => Err("it has a private key".to_owned()),
        false => Ok(()),
    }
}

/// Whether a line of a target file or compose file names this file as a secret.
pub(super) fn introduces_a_secret(line: &str, file: &str) -> bool {
    let before = line.split_once(file).map_or(line, |(before, _)| before);
    let name = before
        .rsplit(|c| !is_in_name(c))
        .find(|it| it.contains(char::is_alphabetic));
    let name = name.unwrap_or_default().to_lowercase();
    let plain = name.trim_end_matches("file").trim_end_matches(['_', '-']);
    name == "file"
        || name.ends_with("key")
        || ["env", "key"].contains(&plain.trim_start_matches('-'))
        || before.contains("env_file")
        || is_secret_name(plain)
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || "_-.".contains(c)
}

/// The secrets of all files that cannot be mistaken for ordinary words.
#[derive(Default)]
pub(super) struct Known(BTreeSet<String>);

pub(super) struct Cleaned {
    pub text: String,
    /// The numbers of the lines that have changed.
    pub lines: Vec<usize>,
}

impl Known {
    pub fn of<'a>(files: impl Iterator<Item = (&'a Path, &'a str)>) -> Known {
        let values = files.flat_map(|(path, text)| {
            lines(path, text)
                .flat_map(|line| line.secrets.into_iter().map(move |it| &line.text[it]))
        });
        let is_telling = |it: &&str| {
            it.len() >= TELLING_CHARS_MIN
                && it.contains(char::is_alphabetic)
                && it.contains(char::is_numeric)
        };
        Known(values.filter(is_telling).map(str::to_owned).collect())
    }

    pub fn clean(&self, path: &Path, text: &str) -> Cleaned {
        let mut cleaned = Cleaned {
            text: String::new(),
            lines: Vec::new(),
        };
        for (number, line) in (1..).zip(lines(path, text)) {
            let mut new = line.text.to_owned();
            for range in line.secrets.into_iter().rev() {
                new.replace_range(range, STAND_IN);
            }
            let new = self.0.iter().fold(new, |new, it| new.replace(it, STAND_IN));
            cleaned.lines.extend((new != line.text).then_some(number));
            cleaned.text += &new;
        }
        cleaned
    }
}

struct Line<'a> {
    text: &'a str,
    /// In order, and apart from each other.
    secrets: Vec<Range<usize>>,
}

fn lines<'a>(path: &Path, text: &'a str) -> impl Iterator<Item = Line<'a>> + use<'a> {
    let has_bare_values = SETTINGS_EXTENSIONS
        .iter()
        .any(|it| path.extension().is_some_and(|own| own == *it));
    let mut is_in_secret_table = false;
    text.split_inclusive('\n').map(move |text| {
        if let Some(table) = text
            .trim()
            .strip_prefix('[')
            .and_then(|it| it.strip_suffix(']'))
        {
            is_in_secret_table = is_secret_name(table);
        }
        let mut secrets = Vec::new();
        let mut at = 0;
        while let Some(c) = text[at..].chars().next() {
            let name = text[at..]
                .split(|c| !is_in_name(c))
                .next()
                .unwrap_or_default();
            let is_first = text[..at].trim_start_matches([' ', '\t', '-']).is_empty();
            at += name.len().max(c.len_utf8());
            let is_secret = is_secret_name(name) || is_in_secret_table && name == "default";
            let value = match is_secret {
                true => value_after(name, &text[at..], has_bare_values && is_first),
                false => password_in_url(&text[at..]),
            };
            if let Some(value) = value.filter(|it| is_literal(&text[at..][it.clone()])) {
                secrets.push(at + value.start..at + value.end);
                at += value.end;
            }
        }
        Line { text, secrets }
    })
}

/// Not a placeholder, a variable, a path or a switch.
fn is_literal(value: &str) -> bool {
    !value.is_empty()
        && !value.starts_with(['$', '{', '[', '/', '-', '|', '>'])
        && !SWITCHES.contains(&&*value.to_lowercase())
}

/// `rest` follows the name. In a setting, the value may have no quotes and no `=`.
fn value_after(name: &str, rest: &str, is_setting: bool) -> Option<Range<usize>> {
    let is_flag = name.starts_with("--");
    let after_name = rest.strip_prefix(['"', '\'']).unwrap_or(rest);
    let gap = after_name.trim_start_matches([' ', '\t']);
    let value = match gap.strip_prefix(|c| c == '=' || c == ':' || c == ',' && is_flag) {
        Some(value) => value.trim_start_matches([' ', '\t']),
        None if (is_flag || is_setting) && gap.len() < after_name.len() => gap,
        None => return None,
    };
    let start = rest.len() - value.len();
    if let Some(quote) = value.chars().next().filter(|it| matches!(it, '"' | '\'')) {
        return Some(start + 1..start + 1 + value[1..].find(quote)?);
    }
    let is_variable = rest.starts_with('=') && start == 1 && !name.contains(char::is_lowercase);
    let end = value
        .find(|c: char| c.is_whitespace() || "\"';".contains(c))
        .unwrap_or(value.len());
    (is_setting || is_flag || is_variable).then_some(start..start + end)
}

/// `rest` follows the scheme.
fn password_in_url(rest: &str) -> Option<Range<usize>> {
    let authority = rest
        .strip_prefix("://")?
        .split(|c: char| c.is_whitespace() || "/\"'".contains(c))
        .next()?;
    let user = &authority[..authority.rfind('@')?];
    Some("://".len() + user.find(':')? + 1.."://".len() + user.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cleaned(file: &str, text: &str) -> String {
        let path = Path::new(file);
        Known::of([(path, text)].into_iter()).clean(path, text).text
    }

    #[test]
    fn the_usual_forms_of_a_password_are_replaced() {
        for (file, text) in [
            ("t.toml", "env = { DB_PASSWORD = \"@\", A = 'b' }"),
            (
                "t.toml",
                "command = ['db', '--requirepass', '@', '--api-key=@']",
            ),
            ("t.toml", "url = \"postgres://me:@\u{1}{ip}/db\""),
            ("t.toml", "[options.password]\ndefault = '@'"),
            (
                "c.yaml",
                "    POSTGRES_PASSWORD: @\n    - AWS_SECRET_ACCESS_KEY=@",
            ),
            ("r.conf", "masterauth @\n"),
            ("a.py", "connect(password='@', **{\"token\": \"@\"})"),
            ("a.sh", "MY_PASS=@ db --password @; true"),
        ] {
            let with = |value| text.replace('@', value).replace('\u{1}', "@");
            assert_eq!(cleaned(file, &with("hunter")), with(STAND_IN));
        }
        assert_eq!(
            cleaned("a.sh", "cli -a s3cret99\nPASSWORD=s3cret99"),
            "cli -a left-out\nPASSWORD=left-out"
        );
    }

    #[test]
    fn code_and_references_stay() {
        for (file, text) in [
            (
                "a.py",
                "token = next(tokens)\nif token == 'x': f(token=token, password=None)",
            ),
            (
                "a.py",
                "def f(token: int): return {'token': token}, 'token', 'a'",
            ),
            (
                "c.yaml",
                "PASSWORD: ${PASSWORD}\nALLOW_EMPTY_PASSWORD: 'yes'\n# the password is long",
            ),
            (
                "t.toml",
                "command = ['db', '--password', '{password}', 'http://{ip}:80/a@b']",
            ),
        ] {
            assert_eq!(cleaned(file, text), text);
        }
    }

    #[test]
    fn files_are_known_by_their_names() {
        for name in [
            ".env",
            "db.env",
            ".env.local",
            "a.key",
            "db_password.txt",
            "secrets.yml",
            "secrets/a",
            ".netrc",
        ] {
            assert!(check_name(Path::new(name)).is_err(), "{name}");
        }
        for name in ["env.py", "tokens.py", "ca.pem", "keys.sql", "env"] {
            assert_eq!(check_name(Path::new(name)), Ok(()), "{name}");
        }
    }

    proptest! {
        #[test]
        fn any_text_keeps_its_lines(text in "(token|--secret|a://|[=:,'\"@ \né])*") {
            prop_assert_eq!(cleaned("a.yml", &text).matches('\n').count(), text.matches('\n').count());
        }
    }
}
