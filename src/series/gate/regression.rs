//! Turns a failing plan into a gate's case, with enough repeats to notice if the bug returns.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;
use toml::Value;

use super::aims::{AIMS_MAX, Aiming};
use super::expect::Surroundings;
use super::file::{self, GateFileError};
use super::measured::Measured;
use super::seeds::Seeds;
use crate::backend;
use crate::faults::trigger::Event;
use crate::plan::Plan;
use crate::plan::portable::{DIR, dir_of};
use crate::series::judge::Conditions;
pub use crate::series::reruns::rate::{MISSED_MAX, REPEATS_MAX, Rate};
use crate::series::reruns::reliable::Variation;
use crate::verdict::Symptom;
use crate::verdict::results::Results;
use crate::verdict::symptom::Named;

/// The directory for plans, beside the gate file.
const PLANS: &str = "plans";
const NAME_WORDS_MAX: usize = 6;
const NAME_CHARS_MAX: usize = 80;

/// A gate file that is ready to take one more case.
pub struct Addition {
    gate: PathBuf,
    text: String,
    name: String,
    surroundings: Surroundings,
    needs: Conditions,
    run_seconds: f64,
    has_aims: bool,
}

/// What a case adds to each gate once it passes, if the gate makes one run at a time.
#[derive(Serialize)]
pub(crate) struct Cost {
    pub runs: usize,
    /// The most further runs with which the gate aims the case's trigger again.
    pub aimed_runs_max: usize,
    /// The mean time of a measured run.
    pub run_seconds: f64,
}

/// What `gate add` has done.
#[derive(Serialize)]
pub struct Added {
    pub gate: PathBuf,
    pub name: String,
    pub plan: PathBuf,
    pub symptom: Symptom,
    pub rate: Rate,
    pub repeats: usize,
    pub missed: f64,
    pub(crate) cost: Cost,
    pub needs: Conditions,
    pub variations: Vec<Variation>,
    /// The paths that another machine must have too.
    pub absolute: Vec<PathBuf>,
}

/// The words of a text, fit for a file name.
fn slug(text: &str) -> String {
    let words = text
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|it| !it.is_empty());
    let mut slug = Vec::from_iter(words.take(NAME_WORDS_MAX))
        .join("-")
        .to_lowercase();
    slug.truncate(NAME_CHARS_MAX);
    slug
}

fn plan_file(gate: &Path, name: &str) -> PathBuf {
    gate.with_file_name(PLANS).join(format!("{name}.json"))
}

impl Addition {
    /// Reads the gate file, if it exists, and finds a free name that is like `title`.
    pub fn to(gate: &Path, title: &str) -> Result<Addition, String> {
        let wrong = |problem: String| format!("{}: {problem}", gate.display());
        let mut text = String::new();
        if gate.exists() {
            text = fs::read_to_string(gate).map_err(|error| wrong(error.to_string()))?;
        }
        let cases = match file::located(&text, dir_of(gate)).and_then(|it| file::parse(&it)) {
            Ok(gate) => gate.cases,
            Err(GateFileError::Empty) => Vec::new(),
            Err(error) => return Err(wrong(error.to_string())),
        };
        if format!("{text}\n[[case]]").parse::<toml::Table>().is_err() {
            return Err(wrong(
                "its cases are an inline list; write each as [[case]]".to_owned(),
            ));
        }
        let stem = Some(slug(title))
            .filter(|it| !it.is_empty())
            .unwrap_or("case".to_owned());
        let mut name = stem.clone();
        for number in 2.. {
            if !plan_file(gate, &name).exists() && cases.iter().all(|it| it.name != name) {
                break;
            }
            name = format!("{stem}-{number}");
        }
        Ok(Addition {
            gate: gate.to_owned(),
            text,
            name,
            surroundings: Surroundings::default(),
            needs: Conditions::default(),
            run_seconds: 0.0,
            has_aims: false,
        })
    }

    /// Notes what the runs of later builds must have, and what helps to aim the trigger again.
    pub(crate) fn after(mut self, failed: &Results, measured: &Measured) -> Addition {
        if let Some(repeated) = &measured.example
            && let Some(aiming) = Aiming::of(&measured.plan, repeated)
        {
            // The failed run has counted events only if it had a trigger itself.
            let has_counts = !failed.file_operations.is_empty() || !failed.requests.is_empty();
            let counted = if has_counts { failed } else { repeated };
            self.surroundings = aiming.surroundings(counted, repeated);
            self.has_aims = true;
        }
        self.needs = measured.needs();
        self.run_seconds = measured.seconds / measured.rate.runs as f64;
        self
    }

    /// Saves the plan and appends its case. The rest of the gate file stays as it is.
    pub fn write(self, mut plan: Plan, symptom: Symptom, rate: Rate) -> Result<Added, String> {
        let file = plan_file(&self.gate, &self.name);
        let cannot = |error| format!("cannot write {}: {error}", file.display());
        fs::create_dir_all(dir_of(&file)).map_err(cannot)?;
        let dir = dir_of(&file).canonicalize().map_err(cannot)?;
        let absolute = plan.setting.make_portable(&dir, &project_of(&dir));
        plan.save(&file)?;
        let repeats = rate.repeats().unwrap_or(REPEATS_MAX);
        let mut seeds = Vec::from_iter(1..=repeats as u64);
        if backend::of(&plan.setting).repeats() && !seeds.contains(&plan.setting.seed) {
            seeds.push(plan.setting.seed);
        }
        let cost = Cost {
            runs: seeds.len(),
            // Each seed also needs a recording.
            aimed_runs_max: if self.has_aims { seeds.len() * (AIMS_MAX + 1) } else { 0 },
            run_seconds: self.run_seconds,
        };
        let about = format!(
            "With the bug, {} of {} runs showed {symptom}",
            rate.shown, rate.runs
        );
        let name = self.name;
        let guards = Named::parse(&[symptom.to_string()])
            .ok()
            .filter(|it| it.has(&symptom));
        let guards = guards.map(|_| format!("guards = {}\n", Value::from(symptom.to_string())));
        let case = format!(
            "[[case]]\nname = \"{name}\"\nabout = {}\nplan = \"{DIR}/{PLANS}/{name}.json\"\n\
             seeds = \"{}\"\nregression = true\n{}{}{}{}",
            Value::from(about),
            Seeds::These(seeds),
            guards.unwrap_or_default(),
            needed(&self.needs),
            listed("routine", &self.surroundings.routine),
            listed("rare", &self.surroundings.rare),
        );
        let gap = match self.text.chars().last() {
            None => "",
            Some('\n') => "\n",
            Some(_) => "\n\n",
        };
        let newline = if self.text.contains("\r\n") { "\r\n" } else { "\n" };
        append(&self.gate, &format!("{gap}{case}").replace('\n', newline))
            .inspect_err(|_| drop(fs::remove_file(&file)))
            .map_err(|error| format!("cannot write {}: {error}", self.gate.display()))?;
        Ok(Added {
            gate: self.gate,
            name,
            plan: file,
            symptom,
            rate,
            repeats,
            missed: rate.missed(repeats),
            cost,
            needs: self.needs,
            variations: Vec::new(),
            absolute,
        })
    }
}

fn needed(conditions: &Conditions) -> String {
    let all = toml::Table::try_from(conditions).unwrap_or_default();
    all.iter()
        .map(|(key, value)| format!("needs.{key} = {value}\n"))
        .collect()
}

/// The line of a case with these events, if there are any.
fn listed(key: &str, events: &[Event]) -> String {
    let texts = Value::from(Vec::from_iter(events.iter().map(Event::to_string)));
    if events.is_empty() { String::new() } else { format!("{key} = {texts}\n") }
}

/// Reads the file again, because the user may have edited it while the plan was measured.
fn append(file: &Path, text: &str) -> std::io::Result<()> {
    let before = if file.exists() { fs::read_to_string(file)? } else { String::new() };
    crate::text::file::replace(file, before + text)
}

/// The Git repository around the plans, or else the working directory, or else the gate's.
fn project_of(plans: &Path) -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    let repository = plans.ancestors().find(|it| it.join(".git").exists());
    let around = repository.or(plans.ancestors().skip(1).find(|it| *it == here));
    around.unwrap_or(dir_of(plans)).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_case_is_appended_under_a_free_name() {
        let dir = tempfile::tempdir().unwrap();
        let gate = dir.path().join("gate.toml");
        let before = "# Ours.\r\n[run]\r\nnodes = 3 # enough";
        fs::write(&gate, before).unwrap();
        for _ in 0..2 {
            let plan = crate::series::run::tests::plan(7, true);
            let symptom = Symptom::anomaly("failed-assertion", Some("a \"b\""));
            let addition = Addition::to(&gate, "../Lost: it").unwrap();
            addition
                .write(
                    plan,
                    symptom,
                    Rate {
                        shown: 20,
                        runs: 20,
                    },
                )
                .unwrap();
        }
        let text = fs::read_to_string(&gate).unwrap();
        assert!(text.starts_with(before), "{text}");
        let cases = file::parse(&file::located(&text, dir.path()).unwrap())
            .unwrap()
            .cases;
        assert_eq!([&cases[0].name, &cases[1].name], ["lost-it", "lost-it-2"]);
        assert_eq!(cases[1].seeds.to_string(), "1-3 7");
        assert_eq!(cases[1].expectation.text(), "valid");
        cases[1].outline().unwrap();
    }
}
