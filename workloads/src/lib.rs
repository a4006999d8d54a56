//! Workloads generate client calls from a seed, define the final reads, and select the checker.
//!
//! Workloads are independent of processes, sockets and targets. To add a workload, write a module
//! and add an entry to [`WORKLOADS`].
#![forbid(unsafe_code)]

mod answer;
pub mod bank;
pub mod breaker;
pub mod call;
pub mod closing;
pub mod counter;
pub mod custom;
#[doc(hidden)]
pub mod eventual;
#[doc(hidden)]
pub mod grammar;
pub mod health;
pub mod key_value;
pub mod kv_mixed;
pub mod last_write;
pub mod leader_election;
pub mod lock;
pub mod maelstrom;
pub mod monotonic;
pub mod outcome;
pub mod payments;
pub mod queue;
pub mod ranges;
pub mod register;
pub mod sessions;
pub mod set;
pub mod storage;
pub mod suite;
mod table;
pub mod transactions;
pub mod unique_ids;
pub mod watch;
mod workload;

pub use call::{Call, CustomCall, Past, Step, ints};
pub use faultbench_checkers::check::name;
pub use outcome::{Failure, Outcome};
pub use table::{WITHOUT_CLIENT, WORKLOADS, build_workload, workload_named};
pub use workload::{
    Claim, Driver, Evidence, NUMBERS_PER_REVISION, Pace, Paces, Workload, WorkloadKind,
};
