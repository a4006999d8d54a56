//! Divides a campaign's time among its strategies, and follows up on results.

mod drawing;
mod learning;
mod replays;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use rand::Rng;

use super::classes::ClassId;
use super::crash_points::Rounds;
use super::pruning::Pruning;
use super::repeats::Repeats;
use super::space::{Draft, REPEAT_FACTOR, Space, weight};
use super::swarm::{Swarm, without};
use super::{Campaign, Earlier, Strategy, Worker};
use crate::backend::RunError;
use crate::faults::corrupt_file::FAMILY as CORRUPT_FILE;
use crate::host::machine::Headroom;
use crate::plan::Plan;
use crate::runner::faults::FaultRecord;
use crate::seed::Seed;
use crate::series::gate::file::Case;
use crate::series::record::Record;
use crate::series::spec::RunSpec;
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use crate::verdict::results::Results;
use crate::verdict::{Cause, Exit};
use drawing::Queue;
use learning::Seen;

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
    pub worker: Worker,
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
    /// Runs in place of the plan that its options make.
    plan: Option<Plan>,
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
    singles_begun: usize,
    /// How long the campaign had searched before it was resumed.
    earlier_s: f64,
}

impl<'a> Exploration<'a> {
    /// Continues after the `earlier` runs that had the same options.
    pub fn carry_out(self, series: &mut Series, earlier: Earlier) -> Result<Ending, RunError> {
        let mut search = self.search();
        search.pruning = (!series.options.keep_data).then(Pruning::default);
        search.resume(earlier);
        (0..search.of.campaign.earlier.len()).for_each(|at| search.replay(at));
        let ending = series.run(&mut search);
        let leaves_time = search.will_shrink() && matches!(ending, Ok(Ending::TimeIsUp));
        let campaign = search.of.campaign;
        campaign
            .combinations
            .retain(|it| !it.is_drawn() || !it.runs.is_empty());
        if leaves_time {
            let percent = 100.0 * SHRINKING_SHARE;
            campaign.stopped = Some(format!(
                "the last {percent} % of --time-limit are for shrinking."
            ));
        }
        ending
    }

    /// Takes in the runs of shards, and makes none.
    pub fn sum_up(self, shards: Earlier) {
        self.search().resume(Earlier {
            is_final: true,
            ..shards
        });
    }

    fn search(self) -> Search<'a> {
        let all = &self.campaign.combinations;
        let count = all.len();
        let shard = self.campaign.shard;
        let mut order = Vec::from_iter(0..count);
        order.sort_by_key(|at| self.campaign.memory.tries_of(&all[*at].case.name));
        let singles = self
            .seeds
            .iter()
            .flat_map(move |&seed| order.clone().into_iter().map(move |at| (seed, at)));
        let singles = singles.skip(shard.position(0)).step_by(shard.count());
        Search {
            swarms_left: self.passes.map_or(usize::MAX, |passes| {
                (count * passes).div_ceil(shard.count())
            }),
            first_cases: VecDeque::new(),
            singles_begun: 0,
            earlier_s: 0.0,
            retried: BTreeSet::new(),
            repeats: Repeats::default(),
            pruning: None,
            of: self,
            singles: Box::new(singles),
            swarm: Swarm::default(),
            due: VecDeque::new(),
            running: Vec::new(),
            spent: BTreeMap::new(),
            failed_starts: BTreeMap::new(),
            broken_in_a_row: 0,
        }
    }
}

impl Search<'_> {
    fn will_shrink(&self) -> bool {
        self.of.shrinks && self.of.campaign.findings.has_promised()
    }

    fn after_s(&self) -> f64 {
        self.earlier_s + self.of.started.elapsed().as_secs_f64()
    }

    /// The position of a run among those in progress.
    fn position(&self, run: &Record) -> usize {
        let is_its = |it: &Attempt| it.case.name == run.case && it.seed == run.seed;
        self.running
            .iter()
            .position(is_its)
            .expect("each run was started")
    }

    /// Why the search must end after this run. `is_oldest` says that no earlier one is in progress.
    fn reason_to_stop(&mut self, run: &Record, is_repeat: bool, is_oldest: bool) -> Option<String> {
        let campaign = &*self.of.campaign;
        if self.of.until_fails && campaign.findings.has_promised() {
            return Some("--until-fails, at the first finding.".to_owned());
        }
        self.broken_in_a_row = if run.harness.is_empty() { 0 } else { self.broken_in_a_row + 1 };
        if self.broken_in_a_row == BROKEN_RUNS_MAX {
            return Some(format!(
                "{BROKEN_RUNS_MAX} runs in a row failed. {}",
                run.problem()
            ));
        }
        // The first runs double as a smoke test, so no separate probe is needed. A failure may well
        // come sooner than the success of an earlier run.
        let is_waiting = self.due.iter().chain(&self.running).any(|it| it.is_repeat);
        let own = campaign
            .tests()
            .filter(|it| it.replays.is_none())
            .flat_map(|it| &it.runs);
        let has_failed = own.count() >= FAILED_STARTS_MAX && (is_repeat || !is_waiting);
        let has_served = campaign.runs().any(|run| run.ok_ops > 0);
        let is_hopeless = (has_failed || !run.harness.is_empty()) && !has_served && is_oldest;
        is_hopeless.then(|| "no operation succeeded. Try `faultbench probe`.".to_owned())
    }

    /// The seed of the next combination that is added.
    fn next_seed(&self) -> u64 {
        let number = self
            .of
            .campaign
            .shard
            .position(self.of.campaign.combinations.len()) as u64;
        let mut seeds = Seed(self.of.seeds[0]).stream("run", number);
        // The runs of a resumed campaign may have had other positions.
        let drawn = self
            .of
            .campaign
            .combinations
            .iter()
            .filter(|it| it.is_drawn() && it.replays.is_none());
        loop {
            let seed = seeds.random::<u32>().into();
            if !drawn.clone().any(|it| it.case.seeds.has(seed)) {
                return seed;
            }
        }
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
        let number = self.of.campaign.shard.position(number);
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
            plan: None,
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
            // If it starts this time, the settings are not to blame.
            _ if is_late && run.has_exited_at_start() => {}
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
        let mut attempt = due
            .and_then(|at| self.due.remove(at))
            .or_else(|| self.draw())?;
        self.of.headroom.iter_mut().for_each(Headroom::note_start);
        let strategy = self.of.campaign.combinations[attempt.at].strategy;
        let queue = match strategy {
            Strategy::Swarm if attempt.first_case_of.is_some() => Queue::FirstCases,
            Strategy::Swarm => Queue::Swarm,
            Strategy::Replay => Queue::Replays,
            Strategy::Single | Strategy::Control => Queue::Singles,
            Strategy::CrashPoints => Queue::CrashPoints,
            Strategy::Requests => Queue::Requests,
            Strategy::CrashStates => Queue::CrashStates,
        };
        self.singles_begun += usize::from(queue == Queue::Singles);
        let factor = match queue {
            Queue::CrashPoints | Queue::Requests => {
                self.of.campaign.crash_points.of(strategy).staleness()
            }
            // For a library, nothing finds more. For a server, each state costs a start.
            Queue::CrashStates if self.of.space.target.is_library() => 0.0,
            Queue::CrashStates => SERVER_STATES_COST,
            Queue::Singles
                if self.singles_begun <= FIRST_SINGLES && attempt.seed == self.of.seeds[0] =>
            {
                0.0
            }
            _ => 1.0,
        };
        *self.spent.entry(queue).or_default() += cost(&attempt.case.spec) * factor;
        let job = match attempt.plan.take() {
            Some(plan) => Job::drawn(attempt.case.run_id(attempt.seed), |_| Ok(plan)),
            None => attempt.case.job(attempt.seed),
        };
        self.running.push(attempt);
        Some(job)
    }

    fn annotate(&mut self, ran: &mut Ran) {
        let note = self.note(&self.running[self.position(&ran.record)], ran);
        ran.record.campaign = serde_json::to_value(note).ok();
    }

    fn take(&mut self, ran: Ran) -> Next {
        let at = self.position(&ran.record);
        let attempt = self.running.remove(at);
        if ran.is_interrupted() {
            return Ok(ControlFlow::Continue(()));
        }
        let seen = Seen::from(self.note(&attempt, &ran));
        let run = Record {
            campaign: None,
            ..ran.record
        };
        let results = seen.results.as_ref();
        if !attempt.is_repeat
            && self.of.campaign.combinations[attempt.at].strategy != Strategy::Control
        {
            self.repeat_if_thin(attempt.at, &run, results);
        }
        if run.is_finding() && attempt.part_of.is_some() {
            self.due.retain(|other| other.part_of != attempt.part_of);
        }
        if self.learn(attempt.at, run.clone(), &seen)
            && let Some((rounds, results)) = attempt.rounds.zip(results)
        {
            self.separate(attempt.at, &rounds, results);
        }
        self.of.campaign.answer();
        if let Some(earlier) = self.of.campaign.combinations[attempt.at]
            .replays
            .filter(|_| !attempt.is_repeat)
        {
            self.replay(earlier);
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
        self.of.campaign.stopped = self.reason_to_stop(&run, attempt.is_repeat, at == 0);
        Ok(match self.of.campaign.stopped {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        })
    }

    fn needs_order(&self) -> bool {
        false
    }

    /// Assumes that the next run takes no longer than nine in ten of those that passed.
    fn deadline(&self) -> Deadline {
        let share = if self.will_shrink() { 1.0 - SHRINKING_SHARE } else { 1.0 };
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
