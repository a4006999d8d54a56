//! Records a run's command-line options, so that reports can show how to reproduce the run.

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};

use super::PlanOptions;

/// The explicit arguments of `faultbench run`, one string per option. Defaults are omitted.
#[derive(Clone, Default)]
pub struct GivenArgs(pub Vec<String>);

/// Defines no options. `GivenArgs` only records which of the other `PlanOptions` were given.
impl Args for GivenArgs {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for GivenArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<GivenArgs, clap::Error> {
        let command = PlanOptions::augment_args(Command::new("run"));
        let given = |arg: &&Arg| {
            matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine)
        };
        let options = command.get_arguments().filter(given);
        Ok(GivenArgs(
            options.flat_map(|arg| words(arg, matches)).collect(),
        ))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = GivenArgs::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Formats each occurrence of an option with its values.
fn words(arg: &Arg, matches: &ArgMatches) -> Vec<String> {
    let name = format!("--{}", arg.get_long().unwrap_or_default());
    if matches!(arg.get_action(), ArgAction::SetTrue) {
        return vec![name];
    }
    let times = matches.get_raw_occurrences(arg.get_id().as_str());
    let times = times.into_iter().flatten().map(|values| {
        let values: Vec<_> = values.map(|value| value.to_string_lossy()).collect();
        format!("{name}={}", values.join(","))
    });
    times.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_options_reproduce_the_plan() {
        let parse = |args: &[String]| {
            let command = PlanOptions::augment_args(Command::new("run").no_binary_name(true));
            let matches = command.try_get_matches_from(args).unwrap();
            PlanOptions::from_arg_matches(&matches)
                .unwrap()
                .spec()
                .plan(7)
                .unwrap()
        };
        let given = "-w set --target quorum --with r=1 --with n=3 --nemesis kill,pause:one \
                     --overlap --consistency=causal --time-limit 20s";
        let given: Vec<String> = given.split_whitespace().map(str::to_owned).collect();
        let plan = parse(&given);
        let recorded = &plan.setting.asked;
        for word in [
            "--workload=set",
            "--with=r=1",
            "--nemesis=kill,pause:one",
            "--overlap",
        ] {
            assert!(
                recorded.iter().any(|recorded| recorded == word),
                "no {word} in {recorded:?}"
            );
        }
        assert_eq!(recorded.len(), 8, "{recorded:?}");
        assert_eq!(parse(recorded), plan);
    }
}
