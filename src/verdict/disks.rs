//! What the disks add to a verdict: how nodes reacted to their faults, and whether a virtual disk
//! may be to blame for a failure.

use std::collections::BTreeMap;

use crate::faults::crash_states;
use crate::plan::Setting;
use crate::runner::RunFacts;
use crate::runner::disks::Reaction;
use crate::runner::faults::FaultRecord;
use crate::text::names::joined;
use crate::topology::Topology;

/// Why a failure may not be the store's, if a disk gives a reason.
///
/// A call that a disk refused is an error like any other, so it excuses no wrong answer.
pub fn doubt(facts: &RunFacts, topology: &Topology, is_violation: bool) -> Option<String> {
    facts.disks.defects.iter().find_map(|(node, defects)| {
        let mut discarded = facts.faults.iter().flat_map(|fault| &fault.discarded);
        let has_lost = discarded.any(|it| it.node == *node);
        let disk = format!("the virtual disk of {}", topology.name(*node));
        if let Some(failed) = &defects.failed {
            Some(format!("{disk} failed by itself in {failed}. Check the host's free space and limits"))
        } else if defects.misses_syncs && has_lost {
            Some(format!(
                "{disk} lost data that `sync` or `syncfs` may have saved, and this host does not let \
                 faultbench see those system calls. `faultbench doctor` says how to allow that"
            ))
        } else {
            let refused = defects.refused.as_ref().filter(|_| !is_violation)?;
            Some(format!("{disk} refused `{refused}`, which ext4 supports. Try without disk faults"))
        }
    })
}

/// What the last power cut took from the first node that did not recover, with a leading full stop.
pub fn last_loss(facts: &RunFacts, topology: &Topology) -> String {
    let discarded = facts.faults.iter().flat_map(|fault| &fault.discarded);
    let mut failed = facts.recovery.iter().filter(|(_, served)| served.is_err());
    let loss = failed.find_map(|(node, _)| discarded.clone().rfind(|it| it.node == *node));
    loss.map_or(String::new(), |loss| {
        format!(
            ". On {}, the last power cut had discarded {loss}.{}",
            topology.name(loss.node),
            loss.where_in_words()
        )
        .trim_end_matches('.')
        .to_owned()
    })
}

/// Whether a run with these faults has recorded the disks of several nodes.
pub(super) fn records_a_cluster(setting: &Setting, faults: &[FaultRecord]) -> bool {
    setting.nodes > 1
        && faults
            .iter()
            .any(|it| it.family == crash_states::FAMILY.name)
}

/// The restart in a sequel is none of the run's faults, but can be what a violation needs.
pub fn sequel(setting: &Setting, facts: &RunFacts, shown_ns: Option<i64>) -> &'static str {
    if facts.restarted_ns().is_none_or(|it| Some(it) >= shown_ns) {
        ""
    } else if records_a_cluster(setting, &facts.faults) {
        ". It showed after all nodes were killed and started again, at the end of the recording"
    } else if facts.sequel.as_ref().is_some_and(|it| it.has_killed_all) {
        ". It showed after the nodes were started again, at the end of the run"
    } else {
        ". It showed after one more restart, in the post-recovery check"
    }
}

/// The sentences about a crash state that has failed, with a leading full stop.
pub fn crash_states(facts: &RunFacts) -> String {
    let account = facts
        .crash_states
        .as_ref()
        .and_then(|it| it.account.as_ref());
    account.map_or(String::new(), |it| {
        format!(". {}", it.trim_end_matches('.'))
    })
}

/// The sentences that say how nodes reacted, each with a leading full stop.
pub fn reactions(facts: &RunFacts, topology: &Topology) -> String {
    let mut nodes = BTreeMap::<Reaction, Vec<String>>::new();
    for (node, reaction) in &facts.disks.reactions {
        nodes
            .entry(*reaction)
            .or_default()
            .push(topology.name(*node));
    }
    let mut text = String::new();
    for (reaction, nodes) in nodes {
        let nodes = joined(&Vec::from_iter(nodes.iter().map(String::as_str))).unwrap_or_default();
        let error = "After an I/O error";
        let damage = "With damaged files";
        text += &match reaction {
            Reaction::WentOn => format!(". {error}, {nodes} went on taking updates"),
            Reaction::Exited => format!(". {error}, {nodes} exited and had to be restarted"),
            Reaction::NeededRestart => {
                format!(". {error}, {nodes} took no updates until a restart")
            }
            Reaction::RanWithDamage => format!(". {damage}, {nodes} went on running"),
            Reaction::RefusedToRun => format!(". {damage}, {nodes} refused to run"),
            Reaction::RefusedEmptyDisk => format!(". With an empty disk, {nodes} refused to run"),
            Reaction::RefusedToServe => format!(". {damage}, {nodes} refused to serve"),
        };
    }
    if facts.disks.lacks_majority {
        text += ", which left no majority that had to serve";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::disk_fault::Defects;
    use crate::topology::node::NodeId;

    #[test]
    fn only_a_failure_of_the_disk_casts_doubt_on_a_wrong_answer() {
        let doubts = |defects| {
            let mut facts = RunFacts::default();
            facts.disks.defects.push((NodeId(0), defects));
            [false, true]
                .map(|is_violation| doubt(&facts, &Topology::of(1), is_violation).is_some())
        };
        let call = Some("call".to_owned());
        assert_eq!(
            doubts(Defects {
                failed: call.clone(),
                ..Defects::default()
            }),
            [true, true]
        );
        assert_eq!(
            doubts(Defects {
                refused: call,
                ..Defects::default()
            }),
            [true, false]
        );
        assert_eq!(
            doubts(Defects {
                misses_syncs: true,
                ..Defects::default()
            }),
            [false, false]
        );
    }
}
