//! Positions within a history.

/// The start and end of an operation or transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// The index of the invocation. Equals `completed` if no invocation was recorded.
    pub invoked: u64,
    /// The index of the completion. Equals `invoked` if no completion was recorded.
    pub completed: u64,
    /// The completion time in nanoseconds.
    pub time: Option<i64>,
}
