//! The table of consistency models, with their relative strength and forbidden anomalies.
//!
//! The definitions come from these sources:
//! - Portable isolation levels: Adya (1999).
//! - Monotonic atomic view, cursor stability: Bailis et al., *Highly Available Transactions*, 2013.
//! - Atomic visibility models: Cerone, Bernardi & Gotsman (2015) and Cerone & Gotsman (2016).
//! - Strong and strong-session variants: Daudjee & Salem (2004, 2006).
//! - Update atomicity: Liu et al. (ROLA, 2018).
//! - Single-object models: Viotti & Vukolić (2016).
//! - The three causal models: Bouajjani, Enea, Guerraoui & Hamza (2017).
//!
//! Each row inherits the forbidden anomalies of all weaker models. The atomic visibility models
//! ignore session order, as in Cerone et al. (2015). In contrast, `causal` and the models that it
//! implies respect session order.

use super::anomalies::Anomaly::{self, *};
use Model::*;

/// A consistency model that a store can claim to provide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Model {
    StrictSerializable,
    StrongSessionSerializable,
    Serializable,
    StrongSnapshotIsolation,
    StrongSessionSnapshotIsolation,
    SnapshotIsolation,
    ViewSerializable,
    UpdateSerializable,
    RepeatableRead,
    ForwardConsistentView,
    ConsistentView,
    ParallelSnapshotIsolation,
    Prefix,
    TransactionalCausal,
    UpdateAtomic,
    ReadAtomic,
    CursorStability,
    MonotonicAtomicView,
    MonotonicSnapshotRead,
    MonotonicView,
    StrongReadCommitted,
    StrongSessionReadCommitted,
    ReadCommitted,
    StrongReadUncommitted,
    StrongSessionReadUncommitted,
    ReadUncommitted,
    Linearizable,
    Sequential,
    CausalConvergence,
    CausalMemory,
    Causal,
    Pram,
    WritesFollowReads,
    MonotonicReads,
    MonotonicWrites,
    ReadYourWrites,
}

#[derive(Debug)]
pub struct ModelKind {
    pub model: Model,
    /// The name that selects this model in `--consistency`.
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    /// The models directly below this model in the lattice.
    pub weaker: &'static [Model],
    /// The anomalies that this model forbids, in addition to those that weaker models forbid.
    pub forbids: &'static [Anomaly],
    /// True if the absence of the forbidden anomalies proves that a history satisfies the model. If
    /// false, a checker must verify the model's axioms or show that a stronger model holds.
    pub complete: bool,
}

const fn row(
    model: Model,
    name: &'static str,
    aliases: &'static [&'static str],
    weaker: &'static [Model],
    forbids: &'static [Anomaly],
) -> ModelKind {
    ModelKind {
        model,
        name,
        aliases,
        weaker,
        forbids,
        complete: true,
    }
}

const fn incomplete(kind: ModelKind) -> ModelKind {
    ModelKind {
        complete: false,
        ..kind
    }
}

/// Every model, in the order of the enum.
pub const MODELS: &[ModelKind] = &[
    row(
        StrictSerializable,
        "strict-serializable",
        &["strong-serializable", "strict", "PL-SS"],
        &[
            Serializable,
            Linearizable,
            StrongSnapshotIsolation,
            StrongSessionSerializable,
        ],
        &[G1Realtime, G2Realtime, NonserializableRealtime],
    ),
    row(
        StrongSessionSerializable,
        "strong-session-serializable",
        &[],
        // When each transaction has one operation, this model implies sequential consistency.
        &[Serializable, StrongSessionSnapshotIsolation, Sequential],
        &[G1Process, G2Process, NonserializableProcess],
    ),
    row(
        Serializable,
        "serializable",
        &["PL-3"],
        &[
            RepeatableRead,
            SnapshotIsolation,
            ViewSerializable,
            UpdateSerializable,
        ],
        &[
            Internal,
            G1,
            G2,
            PredicateReadMiss,
            NonserializablePredicate,
        ],
    ),
    row(
        StrongSnapshotIsolation,
        "strong-snapshot-isolation",
        &[],
        &[StrongSessionSnapshotIsolation, StrongReadCommitted],
        &[G1Realtime, GNonadjacentRealtime, NonsnapshotRealtime],
    ),
    row(
        StrongSessionSnapshotIsolation,
        "strong-session-snapshot-isolation",
        &[],
        &[SnapshotIsolation, StrongSessionReadCommitted],
        &[G1Process, GNonadjacentProcess, NonsnapshotProcess],
    ),
    row(
        SnapshotIsolation,
        "snapshot-isolation",
        &["PL-SI", "SI"],
        &[
            ForwardConsistentView,
            MonotonicAtomicView,
            MonotonicSnapshotRead,
            ParallelSnapshotIsolation,
            Prefix,
        ],
        &[Internal, G1, GSi, GNonadjacent, Nonsnapshot],
    ),
    incomplete(row(
        ViewSerializable,
        "view-serializable",
        &[],
        &[],
        &[GarbageRead, FutureRead],
    )),
    incomplete(row(
        UpdateSerializable,
        "update-serializable",
        &["PL-3U"],
        &[ForwardConsistentView],
        &[G1, GUpdate],
    )),
    row(
        RepeatableRead,
        "repeatable-read",
        &["PL-2.99"],
        &[CursorStability, MonotonicAtomicView],
        // Without predicate reads, a history free of G1 and G2-item is serializable.
        &[G1, G2Item, LostUpdate, Nonserializable],
    ),
    incomplete(row(
        ForwardConsistentView,
        "forward-consistent-view",
        &["PL-FCV"],
        &[ConsistentView],
        &[GSib],
    )),
    row(
        ConsistentView,
        "consistent-view",
        &["PL-2+"],
        &[CursorStability, MonotonicView],
        &[GSingle],
    ),
    incomplete(row(
        ParallelSnapshotIsolation,
        "parallel-snapshot-isolation",
        &["PSI"],
        &[TransactionalCausal, UpdateAtomic],
        // Allows only cycles with two or more anti-dependencies (Cerone & Gotsman 2016, section 5).
        &[Internal, G1a, GSingle],
    )),
    incomplete(row(
        Prefix,
        "prefix",
        &["consistent-prefix"],
        &[TransactionalCausal],
        &[Internal, G1a, Nonprefix],
    )),
    incomplete(row(
        TransactionalCausal,
        "transactional-causal",
        &["causal-cerone", "TCC"],
        &[ReadAtomic],
        &[Internal, G1a, Noncausal],
    )),
    incomplete(row(
        UpdateAtomic,
        "update-atomic",
        &[],
        &[ReadAtomic],
        &[LostUpdate],
    )),
    incomplete(row(
        ReadAtomic,
        "read-atomic",
        &["RA"],
        &[MonotonicAtomicView],
        &[Internal, FutureRead, FracturedReads],
    )),
    incomplete(row(
        CursorStability,
        "cursor-stability",
        &["PL-CS"],
        &[ReadCommitted],
        &[GCursor, LostUpdate],
    )),
    incomplete(row(
        MonotonicAtomicView,
        "monotonic-atomic-view",
        &["MAV"],
        &[ReadCommitted],
        &[NonatomicView],
    )),
    incomplete(row(
        MonotonicSnapshotRead,
        "monotonic-snapshot-read",
        &["PL-MSR"],
        &[ReadCommitted],
        &[GMsr],
    )),
    incomplete(row(
        MonotonicView,
        "monotonic-view",
        &["PL-2L"],
        &[ReadCommitted],
        &[GMonotonic],
    )),
    row(
        StrongReadCommitted,
        "strong-read-committed",
        &[],
        &[StrongSessionReadCommitted, StrongReadUncommitted],
        &[G1Realtime],
    ),
    row(
        StrongSessionReadCommitted,
        "strong-session-read-committed",
        &[],
        &[ReadCommitted, StrongSessionReadUncommitted],
        &[G1Process],
    ),
    row(
        ReadCommitted,
        "read-committed",
        &["PL-2", "RC"],
        &[ReadUncommitted],
        // The last two anomalies arise only in Biswas & Enea's read committed (OOPSLA 2019).
        &[G1, Noncommitted, UnseenOwnWrite],
    ),
    row(
        StrongReadUncommitted,
        "strong-read-uncommitted",
        &[],
        &[StrongSessionReadUncommitted],
        &[G0Realtime],
    ),
    row(
        StrongSessionReadUncommitted,
        "strong-session-read-uncommitted",
        &[],
        &[ReadUncommitted],
        &[G0Process],
    ),
    row(
        ReadUncommitted,
        "read-uncommitted",
        &["PL-1"],
        &[],
        &[
            G0,
            GarbageRead,
            FutureRead,
            DuplicateElements,
            CyclicVersions,
        ],
    ),
    row(
        Linearizable,
        "linearizable",
        &["atomic"],
        &[Sequential],
        &[Nonlinearizable],
    ),
    row(
        Sequential,
        "sequential",
        &["sequentially-consistent"],
        &[CausalConvergence, CausalMemory],
        &[Nonsequential],
    ),
    row(
        CausalConvergence,
        "causal-convergence",
        &["CCv", "causal+"],
        &[Causal, MonotonicReads],
        &[CyclicCf],
    ),
    row(
        CausalMemory,
        "causal-memory",
        &["CM"],
        &[Causal, Pram],
        &[WriteHbInitRead, CyclicHb],
    ),
    row(
        Causal,
        "causal",
        &["causal-consistency", "CC"],
        // Causal consistency lets two reads in one session disagree on the order of writes. It
        // therefore implies neither PRAM nor monotonic reads.
        &[WritesFollowReads, MonotonicWrites, ReadYourWrites],
        &[CyclicCo, WriteCoInitRead, ThinAirRead, WriteCoRead],
    ),
    row(
        Pram,
        "pram",
        &["PRAM", "fifo"],
        &[MonotonicReads, MonotonicWrites, ReadYourWrites],
        &[PramViolation],
    ),
    row(
        WritesFollowReads,
        "writes-follow-reads",
        &["WFR"],
        &[],
        &[WritesFollowReadsViolation],
    ),
    row(
        MonotonicReads,
        "monotonic-reads",
        &["MR"],
        &[],
        &[MonotonicReadsViolation],
    ),
    row(
        MonotonicWrites,
        "monotonic-writes",
        &["MW"],
        &[],
        &[MonotonicWritesViolation],
    ),
    row(
        ReadYourWrites,
        "read-your-writes",
        &["RYW"],
        &[],
        &[ReadYourWritesViolation],
    ),
];

impl Model {
    pub fn kind(self) -> &'static ModelKind {
        &MODELS[self as usize]
    }

    pub fn name(self) -> &'static str {
        self.kind().name
    }

    /// Whether this is the real-time variant of a transactional model.
    pub fn keeps_real_time(self) -> bool {
        matches!(
            self,
            StrictSerializable
                | StrongSnapshotIsolation
                | StrongReadCommitted
                | StrongReadUncommitted
        )
    }

    /// Whether the model applies to transactions rather than single objects.
    pub fn is_transactional(self) -> bool {
        self < Model::Linearizable
    }

    /// Looks up a model by name or alias, ignoring case.
    pub fn from_name(name: &str) -> Option<Model> {
        MODELS
            .iter()
            .find(|kind| {
                let mut names = kind.aliases.iter().chain([&kind.name]);
                names.any(|known| known.eq_ignore_ascii_case(name))
            })
            .map(|kind| kind.model)
    }
}
