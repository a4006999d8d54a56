//! A state that has failed, with all that it takes to report it and to try it again.

use super::account::Account;
use super::snapshot::Snapshot;
use super::story::Story;
use super::trial::{Depth, Failure};
use crate::faults::crash_states::Flaw;
use crate::faults::fate::FileStep;
use crate::runner::faults::FaultRecord;

pub struct Found {
    pub failure: Failure,
    pub snapshot: Snapshot,
    pub account: Account,
    /// It ends with the last crash.
    pub story: Story,
    pub depth: Depth,
    pub planned: u64,
    /// Those of the run that was recorded.
    pub faults: Vec<FaultRecord>,
    pub operations: Vec<FileStep>,
}

impl Found {
    pub fn needs_only_kills(&self) -> bool {
        self.account.flaw == Some(Flaw::Kill)
    }
}
