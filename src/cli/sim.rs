//! `faultbench sim`: runs the embedded stores in simulated time.

use clap::Args;

use super::CommandResult;
use super::options::{Offer, RunOptions};
use super::runs::{SeedOptions, Shown};
use super::series::SeriesOptions;
use crate::report::progress;
use crate::series::spec::RunSpec;
use crate::verdict::Exit;

const TARGET_HELP: &str = "An embedded store; see `faultbench list targets` [default: raft]";

/// Run an embedded store in a fast, deterministic simulation
///
/// Nodes, network, disks and clocks all run inside this process, on simulated time. The options,
/// checkers and report page are the same as for `faultbench run`. Failing runs are saved.
#[derive(Args)]
#[command(mut_arg("target", |arg| arg.help(TARGET_HELP).visible_alias(None).alias("compose")))]
#[command(after_help = format!("\
Examples:
  faultbench sim --workload set --nemesis partition,kill --seeds 1..1000
  faultbench sim --workload register --nemesis all --bug stale-reads --seeds 1..1000 --shrink
  faultbench sim --workload bank --nemesis power:all --seed 7

{}", Exit::help()))]
pub struct SimArgs {
    #[command(flatten)]
    source: RunOptions<SimArgs>,

    #[command(flatten)]
    seeds: SeedOptions,

    /// Simulate every run twice, and fail if the two simulations differ
    #[arg(long)]
    twice: bool,

    #[command(flatten)]
    output: SeriesOptions,
}

impl Offer for SimArgs {
    fn offers(_: &str) -> bool {
        true
    }
}

pub fn main(args: &SimArgs) -> CommandResult {
    let options = args.output.options(args.twice, progress::bar_on_terminal);
    args.seeds.run_spec(
        spec(args.source.spec()?),
        options,
        &args.output,
        Shown::Failures,
    )
}

pub fn spec(mut given: RunSpec) -> RunSpec {
    given.simulated = true;
    given.fitted(None)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use std::time::Duration;

    use super::*;
    use crate::backend::lifecycle::{Judged, Running};
    use crate::backend::{Options, Twice};
    use crate::cli::shrink::Shrinking;
    use crate::plan::Plan;
    use crate::runner::stop::stop_pair;
    use crate::series::gate::file::Case;
    use crate::series::gate::selftest;

    /// Every bug must be caught within this many seeds.
    const SEEDS_MAX: u64 = 20;

    /// The usual causes that are true of a planted bug. Its findings must have no other.
    const CAUSES: [(&str, &str); 4] = [
        ("split-transfer", "not one atomic transaction"),
        ("stale-reads", "answers from its own copy"),
        (
            "ack-before-commit",
            "acknowledges writes without a majority",
        ),
        (
            "ack-before-replicated",
            "acknowledges writes without a majority",
        ),
    ];

    fn run(plan: Plan, twice: Twice) -> Judged {
        let options = Options {
            twice,
            ..Options::default()
        };
        Running::new(plan, None, &options, &stop_pair().1)
            .execute()
            .unwrap()
    }

    fn simulated(case: &Case, seed: u64) -> Judged {
        let spec = spec(case.spec.clone());
        run(spec.plan(seed).unwrap(), Twice::IfFailing)
    }

    /// Returns the names of the cases for which `is_met` is false.
    fn missed(cases: &[Case], is_met: impl Fn(&Case) -> bool) -> Vec<&str> {
        let missed = cases.iter().filter(|case| !is_met(case));
        missed.map(|case| &*case.name).collect()
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn every_bug_shows_in_a_simulation() {
        let shows = |case: &Case| {
            (1..=SEEDS_MAX).any(|seed| {
                let mut judged = simulated(case, seed);
                // Findings are explained when a run is saved.
                judged.save(tempfile::tempdir().unwrap().path()).unwrap();
                let results = judged.results;
                for cause in results.explanations.iter().flat_map(|it| &it.cause) {
                    let bug = case.spec.bug.as_deref().unwrap();
                    let is_right = |(of, words): &(&str, &str)| *of == bug && cause.contains(words);
                    assert!(CAUSES.iter().any(is_right), "{}: {cause}", case.name);
                }
                let report = results.report;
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
            let kept = simulated(&case, 1).keep(store.path()).unwrap();
            let dir = crate::verdict::run_dir::RunDir::open(kept.dir.as_ref());
            let how = Shrinking {
                symptom: 0,
                options: Options::default(),
                jobs: None,
                json: false,
                quiet: true,
            };
            how.find(dir.path(), Duration::from_secs(600)).unwrap();
            let smallest = Plan::load(&dir.smallest()).unwrap();
            assert!(smallest.ops.len() <= 5, "{smallest:?}");
            let results = run(smallest, Twice::Always).results;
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
    #[ignore = "slow: run with `-- --ignored`"]
    fn correct_stores_pass_in_simulation() {
        assert_eq!(missed(&selftest::right(), passes), [""; 0]);
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn each_correct_store_passes_its_first_workload() {
        let mut cases = selftest::right();
        cases.dedup_by_key(|case| case.spec.target.clone());
        assert_eq!(cases.len(), faultbench_stores::STORES.len());
        assert_eq!(missed(&cases, passes), [""; 0]);
    }

    fn passes(case: &Case) -> bool {
        simulated(case, 1).results.verdict.exit() == Exit::Valid
    }
}
