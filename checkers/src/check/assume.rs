//! Per-key guarantees of the store, as declared by the user. Checkers use these guarantees to infer
//! which of two written values is newer.

/// Guarantees assumed for every key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Assume {
    /// Each key is sequentially consistent: its version order agrees with each process's order.
    pub sequential_keys: bool,
    /// Each key is linearizable: versions follow real time.
    pub linearizable_keys: bool,
    /// Writes follow reads: if a transaction reads a key and then writes it, the written version is
    /// the newer one. This applies even if the store does not promise read committed.
    pub wfr_keys: bool,
    /// Writes to a key are linearizable, even if reads are not: an acknowledged write is older than
    /// any write invoked afterwards. This holds if a single leader orders all writes.
    pub linearizable_writes: bool,
    /// All sessions observe the writes to a key in the same order.
    pub one_order: bool,
}

impl Assume {
    /// The names accepted by `--assume`.
    pub const NAMES: [&str; 5] = [
        "sequential-keys",
        "linearizable-keys",
        "wfr-keys",
        "linearizable-writes",
        "one-order",
    ];

    /// Describes one of [`Assume::NAMES`] in plain words.
    pub fn meaning(name: &str) -> &'static str {
        match name {
            "sequential-keys" => "each key is sequentially consistent",
            "linearizable-keys" => "each key is linearizable",
            "wfr-keys" => "a transaction that reads and then writes a key creates a newer version",
            "linearizable-writes" => {
                "a write is newer than all writes that finished before it began"
            }
            _ => "all clients see a key's writes in the same order",
        }
    }

    /// The flags, in the order of [`Assume::NAMES`].
    fn flags(&mut self) -> [&mut bool; 5] {
        [
            &mut self.sequential_keys,
            &mut self.linearizable_keys,
            &mut self.wfr_keys,
            &mut self.linearizable_writes,
            &mut self.one_order,
        ]
    }

    /// Adds an assumption by name. Returns false if the name is unknown.
    pub fn add(&mut self, name: &str) -> bool {
        let at = Assume::NAMES.iter().position(|known| *known == name);
        at.map(|at| *self.flags()[at] = true).is_some()
    }

    /// Whether any assumption depends on real time.
    pub fn needs_times(self) -> bool {
        self.linearizable_keys || self.linearizable_writes
    }

    pub fn names(mut self) -> Vec<&'static str> {
        let flags = self.flags().map(|flag| *flag);
        let named = Assume::NAMES.into_iter().zip(flags);
        named
            .filter_map(|(name, is_set)| is_set.then_some(name))
            .collect()
    }
}
