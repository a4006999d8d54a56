//! A campaign's files, in its directory in the store.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::backend::RunError;
use crate::cli::{Failure, matrix};
use crate::report::campaign as report;
use crate::series::campaign::{Campaign, Combination, Earlier, Memory, Selection, Worker};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::text::json;
use crate::text::secret::{echoes, stored};
use crate::verdict::run_dir::cannot_write;

/// What the campaign was asked to do, with the memory that it began with.
pub const BRIEF: &str = "brief.json";
/// The memory for the next campaign, by [`Selection::key`].
const MEMORY: &str = "memory.json";
const MEMORY_VERSION: u32 = 1;

pub struct Home {
    pub store: PathBuf,
    pub folder: Folder,
    /// A shard has a report of its own, and leaves the memory to `merge`.
    pub shard: Option<Shard>,
}

/// The part of a report that older versions need for resuming.
#[derive(Deserialize)]
struct Reported {
    combinations: Vec<Combination>,
}

#[derive(Serialize, Deserialize)]
struct Memories {
    version: u32,
    by_options: BTreeMap<String, Memory>,
}

/// `None` if there is no such file.
pub fn read<T: DeserializeOwned>(file: &Path) -> Result<Option<T>, RunError> {
    let wrong = |error: &dyn std::fmt::Display| {
        RunError::Refused(format!(
            "{}: {error}; expected a file that a campaign wrote; remove it to start again",
            file.display()
        ))
    };
    if !file.exists() {
        return Ok(None);
    }
    let text = fs::read_to_string(file).map_err(|error| wrong(&error))?;
    json::from_str(&echoes::with_placeholders(&text)).map_err(|error| wrong(&error))
}

pub fn json(value: &impl Serialize) -> Result<String, RunError> {
    serde_json::to_string(value).map_err(|error| RunError::Harness(error.to_string()))
}

fn target_file(selection: &Selection) -> Option<&Path> {
    let target = selection.given.target();
    (!crate::targets::is_built_in(target)).then(|| Path::new(target))
}

/// A long campaign's report takes a while to write, so not every run updates it.
#[derive(Default)]
pub struct Saving {
    /// The findings that the report has, and how many of them break a promise.
    findings: (usize, usize),
    not_before: Option<Instant>,
}

impl Saving {
    /// The time between two updates is at least this many times as long as the first has taken.
    const PAUSE_FACTOR: u32 = 100;

    pub fn after_run(
        &mut self,
        campaign: &Campaign,
        save: impl FnOnce() -> Result<(), RunError>,
    ) -> Result<(), RunError> {
        let all = campaign.findings.distinct();
        let findings = (
            all.len(),
            all.iter().filter(|finding| finding.counts()).count(),
        );
        let began = Instant::now();
        if findings == self.findings && Some(began) < self.not_before {
            return Ok(());
        }
        save()?;
        self.findings = findings;
        self.not_before = Some(began + began.elapsed() * Saving::PAUSE_FACTOR);
        Ok(())
    }
}

impl Home {
    pub fn of(store: &Path, selection: &Selection, shard: Option<Shard>) -> Result<Home, Failure> {
        let target = crate::targets::describe(selection.given.target()).map_err(Failure::usage)?;
        let name = format!("campaign-{}", target.name);
        let folder = match target_file(selection) {
            Some(file) => Folder::owned_by(store, &name, file),
            None => Folder::of(store, &name),
        };
        Ok(Home {
            store: store.to_owned(),
            folder,
            shard,
        })
    }

    /// Writes the brief, and keeps other target files of the same name out of the folder.
    pub fn claim(&self, selection: &Selection) -> Result<(), RunError> {
        let claimed = target_file(selection).map_or(Ok(()), |it| self.folder.claim(it));
        claimed.map_err(|error| RunError::Harness(cannot_write(self.folder.path(), &error)))?;
        let given = selection.given.args().join(" ");
        self.write(BRIEF, &json(selection)?)?;
        // Shards on other machines read the brief from the store.
        stored::keep(&self.store, &self.folder.path().join(BRIEF), &given)
            .map_err(RunError::Harness)
    }

    fn report(&self, ending: &str) -> String {
        let shard = self.shard.map(|it| format!("-{}", it.text()));
        format!("report{}.{ending}", shard.unwrap_or_default())
    }

    pub fn page(&self) -> PathBuf {
        self.folder.path().join(self.report("html"))
    }

    pub fn write(&self, name: &str, text: &str) -> Result<(), RunError> {
        let written = self.folder.write(name, text.as_bytes());
        written.map_err(|error| {
            RunError::Harness(cannot_write(&self.folder.path().join(name), &error))
        })
    }

    fn memories(&self) -> Result<BTreeMap<String, Memory>, RunError> {
        let file = self.folder.path().join(MEMORY);
        match read::<Memories>(&file)? {
            Some(Memories { version, .. }) if version > MEMORY_VERSION => {
                Err(RunError::Refused(format!(
                    "{} has format version {version}; upgrade faultbench, or remove it",
                    file.display()
                )))
            }
            memories => Ok(memories.map(|it| it.by_options).unwrap_or_default()),
        }
    }

    /// What a new campaign begins with, or what the one to resume began with.
    pub fn memory(&self, selection: &Selection, resumes: bool) -> Result<Memory, RunError> {
        let mut memory = self
            .memories()?
            .remove(&selection.key())
            .unwrap_or_default();
        let brief = resumes.then(|| read::<Selection>(&self.folder.path().join(BRIEF)));
        match brief.transpose()?.flatten() {
            Some(brief) if brief.key() == selection.key() => memory = brief.memory,
            // Some of its runs may still count, if they have the same seeds.
            Some(brief) => memory.campaigns = brief.memory.campaigns,
            None => {}
        }
        Ok(memory)
    }

    /// Writes the page, the results and the memory. A kill leaves the previous ones.
    pub fn save(&self, campaign: &Campaign, selection: &Selection) -> Result<(), RunError> {
        self.write(&self.report("html"), &report::page(campaign))?;
        self.write(&self.report("json"), &json(campaign)?)?;
        if self.shard.is_some() {
            return Ok(());
        }
        let mut by_options = self.memories()?;
        by_options.insert(selection.key(), campaign.passed_on());
        self.write(
            MEMORY,
            &json(&Memories {
                version: MEMORY_VERSION,
                by_options,
            })?,
        )
    }

    /// The runs of this campaign in the journals. A shard gets only its own.
    pub fn earlier(&self, selection: &Selection) -> Result<Earlier, Failure> {
        let journal = Reader::new(&self.folder).new_records();
        let mut journal = journal.map_err(|error| matrix::broken(&self.folder, error))?;
        let is_own = |run: &Record| match Worker::of(run) {
            Some(worker) => {
                worker.campaigns == selection.memory.campaigns
                    && self.shard.is_none_or(|it| it == worker.shard)
            }
            None => self.shard.is_none(),
        };
        journal.retain(is_own);
        let reported = read::<Reported>(&self.folder.path().join(self.report("json")))?;
        let reported = reported.map_or(Vec::new(), |it| it.combinations);
        Earlier::new(journal, reported, &self.store)
            .map_err(|error| matrix::broken(&self.folder, error))
    }
}
