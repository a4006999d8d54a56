//! Adapts register histories for the [axioms](crate::transactions::axioms) of weak models.

use rustc_hash::FxHashMap;

use super::Register;
use crate::check::report::Finding;
use crate::check::shrink::Shrinkable;
use crate::consistency::Anomaly;
use crate::sessions::causal::convergence::Violation;
use crate::sessions::causal::history::{self as causal, Access, Recorder};
use crate::transactions::axioms::View;
use crate::transactions::codes::{Code, CodeMap};
use crate::transactions::evidence::Evidence;
use crate::transactions::history::{History, Mop, MopKind, Outcome, TxnId};

pub(super) const VIEW: View<Register> = View {
    units,
    stands_alone: true,
    versions: |_, _, _| Ok(None),
    explain,
};

fn explain(
    history: &History<Register>,
    units: &causal::History,
    anomaly: Anomaly,
    violation: &Violation,
) -> Finding {
    let found = units.explain(violation);
    let completed = |unit: &u32| units.span(*unit).completed;
    let involved: Vec<u64> = found.units.iter().map(completed).collect();
    let is_involved = |txn: &TxnId| involved.contains(&history.txn(*txn).indices[1]);
    let txns: Vec<TxnId> = (0..history.txns.len() as TxnId)
        .filter(is_involved)
        .collect();
    let mut details = found.details;
    details["pattern"] = found.anomaly.into();
    details["transactions"] = txns.iter().map(|txn| history.txn_json(*txn)).collect();
    Finding {
        time: (found.wrong.iter().chain(found.units.last()))
            .filter_map(|unit| units.span(*unit).time)
            .max(),
        ..history.finding(anomaly, found.summary, &txns, details)
    }
    .with_title(found.title)
    .with_proof(&found.proof)
    .with_wrong(found.wrong.iter().map(completed))
}

/// The transactions in invocation order, which is also session order.
fn units(evidence: &Evidence<Register>) -> causal::History {
    let history = evidence.history;
    let (versions, version_of) = versions_of(history);
    let keys = history.keys.codes.iter();
    let keys = keys.map(|code| history.codes.value(*code)).collect();
    let values = versions.into_iter().map(|code| {
        let is_initial = code == history.initial;
        (!is_initial).then(|| history.codes.value(code))
    });
    let init = history.codes.value(history.initial);
    let mut recorder = Recorder::numbered(&init, keys, values);
    recorder.timeless = history.sessions_only;
    recorder.reserve(history.mops.len());
    let mut accesses: Vec<Access> = Vec::new();
    for (txn, row) in (0..).zip(&history.txns) {
        let numbers = history.numbers_of(txn);
        let mops = history.mops[numbers.clone()]
            .iter()
            .zip(&version_of[numbers]);
        let known = mops.filter(|(mop, _)| mop.kind != MopKind::Unknown);
        accesses.clear();
        accesses.extend(known.map(|(mop, version)| Access {
            key: mop.key,
            version: *version,
            is_write: mop.kind == MopKind::Write,
        }));
        let outcome = match row.outcome {
            Outcome::Ok => causal::Outcome::Committed,
            Outcome::Fail => causal::Outcome::Aborted,
            Outcome::Info => causal::Outcome::Indefinite,
        };
        // Without an invocation, the transaction's place in its session is unknown.
        if !row.invoked {
            recorder.end_session(row.process);
        }
        recorder.unit(row.process, history.span(txn), outcome, &accesses);
        if !row.invoked {
            recorder.end_session(row.process);
        }
    }
    recorder.finish()
}

/// Returns two tables: one maps versions to values, and the other maps micro-operations to
/// versions. Versions are numbered in history order, for memory locality.
pub(super) fn versions_of(history: &History<Register>) -> (Vec<Code>, Vec<u32>) {
    let mut versions: Vec<(u32, Code)> = Vec::new();
    // Most values occur under only one key, so `first` looks up a version by its value alone.
    // `others` holds the versions whose value first occurred under a different key.
    let mut first = CodeMap::default();
    let mut others: FxHashMap<(u32, Code), u32> = FxHashMap::default();
    let number = |mop: &Mop| {
        let (own, next) = ((mop.key, mop.value), versions.len() as u32);
        let version = match first.get(mop.value) {
            Some(known) if versions[known as usize] == own => known,
            Some(_) => *others.entry(own).or_insert(next),
            None => {
                first.insert(mop.value, next);
                next
            }
        };
        if version == next {
            versions.push(own);
        }
        version
    };
    let version_of = history.mops.iter().map(number).collect();
    (
        versions.into_iter().map(|(_, code)| code).collect(),
        version_of,
    )
}
