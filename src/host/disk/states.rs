//! Derives from a recording the states that a crash could leave after each of its changes.
//!
//! The model allows far too many to try, so each point gets a few of each [`Shape`]. Equal states
//! count once, and one of each kind comes before the second of any.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::time::Instant;

use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::image::Image;
use super::model::{Change, CrashState, Model};
use super::restore::Restore;
use super::trace::{Conduct, FileOperation, Replay, Trace};
use crate::faults::loss::{Loss, Reason};
use crate::faults::trigger::Operation;
use crate::text::pattern::file_class;

/// Of a longer recording, only some points of each kind are used.
const POINTS_MAX: usize = 4_000;
/// The same if syncs are ignored, which makes each state costly.
const POINTS_OF_CONTROL_MAX: usize = 200;
const POINTS_PER_KIND_MIN: usize = 16;

/// How much of what is not durable survives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shape {
    /// A random part of each change.
    Torn,
    /// Everything but one sector, one file's end, or the latest changes of names.
    AllButOne,
    /// Only one of those.
    OnlyOne,
    Nothing,
    All,
}

const SHAPES: [Shape; 6] = [
    Shape::Torn,
    Shape::Torn,
    Shape::AllButOne,
    Shape::OnlyOne,
    Shape::Nothing,
    Shape::All,
];

/// How to make a state again.
#[derive(Debug, Clone)]
pub struct Recipe {
    /// The number of changes before the crash.
    point: usize,
    pub shape: Shape,
    seed: u64,
    pub after: Option<FileOperation>,
    /// The latest time at which a crash leaves this state. The store owes the most then.
    pub at: Instant,
    pub digest: u64,
    /// It lacks changes of a file whose syncs are ignored.
    pub lacks_ignored: bool,
    /// The number of states of its kind that come before it.
    pub rank: usize,
}

pub struct State {
    pub image: Image,
    pub losses: Vec<Loss>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    point: Option<(Operation, String)>,
    shape: Shape,
    /// The classes of the files that lose something, and whether these were never synced.
    losing: BTreeSet<(String, bool)>,
}

pub struct States<'a> {
    pub trace: &'a Trace,
    pub conduct: Conduct,
}

fn crash(model: &Model, shape: Shape, seed: u64) -> CrashState {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let usual = |n: u64| if matches!(shape, Shape::All | Shape::AllButOne) { n - 1 } else { 0 };
    let mut choices = 0;
    let plain = model.crash(&mut |n| {
        choices += 1;
        if shape == Shape::Torn { super::draw(rng, n) } else { usual(n) }
    });
    if choices == 0 || !matches!(shape, Shape::AllButOne | Shape::OnlyOne) {
        return plain;
    }
    let mut left: i64 = rng.random_range(1..=choices);
    model.crash(&mut |n| {
        left -= 1;
        match shape {
            _ if left != 0 => usual(n),
            Shape::AllButOne => super::draw(rng, n - 1),
            _ => n - 1,
        }
    })
}

fn restored(replay: &Replay<'_>, state: CrashState) -> State {
    let mut image = replay.image.clone();
    let Ok(losses) = image.restore(state);
    State { image, losses }
}

impl States<'_> {
    /// The distinct states of crashes within a time, in the order in which to try them.
    pub fn derive(&self, within: Range<Instant>, rng: &mut ChaCha8Rng) -> Vec<Recipe> {
        self.derive_shaped(&SHAPES, within, rng)
    }

    /// Like [`Self::derive`], for some shapes.
    pub(crate) fn derive_shaped(
        &self,
        shapes: &[Shape],
        within: Range<Instant>,
        rng: &mut ChaCha8Rng,
    ) -> Vec<Recipe> {
        let steps = &self.trace.steps;
        let end = self
            .trace
            .cut
            .as_ref()
            .map_or(within.end, |it| it.at.min(within.end));
        let [first, last] =
            [within.start, end].map(|time| steps.partition_point(|it| it.at < time));
        let most = if self.conduct.ignored.is_some() { POINTS_OF_CONTROL_MAX } else { POINTS_MAX };
        let share = (most as f64 / last.saturating_sub(first) as f64).min(1.0);
        let mut replay = self.trace.replay(self.conduct.clone());
        let mut points_seen = BTreeMap::new();
        let mut found = BTreeMap::new();
        let mut classes = HashMap::new();
        let mut class = |file: &String| {
            classes
                .entry(file.clone())
                .or_insert_with(|| file_class(file))
                .clone()
        };
        let mut after = None;
        for point in 1..=last {
            after = replay.step().or(after);
            let next = steps.get(point);
            let kind = after.as_ref().map(|it| (it.operation, class(&it.file)));
            // The model cannot undo a change that was written back at once.
            if point < first || next.is_some_and(|it| matches!(it.change, Change::WriteBack(_))) {
                continue;
            }
            let seen: &mut usize = points_seen.entry(kind.clone()).or_default();
            *seen += 1;
            if *seen > POINTS_PER_KIND_MIN && point < last && !rng.random_bool(share) {
                continue;
            }
            for &shape in shapes {
                let seed = rng.random();
                let state = restored(&replay, crash(&replay.model, shape, seed));
                let losing = BTreeSet::from_iter(
                    state
                        .losses
                        .iter()
                        .map(|it| (class(&it.file), it.reason == Reason::NeverSynced)),
                );
                let is_ignored = |it: &Loss| it.reason == Reason::SyncIgnored;
                let recipe = Recipe {
                    lacks_ignored: state.losses.iter().any(is_ignored),
                    point,
                    shape,
                    seed,
                    after: after.clone(),
                    at: next.map_or(end, |it| it.at.min(end)),
                    digest: state.image.digest(),
                    rank: 0,
                };
                let kind = Kind {
                    point: kind.clone(),
                    shape,
                    losing,
                };
                found.insert(recipe.digest, (kind, recipe));
            }
        }
        by_turns(found.into_values().collect(), rng)
    }

    /// Makes several states with one replay.
    pub fn make(&self, recipes: &[Recipe]) -> Vec<State> {
        let mut order = Vec::from_iter(recipes.iter().enumerate());
        order.sort_by_key(|(_, it)| it.point);
        let mut replay = self.trace.replay(self.conduct.clone());
        let made = order.into_iter().map(|(at, it)| {
            let state = advance(&mut replay, it);
            (at, restored(&replay, state))
        });
        BTreeMap::from_iter(made).into_values().collect()
    }

    /// The state as it would be if one file had been synced, or else all directories.
    pub fn sparing(&self, recipe: &Recipe, file: Option<&str>) -> State {
        let mut replay = self.trace.replay(self.conduct.clone());
        let mut state = advance(&mut replay, recipe);
        match file {
            Some(file) => state.files.retain(|it| {
                replay
                    .image
                    .name(it.file)
                    .is_none_or(|it| it.as_os_str() != file)
            }),
            None => state.undone.clear(),
        }
        restored(&replay, state)
    }
}

fn advance(replay: &mut Replay<'_>, recipe: &Recipe) -> CrashState {
    while replay.done < recipe.point {
        replay.step();
    }
    crash(&replay.model, recipe.shape, recipe.seed)
}

fn by_turns(mut all: Vec<(Kind, Recipe)>, rng: &mut ChaCha8Rng) -> Vec<Recipe> {
    // Digests differ between runs if the files hold times or random numbers.
    all.sort_by_key(|(_, it)| (it.point, it.seed));
    all.shuffle(rng);
    let mut counts = BTreeMap::<Kind, usize>::new();
    let mut ranked = Vec::from_iter(all.into_iter().map(|(kind, recipe)| {
        let count = counts.entry(kind).or_default();
        *count += 1;
        Recipe {
            rank: *count - 1,
            ..recipe
        }
    }));
    ranked.sort_by_key(|it| it.rank);
    ranked
}

#[cfg(test)]
mod tests;
