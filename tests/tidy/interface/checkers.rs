//! The documented types of `faultbench-checkers`.

use faultbench_checkers::{
    Op, OpType, Process, Value, check, consistency, formats, history, linearizable, registry,
    sessions, statistics, testing, transactions,
};

enums! {
    OpType { Invoke, Ok, Fail, Info }
    Process { Client(_), Named(_) }
    Value {
        Nil, Bool(_), Int(_), Float(_), BigNumber(_), Str(_), Keyword(_), Symbol(_), List(_),
        Set(_), Map(_), Tagged(_, _), Packed(_),
    }
    check::assertions::Kind { Always, AlwaysOrUnreachable, Sometimes, Reachable, Unreachable }
    check::assertions::Status { NeverReached, NeverTrue, Passed, Failed }
    check::budget::Exhausted { Wall(_), Steps(_), Bytes(_) }
    check::commands::CommandResult { Passed, Violated, Disagreed, Unknown }
    check::report::Basis { EarlierUpdates, NeverReturned, WriteOrder, Flush, OtherResponses }
    check::report::Validity { Valid, Invalid, Unknown }
    check::suite::Prefix { First, Parallel, Serial, Singleton, Anytime, Eventually, Finally }
    consistency::Anomaly {
        G0, G0Process, G0Realtime, G1a, G1b, G1c, G1cProcess, G1cRealtime, G1, G1Process,
        G1Realtime, GSingleItem, GSingleItemProcess, GSingleItemRealtime, GSingle, GSingleProcess,
        GSingleRealtime, GNonadjacentItem, GNonadjacentItemProcess, GNonadjacentItemRealtime,
        GNonadjacent, GNonadjacentProcess, GNonadjacentRealtime, G2Item, G2ItemProcess,
        G2ItemRealtime, G2, G2Process, G2Realtime, GCursor, GMonotonic, GMsr, GSib, GSi, GUpdate,
        LostUpdate, WriteSkew, PredicateReadMiss, Internal, UnseenOwnWrite, NonRepeatableRead,
        FutureRead, FracturedReads, DuplicateElements, CyclicVersions, IncompatibleOrder,
        DirtyUpdate, GarbageRead, Nonserializable, NonserializableProcess, NonserializableRealtime,
        Nonsnapshot, NonsnapshotProcess, NonsnapshotRealtime, Nonprefix, Noncausal, Noncommitted,
        NonatomicView, Nonlinearizable, Nonsequential, CyclicCo, WriteCoInitRead, ThinAirRead,
        WriteCoRead, CyclicCf, WriteHbInitRead, CyclicHb, PramViolation, ReadYourWritesViolation,
        MonotonicReadsViolation, MonotonicWritesViolation, WritesFollowReadsViolation, Pmp,
        NonserializablePredicate,
    }
    consistency::Model {
        StrictSerializable, StrongSessionSerializable, Serializable, StrongSnapshotIsolation,
        StrongSessionSnapshotIsolation, SnapshotIsolation, ViewSerializable, UpdateSerializable,
        RepeatableRead, ForwardConsistentView, ConsistentView, ParallelSnapshotIsolation, Prefix,
        TransactionalCausal, UpdateAtomic, ReadAtomic, CursorStability, MonotonicAtomicView,
        MonotonicSnapshotRead, MonotonicView, StrongReadCommitted, StrongSessionReadCommitted,
        ReadCommitted, StrongReadUncommitted, StrongSessionReadUncommitted, ReadUncommitted,
        Linearizable, Sequential, CausalConvergence, CausalMemory, Causal, Pram, WritesFollowReads,
        MonotonicReads, MonotonicWrites, ReadYourWrites,
    }
    formats::ReadError {
        Malformed { file, line, column, found, expected, advice },
        Io { file, line, column, cause, advice }, Stranger { file, what, advice },
        UnknownFormat { file, found, known, advice },
    }
    history::Paired { Invoked(_), Completed(_), Alone(_), Event }
    history::events::Phase { Setup, Load, Heal, Recover, FinalReads, FinalUpdates }
    history::pairing::HistoryWarning {
        ProcessReused { index, process, info_index }, TimeBackwards { index, before, time },
        IndexBackwards { index, before },
    }
    history::value::MicroF { Read, Write, Append, Add, Inc }
    history::value::MicroValue { Nil, Int(_), List(_, _) }
    linearizable::model::Decision<()> { Linearizable, Impossible(_) }
    linearizable::register::RegisterOp { Read(_), Write(_), Cas { old, new }, Differs(_) }
    linearizable::register::zones::Conflict {
        Unwritten { op }, Replaced { first, second }, Circular { op }, Early { earlier, later },
        Crossed { a_end, b_begin, b_end, a_begin },
    }
    linearizable::vocabulary::Piece { Text(_), Operation(_) }
    registry::Choice { Map(_), Independent(_), NumbersInText(_), Init(_), Model(_) }
    registry::Judged {
        Invariant, Bank, Objects, Registers, Sets, GrowingSets, Logs, Counters, Lists,
        RegisterTransactions, Transactions,
    }
    sessions::agreement::Agreement { None, OneOrder, RealTime }
    sessions::causal::convergence::Violation { CyclicOrder(_), Overwritten(_), CyclicConflicts(_) }
    sessions::causal::history::Fault { ThinAir, Aborted, Intermediate, Internal, Future }
    sessions::causal::serialization::Extends { Causality, SessionOrder }
    sessions::history::Outcome { Committed, Aborted, Indefinite }
    testing::synthetic::Container { Queue, Stack, PriorityQueue, Set }
    transactions::isolation::Level { ReadCommitted, ReadAtomic, Causal }
}

structs! {
    Op { index, time, kind, process, f, value, key, node, error, is_final }
    check::Assume { sequential_keys, linearizable_keys, wfr_keys, linearizable_writes, one_order }
    check::OpError { index, problem, expected }
    check::Params {
        init, total, negative_balances, linearizable, failed_cas_informs, consistency, assume,
        nil_read_is_unknown, independent, lenient, sessions_only, witness,
    }
    check::assertions::Assertion { kind, message, condition, node, location, details }
    check::assertions::Listed { kind, message, location, status }
    check::assertions::Notice { text, is_loss }
    check::budget::Alone {}
    check::budget::Budget<'static> { wall, steps, bytes, clock, workers }
    check::commands::CommandCheck { name, result, nodes, text }
    check::report::Claim { model, validity }
    check::report::Finding { anomaly, summary, ops, time, details }
    check::report::Report {
        checker, promise, validity, claims, assumed, unknown, shows_nothing, findings, figures,
        warnings, witness,
    }
    check::report::Witness { key, ops, states }
    consistency::AnomalyKind { anomaly, name, implies }
    consistency::ModelKind { model, name, aliases, weaker, forbids, complete }
    formats::Part { name, input }
    formats::ReadOptions { format, skip_bad_lines, drop_torn_tail, lenient }
    formats::Rival { question, this, other, is_stricter }
    formats::Skipped { count, first }
    formats::Unwritable { format, index, what }
    history::CallId { number, process }
    history::Span { invoked, completed, time }
    history::Warnings { processes_reused, times_backwards, indices_backwards, first }
    history::events::FaultWindow { fault, family, what, begin, end }
    history::events::Leader { node, since }
    history::value::MicroOp { f, key, value }
    linearizable::custom::Operation { f, value, result, process }
    linearizable::model::Interval<()> { op, start, finish }
    linearizable::powerset::Powerset<()> { 0 }
    linearizable::register::Register { init }
    linearizable::search::Furthest<()> { stuck, states, prefix }
    linearizable::vocabulary::Contradiction { about, story, fault, reason }
    linearizable::vocabulary::Direct { method, outcome }
    registry::Alternative { question, this, other, is_stricter }
    registry::Asked { model, independent, numbers_in_text, time_unit }
    registry::Understood {
        model, words, is_keyed, has_ends_alone, has_begins_alone, sessions_only, init, notes,
        alternatives,
    }
    sessions::causal::constraint::Constraint { after, before, because, key }
    sessions::causal::convergence::Causality { sorted, clocks }
    sessions::causal::convergence::Overwritten { unit, key, source, newer }
    sessions::causal::history::Access { key, version, is_write }
    sessions::causal::history::Misread { fault, unit, key, value, writer }
    sessions::causal::history::Read { key, source }
    sessions::causal::history::Write { key, value }
    sessions::causal::path::Step { source, reader, key, because }
    sessions::own::Broken { read_your_writes, monotonic_reads, monotonic_writes }
    statistics::Availability { served, invoked, client_ns, served_ns, nines, is_lower_bound }
    statistics::Exposure { observations, nodes }
    statistics::FunctionStatistics { f, invoked, ok, fail, info, rate, latency, availability }
    statistics::Latency { p50, p95, p99, p999, max }
    statistics::Scope { name, begin, end, functions, availability }
    statistics::Statistics {
        overall, phases, faults, windows, outages, nodes, leaders, observations, distinct_reads,
        exposure, undisturbed, staleness, faults_skipped, unmatched, events_untimed,
    }
    statistics::Undisturbed { completed, unserved }
    statistics::observations::Seen { observations, is_update }
    statistics::outages::Outage { begin, end, is_over }
    statistics::outages::Outages { all, nodes }
    statistics::staleness::Bucket { from, to, reads }
    statistics::staleness::Convergence { converged, diverged, untested, slowest_ns }
    statistics::staleness::Stale { name, reads, stale, k, k_max, delta }
    statistics::staleness::Staleness { overall, nodes, faults, untold, convergence }
    testing::synthetic::ContainerLoad {
        container, processes, calls, indefinite_puts_permille, seed,
    }
    testing::synthetic::Random { 0 }
    testing::synthetic::RegisterLoad {
        processes, calls, keys, values, failed_permille, indefinite_permille, seed,
    }
    transactions::isolation::axioms::Demands { constraints, impossible }
}
