//! faultbench: property-based fault injection for distributed stores.
//!
//! A [`plan`] is generated from a seed. The [`runner`] applies the plan's operations and faults to
//! a cluster of real processes and records a history. Checkers turn the history into a [`verdict`].
//! A [`report`] presents the result. See `ARCHITECTURE.md` for a map of the modules.
//!
//! To test a store from `cargo test`, use [`Run`].
//!
//! Modules that start processes require Linux. Plans, the runner and history analysis are portable.
#![deny(unsafe_code)]

#[macro_use]
mod terminal;

pub mod analysis;
pub mod cli;
#[cfg(can_run)]
pub mod cluster;
#[cfg(can_run)]
pub mod compare;
mod duration;
#[cfg(can_run)]
pub mod execute;
pub mod explanation;
pub mod faults;
pub mod fixture;
pub mod gate;
pub mod glossary;
#[cfg(can_run)]
#[expect(unsafe_code)]
pub mod host;
mod in_tests;
pub mod link;
pub mod log;
#[cfg(can_run)]
pub mod maelstrom;
mod names;
pub mod node;
#[cfg(can_run)]
pub mod outcome;
pub mod plan;
pub mod probe;
pub mod report;
pub mod results;
pub mod runner;
pub mod seed;
pub mod serve;
pub mod shell;
pub mod shrink;
#[cfg(can_run)]
pub mod simulation;
pub mod skew;
pub mod store;
pub mod targets;
pub mod trouble;
mod typed;
pub mod verdict;
pub mod version;

pub use faultbench_checkers::check::report::Validity;
pub use faultbench_checkers::linearizable::custom::{Operation, Specification};
pub use in_tests::{Run, RunResult};
