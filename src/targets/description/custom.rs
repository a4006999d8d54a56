//! The faults, checks and workloads that a target file defines. See `docs/guide/extending.md`.

use std::time::Duration;

use faultbench_checkers::registry::{MODELS, model_named};
use faultbench_workloads::workload_named;
use serde::Deserialize;

use super::{Argv, ClientKind, Description};
use crate::faults::FAMILIES;
use crate::faults::request::Request;
use crate::faults::testbed::FaultStep;
use crate::runner::checks::{CheckNodes, CheckRules};
use crate::text::{duration, names, typed};

/// A `[fault.NAME]` table.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CustomFault {
    pub begin: Argv,
    #[serde(default)]
    pub end: Argv,
    /// A command whose output changes when the fault takes effect.
    pub evidence: Argv,
    /// Whether `evidence` keeps its output after `end`, as a counter does. Otherwise the fault has
    /// ended only once that output changes again.
    #[serde(default)]
    pub evidence_stays: bool,
    /// The default nodes, in `--nemesis` syntax.
    pub on: Option<String>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub duration: Option<Duration>,
    /// The time limit for each command.
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub timeout: Option<Duration>,
    /// Whether `--nemesis all` may pick this fault.
    #[serde(default)]
    pub in_all: bool,
}

impl CustomFault {
    pub fn command(&self, step: FaultStep) -> &Argv {
        match step {
            FaultStep::Begin => &self.begin,
            FaultStep::Evidence => &self.evidence,
            FaultStep::End => &self.end,
        }
    }
}

/// A `[[check]]` table. [`CheckRules`] describes the fields.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CustomCheck {
    pub name: String,
    pub command: Argv,
    #[serde(default)]
    on: CheckNodes,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    every: Option<Duration>,
    #[serde(default)]
    agree: bool,
    violated: Option<Vec<i32>>,
    unknown: Option<Vec<i32>>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub timeout: Option<Duration>,
    /// An empty list means all workloads.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    workloads: Vec<String>,
}

impl CustomCheck {
    fn rules(&self) -> CheckRules {
        let given = [&self.violated, &self.unknown]
            .into_iter()
            .flatten()
            .flatten();
        let default =
            |code: i32| Vec::from_iter(given.clone().all(|other| *other != code).then_some(code));
        CheckRules {
            name: self.name.clone(),
            on: self.on,
            every: self.every,
            agree: self.agree,
            violated: self.violated.clone().unwrap_or_else(|| default(1)),
            unknown: self.unknown.clone().unwrap_or_else(|| default(2)),
        }
    }

    fn problem(&self, target: &Description) -> Option<String> {
        let known = &target.workloads;
        if let Some(name) = self.workloads.iter().find(|name| !known.contains(name)) {
            return Some(names::missing(
                "workload",
                name,
                known.iter().map(String::as_str),
            ));
        }
        let rules = self.rules();
        let twins = target.check.iter().filter(|other| other.name == self.name);
        let is_everywhere = self.on == CheckNodes::Every;
        let problems = [
            (self.command.is_empty(), "`command` is empty"),
            (twins.count() > 1, "another check has the same name"),
            (
                self.agree && !is_everywhere,
                "`agree` compares all nodes; remove `on`",
            ),
            (
                self.agree && self.every.is_some(),
                "`agree` cannot be used with `every`, because nodes may disagree during the load",
            ),
            (
                self.every == Some(Duration::ZERO),
                "`every` must be longer than zero",
            ),
            (
                rules.unknown.contains(&0)
                    || rules
                        .violated
                        .iter()
                        .any(|code| *code == 0 || rules.unknown.contains(code)),
                "`violated` and `unknown` need different exit codes, and neither can be 0",
            ),
        ];
        problems
            .into_iter()
            .find_map(|(is_wrong, problem)| is_wrong.then(|| problem.to_owned()))
    }
}

impl Description {
    /// Whether a custom fault has an `end` whose effect its `evidence` must show.
    pub fn shows_end_of(&self, fault: &str) -> bool {
        let fault = self.fault.get(fault);
        fault.is_some_and(|fault| !fault.end.is_empty() && !fault.evidence_stays)
    }

    /// A request for each custom fault, with the fault's default nodes and duration.
    pub fn custom_faults(&self) -> Result<Vec<Request>, String> {
        let request = |(name, fault): (&String, &CustomFault)| {
            Request::custom(name, fault.on.as_deref(), fault.duration)
                .map_err(|problem| format!("[fault.{name}]: {problem}"))
        };
        self.fault.iter().map(request).collect()
    }

    /// The names of the built-in and custom fault families.
    pub fn families(&self) -> impl Iterator<Item = &str> {
        let built_in = FAMILIES.iter().map(|family| family.name);
        built_in.chain(self.fault.keys().map(String::as_str))
    }

    pub fn checks(&self, workload: &str) -> Vec<CheckRules> {
        let applies = |check: &&CustomCheck| {
            check.workloads.is_empty() || check.workloads.iter().any(|name| name == workload)
        };
        self.check
            .iter()
            .filter(applies)
            .map(CustomCheck::rules)
            .collect()
    }

    pub(super) fn custom_commands(&self) -> impl Iterator<Item = &Argv> {
        let faults = self
            .fault
            .values()
            .flat_map(|fault| [&fault.begin, &fault.evidence, &fault.end]);
        faults.chain(self.check.iter().map(|check| &check.command))
    }

    /// Adds the custom workloads to `workloads`, and makes the paths of their programs absolute.
    pub(super) fn resolve_workloads(&mut self) -> Result<(), String> {
        for (name, workload) in &mut self.workload {
            let model = workload
                .model
                .as_mut()
                .filter(|model| model_named(model).is_none());
            if let Some(model) = model.as_ref().filter(|model| !model.contains(['/', '.'])) {
                return Err(names::missing(
                    "model",
                    model,
                    MODELS.iter().map(|kind| kind.name),
                ));
            }
            for program in model.into_iter().chain(&mut workload.generator) {
                let path = self.dir.join(&*program).canonicalize();
                let path = path.map_err(|error| {
                    format!("[workload.{name}]: cannot find {program}: {error}")
                })?;
                *program = path.display().to_string();
            }
            if !self.workloads.contains(name) {
                self.workloads.push(name.clone());
            }
        }
        Ok(())
    }

    pub(super) fn check_custom(&self) -> Result<(), String> {
        if self.workloads.is_empty() {
            return Err("a target needs `workloads` or a [workload.NAME] table".to_owned());
        }
        for (name, fault) in &self.fault {
            check_name(
                "fault",
                name,
                name == "all" || FAMILIES.iter().any(|family| family.name == name),
            )?;
            if fault.begin.is_empty() || fault.evidence.is_empty() {
                return Err(format!(
                    "[fault.{name}]: `begin` and `evidence` each need a command"
                ));
            }
        }
        self.custom_faults()?;
        for check in &self.check {
            check.problem(self).map_or(Ok(()), |problem| {
                Err(format!("check {:?}: {problem}", check.name))
            })?;
        }
        for (name, workload) in &self.workload {
            let wrong = |problem: &str| format!("[workload.{name}]: {problem}");
            check_name("workload", name, workload_named(name).is_some())?;
            workload.build().map_err(|problem| wrong(&problem))?;
            if workload.model.is_none() && self.checks(name).is_empty() {
                return Err(wrong(
                    "nothing checks this workload; add a `model` or a [[check]]",
                ));
            }
            if !matches!(self.client, ClientKind::Command(_) | ClientKind::Http(_)) {
                return Err(wrong(
                    "a custom workload needs a `command` or `http` client",
                ));
            }
        }
        Ok(())
    }
}

fn check_name(table: &str, name: &str, is_taken: bool) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if is_taken {
        Err(format!(
            "[{table}.{name}]: a built-in {table} has this name; choose another"
        ))
    } else if name.starts_with(char::is_alphabetic) && name.chars().all(is_plain) {
        Ok(())
    } else {
        Err(format!(
            "[{table}.{name}]: use a name like `my-{table}`, with lowercase letters, digits and dashes"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "
        nodes = 3
        client.command = ['client']
        process = [{ command = ['store'] }]
        fault.split = { begin = ['a'], evidence = ['b'], on = 'leader' }
        check = [{ name = 'hash', command = ['c'], agree = true }]
        workload.mine = { ops = [{ f = 'put' }], final-reads = [{ f = 'read' }] }
    ";

    #[test]
    fn mistakes_are_reported() {
        let parse = |text: &str| Description::parse(text, "store", "/".into());
        assert_eq!(parse(FILE).unwrap().workloads, ["mine"]);
        for (text, by, expected) in [
            ("fault.split", "fault.kill", "built-in fault"),
            ("fault.split", "fault.'a:b'", "lowercase"),
            ("['b']", "[]", "need a command"),
            ("['b']", "['{ipp}']", "{ipp}"),
            ("'leader'", "'boss'", "[fault.split]"),
            (
                "agree = true",
                "agree = true, every = '1s'",
                "during the load",
            ),
            ("agree = true", "violated = [0]", "exit codes"),
            ("agree = true", "workloads = 'bank'", "no workload \"bank\""),
            ("check = ", "# ", "nothing checks"),
            ("workload.mine", "workload.'../up'", "lowercase"),
            ("ops =", "model = 'regster', ops =", "register"),
            ("ops =", "model = './none.py', ops =", "cannot find"),
            ("[{ f = 'put' }]", "[]", "`ops`"),
            (
                "client.command = ['client']",
                "client = 'resp'",
                "`http` client",
            ),
        ] {
            let problem = parse(&FILE.replace(text, by)).expect_err(by);
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
