//! `faultbench selftest`: tests the harness itself.

use clap::Args;
use clap::builder::PossibleValuesParser;
use faultbench_stores::STORES;

use super::matrix::{Formatters, MatrixOptions};
use super::{CommandResult, Failure};
use crate::report::selftest as text;
use crate::series::gate::file::Case;
use crate::series::gate::seeds::SeedList;
use crate::series::gate::selftest;

/// Verify that faultbench catches known bugs on this machine
///
/// The self-test first runs the embedded stores with each planted bug, and must catch them all. It
/// then runs every supported workload on the bug-free stores while injecting partitions, kills and
/// pauses. These runs must pass.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench selftest
  faultbench selftest --target causal
  faultbench selftest --bug stale-reads --seeds 1-20
  faultbench selftest --list
  faultbench selftest --json | jq '.cases[] | select(.missing)'

A bug is either caught or missed. A correct store either passes or raises a false alarm. A case is
undecided if its coverage was too low. `faultbench list bugs` shows the command for each bug.

Exit codes: 0 all bugs caught and no false alarms; 1 a false alarm, or a bug caused an unexpected
anomaly; 4 a missed bug, low coverage, or an interruption; otherwise as for `run`.")]
pub struct SelftestArgs {
    /// The same as --target
    #[arg(value_name = "NAME", value_parser = stores(), conflicts_with = "target")]
    target_argument: Option<String>,

    /// Test only this store
    #[arg(long, short, value_name = "NAME", value_parser = stores())]
    target: Option<String>,

    /// Test only this bug, and skip the runs without bugs
    #[arg(long, value_name = "NAME")]
    bug: Option<String>,

    /// Seeds for each case: a number, or a range such as 1-20
    #[arg(long, default_value = "1", value_name = "SEEDS")]
    seeds: SeedList,

    #[command(flatten)]
    matrix: MatrixOptions,
}

fn stores() -> PossibleValuesParser {
    PossibleValuesParser::new(STORES.iter().map(|store| store.name))
}

pub fn main(args: &SelftestArgs) -> CommandResult {
    let words = Formatters {
        ended: text::ended,
        summary: text::summary,
    };
    args.matrix.carry_out("selftest", &args.cases()?, &words)
}

impl SelftestArgs {
    fn cases(&self) -> Result<Vec<Case>, Failure> {
        let mut cases = selftest::bugs();
        if self.bug.is_none() {
            cases.extend(selftest::right());
        }
        let target = self.target.as_ref().or(self.target_argument.as_ref());
        cases.retain(|case| target.is_none_or(|it| it == case.spec.target()));
        cases.retain(|case| self.bug.is_none() || self.bug == case.spec.bug);
        if let (Some(bug), []) = (&self.bug, &cases[..]) {
            let of = target.map(|target| format!(" of {target}"));
            let of = of.unwrap_or_default();
            return Err(Failure::usage(format!(
                "there is no bug {bug:?}{of}; see `faultbench list bugs`"
            )));
        }
        for case in &mut cases {
            case.reseed(&self.seeds);
        }
        Ok(cases)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_case_has_valid_run_options() {
        for case in selftest::bugs().into_iter().chain(selftest::right()) {
            if let Err(error) = case.outline() {
                panic!("{}: {error}", case.name);
            }
        }
    }
}
