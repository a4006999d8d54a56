//! Where a law does not hold, and why.

use crate::check::report::{Basis, Finding};
use crate::consistency::{Anomaly, Model, breaks};
use crate::registry::{Judged, ModelKind};

/// Where the value in an answer comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Write,
    Nobody,
    Later,
    Failed,
    /// A write that failed before the answer, and that succeeded after it.
    Retried,
}

pub struct Case<'a> {
    pub kind: &'a ModelKind,
    pub claim: Option<Model>,
    pub origin: Origin,
}

impl Case<'_> {
    /// A model that allows dirty reads may also take the read for one of the second write.
    pub fn may_go_either_way(&self) -> bool {
        self.origin == Origin::Retried && self.allows_dirty_reads()
    }

    fn allows_dirty_reads(&self) -> bool {
        self.claim
            .is_some_and(|it| it.is_transactional() && !breaks(Anomaly::G1a, it))
    }

    /// The test fails if an exempt case is caught after all, so this list stays short.
    pub fn is_exempt(&self) -> bool {
        match (self.kind.name, self.origin) {
            // Its rows begin with values of the test's own choice.
            ("dirty-reads", Origin::Nobody) => true,
            // A history of consumers alone does not show what was sent.
            ("kafka", Origin::Nobody) => true,
            // The model refuses a history in which an amount is paid twice.
            ("payments", Origin::Retried) => true,
            // More revisions than updates mean that this is the file of one client among several.
            ("etcd", Origin::Nobody | Origin::Failed) => true,
            _ => self.origin == Origin::Failed && self.allows_dirty_reads(),
        }
    }
}

/// Jepsen's consumers log these, and they say nothing of the store.
pub fn is_ignored(f: &str) -> bool {
    matches!(f, "crash" | "debug-topic-partitions")
}

/// Whether the verdict is unknown for a sample that is right.
pub fn cannot_prove(kind: &ModelKind) -> bool {
    // The first needs a failed write, and the second two inserts that compete.
    matches!(kind.name, "dirty-reads" | "g2")
}

/// Whether a claim may be unknown although a stronger one holds.
pub fn may_be_open(kind: &ModelKind, stronger: Model) -> bool {
    // Some guarantees cannot be proved of sums, removals or repeated values. Linearizability is
    // then tried in their place, but no search for a weaker model.
    let is_unproved = kind.judged.is_object() && stronger != Model::Linearizable;
    // Its guarantees are checked only in sessions with one order of the writes, which it lacks.
    is_unproved || stronger == Model::Causal
}

/// Whether a claim may be violated although a stronger one holds.
pub fn may_be_stricter(kind: &ModelKind, stronger: Model) -> bool {
    // A sum can lie within the bounds of the adds so far, and yet need a later one. Only the
    // session guarantees notice such a read from the future.
    kind.judged == Judged::Counters && stronger == Model::Sequential
}

/// Whether a value is not opaque to a model.
pub fn has_meaning(kind: &ModelKind, value: &str) -> bool {
    let has_registers = matches!(
        kind.judged,
        Judged::Registers | Judged::RegisterTransactions
    ) || matches!(kind.name, "multi-register" | "long-fork" | "dirty-reads");
    match value {
        // A register that nobody has written may read as 0.
        "0" => has_registers,
        // So may one with versions as an empty string.
        "\"\"" => matches!(kind.name, "versioned-register" | "counting-register"),
        _ => false,
    }
}

/// The answer of a store to which nothing was written. `None` if the model has no reads.
pub fn blank_read(kind: &ModelKind) -> Option<&'static str> {
    let has = |f| kind.functions.contains(&f);
    Some(match kind.name {
        "bank" => "read nil => {0 5, 1 5}",
        "counter" | "counter-bounds" | "payments" => "read nil => 0",
        "linearizable-set" | "set" | "log" | "comments" | "dirty-reads" => "read nil => []",
        "long-fork" => "read [[:r 1 nil] [:r 2 nil]]",
        "sequential-keys" => "read 1 => [1 [nil nil]]",
        "multi-register" => "txn [[:read 1 nil]]",
        "kafka" => "poll [[:poll]] => [[:poll {}]]",
        "expiring-kv" => "read nil",
        "watch" => "watch nil => []",
        "etcd" => r#"etcd/range [[:range "k" "" 0] 0] => [1 false [0]]"#,
        "breaker" => "breaker nil => {:rest_ms 1000 :states [[:closed 0]]}",
        _ if has("scan") => "scan [0 9] => []",
        _ if has("txn") => "txn [[:r 1 nil]]",
        _ if has("read") => "read nil",
        _ if has("get") => "get nil",
        _ if has("dequeue") => "dequeue nil",
        _ if has("pop") => "pop nil",
        _ if has("delete-min") => "delete-min nil",
        _ => return None,
    })
}

/// Whether a call says how the others are to be read, so that no finding needs to list it.
pub fn is_declaration(f: &str) -> bool {
    matches!(f, "open" | "assign" | "subscribe" | "revision")
}

/// Whether the mere success of a call says something: that the lock was held, or that the key held
/// no string other than an integer.
pub fn confirms_a_state(kind: &ModelKind, f: &str) -> bool {
    f == "release" || kind.name == "kv" && matches!(f, "increment" | "decrement")
}

/// Whether a finding is only told beside a violation, and is none itself.
pub fn is_remark(kind: &ModelKind, finding: &Finding) -> bool {
    kind.name == "total-queue"
        && matches!(
            finding.title(),
            Some("Missing element" | "Duplicate element")
        )
}

/// A search among sums can fail without learning which of them is wrong.
pub fn may_mark_nothing(finding: &Finding) -> bool {
    finding.title() == Some("No serial order") && finding.basis() == Some(Basis::EarlierUpdates)
}
