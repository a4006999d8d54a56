//! The table of built-in targets.

#[cfg(feature = "run")]
use faultbench_stores::store::BugKind;
#[cfg(feature = "run")]
use faultbench_stores::store_named;

#[cfg(feature = "run")]
use super::embedded;
use super::{Driver, Options, etcd, nats, rabbitmq, redis, tarantool, zookeeper};
use crate::plan::Setting;

pub struct TargetKind {
    pub name: &'static str,
    pub about: &'static str,
    /// The text of the target file.
    pub(super) description: &'static str,
    /// Creates the driver. `None` if the target uses one of the generic clients.
    pub(super) driver: Option<MakeDriver>,
}

#[cfg(feature = "run")]
impl TargetKind {
    /// The bugs that `--bug` can enable. The list is empty unless the target is an embedded store.
    pub fn bugs(&self) -> &'static [BugKind] {
        store_named(self.name).map_or(&[], |store| store.bugs)
    }
}

type MakeDriver = fn(&Setting, &Options) -> Result<Box<dyn Driver>, String>;

#[cfg(feature = "run")]
const EMBEDDED: Option<MakeDriver> = Some(embedded::driver);
#[cfg(not(feature = "run"))]
const EMBEDDED: Option<MakeDriver> = None;

pub const TARGETS: &[TargetKind] = &[
    TargetKind {
        name: "raft",
        about: "embedded: a replicated, durable, linearizable transactional store on openraft",
        description: include_str!("files/raft.toml"),
        driver: EMBEDDED,
    },
    TargetKind {
        name: "quorum",
        about: "embedded: an always writable, eventually consistent store modeled on Dynamo",
        description: include_str!("files/quorum.toml"),
        driver: EMBEDDED,
    },
    TargetKind {
        name: "primary-replica",
        about: "embedded: a primary with replicas that answer reads; sessions see their own writes",
        description: include_str!("files/primary-replica.toml"),
        driver: EMBEDDED,
    },
    TargetKind {
        name: "causal",
        about: "embedded: a causally consistent store modeled on COPS; isolated nodes keep serving",
        description: include_str!("files/causal.toml"),
        driver: EMBEDDED,
    },
    TargetKind {
        name: "cached",
        about: "embedded: app servers with a cache (n1), a primary (n2) and a replica (n3)",
        description: include_str!("files/cached.toml"),
        driver: EMBEDDED,
    },
    TargetKind {
        name: "etcd",
        about: "etcd through its JSON gateway: keys, transactions, locks with leases",
        description: include_str!("files/etcd.toml"),
        driver: Some(etcd::driver),
    },
    TargetKind {
        name: "redis",
        about: "one Redis or Valkey server with its append-only file",
        description: include_str!("files/redis.toml"),
        driver: None,
    },
    TargetKind {
        name: "redis-sentinel",
        about: "Redis with a sentinel on every node; a failover loses unreplicated writes",
        description: include_str!("files/redis-sentinel.toml"),
        driver: Some(redis::sentinel::driver),
    },
    TargetKind {
        name: "redis-cluster",
        about: "Redis Cluster: three shards with a replica each; all test keys are on one shard",
        description: include_str!("files/redis-cluster.toml"),
        driver: Some(redis::cluster::driver),
    },
    TargetKind {
        name: "postgres",
        about: "PostgreSQL: one server, or a primary with readable standbys",
        description: include_str!("files/postgres.toml"),
        driver: None,
    },
    TargetKind {
        name: "mariadb",
        about: "one MariaDB server, with InnoDB",
        description: include_str!("files/mariadb.toml"),
        driver: None,
    },
    TargetKind {
        name: "galera",
        about: "MariaDB with Galera: every node accepts writes; conflicts are detected at commit",
        description: include_str!("files/galera.toml"),
        driver: None,
    },
    TargetKind {
        name: "nats",
        about: "NATS JetStream: one stream with a replica on every node, used as a set or a queue",
        description: include_str!("files/nats.toml"),
        driver: Some(nats::driver),
    },
    TargetKind {
        name: "zookeeper",
        about: "ZooKeeper: an ensemble that orders all writes; each server answers reads locally",
        description: include_str!("files/zookeeper.toml"),
        driver: Some(zookeeper::driver),
    },
    TargetKind {
        name: "rabbitmq",
        about: "RabbitMQ: a quorum queue or mirrored queue with a replica on every node",
        description: include_str!("files/rabbitmq.toml"),
        driver: Some(rabbitmq::driver),
    },
    TargetKind {
        name: "tarantool",
        about: "Tarantool: a primary (n1) with synchronous replicas",
        description: include_str!("files/tarantool.toml"),
        driver: Some(tarantool::driver),
    },
    TargetKind {
        name: "seaweedfs",
        about: "SeaweedFS: a filer, three masters with a leader, and three volume servers",
        description: include_str!("files/seaweedfs.toml"),
        driver: None,
    },
    TargetKind {
        name: "patroni",
        about: "PostgreSQL with automatic failover by Patroni and etcd",
        description: include_str!("ready/patroni.toml"),
        driver: None,
    },
    TargetKind {
        name: "mongodb",
        about: "a MongoDB replica set, with a choice of read and write concerns",
        description: include_str!("ready/mongodb.toml"),
        driver: None,
    },
    TargetKind {
        name: "consul",
        about: "Consul's key-value store; every node is a server",
        description: include_str!("ready/consul.toml"),
        driver: None,
    },
    TargetKind {
        name: "couchdb",
        about: "CouchDB: every node accepts writes, even during a partition",
        description: include_str!("ready/couchdb.toml"),
        driver: None,
    },
    TargetKind {
        name: "opensearch",
        about: "OpenSearch: one shard with a copy on every node",
        description: include_str!("ready/opensearch.toml"),
        driver: None,
    },
    TargetKind {
        name: "rabbitmq-streams",
        about: "RabbitMQ: one stream with a replica on every node",
        description: include_str!("ready/rabbitmq-streams.toml"),
        driver: None,
    },
];
