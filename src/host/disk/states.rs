//! Derives from a recording the states that a crash could leave after each of its changes.
//!
//! The model allows far too many to try, so each point gets a [`Recipe`] for a few of each
//! [`Shape`]. One of each kind comes before the second of any. A state is made only when it is due.

mod context;
mod fates;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;

use super::image::Image;
use super::model::{Change, CrashState, Entry, Shape};
use super::restore::Restore;
use super::trace::{Conduct, FileOperation, Replay, Trace, write_unseen};
use crate::faults::loss::{LeftBy, Loss, Losses, Reason};
use crate::faults::trigger::Operation;
use crate::text::pattern::file_class;
use context::{Context, Made};
pub(crate) use context::{Outline, PhaseStart};

/// With more unsynced files than this, their classes no longer tell kinds apart.
const TELLING_FILES_MAX: usize = 16;

/// What a disk with unsynced changes gets at each point.
const PARTIAL_SHAPES: [Shape; 5] = [
    Shape::Torn,
    Shape::Torn,
    Shape::Short,
    Shape::AllButOne,
    Shape::OnlyOne,
];

/// How to make a state.
#[derive(Debug, Clone)]
pub struct Recipe {
    /// The number of changes before the crash.
    point: usize,
    pub shape: Shape,
    seed: u64,
    pub after: Option<Arc<FileOperation>>,
    /// The latest time at which a crash leaves this state. The store owes the most then.
    pub at: Instant,
    /// The operation before it, and the class of its file.
    pub(crate) place: Place,
    pub(crate) kind: Kind,
    pub(crate) context: Context,
    /// The number of states of its kind and context that come before it.
    pub rank: usize,
}

pub struct State {
    pub image: Image,
    pub(crate) losses: Losses,
    /// The way to it from what the node saw.
    crash: CrashState,
}

impl State {
    /// The same files, as the result of these losses.
    pub(crate) fn having_lost(&self, all: Vec<Loss>) -> State {
        let left_by = Some(LeftBy::Both);
        State {
            image: self.image.clone(),
            losses: Losses { all, left_by },
            crash: self.crash.clone(),
        }
    }
}

/// See [`States::unseen_writes`].
pub(crate) struct Unseen {
    /// The state that has them, and has lost nothing else.
    pub kept: State,
    pub lost: Vec<Loss>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place(Option<(Operation, Arc<str>)>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Kind {
    place: Place,
    shape: Shape,
    /// The classes of the files that can lose something.
    unsynced: Arc<BTreeSet<Arc<str>>>,
}

/// A part of a kind. There are far fewer of these than of their combinations.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Feature {
    At { place: Place, shape: Shape },
    Unsynced { class: Arc<str>, shape: Shape },
}

impl Kind {
    /// The place comes first.
    pub fn features(&self) -> impl Iterator<Item = Feature> {
        let shape = self.shape;
        let place = self.place.clone();
        let classes = self.unsynced.iter().cloned();
        let unsynced = classes.map(move |class| Feature::Unsynced { class, shape });
        [Feature::At { place, shape }].into_iter().chain(unsynced)
    }
}

pub struct States<'a> {
    pub trace: &'a Trace,
    pub conduct: Conduct,
}

#[derive(Default)]
struct Classes(HashMap<String, Arc<str>>);

impl Classes {
    fn of(&mut self, file: &str) -> Arc<str> {
        let class = self.0.entry(file.to_owned());
        Arc::clone(class.or_insert_with(|| file_class(file).into()))
    }

    fn unsynced(&mut self, replay: &Replay<'_>) -> BTreeSet<Arc<str>> {
        let model = &replay.model;
        let files = (model.unsynced_count() <= TELLING_FILES_MAX).then(|| model.unsynced_files());
        let names = files
            .into_iter()
            .flatten()
            .filter_map(|it| replay.image.name(it));
        names.map(|it| self.of(&it.to_string_lossy())).collect()
    }
}

fn restored(replay: &Replay<'_>, state: CrashState) -> State {
    let mut image = replay.image.clone();
    let Ok(losses) = image.restore(state.clone());
    State {
        image,
        losses,
        crash: state,
    }
}

impl States<'_> {
    /// The states of crashes within a time, in the order in which to try them. Some are equal.
    pub fn derive(&self, within: Range<Instant>, rng: &mut ChaCha8Rng) -> Vec<Recipe> {
        self.derive_in(&[], within, rng)
    }

    /// Like [`Self::derive`]. States in different phases are of different kinds.
    pub(crate) fn derive_in(
        &self,
        phases: &[PhaseStart],
        within: Range<Instant>,
        rng: &mut ChaCha8Rng,
    ) -> Vec<Recipe> {
        let steps = &self.trace.steps;
        let cut = self.trace.cut.as_ref();
        let end = cut.map_or(within.end, |it| it.at.min(within.end));
        let [first, last] =
            [within.start, end].map(|time| steps.partition_point(|it| it.at < time));
        let mut replay = self.trace.replay(self.conduct.clone());
        let mut classes = Classes::default();
        let mut recipes = Vec::new();
        let mut after = None;
        let mut made = Vec::<Made>::new();
        for point in 1..=last {
            if let Some(it) = replay.step() {
                let place = Place(Some((it.operation, classes.of(&it.file))));
                made.push(Made { point, place });
                after = Some(Arc::new(it));
            }
            let next = steps.get(point).filter(|_| point < last);
            let shapes = self.shapes(&replay, next.map(|it| &it.change));
            if point < first || shapes.is_empty() {
                continue;
            }
            let place = made.last().map(|it| it.place.clone()).unwrap_or_default();
            let unsynced = Arc::new(classes.unsynced(&replay));
            let until = if replay.is_about_to_sync() { steps.get(point - 1) } else { next };
            recipes.extend(shapes.into_iter().map(|shape| Recipe {
                point,
                shape,
                seed: rng.random(),
                after: after.clone(),
                at: until.map_or(end, |it| it.at.max(within.start)),
                place: place.clone(),
                kind: Kind {
                    place: place.clone(),
                    shape,
                    unsynced: if shape == Shape::All { Arc::default() } else { unsynced.clone() },
                },
                context: Context::default(),
                rank: 0,
            }));
        }
        context::add(&mut recipes, &made, phases);
        by_turns(recipes, rng)
    }

    /// Leaves out the states that the next point has too, when the store owes more.
    fn shapes(&self, replay: &Replay<'_>, next: Option<&Change>) -> Vec<Shape> {
        let is_last_chance = replay.is_about_to_sync() || next.is_none_or(Change::is_sync);
        let mut shapes = match next {
            // The model cannot undo a change that was written back at once.
            Some(Change::WriteBack(_)) => return Vec::new(),
            Some(Change::Close(_) | Change::Touch(_)) if !is_last_chance => return Vec::new(),
            Some(Change::Sync(_) | Change::SyncDirectory(_) | Change::SyncAll) => Vec::new(),
            _ => vec![Shape::All],
        };
        if replay.model.is_dirty() && !self.conduct.are_kills {
            shapes.extend(PARTIAL_SHAPES);
            shapes.extend(is_last_chance.then_some(Shape::Nothing));
        }
        shapes
    }

    /// Makes the states one by one with one replay, and so in the order of their points.
    pub fn make<'a>(&'a self, recipes: &'a [Recipe]) -> impl Iterator<Item = (&'a Recipe, State)> {
        let mut order = Vec::from_iter(recipes);
        order.sort_by_key(|it| it.point);
        let mut replay = self.trace.replay(self.conduct.clone());
        order.into_iter().map(move |recipe| {
            let state = self.advance(&mut replay, recipe);
            (recipe, restored(&replay, state))
        })
    }

    /// The state at the recipe's point, in another shape.
    pub(crate) fn shaped(&self, recipe: &Recipe, shape: Shape) -> State {
        let mut replay = self.trace.replay(self.conduct.clone());
        let state = self.advance(
            &mut replay,
            &Recipe {
                shape,
                ..recipe.clone()
            },
        );
        restored(&replay, state)
    }

    /// See [`Trace::unseen`].
    pub(crate) fn unseen_writes(
        &self,
        recipe: &Recipe,
        answered: Option<Instant>,
    ) -> Option<Unseen> {
        let mut mapped = self
            .trace
            .unseen(recipe.point, recipe.at, answered)
            .peekable();
        mapped.peek()?;
        let mut kept = self.shaped(recipe, Shape::All);
        let bytes = write_unseen(mapped, &mut kept.image);
        let lost = Vec::from_iter(bytes.into_iter().map(|(file, bytes)| Loss {
            file,
            bytes,
            reason: Reason::NotSynced,
        }));
        (!lost.is_empty()).then_some(Unseen { kept, lost })
    }

    /// The last flush of mapped pages before the recipe's point, if the disk has since seen only
    /// those pages and syncs. The files at the point are then what the node had at the flush.
    pub(crate) fn flush_before(&self, recipe: &Recipe) -> Option<Range<Instant>> {
        let steps = &self.trace.steps[..recipe.point];
        let flush = self.trace.flushes.iter().rfind(|it| it.end <= recipe.at)?;
        let mut since = steps.iter().rev().take_while(|it| it.at >= flush.start);
        since
            .all(|it| it.change.is_sync() || it.is_mapped && it.at <= flush.end)
            .then(|| flush.clone())
    }

    /// The state as it would be if these classes of file had been synced, and with `names` all
    /// directories.
    pub fn sparing(&self, recipe: &Recipe, classes: &[String], names: bool) -> State {
        let mut replay = self.trace.replay(self.conduct.clone());
        let mut state = self.advance(&mut replay, recipe);
        let is_spared = |file| {
            replay
                .class_of(file)
                .is_some_and(|it| classes.contains(&it))
        };
        state.files.retain(|it| !is_spared(it.file));
        state.undone.retain(|it| match it {
            Entry::Attribute { inode, .. } => !is_spared(*inode),
            _ => !names,
        });
        restored(&replay, state)
    }

    /// The state at the recipe's point in which only this class of file loses, and all it can.
    pub(crate) fn losing_only(&self, recipe: &Recipe, class: &str) -> State {
        let mut replay = self.trace.replay(self.conduct.clone());
        let clean = Recipe {
            shape: Shape::Nothing,
            ..recipe.clone()
        };
        let mut state = self.advance(&mut replay, &clean);
        let is_it = |file| replay.class_of(file).is_some_and(|it| it == class);
        state.files.retain(|it| is_it(it.file));
        state
            .undone
            .retain(|it| matches!(it, Entry::Attribute { inode, .. } if is_it(*inode)));
        restored(&replay, state)
    }

    fn advance(&self, replay: &mut Replay<'_>, recipe: &Recipe) -> CrashState {
        while replay.done < recipe.point {
            replay.step();
        }
        let classes = &self.conduct.remedies.whole;
        let mut whole = Vec::new();
        if !classes.is_empty() && recipe.shape != Shape::Nothing {
            whole = replay.model.unsynced_files();
            whole.retain(|it| replay.class_of(*it).is_some_and(|it| classes.contains(&it)));
        }
        recipe.shape.crash(&replay.model, recipe.seed, &whole)
    }
}

fn by_turns(mut all: Vec<Recipe>, rng: &mut ChaCha8Rng) -> Vec<Recipe> {
    all.shuffle(rng);
    let mut counts = BTreeMap::<(Kind, Context), usize>::new();
    for recipe in &mut all {
        let count = counts
            .entry((recipe.kind.clone(), recipe.context.clone()))
            .or_default();
        recipe.rank = *count;
        *count += 1;
    }
    all.sort_by_key(|it| it.rank);
    all
}

#[cfg(test)]
impl Recipe {
    /// Of a crash after a write to this file.
    pub(crate) fn example(file: &str, shape: Shape) -> Recipe {
        let place = Place(Some((Operation::Write, file.into())));
        Recipe {
            point: 0,
            shape,
            seed: 0,
            after: None,
            at: Instant::now(),
            kind: Kind {
                place: place.clone(),
                shape,
                unsynced: Arc::default(),
            },
            place,
            context: Context::default(),
            rank: 0,
        }
    }
}

#[cfg(test)]
mod tests;
