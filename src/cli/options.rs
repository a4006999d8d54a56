//! Gives each command its part of the [options of a run](OPTIONS).

use std::marker::PhantomData;

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};

use crate::series::spec::options::{OPTIONS, RunOption};
use crate::series::spec::{Given, OptionError, RunSpec};

const TARGET: &str = "target";
/// The id of a target that is named without `--target`.
const TARGET_ARGUMENT: &str = "target-argument";
const TARGET_HELP: &str = "The system under test: a name from `faultbench list targets`, or the \
                           path of a target file or compose file";

/// A command that takes options of a run.
pub trait Offer {
    /// Whether there is no default target.
    const NEEDS_TARGET: bool = false;

    /// Whether a target can also be named without `--target`.
    const HAS_TARGET_ARGUMENT: bool = true;

    fn offers(option: &str) -> bool;
}

/// The options of a run that were given to the command `C`.
pub struct RunOptions<C> {
    given: Vec<Given>,
    command: PhantomData<C>,
}

impl<C: Offer> RunOptions<C> {
    pub fn spec(&self) -> Result<RunSpec, OptionError> {
        RunSpec::of(&self.given)
    }

    fn offered() -> impl Iterator<Item = &'static RunOption> {
        OPTIONS.iter().filter(|option| C::offers(option.name))
    }
}

impl<C: Offer> Args for RunOptions<C> {
    fn augment_args(command: Command) -> Command {
        let command = command.args(Self::offered().map(RunOption::arg));
        if !C::offers(TARGET) || !C::HAS_TARGET_ARGUMENT {
            return command;
        }
        let argument = Arg::new(TARGET_ARGUMENT)
            .value_name("NAME|FILE")
            .conflicts_with(TARGET);
        if !C::NEEDS_TARGET {
            return command.arg(argument.help("The same as --target"));
        }
        command
            .arg(argument.help(TARGET_HELP).required_unless_present(TARGET))
            .mut_arg(TARGET, |flag| {
                flag.help("The same as the argument NAME|FILE")
            })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<C: Offer> FromArgMatches for RunOptions<C> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut given = Vec::from_iter(Self::offered().flat_map(|it| it.given(matches)));
        if C::offers(TARGET)
            && C::HAS_TARGET_ARGUMENT
            && let Some(target) = matches.get_one::<String>(TARGET_ARGUMENT)
        {
            given.push(Given::new(TARGET, Some(target.clone())));
        }
        Ok(RunOptions {
            given,
            command: PhantomData,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

pub fn fresh_seed() -> u64 {
    rand::random::<u32>().into()
}
