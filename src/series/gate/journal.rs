//! Gate journals: one line per finished run, written immediately. Journals allow a gate to be
//! resumed and its shards to be merged.
//!
//! `STORE/gate/<name>/` holds `cases.json`, which describes the whole gate, and one journal per
//! worker process. Workers never share a journal. If a shard is started twice because its first
//! worker was presumed lost, both journals remain valid.
//!
//! Legacy journals are read in place from `STORE/gate/<name>.jsonl`, or `<name>-2of4.jsonl` for a
//! shard.

use std::collections::HashMap;
use std::ffi::OsStr;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use super::file::Case;
use super::shard::Shard;
pub use crate::series::journal::Journal;
use crate::series::journal::Records;
use crate::series::record::Record;
use crate::text::json;
use crate::text::secret::echoes;

const CASES: &str = "cases.json";

/// This file records the path of the gate file that owns the directory.
const OWNER: &str = "gate-file";

/// If a gate is not sharded, the names of its journals use this word in place of a shard label.
const ALL: &str = "all";

/// The directory with a gate's journals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder(PathBuf);

impl Folder {
    pub fn of(store: &Path, gate: &str) -> Folder {
        Folder(store.join("gate").join(gate))
    }

    /// The directory for a gate file. If several gate files with the same name share a store, they
    /// get `NAME`, `NAME~2` and so on. Call [`Folder::claim`] before writing.
    pub fn of_file(store: &Path, file: &Path) -> Folder {
        Folder::owned_by(store, &stem(file), file)
    }

    /// Like [`Folder::of_file`], with a name of its own.
    pub(crate) fn owned_by(store: &Path, name: &str, file: &Path) -> Folder {
        let file = file.canonicalize().ok();
        let mut free = None;
        let mut folder = Folder::of(store, name);
        for next in 2_u64.. {
            let owner = fs::read_to_string(folder.0.join(OWNER)).map(PathBuf::from);
            // A directory without an owner can be reused. Either its gate file is gone (say, the
            // checkout moved), or an older faultbench did not record the owner.
            match owner.ok().filter(|owner| owner.exists()) {
                None if !folder.0.exists() => break,
                None => free = free.or(Some(folder)),
                owner if owner == file => return folder,
                Some(_) => {}
            }
            folder = Folder::of(store, &format!("{name}~{next}"));
        }
        free.unwrap_or(folder)
    }

    /// Reserves the directory for a gate file.
    pub fn claim(&self, file: &Path) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        // The gate file may be a pipe, which has no canonical path.
        let file = file.canonicalize().unwrap_or_default();
        self.write(OWNER, file.as_os_str().as_encoded_bytes())
    }

    /// Locks the gate's directory until the returned file is dropped. Shards share the lock.
    pub fn hold(&self, is_sharded: bool) -> io::Result<File> {
        self.lock("running.lock", is_sharded)
    }

    /// Like [`Folder::hold`], for the process that submits and follows the shards.
    pub fn hold_for_job(&self) -> io::Result<[File; 2]> {
        Ok([self.hold(true)?, self.lock("job.lock", false)?])
    }

    fn lock(&self, name: &str, is_shared: bool) -> io::Result<File> {
        fs::create_dir_all(&self.0)?;
        let file = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(self.0.join(name))?;
        match if is_shared { file.try_lock_shared() } else { file.try_lock() } {
            Err(TryLockError::WouldBlock) => Err(io::Error::other(
                "locked by another faultbench process; wait for it, or use a different --results-dir",
            )),
            // Some network file systems do not support locks.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
        }
    }

    pub fn all(store: &Path) -> io::Result<Vec<Folder>> {
        let mut all = Vec::new();
        for entry in fs::read_dir(store.join("gate"))? {
            let path = entry?.path();
            if path.join(CASES).exists() {
                all.push(Folder(path));
            }
        }
        all.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(all)
    }

    /// Whether a store has journals from before each gate had a directory.
    pub fn has_loose_journals(store: &Path) -> bool {
        jsonl(&store.join("gate")).is_ok_and(|journals| !journals.is_empty())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn name(&self) -> &OsStr {
        self.0.file_name().unwrap_or_default()
    }

    /// Its name without the number that tells it from others of its store.
    pub(super) fn gate(&self) -> String {
        let name = self.name().to_string_lossy();
        let numbered = name
            .rsplit_once('~')
            .filter(|it| it.1.parse::<u64>().is_ok());
        numbered.map_or(&*name, |it| it.0).to_owned()
    }

    /// Creates the directory and writes `cases.json`. Unless `resume` is set, deletes this shard's
    /// old journals and any journals written with a different shard count.
    pub fn prepare(&self, cases: &[Case], part: Option<Shard>, resume: bool) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        if !resume {
            for (written_by, journal) in self.journals()? {
                if part.is_none_or(|part| part.supersedes(&written_by)) {
                    unless_gone(fs::remove_file(&journal))?;
                }
            }
        }
        self.write(CASES, &serde_json::to_vec(cases)?)
    }

    /// Replaces a file atomically, because other workers may be reading it.
    pub fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        crate::text::file::replace(&self.0.join(name), bytes)
    }

    /// All cases of the gate, across all shards.
    pub fn cases(&self) -> io::Result<Vec<Case>> {
        let path = self.0.join(CASES);
        serde_json::from_slice(&fs::read(&path)?)
            .map_err(|error| invalid(&path, format!("invalid list of cases: {error}")))
    }

    /// All journals, each with its shard label, such as `all` or `2of4`.
    fn journals(&self) -> io::Result<Vec<(String, PathBuf)>> {
        let mut journals = Vec::new();
        for path in jsonl(&self.0)? {
            let name = stem(&path);
            let part = name.split('-').next().unwrap_or_default();
            journals.push((part.to_owned(), path));
        }
        let beside = self.0.parent().map(jsonl).transpose()?;
        let gate = self.name().to_string_lossy();
        for path in beside.into_iter().flatten() {
            let name = stem(&path);
            let part = match name.strip_prefix(&*gate) {
                Some("") => Some(ALL),
                Some(part) => part.strip_prefix('-').filter(|part| is_part(part)),
                None => None,
            };
            journals.extend(part.map(|part| (part.to_owned(), path)));
        }
        journals.sort();
        Ok(journals)
    }

    /// Creates a journal for a worker that runs this shard. Its name has the first unused number. A
    /// process id would not make it unique, because shards start at once on different machines.
    pub fn journal(&self, part: Option<Shard>) -> io::Result<Journal> {
        let part = part.map_or_else(|| ALL.to_owned(), Shard::text);
        let mut number = 1;
        loop {
            match File::create_new(self.0.join(format!("{part}-{number}.jsonl"))) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                file => return file.map(Journal),
            }
        }
    }
}

fn jsonl(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path()));
    let is_journal = |path: &PathBuf| path.extension() == Some(OsStr::new("jsonl"));
    paths
        .filter(|path| path.as_ref().map_or(true, is_journal))
        .collect()
}

fn stem(path: &Path) -> String {
    let stem = path.file_stem().unwrap_or_default();
    stem.to_string_lossy().into_owned()
}

/// Whether `text` is a shard label such as `2of4`.
fn is_part(text: &str) -> bool {
    text.replacen("of", "/", 1).parse::<Shard>().is_ok()
}

/// Reads all journals of a gate incrementally.
pub struct Reader {
    folder: Folder,
    /// How far each file was read, in bytes.
    read: HashMap<PathBuf, u64>,
}

impl Reader {
    pub fn new(folder: &Folder) -> Reader {
        Reader {
            folder: folder.clone(),
            read: HashMap::new(),
        }
    }

    /// Returns the records added since the last call. An incomplete last line is left unread,
    /// because a worker may still be writing it. If that worker died, the run will be repeated.
    pub fn new_records(&mut self) -> io::Result<Vec<Record>> {
        let mut records = Vec::new();
        for (_, path) in self.folder.journals()? {
            let Some(mut file) = unless_gone(File::open(&path))? else {
                continue;
            };
            let read = self.read.entry(path.clone()).or_default();
            file.seek(SeekFrom::Start(*read))?;
            let mut text = Vec::new();
            file.read_to_end(&mut text)?;
            let whole = text.iter().rposition(|&byte| byte == b'\n');
            let whole = whole.map_or(0, |end| end + 1);
            for line in text[..whole].split_inclusive(|&byte| byte == b'\n') {
                let record = echoes::with_placeholders(&String::from_utf8_lossy(line));
                records.push(json::from_str(&record).map_err(|error| {
                    invalid(&path, format!("invalid run record at byte {read}: {error}"))
                })?);
                *read += line.len() as u64;
            }
        }
        Ok(records)
    }

    pub fn all(folder: &Folder) -> io::Result<Records> {
        let mut records = Records::default();
        for record in Reader::new(folder).new_records()? {
            records.add(record);
        }
        Ok(records)
    }
}

/// Maps `NotFound` to `None`. A restarting shard may delete a journal just after we list it.
fn unless_gone<T>(done: io::Result<T>) -> io::Result<Option<T>> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        done => done.map(Some),
    }
}

fn invalid(path: &Path, problem: String) -> io::Error {
    let problem = format!("{}: {problem}", path.display());
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::slice;
    use std::thread;

    use super::*;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    fn folder() -> (tempfile::TempDir, Folder) {
        let store = tempfile::tempdir().unwrap();
        let folder = Folder::of(store.path(), "nightly");
        folder.prepare(&[], None, false).unwrap();
        (store, folder)
    }

    #[test]
    fn gate_files_with_the_same_name_keep_their_own_journals() {
        let (store, _) = folder();
        let claim = |dir: &str| {
            let file = store.path().join(dir).join("nightly.toml");
            fs::create_dir_all(store.path().join(dir)).unwrap();
            fs::write(&file, "").unwrap();
            let folder = Folder::of_file(store.path(), &file);
            folder.claim(&file).unwrap();
            folder.name().to_owned()
        };
        assert_eq!(
            ["a", "b", "a", "b"].map(claim),
            ["nightly", "nightly~2", "nightly", "nightly~2"]
        );
    }

    #[test]
    fn only_shards_share_a_directory() {
        let (_store, folder) = folder();
        let _held = (folder.hold_for_job().unwrap(), folder.hold(true).unwrap());
        assert!(folder.hold(false).is_err());
        assert!(folder.hold_for_job().is_err());
    }

    #[test]
    fn a_reader_sees_each_record_once_and_waits_for_whole_lines() {
        let (_store, folder) = folder();
        let run = record(Exit::Safety, &["lost"]);
        let mut first = folder.journal(None).unwrap();
        first.write(&run).unwrap();
        let mut reader = Reader::new(&folder);
        assert_eq!(reader.new_records().unwrap(), slice::from_ref(&run));
        let line = serde_json::to_vec(&run).unwrap();
        first.0.write_all(&line[..9]).unwrap();
        assert_eq!(reader.new_records().unwrap(), []);
        folder.journal(None).unwrap().write(&run).unwrap();
        assert_eq!(reader.new_records().unwrap().len(), 1);
        first.0.write_all(&line[9..]).unwrap();
        first.0.write_all(b"\n").unwrap();
        assert_eq!(reader.new_records().unwrap(), [run]);
    }

    #[test]
    fn restarted_shard_deletes_only_superseded_journals() {
        let (_store, folder) = folder();
        let part = |text: &str| text.parse::<Shard>().unwrap();
        for part in [
            None,
            Some(part("1/2")),
            Some(part("2/2")),
            Some(part("2/3")),
        ] {
            folder.journal(part).unwrap();
        }
        folder.prepare(&[], Some(part("2/2")), true).unwrap();
        assert_eq!(folder.journals().unwrap().len(), 4);
        folder.prepare(&[], Some(part("2/2")), false).unwrap();
        let left = folder.journals().unwrap();
        let first = folder.path().join("1of2-1.jsonl");
        assert_eq!(left, [("1of2".to_owned(), first)]);
    }

    #[test]
    fn legacy_journals_are_read_until_the_gate_restarts() {
        let (_store, folder) = folder();
        let run = record(Exit::Safety, &["lost"]);
        let line = serde_json::to_vec(&run).unwrap();
        for name in ["nightly", "nightly-2of4", "nightly-build", "other"] {
            let path = folder.path().with_file_name(format!("{name}.jsonl"));
            fs::write(path, [&line[..], b"\n"].concat()).unwrap();
        }
        folder.prepare(&[], None, true).unwrap();
        assert_eq!(Reader::new(&folder).new_records().unwrap().len(), 2);
        folder.prepare(&[], None, false).unwrap();
        assert_eq!(Reader::new(&folder).new_records().unwrap(), []);
        let others = jsonl(folder.path().parent().unwrap()).unwrap();
        assert_eq!(others.len(), 2, "{others:?}");
    }

    #[test]
    fn shards_can_start_concurrently() {
        let (_store, folder) = folder();
        let begin = |number: usize| {
            let part: Shard = format!("{number}/8").parse().unwrap();
            for _ in 0..100 {
                // Every shard races to delete this journal.
                folder.journal(None).unwrap();
                folder.prepare(&[], Some(part), false).unwrap();
                assert_eq!(folder.cases().unwrap(), []);
                Reader::all(&folder).unwrap();
            }
        };
        thread::scope(|scope| {
            for number in 1..=8 {
                scope.spawn(move || begin(number));
            }
        });
    }

    #[test]
    fn a_foreign_file_is_refused() {
        let (_store, folder) = folder();
        fs::write(folder.path().join("all-7.jsonl"), "{}\n").unwrap();
        let error = Reader::all(&folder).err().unwrap().to_string();
        assert!(error.contains("all-7.jsonl: invalid run record"), "{error}");
    }
}
