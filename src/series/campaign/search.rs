//! Divides a campaign's time among its strategies, and follows up on results.

mod drawing;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use rand::Rng;

use super::classes::{ClassId, Cluster};
use super::crash_points::Rounds;
use super::pruning::Pruning;
use super::repeats::Repeats;
use super::space::{Draft, REPEAT_FACTOR, Space, weight};
use super::swarm::{Swarm, without};
use super::{Campaign, Earlier, Strategy, is_decided};
use crate::backend::RunError;
use crate::faults::corrupt_file::FAMILY as CORRUPT_FILE;
use crate::host::machine::Headroom;
use crate::plan::schedule::PlannedFault;
use crate::runner::faults::FaultRecord;
use crate::seed::Seed;
use crate::series::gate::file::Case;
use crate::series::record::Record;
use crate::series::spec::RunSpec;
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Cause, Exit};
use drawing::Queue;

/// This many single faults come on top of their share. A slow store has time for few runs, and
/// these find the most.
const FIRST_SINGLES: usize = 6;

/// What the crash states of a server take of the machine, relative to the load that they are of.
const SERVER_STATES_COST: f64 = 24.0;

/// After the first finding, this share of the time limit is reserved for shrinking.
const SHRINKING_SHARE: f64 = 0.2;

/// A campaign stops if no operation has succeeded in this many runs. One slow start is not enough.
const FAILED_STARTS_MAX: usize = 3;

/// A campaign stops after this many harness failures in a row, as when the disk is full.
const BROKEN_RUNS_MAX: usize = 10;

/// Runs a campaign while time remains.
pub struct Exploration<'a> {
    pub campaign: &'a mut Campaign,
    pub space: &'a Space,
    pub strategies: &'a [Strategy],
    /// Single faults run with each seed. The first also seeds the other strategies.
    pub seeds: &'a [u64],
    /// How often to go through the swarm's runs and the crash points; `None` until the time is up.
    pub passes: Option<usize>,
    /// Whether to stop at the first finding.
    pub until_fails: bool,
    /// Called after each run.
    pub watch: &'a mut dyn FnMut(&Campaign, &Record) -> Result<(), RunError>,
    /// If set, a run joins those in progress only while the machine has room for it.
    pub headroom: Option<Headroom>,
    pub started: Instant,
    pub time_limit: Duration,
    /// Whether to leave time for shrinking the findings.
    pub shrinks: bool,
}

/// A run that is due or in progress.
struct Attempt {
    /// The position of its combination.
    at: usize,
    case: Case,
    seed: u64,
    is_repeat: bool,
    is_exclusive: bool,
    first_case_of: Option<ClassId>,
    /// `None` unless the search has drawn it.
    draft: Option<Draft>,
    rounds: Option<Rounds>,
    /// The failed combination from which it takes one crash.
    part_of: Option<usize>,
}

struct Search<'a> {
    of: Exploration<'a>,
    /// Each seed with the position of each single fault.
    singles: Box<dyn Iterator<Item = (u64, usize)> + 'a>,
    swarm: Swarm,
    swarms_left: usize,
    /// The classes that still need their first case.
    first_cases: VecDeque<ClassId>,
    /// Those whose first case has had its second try.
    retried: BTreeSet<ClassId>,
    repeats: Repeats,
    /// `None` if the user keeps all data.
    pruning: Option<Pruning>,
    /// The runs that follow up on results. They come first.
    due: VecDeque<Attempt>,
    running: Vec<Attempt>,
    /// The [`cost`] of the runs so far.
    spent: BTreeMap<Queue, f64>,
    /// The cluster sizes with which the target has served, or else how often it has failed to.
    failed_starts: BTreeMap<usize, Option<usize>>,
    broken_in_a_row: usize,
}

impl<'a> Exploration<'a> {
    /// Continues after the `earlier` runs that had the same options.
    pub fn carry_out(self, series: &mut Series, earlier: Earlier) -> Result<Ending, RunError> {
        let (seeds, count) = (self.seeds, self.campaign.combinations.len());
        let singles = seeds
            .iter()
            .flat_map(move |&seed| (0..count).map(move |at| (seed, at)));
        let mut search = Search {
            swarms_left: self.passes.map_or(usize::MAX, |passes| count * passes),
            first_cases: self.campaign.tolerance.first_cases(&self.space.classes),
            retried: BTreeSet::new(),
            repeats: Repeats::default(),
            pruning: (!series.options.keep_data).then(Pruning::default),
            of: self,
            singles: Box::new(singles),
            swarm: Swarm::default(),
            due: VecDeque::new(),
            running: Vec::new(),
            spent: BTreeMap::new(),
            failed_starts: BTreeMap::new(),
            broken_in_a_row: 0,
        };
        search.resume(earlier);
        let ending = series.run(&mut search);
        let combinations = &mut search.of.campaign.combinations;
        combinations.retain(|it| !it.is_drawn() || !it.runs.is_empty());
        ending
    }
}

impl Search<'_> {
    fn resume(&mut self, earlier: Earlier) {
        let space = self.of.space;
        for (at, run) in earlier.adopt(self.of.campaign, space, self.of.strategies) {
            let dir = run.dir.as_ref().map(|dir| RunDir::open(Path::new(dir)));
            let results = dir
                .as_ref()
                .and_then(|dir| Results::read(&dir.results()).ok());
            let combination = &self.of.campaign.combinations[at];
            let plan = combination.case.spec.outline(run.seed);
            if !combination.is_drawn() {
                self.repeat_if_thin(at, &run, results.as_ref());
            }
            let faults = plan.map(|it| it.faults).unwrap_or_default();
            self.learn(at, run, results.as_ref(), &faults);
        }
        self.first_cases = self.of.campaign.tolerance.first_cases(&space.classes);
        let drawn = self.of.campaign.combinations.iter();
        let swarms = drawn
            .clone()
            .filter(|it| it.strategy == Strategy::Swarm)
            .count();
        self.of.campaign.crash_states.turns = drawn
            .clone()
            .filter(|it| it.strategy == Strategy::CrashStates)
            .count();
        let recordings =
            drawn.filter(|it| it.strategy == Strategy::CrashPoints && it.during.is_none());
        let recordings = recordings.count();
        self.swarms_left = self.swarms_left.saturating_sub(swarms);
        self.swarm.skip(space, swarms);
        self.of
            .campaign
            .crash_points
            .resume_after_recordings(recordings);
    }

    /// The seed of the next combination that is added.
    fn next_seed(&self) -> u64 {
        let number = self.of.campaign.combinations.len() as u64;
        Seed(self.of.seeds[0])
            .stream("run", number)
            .random::<u32>()
            .into()
    }

    /// The options that a draft would get as the next combination, if its faults fit together with
    /// that seed.
    fn planned(&self, draft: &Draft) -> Option<RunSpec> {
        let seed = self.next_seed();
        let spec = self.of.space.combination(draft, 0, seed).case.spec;
        spec.outline(seed).is_ok().then_some(spec)
    }

    fn add(&mut self, draft: &Draft, rounds: Option<Rounds>) -> Attempt {
        let (seed, combinations) = (self.next_seed(), &mut self.of.campaign.combinations);
        let (at, number) = (
            combinations.len(),
            combinations.iter().filter(|it| it.is_drawn()).count(),
        );
        combinations.push(self.of.space.combination(draft, number + 1, seed));
        Attempt {
            is_exclusive: draft.is_exclusive,
            draft: Some(draft.clone()),
            ..self.attempt(at, seed, rounds)
        }
    }

    fn attempt(&self, at: usize, seed: u64, rounds: Option<Rounds>) -> Attempt {
        Attempt {
            at,
            case: self.of.campaign.combinations[at].case.clone(),
            seed,
            is_repeat: false,
            is_exclusive: false,
            first_case_of: None,
            draft: None,
            part_of: None,
            rounds,
        }
    }

    /// Queues a run again if it had too few calls, or too little time to start.
    fn repeat_if_thin(&mut self, at: usize, run: &Record, results: Option<&Results>) {
        let Some(setting) = results.map(|results| &results.setting) else {
            return;
        };
        let is_late = results.is_some_and(|it| it.times_ms.ready.is_none()) && !run.is_finding();
        let mut spec = self.of.campaign.combinations[at].case.spec.clone();
        // What the user has chosen stays as it is.
        let given = &self.of.space.given;
        match (run.exit(), run.cause) {
            (Exit::Liveness | Exit::Unknown, _) if is_late && given.recovery_deadline.is_none() => {
                spec.recovery_deadline = Some(setting.recovery_deadline() * REPEAT_FACTOR);
            }
            (
                Exit::Coverage,
                Some(Cause::TooFewReads | Cause::FunctionNeverSucceeded | Cause::OneSideNotCalled),
            ) if given.rate.is_none() => {
                spec.rate = Some(setting.rate_per_s.saturating_mul(REPEAT_FACTOR));
            }
            _ => return,
        }
        self.due.push_back(Attempt {
            case: Case::new(run.case.clone(), spec, &[run.seed]),
            is_repeat: true,
            ..self.attempt(at, run.seed, None)
        });
    }

    /// Adds a run to the campaign. Returns whether it shows a promised symptom in a new activity.
    fn learn(
        &mut self,
        at: usize,
        run: Record,
        results: Option<&Results>,
        faults: &[PlannedFault],
    ) -> bool {
        let (space, campaign) = (self.of.space, &mut *self.of.campaign);
        let combination = &mut campaign.combinations[at];
        let counts = combination.strategy != Strategy::Control;
        let spec = &combination.case.spec;
        let cluster = Cluster {
            topology: &space
                .target
                .topology(spec.nodes.unwrap_or(space.target.nodes.default)),
            options: &spec.options,
        };
        let records = results.map(|it| &it.faults[..]);
        combination.classes = space.classes.of_run(faults, records, &cluster);
        combination.is_promised = combination
            .classes
            .iter()
            .all(|it| space.classes[*it].is_promised);
        if counts {
            campaign
                .tolerance
                .learn(&space.classes, &cluster, (&run, results, faults));
            self.repeats.learn(spec, &run);
        }
        if let Some(results) = results.filter(|_| counts) {
            let failed = self
                .failed_starts
                .entry(results.setting.nodes)
                .or_insert(Some(0));
            *failed = failed.filter(|_| run.ok_ops == 0).map(|failed| failed + 1);
            if is_decided(&run) {
                campaign.exercised.add(&run, results, &space.target.log);
            }
            if let Some(states) = &results.crash_states {
                campaign.crash_states.learn(states);
            }
            if let Some(report) = &results.report {
                campaign.assertions.add(at, report.assertions());
            }
            if combination.strategy == Strategy::CrashPoints {
                campaign
                    .crash_points
                    .learn(space, combination, (&run, results, faults));
            }
        }
        let after_s = self.of.started.elapsed().as_secs_f64();
        let is_new = counts
            && run.is_finding()
            && campaign.findings.add(combination, (&run, results), after_s);
        if !is_new && run.is_finding() {
            campaign.crash_points.note_repeat(combination);
        }
        combination.runs.push(run);
        campaign.answer();
        is_new && campaign.combinations[at].is_promised
    }

    /// Tries a sequence again without the class that it is the first to be blamed on. If it still
    /// fails, the blame moves to the milder faults.
    fn contrast(&mut self, at: usize, draft: &Draft, run: &Record) {
        let campaign = &*self.of.campaign;
        let class = campaign.findings.first_blamed_by(run);
        let milder = class.and_then(|class| without(self.of.space, draft, class));
        let milder = milder.filter(|it| self.planned(it).is_some());
        if let Some(draft) = milder.filter(|_| campaign.combinations[at].during.is_none()) {
            let attempt = self.add(&draft, None);
            self.due.push_back(attempt);
        }
    }

    /// Tries each crash of a failed run by itself, until one of them fails too.
    fn separate(&mut self, at: usize, rounds: &Rounds, results: &Results) {
        let is_crash = |it: &&FaultRecord| it.when.is_some() || it.family == CORRUPT_FILE.name;
        let triggers = results.faults.iter().filter(is_crash);
        let fired = rounds
            .apart()
            .zip(triggers)
            .filter(|(_, fault)| fault.was_injected());
        for (alone, _) in fired.filter(|_| rounds.crashes.len() > 1) {
            let attempt = self.add(&alone.written(), None);
            let part_of = Some(at);
            self.due.push_back(Attempt { part_of, ..attempt });
        }
    }
}

/// A run's seconds of load, weighted by how much of the machine it takes.
fn cost(spec: &RunSpec) -> f64 {
    weight(spec.rate.unwrap_or_default()) * spec.time_limit.unwrap_or_default().as_secs_f64()
}

impl Source for Search<'_> {
    fn next(&mut self) -> Option<Job> {
        let running = self.running.len();
        let is_taken = self.running.iter().any(|it| it.is_exclusive);
        let headroom = self.of.headroom.as_mut();
        if headroom.is_some_and(|it| is_taken || !it.has_room(running)) {
            return None;
        }
        // The parts of a run take turns, because one that fails makes the others needless.
        let is_free = |due: &Attempt| {
            let mut running = self.running.iter();
            due.part_of.is_none() || running.all(|it| it.part_of != due.part_of)
        };
        let due = self.due.iter().position(is_free);
        let attempt = due
            .and_then(|at| self.due.remove(at))
            .or_else(|| self.draw())?;
        self.of.headroom.iter_mut().for_each(Headroom::note_start);
        let queue = match self.of.campaign.combinations[attempt.at].strategy {
            Strategy::Swarm if attempt.first_case_of.is_some() => Queue::FirstCases,
            Strategy::Swarm => Queue::Swarm,
            Strategy::Single | Strategy::Control => Queue::Singles,
            Strategy::CrashPoints => Queue::CrashPoints,
            Strategy::CrashStates => Queue::CrashStates,
        };
        let factor = match queue {
            Queue::CrashPoints => self.of.campaign.crash_points.staleness(),
            // For a library, nothing finds more. For a server, each state costs a start.
            Queue::CrashStates if self.of.space.target.is_library() => 0.0,
            Queue::CrashStates => SERVER_STATES_COST,
            Queue::Singles if attempt.at < FIRST_SINGLES && attempt.seed == self.of.seeds[0] => 0.0,
            _ => 1.0,
        };
        *self.spent.entry(queue).or_default() += cost(&attempt.case.spec) * factor;
        let job = attempt.case.job(attempt.seed);
        self.running.push(attempt);
        Some(job)
    }

    fn take(&mut self, ran: Ran) -> Next {
        let is_its = |it: &Attempt| (&it.case.name, it.seed) == (&ran.record.case, ran.record.seed);
        let at = self.running.iter().position(is_its);
        let attempt = self.running.remove(at.expect("each run was started"));
        if ran.is_interrupted() {
            return Ok(ControlFlow::Continue(()));
        }
        let (run, judged) = (ran.record, ran.judged.and_then(Result::ok));
        let results = judged.as_ref().map(|judged| &judged.results);
        let faults = &match &judged {
            Some(judged) => judged.plan.faults.clone(),
            None => attempt
                .case
                .spec
                .outline(run.seed)
                .map_or(Vec::new(), |it| it.faults),
        };
        if !attempt.is_repeat
            && self.of.campaign.combinations[attempt.at].strategy != Strategy::Control
        {
            self.repeat_if_thin(attempt.at, &run, results);
        }
        if run.is_finding() && attempt.part_of.is_some() {
            self.due.retain(|other| other.part_of != attempt.part_of);
        }
        if self.learn(attempt.at, run.clone(), results, faults)
            && let Some((rounds, results)) = attempt.rounds.zip(results)
        {
            self.separate(attempt.at, &rounds, results);
        }
        if let Some(draft) = attempt.draft.as_ref().filter(|_| run.is_finding()) {
            self.contrast(attempt.at, draft, &run);
        }
        self.retry_if_untested(attempt.first_case_of);
        let campaign = &mut *self.of.campaign;
        self.pruning
            .iter_mut()
            .for_each(|it| it.after(&run, campaign));
        (self.of.watch)(campaign, &run)?;
        if self.of.until_fails && campaign.findings.has_promised() {
            return Ok(ControlFlow::Break(()));
        }
        self.broken_in_a_row = if run.harness.is_empty() { 0 } else { self.broken_in_a_row + 1 };
        if self.broken_in_a_row == BROKEN_RUNS_MAX {
            let note = format!(
                "Stopped: {BROKEN_RUNS_MAX} runs in a row failed. {}",
                run.problem()
            );
            campaign.notes.insert(note);
            return Ok(ControlFlow::Break(()));
        }
        // The first runs double as a smoke test, so no separate probe is needed. A failure may well
        // come sooner than the success of an earlier run.
        let is_waiting = self.due.iter().chain(&self.running).any(|it| it.is_repeat);
        let has_failed =
            campaign.runs().count() >= FAILED_STARTS_MAX && (attempt.is_repeat || !is_waiting);
        let has_served = campaign.runs().any(|run| run.ok_ops > 0);
        if run.harness.is_empty() && !has_failed || has_served || at != Some(0) {
            return Ok(ControlFlow::Continue(()));
        }
        let note = "Stopped: no operation succeeded. Try `faultbench probe`.";
        campaign.notes.insert(note.to_owned());
        Ok(ControlFlow::Break(()))
    }

    fn needs_order(&self) -> bool {
        false
    }

    /// Assumes that the next run takes no longer than nine in ten of those that passed.
    fn deadline(&self) -> Deadline {
        let shrinks = self.of.shrinks && self.of.campaign.findings.has_promised();
        let share = if shrinks { 1.0 - SHRINKING_SHARE } else { 1.0 };
        let passed = self
            .of
            .campaign
            .runs()
            .filter(|run| run.exit() == Exit::Valid);
        let mut times = Vec::from_iter(passed.map(|run| run.seconds));
        times.sort_by(f64::total_cmp);
        let longest = times.get(times.len() * 9 / 10).unwrap_or(&0.0);
        let seconds = share * self.of.time_limit.as_secs_f64() - longest;
        Deadline::ToStart(self.of.started + Duration::from_secs_f64(seconds.max(0.0)))
    }
}
