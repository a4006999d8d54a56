//! What a history has written, and so what its last reads must cover and show.

use std::collections::BTreeMap;

use faultbench_checkers::check::durability::{COPIES, Durability, WRITES_ARE_ORDERED};
use faultbench_checkers::check::steps::{Key, updated_keys};
use faultbench_checkers::history::CallId;
use faultbench_checkers::{Op, OpType, Value};
use faultbench_workloads::{Call, Workload};
use rustc_hash::FxHashMap;

use super::RunContext;
use crate::plan::Setting;

/// How much of the data is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    /// The keys that were updated since they were last read.
    New,
    All,
    /// All, and in every way that the workload has.
    EveryWay,
}

#[derive(Default)]
pub(crate) struct Written {
    /// The keys with an acknowledged update, and whether one has come since their last final read.
    keys: BTreeMap<Key, bool>,
    /// The checker's own rule, so that a run waits for exactly the reads that would fail it.
    durability: Option<Durability>,
    /// The index of each process's last invocation.
    invoked: FxHashMap<i64, u64>,
}

impl Written {
    /// For a history that begins with these events. If the setting lets reads lag, it can tell
    /// which ones do.
    pub fn of<'a>(setting: Option<&Setting>, ops: impl Iterator<Item = &'a Op>) -> Written {
        let lagging = setting.filter(|it| it.lets_reads_lag());
        let mut written = Written {
            durability: lagging.map(|it| Durability::of(&it.model_name())),
            ..Written::default()
        };
        ops.for_each(|op| _ = written.take(op));
        written
    }

    /// Takes the next event. Returns true if it is a read that lacks an update which it owes.
    pub fn take(&mut self, op: &Op) -> bool {
        let Some(process) = op.process.client() else {
            self.durability.iter_mut().for_each(|it| it.event(op));
            return false;
        };
        (self.keys).extend(updated_keys(op).into_iter().map(|key| (key, true)));
        let Some(durability) = &mut self.durability else {
            return false;
        };
        let invoked = if op.kind == OpType::Invoke {
            self.invoked.insert(process, op.index);
            op.index
        } else {
            self.invoked.remove(&process).unwrap_or(op.index)
        };
        let number = invoked as usize;
        durability.loss(CallId { number, process }, op).is_some()
    }

    /// From now on, reads owe the updates that were acknowledged before this time.
    pub fn owe_updates_before(&mut self, time_ns: Option<i64>) {
        if let Some(durability) = &mut self.durability {
            durability.owe_updates_before(time_ns);
        }
    }

    /// The reads that show the data. `issued` counts the calls of the load.
    pub fn reads(&mut self, workload: &dyn Workload, issued: u64, extent: Extent) -> Vec<Call> {
        let mut reads = workload.final_reads(issued);
        let mut of_keys = Vec::new();
        for (key, is_new) in &mut self.keys {
            if std::mem::take(is_new) || extent != Extent::New {
                of_keys.extend(workload.read_of(key).filter(|it| !reads.contains(it)));
            }
        }
        // One scan may show several keys.
        of_keys.dedup();
        reads.extend(of_keys);
        if extent == Extent::EveryWay {
            reads.extend(workload.other_reads());
        }
        reads
    }
}

/// Adds to the history what the checker must know to tell a lost write from a lag.
pub(super) fn record_promises(context: &RunContext) {
    let (setting, nodes) = (&context.plan.setting, context.topology.size());
    if nodes > 1 && setting.lets_reads_lag() && setting.eventual().is_none() {
        let are_ordered = context.system.ending_rules().orders_writes;
        context.record_event(WRITES_ARE_ORDERED, Value::Bool(are_ordered));
    }
    // Otherwise the history does not say which node has answered.
    let mut testbed = context.testbed.iter();
    if context.system.may_lose_writes() && testbed.any(|it| it.clients_keep_to_their_node()) {
        context.record_event(COPIES, Value::Int(nodes as i64));
    }
}
