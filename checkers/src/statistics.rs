//! Operation counts, rates, latencies and availability, overall and by phase, fault and node.
//!
//! An operation counts toward the faults that were active when it started, even if it fails after
//! they heal. Its [`ClientTime`], however, counts toward every fault that it overlaps.

pub mod availability;
pub mod observations;
pub mod outages;
pub mod staleness;
mod tally;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Op;
use crate::history::Paired;
use crate::history::by_int::{ByInt, slot};
use crate::history::events::{FaultWindow, Leader, Phase, Timeline};
use crate::history::names::{NameId, Names};
use crate::history::sorting::sort_few;

pub use crate::statistics::availability::Availability;
use crate::statistics::availability::{ClientTime, is_served};
use observations::{Effect, Observer, Variety};
use outages::Outages;
use staleness::Staleness;
use tally::Tally;
pub use tally::{FunctionStatistics, Latency};

/// Statistics for the whole run, a phase, a fault window or a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Scope {
    pub name: String,
    /// Nanoseconds since the start of the run, or `None` if the history has no times.
    pub begin: Option<i64>,
    pub end: Option<i64>,
    /// Sorted by name.
    pub functions: Vec<FunctionStatistics>,
    pub availability: Availability,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Statistics {
    pub overall: Scope,
    pub phases: Vec<Scope>,
    /// One entry per injected fault, by start time.
    pub faults: Vec<Scope>,
    pub windows: Vec<FaultWindow>,
    /// The longest outages for each fault.
    #[serde(default)]
    pub outages: Vec<Outages>,
    /// Empty if the history names no nodes.
    pub nodes: Vec<Scope>,
    /// The successive leaders, if the history records any.
    #[serde(default)]
    pub leaders: Vec<Leader>,
    /// The number of values read after the first successful update.
    #[serde(default)]
    pub observations: u64,
    /// The number of different values and elements that `read` calls returned, counted up to 2.
    #[serde(default)]
    pub distinct_reads: u8,
    /// One entry per injected fault.
    #[serde(default)]
    pub exposure: Vec<Exposure>,
    /// The calls of the load that no fault can explain.
    #[serde(default, skip_serializing_if = "Undisturbed::is_empty")]
    pub undisturbed: Undisturbed,
    /// Present only if requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staleness: Option<Staleness>,
    /// Planned faults that could not be injected.
    pub faults_skipped: u64,
    /// The number of completions that had no invocation.
    pub unmatched: u64,
    /// Nemesis and harness events that were ignored because they had no timestamp.
    pub events_untimed: u64,
}

/// Nodes are taken to deal with a fault for this long after its end.
pub const AFTERMATH_NS: i64 = 3_000_000_000;

/// Counts the calls that overlapped neither a fault nor the three seconds after one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Undisturbed {
    pub completed: u64,
    /// Those that ended in an error or a timeout.
    pub unserved: u64,
}

impl Undisturbed {
    fn is_empty(&self) -> bool {
        self.completed == 0
    }
}

/// Measures the client activity that could have revealed a violation caused by a fault.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Exposure {
    /// The number of observations from the start of the fault to the end of the history.
    pub observations: u64,
    /// The nodes whose clients sent requests while the fault was active.
    pub nodes: Vec<String>,
}

/// Collects statistics in a single pass over a history.
#[derive(Default)]
pub struct Collector {
    timeline: Timeline,
    open: ByInt<Option<Call>>,
    functions: Names,
    /// The effect of each function.
    effects: Vec<Option<Effect>>,
    /// The first tally covers the time before any phase. The rest cover one phase each.
    phases: Vec<Tally>,
    faults: Vec<Tally>,
    nodes: Names,
    by_node: Vec<Tally>,
    /// The successive sets of active faults. Calls made under the same set share one entry.
    active: Vec<Vec<usize>>,
    first: Option<i64>,
    last: Option<i64>,
    unmatched: u64,
    outages: outages::Recorder,
    staleness: Option<staleness::Recorder>,
    client_time: ClientTime,
    observer: Observer,
    has_update: bool,
    observations: u64,
    /// A cluster's ending reads its own updates through every node, which says nothing of the load.
    observations_of_the_ending: u64,
    variety: Variety,
    exposure: Vec<Exposed>,
    undisturbed: Undisturbed,
    /// When the last fault's aftermath ends. `None` during a fault, and outside the load.
    calm_from: Option<i64>,
}

/// An [`Exposure`] under construction.
#[derive(Default)]
struct Exposed {
    observations_before: u64,
    nodes: Vec<NameId>,
}

/// A pending call and the scopes it counts toward.
#[derive(Debug, Clone, Copy)]
struct Call {
    begin: Option<i64>,
    /// The start of the call's [`ClientTime`].
    since: Option<i64>,
    phase: u32,
    /// Position in [`Collector::active`].
    faults: u32,
    node: Option<NameId>,
    f: NameId,
}

impl Collector {
    pub fn new() -> Collector {
        Collector::default()
    }

    /// Creates a collector that also measures the staleness of register reads.
    pub fn with_staleness() -> Collector {
        Collector {
            staleness: Some(staleness::Recorder::default()),
            ..Collector::default()
        }
    }

    /// Sets the model's functions, which determine what counts as an observation.
    pub fn observing(self, functions: &[&str]) -> Collector {
        Collector {
            observer: Observer::of(functions),
            ..self
        }
    }

    /// Adds the next event, from any process.
    pub fn push(&mut self, op: &Op, paired: Paired) {
        if op.time.is_some() {
            self.first = self.first.or(op.time);
            self.last = self.last.max(op.time);
        }
        match paired {
            Paired::Event => self.event(op),
            Paired::Invoked(call) => self.invoke(op, call.process),
            Paired::Completed(call) => self.complete(op, call.process),
            Paired::Alone(_) => self.unmatched += 1,
        }
    }

    #[inline(never)]
    fn event(&mut self, op: &Op) {
        let phases = self.timeline.phases().len();
        self.timeline.push(op);
        if self.timeline.phases().len() > phases {
            self.client_time.clients_leave();
        }
        self.calm_from = match self.timeline.phases().last() {
            Some((Phase::Load, begin)) if self.timeline.active().is_empty() => {
                let last = self.timeline.lifted().last();
                let end = last.and_then(|it| self.timeline.windows()[*it].end);
                Some(end.map_or(*begin, |it| it.saturating_add(AFTERMATH_NS)))
            }
            _ => None,
        };
        let observations_before = self.observations;
        let begun = self.timeline.windows().len();
        self.exposure.resize_with(begun, || Exposed {
            observations_before,
            nodes: Vec::new(),
        });
    }

    fn is_ending(&self) -> bool {
        matches!(
            self.timeline.phases().last(),
            Some((Phase::FinalUpdates, _))
        )
    }

    fn invoke(&mut self, op: &Op, process: i64) {
        let is_same = |faults: &Vec<usize>| faults.iter().eq(self.timeline.active());
        if !self.active.last().is_some_and(is_same) {
            self.active.push(self.timeline.active().to_vec());
        }
        let node = op.node.as_ref().map(|node| self.nodes.id(node));
        // The harness itself cuts off and restarts nodes then, which says nothing about any fault.
        let time = op.time.filter(|_| !self.is_ending());
        let clients = &mut self.client_time;
        let call = Call {
            begin: op.time,
            since: time.map(|time| clients.begin(process, time, node)),
            phase: self.timeline.phases().len() as u32,
            faults: self.active.len() as u32 - 1,
            node,
            f: self.functions.id(&op.f),
        };
        if let Some(recorder) = &mut self.staleness {
            recorder.invoke(op, process);
        }
        if let Some(time) = time {
            self.outages.invoke(time, call.node);
        }
        self.each(&call, |tally| tally.invoke(call.f));
        self.open.replace(process, Some(call));
    }

    fn complete(&mut self, op: &Op, process: i64) {
        let Some(call) = self.open.replace(process, None) else {
            return;
        };
        let latency = op
            .time
            .zip(call.begin)
            .map(|(end, begin)| end.saturating_sub(begin));
        if let Some(recorder) = &mut self.staleness {
            let node = op
                .node
                .as_ref()
                .map(|node| self.nodes.id(node))
                .or(call.node);
            recorder.complete(op, process, node, &self.active[call.faults as usize]);
        }
        let served = is_served(op);
        if self.calm_from.is_some() && self.calm_from <= call.begin {
            self.undisturbed.completed += 1;
            self.undisturbed.unserved += u64::from(!served);
        }
        if let Some(time) = call.since.and(op.time) {
            let outages = &mut self.outages;
            outages.complete(time, call.node, served, &self.timeline);
            self.client_time.end(process, time, call.node, op.kind);
            self.spend(&call, time, served);
        }
        let effect =
            slot(&mut self.effects, call.f as usize).get_or_insert_with(|| Effect::of(&op.f));
        let seen = self.observer.seen_with(op, *effect);
        self.observations += if self.has_update { seen.observations } else { 0 };
        if self.is_ending() && self.nodes.iter().nth(1).is_some() {
            self.observations_of_the_ending += seen.observations;
        }
        self.has_update |= seen.is_update;
        self.variety.note(op);
        self.each(&call, |tally| {
            tally.complete(call.f, op.kind, served, latency)
        });
    }

    /// Records the client time of a call that completes at `now`.
    #[inline(never)]
    fn spend(&mut self, call: &Call, now: i64, served: bool) {
        let Some(since) = call.since else { return };
        let ns = now.saturating_sub(since).max(0).unsigned_abs();
        slot(&mut self.phases, call.phase as usize).spend(call.f, ns, served);
        if let Some(node) = call.node {
            slot(&mut self.by_node, node as usize).spend(call.f, ns, served);
        }
        let (faults, exposure) = (&mut self.faults, &mut self.exposure);
        self.timeline.during(since, now, |fault, ns| {
            slot(faults, fault).spend(call.f, ns, served);
            let nodes = &mut exposure[fault].nodes;
            nodes.extend(call.node.filter(|node| !nodes.contains(node)));
        });
    }

    fn each(&mut self, call: &Call, count: impl Fn(&mut Tally)) {
        count(slot(&mut self.phases, call.phase as usize));
        for fault in &self.active[call.faults as usize] {
            count(slot(&mut self.faults, *fault));
        }
        if let Some(node) = call.node {
            count(slot(&mut self.by_node, node as usize));
        }
    }

    pub fn finish(mut self) -> Statistics {
        let (first, last) = (self.first, self.last);
        let mut overall = Tally::default();
        self.phases.iter().for_each(|phase| overall.add(phase));
        let phases = self.phase_scopes();
        let functions = &self.functions;
        let windows = self.timeline.windows().to_vec();
        let faults = windows.iter().enumerate().map(|(i, window)| {
            let name = format!("{} {}", window.family, window.fault);
            let end = window.end.or(last);
            slot(&mut self.faults, i).scope(name, functions, Some(window.begin), end)
        });
        let faults = faults.collect();
        let named = self.nodes.iter().zip(&self.by_node);
        let nodes = named.map(|(node, tally)| tally.scope(node.to_owned(), functions, first, last));
        let mut nodes: Vec<Scope> = nodes.collect();
        sort_few(&mut nodes, |node| node.name.clone());
        let exposure = self.exposure.iter().map(|exposed| Exposure {
            observations: self.observations - exposed.observations_before,
            nodes: exposed
                .nodes
                .iter()
                .map(|node| self.nodes.name(*node).to_owned())
                .collect(),
        });
        let exposure = exposure.collect();
        let staleness = self.staleness.take();
        let outages = std::mem::take(&mut self.outages);
        Statistics {
            outages: outages.finish(&self.timeline, &self.nodes, last),
            staleness: staleness.map(|recorder| recorder.finish(&self.timeline, &self.nodes)),
            overall: overall.scope("overall".to_owned(), functions, first, last),
            phases,
            faults,
            windows,
            nodes,
            leaders: self.timeline.leaders().to_vec(),
            observations: (self.observations).saturating_sub(self.observations_of_the_ending),
            distinct_reads: self.variety.count(),
            exposure,
            undisturbed: self.undisturbed,
            faults_skipped: self.timeline.skipped(),
            unmatched: self.unmatched,
            events_untimed: self.timeline.untimed(),
        }
    }

    fn phase_scopes(&mut self) -> Vec<Scope> {
        let begins = self.timeline.phases().to_vec();
        let mut scopes = Vec::new();
        for (i, (phase, begin)) in begins.iter().enumerate() {
            let end = begins.get(i + 1).map(|(_, next)| *next).or(self.last);
            let name = Phase::name(*phase).to_owned();
            let tally = slot(&mut self.phases, i + 1);
            scopes.push(tally.scope(name, &self.functions, Some(*begin), end));
        }
        scopes
    }
}

impl Statistics {
    /// A text summary with one line per function, followed by availability figures.
    pub fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self
            .overall
            .functions
            .iter()
            .map(FunctionStatistics::text)
            .collect();
        lines.push(format!("available: {}", self.overall.availability.text()));
        for (family, availability) in self.availability_by_family() {
            lines.push(format!("available under {family}: {}", availability.text()));
        }
        for node in &self.nodes {
            lines.push(format!(
                "available at {}: {}",
                node.name,
                node.availability.text()
            ));
        }
        if let Some(staleness) = &self.staleness {
            lines.extend(staleness.lines());
        }
        lines
    }

    /// Returns the old and new leader if leadership changed during the fault, or between its
    /// healing and the next fault.
    pub fn takeover(&self, fault: usize) -> Option<(&str, &str)> {
        let window = self.windows.get(fault)?;
        let over = window.end.unwrap_or(i64::MAX);
        let mut later = self.windows[fault + 1..].iter().map(|later| later.begin);
        let until = later.find(|begin| *begin >= over).unwrap_or(i64::MAX);
        let mut pairs = self.leaders.windows(2);
        let pair = pairs.find(|pair| (window.begin..until).contains(&pair[1].since))?;
        Some((&pair[0].node, &pair[1].node))
    }

    /// Availability by fault family. A call made during two faults of one family counts twice.
    pub fn availability_by_family(&self) -> Vec<(String, Availability)> {
        let mut parts: BTreeMap<&str, Vec<Availability>> = BTreeMap::new();
        for (window, scope) in self.windows.iter().zip(&self.faults) {
            let parts = parts.entry(&window.family).or_default();
            parts.push(scope.availability);
        }
        let sum = |parts: Vec<Availability>| Availability::sum(parts.into_iter());
        parts
            .into_iter()
            .map(|(family, parts)| (family.to_owned(), sum(parts)))
            .collect()
    }
}

#[cfg(test)]
mod tests;
