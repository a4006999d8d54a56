//! Counts a node's events by their class, and by what the node was doing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use crate::faults::trigger::{LOAD, START_UP};
use crate::text::names::Name;

/// The most classes that are counted in one activity. A store that names its files after keys has
/// any number of them.
pub const CLASSES_MAX: usize = 256;

pub struct Activities<Class> {
    current: Name,
    until: Option<Instant>,
    /// The counts since the current activity began.
    stretch: BTreeMap<Class, u32>,
    highest: BTreeMap<Name, BTreeMap<Class, u32>>,
    /// The classes of the load that have come since the last event that the load lacks; `None` if
    /// this stretch has had no such event.
    since_rare: Option<BTreeSet<Class>>,
    after_rare: BTreeMap<Name, BTreeMap<Class, u32>>,
}

impl<Class> Default for Activities<Class> {
    fn default() -> Self {
        Activities {
            current: START_UP,
            until: None,
            stretch: BTreeMap::new(),
            highest: BTreeMap::new(),
            since_rare: None,
            after_rare: BTreeMap::new(),
        }
    }
}

impl<Class: Ord + Clone> Activities<Class> {
    pub fn count(&mut self, class: Class) {
        if self.until.is_some_and(|until| until <= Instant::now()) {
            self.begin(LOAD);
        }
        if self.stretch.len() < CLASSES_MAX || self.stretch.contains_key(&class) {
            let count = self.stretch.entry(class.clone()).or_default();
            *count = count.saturating_add(1);
            let count = *count;
            self.note_order(class, count);
        }
    }

    fn note_order(&mut self, class: Class, count: u32) {
        let Some(common) = self.highest.get(LOAD).filter(|_| self.current != LOAD) else {
            return;
        };
        if !common.contains_key(&class) {
            self.since_rare = Some(BTreeSet::new());
        } else if (self.since_rare.as_mut()).is_some_and(|it| it.insert(class.clone())) {
            let counts = self.after_rare.entry(self.current).or_default();
            counts.insert(class, count);
        }
    }

    /// For a class of the load, its count when it first followed the activity's last rare event.
    pub fn after_rare(&self, activity: Name, class: &Class) -> Option<u32> {
        self.after_rare.get(activity)?.get(class).copied()
    }

    pub fn begin(&mut self, activity: Name) {
        self.highest();
        self.current = activity;
        self.until = None;
        self.stretch.clear();
        self.since_rare = None;
    }

    /// Does nothing if another activity has begun since.
    pub fn end(&mut self, activity: Name, at: Instant) {
        if self.current == activity {
            self.until = Some(at);
        }
    }

    /// For each activity and class, the highest count in one stretch of that activity.
    pub fn highest(&mut self) -> &BTreeMap<Name, BTreeMap<Class, u32>> {
        let highest = self.highest.entry(self.current).or_default();
        for (class, count) in &self.stretch {
            if highest.len() < CLASSES_MAX || highest.contains_key(class) {
                let known = highest.entry(class.clone()).or_default();
                *known = (*known).max(*count);
            }
        }
        &self.highest
    }
}
