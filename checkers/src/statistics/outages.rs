//! The longest outage for each fault.
//!
//! An outage starts when a client begins waiting and ends when the next operation is served. Idle
//! time before the first request is not part of the outage.
//!
//! If an outage starts before a fault, only the part after the injection counts toward the fault.
//! Healing can also disrupt a store, so an outage still counts toward the fault if it continues
//! past healing or starts soon afterwards. The measurement stops when the next fault starts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::history::by_int::slot;
use crate::history::events::{FaultWindow, Timeline};
use crate::history::names::{NameId, Names};
use crate::history::sorting::sort_few;

/// An outage that starts within this period after healing is attributed to the healed fault. The
/// period ends early if another fault starts.
const AFTERMATH_NS: i64 = 5_000_000_000;

/// An interval without service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Outage {
    /// Nanoseconds since the start of the run.
    pub begin: i64,
    pub end: i64,
    /// True if service resumed at `end`, false if the history ended first.
    pub is_over: bool,
}

impl Outage {
    pub fn ns(&self) -> u64 {
        self.end.abs_diff(self.begin)
    }

    /// Formats as `1.24 s` or `18 ms`, with a note if the outage never ended.
    pub fn text(&self) -> String {
        let ms = self.ns() as f64 / 1e6;
        let length = match ms {
            1000.0.. => format!("{:.2} s", ms / 1e3),
            10.0.. => format!("{ms:.0} ms"),
            _ => format!("{ms:.1} ms"),
        };
        if self.is_over { length } else { format!("{length}, until the history ended") }
    }
}

/// The longest outages under one fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Outages {
    /// The longest outage across all clients, or `None` if there were no requests.
    pub all: Option<Outage>,
    /// Each node's longest outage, longest first. Empty if the history names no nodes.
    pub nodes: Vec<(String, Outage)>,
}

/// Tracks outages of the whole cluster or of one node.
#[derive(Debug, Default)]
struct Service {
    /// The number of pending operations.
    waiting: u64,
    /// The start of the current outage.
    since: Option<i64>,
}

#[derive(Debug, Default)]
struct Longest {
    all: Option<Outage>,
    nodes: BTreeMap<NameId, Outage>,
}

#[derive(Debug, Default)]
pub(super) struct Recorder {
    all: Service,
    nodes: Vec<Service>,
    /// Indexed like the timeline's fault windows.
    faults: Vec<Longest>,
}

impl Recorder {
    pub fn invoke(&mut self, time: i64, node: Option<NameId>) {
        for who in each(node) {
            let service = self.service(who);
            service.waiting += 1;
            service.since = service.since.or(Some(time));
        }
    }

    /// Records the completion of an operation sent to `node`.
    #[inline(never)]
    pub fn complete(
        &mut self,
        time: i64,
        node: Option<NameId>,
        is_served: bool,
        timeline: &Timeline,
    ) {
        for who in each(node) {
            let service = self.service(who);
            service.waiting = service.waiting.saturating_sub(1);
            if !is_served {
                continue;
            }
            let next = (service.waiting > 0).then_some(time);
            if let Some(begin) = std::mem::replace(&mut service.since, next) {
                let outage = Outage {
                    begin,
                    end: time,
                    is_over: true,
                };
                self.note(who, outage, timeline);
            }
        }
    }

    fn service(&mut self, who: Option<NameId>) -> &mut Service {
        match who {
            None => &mut self.all,
            Some(node) => slot(&mut self.nodes, node as usize),
        }
    }

    /// Attributes a finished outage to the relevant faults.
    fn note(&mut self, who: Option<NameId>, outage: Outage, timeline: &Timeline) {
        let windows = timeline.windows();
        let lifted = timeline.lifted().iter().rev();
        let lifted = lifted.take_while(|fault| windows[**fault].end > Some(outage.begin));
        let is_before = |window: &FaultWindow| window.begin <= outage.begin;
        let last = windows.iter().rposition(is_before).filter(|last| {
            let over = windows[*last].end.unwrap_or(i64::MAX);
            over <= outage.begin && outage.begin.saturating_sub(over) < AFTERMATH_NS
        });
        for &fault in timeline.active().iter().chain(lifted).chain(&last) {
            let next = windows[fault].end.and_then(|over| {
                let mut later = windows[fault + 1..].iter();
                later.find(|later| later.begin >= over)
            });
            let outage = Outage {
                begin: outage.begin.max(windows[fault].begin),
                end: next.map_or(outage.end, |next| outage.end.min(next.begin)),
                ..outage
            };
            let longest = slot(&mut self.faults, fault);
            let longest = match who {
                None => longest.all.get_or_insert(outage),
                Some(node) => longest.nodes.entry(node).or_insert(outage),
            };
            if outage.ns() > longest.ns() {
                *longest = outage;
            }
        }
    }

    /// Returns one entry per fault. Ongoing outages end at `last`, the end of the history.
    pub fn finish(mut self, timeline: &Timeline, names: &Names, last: Option<i64>) -> Vec<Outages> {
        let nodes = (0..self.nodes.len() as NameId).map(Some);
        for who in std::iter::once(None).chain(nodes) {
            if let (Some(begin), Some(end)) = (self.service(who).since, last) {
                let outage = Outage {
                    begin,
                    end: end.max(begin),
                    is_over: false,
                };
                self.note(who, outage, timeline);
            }
        }
        self.faults
            .resize_with(timeline.windows().len(), Longest::default);
        let outages = |longest: Longest| {
            let nodes = longest.nodes.into_iter();
            let mut nodes: Vec<(String, Outage)> = nodes
                .map(|(node, outage)| (names.name(node).to_owned(), outage))
                .collect();
            sort_few(&mut nodes, |(node, outage)| {
                (Reverse(outage.ns()), node.clone())
            });
            Outages {
                all: longest.all,
                nodes,
            }
        };
        self.faults.into_iter().map(outages).collect()
    }
}

/// Yields `None`, which stands for the whole cluster, and then `node` if it is set.
fn each(node: Option<NameId>) -> impl Iterator<Item = Option<NameId>> {
    std::iter::once(None).chain(node.map(Some))
}
