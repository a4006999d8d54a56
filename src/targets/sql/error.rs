//! Database errors, classified by whether the statement took effect.

use faultbench_workloads::{Call, Outcome};

use crate::targets::outcomes::{declined, in_doubt, unavailable};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SqlError {
    /// The database rolled the transaction back because of a conflict or a constraint violation.
    Declined(String),
    /// The database was unreachable or refused the statement. Nothing took effect.
    Refused(String),
    /// The transaction may or may not have committed.
    InDoubt(String),
    /// The client's settings, such as its password, are wrong.
    Misconfigured(String),
}

impl SqlError {
    /// Turns an unknown outcome into a definite failure. Use this only before `COMMIT` is sent.
    #[must_use]
    pub fn before_commit(self) -> SqlError {
        match self {
            SqlError::InDoubt(reason) => SqlError::Refused(reason),
            certain => certain,
        }
    }

    pub fn outcome(self, call: &Call) -> Outcome {
        match self {
            SqlError::Declined(reason) => declined(reason),
            // The client's settings worked at startup, so `Misconfigured` means here that the
            // database has lost state.
            SqlError::Refused(reason) | SqlError::Misconfigured(reason) => unavailable(reason),
            SqlError::InDoubt(reason) => in_doubt(call, reason),
        }
    }

    pub fn reason(&self) -> &str {
        match self {
            SqlError::Declined(reason)
            | SqlError::Refused(reason)
            | SqlError::InDoubt(reason)
            | SqlError::Misconfigured(reason) => reason,
        }
    }
}

pub fn unreadable(field: Option<&str>) -> SqlError {
    let field = field.unwrap_or("NULL");
    SqlError::Refused(format!(
        "the database answered {field:?} instead of a number"
    ))
}

/// Formats an error with its causes. The top-level message is often just `db error`.
pub fn whole(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}
