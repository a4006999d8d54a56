//! The faults that a run can have although its plan does not list them.

use super::judge::{Fault, Reach};
use crate::faults::{Family, KILL, RESTART};
use crate::plan::Plan;

/// Journals store these ids, which no planned fault has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Unplanned {
    /// A restart at the end of the run.
    SequelRestart = u32::MAX,
    /// The kills among crash states of which others have lost data.
    StateKill = u32::MAX - 1,
}

impl Unplanned {
    pub fn id(self) -> u32 {
        self as u32
    }

    pub fn with_id(id: u32) -> Option<Unplanned> {
        let all = [Unplanned::SequelRestart, Unplanned::StateKill];
        all.into_iter().find(|it| it.id() == id)
    }

    pub fn can_happen_in(self, plan: &Plan) -> bool {
        let mut actions = plan.faults.iter().map(|it| &it.fault.action);
        match self {
            Unplanned::SequelRestart => {
                let restarts = plan.faults.iter().any(|it| it.fault.effects().restarts());
                (plan.setting.sequel || restarts) && !plan.setting.skips_restarts
            }
            Unplanned::StateKill => actions.any(|it| it.crash_states().is_some()),
        }
    }

    pub fn fault(self) -> Fault {
        self.as_fault_of(match self {
            Unplanned::SequelRestart => &RESTART,
            Unplanned::StateKill => &KILL,
        })
    }

    pub fn as_fault_of(self, family: &Family) -> Fault {
        Fault {
            id: self.id(),
            word: family.name.to_owned(),
            names: vec![family.name.to_owned()],
            reach: Reach::Observed,
            ..Fault::default()
        }
    }
}
