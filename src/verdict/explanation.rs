//! Human-readable findings: the checker's message plus the nodes, fault and operations involved.
//!
//! Checkers do not track nodes or faults, so this module looks them up after the check.

mod fault;
pub mod operations;

use std::collections::BTreeMap;

use faultbench_checkers::check::assertions;
use faultbench_checkers::check::report::{Basis, Finding};
use faultbench_checkers::check::spelling::Spelling;
use faultbench_checkers::history::sorting::sort_few;
use faultbench_checkers::registry::Words;
use faultbench_checkers::statistics::Statistics;
use faultbench_checkers::{Op, dumps};
use serde::{Deserialize, Serialize};

use self::operations::Operation;
use crate::plan::Setting;
use crate::runner::faults::FaultRecord;
use crate::topology::Topology;
use crate::verdict::analysis::Analysis;
use crate::verdict::glossary;
use crate::verdict::logs::line::UnusualLine;
use crate::verdict::requests::Requests;

/// The maximum number of cited events to look up per finding. Wrong answers get the same limit.
const EVENTS_MAX: usize = 16;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Explanation {
    pub anomaly: String,
    /// The anomaly's common name and the nodes that gave a wrong answer, as in "Stale read on n3".
    pub title: String,
    /// The finding's summary, followed by a sentence about the faults at that time.
    pub text: String,
    pub operations: Vec<Operation>,
    /// The usual cause of such a finding and its remedy, if the evidence picks one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The log lines near the finding that are most likely to explain it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unusual_lines: Vec<UnusualLine>,
    /// In a workload with a grammar, the requests that have led to the finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests: Option<Requests>,
}

/// Information about a history that is needed to explain its findings.
pub struct Context<'a> {
    pub words: &'a Words,
    pub statistics: &'a Statistics,
    /// The run's fault records. Empty if only the history is available.
    pub faults: &'a [FaultRecord],
    pub topology: Topology,
    /// When the run's sequel first stopped a node. That is none of its faults.
    pub restarted_ns: Option<i64>,
    /// A call's node in the history then means nothing, unless the clients report it.
    pub clients_choose_nodes: bool,
}

/// Whether the clients of this run may call any node.
pub(crate) fn clients_choose_nodes(setting: &Setting) -> bool {
    setting.nodes > 1
        && crate::targets::describe(&setting.target).is_ok_and(|it| it.program_chooses_node())
}

impl Context<'_> {
    pub fn of(analysis: &Analysis) -> Context<'_> {
        Context {
            words: &analysis.words,
            statistics: &analysis.statistics,
            faults: &[],
            topology: Topology::default(),
            restarted_ns: None,
            clients_choose_nodes: false,
        }
    }

    /// Explains each finding, reading the history once.
    pub fn explain(
        &self,
        findings: &[Finding],
        history: impl Iterator<Item = Op>,
    ) -> Vec<Explanation> {
        let wanted = findings.iter().flat_map(events).collect();
        let spelling = findings
            .iter()
            .map(Spelling::of)
            .find(|it| *it == Spelling::Text);
        let history = history.map(|op| spelling.unwrap_or_default().op(op));
        // Clients evidently report their nodes once the events of one client name two.
        let (mut are_known, mut own) = (!self.clients_choose_nodes, BTreeMap::new());
        let history = history.inspect(|op| {
            if let Some((client, node)) = op.process.client().zip(op.node.as_ref()) {
                are_known = are_known || own.entry(client).or_insert_with(|| node.clone()) != node;
            }
        });
        let mut found = operations::find_whole(history, self.words, wanted);
        for operation in found.iter_mut().filter(|_| !are_known) {
            operation.node = None;
        }
        findings
            .iter()
            .map(|finding| self.explain_one(finding, &found))
            .collect()
    }

    fn explain_one(&self, finding: &Finding, found: &[Operation]) -> Explanation {
        let mut explanation = Explanation::bare(finding);
        let (events, wrong) = (events(finding), finding.wrong());
        for operation in found {
            let indices = operation.indices;
            if indices.iter().any(|index| events.contains(index)) {
                let label = indices.iter().find_map(|index| finding.label(*index));
                let shown = Operation {
                    label: label.map(str::to_owned),
                    wrong: indices.iter().any(|index| wrong.contains(index)),
                    steps: relevant_steps(operation, finding),
                    notes: notes(operation, finding),
                    ..operation.clone()
                };
                explanation.operations.push(shown.with_first_steps());
            }
        }
        let subjects = subjects(&explanation.operations, finding);
        let title = &explanation.title;
        let mut circumstances = self.circumstances(finding, &subjects).into_iter();
        let cause = circumstances.find_map(|it| glossary::usual_cause(&format!("{title} {it}")));
        explanation.cause = cause.map(str::to_owned);
        let wrong = || subjects.iter().filter(|op| op.wrong);
        let last = wrong().next_back();
        if let Some(leader) = last.and_then(|op| self.forwarded_to(op)) {
            let node = nodes(last.into_iter()).unwrap_or_default();
            explanation.title += &format!(" via {node} (leader: {leader})");
        } else if let Some(nodes) = nodes(wrong()) {
            explanation.title += &format!(" on {nodes}");
        }
        if let Some(fault) = self.fault_sentence(&subjects, finding) {
            explanation.text += &format!(" {fault}");
        }
        explanation
    }
}

impl Explanation {
    /// Explains a finding without looking up its operations.
    pub fn bare(finding: &Finding) -> Explanation {
        let usual = || glossary::anomaly(finding.anomaly).map(|entry| entry.title);
        let title = finding.title().or_else(usual).unwrap_or(finding.anomaly);
        Explanation {
            anomaly: finding.anomaly.to_owned(),
            title: title.to_owned(),
            text: format!(
                "{}.{}",
                finding.summary,
                finding.basis().map_or("", in_words)
            ),
            requests: Requests::of_finding(finding),
            ..Explanation::default()
        }
    }

    /// Pairs findings with the explanations in `known`. Remaining findings get a bare explanation.
    pub fn of_each<'a>(
        findings: &'a [Finding],
        known: &'a [Explanation],
    ) -> impl Iterator<Item = (&'a Finding, Explanation)> {
        findings.iter().enumerate().map(|(n, finding)| {
            (
                finding,
                known
                    .get(n)
                    .cloned()
                    .unwrap_or_else(|| Explanation::bare(finding)),
            )
        })
    }
}

/// A sentence with a leading space.
fn in_words(basis: Basis) -> &'static str {
    match basis {
        Basis::EarlierUpdates => " This also rests on earlier updates that are not listed.",
        Basis::NeverReturned => " This also rests on no other call having returned it.",
        Basis::WriteOrder => " This also rests on the order of writes that other operations show.",
        Basis::Flush => " This also rests on a flush that had made the write durable.",
        Basis::OtherResponses => " This also rests on responses that are not listed.",
    }
}

/// Copies the operations. If an operation's answer is about a node, such as the leader it names,
/// the copy is attributed to that node.
fn subjects(operations: &[Operation], finding: &Finding) -> Vec<Operation> {
    // A finding from a failed check command or assertion has a time but no operations.
    if finding.details["check"].is_string() || finding.anomaly == assertions::FAILED {
        return vec![Operation {
            begin_ns: finding.time,
            ..Operation::default()
        }];
    }
    let mut subjects = operations.to_vec();
    if finding.anomaly == dumps::CHANGED {
        // Only what came between the two dumps can have changed the data.
        subjects.drain(..subjects.len().saturating_sub(2));
    }
    for op in &mut subjects {
        if let Some(node) = finding.reported_node(op.indices[1]) {
            op.node = Some(operations::cell(node));
        }
    }
    subjects
}

/// Returns the finding's remarks about `operation`, as `(call described, remark)` pairs.
fn notes(operation: &Operation, finding: &Finding) -> Vec<(String, String)> {
    let [first, last] = operation.indices;
    let mut notes: Vec<(String, String)> = Vec::new();
    for (key, text) in finding.notes(first).chain(finding.notes(last)) {
        let call = match key {
            Some(key) => format!("read key {}", operations::cell(key)),
            None => operation.steps[0].0.clone(),
        };
        let mut reads = operation.steps.iter().filter(|step| step.0 == call);
        // If repeated reads of a key differ, the remark may be true of only one of them.
        let is_clear = reads
            .next()
            .is_some_and(|one| reads.all(|other| other == one));
        if is_clear && notes.iter().all(|note| note.0 != call) {
            notes.push((call, operations::cell(text)));
        }
    }
    notes
}

/// Keeps a transaction's steps on keys that the finding mentions, and collapses the other steps.
fn relevant_steps(operation: &Operation, finding: &Finding) -> Vec<(String, String)> {
    let text = format!(
        "{} {}",
        finding.summary,
        finding.proof().unwrap_or_default()
    );
    let is_named = |key: &str| {
        let mut mentions = text.split("key ").filter_map(|rest| rest.strip_prefix(key));
        mentions.any(|rest| !rest.starts_with(char::is_alphanumeric))
    };
    let mut steps = operation.steps.clone();
    steps.retain(|(call, _)| {
        call.rsplit_once("key ")
            .is_none_or(|(_, key)| is_named(key))
    });
    let folded = operation.steps.len() - steps.len();
    if steps.is_empty() || folded < 2 {
        return operation.steps.clone();
    }
    steps.push((format!("({folded} steps on other keys)"), String::new()));
    steps
}

fn events(finding: &Finding) -> Vec<u64> {
    let wrong = finding.wrong().into_iter().take(EVENTS_MAX);
    finding
        .ops
        .iter()
        .copied()
        .take(EVENTS_MAX)
        .chain(wrong)
        .collect()
}

/// Lists the operations' nodes, as in "n1, n2 and n4". Returns `None` if no nodes were recorded.
fn nodes<'a>(operations: impl Iterator<Item = &'a Operation>) -> Option<String> {
    let mut nodes: Vec<&str> = operations.filter_map(|op| op.node.as_deref()).collect();
    sort_few(&mut nodes, |node| (node.len(), *node));
    nodes.dedup();
    crate::text::names::joined(&nodes)
}

#[cfg(test)]
mod tests;
