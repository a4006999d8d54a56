//! A suite: test commands that the user wrote. Each call runs one, with a seed of its own.

use std::time::Duration;

pub use faultbench_checkers::check::suite::{NAME, Prefix};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use crate::call::{Call, CustomCall};
use crate::health::{self, HealthChecks};
use crate::name::intern;
use crate::workload::{Claim, Driver, Evidence, Pace, Paces, Workload};

pub const RATE_PER_S: u32 = 4;
/// The function of a call that runs a node's health check.
pub const HEALTH: &str = health::NAME;
const CLIENTS: usize = 4;
const OP_TIMEOUT: Duration = Duration::from_secs(60);

/// The commands of one template, which is a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Suite {
    pub dir: String,
    pub commands: Vec<TestCommand>,
    /// The role whose nodes the commands of this machine are told to call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serves: Option<String>,
    /// The executable files that are neither commands nor helpers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TestCommand {
    pub name: String,
    /// The nodes whose containers have it. Empty if it is a program of this machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
}

/// Whether a workload's name is that of a suite, or stands for any suite.
pub fn is_suite(workload: &str) -> bool {
    let rest = workload.strip_prefix(NAME);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

impl TestCommand {
    pub fn is(&self, kind: impl Fn(Prefix) -> bool) -> bool {
        Prefix::of(&self.name).is_some_and(kind)
    }

    pub fn call(&self, seed: u32) -> Call {
        let (f, key, value) = (intern(&self.name), None, seed.into());
        CustomCall { f, key, value }.into()
    }
}

impl Suite {
    /// The name of its workload.
    pub fn name(&self) -> String {
        format!("{NAME}-{}", self.dir.rsplit('/').next().unwrap_or_default())
    }

    pub fn is_in_containers(&self) -> bool {
        self.commands.iter().any(|it| !it.nodes.is_empty())
    }

    pub fn find(&self, kind: impl Fn(Prefix) -> bool) -> Option<&TestCommand> {
        self.commands.iter().find(|it| it.is(&kind))
    }

    /// Keeps what one run uses: one first and one last command, and either one singleton or the
    /// other drivers. `pick` returns a number below its argument.
    pub fn for_one_run(mut self, mut pick: impl FnMut(usize) -> usize) -> Suite {
        let is_singleton = |it| it == Prefix::Singleton;
        let is_repeated = |it| matches!(it, Prefix::Parallel | Prefix::Serial);
        if self.find(is_singleton).is_some() && self.find(is_repeated).is_some() {
            let dropped = [is_singleton, is_repeated][pick(2)];
            self.commands.retain(|it| !it.is(dropped));
        }
        for kind in [|it| it == Prefix::First, is_singleton, Prefix::is_last] {
            let count = self.commands.iter().filter(|it| it.is(kind)).count();
            let (kept, mut numbers) = (pick(count.max(1)), 0..);
            (self.commands).retain(|it| !it.is(kind) || numbers.next() == Some(kept));
        }
        self
    }

    /// Fails if there is nothing to run during the load.
    pub fn build(&self) -> Result<Box<dyn Workload>, String> {
        let workload = self
            .find(Prefix::is_of_load)
            .map(|_| Box::new(self.clone()) as _);
        workload.ok_or_else(|| {
            format!(
                "{} has no command to run beside the faults; a name must begin with \
                 parallel_driver_, serial_driver_, singleton_driver_ or anytime_",
                self.dir
            )
        })
    }

    fn repeated(&self) -> Vec<TestCommand> {
        let is_repeated = |it: Prefix| it.is_of_load() && it != Prefix::Singleton;
        Vec::from_iter(
            self.commands
                .iter()
                .filter(|it| it.is(is_repeated))
                .cloned(),
        )
    }
}

/// The runner itself runs the first and the last command, because it must not repeat them.
impl Workload for Suite {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let commands = match self.find(|it| it == Prefix::Singleton) {
            Some(singleton) if n == 0 => vec![singleton.clone()],
            _ => self.repeated(),
        };
        let calls = (prop::sample::select(commands), any::<u32>());
        calls.prop_map(|(command, seed)| command.call(seed)).boxed()
    }

    fn calls_max(&self) -> u64 {
        let has_singleton = self.find(|it| it == Prefix::Singleton).is_some();
        if self.repeated().is_empty() { has_singleton.into() } else { u64::MAX }
    }

    fn examples(&self) -> Vec<Call> {
        let commands = self.commands.iter().filter(|it| it.is(Prefix::is_of_load));
        (1..).zip(commands).map(|(n, it)| it.call(n)).collect()
    }

    fn final_reads(&self, _: u64) -> Vec<Call> {
        Vec::new()
    }

    fn final_updates(&self, _: u64) -> Vec<Call> {
        Vec::new()
    }

    fn probe(&self) -> Call {
        HealthChecks.probe()
    }

    fn claim(&self) -> Claim {
        Claim::of(NAME)
    }

    fn rate_per_s(&self) -> u32 {
        RATE_PER_S
    }

    fn clients(&self, _: usize) -> usize {
        CLIENTS
    }

    fn op_timeout(&self) -> Duration {
        OP_TIMEOUT
    }

    /// Each call starts a process.
    fn paces(&self, _: usize) -> Option<Paces> {
        let pace = |rate_per_s, clients| Pace {
            rate_per_s,
            clients,
        };
        Some(Paces {
            light: pace(2, 2),
            usual: pace(RATE_PER_S, CLIENTS),
            heavy: pace(16, 8),
        })
    }

    fn driver(&self) -> Driver {
        Driver::Commands
    }

    /// The checker knows which commands must finish, and a command that takes long is no outage.
    fn evidence(&self) -> Evidence {
        Evidence {
            needs_reads: false,
            needs_each_function: false,
            measures_service: false,
            shown: Some("passed its tests"),
            caveat: None,
        }
    }

    fn warnings(&self) -> Vec<String> {
        let warning = |name| {
            format!("{name} never runs, because it has no known prefix; a helper's is `helper_`")
        };
        self.ignored.iter().map(warning).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_of_a_suite_has_one_start_one_end_and_one_kind_of_driver() {
        let names = "anytime_a eventually_a finally_a first_a first_b parallel_driver_a \
                     serial_driver_a singleton_driver_a singleton_driver_b";
        let command = |name: &str| TestCommand {
            name: name.to_owned(),
            nodes: Vec::new(),
        };
        let suite = Suite {
            dir: "/tests/main".to_owned(),
            commands: names.split(' ').map(command).collect(),
            serves: None,
            ignored: Vec::new(),
        };
        let chosen = |pick: fn(usize) -> usize| {
            let commands = suite.clone().for_one_run(pick).commands;
            Vec::from_iter(commands.into_iter().map(|it| it.name)).join(" ")
        };
        let repeated = "anytime_a eventually_a first_a parallel_driver_a serial_driver_a";
        assert_eq!(chosen(|_| 0), repeated);
        let single = "anytime_a finally_a first_b singleton_driver_b";
        assert_eq!(chosen(|count| count - 1), single);
    }
}
