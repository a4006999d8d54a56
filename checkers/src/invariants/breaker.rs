//! Checks one circuit breaker per node (Nygard, *Release It!*, 2007, section 5.2). A breaker goes
//! from closed to open, then to half-open, and then to closed or open. While the breaker is open,
//! calls fail immediately. After a cool-down (`rest_ms`), the breaker lets one call through.
//!
//! A `write` calls the service behind the breaker. A `breaker` query returns the recent states with
//! their start times. If two answers end with the same state and start time, the breaker stayed in
//! that state between the two queries.

mod answer;

use std::borrow::Cow;
use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::by_int::slot;
use crate::history::names::Names;
use crate::{Op, OpType};
use answer::{Answer, Stage, State};

pub const FUNCTIONS: &[&str] = &["breaker", "write"];

const SKIPPED_STATE: &str = "skipped-state";
const SERVED: &str = "served-while-open";
const HELD_UP: &str = "held-up-while-open";
const STUCK: &str = "stuck-breaker";

/// How long a breaker may keep rejecting calls after its cool-down ends. The margin allows for
/// breakers that only read the clock periodically.
const MARGIN_NS: i64 = 200_000_000;
/// An open breaker must reject writes immediately. This timeout starts when the node answers a
/// query that began after the write. A write that outlasts the timeout counts as hung.
const AT_ONCE_NS: i64 = 500_000_000;

/// A successful `breaker` query returns `{:rest_ms n :states [[state since] …]}`, with the current
/// state last. `since` may come from any clock that gives each state a distinct start time.
#[derive(Default)]
pub struct Breaker {
    names: Names,
    /// Indexed by interned name.
    nodes: Vec<Node>,
    /// The start of each pending call, keyed by call number.
    begun: FxHashMap<usize, Moment>,
    answers: u64,
    opened: u64,
    found: Kept<&'static str, Finding>,
}

#[derive(Default)]
struct Node {
    seen: Option<KnownState>,
    /// Maps each pending write to its start, and to the moment when the node first answered a later
    /// query.
    waiting: BTreeMap<usize, (Moment, Option<Moment>)>,
    /// For each anomaly, the first write that contradicts the state in `seen`.
    suspects: BTreeMap<&'static str, Suspect>,
    /// The start times of illegal transitions that were already reported.
    skipped: FxHashSet<i64>,
}

/// A breaker's last known state, and when it was first reported.
#[derive(Clone, Copy)]
struct KnownState {
    stage: Stage,
    rest_ns: i64,
    at: Moment,
}

/// A write whose outcome is wrong unless the breaker has changed state since it was last seen.
#[derive(Clone, Copy)]
struct Suspect {
    begin: Moment,
    end: Moment,
    is_reported: bool,
}

impl Breaker {
    fn node(&mut self, op: &Op) -> usize {
        let name = op.node.as_ref().unwrap_or(&Cow::Borrowed(""));
        let id = self.names.id(name) as usize;
        slot(&mut self.nodes, id);
        id
    }

    /// Processes a node's answer to query `number`.
    fn answered(&mut self, id: usize, number: usize, begin: Moment, end: Moment, answer: &Answer) {
        let (node, name) = (&mut self.nodes[id], self.names.name(id as u32));
        self.answers += 1;
        for (_, (_, passed_over)) in node.waiting.range_mut(..number) {
            passed_over.get_or_insert(end);
        }
        for pair in answer.stages.windows(2) {
            let [from, to] = [pair[0].state, pair[1].state];
            if !from.may_become(to) && node.skipped.insert(pair[1].since) {
                self.found
                    .add(SKIPPED_STATE, || skipped(name, from, to, end));
            }
        }
        let present = answer.present;
        match node.seen {
            Some(seen) if seen.stage == present => {
                if let Some(write) = node.held_up(seen, begin)
                    && !node.suspects.get(HELD_UP).is_some_and(|it| it.is_reported)
                {
                    node.suspects.insert(HELD_UP, write);
                    let finding = || write_finding(HELD_UP, name, seen, write, end);
                    self.found.add(HELD_UP, finding);
                }
                for (&anomaly, suspect) in &mut node.suspects {
                    if suspect.end.index < begin.index && !suspect.is_reported {
                        suspect.is_reported = true;
                        let finding = || write_finding(anomaly, name, seen, *suspect, end);
                        self.found.add(anomaly, finding);
                    }
                }
            }
            // Ignore a delayed answer if a newer answer has already arrived.
            Some(seen) if begin.index < seen.at.index && present.since < seen.stage.since => {}
            _ => {
                self.opened += u64::from(present.state == State::Open);
                node.suspects.clear();
                node.seen = Some(KnownState {
                    stage: present,
                    rest_ns: answer.rest_ns,
                    at: end,
                });
            }
        }
    }
}

/// Whether more than `than` nanoseconds lie between two moments.
fn longer(from: Moment, to: Moment, than: i64) -> bool {
    let times = from.time.zip(to.time);
    times.is_some_and(|(from, to)| to.saturating_sub(from) > than)
}

impl Node {
    /// A write that began while the breaker was open, and is still pending although it is overdue.
    /// It is judged now, because it may outlast the open state or never end.
    fn held_up(&self, seen: KnownState, now: Moment) -> Option<Suspect> {
        let is_overdue = |(begin, passed): &&(Moment, Option<Moment>)| {
            seen.at.index < begin.index && passed.is_some_and(|at| longer(at, now, AT_ONCE_NS))
        };
        let (begin, _) = *self.waiting.values().find(is_overdue)?;
        (seen.stage.state == State::Open).then_some(Suspect {
            begin,
            end: begin,
            is_reported: true,
        })
    }

    fn written(&mut self, number: usize, kind: OpType, begin: Moment, end: Moment) {
        let passed_over = self.waiting.remove(&number).and_then(|(_, passed)| passed);
        let met = self.seen.filter(|seen| seen.at.index < begin.index);
        let Some(seen) = met.filter(|seen| seen.stage.state != State::Closed) else {
            return;
        };
        let is_open = seen.stage.state == State::Open;
        let has_rested = longer(seen.at, begin, seen.rest_ns.saturating_add(MARGIN_NS));
        let is_held_up = passed_over.is_some_and(|passed| longer(passed, end, AT_ONCE_NS));
        let odd = [
            (SERVED, is_open && kind == OpType::Ok),
            (HELD_UP, is_open && is_held_up),
            (STUCK, has_rested && kind == OpType::Fail),
        ];
        for (anomaly, _) in odd.into_iter().filter(|(_, is_odd)| *is_odd) {
            self.suspects.entry(anomaly).or_insert(Suspect {
                begin,
                end,
                is_reported: false,
            });
        }
    }
}

fn skipped(name: &str, from: State, to: State, at: Moment) -> Finding {
    let (from, to) = (from.name(), to.name());
    let summary = format!(
        "the circuit breaker{} went directly from {from} to {to}",
        of_node(name)
    );
    let details = json!({ "node": name, "from": from, "to": to });
    Finding::new(SKIPPED_STATE, summary, &[at], details).with_title("Skipped breaker state")
}

/// Creates the finding for a write that ran while the breaker's state was unchanged. `last`
/// identifies the breaker query that showed the same state after the write.
fn write_finding(
    anomaly: &'static str,
    name: &str,
    seen: KnownState,
    write: Suspect,
    last: Moment,
) -> Finding {
    let Suspect { begin, end, .. } = write;
    let state = seen.stage.state.name();
    let (title, how) = match anomaly {
        SERVED => ("Call through an open breaker", "a write succeeded"),
        HELD_UP => (
            "Call delayed by an open breaker",
            "a write hung instead of failing immediately",
        ),
        _ => ("Stuck breaker", "a write was still rejected"),
    };
    let mut summary = format!(
        "{how} while the circuit breaker{} was {state}",
        of_node(name)
    );
    if anomaly == STUCK {
        summary += &format!(
            ". The breaker should have let a call through after {}",
            words::duration(seen.rest_ns)
        );
    }
    let proof = format!(
        "the breaker was {state} {} and still {state} {last}, with no state change. The write ran \
         in between",
        seen.at
    );
    let details = json!({ "node": name, "state": state, "rest_ns": seen.rest_ns });
    Finding::new(anomaly, summary, &[seen.at, begin, end, last], details)
        .with_title(title)
        .with_proof(&[proof])
        .with_wrong([end.index])
}

fn of_node(name: &str) -> String {
    match name {
        "" => String::new(),
        name => format!(" of {name}"),
    }
}

impl Checker for Breaker {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let is_write = op.f == "write";
        let answer = match (is_write, op.kind) {
            (false, OpType::Ok) => Some(Answer::read(op)?),
            _ => None,
        };
        let (id, at) = (self.node(op), Moment::of(op));
        if op.kind == OpType::Invoke {
            self.begun.insert(call.number, at);
            if is_write {
                self.nodes[id].waiting.insert(call.number, (at, None));
            }
            return Ok(());
        }
        let begin = self.begun.remove(&call.number).unwrap_or(at);
        if let Some(answer) = answer {
            self.answered(id, call.number, begin, at, &answer);
        } else if is_write {
            self.nodes[id].written(call.number, op.kind, begin, at);
        }
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let promise = "circuit breakers that fail fast and retry after a cool-down";
        let mut report = Report::new("breaker", promise);
        report.figure("answers", self.answers);
        report.figure("opened", self.opened);
        for anomaly in [SKIPPED_STATE, SERVED, HELD_UP, STUCK] {
            report.figure(anomaly, self.found.count_of(anomaly));
        }
        report.add_violations(self.found.into_first());
        if self.answers == 0 {
            report.doubt("no node ever reported the state of its breaker");
        } else if self.opened == 0 {
            let calm = "no breaker was ever seen open; to trip a breaker, partition its node from \
                        the backend service";
            report.warnings.push(calm.to_owned());
        }
        report
    }
}

#[cfg(test)]
mod tests;
