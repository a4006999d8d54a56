//! The documented types of `faultbench-stores`.

use faultbench_stores::{
    cached, causal, primary_replica, protocol, quorum, raft, simulation, store,
};

enums! {
    cached::Bug { LateFill, SplitBrain, LostTrial, LostOnRestart }
    cached::PeerReply { Found(_), Missing(_), Done, Follows(_) }
    cached::PeerRequest {
        Get(_), Fill { object, value, lease }, Read(_), Write(_), Follow { after, changes },
    }
    causal::Bug { IgnoredDependencies, LastArrivedWins, ReusedNumbers }
    primary_replica::Bug { IgnoredToken, AckBeforeReplicated, LostOnRestart }
    protocol::BreakerState { Closed, Open, HalfOpen }
    protocol::ClientError { NotSent(_), InDoubt(_) }
    protocol::Condition { Absent, Holds(_) }
    protocol::MicroOp {
        Read { key }, Write { key, value }, Append { key, value }, ReadList { key },
        Delete { key }, Scan { from, to },
    }
    protocol::MicroValue { Done, Register(_), List(_) }
    protocol::Op {
        Read { key }, Write { key, value }, Cas { key, old, new }, Add { key, amount },
        Append { key, value }, ReadList { key }, SetAdd { key, element }, SetRead { key },
        Txn { ops }, OpenAccounts { accounts }, Transfer { from, to, amount }, ReadAccounts,
        Replace { node }, Remove { node }, Status, Strings { op },
    }
    protocol::Reply { Ok(_), Declined(_), Unavailable(_), Indefinite(_) }
    protocol::Role { Leader, Follower, Candidate, Learner, Peer }
    protocol::StringOp { Get(_), Scan(_, _), Delete(_), Put { key, value, ttl_s, only_if } }
    protocol::Value {
        Done, Register(_), List(_), Set(_), Accounts(_), Txn(_), Status(_), Strings(_),
    }
    quorum::Bug { NewestByWallClock, LostHints, LostOnRestart, UnsyncedName }
    quorum::PeerReply { Taken, Found(_), Differ(_) }
    quorum::PeerRequest {
        Take { versions, hint }, Find(_, _), Compare { from, digests },
        Exchange { parts, versions },
    }
    quorum::Row { Own(_), Hint(_, _) }
    raft::Bug {
        StaleReads, AckBeforeCommit, LostOnRestart, ForgottenVote, SplitTransfer, LeaseByWallClock,
        SnapshotDropsTombstones, RestartRenewsTtl, ExpiryByFollowerClock,
    }
    raft::PeerReply { Append(_), Vote(_), Snapshot(_), Forward(_), Failed(_) }
    raft::PeerRequest { Append(_), Vote(_), Snapshot { vote, meta, state }, Forward(_) }
    store::Access { Read(_), Write(_, _) }
    store::CallError { NotSent(_), InDoubt(_) }
    store::Key { Register(_), Element(_, _) }
    store::Lane { Control, Bulk, Forward }
}

structs! {
    store::World<raft::PeerRequest> { peers, clock, owner }
    causal::Push { writes }
    causal::Received { all }
    causal::Write { key, version, depends }
    protocol::Breaker { rest_ms, states }
    protocol::Request { id, op, session }
    protocol::Response { id, reply, session }
    protocol::Status { id, role, term, leader, last_applied, wall_ns, caught_up, breaker }
    protocol::Token { 0 }
    quorum::Tuning { n, r, w }
    raft::Served { reply, index }
    raft::Timing {
        heartbeat_ms, election_ms_min, election_ms_max, operation_ms, leader_wait_ms, snapshot_ms,
    }
    raft::TypeConfig {}
    simulation::Forgotten { bytes, name }
    simulation::PowerCut { tear, strict_names }
    store::BugKind { name, about }
    store::Config<(), ()> { id, listen, peers, dir, bug, tuning, seed, joins }
    store::FileDisk { dir, syncs_name }
    store::NoChoice {}
    store::Stamp { time_ns, node }
    store::SystemClock {}
    store::Version { stamp, value }
}
