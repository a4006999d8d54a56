//! What all clients share when they answer the requests of a grammar.

use std::borrow::Cow;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome};

use super::outcomes::{in_doubt, unavailable};
use crate::text::shell::excerpt;

/// Why a request has no response that another instance of the store would also give.
#[derive(Debug, PartialEq, Eq)]
pub enum NoResponse {
    NoEffect(String),
    InDoubt(String),
    Malformed(String),
    /// The grammar must change.
    Invalid(String),
}

impl NoResponse {
    pub fn invalid(request: &str, problem: &str) -> NoResponse {
        let request = excerpt(request);
        NoResponse::Invalid(format!(
            "the grammar's request {request} is not valid: {problem}"
        ))
    }

    pub fn outcome(self, call: &Call) -> Outcome {
        match self {
            NoResponse::NoEffect(why) => unavailable(why),
            NoResponse::InDoubt(why) => in_doubt(call, why),
            NoResponse::Malformed(why) => Outcome::Malformed(why),
            NoResponse::Invalid(why) => Outcome::ClientBroken(why),
        }
    }
}

/// Different bytes give different texts, because a text has `\x` only if all of it is escaped.
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains("\\x") => text.into(),
        _ => bytes.escape_ascii().to_string().into(),
    }
}

pub fn answered(responses: Vec<Value>) -> Outcome {
    Outcome::Ok(Some(Value::List(responses)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_bytes_give_different_texts() {
        assert_eq!(text("é\n".as_bytes()), "é\n");
        assert_eq!(text(b"\xff"), r"\xff");
        assert_eq!(text(br"\xff"), r"\\xff");
    }
}
