//! The faults, maintenance, checks and workloads that a target file defines. See
//! `docs/reference/extending.md`.

use std::collections::BTreeSet;
use std::time::Duration;

use faultbench_checkers::registry::{MODELS, model_named};
use faultbench_workloads::{Workload, health, workload_named};
use serde::Deserialize;

use super::{Argv, ClientKind, Description};
use crate::faults::request::Request;
use crate::faults::testbed::FaultStep;
use crate::faults::trigger::{LOAD, START_UP};
use crate::faults::{families, is_reserved};
use crate::runner::checks::{CheckNodes, CheckRules};
use crate::text::{duration, names, typed};

const NEEDS_CLIENT: &str = "this target needs a `client`, such as client = \"resp\"";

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

/// A `[maintenance.NAME]` table.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Maintenance {
    /// Returns when the work is done. Without a command, the built-in client does the work.
    #[serde(default)]
    pub command: Argv,
    /// The default nodes, in `--nemesis` syntax.
    pub on: Option<String>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub timeout: Option<Duration>,
    /// The workloads with which a campaign combines it. An empty list means all workloads.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub workloads: Vec<String>,
    /// The fewest nodes with which it has any work to do.
    #[serde(default, rename = "min-nodes")]
    pub min_nodes: usize,
}

impl Maintenance {
    pub(crate) fn check_size(&self, nodes: usize) -> Result<(), String> {
        match nodes < self.min_nodes {
            true => Err(format!("needs {} nodes (`min-nodes`)", self.min_nodes)),
            false => Ok(()),
        }
    }

    pub(crate) fn suits(&self, workload: &str) -> bool {
        self.workloads.is_empty() || self.workloads.iter().any(|it| it == workload)
    }
}

/// The default exit code of a check without a result.
pub const CANNOT_TELL: i32 = 2;
/// The time that a schedule gives to maintenance. Work that takes longer is still finished.
const MAINTENANCE_LASTS: Duration = Duration::from_millis(500);

/// A `[[check]]` table. [`CheckRules`] describes the fields.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CustomCheck {
    pub name: String,
    /// With `agree` and no command, the built-in client describes each node's data.
    #[serde(default)]
    pub command: Argv,
    #[serde(default)]
    on: CheckNodes,
    /// The role of those nodes. The default is the one that serves clients.
    role: Option<String>,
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
    fn rules(&self, target: &Description) -> CheckRules {
        let given = [&self.violated, &self.unknown]
            .into_iter()
            .flatten()
            .flatten();
        let default =
            |code: i32| Vec::from_iter(given.clone().all(|other| *other != code).then_some(code));
        CheckRules {
            name: self.name.clone(),
            on: self.on,
            role: self.role.clone(),
            every: self.every,
            agree: self.agree,
            may_have_peers: target.nodes.max > 1 && target.role.is_empty(),
            violated: self.violated.clone().unwrap_or_else(|| default(1)),
            unknown: self.unknown.clone().unwrap_or_else(|| default(CANNOT_TELL)),
        }
    }

    fn problem(&self, target: &Description) -> Option<String> {
        if let Err(problem) = target.check_workloads_named(&self.workloads) {
            return Some(problem);
        }
        if let Err(problem) = target.check_role_named(self.role.as_deref()) {
            return Some(problem);
        }
        let has_driver = matches!(target.client, ClientKind::Embedded | ClientKind::BuiltIn(_))
            && (self.role.is_none() || self.role == target.serves);
        let rules = self.rules(target);
        let twins = target.check.iter().filter(|other| other.name == self.name);
        let is_everywhere = self.on == CheckNodes::Every;
        let problems = [
            (
                self.command.is_empty() && !(self.agree && has_driver),
                "`command` is empty",
            ),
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
        let topology = self.topology(0);
        let checked = |request: Request| request.check_names(&topology).map(|()| request);
        let request = |(name, fault): (&String, &CustomFault)| {
            Request::custom(name, fault.on.as_deref(), fault.duration)
                .and_then(checked)
                .map_err(|problem| format!("[fault.{name}]: {problem}"))
        };
        let work = |(name, work): (&String, &Maintenance)| {
            Request::custom(name, work.on.as_deref(), Some(MAINTENANCE_LASTS))
                .and_then(checked)
                .map_err(|problem| format!("[maintenance.{name}]: {problem}"))
        };
        let faults = self.fault.iter().map(request);
        faults.chain(self.maintenance.iter().map(work)).collect()
    }

    /// The faults in the `survives` field.
    pub fn survived(&self) -> Result<Vec<Request>, String> {
        Ok(self.promises_in(&self.survives)?.faults)
    }

    /// Fails if maintenance has no command and is not among the names that the client offers.
    pub(in crate::targets) fn check_offered(&self, offered: &[&str]) -> Result<(), String> {
        let mut built_in = self
            .maintenance
            .iter()
            .filter(|(_, it)| it.command.is_empty());
        let Some((name, _)) = built_in.find(|(name, _)| !offered.contains(&name.as_str())) else {
            return Ok(());
        };
        let missing = names::missing("built-in maintenance", name, offered.iter().copied());
        Err(format!("[maintenance.{name}] needs a `command`: {missing}"))
    }

    pub(super) fn check_workloads_named(&self, named: &[String]) -> Result<(), String> {
        let known = self.workloads.iter().map(String::as_str);
        let unknown = named.iter().find(|name| !self.workloads.contains(name));
        unknown.map_or(Ok(()), |name| Err(names::missing("workload", name, known)))
    }

    fn check_role_named(&self, role: Option<&str>) -> Result<(), String> {
        let running = self.layout.iter().filter(|it| !it.once);
        let known = BTreeSet::from_iter(running.map(|it| &*it.role));
        let unknown = role.filter(|role| !known.contains(role));
        unknown.map_or(Ok(()), |role| Err(names::missing("role", role, known)))
    }

    /// Whether the target file defines a fault or maintenance of this name.
    pub fn defines(&self, family: &str) -> bool {
        self.fault.contains_key(family) || self.maintenance.contains_key(family)
    }

    /// The names of the built-in and custom fault families.
    pub fn families(&self) -> impl Iterator<Item = &str> {
        let built_in = families().map(|family| family.name);
        let own = self.fault.keys().chain(self.maintenance.keys());
        built_in.chain(own.map(String::as_str))
    }

    pub fn checks(&self, workload: &str) -> Vec<CheckRules> {
        let applies = |check: &&CustomCheck| {
            check.workloads.is_empty() || check.workloads.iter().any(|name| name == workload)
        };
        self.check
            .iter()
            .filter(applies)
            .map(|check| check.rules(self))
            .collect()
    }

    pub(super) fn custom_commands(&self) -> impl Iterator<Item = &Argv> {
        let faults = self
            .fault
            .values()
            .flat_map(|fault| [&fault.begin, &fault.evidence, &fault.end]);
        let checks = self.check.iter().map(|check| &check.command);
        faults
            .chain(checks)
            .chain(self.maintenance.values().map(|work| &work.command))
    }

    /// Builds one of this target's `workloads`, whether it is built in, custom or a suite.
    pub fn workload_named(&self, name: &str) -> Result<Box<dyn Workload>, crate::plan::PlanError> {
        crate::plan::workload(name, self.workload.get(name), self.suite_named(name))
    }

    /// Fails if only a test program can call the target.
    pub(crate) fn check_has_client(&self) -> Result<(), String> {
        let lacks_one =
            self.client == ClientKind::Health && self.role.is_empty() && self.tests.is_none();
        match lacks_one && !self.has_program {
            true => Err(format!(
                "{}: {NEEDS_CLIENT}, or a test program after `--`",
                self.name
            )),
            false => Ok(()),
        }
    }

    /// Adds the custom workloads to `workloads`, and makes the paths of their programs absolute.
    pub(super) fn resolve_workloads(&mut self) -> Result<(), String> {
        if self.client == ClientKind::Health {
            let has_workloads = !(self.workloads.is_empty() && self.workload.is_empty());
            if has_workloads || self.has_hosts() {
                return Err(NEEDS_CLIENT.to_owned());
            }
            self.workloads.push(health::NAME.to_owned());
        }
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
            check_name("fault", name, name == "all" || is_reserved(name))?;
            if fault.begin.is_empty() || fault.evidence.is_empty() {
                return Err(format!(
                    "[fault.{name}]: `begin` and `evidence` each need a command"
                ));
            }
        }
        for (name, work) in &self.maintenance {
            if is_reserved(name)
                || self.fault.contains_key(name)
                || ["all", START_UP, LOAD].contains(&name.as_str())
            {
                return Err(format!(
                    "[maintenance.{name}]: this name is taken; choose another"
                ));
            }
            check_name("maintenance", name, false)?;
            let named = self.check_workloads_named(&work.workloads);
            named.map_err(|problem| format!("[maintenance.{name}]: {problem}"))?;
        }
        for hook in &self.hook {
            let named = self.check_role_named(hook.role.as_deref());
            named.map_err(|problem| format!("[[hook]]: {problem}"))?;
        }
        self.custom_faults()?;
        self.survived()?;
        let named = self.check_workloads_named(&self.weak_workloads);
        named.map_err(|problem| format!("`weak-workloads`: {problem}"))?;
        for check in &self.check {
            check.problem(self).map_or(Ok(()), |problem| {
                Err(format!("check {:?}: {problem}", check.name))
            })?;
        }
        for (name, workload) in &self.workload {
            let wrong = |problem: &str| format!("[workload.{name}]: {problem}");
            // Files from before `key-value` and the workloads of libraries may use their names.
            let is_taken = name != "key-value"
                && workload_named(name).is_some_and(|it| !(it.build)().needs_library());
            check_name("workload", name, is_taken)?;
            workload.build().map_err(|problem| wrong(&problem))?;
            if workload.grammar.is_some() {
                self.check_takes_grammar().map_err(|it| wrong(&it))?;
            } else if workload.model.is_none() && self.checks(name).is_empty() {
                return Err(wrong(
                    "nothing checks this workload; add a `model` or a [[check]]",
                ));
            } else if !self.client.has_ops()
                && !matches!(self.client, ClientKind::Command(_) | ClientKind::Stdio)
            {
                return Err(wrong(
                    "a custom workload needs a `command`, `text`, `http` or `grpc` client",
                ));
            }
        }
        Ok(())
    }
}

pub fn check_name(table: &str, name: &str, is_taken: bool) -> Result<(), String> {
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
            ("command = ['c'], ", "", "`command` is empty"),
            ("nodes = 3", "nodes = 3\nmaintenance.split = {}", "is taken"),
            (
                "nodes = 3",
                "nodes = 3\nmaintenance.gc.workloads = 'x'",
                "no workload",
            ),
            ("nodes = 3", "nodes = 3\nsurvives = 'powr'", "\"power\""),
            ("nodes = 3", "nodes = 3\nlog.failures = ['*']", "every line"),
            (
                "nodes = 3",
                "nodes = 3\noptions.a = { default = '1', weak = ['2'], stress = ['2'] }",
                "both",
            ),
            ("check = ", "# ", "nothing checks"),
            ("workload.mine", "workload.'../up'", "lowercase"),
            ("ops =", "model = 'regster', ops =", "register"),
            ("ops =", "model = './none.py', ops =", "cannot find"),
            ("[{ f = 'put' }]", "[]", "`ops`"),
            (
                "client.command = ['client']",
                "client = 'resp'",
                "`grpc` client",
            ),
        ] {
            let problem = parse(&FILE.replace(text, by)).expect_err(by);
            assert!(problem.contains(expected), "{problem}");
        }
    }

    #[test]
    fn every_later_fault_yields_its_name() {
        let later = Vec::from_iter(families().filter(|it| !is_reserved(it.name)));
        assert_eq!(
            families().count() - later.len(),
            28,
            "no further name may be reserved"
        );
        for family in later {
            let name = family.name;
            let hosts = format!(
                "nodes = ['a']\nport = 1\nclient = 'resp'\nworkloads = ['set']\nallow = ['{name}']"
            );
            for own in [
                format!("fault.{name} = {{ begin = ['a'], evidence = ['b'] }}"),
                format!("maintenance.{name}.command = ['a']"),
            ] {
                let parse =
                    |file| Description::parse(&format!("{file}\n{own}"), "store", "/".into());
                assert!(parse(FILE).unwrap().defines(name));
                assert!(!parse(&hosts).unwrap().allows_faults_on(family.strikes));
            }
        }
    }
}
