//! Counts how often a run's failure has been repeated, in a file of its directory.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::backend;
use crate::series::reruns::Rate;
use crate::series::shrink::of_run::Shrunk;
use crate::text::file::replace;
use crate::text::names::counted;
use crate::verdict::Exit;
use crate::verdict::explanation::operations::Operation;
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, SMALLEST};

const FILE: &str = "repeats.json";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Repeats {
    replays: Rate,
    /// The runs of the regression case that was made of it.
    case: Rate,
    pub smallest: Option<Smallest>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Smallest {
    pub calls: usize,
    pub faults: usize,
    pub operations: Vec<Operation>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requests: Option<Requests>,
    /// What went wrong after those requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    count: Rate,
    file: Option<String>,
}

impl Smallest {
    pub fn file(&self) -> &str {
        self.file.as_deref().unwrap_or(SMALLEST)
    }
}

impl Repeats {
    pub fn of(run: &RunDir) -> Repeats {
        let text = fs::read(run.path().join(FILE)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    pub fn in_words(&self, results: &Results) -> String {
        let smallest = self
            .smallest
            .as_ref()
            .map(|it| it.count)
            .unwrap_or_default();
        let counts = [
            ("The failure showed", self.replays, "replay"),
            ("The smallest plan showed it", smallest, "run"),
            ("Its regression case showed it", self.case, "run"),
        ];
        let measured = counts.into_iter().filter(|it| it.1.runs > 0);
        let mut all = Vec::from_iter(measured.map(|(what, it, unit)| {
            format!("{what} in {} of {}.", it.shown, counted(it.runs, unit))
        }));
        if self.replays.runs == 0 && backend::of(&results.setting).repeats() {
            all.insert(0, "This run is deterministic.".to_owned());
        } else if all.is_empty() {
            return "It was seen once, and not replayed yet. `--runs 10` counts how often it repeats.".to_owned();
        }
        all.join(" ")
    }
}

/// Does nothing if the run has no text for an issue, or if its directory cannot be changed.
fn update(run: &RunDir, change: impl FnOnce(&mut Repeats, &Results)) {
    let results = run.issue().exists().then(|| Results::read(&run.results()));
    let Some(Ok(results)) = results else {
        return;
    };
    let mut repeats = Repeats::of(run);
    change(&mut repeats, &results);
    let text = serde_json::to_vec_pretty(&repeats).unwrap_or_default();
    let saved = replace(&run.path().join(FILE), text).map_err(|error| error.to_string());
    if let Err(why) = saved.and_then(|()| super::write(run, &results)) {
        tracing::info!("{} is not updated: {why}", run.issue().display());
    }
}

/// A replay counts if it had the same store, and came to its end. Its own text gets the count too.
pub(crate) fn note_replay(original: &RunDir, replay: &Results) {
    if replay.differences.is_empty()
        && !replay.interrupted
        && replay.verdict.exit() != Exit::Harness
    {
        update(original, |repeats, results| {
            let mut wanted = results.symptoms.iter().take(1);
            let is_shown = wanted.any(|it| {
                replay
                    .symptoms
                    .iter()
                    .any(|own| replay.repeats(own, it, results.flaw()))
            });
            // It may lack a file, or a value that was left out.
            if !is_shown && replay.times_ms.first_op.is_none() {
                return;
            }
            repeats.replays.note(is_shown);
            if is_shown {
                update(&RunDir::open(Path::new(&replay.dir)), |own, _| {
                    own.replays = repeats.replays
                });
            }
        });
    }
}

pub(crate) fn note_case(run: &RunDir, rate: Rate) {
    update(run, |repeats, _| repeats.case = rate);
}

pub(crate) fn note_smallest(run: &RunDir, shrunk: &Shrunk) {
    update(run, |repeats, _| {
        repeats.smallest = Some(Smallest {
            file: Some(shrunk.file_name().to_owned()),
            calls: shrunk.calls,
            requests: shrunk.example.requests.clone(),
            text: shrunk
                .symptom
                .is_of_dumps()
                .then(|| shrunk.example.text.clone()),
            faults: shrunk.faults,
            operations: shrunk.example.operations.clone(),
            count: Rate {
                shown: shrunk.reproduction.shown,
                runs: shrunk.reproduction.runs,
            },
        });
    });
}
