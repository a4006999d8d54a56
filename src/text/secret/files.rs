//! Decides what a run's directory gets of a file: a copy, a copy without its secrets, or nothing.
//!
//! A value is replaced only if its extent is certain, and the change cannot break the file. In
//! doubt, the whole file is left out.

use std::ops::Range;
#[cfg(unix)]
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use faultbench_checkers::history::sorting::sort_few;
use memchr::memmem;

use super::echoes::{self, FILE_SECRETS_MAX};
use super::forms::{self, LINE_BYTES_MAX};
use super::names::{has_random_word, is_in_name, is_secret_name, may_be_secret_name};
use super::spliced;
use super::syntax::{Literals, Syntax};

/// Takes the place of every secret, so that a server and its clients still agree.
pub(crate) const STAND_IN: &str = "left-out";
pub(crate) const NAMED_AS_SECRET: &str =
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
/// How the tokens of well-known services begin.
const TOKEN_PREFIXES: [&str; 9] = [
    "AKIA",
    "ghp_",
    "github_pat_",
    "glpat-",
    "sk_live_",
    "sk_test_",
    "xoxb-",
    "xoxp-",
    "eyJhbGci",
];

/// An error says why the file must stay behind. The directories that lead to one of `bases` may be
/// hidden or private, as a home directory is.
#[cfg(unix)]
pub(crate) fn check_place(path: &Path, bases: &[PathBuf]) -> Result<(), String> {
    let real = |it: &Path| it.canonicalize().unwrap_or_else(|_| it.to_owned());
    let bases = Vec::from_iter(bases.iter().flat_map(|it| [it.clone(), real(it)]));
    for path in [path, &real(path)] {
        check_name(path)?;
        for part in path
            .ancestors()
            .take_while(|it| !bases.iter().any(|base| base.starts_with(it)))
        {
            let (subject, for_others) =
                if part == path { ("it", 0o004) } else { ("its directory", 0o001) };
            if part
                .file_name()
                .is_some_and(|it| it.as_encoded_bytes().starts_with(b"."))
            {
                return Err(format!("{subject} is hidden"));
            }
            if !part
                .metadata()
                .is_ok_and(|it| it.permissions().mode() & for_others != 0)
            {
                return Err(format!("{subject} is not readable by other users"));
            }
        }
    }
    Ok(())
}

pub(crate) fn check_name(path: &Path) -> Result<(), String> {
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
        || !Syntax::of(path, "").is_program() && parts.iter().any(is_secret)
        || in_folder
    {
        Err("its name is that of a key or a secret".to_owned())
    } else {
        Ok(())
    }
}

pub(crate) struct Cleaned {
    pub bytes: Vec<u8>,
    /// The numbers of the lines that have changed.
    pub lines: Vec<usize>,
    /// The secrets that were replaced.
    pub values: Vec<String>,
}

/// An error says why the file must stay behind.
pub(crate) fn clean(path: &Path, bytes: &[u8]) -> Result<Cleaned, String> {
    let known = echoes::find(bytes).into_iter().filter(|it| !it.is_phrase);
    let known = Vec::from_iter(known.map(|it| it.range));
    if bytes.starts_with(b"\x7fELF") && known.is_empty() {
        return Ok(Cleaned {
            bytes: bytes.to_vec(),
            lines: Vec::new(),
            values: Vec::new(),
        });
    }
    let text = str::from_utf8(bytes).ok().filter(|it| !it.contains('\0'));
    let text = text.ok_or("it is not UTF-8 text, so secrets cannot be taken out of it")?;
    if ["PRIVATE KEY-----", "PRIVATE KEY BLOCK-----"]
        .iter()
        .any(|it| memmem::find(bytes, it.as_bytes()).is_some())
    {
        return Err("it has a private key".to_owned());
    }
    let syntax = Syntax::of(path, text);
    let mut secrets = Vec::from_iter(forms::secrets(syntax, text).take(FILE_SECRETS_MAX + 1));
    secrets.extend(known);
    sort_few(&mut secrets, |it| (it.start, std::cmp::Reverse(it.end)));
    secrets.dedup_by(|later, first| later.end <= first.end);
    if secrets.len() > FILE_SECRETS_MAX {
        return Err(format!(
            "it has more than {FILE_SECRETS_MAX} passwords or tokens"
        ));
    }
    let line = |text: &str, at: usize| 1 + text[..at].matches('\n').count();
    let literals = Literals::of(syntax, text);
    if let Some(it) = secrets
        .iter()
        .find(|it| !literals.contain(it) || !is_replaceable(syntax, text, it))
    {
        return Err(format!(
            "line {} has a secret that cannot be replaced safely",
            line(text, it.start)
        ));
    }
    let mut lines = Vec::from_iter(secrets.iter().map(|it| line(text, it.start)));
    lines.dedup();
    let values = Vec::from_iter(secrets.iter().map(|it| text[it.clone()].to_owned()));
    let text = spliced(text, secrets.into_iter().map(|it| (it, STAND_IN)));
    match doubt(syntax, &text) {
        Some(at) => Err(format!("line {} may have a secret", line(&text, at))),
        None => Ok(Cleaned {
            bytes: text.into_bytes(),
            lines,
            values,
        }),
    }
}

fn is_replaceable(syntax: Syntax, text: &str, secret: &Range<usize>) -> bool {
    let (before, value, after) = (
        &text[..secret.start],
        &text[secret.clone()],
        &text[secret.end..],
    );
    let is_in_word = before.ends_with(['_', '\\']) || after.starts_with(char::is_alphanumeric);
    // A program may parse a number, or fill in a format.
    let is_parsed = matches!(syntax, Syntax::Code { .. })
        && (value.chars().all(|it| it.is_ascii_hexdigit()) || value.contains(['%', '{', '=']));
    if is_in_word || is_parsed || value.contains(['\\', '\n', '"', '\'']) {
        return false;
    }
    let quote = ['"', '\'']
        .into_iter()
        .find(|it| before.ends_with(*it) && after.starts_with(*it));
    match quote {
        // Otherwise the value goes on.
        Some(quote) => {
            !after[1..].starts_with(quote)
                && !after[1..].trim_start_matches(' ').starts_with('+')
                && !value.starts_with([' ', ')', ']'])
        }
        None => {
            syntax != Syntax::Unknown
                && value
                    .chars()
                    .all(|c| c.is_alphanumeric() || "-_.+/=@%!#^~".contains(c))
        }
    }
}

/// The position of something that looks like a secret, but has none of the known forms.
fn doubt(syntax: Syntax, text: &str) -> Option<usize> {
    let mut prefixed = TOKEN_PREFIXES
        .iter()
        .flat_map(|it| memmem::find_iter(text.as_bytes(), it));
    let word_at = |at: usize| {
        text[at..]
            .chars()
            .take_while(|c| is_in_name(*c))
            .take(64)
            .collect::<String>()
    };
    if let Some(at) = prefixed.find(|at| has_random_word(&word_at(*at))) {
        return Some(at);
    }
    let literals = Literals::of(syntax, text);
    let is_doubtful = |line: &forms::Line<'_>| {
        // A store's own keys are no secrets, and `pass` is a statement.
        let is_harmless = |it: &str| match syntax {
            Syntax::Code { .. } => it == "pass" || it.rsplit('.').next() == Some("key"),
            Syntax::Data => it == "key",
            _ => false,
        };
        let is_name = |it: &&str| !it.is_empty() && !is_harmless(it) && may_be_secret_name(it);
        let Some(name) = line.text.split(|c| !is_in_name(c)).find(is_name) else {
            return line.text.len() > LINE_BYTES_MAX && line.text.contains("://");
        };
        let start = line.start + line.text.find(name).unwrap_or(0) + name.len();
        let mut end = line.start + line.text.len();
        let rest = text[start..end].trim();
        let is_block = ["|", "|-", ">", ">-", "\"\"\"", "'''"]
            .contains(&rest.trim_start_matches([':', '=', ' ']))
            && rest.starts_with([':', '=']);
        if rest.ends_with(['=', ':', '(', '[', '\\'])
            || rest.trim_matches(['"', '\'', ',']).is_empty()
        {
            end += text[end..].lines().next().map_or(0, str::len);
        }
        let words = literals
            .within(start..end)
            .flat_map(|it| text[it].split([' ', '"', '\'', '=']));
        line.text.len() > LINE_BYTES_MAX
            || is_block && is_secret_name(name)
            || words
                .filter(|it| !it.starts_with('/') || it.rfind('/') == Some(0))
                .any(has_random_word)
    };
    forms::lines(text)
        .filter(|it| it.has_hint)
        .find(is_doubtful)
        .map(|it| it.start)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cleaned(file: &str, text: &str) -> String {
        String::from_utf8(clean(Path::new(file), text.as_bytes()).expect(text).bytes).unwrap()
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
            (
                "a.py",
                "a = os.environ.get('DB_PASSWORD', '@') or getenv('PASSWORD') or '@'",
            ),
            (
                "a.py",
                "add('--password', type=str, default='@')\nsecret: str = '@'",
            ),
            ("a.go", "password := \"@\""),
            (
                "t.toml",
                "options.password.default = '@'\noptions.token = { default = '@' }",
            ),
            ("a.py", "connect(password='@', **{\"secret\": \"@\"})"),
            ("a.sh", "MY_PASS=@ db --password @; true"),
        ] {
            let with = |value| text.replace('@', value).replace('\u{1}', "@");
            assert_eq!(cleaned(file, &with("hunter")), with(STAND_IN));
        }
        echoes::note_file(Syntax::Shell, "PASSWORD=s3cret99");
        assert_eq!(
            cleaned("a.sh", "cli -a s3cret99\nPASSWORD=s3cret99"),
            "cli -a left-out\nPASSWORD=left-out"
        );
    }

    #[test]
    fn the_secrets_in_grpc_metadata_are_replaced() {
        for text in [
            "metadata.authorization = 'Bearer @'",
            "metadata.authorization = 'Token @'",
            "metadata = { authorization = '@', x-api-key = '@' }",
            "metadata.token-bin = '@'\nmetadata.authorization = '{run}'",
        ] {
            let with = |value| text.replace('@', value);
            assert_eq!(cleaned("t.toml", &with("Metad4taValue")), with(STAND_IN));
        }
    }

    #[test]
    fn in_doubt_the_whole_file_is_left_out() {
        let many = "CREATE USER a PASSWORD 'b';\n".repeat(FILE_SECRETS_MAX + 1);
        let long = "token ".repeat(LINE_BYTES_MAX);
        for (file, bytes) in [
            ("a.conf", &b"# caf\xe9\nport = 1"[..]),
            ("a.conf", b"p\0o\0r\0t\0"),
            ("a.conf", b"password = two words"),
            ("a.pem", b"-----BEGIN EC PRIVATE KEY-----"),
            ("a.yml", b"password: |\n  one\n  two"),
            ("a.yml", b"- name: DB_PASSWORD\n  value: D0ubtfulValue"),
            ("a.sh", b"export BILLING_KEY=D0ubtfulValue"),
            ("a.sh", b"x=$(db --password hunter)"),
            ("a.py", b"password = 'hun\\'ter'"),
            ("a.py", b"password = 'hun' + 'ter'"),
            ("a.py", b"secret = '00ff'\nbytes.fromhex(secret)"),
            ("a.py", b"password = decode(\n  'D0ubtfulValue')"),
            ("a.py", b"login('ghp_D0ubtfulValue')"),
            ("a.yml", b"pass: D0ubtfulValue"),
            ("a.unknown", b"token = next"),
            ("a.sql", many.as_bytes()),
            ("a.json", long.as_bytes()),
        ] {
            assert!(
                clean(Path::new(file), bytes).is_err(),
                "{}",
                bytes.escape_ascii()
            );
        }
    }

    #[test]
    fn code_and_references_stay() {
        for (file, text) in [
            (
                "a.py",
                "add('--password', default=None)\nrun(['--token', token])",
            ),
            (
                "a.py",
                "TOKEN=next(it)\nPASSWORD = 'password'\nrequirepass = f(1)",
            ),
            (
                "a.py",
                "ask('password: ') + f('Authorization: Bearer ' + it + '!')",
            ),
            ("a.py", "password = base64decode(config['password'])"),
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
        fn code_changes_only_within_its_strings(text in "(password|--secret|a://|[=:,'\"@()\\\\ \néx])*") {
            let syntax = Syntax::Code { comment: "#" };
            let code = |text: &str| {
                spliced(text, Literals::of(syntax, text).within(0..text.len()).map(|it| (it, "")))
            };
            if let Ok(copy) = clean(Path::new("a.py"), text.as_bytes()) {
                prop_assert_eq!(code(str::from_utf8(&copy.bytes).unwrap()), code(&text));
            }
        }

        #[test]
        fn any_text_keeps_its_lines(text in "(token|--secret|a://|[=:,'\"@ \né])*") {
            if let Ok(copy) = clean(Path::new("a.yml"), text.as_bytes()) {
                let lines = copy.bytes.split(|it| *it == b'\n');
                prop_assert_eq!(lines.count(), text.split('\n').count());
            }
        }
    }
}
