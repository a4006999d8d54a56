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
    /// The white space before and after it.
    pub margins: [String; 2],
    /// The body, if it is JSON.
    pub document: Option<Json>,
    /// False if only the end of its connection has ended it, which a kill brings about too.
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
        let (before, rest) = text.split_at(text.len() - text.trim_start().len());
        let (inner, after) = rest.split_at(rest.trim_end().len());
        Response {
            ending,
            text: inner.to_owned(),
            margins: [before, after].map(str::to_owned),
            document: serde_json::from_str(text).ok(),
            is_whole: true,
            redirect: None,
        }
    }

    /// A response that has neither a length nor a mark at its end. A JSON object or list still
    /// shows where it ends.
    pub fn without_end(ending: Ending, text: &str) -> Response {
        let response = Response::new(ending, text);
        let has_brackets = |document: &Json| document.is_object() || document.is_array();
        Response {
            is_whole: response.document.as_ref().is_some_and(has_brackets),
            ..response
        }
    }

    pub fn of_http(answer: &Answer) -> Response {
        let new = if answer.is_whole { Response::new } else { Response::without_end };
        let text = String::from_utf8_lossy(&answer.body);
        Response {
            redirect: answer
                .is_redirect
                .then(|| answer.location.clone().unwrap_or_default()),
            ..new(Ending::Http(answer.status), &text)
        }
    }

    pub fn of_message(message: Json) -> Response {
        Response {
            ending: Ending::Grpc(None),
            text: message.to_string(),
            margins: Default::default(),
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

    /// Whether the protocol says only that the store has received the request.
    pub fn promises_nothing(&self) -> bool {
        self.ending == Ending::Http(hyper::StatusCode::ACCEPTED)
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
