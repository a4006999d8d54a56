//! Makes one plan of many candidates, each of which gets a key group of its own.
//!
//! The calls between two faults are one burst, so they keep their order on a machine of any speed.

use std::ops::Range;

use faultbench_checkers::history::sorting::sort_few;
use faultbench_workloads::grammar::{GrammarCall, Group};

use super::candidates::{Candidate, Step};
use crate::faults::effects::Process;
use crate::plan::burst::Burst;
use crate::plan::origin::AssignedClient;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, PlannedOp, edit};
use crate::topology::node::NodeId;

/// Enough time for a fault to be injected or healed.
const PAUSE_MS_MIN: u64 = 100;

/// A node that has crashed is started again at the end of the load, if it has exited by then.
const EXIT_MS: u64 = 200;

/// What happens to all groups.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// With its times in the failed run.
    Fault(PlannedFault, Range<i64>),
    /// A fault before or after the load.
    Untimed(PlannedFault),
    /// An admin action or a step of the clock.
    Call(Step),
    PostRecoveryCheck,
}

/// All that the candidates of one run share.
#[derive(Clone)]
pub struct Setup {
    /// The failed plan, without its calls.
    pub base: Plan,
    pub events: Vec<Event>,
    /// The node that gets the calls.
    pub node: NodeId,
    /// The longest pause after the beginning or the end of a fault.
    pub gap_ms: u64,
    /// When the failure has shown.
    pub end_ns: i64,
}

type TimedFault = (PlannedFault, Range<i64>);

/// The numbers are positions among the faults.
enum Change<'a> {
    Begin(usize),
    End(usize),
    Call(&'a GrammarCall),
}

/// The group of the candidate at this position.
pub fn group_of(position: usize) -> Group {
    Group(position as u32 + 1)
}

fn on_group(call: &GrammarCall, group: Group) -> GrammarCall {
    let mut call = call.clone();
    match &mut call {
        GrammarCall::Op(it) | GrammarCall::Admin(it) => it.group = group,
        GrammarCall::Dump(it) => it.group = group,
        GrammarCall::ClockStepMs(_) => {}
    }
    call
}

/// All candidates go on to their next dump together, so that they share the pause before it.
fn calls_in(candidates: &[Candidate], span: &Range<i64>) -> Vec<GrammarCall> {
    let is_dump = |it: &Step| it.operation().is_none();
    let mut turns: Vec<Vec<GrammarCall>> = Vec::new();
    for (at, candidate) in candidates.iter().enumerate() {
        let mut steps = Vec::from_iter(candidate.iter().filter(|it| span.contains(&it.at_ns)));
        steps.dedup_by(|a, b| is_dump(a) && is_dump(b));
        let mut turn = 0;
        for step in steps {
            turn += usize::from(is_dump(step) != (turn % 2 == 1));
            turns.resize(turns.len().max(turn + 1), Vec::new());
            turns[turn].push(on_group(&step.call, group_of(at)));
        }
    }
    turns.concat()
}

impl Setup {
    pub fn plan(&self, candidates: &[Candidate]) -> Plan {
        let (mut faults, changes) = self.changes();
        let mut plan = self.base.clone();
        let (mut now_ms, mut since_ns, mut due) = (1, i64::MIN, Vec::new());
        for (at_ns, change) in changes {
            due.extend(calls_in(candidates, &(since_ns..at_ns)));
            since_ns = at_ns;
            let (at, begins) = match change {
                Change::Begin(at) => (at, true),
                Change::End(at) => (at, false),
                Change::Call(call) => {
                    due.push(on_group(call, group_of(0)));
                    continue;
                }
            };
            now_ms += self.add_burst(&mut plan, now_ms, std::mem::take(&mut due));
            let (fault, span) = &mut faults[at];
            if begins {
                now_ms += self.pause_ms(span.start) / 3;
                fault.start_ms = now_ms;
            }
            fault.end_ms = now_ms;
            now_ms += self.pause_ms(if begins { span.start } else { span.end });
        }
        due.extend(calls_in(candidates, &(since_ns..i64::MAX)));
        if self.add_burst(&mut plan, now_ms, due) > 0 {
            let at_us = (now_ms + EXIT_MS) * 1000;
            let unsent = plan.ops.last().cloned();
            plan.ops.extend(unsent.map(|it| PlannedOp { at_us, ..it }));
            now_ms += EXIT_MS + 1;
        }
        let mut faults = Vec::from_iter(faults.into_iter().map(|it| it.0));
        sort_few(&mut faults, |it| it.start_ms);
        plan.setting.sequel &= self.events.contains(&Event::PostRecoveryCheck);
        let mut plan = edit::with_faults(&plan, &faults);
        plan.setting.time_limit_ms = now_ms;
        plan
    }

    fn changes(&self) -> (Vec<TimedFault>, Vec<(i64, Change<'_>)>) {
        let (mut faults, mut changes) = (Vec::new(), Vec::new());
        for event in &self.events {
            match event {
                Event::Fault(planned, span) => {
                    // A burst would wait in vain for a lone node that is down.
                    let effects = planned.fault.effects();
                    let is_down = effects.restarts() || effects.process == Process::Paused;
                    let is_lone = self.base.setting.nodes == 1;
                    let end_ns = if is_down && is_lone { span.start } else { span.end };
                    changes.push((span.start, Change::Begin(faults.len())));
                    changes.push((end_ns.max(span.start), Change::End(faults.len())));
                    faults.push((planned.clone(), span.clone()));
                }
                Event::Untimed(planned) => faults.push((planned.clone(), 0..0)),
                Event::Call(step) => changes.push((step.at_ns, Change::Call(&step.call))),
                Event::PostRecoveryCheck => {}
            }
        }
        sort_few(&mut changes, |it| it.0);
        (faults, changes)
    }

    /// The time from this moment until a fault began or ended, within the limits for a pause.
    fn pause_ms(&self, from_ns: i64) -> u64 {
        let times = self.events.iter().filter_map(|it| match it {
            Event::Fault(_, span) => Some([span.start, span.end]),
            _ => None,
        });
        let next_ns = times
            .flatten()
            .chain([self.end_ns])
            .filter(|it| *it > from_ns)
            .min();
        let ms = next_ns.map_or(0, |it| it.abs_diff(from_ns) / 1_000_000);
        ms.min(self.gap_ms).max(PAUSE_MS_MIN)
    }

    /// Returns the time that it takes on the plan's clock. Each burst has a new client, because a
    /// fault may have broken the last connection.
    fn add_burst(&self, plan: &mut Plan, at_ms: u64, mut calls: Vec<GrammarCall>) -> u64 {
        if calls.is_empty() {
            return 0;
        }
        // The clock goes on as the last call begins. This one is never sent.
        calls.push(GrammarCall::dump(Group::EMPTY));
        let bursts = &mut plan.setting.bursts;
        bursts.push(Burst {
            at_ms,
            calls: calls.len() as u64,
        });
        let by = Some(AssignedClient {
            client: bursts.len() as u64,
            node: self.node,
        });
        let planned = |call: GrammarCall| PlannedOp {
            at_us: at_ms * 1000,
            by,
            call: call.into(),
        };
        plan.ops.extend(calls.into_iter().map(planned));
        1
    }
}
