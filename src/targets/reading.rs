//! The one set of rules that reads the responses of the HTTP, gRPC and text clients.
//!
//! A response that no rule explains never counts as a success, and never as a missing key. If it
//! answers a read, its reason says so, and the runner asks whether a fault can account for it.

pub(crate) mod matching;
pub(crate) mod response;
mod short_forms;

use std::borrow::Cow;
use std::collections::BTreeMap;

use faultbench_checkers::Value;
use faultbench_checkers::expiring::NO_SUCH_KEY;
use faultbench_workloads::key_value::KeyValueCall;
use faultbench_workloads::{Call, Outcome};
use serde_json::Value as Json;

use super::description::grpc::StatusCode;
use super::description::http::REQUESTS;
use super::description::responses::{Responses, Rule, Selector};
use super::encoding::Encoding;
use super::json_calls::{self, Rows};
use super::outcomes::{declined, declined_by_condition, in_doubt, unavailable};
use crate::runner::unexplained::{CONFLICT, LIKE_A_RESULT, UNEXPLAINED};
use matching::NotFound;
use response::{Ending, Response};

/// The 4xx codes that servers and proxies also send after applying a write: a timeout, a conflict
/// between replicas, a full quota, and nginx's code for a closed connection.
const HTTP_IN_DOUBT: [u16; 4] = [408, 409, 429, 499];

/// Stores give these to the read of a key that has several versions.
const HTTP_CONFLICTS: [u16; 2] = [300, 409];

/// By `grpc/doc/statuscodes.md`, these say that the server has rejected or aborted a call. A
/// library or a proxy can give any other code to a call that took effect, as tonic does with
/// `OUT_OF_RANGE` if the response is too large.
pub(crate) const GRPC_REJECTED: [StatusCode; 8] = [
    StatusCode::InvalidArgument,
    StatusCode::NotFound,
    StatusCode::AlreadyExists,
    StatusCode::PermissionDenied,
    StatusCode::FailedPrecondition,
    StatusCode::Aborted,
    StatusCode::Unimplemented,
    StatusCode::Unauthenticated,
];

#[derive(Debug, Clone, Default)]
pub(crate) struct Rules {
    /// `[responses]`, after the rules that the fields of `ops` are short for.
    pub given: Responses,
    /// The fields that are unset in a successful response if there is no such key.
    found: Vec<Rule>,
    rows: BTreeMap<String, Rows>,
    pub encoding: Encoding,
}

/// A response and the call that it answers.
#[derive(Clone, Copy)]
struct Exchange<'a> {
    call: &'a Call,
    response: &'a Response,
}

/// The function as the target file names it.
pub(super) fn function_of(call: &Call) -> &'static str {
    if matches!(call, Call::Grammar { .. }) { REQUESTS } else { call.f() }
}

impl Exchange<'_> {
    /// `None` if none of the rules applies to the call's function.
    fn judged<'r>(self, rules: impl IntoIterator<Item = &'r Rule>) -> Option<bool> {
        let f = function_of(self.call);
        let rules = rules.into_iter().filter(|rule| rule.applies_to(f));
        rules
            .map(|rule| rule.matches(self.call, self.response))
            .max()
    }

    fn matches<'r>(self, rules: impl IntoIterator<Item = &'r Rule>) -> bool {
        self.judged(rules) == Some(true)
    }

    /// Like [`Self::judged`], for rules that give a result. An error must not pass for one, so a
    /// rule has to name its status.
    fn judged_strictly<'r>(self, rules: impl Iterator<Item = &'r Rule> + Clone) -> Option<bool> {
        let is_good = self.response.has_good_status() && !self.response.promises_nothing();
        let trusted = rules
            .clone()
            .filter(|rule| is_good || rule.status.is_some());
        self.judged(rules).map(|_| self.matches(trusted))
    }
}

impl Rules {
    pub fn has_leader(&self) -> bool {
        !self.given.not_leader.is_empty()
    }

    /// Whether a rule says that the node does not lead.
    pub fn says_not_leader(&self, call: &Call, response: &Response) -> bool {
        Exchange { call, response }.matches(&self.given.not_leader)
    }

    /// Whether a rule says that the call had no effect.
    pub fn says_unavailable(&self, call: &Call, response: &Response) -> bool {
        Exchange { call, response }.matches(&self.given.unavailable)
    }

    pub fn outcome(&self, call: &Call, response: &Response) -> Outcome {
        let (exchange, given) = (Exchange { call, response }, &self.given);
        let had_no_effect = exchange.judged(&given.unavailable);
        if self.says_not_leader(call, response) {
            // Libraries also give this refusal for a write that they go on to commit.
            return match had_no_effect {
                Some(true) => unavailable(response),
                _ => in_doubt(call, response),
            };
        }
        if exchange.matches(&given.declined) {
            return declined_by_condition(call, response);
        }
        if self.says_missing(exchange) {
            return missing(call, response);
        }
        if had_no_effect == Some(true) {
            return unavailable(response);
        }
        if self.says_ok(exchange) {
            return self.result(exchange);
        }
        // A rule for all functions is about reads. Only now can it not be an update's success.
        let needs_key = json_calls::may_be_missing(call) || matches!(call, Call::Cas { .. });
        if needs_key && exchange.judged_strictly(given.missing.iter()) == Some(true) {
            return declined(NO_SUCH_KEY);
        }
        let with_status = given.error.iter().filter(|rule| rule.status.is_some());
        if had_no_effect.is_none() && is_rejected(response.ending) && !exchange.matches(with_status)
        {
            return unavailable(response);
        }
        match response.ending {
            _ if self.says_error(exchange) => in_doubt(call, response),
            Ending::Http(status) if call.is_read() && HTTP_CONFLICTS.contains(&status.as_u16()) => {
                unavailable(format!("{CONFLICT}: {response}"))
            }
            _ if response.has_good_status() => unexplained(call, response),
            _ => in_doubt(call, response),
        }
    }

    /// For a response that is no success. A field that marks a success explains its absence too.
    fn says_error(&self, exchange: Exchange<'_>) -> bool {
        let has_field = |rule: &Rule| rule.applies_to(exchange.call.f()) && rule.field.is_some();
        exchange.matches(&self.given.error)
            || exchange.response.promises_nothing()
            || exchange.response.has_good_status()
                && exchange.response.document.is_some()
                && self.given.ok.iter().any(has_field)
    }

    fn says_missing(&self, exchange: Exchange<'_>) -> bool {
        let may_be_missing = json_calls::may_be_missing(exchange.call);
        let reads_key = may_be_missing && exchange.call.is_read();
        let rules = self.given.missing.iter();
        let judged = exchange.judged_strictly(rules.filter(|rule| reads_key || rule.f.is_some()));
        let is_not_found = match exchange.response.ending {
            Ending::Http(status) => status == hyper::StatusCode::NOT_FOUND,
            ending => ending == Ending::Grpc(Some(StatusCode::NotFound)),
        };
        judged.unwrap_or(may_be_missing && is_not_found)
    }

    fn says_ok(&self, exchange: Exchange<'_>) -> bool {
        let Exchange { call, response } = exchange;
        let by_default = match response.ending {
            Ending::Line if self.selector(call).is_none() && !has_result(call) => {
                let word = response.text.trim_start_matches('+');
                word.eq_ignore_ascii_case("ok")
            }
            _ => response.has_good_status() && !response.promises_nothing(),
        };
        let judged = exchange.judged_strictly(self.given.ok.iter());
        judged.unwrap_or(by_default)
            && response.redirect.is_none()
            && !exchange.matches(&self.given.error)
    }

    pub fn selector(&self, call: &Call) -> Option<&Selector> {
        let mut selectors = self.given.value.iter();
        selectors.find(|selector| selector.applies_to(call.f()))
    }

    /// If a whole body is one value of `key-value`, its quotes are a part of its encoding.
    fn select<'a>(
        &self,
        Exchange { call, response }: Exchange<'a>,
    ) -> Result<Cow<'a, Json>, NotFound> {
        let whole = Selector::default();
        let selector = self.selector(call).unwrap_or(&whole);
        let is_value = matches!(call.as_key_value(), Some(KeyValueCall::Read { .. }))
            && selector.field.as_deref().is_none_or(str::is_empty)
            && selector.text.is_none()
            && !selector.base64
            && match &response.document {
                Some(document) => document.is_string(),
                None => self.encoding.is_value(&response.text),
            };
        if is_value {
            return Ok(Cow::Owned(response.text.clone().into()));
        }
        selector.select(call, response)
    }

    /// The outcome of a successful response.
    fn result(&self, exchange: Exchange<'_>) -> Outcome {
        let Exchange { call, response } = exchange;
        let is_found = exchange.judged(&self.found);
        if is_found == Some(false) {
            return missing(call, response);
        }
        let selector = self.selector(call);
        if selector.is_none() && !has_result(call) {
            return Outcome::Ok(None);
        }
        let mut selected = match self.select(exchange) {
            Ok(selected) => Some(selected),
            Err(NotFound::Field) => None,
            Err(NotFound::Pattern) => return unexplained(call, response),
        };
        // Without a status, only its form tells a value from an error.
        let has_pattern = selector.is_some_and(|own| own.text.is_some());
        let may_be_error = matches!(response.ending, Ending::Line | Ending::Exit(_))
            && exchange.judged(&self.given.ok).is_none()
            && !(has_pattern && call.as_key_value().is_some())
            && !selected.as_deref().is_some_and(has_form_of_value);
        if let Some(selected) = selected.as_mut().filter(|_| call.as_key_value().is_some()) {
            self.encoding.decode(call, selected.to_mut());
        }
        let is_message = response.ending == Ending::Grpc(None);
        if is_message && call.contrary().is_some() && selected.as_deref() == Some(&Json::from(0)) {
            return declined_by_condition(call, "the store answered 0");
        }
        let rows = self.rows.get(call.f()).cloned().unwrap_or_default();
        let is_in_field = selector.is_some_and(|own| own.field.iter().any(|at| !at.is_empty()));
        match json_calls::outcome(call, &rows, selected.as_deref()) {
            // In `key-value`, a string describes a value that nobody wrote.
            Ok(Outcome::Ok(Some(Value::Str(_))))
                if may_be_error && call.as_key_value().is_some() =>
            {
                unexplained(call, response)
            }
            Ok(Outcome::Ok(Some(Value::Int(number))))
                if call.as_key_value().is_some() && !is_in_field =>
            {
                Outcome::Ok(Some(self.encoding.within(number, &response.margins)))
            }
            Ok(outcome) => outcome,
            // An unset string is empty, and no number is.
            Err(_) if is_message && is_found.is_none() && is_empty(selected.as_deref()) => {
                missing(call, response)
            }
            Err(_) if may_be_error && has_pattern && response.is_whole && call.is_read() => {
                unavailable(format!(
                    "{UNEXPLAINED}: {}{LIKE_A_RESULT}",
                    response.quoted()
                ))
            }
            Err(_) if may_be_error || !response.is_whole && is_unfinished(&response.text) => {
                unexplained(call, response)
            }
            Err(lack) => Outcome::Malformed(format!(
                "{}. If that response is an error, describe it under `responses.error`",
                lack.problem(&response.text)
            )),
        }
    }

    /// Tells the rules about a field of a gRPC response which member of its enum is no error.
    pub(super) fn set_unset_members(
        &mut self,
        f: &str,
        member_at: impl Fn(&str) -> Option<String>,
    ) {
        let own = |rule: &&mut Rule| rule.applies_to(f) && rule.is.is_none();
        for rule in self.given.error.iter_mut().filter(own) {
            rule.unset_member = rule.field.as_deref().and_then(&member_at);
        }
    }
}

fn has_result(call: &Call) -> bool {
    call.returned(None).is_err()
}

/// Every value that a workload writes begins with a digit, and a message consists of words.
fn has_form_of_value(result: &Json) -> bool {
    let Json::String(text) = result else {
        return result.is_number() || result.is_array();
    };
    let start = text.trim_start_matches('"');
    !text.is_empty()
        && !text.contains(' ')
        && (start.starts_with(|first: char| first.is_ascii_digit())
            || !text.contains(char::is_alphabetic))
}

/// A store may refuse the odd keys of `key-value` in any words.
fn unexplained(call: &Call, response: &Response) -> Outcome {
    let is_odd = |name| {
        let key = json_calls::argument(call, name).unwrap_or_default();
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-.".contains(letter);
        key.as_str().is_some_and(|key| !key.chars().all(is_plain))
    };
    if call.is_read() && !["key", "from", "to"].into_iter().any(is_odd) {
        unavailable(format!("{UNEXPLAINED}: {}", response.quoted()))
    } else {
        in_doubt(call, response)
    }
}

fn is_empty(result: Option<&Json>) -> bool {
    result.is_some_and(|result| result == "")
}

fn is_unfinished(text: &str) -> bool {
    serde_json::from_str::<Json>(text).is_err_and(|error| error.is_eof())
}

fn missing(call: &Call, response: &Response) -> Outcome {
    let outcome = json_calls::missing(call);
    outcome.unwrap_or_else(|lack| Outcome::Malformed(lack.problem(&response.to_string())))
}

/// Whether the protocol says that the call had no effect.
pub(crate) fn is_rejected(ending: Ending) -> bool {
    match ending {
        Ending::Http(status) => {
            status.is_client_error() && !HTTP_IN_DOUBT.contains(&status.as_u16())
        }
        Ending::Grpc(Some(code)) => GRPC_REJECTED.contains(&code),
        _ => false,
    }
}

#[cfg(test)]
mod tests;
