//! What the generators know of the runs so far, beyond the ledger.

use std::collections::BTreeSet;

use super::classes::{ClassId, known};
use super::matrix::OptionValue;
use super::space::{Draft, Space};
use crate::faults::effects::{Effects, Links, Members};
use crate::faults::request::Request;
use crate::faults::{HOLD, PARTITION, RESTART};
use crate::plan::burst::Burst;
use crate::series::record::Record;

/// An absence after which a node is far behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Absence {
    /// The calls that the node misses.
    pub calls: u64,
}

impl Absence {
    /// How long the node stays away after the burst, for the calls that are in progress.
    pub const REST_MS: u64 = 200;

    /// The calls of the shortest absence that is worth a run.
    pub const CALLS_MIN: u64 = 400;
    /// How long an absence may take, unless it is known to lead to a snapshot.
    const GUESSED_S_MAX: f64 = 15.0;

    /// Shortens it to what the fastest of these runs would have served in good time.
    pub fn at_pace_of<'a>(self, runs: impl Iterator<Item = &'a Record>) -> Absence {
        let served = runs.map(|run| run.ok_ops as f64 / run.seconds.max(1.0));
        let calls = (Absence::GUESSED_S_MAX * served.fold(0.0, f64::max)) as u64;
        Absence {
            calls: self.calls.min(calls.max(Absence::CALLS_MIN)),
        }
    }

    /// The fault that keeps the node away. After a partition, TCP may wait for as long again before
    /// it sends anything. Packets that were held arrive at once, if the fabric can hold them.
    pub fn fault(space: &Space) -> Request {
        Request::of(if space.allows(HOLD.name) { &HOLD } else { &PARTITION })
    }

    /// Whether this is the phase of a node that returns from an absence.
    pub fn is_phase(during: &str) -> bool {
        Effects::named(during).cuts_off()
    }

    /// Its calls. The node should have left `felt_ms` before, since it may have led.
    pub fn burst(self, at_ms: u64) -> Burst {
        let calls = self.calls;
        Burst { at_ms, calls }
    }
}

#[derive(Default)]
pub struct Lessons {
    /// The workloads that have had no run.
    pub untried: Vec<String>,
    /// The settings to avoid.
    pub settings: BTreeSet<String>,
    /// The classes that cannot be tested, or are not to be tested now.
    pub closed: BTreeSet<ClassId>,
    /// The classes that have no answer yet, the most harmful promised ones first.
    pub untested: Vec<ClassId>,
    /// The classes under which the store has failed.
    pub broken: BTreeSet<ClassId>,
    /// Those of them that fail so often that they would hide what other faults do.
    pub avoided: BTreeSet<ClassId>,
    /// `None` while it is being measured.
    pub absence: Option<Absence>,
}

impl Lessons {
    fn allows(&self, setting: &OptionValue) -> bool {
        !self.settings.contains(&setting.to_string())
    }

    /// A grammar needs faults that make a store read, copy or rewrite its data. A loss of data
    /// would hide what it is there to find, and a clock fault would rule out its tests of expiry.
    pub fn suits(&self, space: &Space, id: ClassId, workload: &str) -> bool {
        let has_grammar = |name: &str| space.target.has_grammar(name);
        if !has_grammar(workload) || space.matrix.workloads.iter().all(|name| has_grammar(name)) {
            return true;
        }
        let class = &space.classes[id];
        let moves_data = class.name == known::MAINTENANCE
            || class.kinds.iter().any(|it| {
                let effects = it.request.effects();
                effects.restarts()
                    || effects.can_harm_data()
                    || effects.links != Links::Intact
                    || effects.members != Members::Unchanged
                    || space.target.defines(it.request.family())
            });
        let loses_data = class.effects.can_harm_data() && self.broken.contains(&id);
        class.is_promised && moves_data && !loses_data
    }

    /// Whether a run that is about one class may also have the faults of another. A class that is
    /// not promised gets none under which the store has failed, which would hide its result.
    pub fn may_help(&self, space: &Space, helper: ClassId, main: ClassId) -> bool {
        let failing = if space.classes[main].is_promised { &self.avoided } else { &self.broken };
        !self.closed.contains(&helper) && (helper == main || !failing.contains(&helper))
    }

    /// Whether the nodes of a cluster may be restarted in a sequel.
    fn allows_sequel(&self, space: &Space, main: ClassId) -> bool {
        let kill = space.classes.named(known::KILL);
        space.classes[kill].is_promised
            && space.target.role.is_empty()
            && space.allows(RESTART.name)
            && self.may_help(space, kill, main)
    }
}

impl Draft {
    /// Adds what a test of this class needs, and takes away what would hide its result.
    #[must_use]
    pub fn testing(mut self, class: ClassId, space: &Space, lessons: &Lessons) -> Draft {
        let own = space.classes[class].setting.as_ref();
        let is_other = |it: &OptionValue| own.is_none_or(|own| own.name != it.name);
        (self.settings).retain(|it| lessons.allows(it) && is_other(it));
        self.settings.extend(own.cloned());
        self.has_sequel = self.nodes > 1 && lessons.allows_sequel(space, class);
        self
    }
}
