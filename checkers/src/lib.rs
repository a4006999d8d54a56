//! Histories of concurrent operations, their file formats, and consistency checkers.
//!
//! The crate spawns no threads, reads no clock and does no I/O outside [`formats`]. Read a history
//! with [`formats::open`], feed it to a [`check::Check`] created from one of the
//! [`registry::MODELS`], and get a [`check::report::Report`]:
//!
//! ```
//! use faultbench_checkers::check::{Params, budget::Budget, report::Validity};
//! use faultbench_checkers::formats::{self, ReadOptions};
//! use faultbench_checkers::registry::model_named;
//!
//! let history = br#"{"process": 0, "type": "invoke", "f": "write", "value": 1}
//! {"process": 0, "type": "ok", "f": "write", "value": 1}
//! {"process": 1, "type": "invoke", "f": "read", "value": null}
//! {"process": 1, "type": "ok", "f": "read", "value": 2}"#;
//! let reader = formats::open(Box::new(&history[..]), "history", ReadOptions::default())?;
//! let model = model_named("register").expect("a known model");
//! let mut check = model.checker(&Params::default());
//! for op in reader {
//!     check.push(&op?)?;
//! }
//! let report = check.finish(&Budget::unlimited());
//! assert_eq!(report.validity, Validity::Invalid);
//! assert_eq!(report.findings[0].anomaly, "nonlinearizable");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Each module imports only from the modules listed above it:
//!
//! | module | contents |
//! |---|---|
//! | [`history`] | operations, values, and pairing of completions with invocations |
//! | [`formats`] | readers and writers of histories |
//! | [`statistics`] | counts, rates, latencies, availability |
//! | [`consistency`] | consistency models, anomalies, and the implications between them |
//! | [`check`] | the checker trait, settings, budget and report |
//! | `graph` | cycles in graphs of millions of edges |
//! | [`sessions`] | session guarantees and causality |
//! | [`linearizable`] | single objects, by searching for a valid order of operations |
//! | [`transactions`] | isolation of transactions |
//! | `invariants` | one property each: a bank, a queue, a lock |
//! | [`registry`] | the table of all checkers, and automatic selection |
#![forbid(unsafe_code)]

pub mod check;
pub mod consistency;
pub mod formats;
mod graph;
pub mod history;
mod invariants;
pub mod linearizable;
pub mod registry;
pub mod sessions;
pub mod statistics;
pub mod testing;
pub mod transactions;

pub use history::{Op, OpType, Process, Value};
#[doc(hidden)]
pub use invariants::bank::{Bank, FUNCTIONS as BANK_FUNCTIONS};
#[doc(hidden)]
pub use invariants::dumps;
#[doc(hidden)]
pub use invariants::eventual;
#[doc(hidden)]
pub use linearizable::expiring;
