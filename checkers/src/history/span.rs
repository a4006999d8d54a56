//! Positions within a history.

/// The start and end of an operation or transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// The index of the invocation, or of the completion if there is no invocation.
    pub invoked: u64,
    /// The index of the completion, or of the invocation if there is no completion.
    pub completed: u64,
    /// The completion time in nanoseconds.
    pub time: Option<i64>,
}
