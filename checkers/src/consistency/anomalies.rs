//! The table of anomalies, with their names in the literature and the implications between them.
//!
//! - G0 to G2, lost update and cursor stability: Adya, *Weak Consistency* (1999), and Adya, Liskov
//!   & O'Neil (2000).
//! - Fractured reads and predicate-many-preceders (PMP): Bailis et al. (2014).
//! - Internal, future and garbage reads, duplicate elements, dirty updates, incompatible orders and
//!   cyclic versions: Kingsbury & Alvaro, *Elle* (VLDB 2020).
//! - `G-nonadjacent`: Cerone & Gotsman, *Analysing Snapshot Isolation* (2016).
//! - The bad patterns of causal consistency: Bouajjani et al. (POPL 2017).
//!
//! The suffix `-process` means that the cycle includes a session-order edge, and `-realtime` means
//! that it includes a real-time edge. The suffix `-item` means that no predicate is involved.

use Anomaly::*;

/// A pattern in a history that some consistency model forbids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Anomaly {
    G0,
    G0Process,
    G0Realtime,
    G1a,
    G1b,
    G1c,
    G1cProcess,
    G1cRealtime,
    G1,
    G1Process,
    G1Realtime,
    GSingleItem,
    GSingleItemProcess,
    GSingleItemRealtime,
    GSingle,
    GSingleProcess,
    GSingleRealtime,
    GNonadjacentItem,
    GNonadjacentItemProcess,
    GNonadjacentItemRealtime,
    GNonadjacent,
    GNonadjacentProcess,
    GNonadjacentRealtime,
    G2Item,
    G2ItemProcess,
    G2ItemRealtime,
    G2,
    G2Process,
    G2Realtime,
    GCursor,
    GMonotonic,
    GMsr,
    GSib,
    GSi,
    GUpdate,
    LostUpdate,
    WriteSkew,
    PredicateReadMiss,
    Internal,
    UnseenOwnWrite,
    NonRepeatableRead,
    FutureRead,
    FracturedReads,
    DuplicateElements,
    CyclicVersions,
    IncompatibleOrder,
    DirtyUpdate,
    GarbageRead,
    Nonserializable,
    NonserializableProcess,
    NonserializableRealtime,
    Nonsnapshot,
    NonsnapshotProcess,
    NonsnapshotRealtime,
    Nonprefix,
    Noncausal,
    Noncommitted,
    NonatomicView,
    Nonlinearizable,
    Nonsequential,
    CyclicCo,
    WriteCoInitRead,
    ThinAirRead,
    WriteCoRead,
    CyclicCf,
    WriteHbInitRead,
    CyclicHb,
    PramViolation,
    ReadYourWritesViolation,
    MonotonicReadsViolation,
    MonotonicWritesViolation,
    WritesFollowReadsViolation,
    Pmp,
    NonserializablePredicate,
}

#[derive(Debug)]
pub struct AnomalyKind {
    pub anomaly: Anomaly,
    pub name: &'static str,
    /// The anomalies that always accompany this anomaly.
    pub implies: &'static [Anomaly],
}

const fn row(anomaly: Anomaly, name: &'static str, implies: &'static [Anomaly]) -> AnomalyKind {
    AnomalyKind {
        anomaly,
        name,
        implies,
    }
}

/// Every anomaly, in the order of the enum.
pub const ANOMALIES: &[AnomalyKind] = &[
    row(G0, "G0", &[G0Process, G1c]),
    row(G0Process, "G0-process", &[G0Realtime, G1cProcess]),
    row(G0Realtime, "G0-realtime", &[G1cRealtime]),
    row(G1a, "G1a", &[G1]),
    row(G1b, "G1b", &[G1]),
    row(G1c, "G1c", &[G1cProcess, G1]),
    row(G1cProcess, "G1c-process", &[G1cRealtime, G1Process]),
    row(G1cRealtime, "G1c-realtime", &[G1Realtime]),
    row(G1, "G1", &[G1Process]),
    row(G1Process, "G1-process", &[G1Realtime]),
    row(G1Realtime, "G1-realtime", &[]),
    row(
        GSingleItem,
        "G-single-item",
        &[GSingleItemProcess, GSingle, GNonadjacentItem],
    ),
    row(
        GSingleItemProcess,
        "G-single-item-process",
        &[GSingleItemRealtime, GSingleProcess, GNonadjacentItemProcess],
    ),
    row(
        GSingleItemRealtime,
        "G-single-item-realtime",
        &[GSingleRealtime, GNonadjacentItemRealtime],
    ),
    row(GSingle, "G-single", &[GSingleProcess, GNonadjacent, GSib]),
    row(
        GSingleProcess,
        "G-single-process",
        &[GSingleRealtime, GNonadjacentProcess],
    ),
    row(
        GSingleRealtime,
        "G-single-realtime",
        &[GNonadjacentRealtime],
    ),
    row(
        GNonadjacentItem,
        "G-nonadjacent-item",
        &[GNonadjacentItemProcess, GNonadjacent, G2Item],
    ),
    row(
        GNonadjacentItemProcess,
        "G-nonadjacent-item-process",
        &[GNonadjacentItemRealtime, GNonadjacentProcess, G2ItemProcess],
    ),
    row(
        GNonadjacentItemRealtime,
        "G-nonadjacent-item-realtime",
        &[GNonadjacentRealtime, G2ItemRealtime],
    ),
    row(GNonadjacent, "G-nonadjacent", &[GNonadjacentProcess, G2]),
    row(
        GNonadjacentProcess,
        "G-nonadjacent-process",
        &[GNonadjacentRealtime, G2Process],
    ),
    row(
        GNonadjacentRealtime,
        "G-nonadjacent-realtime",
        &[G2Realtime],
    ),
    row(G2Item, "G2-item", &[G2ItemProcess, G2]),
    row(
        G2ItemProcess,
        "G2-item-process",
        &[G2ItemRealtime, G2Process],
    ),
    row(G2ItemRealtime, "G2-item-realtime", &[G2Realtime]),
    row(G2, "G2", &[G2Process]),
    row(G2Process, "G2-process", &[G2Realtime]),
    row(G2Realtime, "G2-realtime", &[]),
    row(GCursor, "G-cursor", &[]),
    row(GMonotonic, "G-monotonic", &[]),
    row(GMsr, "G-MSR", &[]),
    row(GSib, "G-SIb", &[GSi]),
    row(GSi, "G-SI", &[]),
    row(GUpdate, "G-update", &[]),
    row(LostUpdate, "lost-update", &[G2Item, WriteSkew]),
    row(WriteSkew, "write-skew", &[G2]),
    row(PredicateReadMiss, "predicate-read-miss", &[]),
    row(Internal, "internal", &[]),
    // A case of `internal` that every isolation level forbids. See Plume (OOPSLA 2024) and AWDIT.
    row(UnseenOwnWrite, "unseen-own-write", &[Internal]),
    // Implies G-single-item, because the key was overwritten between the transaction's two reads.
    row(
        NonRepeatableRead,
        "non-repeatable-read",
        &[Internal, GSingleItem],
    ),
    row(FutureRead, "future-read", &[G1c]),
    row(FracturedReads, "fractured-reads", &[]),
    row(DuplicateElements, "duplicate-elements", &[]),
    row(CyclicVersions, "cyclic-versions", &[]),
    row(IncompatibleOrder, "incompatible-order", &[G1a]),
    row(DirtyUpdate, "dirty-update", &[G1a]),
    // No committed transaction wrote the value, so this counts as a read of uncommitted data.
    row(GarbageRead, "garbage-read", &[G1a]),
    // The known dependencies are acyclic, but every possible version order creates a cycle.
    row(
        Nonserializable,
        "nonserializable",
        &[NonserializableProcess],
    ),
    row(
        NonserializableProcess,
        "nonserializable-process",
        &[NonserializableRealtime],
    ),
    row(NonserializableRealtime, "nonserializable-realtime", &[]),
    row(Nonsnapshot, "nonsnapshot", &[NonsnapshotProcess]),
    row(
        NonsnapshotProcess,
        "nonsnapshot-process",
        &[NonsnapshotRealtime],
    ),
    row(NonsnapshotRealtime, "nonsnapshot-realtime", &[]),
    row(Nonprefix, "nonprefix", &[]),
    // In the next three rows, no commit order satisfies the axioms of Biswas & Enea (OOPSLA 2019).
    row(Noncausal, "noncausal", &[]),
    row(Noncommitted, "noncommitted", &[]),
    row(NonatomicView, "nonatomic-view", &[]),
    row(Nonlinearizable, "nonlinearizable", &[]),
    row(Nonsequential, "nonsequential", &[]),
    row(CyclicCo, "cyclic-co", &[]),
    row(WriteCoInitRead, "write-co-init-read", &[]),
    row(ThinAirRead, "thin-air-read", &[]),
    row(WriteCoRead, "write-co-read", &[]),
    row(CyclicCf, "cyclic-cf", &[]),
    row(WriteHbInitRead, "write-hb-init-read", &[]),
    row(CyclicHb, "cyclic-hb", &[]),
    row(PramViolation, "pram-violation", &[]),
    row(ReadYourWritesViolation, "read-your-writes-violation", &[]),
    row(MonotonicReadsViolation, "monotonic-reads-violation", &[]),
    row(MonotonicWritesViolation, "monotonic-writes-violation", &[]),
    row(
        WritesFollowReadsViolation,
        "writes-follow-reads-violation",
        &[],
    ),
    // The row was inserted between the transaction's two predicate reads.
    row(Pmp, "PMP", &[Internal, GSingle]),
    // Unlike `nonserializable`, this may involve a predicate, so repeatable read allows it.
    row(
        NonserializablePredicate,
        "nonserializable-predicate",
        &[NonserializableProcess],
    ),
];

impl Anomaly {
    pub fn kind(self) -> &'static AnomalyKind {
        &ANOMALIES[self as usize]
    }

    pub fn name(self) -> &'static str {
        self.kind().name
    }

    pub fn from_name(name: &str) -> Option<Anomaly> {
        ANOMALIES
            .iter()
            .find(|kind| kind.name == name)
            .map(|kind| kind.anomaly)
    }
}
