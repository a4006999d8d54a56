//! Tells a follower's refusal from a response that only lacks an effect.
//!
//! A write that was acknowledged and lost has no effect either, and a node that has lost a key does
//! not show it either. So a refusal must also say no in some way that no success does.

use serde_json::Value as Json;

use super::forms::{Field, Heard, has_digit, literal, pattern};
use super::words::{ABSENCE, CODE, ERROR, LEADER, POINTING, REFUSAL, SUCCESS, VARYING};
use crate::targets::description::grpc::StatusCode;
use crate::targets::description::responses::{Rule, Status};
use crate::targets::json_calls::is_set;
use crate::targets::reading::GRPC_REJECTED;
use crate::targets::reading::response::Ending;

/// How clearly a part of a response marks a refusal, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Clarity {
    /// It only differs from a success.
    Different,
    NamesLeader,
    Negative,
    /// A status that a server gives for any error.
    GeneralStatus,
    SaysNotLeader,
    /// A redirect, or a status that would otherwise say that a write had no effect.
    OwnStatus,
}

pub(super) struct Mark {
    pub rule: Rule,
    pub clarity: Clarity,
}

const NOT_FOUND: [Status; 2] = [Status::Number(404), Status::Grpc(StatusCode::NotFound)];

/// The rules that match this response and none of the `others`.
pub(super) fn marks(heard: Heard<'_>, others: &[Heard<'_>]) -> Vec<Mark> {
    let mut marks = Vec::from_iter(of_status(heard));
    if heard.record().is_some() {
        marks.extend(heard.fields().iter().filter_map(of_field));
    } else {
        marks.extend(of_text(heard));
    }
    if heard.response.ending != Ending::Error {
        marks.push(Mark {
            rule: heard.exact_rule(None),
            clarity: Clarity::Different,
        });
    }
    let status = heard.response.status();
    let names_absence = heard.is_read() && ABSENCE.are_in(&heard.response.text);
    let is_not_found = heard.is_read() && status.is_some_and(|own| NOT_FOUND.contains(&own));
    // The errors of a client without rules include those of its connection.
    if names_absence || is_not_found || heard.response.ending == Ending::Error {
        marks.retain(|mark| {
            mark.clarity == Clarity::SaysNotLeader
                || mark.clarity == Clarity::NamesLeader && !names_absence
        });
    }
    // A store may refuse a write in the words that it has for a missing key.
    let only_own_function = |mark: Mark| {
        let (f, clarity) = (Some(heard.sample.call.f().to_owned()), mark.clarity);
        [mark.rule.clone(), Rule { f, ..mark.rule }]
            .into_iter()
            .find(|rule| heard.matches(rule) && !others.iter().any(|other| other.matches(rule)))
            .map(|rule| Mark { rule, clarity })
    };
    marks.into_iter().filter_map(only_own_function).collect()
}

fn of_status(heard: Heard<'_>) -> Option<Mark> {
    let status = heard.response.status()?;
    let clarity = match heard.response.ending {
        _ if heard.response.has_good_status() => return None,
        _ if NOT_FOUND.contains(&status) => Clarity::Different,
        Ending::Exit(_) => Clarity::GeneralStatus,
        Ending::Grpc(Some(code)) if !GRPC_REJECTED.contains(&code) => Clarity::GeneralStatus,
        Ending::Http(status) if status.is_server_error() => Clarity::GeneralStatus,
        _ => Clarity::OwnStatus,
    };
    let rule = Rule {
        status: Some(vec![status]),
        ..Rule::default()
    };
    Some(Mark { rule, clarity })
}

fn of_field(field: &Field<'_>) -> Option<Mark> {
    let Field { name, value, .. } = *field;
    let mut rule = Rule {
        field: Some(field.pointer.clone()),
        ..Rule::default()
    };
    let is_outcome = SUCCESS.are_in(name) || CODE.are_in(name);
    let clarity = match value {
        _ if REFUSAL.are_in(name) && is_set(value) => Clarity::SaysNotLeader,
        Json::Bool(false) if is_outcome || LEADER.are_in(name) => {
            rule.is = Some(false.into());
            if is_outcome { Clarity::Negative } else { Clarity::NamesLeader }
        }
        _ if LEADER.are_in(name) && is_set(value) => Clarity::NamesLeader,
        Json::Number(_) if is_outcome => {
            rule.is = Some(value.clone());
            Clarity::Negative
        }
        _ if VARYING.are_in(name) || !is_set(value) => return None,
        Json::String(text) => match phrase_in(text) {
            Some((phrase, clarity)) => {
                if phrase == text {
                    rule.is = Some(value.clone());
                } else {
                    rule.text = pattern(&as_words(phrase));
                }
                clarity
            }
            None if has_digit(text) && ERROR.are_in(name) => Clarity::Negative,
            None if has_digit(text) => return None,
            None => {
                rule.is = Some(value.clone());
                let is_negative = ERROR.are_in(name) || ERROR.are_in(text);
                if is_negative { Clarity::Negative } else { Clarity::Different }
            }
        },
        _ if ERROR.are_in(name) => Clarity::Negative,
        _ => return None,
    };
    Some(Mark { rule, clarity })
}

fn of_text(heard: Heard<'_>) -> Vec<Mark> {
    let text = &heard.response.text;
    let of_phrase = phrase_in(text).map(|(phrase, clarity)| {
        let rule = Rule {
            text: pattern(&as_words(phrase)),
            ..Rule::default()
        };
        Mark { rule, clarity }
    });
    let first_word = text.split_whitespace().next().unwrap_or_default();
    let has_address = text
        .split_whitespace()
        .any(|word| word.contains([':', '.']) && has_digit(word));
    let clarity = if POINTING.are_in(first_word) {
        Clarity::SaysNotLeader
    } else if ERROR.are_in(first_word) {
        Clarity::Negative
    } else if has_address {
        Clarity::NamesLeader
    } else {
        Clarity::Different
    };
    let mut marks = Vec::from_iter(of_phrase);
    // A RESP error begins with its code. The errors of a connection do not.
    let is_code = first_word.chars().all(|letter| letter.is_ascii_uppercase());
    if heard.response.ending != Ending::Error || is_code {
        marks.extend(heard.first_word_rule().map(|rule| Mark { rule, clarity }));
    }
    let mut words = text.split(|letter: char| !letter.is_alphabetic());
    marks.extend(words.find(|word| ERROR.are_in(word)).map(|word| Mark {
        rule: Rule {
            text: pattern(&as_words(word)),
            ..Rule::default()
        },
        clarity: Clarity::Negative,
    }));
    marks
}

fn phrase_in(text: &str) -> Option<(&str, Clarity)> {
    let refusal = REFUSAL
        .found_in(text)
        .map(|phrase| (phrase, Clarity::SaysNotLeader));
    refusal.or_else(|| Some((LEADER.found_in(text)?, Clarity::NamesLeader)))
}

/// A stored value is one long word of random letters, which may contain a short phrase.
fn as_words(phrase: &str) -> String {
    let is_distinct = phrase.contains([' ', '_']) || phrase.contains(char::is_uppercase);
    if is_distinct { literal(phrase) } else { format!(r"\b{}\b", literal(phrase)) }
}
