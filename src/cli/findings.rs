//! `faultbench findings`: reproduces known results for real databases.

use std::path::{Path, PathBuf};

use clap::Args;

use super::matrix::{Formatters, MatrixOptions};
use super::{CommandResult, Failure};
use crate::report::{findings as text, gate};
use crate::series::gate::file::Case;
use crate::series::gate::findings::measured::{Measured, Measurements};
use crate::series::gate::findings::{self, Versions};
use crate::series::gate::seeds::{SeedList, Seeds};
use crate::text::file::replace;
use crate::verdict::Exit;

/// Reproduce the manual's results for real databases
///
/// Some databases lose acknowledged writes; others keep their guarantees. The results are listed in
/// docs/examples/findings.md. Install each database first, or pass the path of its binary with
/// --versions.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench findings --list
  faultbench findings --only galera
  faultbench findings --only etcd --seeds 1-20 --resume
  faultbench findings --only etcd --versions etcd=./etcd-3.4.23,./etcd-3.5.1
  faultbench findings --only 'postgres register' --page findings.md

With --versions, the summary shows which versions changed a result.

Exit codes: 0 if all results were expected, including known violations; otherwise as for `gate`.")]
pub struct FindingsArgs {
    /// Run only the case named TEXT; if there is none, run all cases whose name contains TEXT
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,

    /// Seeds for each case: a number, or a range such as 1-20
    #[arg(long, default_value = "1-3", value_name = "SEEDS")]
    seeds: SeedList,

    /// Run each case with several versions of a program
    #[arg(long, value_name = "PROGRAM=PATH,PATH,…")]
    versions: Option<Versions>,

    /// Write the results to this Markdown file, and to a .json file of the same name
    #[arg(long, value_name = "FILE")]
    page: Option<PathBuf>,

    #[command(flatten)]
    matrix: MatrixOptions,
}

pub fn main(args: &FindingsArgs) -> CommandResult {
    let all = findings::all();
    let words = Formatters {
        ended: gate::ended,
        summary: text::summary,
    };
    let summary = args
        .matrix
        .conduct("findings", &args.cases(&all)?, &words)?;
    if let Some(page) = &args.page {
        let ended = summary.iter().flat_map(|summary| &summary.cases);
        write(page, ended.filter_map(Measured::of).collect(), &all)?;
    }
    Ok(summary.map_or(Exit::Valid, |summary| args.matrix.exit(&summary)))
}

impl FindingsArgs {
    fn cases(&self, all: &[Case]) -> Result<Vec<Case>, Failure> {
        let only = self.only.as_deref().unwrap_or_default();
        let is_whole = all.iter().any(|case| case.name == only);
        let is_asked = |case: &&Case| {
            if is_whole { case.name == only } else { case.name.contains(only) }
        };
        let mut cases: Vec<Case> = all.iter().filter(is_asked).cloned().collect();
        if let Some(versions) = &self.versions {
            cases = versions.of(&cases);
        }
        if cases.is_empty() {
            return Err(Failure::usage(
                "no findings match; see `faultbench findings --list`",
            ));
        }
        for case in &mut cases {
            case.seeds = Seeds::These(self.seeds.0.clone());
        }
        Ok(cases)
    }
}

/// Merges the new measurements into the data file and regenerates the page.
fn write(page: &Path, measured: Vec<Measured>, all: &[Case]) -> Result<(), Failure> {
    let data = page.with_extension("json");
    let cannot = |path: &Path, error| Failure::harness(format!("{}: {error}", path.display()));
    let mut measurements = Measurements::read(&data).map_err(|error| cannot(&data, error))?;
    measurements.renew(measured, all);
    let written = measurements.write(&data);
    written.map_err(|error| cannot(&data, error))?;
    let text = text::page(&measurements, all);
    replace(page, text).map_err(|error| cannot(page, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_case_has_valid_run_options() {
        for case in findings::all() {
            if let Err(error) = case.outline() {
                panic!("{}: {error}", case.name);
            }
        }
    }
}
