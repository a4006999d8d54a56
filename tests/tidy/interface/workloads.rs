//! The documented types of `faultbench-workloads`.

use faultbench_workloads::{
    Call, Claim, CustomCall, Driver, Failure, Outcome, Pace, Paces, Past, Step, WorkloadKind, bank,
    breaker, counter, custom, health, key_value, last_write, leader_election, lock, maelstrom,
    monotonic, payments, queue, ranges, register, sessions, storage, suite, unique_ids, watch,
};

enums! {
    Call {
        Read { key }, Write { key, value }, Cas { key, old, new }, Add { element },
        Broadcast { element }, ReadSet, OpenAccounts { accounts, balance },
        Transfer { from, to, amount }, ReadAccounts { accounts }, Txn { ops }, Increment { by },
        ReadCounter, Inc { key }, Custom { call }, Generate, Enqueue { element }, Dequeue, Drain,
        Acquire { lock }, Release { lock }, Inspect, Breaker, Echo { number },
        Send { key, message }, Poll { key }, Put { key, value }, Watch { key }, Delete { key },
        Rewind { key, to }, Revision, Pay { key, amount }, Storage { call }, Grammar { call },
        KeyValue { call },
    }
    Driver { Client, HealthCheck, Commands }
    Failure { Declined(_), Unavailable(_), Unsupported(_) }
    Outcome { Ok(_), Fail(_), Info(_), Malformed(_), ClientEnded(_), ClientBroken(_) }
    Past { Write, Delete, Compaction }
    Step {
        Append { key, element }, Read { key }, Write { key, value }, ReadRegister { key },
        Delete { key }, Scan { from, to },
    }
    key_value::KeyValueCall {
        Read { key }, Write { key, value }, Delete { key }, PutIfAbsent { key, value },
        Cas { key, old, new }, PutWithTtl { key, value, ttl_s }, Scan { from, to },
    }
    maelstrom::Kind {
        Echo, UniqueIds, Broadcast, GSet, GCounter, PnCounter, LinKv, TxnListAppend, TxnRwRegister,
        Kafka,
    }
    storage::StorageCall { Batch(_), Get(_), Scan { from, to }, Flush, Maintain, Reopen }
}

structs! {
    Claim { model, total, consistency }
    CustomCall { f, key, value }
    Pace { rate_per_s, clients }
    Paces { light, usual, heavy }
    WorkloadKind { name, about, build }
    bank::Bank { accounts, opening_balance, transfer_max }
    breaker::Breakers {}
    counter::Counter {}
    custom::CustomWorkload { model, rate, setup, ops, generator, grammar, final_reads }
    custom::Pattern { f, key, value, weight }
    health::HealthChecks {}
    key_value::KeyValues {}
    key_value::Payload { 0 }
    last_write::LastWrite { keys }
    leader_election::Elections {}
    lock::Locks {}
    maelstrom::Exercise { kind, keys }
    maelstrom::Keys { active, writes, steps_max }
    monotonic::Growing {}
    payments::Payments {}
    queue::Queue {}
    ranges::Ranges {}
    register::Registers { active_keys, ops_per_generation }
    sessions::Sessions { active_keys, calls_per_generation }
    storage::Storage { is_buffered }
    storage::Write { key, value }
    suite::Suite { dir, commands, serves, ignored }
    suite::TestCommand { name, nodes }
    unique_ids::UniqueIds {}
    watch::Watches {}
}
