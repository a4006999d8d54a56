//! Lists the files that nodes change while they serve, which shows work such as a compaction.
//!
//! A recovery is left out, because the fix of a bug often changes which files it touches.

use std::collections::BTreeMap;

use super::RunContext;
use crate::faults::testbed::Events;
use crate::faults::trigger::FileChange;
use crate::topology::node::NodeId;

impl RunContext {
    /// `None` unless the plan asks for the list.
    fn watched(&self) -> Option<&dyn Events> {
        let testbed = self.testbed.as_ref();
        testbed
            .filter(|_| self.plan.setting.lists_changed_files)?
            .events()
            .ok()
    }

    pub(super) fn note_serving(&self, nodes: impl IntoIterator<Item = NodeId>) {
        if let Some(events) = self.watched() {
            nodes.into_iter().for_each(|it| events.note_serving(it));
        }
    }

    pub(super) fn changed_files(&self) -> Option<BTreeMap<String, FileChange>> {
        let all = self.watched()?.changed_files()?.into_iter();
        let timed = all.map(|(files, FileChange { first, interrupted })| {
            let first = self.time_ns(first.into());
            (files, FileChange { first, interrupted })
        });
        Some(timed.collect())
    }
}
