//! Compares stores under the same workload and faults: consistency, latency, stale reads and
//! availability.

mod plans;

use std::collections::BTreeMap;
use std::path::Path;

use faultbench_checkers::Op;
use faultbench_checkers::check::report::Validity;
use faultbench_checkers::consistency::{Model, ModelSet};
use faultbench_checkers::history::Paired;
use faultbench_checkers::history::events::Phase;
use faultbench_checkers::history::pairing::Pairing;
use faultbench_checkers::statistics::availability::{Availability, ClientTime, is_served};
use faultbench_checkers::statistics::staleness::Stale;
use faultbench_checkers::statistics::{Collector, FunctionStatistics};
use serde::Serialize;

use crate::runner::faults::FaultRecord;
use crate::topology::Topology;
use crate::topology::node::NodeId;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// The results of one store.
#[derive(Debug, Serialize)]
pub struct Row {
    pub target: String,
    pub nodes: usize,
    /// Whether the run had enough coverage to reveal a violation. If not, `kept` is empty.
    pub is_covered: bool,
    /// The strongest consistency models known to hold in this run.
    pub kept: Vec<&'static str>,
    /// Models that the history or the budget did not suffice to decide.
    pub undecided: Vec<&'static str>,
    /// Statistics on stale reads: register reads that missed an already acknowledged write.
    pub stale: Option<Stale>,
    /// Statistics of the load phase, with one entry per [`Situation`], in declaration order.
    pub calls: [Calls; 3],
    /// Liveness, harness and coverage problems.
    pub problems: Vec<String>,
    pub dir: String,
}

#[derive(Debug, Serialize)]
pub struct Calls {
    pub situation: Situation,
    pub functions: Vec<FunctionStatistics>,
}

/// How faults were affecting a call's node at the start of the call. A call is left out of the
/// statistics if faults were active but had no observed effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Situation {
    /// No fault was active.
    Calm,
    /// A fault was active, but the node was not cut off from the majority.
    Majority,
    /// A partition cut the node off from the majority.
    Minority,
}

impl Situation {
    const ALL: [Situation; 3] = [Situation::Calm, Situation::Majority, Situation::Minority];

    fn at(time: i64, node: Option<NodeId>, faults: &[FaultRecord]) -> Option<Situation> {
        let is_active = |fault: &&FaultRecord| {
            let begun = fault.begin_ns.is_some_and(|begin| begin <= time);
            begun && fault.end_ns.is_none_or(|end| time < end)
        };
        let mut active = faults.iter().filter(is_active).peekable();
        if active.peek().is_none() {
            return Some(Situation::Calm);
        }
        let mut active = active.filter(|fault| fault.observed()).peekable();
        active.peek()?;
        let mut cut_off = active.flat_map(|fault| &fault.minority_side);
        Some(if cut_off.any(|cut_off| Some(*cut_off) == node) {
            Situation::Minority
        } else {
            Situation::Majority
        })
    }
}

impl Row {
    /// Summarizes a run that was checked against all applicable models. Fails if the history cannot
    /// be read.
    pub fn of(results: &Results) -> Result<Row, String> {
        let claims = results.report.iter().flat_map(|report| &report.claims);
        let judged = |validity| -> ModelSet {
            let judged = claims.clone().filter(|claim| claim.validity == validity);
            judged
                .filter_map(|claim| Model::from_name(claim.model))
                .collect()
        };
        let verdict = &results.verdict;
        let parts = [&verdict.liveness, &verdict.harness, &verdict.coverage];
        let statistics = results.statistics.as_ref();
        let staleness = statistics.and_then(|statistics| statistics.staleness.as_ref());
        Ok(Row {
            target: results.setting.target_name().to_owned(),
            nodes: results.setting.nodes,
            is_covered: verdict.coverage.ok(),
            kept: if verdict.coverage.ok() {
                names(&judged(Validity::Valid).strongest())
            } else {
                Vec::new()
            },
            undecided: names(&judged(Validity::Unknown).iter().collect::<Vec<_>>()),
            stale: staleness.map(|staleness| staleness.overall.clone()),
            calls: calls(results)?,
            problems: parts
                .iter()
                .flat_map(|part| part.problems.clone())
                .collect(),
            dir: results.dir.clone(),
        })
    }
}

fn names(models: &[Model]) -> Vec<&'static str> {
    models.iter().map(|model| model.name()).collect()
}

/// Computes statistics for the calls of the load phase, grouped by situation.
fn calls(results: &Results) -> Result<[Calls; 3], String> {
    let phases = results.statistics.iter().flat_map(|all| &all.phases);
    let load = phases
        .into_iter()
        .find(|phase| phase.name == Phase::Load.name());
    let is_load = |op: &Op| load.is_some_and(|load| load.begin <= op.time && op.time < load.end);
    let history = RunDir::open(Path::new(&results.dir)).read_history()?;
    let mut pairing = Pairing::default();
    // Maps each process to its pending call: (invocation, situation, result of `Service::begin`).
    let mut open: BTreeMap<i64, (&Op, Option<Situation>, i64)> = BTreeMap::new();
    let mut counted = Situation::ALL.map(|_| Collector::new());
    let mut service = Service::new(&results.faults, results.setting.topology());
    for op in &history {
        let paired = pairing.place(op).map_err(|error| error.to_string())?;
        pairing.take(op, paired);
        let situation = match paired {
            Paired::Invoked(call) if is_load(op) => {
                let node = service.node(op);
                let situation = Situation::at(op.time.unwrap_or_default(), node, &results.faults);
                let since = service.begin(op, call.process);
                open.insert(call.process, (op, situation, since));
                situation
            }
            Paired::Completed(call) => {
                open.remove(&call.process)
                    .and_then(|(invoked, situation, since)| {
                        service.end(invoked, op, call.process, since);
                        situation
                    })
            }
            _ => None,
        };
        if let Some(situation) = situation {
            counted[situation as usize].push(op, paired);
        }
    }
    let mut counted = counted.into_iter();
    Ok(Situation::ALL.map(|situation| {
        let counted = counted.next().map(|collector| collector.finish().overall);
        let mut functions = counted.map_or_else(Vec::new, |overall| overall.functions);
        for function in &mut functions {
            let Availability {
                served, invoked, ..
            } = function.availability;
            let (total_ns, served_ns) = service.time(situation, &function.f);
            function.availability = Availability::new(served, invoked, total_ns, served_ns);
        }
        Calls {
            situation,
            functions,
        }
    }))
}

/// Measures availability by situation and function. Each call is weighted by the time since its
/// client's previous call completed; see [`ClientTime`].
struct Service<'a> {
    faults: &'a [FaultRecord],
    topology: Topology,
    /// The start and end times of all faults, sorted.
    changes: Vec<i64>,
    clients: ClientTime,
    /// Maps (situation, function) to (weight of all calls, weight of served calls), in nanoseconds.
    times: BTreeMap<(usize, String), (u64, u64)>,
}

impl Service<'_> {
    fn new(faults: &[FaultRecord], topology: Topology) -> Service<'_> {
        let times = faults
            .iter()
            .flat_map(|fault| [fault.begin_ns, fault.end_ns]);
        let mut changes: Vec<i64> = times.flatten().collect();
        changes.sort_unstable();
        Service {
            faults,
            topology,
            changes,
            clients: ClientTime::default(),
            times: BTreeMap::new(),
        }
    }

    /// Records an invocation. Returns the start of the interval that the call represents in the
    /// availability figures.
    fn begin(&mut self, op: &Op, process: i64) -> i64 {
        let time = op.time.unwrap_or_default();
        self.clients.begin(process, time, self.node_index(op))
    }

    fn end(&mut self, invoked: &Op, op: &Op, process: i64, since: i64) {
        let end = op.time.unwrap_or_default();
        self.clients
            .end(process, end, self.node_index(invoked), op.kind);
        let node = self.node(invoked);
        let within = self.changes.iter().copied();
        let within = within.filter(|change| (since + 1..end).contains(change));
        let mut from = since;
        for to in within.chain([end]) {
            if let Some(situation) = Situation::at(from, node, self.faults) {
                let key = (situation as usize, op.f.to_string());
                let (all, served) = self.times.entry(key).or_default();
                *all += to.abs_diff(from);
                *served += if is_served(op) { to.abs_diff(from) } else { 0 };
            }
            from = to;
        }
    }

    fn time(&self, situation: Situation, f: &str) -> (u64, u64) {
        let key = (situation as usize, f.to_owned());
        self.times.get(&key).copied().unwrap_or_default()
    }

    fn node(&self, op: &Op) -> Option<NodeId> {
        self.topology.find(op.node.as_deref()?)
    }

    fn node_index(&self, op: &Op) -> Option<u32> {
        u32::try_from(self.node(op)?.0).ok()
    }
}
