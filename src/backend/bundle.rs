//! Copies into a run's directory what a stranger needs to repeat the run, and says what differs
//! in a replay.

mod driver;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::build::named::Named;
use super::build::{Build, Digests, learn_secrets};
use super::echoes::{self, Reach};
use crate::plan::Setting;
use crate::plan::digest::{FileDigest, digest};
use crate::plan::manifest::{COPIES, LeftOut, MANIFEST, Manifest, Omission};
use crate::targets;
use crate::text::digest::sha256;
use crate::text::file::replace;
use crate::text::secret::files;
use crate::text::secret::syntax::Syntax;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, cannot_write};
pub(crate) use driver::SCRIPT;

/// Writes the manifest and the copies of a run that has ended. The data of a cluster that
/// `is_running` keeps its secrets until the cluster stops.
pub(crate) fn save(dir: &RunDir, results: &Results, is_running: bool) -> Result<(), String> {
    let mut manifest = copy_build(dir, &results.setting)?;
    manifest.target_version.clone_from(&results.target_version);
    let done = echoes::overwrite(
        dir,
        if is_running { Reach::Records } else { Reach::RecordsAndData },
    );
    let shown =
        |paths: Vec<PathBuf>| Vec::from_iter(paths.iter().map(|it| it.display().to_string()));
    (manifest.overwritten, manifest.unsearched) = (shown(done.changed), shown(done.unsearched));
    let path = dir.path().join(MANIFEST);
    let text = serde_json::to_vec_pretty(&manifest).map_err(io::Error::from);
    // A path that is not UTF-8 has no JSON, and such a run cannot have moved its plan either.
    let written = text.map_or(Ok(()), |text| replace(&path, text));
    written.map_err(|error| cannot_write(&path, &error))
}

/// Copies what may be copied of a build, and returns the manifest.
pub(super) fn copy_build(dir: &RunDir, setting: &Setting) -> Result<Manifest, String> {
    learn_secrets(setting);
    let target = targets::build(setting).ok();
    let build = Build::of(setting, target.as_ref()).without_faultbench();
    let mut manifest = Manifest {
        faultbench: crate::text::version::LONG.to_owned(),
        run: dir.path().canonicalize().unwrap_or_default(),
        root: build.named.root(),
        ..Manifest::default()
    };
    let copies = dir.path().join(COPIES);
    let copied = copy(&build.named, &copies, setting, &mut manifest);
    copied.map_err(|error| cannot_write(&copies, &error))?;
    let mut others = BTreeMap::new();
    for (path, digest) in build.digests(&mut Digests::default()) {
        let hash = if build.named.may_be_secret(&path) { digest.short() } else { digest.public };
        let below = path.strip_prefix(&manifest.root).unwrap_or(&path);
        if build.programs.contains(&path) {
            manifest.programs.insert(path, hash);
        } else if !manifest.files.contains_key(below) {
            others.insert(path.display().to_string(), hash);
        }
    }
    manifest.other_files = Some(others);
    if let Some(target) = &target {
        driver::save(dir, target, setting, &manifest)?;
    }
    Ok(manifest)
}

fn copy(
    named: &Named,
    copies: &Path,
    setting: &Setting,
    manifest: &mut Manifest,
) -> io::Result<()> {
    let root = manifest.root.clone();
    let shown = |path: &Path| path.strip_prefix(&root).unwrap_or(path).to_owned();
    for (path, contents) in &named.files {
        let (below, is_target) = (shown(path), path == Path::new(&setting.target));
        let (copy, what) = (copies.join(&below), below.display().to_string());
        fs::create_dir_all(copy.parent().unwrap_or(copies))?;
        let mut cleaned = match named.cleaned(path) {
            Ok(cleaned) => cleaned,
            Err(why) => {
                let text = String::from_utf8_lossy(contents.as_deref().unwrap_or_default());
                let is_code = is_target || Syntax::of(path, &text).is_program();
                let kind = if is_code { Omission::Code } else { Omission::File };
                manifest.left_out.push(LeftOut { what, why, kind });
                continue;
            }
        };
        manifest
            .left_out
            .extend(cleaned.lines.iter().map(|line| LeftOut {
                what: format!("{what}, line {line}"),
                why: format!(
                    "it had a password or token, which is now `{}`",
                    files::STAND_IN
                ),
                kind: Omission::Other,
            }));
        let original = sha256(&cleaned.bytes);
        if is_target {
            cleaned.bytes = without_own_dir(path, &String::from_utf8_lossy(&cleaned.bytes)).into();
        }
        let mode = path.metadata()?.permissions().mode() & 0o755;
        let mut file = fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(mode)
            .open(&copy)?;
        file.write_all(&cleaned.bytes)?;
        let own = digest(&copy);
        manifest
            .changed_copies
            .extend((own != original).then(|| (below.clone(), own)));
        manifest.files.insert(below, original);
    }
    if manifest.files.keys().any(|it| is_for_pytest(it)) {
        fs::write(
            copies.with_file_name("conftest.py"),
            format!("collect_ignore = [\"{COPIES}\"]\n"),
        )?;
    }
    if let Some(below) = setting.program.as_ref().map(|it| shown(Path::new(&it.dir))) {
        fs::create_dir_all(copies.join(below))?;
    }
    manifest
        .left_out
        .extend(named.unknown_tests.iter().map(|dir| LeftOut {
            what: shown(&dir.join("*")).display().to_string(),
            why: "the test program's command names none of its files".to_owned(),
            kind: Omission::Other,
        }));
    Ok(())
}

/// pytest would find such a copy in the project, and refuse a second file of its name.
fn is_for_pytest(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let stem = name.strip_suffix(".py").unwrap_or_default();
    stem == "conftest" || stem.starts_with("test_") || stem.ends_with("_test")
}

/// A target file may name the files beside it by their absolute paths.
fn without_own_dir(file: &Path, text: &str) -> String {
    let is_toml = file.extension().is_some_and(|it| it == "toml");
    let Some(dir) = file.parent().filter(|it| it.parent().is_some()) else {
        return text.to_owned();
    };
    let own = if is_toml { "{dir}" } else { "." };
    ['"', '\'', ' ', '=']
        .iter()
        .fold(text.to_owned(), |text, before| {
            text.replace(
                &format!("{before}{}/", dir.display()),
                &format!("{before}{own}/"),
            )
        })
}

/// How the store of a replay differs from that of the `original` run.
pub(crate) fn differences(original: &RunDir, results: &Results) -> Vec<String> {
    let Ok(Some(then)) = Manifest::read(original.path()) else {
        return Vec::new();
    };
    let mut differences = Vec::new();
    if let Some((old, new)) = then
        .target_version
        .as_ref()
        .zip(results.target_version.as_ref())
        && old != new
        && *old != crate::text::secret::echoes::masked(new)
    {
        differences.push(format!(
            "the original run had the version `{old}`, and this one has `{new}`"
        ));
    }
    let changed = changed_files(&then, &results.setting);
    if !changed.is_empty() {
        let changed = changed.join(", ");
        differences.push(format!(
            "these files differ from those of the original run: {changed}"
        ));
    }
    differences.extend(unused_binaries(&then, &results.setting));
    differences
}

/// The programs and files of a run that the manifest does not know.
pub(super) fn changed_files(then: &Manifest, setting: &Setting) -> Vec<String> {
    learn_secrets(setting);
    let target = targets::build(setting).ok();
    let build = Build::of(setting, target.as_ref()).without_faultbench();
    let known = [&then.programs, &then.files, &then.changed_copies].into_iter();
    let known = BTreeSet::from_iter(known.flat_map(BTreeMap::values));
    let is_other = |path: &Path, hash: &FileDigest| match &then.other_files {
        Some(others) => {
            // The reader of a finding has to supply secrets of their own.
            let mut supplied = then.left_out.iter().filter(|it| it.kind == Omission::File);
            others.values().any(|it| hash.matches(it))
                || !build.programs.contains(path)
                    && supplied.any(|it| path.ends_with(Path::new(COPIES).join(&it.what)))
        }
        // An earlier version has listed only the programs and the copies.
        None => {
            !build.programs.contains(path)
                && !then
                    .files
                    .keys()
                    .any(|it| it.file_name() == path.file_name())
                && path != Path::new(&setting.target)
        }
    };
    let now = build.digests(&mut Digests::default());
    let changed = now
        .iter()
        .filter(|(path, hash)| !known.iter().any(|it| hash.matches(it)) && !is_other(path, hash));
    changed
        .map(|(path, _)| path.display().to_string())
        .collect()
}

/// A misspelt name would leave the old build in place.
fn unused_binaries(then: &Manifest, setting: &Setting) -> Vec<String> {
    let used = targets::build(setting)
        .map(|it| it.files())
        .unwrap_or_default();
    let is_unused = |path: &PathBuf| !used.contains(path) && !then.programs.contains_key(path);
    let unused = setting.binaries.iter().filter(|(_, path)| is_unused(path));
    unused
        .map(|(name, _)| {
            format!("the target names no program `{name}`, so check --binary for a typo")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_followed_and_secrets_stay_behind() {
        let home = tempfile::tempdir().unwrap();
        let large = "x".repeat(2 << 20);
        let target = "command = ['sh', '{dir}/start.sh', '{dir}/big', '{dir}/conf', '{dir}']\n\
                      # See notes.py.\nenv_file:\n- settings.list\ntls.key = 'mine.der'";
        for (name, text) in [
            ("t/t.toml", target),
            (
                "t/start.sh",
                "exec python3 \"$(dirname $0)/main.py\" --cert ./a.pem /etc/passwd",
            ),
            (
                "t/main.py",
                "import os, log\nfrom pkg import inner\nopen('../shared/schema.sql')",
            ),
            (
                "t/log.py",
                "import main\nread('.rc', 'own.conf', 'link.conf', 'own/a.conf')",
            ),
            ("t/.rc", ""),
            ("t/own.conf", ""),
            ("t/own/a.conf", ""),
            ("t/pkg/inner.py", ""),
            ("t/conf/a/b", ""),
            ("t/conf/id_rsa", ""),
            ("t/a.pem", "-----BEGIN EC PRIVATE KEY-----"),
            ("t/big", &large),
            ("t/settings.list", "A=1"),
            ("t/mine.der", ""),
            ("t/notes.py", ""),
            ("t/passwd", ""),
            ("shared/schema.sql", ""),
        ] {
            let path = home.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let modes = "chmod -R a+rX *; cd t; chmod 640 own.conf; chmod 700 own; chmod 504 start.sh; \
                     ln -s .rc link.conf";
        let mut shell = std::process::Command::new("sh");
        assert!(
            shell
                .args(["-ec", modes])
                .current_dir(&home)
                .status()
                .unwrap()
                .success()
        );
        let mut setting = crate::plan::tests::setting();
        setting.target = home.path().join("t/t.toml").display().to_string();
        let run = RunDir::open(&home.path().join("run"));
        let manifest = copy_build(&run, &setting).unwrap();
        assert_eq!(manifest.root, home.path());
        assert_eq!(
            Vec::from_iter(manifest.files.keys().map(|it| it.to_str().unwrap())).join(" "),
            "shared/schema.sql t/conf/a/b t/log.py t/main.py t/pkg/inner.py t/start.sh t/t.toml"
        );
        assert_eq!(
            Vec::from_iter(manifest.missing(run.path()).map(|it| &*it.what)).join(" "),
            "t/.rc t/a.pem t/big t/conf/id_rsa t/link.conf t/mine.der t/own/a.conf t/own.conf \
             t/settings.list"
        );
        let script = run.path().join(COPIES).join("t/start.sh");
        assert_eq!(
            script.metadata().unwrap().permissions().mode() & 0o773,
            0o500
        );
    }
}
