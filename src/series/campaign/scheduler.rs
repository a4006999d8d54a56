//! Makes the runs that `picking` chooses, while time remains.

mod backlog;
mod learning;
mod needs;
mod picking;
mod pruning;
pub(super) mod resume;
pub(super) mod shrinking;
mod time;
pub(super) mod unfinished;

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;
use rand::RngExt;

use super::cases::space::{Draft, Space};
use super::ledger::Ledger;
use super::{Campaign, Strategy};
use crate::backend::RunError;
use crate::host::machine::Headroom;
use crate::plan::Plan;
use crate::seed::Seed;
use crate::series::gate::file::Case;
use crate::series::judge::{Contrast, Need, Removal};
use crate::series::record::Record;
use crate::series::reruns::{self, Change};
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use learning::Seen;
use picking::Single;
use pruning::Pruning;
use resume::{Earlier, Worker};
use time::{SHRINKING_SHARE, TimeLeft};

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
    /// Runs in place of the plan that its options make.
    plan: Option<Plan>,
    /// The faults to leave out of either plan.
    without: Vec<Removal>,
    /// The faults of the run that it repeats.
    like: Vec<crate::series::judge::Fault>,
    contrast: Option<Contrast>,
}

pub(super) struct Search<'a> {
    of: Exploration<'a>,
    /// The time since this process began.
    elapsed: Box<dyn Fn() -> Duration + 'a>,
    /// A run was left out for lack of time, so no other is drawn.
    is_time_up: bool,
    /// Whether a failure waits to be shrunk, and the time for shrinking could be enough.
    has_unshrunk: bool,
    /// Whether this process has begun a run.
    has_begun: bool,
    /// What the judge has asked for, and has got or is about to get.
    met: BTreeSet<Need>,
    /// The last line of its journal.
    last: Option<Record>,
    ledger: Ledger,
    /// The single faults that have not had their turn.
    singles: Box<dyn Iterator<Item = Single> + 'a>,
    /// `None` if the user keeps all data.
    pruning: Option<Pruning>,
    /// The runs that an earlier process has left unfinished.
    due: VecDeque<Attempt>,
    running: Vec<Attempt>,
    broken_in_a_row: usize,
    /// How long the campaign had searched before it was resumed.
    earlier_s: f64,
}

impl<'a> Exploration<'a> {
    /// Continues after the `earlier` runs that had the same options.
    pub fn carry_out(self, series: &mut Series, earlier: Earlier) -> Result<Ending, RunError> {
        let started = self.started;
        let mut search = self.search(earlier, move || started.elapsed());
        search.pruning = (!series.options.keep_data).then(Pruning::default);
        let ending = series.run(&mut search)?;
        search
            .last_line(ending)
            .iter()
            .try_for_each(|it| series.append(it))?;
        Ok(search.end(ending))
    }

    /// Takes in the runs of shards, and makes none.
    pub fn sum_up(self, mut shards: Earlier) {
        shards.is_final = true;
        self.campaign.is_merged = true;
        self.campaign.interrupted_shards = shards.interrupted_shards();
        self.search(shards, || Duration::ZERO);
    }

    pub(super) fn search(
        self,
        earlier: Earlier,
        elapsed: impl Fn() -> Duration + 'a,
    ) -> Search<'a> {
        let all = &self.campaign.combinations;
        let shard = self.campaign.shard;
        let mut order = Vec::from_iter(0..all.len());
        sort_few(&mut order, |at| {
            self.campaign.memory.tries_of(&all[*at].case.name)
        });
        for fault in self.campaign.required.iter().rev() {
            let has_it =
                |at: &usize| all[*at].strategy == Strategy::Single && all[*at].has_family(fault);
            if let Some(first) = order.iter().position(has_it) {
                order[..=first].rotate_right(1);
            }
        }
        let singles = self
            .seeds
            .iter()
            .flat_map(move |&seed| order.clone().into_iter().map(move |at| Single { at, seed }));
        let singles = singles.skip(shard.position(0)).step_by(shard.count());
        let mut search = Search {
            elapsed: Box::new(elapsed),
            is_time_up: false,
            has_unshrunk: false,
            has_begun: false,
            met: BTreeSet::new(),
            last: earlier.journal.last().cloned(),
            ledger: Ledger::default(),
            earlier_s: 0.0,
            pruning: None,
            of: self,
            singles: Box::new(singles),
            due: VecDeque::new(),
            running: Vec::new(),
            broken_in_a_row: 0,
        };
        search.go_on_from(earlier);
        search
    }
}

impl Search<'_> {
    /// Takes the ending of the series, which knows only the end of the overtime.
    pub(super) fn end(self, ending: Ending) -> Ending {
        let is_late = self.is_time_up
            || self.has_cluster_states_left()
            || self.of.passes.is_none()
                && self.time_left() < TimeLeft::Enough
                && !self.of.campaign.has_named_faults;
        let is_time_up = ending == Ending::Finished && is_late && !self.of.campaign.has_ended_early;
        if is_time_up && !self.has_begun {
            let why = "--time-limit is too short for the next run. Continue with --resume and a \
                       longer limit.";
            self.of.campaign.stopped = Some(why.to_owned());
        } else if is_time_up && self.will_shrink() {
            let percent = 100.0 * SHRINKING_SHARE;
            self.of.campaign.stopped = Some(format!(
                "the last {percent} % of --time-limit are for shrinking."
            ));
        }
        let combinations = &mut self.of.campaign.combinations;
        combinations.retain(|it| !it.is_drawn() || !it.runs.is_empty());
        if is_time_up { Ending::TimeIsUp } else { ending }
    }

    fn prune(&mut self, run: &Record) {
        if let Some(pruning) = &mut self.pruning {
            pruning.after(run, self.of.campaign);
        }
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
            return Some("--until-fails ends the search at the first finding.".to_owned());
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
        let is_due = |it: &Need| matches!(it, Need::Retry { .. }) && !self.met.contains(it);
        let is_waiting = self.running.iter().any(|it| it.is_repeat)
            || campaign.judgement.needs.iter().any(is_due);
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

    /// Whether the faults of a draft fit together with the next seed.
    fn fits(&self, draft: &Draft) -> bool {
        let seed = self.next_seed();
        let spec = self.of.space.combination(draft, 0, seed).case.spec;
        spec.outline(seed).is_ok()
    }

    /// The number in the name of the next combination that is drawn.
    fn next_number(&self) -> usize {
        let campaign = &*self.of.campaign;
        let drawn = campaign.combinations.iter().filter(|it| it.is_drawn());
        campaign.shard.position(drawn.count()) + 1
    }

    fn add(&mut self, draft: &Draft) -> Attempt {
        let seed = self.next_seed();
        let combination = self.of.space.combination(draft, self.next_number(), seed);
        let at = self.of.campaign.combinations.len();
        self.of.campaign.combinations.push(combination);
        self.attempt(at, seed)
    }

    fn attempt(&self, at: usize, seed: u64) -> Attempt {
        Attempt {
            at,
            case: self.of.campaign.combinations[at].case.clone(),
            seed,
            is_repeat: false,
            without: Vec::new(),
            like: Vec::new(),
            contrast: None,
            plan: None,
        }
    }
}

impl Source for Search<'_> {
    fn next(&mut self) -> Option<Job> {
        let running = self.running.len();
        let headroom = self.of.headroom.as_mut();
        if headroom.is_some_and(|it| !it.has_room(running)) {
            return None;
        }
        let has_only_reruns = self.running.iter().all(|it| it.contrast.is_some());
        let mut attempt = self
            .next_attempt()
            .or_else(|| self.confirmation(has_only_reruns))?;
        self.of.headroom.iter_mut().for_each(Headroom::note_start);
        let path = &self.of.campaign.combinations[attempt.at].picked;
        self.ledger.begin(attempt.at, path);
        let plan = attempt.plan.take();
        let spec = attempt.case.spec.clone();
        let without = std::mem::take(&mut attempt.without);
        let like = std::mem::take(&mut attempt.like);
        let job = Job::drawn(attempt.case.run_id(attempt.seed), move |seed| {
            let plan = plan.map_or_else(|| spec.plan(seed), Ok)?;
            Ok(reruns::plan(plan, &like, Change::Without(&without)))
        });
        self.running.push(attempt);
        self.has_begun = true;
        Some(job)
    }

    fn annotate(&mut self, ran: &mut Ran) {
        let attempt = &self.running[self.position(&ran.record)];
        let note = self.note(attempt, ran);
        ran.record.contrast.clone_from(&attempt.contrast);
        ran.record.campaign = serde_json::to_value(note).ok();
    }

    fn take(&mut self, ran: Ran) -> Next {
        let at = self.position(&ran.record);
        let attempt = self.running.remove(at);
        if ran.is_void() {
            self.note_unfinished(&attempt);
            self.ledger.end(attempt.at, 0.0, false);
            self.prune(&ran.record);
            return Ok(ControlFlow::Continue(()));
        }
        self.of
            .campaign
            .unfinished
            .retain(|it| !it.is(&attempt.case.name, attempt.seed));
        let seen = Seen::from(self.note(&attempt, &ran));
        self.last = Some(ran.record.clone());
        let run = Record {
            campaign: None,
            ..ran.record
        };
        self.learn(attempt.at, run.clone(), &seen);
        self.of.campaign.judge();
        self.settle(attempt.at, &run, &seen);
        let campaign = &*self.of.campaign;
        let share = self.of.time_limit.mul_f64(SHRINKING_SHARE);
        let mut unshrunk = shrinking::unshrunk(campaign).into_iter();
        self.has_unshrunk =
            !campaign.worth_shrinking().is_empty() || unshrunk.any(|failed| failed.fits(share));
        self.prune(&run);
        (self.of.watch)(self.of.campaign, &run)?;
        self.of.campaign.stopped = self.reason_to_stop(&run, attempt.is_repeat, at == 0);
        self.of.campaign.has_ended_early = self.of.campaign.stopped.is_some();
        Ok(match self.of.campaign.stopped {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        })
    }

    fn deadline(&self) -> Deadline {
        self.ends()
    }

    fn needs_order(&self) -> bool {
        false
    }
}
