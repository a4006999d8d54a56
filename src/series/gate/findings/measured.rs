//! Saved measurements of the findings gate.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use faultbench_checkers::history::sorting::sort_few;
use serde::{Deserialize, Serialize};

use crate::series::gate::file::Case;
use crate::series::gate::summary::CaseOutcome;
use crate::series::record::{Elements, Record};
use crate::verdict::Exit;

/// The results of one case with one version of its database.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Measured {
    pub case: String,
    /// The value of `--binary`, if given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binary: Option<String>,
    /// The version that the database reports.
    pub version: Option<String>,
    pub violations: usize,
    pub valid: usize,
    /// Number of inconclusive runs, by verdict.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub others: BTreeMap<String, usize>,
    pub anomalies: Vec<String>,
    /// Median time of the first finding, in seconds since the start of the run.
    pub shows_at_s: Option<f64>,
    /// The median percentage of acknowledged elements that were lost.
    pub lost_percent: Option<f64>,
    pub lost_max: Option<u64>,
}

impl Measured {
    /// Summarizes a case. `None` if it has no runs or is incomplete.
    pub fn of(outcome: &CaseOutcome) -> Option<Measured> {
        let runs: Vec<&Record> = outcome.runs.iter().map(|run| &run.record).collect();
        let first = runs.first().filter(|_| !outcome.cut_short)?;
        let binary = outcome.spec.binaries.first_key_value();
        let binary = binary.map(|(program, path)| format!("{program}={}", path.display()));
        let name = binary
            .as_ref()
            .and_then(|binary| outcome.name.strip_suffix(binary));
        let with = |exit: Exit| runs.iter().filter(|run| run.exit() == exit).count();
        let mut others = BTreeMap::new();
        for exit in runs.iter().map(|run| run.exit()) {
            if exit != Exit::Safety && exit != Exit::Valid {
                *others.entry(exit.word().to_owned()).or_default() += 1;
            }
        }
        let violations = || runs.iter().filter(|run| run.exit() == Exit::Safety);
        let anomalies = violations().flat_map(|run| run.anomalies.clone());
        let mut anomalies: Vec<String> = anomalies.collect();
        anomalies.sort();
        anomalies.dedup();
        let elements = || runs.iter().filter_map(|run| run.elements);
        Some(Measured {
            case: name.unwrap_or(&outcome.name).trim_end().to_owned(),
            binary,
            version: first.version.clone(),
            violations: with(Exit::Safety),
            valid: with(Exit::Valid),
            others,
            anomalies,
            shows_at_s: median(violations().filter_map(|run| run.shows_at_s)),
            lost_percent: median(elements().map(Elements::lost_percent)),
            lost_max: elements().map(|elements| elements.lost).max(),
        })
    }

    pub fn runs(&self) -> usize {
        self.violations + self.valid + self.others.values().sum::<usize>()
    }

    /// Says briefly whether the database kept its guarantee.
    pub fn answer(&self) -> String {
        match (self.violations, self.valid) {
            (0, 0) => "undecided".to_owned(),
            (0, _) => "kept".to_owned(),
            _ => format!("broken: {}", self.anomalies.join(", ")),
        }
    }
}

fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let upper = *values.get(values.len() / 2)?;
    let lower = values[(values.len() - 1) / 2];
    Some(f64::midpoint(lower, upper))
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measurements(pub Vec<Measured>);

impl Measurements {
    /// Reads measurements from a file. A missing file counts as empty.
    pub fn read(path: &Path) -> io::Result<Measurements> {
        match fs::read(path) {
            Ok(text) => Ok(serde_json::from_slice(&text)?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Measurements::default()),
            Err(error) => Err(error),
        }
    }

    pub fn write(&self, path: &Path) -> io::Result<()> {
        let mut text = serde_json::to_vec_pretty(self)?;
        text.push(b'\n');
        crate::text::file::replace(path, text)
    }

    /// Adds or replaces measurements and sorts them by case. Cases not in `cases` are dropped.
    pub fn renew(&mut self, new: Vec<Measured>, cases: &[Case]) {
        let same = |a: &Measured, b: &Measured| a.case == b.case && a.binary == b.binary;
        for measured in new {
            match self.0.iter_mut().find(|old| same(old, &measured)) {
                Some(old) => *old = measured,
                None => self.0.push(measured),
            }
        }
        let place = |measured: &Measured| cases.iter().position(|case| case.name == measured.case);
        self.0.retain(|measured| place(measured).is_some());
        sort_few(&mut self.0, place);
    }
}
