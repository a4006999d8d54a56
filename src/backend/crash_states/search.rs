//! Goes through the states of a recording. Some of them get further updates and a second crash.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::time::Instant;

use rand_chacha::ChaCha8Rng;

use super::story::Story;
use super::trial::{Failure, Problem, Trials, Tried};
use super::{Recording, account};
use crate::faults::crash_states::{StatesTried, Variant};
use crate::host::disk::{Conduct, Image, Recipe, Shape, State, States, Trace};
use crate::seed::Seed;
use crate::verdict::Symptom;

/// The number of states in memory at once.
const STATES_PER_REPLAY: usize = 512;
/// A violation ends the search at once. Any other failure may hide one, but costs new processes.
/// So a shape is given up after this many, and the others go on.
const FAILURES_PER_SHAPE_MAX: u32 = 8;
/// Kills have only one shape.
const FAILURES_OF_KILLS_MAX: u32 = 40;
/// The failures that take the whole recovery deadline. Each counts as [`FAILURES_PER_SHAPE_MAX`].
const HANGS_MAX: u32 = 4;
/// Of this many states, at most one has its recovery recorded. That costs two new processes.
const STATES_PER_RECOVERY: usize = 200;
/// The same, for the first state of each kind.
const FIRSTS_PER_RECOVERY: usize = 8;
/// The states that are tried of one recovery; fewer if each needs a process.
const STATES_OF_RECOVERY: usize = 12;
const SLOW_STATES_OF_RECOVERY: usize = 4;

pub struct Found {
    pub failure: Failure,
    pub image: Image,
}

pub struct Search<'a> {
    of: &'a Recording,
    pub trials: Trials<'a>,
    pub tally: StatesTried,
    pub found: Option<Found>,
    /// Those of all states that failed.
    pub symptoms: Vec<Symptom>,
    /// For each shape, the part of its budget that is used up.
    failures: BTreeMap<Shape, u32>,
    hangs: u32,
    attempts: u32,
    /// The digests of the states that were derived, and of those with a verdict.
    derived: HashSet<u64>,
    tried: HashSet<u64>,
    rng: ChaCha8Rng,
}

impl<'a> Search<'a> {
    pub fn new(of: &'a Recording, trials: Trials<'a>) -> Search<'a> {
        Search {
            of,
            trials,
            tally: StatesTried::default(),
            found: None,
            symptoms: Vec::new(),
            failures: BTreeMap::new(),
            hangs: 0,
            attempts: 0,
            derived: HashSet::new(),
            tried: HashSet::new(),
            rng: Seed(of.setting.seed).stream("crash-states", 0),
        }
    }

    pub async fn carry_out(
        &mut self,
        trace: &Trace,
        story: &Story,
        load: Range<Instant>,
    ) -> Result<(), String> {
        let first = story
            .first_update(&*self.trials.workload)
            .filter(|it| *it < load.end && trace.has_writes(&load));
        let Some(load) = first.map(|first| first..load.end) else {
            return Ok(());
        };
        let began = Instant::now();
        self.go_through(trace, story, load.clone()).await?;
        self.tally.took_ms = began.elapsed().as_millis() as u64;
        if self.of.asked.variant == Variant::Controls && self.found.is_none() {
            self.trials.retire();
            let of_real_states = self.trials.stray_failure.take();
            for class in trace.synced(&load) {
                let states = States {
                    trace,
                    conduct: Conduct {
                        strict_names: false,
                        ignored: Some(class.clone()),
                    },
                };
                let is_caught = self.is_caught(&states, story, load.clone()).await?;
                self.tally.controls.insert(class, is_caught);
            }
            self.trials.retire();
            self.trials.stray_failure = of_real_states;
        }
        Ok(())
    }

    fn is_over(&self) -> bool {
        self.attempts >= self.of.asked.states_max
            || self.hangs >= HANGS_MAX
            || self
                .found
                .as_ref()
                .is_some_and(|it| matches!(it.failure.problem, Problem::Violation))
    }

    /// The states to try, in order.
    fn recipes(&mut self, states: &States<'_>, story: &Story, time: Range<Instant>) -> Vec<Recipe> {
        let is_second = !story.crashes.is_empty();
        let mut recipes = match self.of.asked.variant {
            Variant::Kills => states.derive_shaped(&[Shape::All], time, &mut self.rng),
            _ => states.derive(time, &mut self.rng),
        };
        tracing::info!(distinct = recipes.len(), is_second, "crash states derived");
        self.derived.extend(recipes.iter().map(|it| it.digest));
        self.tally.distinct = self.derived.len() as u64;
        if is_second {
            // After the last update, the store has the most to lose.
            let last = recipes.iter().map(|it| it.at).max();
            recipes.sort_by_key(|it| Some(it.at) != last);
            recipes.truncate(if self.trials.is_slow() {
                SLOW_STATES_OF_RECOVERY
            } else {
                STATES_OF_RECOVERY
            });
        } else {
            // The next compaction may well cover up what an error or a kill has done.
            let aftermaths = story.aftermaths();
            let is_near = |it: &Recipe| aftermaths.iter().any(|time| time.contains(&it.at));
            recipes.sort_by_key(|it| {
                !(is_near(it) && matches!(it.shape, Shape::All | Shape::Nothing))
            });
        }
        recipes
    }

    async fn go_through(
        &mut self,
        trace: &Trace,
        story: &Story,
        time: Range<Instant>,
    ) -> Result<(), String> {
        let is_second = !story.crashes.is_empty();
        let conduct = Conduct {
            strict_names: self.of.asked.variant == Variant::Strict,
            ignored: None,
        };
        let states = States { trace, conduct };
        self.tally.ended_early |= trace.cut.as_ref().is_some_and(|it| it.at < time.end);
        let are_kills = self.of.asked.variant == Variant::Kills;
        let recipes = self.recipes(&states, story, time);
        let failures_max = if are_kills { FAILURES_OF_KILLS_MAX } else { FAILURES_PER_SHAPE_MAX };
        let mut since_recovery = FIRSTS_PER_RECOVERY - 2;
        for some in recipes.chunks(STATES_PER_REPLAY) {
            for (recipe, state) in some.iter().zip(states.make(some)) {
                if self.is_over() {
                    self.tally.ended_early |= self.attempts < self.of.asked.states_max;
                    return Ok(());
                }
                // No power cut keeps what a failed sync has dropped, but a kill does.
                if are_kills && !state.losses.is_empty() {
                    continue;
                }
                if self.failures.get(&recipe.shape) >= Some(&failures_max) {
                    self.tally.ended_early = true;
                    continue;
                }
                since_recovery += 1;
                let is_early = recipe.rank == 0 || self.trials.is_slow();
                let is_due = since_recovery
                    >= if is_early { FIRSTS_PER_RECOVERY } else { STATES_PER_RECOVERY };
                // A recovery has the most to repair after a torn write.
                let is_torn = !matches!(recipe.shape, Shape::All | Shape::Nothing);
                let goes_on = !is_second
                    && is_due
                    && (is_torn || are_kills || since_recovery >= STATES_PER_RECOVERY);
                since_recovery *= usize::from(!goes_on);
                let crash = account::Crash {
                    states: &states,
                    recipe,
                    before: story,
                    goes_on,
                };
                let began = Instant::now();
                let tried = crash.try_on(&mut self.trials, &state).await?;
                self.count(recipe, &tried, is_second);
                match tried {
                    Tried::Passed(Some(it)) => {
                        Box::pin(self.go_through(&it.trace, &it.story, it.time.clone())).await?
                    }
                    Tried::Failed(failure) => {
                        let has_hung = began.elapsed() >= self.of.setting.recovery_deadline();
                        self.hangs += u32::from(has_hung);
                        *self.failures.entry(recipe.shape).or_default() +=
                            if has_hung { FAILURES_PER_SHAPE_MAX } else { 1 };
                        self.keep(*failure, &crash, &state).await?;
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// The verdict is of the first failure, unless a violation follows it.
    async fn keep(
        &mut self,
        failure: Failure,
        crash: &account::Crash<'_>,
        state: &State,
    ) -> Result<(), String> {
        let is_known = |new: &Symptom| self.symptoms.iter().any(|it| it.has_same_cause(new));
        let is_violation = matches!(failure.problem, Problem::Violation);
        if !is_violation && failure.symptoms.iter().all(is_known) {
            return Ok(());
        }
        let is_first = self.found.is_none();
        if is_first && !is_violation {
            self.trials.check_scratch().await?;
        }
        let symptoms = failure.symptoms.clone();
        self.symptoms.extend_from_slice(&symptoms);
        // An interrupt must not leave what was true only of earlier failures.
        let were_kills = std::mem::take(&mut self.tally.fails_without_loss) || is_first;
        let is_main = is_first || is_violation;
        if is_main {
            let image = state.image.clone();
            self.found = Some(Found { failure, image });
            self.tally.account = None;
        } else if !were_kills {
            return Ok(());
        }
        let account = crash.account(&mut self.trials, state, &symptoms).await?;
        self.tally.fails_without_loss = were_kills && account.fails_without_loss;
        if is_main {
            self.tally.account = Some(account.text);
            self.tally.unsynced = account.unsynced;
        }
        Ok(())
    }

    fn count(&mut self, recipe: &Recipe, tried: &Tried, is_second: bool) {
        self.attempts += 1;
        self.tally.undecided += u64::from(matches!(tried, Tried::Undecided));
        self.tally.failed += u64::from(matches!(tried, Tried::Failed(_)));
        if !matches!(tried, Tried::Undecided) && self.tried.insert(recipe.digest) {
            self.tally.tried += 1;
            self.tally.of_second_crashes += u64::from(is_second);
        }
    }

    /// Whether the store fails on some state of a disk that ignores syncs.
    async fn is_caught(
        &mut self,
        states: &States<'_>,
        story: &Story,
        load: Range<Instant>,
    ) -> Result<bool, String> {
        let mut recipes = states.derive(load, &mut self.rng);
        recipes.retain(|it| it.lacks_ignored);
        recipes.truncate(self.of.asked.states_max as usize);
        for some in recipes.chunks(STATES_PER_REPLAY) {
            for (recipe, state) in some.iter().zip(states.make(some)) {
                let story = story.cut(recipe, &state.losses);
                if matches!(
                    self.trials.read(&state.image, &story).await?,
                    Tried::Failed(_)
                ) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
