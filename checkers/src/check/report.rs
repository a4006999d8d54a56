//! The result of a check: a verdict, its findings and summary statistics.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::check::budget::Exhausted;
use crate::check::name::{self, Name};
use crate::check::times;
use crate::check::words::{Moment, paragraph};
use crate::consistency::Model;
use crate::history::Warnings;

/// The reason given for an `unknown` verdict when no operation succeeded.
pub(crate) const NOTHING_TESTED: &str = "no operation succeeded: nothing was tested";
/// The reason given for an `unknown` verdict when no successful operation observed the store.
pub(crate) const NO_SUCCESSFUL_READS: &str = "no read succeeded, so the store's contents were \
                                              never observed: nothing was tested";
/// The warning for a valid history whose updates have all failed, or have left no trace.
pub(crate) const NO_UPDATE: &str = "no update succeeded, so there was nothing to lose";
/// The warning for a valid history that has no reads.
pub(crate) const NO_READS: &str =
    "the history has no reads, so nothing could contradict the writes";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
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

    /// Combines two verdicts: invalid wins over unknown, and unknown over valid.
    pub fn and(self, other: Validity) -> Validity {
        match (self, other) {
            (Validity::Invalid, _) | (_, Validity::Invalid) => Validity::Invalid,
            (Validity::Unknown, _) | (_, Validity::Unknown) => Validity::Unknown,
            _ => Validity::Valid,
        }
    }
}

/// What a finding rests on, beside the calls that it lists.
///
/// Without a basis, the listed calls alone contradict the model. `registry/tests/laws/evidence.rs`
/// tests this for every model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Basis {
    /// Any of them may be the one that was harmed, as in a sum.
    EarlierUpdates,
    /// No other call has returned the missing element.
    NeverReturned,
    /// Other calls show the order of the listed writes.
    WriteOrder,
    /// A flush had made the write durable before the crash.
    Flush,
    OtherResponses,
}

/// An anomaly with its evidence.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Finding {
    /// The anomaly's conventional name in kebab-case, such as `lost` or `wrong-total`.
    #[serde(deserialize_with = "name::deserialize")]
    pub anomaly: Name,
    /// One to three plain sentences, without an initial capital or a final period.
    pub summary: String,
    /// History indices of the operations involved.
    pub ops: Vec<u64>,
    /// When the anomaly became visible, in nanoseconds since the start of the run, if known.
    pub time: Option<i64>,
    /// Machine-readable evidence.
    pub details: serde_json::Value,
}

impl Finding {
    /// A larger minimal example would not fit into a table, so it is not added to `ops`.
    pub(crate) const MINIMAL_LISTED_MAX: usize = 8;

    /// Creates a finding about `events`, using the time of the last event.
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

    /// Sets the proof, unless `proof` is empty. Pass each sentence without an initial capital or a
    /// final period, because this method adds both.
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

    /// Marks every operation as wrong. Use this when the results contradict each other.
    pub(crate) fn with_all_wrong(self) -> Finding {
        let ops = self.ops.clone();
        self.with_wrong(ops)
    }

    pub(crate) fn resting_on(mut self, basis: impl Into<Option<Basis>>) -> Finding {
        self.rest_on(basis.into());
        self
    }

    pub(crate) fn rest_on(&mut self, basis: Option<Basis>) {
        self.add("rests_on", basis.map(|it| serde_json::json!(it)));
    }

    /// `None` if the listed calls are the whole proof.
    pub fn basis(&self) -> Option<Basis> {
        Basis::deserialize(&self.details["rests_on"]).ok()
    }

    /// Labels the operations with these completion indices T1, T2 and so on.
    pub(crate) fn with_labels(mut self, indices: impl IntoIterator<Item = u64>) -> Finding {
        let label = |(number, index): (u32, u64)| (index.to_string(), format!("T{number}"));
        self.details["labels"] = (1..).zip(indices).map(label).collect();
        self
    }

    /// Adds a remark, such as "misses T1's write", to the operation at `index`. In a transaction,
    /// the remark belongs to the read of `key`.
    pub(crate) fn with_note(mut self, index: u64, key: Option<String>, text: &str) -> Finding {
        let note = serde_json::json!({ "op": index, "key": key, "text": text });
        match self.details["notes"].as_array_mut() {
            Some(notes) => notes.push(note),
            None => self.details["notes"] = vec![note].into(),
        }
        self
    }

    /// A plain-language name for the finding, such as "Stale read", if the checker set a title.
    pub fn title(&self) -> Option<&str> {
        self.details["title"].as_str()
    }

    /// Whether it comes from a workload with a grammar, and names a key group.
    pub fn is_of_dumps(&self) -> bool {
        self.details["group"].is_string() && self.details["subject"].is_string()
    }

    /// The message of the assertion, or the name of the test command or request, that failed.
    /// Findings of one anomaly with different subjects may have nothing to do with each other.
    pub fn subject(&self) -> Option<&str> {
        let mut fields = ["assertion", "command", "subject"].iter();
        fields.find_map(|field| self.details[field].as_str())
    }

    /// The full proof, if the summary leaves out some of the reasoning.
    pub fn proof(&self) -> Option<&str> {
        self.details["proof"].as_str()
    }

    /// The indices of the operations with wrong results. Defaults to the last index in `ops`.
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

    /// The remarks on the operation at `index`. In a transaction, each remark describes one read
    /// and comes with that read's key.
    pub fn notes(&self, index: u64) -> impl Iterator<Item = (Option<&str>, &str)> {
        let notes = self.details["notes"].as_array().into_iter().flatten();
        notes
            .filter(move |note| note["op"] == index)
            .filter_map(|note| Some((note["key"].as_str(), note["text"].as_str()?)))
    }

    /// The node that an answer is about. If n1 answers that n2 is the leader, this returns n2.
    pub fn reported_node(&self, index: u64) -> Option<&str> {
        self.details["reported_nodes"][index.to_string()].as_str()
    }

    /// The indices in `ops`, followed by the indices of the minimal counterexample.
    pub fn events(&self) -> impl Iterator<Item = u64> + '_ {
        let minimal = &self.details["minimal"];
        let indices = minimal["ops"].as_array().into_iter().flatten();
        // Linearizability checkers list whole operations instead of indices.
        let calls = minimal.as_array().into_iter().flatten();
        let calls = calls.flat_map(|call| [&call["invoke"], &call["complete"]]);
        let minimal = indices.chain(calls).filter_map(serde_json::Value::as_u64);
        self.ops.iter().copied().chain(minimal)
    }

    /// Adds a field to `details`, unless `detail` is `None`.
    pub(crate) fn add(&mut self, name: &str, detail: Option<serde_json::Value>) {
        if let Some(detail) = detail {
            self.details[name] = detail;
        }
    }
}

/// A checker's verdict with its evidence.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Report {
    /// The checker's name: `bank`, `linearizable`, `set`.
    #[serde(deserialize_with = "name::deserialize")]
    pub checker: Name,
    /// The property that was checked, as a noun phrase: "a constant total of 80".
    pub promise: String,
    pub validity: Validity,
    /// The verdict for each claimed consistency model.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
    /// Names of the assumptions made about the store.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(deserialize_with = "name::deserialize_all")]
    pub assumed: Vec<Name>,
    /// The reason for an `unknown` verdict.
    pub unknown: Option<String>,
    /// True if the history could not have revealed a violation, even in a broken store.
    #[serde(skip)]
    pub shows_nothing: bool,
    /// A limited number of findings, most important first. `figures` has the totals.
    pub findings: Vec<Finding>,
    /// Counts and measurements, keyed by name.
    pub figures: serde_json::Map<String, serde_json::Value>,
    /// Problems in the history that did not prevent the check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Operation orders that prove the history valid. Empty unless a witness was requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witness: Vec<Witness>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Claim {
    #[serde(deserialize_with = "name::deserialize")]
    pub model: Name,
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

/// An order of operations that produces the recorded results, verified by replay.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Witness {
    /// The object's key, or null if the history has a single object.
    pub key: serde_json::Value,
    /// The completion index of each operation. If an operation took effect but never completed, its
    /// invocation index is used instead.
    pub ops: Vec<u64>,
    /// The object's state after each operation, up to a limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub states: Vec<String>,
}

impl Witness {
    /// The maximum number of states listed. Each state may be as large as the whole object.
    pub const STATES_MAX: usize = 1000;
}

impl Report {
    /// The maximum number of findings in a report. A broken store can produce millions.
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

    /// Makes the verdict `unknown`, unless a violation was already found.
    pub fn doubt(&mut self, reason: impl Into<String>) {
        self.validity = self.validity.and(Validity::Unknown);
        if self.validity == Validity::Unknown {
            self.unknown = Some(reason.into());
        }
    }

    /// Adds findings up to the limit. Any finding makes the report invalid.
    pub(crate) fn add_violations(&mut self, findings: impl IntoIterator<Item = Finding>) {
        self.findings.extend(findings);
        self.findings.truncate(Report::FINDINGS_MAX);
        if !self.findings.is_empty() {
            self.validity = Validity::Invalid;
        }
    }

    /// Puts a violation first that breaks every claim, whatever the model's checker has said.
    pub(crate) fn overrule(&mut self, finding: Finding) {
        self.findings.insert(0, finding);
        self.add_violations([]);
        self.figures.remove("strongest_standing");
        self.unknown = None;
        for claim in &mut self.claims {
            claim.validity = Validity::Invalid;
        }
    }

    /// Changes every verdict to `unknown`, including violations, but keeps the findings. Use this
    /// when the history is too unreliable to support a verdict.
    pub fn withdraw(&mut self, reason: impl Into<String>) {
        self.validity = Validity::Unknown;
        self.unknown = Some(reason.into());
        for claim in &mut self.claims {
            claim.validity = Validity::Unknown;
        }
    }

    /// Sets the verdict from the findings. Returns false if no operation succeeded or the budget
    /// ran out.
    pub(crate) fn conclude(&mut self, succeeded: u64, exhausted: Option<Exhausted>) -> bool {
        self.add_violations([]);
        if succeeded == 0 {
            self.doubt(NOTHING_TESTED);
        } else if let Some(exhausted) = exhausted {
            self.doubt(exhausted.to_string());
        } else {
            return true;
        }
        false
    }

    pub(crate) fn warn(&mut self, warnings: &Warnings) {
        self.warnings
            .extend(warnings.first.iter().map(ToString::to_string));
        let more = warnings.count() - warnings.first.len() as u64;
        if more > 0 {
            self.warnings.push(match more {
                1 => "1 more operation has a similar problem".to_owned(),
                _ => format!("{more} more operations have similar problems"),
            });
        }
    }

    /// Merges the reports for several claims. Returns `None` if there are no reports.
    pub(crate) fn joined(reports: impl Iterator<Item = Report>) -> Option<Report> {
        let mut report = reports.reduce(join)?;
        report.findings.truncate(Report::FINDINGS_MAX);
        Some(report)
    }

    /// Gives each finding's times the digits that tell them apart.
    pub(crate) fn round_times(&mut self) {
        for finding in &mut self.findings {
            let mut texts = vec![&mut finding.summary];
            times::strings(&mut finding.details, &mut texts);
            times::round(texts);
        }
        let mut others = Vec::from_iter(self.unknown.iter_mut().chain(&mut self.warnings));
        self.figures
            .values_mut()
            .for_each(|it| times::strings(it, &mut others));
        others.into_iter().for_each(|it| times::round(vec![it]));
    }

    /// Gives no verdict on a valid history in which updates were tried and none took effect. By
    /// default that is only a warning, since a run has its own rules of coverage.
    pub fn require_an_update(&mut self) {
        let warning = self.warnings.iter().position(|it| it == NO_UPDATE);
        if let Some(at) = warning.filter(|_| self.validity == Validity::Valid) {
            self.warnings.remove(at);
            self.withdraw(format!("{NO_UPDATE}: nothing was tested"));
        }
    }

    pub fn figure(&mut self, name: &str, value: impl Into<serde_json::Value>) {
        self.figures.insert(name.to_owned(), value.into());
    }
}

/// Merges two reports. If a figure appears in both, the value from `one` is kept. If a claim
/// appears in both, the verdict from `other` wins unless `one` found a violation.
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
    // Interleave the findings, so that every claim is represented near the top.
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
