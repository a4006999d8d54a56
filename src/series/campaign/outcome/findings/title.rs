//! Names a finding in plain words: what went wrong, and after which fault.

use std::collections::BTreeSet;

use super::message::Message;
use crate::faults::crash_states::Flaw;
use crate::series::campaign::Campaign;
use crate::series::campaign::cases::classes::known::OCCASIONS;
use crate::series::campaign::outcome::operations::Failed;
use crate::series::judge::{Fault, Sighting};
use crate::series::unplanned::Unplanned;
use crate::text::clip::{clipped, escaped};
use crate::text::names::joined;
use crate::verdict::logs::assertion::Reason;
use crate::verdict::symptom::Harm;
use crate::verdict::{Symptom, glossary};

const QUOTE_CHARS_MAX: usize = 120;

/// Such as "Lost write". `name` is the checker's own for an anomaly.
pub(super) fn what(
    symptom: &Symptom,
    harm: Harm,
    name: Option<&str>,
    is_a_stop: bool,
    has_cause: bool,
) -> String {
    escaped(match symptom {
        _ if harm == Harm::Bookkeeping => "Wrong bookkeeping",
        _ if harm == Harm::WrongData && symptom.is_difference() => "Lost or wrong data",
        Symptom::Anomaly { name: anomaly, .. } => {
            let usual = glossary::anomaly(anomaly).map(|it| it.title);
            name.or(usual).unwrap_or(anomaly)
        }
        Symptom::Crash { .. } if is_a_stop => "Exit with an error",
        Symptom::Crash { .. } => "Crash",
        Symptom::NoStart { .. } if has_cause => "Failed recovery",
        Symptom::NoStart { .. } => "Failed start",
        Symptom::NoRecovery => "No recovery",
        Symptom::MalformedReply => "Malformed response",
        Symptom::RequirementMissed => "Missed requirement",
        Symptom::Error { .. } => "Failed operation",
        Symptom::Other => "Violation",
    })
}

/// Such as "after a kill".
pub(super) fn occasion(sighting: &Sighting, campaign: &Campaign) -> String {
    let Some(word) = sighting.word() else {
        return "without faults".to_owned();
    };
    let mut text = match OCCASIONS.iter().find(|(own, _)| *own == word) {
        Some((_, occasion)) => (*occasion).to_owned(),
        None => escaped(&format!("under the fault {word}")),
    };
    // Nothing in such an outage points to one fault, and it may well need the others too.
    let suspects = campaign.evidence[sighting.run].suspects(&sighting.failure);
    if sighting.failure.symptom == Some(Symptom::NoRecovery)
        && suspects.iter().any(|it| it.word != word)
    {
        text += " and other faults";
    } else if showed_after_restart(sighting) {
        text += " and a later restart";
    }
    if let Some(setting) = &campaign.tolerance.0[sighting.class()].setting {
        text += &format!(" with {setting}");
    }
    text
}

/// Whether the failure showed only after the run's last restart, which its cause does not include.
fn showed_after_restart(sighting: &Sighting) -> bool {
    let restart = Unplanned::SequelRestart.id();
    let is_other = |cause: &Fault| cause.id != restart && !cause.kills();
    sighting.failure.after.contains(&restart) && sighting.cause.as_ref().is_some_and(is_other)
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

/// The end of the title, if the operations of a grammar were shrunk. Any would do to lose a file.
pub(super) fn operations(failed: Option<&Failed>, flaw: Option<&Flaw>) -> String {
    if flaw.is_some_and(|it| *it != Flaw::Kill) {
        return String::new();
    }
    let needed = failed
        .into_iter()
        .filter(|it| it.is_shrunk())
        .flat_map(Failed::needed);
    let names = BTreeSet::from_iter(needed.map(String::as_str));
    joined(&Vec::from_iter(names)).map_or(String::new(), |it| {
        format!(", with {}", clipped(&it, QUOTE_CHARS_MAX))
    })
}
