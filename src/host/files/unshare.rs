//! Gives a node its own copy of what it shares through a link, so that a fault harms nothing else.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::Copier;

/// The most that is copied of a data directory that is a link.
const LINKED_BYTES_MAX: u64 = 1 << 30;

/// Afterwards, a change of `file` shows only below `data`. No link may lie between the two.
pub(crate) fn unshare(data: &Path, file: &Path) -> io::Result<()> {
    if data.is_symlink() {
        replace_by_copy(&[data.to_owned()], LINKED_BYTES_MAX)?;
    }
    let found = fs::symlink_metadata(file)?;
    if found.nlink() > 1 {
        let names = names_of(&found, data)?;
        if (names.len() as u64) < found.nlink() {
            replace_by_copy(&names, u64::MAX)?;
        }
    }
    Ok(())
}

fn names_of(file: &Metadata, dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let found = entry.metadata()?;
        if found.is_dir() {
            names.extend(names_of(file, &entry.path())?);
        } else if found.dev() == file.dev() && found.ino() == file.ino() {
            names.push(entry.path());
        }
    }
    Ok(names)
}

/// Gives all these names to one copy of what they lead to.
fn replace_by_copy(names: &[PathBuf], bytes_max: u64) -> io::Result<()> {
    let [first, others @ ..] = names else {
        return Err(io::ErrorKind::NotFound.into());
    };
    let original = first.canonicalize()?;
    let scratch = tempfile::tempdir_in(first.parent().unwrap_or(first).canonicalize()?)?;
    let copy = |name: &str, keeps_owners| {
        let to = scratch.path().join(name);
        let mut copier = Copier {
            keeps_owners,
            except: &[scratch.path()],
            bytes_left: bytes_max,
        };
        copier.copy(&original, &to).map(|()| to)
    };
    let copied = match copy("owned", true) {
        Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
            return Err(io::Error::other(format!(
                "it is a link to {}, and over {} GiB are not copied; let `init` copy the files",
                original.display(),
                bytes_max >> 30
            )));
        }
        // The sandbox may have no id for the owner.
        copied => copied.or_else(|_| copy("plain", false))?,
    };
    names.iter().try_for_each(fs::remove_file)?;
    fs::rename(copied, first)?;
    others
        .iter()
        .try_for_each(|name| fs::hard_link(first, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_nodes_own_names_still_share_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name| dir.path().join(name);
        fs::create_dir_all(at("data/checkpoint")).unwrap();
        fs::write(at("seed"), "whole").unwrap();
        for name in ["data/table", "data/checkpoint/table"] {
            fs::hard_link(at("seed"), at(name)).unwrap();
        }
        unshare(&at("data"), &at("data/table")).unwrap();
        fs::write(at("data/table"), "harmed").unwrap();
        assert_eq!(fs::read(at("seed")).unwrap(), b"whole");
        assert_eq!(fs::read(at("data/checkpoint/table")).unwrap(), b"harmed");
        assert_eq!(fs::read_dir(at("data")).unwrap().count(), 2);
    }
}
