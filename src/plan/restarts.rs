//! The restarts after a run's load: those of the post-recovery check, and the final one.

use serde::{Deserialize, Serialize};

use super::{Plan, Setting};

/// What comes between the final reads and the restart of all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FinalRestart {
    /// Only the updates which show that the store has recovered.
    AtOnce,
    /// The whole post-recovery check.
    AfterCheck,
}

impl Setting {
    /// Whether the last restart of the post-recovery check is a kill of a whole cluster.
    pub(crate) fn ends_by_killing_all(&self) -> bool {
        self.nodes > 1 && self.final_restart.is_some()
    }
}

impl Plan {
    /// Adds the post-recovery check if the faults call for it. A final restart is its last step.
    pub(super) fn decide_restarts(&mut self) {
        let is_usual = self.setting.nodes == 1 || self.records_a_cluster();
        self.setting.sequel |= is_usual && self.may_have_sequel();
        let setting = &mut self.setting;
        setting.sequel &= !setting.simulated && !setting.is_maelstrom();
        if setting.final_restart.is_some() {
            if setting.sequel {
                setting.final_restart = Some(FinalRestart::AfterCheck);
            }
            setting.sequel = true;
        }
    }
}
