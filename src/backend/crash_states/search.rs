//! Goes through the states of a recording. After a failure, it goes on without that one's cause.

mod controls;
mod members;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{Duration, Instant, SystemTime};

use faultbench_checkers::history::sorting::sort_few;
use rand_chacha::ChaCha8Rng;

use super::account::{Account, Crash, are_alike};
use super::agenda::Agenda;
use super::found::Found;
use super::snapshot::{Traces, Victim};
use super::story::Story;
use super::trial::{Depth, Failure, Problem, Trials, Tried};
use super::{Recording, kept};
use crate::faults::crash_states::{FAMILY, Flaw, SEQUEL, StatesTried, Variant};
use crate::host::disk::{Conduct, PhaseStart, Recipe, Rules, Shape, State, States, Trace};
use crate::runner::Taken;
use crate::runner::faults::FaultRecord;
use crate::seed::Seed;
use crate::topology::node::NodeId;
use crate::verdict::analysis::Examples;
use controls::Control;

/// One replay of the recording makes at first this many states, and at last this many.
const STATES_PER_REPLAY_MIN: usize = 16;
const STATES_PER_REPLAY_MAX: usize = 512;
/// Each failure costs several new processes.
const FAILURES_MAX: u64 = 48;
/// The failures that take the whole recovery deadline.
const HANGS_MAX: u32 = 3;
/// The states that are tried of one recovery; fewer if each needs a process.
const STATES_OF_RECOVERY: usize = 12;
const SLOW_STATES_OF_RECOVERY: usize = 4;
/// The commonest numbers of writes in a commit that are reported.
const COMMIT_SIZES_MAX: usize = 3;
/// A search gets this long even if its time limit has passed during the load.
const TIME_MIN: Duration = Duration::from_secs(5);
const UNSEEN_WRITES: &str = "some crash states got no verdict, because the recording does not show \
    when the store wrote through its memory map; `--nemesis kill` tests such a store";

/// A disk's changes, and the calls beside them.
#[derive(Clone)]
pub struct Recorded<'a> {
    pub victim: Victim<'a>,
    pub trace: &'a Trace,
    pub story: &'a Story,
    /// The crashes come within this.
    pub time: Range<Instant>,
    /// The node was down then, and has recovered from these very files.
    down: Option<Instant>,
    /// When the load ended, if the crashes go on in a sequel.
    sequel: Option<Instant>,
}

pub struct Search<'a> {
    of: &'a Recording,
    faults: Vec<FaultRecord>,
    pub trials: Trials<'a>,
    pub tally: StatesTried,
    /// One for each flaw and symptom.
    pub found: Vec<Found>,
    agenda: Agenda,
    /// See [`Recorded::down`].
    control: Option<Control>,
    hangs: u32,
    attempts: u32,
    until: Option<SystemTime>,
    rng: ChaCha8Rng,
}

/// The states in which every write survives, in the order of their times.
fn kills_among(recipes: &[Recipe]) -> Vec<Recipe> {
    let mut kills = Vec::from_iter(recipes.iter().filter(|it| it.shape == Shape::All).cloned());
    sort_few(&mut kills, |it| it.at);
    kills
}

impl<'a> Recorded<'a> {
    /// The load of a run, and the sequel of a lone node.
    pub fn new(
        traces: &'a Traces,
        story: &'a Story,
        load: Range<Instant>,
        sequel: &Taken,
    ) -> Recorded<'a> {
        let victim = traces.victim(NodeId(0));
        let sequel_end = victim.among.is_none().then(|| story.at(sequel.end_ns));
        Recorded {
            victim,
            trace: traces.of(victim.node),
            story,
            time: load.start..load.end.max(sequel_end.unwrap_or(load.end)),
            down: sequel.down_ns.last().map(|it| story.at(*it)),
            sequel: sequel_end.map(|_| load.end),
        }
    }

    fn crash(&self, states: &'a States<'a>, recipe: &'a Recipe, kills: &'a [Recipe]) -> Crash<'a> {
        Crash {
            victim: self.victim,
            states,
            recipe,
            kills: &kills[..kills.partition_point(|it| it.at < recipe.at)],
            before: self.story,
            depth: Depth::Plain,
        }
    }

    /// Those of all nodes.
    fn traces(&self) -> impl Iterator<Item = &Trace> {
        let peers = self.victim.among.into_iter().flat_map(Traces::all);
        peers.chain([self.trace])
    }
}

impl<'a> Search<'a> {
    pub fn new(of: &'a Recording, trials: Trials<'a>, faults: Vec<FaultRecord>) -> Search<'a> {
        Search {
            of,
            faults,
            trials,
            tally: StatesTried::default(),
            found: Vec::new(),
            agenda: Agenda::default(),
            control: None,
            hangs: 0,
            attempts: 0,
            until: of.until.map(|it| it.max(SystemTime::now() + TIME_MIN)),
            rng: Seed(of.plan.setting.seed).stream("crash-states", 0),
        }
    }

    pub async fn carry_out(&mut self, run: &Recorded<'_>) -> Result<(), String> {
        kept::try_again(
            self.of,
            run.story,
            &mut self.trials,
            &mut self.found,
            &mut self.tally,
        )
        .await?;
        let first = run.story.first_update(&*self.trials.workload);
        let has_writes = run.traces().any(|it| it.has_writes(&run.time));
        let first = first.filter(|it| *it < run.time.end && has_writes);
        let Some(first) = first.filter(|_| self.found.is_empty()) else {
            return Ok(());
        };
        let run = &Recorded {
            time: first..run.time.end,
            ..*run
        };
        let doubt = self.note_recording(run);
        let began = Instant::now();
        match run.victim.among {
            Some(traces) => self.go_through_members(run, traces).await?,
            None => self.go_through(run).await?,
        }
        self.tally.took_ms = began.elapsed().as_millis() as u64;
        if self.of.asked.variant == Variant::Controls && self.found.is_empty() && !self.is_over() {
            self.try_controls(run).await?;
        }
        self.trials.doubt = self.trials.doubt.take().or(doubt);
        Ok(())
    }

    /// Returns why it is too short for a pass, if it is.
    fn note_recording(&mut self, run: &Recorded<'_>) -> Option<String> {
        let commits = run.story.acknowledgments(&*self.trials.workload);
        self.tally.commit_writes = run.trace.commonest_writes(&commits, COMMIT_SIZES_MAX);
        let cut = run.traces().flat_map(|it| &it.cut).min_by_key(|it| it.at);
        if cut.is_none_or(|it| Some(it.at) > run.down) {
            self.keep_copy(run);
        }
        let cut = cut.filter(|it| it.at < run.time.end)?;
        let warning = format!("the recording of the disk ended early: {}", cut.why);
        self.tally.warnings.push(warning.clone());
        self.tally.ended_early = true;
        let half = run.time.start + (run.time.end - run.time.start) / 2;
        (cut.at < half).then(|| format!("{warning}; lower --rate or --time-limit"))
    }

    fn conduct(&self) -> Conduct {
        let variant = self.of.asked.variant;
        Conduct {
            rules: Rules {
                is_strict: variant == Variant::Strict,
                is_first: self.of.plan.setting.disk_model.is_first(),
            },
            ignored: None,
            are_kills: variant == Variant::Kills,
            remedies: self.agenda.remedies.clone(),
        }
    }

    /// Ask this only if there is more to try.
    fn is_time_up(&mut self) -> bool {
        if !self.tally.ran_out_of_time && self.until.is_some_and(|it| SystemTime::now() >= it) {
            self.tally.ran_out_of_time = true;
            self.tally
                .warnings
                .push("--time-limit has ended the search of crash states".to_owned());
        }
        self.tally.ran_out_of_time
    }

    /// Shrinking asks only whether the run still fails.
    fn is_over(&mut self) -> bool {
        let is_violation = |it: &Found| matches!(it.failure.problem, Problem::Violation);
        self.trials.doubt.is_some()
            || self.tally.failed >= FAILURES_MAX
            || self.hangs >= HANGS_MAX
            || self.of.limits.examples == Examples::Unseen && self.found.iter().any(is_violation)
            || self.is_time_up()
    }

    /// All states, one of each kind before the second of any.
    fn derive(&mut self, states: &States<'_>, recorded: &Recorded<'_>) -> Vec<Recipe> {
        let is_first_crash = recorded.story.crashes.is_empty();
        let faults = self.faults.iter();
        let faults =
            faults.filter(|it| is_first_crash && it.family != FAMILY.name && it.observed());
        let mut phases = Vec::from_iter(faults.filter_map(|it| {
            Some(PhaseStart {
                at: recorded.story.at(it.begin_ns?),
                name: it.family,
            })
        }));
        phases.extend(recorded.sequel.map(|at| PhaseStart { at, name: SEQUEL }));
        sort_few(&mut phases, |it| it.at);
        let mut recipes = states.derive_in(&phases, recorded.time.clone(), &mut self.rng);
        recipes.retain(|it| recorded.victim.can_crash(it));
        for first in recipes.iter().filter(|it| is_first_crash && it.rank == 0) {
            self.tally.note_kind(first.outline().to_string(), false);
        }
        recipes
    }

    /// The states to try, in order.
    fn pick(&mut self, mut recipes: Vec<Recipe>, recorded: &Recorded<'_>) -> Vec<Recipe> {
        if recorded.story.crashes.is_empty() {
            let mut kinds = BTreeSet::new();
            let (firsts, others): (Vec<_>, Vec<_>) = recipes
                .into_iter()
                .partition(|it| kinds.insert(it.outline()));
            recipes = firsts;
            self.tally.distinct = self.tally.tried + (recipes.len() + others.len()) as u64;
            let is_tried =
                |it: &Recipe| self.tally.kinds.get(&it.outline().to_string()) == Some(&true);
            recipes.retain(|it| !self.of.asked.is_by_kind || !is_tried(it));
            recipes.extend(others.into_iter().filter(|_| !self.of.asked.is_by_kind));
            // The next compaction may well cover up what an error or a kill has done.
            let aftermaths = recorded.story.aftermaths();
            let is_near = |it: &Recipe| aftermaths.iter().any(|time| time.contains(&it.at));
            sort_few(&mut recipes, |it| {
                !(is_near(it) && matches!(it.shape, Shape::All | Shape::Nothing))
            });
            tracing::info!(states = recipes.len(), "crash states derived");
        } else {
            // After the last update, the store has the most to lose.
            let last = recipes.iter().map(|it| it.at).max();
            sort_few(&mut recipes, |it| Some(it.at) != last);
            recipes.truncate(if self.trials.is_slow() {
                SLOW_STATES_OF_RECOVERY
            } else {
                STATES_OF_RECOVERY
            });
            self.tally.distinct += recipes.len() as u64;
        }
        recipes
    }

    async fn go_through(&mut self, recorded: &Recorded<'_>) -> Result<(), String> {
        let acknowledgments = recorded.story.acknowledgments(&*self.trials.workload);
        'remedied: loop {
            let states = States {
                trace: recorded.trace,
                conduct: self.conduct(),
            };
            let recipes = self.derive(&states, recorded);
            let kills = kills_among(&recipes);
            let recipes = self.pick(recipes, recorded);
            let mut rest = &recipes[..];
            let mut size = STATES_PER_REPLAY_MIN;
            while !rest.is_empty() {
                let budget = self.of.asked.states_max.saturating_sub(self.attempts) as usize;
                let some =
                    rest.split_off(..size.min(budget.max(STATES_PER_REPLAY_MIN)).min(rest.len()));
                size = STATES_PER_REPLAY_MAX.min(2 * size);
                for (recipe, state) in states.make(some.unwrap_or_default()) {
                    if self.attempts >= self.of.asked.states_max || self.is_over() {
                        self.tally.ended_early |= self.attempts < self.of.asked.states_max;
                        return Ok(());
                    }
                    let owed = acknowledgments.partition_point(|it| *it < recipe.at);
                    let mut crash = recorded.crash(&states, recipe, &kills);
                    self.visit(&mut crash, &state, owed).await?;
                    if self.agenda.remedies != states.conduct.remedies {
                        continue 'remedied;
                    }
                }
            }
            return Ok(());
        }
    }

    /// Tries a state, unless that would show nothing new. `owed` counts the acknowledged updates.
    async fn visit(
        &mut self,
        crash: &mut Crash<'_>,
        state: &State,
        owed: usize,
    ) -> Result<(), String> {
        let is_second = !crash.before.crashes.is_empty();
        if self.agenda.is_given_up(crash.recipe) {
            self.tally.ended_early = true;
            return Ok(());
        }
        let owed = if is_second { usize::MAX } else { owed };
        let earlier = self.agenda.note(state.image.digest(), owed);
        self.tally.distinct -= u64::from(earlier.is_some());
        if earlier >= Some(owed) && !is_second {
            (self.tally).note_kind(crash.recipe.outline().to_string(), true);
            return Ok(());
        }
        if !is_second {
            crash.depth = self
                .agenda
                .depth(crash.recipe, &state.losses, self.trials.is_slow());
        }
        self.attempts += 1;
        self.examine(crash, state, earlier.is_none()).await
    }

    /// Gives a state its verdict. `is_new` says that no equal one was counted.
    async fn examine(
        &mut self,
        crash: &mut Crash<'_>,
        state: &State,
        is_new: bool,
    ) -> Result<(), String> {
        let is_second = !crash.before.crashes.is_empty();
        let has_sequel = ![Depth::Plain, Depth::Reads].contains(&crash.depth);
        let began = Instant::now();
        let mut tried = crash.try_on(&mut self.trials, state).await?;
        let took = began.elapsed();
        let (mut mapped, mut cure) = (None, None);
        if let Tried::Failed(failure) = &tried {
            self.hangs += u32::from(took >= self.of.plan.setting.recovery_deadline());
            cure = crash
                .peers_lack_mapped(&mut self.trials, state, failure)
                .await?;
            if cure.is_none() && state.losses.all.is_empty() {
                mapped = crash.lacks_mapped(&mut self.trials, failure).await?;
            }
        }
        let of_kill = mapped.take_if(|_| self.of.asked.variant == Variant::Kills);
        if let Some(cures) = cure.or(of_kill.map(|it| it.cures)) {
            tried = if cures { Tried::Passed(None) } else { Tried::Undecided };
            if !cures && !self.tally.warnings.iter().any(|it| it == UNSEEN_WRITES) {
                self.tally.warnings.push(UNSEEN_WRITES.to_owned());
            }
        }
        let is_decided = !matches!(tried, Tried::Undecided);
        let tally = &mut self.tally;
        tally.undecided += u64::from(!is_decided);
        if is_new && is_decided {
            tally.tried += 1;
            tally.of_second_crashes += u64::from(is_second);
            tally.with_sequel += u64::from(has_sequel);
        }
        if !is_second {
            tally.note_kind(crash.recipe.outline().to_string(), is_decided);
        }
        tally.sequels_took_ms += u64::from(has_sequel) * took.as_millis() as u64;
        match tried {
            Tried::Passed(Some(it)) => {
                let recovery = Recorded {
                    victim: crash.victim,
                    trace: &it.trace,
                    story: &it.story,
                    time: it.time.clone(),
                    down: None,
                    sequel: None,
                };
                Box::pin(self.go_through(&recovery)).await
            }
            Tried::Failed(failure) => match mapped {
                None => self.explain(*failure, crash, state).await,
                // Only a power cut leaves this state, and its story must say so.
                Some(it) => Box::pin(self.examine(crash, &state.having_lost(it.lost), false)).await,
            },
            _ => Ok(()),
        }
    }

    async fn explain(
        &mut self,
        failure: Failure,
        crash: &mut Crash<'_>,
        state: &State,
    ) -> Result<(), String> {
        if self.tally.failed == 0 && !self.is_copy_sound(&failure).await? {
            return Ok(());
        }
        self.tally.failed += 1;
        // To explain a failure of a cluster takes as long as to try many other kinds.
        let is_known = |it: &Found| are_alike(&it.failure.symptoms, &failure.symptoms);
        let mut known = self.found.iter().filter(|it| is_known(it));
        if crash.victim.among.is_some()
            && known.any(|it| it.needs_only_kills() || !state.losses.all.is_empty())
        {
            return Ok(());
        }
        crash.depth = if crash.depth == Depth::Recorded { Depth::Reopened } else { crash.depth };
        let symptoms = failure.symptoms.clone();
        let is_violation = matches!(failure.problem, Problem::Violation);
        // An interrupt must not lose the failure.
        self.found.push(self.found_in(failure, crash, state));
        if let Some(kill) = crash
            .earlier_kill(&mut self.trials, state, &symptoms)
            .await?
        {
            self.found.pop();
            self.found
                .push(self.found_in(kill.failure, &kill.crash, &kill.state));
            let account = self.account_for_last(&kill.crash, &kill.state).await?;
            self.agenda.give_up(crash.recipe);
            self.agenda.go_on_without(&account, kill.crash.recipe);
            return Ok(());
        }
        let account = self.account_for_last(crash, state).await?;
        self.agenda.go_on_without(&account, crash.recipe);
        // The remedy would hide that the file which the store refuses can also lose data.
        if let Some(Flaw::Unsynced(class)) = account.flaw.filter(|_| !is_violation) {
            let state = crash.states.losing_only(crash.recipe, &class);
            if let Tried::Failed(worse) = crash.try_on(&mut self.trials, &state).await?
                && matches!(worse.problem, Problem::Violation)
            {
                self.found.push(self.found_in(*worse, crash, &state));
                self.account_for_last(crash, &state).await?;
            }
        }
        Ok(())
    }

    /// Drops the last failure if an earlier one has its flaw and its symptom.
    async fn account_for_last(
        &mut self,
        crash: &Crash<'_>,
        state: &State,
    ) -> Result<Account, String> {
        let last = self.found.len() - 1;
        let failure = &self.found[last].failure;
        let account = crash.account(&mut self.trials, state, failure).await?;
        let is_same = |it: &Found| {
            it.account.flaw == account.flaw && are_alike(&it.failure.symptoms, &failure.symptoms)
        };
        if self.found[..last].iter().any(is_same) {
            self.found.pop();
        } else {
            self.found[last].account = account.clone();
        }
        Ok(account)
    }

    fn found_in(&self, failure: Failure, crash: &Crash<'_>, state: &State) -> Found {
        Found {
            failure,
            snapshot: crash.snapshot(state),
            account: Account::default(),
            story: crash.story(state),
            depth: crash.depth,
            planned: self.trials.planned,
            faults: self.faults.clone(),
            operations: crash.states.last_operations(crash.recipe, state),
        }
    }
}
