//! The models that `--model` accepts, and how to build a checker for each.

mod kind;

use super::claims::Judged;
use crate::check::commands::NoModel;
use crate::check::{Checker, Params, suite};
use crate::invariants::{
    bank, breaker, comments, counter_bounds, dirty_reads, dumps, echo, etcd, eventual, g2, kafka,
    leader_per_term, lock_safety, log_agreement, long_fork, monotonic, payments, sequential_keys,
    set, storage, total_queue, unique_ids, watch,
};
use crate::linearizable::models::drains::Drains;
use crate::linearizable::models::versioned::{Numbering, VersionedRegisters};
use crate::linearizable::models::{
    Containers, Counters, FencedLocks, KeyValues, Logs, MultiRegisters, Mutexes, PriorityQueue,
    Queue, Semaphores, Sets, Stack, UnorderedQueue,
};
use crate::linearizable::register::Registers;
use crate::linearizable::vocabulary::Vocabulary;
use crate::linearizable::{Linearizable, expiring};
use crate::transactions::{self, Counter, List, Ranges, Register, Set, Transactions};
pub use kind::ModelKind;

/// A placeholder for a user-defined model. It accepts any function and checks nothing. The real
/// check is in [`custom`](crate::linearizable::custom).
pub static CUSTOM: ModelKind = ModelKind {
    name: "custom",
    aliases: &[],
    about: "a user-defined model",
    functions: &[],
    judged: Judged::Invariant,
    build: |_| Box::new(NoModel),
};

/// The test commands of a suite. Like a user-defined model, it accepts any function.
pub static SUITE: ModelKind = ModelKind {
    name: suite::NAME,
    aliases: &[],
    about: "test commands: each exits with 0",
    functions: &[],
    judged: Judged::Invariant,
    build: |_| Box::<suite::Suite>::default(),
};

/// The operations of a workload with a grammar. It accepts any function too.
pub static DUMPS: ModelKind = ModelKind {
    name: dumps::NAME,
    aliases: &[],
    about: "requests in a store's own syntax: faults change no data and no response",
    functions: &[],
    judged: Judged::Invariant,
    build: |_| Box::<dumps::Dumps>::default(),
};

/// It needs reads that are marked as final, so no history is taken for one by itself.
static EVENTUAL: ModelKind = ModelKind {
    name: eventual::NAME,
    aliases: &[],
    about: "registers whose reads may lag: no acknowledged write is lost, and replicas converge",
    functions: eventual::FUNCTIONS,
    judged: Judged::Invariant,
    build: |_| Box::<eventual::Eventual>::default(),
};

/// All models. This is a `static` because each use of a `const` would compile the checkers again.
pub static MODELS: &[ModelKind] = &[
    ModelKind {
        name: "bank",
        aliases: &[],
        about: "accounts: the total never changes, no balance is negative",
        functions: bank::FUNCTIONS,
        judged: Judged::Bank,
        build: |params| match params.consistency.as_slice() {
            [] => Box::new(bank::Bank::new(params)),
            _ => Box::new(bank::order::OrderedBank::new(params)),
        },
    },
    ModelKind {
        name: "register",
        aliases: &[],
        about: "registers that are read and written; each key is linearizable",
        functions: &["read", "write", "get-and-set"],
        judged: Judged::Registers,
        build: |params| linearizable(Registers::new(params), params),
    },
    ModelKind {
        name: "cas-register",
        aliases: &["cas"],
        about: "registers with compare-and-set; each key is linearizable",
        functions: &["read", "write", "cas", "get-and-set"],
        judged: Judged::Registers,
        build: |params| linearizable(Registers::new(params), params),
    },
    ModelKind {
        name: "versioned-register",
        aliases: &[],
        about: "registers of [version value] with increasing versions; linearizable",
        functions: &["read", "write", "cas"],
        judged: Judged::Objects,
        build: |params| versioned(Numbering::Increasing, params),
    },
    ModelKind {
        name: "counting-register",
        aliases: &[],
        about: "registers of [version value] whose versions count the writes; linearizable",
        functions: &["read", "write", "cas"],
        judged: Judged::Objects,
        build: |params| versioned(Numbering::Counting, params),
    },
    ModelKind {
        name: "multi-register",
        aliases: &[],
        about: "registers read and written together; linearizable across keys",
        functions: &["txn"],
        judged: Judged::Objects,
        build: |params| linearizable(MultiRegisters::new(params), params),
    },
    ModelKind {
        name: "kv",
        aliases: &["key-value"],
        about: "string values: get, put, append, delete, cas; each key is linearizable",
        functions: &[
            "get",
            "put",
            "append",
            "delete",
            "cas",
            "overwrite",
            "get-and-set",
            "get-and-append",
            "append-and-get",
            "increment",
            "decrement",
            "add-and-get",
            "get-and-add",
        ],
        judged: Judged::Objects,
        build: |params| linearizable(KeyValues::new(params), params),
    },
    ModelKind {
        name: expiring::NAME,
        aliases: &[],
        about: "keys with deletes, scans and lifetimes; each is linearizable and expires on time",
        functions: expiring::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<expiring::ExpiringKeys>::default(),
    },
    ModelKind {
        name: "counter",
        aliases: &[],
        about: "a counter with add and read; linearizable",
        functions: &[
            "add",
            "increment",
            "decrement",
            "add-and-get",
            "get-and-add",
            "read",
        ],
        judged: Judged::Counters,
        build: |params| linearizable(Counters::new(params), params),
    },
    ModelKind {
        name: "linearizable-set",
        aliases: &[],
        about: "a set with add, remove, contains and read; linearizable",
        functions: &["add", "remove", "contains", "read"],
        judged: Judged::Sets,
        build: |params| linearizable(Sets::default(), params),
    },
    ModelKind {
        name: "queue",
        aliases: &["fifo-queue"],
        about: "a first-in-first-out queue; linearizable",
        functions: total_queue::FUNCTIONS,
        judged: Judged::Objects,
        build: |params| {
            let queue = linearizable(Containers::<Queue>::default(), params);
            Box::new(Drains::new(queue, true))
        },
    },
    ModelKind {
        name: "unordered-queue",
        aliases: &[],
        about: "a queue that may dequeue in any order; linearizable",
        functions: total_queue::FUNCTIONS,
        judged: Judged::Objects,
        build: |params| {
            let queue = linearizable(Containers::<UnorderedQueue>::default(), params);
            Box::new(Drains::new(queue, false))
        },
    },
    ModelKind {
        name: "stack",
        aliases: &[],
        about: "a last-in-first-out stack; linearizable",
        functions: &["push", "pop"],
        judged: Judged::Objects,
        build: |params| linearizable(Containers::<Stack>::default(), params),
    },
    ModelKind {
        name: "priority-queue",
        aliases: &[],
        about: "a queue that returns its smallest number; linearizable",
        functions: &["insert", "delete-min"],
        judged: Judged::Objects,
        build: |params| linearizable(Containers::<PriorityQueue>::default(), params),
    },
    ModelKind {
        name: "log",
        aliases: &[],
        about: "an append-only log; linearizable",
        functions: &["append", "get", "read"],
        judged: Judged::Logs,
        build: |params| linearizable(Logs::default(), params),
    },
    ModelKind {
        name: "mutex",
        aliases: &["lock"],
        about: "a lock anyone may release; linearizable",
        functions: &["acquire", "release"],
        judged: Judged::Objects,
        build: |params| linearizable(Mutexes::shared(), params),
    },
    ModelKind {
        name: "owner-mutex",
        aliases: &[],
        about: "a lock only its holder may release; linearizable",
        functions: &["acquire", "release"],
        judged: Judged::Objects,
        build: |params| linearizable(Mutexes::owned(), params),
    },
    ModelKind {
        name: "reentrant-mutex",
        aliases: &["reentrant-lock"],
        about: "a lock that its holder may reacquire, with one release per acquire; linearizable",
        functions: &["acquire", "release"],
        judged: Judged::Objects,
        build: |params| linearizable(Mutexes::reentrant(), params),
    },
    ModelKind {
        name: "fenced-lock",
        aliases: &["fenced-mutex"],
        about: "a lock that returns increasing fencing tokens; linearizable",
        functions: &["acquire", "release"],
        judged: Judged::Objects,
        build: |params| linearizable(FencedLocks::owned(), params),
    },
    ModelKind {
        name: "semaphore",
        aliases: &[],
        about: "a semaphore whose permit count is set by --init; linearizable",
        functions: &["acquire", "release"],
        judged: Judged::Objects,
        build: |params| linearizable(Semaphores::new(params), params),
    },
    ModelKind {
        name: "set",
        aliases: &["set-full"],
        about: "a grow-only set: no acknowledged element is lost or late",
        functions: set::FUNCTIONS,
        judged: Judged::GrowingSets,
        build: |params| Box::new(set::Set::new(params)),
    },
    ModelKind {
        name: "list-append",
        aliases: &["append"],
        about: "transactions that append to lists and read them; --consistency sets isolation",
        functions: transactions::FUNCTIONS,
        judged: Judged::Lists,
        build: |params| Box::new(Transactions::<List>::new(params)),
    },
    ModelKind {
        name: "rw-register",
        aliases: &["wr"],
        about: "transactions that write and read registers; --consistency sets isolation",
        functions: transactions::FUNCTIONS,
        judged: Judged::RegisterTransactions,
        build: |params| Box::new(Transactions::<Register>::new(params)),
    },
    ModelKind {
        name: "rw-range",
        aliases: &[],
        about: "transactions that write, read, delete and scan rows; --consistency sets isolation",
        functions: transactions::FUNCTIONS,
        judged: Judged::Transactions,
        build: |params| Box::new(Ranges::new(params)),
    },
    ModelKind {
        name: "set-add",
        aliases: &[],
        about: "transactions that add to sets and read them; --consistency sets isolation",
        functions: transactions::FUNCTIONS,
        judged: Judged::Transactions,
        build: |params| Box::new(Transactions::<Set>::new(params)),
    },
    ModelKind {
        name: "counter-inc",
        aliases: &[],
        about: "transactions that add to counters and read them; --consistency sets isolation",
        functions: transactions::FUNCTIONS,
        judged: Judged::Transactions,
        build: |params| Box::new(Transactions::<Counter>::new(params)),
    },
    ModelKind {
        name: "total-queue",
        aliases: &[],
        about: "a queue: all enqueued elements, and no others, are dequeued",
        functions: total_queue::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<total_queue::TotalQueue>::default(),
    },
    ModelKind {
        name: "counter-bounds",
        aliases: &[],
        about: "a counter: each read lies between the acknowledged and attempted totals",
        functions: counter_bounds::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<counter_bounds::CounterBounds>::default(),
    },
    ModelKind {
        name: "payments",
        aliases: &[],
        about: "accounts: each payment is applied exactly once",
        functions: payments::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<payments::Payments>::default(),
    },
    ModelKind {
        name: "storage",
        aliases: &[],
        about: "a storage engine: batches are atomic and durable",
        functions: storage::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::new(storage::Storage::new(false)),
    },
    ModelKind {
        name: "buffered-storage",
        aliases: &[],
        about: "a storage engine: a crash leaves a prefix that includes the last flush",
        functions: storage::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::new(storage::Storage::new(true)),
    },
    ModelKind {
        name: "unique-ids",
        aliases: &[],
        about: "an ID generator: no ID is issued twice",
        functions: unique_ids::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<unique_ids::UniqueIds>::default(),
    },
    ModelKind {
        name: "echo",
        aliases: &[],
        about: "an echo service: each response equals its request",
        functions: echo::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<echo::Echo>::default(),
    },
    ModelKind {
        name: "long-fork",
        aliases: &[],
        about: "groups of write-once registers: reads agree on the order of writes",
        functions: long_fork::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<long_fork::LongFork>::default(),
    },
    ModelKind {
        name: "monotonic",
        aliases: &[],
        about: "increment-only registers: a process's reads never go backward",
        functions: monotonic::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<monotonic::Monotonic>::default(),
    },
    ModelKind {
        name: "sequential-keys",
        aliases: &[],
        about: "subkeys written in sequence become visible in that order",
        functions: sequential_keys::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<sequential_keys::SequentialKeys>::default(),
    },
    ModelKind {
        name: "lock-safety",
        aliases: &[],
        about: "locks: one holder at a time, increasing fencing tokens",
        functions: lock_safety::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<lock_safety::LockSafety>::default(),
    },
    ModelKind {
        name: "leader-per-term",
        aliases: &[],
        about: "elections: at most one leader per term",
        functions: leader_per_term::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<leader_per_term::LeaderPerTerm>::default(),
    },
    ModelKind {
        name: "breaker",
        aliases: &["circuit-breaker"],
        about: "circuit breakers: fail fast while open, and retry after a cooldown",
        functions: breaker::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<breaker::Breaker>::default(),
    },
    ModelKind {
        name: "log-agreement",
        aliases: &[],
        about: "replicated logs: for any two logs, one is a prefix of the other",
        functions: log_agreement::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<log_agreement::LogAgreement>::default(),
    },
    ModelKind {
        name: "comments",
        aliases: &["causal-reverse"],
        about: "inserts: a read that sees an insert also sees all inserts that preceded it",
        functions: comments::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<comments::Comments>::default(),
    },
    ModelKind {
        name: "g2",
        aliases: &["adya"],
        about: "inserts guarded by a predicate: at most one succeeds per key",
        functions: g2::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<g2::GuardedInserts>::default(),
    },
    ModelKind {
        name: "dirty-reads",
        aliases: &[],
        about: "rows written together: no read sees a failed transaction's writes",
        functions: dirty_reads::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<dirty_reads::DirtyReads>::default(),
    },
    ModelKind {
        name: "kafka",
        aliases: &[],
        about: "message logs: no message is lost, duplicated or reordered",
        functions: kafka::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<kafka::Kafka>::default(),
    },
    ModelKind {
        name: "etcd",
        aliases: &[],
        about: "keys and revisions from etcd's robustness tests; linearizable",
        functions: etcd::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<etcd::Etcd>::default(),
    },
    ModelKind {
        name: "watch",
        aliases: &[],
        about: "streams of events: ordered, unique, complete, resumable",
        functions: watch::FUNCTIONS,
        judged: Judged::Invariant,
        build: |_| Box::<watch::Watch>::default(),
    },
];

fn linearizable<V: Vocabulary + 'static>(vocabulary: V, params: &Params) -> Box<dyn Checker> {
    Box::new(Linearizable::new(vocabulary, params))
}

fn versioned(numbering: Numbering, params: &Params) -> Box<dyn Checker> {
    linearizable(VersionedRegisters::new(numbering, params), params)
}

/// Looks a model up by name or alias.
pub fn model_named(name: &str) -> Option<&'static ModelKind> {
    MODELS
        .iter()
        .chain([&SUITE, &DUMPS, &EVENTUAL])
        .find(|kind| kind.name == name || kind.aliases.contains(&name))
}
