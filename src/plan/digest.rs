//! Digests of the user's files that do not give away the secrets in them.
//!
//! Whoever has a file's SHA-256, and a copy that lacks only the password, can test guesses.

use std::fs;
use std::path::Path;

use crate::text::digest::{sha256, sha256_of_file};
use crate::text::secret::files;

/// A larger file is neither copied nor searched for secrets.
pub(crate) const FILE_BYTES_MAX: u64 = 1 << 20;
/// The hexadecimal digits that are kept of a secret's digest. They show a change, but far too many
/// passwords share them to tell which one it was.
const SECRET_DIGEST_CHARS: usize = 4;

#[derive(Clone)]
pub(crate) struct FileDigest {
    /// The SHA-256, which earlier versions stored for every file.
    pub whole: String,
    /// The SHA-256 of the file without its secrets. If they cannot be taken out, the whole file
    /// counts as a secret.
    pub public: String,
    /// The [`secret_digest`] of each secret that was taken out.
    pub secrets: Vec<String>,
}

/// A program that only its owner can read is known by its size.
pub(crate) fn digest(path: &Path) -> String {
    match sha256_of_file(path) {
        Ok(digest) => digest,
        Err(_) => path.metadata().map_or(0, |it| it.len()).to_string(),
    }
}

pub(crate) fn secret_digest(secret: impl AsRef<[u8]>) -> String {
    sha256(secret)[..SECRET_DIGEST_CHARS].to_owned()
}

impl FileDigest {
    pub fn without_secrets(whole: String) -> FileDigest {
        FileDigest {
            public: whole.clone(),
            whole,
            secrets: Vec::new(),
        }
    }

    /// Does not depend on the file's mode, which may differ between the shards of a gate.
    pub fn of(path: &Path) -> FileDigest {
        let mut digest = FileDigest::without_secrets(digest(path));
        let is_small = path
            .metadata()
            .is_ok_and(|it| it.is_file() && it.len() <= FILE_BYTES_MAX);
        let Some(Ok(bytes)) = is_small.then(|| fs::read(path)) else {
            return digest;
        };
        let is_text = !bytes.contains(&0);
        // It may be a password and nothing else.
        let is_one_line = is_text && !bytes.is_empty() && !bytes.trim_ascii().contains(&b'\n');
        let is_secret = match files::clean(path, &bytes) {
            Ok(cleaned) if !cleaned.values.is_empty() => {
                digest.public = sha256(cleaned.bytes);
                digest.secrets = cleaned.values.iter().map(secret_digest).collect();
                false
            }
            Ok(_) => is_one_line,
            Err(_) => is_text,
        };
        if is_secret || files::check_name(path).is_err() {
            digest.public.truncate(SECRET_DIGEST_CHARS);
        }
        digest
    }

    /// For a file that may have a secret which was not recognized.
    pub fn short(&self) -> String {
        format!("{:.SECRET_DIGEST_CHARS$}", self.public)
    }

    /// Whether this or an earlier version has stored this digest for the file.
    pub fn matches(&self, stored: &str) -> bool {
        stored == self.public
            || stored == self.short()
            || stored == self.whole
            || Some(stored) == self.whole.get(..SECRET_DIGEST_CHARS)
    }
}
