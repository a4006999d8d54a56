//! Identifies this build, for `--version` and `results.json`.

/// The commit and its date, the target platform, and the enabled features.
pub const BUILD: &str = env!("FAULTBENCH_BUILD");

/// The version number followed by [`BUILD`].
pub const LONG: &str = concat!(
    env!("CARGO_PKG_VERSION"),
    " (",
    env!("FAULTBENCH_BUILD"),
    ")"
);
