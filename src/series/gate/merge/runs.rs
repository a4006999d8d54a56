//! Copies saved runs from one store to another. Runs of different stores may have the same name.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::series::record::Record;
use crate::verdict::run_dir::RunDir;

pub(super) struct Importer<'a> {
    store: &'a Path,
    /// The store's own records by their places, which no other run gets even if they are empty.
    owners: BTreeMap<PathBuf, &'a Record>,
}

impl<'a> Importer<'a> {
    pub fn new(store: &'a Path, own: &'a [Record]) -> Importer<'a> {
        let owners = own
            .iter()
            .filter_map(|it| Some((it.place()?, it)))
            .collect();
        Importer { store, owners }
    }

    /// Copies a saved run from the store `from`, unless it is here, and updates its record.
    pub fn import(&self, mut record: Record, from: &Path) -> io::Result<Record> {
        let place = record.place().filter(|place| from.join(place).is_dir());
        record.dir = None;
        if let Some(place) = place {
            let run = RunDir::open(&from.join(&place));
            let copy = self.home_of(&record, &run, &place);
            if !copy.exists() {
                copy_whole(&run, &copy)?;
            }
            record.dir = Some(copy.canonicalize()?.display().to_string());
        }
        Ok(record)
    }

    /// The first of `NAME`, `NAME-2` and so on that is free or holds this run.
    fn home_of(&self, record: &Record, run: &RunDir, wanted: &Path) -> PathBuf {
        let is_own = |it: &&Record| it.started == record.started && it.case == record.case;
        let mut place = wanted.to_owned();
        for number in 2_u64.. {
            let dir = self.store.join(&place);
            let fits = match dir.exists() {
                true => is_same(run, &RunDir::open(&dir)),
                false => self.owners.get(&place).is_none_or(is_own),
            };
            if fits {
                break;
            }
            place = format!("{}-{number}", wanted.display()).into();
        }
        self.store.join(place)
    }
}

/// The results hold the moment of the start. A run that has none has it in its log.
fn is_same(a: &RunDir, b: &RunDir) -> bool {
    [RunDir::plan, RunDir::results, RunDir::log]
        .iter()
        .all(|file| fs::read(file(a)).ok() == fs::read(file(b)).ok())
}

/// A copy that breaks off must not pass for the run in the next merge.
fn copy_whole(run: &RunDir, to: &Path) -> io::Result<()> {
    let family = to.parent().unwrap_or(to);
    fs::create_dir_all(family)?;
    let scratch = tempfile::tempdir_in(family)?;
    let copy = scratch.path().join("run");
    run.copy(&copy)?;
    fs::rename(copy, to)
}
