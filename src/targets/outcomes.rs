//! Outcome constructors shared by all drivers.

use faultbench_checkers::Value;
use faultbench_checkers::expiring::COMPARISON_FAILED;
use faultbench_workloads::key_value::KeyValueCall;
use faultbench_workloads::{Call, Failure, Outcome};

/// The store was unreachable or unavailable. The operation definitely had no effect.
pub fn unavailable(reason: impl ToString) -> Outcome {
    Outcome::Fail(Failure::Unavailable(reason.to_string()))
}

/// The store processed the operation and rejected it.
pub fn declined(reason: impl ToString) -> Outcome {
    Outcome::Fail(Failure::Declined(reason.to_string()))
}

/// The store has said that the call's condition was false. For a `cas`, that counts as a read.
pub(crate) fn declined_by_condition(call: &Call, reason: impl ToString) -> Outcome {
    match call.as_key_value() {
        Some(KeyValueCall::Cas { .. }) => {
            declined(format!("{COMPARISON_FAILED}: {}", reason.to_string()))
        }
        _ => declined(reason),
    }
}

/// The request was sent but got no valid response. A read has no effects and counts as failed. Any
/// other operation has an unknown outcome.
pub fn in_doubt(call: &Call, reason: impl ToString) -> Outcome {
    if call.is_read() {
        unavailable(reason)
    } else {
        Outcome::Info(reason.to_string())
    }
}

pub fn unsupported(call: &Call) -> Outcome {
    let reason = format!("this target does not support the operation `{}`", call.f());
    Outcome::Fail(Failure::Unsupported(reason))
}

/// A stored number. Any other text is kept, so that the checker reports a value that nobody wrote.
pub fn stored(text: &str) -> Value {
    text.parse().map_or_else(|_| Value::str(text), Value::Int)
}
