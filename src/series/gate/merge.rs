//! Merges the results of a gate's shards into one store.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::journal::{Folder, Reader};
use crate::series::record::Record;
use crate::verdict::run_dir::RunDir;

/// The results of one shard, in a local copy of its store.
pub struct Part {
    store: PathBuf,
    pub folder: Folder,
}

impl Part {
    /// Finds the gate in `dir`. `dir` must be a gate's directory or a store with exactly one gate.
    pub fn find(dir: &Path) -> Result<Part, String> {
        let shown = dir.display();
        let real = dir
            .canonicalize()
            .map_err(|error| format!("{shown}: {error}"))?;
        // `dir` may be a gate's own directory, `STORE/gate/NAME`.
        if let Some(store) = real.ancestors().nth(2) {
            let all = Folder::all(store).unwrap_or_default();
            if let Some(folder) = all.into_iter().find(|folder| folder.path() == real) {
                return Ok(Part {
                    store: store.to_owned(),
                    folder,
                });
            }
        }
        let gates = Folder::all(&real).unwrap_or_default();
        match &gates[..] {
            [] if Folder::has_loose_journals(&real) => Err(format!(
                "{shown} has gate results from an early version, which did not record the gate's \
                 cases; run `faultbench gate FILE --resume --store {shown}` once, with the same \
                 --shard if there was one, and then merge"
            )),
            [] => Err(format!(
                "{shown} has no gate results; expected the --store directory of `faultbench gate`"
            )),
            [folder] => Ok(Part {
                folder: folder.clone(),
                store: real,
            }),
            several => {
                let names = several.iter().map(|gate| gate.path().display().to_string());
                let names: Vec<String> = names.collect();
                Err(format!(
                    "{shown} has several gates; give one of {}",
                    names.join(" ")
                ))
            }
        }
    }
}

/// Copies the shards' records and saved runs into `store`, and returns the gate's directory. Fails
/// if the shards belong to different gates.
pub fn merge(parts: &[Part], store: &Path) -> Result<Folder, String> {
    let first = parts.first().ok_or("there is nothing to merge")?;
    let read = |part: &Part| {
        let cases = part.folder.cases();
        cases.map_err(|error| error.to_string())
    };
    let cases = read(first)?;
    for other in &parts[1..] {
        if other.folder.name() != first.folder.name() || read(other)? != cases {
            return Err(format!(
                "{} and {} are shards of different gates",
                first.folder.path().display(),
                other.folder.path().display()
            ));
        }
    }
    let into = Folder::of(store, &first.folder.name().to_string_lossy());
    let is_here = |part: &Part| {
        into.path()
            .canonicalize()
            .is_ok_and(|path| path == part.folder.path())
    };
    let (here, elsewhere): (Vec<&Part>, Vec<&Part>) = parts.iter().partition(|part| is_here(part));
    let copied = || -> io::Result<()> {
        into.prepare(&cases, None, !here.is_empty())?;
        let mut journal = into.journal(None)?;
        for part in elsewhere {
            for record in Reader::new(&part.folder).new_records()? {
                journal.write(&import_run(record, &part.store, store)?)?;
            }
        }
        Ok(())
    };
    copied().map_err(|error| format!("cannot merge into {}: {error}", into.path().display()))?;
    Ok(into)
}

/// Copies a saved run and updates the path in its record.
fn import_run(record: Record, from: &Path, store: &Path) -> io::Result<Record> {
    let place = record.place();
    let place = place.filter(|place| from.join(place).is_dir());
    let dir = match place {
        None => None,
        Some(place) => {
            let (run, copy) = (from.join(&place), store.join(&place));
            if !copy.exists() {
                RunDir::open(&run).copy(&copy)?;
            }
            Some(fs::canonicalize(copy)?.display().to_string())
        }
    };
    Ok(Record { dir, ..record })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::file::{self, Case};
    use crate::series::gate::records::Records;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    /// Creates a shard's store with one saved run.
    fn part(folder: &Path, cases: &[Case], seed: u64) -> Part {
        let store = folder.join(format!("machine-{seed}"));
        let run = store.join(format!("raft-set/run-{seed}"));
        fs::create_dir_all(run.join("nodes/n1")).unwrap();
        fs::write(run.join("plan.json"), "{}").unwrap();
        let mut record = record(Exit::Safety, &["lost"]);
        (record.case, record.args) = (cases[0].name.clone(), cases[0].args.clone());
        record.seed = seed;
        record.dir = Some(format!("/elsewhere/store/raft-set/run-{seed}"));
        let gate = Folder::of(&store, "nightly");
        gate.prepare(cases, None, false).unwrap();
        gate.journal(None).unwrap().write(&record).unwrap();
        Part::find(&store).unwrap()
    }

    fn known(gate: &Folder) -> Vec<Record> {
        let mut records = Records::default();
        let all = Reader::new(gate).new_records().unwrap();
        all.into_iter().for_each(|record| records.add(record));
        records
            .of(&gate.cases().unwrap()[0])
            .into_iter()
            .cloned()
            .collect()
    }

    #[test]
    fn merge_copies_runs_and_is_idempotent() {
        let folder = tempfile::tempdir().unwrap();
        let cases = file::parse("[[case]]\nseeds = '1-3'").unwrap().cases;
        let parts = [1, 2].map(|seed| part(folder.path(), &cases, seed));
        let store = folder.path().join("store");
        for _ in 0..2 {
            let merged = merge(&parts, &store).unwrap();
            let runs = known(&merged);
            assert_eq!(runs.len(), 2);
            for run in runs {
                let dir = Path::new(run.dir.as_ref().unwrap());
                assert!(dir.join("plan.json").exists() && dir.join("nodes/n1").exists());
                assert!(dir.starts_with(store.canonicalize().unwrap()));
            }
        }
        // The destination store can itself be one of the shards.
        let more = [Part::find(&store).unwrap(), part(folder.path(), &cases, 3)];
        assert_eq!(known(&merge(&more, &store).unwrap()).len(), 3);
    }

    #[test]
    fn shards_of_different_gates_are_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let cases = ["set", "bank"].map(|workload| {
            let text = format!("[[case]]\nworkload = '{workload}'");
            file::parse(&text).unwrap().cases
        });
        let parts = [
            part(folder.path(), &cases[0], 1),
            part(folder.path(), &cases[1], 2),
        ];
        let refusal = merge(&parts, folder.path()).unwrap_err();
        assert!(
            refusal.ends_with("are shards of different gates"),
            "{refusal}"
        );
        let refusal = Part::find(folder.path()).err().unwrap();
        assert!(refusal.contains("has no gate"), "{refusal}");
    }
}
