//! Picks out and renames the anomalies that depend on a key that a scan did not return.

use super::certain::Certain;
use super::steps::{Step, Steps};
use crate::check::report::Finding;
use crate::consistency::Anomaly::{self, *};
use crate::graph::RW;
use crate::transactions::Register;
use crate::transactions::evidence::Evidence;
use crate::transactions::explain::Labels;
use crate::transactions::history::History;
use crate::transactions::phenomena::Witness;

pub(super) struct Found {
    pub anomaly: Anomaly,
    pub finding: Finding,
    /// The finding adds nothing if the reads of single rows show this anomaly.
    pub unless: Option<Anomaly>,
}

/// The anomaly's name if scans take part in it. Repeatable read allows all anomalies so renamed.
pub(super) fn with_predicates(anomaly: Anomaly) -> Anomaly {
    match anomaly {
        // Whichever of two inserts of one key is the later one missed the other.
        GSingleItem | LostUpdate => GSingle,
        GSingleItemProcess => GSingleProcess,
        GSingleItemRealtime => GSingleRealtime,
        GNonadjacentItem => GNonadjacent,
        GNonadjacentItemProcess => GNonadjacentProcess,
        GNonadjacentItemRealtime => GNonadjacentRealtime,
        G2Item => G2,
        G2ItemProcess => G2Process,
        G2ItemRealtime => G2Realtime,
        Nonserializable => NonserializablePredicate,
        other => other,
    }
}

/// The findings of `evidence`, which includes the absences that scans saw.
pub(super) fn findings(
    evidence: &Evidence<Register>,
    certain: &Certain,
    steps: &Steps,
) -> Vec<Found> {
    let history = evidence.history;
    let cycles = evidence.phenomena.witnesses.iter();
    let cycles = cycles.filter_map(|witness| phantom(history, witness, certain, steps));
    let cases = evidence
        .cases
        .first()
        .iter()
        .filter(|(anomaly, _)| *anomaly == LostUpdate);
    let count = evidence.cases.count_of(LostUpdate);
    let cases = cases.map(|(anomaly, case)| (*anomaly, case.finding(history, *anomaly, count)));
    let others = cases.chain(evidence.searched.refuted.iter().cloned());
    let others = others.map(|(of_items, finding)| {
        let anomaly = with_predicates(of_items);
        Found {
            anomaly,
            finding: Finding {
                anomaly: anomaly.name(),
                ..finding
            },
            unless: Some(of_items),
        }
    });
    cycles.chain(others).collect()
}

/// Explains a cycle, if one of its anti-dependencies starts at a scan.
fn phantom(
    history: &History<Register>,
    witness: &Witness,
    certain: &Certain,
    steps: &Steps,
) -> Option<Found> {
    let mut labels = Labels::default();
    let mut cycle = history.explained(&witness.cycle, &mut labels);
    let mut is_phantom = false;
    for edge in cycle.iter_mut().filter(|edge| edge.step.kind == RW) {
        let reader = edge.step.from;
        let Some(key) = edge
            .reason
            .key
            .filter(|key| certain.is_missed_by_scan(reader, *key))
        else {
            continue;
        };
        let range = steps.of(reader).iter().find_map(|step| match step {
            Step::Scan(range, _) => steps.keys_in(range).any(|it| it == key).then_some(range),
            _ => None,
        })?;
        let (from, to, key) = (&edge.from, &edge.to, history.key_text(key));
        edge.reason.why = format!("{from} scanned {range} and missed {to}'s insert of key {key}");
        is_phantom = true;
    }
    let anomaly = with_predicates(witness.anomaly);
    is_phantom.then(|| Found {
        anomaly,
        finding: history
            .cyclic(anomaly, &cycle, &labels)
            .with_title("Phantom"),
        unless: None,
    })
}
