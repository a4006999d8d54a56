//! What a checker answers: a validity, the findings behind it, and figures.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::check::budget::Exhausted;
use crate::check::words::{Moment, paragraph};
use crate::consistency::Model;
use crate::history::Warnings;

/// The reason for `unknown` where a history shows nothing.
pub(crate) const NOTHING_TESTED: &str = "no operation succeeded: nothing was tested";
/// The same where something succeeded, but no violation could have shown.
pub(crate) const NOTHING_SHOWN: &str = "no read succeeded, so the store's contents were never \
                                        observed: nothing was tested";
/// Said of a valid history in which nobody read.
pub(crate) const NOTHING_ASKED: &str =
    "the history has no reads, so nothing could contradict the writes";

/// The answer of one check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Validity {
    Valid,
    Invalid,
    Unknown,
}

impl Validity {
    pub fn name(self) -> &'static str {
        match self {
            Validity::Valid => "valid",
            Validity::Invalid => "invalid",
            Validity::Unknown => "unknown",
        }
    }

    /// The validity of two parts together: a violation anywhere decides, doubt comes next.
    pub fn and(self, other: Validity) -> Validity {
        match (self, other) {
            (Validity::Invalid, _) | (_, Validity::Invalid) => Validity::Invalid,
            (Validity::Unknown, _) | (_, Validity::Unknown) => Validity::Unknown,
            _ => Validity::Valid,
        }
    }
}

/// One thing a checker found: an anomaly with its evidence, told in words first.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// The anomaly's name in the field's terms, kebab-case: `lost`, `wrong-total`,
    /// `nonlinearizable`.
    pub anomaly: &'static str,
    /// One sentence an engineer understands without the papers.
    pub summary: String,
    /// Indices of the operations it is about, in the order of the story.
    pub ops: Vec<u64>,
    /// Nanoseconds since the start of the run at which it shows, where the history has times.
    pub time: Option<i64>,
    /// Everything else, for programs.
    pub details: serde_json::Value,
}

impl Finding {
    /// A finding about these events, in the order of the story; it shows at the last of them.
    pub(crate) fn new(
        anomaly: &'static str,
        summary: String,
        events: &[Moment],
        details: serde_json::Value,
    ) -> Finding {
        Finding {
            anomaly,
            summary,
            ops: events.iter().map(|event| event.index).collect(),
            time: events.last().and_then(|event| event.time),
            details,
        }
    }

    pub(crate) fn with_title(mut self, title: &str) -> Finding {
        self.details["title"] = title.into();
        self
    }

    /// Sets the proof from sentences without capitals or final periods, if there are any.
    pub(crate) fn with_proof(mut self, proof: &[String]) -> Finding {
        self.add(
            "proof",
            (!proof.is_empty()).then(|| paragraph(proof).into()),
        );
        self
    }

    /// Marks the operations with these completion indices as wrong.
    pub(crate) fn with_wrong(mut self, indices: impl IntoIterator<Item = u64>) -> Finding {
        let indices: BTreeSet<u64> = indices.into_iter().collect();
        self.details["wrong"] = indices.into_iter().collect();
        self
    }

    /// Marks every operation as wrong, for answers that contradict each other.
    pub(crate) fn with_all_wrong(self) -> Finding {
        let ops = self.ops.clone();
        self.with_wrong(ops)
    }

    /// Labels the operations with these completion indices T1, T2 and so on.
    pub(crate) fn with_labels(mut self, indices: impl IntoIterator<Item = u64>) -> Finding {
        let label = |(number, index): (u32, u64)| (index.to_string(), format!("T{number}"));
        self.details["labels"] = (1..).zip(indices).map(label).collect();
        self
    }

    /// The everyday name of this case, such as "Stale read", if the checker gave one.
    pub fn title(&self) -> Option<&str> {
        self.details["title"].as_str()
    }

    /// The full argument, if the summary leaves steps out.
    pub fn proof(&self) -> Option<&str> {
        self.details["proof"].as_str()
    }

    /// The indices of the operations with a wrong answer; by default the last of `ops`.
    pub fn wrong(&self) -> Vec<u64> {
        match self.details["wrong"].as_array() {
            Some(wrong) => wrong.iter().filter_map(serde_json::Value::as_u64).collect(),
            None => self.ops.last().copied().into_iter().collect(),
        }
    }

    /// The name that the summary uses for the operation at `index`, such as "T1".
    pub fn label(&self, index: u64) -> Option<&str> {
        self.details["labels"][index.to_string()].as_str()
    }

    /// The indices of all operations it takes: those it tells of, and those of the smallest part of
    /// the history that shows the same.
    pub fn events(&self) -> impl Iterator<Item = u64> + '_ {
        let minimal = &self.details["minimal"];
        let indices = minimal["ops"].as_array().into_iter().flatten();
        // Checkers of objects tell more of each operation than that.
        let calls = minimal.as_array().into_iter().flatten();
        let calls = calls.flat_map(|call| [&call["invoke"], &call["complete"]]);
        let minimal = indices.chain(calls).filter_map(serde_json::Value::as_u64);
        self.ops.iter().copied().chain(minimal)
    }

    /// Adds to what programs are told, if there is something to add.
    pub(crate) fn add(&mut self, name: &str, detail: Option<serde_json::Value>) {
        if let Some(detail) = detail {
            self.details[name] = detail;
        }
    }
}

/// The answer of a checker with its evidence.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// The checker that answered: `bank`, `linearizable`, `set`.
    pub checker: &'static str,
    /// What was promised, as a noun phrase: "linearizable registers".
    pub promise: String,
    pub validity: Validity,
    /// The answer about each consistency model that was claimed, where there are several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
    /// What was taken for granted of the store, by its name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assumed: Vec<&'static str>,
    /// Why the answer is `unknown`; `None` otherwise.
    pub unknown: Option<String>,
    /// No violation could have shown, whatever the store did.
    #[serde(skip)]
    pub shows_nothing: bool,
    /// Evidence, most telling first. At most [`Report::FINDINGS_MAX`]; `figures` has the full
    /// counts.
    pub findings: Vec<Finding>,
    /// Counts and measures by name.
    pub figures: serde_json::Map<String, serde_json::Value>,
    /// Oddities of the history that leave it a meaning.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Where one was asked for and the answer is `valid`: orders that explain the history.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub witness: Vec<Witness>,
}

/// The answer about one consistency model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Claim {
    /// The model's name.
    pub model: &'static str,
    pub validity: Validity,
}

impl Claim {
    pub fn new(model: Model, validity: Validity) -> Claim {
        Claim {
            model: model.name(),
            validity,
        }
    }
}

/// An order of operations in which each could have had its result, checked by replaying it.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Witness {
    /// The object they are about; null if there is only one.
    pub key: serde_json::Value,
    /// Indices of their completions, or of the invocations of indefinite ones that took effect.
    pub ops: Vec<u64>,
    /// What the object is after each of them, of the first [`Witness::STATES_MAX`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub states: Vec<String>,
}

impl Witness {
    /// States told of one order at the most; each may be as large as the object.
    pub const STATES_MAX: usize = 1000;
}

impl Report {
    /// Findings kept in a report; a broken store can have millions.
    pub const FINDINGS_MAX: usize = 32;

    /// A valid report without findings or figures, to be filled in.
    pub fn new(checker: &'static str, promise: impl Into<String>) -> Report {
        Report {
            checker,
            promise: promise.into(),
            validity: Validity::Valid,
            claims: Vec::new(),
            assumed: Vec::new(),
            unknown: None,
            shows_nothing: false,
            findings: Vec::new(),
            figures: serde_json::Map::new(),
            warnings: Vec::new(),
            witness: Vec::new(),
        }
    }

    /// Makes the answer `unknown` for this reason, unless a violation was found already.
    pub fn doubt(&mut self, reason: impl Into<String>) {
        self.validity = self.validity.and(Validity::Unknown);
        if self.validity == Validity::Unknown {
            self.unknown = Some(reason.into());
        }
    }

    /// Takes findings, the first of them, each of which is a violation.
    pub(crate) fn convict(&mut self, findings: impl IntoIterator<Item = Finding>) {
        self.findings.extend(findings);
        self.findings.truncate(Report::FINDINGS_MAX);
        if !self.findings.is_empty() {
            self.validity = Validity::Invalid;
        }
    }

    /// Takes every answer back, a violation too, since the history lacks what they would rest on.
    /// Findings stay, as what was seen.
    pub fn withdraw(&mut self, reason: impl Into<String>) {
        self.validity = Validity::Unknown;
        self.unknown = Some(reason.into());
        for claim in &mut self.claims {
            claim.validity = Validity::Unknown;
        }
    }

    /// Ends a check that is done with its findings: any is a violation. True if nothing stands in
    /// the way of calling a history without them valid: something succeeded, and the budget held.
    pub(crate) fn conclude(&mut self, succeeded: u64, exhausted: Option<Exhausted>) -> bool {
        self.convict([]);
        if succeeded == 0 {
            self.doubt(NOTHING_TESTED);
        } else if let Some(exhausted) = exhausted {
            self.doubt(exhausted.to_string());
        } else {
            return true;
        }
        false
    }

    /// Adds what pairing found odd.
    pub(crate) fn warn(&mut self, warnings: &Warnings) {
        self.warnings
            .extend(warnings.first.iter().map(ToString::to_string));
        let more = warnings.count() - warnings.first.len() as u64;
        if more > 0 {
            self.warnings
                .push(format!("{more} more operations have similar problems"));
        }
    }

    /// The answers to several claims as one; `None` of none.
    pub(crate) fn joined(reports: impl Iterator<Item = Report>) -> Option<Report> {
        let mut report = reports.reduce(join)?;
        report.findings.truncate(Report::FINDINGS_MAX);
        Some(report)
    }

    pub fn figure(&mut self, name: &str, value: impl Into<serde_json::Value>) {
        self.figures.insert(name.to_owned(), value.into());
    }
}

/// Both reports as one: figures of the first come first. Where both judged a claim, a violation
/// decides, and the second where the first found none.
fn join(mut one: Report, other: Report) -> Report {
    let doubted = one.unknown.take();
    let mut claims = one.claims.iter();
    let again = |claim: &Claim| other.claims.iter().find(|same| same.model == claim.model);
    let doubted =
        doubted.filter(|_| claims.any(|c| c.validity == Validity::Unknown && again(c).is_none()));
    let reasons: Vec<String> = doubted.into_iter().chain(other.unknown).collect();
    for claim in other.claims {
        match one.claims.iter_mut().find(|same| same.model == claim.model) {
            Some(same) if same.validity == Validity::Invalid => {}
            Some(same) => *same = claim,
            None => one.claims.push(claim),
        }
    }
    let answers = one.claims.iter().map(|claim| claim.validity);
    one.validity = answers.fold(Validity::Valid, Validity::and);
    if one.validity == Validity::Unknown {
        one.unknown = Some(reasons.join("; "));
    }
    // Of each claim the first finding before the second of any.
    let mut rest = other.findings.into_iter();
    let mut findings = Vec::with_capacity(one.findings.len() + rest.len());
    for finding in one.findings {
        findings.push(finding);
        findings.extend(rest.next());
    }
    findings.extend(rest);
    one.findings = findings;
    for (name, value) in other.figures {
        one.figures.entry(name).or_insert(value);
    }
    one.warnings.extend(other.warnings);
    one
}
