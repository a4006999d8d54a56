//! What the runs of a campaign can vary, and how a choice becomes a [`RunSpec`].

use std::collections::BTreeMap;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use faultbench_workloads::{Pace, Paces, key_value};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::classes::{Classes, known};
use super::matrix::{Cell, Matrix, OptionValue, own_faults};
use crate::faults::FAMILIES;
use crate::faults::choice::choice_named;
use crate::faults::link::conditions::Conditions;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::plan::TIME_MS_MAX;
use crate::plan::burst::Burst;
use crate::plan::script::{Entry, Script};
use crate::plan::virtual_time::VirtualTime;
use crate::series::campaign::ledger::Choice;
use crate::series::campaign::{Combination, Strategy};
use crate::series::gate::file::Case;
use crate::series::spec::{Concurrency, RECORDED_GRAMMAR_RATE_PER_S, RunSpec, Schedule};
use crate::targets::description::{Choices, Description, Survives};
use crate::text::names::same;
use crate::topology::node::NodeId;

/// The cluster sizes to try besides the target's default.
const SIZES: [usize; 3] = [1, 3, 5];

/// In virtual time, runs with the same kernel seed can be forked from one start of the cluster.
const RUNS_PER_KERNEL_SEED: usize = 50;

/// Computing takes no virtual time, so no load saturates a store there. More calls only cost more.
const VIRTUAL_RATE_PER_S_MAX: u32 = 200;

const MODEST_RATE_PER_S: u32 = 24;
const USUAL_RATE_PER_S: u32 = 60;

/// The rate under a single fault. A cluster and its client programs can then share a few cores.
const SINGLE_RATE_PER_S: u32 = 40;

/// The most calls of a grammar in one run. Reference instances repeat them after the load.
const GRAMMAR_CALLS_MAX: u64 = 6_000;
/// With crash states, few clients share the few calls, so that each key group gets several.
const RECORDED_GRAMMAR_CLIENTS: usize = 2;
/// A run without a verdict is repeated once, with this much more load or time to start.
pub const REPEAT_FACTOR: u32 = 4;

pub struct Space {
    pub target: Description,
    /// Has the options that may vary, and the workloads that can run.
    pub matrix: Matrix,
    pub classes: Classes,
    /// The options of every run. They override a strategy's choices.
    pub given: RunSpec,
    /// The fault families that cannot be injected here.
    pub excluded: Vec<&'static str>,
    /// The workloads in which the campaign tries the crash states of a lone node.
    pub(crate) with_crash_states: Vec<String>,
    /// Whether it tries those of a cluster.
    pub(crate) has_cluster_states: bool,
}

/// How hard the clients work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Load {
    /// Often, no call comes during a whole piece of maintenance.
    Idle,
    /// Most of the time, no call is in progress.
    Light,
    /// Enough to fill every fault with writes. A cluster's CPU time grows with the calls.
    Modest,
    Usual,
    Heavy,
    Saturating,
}

/// The choices for one run.
#[derive(Debug, Clone)]
pub struct Draft {
    pub strategy: Strategy,
    pub settings: Vec<OptionValue>,
    pub workload: String,
    pub nodes: usize,
    pub load: Load,
    pub bursts: Vec<Burst>,
    pub network: Option<Conditions>,
    pub schedule: Script,
    /// A short name for the schedule.
    pub fault: String,
    pub during: Option<String>,
    pub length_ms: u64,
    pub has_sequel: bool,
    /// The decisions that led to it, and why they were made.
    pub path: Vec<String>,
    pub reason: String,
}

impl Draft {
    /// A run without faults and settings, under a modest load.
    pub fn new(strategy: Strategy, workload: &str, nodes: usize) -> Draft {
        Draft {
            strategy,
            settings: Vec::new(),
            workload: workload.to_owned(),
            nodes,
            load: Load::Modest,
            bursts: Vec::new(),
            network: None,
            schedule: Script::default(),
            fault: String::new(),
            during: None,
            length_ms: 0,
            has_sequel: false,
            path: Vec::new(),
            reason: String::new(),
        }
    }

    #[must_use]
    pub fn picked(self, choice: &Choice<'_>) -> Draft {
        Draft {
            path: choice.path.clone(),
            reason: choice.reason(),
            ..self
        }
    }
}

impl Space {
    /// `more` is what the user promises beyond the target file.
    pub fn new(target: Description, given: RunSpec, more: &Survives) -> Space {
        let matrix = Matrix::of(&target, &given.options);
        Space {
            classes: Classes::of(&target, &matrix, more),
            matrix,
            target,
            given,
            excluded: Vec::new(),
            with_crash_states: Vec::new(),
            has_cluster_states: false,
        }
    }

    /// The length of a run's load: the user's, or else the one that a strategy wants.
    pub fn length_ms(&self, wanted_ms: u64) -> u64 {
        let given_ms = |limit: Duration| limit.as_millis().min(TIME_MS_MAX.into()) as u64;
        self.given.time_limit.map_or(wanted_ms, given_ms)
    }

    /// Whether a fault can be injected, and the makers have no caveat about it.
    pub fn allows(&self, family: &str) -> bool {
        !self.excluded.contains(&family) && !self.target.disclaims(family)
    }

    /// How a schedule names the node: by its number if its name is also a mode or a selector.
    pub fn place(&self, node: NodeId) -> Places {
        let name = self.target.name_of(node);
        let mut modes = FAMILIES.iter().flat_map(|family| family.modes);
        let is_taken = choice_named(&name).is_some() || modes.any(|mode| same(&name, mode.name));
        Places::Named(if is_taken { node.to_string() } else { name })
    }

    /// The promised faults that give a node an empty disk.
    pub fn disk_losses(&self) -> Vec<Request> {
        let all = self.renewals().into_iter();
        all.filter(|it| !it.effects().is_upgrade()).collect()
    }

    /// Those, and then the upgrade of one node.
    pub(crate) fn renewals(&self) -> Vec<Request> {
        let is_open =
            |it: &&Request| !it.effects().is_upgrade() || it.to_string() == known::UPGRADE;
        let promised = self
            .classes
            .iter()
            .filter(|it| it.is_promised && it.setting.is_none());
        let kinds = promised
            .flat_map(|it| &it.kinds)
            .filter(|it| it.is_possible);
        let mut requests = Vec::from_iter(kinds.map(|it| &it.request).filter(is_open).cloned());
        requests.retain(|it| it.effects().restarts_empty() || it.effects().is_upgrade());
        sort_few(&mut requests, |it| it.effects().is_upgrade());
        requests
    }

    /// The consistency models that these options promise in place of the target's own.
    pub fn weaker_models(&self, workload: &str, options: &BTreeMap<String, String>) -> Vec<String> {
        let mut all = self.given.options.iter().chain(options);
        let models =
            all.find_map(|(name, value)| self.target.options.get(name)?.promise(value, workload));
        models.cloned().unwrap_or_default()
    }

    /// The maintenance for a workload on so many nodes.
    pub fn maintenance(&self, workload: &str, nodes: usize) -> Vec<Request> {
        let suits = |it: &Request| self.target.maintenance[it.family()].suits(workload);
        self.maintenance_of(nodes).filter(suits).collect()
    }

    pub fn maintenance_of(&self, nodes: usize) -> impl Iterator<Item = Request> {
        let work = |it: &Request| &self.target.maintenance[it.family()];
        (self.all_maintenance()).filter(move |it| work(it).check_size(nodes).is_ok())
    }

    pub fn all_maintenance(&self) -> impl Iterator<Item = Request> {
        let is_allowed = |name| self.target.maintenance.contains_key(name) && self.allows(name);
        own_faults(&self.target).filter(move |it| is_allowed(it.family()))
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

    /// For each option that has stress values, one of them or its default.
    pub fn stress(&self, workload: &str, rng: &mut ChaCha8Rng) -> Vec<OptionValue> {
        let options = self.matrix.options.iter();
        let stressed = options.filter_map(|(name, option)| {
            let value = option.stress.get(rng.random_range(0..=option.stress.len()));
            Some(OptionValue::new(
                name,
                value.filter(|_| self.matrix.may_choose(name, workload))?,
            ))
        });
        stressed.collect()
    }

    /// The first stress value of each option that has some.
    pub fn full_stress(&self, workload: &str) -> Vec<OptionValue> {
        let options = self
            .matrix
            .options
            .iter()
            .filter(|(name, _)| self.matrix.may_choose(name, workload));
        let first = |(name, option): (&String, &Choices)| {
            Some(OptionValue::new(name, option.stress.first()?))
        };
        options.filter_map(first).collect()
    }

    /// The time after which the other nodes have noticed a fault and acted on it.
    pub fn felt_ms(&self) -> u64 {
        self.given.failover_ms(&self.target)
    }

    /// The rate of calls at which crash points are counted. The client's rate takes precedence.
    pub fn rate(&self, load: Load, nodes: usize) -> u32 {
        let all = self.matrix.workloads.iter().map(|it| self.paces(it, 1));
        let paces = all.reduce(Option::and).flatten();
        self.given
            .rate
            .unwrap_or(self.pace(load, nodes, paces).rate_per_s)
    }

    fn paces(&self, workload: &str, nodes: usize) -> Option<Paces> {
        self.target.workload_named(workload).ok()?.paces(nodes)
    }

    /// One of a workload's `own` paces, or else the one that suits the target's client.
    fn pace(&self, load: Load, nodes: usize, own: Option<Paces>) -> Pace {
        // Each client program is a process.
        let is_program = self.target.has_slow_calls();
        let pace = |rate_per_s, clients| Pace {
            rate_per_s,
            clients,
        };
        let mut pace = match (load, own) {
            (Load::Idle | Load::Light, Some(own)) => own.light,
            (Load::Modest | Load::Usual, Some(own)) => own.usual,
            (Load::Heavy | Load::Saturating, Some(own)) => own.heavy,
            (Load::Idle, None) => pace(4, nodes),
            (Load::Light, None) => pace(12, nodes),
            (Load::Modest, None) if nodes > 1 => pace(MODEST_RATE_PER_S, 2 * nodes),
            (Load::Modest | Load::Usual, None) if is_program => pace(40, 2 * nodes),
            (Load::Modest | Load::Usual, None) => pace(USUAL_RATE_PER_S, 2 * nodes),
            (Load::Heavy, None) if is_program => pace(150, 2 * nodes),
            (Load::Heavy, None) => pace(500, 12.max(4 * nodes)),
            (Load::Saturating, None) if is_program => pace(1000, 8.max(3 * nodes)),
            (Load::Saturating, None) => pace(3000, 24.max(12 * nodes)),
        };
        if self.given.virtual_time.is_some() {
            pace.rate_per_s = pace.rate_per_s.min(VIRTUAL_RATE_PER_S_MAX);
        }
        pace
    }

    /// A grammar needs many operations to reach a bug, so it keeps its own rate if it can.
    fn grammar_pace(
        &self,
        workload: &str,
        strategy: Strategy,
        nodes: usize,
        length_ms: u64,
    ) -> Option<Pace> {
        let name =
            Some(workload).filter(|it| self.target.has_grammar(it) && !strategy.has_points())?;
        let own = self.target.workload_named(name).ok()?;
        let affordable = (GRAMMAR_CALLS_MAX * 1000).div_ceil(self.length_ms(length_ms).max(1));
        let (rate_max, clients) = match strategy {
            Strategy::CrashStates => (
                RECORDED_GRAMMAR_RATE_PER_S,
                RECORDED_GRAMMAR_CLIENTS.max(nodes),
            ),
            _ => (affordable as u32, own.clients(nodes)),
        };
        Some(Pace {
            rate_per_s: own.rate_per_s().min(rate_max),
            clients,
        })
    }

    /// What every strategy chooses. The schedule is made to fit the user's time limit.
    pub(crate) fn chosen(
        &self,
        workload: &str,
        settings: &[OptionValue],
        schedule: Script,
        length_ms: u64,
    ) -> RunSpec {
        let schedule = schedule.squeezed(length_ms, self.length_ms(length_ms));
        let options = self.matrix.with(workload, settings);
        RunSpec {
            workload: Some(workload.to_owned()),
            consistency: self.weaker_models(workload, &options),
            options,
            schedule: (!schedule.entries.is_empty()).then_some(Schedule::Entries(schedule)),
            time_limit: Some(Duration::from_millis(length_ms)),
            ..RunSpec::default()
        }
    }

    /// The single faults and the controls, most promising first.
    pub fn singles(&self, seeds: &[u64]) -> Vec<Combination> {
        let cells = self.matrix.cells();
        cells.iter().map(|cell| self.single(cell, seeds)).collect()
    }

    /// The fault lasts long enough for the target to detect it. The load continues afterwards,
    /// because many bugs appear when a node rejoins.
    pub(crate) fn single(&self, cell: &Cell<'_>, seeds: &[u64]) -> Combination {
        const BEFORE_MS: u64 = 2_000;
        let notices_ms = self
            .given
            .notices_of(&self.target)
            .as_millis()
            .min(TIME_MS_MAX.into());
        let notices_ms = (notices_ms as u64).next_multiple_of(1_000);
        let fault_ms = notices_ms + notices_ms.clamp(3_000, 6_000);
        let length_ms = BEFORE_MS + fault_ms + notices_ms.clamp(2_000, 12_000);
        let entries = vec![cell.fault.entry.clone().at_ms(BEFORE_MS).for_ms(fault_ms)];
        let is_custom = self.target.workload.contains_key(cell.workload);
        let built_in = self
            .target
            .workload_named(cell.workload)
            .ok()
            .filter(|_| !is_custom);
        let rate = built_in.map_or(SINGLE_RATE_PER_S, |it| it.rate_per_s());
        // At the lower rate, hardly any key would be deleted before the fault.
        let keeps_rate = cell.workload == key_value::NAME;
        let rate = if keeps_rate { rate } else { rate.min(SINGLE_RATE_PER_S) };
        let own = self.grammar_pace(cell.workload, cell.strategy, 1, length_ms);
        let mut chosen = RunSpec {
            rate: Some(own.map_or(rate, |it| it.rate_per_s)),
            ..self.chosen(
                cell.workload,
                cell.setting.as_slice(),
                Script { entries },
                length_ms,
            )
        };
        let setting = cell.setting.as_ref().map(OptionValue::to_string);
        let mut label = setting.clone().unwrap_or("defaults".to_owned());
        if cell.strategy == Strategy::Control {
            chosen.consistency.clear();
        } else if cell.setting.is_some() && !chosen.consistency.is_empty() {
            label += &format!(" as {}", chosen.consistency.join(" and "));
        }
        let name = format!("{label}, {}, {}", cell.workload, cell.fault.name);
        let seeds = if cell.strategy == Strategy::Control { &seeds[..1] } else { seeds };
        let case = Case::new(name, self.given.clone().over(chosen), seeds);
        Combination {
            setting,
            ..Combination::of(cell.strategy, cell.fault.name.clone(), case)
        }
    }

    /// The combination that runs a draft once. `number` tells it from the others.
    pub fn combination(&self, draft: &Draft, number: usize, seed: u64) -> Combination {
        let own = self.grammar_pace(
            &draft.workload,
            draft.strategy,
            draft.nodes,
            draft.length_ms,
        );
        let paces = self.paces(&draft.workload, draft.nodes);
        let pace = |load| own.unwrap_or_else(|| self.pace(load, draft.nodes, paces));
        let busiest = if draft.bursts.is_empty() { draft.load } else { Load::Saturating };
        let squeezed = |it: &Burst| it.squeezed(draft.length_ms, self.length_ms(draft.length_ms));
        let mut bursts = Vec::from_iter(draft.bursts.iter().map(squeezed));
        bursts.dedup_by_key(|it| it.at_ms);
        // Each start that a fault hits should be another one.
        let can_share = !draft.schedule.entries.iter().any(|it| it.is_at_start_up());
        let shared = VirtualTime {
            kernel_seed: can_share.then_some((number / RUNS_PER_KERNEL_SEED) as u64),
            ..VirtualTime::default()
        };
        let is_only_bursts = own.is_some() && draft.load == Load::Idle && !bursts.is_empty();
        let harms = |entry: &Entry| {
            let effects = entry.request.effects();
            effects.needs_post_recovery_check() || effects.is_disk_fault()
        };
        let chosen = RunSpec {
            virtual_time: self.given.virtual_time.as_ref().map(|_| shared),
            nodes: Some(draft.nodes),
            rate: Some(if is_only_bursts { 1 } else { pace(draft.load).rate_per_s }),
            bursts,
            concurrency: Some(Concurrency::Clients(pace(busiest).clients)),
            network: draft.network,
            sequel: draft.has_sequel && draft.schedule.entries.iter().any(harms),
            allow_skips: !draft.schedule.entries.is_empty(),
            ..self.chosen(
                &draft.workload,
                &draft.settings,
                draft.schedule.clone(),
                draft.length_ms,
            )
        };
        let settings = Vec::from_iter(draft.settings.iter().map(OptionValue::to_string));
        let setting = Some(settings.join(" ")).filter(|it| !it.is_empty());
        let (workload, fault) = (draft.workload.clone(), draft.fault.clone());
        let nodes = crate::text::names::counted(draft.nodes, "node");
        let name = format!("#{number} {nodes}, {workload}, {fault}");
        let case = Case::new(name, self.given.clone().over(chosen), &[seed]);
        Combination {
            setting,
            during: draft.during.clone(),
            picked: draft.path.clone(),
            reason: draft.reason.clone(),
            ..Combination::of(draft.strategy, fault, case)
        }
    }
}

#[cfg(test)]
impl Space {
    pub fn of_built_in(name: &str) -> Space {
        Space::of_options(&["--target", name], &[])
    }

    pub fn of_options(options: &[&str], survives: &[&str]) -> Space {
        let given = RunSpec::parse(options).unwrap();
        let target = given.description().unwrap();
        let words = Vec::from_iter(survives.iter().map(ToString::to_string));
        let more = target.promises_in(&words).unwrap();
        let mut space = Space::new(target, given, &more);
        space.find_obstacles();
        space
    }
}

#[cfg(test)]
impl Draft {
    /// Panics unless the draft makes a valid plan, and its command makes the same one.
    pub fn outline(&self, space: &Space, seed: u64) -> crate::plan::Plan {
        let case = space.combination(self, 1, seed).case;
        let plan = case
            .outline()
            .unwrap_or_else(|error| panic!("{error}: {:?}", case.args));
        assert_eq!(
            RunSpec::parse(&case.args).unwrap().outline(seed).unwrap(),
            plan
        );
        plan
    }
}
