//! faultbench: property-based fault injection for distributed stores.
//!
//! This crate is mainly the `faultbench` program. Rust code can use it in three ways:
//!
//! - [`Run`] tests a store from `cargo test`.
//! - [`Specification`] defines a model to check histories against.
//! - [`cli::simulated_plan`] and `Judged::of_store` simulate a store that is written in Rust.
//!
//! The other modules are internal. `ARCHITECTURE.md` has a map of them.
#![deny(unsafe_code)]
// The code for clusters uses much of the rest, and the default build reports what nothing uses.
#![cfg_attr(not(can_run), allow(dead_code, unused_imports))]

#[macro_use]
mod text;

#[cfg(can_run)]
#[doc(hidden)]
pub mod backend;
pub mod cli;
mod compat;
#[doc(hidden)]
pub mod faults;
#[cfg(can_run)]
#[doc(hidden)]
#[expect(unsafe_code)]
pub mod host;
mod in_tests;
#[doc(hidden)]
pub mod plan;
#[doc(hidden)]
pub mod report;
#[doc(hidden)]
pub mod runner;
#[doc(hidden)]
pub mod seed;
#[doc(hidden)]
pub mod series;
#[doc(hidden)]
pub mod targets;
#[doc(hidden)]
pub mod topology;
#[doc(hidden)]
pub mod verdict;

#[cfg(can_run)]
pub use backend::lifecycle::Judged;
#[doc(hidden)]
pub use compat::root::*;
pub use faultbench_checkers::check::report::Validity;
pub use faultbench_checkers::linearizable::custom::{Operation, Specification};
pub use in_tests::{Run, RunResult};
pub use verdict::Exit;
pub use verdict::analysis::Limits;
