//! The table of all workloads.

use crate::custom::CustomWorkload;
use crate::suite::{self, Suite};
use crate::workload::{Workload, WorkloadKind};
use crate::{
    bank, breaker, counter, health, key_value, kv_mixed, last_write, leader_election, lock,
    maelstrom, monotonic, payments, queue, ranges, register, sessions, set, storage, transactions,
    unique_ids, watch,
};

/// The workloads that a client can support.
pub const WORKLOADS: &[WorkloadKind] = &[
    WorkloadKind {
        name: "bank",
        about: "transfers money between accounts and reads all balances; the total never changes",
        build: || Box::new(bank::Bank::default()),
    },
    WorkloadKind {
        name: "breaker",
        about: "sends writes via circuit breakers; an open breaker fails fast, then retries",
        build: || Box::new(breaker::Breakers),
    },
    WorkloadKind {
        name: "broadcast",
        about: "adds unique elements; every acknowledged add eventually becomes visible",
        build: || Box::new(set::GrowingSet::of_broadcasts()),
    },
    WorkloadKind {
        name: "buffered-storage",
        about: "like storage, for an engine whose writes are durable only after a flush",
        build: || Box::new(storage::Storage { is_buffered: true }),
    },
    WorkloadKind {
        name: "counter",
        about: "increments and reads a counter; no acknowledged increment is ever lost",
        build: || Box::new(counter::Counter),
    },
    WorkloadKind {
        name: key_value::NAME,
        about: "writes, deletes, scans and expiry of strings; linearizable, and keys expire on time",
        build: || Box::new(key_value::KeyValues),
    },
    WorkloadKind {
        name: "kv-mixed",
        about: "YCSB workloads A to F in turn, with a few hot keys; linearizable",
        build: || Box::new(kv_mixed::Mixes::default()),
    },
    WorkloadKind {
        name: "last-write",
        about: "writes registers and reads them after healing; every node has the last write",
        build: || Box::new(last_write::LastWrite::default()),
    },
    WorkloadKind {
        name: "leader-election",
        about: "asks every node for the leader and term; no term ever has two leaders",
        build: || Box::new(leader_election::Elections),
    },
    WorkloadKind {
        name: "list-append",
        about: "transactions that append to and read lists; strictly serializable",
        build: || Box::new(transactions::Transactions::on_lists()),
    },
    WorkloadKind {
        name: "lock",
        about: "acquires and releases locks; holders never overlap, or fencing tokens increase",
        build: || Box::new(lock::Locks),
    },
    WorkloadKind {
        name: "monotonic",
        about: "increments registers and reads them; a client's reads never go backward",
        build: || Box::new(monotonic::Growing),
    },
    WorkloadKind {
        name: "payments",
        about: "pays into accounts and reads balances; a retried payment is applied only once",
        build: || Box::new(payments::Payments),
    },
    WorkloadKind {
        name: "queue",
        about: "enqueues and dequeues elements; each element is delivered once",
        build: || Box::new(queue::Queue),
    },
    WorkloadKind {
        name: "register",
        about: "read, write and compare-and-set on many registers; each register is linearizable",
        build: || Box::new(register::Registers::default()),
    },
    WorkloadKind {
        name: "rw-range",
        about: "transactions that write, delete and scan rows; strictly serializable, no phantoms",
        build: || Box::new(ranges::Ranges),
    },
    WorkloadKind {
        name: "rw-register",
        about: "transactions that write and read registers; strictly serializable",
        build: || Box::new(transactions::Transactions::on_registers()),
    },
    WorkloadKind {
        name: "sessions",
        about: "clients switch nodes between reads and writes; session guarantees hold",
        build: || Box::new(sessions::Sessions::default()),
    },
    WorkloadKind {
        name: "set",
        about: "adds unique elements and reads them all; no acknowledged add is ever lost",
        build: || Box::new(set::GrowingSet::of_adds()),
    },
    WorkloadKind {
        name: "storage",
        about: "batches, deletes and scans of a storage engine; writes are atomic and durable",
        build: || Box::new(storage::Storage { is_buffered: false }),
    },
    WorkloadKind {
        name: "unique-ids",
        about: "requests IDs from all nodes; no ID is issued twice",
        build: || Box::new(unique_ids::UniqueIds),
    },
    WorkloadKind {
        name: "watch",
        about: "writes, deletes and watches keys; every change arrives once and in order",
        build: || Box::new(watch::Watches),
    },
];

/// The workloads that need no client. A target file may give their names to workloads of its own.
pub const WITHOUT_CLIENT: &[WorkloadKind] = &[
    WorkloadKind {
        name: health::NAME,
        about: "health checks, for a target without a client; no node crashes, and all recover",
        build: || Box::new(health::HealthChecks),
    },
    WorkloadKind {
        name: suite::NAME,
        about: "runs the target's own test commands; every command and assertion passes",
        build: || Box::<Suite>::default(),
    },
];

/// Builds a workload from the definition that a target gives it, or else by its name. Returns
/// `None` for an unknown name, and fails if the definition is not valid.
pub fn build_workload(
    name: &str,
    custom: Option<&CustomWorkload>,
    suite: Option<&Suite>,
) -> Result<Option<Box<dyn Workload>>, String> {
    let defined = suite
        .map(Suite::build)
        .or_else(|| custom.map(CustomWorkload::build));
    let kind = workload_named(name).or(WITHOUT_CLIENT.iter().find(|kind| kind.name == name));
    Ok(defined
        .transpose()?
        .or_else(|| kind.map(|kind| (kind.build)())))
}

/// Looks up a workload by name, first in [`WORKLOADS`] and then among the Maelstrom workloads.
pub fn workload_named(name: &str) -> Option<&'static WorkloadKind> {
    WORKLOADS
        .iter()
        .chain(maelstrom::WORKLOADS)
        .find(|kind| kind.name == name)
}

#[cfg(test)]
mod tests;
