//! Draws the calls of a plan.

use faultbench_workloads::grammar::Generator;
use faultbench_workloads::{Call, Workload};
use proptest::strategy::{Strategy, ValueTree};

use super::origin::AssignedClient;
use super::{PlanError, PlannedOp, Setting};
use crate::seed::Seed;

/// A workload may have nothing but reads.
const REDRAWS_MAX: u32 = 8;

impl Setting {
    /// The load begins with call number `first` of the workload, unless that has a grammar.
    pub(super) fn draw_calls(&self, first: u64) -> Result<Vec<PlannedOp>, PlanError> {
        let workload = self.workload()?;
        if let Some(calls) = self.generated(first + self.ops())? {
            return Ok((0..)
                .zip(calls.into_iter().skip(first as usize))
                .map(|(n, call)| paced(self, n, call))
                .collect());
        }
        match self.grammar_generator()? {
            Some(generator) => draw_groups(self, &generator),
            None => Ok(draw_ops(self, &*workload, first)),
        }
    }
}

fn draw_ops(setting: &Setting, workload: &dyn Workload, first: u64) -> Vec<PlannedOp> {
    let seed = Seed(setting.seed);
    let draw = |n: u64| {
        let call = |stream: &str| {
            let tree = workload
                .call(first + n)
                .new_tree(&mut seed.runner(stream, n));
            tree.expect("workload generators use no filters, so they never reject")
                .current()
        };
        let mut op = paced(setting, n, call("op"));
        // A read leaves no node behind, and one of a large set costs as much as many updates.
        let is_in_burst = setting.bursts.iter().any(|it| it.at_ms * 1000 == op.at_us);
        for redraw in (0..REDRAWS_MAX).filter(|_| is_in_burst) {
            if !op.call.is_read() {
                break;
            }
            op.call = call(&format!("op of a burst {redraw}"));
        }
        op
    };
    let count = setting.ops().min(workload.calls_max());
    (0..count).map(draw).collect()
}

/// Assigns each call to the client of its group.
fn draw_groups(setting: &Setting, generator: &Generator) -> Result<Vec<PlannedOp>, PlanError> {
    let loads = generator.load_with_bursts(
        setting.ops(),
        setting.concurrency,
        setting.burst_positions(),
    );
    let tree = loads.new_tree(&mut Seed(setting.seed).runner("grammar", 0));
    let load = tree
        .expect("a grammar uses no filters, so it never rejects")
        .current();
    let servers = Vec::from_iter(setting.topology().servers());
    let planned = (0..)
        .zip(load.map_err(PlanError::Workload)?)
        .map(|(n, (client, call))| PlannedOp {
            by: Some(AssignedClient {
                client: client as u64 + 1,
                node: servers[client % servers.len()],
            }),
            ..paced(setting, n, call.into())
        });
    Ok(planned.collect())
}

/// Schedules the `n`th call of the load at the configured rate.
fn paced(setting: &Setting, n: u64, call: Call) -> PlannedOp {
    PlannedOp {
        at_us: setting.due_us(n),
        by: None,
        call,
    }
}
