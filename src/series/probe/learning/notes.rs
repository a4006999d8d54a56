//! What a survey has shown that no line of the target file can mend.

use std::collections::BTreeSet;

use faultbench_workloads::Outcome;

use super::evidence::{Evidence, is_shown};
use super::forms::Heard;
use crate::targets::description::{ClientKind, Description};
use crate::targets::survey::{Effect, Sample, Try};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// Says which node leads, if the others refuse.
pub(super) fn roles(
    evidence: &Evidence<'_>,
    samples: &[Sample],
    nodes: &Topology,
) -> Option<String> {
    let refusing = |is_read: bool| {
        let own = evidence
            .refusals
            .iter()
            .filter(|refusal| refusal.heard.is_read() == is_read);
        Vec::from_iter(BTreeSet::from_iter(
            own.map(|refusal| refusal.heard.sample.node),
        ))
    };
    let followers = refusing(false);
    let takes_writes = |write: &&Sample| {
        write.is_after_election && !followers.contains(&write.node) && is_shown(write, samples)
    };
    let leader = samples.iter().rfind(takes_writes)?.node;
    let refused = if refusing(true).is_empty() { "writes" } else { "writes and reads" };
    if followers.is_empty() {
        return None;
    }
    let (leader, followers) = (nodes.name(leader), nodes.names(&followers));
    Some(format!(
        "{leader} leads; {refused} are refused by {followers}"
    ))
}

/// For a store that has never shown a write.
pub(super) fn nothing_shown(
    target: &Description,
    samples: &[Sample],
    nodes: &Topology,
) -> Vec<String> {
    let mut notes = Vec::new();
    let mut seen = BTreeSet::new();
    for node in nodes.servers() {
        for f in ["write", "read"] {
            let last = samples
                .iter()
                .rfind(|sample| sample.node == node && sample.call.f() == f);
            let Some(last) = last else {
                continue;
            };
            let said = said(last);
            if seen.insert((f, said.replace(|letter: char| letter.is_ascii_digit(), ""))) {
                notes.push(format!("`{f}` through {}: {said}", nodes.name(node)));
            }
        }
    }
    let quoting = match target.client {
        ClientKind::Http(_) => {
            "; if the store takes strings, write \"{key}\" and \"{value}\" in quotes"
        }
        _ => "",
    };
    let advice = format!(
        "no read showed a write within --recovery-deadline. Check the requests{quoting}. If the \
         nodes need a command to form a cluster, add it as `setup`"
    );
    notes.insert(0, advice);
    notes
}

/// The updates other than writes that should have had an effect, and had none.
pub(super) fn wrong_requests(tries: &[Try]) -> impl Iterator<Item = String> {
    let wrong = tries.iter().filter(|own| own.effect == Effect::Missing);
    wrong.map(|Try { sample, .. }| {
        format!(
            "a `{}` that should have succeeded had no effect ({}). Check its request. A body of just \
             {{value}} is JSON, so the store may have kept the quotes of a string",
            sample.call.f(),
            said(sample)
        )
    })
}

fn said(sample: &Sample) -> String {
    match (&sample.response, &sample.outcome) {
        (Some(response), _) => response.to_string(),
        (None, Outcome::Ok(_)) => "it succeeded".to_owned(),
        (None, Outcome::Fail(failure)) => failure.reason().to_owned(),
        (None, Outcome::Info(why) | Outcome::Malformed(why))
        | (None, Outcome::ClientEnded(why) | Outcome::ClientBroken(why)) => why.clone(),
    }
}

/// The acknowledged writes and the reads that look like a loss. No rule is learned from them.
pub(super) fn losses(evidence: &Evidence<'_>, samples: &[Sample], nodes: &Topology) -> Vec<String> {
    let mut notes = Vec::new();
    let is_lost =
        |write: &&Heard<'_>| write.sample.is_after_election && !is_shown(write.sample, samples);
    if let Some(write) = evidence.acknowledged.iter().find(is_lost) {
        notes.push(format!(
            "{} acknowledged a write that no read showed ({}). If that response is a refusal, \
             describe it in `responses.not-leader`. If the store ignores repeated request ids, \
             send {{client}} and {{seq}}",
            nodes.name(write.sample.node),
            write.response
        ));
    }
    let shows_nothing = |node: &NodeId| {
        let mut reads = evidence.values.iter().map(|(read, _)| read.sample.node);
        let mut refusals = evidence.refusals.iter().map(|refusal| refusal.heard);
        !reads.any(|own| own == *node)
            && !refusals.any(|heard| heard.is_read() && heard.sample.node == *node)
    };
    let is_read = |sample: &&Sample| sample.call.is_read() && sample.response.is_some();
    if let Some(node) = nodes.servers().find(shows_nothing)
        && let Some(read) = samples
            .iter()
            .filter(is_read)
            .rfind(|read| read.node == node)
        && !evidence.values.is_empty()
    {
        notes.push(format!(
            "{} showed no write ({}). If its reads may lag, write `stale-reads = true`. If that \
             response is a refusal, the store must word it differently from a missing key",
            nodes.name(node),
            said(read)
        ));
    }
    notes
}
