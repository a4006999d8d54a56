//! Parses a connection string, and gives its TLS parameters the meaning that they have in libpq
//! (PostgreSQL's manual, "SSL Support"). Unlike there, `sslmode=require` verifies the server.

use std::path::PathBuf;

use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::Host;

use crate::targets::access::Verify;
use crate::targets::description::TlsSettings;
use crate::targets::sql::error::whole;

const PORT: u16 = 5432;

/// The parameters that the library lacks, or supports only in part.
const OWN: [&str; 4] = ["sslmode", "sslrootcert", "sslcert", "sslkey"];

/// The value of `sslrootcert` that stands for the public CAs.
const SYSTEM: &str = "system";

/// When a client uses TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encrypt {
    Never,
    /// If the server rejects a login without it.
    IfNeeded,
    IfOffered,
    Always,
}

#[derive(Debug)]
pub struct Url {
    pub config: Config,
    pub host: String,
    pub port: u16,
    pub encrypt: Encrypt,
    pub verify: Verify,
    /// The target's `tls` table, completed by the URL's files.
    pub files: TlsSettings,
}

impl Url {
    /// Whether there is a password, or a setting that expects TLS.
    pub fn has_handshake(&self) -> bool {
        let has_files = self.files.ca.is_some() || self.files.cert.is_some();
        self.config.get_password().is_some() || self.encrypt == Encrypt::Always || has_files
    }

    /// `table` is the target's `tls` table. Errors leave out the URL, which may hold a password.
    pub fn parse(text: &str, table: Option<&TlsSettings>) -> Result<Url, String> {
        let (rest, [mode, root, cert, key]) = split(text);
        let parsed = rest.parse::<Config>();
        let config = parsed.map_err(|error| format!("invalid database URL: {}", whole(&error)))?;
        let [Host::Tcp(host)] = config.get_hosts() else {
            return Err(
                "the database URL needs a host name or an address, such as {ip}".to_owned(),
            );
        };
        let is_system = root.as_deref() == Some(SYSTEM);
        let has_own_root = root.is_some();
        let mut files = table.cloned().unwrap_or_default();
        files.ca = root.map(PathBuf::from).or(files.ca).filter(|_| !is_system);
        files.cert = cert.map(PathBuf::from).or(files.cert);
        files.key = key.map(PathBuf::from).or(files.key);
        if files.cert.is_some() != files.key.is_some() {
            return Err(
                "the database URL needs both `sslcert` and `sslkey`, or neither".to_owned(),
            );
        }
        let mode = mode.as_deref().unwrap_or("prefer");
        let encrypt = match mode {
            "disable" => Encrypt::Never,
            "allow" => Encrypt::IfNeeded,
            "prefer" => Encrypt::IfOffered,
            "require" | "verify-ca" | "verify-full" => Encrypt::Always,
            _ => {
                return Err(format!(
                    "invalid sslmode {mode:?} in the database URL: use disable, allow, prefer, \
                     require, verify-ca or verify-full"
                ));
            }
        };
        // A `tls` table asks for TLS by itself.
        let is_forced = is_system || table.is_some() && encrypt != Encrypt::Always;
        let verify = match mode {
            _ if is_forced || files.name.is_some() => Verify::IssuerAndName,
            "verify-full" => Verify::IssuerAndName,
            _ if has_own_root => Verify::Issuer,
            // A public CA signs anyone's certificate, so only the name identifies the server.
            "require" | "verify-ca" => Verify::IssuerAndName,
            _ => Verify::Nothing,
        };
        Ok(Url {
            host: host.clone(),
            port: config.get_ports().first().copied().unwrap_or(PORT),
            encrypt: if is_forced { Encrypt::Always } else { encrypt },
            config,
            verify,
            files,
        })
    }
}

/// Takes the [`OWN`] parameters out of a URL, or out of a string of `name=value` pairs.
fn split(text: &str) -> (String, [Option<String>; 4]) {
    let mut own = [const { None }; 4];
    let mut keeps = |name: &str, value: String| {
        let at = OWN.iter().position(|known| *known == name);
        at.map(|at| own[at] = Some(value).filter(|value| !value.is_empty()))
            .is_none()
    };
    let mut rest = String::new();
    if ["postgres://", "postgresql://"]
        .iter()
        .any(|scheme| text.starts_with(scheme))
    {
        // A password may contain a question mark.
        let login = text.find('@').unwrap_or(0);
        let (base, query) =
            text.split_at(text[login..].find('?').map_or(text.len(), |at| login + at));
        let mut kept: Vec<&str> = query
            .trim_start_matches('?')
            .split_terminator('&')
            .collect();
        kept.retain(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or_default();
            keeps(
                name,
                percent_decode_str(value).decode_utf8_lossy().into_owned(),
            )
        });
        rest = format!("{base}?{}", kept.join("&"));
    } else {
        let mut left = text;
        while let Some((name, after)) = left.split_once('=') {
            let (value, after) = quoted(after.trim_start());
            if keeps(name.trim(), value) {
                rest += &left[..left.len() - after.len()];
            }
            left = after;
        }
        rest += left;
    }
    (rest, own)
}

/// Splits off a value that ends at white space, or is in single quotes. A backslash escapes.
fn quoted(text: &str) -> (String, &str) {
    let inside = text.strip_prefix('\'');
    let mut chars = inside.unwrap_or(text).chars();
    let mut value = String::new();
    loop {
        let rest = chars.as_str();
        match chars.next() {
            Some('\\') => value.extend(chars.next()),
            Some('\'') if inside.is_some() => return (value, chars.as_str()),
            Some(next) if inside.is_some() || !next.is_whitespace() => value.push(next),
            _ => return (value, rest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_one_host() {
        let url = Url::parse("postgresql://me:se?cret@db1:6432/db", None).unwrap();
        assert_eq!((&*url.host, url.port), ("db1", 6432));
        assert_eq!(
            Url::parse("host=10.77.0.1 user=me", None).unwrap().port,
            PORT
        );
        for wrong in [
            "postgresql:///db",
            "what?",
            "host=a sslmode=on",
            "host=a sslcert=b",
        ] {
            assert!(Url::parse(wrong, None).is_err(), "{wrong}");
        }
        let error = Url::parse("postgresql://me:secret@:x/", None).unwrap_err();
        assert!(!error.contains("secret"));
    }

    #[test]
    fn each_mode_encrypts_and_verifies_as_documented() {
        use {Encrypt::*, Verify::*};
        for (query, has_table, expected) in [
            ("", false, (IfOffered, Nothing)),
            ("sslmode=disable", false, (Never, Nothing)),
            ("sslmode=allow", false, (IfNeeded, Nothing)),
            ("sslmode=require", false, (Always, IssuerAndName)),
            ("sslmode=require", true, (Always, IssuerAndName)),
            ("sslmode=verify-ca", true, (Always, IssuerAndName)),
            (
                "sslmode=require&sslrootcert=ca.pem",
                false,
                (Always, Issuer),
            ),
            (
                "sslmode=verify-ca&sslrootcert=ca.pem",
                false,
                (Always, Issuer),
            ),
            ("sslmode=verify-ca", false, (Always, IssuerAndName)),
            (
                "sslmode=verify-full&sslrootcert=ca.pem",
                false,
                (Always, IssuerAndName),
            ),
            ("sslrootcert=system", false, (Always, IssuerAndName)),
            ("", true, (Always, IssuerAndName)),
        ] {
            let table = has_table.then(|| TlsSettings {
                ca: Some("ca.pem".into()),
                ..TlsSettings::default()
            });
            let url = Url::parse(&format!("postgres://db1/db?{query}"), table.as_ref()).unwrap();
            assert_eq!((url.encrypt, url.verify), expected, "{query}");
        }
    }

    #[test]
    fn other_parameters_survive_in_both_forms() {
        for text in [
            "postgres://db1?sslrootcert=my%20ca.pem&password=sslmode%3Ddisable&user=me",
            r"host=db1 sslrootcert = 'my ca.pem' password='sslmode=disable' user=\me",
        ] {
            let url = Url::parse(text, None).unwrap();
            assert_eq!(url.files.ca, Some("my ca.pem".into()));
            assert_eq!(url.config.get_password(), Some(&b"sslmode=disable"[..]));
            assert_eq!(
                (url.config.get_user(), url.encrypt),
                (Some("me"), Encrypt::IfOffered)
            );
        }
    }
}
