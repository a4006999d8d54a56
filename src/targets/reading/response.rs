//! A store's response in the one form that rules read, whatever protocol has carried it.

use std::fmt;

use serde_json::Value as Json;

use crate::targets::description::grpc::StatusCode;
use crate::targets::description::responses::Status;
use crate::targets::http::Answer;
use crate::text::shell::excerpt;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Response {
    pub ending: Ending,
    /// The body, without the white space around it.
    pub text: String,
    /// The body, if it is JSON.
    pub document: Option<Json>,
    /// False if a server that was killed may have sent only a part of it.
    pub is_whole: bool,
    /// Present if the protocol itself says that another node leads. It may be empty.
    pub redirect: Option<String>,
}

/// What the protocol says about a response, beside its body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Http(hyper::StatusCode),
    /// `None` is the status `OK`.
    Grpc(Option<StatusCode>),
    /// A program's exit code.
    Exit(u16),
    /// Text over TCP has no status.
    Line,
    /// An error of a client that reads its protocol without rules.
    Error,
}

impl Response {
    pub fn new(ending: Ending, text: &str) -> Response {
        Response {
            ending,
            text: text.trim().to_owned(),
            document: serde_json::from_str(text).ok(),
            is_whole: true,
            redirect: None,
        }
    }

    pub fn of_http(answer: &Answer) -> Response {
        let redirect = match answer.status.as_u16() {
            307 | 308 => Some(answer.location.clone().unwrap_or_default()),
            _ => None,
        };
        let text = String::from_utf8_lossy(&answer.body);
        Response {
            is_whole: answer.is_whole,
            redirect,
            ..Response::new(Ending::Http(answer.status), &text)
        }
    }

    pub fn of_message(message: Json) -> Response {
        Response {
            ending: Ending::Grpc(None),
            text: message.to_string(),
            document: Some(message),
            is_whole: true,
            redirect: None,
        }
    }

    /// The status as a rule names it.
    pub fn status(&self) -> Option<Status> {
        match self.ending {
            Ending::Http(status) => Some(Status::Number(status.as_u16())),
            Ending::Grpc(code) => code.map(Status::Grpc),
            Ending::Exit(code) => Some(Status::Number(code)),
            Ending::Line | Ending::Error => None,
        }
    }

    /// Whether the protocol reports no error. The body still may.
    pub fn has_good_status(&self) -> bool {
        match self.ending {
            Ending::Http(status) => status.is_success(),
            Ending::Grpc(code) => code.is_none(),
            Ending::Exit(code) => code == 0,
            Ending::Line => true,
            Ending::Error => false,
        }
    }

    /// The status, if there is one, and the start and the end of the body.
    pub fn quoted(&self) -> String {
        let status = match self.ending {
            Ending::Http(status) => status.to_string(),
            Ending::Grpc(Some(code)) => code.to_string(),
            Ending::Exit(code @ 1..) => format!("exit code {code}"),
            _ => return excerpt(&self.text),
        };
        if self.text.is_empty() {
            status
        } else {
            format!("{status}: {}", excerpt(&self.text))
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_status = matches!(self.ending, Ending::Http(_)) || !self.has_good_status();
        let start = if has_status { "" } else { "the store answered " };
        write!(f, "{start}{}", self.quoted())
    }
}
