//! Gives replicas whose reads may lag the recovery deadline to catch up, before reads count.
//!
//! This only decides how long to wait. The checker judges the reads that follow.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::check::durability::RECOVERED;
use faultbench_checkers::consistency::Model;
use faultbench_checkers::{Op, OpType, Value};
use faultbench_workloads::Call;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::overload::CpuMeter;
use super::worker::Worker;
use super::{MUST_SUCCEED_WITHIN, RunContext, RunFacts};
use crate::plan::Setting;

pub(crate) const POLL_PAUSE: Duration = Duration::from_millis(100);
/// After an interrupt, the replicas get only this long, and their lag is then no violation.
const WAIT_AFTER_STOP: Duration = Duration::from_secs(1);

/// The acknowledged writes of each key: their values, and their times in the history.
#[derive(Clone, Default)]
pub(crate) struct Writes {
    by_key: BTreeMap<String, Vec<(i64, Range<i64>)>>,
    /// The keys that have had a whole deadline in vain.
    given_up: BTreeSet<String>,
}

fn name(key: Option<&Value>) -> String {
    key.map(Value::to_string).unwrap_or_default()
}

impl Writes {
    pub fn of<'a>(history: impl Iterator<Item = &'a Op>) -> Writes {
        let (mut writes, mut began) = (Writes::default(), BTreeMap::new());
        for op in history.filter(|op| op.f == "write") {
            let time = op.time.unwrap_or_default();
            let before = began.insert(&op.process, time);
            if op.kind == OpType::Ok {
                writes.note(op.key.as_ref(), &op.value, before.unwrap_or(time)..time);
            }
        }
        writes
    }

    pub fn note(&mut self, key: Option<&Value>, value: &Value, span_ns: Range<i64>) {
        let writes = self.by_key.entry(name(key)).or_default();
        writes.extend(value.as_int().map(|value| (value, span_ns)));
    }

    /// Whether the answers to this read agree, and no acknowledged write has replaced their value.
    pub fn are_settled(&self, read: &Call, answers: &[Option<i64>]) -> bool {
        let key = name(read.key().as_ref());
        let writes = self.by_key.get(&key).map_or(&[][..], Vec::as_slice);
        let newest_ns = writes.iter().map(|(_, span)| span.start).max();
        let is_outdated = |answer: &Option<i64>| match answer {
            None => newest_ns.is_some(),
            Some(found) => {
                (writes.iter()).any(|(value, span)| value == found && Some(span.end) < newest_ns)
            }
        };
        let do_agree = answers.iter().all(|answer| *answer == answers[0]);
        self.given_up.contains(&key) || do_agree && !answers.iter().any(is_outdated)
    }

    pub fn give_up(&mut self, read: &Call) {
        self.given_up.insert(name(read.key().as_ref()));
    }
}

/// Whether the run's reads may lag, although its last ones must show every acknowledged write.
pub(crate) fn is_needed(setting: &Setting) -> bool {
    let claims = setting.claims().unwrap_or_default();
    let is_weak_last_write = setting.workload == "last-write"
        && setting.custom_workload.is_none()
        && !claims.is_empty()
        && !claims.contains(&Model::Linearizable);
    setting.eventual().is_some() || is_weak_last_write
}

/// Repeats each read through every node until its answers have settled, or the time is up. Then
/// tells the checker that the next reads count. Returns false if they do not, because a node is
/// down, and may have the writes that the others wait for.
pub(super) async fn wait(context: &Arc<RunContext>, reads: &[Call], facts: &mut RunFacts) -> bool {
    let Some(mut writes) = context.updates.writes() else {
        return true;
    };
    let is_marked = context.workload.converges();
    context.recorder.mark_calls_final(false);
    if !is_marked {
        context.record_event(RECOVERED, Value::Nil);
    }
    if !facts.has_recovered() || context.lacks_majority() {
        return false;
    }
    let meter = CpuMeter::start(&*context.system, &context.topology);
    let began = Instant::now();
    let mut deadline = began + context.plan.setting.recovery_deadline();
    let nodes = context.servers();
    let mut readers = Vec::from_iter(nodes.iter().map(|node| Worker::new(*node, context)));
    let mut has_settled = true;
    for read in reads {
        loop {
            if context.stop.is_requested() {
                deadline = deadline.min(Instant::now() + WAIT_AFTER_STOP);
            }
            // An answer may be as old as its call.
            let is_last = Instant::now() >= deadline || context.recorder.has_failed();
            let Some(answers) = answers(&mut readers, read).await else {
                return false;
            };
            if writes.are_settled(read, &answers) {
                break;
            }
            if is_last {
                has_settled = false;
                writes.give_up(read);
                break;
            }
            sleep(POLL_PAUSE).await;
        }
    }
    if !has_settled {
        facts.overload = facts.overload.take().or(meter.overload(&*context.system));
    }
    context.updates.set_writes(writes);
    if !has_settled && context.stop.is_requested() {
        return false;
    }
    context.recorder.mark_calls_final(is_marked);
    if !is_marked {
        context.record_event(RECOVERED, Value::Int(context.time_ns(began)));
    }
    true
}

/// `None` if a node does not answer. The final reads will judge that.
async fn answers(readers: &mut [Worker], read: &Call) -> Option<Vec<Option<i64>>> {
    let deadline = Instant::now() + MUST_SUCCEED_WITHIN;
    let asked = (readers.iter_mut()).map(|reader| reader.read_until_ok(read, deadline));
    let answers = join_all(asked).await.into_iter();
    answers
        .map(|shown| Some(shown.ok()?.first().map(|(_, value)| *value)))
        .collect()
}
