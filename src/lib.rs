//! faultbench: property-based fault injection for distributed stores.
//!
//! A [`plan`] (a seed made data) becomes a cluster of real processes; the [`runner`] drives clients
//! and faults through it into a history; checkers turn that into a [`verdict`]; a [`report`] shows
//! it. `ARCHITECTURE.md` tells which room is which.
//!
//! What starts processes works on Linux only. Plans, the runner and the analysis of recorded
//! histories build anywhere.
#![deny(unsafe_code)]

#[macro_use]
mod terminal;

pub mod analysis;
pub mod cli;
#[cfg(target_os = "linux")]
pub mod cluster;
#[cfg(target_os = "linux")]
pub mod compare;
mod duration;
#[cfg(target_os = "linux")]
pub mod execute;
pub mod explanation;
pub mod faults;
pub mod fixture;
pub mod gate;
pub mod glossary;
#[cfg(target_os = "linux")]
#[expect(unsafe_code)]
pub mod host;
pub mod link;
pub mod log;
mod names;
pub mod node;
#[cfg(target_os = "linux")]
pub mod outcome;
pub mod plan;
pub mod probe;
pub mod report;
pub mod results;
pub mod runner;
pub mod serve;
pub mod shrink;
#[cfg(target_os = "linux")]
pub mod simulation;
pub mod skew;
pub mod store;
pub mod targets;
pub mod trouble;
mod typed;
pub mod verdict;
