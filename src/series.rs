//! Running many plans. A [`Series`] runs the plans of a [`Source`] and hands back each result.
//! Gates, campaigns and shrinking are sources.

#[cfg(can_run)]
pub(crate) mod build;
#[cfg(can_run)]
pub mod campaign;
#[cfg(can_run)]
pub mod compare;
pub mod gate;
pub mod journal;
pub(crate) mod judge;
pub mod known;
pub mod probe;
pub mod record;
pub(crate) mod reruns;
#[cfg(can_run)]
mod run;
pub mod service;
pub mod shrink;
#[cfg(can_run)]
pub mod signals;
#[cfg(can_run)]
mod source;
pub mod spec;
mod unplanned;
#[cfg(can_run)]
pub mod why;
#[cfg(can_run)]
pub mod worker;

#[cfg(can_run)]
pub use run::{JOBS_MAX, Series};
#[cfg(can_run)]
pub use source::{Deadline, Ending, Job, Keep, Next, Ran, Source};

#[cfg(can_run)]
#[cfg(test)]
mod tests;
