//! Unpacks the embedded clients into a directory that only the current user can change.

use std::fs::{self, DirBuilder};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::{env, io};

use nix::unistd::geteuid;

use super::CLIENTS;
use crate::text::file::replace;

/// How many fallback directories (`faultbench-WHAT-N`) to try in the temporary directory. Naming
/// them after the user would not make them unique, because every user is root in a sandbox.
const FALLBACKS_MAX: usize = 64;

/// Unpacks the clients if necessary, and returns their directory.
pub fn unpack() -> Result<PathBuf, String> {
    in_cache("clients", unpack_below)
        .map_err(|problem| format!("cannot unpack the target's client into {problem}"))
}

/// Calls `work` with a private directory for `what`: in the user's cache if possible, otherwise in
/// the temporary directory. The error begins with the directory's path.
pub fn in_cache<T>(what: &str, work: impl Fn(&Path) -> io::Result<T>) -> Result<T, String> {
    let var = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let cache = var("XDG_CACHE_HOME").or_else(|| Some(var("HOME")?.join(".cache")));
    // With `sudo`, HOME may belong to another user.
    let cache = cache.filter(|cache| {
        let existing = cache.ancestors().find_map(|dir| dir.metadata().ok());
        existing.is_some_and(|dir| dir.uid() == geteuid().as_raw())
    });
    let cache = cache.map(|cache| cache.join("faultbench").join(what));
    let fallback = |n| env::temp_dir().join(format!("faultbench-{what}-{n}"));
    let mut first_problem = None;
    for base in cache.into_iter().chain((0..FALLBACKS_MAX).map(fallback)) {
        match make_private(&base).and_then(|()| work(&base)) {
            Ok(dir) => return Ok(dir),
            Err(error) => first_problem.get_or_insert(format!("{}: {error}", base.display())),
        };
    }
    Err(format!(
        "{}; set XDG_CACHE_HOME to a directory that you own",
        first_problem.unwrap_or_default()
    ))
}

fn make_private(base: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(base)?;
    let found = base.symlink_metadata()?;
    if !found.is_dir() || found.uid() != geteuid().as_raw() || found.mode() & 0o077 != 0 {
        return Err(io::Error::other("the directory is not private"));
    }
    Ok(())
}

fn unpack_below(base: &Path) -> io::Result<PathBuf> {
    // Name the directory after its contents, because different faultbench versions may run at once.
    let mut version = DefaultHasher::new();
    CLIENTS.hash(&mut version);
    let dir = base.join(format!("{:016x}", version.finish()));
    for (name, text) in CLIENTS {
        let path = dir.join(name);
        if !fs::read(&path).is_ok_and(|found| found == text.as_bytes()) {
            fs::create_dir_all(path.parent().unwrap_or(&dir))?;
            replace(&path, text)?;
        }
    }
    dir.canonicalize()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn changed_files_are_restored_and_shared_directories_refused() {
        let temp = tempfile::tempdir().unwrap();
        let (base, link) = (temp.path().join("base"), temp.path().join("link"));
        let (name, text) = CLIENTS[0];
        make_private(&base).unwrap();
        let file = unpack_below(&base).unwrap().join(name);
        fs::write(&file, "changed").unwrap();
        unpack_below(&base).unwrap();
        assert_eq!(fs::read_to_string(file).unwrap(), text);
        symlink(&base, &link).unwrap();
        assert!(make_private(&link).is_err());
        fs::set_permissions(&base, fs::Permissions::from_mode(0o777)).unwrap();
        assert!(make_private(&base).is_err());
    }
}
