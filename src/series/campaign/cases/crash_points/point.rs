//! A fault at one class of events, in one activity.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use crate::faults::corrupt_file;
use crate::faults::effects::Effects;
use crate::faults::request::Request;
use crate::faults::selector::{NodeSelector, Part};
use crate::faults::trigger::{Event, Operation};
use crate::plan::schedule::PlannedFault;
use crate::series::campaign::Strategy;
use crate::series::campaign::cases::classes::ClassId;
use crate::series::campaign::cases::lessons::Absence;
use crate::topology::Topology;

/// A point is given up after this many runs in which its operation did not happen.
const MISSES_MAX: u32 = 2;
/// The highest count at which a repeated operation is picked. A later one may come too late.
const NTH_MAX: u32 = 16;
/// Every other try holds a request this much longer, so that it can outlast a clean-up.
const STRETCH: u64 = 5;
/// An event that a recording had this often will come again soon.
const COMMON_MIN: u32 = 8;
/// The time for other threads to act on an operation that has not happened. The first is for a
/// point's first crash.
const HOLDS_MS: [u64; 5] = [20, 0, 0, 5, 50];
/// How long work goes on between an error and the restart, in the same order. Later work can
/// spread the harm, and can also repair it.
const AFTER_ERROR_MS: [u64; 4] = [100, 20, 300, 800];

#[derive(Debug, Clone, Serialize)]
pub struct CrashPoint {
    /// Whether the node is the only one. Stores take short cuts then.
    pub alone: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// For a request, the role that receives it. `role` sends it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// For a request, the workload that makes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    pub during: String,
    /// The phase that begins on the same node while the operation is held.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) beside: Option<String>,
    /// For damage, this only names the files.
    pub event: Event,
    pub fault: Request,
    /// For damage, whether it hits the leader or a follower.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_leader: Option<bool>,
    /// Whether the crash loses unsynced data.
    pub power: bool,
    pub crashes: u32,
    /// The runs with a finding that crashed here.
    pub failures: u32,
    /// The runs that waited for this point in vain.
    pub misses: u32,
    /// The earlier campaigns that have tried it.
    pub earlier: u32,
    #[serde(skip)]
    pub(crate) class: ClassId,
    /// It is more likely than others of its class to reveal a bug.
    #[serde(skip)]
    pub(super) is_telling: bool,
    /// How often it was drawn, including the runs in progress.
    #[serde(skip)]
    pub(super) drawn: u32,
    /// Its count in one stretch of the activity, by the rate of calls.
    #[serde(skip)]
    pub(super) counts: BTreeMap<u32, u32>,
    /// The count at which it first follows a rare operation.
    #[serde(skip)]
    pub(super) after_rare: Option<u32>,
    /// The load has its event too, and it follows no rare operation here.
    #[serde(skip)]
    pub(super) is_common: bool,
    /// It was seen in a run without stress settings.
    #[serde(skip)]
    pub(super) is_plain: bool,
}

/// One fault at a point.
#[derive(Debug, Clone)]
pub struct Crash {
    pub fault: Request,
    pub event: Event,
    /// The role that receives the request.
    pub to: Option<String>,
    pub is_rare: bool,
    /// How many times longer than usual a request is held.
    pub stretch: u64,
    pub nth: u32,
    pub hold_ms: u64,
    pub after_error_ms: u64,
    /// Picks the node.
    pub node: u8,
}

impl CrashPoint {
    pub fn strategy(&self) -> Strategy {
        if self.event.request().is_some() {
            Strategy::Requests
        } else {
            Strategy::CrashPoints
        }
    }

    pub(super) fn phase(&self) -> String {
        let beside = self.beside.as_ref().map(|it| format!(" beside {it}"));
        self.during.clone() + &beside.unwrap_or_default()
    }

    pub(super) fn needs_absence(&self) -> bool {
        Absence::is_phase(self.beside.as_ref().unwrap_or(&self.during))
    }

    /// After a crash, a node goes through such a phase again, so a round serves several points.
    pub(super) fn shares_rounds(&self) -> bool {
        let cause = Effects::named(&self.during);
        self.strategy() == Strategy::CrashPoints
            && (cause.is_plain_kill() || cause.restarts_empty() || cause.cuts_off())
    }

    fn nodes(&self) -> &str {
        if self.alone { "alone" } else { self.role.as_deref().unwrap_or("cluster") }
    }

    /// The phase, with the workload or the victim if the point has one.
    fn setting(&self) -> [String; 2] {
        let victim = |leads| if leads { " on the leader" } else { " on a follower" };
        let workload = self.workload.as_ref().map(|it| format!(" of {it}"));
        [
            self.phase() + &workload.unwrap_or_default(),
            self.on_leader.map_or("", victim).to_owned(),
        ]
    }

    /// What the points of one run have in common.
    pub(super) fn place(&self) -> String {
        format!("{}, {}", self.nodes(), self.setting().concat())
    }

    /// What later campaigns know it by.
    pub(crate) fn name(&self) -> String {
        let to = self
            .to
            .as_ref()
            .map_or(String::new(), |it| format!(">{it}"));
        let [phase, victim] = self.setting();
        format!(
            "{}{to}, {phase}: {}{victim} when {}",
            self.nodes(),
            self.fault,
            self.event
        )
    }

    pub(crate) fn is_untried(&self) -> bool {
        self.crashes == 0 && self.misses < MISSES_MAX
    }

    /// Whether a fault of a run in this point's activity is at this point.
    pub(super) fn is_at(&self, planned: &PlannedFault, topology: &Topology) -> bool {
        let on = &planned.fault.on;
        let node = planned.nodes().first().copied();
        let role = node.and_then(|it| topology.role_of(it)).map(|it| &*it.name);
        let is_placed = match &planned.when {
            Some(trigger) => trigger.event == self.event && self.on_leader.is_none(),
            None => self.on_leader == Some(*on.inner() == NodeSelector::Part(Part::FirstLeader)),
        };
        let receiver = match on {
            NodeSelector::Links(links) => links.first().and_then(|it| topology.role_of(it.to)),
            _ => None,
        };
        is_placed
            && receiver.map(|it| &it.name) == self.to.as_ref()
            && role
                .or(on.within())
                .is_none_or(|it| self.role.as_deref() == Some(it))
            && self.fault.covers(&planned.fault.action)
    }

    pub(super) fn is_new(&self) -> bool {
        self.drawn == self.misses && self.misses < MISSES_MAX
    }

    /// A point that seldom reveals a bug counts as tried once, and so does a common one.
    pub(super) fn tries(&self) -> u32 {
        self.drawn + u32::from(!self.is_telling) + u32::from(self.is_common)
    }

    /// The least tried first, and among them the rarest. A rename comes early, because it usually
    /// puts new data in force.
    pub(super) fn order(&self) -> impl Ord + use<> {
        let is_rename = matches!(&self.event, Event::File(it) if it.operation == Operation::Rename);
        let count = self.counts.values().copied().max();
        (self.drawn, self.earlier, self.tries(), !is_rename, count)
    }

    /// Its next fault, in a run with this rate of calls.
    pub(super) fn crash(&self, rate: u32, rng: &mut ChaCha8Rng) -> Crash {
        // An operation that comes with the calls is rarer at a lower rate.
        let scaled = |(at, count): (&u32, &u32)| {
            (u64::from(*count) * u64::from(rate.max(at / 4)) / u64::from(*at)) as u32
        };
        let nearest = self.counts.iter().min_by_key(|(at, _)| at.abs_diff(rate));
        let count = nearest.map_or(1, scaled).max(1);
        let is_request = self.fault.effects().is_request_fault();
        let is_http = self.event.request().is_some_and(|it| it.pattern.is_http());
        let nth = match self.is_new() {
            true if self.misses > 0 => 1,
            // The first may be a retry that the last round has caused.
            true if is_http => 1 + u32::from(count >= COMMON_MIN),
            true => {
                (self.after_rare).unwrap_or(rng.random_range(1..=count.min(NTH_MAX).div_ceil(2)))
            }
            false => rng.random_range(1..=count.min(NTH_MAX)),
        };
        let mut one_of = |times_ms: &[u64]| {
            let drawn = times_ms.choose(rng).filter(|_| !self.is_new());
            *drawn.unwrap_or(&times_ms[0])
        };
        Crash {
            hold_ms: if is_request { 0 } else { one_of(&HOLDS_MS) },
            after_error_ms: one_of(&AFTER_ERROR_MS),
            fault: corrupt_file::reseeded(&self.fault, rng.random_range(0..1000)),
            event: self.event.clone(),
            to: self.to.clone(),
            is_rare: count < COMMON_MIN,
            stretch: if is_request && (self.drawn + self.earlier) % 2 == 1 { STRETCH } else { 1 },
            nth,
            node: rng.random(),
        }
    }
}
