//! Tells apart the crashes after one operation by what goes on around it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Instant;

use super::{Place, Recipe};
use crate::faults::trigger::{LOAD, Operation};
use crate::host::disk::model::Shape;
use crate::text::names::Name;

/// An operation is rare if the commonest one comes this many times as often.
const RARE_FACTOR: usize = 8;

/// A phase lasts until the next one begins. The first is the load.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PhaseStart {
    pub at: Instant,
    pub name: Name,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Context {
    /// `None` for the load.
    pub phase: Option<Name>,
    /// For a common operation, the rare one that it follows at once.
    after_rare: Option<Place>,
    /// A rename usually puts new data in force.
    pub is_before_rename: bool,
}

/// A kind of state as reports count it, whatever exactly it loses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Outline {
    pub context: Context,
    /// `None` just after a rare operation, where it is chance which common one comes first.
    place: Option<Place>,
    pub can_lose: bool,
}

/// An operation of a recording.
pub(super) struct Made {
    /// The number of changes up to and with it.
    pub point: usize,
    pub place: Place,
}

/// Gives each recipe its context. `made` is in the order of its points.
pub(super) fn add(recipes: &mut [Recipe], made: &[Made], phases: &[PhaseStart]) {
    let mut counts = BTreeMap::<&Place, usize>::new();
    for it in made {
        *counts.entry(&it.place).or_default() += 1;
    }
    let most = counts.values().copied().max().unwrap_or_default();
    let is_rare = |place: &Place| counts.get(place).is_none_or(|it| it * RARE_FACTOR <= most);
    for recipe in recipes {
        let done = made.partition_point(|it| it.point <= recipe.point);
        let before = done.checked_sub(2).map(|it| &made[it].place);
        let next = made.get(done).and_then(|it| it.place.0.as_ref());
        let phase = phases.iter().rfind(|it| it.at <= recipe.at);
        recipe.context = Context {
            phase: phase.map(|it| it.name),
            after_rare: (before.filter(|it| is_rare(it) && !is_rare(&recipe.place))).cloned(),
            is_before_rename: next.is_some_and(|(operation, _)| *operation == Operation::Rename),
        };
    }
}

impl Recipe {
    pub(crate) fn outline(&self) -> Outline {
        Outline {
            context: self.context.clone(),
            place: (self.context.after_rare.is_none()).then(|| self.place.clone()),
            can_lose: self.shape != Shape::All,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some((operation, files)) => write!(f, "{operation}:{}", files.escape_debug()),
            None => f.write_str("nothing"),
        }
    }
}

impl fmt::Display for Outline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let context = &self.context;
        let crash = if self.can_lose { "power cut" } else { "kill" };
        write!(f, "{}: {crash} after ", context.phase.unwrap_or(LOAD))?;
        if let Some(rare) = &context.after_rare {
            write!(f, "{rare} and ")?;
        }
        let next = if context.is_before_rename { ", before a rename" } else { "" };
        match &self.place {
            Some(place) => write!(f, "{place}{next}"),
            None => write!(f, "a common operation{next}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_common_operation_is_a_new_kind_after_a_rare_one_and_before_a_rename() {
        let start = Instant::now();
        let at = |point: usize| start + Duration::from_secs(point as u64);
        let mut places = vec![(Operation::Write, "log"); 20];
        places[5] = (Operation::Create, "tmp");
        places[9] = (Operation::Rename, "tmp");
        let made = Vec::from_iter((1..).zip(places).map(|(point, (operation, file))| Made {
            point,
            place: Place(Some((operation, file.into()))),
        }));
        let mut recipes = [3, 7, 9, 15].map(|point| Recipe {
            point,
            at: at(point),
            ..Recipe::example("log", Shape::All)
        });
        let phase = PhaseStart {
            at: at(12),
            name: "replace",
        };
        add(&mut recipes, &made, &[phase]);
        assert_eq!(
            recipes.map(|it| it.outline().to_string()),
            [
                "load: kill after write:log",
                "load: kill after create:tmp and a common operation",
                "load: kill after write:log, before a rename",
                "replace: kill after write:log",
            ]
        );
    }
}
