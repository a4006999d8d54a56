//! The grammars that a workload can `include`.

/// Each name with its text.
pub const GRAMMARS: &[(&str, &str)] = &[("redis", include_str!("grammars/redis.toml"))];
