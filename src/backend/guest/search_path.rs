//! The guest's `PATH`. Each directory that a search tries costs system calls, and so changes the
//! history. The usual directories therefore come first, in a fixed order.

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

const USUAL: [&str; 6] = [
    "/usr/local/sbin",
    "/usr/local/bin",
    "/usr/sbin",
    "/usr/bin",
    "/sbin",
    "/bin",
];

/// A directory stays in front only if it overrides a usual program, as a virtual environment does.
pub fn normalized(host: &OsStr) -> String {
    let dirs: Vec<PathBuf> = env::split_paths(host).collect();
    let is_usual = |dir: &Path| USUAL.iter().any(|usual| dir == Path::new(usual));
    let (mut front, mut back) = (Vec::new(), Vec::new());
    for (at, dir) in dirs.iter().enumerate().filter(|(_, dir)| !is_usual(dir)) {
        let has = |usual: &Path, name: &OsStr| usual.join(name).is_file();
        let overrides = |name: &OsStr| {
            USUAL.iter().any(|usual| has(Path::new(usual), name))
                && !dirs[..at].iter().any(|earlier| has(earlier, name))
        };
        let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
        let is_needed = entries.any(|entry| overrides(&entry.file_name()));
        if is_needed { &mut front } else { &mut back }.push(dir.as_path());
    }
    let all = front.into_iter().chain(USUAL.map(Path::new)).chain(back);
    Vec::from_iter(all.map(Path::to_string_lossy)).join(":")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_that_overrides_a_program_stays_in_front() {
        let dir = tempfile::tempdir().unwrap();
        let (own, usual) = (dir.path().display(), USUAL.join(":"));
        let path = format!("{own}:/bin:/usr/bin");
        fs::write(dir.path().join("no-usual-program"), "").unwrap();
        assert_eq!(normalized(path.as_ref()), format!("{usual}:{own}"));
        fs::write(dir.path().join("sh"), "").unwrap();
        assert_eq!(normalized(path.as_ref()), format!("{own}:{usual}"));
    }
}
