//! Clock skew: the difference between a node's wall clock and the host's clock.

/// A clock's offset and speed relative to the host's clock.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Skew {
    /// How far the clock is ahead at the moment it is set.
    pub offset_ns: i64,
    /// The speed factor, between 1/[`RATE_MAX`] and [`RATE_MAX`].
    pub rate: f64,
}

/// The largest factor by which a clock can run fast or slow.
pub const RATE_MAX: f64 = 16.0;

impl Skew {
    /// No skew: the node's clock equals the host's.
    pub const NONE: Skew = Skew {
        offset_ns: 0,
        rate: 1.0,
    };
}
