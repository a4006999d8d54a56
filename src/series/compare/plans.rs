//! Plans for `compare`: the same faults, operations and consistency models for every store.

use faultbench_checkers::consistency::{MODELS, Model};
use faultbench_checkers::registry::ModelKind;

use crate::plan::{Plan, PlanError};
use crate::series::spec::{RunSpec, claimed};
use crate::targets;
use crate::targets::description::Description;

impl RunSpec {
    /// Generates a plan per target. The plans share a fault schedule if all node counts match.
    pub fn plans_to_compare(&self, names: &[String], seed: u64) -> Result<Vec<Plan>, PlanError> {
        let described = names.iter().map(|name| targets::describe(name));
        let described: Vec<Description> = described
            .collect::<Result<_, _>>()
            .map_err(PlanError::Options)?;
        let mut common = self.clone();
        common.nodes = common.nodes.or_else(|| nodes_for_all(&described));
        // Base the fault duration on the target that is slowest to detect failures.
        common.notices = described.iter().filter_map(|target| target.notices).max();
        let plans = names.iter().zip(&described);
        let plans = plans.map(|(name, target)| common.plan_to_compare(name, target, seed));
        let mut plans: Vec<Plan> = plans.collect::<Result<_, _>>()?;
        // A leaderless target's schedule never refers to a leader, so it works for all targets.
        let suits_all = plans.iter().find(|plan| plan.setting.leaderless);
        let Some(shared) = suits_all.or(plans.first()).cloned() else {
            return Ok(plans);
        };
        if plans
            .iter()
            .all(|plan| plan.setting.nodes == shared.setting.nodes)
        {
            for plan in &mut plans {
                plan.faults.clone_from(&shared.faults);
            }
        }
        Ok(plans)
    }

    fn plan_to_compare(
        &self,
        name: &str,
        target: &Description,
        seed: u64,
    ) -> Result<Plan, PlanError> {
        let workload = self.workload.as_deref().unwrap_or("register");
        let model = target.built_in_checker(workload);
        let options = RunSpec {
            // No `run` command reproduces this plan.
            asked: Vec::new(),
            target: Some(name.to_owned()),
            workload: Some(workload.to_owned()),
            consistency: if self.consistency.is_empty() {
                judged(model)
            } else {
                self.consistency.clone()
            },
            ..self.clone()
        };
        let mut plan = options.plan(seed)?;
        if self.consistency.is_empty() {
            plan.setting.promised = Some(promised(target, workload, model));
        }
        Ok(plan)
    }
}

/// Picks a node count that every target supports, or `None` if there is no such count. The result
/// is as close as possible to the smallest of the targets' default counts.
fn nodes_for_all(targets: &[Description]) -> Option<usize> {
    let least = targets.iter().map(|target| target.nodes.min).max()?;
    let most = targets.iter().map(|target| target.nodes.max).min()?;
    let usual = targets.iter().map(|target| target.nodes.default).min()?;
    (least <= most).then(|| usual.clamp(least, most))
}

/// The consistency models to check in a comparison.
fn judged(model: Option<&ModelKind>) -> Vec<String> {
    // Checking sequential consistency can take longer than the runs themselves.
    let is_judged = |consistency| {
        consistency != Model::Sequential && model.is_some_and(|model| model.judges(consistency))
    };
    let all = MODELS.iter().filter(|kind| is_judged(kind.model));
    all.map(|kind| kind.name.to_owned()).collect()
}

/// Returns the consistency models that the target promises. Falls back to the workload's default
/// models, and then to the strongest model.
fn promised(target: &Description, workload: &str, model: Option<&ModelKind>) -> Vec<String> {
    let promised = target.promised(workload).map(<[String]>::to_vec);
    promised.unwrap_or_else(|| match claimed(workload) {
        claims if claims.is_empty() => {
            let strongest = [Model::StrictSerializable, Model::Linearizable];
            let is_judged = |claim: &Model| model.is_some_and(|model| model.judges(*claim));
            let judged = strongest.into_iter().find(is_judged);
            Vec::from_iter(judged.map(|model| model.name().to_owned()))
        }
        claims => claims,
    })
}
