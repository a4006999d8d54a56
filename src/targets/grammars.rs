//! The grammars that a workload can `include`.

/// Each name with its text.
pub const GRAMMARS: &[(&str, &str)] = &[
    ("etcd", include_str!("grammars/etcd.toml")),
    ("key-value", include_str!("grammars/key-value.toml")),
    ("mariadb", include_str!("grammars/mariadb.toml")),
    ("nats", include_str!("grammars/nats.toml")),
    ("postgres", include_str!("grammars/postgres.toml")),
    ("redis", include_str!("grammars/redis.toml")),
    ("sql", include_str!("grammars/sql.toml")),
    ("sqlite", include_str!("grammars/sqlite.toml")),
];
