//! Known findings: failures that a team has decided to live with. They fail no gate or campaign.

use std::path::Path;

use serde::{Deserialize, Serialize};
use toml::Value;

use super::record::Record;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::faults::{KILL, LOSE_DISK, POWER, STRICT_POWER, corrupt_file};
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
    target: Option<String>,
    why: String,
}

/// The fault in `--nemesis` syntax, and the milder faults that it includes.
pub fn names_of(planned: &PlannedFault) -> Vec<String> {
    let action = &planned.fault.action;
    let family = action.family().name;
    let states = action.crash_states().map(|it| it.variant.power_cut());
    let is_cut = states.is_some() || [POWER.name, STRICT_POWER.name].contains(&family);
    let is_kill = is_cut || [LOSE_DISK.name, corrupt_file::FAMILY.name].contains(&family);
    let implied = [
        is_cut.then_some(POWER.name),
        is_kill.then_some(KILL.name),
        planned.is_at_start_up().then_some(START_UP),
    ];
    let mut names = vec![action.to_string()];
    names.extend(states.map(|it| it.to_string()));
    names.extend(implied.into_iter().flatten().map(str::to_owned));
    names
}

/// The lines of an entry for the user's file, which still needs its reason.
pub fn proposal(symptoms: &[Symptom], faults: &[&str]) -> [String; 4] {
    let symptoms = Vec::from_iter(symptoms.iter().map(Symptom::to_string));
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
            target: written.target,
            why: written.why,
        })
    }

    pub fn needs(&self, planned: &PlannedFault) -> bool {
        let names = names_of(planned);
        self.faults
            .iter()
            .any(|needed| names.iter().any(|it| needed.covers(it)))
    }

    fn could_show_in(&self, run: &Record) -> bool {
        self.faults
            .iter()
            .all(|needed| run.faults.iter().any(|it| needed.covers(it)))
    }

    pub fn shows_in(&self, run: &Record) -> bool {
        self.could_show_in(run) && run.symptoms().iter().any(|it| self.symptoms.has(it))
    }

    pub fn tally<'a>(&self, runs: impl Iterator<Item = &'a Record>) -> Tally {
        let runs = Vec::from_iter(runs.filter(|it| self.could_show_in(it)));
        let faults = Vec::from_iter(self.faults.iter().map(Request::to_string));
        let under = if faults.is_empty() { "" } else { " under " };
        Tally {
            finding: format!("{}{under}{}", self.symptoms.text(), faults.join(" and ")),
            why: self.why.clone(),
            runs: runs.len(),
            shown: runs.iter().filter(|it| self.shows_in(it)).count(),
        }
    }
}

impl Tally {
    pub fn text(&self) -> String {
        let runs = crate::text::names::counted(self.runs, "run");
        let seen = match self.shown {
            _ if self.runs == 0 => "no run had its faults".to_owned(),
            0 => format!("no longer shows, in {runs} with its faults"),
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
        let applies = |it: &&Entry| it.target.as_ref().is_none_or(|it| it == name);
        Known(self.0.iter().filter(applies).cloned().collect())
    }

    /// The entry that explains this symptom of the run.
    pub fn find(&self, symptom: &Symptom, run: &Record) -> Option<&Entry> {
        self.0
            .iter()
            .find(|it| it.symptoms.has(symptom) && it.could_show_in(run))
    }

    /// Whether the run has failed, and only in ways that are known.
    pub fn accepts(&self, run: &Record) -> bool {
        let symptoms = run.symptoms();
        !symptoms.is_empty()
            && run.harness.is_empty()
            && !run.suspect
            && symptoms.iter().all(|it| self.find(it, run).is_some())
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    pub const LOSS: &str = "[[known]]\nsymptoms = ['lost']\nfaults = ['power']\nwhy = 'no sync'";

    pub fn under(fault: &str, anomalies: &[&str]) -> Record {
        let exit = if anomalies.is_empty() { Exit::Valid } else { Exit::Safety };
        Record {
            faults: [fault.to_owned()].into(),
            ..record(exit, anomalies)
        }
    }

    #[test]
    fn an_entry_hides_neither_other_faults_nor_other_symptoms() {
        let known = Known::parse(LOSS).unwrap();
        assert!(known.accepts(&under("power:torn=7", &["lost"])));
        assert!(!known.accepts(&under("partition", &["lost"])));
        assert!(!known.accepts(&under("power:clean", &["lost", "duplicated"])));
        let runs = [under("power:clean", &[]), under("kill", &["lost"])];
        assert_eq!(
            known.0[0].tally(runs.iter()).text(),
            "lost under power: no longer shows, in 1 run with its faults (no sync)"
        );
        assert!(
            Known::parse(&format!("{LOSS}\ntarget = 'a'"))
                .unwrap()
                .of_target("b")
                .is_empty()
        );
    }

    #[test]
    fn a_proposal_is_valid_once_it_has_a_reason() {
        let symptom = Symptom::anomaly("failed-assertion", Some("a \"b\": 'c'"));
        let text = proposal(std::slice::from_ref(&symptom), &[START_UP]).join("\n");
        assert!(Known::parse(&text).unwrap_err().contains("give a reason"));
        let known = Known::parse(&text.replace("why = \"\"", "why = 'x'")).unwrap();
        assert!(known.find(&symptom, &under(START_UP, &[])).is_some());
        assert!(Known::parse(&LOSS.replace("power", "power:all")).is_err());
    }
}
