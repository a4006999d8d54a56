//! Writes the files that users may edit, and never replaces one that they have edited.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::replace;

use crate::text::digest::sha256;

/// Has the SHA-256 of each such file in its directory, as faultbench wrote it.
const WRITTEN: &str = "written.json";

/// Writes to the first of `NAME.EXT`, `NAME-2.EXT` and so on that is missing or known to be
/// unedited, and returns its path.
pub(crate) fn write(wanted: &Path, bytes: &[u8]) -> io::Result<PathBuf> {
    let list = wanted.with_file_name(WRITTEN);
    let written = serde_json::from_slice(&fs::read(&list).unwrap_or_default());
    let mut written: BTreeMap<String, String> = written.unwrap_or_default();
    let digest = |bytes: &[u8]| sha256(bytes);
    let [stem, extension] =
        [wanted.file_stem(), wanted.extension()].map(|it| it.unwrap_or_default().display());
    let mut name = format!("{stem}.{extension}");
    for number in 2_u64.. {
        match fs::read(wanted.with_file_name(&name)) {
            Ok(old) if old != bytes && written.get(&name) != Some(&digest(&old)) => {}
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => break,
        }
        name = format!("{stem}-{number}.{extension}");
    }
    let path = wanted.with_file_name(&name);
    replace(&path, bytes)?;
    if path != wanted && !written.contains_key(&name) {
        errln!(
            "{} may have your edits, so the new version is in {name}",
            wanted.display()
        );
    }
    written.insert(name, digest(bytes));
    replace(&list, serde_json::to_vec_pretty(&written)?).map(|()| path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unedited_file_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let [first, second, third] = ["a.md", "a-2.md", "a-3.md"].map(|it| dir.path().join(it));
        for expected in [&first, &second] {
            for text in ["one", "two"] {
                assert_eq!(write(&first, text.as_bytes()).unwrap(), *expected);
                assert_eq!(fs::read_to_string(expected).unwrap(), text);
            }
            fs::write(expected, "mine").unwrap();
        }
        fs::remove_file(dir.path().join(WRITTEN)).unwrap();
        assert_eq!(write(&first, b"three").unwrap(), third);
        assert_eq!(
            [first, second].map(|it| fs::read_to_string(it).unwrap()),
            ["mine"; 2]
        );
    }
}
