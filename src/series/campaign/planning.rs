//! Turns what the user asks of a campaign into its space, its single faults and its strategies.

use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Memory;
use super::cases::crash_states;
use super::cases::matrix::SingleFault;
use super::{Campaign, Combination, Space, Strategy, Tolerance, cores};
use crate::backend::{self, Backend, Parallelism, RunError};
use crate::faults::trigger::START_UP;
use crate::faults::{KILL, PARTITION};
use crate::faults::{POWER, REQUEST};
use crate::plan::script::Entry;
use crate::series::JOBS_MAX;
use crate::series::known::Known;
use crate::series::spec::RunSpec;
use crate::targets::description::{ClientKind, Description};
use crate::text::names;

/// Longer than the default timeout, because a client program is restarted whenever it times out.
const PROGRAM_OP_TIMEOUT: Duration = Duration::from_secs(3);
const NO_DISKS: &str = "crash states and crash points need disks, and the store is in memory";
const NO_VIRTUAL_DISKS: &str = "crash states and crash points need virtual disks, and so a local \
    cluster with namespaces and /dev/fuse; `faultbench doctor` says how to get them";
const SEEDS_PER_CAMPAIGN: u64 = 3;
/// Most runs in real time wait most of the time.
pub(super) const RUNS_PER_CORE_MAX: usize = 10;

/// What the user has asked for. An empty list leaves the choice to the campaign.
/// Shards and `merge` get it as the campaign's brief.
#[derive(Default, Serialize, Deserialize)]
pub struct Selection {
    /// The options of every run.
    #[serde(serialize_with = "to_args", deserialize_with = "from_args")]
    pub given: RunSpec,
    pub workloads: Vec<String>,
    /// Each runs by itself, in place of all other faults.
    pub faults: Vec<String>,
    /// What the store must survive beyond the promises of its target file.
    pub survives: Vec<String>,
    pub strategies: Vec<Strategy>,
    pub seeds: Vec<u64>,
    pub known: Known,
    /// What earlier campaigns with the same [`Selection::key`] have left.
    pub memory: Memory,
}

fn to_args<S: Serializer>(given: &RunSpec, serializer: S) -> Result<S::Ok, S::Error> {
    given.args().serialize(serializer)
}

fn from_args<'de, D: Deserializer<'de>>(deserializer: D) -> Result<RunSpec, D::Error> {
    let spec = RunSpec::parse(&Vec::<String>::deserialize(deserializer)?);
    spec.map(RunSpec::spelled).map_err(serde::de::Error::custom)
}

impl Selection {
    /// The user's, or else those after the last campaign's.
    pub fn seeds(&self) -> Vec<u64> {
        let first = 1 + u64::from(self.memory.campaigns) * SEEDS_PER_CAMPAIGN;
        if self.seeds.is_empty() {
            (first..first + SEEDS_PER_CAMPAIGN).collect()
        } else {
            self.seeds.clone()
        }
    }

    /// Campaigns add up if they have this in common. It leaves out where the store's files are.
    pub fn key(&self) -> String {
        let mut given = self.given.clone();
        given.target = None;
        given.binaries.clear();
        given.images.clear();
        given.upgrades.values_mut().for_each(|path| path.clear());
        given.references.values_mut().for_each(|path| path.clear());
        [
            given.spelled().args(),
            self.workloads.clone(),
            self.faults.clone(),
        ]
        .concat()
        .join(" ")
    }

    fn settings(&self) -> Vec<String> {
        let options = self
            .given
            .options
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        options
            .chain(self.given.bug.iter().map(|it| format!("bug={it}")))
            .collect()
    }

    fn wants(&self, strategy: Strategy) -> bool {
        self.strategies.is_empty() || self.strategies.contains(&strategy)
    }

    /// How often to go through each strategy; `None` until the time is up.
    pub fn passes(&self) -> Option<usize> {
        let by_seeds = Some(self.seeds.len()).filter(|seeds| *seeds > 0);
        let has_an_end =
            !self.strategies.is_empty() && self.strategies.iter().all(|it| it.has_points());
        by_seeds.or(has_an_end.then_some(1))
    }

    /// Plans the single faults that the target supports. Fails if there are none.
    pub fn plan(&self) -> Result<(Campaign, Space), RunError> {
        let mut space = self.space()?;
        let names_workloads = !self.workloads.is_empty() || self.given.workload.is_some();
        let workloads = space.matrix.workloads.iter().filter(|_| names_workloads);
        let mut campaign = Campaign {
            target: space.target.name.clone(),
            settings: self.settings(),
            asked: workloads.chain(&self.faults).cloned().collect(),
            ..Campaign::default()
        };
        campaign.notes.extend(space.matrix.notes());
        if space.target.in_memory {
            campaign.notes.insert(Description::IN_MEMORY.to_owned());
        }
        let mut rejected = Vec::new();
        for single in space.singles(&self.seeds()) {
            match check(&space, &single) {
                Ok(()) => campaign.combinations.push(single),
                // A control needs only one of its faults.
                Err(_) if single.strategy == Strategy::Control => {}
                Err(error) => rejected.push((single, error)),
            }
        }
        let planned = &campaign.combinations;
        let has_workload = |name: &String| planned.iter().any(|it| it.workload == *name);
        for (single, error) in rejected {
            // Fail if a workload or fault that the user requested has no valid combination.
            let has_fault =
                self.faults.is_empty() || planned.iter().any(|it| it.fault == single.fault);
            if planned.is_empty()
                || !has_fault
                || names_workloads && !has_workload(&single.workload)
            {
                return Err(error);
            }
            // The table says which faults a lone node cannot have.
            let may_apply =
                space.sizes() != [1] || planned.iter().any(|it| it.fault == single.fault);
            if self.wants(Strategy::Single) && may_apply {
                campaign.notes.insert(format!("Left out: {error}"));
            }
        }
        if planned.is_empty() {
            return Err(refused("the target file needs `workloads`"));
        }
        space.matrix.workloads.retain(has_workload);
        let setting = planned[0].case.outline()?.setting;
        campaign.known = self.known.of_target(setting.target_name());
        let unmatched = self.known.unmatched(&[setting.target_name()]).into_iter();
        campaign
            .notes
            .extend(unmatched.map(|it| format!("Warning: {it}.")));
        campaign.memory = self.memory.clone();
        let unfit = campaign.memory.findings.extract_if(.., |it| {
            let problem = space.replay(it).err();
            let note = |problem| format!("Cannot be replayed: {}: {problem}", it.title);
            campaign.notes.extend(problem.as_ref().map(note));
            problem.is_some()
        });
        campaign.carried = unfit.collect();
        campaign.judge();
        Ok((campaign, space))
    }

    fn space(&self) -> Result<Space, RunError> {
        let mut given = self.given.clone();
        if given.schedule.is_some()
            || given.file.is_some()
            || given.overlap
            || !given.nemesis.is_empty()
        {
            return Err(refused(
                "a campaign writes its own schedules, so --nemesis, --schedule, --overlap and \
                 --plan cannot follow `--`; to choose its faults, put --nemesis before `--`",
            ));
        }
        let workloads = given
            .workload
            .take()
            .map_or(self.workloads.clone(), |it| vec![it]);
        let target = given.description()?;
        given.op_timeout = given.op_timeout.or(op_timeout(&target));
        let more = target.promises_in(&self.survives);
        let mut more =
            more.map_err(|problem| refused(&problem.replacen("`survives`", "--survives", 1)))?;
        // A fault that is named counts.
        more.all |= !self.faults.is_empty();
        let mut space = Space::new(target, given, &more);
        space.fit_to_memory();
        let power = space.classes.named(POWER.name);
        if !space.classes[power].is_promised {
            // Any setting may lose data then.
            (space.matrix.control_faults).retain(|it| !it.entry.request.effects().is_power_cut());
        }
        if !workloads.is_empty() {
            let known = || space.target.workloads.iter().map(String::as_str);
            let meant = |it: &String| names::find(it, known()).unwrap_or(it).to_owned();
            space.matrix.workloads = workloads.iter().map(meant).collect();
            space.matrix.weak_workloads.clear();
            space.matrix.unfair_workloads.clear();
        }
        if !self.faults.is_empty() {
            let faults = self.faults.iter().map(|it| single_fault(it, &space.target));
            space.matrix.faults = faults.collect::<Result<_, _>>()?;
            space.matrix.control_faults.clone_from(&space.matrix.faults);
            space.matrix.key_value_faults.clear();
        }
        Ok(space)
    }

    /// The strategies that are asked for and possible. `excluded` gives the fault families that the
    /// host of the runs lacks.
    pub fn fit(
        &self,
        backend: &dyn Backend,
        excluded: impl FnOnce() -> Vec<&'static str>,
        space: &mut Space,
        campaign: &mut Campaign,
    ) -> Result<Vec<Strategy>, RunError> {
        if !self.faults.is_empty() {
            campaign.tolerance = Tolerance::of(&space.classes);
            campaign.has_named_faults = true;
            campaign.named_promises = self.named_promises(space, &campaign.tolerance, false);
            return Ok(vec![Strategy::Single]);
        }
        space.excluded = excluded();
        space
            .excluded
            .retain(|family| !space.target.defines(family));
        space.excluded.extend(space.target.forbidden());
        space.find_obstacles();
        let has_requests = self.fit_requests(space)?;
        campaign.tolerance = Tolerance::of(&space.classes);
        let is_excluded = |it: &Combination| space.excluded.iter().any(|name| it.has_family(name));
        (campaign.combinations).retain(|it| it.strategy != Strategy::Control || !is_excluded(it));
        let mut strategies = vec![Strategy::Single, Strategy::Swarm];
        strategies.extend(has_requests.then_some(Strategy::Requests));
        if backend.has_events() && space.has_disks() {
            strategies.push(Strategy::CrashPoints);
            let of_cluster = crash_states::check_cluster(space);
            space.has_cluster_states = of_cluster.is_ok() && self.wants(Strategy::CrashStates);
            let workloads = crash_states::workloads(space).or_else(|why| match of_cluster {
                Ok(()) => Ok(Vec::new()),
                Err(other) => Err(if space.sizes().contains(&1) { why } else { other }),
            });
            match workloads {
                Ok(_) if !self.wants(Strategy::CrashStates) => {}
                Ok(workloads) => {
                    space.with_crash_states = workloads.into_iter().map(str::to_owned).collect();
                    strategies.push(Strategy::CrashStates);
                }
                Err(why) if self.strategies.contains(&Strategy::CrashStates) => {
                    return Err(refused(&why));
                }
                Err(why) if self.strategies.is_empty() && space.sizes() == [1] => {
                    campaign.notes.insert(format!("Left out: {why}"));
                }
                Err(_) => {}
            }
        } else {
            let why = if space.target.in_memory { NO_DISKS } else { NO_VIRTUAL_DISKS };
            if [Strategy::CrashPoints, Strategy::CrashStates]
                .iter()
                .any(|it| self.strategies.contains(it))
            {
                return Err(refused(why));
            }
            campaign.notes.insert(format!("Left out: {why}"));
        }
        if !self.strategies.is_empty() {
            strategies.retain(|it| self.strategies.contains(it));
            campaign.only.clone_from(&strategies);
        }
        campaign.skips_single_faults = !strategies.contains(&Strategy::Single);
        let tries_each = strategies.contains(&Strategy::Swarm);
        campaign.named_promises = self.named_promises(space, &campaign.tolerance, tries_each);
        campaign.required = required(space, campaign, &strategies);
        Ok(strategies)
    }

    /// The classes that need a test, in groups of which one will do. If the strategies try each
    /// class, those are all that --survives or the user's own target file names. Otherwise the user
    /// has narrowed the search, and only each word of --survives needs one.
    fn named_promises(
        &self,
        space: &Space,
        table: &Tolerance,
        tries_each: bool,
    ) -> Vec<Vec<usize>> {
        let target = &space.target;
        let of_options = target
            .options
            .values()
            .flat_map(|it| it.survives.values().flatten());
        let is_own = tries_each && !crate::targets::is_built_in(self.given.target());
        let in_file = target.survives.iter().chain(of_options).filter(|_| is_own);
        let mut groups = Vec::new();
        for word in self.survives.iter().chain(in_file) {
            let promise = target
                .promises_in(std::slice::from_ref(word))
                .unwrap_or_default();
            let named = space
                .classes
                .ids()
                .filter(|it| space.classes[*it].is_named_by(&promise));
            let named = Vec::from_iter(named.map(|it| it.0));
            let is_tried = |at: usize| self.strategies.is_empty() || table.0[at].name != START_UP;
            let due = Vec::from_iter(
                named
                    .iter()
                    .copied()
                    .filter(|it| table.0[*it].applies() && is_tried(*it)),
            );
            match due.is_empty() {
                true => groups.extend(self.survives.contains(word).then_some(named)),
                false if tries_each => groups.extend(due.into_iter().map(|it| vec![it])),
                false => groups.push(due),
            }
        }
        groups
    }

    /// Whether to try faults on requests. Nodes that are all alike get them only on demand,
    /// unless they speak gRPC, in which they probably call each other too. So do nodes without
    /// disks, because such runs have many kills.
    fn fit_requests(&self, space: &mut Space) -> Result<bool, RunError> {
        let is_asked = self.strategies.contains(&Strategy::Requests);
        let is_grpc = matches!(space.target.client, ClientKind::Grpc(_));
        let id = space.classes.named(REQUEST.name);
        let obstacle = &mut space.classes[id].obstacle;
        if space.target.defines(REQUEST.name) {
            *obstacle = Some("the target file has its own fault named `request`".to_owned());
        } else if (space.target.role.is_empty() && !is_grpc || space.target.in_memory) && !is_asked
        {
            obstacle.get_or_insert_with(|| "pass --only requests".to_owned());
        }
        match obstacle {
            Some(why) if is_asked => Err(refused(&format!("--only requests: {why}"))),
            _ => Ok(obstacle.is_none()),
        }
    }
}

/// The most runs at once if the user leaves that open. `None` if runs must take turns.
pub fn usual_jobs(backend: &dyn Backend) -> Option<usize> {
    let per_core = if backend.forks() { 1 } else { RUNS_PER_CORE_MAX };
    (backend.parallelism() != Parallelism::Never).then(|| JOBS_MAX.min(per_core * cores()))
}

/// A kill and a partition, unless the user's strategies or target file leave them out.
fn required(space: &Space, campaign: &Campaign, strategies: &[Strategy]) -> Vec<&'static str> {
    let is_due = |family: &&str| {
        let class = &space.classes[space.classes.of_family(family)];
        let is_possible = class
            .kinds
            .iter()
            .any(|it| it.is_possible && it.request.family() == *family);
        let is_tried = strategies.contains(&Strategy::Swarm) && class.is_drawn()
            || strategies.contains(&Strategy::Single)
                && campaign.tests().any(|it| it.has_family(family));
        class.is_promised && is_possible && is_tried
    };
    [KILL.name, PARTITION.name]
        .into_iter()
        .filter(is_due)
        .collect()
}

fn refused(problem: &str) -> RunError {
    RunError::Refused(problem.to_owned())
}

fn check(space: &Space, single: &Combination) -> Result<(), RunError> {
    let plan = single.case.outline()?;
    let is_added = space
        .matrix
        .key_value_faults
        .iter()
        .any(|it| it.name == single.fault)
        && plan.needs().clocks;
    if single.strategy == Strategy::Control || plan.setting.grammar().is_some() || is_added {
        backend::check_faults(&plan)?;
    }
    space.target.check_plan(&plan).map_err(RunError::Refused)
}

/// The timeout for a client program, unless the target file or a workload asks for another.
fn op_timeout(target: &Description) -> Option<Duration> {
    let is_program = target.has_slow_calls();
    let mut workloads = target
        .workloads
        .iter()
        .flat_map(|it| target.workload_named(it));
    (is_program
        && target.op_timeout.is_none()
        && workloads.all(|it| it.op_timeout() <= PROGRAM_OP_TIMEOUT))
    .then_some(PROGRAM_OP_TIMEOUT)
}

fn single_fault(text: &str, target: &Description) -> Result<SingleFault, RunError> {
    let custom = target.custom_faults().map_err(RunError::Refused)?;
    let entry = Entry::parse_untimed(text, &custom, &target.topology(0));
    Ok(SingleFault {
        name: text.to_owned(),
        entry: entry.map_err(|problem| RunError::Refused(format!("--nemesis: {problem}")))?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(options: &str, faults: &[&str]) -> Result<Campaign, RunError> {
        let selection = Selection {
            given: RunSpec::parse(&Vec::from_iter(options.split(' '))).unwrap(),
            faults: faults.iter().map(ToString::to_string).collect(),
            ..Selection::default()
        };
        selection.plan().map(|(campaign, _)| campaign)
    }

    #[test]
    fn the_users_options_override_those_of_single_faults() {
        let campaign = planned("-w Bank --rate 10 --time-limit 1400ms", &[]).unwrap();
        assert_eq!(campaign.asked, ["bank"]);
        assert!(campaign.notes.is_empty(), "{:?}", campaign.notes);
        for single in campaign.combinations {
            let plan = single.case.outline().unwrap();
            assert_eq!(plan.setting.workload, "bank");
            assert_eq!(plan.setting.rate_per_s, 10);
            assert_eq!(plan.setting.time_limit_ms, 1_400);
            assert_eq!(plan.faults[0].start_ms..plan.faults[0].end_ms, 400..1_000);
        }
    }

    #[test]
    fn a_workload_that_a_weak_value_rules_out_is_reported() {
        let notes = |workload: &str| {
            let args = format!("--target=postgres --with=isolation=read-committed {workload}");
            let selection = Selection {
                given: RunSpec::parse(&Vec::from_iter(args.split_whitespace())).unwrap(),
                ..Selection::default()
            };
            Vec::from_iter(selection.space().unwrap().matrix.notes())
        };
        assert!(notes("")[0].starts_with("Left out: the workload bank,"));
        assert!(notes("--workload=bank").is_empty());
    }

    #[test]
    fn a_single_fault_may_have_a_trigger_but_no_times() {
        let campaign = planned("-w set", &["kill on n1 when sync:*"]).unwrap();
        let schedule = "--schedule=kill:n1 when before sync:* at 2s for 3s";
        assert_eq!(campaign.combinations[0].case.args[1], schedule);
        for timed in ["kill at 1s", "kill for 3s", "kill when sync:* at start-up"] {
            let error = planned("-w set", &[timed]).err().unwrap().to_string();
            assert!(error.contains("remove `at` and `for`"), "{error}");
        }
    }
}
