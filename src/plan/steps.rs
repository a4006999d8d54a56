//! A plan as an opening and a sequence of timed steps, for a runner that must not know the future.
//!
//! A run in virtual time reacts to everything that its controller does, even to a timer that is set
//! for later. A controller that gets each step only after the one before cannot be influenced by
//! later steps. Two plans with the same opening therefore give the same history until their steps
//! first differ.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::schedule::PlannedFault;
use super::virtual_time::VirtualTime;
use super::{Plan, PlannedOp, Setting, TIME_MS_MAX};
use crate::topology::node::NodeId;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(
    clippy::large_enum_variant,
    reason = "a box would change a public type"
)]
pub enum Step {
    Begin {
        /// The number of clients that share the unassigned calls.
        clients: usize,
        /// The node that the plan takes for the leader; see [`Plan::led_by`].
        leader: Option<NodeId>,
    },
    Call(PlannedOp),
    /// Injects a fault or arms its trigger. The fault's `end_ms` is hidden.
    Inject(PlannedFault),
    /// Ends the fault of the `Inject` step with this index, counting from 0.
    Heal(usize),
    Reseed(u64),
    /// No more calls or faults begin.
    End(End),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// Whether the calls that still wait for a client are made.
    pub makes_late_calls: bool,
    /// [`Origin::calls`](super::origin::Origin::calls).
    pub calls: Option<u64>,
    pub watches_files: bool,
}

impl Plan {
    /// What a run needs to know before its load begins. Plans with the same opening can share the
    /// start of a cluster.
    pub fn opening(&self) -> Plan {
        let setting = &self.setting;
        let custom = setting.custom_workload.as_ref();
        let has_generator = custom.is_some_and(|it| it.generator.is_some());
        let kernel_seed = setting.virtual_time.as_ref().and_then(|it| it.kernel_seed);
        let setting = Setting {
            // The seed is left to drive the network's losses, and a generator's final updates.
            seed: kernel_seed
                .filter(|_| !has_generator)
                .unwrap_or(setting.seed),
            virtual_time: Some(VirtualTime {
                devices: self.needs(),
                relayed: self.relayed(),
                ..VirtualTime::default()
            }),
            nemesis: Vec::new(),
            mixed: false,
            concurrency: 1,
            rate_per_s: 1,
            time_limit_ms: 1,
            asked: Vec::new(),
            origin: None,
            ..setting.clone()
        };
        let at_start_up = self.faults.iter().filter(|it| it.is_at_start_up()).cloned();
        // The nodes of these faults leave the cluster before the load.
        let growing = self
            .faults
            .iter()
            .filter(|it| it.fault.effects().adds_a_member());
        let untimed = |planned: PlannedFault| PlannedFault {
            start_ms: 0,
            end_ms: 1,
            ..planned
        };
        Plan {
            setting,
            faults: at_start_up.chain(growing.cloned()).map(untimed).collect(),
            ops: Vec::new(),
        }
    }

    /// The steps in order, each with its time in microseconds from the start of the load.
    pub fn steps(&self) -> Vec<(u64, Step)> {
        let (setting, us) = (&self.setting, |ms: u64| ms.saturating_mul(1000));
        let begin = Step::Begin {
            clients: setting.concurrency,
            leader: self.first_leader(),
        };
        // The sort is stable, so steps with the same time stay in the order in which they are
        // added.
        let mut steps = vec![(0, begin)];
        let reseeds = setting.virtual_time.iter().flat_map(|it| &it.reseeds);
        steps.extend(reseeds.map(|it| (us(it.at_ms), Step::Reseed(it.seed))));
        let mut faults = Vec::from_iter(self.faults.iter().filter(|it| !it.is_at_start_up()));
        faults.sort_by_key(|planned| planned.start_ms);
        let mut last_us = 0;
        for (n, planned) in faults.into_iter().enumerate() {
            let hidden = PlannedFault {
                end_ms: planned.start_ms,
                ..planned.clone()
            };
            last_us = us(planned.start_ms);
            steps.push((last_us, Step::Inject(hidden)));
            steps.push((us(planned.end_ms).max(last_us), Step::Heal(n)));
        }
        // A client makes its calls in the order of the plan, whatever their times are.
        let mut latest_us = BTreeMap::new();
        for op in &self.ops {
            let at_us = latest_us.entry(op.by).or_insert(0);
            *at_us = op.at_us.max(*at_us);
            last_us = last_us.max(*at_us);
            steps.push((*at_us, Step::Call(op.clone())));
        }
        let end = self.end();
        let limit_us = if end.makes_late_calls { 0 } else { us(setting.time_limit_ms) };
        steps.push((limit_us.max(last_us.saturating_add(1)), Step::End(end)));
        steps.sort_by_key(|(at_us, _)| *at_us);
        steps
    }

    pub fn end(&self) -> End {
        End {
            makes_late_calls: self.setting.time_limit_ms == TIME_MS_MAX,
            calls: self.setting.origin.as_ref().map(|origin| origin.calls),
            watches_files: self.watches_files(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::edit;
    use crate::plan::tests::{draw, setting};

    #[test]
    fn an_edit_changes_no_earlier_step() {
        let plan = draw(setting()).unwrap();
        let last = plan.faults.last().unwrap().clone();
        let mut shorter = plan.clone();
        shorter.faults.last_mut().unwrap().end_ms -= 100;
        let fewer = edit::beginning(&plan, plan.ops.len() / 2);
        let edits = [
            (shorter, (last.end_ms - 100) * 1000),
            (fewer, plan.ops[plan.ops.len() / 2 - 1].at_us),
        ];
        for (edited, from_us) in edits {
            let before =
                |plan: &Plan| Vec::from_iter(plan.steps().into_iter().filter(|it| it.0 < from_us));
            assert_eq!(edited.opening(), plan.opening());
            assert_eq!(before(&edited), before(&plan));
            assert_ne!(edited.steps(), plan.steps());
        }
    }

    #[test]
    fn each_call_and_fault_begins_before_the_end_and_is_read_back() {
        let mut plan = draw(setting()).unwrap();
        plan.ops[0].at_us = 2_000 * plan.setting.time_limit_ms;
        let steps = plan.steps();
        let text = serde_json::to_string(&steps).unwrap();
        assert_eq!(
            serde_json::from_str::<Vec<(u64, Step)>>(&text).unwrap(),
            steps
        );
        let (mut calls, mut injected) = (Vec::new(), 0);
        for (_, step) in steps {
            match step {
                Step::Call(op) => calls.push(op),
                Step::Inject(_) => injected += 1,
                Step::Heal(n) => assert!(n < injected),
                Step::End(_) => break,
                Step::Begin { .. } | Step::Reseed(_) => {}
            }
        }
        assert_eq!((calls, injected), (plan.ops, plan.faults.len()));
    }
}
