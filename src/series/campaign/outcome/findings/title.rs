//! Names a finding in plain words: what went wrong, and after which fault.

use super::message::Message;
use crate::faults::crash_states::Flaw;
use crate::series::campaign::cases::classes::known::OCCASIONS;
use crate::series::campaign::outcome::operations::Failed;
use crate::text::clip::{clipped, escaped};
use crate::text::names::joined;
use crate::verdict::logs::assertion::Reason;
use crate::verdict::{Symptom, glossary};

const QUOTE_CHARS_MAX: usize = 120;

/// Such as "Lost write after a kill". `name` is the checker's own for an anomaly.
pub(super) fn short(
    symptom: &Symptom,
    name: Option<&str>,
    is_a_stop: bool,
    cause: Option<&str>,
) -> String {
    let what = match symptom {
        Symptom::Anomaly { name: anomaly, .. } => {
            let usual = glossary::anomaly(anomaly).map(|it| it.title);
            name.or(usual).unwrap_or(anomaly)
        }
        Symptom::Crash { .. } if is_a_stop => "Exit with an error",
        Symptom::Crash { .. } => "Crash",
        Symptom::NoStart { .. } if cause.is_some() => "Failed recovery",
        Symptom::NoStart { .. } => "Failed start",
        Symptom::NoRecovery => "No recovery",
        Symptom::MalformedReply => "Malformed response",
        Symptom::RequirementMissed => "Missed requirement",
        Symptom::Error { .. } => "Failed operation",
        Symptom::Other => "Violation",
    };
    let occasion = |word| match OCCASIONS.iter().find(|(own, _)| *own == word) {
        Some((_, occasion)) => (*occasion).to_owned(),
        None => format!("under the fault {word}"),
    };
    escaped(&format!(
        "{what} {}",
        cause.map_or("without faults".to_owned(), occasion)
    ))
}

/// What follows the short title: the flaw, and the store's error or the assertion.
pub(super) fn details(symptom: &Symptom, flaw: Option<&Flaw>, message: Option<&Message>) -> String {
    let mut text = flaw.map(Flaw::in_words).unwrap_or_default();
    let reason = symptom.detail().map(Reason::parse);
    let words = message
        .map(|it| &*it.text)
        .or(reason.as_ref().map(|it| it.words));
    let site = reason.and_then(|it| it.site);
    text.extend(words.map(|it| format!(": \"{}\"", clipped(&it, QUOTE_CHARS_MAX))));
    text.extend(site.map(|it| format!(" at {}", clipped(&it, QUOTE_CHARS_MAX))));
    text
}

/// The end of the title, if the operations of a grammar were shrunk.
pub(super) fn operations(failed: Option<&Failed>) -> String {
    let names = failed.and_then(|it| joined(&Vec::from_iter(it.needed())));
    names.map_or(String::new(), |it| {
        format!(", with {}", clipped(&it, QUOTE_CHARS_MAX))
    })
}
