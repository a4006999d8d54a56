//! Recognizes keys, passwords and files of environment values, by their usual names and forms.

mod forms;

use std::collections::BTreeSet;
use std::path::Path;

use memchr::memmem;

use forms::lines;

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
/// A secret of letters and digits that is this long is also replaced where it has no name.
const TELLING_CHARS_MIN: usize = 6;

pub(crate) fn is_secret_name(name: &str) -> bool {
    if name == "PWD" {
        return false;
    }
    let name = name.to_lowercase();
    let last = name.rsplit(['_', '-', '.']).next().unwrap_or_default();
    let joined = name.replace(['_', '-'], "");
    SECRET_NAMES.iter().any(|it| joined.ends_with(it))
        || last == "pwd"
        || last != name && last == "pass"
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
    let is_secret =
        |part: &&str| KEY_NAMES.contains(part) || is_secret_name(part.trim_end_matches('s'));
    let in_folder = path
        .parent()
        .and_then(Path::file_name)
        .is_some_and(|it| it == "secrets" || it == ".ssh");
    if parts[1..].contains(&"env") {
        Err("it has environment values".to_owned())
    } else if KEY_EXTENSIONS.contains(&extension)
        || !is_code(path) && parts.iter().any(is_secret)
        || in_folder
    {
        Err("its name is that of a key or a secret".to_owned())
    } else {
        Ok(())
    }
}

fn is_code(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["py", "go", "rs", "sh", "js", "rb", "c", "java"]
        .iter()
        .any(|it| extension == *it)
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

/// The secrets of all files.
pub(super) struct Known(BTreeSet<String>);

pub(super) struct Cleaned {
    pub text: String,
    /// The numbers of the lines that have changed.
    pub lines: Vec<usize>,
}

/// Whether it cannot be mistaken for an ordinary word.
fn is_telling(value: &str) -> bool {
    value.len() >= TELLING_CHARS_MIN
        && value.contains(char::is_alphabetic)
        && value.contains(char::is_numeric)
}

impl Known {
    pub fn of<'a>(files: impl Iterator<Item = (&'a Path, &'a str)>) -> Known {
        let all = files.flat_map(|(path, text)| lines(path, text));
        let values = all.flat_map(|line| {
            line.secrets
                .into_iter()
                .map(move |it| line.text[it].to_owned())
        });
        Known(values.collect())
    }

    fn without_telling(&self, text: String) -> String {
        let telling = self.0.iter().filter(|it| is_telling(it));
        telling.fold(text, |text, it| text.replace(it, STAND_IN))
    }

    /// `given` are further secrets.
    pub fn clean_argument(&self, word: &str, given: &[&str]) -> String {
        let value = word.rsplit_once('=').map_or(word, |(_, value)| value);
        if self.0.contains(value) || given.contains(&value) {
            return format!("{}{STAND_IN}", &word[..word.len() - value.len()]);
        }
        self.clean(Path::new("a.sh"), word).text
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
            let new = self.without_telling(new);
            cleaned.lines.extend((new != line.text).then_some(number));
            cleaned.text += &new;
        }
        cleaned
    }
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
            (
                "r.conf",
                "masterauth @\nsentinel auth-pass main @\nuser al on >@ ~*",
            ),
            (
                "t.toml",
                "files = { a = \"requirepass @\\nmasterauth @\\n\" }\nb = '''\nrequirepass @\n'''",
            ),
            (
                "t.toml",
                "command = ['db', '--auth-token',\n  '@', 'b']\nencryption_key = '@'",
            ),
            (
                "a.sql",
                "CREATE USER a PASSWORD '@'; CREATE USER b IDENTIFIED BY '@';",
            ),
            (
                "a.sh",
                "redis-cli -a @ ping\nmysql -p@ db\ncurl -u me:@ x\necho ${DB_PASSWORD:-@}",
            ),
            (
                "a.go",
                "open(\"root:@\u{1}tcp(db)/x\", \"Authorization: Bearer @\", \"a;pwd=@;\")",
            ),
            ("a.json", "{\"password\":\n  \"@\", \"a\": \"b\"}"),
            ("a.xml", "<password>@</password>"),
            ("a.yml", "password: |\n  @\nb: c"),
            ("a.py", "connect(password='@', **{\"secret\": \"@\"})"),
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
