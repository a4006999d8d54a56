//! What the drawn runs of a campaign can vary, and how a choice becomes the arguments of a run.

use std::time::Duration;

use faultbench_workloads::suite::is_suite;
use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::matrix::HEALTH_RATE_PER_S;
use super::{Combination, Matrix, Strategy, case};
use crate::faults::FAMILIES;
use crate::faults::choice::choice_named;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::series::spec::RunSpec;
use crate::targets::description::{Choices, ClientKind, Description};
use crate::text::names::same;
use crate::topology::node::NodeId;

/// The cluster sizes to try besides the target's default.
const SIZES: [usize; 3] = [1, 3, 5];

/// In virtual time, runs with the same kernel seed can be forked from one start of the cluster.
const RUNS_PER_KERNEL_SEED: usize = 50;

/// Computing takes no virtual time, so no load saturates a store there. More calls only cost more.
const VIRTUAL_RATE_PER_S_MAX: u32 = 200;

const USUAL_RATE_PER_S: u32 = 60;

pub struct Space {
    pub target: Description,
    /// Has the options that may vary, and the workloads that can run.
    pub matrix: Matrix,
    /// The arguments of every run, and what they mean.
    pub common: Vec<String>,
    pub given: RunSpec,
    /// The fault families that cannot be injected here.
    pub excluded: Vec<&'static str>,
}

/// How hard the clients work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Load {
    /// Often, no call comes during a whole piece of maintenance.
    Idle,
    /// Most of the time, no call is in progress.
    Light,
    Usual,
    Heavy,
    Saturating,
}

/// The choices for one run.
#[derive(Debug, Clone)]
pub struct Draft {
    pub strategy: Strategy,
    /// Each as `NAME=VALUE`.
    pub settings: Vec<String>,
    pub workload: String,
    pub nodes: usize,
    pub load: Load,
    pub network: Option<&'static str>,
    /// The entries of `--schedule`, and a short name for them.
    pub schedule: Vec<String>,
    pub fault: String,
    pub during: Option<String>,
    pub length_ms: u64,
    /// Whether it needs the machine to itself.
    pub is_exclusive: bool,
}

/// What a run takes of the machine, relative to one with the usual load.
pub fn weight(rate_per_s: u32) -> f64 {
    (f64::from(rate_per_s) / f64::from(USUAL_RATE_PER_S))
        .sqrt()
        .clamp(0.3, 4.0)
}

impl Space {
    pub fn is_given(&self, flag: &str) -> bool {
        let mut given = self.given.asked.iter();
        given.any(|arg| arg.split('=').next() == Some(flag))
    }

    pub fn allows(&self, family: &str) -> bool {
        let mut caveats = self.target.caveat.iter().flat_map(|caveat| &caveat.faults);
        !self.excluded.contains(&family) && caveats.all(|it| it != family)
    }

    /// How a schedule names the node: by its number if its name is also a mode or a selector.
    pub fn place(&self, node: NodeId) -> String {
        let name = self.target.name_of(node);
        let mut modes = FAMILIES.iter().flat_map(|family| family.modes);
        let is_taken = choice_named(&name).is_some() || modes.any(|mode| same(&name, mode.name));
        if is_taken { node.to_string() } else { name }
    }

    /// The data-losing faults that the target promises to survive, if they can be injected.
    pub fn survived(&self) -> Vec<Request> {
        let mut all = self.target.survived().unwrap_or_default();
        all.retain(|request| self.allows(request.family()));
        all
    }

    /// The names of the maintenance for a workload.
    pub fn maintenance(&self, workload: &str) -> Vec<&str> {
        let all = self.target.maintenance.iter().filter(|(name, work)| {
            let suits = work.workloads.is_empty() || work.workloads.iter().any(|it| it == workload);
            suits && self.allows(name)
        });
        all.map(|(name, _)| name.as_str()).collect()
    }

    /// The cluster sizes, the usual one first.
    pub fn sizes(&self) -> Vec<usize> {
        let nodes = &self.target.nodes;
        let is_other = |n: &usize| (nodes.min..=nodes.max).contains(n) && *n != nodes.default;
        match self.given.nodes {
            Some(given) => vec![given],
            None => [nodes.default]
                .into_iter()
                .chain(SIZES.into_iter().filter(is_other))
                .collect(),
        }
    }

    /// A stress value for each option that has some, with this probability.
    pub fn stress(&self, workload: &str, probability: f64, rng: &mut ChaCha8Rng) -> Vec<String> {
        let options = self
            .matrix
            .options
            .iter()
            .filter(|(_, it)| it.affects(workload));
        let stressed = options.filter_map(|(name, option)| {
            // The first value is the strongest.
            let is_strongest = rng.random_bool(0.5);
            let value =
                if is_strongest { option.stress.first() } else { option.stress.choose(rng) }?;
            rng.random_bool(probability)
                .then(|| format!("{name}={value}"))
        });
        stressed.collect()
    }

    /// The first stress value of each option that has some.
    pub fn full_stress(&self, workload: &str) -> Vec<String> {
        let options = self
            .matrix
            .options
            .iter()
            .filter(|(_, it)| it.affects(workload));
        let first = |(name, option): (&String, &Choices)| {
            Some(format!("{name}={}", option.stress.first()?))
        };
        options.filter_map(first).collect()
    }

    /// The time after which the other nodes have noticed a fault and acted on it.
    pub fn felt_ms(&self) -> u64 {
        let notices = self.target.notices.unwrap_or(Duration::from_secs(1));
        notices.as_millis() as u64 * 6 / 5 + 300
    }

    pub fn rate(&self, load: Load) -> u32 {
        self.rate_of(load, self.matrix.workloads.iter().all(|it| is_suite(it)))
    }

    fn rate_of(&self, load: Load, is_of_suites: bool) -> u32 {
        let given = self.matrix.rate_per_s.or(self.given.rate);
        let most = if self.given.virtual_time.is_some() {
            VIRTUAL_RATE_PER_S_MAX
        } else {
            u32::MAX
        };
        given.unwrap_or(self.pace(load, 1, is_of_suites).0.min(most))
    }

    /// The calls per second and the number of clients.
    fn pace(&self, load: Load, nodes: usize, is_of_suites: bool) -> (u32, usize) {
        // Each client program is a process.
        let is_program = matches!(self.target.client, ClientKind::Command(_));
        match (load, is_program) {
            _ if is_of_suites => match load {
                Load::Idle | Load::Light => (2, 2),
                Load::Usual => (4, 4),
                Load::Heavy | Load::Saturating => (16, 8),
            },
            _ if self.target.client == ClientKind::Health => (HEALTH_RATE_PER_S, nodes),
            (Load::Idle, _) => (4, nodes),
            (Load::Light, _) => (12, nodes),
            (Load::Usual, true) => (40, 2 * nodes),
            (Load::Usual, false) => (USUAL_RATE_PER_S, 2 * nodes),
            (Load::Heavy, true) => (150, 2 * nodes),
            (Load::Heavy, false) => (500, 12.max(4 * nodes)),
            (Load::Saturating, true) => (1000, 8.max(3 * nodes)),
            (Load::Saturating, false) => (3000, 24.max(12 * nodes)),
        }
    }

    /// The combination that runs a draft once. `number` tells it from the others.
    pub fn combination(&self, draft: &Draft, number: usize, seed: u64) -> Combination {
        let is_of_suite = is_suite(&draft.workload);
        let (_, clients) = self.pace(draft.load, draft.nodes, is_of_suite);
        let has_faults = !draft.schedule.is_empty();
        // Each start that a fault hits should be another one.
        let can_share = !draft.schedule.iter().any(|it| it.ends_with(START_UP));
        let is_shared = self.given.virtual_time.is_some() && can_share;
        let chosen = [
            is_shared.then(|| format!("--kernel-seed={}", number / RUNS_PER_KERNEL_SEED)),
            Some(format!("--workload={}", draft.workload)),
            Some(format!("--nodes={}", draft.nodes)),
            Some(format!("--rate={}", self.rate_of(draft.load, is_of_suite))),
            Some(format!("--concurrency={clients}")),
            Some(format!("--time-limit={}ms", draft.length_ms)),
            draft.network.map(|network| format!("--network={network}")),
            has_faults.then(|| format!("--schedule={}", draft.schedule.join("; "))),
            has_faults.then(|| "--allow-skips".to_owned()),
        ];
        let mut args = [
            &self.common[..],
            &self.matrix.with(&draft.workload, &draft.settings),
        ]
        .concat();
        let is_open = |arg: &String| !self.is_given(arg.split('=').next().unwrap_or_default());
        args.extend(chosen.into_iter().flatten().filter(is_open));
        let setting = Some(draft.settings.join(" ")).filter(|it| !it.is_empty());
        let (workload, fault) = (draft.workload.clone(), draft.fault.clone());
        let nodes = crate::text::names::counted(draft.nodes, "node");
        let name = format!("#{number} {nodes}, {workload}, {fault}");
        Combination {
            strategy: draft.strategy,
            setting,
            workload,
            fault,
            during: draft.during.clone(),
            case: case(name, args, &[seed]),
            runs: Vec::new(),
        }
    }
}

#[cfg(test)]
impl Space {
    pub fn of_built_in(name: &str) -> Space {
        let target = crate::targets::describe(name).unwrap();
        Space {
            matrix: Matrix::of(&target, &[]),
            target,
            common: Vec::new(),
            given: RunSpec::default(),
            excluded: Vec::new(),
        }
    }
}

#[cfg(test)]
impl Draft {
    /// Panics unless the draft makes a valid plan.
    pub fn outline(&self, space: &Space, seed: u64) -> crate::plan::Plan {
        let spec = RunSpec {
            target: Some(space.target.name.clone()),
            workload: Some(self.workload.clone()),
            nodes: Some(self.nodes),
            schedule: Some(self.schedule.join(";")).filter(|it| !it.is_empty()),
            time_limit: Some(Duration::from_millis(self.length_ms)),
            ..RunSpec::default()
        };
        spec.outline(seed)
            .unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }
}
