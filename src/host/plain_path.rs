//! A second name for a directory, which needs no quoting in a shell command or a settings file.
//!
//! Each format has its own rules for quotes, and some cannot hold a `,`, `:` or `#` at all.

use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};

use super::claim::Claim;

const PREFIX: &str = "faultbench-nodes-";

/// How the second name is made.
#[derive(Clone, Copy)]
pub(crate) enum Alias {
    /// For a process with its own mount namespace. The directory becomes a shared mount, so that
    /// later mounts below it have both names.
    Mount,
    /// A program that resolves links still sees the real path.
    Link,
}

pub(crate) struct PlainPath {
    real: PathBuf,
    /// `None` if the real path is plain, or no second name can be made.
    alias: Option<Claim>,
    mounts: Vec<PathBuf>,
}

fn is_plain(path: &Path) -> bool {
    let bytes = path.as_os_str().as_bytes();
    (bytes.iter()).all(|it| it.is_ascii_alphanumeric() || b"/._-".contains(it))
}

impl PlainPath {
    pub(crate) fn of(real: &Path, alias: Alias) -> PlainPath {
        if is_plain(real) {
            return PlainPath::unchanged(real);
        }
        let parents = [std::env::temp_dir(), "/tmp".into()];
        let parents = parents.iter().filter_map(|it| it.canonicalize().ok());
        let made = parents.filter(|it| is_plain(it)).find_map(|parent| {
            let link = || PlainPath::linked(real, &parent).ok();
            match alias {
                Alias::Mount => PlainPath::mounted(real, &parent).ok().or_else(link),
                Alias::Link => link(),
            }
        });
        made.unwrap_or_else(|| {
            tracing::warn!(
                "the nodes may misread the path {}, and no link to it can be made in /tmp; set \
                 TMPDIR or --results-dir to a path with only ASCII letters, digits and `._-`",
                real.display()
            );
            PlainPath::unchanged(real)
        })
    }

    fn unchanged(real: &Path) -> PlainPath {
        PlainPath {
            real: real.to_owned(),
            alias: None,
            mounts: Vec::new(),
        }
    }

    fn linked(real: &Path, parent: &Path) -> io::Result<PlainPath> {
        let target = std::path::absolute(real)?;
        let link = tempfile::Builder::new()
            .prefix(PREFIX)
            .make_in(parent, |link| symlink(&target, link))?;
        let mut made = PlainPath::unchanged(real);
        made.alias = Some(Claim::of(&link.into_temp_path().keep()?));
        Ok(made)
    }

    fn mounted(real: &Path, parent: &Path) -> io::Result<PlainPath> {
        const NONE: Option<&str> = None;
        std::fs::create_dir_all(real)?;
        let mut made = PlainPath::unchanged(real);
        made.alias = Some(Claim::new_dir(parent, PREFIX)?);
        for point in [real, made.plain()].map(Path::to_owned) {
            mount(Some(real), &point, NONE, MsFlags::MS_BIND, NONE)?;
            made.mounts.push(point.clone());
            mount(NONE, &point, NONE, MsFlags::MS_SHARED, NONE)?;
        }
        Ok(made)
    }

    pub(crate) fn real(&self) -> &Path {
        &self.real
    }

    pub(crate) fn plain(&self) -> &Path {
        self.alias.as_ref().map_or(&self.real, Claim::path)
    }
}

impl Drop for PlainPath {
    fn drop(&mut self) {
        while let Some(point) = self.mounts.pop() {
            if let Err(error) = umount2(&point, MntFlags::MNT_DETACH) {
                tracing::warn!("cannot unmount {}: {error}", point.display());
                // To remove the second name now would remove the real files. A later command
                // finds it empty.
                std::mem::forget(self.alias.take());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_plain_path_stays_as_it_is() {
        let path = Path::new("/home/a.b/store/redis-cluster/2027_01/nodes");
        assert_eq!(PlainPath::of(path, Alias::Link).plain(), path);
    }

    #[test]
    fn any_other_path_gets_a_link_that_goes_without_the_files() {
        let parent = tempfile::tempdir().unwrap();
        for odd in " '\"$\\#:,;*%=&é\n".chars() {
            let real = parent.path().join(format!("a{odd}b"));
            fs::create_dir(&real).unwrap();
            let dir = PlainPath::of(&real, Alias::Link);
            let link = dir.plain().to_owned();
            assert!(!link.to_str().unwrap().contains(odd), "{link:?}");
            fs::write(link.join("log"), "").unwrap();
            drop(dir);
            assert!(real.join("log").exists() && !link.is_symlink());
        }
    }
}
