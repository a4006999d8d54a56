//! Reconstructs the plan that a run actually followed, including clients, times and leaders.
//!
//! A generated plan gives each call to whichever client is free. The reconstructed plan assigns
//! each call to its actual client and drops unsent calls, so a replay closely matches the run.

mod grammar;

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use faultbench_checkers::check::report::Finding;
use faultbench_checkers::formats::json_lines;
use faultbench_checkers::history::Pairing;
use faultbench_checkers::history::events::{HARNESS, LEADER, Phase, Timeline};
use faultbench_checkers::{Op, OpType, Process, Value};
use faultbench_workloads::Call;
use faultbench_workloads::grammar::{Generator, GrammarCall};

use crate::faults::trigger::Event;
use crate::plan::origin::{AssignedClient, Origin};
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, PlannedOp};
use crate::plan::{burst, edit};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// How many findings to try, one at a time. Some findings reproduce more reliably than others.
const FINDINGS_TRIED_MAX: usize = 4;

/// The number of faults to try individually, each with a sample of calls.
const FAULTS_TRIED_MAX: usize = 3;
/// The number of calls that are tried alone, because a trigger may have fired on them.
const HITS_TRIED_MAX: usize = 3;
const SAMPLED_CALLS: usize = 50;
/// A call is considered related to a fault if it starts within this margin of the fault.
const FAULT_MARGIN_NS: i64 = 300_000_000;

/// A reconstructed plan with the recorded times of its events.
pub struct Recorded {
    pub plan: Plan,
    /// The recorded events of each entry in `plan.ops`.
    calls: Vec<Events>,
    /// When each fault was really active. Injecting and healing take time, so faults lag the plan.
    pub(super) in_place: Vec<Range<i64>>,
    /// Leader changes.
    leaders: Vec<(i64, NodeId)>,
    load_begin: i64,
    /// The post-recovery check comes after this time.
    pub(super) check_begin: i64,
    pub(super) last_ns: i64,
    /// The calls of a workload with a grammar, including those after the load.
    pub(super) of_grammar: Vec<Made>,
}

pub(super) struct Made {
    pub call: GrammarCall,
    pub node: NodeId,
    /// When it ended, or else when it began.
    pub at_ns: i64,
    pub is_unknown: bool,
}

/// The events of a call, by index in the history. Times are in nanoseconds since the start.
struct Events {
    indices: Vec<u64>,
    begin: i64,
    end: i64,
}

/// The calls involved in a finding. `begin..end` is the time from the first call to the violation.
struct Excerpt {
    calls: Vec<usize>,
    begin: i64,
    end: i64,
}

/// Gives the faults the times at which they were due, with the waits for bursts. The calls get
/// theirs from the history.
fn in_real_time(plan: &Plan, history: &[Op]) -> Plan {
    let mut plan = plan.clone();
    plan.setting.bursts.clear();
    let is_burst = |op: &&Op| op.f == burst::EVENT && op.process == Process::Named(HARNESS.into());
    for op in history.iter().rev().filter(is_burst) {
        let [at_ms, took_ms] = ["at_ms", "took_ms"].map(|name| {
            op.value
                .get(name)
                .and_then(Value::as_int)
                .unwrap_or_default()
                .unsigned_abs()
        });
        let faults = plan
            .faults
            .iter_mut()
            .flat_map(|it| [&mut it.start_ms, &mut it.end_ms]);
        for ms in faults
            .chain([&mut plan.setting.time_limit_ms])
            .filter(|it| **it > at_ms)
        {
            *ms = ms.saturating_add(took_ms);
        }
    }
    plan
}

impl Recorded {
    /// Fails if the history does not match the plan.
    pub fn of(plan: &Plan, history: &[Op]) -> Result<Recorded, String> {
        let mut timeline = Timeline::default();
        let (mut leaders, topology) = (Vec::new(), plan.setting.topology());
        for op in history {
            timeline.push(op);
            leaders.extend(new_leader(op, &topology));
        }
        let begin_of = |phase| {
            let mut phases = timeline.phases().iter();
            phases
                .find(|(entered, _)| *entered == phase)
                .map(|(_, at)| *at)
        };
        // Of a cluster that did not start, only the faults at start-up remain.
        let load_begin = begin_of(Phase::Load).unwrap_or_default();
        // Adapt the plan to the first elected leader, as the run did (see `Plan::led_by`).
        let plan = in_real_time(plan, history);
        let plan = match leaders.first() {
            Some((_, leader)) => plan.led_by(*leader),
            None => plan,
        };
        let mut recorded = Recorded {
            plan,
            calls: Vec::new(),
            in_place: Vec::new(),
            leaders,
            load_begin,
            check_begin: begin_of(Phase::FinalUpdates).unwrap_or(i64::MAX),
            last_ns: history.last().and_then(|it| it.time).unwrap_or_default(),
            of_grammar: Vec::new(),
        };
        let generator = recorded.plan.setting.grammar_generator();
        match generator.map_err(|error| error.to_string())? {
            Some(it) => recorded.take_groups(
                history,
                &it,
                begin_of(Phase::Heal).or(begin_of(Phase::Recover)),
            ),
            None => recorded.take_calls(history)?,
        }
        for fault in std::mem::take(&mut recorded.plan.faults) {
            let mut seen = timeline.windows().iter();
            if let Some(window) = seen.find(|window| window.fault == u64::from(fault.id)) {
                let lifted = window.end.unwrap_or_else(|| recorded.time(fault.end_ms));
                recorded.in_place.push(window.begin..lifted);
                recorded.plan.faults.push(fault);
            } else if fault.is_at_start_up() {
                // Its effect can show at any time.
                recorded.in_place.push(load_begin..i64::MAX);
                recorded.plan.faults.push(fault);
            }
        }
        recorded.plan.setting.asked.clear();
        recorded.plan.setting.origin = Some(Origin {
            leader: recorded.leader_at(load_begin),
            calls: match &recorded.plan.setting.origin {
                Some(origin) => origin.calls,
                None => recorded.calls.len() as u64,
            },
        });
        Ok(recorded)
    }

    /// Replaces the planned calls with the calls recorded in the load phase.
    fn take_calls(&mut self, history: &[Op]) -> Result<(), String> {
        // Accept probes too: workers send these unplanned calls after repeated failures.
        let workload = self.plan.setting.workload().ok();
        let probe = workload.map(|workload| workload.probe());
        let planned = self.plan.ops.iter().map(|op| &op.call);
        let known = probe.iter().chain(planned).map(|call| {
            let signature = signature(call.f().into(), call.key(), call.value());
            (signature, call.clone())
        });
        let known: HashMap<Vec<u8>, Call> = known.collect();
        self.plan.ops.clear();
        let topology = self.plan.setting.topology();
        let mut pairing = Pairing::default();
        let mut places: HashMap<usize, usize> = HashMap::new();
        // Track phases by event order. In virtual time, timestamps can tie at a phase boundary.
        let mut timeline = Timeline::default();
        for op in history {
            timeline.push(op);
            let is_load = matches!(timeline.phases().last(), Some((Phase::Load, _)));
            let paired = pairing.place(op).map_err(|error| error.to_string())?;
            let (Some(call), Some(time)) = (paired.call(), op.time) else {
                pairing.take(op, paired);
                continue;
            };
            if let Some(place) = places.get(&call.number) {
                let events = &mut self.calls[*place];
                events.indices.push(op.index);
                events.end = time;
            } else if op.kind == OpType::Invoke && is_load {
                let call_made =
                    known.get(&signature(op.f.clone(), op.key.clone(), op.value.clone()));
                // A lost lock is recorded as a release, which the plan may not contain. A test
                // command that waits for the nodes makes its probes again by itself.
                let is_of_command =
                    self.plan.setting.suite.is_some() && call_made == probe.as_ref();
                if is_of_command || call_made.is_none() && op.f == "release" {
                    pairing.take(op, paired);
                    continue;
                }
                let (Some(call_made), Some(by)) = (call_made, maker(op, &topology)) else {
                    let f = &op.f;
                    return Err(format!("operation {} ({f}) is not in the plan", op.index));
                };
                places.insert(call.number, self.calls.len());
                self.plan.ops.push(PlannedOp {
                    at_us: (time - self.load_begin) as u64 / 1000,
                    by: Some(by),
                    call: call_made.clone(),
                });
                self.calls.push(Events {
                    indices: vec![op.index],
                    begin: time,
                    end: i64::MAX,
                });
            }
            pairing.take(op, paired);
        }
        Ok(())
    }

    /// The same for a workload with a grammar, in which each group keeps its first client.
    fn take_groups(&mut self, history: &[Op], generator: &Generator, load_end: Option<i64>) {
        let calls = grammar::calls(&self.plan, history, &generator.remembered());
        let (topology, mut clients) = (self.plan.setting.topology(), BTreeMap::new());
        self.plan.ops.clear();
        for (sent, call) in calls {
            let [begin, end] = [sent.invocation, sent.end].map(|it| it.time.unwrap_or_default());
            let by = *clients
                .entry(sent.group)
                .or_insert_with(|| maker(sent.invocation, &topology));
            if load_end.is_none_or(|it| begin < it) {
                let at_us = begin.abs_diff(self.load_begin) / 1000;
                self.plan.ops.push(PlannedOp {
                    at_us,
                    by,
                    call: call.clone().into(),
                });
                let indices = vec![sent.invocation.index, sent.end.index];
                self.calls.push(Events {
                    indices,
                    begin,
                    end,
                });
            }
            self.of_grammar.push(Made {
                call,
                node: by.map_or(NodeId(0), |it| it.node),
                at_ns: if sent.is_unknown() { begin } else { end },
                is_unknown: sent.is_unknown(),
            });
        }
    }

    /// Returns small plans that are likely to reproduce the findings. The full plan comes last.
    pub fn starts(&self, findings: &[&Finding]) -> Vec<Plan> {
        // The search among key groups has tried the small plans.
        if self.plan.setting.grammar().is_some() {
            return vec![self.plan.clone()];
        }
        // A trigger counts events, so it would fire elsewhere among fewer calls.
        if self.plan.faults.iter().any(|fault| fault.when.is_some()) {
            let hits = self.hits(findings).into_iter();
            return hits.chain([self.plan.clone()]).collect();
        }
        let mut starts = Vec::new();
        for finding in findings.iter().take(FINDINGS_TRIED_MAX) {
            let excerpt = self.excerpt(finding);
            starts.extend([self.after_faults(&excerpt), self.only(&self.plan, &excerpt)]);
        }
        let first = findings.first().map(|first| self.excerpt(first));
        starts.extend(first.map(|first| self.after_faults(&self.on_its_keys(&first))));
        let faults = self.plan.faults.iter().take(FAULTS_TRIED_MAX);
        starts.extend(faults.map(|fault| self.after_faults(&self.sample_around(fault))));
        starts.retain(|plan| !plan.ops.is_empty());
        starts.push(self.plan.clone());
        starts.dedup();
        starts
    }

    /// A plan for each call that was in progress when a trigger fired. Those that the findings cite
    /// come first, and then those on their keys.
    fn hits(&self, findings: &[&Finding]) -> Vec<Plan> {
        let cited = Vec::from_iter(findings.iter().flat_map(|it| self.excerpt(it).calls));
        let key = |call: usize| self.plan.ops[call].call.key();
        let mut hits = Vec::new();
        for (fault, in_place) in self.plan.faults.iter().zip(&self.in_place) {
            let Some(trigger) = fault.when.as_ref().filter(|it| !it.at_start_up) else {
                continue;
            };
            if matches!(trigger.event, Event::Request(_) | Event::File(_)) {
                let is_hit = |at: &usize| {
                    (self.calls[*at].begin..=self.calls[*at].end).contains(&in_place.start)
                };
                hits.extend(
                    (0..self.calls.len())
                        .filter(is_hit)
                        .map(|call| (call, fault)),
                );
            }
        }
        hits.sort_by_key(|(call, _)| {
            (
                !cited.contains(call),
                cited.iter().all(|it| key(*it) != key(*call)),
            )
        });
        let plan =
            |(call, fault): (usize, _)| edit::only_hit(&self.plan, &self.plan.ops[call], fault);
        hits.into_iter().take(HITS_TRIED_MAX).map(plan).collect()
    }

    fn excerpt(&self, finding: &Finding) -> Excerpt {
        let named: HashSet<u64> = finding.events().collect();
        let is_named = |n: &usize| self.calls[*n].indices.iter().any(|at| named.contains(at));
        let calls: Vec<usize> = (0..self.calls.len()).filter(is_named).collect();
        let ends = calls.iter().map(|n| self.calls[*n].end);
        Excerpt {
            begin: calls.first().map_or(i64::MAX, |n| self.calls[*n].begin),
            end: ends.chain(finding.time).max().unwrap_or(i64::MIN),
            calls,
        }
    }

    /// Selects all calls on the finding's keys, because a reproduction may need writes that the
    /// finding does not cite. The selection starts shortly before the finding or the first
    /// overlapping fault, whichever began earlier.
    fn on_its_keys(&self, excerpt: &Excerpt) -> Excerpt {
        let key = |n: &usize| self.plan.ops[*n].call.key();
        let keys: Vec<_> = excerpt.calls.iter().map(key).collect();
        let overlapping = self.in_place.iter();
        let overlapping =
            overlapping.filter(|fault| fault.start < excerpt.end && fault.end > excerpt.begin);
        let begin = overlapping
            .map(|fault| fault.start)
            .min()
            .unwrap_or(excerpt.begin);
        let begin = begin.min(excerpt.begin).saturating_sub(FAULT_MARGIN_NS);
        let is_part = |n: &usize| {
            (begin..excerpt.end).contains(&self.calls[*n].begin) && keys.contains(&key(n))
        };
        Excerpt {
            calls: (0..self.calls.len()).filter(is_part).collect(),
            begin,
            end: excerpt.end,
        }
    }

    /// Samples the calls around a fault. A few calls are enough to show the fault's direct effect.
    /// Failures that need many concurrent calls are usually races and rarely reproduce.
    fn sample_around(&self, fault: &PlannedFault) -> Excerpt {
        let begin = self.time(fault.start_ms) - FAULT_MARGIN_NS;
        let end = self.time(fault.end_ms) + FAULT_MARGIN_NS;
        let calls = 0..self.calls.len();
        let calls = calls.filter(|n| (begin..end).contains(&self.calls[*n].begin));
        let all: Vec<usize> = calls.collect();
        let some = 0..all.len().min(SAMPLED_CALLS);
        Excerpt {
            calls: some
                .map(|n| all[n * all.len() / all.len().min(SAMPLED_CALLS)])
                .collect(),
            begin,
            end,
        }
    }

    /// Keeps only the calls in `excerpt` and the faults that overlap them.
    fn only(&self, plan: &Plan, excerpt: &Excerpt) -> Plan {
        let faults = plan.faults.iter().zip(&self.in_place);
        let faults = faults.filter(|(fault, in_place)| {
            self.time(fault.start_ms) < excerpt.end && in_place.end > excerpt.begin
        });
        let faults: Vec<_> = faults.map(|(fault, _)| fault.clone()).collect();
        let mut ops: Vec<_> = excerpt.calls.iter().map(|n| plan.ops[*n].clone()).collect();
        ops.sort_by_key(|op| op.at_us);
        let mut small = edit::with_ops(&edit::with_faults(plan, &faults), &ops);
        // A removed fault may have changed the leader, so record who leads when `small` starts.
        let starts = faults.iter().map(|fault| self.time(fault.start_ms));
        if let Some(origin) = &mut small.setting.origin {
            origin.leader = self.leader_at(starts.min().unwrap_or(excerpt.begin));
        }
        edit::without_idling(&small, u64::MAX)
    }

    /// Like `only`, but removes races between calls and faults. If a call overlapped the start or
    /// end of a fault, the call is moved to just after that event.
    fn after_faults(&self, excerpt: &Excerpt) -> Plan {
        let faults = self.plan.faults.iter().zip(&self.in_place);
        let changes = faults.flat_map(|(fault, in_place)| {
            [
                (fault.start_ms, in_place.start),
                (fault.end_ms, in_place.end),
            ]
        });
        let changes: Vec<(u64, i64)> = changes.collect();
        let mut plan = self.plan.clone();
        for n in &excerpt.calls {
            let Events { begin, end, .. } = self.calls[*n];
            let overlaps =
                |(from_ms, until): &&(u64, i64)| begin < *until && end > self.time(*from_ms);
            if let Some((from_ms, _)) = changes.iter().find(overlaps) {
                plan.ops[*n].at_us = plan.ops[*n].at_us.max(from_ms * 1000 + 1);
            }
        }
        edit::with_room(&self.only(&plan, excerpt))
    }

    /// Converts plan time to history time.
    fn time(&self, ms: u64) -> i64 {
        self.load_begin + ms as i64 * 1_000_000
    }

    /// The leader at `time`. For a time before the first election, returns the first leader.
    fn leader_at(&self, time: i64) -> Option<NodeId> {
        let before = self.leaders.iter().rev().find(|(since, _)| *since <= time);
        before.or(self.leaders.first()).map(|(_, leader)| *leader)
    }
}

/// The serialized invocation, used to match recorded calls to planned calls.
fn signature(f: Cow<'static, str>, key: Option<Value>, value: Value) -> Vec<u8> {
    let op = Op {
        kind: OpType::Invoke,
        process: Process::Client(0),
        f,
        value,
        key,
        ..Op::default()
    };
    let mut line = Vec::new();
    json_lines::write(&op, &mut line);
    line
}

fn maker(op: &Op, topology: &Topology) -> Option<AssignedClient> {
    Some(AssignedClient {
        client: u64::try_from(op.process.client()?).ok()?,
        node: topology.find(op.node.as_ref()?)?,
    })
}

fn new_leader(op: &Op, topology: &Topology) -> Option<(i64, NodeId)> {
    let is_it = matches!(&op.process, Process::Named(name) if name == HARNESS) && op.f == LEADER;
    let leads = is_it && op.value.get("leads") == Some(&Value::Bool(true));
    let node = op.value.get("node").filter(|_| leads)?.as_name()?;
    Some((op.time?, topology.find(node)?))
}

#[cfg(test)]
mod tests;
