//! Names a finding by the store's own words and by its faults.

use std::collections::BTreeSet;

use super::{Finding, Sighting};
use crate::faults::POWER;
use crate::faults::trigger::START_UP;
use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;
use crate::series::campaign::classes::ClassId;
use crate::series::known;
use crate::text::clip::clipped;
use crate::text::{names, pattern};
use crate::topology::Topology;
use crate::verdict::Symptom;

const ERROR_CHARS_MAX: usize = 100;

/// A fault that a run has had.
#[derive(Debug, Clone)]
pub struct Struck {
    id: u32,
    class: Option<ClassId>,
    /// Its name in a file of known findings.
    word: &'static str,
    /// In full, if it waited for an event.
    aimed: Option<String>,
}

impl Struck {
    pub fn of(planned: &PlannedFault, class: Option<ClassId>, topology: &Topology) -> Struck {
        let word = match planned.fault.action.crash_states() {
            _ if planned.is_at_start_up() => START_UP,
            Some(states) if states.variant.power_cut().is_of(&POWER) => POWER.name,
            _ => planned.fault.family(),
        };
        let aimed = planned.when.as_ref().map(|_| planned.in_words(topology));
        Struck {
            id: planned.id,
            class,
            word,
            aimed,
        }
    }
}

/// The symptom, with the line that its reason was taken from.
fn in_own_words(symptom: &Symptom, problem: &str) -> Option<String> {
    let reason = symptom.detail().filter(|_| symptom.is_of_liveness())?;
    let line = problem.lines().find(|it| pattern::message(it) == reason)?;
    // What comes before is a timestamp, or the other fields of a structured line.
    let (before, words) = line.split_at(line.find(reason.split(' ').next()?)?);
    let words = if before.ends_with('"') { words.split('"').next()? } else { words };
    let bracket = if before.ends_with('[') { "[" } else { "" };
    Some(format!(
        "{}: {bracket}{}",
        symptom.name(),
        clipped(&words, ERROR_CHARS_MAX)
    ))
}

impl Sighting {
    /// The faults that may have caused it. Under a promise, the harshest is no more suspect than
    /// the others.
    fn suspects(&self) -> Vec<&Struck> {
        let all = self.struck.iter();
        let blamed = Vec::from_iter(all.clone().filter(|it| it.class == Some(self.blamed)));
        if self.is_promised || blamed.is_empty() { all.collect() } else { blamed }
    }

    pub(super) fn title(&self) -> String {
        let what = in_own_words(&self.symptom, &self.record.problem());
        let what = what.unwrap_or_else(|| self.symptom.to_string());
        let suspects = self.suspects();
        let mut aimed = suspects.iter().flat_map(|it| &it.aimed);
        let only = aimed.next().filter(|_| aimed.next().is_none()).cloned();
        let words = Vec::from_iter(BTreeSet::from_iter(suspects.iter().map(|it| it.word)));
        match only.or(names::joined(&words)) {
            Some(faults) => format!("{what}, under {faults}"),
            None => format!("{what}, without faults"),
        }
    }
}

impl Finding {
    /// Clears the faults that shrinking has removed.
    pub(crate) fn learn_from_smallest(&mut self) {
        let best = &mut self.runs[0];
        if let Some(plan) = best.smallest().and_then(|it| Plan::load(&it).ok()) {
            best.struck
                .retain(|struck| plan.faults.iter().any(|it| it.id == struck.id));
            self.title = best.title();
        }
    }

    /// The lines that would make it a known finding, under its harshest fault.
    pub fn as_known(&self) -> [String; 4] {
        let best = &self.runs[0];
        let harshest = best.suspects().into_iter().max_by_key(|it| it.class);
        known::proposal(
            &best.record.symptoms(),
            harshest.map(|it| it.word).as_slice(),
        )
    }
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
