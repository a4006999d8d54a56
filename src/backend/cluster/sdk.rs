//! Gives each node, and the clients, a directory with all that the Antithesis SDKs look for.

use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};

use parking_lot::Mutex;
use rand::RngExt;

use super::member::Member;
use crate::host::container::{Mount, Source};
use crate::host::files;
use crate::host::sdk::{Beside, Output, Reader, library};
use crate::runner::sdk::{Inbox, QUIET, Stream};
use crate::seed::Seed;
use crate::targets::Target;
use crate::topology::node::NodeId;

/// Where a container sees its directory. `library.s` knows this path too.
const IN_CONTAINER: &str = "/.faultbench";
const OUTPUT_DIR: &str = "output";
const OUTPUT: &str = "output/sdk.jsonl";
/// A file of its own, because Go's SDK truncates it.
const LOCAL_OUTPUT: &str = "local.jsonl";
const RANDOM: &str = "random";
const RANDOM_VARIABLE: &str = "FAULTBENCH_SDK_RANDOM";
const STOP_FAULTS: &str = "stop-faults";

/// The variables of a program, with the files that they name.
const VARIABLES: [(&str, &str); 5] = [
    ("ANTITHESIS_OUTPUT_DIR", OUTPUT_DIR),
    ("ANTITHESIS_SDK_LOCAL_OUTPUT", LOCAL_OUTPUT),
    ("ANTITHESIS_STOP_FAULTS", STOP_FAULTS),
    ("FAULTBENCH_SDK_OUTPUT", OUTPUT),
    (RANDOM_VARIABLE, RANDOM),
];

#[derive(Default)]
pub(super) struct Sdk {
    pub inbox: Arc<Inbox>,
    /// Those of the nodes, and then that of the clients. Empty for an embedded store.
    dirs: Vec<Dir>,
    reader: Mutex<Option<Reader>>,
    beside: Mutex<Vec<Beside>>,
    /// The number of test commands so far.
    commands: AtomicU64,
}

/// A test command's own random numbers, which last until this is dropped.
pub(super) struct Numbers(PathBuf);

impl Drop for Numbers {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

type Variables = [(&'static str, String); 2];

struct Dir {
    owner: String,
    path: PathBuf,
    is_contained: bool,
}

impl Sdk {
    pub fn new(target: &Target, members: &[Member]) -> Result<Sdk, String> {
        let (description, mut sdk) = (&target.description, Sdk::default());
        if description.is_embedded_store() {
            return Ok(sdk);
        }
        let of_node = |(node, member): (NodeId, &Member)| Dir {
            owner: member.name(),
            path: member.dir().join("sdk"),
            is_contained: description.container(node).is_some(),
        };
        sdk.dirs = Vec::from_iter(NodeId::all(members.len()).zip(members).map(of_node));
        sdk.dirs
            .extend(description.has_client_programs().then(|| Dir {
                owner: NodeId::CLIENTS.to_string(),
                path: members[0].dir().join("sdk-clients"),
                is_contained: false,
            }));
        let scratch = members[0].dir().join("sdk-streams");
        let started = sdk.start(target, &scratch);
        started.map_err(|error| format!("cannot prepare the files for assertions: {error}"))?;
        Ok(sdk)
    }

    fn start(&self, target: &Target, scratch: &Path) -> io::Result<()> {
        let mut outputs = Vec::new();
        for (n, dir) in (0..).zip(&self.dirs) {
            dir.fill(Seed(target.seed).stream("sdk", n).random())?;
            let output = |file| {
                let (inbox, owner) = (Arc::clone(&self.inbox), dir.owner.clone());
                Output {
                    path: dir.path.join(file),
                    stream: Box::new(move || Stream::new(&inbox, &owner)),
                }
            };
            outputs.extend([OUTPUT, LOCAL_OUTPUT].map(output));
            self.beside.lock().push(Beside::new(output(OUTPUT)));
        }
        let on_host = self.dirs.iter().find(|dir| !dir.is_contained);
        if let Some(dir) = on_host.filter(|_| !target.is_built_in) {
            library::add_to_sandbox(&dir.path);
        }
        *self.reader.lock() = Some(Reader::start(outputs, scratch)?);
        Ok(())
    }

    fn dir(&self, node: NodeId) -> Option<&Dir> {
        match node {
            NodeId::CLIENTS => self.dirs.last().filter(|it| it.owner == node.to_string()),
            _ => self.dirs.get(node.0),
        }
    }

    /// The variables for a program of a node, or of [`NodeId::CLIENTS`].
    pub fn env(&self, node: NodeId, is_inside: bool) -> Vec<(OsString, OsString)> {
        let dir = self.dir(node).map(|dir| dir.as_seen(is_inside));
        let all = dir.map(|dir| VARIABLES.map(|(name, file)| (name.into(), dir.join(file).into())));
        all.into_iter().flatten().collect()
    }

    /// Gives a test command numbers that do not depend on what else runs. Returns its variables.
    pub fn seeded(&self, node: NodeId, seed: u64) -> Result<(Numbers, Variables), String> {
        let dir = self
            .dir(node)
            .ok_or("this target cannot run test commands")?;
        let file = format!("{RANDOM}-{}", self.commands.fetch_add(1, Ordering::Relaxed));
        let counter: u64 = Seed(seed).stream("sdk", 0).random();
        let written = dir.write(&file, &counter.to_le_bytes(), 0o666);
        written.map_err(|error| format!("cannot write to {}: {error}", dir.path.display()))?;
        let seen = dir.as_seen(dir.is_contained).join(&file);
        let variables = [
            (RANDOM_VARIABLE, seen.display().to_string()),
            ("FAULTBENCH_SEED", seed.to_string()),
        ];
        Ok((Numbers(dir.path.join(file)), variables))
    }

    /// A directory in which the clients may keep files.
    pub fn scratch(&self) -> Option<PathBuf> {
        Some(self.dir(NodeId::CLIENTS)?.path.join(OUTPUT_DIR))
    }

    /// What the node's container needs, apart from a library where it has `taken` that place.
    pub fn mounts(&self, node: NodeId, mut taken: impl Iterator<Item = PathBuf>) -> Vec<Mount> {
        let Some(dir) = self.dir(node) else {
            return Vec::new();
        };
        let mount = |file: &str, target: PathBuf, read_only| Mount {
            source: Source::Path(dir.path.join(file)),
            target,
            read_only,
        };
        let inside = Path::new(IN_CONTAINER);
        let mut mounts = vec![mount("", inside.to_owned(), false)];
        mounts.extend([OUTPUT, LOCAL_OUTPUT].map(|file| mount(file, inside.join(file), false)));
        let is_free = taken.all(|place| !Path::new(library::PATH).starts_with(place));
        if is_free && dir.path.join(library::NAME).exists() {
            mounts.push(mount(library::NAME, library::PATH.into(), true));
        }
        mounts
    }

    /// Returns once all that was written so far is in the history.
    pub fn catch_up(&self) {
        self.reader.lock().iter().for_each(Reader::catch_up);
        self.beside.lock().iter_mut().for_each(Beside::look);
    }

    /// Removes the directories, apart from files that programs have put there.
    pub fn finish(&self) {
        self.inbox.close();
        drop(self.reader.lock().take());
        // What cannot be removed only takes up space.
        for dir in &self.dirs {
            for file in [OUTPUT, LOCAL_OUTPUT, RANDOM, STOP_FAULTS, library::NAME] {
                let _ = fs::remove_file(dir.path.join(file));
            }
            let _ = fs::remove_dir(dir.path.join(OUTPUT_DIR));
            if fs::remove_dir(&dir.path).is_err() && dir.is_contained {
                let _ = files::hand_back(&dir.path);
            }
        }
    }
}

impl Drop for Sdk {
    fn drop(&mut self) {
        self.finish();
    }
}

impl Dir {
    fn as_seen(&self, is_inside: bool) -> &Path {
        if is_inside { Path::new(IN_CONTAINER) } else { &self.path }
    }

    fn fill(&self, seed: u64) -> io::Result<()> {
        for (dir, mode) in [("", 0o755), (OUTPUT_DIR, 0o777)] {
            fs::create_dir_all(self.path.join(dir))?;
            fs::set_permissions(self.path.join(dir), fs::Permissions::from_mode(mode))?;
        }
        let stop_faults = format!(
            "#!/bin/sh\necho \"{{\\\"{QUIET}\\\": \\\"$1\\\"}}\" >>\"${{0%/*}}/{OUTPUT}\"\n"
        );
        self.write(OUTPUT, b"", 0o666)?;
        self.write(LOCAL_OUTPUT, b"", 0o666)?;
        self.write(RANDOM, &seed.to_le_bytes(), 0o666)?;
        self.write(STOP_FAULTS, stop_faults.as_bytes(), 0o755)?;
        if self.is_contained && library::can_be_in(&self.path) {
            self.write(library::NAME, library::bytes(), 0o755)?;
        }
        Ok(())
    }

    fn write(&self, file: &str, bytes: &[u8], mode: u32) -> io::Result<()> {
        fs::write(self.path.join(file), bytes)?;
        fs::set_permissions(self.path.join(file), fs::Permissions::from_mode(mode))
    }
}
