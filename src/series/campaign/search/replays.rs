//! Runs the findings of earlier campaigns again, on the store as it is now.

use std::collections::BTreeSet;

use super::{Attempt, Search};
use crate::backend::{self, RunError};
use crate::plan::{Plan, Setting};
use crate::series::campaign::memory::{REPLAYS, Remembered};
use crate::series::campaign::{Combination, Space, Status, Strategy};
use crate::series::gate::file::Case;
use crate::series::spec::RunSpec;

impl Space {
    /// The options of a finding's run, with today's files. Fails if they no longer fit the target.
    pub(crate) fn replay(&self, earlier: &Remembered) -> Result<RunSpec, RunError> {
        let stored = RunSpec::parse(&earlier.args);
        let mut stored = stored.map_err(|error| RunError::Refused(error.to_string()))?;
        stored.binaries.clear();
        stored.images.clear();
        let spec = self.given.clone().over(stored);
        backend::check_faults(&spec.outline(earlier.seed)?).map(|()| spec)
    }
}

/// The finding's smallest plan, with the files that `spec` names.
fn smallest(earlier: &Remembered, spec: &RunSpec) -> Option<Plan> {
    let mut plan = Plan::read(earlier.smallest.as_ref()?.as_bytes()).ok()?;
    let today = spec.outline(earlier.seed).ok()?.setting;
    let old = plan.setting;
    plan.setting = Setting {
        nodes: old.nodes,
        network: old.network,
        nemesis: old.nemesis,
        time_limit_ms: old.time_limit_ms,
        virtual_time: old.virtual_time,
        origin: old.origin,
        asked: Vec::new(),
        ..today
    };
    (plan.setting.roles == old.roles && backend::check(&plan).is_ok()).then_some(plan)
}

impl Search<'_> {
    /// Queues the next replay of an earlier finding, if it needs one. The first has its smallest
    /// plan. The others have the whole run, which depends less on the details of the code.
    pub(super) fn replay(&mut self, at: usize) {
        let campaign = &mut *self.of.campaign;
        let tries = campaign
            .combinations
            .iter()
            .filter(|it| it.replays == Some(at))
            .count();
        let is_open = campaign.earlier[at].status == Status::NotReplayed;
        let is_due = is_open && tries < REPLAYS && campaign.shard.has(at);
        let earlier = &campaign.memory.findings[at];
        let Some(spec) = self.of.space.replay(earlier).ok().filter(|_| is_due) else {
            return;
        };
        let plan = smallest(earlier, &spec).filter(|_| tries == 0);
        let seed = earlier.seed;
        let name = format!("replay {} of earlier finding {}", tries + 1, at + 1);
        let settings = spec
            .options
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        campaign.combinations.push(Combination {
            strategy: Strategy::Replay,
            setting: Some(Vec::from_iter(settings).join(" ")).filter(|it| !it.is_empty()),
            workload: spec.workload.clone().unwrap_or_default(),
            fault: "replay".to_owned(),
            during: None,
            replays: Some(at),
            is_promised: true,
            classes: BTreeSet::new(),
            struck: Vec::new(),
            case: Case::new(name, spec, &[seed]),
            runs: Vec::new(),
        });
        let position = campaign.combinations.len() - 1;
        self.due.push_back(Attempt {
            plan,
            ..self.attempt(position, seed, None)
        });
    }
}
