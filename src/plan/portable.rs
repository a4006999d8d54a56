//! Plans that can move with a repository, and run its current build.

use std::path::{Path, PathBuf};

use super::Setting;

/// At the start of a path, the directory of the file that holds the path.
pub const DIR: &str = "{dir}";

/// The directory of a file, also if its path is a bare name.
pub fn dir_of(file: &Path) -> &Path {
    let dir = file.parent().filter(|it| !it.as_os_str().is_empty());
    dir.unwrap_or(Path::new("."))
}

/// The way from `dir` to `path`. Both are canonical. Absolute if they have only the root in common.
pub fn relative(path: &Path, dir: &Path) -> PathBuf {
    let shared = path.iter().zip(dir).take_while(|(a, b)| a == b).count();
    if shared <= 1 {
        return path.to_owned();
    }
    let up = dir.iter().skip(shared).map(|_| "..".as_ref());
    up.chain(path.iter().skip(shared)).collect()
}

/// Resolves the directories of a path. Its last part may be a link whose name matters.
fn tidied(path: &Path) -> PathBuf {
    let real = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    real().unwrap_or_else(|| path.to_owned())
}

impl Setting {
    /// Offers each value that may be a path on this machine for a change.
    pub(super) fn change_paths(&mut self, mut change: impl FnMut(&Path) -> Option<PathBuf>) {
        let custom = self.custom_workload.iter_mut();
        let suite = self.suite.iter_mut().filter(|it| !it.is_in_containers());
        let texts = [&mut self.target]
            .into_iter()
            .chain(self.options.values_mut())
            .chain(&mut self.model)
            .chain(custom.flat_map(|it| it.model.iter_mut().chain(&mut it.generator)))
            .chain(suite.map(|it| &mut it.dir))
            .chain(self.program.iter_mut().map(|it| &mut it.dir));
        for text in texts {
            if let Some(path) = change(Path::new(text)) {
                *text = path.display().to_string();
            }
        }
        let archives = self.images.values_mut().flat_map(|it| &mut it.archive);
        for path in self
            .binaries
            .values_mut()
            .chain(self.upgrades.values_mut())
            .chain(self.references.values_mut())
            .chain(archives)
        {
            if let Some(changed) = change(path) {
                *path = changed;
            }
        }
    }

    /// Prepares the plan for a file in `dir`, within the project in `root`. Both are canonical.
    /// Returns the paths outside the project, which stay absolute.
    pub fn make_portable(&mut self, dir: &Path, root: &Path) -> Vec<PathBuf> {
        let mut outside = Vec::new();
        self.change_paths(|path| {
            let path = tidied(Some(path).filter(|it| it.is_absolute() && it.exists())?);
            if path.starts_with(root) {
                return Some(Path::new(DIR).join(relative(&path, dir)));
            }
            outside.push(path);
            None
        });
        // A digest would tie the plan to the image that has the bug.
        self.images.retain(|_, image| image.archive.is_some());
        self.images
            .values_mut()
            .for_each(|image| image.digest = None);
        self.ids = self.ids.filter(|it| *it == super::images::Ids::Range);
        self.asked.clear();
        outside
    }

    /// Expands [`DIR`] for a plan that was read from a file in `dir`.
    pub fn locate(&mut self, dir: &Path) {
        self.change_paths(|path| Some(tidied(&dir.join(path.strip_prefix(DIR).ok()?))));
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::plan::images::PlannedImage;

    #[test]
    fn a_plan_follows_its_project_and_the_current_image() {
        let home = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|it| home.path().canonicalize().unwrap().join(it));
        fs::create_dir_all(old.join("plans")).unwrap();
        fs::write(old.join("t.toml"), "").unwrap();
        let mut setting = crate::plan::tests::setting();
        setting.target = old.join("t.toml").display().to_string();
        let program = std::env::current_exe().unwrap();
        setting.binaries.insert("db".into(), program.clone());
        let image = PlannedImage {
            digest: Some("sha256:0".into()),
            archive: None,
        };
        setting.images.insert("db".into(), image);
        assert_eq!(setting.make_portable(&old.join("plans"), &old), [program]);
        assert_eq!(setting.target, "{dir}/../t.toml");
        assert!(setting.images.is_empty());
        fs::rename(&old, &new).unwrap();
        setting.locate(&new.join("plans"));
        assert_eq!(Path::new(&setting.target), new.join("t.toml"));
    }
}
