//! Tells the cases of a gate which builds they test.

use std::collections::BTreeMap;

use super::gate::file::Case;
use super::record::Builds;
use crate::backend::build::{Digests, Purpose, digest};
use crate::plan::Plan;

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
        let keys = [
            target.to_string(),
            own.to_string(),
            format!("{}{own}", Builds::PUBLIC),
            format!("secrets of {own}"),
        ];
        let identity = known
            .entry(own.to_string())
            .or_insert_with(|| files.identify(setting).ok());
        let plan = case
            .spec
            .file
            .as_ref()
            .map(|it| (it.display().to_string(), digest(it)));
        for (builds, purpose) in [
            (&mut case.builds, Purpose::Journal),
            (&mut case.compared_builds, Purpose::Comparison),
        ] {
            let digests = identity
                .iter()
                .flat_map(|it| it.digests(purpose))
                .map(str::to_owned);
            let digests = keys
                .iter()
                .cloned()
                .zip(digests)
                .filter(|(_, it)| !it.is_empty());
            builds.0.extend(digests.chain(plan.clone()));
        }
    }
}
