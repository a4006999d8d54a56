//! A fault at one class of events, in one activity.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{MISSES_MAX, NTH_MAX};
use crate::faults::request::Request;
use crate::faults::selector::{NodeSelector, Part};
use crate::faults::trigger::{Event, LOAD};
use crate::plan::schedule::PlannedFault;
use crate::series::campaign::Strategy;
use crate::series::campaign::classes::ClassId;
use crate::topology::Topology;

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
    pub(in super::super) class: ClassId,
    /// It is more likely than others of its class to reveal a bug.
    #[serde(skip)]
    pub(super) is_telling: bool,
    /// How often it was drawn, including the runs in progress.
    #[serde(skip)]
    pub(super) drawn: u32,
    /// Its count in one stretch of the activity, by the rate of calls.
    #[serde(skip)]
    pub(super) counts: BTreeMap<u32, u32>,
    /// The number of activities that have its event.
    #[serde(skip)]
    pub(super) activities: usize,
    /// It was seen in a run without stress settings.
    #[serde(skip)]
    pub(super) is_plain: bool,
}

/// What the points of one run have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Activity {
    pub(super) workload: Option<String>,
    pub(super) class: ClassId,
    pub(super) alone: bool,
    pub(super) role: Option<String>,
    pub(super) during: String,
    pub(super) on_leader: Option<bool>,
}

impl CrashPoint {
    pub fn strategy(&self) -> Strategy {
        if self.event.request().is_some() {
            Strategy::Requests
        } else {
            Strategy::CrashPoints
        }
    }

    pub(super) fn activity(&self) -> Activity {
        Activity {
            workload: self.workload.clone(),
            class: self.class,
            alone: self.alone,
            role: self.role.clone(),
            during: self.during.clone(),
            on_leader: self.on_leader,
        }
    }

    /// What later campaigns know it by.
    pub(in super::super) fn name(&self) -> String {
        let victim =
            self.on_leader.map_or(
                "",
                |it| if it { " on the leader" } else { " on a follower" },
            );
        let nodes = if self.alone { "alone" } else { self.role.as_deref().unwrap_or("cluster") };
        let to = self
            .to
            .as_ref()
            .map_or(String::new(), |it| format!(">{it}"));
        let workload = self
            .workload
            .as_ref()
            .map_or(String::new(), |it| format!(" of {it}"));
        format!(
            "{nodes}{to}, {}{workload}: {}{victim} when {}",
            self.during, self.fault, self.event
        )
    }

    pub(in super::super) fn is_untried(&self) -> bool {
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

    /// Most bugs on requests need one of a few faults under load, so these come before all else.
    pub(super) fn is_urgent(&self) -> bool {
        self.strategy() == Strategy::Requests
            && self.is_telling
            && self.is_new()
            && self.during == LOAD
    }

    pub(super) fn count(&self) -> u32 {
        self.counts.values().copied().max().unwrap_or(1)
    }

    /// Lower is sooner. An operation that repeats happens in many states, and so gets more crashes.
    pub(super) fn wear(&self) -> f64 {
        let states = 1.0 + f64::from(self.count().min(NTH_MAX)).log2();
        f64::from(self.drawn + 4 * (self.failures + self.misses)) / states
    }
}
