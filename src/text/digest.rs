//! SHA-256 digests, as lower-case hexadecimal text.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use digest_io::IoWrapper;
use sha2::{Digest, Sha256};

pub fn sha256(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// The digest of all that `write` writes.
pub fn sha256_of_output(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<String> {
    let mut hasher = IoWrapper(Sha256::new());
    write(&mut hasher)?;
    Ok(hex::encode(hasher.0.finalize()))
}

pub fn sha256_of_file(path: &Path) -> io::Result<String> {
    sha256_of_output(|hasher| io::copy(&mut File::open(path)?, hasher).map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored runs and cases have such digests. The example is from FIPS 180-2.
    #[test]
    fn bytes_and_files_have_the_standard_digest() {
        let expected = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "abc").unwrap();
        assert_eq!(sha256("abc"), expected);
        assert_eq!(sha256_of_file(file.path()).unwrap(), expected);
    }
}
