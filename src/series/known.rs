//! Known findings: failures that a team has decided to live with. They fail no gate or campaign.

use std::path::Path;

use serde::{Deserialize, Serialize};
use toml::Value;

use crate::faults::crash_states::Flaw;
use crate::faults::effects::{Data, Process};
use crate::faults::lookup;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::plan::schedule::PlannedFault;
use crate::text::clip::escaped;
use crate::verdict::Symptom;
use crate::verdict::symptom::Named;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Known(pub Vec<Entry>);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub symptoms: Named,
    /// A run must have had each of these.
    pub faults: Vec<Request>,
    /// A crash state that fails by another flaw is another finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flaw: Option<Flaw>,
    pub target: Option<String>,
    pub why: String,
}

/// How often a known finding has shown.
#[derive(Debug, Clone, Serialize)]
pub struct Tally {
    pub finding: String,
    pub why: String,
    /// The runs that had its faults, and those of them that showed it.
    pub runs: usize,
    pub shown: usize,
    /// The plans that had shown it have passed.
    #[serde(rename = "gone")]
    pub(crate) is_gone: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    known: Vec<Written>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    symptoms: Vec<String>,
    faults: Vec<Request>,
    flaw: Option<Flaw>,
    target: Option<String>,
    why: String,
}

/// The fault in `--nemesis` syntax, and the milder faults that it includes.
pub fn names_of(planned: &PlannedFault) -> Vec<String> {
    let action = &planned.fault.action;
    let effects = action.effects();
    let mut names = vec![action.to_string()];
    names.extend(
        action
            .crash_states()
            .map(|it| it.variant.power_cut().to_string()),
    );
    if effects.data == Data::Unsynced {
        names.push(lookup::word(&**action));
    }
    if effects.process != Process::MayExit {
        let included = effects.includes.iter().filter(|it| !it.is_a_mode());
        names.extend(included.map(|it| it.word().to_owned()));
    }
    names.extend(planned.is_at_start_up().then(|| START_UP.to_owned()));
    names
}

/// The lines of an entry for the user's file, which still needs its reason.
pub fn proposal(symptoms: &[Symptom], faults: &[&str]) -> [String; 4] {
    let symptoms = Vec::from_iter(symptoms.iter().map(Named::exactly));
    [
        "[[known]]".to_owned(),
        format!("symptoms = {}", Value::from(symptoms)),
        format!("faults = {}", Value::from(faults.to_vec())),
        "why = \"\"".to_owned(),
    ]
}

impl Entry {
    fn of(written: Written) -> Result<Entry, String> {
        if written.why.trim().is_empty() {
            return Err("`why` is empty; give a reason or a link".to_owned());
        }
        if written.symptoms.is_empty() {
            return Err("`symptoms` is empty; name one, such as \"lost\"".to_owned());
        }
        if let Some(placed) = written.faults.iter().find(|it| it.places().is_some()) {
            let fault = placed.anywhere();
            return Err(format!(
                "`faults` cannot name nodes; write \"{fault}\" for \"{placed}\""
            ));
        }
        Ok(Entry {
            symptoms: Named::parse(&written.symptoms)?,
            faults: written.faults,
            flaw: written.flaw,
            target: written.target,
            why: written.why,
        })
    }

    /// Whether each of its faults is among these [names](names_of).
    pub fn has_faults_among<'a>(&self, names: impl Iterator<Item = &'a String> + Clone) -> bool {
        self.faults
            .iter()
            .all(|needed| names.clone().any(|it| needed.covers(it)))
    }

    /// A gate names a target by its file, so an entry may too.
    fn is_for(&self, target: &str) -> bool {
        let is_file = |it: &str| Path::new(it).file_stem().is_some_and(|it| it == target);
        self.target
            .as_ref()
            .is_none_or(|it| it == target || is_file(it))
    }

    fn text(&self) -> String {
        let faults = Vec::from_iter(self.faults.iter().map(Request::to_string));
        let under = if faults.is_empty() { "" } else { " under " };
        let flaw = self.flaw.as_ref().map(Flaw::in_words).unwrap_or_default();
        format!(
            "{}{under}{}{flaw}",
            self.symptoms.text(),
            faults.join(" and ")
        )
    }
}

impl Tally {
    /// Of no runs yet.
    pub(crate) fn of(entry: &Entry) -> Tally {
        Tally {
            finding: entry.text(),
            why: entry.why.clone(),
            runs: 0,
            shown: 0,
            is_gone: false,
        }
    }

    pub fn text(&self) -> String {
        let runs = crate::text::names::counted(self.runs, "run");
        let seen = match self.shown {
            0 if self.is_gone => {
                format!("no longer shows, in its own plan and {runs} with its faults")
            }
            0 if self.runs == 0 => "not tried: no run had its faults and a verdict".to_owned(),
            0 => format!(
                "not tried with a plan that had shown it, and not seen in {runs} with its faults"
            ),
            shown => format!("shows in {shown} of {runs} with its faults"),
        };
        escaped(&format!("{}: {seen} ({})", self.finding, self.why.trim()))
    }
}

impl Known {
    pub fn load(path: &Path) -> Result<Known, String> {
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
        let known = text.and_then(|text| Known::parse(&text));
        known.map_err(|problem| format!("--known {}: {problem}", path.display()))
    }

    pub fn parse(text: &str) -> Result<Known, String> {
        let file: File = toml::from_str(text).map_err(|error| error.to_string())?;
        let entries = (1..).zip(file.known).map(|(number, written)| {
            Entry::of(written).map_err(|problem| format!("entry {number}: {problem}"))
        });
        entries.collect::<Result<_, _>>().map(Known)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[must_use]
    pub fn of_target(&self, name: &str) -> Known {
        Known(
            self.0
                .iter()
                .filter(|it| it.is_for(name))
                .cloned()
                .collect(),
        )
    }

    /// A sentence for each entry that is for none of these targets.
    #[cfg(can_run)]
    pub(crate) fn unmatched(&self, targets: &[&str]) -> Vec<String> {
        let unmatched = self
            .0
            .iter()
            .filter(|it| !targets.iter().any(|name| it.is_for(name)));
        let sentence = |it: &Entry| {
            escaped(&format!(
                "the known finding `{}` matches no target: it is for {:?}, and this tests {}",
                it.text(),
                it.target.as_deref().unwrap_or_default(),
                targets.join(", ")
            ))
        };
        unmatched.map(sentence).collect()
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub const LOSS: &str = "[[known]]\nsymptoms = ['lost']\nfaults = ['power']\nwhy = 'no sync'";

    #[test]
    fn an_entry_for_another_target_is_left_out_and_reported() {
        for (target, applies) in [("a", true), ("./a.toml", true), ("b", false)] {
            let known = Known::parse(&format!("{LOSS}\ntarget = '{target}'")).unwrap();
            assert_eq!(known.of_target("a").is_empty(), !applies, "{target}");
            assert_eq!(known.unmatched(&["c", "a"]).is_empty(), applies, "{target}");
        }
    }

    #[test]
    fn a_proposal_matches_only_its_own_symptom() {
        let crash = |reason: Option<&str>| Symptom::Crash {
            reason: reason.map(str::to_owned),
        };
        let all = [
            crash(None),
            crash(Some("KeyError")),
            crash(Some("KeyError page")),
            crash(Some("AssertionError @ log.py:load")),
            crash(Some("AssertionError @ log.py:save")),
            Symptom::NoStart { reason: None },
            Symptom::NoRecovery,
            Symptom::anomaly("lost", None),
            Symptom::anomaly("changed-dump", Some("GET")),
            Symptom::anomaly("changed-dump", Some("GET tags")),
        ];
        for own in &all {
            let lines = proposal(std::slice::from_ref(own), &[]);
            let known = Known::parse(&(lines[..3].join("\n") + "\nwhy = 'x'")).unwrap();
            assert_eq!(
                Vec::from_iter(all.iter().filter(|it| known.0[0].symptoms.has(it))),
                [own]
            );
        }
    }

    #[test]
    fn a_proposal_is_valid_once_it_has_a_reason() {
        let symptom = Symptom::anomaly("failed-assertion", Some("a \"b\": 'c'"));
        let text = proposal(std::slice::from_ref(&symptom), &[START_UP]).join("\n");
        assert!(Known::parse(&text).unwrap_err().contains("give a reason"));
        let known = Known::parse(&text.replace("why = \"\"", "why = 'x'")).unwrap();
        assert!(known.0[0].symptoms.has(&symptom));
        assert!(known.0[0].has_faults_among([START_UP.to_owned()].iter()));
        assert!(Known::parse(&LOSS.replace("power", "power:all")).is_err());
    }
}
