//! A [`RunSpec`] as the options of a command, in both directions.

use std::ffi::OsStr;
use std::fmt;

use clap::builder::PossibleValue;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::RunSpec;
use super::options::{OPTIONS, OpenList, RunOption, Takes, tidied};
use crate::targets::secrets;
use crate::text::names;
use crate::text::secret::echoes;
use crate::text::shell::shown_option;

/// The options that can accompany `--plan`.
const WITH_PLAN: [&str; 8] = [
    "plan",
    "virtual",
    "kernel-seed",
    "target",
    "binary",
    "upgrade-to",
    "reference",
    "image",
];

/// One occurrence of an option, on a command line or in a gate file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Given {
    pub name: String,
    /// `None` for a switch.
    pub value: Option<String>,
}

impl Given {
    pub fn new(name: &str, value: Option<String>) -> Given {
        let name = name.to_owned();
        Given { name, value }
    }

    /// These options with placeholders for their secrets. `target` applies if they name none.
    pub(crate) fn without_secrets(all: &[Given], target: &str) -> Vec<Given> {
        let named = all
            .iter()
            .find(|it| ["target", "compose"].contains(&&*it.name));
        let target = named.and_then(|it| it.value.as_deref()).unwrap_or(target);
        let mut all = all.to_vec();
        for pair in all
            .iter_mut()
            .filter(|it| it.name == "with")
            .flat_map(|it| &mut it.value)
        {
            let (name, value) = pair.split_once('=').unwrap_or_default();
            let shown = secrets::hide_option(target, name.trim(), value.trim());
            if shown != value.trim() {
                let shown = format!("{}={shown}", name.trim());
                echoes::note_phrase(pair, &shown);
                *pair = shown;
            }
        }
        all
    }
}

/// One word, because a value may start with a dash.
impl fmt::Display for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--{}", self.name)?;
        self.value.iter().try_for_each(|it| write!(f, "={it}"))
    }
}

/// A user's mistake in the options of a run.
#[derive(Debug, thiserror::Error)]
pub enum OptionError {
    #[error("{}", names::missing("run option", .0, OPTIONS.iter().map(|it| shown_option(it.name))))]
    Unknown(String),
    #[error("{given}: {problem}")]
    Invalid { given: Given, problem: String },
    #[error("--{0} is given twice; remove one")]
    Twice(&'static str),
    #[error("--schedule already defines all faults; remove --{0}")]
    BesideSchedule(&'static str),
    #[error("--plan already defines all settings; remove {0}")]
    BesidePlan(Given),
    #[error("{}", first_paragraph(.0))]
    Syntax(#[from] clap::Error),
}

fn first_paragraph(error: &clap::Error) -> String {
    let text = error.to_string();
    let paragraph = text.split("\n\n").next().unwrap_or_default();
    paragraph.trim_start_matches("error: ").to_owned()
}

impl RunSpec {
    /// Prints these options into `asked`. A run with those arguments has the same plan.
    #[must_use]
    pub fn spelled(mut self) -> RunSpec {
        let of = |option: &'static RunOption| {
            let values = (option.write)(&self).into_iter();
            values.map(|value| Given::new(option.name, value))
        };
        self.asked = OPTIONS.iter().flat_map(of).collect();
        self
    }

    /// The arguments of `faultbench run` in `asked`.
    pub fn args(&self) -> Vec<String> {
        self.asked.iter().map(Given::to_string).collect()
    }

    /// Reads a user's options. Keeps their spelling in `asked`.
    pub fn of(given: &[Given]) -> Result<RunSpec, OptionError> {
        RunSpec::for_target(given, RunSpec::default().target())
    }

    fn for_target(given: &[Given], target: &str) -> Result<RunSpec, OptionError> {
        let given = Given::without_secrets(given, target);
        let is_unknown = |it: &&Given| !OPTIONS.iter().any(|option| option.is(it));
        if let Some(unknown) = given.iter().find(is_unknown) {
            return Err(OptionError::Unknown(unknown.name.clone()));
        }
        let mut spec = RunSpec::default();
        for option in OPTIONS {
            for (n, given) in given.iter().filter(|it| option.is(it)).enumerate() {
                if n > 0 && !option.repeats() {
                    return Err(OptionError::Twice(option.name));
                }
                let applied = option.apply(&mut spec, given.value.as_deref());
                applied.map_err(|problem| OptionError::Invalid {
                    given: given.clone(),
                    problem,
                })?;
            }
        }
        if spec.schedule.is_some() && (spec.overlap || !spec.nemesis.is_empty()) {
            let other = if spec.overlap { "overlap" } else { "nemesis" };
            return Err(OptionError::BesideSchedule(other));
        }
        let other = spec.asked.iter().find(|it| !WITH_PLAN.contains(&&*it.name));
        match other.filter(|_| spec.file.is_some()) {
            Some(other) => Err(OptionError::BesidePlan(other.clone())),
            None => Ok(spec),
        }
    }

    /// Parses the arguments of `faultbench run` that a user or a stored journal gives.
    pub fn parse(args: &[impl AsRef<OsStr>]) -> Result<RunSpec, OptionError> {
        RunSpec::default().parse_more(args)
    }

    /// Like [`RunSpec::parse`], for further options of this spec's target.
    pub(crate) fn parse_more(&self, args: &[impl AsRef<OsStr>]) -> Result<RunSpec, OptionError> {
        let command = Command::new("run")
            .no_binary_name(true)
            .disable_help_flag(true);
        let command = command.args(OPTIONS.iter().map(RunOption::arg));
        let matches = command.try_get_matches_from(args)?;
        let given = Vec::from_iter(OPTIONS.iter().flat_map(|it| it.given(&matches)));
        RunSpec::for_target(&given, self.target())
    }
}

impl RunOption {
    fn alias(&self) -> Option<&'static str> {
        (self.name == "target").then_some("compose")
    }

    fn is(&self, given: &Given) -> bool {
        [self.name, shown_option(self.name)].contains(&&*given.name)
            || Some(&*given.name) == self.alias()
    }

    fn repeats(&self) -> bool {
        matches!(self.takes, Takes::List(_) | Takes::Pairs(_))
    }

    fn names(&self) -> Vec<PossibleValue> {
        match self.takes {
            Takes::Name(_, names) => names(),
            _ => Vec::new(),
        }
    }

    fn placeholder(&self) -> Option<&'static str> {
        match self.takes {
            Takes::Nothing => None,
            Takes::One(it) | Takes::Name(it, _) | Takes::List(it) | Takes::Pairs(it) => Some(it),
        }
    }

    fn apply(&self, spec: &mut RunSpec, value: Option<&str>) -> Result<(), String> {
        match (self.placeholder(), value) {
            (None, Some(_)) => return Err("this is a switch; expected true or false".to_owned()),
            (Some(what), None) => return Err(format!("expected a value ({what})")),
            _ => {}
        }
        let is_list = matches!(self.takes, Takes::List(_));
        let value = value.map(|it| tidied(it, &self.names(), is_list));
        (self.read)(spec, value.as_deref().unwrap_or_default())?;
        spec.asked.push(Given::new(self.name, value));
        Ok(())
    }

    /// The option's flag, whose id is its name.
    pub fn arg(&'static self) -> Arg {
        let long = shown_option(self.name);
        let arg = Arg::new(self.name).long(long).short(self.short);
        let arg = arg.aliases((long != self.name).then_some(self.name));
        let arg = arg.visible_aliases(self.alias()).help(self.help);
        let Some(placeholder) = self.placeholder() else {
            return arg.action(ArgAction::SetTrue);
        };
        // This lets clap report a wrong value as it does for any other flag.
        let parse = move |text: &str| {
            let applied = self.apply(&mut RunSpec::default(), Some(text));
            applied.map(|()| text.to_owned())
        };
        let names = self.names();
        arg.value_name(placeholder)
            .action(if self.repeats() { ArgAction::Append } else { ArgAction::Set })
            .hide_possible_values(self.name == "model")
            .value_parser(OpenList { names, parse })
    }

    /// The occurrences of [`RunOption::arg`] on a command line.
    pub fn given(&self, matches: &ArgMatches) -> Vec<Given> {
        if self.placeholder().is_none() {
            let is_on = matches.get_flag(self.name);
            return Vec::from_iter(is_on.then(|| Given::new(self.name, None)));
        }
        let values = matches.get_many::<String>(self.name).into_iter().flatten();
        values
            .map(|it| Given::new(self.name, Some(it.clone())))
            .collect()
    }
}
