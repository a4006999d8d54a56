//! Combines the per-key outcomes into one verdict.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::check::report::{Report, Validity};
use crate::check::words;
use crate::history::plural::counted;
use crate::linearizable::calls::CallLog;
use crate::linearizable::outcome::{SearchResult, Unfinished, Verdict};

/// The maximum number of keys listed in a report's figures.
const KEYS_LISTED_MAX: usize = 100;

/// Sets the report's figures and validity. `outcomes` is in key order.
pub(crate) fn conclude(history: &dyn CallLog, outcomes: &[SearchResult], report: &mut Report) {
    let name = |key: u32| words::json(history.key(key));
    let mut methods: BTreeMap<&'static str, u64> = BTreeMap::new();
    let mut invalid: Vec<u32> = Vec::new();
    let mut unknown: Vec<&Unfinished> = Vec::new();
    for outcome in outcomes {
        *methods.entry(outcome.method).or_default() += 1;
        match &outcome.verdict {
            Verdict::Invalid(_) => invalid.push(outcome.key),
            Verdict::Unknown(unfinished) => unknown.push(unfinished),
            Verdict::Valid(_) => {}
        }
    }
    for (method, count) in methods {
        report.figure(&format!("keys_by_{}", method.replace('-', "_")), count);
    }
    let visited: usize = outcomes.iter().map(|outcome| outcome.visited).sum();
    report.figure("configurations", visited);
    let valid = outcomes.len() - invalid.len() - unknown.len();
    report.figure("keys_valid", valid);
    report.figure("keys_invalid", invalid.len());
    report.figure("keys_unknown", unknown.len());
    if !invalid.is_empty() {
        report.validity = Validity::Invalid;
        let named = invalid.iter().take(KEYS_LISTED_MAX);
        let names: Vec<Json> = named.map(|key| name(*key)).collect();
        report.figure("invalid_keys", names);
    }
    if let Some(first) = unknown.first() {
        let listed = unknown.iter().take(KEYS_LISTED_MAX);
        let listed: Vec<Json> = listed.map(|key| key.details.clone()).collect();
        report.figure("unknown_keys", listed);
        let (count, keys) = (unknown.len(), counted(outcomes.len(), "key"));
        report.doubt(format!("{count} of {keys} undecided; {}", first.reason));
    }
}
