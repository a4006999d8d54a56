//! Decides whether the store served when it had to, and whether anything else may be to blame.

use super::{Cause, Part, VerdictInputs};
use crate::plan::Setting;
use crate::runner::{RunFacts, Unserved};
use crate::topology::Topology;

/// Lists everything that the store did wrong by itself. These problems do not depend on time.
pub fn failures(findings: &VerdictInputs<'_>) -> Part {
    let malformed = findings.facts.and_then(|facts| facts.malformed.as_ref());
    let malformed = malformed.map(|malformed| match malformed.count - 1 {
        0 => malformed.first.clone(),
        more => format!("{} ({more} more replies were malformed)", malformed.first),
    });
    let mut part = Part::default();
    part.add(Cause::Crashed, findings.crashes.iter().cloned());
    part.add(Cause::Malformed, malformed);
    let unprovoked = findings.facts.and_then(|it| it.unprovoked.as_ref());
    let erred =
        unprovoked.map(|it| format!("`{}` failed although no fault had begun: {}", it.f, it.why));
    part.add(Cause::Erred, erred);
    part
}

/// Adds the deadlines that the store missed.
pub fn add_missed_deadlines(part: &mut Part, findings: &VerdictInputs<'_>) {
    let Some(facts) = findings.facts else { return };
    let by_store = unserved(findings).filter(|(by_client, _)| !by_client);
    part.add(Cause::SetupFailed, facts.setup_failed.clone());
    part.add(Cause::NotRecovered, by_store.map(|(_, problem)| problem));
    part.add(Cause::Unsettled, facts.unsettled.clone());
}

/// Lists the failed recovery probes, final reads and final updates. Each entry says whether the
/// client is to blame. A client is blamed if it exited although the run had no faults and no
/// crashes.
pub fn unserved<'a>(
    findings: &VerdictInputs<'a>,
) -> impl Iterator<Item = (bool, String)> + use<'a> {
    let facts = findings.facts.into_iter();
    let untouched = findings.crashes.is_empty() && facts.clone().all(|f| f.faults.is_empty());
    let topology = findings.setting.map(Setting::topology).unwrap_or_default();
    let failed = facts.flat_map(move |facts| failed_calls(facts, &topology));
    failed.map(move |(what, why)| {
        let by_client = untouched && matches!(why, Unserved::ClientEnded(_));
        (by_client, format!("{what}: {}", why.reason()))
    })
}

fn failed_calls<'a>(facts: &'a RunFacts, topology: &Topology) -> Vec<(String, &'a Unserved)> {
    const IN_TIME: &str = "within --recovery-deadline after the load ended";
    let silent = facts.recovery.iter().filter_map(|(node, served)| {
        let what = format!("{} did not serve again {IN_TIME}", topology.name(*node));
        served.as_ref().err().map(|why| (what, why))
    });
    let reads = facts.final_reads_missing.iter();
    let reads = reads.map(|(read, why)| (format!("no answer to the final {read}"), why));
    let updates = facts.updates_refused.iter().filter(|it| !it.may_be_right);
    let updates = updates.map(|refused| {
        let (f, node) = (refused.f, topology.name(refused.node));
        let what = format!("no `{f}` through {node} succeeded {IN_TIME}");
        (what, &refused.why)
    });
    let sequel = facts.sequel.iter().flat_map(|it| &it.failure);
    let sequel = sequel.map(|(what, why)| {
        (
            format!("the store had recovered, but then {what} failed"),
            why,
        )
    });
    silent.chain(reads).chain(sequel).chain(updates).collect()
}
