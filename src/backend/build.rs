//! Tells one build of a store from another, so that a result counts only for the build that it had.
//!
//! [`Build`] is the one list of a build's files. Resuming, merging, replays and a run's manifest
//! all read it.

pub(super) mod named;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use super::{RunError, images};
use crate::plan::Setting;
pub(crate) use crate::plan::digest::digest;
use crate::plan::digest::{FileDigest, secret_digest};
use crate::targets::{self, Target};
use crate::text::digest::sha256;
use crate::text::secret::syntax::Syntax;
use crate::text::secret::{self, echoes};
use named::Named;

/// Beyond this many bytes of a build's other files than programs, a file is known by its size and
/// by [`SAMPLE_BYTES`] at each end.
const HASHED_BYTES_MAX: u64 = 512 << 20;
const SAMPLE_BYTES: u64 = 64 << 10;
const HASHED_ENTRIES_MAX: usize = 10_000;

pub(super) struct Build {
    /// The user's own files, which a run's directory may copy.
    pub named: Named,
    /// The programs that the target or the user names.
    pub programs: BTreeSet<PathBuf>,
    /// What commands and scripts name besides, wherever it is.
    others: BTreeSet<PathBuf>,
}

/// The digests of files that were already read.
#[derive(Default)]
pub(crate) struct Digests(BTreeMap<PathBuf, FileDigest>);

impl Build {
    pub fn of(setting: &Setting, target: Option<&Target>) -> Build {
        let named = Named::of(setting, target);
        let found = target
            .into_iter()
            .flat_map(|it| it.found_programs().into_values());
        let given = setting
            .binaries
            .values()
            .chain(setting.upgrades.values())
            .chain(setting.references.values());
        let programs = BTreeSet::from_iter(found.chain(given.cloned()));
        // An embedded store is all in faultbench, whose argument `node` is not the program.
        let is_embedded = faultbench_stores::store_named(&setting.target).is_some();
        let mut others = match target {
            Some(target) if !is_embedded => target.files(),
            _ => BTreeSet::new(),
        };
        let scripts = programs
            .iter()
            .chain(&others)
            .filter(|it| !named.files.contains_key(*it));
        let outside = Named::of_scripts(scripts);
        others.extend(named.programs(setting).chain(outside.programs(setting)));
        others.extend(outside.files.into_keys());
        Build {
            named,
            programs,
            others,
        }
    }

    /// A manifest knows faultbench itself by its version.
    pub fn without_faultbench(mut self) -> Build {
        let own = std::env::current_exe().ok();
        for paths in [&mut self.programs, &mut self.others] {
            paths.retain(|it| it.canonicalize().ok() != own && !it.starts_with("/proc"));
        }
        self
    }

    /// The digest of each file. A directory with too many files to list has one for them all.
    pub fn digests(&self, known: &mut Digests) -> BTreeMap<PathBuf, FileDigest> {
        let mut bytes_left = HASHED_BYTES_MAX;
        let mut all = BTreeMap::new();
        for path in self
            .programs
            .iter()
            .chain(self.named.files.keys())
            .chain(&self.others)
        {
            all.entry(path.components().collect()).or_insert_with(|| {
                if self.programs.contains(path) {
                    known.whole(path)
                } else if path.is_dir() {
                    let (files, _) = named::below(path, HASHED_ENTRIES_MAX);
                    of_all(&Vec::from_iter(
                        files.iter().map(|it| known.within(it, &mut bytes_left)),
                    ))
                } else {
                    known.within(path, &mut bytes_left)
                }
            });
        }
        all
    }
}

/// Learns the secrets that a run's programs get from their files and their environment.
pub(super) fn learn_secrets(setting: &Setting) {
    static LEARNED: Mutex<BTreeSet<(String, String)>> = Mutex::new(BTreeSet::new());
    let mut learned = LEARNED.lock();
    if setting.simulated || !learned.insert((setting.target.clone(), setting.given_text())) {
        return;
    }
    echoes::note_environment();
    let target = targets::build(setting).ok();
    let login = target.as_ref().and_then(|it| it.description.login.as_ref());
    if let Some(password) = login.and_then(|it| std::env::var(&it.password_env).ok()) {
        echoes::note(&password);
    }
    target
        .iter()
        .for_each(|target| targets::secrets::note_headers(&target.description.client));
    for (path, contents) in &Build::of(setting, target.as_ref()).named.files {
        let text = String::from_utf8_lossy(contents.as_deref().unwrap_or_default());
        if !text.contains('\0') {
            echoes::note_file(Syntax::of(path, &text), &text);
        }
    }
}

fn combined(parts: impl Iterator<Item = String>) -> String {
    sha256(String::from_iter(BTreeSet::from_iter(parts)))
}

fn of_all(files: &[FileDigest]) -> FileDigest {
    FileDigest {
        whole: combined(files.iter().map(|it| it.whole.clone())),
        public: combined(files.iter().map(|it| it.public.clone())),
        secrets: files.iter().flat_map(|it| it.secrets.clone()).collect(),
    }
}

impl Digests {
    fn whole(&mut self, path: &Path) -> FileDigest {
        self.0
            .entry(path.to_owned())
            .or_insert_with(|| FileDigest::of(path))
            .clone()
    }

    fn within(&mut self, path: &Path, bytes_left: &mut u64) -> FileDigest {
        let bytes = path.metadata().map_or(0, |it| it.len());
        if bytes <= SAMPLE_BYTES.max(*bytes_left) {
            *bytes_left = bytes_left.saturating_sub(bytes);
            return self.whole(path);
        }
        let mut hasher = Sha256::new_with_prefix(bytes.to_le_bytes());
        for start in [0, bytes - SAMPLE_BYTES] {
            let mut sample = vec![0; SAMPLE_BYTES as usize];
            if File::open(path)
                .and_then(|it| it.read_exact_at(&mut sample, start))
                .is_ok()
            {
                hasher.update(sample);
            }
        }
        FileDigest::without_secrets(hex::encode(hasher.finalize()))
    }

    pub(crate) fn identify(&mut self, setting: &Setting) -> Result<Identity, RunError> {
        let commands = self.of_commands(setting)?;
        let target = targets::build(setting).map_err(RunError::Refused)?;
        let build = Build::of(setting, Some(&target));
        let files = Vec::from_iter(build.digests(self).into_values());
        let all = of_all(&files);
        // Options name a secret only by its placeholder, so nothing else would show a change.
        let text = setting.given_text();
        let given = Vec::from_iter(
            secret::all_in(&text).map(|it| format!("{it}{}", secret_digest(it.expose()))),
        );
        let of_files = files.iter().filter(|it| !it.secrets.is_empty());
        let of_files = of_files.map(|it| format!("{}{}", it.public, it.secrets.concat()));
        let wholes = files.iter().map(|it| it.whole.clone());
        Ok(Identity {
            has_secrets: commands.whole != commands.public || all.whole != all.public,
            has_private_files: build
                .named
                .files
                .keys()
                .any(|it| build.named.may_be_secret(it)),
            files: combined([commands.public, all.public].into_iter()),
            secrets: combined(of_files.chain(given.clone())),
            earlier: [commands.whole, combined(wholes.chain(given))],
        })
    }

    /// A digest of the target file, its images, and the files in its commands.
    fn of_commands(&mut self, setting: &Setting) -> Result<FileDigest, RunError> {
        let mut setting = setting.clone();
        images::pin(&mut setting).map_err(RunError::Refused)?;
        learn_secrets(&setting);
        let target = targets::build(&setting).map_err(RunError::Refused)?;
        let mut files = target.files();
        files.extend(
            setting
                .binaries
                .into_values()
                .chain(setting.upgrades.into_values()),
        );
        files.extend(target.description.composed.iter().map(|it| it.file.clone()));
        files.extend((!target.is_built_in).then(|| PathBuf::from(setting.target)));
        let images = setting.images.into_values().filter_map(|it| it.digest);
        let files = files.iter().map(|it| self.whole(it));
        Ok(of_all(&Vec::from_iter(
            files.chain(images.map(FileDigest::without_secrets)),
        )))
    }
}

/// Identifies the target file, its programs, their scripts and its images, wherever they are.
pub(crate) struct Identity {
    /// What the journals of earlier versions have, so the parts of both must stay as they are.
    earlier: [String; 2],
    /// Whether `earlier` would confirm a guess of a secret in a file.
    has_secrets: bool,
    /// Whether `files` would confirm a guess of a file that a run's directory leaves out.
    has_private_files: bool,
    files: String,
    secrets: String,
}

/// Where an [`Identity`] goes, which decides how much of it is left out.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    /// It is only compared with a stored one.
    Comparison,
    Journal,
}

impl Identity {
    pub fn of(setting: &Setting) -> Result<Identity, RunError> {
        Digests::default().identify(setting)
    }

    /// A digest that is left out is empty.
    pub fn digests(&self, purpose: Purpose) -> [&str; 4] {
        match purpose {
            Purpose::Journal if self.has_secrets => ["", "", &self.files, &self.secrets],
            _ => [
                &self.earlier[0],
                &self.earlier[1],
                &self.files,
                &self.secrets,
            ],
        }
    }

    pub fn text(&self, purpose: Purpose) -> String {
        self.digests(purpose).join("-")
    }

    /// The [`Identity::text`] for a run's directory, which is meant to be published.
    pub fn public_text(&self) -> Option<String> {
        (!self.has_private_files).then(|| format!("--{}-", self.files))
    }

    /// Whether this or an earlier version has stored this [`Identity::text`] for the same build.
    pub fn matches(&self, stored: &String) -> bool {
        are_one_build([stored, &self.text(Purpose::Comparison)])
    }
}

/// What a campaign's journal says of its build.
pub fn build_of(setting: &Setting) -> Result<String, RunError> {
    Ok(Identity::of(setting)?.text(Purpose::Journal))
}

/// Whether these results of [`Identity::text`] agree in each digest that two of them have.
pub(crate) fn are_one_build<'a>(all: impl IntoIterator<Item = &'a String>) -> bool {
    let mut first = BTreeMap::new();
    let digests = all.into_iter().flat_map(|it| it.split('-').enumerate());
    let mut digests = digests.filter(|(_, digest)| !digest.is_empty());
    digests.all(|(at, digest)| *first.entry(at).or_insert(digest) == digest)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::SystemTime;

    use super::*;
    use crate::backend::bundle;
    use crate::series::spec::RunSpec;
    use crate::verdict::run_dir::RunDir;

    #[test]
    fn a_change_to_any_file_shows_in_both_the_digest_and_the_manifest() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().canonicalize().unwrap().join(name);
        let start = format!(
            "#!/bin/sh\n. \"$d/.hidden.sh\"\n\"$d\"/bin/server $d/big {}",
            at("far/away.py").display()
        );
        let target = "client = 'stdio'\nworkloads = ['set']\noptions.extra.default = ''\n\
                      [[process]]\ncommand = ['./start.sh', '{dir}/many']";
        let large = "x".repeat(2 << 20);
        let files = [
            ("t/t.toml", target),
            ("t/start.sh", &start),
            ("t/.hidden.sh", "cd $d/src; python3 main.py"),
            ("t/src/main.py", "import part"),
            ("t/src/part.py", "part"),
            ("t/bin/server", "\0"),
            ("t/big", &large),
            ("t/many/first", "first"),
            ("far/away.py", "away"),
            ("far/extra.conf", "extra"),
        ];
        for (name, text) in files {
            fs::create_dir_all(at(name).parent().unwrap()).unwrap();
            fs::write(at(name), text).unwrap();
        }
        (0..201).for_each(|it| fs::write(at(&format!("t/many/{it}")), "").unwrap());
        let args = [
            format!("--target={}", at("t/t.toml").display()),
            format!("--with=extra={}", at("far/extra.conf").display()),
        ];
        let setting = RunSpec::parse(&args).unwrap().setting(1).unwrap();
        let run = RunDir::create(&at("store"), &setting, SystemTime::now()).unwrap();
        let manifest = bundle::copy_build(&run, &setting).unwrap();
        let before = build_of(&setting).unwrap();
        for (name, text) in files {
            fs::write(at(name), format!("{text}\n")).unwrap();
            assert!(
                !are_one_build([&build_of(&setting).unwrap(), &before]),
                "{name}"
            );
            assert_eq!(
                bundle::changed_files(&manifest, &setting).len(),
                1,
                "{name}"
            );
            fs::write(at(name), text).unwrap();
        }
        assert_eq!(build_of(&setting).unwrap(), before);
        let earlier = combined(["t/t.toml", "t/start.sh"].iter().map(|it| digest(&at(it))));
        assert!(Identity::of(&setting).unwrap().matches(&earlier));
    }

    #[test]
    fn no_stored_digest_singles_out_a_password() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().canonicalize().unwrap().join(name);
        let target = "client = 'stdio'\nworkloads = ['set']\n[[process]]\ncommand = ['sh', '{dir}/start.sh']";
        fs::write(at("t.toml"), target).unwrap();
        let stored = |in_text: &str, alone: &str| {
            fs::write(
                at("start.sh"),
                format!("PASSWORD={in_text}\ncat ./a.conf ./.login"),
            )
            .unwrap();
            fs::write(at("a.conf"), format!("port = 1\npassword = {in_text}\n")).unwrap();
            fs::write(at(".login"), alone).unwrap();
            let spec = RunSpec::parse(&[format!("--target={}", at("t.toml").display())]);
            let setting = spec.unwrap().setting(1).unwrap();
            let manifest = bundle::copy_build(&RunDir::open(&at("run")), &setting).unwrap();
            assert!(bundle::changed_files(&manifest, &setting).is_empty());
            let identity = Identity::of(&setting).unwrap();
            let run = serde_json::json!([manifest, identity.public_text()]);
            (run, identity.text(Purpose::Journal))
        };
        fs::create_dir(at("run")).unwrap();
        let alike = |start: &str| {
            let mut seen = BTreeMap::new();
            let mut all = (0..).map(|it| format!("{start}{it}"));
            all.find_map(|it| Some([seen.insert(secret_digest(&it), it.clone())?, it]))
                .unwrap()
        };
        let (in_text, alone) = (alike("Xq7-first"), alike("Xq7-second"));
        let (run, journal) = stored(&in_text[0], &alone[0]);
        assert_eq!(
            stored(&in_text[1], &alone[1]),
            (run.clone(), journal.clone())
        );
        let (other_run, other_journal) = stored("Xq7-another", &alone[0]);
        assert_eq!(other_run, run);
        assert!(!are_one_build([&other_journal, &journal]));
        let with_user = alike("admin\nXq7-third").map(|it| stored(&in_text[0], &it).0);
        assert_eq!(with_user[0], with_user[1]);
        assert_ne!(with_user[0], run);
    }
}
