//! Tells the cases of a gate which builds they test.

use std::collections::BTreeMap;

use super::gate::file::Case;
use crate::backend::build::{Digests, digest};
use crate::plan::Plan;
use crate::targets;

/// Gives each case what it tests. A target that cannot be built has no digest; its runs say why.
pub(crate) fn identify(cases: &mut [Case], outlines: &[Plan]) {
    let (mut known, mut files) = (BTreeMap::new(), Digests::default());
    for (case, Plan { setting, .. }) in cases.iter_mut().zip(outlines) {
        let target = serde_json::json!([
            setting.target,
            setting.binaries,
            setting.upgrades,
            setting.images
        ]);
        // Cases of one target can differ in the files that these name.
        let own = serde_json::json!([
            target,
            setting.options,
            setting.program,
            setting.model,
            setting
                .custom_workload
                .as_ref()
                .map(|it| [&it.model, &it.generator]),
            setting.suite.as_ref().map(|it| &it.dir)
        ]);
        let keys = [target, own].map(|it| it.to_string());
        known
            .entry(keys[0].clone())
            .or_insert_with(|| files.of_commands(setting).ok());
        known
            .entry(keys[1].clone())
            .or_insert_with(|| Some(files.of_build(setting, &targets::build(setting).ok()?)));
        let digests = &mut case.builds.0;
        digests.extend(
            keys.iter()
                .filter_map(|it| Some((it.clone(), known[it].clone()?))),
        );
        if let Some(plan) = &case.spec.file {
            digests.insert(plan.display().to_string(), digest(plan));
        }
    }
}
