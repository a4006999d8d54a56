//! Merges the results of a gate's shards into one store.

mod runs;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::file::Case;
use super::journal::{Folder, Reader};
use crate::series::record::{Builds, DigestKinds, Record};
use runs::Importer;

/// A campaign has this file beside its journals, unless an early version made it.
const BRIEF: &str = "brief.json";
/// A campaign of any version has this one.
const REPORT: &str = "report.json";
/// What a merge replaces goes to `STORE/gate/NAME/replaced/NUMBER/NAME`.
const REPLACED: &str = "replaced";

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
        if real
            .ancestors()
            .nth(2)
            .is_some_and(|it| it.ends_with(REPLACED))
            && let Some(store) = real.ancestors().nth(5)
            && let Ok(below) = real.strip_prefix(store.join("gate"))
        {
            return Ok(Part {
                store: store.to_owned(),
                folder: Folder::of(store, &below.to_string_lossy()),
            });
        }
        let gates = Folder::all(&real).unwrap_or_default();
        match &gates[..] {
            [] if Folder::has_loose_journals(&real) => Err(format!(
                "{shown} has gate results from an early version, which did not record the gate's \
                 cases; run `faultbench gate FILE --resume --results-dir {shown}` once, with the \
                 same --shard if there was one, and then merge"
            )),
            [] => Err(format!(
                "{shown} has no gate results; expected the results directory of `faultbench gate`"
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

    /// Fails if a failed run would not count. An early campaign is merged like a gate, which knows
    /// only the listed cases.
    fn records(&self, cases: &[Case]) -> io::Result<Vec<Record>> {
        let records = Reader::new(&self.folder).new_records()?;
        let dir = self.folder.path();
        let is_lost =
            |run: &Record| !run.symptoms().is_empty() && cases.iter().all(|it| it.name != run.case);
        if dir.join(REPORT).exists() && !dir.join(BRIEF).exists() && records.iter().any(is_lost) {
            return Err(io::Error::other(format!(
                "{} has findings of a campaign of an early version, which did not record its \
                 options; repeat its command with --resume once, and then merge",
                dir.display()
            )));
        }
        Ok(records)
    }
}

pub(crate) struct Merged {
    pub folder: Folder,
    /// The earlier results of the destination, if the shards lack any of them.
    pub set_aside: Option<Folder>,
}

/// Copies the shards' records and saved runs into `store`, and returns the gate's directory. Fails
/// if the shards belong to different gates.
pub fn merge(parts: &[Part], store: &Path) -> Result<Folder, String> {
    Merged::of(parts, store, None).map(|it| it.folder)
}

/// The cases that all parts share.
fn common_cases(parts: &[Part]) -> Result<Vec<Case>, String> {
    let first = parts.first().ok_or("there is nothing to merge")?;
    let read = |part: &Part| {
        let cases = part.folder.cases();
        cases.map_err(|error| error.to_string())
    };
    let cases = read(first)?;
    for other in &parts[1..] {
        if other.folder.gate() != first.folder.gate() || read(other)? != cases {
            return Err(format!(
                "{} and {} are shards of different gates",
                first.folder.path().display(),
                other.folder.path().display()
            ));
        }
    }
    Ok(cases)
}

impl Merged {
    /// Like [`merge`]. Without a `folder`, the results go to one with the first part's name.
    pub(crate) fn of(
        parts: &[Part],
        store: &Path,
        folder: Option<Folder>,
    ) -> Result<Merged, String> {
        let cases = common_cases(parts)?;
        let name = parts[0].folder.name().to_string_lossy();
        let folder = folder.unwrap_or_else(|| Folder::of(store, &name));
        match copy(parts, &cases, store, &folder) {
            Ok(set_aside) => Ok(Merged { folder, set_aside }),
            Err(error) => Err(format!(
                "cannot merge into {}: {error}",
                folder.path().display()
            )),
        }
    }
}

/// Returns what it has set aside. No journal changes until all runs are copied.
fn copy(parts: &[Part], cases: &[Case], store: &Path, into: &Folder) -> io::Result<Option<Folder>> {
    fs::create_dir_all(into.path())?;
    let here = into.path().canonicalize()?;
    let is_here = |part: &Part| part.folder.path().canonicalize().is_ok_and(|it| it == here);
    let is_a_part = parts.iter().any(is_here);
    // A running gate would go on writing to journals that are removed.
    let _held = (!is_a_part).then(|| into.hold(false)).transpose()?;
    let earlier = Reader::new(into).new_records()?;
    let importer = Importer::new(store, &earlier);
    let (mut records, mut kinds) = (Vec::new(), Vec::new());
    for (shard, part) in parts.iter().enumerate() {
        for record in part.records(cases)? {
            kinds.push((shard, record.builds.kinds()));
            if !is_here(part) {
                records.push(importer.import(record, &part.store)?);
            }
        }
    }
    DigestKinds::check_comparable(kinds.into_iter()).map_err(io::Error::other)?;
    let own = earlier.iter().filter(|_| is_a_part);
    if !Builds::agree(own.chain(&records).map(|it| &it.builds)) {
        return Err(io::Error::other(
            "the shards have tested different builds of a store, or different plans; build it \
             once, and give each shard a copy",
        ));
    }
    let mut seen = lines(&earlier)?;
    let mut aside = None;
    if !is_a_part {
        // They may be of another build, so they must not stand in for a missing shard.
        if !seen.is_subset(&lines(&records)?) {
            aside = Some(set_aside(&earlier, into, store)?);
        }
        seen.clear();
    }
    into.prepare(cases, None, is_a_part)?;
    let mut journal = into.journal(None)?;
    for record in &records {
        if seen.insert(serde_json::to_string(record)?) {
            journal.write(record)?;
        }
    }
    Ok(aside)
}

fn lines(records: &[Record]) -> serde_json::Result<BTreeSet<String>> {
    records.iter().map(serde_json::to_string).collect()
}

/// Keeps a gate's records in a new directory, which can be a part of another merge.
fn set_aside(records: &[Record], of: &Folder, store: &Path) -> io::Result<Folder> {
    let name = of.name().to_string_lossy();
    let mut all = (1..u64::MAX)
        .map(|number| Folder::of(store, &format!("{name}/{REPLACED}/{number}/{name}")));
    let aside = all
        .find(|it| !it.path().exists())
        .ok_or(io::ErrorKind::AlreadyExists)?;
    // The earliest versions did not list the cases.
    aside.prepare(&of.cases().unwrap_or_default(), None, true)?;
    for name in [BRIEF, REPORT] {
        if of.path().join(name).exists() {
            fs::copy(of.path().join(name), aside.path().join(name))?;
        }
    }
    let mut journal = aside.journal(None)?;
    records.iter().try_for_each(|it| journal.write(it))?;
    journal.0.sync_all()?;
    Ok(aside)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::file;
    use crate::series::gate::records::Records;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    /// Creates a shard's store with one saved run, whose name is the same in all shards.
    fn part(folder: &Path, cases: &[Case], seed: u64) -> Part {
        let store = folder.join(format!("machine-{seed}"));
        let run = store.join("raft-set/run");
        fs::create_dir_all(run.join("nodes/n1")).unwrap();
        fs::write(run.join("plan.json"), "{}").unwrap();
        fs::write(run.join("results.json"), seed.to_string()).unwrap();
        let mut record = record(Exit::Safety, &["lost"]);
        (record.case, record.args) = (cases[0].name.clone(), cases[0].args.clone());
        record.seed = seed;
        record.dir = Some("/elsewhere/store/raft-set/run".to_owned());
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
                assert_eq!(
                    fs::read_to_string(dir.join("results.json")).unwrap(),
                    run.seed.to_string()
                );
                assert!(dir.starts_with(store.canonicalize().unwrap()));
            }
        }
        assert_eq!(fs::read_dir(store.join("raft-set")).unwrap().count(), 2);
        assert!(!store.join("gate/nightly").join(REPLACED).exists());
        // The destination store can itself be one of the shards.
        let more = [Part::find(&store).unwrap(), part(folder.path(), &cases, 3)];
        for _ in 0..2 {
            let merged = merge(&more, &store).unwrap();
            assert_eq!(Reader::new(&merged).new_records().unwrap().len(), 3);
        }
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

    #[test]
    fn what_the_destination_had_is_never_lost() {
        let folder = tempfile::tempdir().unwrap();
        let cases = file::parse("[[case]]\nseeds = '1-3'").unwrap().cases;
        let part = |seed| part(folder.path(), &cases, seed);
        let home = part(1);
        let broken = part(3);
        broken.folder.write("all-9.jsonl", b"{}\n").unwrap();
        assert!(merge(&[broken], &home.store).is_err());
        assert_eq!(known(&home.folder)[0].seed, 1);

        let merged = Merged::of(&[part(2)], &home.store, None).unwrap();
        assert_eq!(known(&merged.folder).len(), 1);
        let both =
            [&home.store, merged.set_aside.unwrap().path()].map(|it| Part::find(it).unwrap());
        let runs = known(&merge(&both, &home.store).unwrap());
        assert_eq!(
            BTreeSet::from_iter(runs.iter().filter_map(Record::place)).len(),
            2
        );
    }

    #[test]
    fn shards_of_different_builds_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let cases = file::parse("[[case]]\nseeds = '1-3'").unwrap().cases;
        let built = |seed, digest: &str| {
            let part = part(folder.path(), &cases, seed);
            let mut run = known(&part.folder).remove(0);
            run.builds.0.insert("store".to_owned(), digest.to_owned());
            part.folder.journal(None).unwrap().write(&run).unwrap();
            part
        };
        let parts = [built(1, "new"), built(2, "new"), built(3, "old")];
        assert!(merge(&parts[..2], folder.path()).is_ok());
        let refusal = merge(&parts, folder.path()).unwrap_err();
        assert!(refusal.contains("different builds"), "{refusal}");
    }

    #[test]
    fn shards_whose_builds_cannot_be_compared_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let cases = file::parse("[[case]]\nseeds = '1-3'").unwrap().cases;
        let built = |seed, keys: &[&str]| {
            let part = part(folder.path(), &cases, seed);
            let mut run = known(&part.folder).remove(0);
            run.builds
                .0
                .extend(keys.iter().map(|it| (it.to_string(), "same".to_owned())));
            part.folder.journal(None).unwrap().write(&run).unwrap();
            part
        };
        let parts = [
            built(1, &["[]", "files of []"]),
            built(2, &["[]"]),
            built(3, &["files of []"]),
        ];
        assert!(merge(&parts[..2], folder.path()).is_ok());
        let refusal = merge(&parts[1..], folder.path()).unwrap_err();
        assert!(refusal.contains("run those shards again"), "{refusal}");
    }

    #[test]
    fn a_drawn_finding_of_an_early_campaign_is_not_passed_over() {
        let folder = tempfile::tempdir().unwrap();
        let part = part(folder.path(), &file::parse("[[case]]").unwrap().cases, 1);
        part.folder.prepare(&[], None, true).unwrap();
        part.folder.write(REPORT, b"{}").unwrap();
        assert!(
            merge(&[part], folder.path())
                .unwrap_err()
                .contains("--resume")
        );
    }
}
