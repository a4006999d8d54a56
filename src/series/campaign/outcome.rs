//! What the runs of a campaign mean: the verdict, the findings, the table of classes, what was
//! exercised, and what the next campaign must know.

pub(super) mod assertions;
pub(super) mod exercised;
pub(crate) mod findings;
mod judging;
pub(super) mod memory;
pub(super) mod operations;
pub(super) mod tolerance;
pub(super) mod untested;
mod weaker;
