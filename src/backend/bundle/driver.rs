//! A script that shows a library's failure with its driver alone.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::plan::Setting;
use crate::plan::manifest::{COPIES, Manifest};
use crate::targets::Target;
use crate::text::secret;
use crate::text::secret::files::STAND_IN;
use crate::text::shell::quote;
use crate::topology::node::NodeId;
use crate::verdict::run_dir::{REQUESTS, RunDir, cannot_write};

pub(crate) const SCRIPT: &str = "driver.sh";

/// Writes nothing unless the run has kept the requests of a lone driver.
pub(super) fn save(
    dir: &RunDir,
    target: &Target,
    setting: &Setting,
    manifest: &Manifest,
) -> Result<(), String> {
    let Some(command) = command(target, setting, manifest).filter(|_| !dir.starts().is_empty())
    else {
        return Ok(());
    };
    let text = format!(
        r#"#!/bin/sh
# Usage: {SCRIPT} FOLDER
# Starts the driver on a copy of FOLDER/data, sends it FOLDER/{REQUESTS}, and prints its answers.
set -eu
files=$(cd "$(dirname "$0")" && pwd)/{COPIES}
folder=$(cd "${{1:?give a folder that has {REQUESTS}}}" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -pR "$folder/data/." "$work"
cd "$work"
env {command} <"$folder/{REQUESTS}"
"#
    );
    let path = dir.path().join(SCRIPT);
    let written = fs::write(&path, text)
        .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(0o755)));
    written.map_err(|error| cannot_write(&path, &error))
}

fn command(target: &Target, setting: &Setting, manifest: &Manifest) -> Option<String> {
    // The command would show what the target file was left out for.
    manifest.files.get(
        Path::new(&setting.target)
            .strip_prefix(&manifest.root)
            .ok()?,
    )?;
    // The description's own directory has its links resolved.
    let below = Path::new(&setting.target)
        .parent()?
        .strip_prefix(&manifest.root)
        .ok()?;
    let mut place = target.place(NodeId(0), &[Ipv4Addr::LOCALHOST], Path::new("."));
    let mut options = place.options.clone();
    for (name, value) in &mut options {
        if target.description.options.get(name)?.choices.is_empty() {
            *value =
                secret::without_value(name, setting.options.get(name).unwrap_or(value), STAND_IN);
        }
    }
    place.options = &options;
    let process = target.description.processes(NodeId(0)).first()?;
    let command = target.command_on_node(&process.command, &place).ok()?;
    let variables = command
        .env
        .iter()
        .filter(|(name, _)| name != "PATH")
        .map(|(name, value)| {
            format!(
                "{}={}",
                name.display(),
                secret::without_value(&name.to_string_lossy(), &value.to_string_lossy(), STAND_IN)
            )
        });
    // A program that was not copied is looked up by its name.
    let is_copied = |it: &Path| {
        it.strip_prefix(&target.description.dir)
            .is_ok_and(|it| manifest.files.contains_key(&below.join(it)))
    };
    let program = match is_copied(&command.program) {
        true => command.program.as_os_str(),
        false => command.program.file_name()?,
    };
    let words = [program]
        .into_iter()
        .chain(command.args.iter().map(AsRef::as_ref));
    let words = variables.chain(words.map(|it| it.to_string_lossy().into_owned()));
    let words = secret::without_arguments(&Vec::from_iter(words), STAND_IN).into_iter();
    let dir = target.description.dir.to_string_lossy();
    let copy = Path::new("/").join(below);
    let copy = format!("\"$files\"{}", quote(&copy.to_string_lossy()));
    let in_copies = |word: String| {
        let parts = word
            .split(&*dir)
            .map(|it| if it.is_empty() { String::new() } else { quote(it) });
        let joined = Vec::from_iter(parts).join(copy.trim_end_matches('/'));
        if word.is_empty() { quote("") } else { joined }
    };
    Some(Vec::from_iter(words.map(in_copies)).join(" "))
}
