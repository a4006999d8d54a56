//! What a run's directory holds of its target, so that its plan also runs in another place.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::Setting;
use super::digest::FileDigest;

pub(crate) const MANIFEST: &str = "manifest.json";
/// The folder with the copies.
pub(crate) const COPIES: &str = "target-files";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Manifest {
    pub faultbench: String,
    pub target_version: Option<String>,
    /// Where the run was made.
    pub run: PathBuf,
    /// The directory that [`COPIES`] stands for.
    pub root: PathBuf,
    /// The SHA-256 of each file that was copied, without its secrets, by its path below `root`.
    pub files: BTreeMap<PathBuf, String>,
    /// That of each copy that differs from its file.
    pub changed_copies: BTreeMap<PathBuf, String>,
    /// The [`FileDigest::public`] of each program, by its path.
    pub programs: BTreeMap<PathBuf, String>,
    /// That of each other file of the build. Earlier versions have no such list.
    pub other_files: Option<BTreeMap<String, String>>,
    pub left_out: Vec<LeftOut>,
    /// The nodes' data files in which a secret was overwritten, by their paths in the run.
    pub overwritten: Vec<String>,
    /// The run's files and directories that could not be searched for secrets.
    pub unsearched: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeftOut {
    pub what: String,
    pub why: String,
    #[serde(default)]
    pub kind: Omission,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Omission {
    /// The target file or source code, without which a replay makes no sense.
    Code,
    /// Another whole file or directory.
    File,
    #[default]
    Other,
}

impl Manifest {
    /// `None` if the run is older than manifests, or was cut short.
    pub fn read(run: &Path) -> Result<Option<Manifest>, String> {
        let path = run.join(MANIFEST);
        let Ok(text) = fs::read(&path) else {
            return Ok(None);
        };
        // A plan may lie beside another program's file of this name.
        if !run.join("results.json").exists() {
            return Ok(None);
        }
        let unreadable = |error| {
            format!(
                "{}: {error}; delete it to use the plan alone",
                path.display()
            )
        };
        serde_json::from_slice(&text).map(Some).map_err(unreadable)
    }

    fn whole_files_left_out(&self) -> impl Iterator<Item = &LeftOut> {
        self.left_out.iter().filter(|it| it.kind != Omission::Other)
    }

    /// The files that were left out, and that nobody has put among the copies since.
    pub fn missing(&self, run: &Path) -> impl Iterator<Item = &LeftOut> {
        self.whole_files_left_out()
            .filter(move |it| !run.join(COPIES).join(&it.what).exists())
    }

    fn has_moved_to(&self, run: &Path) -> bool {
        run.canonicalize().is_ok_and(|it| it != self.run)
    }

    /// In its own place, a run tests the user's current files for as long as the target is there.
    pub fn uses_copies(&self, run: &Path, setting: &Setting) -> bool {
        let original = |file: &PathBuf| self.root.join(file);
        if self.has_moved_to(run) {
            return self
                .files
                .iter()
                .any(|(file, hash)| !FileDigest::of(&original(file)).matches(hash))
                || self
                    .whole_files_left_out()
                    .any(|it| !self.root.join(&it.what).exists());
        }
        let target = Path::new(&setting.target);
        self.files.keys().any(|it| original(it) == target) && !target.exists()
    }

    /// Points a plan that was read in `run` to files that exist.
    pub(super) fn relocate(&self, run: &Path, setting: &mut Setting) {
        let before = setting.clone();
        if self.uses_copies(run, setting) {
            let copies = run
                .canonicalize()
                .unwrap_or_else(|_| run.to_owned())
                .join(COPIES);
            setting.change_paths(|path| {
                let below = Some(path)
                    .filter(|it| it.is_absolute())?
                    .strip_prefix(&self.root)
                    .ok()?;
                let is_asked_for = self
                    .left_out
                    .iter()
                    .any(|it| it.kind == Omission::Code && Path::new(&it.what) == below);
                Some(copies.join(below).components().collect())
                    .filter(|it: &PathBuf| it.exists() || is_asked_for && !path.exists())
            });
        }
        if self.has_moved_to(run) {
            // The program is then looked up by its name, and the replay says if it differs.
            setting.binaries.retain(|_, path| path.exists());
        }
        if *setting != before {
            setting.asked.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copies_serve_only_where_the_originals_cannot() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().canonicalize().unwrap();
        let [own, moved] = ["own", "moved"].map(|it| root.join(it));
        let original = root.join("t.toml");
        for file in [
            &original,
            &own.join(COPIES).join("t.toml"),
            &moved.join(COPIES).join("t.toml"),
        ] {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "old").unwrap();
        }
        let manifest = Manifest {
            run: own.clone(),
            root: root.clone(),
            files: [("t.toml".into(), FileDigest::of(&original).public)].into(),
            ..Manifest::default()
        };
        let is_copy = |run: &Path| {
            let mut setting = crate::plan::tests::setting();
            setting.target = original.display().to_string();
            manifest.relocate(run, &mut setting);
            Path::new(&setting.target) == run.join(COPIES).join("t.toml")
        };
        assert_eq!([is_copy(&own), is_copy(&moved)], [false, false]);
        fs::write(&original, "fixed").unwrap();
        assert_eq!([is_copy(&own), is_copy(&moved)], [false, true]);
        fs::remove_file(&original).unwrap();
        assert_eq!([is_copy(&own), is_copy(&moved)], [true, true]);
    }
}
