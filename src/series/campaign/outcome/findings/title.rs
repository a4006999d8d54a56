//! Names a finding by the store's own words and by its cause.

use crate::faults::crash_states::Flaw;
use crate::series::judge::{Finding, Run};
use crate::text::clip::clipped;
use crate::text::pattern;
use crate::verdict::Symptom;

const ERROR_CHARS_MAX: usize = 100;

/// The symptom, with the line that its reason was taken from.
fn in_own_words(symptom: &Symptom, problem: &str) -> Option<String> {
    let reason = symptom.detail().filter(|_| symptom.is_of_liveness())?;
    let line = problem.lines().find(|it| pattern::message(it) == reason)?;
    // What comes before is a timestamp, a level's letter, or the other fields of a structured line.
    let first = reason.split(' ').find(|it| it.len() > 1)?;
    let (before, words) = line.split_at(line.find(first)?);
    let words = if before.ends_with('"') { words.split('"').next()? } else { words };
    let bracket = if before.ends_with('[') { "[" } else { "" };
    Some(format!(
        "{}: {bracket}{}",
        symptom.name(),
        clipped(&words, ERROR_CHARS_MAX)
    ))
}

/// `run` is the finding's best, and `problem` what it said. A trigger is named if no other
/// fault of the same name came before the failure.
pub(super) fn of(finding: &Finding, run: &Run, problem: &str) -> String {
    let what =
        in_own_words(&finding.symptom, problem).unwrap_or_else(|| finding.symptom.to_string());
    let best = finding.best();
    let Some(word) = best.word() else {
        return format!("{what}, without faults");
    };
    let mut alike = run
        .suspects(&best.failure)
        .into_iter()
        .filter(|it| it.word == word);
    let only = alike.next().filter(|_| alike.next().is_none());
    let aimed = only
        .and_then(|it| it.aimed.as_deref())
        .filter(|it| it.contains(word));
    let flaw = finding.flaw().map(Flaw::in_words).unwrap_or_default();
    format!("{what}, under {}{flaw}", aimed.unwrap_or(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_quotes_the_error_without_its_timestamp() {
        for (line, expected) in [
            (
                "ValueError: can't map 0 bytes",
                "ValueError: can't map 0 bytes",
            ),
            ("7:M 30 Dec 2026 01:25:08.593 # Bad file", "Bad file"),
            ("12:00:01 [FTL] no log", "[FTL] no log"),
            (r#"{"level":"fatal","msg":"bad wal","n":1}"#, "bad wal"),
        ] {
            let symptom = Symptom::NoStart {
                reason: Some(pattern::message(line)),
            };
            let problem = format!("n1 exited\n    | self.map(f)\n    | {line}");
            assert_eq!(
                in_own_words(&symptom, &problem),
                Some(format!("no start: {expected}"))
            );
        }
    }
}
