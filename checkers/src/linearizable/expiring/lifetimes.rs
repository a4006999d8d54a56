//! When a key may expire, and when it must have. That follows from the store's tolerance, the
//! skew of its clocks, and the times at which it was disturbed.

use serde::{Deserialize, Serialize};

use super::calls::{Call, Calls, End};
use crate::history::events::{HARNESS, LEADER, Timeline};
use crate::history::json;
use crate::history::sorting::sort_by_number;
use crate::{Op, Process};

/// A store that counts whole seconds can be off by one.
const EARLY_NS: i64 = 1_000_000_000;
/// It may also look for expired keys only once a second.
const LATE_NS: i64 = 2_000_000_000;
/// A slower call may have waited for an election, of which the history need show nothing else.
pub const PROMPT_NS_MAX: i64 = 500_000_000;
/// If other calls succeed this close together, a refusal between them is about its own request.
const SERVING_GAP_NS_MAX: i64 = 250_000_000;

/// What a fault, an outage or a change of the leader may do to lifetimes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum AfterFaults {
    /// Nothing. The store compares a key's deadline with its clock whenever the key is used.
    OnTime,
    /// Keys that have expired may stay until the store has been undisturbed for the time `late`.
    Delayed,
    /// Every lifetime may begin again.
    Renewed,
}

/// How exactly a store promises to expire keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Tolerance {
    /// `None` if a key may expire at once.
    pub early_ns: Option<i64>,
    pub late_ns: i64,
    pub after_faults: AfterFaults,
}

impl Default for Tolerance {
    fn default() -> Tolerance {
        Tolerance {
            early_ns: Some(EARLY_NS),
            late_ns: LATE_NS,
            after_faults: AfterFaults::Delayed,
        }
    }
}

impl Tolerance {
    /// The harness's event that has this as its value.
    pub const EVENT: &str = "expiry-tolerance";

    pub(crate) fn is_in(op: &Op) -> bool {
        op.f == Tolerance::EVENT && op.process.client().is_none()
    }
}

/// What a fault may do to any node's wall clock, until it ends.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct ClockSkew {
    pub fault: u64,
    pub since_ns: i64,
    pub offset_ns: i64,
    /// The clock's speed, relative to true time.
    pub rate: f64,
}

impl ClockSkew {
    /// The harness's event that has this as its value.
    pub const EVENT: &str = "clock-skew";
}

/// What the harness and the nemesis have recorded.
#[derive(Default)]
pub(super) struct Events {
    tolerance: Tolerance,
    skews: Vec<ClockSkew>,
    timeline: Timeline,
    leader_changes_ns: Vec<i64>,
    pub unreadable: Option<String>,
}

impl Events {
    pub fn take(&mut self, op: &Op) {
        self.timeline.push(op);
        let value = || json::of(&op.value);
        let read = match &*op.f {
            _ if op.process != Process::Named(HARNESS.into()) => return,
            LEADER => return self.leader_changes_ns.extend(op.time),
            Tolerance::EVENT => Tolerance::deserialize(value()).map(|it| self.tolerance = it),
            ClockSkew::EVENT => ClockSkew::deserialize(value()).map(|it| self.skews.push(it)),
            _ => return,
        };
        if let Err(error) = read {
            let Op { index, f, .. } = op;
            self.unreadable = Some(format!(
                "the `{f}` event at operation {index} is not valid: {error}"
            ));
        }
    }
}

/// From one time up to and including another, in nanoseconds.
type Period = (i64, i64);

pub(super) struct Lifetimes {
    pub tolerance: Tolerance,
    /// Any key may get this lifetime in place of a shorter one. A write in doubt has no response
    /// to say so, and the node that expires a key may have a higher minimum than the one that has
    /// responded.
    pub raised_ttl_ns: i64,
    /// The largest offset that each clock fault has reached.
    skews: Vec<(Period, i64)>,
    /// Sorted and disjoint.
    disturbances: Vec<Period>,
}

/// The calls during which the store may have been unable to expire keys.
fn outages(calls: &Calls) -> impl Iterator<Item = Period> {
    let succeeded = calls.all.iter().filter(|it| it.end == End::Ok);
    let mut successes_ns = Vec::from_iter(succeeded.map(|it| it.completed.ns));
    sort_by_number(&mut successes_ns, |ns| ns.abs_diff(i64::MIN));
    calls.all.iter().filter_map(move |call| {
        let (begin, end) = (call.invoked.ns, call.completed.ns);
        let (before, after) = successes_ns.split_at(successes_ns.partition_point(|it| *it < end));
        let gap_ns = before
            .last()
            .zip(after.first())
            .map(|(last, next)| next.saturating_sub(*last));
        let was_serving = match call.end {
            End::Ok | End::Declined => true,
            End::Unavailable => gap_ns.is_some_and(|it| it <= SERVING_GAP_NS_MAX),
            End::Unknown => false,
        };
        (!was_serving || end.saturating_sub(begin) > PROMPT_NS_MAX).then_some((begin, end))
    })
}

impl Lifetimes {
    pub fn new(events: &Events, calls: &Calls) -> Lifetimes {
        let elections = events.leader_changes_ns.iter().map(|ns| (*ns, *ns));
        Lifetimes::disturbed(events, calls, outages(calls).chain(elections).collect())
    }

    /// As if the store had no outages and elections of its own.
    pub fn by_faults_alone(events: &Events, calls: &Calls) -> Lifetimes {
        Lifetimes::disturbed(events, calls, Vec::new())
    }

    fn disturbed(events: &Events, calls: &Calls, mut disturbances: Vec<Period>) -> Lifetimes {
        let windows = events.timeline.windows();
        let skews = events.skews.iter().map(|skew| {
            let window = windows.iter().find(|it| it.fault == skew.fault);
            let end = window.and_then(|it| it.end).unwrap_or(calls.last_ns());
            let drift = end.saturating_sub(skew.since_ns) as f64 * (skew.rate - 1.0);
            (
                (skew.since_ns, end),
                skew.offset_ns.saturating_add(drift as i64),
            )
        });
        let faults = windows
            .iter()
            .map(|it| (it.begin, it.end.unwrap_or(i64::MAX)));
        disturbances.extend(faults);
        sort_by_number(&mut disturbances, |(begin, _)| begin.abs_diff(i64::MIN));
        disturbances.dedup_by(|(begin, end), (_, earlier_end)| {
            let overlaps = begin <= earlier_end;
            if overlaps {
                *earlier_end = (*end).max(*earlier_end);
            }
            overlaps
        });
        Lifetimes {
            tolerance: events.tolerance,
            raised_ttl_ns: calls.raised_ttl_ns,
            skews: skews.collect(),
            disturbances,
        }
    }

    /// The least and the greatest offset of any clock in a period.
    fn offsets_ns(&self, (from, to): Period) -> (i64, i64) {
        let active = self
            .skews
            .iter()
            .filter(|((begin, end), _)| *begin <= to && from <= *end);
        active.fold((0, 0), |(least, most), (_, ns)| {
            (least.min(*ns), most.max(*ns))
        })
    }

    /// The earliest time that any clock can have shown during a call.
    pub fn clock_ns(&self, call: &Call) -> i64 {
        let since = call.invoked.ns.saturating_sub(self.tolerance.late_ns);
        let until = if call.end == End::Unknown { i64::MAX } else { call.completed.ns };
        let (behind, _) = self.offsets_ns((since, until));
        call.invoked.ns.saturating_add(behind)
    }

    /// The earliest and the latest end of a lifetime that has begun within `written`.
    pub fn ends_ns(&self, written: Period, ttl_ns: i64) -> (i64, i64) {
        let (from, to) = written;
        let longest_ns = ttl_ns.max(self.raised_ttl_ns);
        let latest = self.latest_ns(to, longest_ns);
        // Until then, a node may read its clock to compute the deadline.
        let stamped_by = match self.tolerance.after_faults {
            AfterFaults::Renewed => latest,
            _ => to.saturating_add(self.tolerance.late_ns),
        };
        let (behind, ahead) = self.offsets_ns((from, stamped_by));
        let earliest = self.earliest_ns(from, ttl_ns.saturating_add(behind));
        (
            earliest,
            self.latest_ns(to, longest_ns.saturating_add(ahead)),
        )
    }

    fn earliest_ns(&self, written: i64, ttl_ns: i64) -> i64 {
        let Some(early_ns) = self.tolerance.early_ns else {
            return written;
        };
        let due = written.saturating_add(ttl_ns).saturating_sub(early_ns);
        let by_wrong_clocks = self.skews.iter().filter_map(|&((begin, end), offset_ns)| {
            let reached = due.saturating_sub(offset_ns).max(begin).max(written);
            (reached <= end).then_some(reached)
        });
        by_wrong_clocks.fold(due.max(written), i64::min)
    }

    fn latest_ns(&self, written: i64, ttl_ns: i64) -> i64 {
        let (due, late_ns) = (written.saturating_add(ttl_ns), self.tolerance.late_ns);
        match self.tolerance.after_faults {
            AfterFaults::OnTime => due.saturating_add(late_ns),
            AfterFaults::Delayed => self.undisturbed_for(late_ns, due),
            AfterFaults::Renewed => {
                // The least lifetime outlasts an election timeout, which a new leader adds.
                let late_ns = late_ns.max(self.raised_ttl_ns);
                self.undisturbed_for(ttl_ns.saturating_add(late_ns), written)
            }
        }
    }

    /// The end of the first period of this length, from `since` on, that has no disturbance.
    fn undisturbed_for(&self, length_ns: i64, mut since: i64) -> i64 {
        let over = self.disturbances.partition_point(|(_, end)| *end < since);
        for &(begin, end) in &self.disturbances[over..] {
            if begin > since.saturating_add(length_ns) {
                break;
            }
            since = end;
        }
        since.saturating_add(length_ns)
    }
}
