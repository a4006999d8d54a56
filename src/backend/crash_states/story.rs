//! A history that branches off from a run's own at a crash.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::Cursor;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use faultbench_checkers::check::durability::RECOVERED;
use faultbench_checkers::dumps;
use faultbench_checkers::formats::json_lines;
use faultbench_checkers::history::events::{HARNESS, Phase};
use faultbench_checkers::{Op, OpType, Process, Value};
use faultbench_workloads::closing::Element;
use faultbench_workloads::grammar::Group;
use faultbench_workloads::{Call, Outcome, Workload};

use super::logs::Printed;
use crate::faults::crash_states::FAMILY;
use crate::faults::loss::{Discarded, Losses};
use crate::host::disk::Recipe;
use crate::plan::PlannedOp;
use crate::runner::faults::{FaultRecord, fault_event};
use crate::runner::phase_event;
use crate::runner::recorder::{Recorder, completion, event, invocation};
use crate::topology::Topology;
use crate::topology::node::NodeId;
use crate::verdict::run_dir::read_events;

const AFTERMATH_CALLS: usize = 6;

#[derive(Clone)]
pub struct Story {
    /// It begins with `shared` events of the run.
    run: Arc<[Op]>,
    shared: usize,
    own: Vec<Op>,
    /// The events of the reference instances, which hold wherever the story ends.
    replays: Arc<[Op]>,
    pub crashes: Vec<Crash>,
    /// When a sequel has stopped the lone node since the last crash.
    pub restarts_ns: Vec<i64>,
    /// The moment `since` has the time `since_ns` in the history.
    since: Instant,
    since_ns: i64,
    process: i64,
    /// For the first crash, and for the second.
    fault_ids: [u32; 2],
    /// What the nodes have logged since the first crash.
    printed: Arc<Printed>,
    /// It began in an earlier run, of which this run's logs know nothing.
    is_kept: bool,
    topology: Topology,
}

#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub struct Crash {
    pub id: u32,
    pub at_ns: i64,
    pub what: String,
    pub discarded: Option<Discarded>,
}

fn begins(op: &Op, phase: Phase) -> bool {
    op.f == "phase" && op.value.get("phase").and_then(Value::as_name) == Some(phase.name())
}

/// Equal for equal requests.
fn words(op: &Op) -> String {
    format!("{} {:?} {:?}", op.f, op.key, op.value)
}

fn take_replays(ops: &mut Vec<Op>) -> Arc<[Op]> {
    let is_replay =
        |it: &mut Op| it.f == dumps::REFERENCE && it.process == Process::Named(HARNESS.into());
    ops.extract_if(.., is_replay).collect()
}

impl Story {
    pub fn of_run(
        mut ops: Vec<Op>,
        zero: Instant,
        free_id: u32,
        faults: &[FaultRecord],
        topology: Topology,
    ) -> Story {
        ops.retain(|it| it.f != FAMILY.name);
        let replays = take_replays(&mut ops);
        (0..).zip(&mut ops).for_each(|(index, op)| op.index = index);
        let own = faults.iter().find(|it| it.family == FAMILY.name);
        Story {
            process: ops
                .iter()
                .filter_map(|it| it.process.client())
                .max()
                .unwrap_or(0),
            shared: ops.len(),
            run: ops.into(),
            own: Vec::new(),
            crashes: Vec::new(),
            restarts_ns: Vec::new(),
            replays,
            since: zero,
            since_ns: 0,
            fault_ids: [own.map_or(free_id, |it| it.id), free_id],
            printed: Arc::default(),
            is_kept: false,
            topology,
        }
    }

    /// One that an earlier run has kept, and that ends with its last crash.
    pub fn of_kept(mut ops: Vec<Op>, crashes: Vec<Crash>, like: &Story) -> Story {
        let replays = take_replays(&mut ops);
        let processes = ops.iter().filter_map(|it| it.process.client());
        Story {
            process: processes.max().unwrap_or(0) + 1,
            since_ns: crashes.last().map_or(0, |it| it.at_ns + 1),
            shared: ops.len(),
            run: ops.into(),
            own: Vec::new(),
            replays,
            crashes,
            is_kept: true,
            ..like.clone()
        }
    }

    pub fn ops(&self) -> impl Iterator<Item = &Op> {
        self.run[..self.shared].iter().chain(&self.own)
    }

    /// All that a checker needs.
    pub fn with_replays(&self) -> impl Iterator<Item = &Op> {
        self.ops().chain(&*self.replays)
    }

    /// The key groups of a workload with a grammar.
    pub fn groups(&self) -> Vec<Group> {
        let all = self
            .ops()
            .filter_map(|it| Group::from_name(it.key.as_ref()?.as_name()?));
        Vec::from_iter(BTreeSet::from_iter(all.filter(|it| *it != Group::EMPTY)))
    }

    pub fn has_lost_nothing(&self) -> bool {
        self.crashes.iter().all(|it| it.discarded.is_none())
    }

    pub fn lines(&self) -> Vec<u8> {
        let mut lines = Vec::new();
        self.ops().for_each(|op| json_lines::write(op, &mut lines));
        let time = self.ops().last().and_then(|it| it.time);
        for (index, op) in (self.ops().count() as u64..).zip(&*self.replays) {
            json_lines::write(
                &Op {
                    index,
                    time,
                    ..op.clone()
                },
                &mut lines,
            );
        }
        lines
    }

    /// The time of the run's load.
    pub fn load(&self) -> Option<Range<Instant>> {
        let start = |phase| self.moment(self.ops().find(|it| begins(it, phase))?);
        Some(start(Phase::Load)?..start(Phase::Heal)?)
    }

    /// Just after the first update of the load was acknowledged. A crash before that is one in the
    /// first start, which few stores promise to survive.
    pub fn first_update(&self, workload: &dyn Workload) -> Option<Instant> {
        let mut load = self.ops().skip_while(|it| !begins(it, Phase::Load));
        let mut updates = workload.examples();
        updates.retain(|it| !it.is_read() && !it.is_optional());
        // The examples of a grammar have only some of its operations.
        let is_update = |op: &Op| {
            !self.replays.is_empty() && op.f != dumps::DUMP
                || updates.iter().any(|it| op.f == it.f())
        };
        let first = load.find(|op| op.kind == OpType::Ok && is_update(op))?;
        Some(self.moment(first)? + Duration::from_nanos(1))
    }

    /// When each update was acknowledged, since the run began or since the last crash.
    pub fn acknowledgments(&self, workload: &dyn Workload) -> Vec<Instant> {
        let mut reads = workload.examples();
        reads.retain(Call::is_read);
        // A transaction may update and read under one name.
        let is_read = |op: &Op| op.f != "txn" && reads.iter().any(|it| op.f == it.f());
        let own = self
            .ops()
            .filter(|it| it.kind == OpType::Ok && it.time >= Some(self.since_ns));
        own.filter(|it| !is_read(it))
            .filter_map(|it| self.moment(it))
            .collect()
    }

    /// When the last call before this moment has succeeded.
    pub fn last_answer_before(&self, moment: Instant) -> Option<Instant> {
        let answers = self.ops().filter(|it| it.kind == OpType::Ok);
        let times = answers.filter_map(|it| self.moment(it));
        times.filter(|it| *it < moment).max()
    }

    /// The first response to each request since the last crash.
    fn responses(&self) -> BTreeMap<String, &Value> {
        let crash_ns = self.crashes.last().map(|it| it.at_ns);
        let (mut open, mut all) = (BTreeMap::new(), BTreeMap::new());
        for op in self.own.iter().filter(|it| it.time > crash_ns) {
            if op.kind == OpType::Invoke {
                open.insert(op.process.client(), op);
            } else if let (OpType::Ok, Some(asked)) = (op.kind, open.remove(&op.process.client())) {
                all.entry(words(asked)).or_insert(&op.value);
            }
        }
        all
    }

    /// Whether the requests that both have after their last crash got the same responses.
    pub fn has_responses_of(&self, other: &Story) -> bool {
        let others = other.responses();
        let mut own = self.responses().into_iter();
        own.all(|(asked, value)| others.get(&asked).is_none_or(|it| *it == value))
    }

    /// The time of the next calls after each of the run's other faults.
    pub fn aftermaths(&self) -> Vec<Range<Instant>> {
        let faults = self
            .ops()
            .enumerate()
            .filter(|(_, it)| it.process == Process::NEMESIS);
        let aftermath = |(at, fault)| {
            let later = self.ops().skip(at).filter(|it| it.kind == OpType::Ok);
            Some(self.moment(fault)?..self.moment(later.take(AFTERMATH_CALLS).last()?)?)
        };
        faults.filter_map(aftermath).collect()
    }

    fn moment(&self, op: &Op) -> Option<Instant> {
        Some(self.at(op.time?))
    }

    /// Only for times since the last crash.
    pub fn at(&self, time_ns: i64) -> Instant {
        self.since + Duration::from_nanos((time_ns - self.since_ns).max(0).unsigned_abs())
    }

    /// The number of calls of the load, until the first crash.
    pub fn issued(&self) -> u64 {
        let load = self.ops().skip_while(|it| !begins(it, Phase::Load));
        let load = load.take_while(|it| !begins(it, Phase::Heal) && it.f != FAMILY.name);
        load.filter(|it| it.kind == OpType::Invoke).count() as u64
    }

    fn time_ns(&self, moment: Instant) -> i64 {
        self.since_ns + moment.saturating_duration_since(self.since).as_nanos() as i64
    }

    /// The story until the crash, which leaves the outcome of all open calls unknown.
    pub fn cut(&self, victim: NodeId, recipe: &Recipe, losses: &Losses) -> Story {
        let at_ns = self.time_ns(recipe.at);
        let mut story = self.clone();
        story.shared = self.run[..self.shared].partition_point(|it| it.time < Some(at_ns));
        story.own.retain(|it| it.time < Some(at_ns));
        story.process += 1;
        story.restarts_ns.clear();
        let mut open = BTreeMap::new();
        for op in story.ops() {
            match op.process.client() {
                Some(process) if op.kind == OpType::Invoke => drop(open.insert(process, op)),
                Some(process) => drop(open.remove(&process)),
                None => {}
            }
        }
        let unknown = Vec::from_iter(open.into_values().map(|op| Op {
            kind: OpType::Info,
            ..op.clone()
        }));
        let after = recipe
            .after
            .as_ref()
            .map(|it| format!(" after {}:{}", it.operation, it.file.escape_debug()));
        let (after, node) = (after.unwrap_or_default(), self.topology.name(victim));
        let discarded = losses.of(victim);
        // If nothing is lost, the victim has fared like every other node.
        let what = match (&discarded, self.topology.size() > 1) {
            (Some(_), true) => format!("power cut of {node}{after}"),
            (Some(_), false) => format!("power cut{after}"),
            (None, true) if after.is_empty() => "kill of all nodes".to_owned(),
            (None, true) => format!("kill of all nodes{after} on {node}"),
            (None, false) => format!("kill{after}"),
        };
        let crash = Crash {
            id: self.fault_ids[self.crashes.len()],
            at_ns,
            what,
            discarded,
        };
        let [begin, end] = ["begin", "end"].map(|it| {
            event(
                Process::NEMESIS,
                FAMILY.name,
                fault_event(crash.id, it, &crash.what),
            )
        });
        for op in [begin].into_iter().chain(unknown).chain([end]) {
            story.push(op, at_ns);
        }
        story.crashes.push(crash);
        story.since_ns = at_ns + 1;
        story
    }

    /// The elements of the planned calls that were acknowledged, which reads may show only later.
    pub fn published(&self, planned: &[PlannedOp]) -> Vec<Element> {
        let calls = planned.iter().map(|it| &it.call);
        let publishing = calls.filter(|it| it.publishes().is_some()).cloned();
        let acknowledged = self.acknowledged(publishing.collect());
        acknowledged.iter().filter_map(Call::publishes).collect()
    }

    /// Those of the calls that it has made with success.
    fn acknowledged(&self, mut calls: Vec<Call>) -> Vec<Call> {
        let mut open = BTreeMap::new();
        let mut acknowledged = HashSet::new();
        for op in self.ops().take_while(|_| !calls.is_empty()) {
            match (op.kind, op.process.client()) {
                (OpType::Invoke, Some(process)) => drop(open.insert(process, op)),
                (OpType::Ok, Some(process)) => {
                    acknowledged.extend(open.remove(&process).map(words))
                }
                _ => {}
            }
        }
        calls.retain(|it| acknowledged.contains(&words(&invocation(0, it))));
        calls
    }

    pub fn free_process(&self) -> i64 {
        self.process
    }

    /// For the events after the crash.
    pub fn recorder(&self) -> Recorder {
        let time = Duration::from_nanos(self.since_ns.unsigned_abs());
        Recorder::going_on((self.shared + self.own.len()) as u64, time)
    }

    /// `lines` are those of [`Self::recorder`]. Each takes its place by its time.
    pub fn followed_by(self, lines: Vec<u8>) -> Result<Story, String> {
        let mut story = self;
        if !lines.is_empty() {
            for op in read_events(Cursor::new(lines), "the history after a crash")? {
                let op = op.map_err(|error| error.to_string())?;
                let time = op.time.max(Some(story.since_ns));
                let later = story.own.iter().rev().take_while(|it| it.time > time);
                let at = story.own.len() - later.count();
                story.own.insert(at, Op { time, ..op });
            }
            let numbered = (story.shared as u64..).zip(&mut story.own);
            numbered.for_each(|(index, op)| op.index = index);
        }
        Ok(story)
    }

    /// A copy whose time goes on from now.
    pub fn resumed(&self) -> Story {
        Story {
            since: Instant::now(),
            ..self.clone()
        }
    }

    /// When its clock was zero, as seen from the time since the last crash.
    pub fn zero(&self) -> Instant {
        let time = Duration::from_nanos(self.since_ns.unsigned_abs());
        self.since.checked_sub(time).unwrap_or(self.since)
    }

    /// Adds the logs in the directories of the nodes that were started after the last crash.
    pub fn with_logs(mut self, nodes: &[PathBuf]) -> Story {
        self.printed = Arc::new(self.printed.followed_by(self.since_ns, nodes));
        self
    }

    /// Puts its logs in the place of the recording's.
    pub fn replace_logs(&self, nodes: &[PathBuf]) -> Result<(), String> {
        let first = self.crashes.first().filter(|_| !self.is_kept);
        self.printed.replace(nodes, first.map(|it| it.at_ns))
    }

    pub fn enter(&mut self, phase: Phase) {
        let op = event(Process::Named(HARNESS.into()), "phase", phase_event(phase));
        self.push(op, self.time_ns(Instant::now()));
    }

    pub fn change_process(&mut self) {
        self.process += 1;
    }

    pub fn note_restart(&mut self) {
        self.restarts_ns.push(self.time_ns(Instant::now()));
    }

    /// From now on, reads must show all that was acknowledged, or else they may lag.
    pub fn note_recovery(&mut self, is_complete: bool) {
        let now_ns = self.time_ns(Instant::now());
        let op = event(
            Process::Named(HARNESS.into()),
            RECOVERED,
            if is_complete { Value::Int(now_ns) } else { Value::Nil },
        );
        self.push(op, now_ns);
    }

    /// Adds a call that has just ended.
    pub fn add(&mut self, call: &Call, began: Instant, outcome: Outcome, like: &Op) {
        let end = completion(self.process, call, outcome);
        let is_unknown = end.kind == OpType::Info;
        for (op, at) in [
            (invocation(self.process, call), began),
            (end, Instant::now()),
        ] {
            self.push(
                Op {
                    node: like.node.clone(),
                    is_final: like.is_final,
                    ..op
                },
                self.time_ns(at),
            );
        }
        self.process += i64::from(is_unknown);
    }

    fn push(&mut self, op: Op, time_ns: i64) {
        let index = (self.shared + self.own.len()) as u64;
        self.own.push(Op {
            index,
            time: Some(time_ns),
            ..op
        });
    }
}

#[cfg(test)]
mod tests;
