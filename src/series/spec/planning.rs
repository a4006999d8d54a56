//! Makes a plan from a [`RunSpec`] and a seed, with the defaults of the target and the workload.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use faultbench_checkers::check::suite::NAME as ANY_SUITE;
use faultbench_checkers::eventual;
use faultbench_workloads::workload_named;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::{RunSpec, Schedule, in_memory};
use crate::faults::link::conditions::Conditions;
use crate::faults::request::Request;
use crate::plan::images::PlannedImage;
use crate::plan::program::{Device, TestProgram};
use crate::plan::schedule::FaultTiming;
use crate::plan::script::Script;
use crate::plan::virtual_time::DEFAULT_RATE_PER_S;
use crate::plan::{
    FinalRestart, PLAN_VERSION, Plan, PlanError, Setting, TIME_MS_MAX, Timing, swarm,
};
use crate::seed::Seed;
use crate::targets::{self, description::Description};
use crate::text::names::{self, same};
use crate::text::secret;

/// The nemesis that requests a random mix of faults.
const ALL: &str = "all";
/// Each crash state dumps every group.
pub(crate) const RECORDED_GRAMMAR_RATE_PER_S: u32 = 50;
const RECOVERY_DEADLINE: Duration = Duration::from_secs(20);

/// Either `Plan::draw` (a full plan) or `Plan::outline` (a plan without operations).
type Draw = fn(Setting, &Timing) -> Result<Plan, PlanError>;

impl RunSpec {
    pub fn plan(&self, seed: u64) -> Result<Plan, PlanError> {
        self.drawn(seed, Plan::draw)
    }

    /// Like [`RunSpec::plan`], but skips generating the operations.
    pub fn outline(&self, seed: u64) -> Result<Plan, PlanError> {
        self.drawn(seed, Plan::outline)
    }

    /// Leaves the faults that the backend cannot inject on this host out of a random mix. The
    /// process must still have a single thread.
    #[cfg(can_run)]
    pub fn fitted(mut self, fabric: Option<&crate::host::fabric::FabricChoice>) -> RunSpec {
        if self.is_swarm() {
            let setting = self.setting(0);
            let backend = setting.as_ref().map(crate::backend::of);
            self.excluded = backend.map_or(Vec::new(), |backend| backend.left_out_of_mixes(fabric));
        }
        self
    }

    /// The target, with the suites in its containers. Fetches the images if it must look for those.
    pub fn description(&self) -> Result<Description, PlanError> {
        let mut description = targets::describe(self.target()).map_err(PlanError::Options)?;
        if !self.program.is_empty() {
            description.take_program(self.target());
            return Ok(description);
        }
        description.check_has_client().map_err(PlanError::Options)?;
        #[cfg(can_run)]
        if description.may_have_suites_for(self.workload.as_deref()) && !self.simulated {
            let setting = self.setting_of(&description, &description.workloads[0], 0)?;
            let suites = crate::backend::suites::in_containers(&setting);
            description.add_suites(suites.map_err(PlanError::Options)?);
            return Ok(description);
        }
        Ok(description)
    }

    /// The base setting for this target: one client, no faults, a time limit of `TIME_MS_MAX`.
    pub fn setting(&self, seed: u64) -> Result<Setting, PlanError> {
        let description = self.description()?;
        let suite = description
            .suites
            .choose(&mut Seed(seed).stream("template", 0));
        let suite = suite.map(|suite| suite.name());
        let mut plain = description.workloads.clone();
        plain.retain(|it| !description.has_grammar(it));
        let workload = match (self.workload.as_deref(), &description.workloads[..], &suite) {
            (Some(ANY_SUITE), _, Some(suite)) => suite,
            (Some(named), ..) => named,
            (None, [only], _) => only,
            (None, ..) if plain.len() == 1 => &plain[0],
            (None, all, Some(suite)) if all.len() == description.suites.len() => suite,
            (None, all, _) if all.iter().any(|name| name == "bank") => "bank",
            (None, all, _) => plain.first().or(all.first()).map_or("bank", String::as_str),
        };
        self.setting_of(&description, workload, seed)
    }

    fn setting_of(
        &self,
        description: &Description,
        workload: &str,
        seed: u64,
    ) -> Result<Setting, PlanError> {
        let target = self.target();
        let known = || description.workloads.iter().map(String::as_str);
        let workload = names::find(workload, known()).ok_or_else(|| {
            let missing = names::missing("workload", workload, known());
            PlanError::Workload(format!("target {}: {missing}", description.name))
        })?;
        let custom = description.workload.get(workload);
        let suite = description.suite_named(workload);
        let own = description.op_timeout.filter(|_| suite.is_none());
        let op_timeout = own.unwrap_or(description.workload_named(workload)?.op_timeout());
        let mut rng = Seed(seed).stream("commands", 0);
        let pick = |count: usize| rng.random_range(0..count as u64) as usize;
        let mut setting = Setting {
            version: PLAN_VERSION,
            seed,
            target: absolute(target)?,
            bug: self.bug.clone(),
            options: self.options.clone(),
            binaries: absolute_paths(&self.binaries)?,
            upgrades: absolute_paths(&self.upgrades)?,
            references: absolute_paths(&self.references)?,
            images: PlannedImage::of_archives(&absolute_paths(&self.images)?),
            ids: self.ids,
            nodes: self.nodes.unwrap_or(description.nodes.default),
            roles: description.roles(),
            leaderless: description.is_leaderless(),
            workload: workload.to_owned(),
            consistency: description
                .promised(workload)
                .map_or_else(|| claimed(workload), <[String]>::to_vec),
            promised: None,
            custom_workload: custom.cloned(),
            suite: suite.map(|suite| suite.clone().for_one_run(pick)),
            program: self.test_program()?,
            model: match custom {
                Some(custom) => custom.model.clone(),
                None => self.model_for_stale_reads(description, workload),
            },
            network: Conditions::default(),
            nemesis: Vec::new(),
            mixed: false,
            simulated: self.simulated,
            whole_disk: false,
            disk_model: Default::default(),
            sequel: false,
            skips_restarts: description.in_memory,
            final_restart: None,
            lists_changed_files: false,
            bursts: Vec::new(),
            virtual_time: self.virtual_time.clone(),
            concurrency: 1,
            rate_per_s: 1,
            time_limit_ms: TIME_MS_MAX,
            op_timeout_ms: millis(self.op_timeout.unwrap_or(op_timeout)),
            recovery_deadline_ms: millis(self.recovery_deadline_of(description)),
            asked: Vec::new(),
            origin: None,
        };
        self.draw_options(&mut setting)?;
        targets::secrets::hide(&mut setting);
        Ok(setting)
    }

    /// A grammar draws the target's options that the user has left open.
    fn draw_options(&self, setting: &mut Setting) -> Result<(), PlanError> {
        if let Some(generator) = setting.grammar_generator()? {
            setting.options = generator.options(Seed(setting.seed).runner("options", 0).rng());
            setting.options.extend(self.options.clone());
        }
        Ok(())
    }

    /// The user's consistency models go before the target's `stale-reads`.
    fn model_for_stale_reads(&self, target: &Description, workload: &str) -> Option<String> {
        if target.allows_stale_reads(workload) && self.consistency.is_empty() {
            return Some(eventual::NAME.to_owned());
        }
        None
    }

    fn test_program(&self) -> Result<Option<TestProgram>, PlanError> {
        if self.program.is_empty() {
            return Ok(None);
        }
        let unknown =
            |error| PlanError::Options(format!("cannot tell the current directory: {error}"));
        let devices = Device::ALL.into_iter();
        Ok(Some(TestProgram {
            argv: self.program.clone(),
            dir: std::env::current_dir()
                .map_err(unknown)?
                .display()
                .to_string(),
            time_limit_ms: self.time_limit.map(millis),
            devices: devices.filter(|it| !self.without.contains(it)).collect(),
        }))
    }

    pub fn recovery_deadline_of(&self, target: &Description) -> Duration {
        self.recovery_deadline
            .or(target.recovery_deadline)
            .unwrap_or(RECOVERY_DEADLINE)
    }

    /// Whether `nemesis` includes `all`. With `all`, faults overlap so that more fit in a run.
    fn is_swarm(&self) -> bool {
        self.nemesis.iter().any(|entry| same(entry, ALL))
    }

    /// The entries of `schedule`.
    pub fn script(&self, target: &Description) -> Result<Option<Script>, String> {
        let script = self.schedule.as_ref().map(|schedule| match schedule {
            Schedule::Entries(script) => Ok(script.clone()),
            Schedule::Text(text) => {
                Script::parse_in(text, &target.custom_faults()?, &target.topology(0))
                    .map_err(|problem| format!("--schedule: {problem}"))
            }
        });
        script.transpose()
    }

    /// Parses `nemesis` or `schedule`, which may name the target's own faults.
    fn faults(
        &self,
        target: &Description,
        seed: Seed,
    ) -> Result<(Vec<Request>, Option<Script>), String> {
        let (mut custom, topology) = (target.custom_faults()?, target.topology(0));
        if let Some(mut script) = self.script(target)? {
            for entry in &mut script.entries {
                entry.request = in_memory::fitted(entry.request.clone(), target)?;
            }
            return Ok((script.requests(), Some(script)));
        }
        if self.fault_duration.is_some() {
            custom
                .iter_mut()
                .for_each(|request| request.duration = None);
        }
        let mut lacking = self.excluded.clone();
        lacking.extend(in_memory::left_out_of_mixes(target));
        lacking.retain(|family| !target.defines(family));
        let excluded = if target.has_hosts() { &target.forbidden() } else { &lacking };
        let mut in_all = custom.clone();
        in_all.retain(|request| {
            target
                .fault
                .get(request.family())
                .is_some_and(|it| it.in_all)
        });
        let mut requests = Vec::new();
        for entry in &self.nemesis {
            if same(entry, ALL) {
                requests.extend(swarm::draw(&in_all, excluded, seed));
            } else {
                let request = Request::parse_in(entry, &custom, &topology);
                let request = request.map_err(|problem| format!("--nemesis: {problem}"))?;
                requests.push(in_memory::fitted(request, target)?);
            }
        }
        Ok((requests, None))
    }

    /// The models to check. Rejects a run without any, because such a run would always pass.
    fn models(&self, base: &Setting, target: &Description) -> Result<Vec<String>, PlanError> {
        if !self.consistency.is_empty() || self.model.is_some() {
            return Ok(self.consistency.clone());
        }
        if target.promised(&base.workload) == Some(&[]) {
            return Err(PlanError::Consistency(format!(
                "target {} promises no consistency model for workload {}; choose a model to \
                 check, such as `--consistency read-your-writes`",
                target.name, base.workload
            )));
        }
        Ok(base.consistency.clone())
    }

    /// Gives a stored plan the target, programs, images and secrets that this spec names.
    pub(crate) fn rebuilt(&self, mut plan: Plan) -> Result<Plan, PlanError> {
        let setting = &mut plan.setting;
        targets::secrets::hide(setting);
        let before = setting.clone();
        for (name, value) in &self.options {
            let stored = setting.options.get_mut(name);
            let stored = stored.filter(|it| secret::names_in(it).next().is_some());
            stored
                .ok_or_else(|| {
                    PlanError::Options(format!(
                        "--with {name}: the plan has no secret in this option, and a replay cannot \
                     change other values; edit a copy of the plan instead"
                    ))
                })?
                .clone_from(value);
        }
        if let Some(target) = &self.target {
            setting.target = absolute(target)?;
        }
        setting.binaries.extend(absolute_paths(&self.binaries)?);
        setting.upgrades.extend(absolute_paths(&self.upgrades)?);
        setting.references.extend(absolute_paths(&self.references)?);
        setting
            .images
            .extend(PlannedImage::of_archives(&absolute_paths(&self.images)?));
        take_present_ignore(setting);
        if *setting != before {
            setting.asked.clear();
        }
        Ok(plan)
    }

    /// Moves a stored plan to the backend that this spec asks for, if any.
    pub fn moved(&self, mut plan: Plan) -> Plan {
        let setting = &mut plan.setting;
        if let Some(asked) = &self.virtual_time {
            let virtual_time = setting.virtual_time.get_or_insert_default();
            virtual_time.kernel_seed = asked.kernel_seed.or(virtual_time.kernel_seed);
            setting.simulated = false;
            // The original options would not reproduce this plan.
            setting.asked.clear();
        }
        setting.simulated |= self.simulated;
        plan
    }

    fn with_skipped_ops(&self, mut setting: Setting) -> Result<Setting, PlanError> {
        let grammar = setting
            .custom_workload
            .as_mut()
            .and_then(|it| it.grammar.as_mut());
        if let Some(grammar) = grammar {
            grammar.without.extend(self.skipped_ops.iter().cloned());
        } else if !self.skipped_ops.is_empty() {
            return Err(PlanError::Workload(format!(
                "the workload {} has no grammar; remove --skip-ops",
                setting.workload
            )));
        }
        Ok(setting)
    }

    fn final_restart_of(&self, target: &Description) -> Result<Option<FinalRestart>, PlanError> {
        if !self.final_restart {
            return Ok(None);
        }
        match self.why_no_final_restart(target) {
            Some(why) => Err(PlanError::Options(format!("{why}; remove --final-restart"))),
            None => Ok(Some(FinalRestart::AtOnce)),
        }
    }

    pub(crate) fn why_no_final_restart(&self, target: &Description) -> Option<&'static str> {
        if target.in_memory {
            Some("the store keeps its data only in memory")
        } else if target.has_hosts() {
            Some("a final restart needs nodes on this machine")
        } else {
            None
        }
    }

    fn drawn(&self, seed: u64, draw: Draw) -> Result<Plan, PlanError> {
        if let Some(file) = &self.file {
            let mut plan = Plan::load(file).map_err(PlanError::Options)?;
            plan.setting.seed = seed;
            plan.setting.asked.clear();
            return self.rebuilt(self.moved(plan));
        }
        let mut base = self.with_skipped_ops(self.setting(seed)?)?;
        base.model = self.model.clone().or(base.model);
        let target = targets::describe(&base.target).map_err(PlanError::Options)?;
        let servers = base.topology().servers().count();
        let workload = base.workload()?;
        let mut suitable = workload.rate_per_s_on(servers);
        if self.virtual_time.is_some() {
            suitable = suitable.min(DEFAULT_RATE_PER_S);
        }
        let (nemesis, script) = self
            .faults(&target, Seed(seed))
            .map_err(PlanError::Nemesis)?;
        if base.grammar().is_some() && nemesis.iter().any(|it| it.effects().is_after_the_run()) {
            suitable = suitable.min(RECORDED_GRAMMAR_RATE_PER_S);
        }
        let overlap = self.overlap || self.is_swarm();
        let mixed = self.is_swarm() && self.nemesis.len() == 1;
        let in_turn = if overlap { 1 } else { nemesis.len() };
        let times = self.times(self.notices_of(&target), in_turn);
        let clients = self.concurrency.map(|it| it.clients(servers));
        let setting = Setting {
            consistency: self.models(&base, &target)?,
            network: self.network.unwrap_or_default(),
            mixed: mixed || self.allow_skips && !nemesis.is_empty(),
            sequel: self.sequel,
            final_restart: self.final_restart_of(&target)?,
            bursts: self.bursts.clone(),
            nemesis,
            concurrency: clients.unwrap_or(workload.clients(servers)),
            rate_per_s: self.rate.unwrap_or(suitable),
            time_limit_ms: millis(times.load),
            asked: self.args(),
            ..base
        };
        let rhythm = FaultTiming {
            fault: times.fault,
            calm: times.calm,
            overlap,
            mixed,
        };
        let plan = draw(
            setting,
            &script.map_or(Timing::Drawn(rhythm), Timing::Written),
        )?;
        targets::build(&plan.setting).map_err(PlanError::Options)?;
        Ok(plan)
    }
}

/// What is harmless is a fact about today's store, so a stored plan has no say in it.
fn take_present_ignore(setting: &mut Setting) {
    let stored = setting
        .custom_workload
        .as_mut()
        .and_then(|workload| workload.grammar.as_mut());
    if let Some(stored) = stored
        && let Ok(mut target) = targets::describe(&setting.target)
        && let Some(present) = target
            .workload
            .remove(&setting.workload)
            .and_then(|workload| workload.grammar)
    {
        stored.ignore = present.ignore;
    }
}

/// A workload's default consistency models.
pub fn claimed(workload: &str) -> Vec<String> {
    let claim = workload_named(workload).map(|kind| (kind.build)().claim());
    let models = claim.map(|claim| claim.consistency).unwrap_or_default();
    models.iter().map(ToString::to_string).collect()
}

/// Makes a target file's path absolute, so that the plan can be run from any directory.
fn absolute(target: &str) -> Result<String, PlanError> {
    if targets::is_built_in(target) {
        return Ok(target.to_owned());
    }
    let path =
        std::path::absolute(target).map_err(|error| PlanError::Options(error.to_string()))?;
    Ok(path.display().to_string())
}

/// Each node runs in a directory of its own, where a relative path would mean another file.
fn absolute_paths(
    paths: &BTreeMap<String, PathBuf>,
) -> Result<BTreeMap<String, PathBuf>, PlanError> {
    let entry = |(name, path): (&String, &PathBuf)| match std::path::absolute(path) {
        Ok(path) => Ok((name.clone(), path)),
        Err(error) => Err(PlanError::Options(format!("the path for {name}: {error}"))),
    };
    paths.iter().map(entry).collect()
}

/// Returns `u64::MAX` on overflow. Plan validation rejects that value later.
fn millis(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}
