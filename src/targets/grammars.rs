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

/// The bugs of released versions that these grammars meet.
pub(crate) const KNOWN_BUGS: &str = include_str!("grammars/known-bugs.toml");

#[cfg(test)]
mod tests {
    use super::*;

    /// Maintenance rewrites tables, and must change no response.
    #[test]
    fn no_statement_of_postgres_shows_how_rows_are_stored() {
        let words = "suppress_redundant ctid xmin xmax _size( pg_stat_ TABLESAMPLE";
        for (name, text) in GRAMMARS {
            for word in words
                .split(' ')
                .filter(|_| ["sql", "postgres"].contains(name))
            {
                assert!(!text.contains(word), "{name}: {word}");
            }
        }
    }
}
