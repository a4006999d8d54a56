//! Tells the cases of a gate which builds they test.

use std::collections::BTreeMap;

use super::gate::file::Case;
use crate::backend::build::{build_of, digest};
use crate::plan::Plan;

/// Gives each case what it tests. A target that cannot be built has no digest; its runs say why.
pub(crate) fn identify(cases: &mut [Case], outlines: &[Plan]) {
    let mut of_targets = BTreeMap::new();
    for (case, Plan { setting, .. }) in cases.iter_mut().zip(outlines) {
        let target = serde_json::json!([
            setting.target,
            setting.binaries,
            setting.upgrades,
            setting.images
        ]);
        let build = of_targets
            .entry(target.to_string())
            .or_insert_with(|| build_of(setting).ok());
        let digests = &mut case.builds.0;
        digests.extend(build.clone().map(|it| (target.to_string(), it)));
        if let Some(plan) = &case.spec.file {
            digests.insert(plan.display().to_string(), digest(plan));
        }
    }
}
