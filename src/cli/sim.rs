//! `faultbench sim`: runs the embedded stores in simulated time.

use std::ops::ControlFlow;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;

use super::options::{PlanSource, fresh_seed};
use super::run::{OutputOptions, Series, print_results};
use super::shrink::ShrinkOptions;
use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::backend::simulation::judged::Judged;
use crate::backend::simulation::{self, pool};
use crate::plan::Plan;
use crate::report::progress;
use crate::series::gate::seeds::SeedList;
use crate::verdict::Exit;
use crate::verdict::analysis::Limits;

/// A series saves at most this many failing runs. Unsaved runs can be reproduced from their seeds.
const KEPT_MAX: usize = 10;

/// Run an embedded store in a fast, deterministic simulation
///
/// Nodes, network, disks and clocks all run inside this process, on simulated time. The options,
/// checkers and report page are the same as for `faultbench run`. Failing runs are saved.
#[derive(Args)]
#[command(after_help = format!("\
Examples:
  faultbench sim --workload set --nemesis partition,kill --seeds 1..1000
  faultbench sim --workload register --nemesis all --bug stale-reads --seeds 1..1000 --shrink
  faultbench sim --workload bank --nemesis power:all --seed 7

{}", Exit::help()))]
pub struct SimArgs {
    #[command(flatten)]
    source: PlanSource,

    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Run once with each of these seeds, such as 1..1000; the worst run sets the exit code
    #[arg(long, value_name = "SEEDS", conflicts_with = "seed")]
    seeds: Option<SeedList>,

    #[command(flatten)]
    until: Series,

    /// Simulate every run twice, and fail if the two simulations differ
    #[arg(long)]
    twice: bool,

    /// Print more findings, their proofs, and all statistics
    #[arg(long, short)]
    verbose: bool,

    #[command(flatten)]
    store: StoreDir,

    /// Time limit for checking each history; if it is exceeded, the verdict is unknown
    #[arg(long, default_value = "60s", value_name = "TIME",
          value_parser = crate::common::duration::parse)]
    budget: Duration,

    /// Print the results of each run as a line of JSON
    #[arg(long)]
    json: bool,
}

pub fn main(args: &SimArgs) -> CommandResult {
    let seeds = match &args.seeds {
        Some(SeedList(seeds)) => seeds.clone(),
        None => vec![args.seed.unwrap_or_else(fresh_seed)],
    };
    let limits = Limits::within(args.budget);
    // Report invalid options before anything starts.
    simulation::check(&args.plan(*seeds.first().unwrap_or(&0))?).map_err(Failure::usage)?;
    let mut seen = SeriesResults {
        args,
        is_one: seeds.len() == 1,
        bar: progress::of_seeds(seeds.len()),
        kept: 0,
        broken: None,
        tally: Vec::new(),
        failure: None,
    };
    let simulated = |seed| simulate_checked(&args.plan(seed)?, limits, args.twice);
    pool::in_order(&seeds, simulated, |judged| seen.take(judged));
    seen.bar.finish_and_clear();
    let tally = seen.failure.map_or(Ok(seen.tally), Err)?;
    if seeds.len() > 1 && !args.json {
        outln!("{}", Exit::tally(&tally));
    }
    let how = ShrinkOptions {
        fabric: None,
        json: args.json,
        quiet: false,
    };
    args.until.shrink(seen.broken.as_deref(), how);
    Ok(tally.into_iter().fold(Exit::Valid, Exit::worse))
}

pub fn replay(plan: &Plan, output: &OutputOptions) -> CommandResult {
    let judged = simulate_checked(plan, Limits::default(), true)?;
    let results = judged.keep(&output.store).map_err(Failure::harness)?;
    print_results(&results, output.json, false, output.verbose > 0);
    Ok(results.verdict.exit())
}

fn fails(exit: Exit) -> bool {
    matches!(exit, Exit::Safety | Exit::Liveness)
}

/// Simulates and checks a plan. A failing run is repeated to confirm that it is reproducible.
fn simulate_checked(plan: &Plan, limits: Limits, twice: bool) -> Result<Judged, Failure> {
    let judged = Judged::of(plan.clone(), limits).map_err(Failure::usage)?;
    if twice || fails(judged.results.verdict.exit()) {
        let again = simulation::simulate(plan.clone()).map_err(Failure::usage)?;
        if again.trace != judged.trace {
            return Err(Failure::harness(format!(
                "seed {} gave a different run when simulated again: the store depends on \
                 something outside the simulation, such as HashMap order or the host's clock",
                plan.setting.seed
            )));
        }
    }
    Ok(judged)
}

impl SimArgs {
    fn plan(&self, seed: u64) -> Result<Plan, Failure> {
        self.source.plan(seed, simulation::CANNOT)
    }
}

struct SeriesResults<'a> {
    args: &'a SimArgs,
    is_one: bool,
    bar: ProgressBar,
    kept: usize,
    /// The directory of the first run with a safety violation.
    broken: Option<String>,
    tally: Vec<Exit>,
    failure: Option<Failure>,
}

impl SeriesResults<'_> {
    /// Records the result of a run and decides whether the series continues.
    fn take(&mut self, judged: Result<Judged, Failure>) -> ControlFlow<()> {
        self.bar.inc(1);
        match judged.and_then(|judged| self.print(judged)) {
            Ok(exit) => {
                self.tally.push(exit);
                if !self.args.until.ends_with(exit) {
                    return ControlFlow::Continue(());
                }
            }
            Err(failure) => self.failure = Some(failure),
        }
        ControlFlow::Break(())
    }

    fn print(&mut self, judged: Judged) -> Result<Exit, Failure> {
        let exit = judged.results.verdict.exit();
        let results = if self.is_one || fails(exit) && self.kept < KEPT_MAX {
            self.kept += 1;
            judged.keep(&self.args.store).map_err(Failure::harness)?
        } else {
            judged.results
        };
        if exit == Exit::Safety && self.broken.is_none() {
            self.broken = Some(results.dir.clone());
        }
        self.bar.suspend(|| {
            if self.is_one || self.args.json || exit != Exit::Valid {
                print_results(&results, self.args.json, !self.is_one, self.args.verbose);
            }
        });
        Ok(exit)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;
    use crate::cli::matrix;
    use crate::series::gate::file::Case;
    use crate::series::gate::selftest;

    /// Every bug must be caught within this many seeds.
    const SEEDS_MAX: u64 = 20;

    fn simulated(case: &Case, seed: u64) -> Judged {
        let plan = matrix::plan(case, seed, simulation::CANNOT).unwrap();
        simulate_checked(&plan, Limits::default(), false).unwrap()
    }

    /// Returns the names of the cases for which `is_met` is false.
    fn missed(cases: &[Case], is_met: impl Fn(&Case) -> bool + Sync) -> Vec<String> {
        let numbers: Vec<u64> = (0..cases.len() as u64).collect();
        let mut missed = Vec::new();
        let is_missed = |number| {
            let case = &cases[number as usize];
            (!is_met(case)).then(|| case.name.clone())
        };
        pool::in_order(&numbers, is_missed, |case| {
            missed.extend(case);
            ControlFlow::Continue(())
        });
        missed
    }

    #[test]
    fn every_bug_shows_in_a_simulation() {
        let shows = |case: &Case| {
            (1..=SEEDS_MAX).any(|seed| {
                let report = simulated(case, seed).results.report;
                let found: BTreeSet<_> = report
                    .iter()
                    .flat_map(|report| &report.findings)
                    .map(|finding| finding.anomaly.to_owned())
                    .collect();
                let expected = &case.expectation.anomalies;
                expected.iter().any(|anomaly| found.contains(anomaly))
            })
        };
        assert_eq!(missed(&selftest::bugs(), shows), [""; 0]);
    }

    #[test]
    fn shrunk_simulation_reproduces_the_violation() {
        let store = tempfile::tempdir().unwrap();
        let smallest = |bug| {
            let case = selftest::bug("raft", bug).unwrap();
            let run = simulated(&case, 1).keep(store.path()).unwrap();
            let how = ShrinkOptions {
                fabric: None,
                json: false,
                quiet: true,
            };
            how.find(Path::new(&run.dir), Duration::from_secs(60))
                .unwrap();
            let smallest = Plan::load(&Path::new(&run.dir).join("smallest.json")).unwrap();
            assert!(smallest.ops.len() <= 5, "{smallest:?}");
            let results = simulate_checked(&smallest, Limits::default(), true)
                .unwrap()
                .results;
            assert_eq!(results.verdict.exit(), Exit::Safety, "{}", results.sentence);
            results
        };
        // This case also tests the setup phase, which opens the accounts just as the load starts.
        smallest("split-transfer");
        let results = smallest("lost-on-restart");
        // The verdict must name the fault, even though the fault was not requested by name.
        let names_fault = results.sentence.contains("1 fault (kill)");
        assert!(names_fault, "{}", results.sentence);
    }

    #[test]
    fn correct_stores_pass_in_simulation() {
        let keeps = |case: &Case| simulated(case, 1).results.verdict.exit() == Exit::Valid;
        assert_eq!(missed(&selftest::right(), keeps), [""; 0]);
    }
}
