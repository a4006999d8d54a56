//! A gate is a matrix of runs with expected results, for CI.
//!
//! A gate [file](file) expands to [cases](file::Case). Each case has `faultbench run` options,
//! seeds and an [expectation](expect::Expectation). Every run appends a record to a
//! [`journal`]. The verdict depends only on the journals, so a stopped gate can be resumed and
//! shards can be [merged](merge). Shards run locally or on an [`engine`]. Any unexpected result
//! fails the gate. The gate also fails if a known anomaly stops occurring.
//!
//! Two gates are built in: [`selftest`] for the embedded stores, [`findings`] for real databases.

#[cfg(can_run)]
mod aims;
pub mod class;
#[cfg(can_run)]
pub mod conduct;
pub mod engine;
pub mod expect;
pub mod file;
pub mod findings;
pub mod journal;
pub mod junit;
pub mod markdown;
#[cfg(can_run)]
pub(crate) mod measured;
pub mod merge;
pub mod records;
#[cfg(can_run)]
pub mod regression;
pub mod resources;
pub mod seeds;
#[cfg(feature = "run")]
pub mod selftest;
pub mod shard;
pub mod summary;
#[cfg(can_run)]
mod tries;
