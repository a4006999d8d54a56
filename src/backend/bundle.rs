//! Copies into a run's directory what a stranger needs to repeat the run, and says what differs
//! in a replay.

mod driver;
mod named;
mod secrets;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::plan::Setting;
use crate::plan::manifest::{COPIES, LeftOut, MANIFEST, Manifest, digest};
use crate::targets::{self, Target};
use crate::text::file::replace;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, cannot_write};
pub(crate) use driver::SCRIPT;
use named::Named;
use secrets::Known;
pub(crate) use secrets::is_secret_name;

/// Writes the manifest and the copies of a run that has ended.
pub(crate) fn save(dir: &RunDir, results: &Results) -> Result<(), String> {
    let setting = &results.setting;
    let target = targets::build(setting).ok();
    let named = Named::of(setting, target.as_ref());
    let mut manifest = Manifest {
        faultbench: crate::text::version::LONG.to_owned(),
        target_version: results.target_version.clone(),
        run: dir.path().canonicalize().unwrap_or_default(),
        root: named.root(),
        programs: programs(setting, target.as_ref()),
        ..Manifest::default()
    };
    let copies = dir.path().join(COPIES);
    let texts = named
        .files
        .iter()
        .filter_map(|(path, bytes)| Some((&**path, str::from_utf8(bytes).ok()?)));
    let known = Known::of(texts);
    let copied = copy(named, &known, &copies, setting, &mut manifest);
    copied.map_err(|error| cannot_write(&copies, &error))?;
    if let Some(target) = &target {
        driver::save(dir, target, setting, &known, &manifest)?;
    }
    let path = dir.path().join(MANIFEST);
    let text = serde_json::to_vec_pretty(&manifest).map_err(io::Error::from);
    // A path that is not UTF-8 has no JSON, and such a run cannot have moved its plan either.
    let written = text.map_or(Ok(()), |text| replace(&path, text));
    written.map_err(|error| cannot_write(&path, &error))
}

fn copy(
    named: Named,
    known: &Known,
    copies: &Path,
    setting: &Setting,
    manifest: &mut Manifest,
) -> io::Result<()> {
    let root = manifest.root.clone();
    let shown = |path: &Path| path.strip_prefix(&root).unwrap_or(path).to_owned();
    for (path, bytes) in &named.files {
        let below = shown(path);
        let copy = copies.join(&below);
        fs::create_dir_all(copy.parent().unwrap_or(copies))?;
        if let Ok(text) = str::from_utf8(bytes) {
            let mut cleaned = known.clean(path, text);
            manifest
                .left_out
                .extend(cleaned.lines.iter().map(|line| LeftOut {
                    what: format!("{}, line {line}", below.display()),
                    why: format!(
                        "it had a password or token, which is now `{}`",
                        secrets::STAND_IN
                    ),
                }));
            if path == Path::new(&setting.target) {
                cleaned.text = without_own_dir(path, &cleaned.text);
            }
            fs::write(&copy, cleaned.text)?;
        } else {
            fs::write(&copy, bytes)?;
        }
        let is_program = path
            .metadata()
            .is_ok_and(|it| it.permissions().mode() & 0o111 != 0);
        let mode = if is_program { 0o755 } else { 0o644 };
        fs::set_permissions(&copy, fs::Permissions::from_mode(mode))?;
        let [original, own] = [path, &copy].map(|it| digest(it));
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
    let left_out = named.left_out.into_iter().map(|(path, why)| LeftOut {
        what: shown(&path).display().to_string(),
        why,
    });
    manifest.left_out.extend(left_out);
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

/// Leaves out faultbench itself, which is known by its version.
fn programs(setting: &Setting, target: Option<&Target>) -> BTreeMap<PathBuf, String> {
    let mut paths = BTreeSet::from_iter(
        target
            .into_iter()
            .flat_map(|it| it.found_programs().into_values()),
    );
    paths.extend(
        setting
            .binaries
            .values()
            .chain(setting.upgrades.values())
            .cloned(),
    );
    let own = std::env::current_exe().ok();
    paths.retain(|it| it.canonicalize().ok() != own && !it.starts_with("/proc"));
    let hashed = |path: PathBuf| (path.components().collect(), digest(&path));
    paths.into_iter().map(hashed).collect()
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
    let target = targets::build(setting).ok();
    let mut now = programs(setting, target.as_ref());
    let files = Named::of(setting, target.as_ref()).files.into_keys();
    now.extend(files.map(|it| (it.clone(), digest(&it))));
    let known = [&then.programs, &then.files, &then.changed_copies].into_iter();
    let known = BTreeSet::from_iter(known.flat_map(BTreeMap::values));
    let changed = now.iter().filter(|(_, hash)| !known.contains(hash));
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
