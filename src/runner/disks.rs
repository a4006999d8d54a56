//! Follows how nodes react to I/O errors and to damaged files, and does what an operator would.
//!
//! After an I/O error, a node may refuse updates until it is restarted. After damage, it may refuse
//! to run or to serve, and is then left out of the rest of the run. Its answers are still checked.
//! A node that has lost its disk is left out only if it refuses to run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::RunContext;
use super::worker::{Unserved, Worker};
use crate::faults::corrupt_file::own_files;
use crate::faults::disk_fault::Defects;
use crate::faults::testbed::{DiskReport, Files, Testbed};
use crate::faults::trigger::Event;
use crate::text::pattern::file_class;
use crate::topology::node::NodeId;

const POLL: Duration = Duration::from_millis(100);
/// How long after the end of a disk fault a node may take no updates before it is restarted.
const PATIENCE: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Reaction {
    WentOn,
    Exited,
    NeededRestart,
    RanWithDamage,
    RefusedToRun,
    RefusedToServe,
    RefusedEmptyDisk,
}

/// Files whose names differ only in numbers or random parts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FileClass {
    /// The node's role, if the target has roles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// A pattern for the files, relative to the data directory.
    pub files: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct DiskFacts {
    pub kept: BTreeSet<FileClass>,
    pub reactions: BTreeSet<(NodeId, Reaction)>,
    /// So many nodes refuse because of damage that the others need not serve.
    pub lacks_majority: bool,
    pub defects: Vec<(NodeId, Defects)>,
}

impl DiskFacts {
    /// Has only the disks for which the host has run out of something.
    pub(crate) fn of_failed_start(testbed: &dyn Testbed) -> DiskFacts {
        let of_node = |node| Some((node, testbed.files().ok()?.disk_report(node).defects));
        let mut defects = Vec::from_iter(testbed.topology().nodes().filter_map(of_node));
        defects.retain(|(_, it)| it.exhausted.is_some());
        DiskFacts {
            defects,
            ..DiskFacts::default()
        }
    }

    pub fn kinds_of_reaction(&self) -> BTreeSet<Reaction> {
        self.reactions.iter().map(|(_, it)| *it).collect()
    }
}

#[derive(Default)]
pub(super) struct Reactions {
    seen: Mutex<BTreeSet<(NodeId, Reaction)>>,
    /// For each node, the number of I/O errors to which its reaction is known.
    answered: Mutex<BTreeMap<NodeId, u64>>,
    /// The nodes with further errors, and when their disks worked again.
    awaited: Mutex<BTreeMap<NodeId, Instant>>,
}

impl RunContext {
    pub(super) fn files(&self) -> Option<&dyn Files> {
        self.testbed.as_ref()?.files().ok()
    }

    pub(super) fn disk_report(&self, node: NodeId) -> DiskReport {
        self.files()
            .map(|files| files.disk_report(node))
            .unwrap_or_default()
    }

    fn note_reaction(&self, node: NodeId, reaction: Reaction) {
        self.reactions.seen.lock().insert((node, reaction));
    }

    /// Whether the node has been left out because of damage.
    pub(super) fn is_out(&self, node: NodeId) -> bool {
        let seen = self.reactions.seen.lock();
        [
            Reaction::RefusedToRun,
            Reaction::RefusedToServe,
            Reaction::RefusedEmptyDisk,
        ]
        .iter()
        .any(|it| seen.contains(&(node, *it)))
    }

    /// The nodes that clients call, and that have not been left out.
    pub(super) fn servers(&self) -> Vec<NodeId> {
        self.topology
            .servers()
            .filter(|node| !self.is_out(*node))
            .collect()
    }

    pub(super) fn lacks_majority(&self) -> bool {
        let out = Vec::from_iter(self.topology.nodes().filter(|node| self.is_out(*node)));
        self.topology
            .groups()
            .iter()
            .any(|group| group.votes_of(&out) > group.minority())
    }

    /// For a node that does not serve. If its disk excuses that, leaves it out and returns true.
    pub(super) fn excuse_for_damage(&self, node: NodeId) -> bool {
        let report = self.disk_report(node);
        let reaction = match (report.is_damaged, report.has_refused_to_run) {
            (true, true) => Reaction::RefusedToRun,
            (true, false) => Reaction::RefusedToServe,
            (false, true) => Reaction::RefusedEmptyDisk,
            (false, false) => return false,
        };
        if let Some(files) = self.files() {
            files.leave_out(node);
        }
        self.note_reaction(node, reaction);
        true
    }

    /// Restarts each node that has taken no update since an I/O error, once `patience` has passed.
    pub(super) fn answer_io_errors(&self, patience: Duration) {
        for node in self.topology.nodes() {
            let report = self.disk_report(node);
            let is_answered = self.reactions.answered.lock().get(&node) == Some(&report.errors);
            if !report.has_failed || report.is_failing || is_answered {
                self.reactions.awaited.lock().remove(&node);
                continue;
            }
            let since = *self
                .reactions
                .awaited
                .lock()
                .entry(node)
                .or_insert_with(Instant::now);
            let since_ns = self.time_ns(since);
            let waited = since.elapsed();
            let restart = || self.files().is_some_and(|files| files.restart(node));
            let reaction = match self.answers.last_update_ns(node) {
                Some(ns) if ns >= since_ns => Some(Reaction::WentOn),
                // Nothing shows whether a node that takes no updates anyway has given up.
                None if !self.topology.servers().eq([node]) => continue,
                // An error in the last moment of the load leaves no time for an update.
                _ if waited >= patience && restart() => {
                    (waited >= POLL).then_some(Reaction::NeededRestart)
                }
                _ => continue,
            };
            reaction.inspect(|it| self.note_reaction(node, *it));
            self.reactions.answered.lock().insert(node, report.errors);
        }
    }
}

/// Answers I/O errors until the returned set is dropped.
pub(super) fn watch(context: &Arc<RunContext>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    let context = Arc::clone(context);
    // Faults that are fed to a run are not in its plan, but their devices are.
    if context.plan.needs().disks && context.files().is_some() {
        tasks.spawn(async move {
            loop {
                sleep(POLL).await;
                context.answer_io_errors(PATIENCE);
            }
        });
    }
    tasks
}

/// Gives each damaged or wiped node the recovery deadline, and leaves it out if it refuses.
pub(super) async fn leave_out_refusing(context: &Arc<RunContext>) {
    let damaged = context
        .topology
        .nodes()
        .filter(|node| context.disk_report(*node).may_refuse_to_run());
    join_all(damaged.map(|node| async move {
        let exits = async {
            while !context.disk_report(node).has_refused_to_run {
                sleep(POLL).await;
            }
        };
        let serves = tokio::select! {
            biased;
            () = exits => false,
            serves = serves(context, node) => serves,
        };
        if !serves {
            context.excuse_for_damage(node);
        }
    }))
    .await;
}

async fn serves(context: &Arc<RunContext>, node: NodeId) -> bool {
    let deadline = Instant::now() + context.plan.setting.recovery_deadline();
    if context.topology.servers().any(|server| server == node) {
        let declined = |why: &Unserved| matches!(why, Unserved::Declined(_));
        let mut prober = Worker::new(node, context);
        let served = prober
            .call_until(&context.workload.probe(), deadline, declined)
            .await;
        return served.err().is_none_or(|why| context.may_be_follower(&why));
    }
    while context.system.health(node).await.is_err() {
        if Instant::now() >= deadline {
            return false;
        }
        sleep(POLL).await;
    }
    true
}

pub(super) fn facts(context: &RunContext) -> DiskFacts {
    let mut defects = Vec::new();
    for node in context.topology.nodes() {
        let report = context.disk_report(node);
        if report.has_exited_after_error {
            context.note_reaction(node, Reaction::Exited);
        }
        if report.is_damaged && !context.is_out(node) {
            context.note_reaction(node, Reaction::RanWithDamage);
        }
        if report.defects != Defects::default() {
            defects.push((node, report.defects));
        }
    }
    let lacks_majority = context.lacks_majority();
    DiskFacts {
        reactions: context.reactions.seen.lock().clone(),
        lacks_majority,
        defects,
        kept: kept_files(context),
    }
}

fn kept_files(context: &RunContext) -> BTreeSet<FileClass> {
    let mut kept = BTreeSet::new();
    // A container has many files, so only a run that watches all of them lists them.
    let mut triggers = context.plan.faults.iter().flat_map(|it| &it.when);
    let watches_all = triggers.any(|it| matches!(&it.event, Event::File(it) if it.pattern == "*"));
    let Some(files) = context.files().filter(|_| watches_all) else {
        return kept;
    };
    for node in context.topology.nodes() {
        let role = context.topology.role_of(node);
        let own = own_files(files, node).unwrap_or_default();
        kept.extend(own.iter().map(|it| FileClass {
            role: role.map(|it| it.name.clone()),
            files: file_class(&it.name),
        }));
    }
    kept
}
