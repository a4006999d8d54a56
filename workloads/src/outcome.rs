//! How a call ended, as far as the client can know.

use faultbench_checkers::Value;

/// The outcome of a call. The call's arguments are recorded separately, whatever the outcome.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The call took effect. Holds the result, if the call has one.
    Ok(Option<Value>),
    /// The call did not take effect and never will.
    Fail(Failure),
    /// The call may have taken effect, or may do so later. This is the safe choice when unsure.
    Info(String),
    /// The store answered, but not with what the call returns. The outcome is unknown.
    Malformed(String),
    /// The client exited without responding, perhaps because its node died. The outcome is unknown.
    ClientEnded(String),
    /// The client failed to start or sent an invalid response. This is not the store's fault, and
    /// the client's results cannot be trusted.
    ClientBroken(String),
}

/// The reason a call definitely had no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The store was available, but a precondition of the call was false. Examples are a mismatched
    /// compare-and-set and a transfer with insufficient funds.
    Declined(String),
    /// The store was unreachable or unable to serve this client.
    Unavailable(String),
    /// The client does not have this function, so the store was never asked.
    Unsupported(String),
}

impl Failure {
    pub fn reason(&self) -> &str {
        match self {
            Failure::Declined(reason)
            | Failure::Unavailable(reason)
            | Failure::Unsupported(reason) => reason,
        }
    }
}
