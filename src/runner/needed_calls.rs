//! Which calls are still made when the time of the load is up.
//!
//! A generated load simply ends then. A shrunk plan ends right after its last call, which may be
//! the one that shows the bug, so a slow store or a busy machine must not drop that call.

use crate::plan::Setting;
use crate::plan::steps::End;

/// A derived plan with more calls than this, for whichever client is free, has a generated load.
const SHARED_CALLS_MAX: usize = 100;

/// The calls that a plan needs, however late they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NeededCalls {
    None,
    /// Those that the plan assigns to a client. The run that it comes from has made them.
    Assigned,
    All,
}

impl NeededCalls {
    /// `shared` is the number of calls without a client of their own, and `clients` share them.
    pub fn of(setting: &Setting, end: End, shared: usize, clients: usize) -> NeededCalls {
        // A test command may never end, and then its client makes no other call.
        let shared_max = if setting.suite.is_some() { clients } else { SHARED_CALLS_MAX };
        match end.calls {
            _ if setting.program.is_some() => NeededCalls::All,
            None => NeededCalls::None,
            Some(_) if shared <= shared_max => NeededCalls::All,
            Some(_) => NeededCalls::Assigned,
        }
    }
}
