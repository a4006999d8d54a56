//! The gate file: `faultbench run` options in TOML. Any option can be a list of alternatives.
//!
//! ```toml
//! [run]                                # defaults for every case
//! time-limit = "10s"
//!
//! [[case]]
//! workload = ["bank", "register"]      # a list creates one case per value
//! nemesis = "partition,kill"
//! seeds = "1-5"
//!
//! [[case]]
//! workload = "bank"
//! bug = "split-transfer"
//! expect = "wrong-total"
//! ```

use std::collections::HashSet;
use std::path::Path;

use faultbench_checkers::history::sorting::sort_few;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::expect::{Expectation, Minimum, Surroundings, VALID};
use super::resources::Resources;
use super::seeds::{RUNS_MAX, SeedList, Seeds};
use crate::faults::trigger::Event;
use crate::plan::portable::DIR;
use crate::series::judge::Conditions;
use crate::series::known::Known;
use crate::series::record::Builds;
use crate::series::spec::{Given, RunSpec};
use crate::targets::version;
use crate::text::names::same;
use crate::text::secret::echoes;
use crate::text::shell::stored_option;
use crate::text::typed::Whole;
use crate::verdict::symptom::Named;

/// The options that form a case's default name. They precede all other options, in this order.
const NAMING_OPTIONS: [&str; 6] = ["plan", "target", "workload", "bug", "nemesis", "with"];

/// One combination of options in the matrix, with the seeds to run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Case {
    /// Unique in the gate.
    pub name: String,
    /// Arguments of `faultbench run`, except the seed. Journals know the case by them.
    pub args: Vec<String>,
    /// What `args` mean. A case that is read from a store is only counted, and lacks this.
    #[serde(skip)]
    pub spec: RunSpec,
    pub seeds: Seeds,
    pub expectation: Expectation,
    /// Whether some of the case's seeds belong to other shards.
    #[serde(skip)]
    pub is_part: bool,
    /// What its runs test, once the gate has begun.
    #[serde(skip)]
    pub(crate) builds: Builds,
    /// The same, with the digests that only earlier versions stored.
    #[serde(skip)]
    pub(crate) compared_builds: Builds,
    /// An optional explanation of the expected result.
    pub about: String,
}

impl Case {
    /// A case of the program's own, whose runs must be valid.
    pub fn new(name: String, spec: RunSpec, seeds: &[u64]) -> Case {
        let spec = spec.spelled();
        Case {
            name,
            args: spec.args(),
            spec,
            seeds: Seeds::These(seeds.to_vec()),
            expectation: Expectation::default(),
            is_part: false,
            builds: Builds::default(),
            compared_builds: Builds::default(),
            about: String::new(),
        }
    }

    /// Replaces the seeds. Every new seed must give the expected result.
    pub fn reseed(&mut self, seeds: &SeedList) {
        self.seeds = Seeds::These(seeds.0.clone());
        self.expectation.shown_min = seeds.0.len() as u64;
    }
}

#[derive(Debug, thiserror::Error)]
pub enum GateFileError {
    #[error("not a gate file: {0}")]
    Toml(#[from] toml::de::Error),
    #[error("the file has no [[case]]; a gate needs at least one")]
    Empty,
    #[error("case {case}: {problem}")]
    Case { case: String, problem: String },
    #[error("the gate has more than {RUNS_MAX} runs; use fewer seeds or shorter lists")]
    TooMany,
}

#[derive(Debug)]
pub struct Gate {
    pub cases: Vec<Case>,
    /// Worker resources for `--on`.
    pub on: Resources,
}

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct GateFile {
    #[serde(default)]
    on: Resources,
    #[serde(default)]
    #[cfg_attr(feature = "schemas", schemars(with = "serde_json::Value"))]
    run: Table,
    #[serde(default)]
    case: Vec<RawCase>,
}

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "Case", rename_all = "kebab-case")]
struct RawCase {
    /// Defaults to the values of the main options.
    name: Option<String>,
    /// A number, a range such as "1-20", a list, or "1-" to go on until time runs out.
    #[serde(default = "one_seed")]
    seeds: Seeds,
    /// "valid", or the anomalies or liveness failures that the runs must show.
    #[serde(default)]
    expect: Expect,
    /// How many seeds must show an expected anomaly. Defaults to all.
    #[serde(alias = "at_least")]
    at_least: Option<Whole>,
    /// The version of the target from which all runs must be valid.
    fixed_in: Option<String>,
    /// The plan once failed. Its trigger is also aimed at other events of the present build.
    #[serde(default)]
    regression: bool,
    /// The symptom that a regression case is for. Known findings excuse only its other symptoms.
    guards: Option<String>,
    #[serde(default)]
    needs: Conditions,
    /// The events that came far more often than the one that a regression case waits for. If only
    /// these are left, the plan no longer reaches the code that had the bug.
    #[serde(default)]
    routine: Vec<String>,
    /// The other events of its plan. If their files are gone as well, and no new ones have come,
    /// the plan no longer reaches that code either.
    #[serde(default)]
    rare: Vec<String>,
    #[serde(default)]
    minimum: Minimum,
    #[serde(default)]
    about: String,
    #[serde(flatten)]
    #[cfg_attr(feature = "schemas", schemars(skip))]
    options: Table,
}

fn one_seed() -> Seeds {
    Seeds::These(vec![1])
}

#[derive(Deserialize, Default)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected \"valid\", or an anomaly such as \"lost\", or a list of anomalies"
)]
enum Expect {
    #[default]
    Nothing,
    One(String),
    AnyOf(Vec<String>),
}

/// The schema of a gate file, without the options of `faultbench run`.
#[cfg(feature = "schemas")]
pub fn schema(generator: schemars::SchemaGenerator) -> schemars::Schema {
    generator.into_root_schema_for::<GateFile>()
}

/// The text of a gate file in `dir`, with that directory in place of each `{dir}`.
pub fn located(text: &str, dir: &Path) -> Result<String, GateFileError> {
    fn expand(value: &mut Value, dir: &str) {
        match value {
            Value::String(text) => *text = text.replace(DIR, dir),
            Value::Array(all) => all.iter_mut().for_each(|it| expand(it, dir)),
            Value::Table(all) => all.iter_mut().for_each(|(_, it)| expand(it, dir)),
            _ => {}
        }
    }
    if !text.contains(DIR) {
        return Ok(text.to_owned());
    }
    // Errors must point into the text as the user wrote it.
    toml::from_str::<GateFile>(text)?;
    let mut table: Table = toml::from_str(text)?;
    table
        .iter_mut()
        .for_each(|(_, it)| expand(it, &dir.to_string_lossy()));
    Ok(table.to_string())
}

/// Parses a gate file and expands its matrix.
pub fn parse(text: &str) -> Result<Gate, GateFileError> {
    let file: GateFile = toml::from_str(text)?;
    if file.case.is_empty() {
        return Err(GateFileError::Empty);
    }
    let mut cases = Vec::new();
    let mut runs: u64 = 0;
    for (n, raw) in file.case.iter().enumerate() {
        let wrong = |problem: String| GateFileError::Case {
            case: raw.name.clone().unwrap_or_else(|| (n + 1).to_string()),
            problem,
        };
        let seeds = raw.seeds.count().map(|count| count as u64);
        let expectation = expectation(raw, seeds).map_err(wrong)?;
        let options = options(&file.run, &raw.options).map_err(wrong)?;
        let more = count(&options).saturating_mul(seeds.unwrap_or(1));
        runs = runs.saturating_add(more);
        if runs > RUNS_MAX {
            return Err(GateFileError::TooMany);
        }
        for point in points(&options) {
            let given = Vec::from_iter(point.iter().flat_map(OptionValue::given));
            let given = Given::without_secrets(&given, RunSpec::default().target());
            let name = echoes::with_placeholders(&name(raw.name.as_deref(), &options, &point));
            let spec = RunSpec::of(&given).map_err(|error| GateFileError::Case {
                case: name.clone(),
                problem: error.to_string(),
            })?;
            cases.push(Case {
                name,
                args: given.iter().map(Given::to_string).collect(),
                spec,
                seeds: raw.seeds.clone(),
                expectation: expectation.clone(),
                is_part: false,
                builds: Builds::default(),
                compared_builds: Builds::default(),
                about: raw.about.clone(),
            });
        }
    }
    let mut names = HashSet::new();
    match cases.iter().find(|case| !names.insert(case.name.as_str())) {
        None => Ok(Gate { cases, on: file.on }),
        Some(twin) => Err(GateFileError::Case {
            case: twin.name.clone(),
            problem: "another case has the same name; give each its own `name`".to_owned(),
        }),
    }
}

fn events(texts: &[String]) -> Result<Vec<Event>, String> {
    texts.iter().map(|it| it.parse()).collect()
}

/// `seeds` is the number of seeds, or `None` if the case is open-ended.
fn expectation(raw: &RawCase, seeds: Option<u64>) -> Result<Expectation, String> {
    let expected = match &raw.expect {
        Expect::Nothing => &[][..],
        Expect::One(name) => std::slice::from_ref(name),
        Expect::AnyOf(names) => names,
    };
    let valid = expected.iter().filter(|name| same(name, VALID)).count();
    let expected = match valid {
        0 => expected,
        _ if valid == expected.len() => &[],
        _ => return Err("`expect` takes \"valid\" or anomalies, not both".to_owned()),
    };
    let Named {
        names: anomalies,
        narrowed: symptoms,
    } = Named::parse(expected)?;
    let at_least = raw.at_least.map(|Whole(seeds)| seeds);
    let shown_min = match (at_least, anomalies.is_empty()) {
        (Some(_), true) => {
            return Err(
                "`at-least` counts seeds that show an anomaly, but `expect` names no anomalies"
                    .to_owned(),
            );
        }
        (Some(least), false) if least == 0 || seeds.is_some_and(|seeds| least > seeds) => {
            let most = seeds.map(|seeds| format!(", and at most {seeds}"));
            return Err(format!(
                "at-least is {least}; expected 1 or more{}",
                most.unwrap_or_default()
            ));
        }
        (least, _) => least.or(seeds).unwrap_or(1),
    };
    if raw
        .fixed_in
        .as_ref()
        .is_some_and(|fixed| version::parts(fixed).is_empty())
    {
        return Err("`fixed-in` takes a version number such as \"4.1\"".to_owned());
    }
    Ok(Expectation {
        anomalies,
        symptoms,
        shown_min,
        minimum: raw.minimum,
        fixed_in: raw.fixed_in.clone(),
        regression: raw.regression || raw.guards.is_some(),
        guards: raw
            .guards
            .clone()
            .map(|it| Named::parse(&[it]))
            .transpose()?,
        needs: raw.needs.clone(),
        surroundings: Surroundings {
            routine: events(&raw.routine)?,
            rare: events(&raw.rare)?,
        },
        known: Known::default(),
    })
}

type Axis = (String, Vec<Setting>);

#[derive(Debug, Clone)]
enum Setting {
    /// A switch that is on.
    On,
    Value(String),
    /// `NAME=VALUE` pairs. Each gets its own flag, as in `--with wait=1 --with min-replicas=1`.
    Pairs(Vec<String>),
}

#[derive(Debug, Clone)]
struct OptionValue<'a> {
    option: &'a str,
    setting: &'a Setting,
}

impl OptionValue<'_> {
    fn given(&self) -> Vec<Given> {
        let with = |value: &String| Given::new(self.option, Some(value.clone()));
        match self.setting {
            Setting::On => vec![Given::new(self.option, None)],
            Setting::Value(value) => vec![with(value)],
            Setting::Pairs(pairs) => pairs.iter().map(with).collect(),
        }
    }

    fn label(&self) -> String {
        match self.setting {
            Setting::On => self.option.to_owned(),
            Setting::Value(value) => value.clone(),
            Setting::Pairs(pairs) => pairs.join(" "),
        }
    }
}

/// Combines the common options with the case's own options, which take precedence. The result lists
/// `NAMING_OPTIONS` first.
fn options(common: &Table, own: &Table) -> Result<Vec<Axis>, String> {
    let stored = |table: &Table| {
        let name = |it: &str| stored_option(it).unwrap_or(it).to_owned();
        Table::from_iter(table.iter().map(|(key, value)| (name(key), value.clone())))
    };
    // A plan file defines all settings, so the common options do not apply.
    let mut all = if own.contains_key("plan") { Table::new() } else { stored(common) };
    all.extend(stored(own));
    let mut axes = Vec::new();
    for (typed, value) in all {
        // Also accept `--time-limit` and `time_limit`.
        let option = typed.trim_start_matches('-').replace('_', "-");
        let values = match value {
            Value::Boolean(false) => continue,
            Value::Array(list) if list.is_empty() => {
                return Err(format!(
                    "{option} is an empty list; add a value or remove it"
                ));
            }
            Value::Array(list) => list,
            one => vec![one],
        };
        let values = values.into_iter().flat_map(alternatives);
        let values = values.map(|value| setting(&option, value));
        let values = values.collect::<Result<_, _>>()?;
        axes.push((option, values));
    }
    let rank = |option: &str| NAMING_OPTIONS.iter().position(|name| *name == option);
    sort_few(&mut axes, |(option, _)| {
        rank(option).unwrap_or(NAMING_OPTIONS.len())
    });
    Ok(axes)
}

/// A table with lists stands for one table for each combination of their values.
fn alternatives(value: Value) -> Vec<Value> {
    let Value::Table(table) = value else {
        return vec![value];
    };
    let mut all = vec![Table::new()];
    for (name, value) in table {
        let list = value.as_array().filter(|it| !it.is_empty()).cloned();
        let values = list.unwrap_or_else(|| vec![value]);
        let longer = all.iter().flat_map(|table| {
            values.iter().map(|value| {
                let mut table = table.clone();
                table.insert(name.clone(), value.clone());
                table
            })
        });
        // One more than the limit lets the caller refuse the gate.
        all = longer.take(RUNS_MAX as usize + 1).collect();
    }
    all.into_iter().map(Value::Table).collect()
}

fn setting(option: &str, value: Value) -> Result<Setting, String> {
    let table = match value {
        Value::Boolean(true) => return Ok(Setting::On),
        Value::Table(table) => table,
        other => return scalar(option, other).map(Setting::Value),
    };
    let pair = |(name, value)| {
        let value = scalar(&format!("{option}.{name}"), value)?;
        Ok(format!("{name}={value}"))
    };
    table
        .into_iter()
        .map(pair)
        .collect::<Result<_, _>>()
        .map(Setting::Pairs)
}

fn scalar(option: &str, value: Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Float(number) => Ok(number.to_string()),
        other => Err(format!(
            "{option} has type {}; expected a string, a number, true, a list, or a table",
            other.type_str()
        )),
    }
}

fn count(axes: &[Axis]) -> u64 {
    let lengths = axes.iter().map(|(_, values)| values.len() as u64);
    lengths.fold(1, u64::saturating_mul)
}

/// Returns every combination of option values. The last option varies fastest.
fn points(axes: &[Axis]) -> Vec<Vec<OptionValue<'_>>> {
    let mut points = vec![Vec::new()];
    for (option, values) in axes {
        points = points
            .iter()
            .flat_map(|point: &Vec<OptionValue<'_>>| {
                values.iter().map(move |setting| {
                    let mut longer = point.clone();
                    longer.push(OptionValue { option, setting });
                    longer
                })
            })
            .collect();
    }
    points
}

/// Builds a case's name from `given` and the options that vary. If `given` is `None`, the name
/// starts with the values of `NAMING_OPTIONS`.
fn name(given: Option<&str>, axes: &[Axis], point: &[OptionValue<'_>]) -> String {
    let differs = |option: &str| {
        let mut axes = axes.iter();
        axes.any(|(name, values)| name == option && values.len() > 1)
    };
    let is_shown =
        |option: &str| given.is_none() && NAMING_OPTIONS.contains(&option) || differs(option);
    let label = point.iter().filter(|choice| is_shown(choice.option));
    let label = label.map(OptionValue::label);
    let parts: Vec<String> = given.map(str::to_owned).into_iter().chain(label).collect();
    if parts.is_empty() {
        return "defaults".to_owned();
    }
    parts.join(" ")
}

#[cfg(test)]
mod tests;
