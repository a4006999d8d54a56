//! Faults that a target file defines with commands. A fault counts as observed only if the output
//! of its `evidence` command changes, and as healed only if that output changes again.
//!
//! Maintenance is scheduled like such a fault. It has one command, whose success is the evidence.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::effects::{Data, Effects, Links, Members, Process};
use super::evidence::{Evidence, Injected, Injection};
use super::selector::SelectedNodes;
use super::task::{FaultEnd, FaultTask, of_tasks};
use super::testbed::{FaultStep, Testbed};
use super::{Family, Mode, Scope, Strength, blocking};
use crate::text::names::{self, Name};
use crate::text::shell::excerpt;
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The faults that were built in before targets could define any. Never add to these: some target
/// file may already use the name.
const RESERVED: &str = "partition kill pause power strict-power disk cpu memory restart \
    rolling-restart upgrade config-drift replace shrink grow lose-disk corrupt-file clock delay \
    loss duplicate reorder corrupt tamper rate mtu reset hold";

/// faultbench cannot see what the commands do, so it expects the store to keep running and to keep
/// its data. A caveat in the target file can say otherwise.
pub(crate) const EFFECTS: Effects = Effects {
    process: Process::Runs,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[],
    device: None,
    follow_up: None,
};

/// Whether a target file defines this family.
pub(super) fn is_own(family: &Family) -> bool {
    let mut modes = family.modes.iter();
    modes.all(|it| matches!(it.strength, Strength::Commands))
}

/// Whether a target's own fault or maintenance cannot have this name.
pub(crate) fn is_reserved(name: &str) -> bool {
    RESERVED.split(' ').any(|it| it == name)
}

/// Whether a built-in fault has this name, unless the target has its own. In a plan, the bare name
/// means the target's, so the built-in actions must all have a mode or a strength.
pub(crate) fn yields(name: &str) -> bool {
    !is_reserved(name) && super::families().any(|it| it.name == name)
}

/// Returns the family for a custom fault's name. The fault's commands are not part of the family;
/// they are looked up in the target file at run time.
pub(super) fn family(name: &str) -> &'static Family {
    const MODES: &[Mode] = &[Mode::unnamed(Strength::Commands)];
    static FAMILIES: Mutex<Vec<&Family>> = Mutex::new(Vec::new());
    let mut families = FAMILIES.lock();
    if let Some(family) = families.iter().find(|family| family.name == name) {
        return family;
    }
    let family = &*Box::leak(Box::new(Family {
        name: names::intern(name),
        about: "defined in the target file",
        strikes: Scope::Nodes,
        modes: MODES,
        bearable: false,
        usual: &["one"],
    }));
    families.push(family);
    family
}

#[derive(Debug)]
pub(super) struct Commands(pub &'static Family);

impl std::fmt::Display for Commands {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0.name)
    }
}

impl super::Action for Commands {
    fn family(&self) -> &'static Family {
        self.0
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let mut begun = Vec::new();
        let start = |&node: &NodeId| {
            let (sender, heard) = oneshot::channel();
            begun.push(heard);
            FaultTask::begin(|end| run(Arc::clone(testbed), self.0.name, node, sender, end))
        };
        let what = format!("{self} {}", selected.nodes_in_words);
        let tasks = of_tasks(what, selected.nodes.iter().map(start).collect());
        Ok(Box::new(Running { tasks, begun }))
    }
}

struct Running {
    tasks: Box<dyn Injected>,
    /// A task that cannot begin drops its sender.
    begun: Vec<oneshot::Receiver<()>>,
}

impl Injected for Running {
    fn what(&self) -> String {
        self.tasks.what()
    }

    fn takes_effect(&mut self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            join_all(self.begun.drain(..))
                .await
                .iter()
                .any(Result::is_ok)
        })
    }

    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        self.tasks.heal()
    }
}

async fn run(
    testbed: Arc<dyn Testbed>,
    fault: Name,
    node: NodeId,
    begun: oneshot::Sender<()>,
    mut end: FaultEnd,
) -> Evidence {
    let name = testbed.name(node);
    let step = async |step| {
        testbed
            .custom_faults()?
            .run_fault_step(fault, step, node)
            .await
    };
    if testbed
        .custom_faults()
        .is_ok_and(|it| it.is_maintenance(fault))
    {
        let _ = begun.send(());
        return maintain(&*testbed, node, step(FaultStep::Begin)).await;
    }
    let before = match step(FaultStep::Evidence).await {
        Ok(before) => before,
        Err(why) => {
            return Evidence::Skipped {
                reason: format!("before the fault, `evidence` {why}"),
            };
        }
    };
    if step(FaultStep::Evidence)
        .await
        .is_ok_and(|again| again != before)
    {
        let reason = format!("the output of `evidence` on {name} changes even without the fault");
        return Evidence::Skipped { reason };
    }
    if let Err(why) = step(FaultStep::Begin).await {
        // Undo any partial work. Ignore errors, because there may be nothing to undo.
        let _ = step(FaultStep::End).await;
        return Evidence::indeterminate(format!("`begin` {why}"));
    }
    let mut after = step(FaultStep::Evidence).await;
    let _ = begun.send(());
    while end.sleep(RETRY_PAUSE).await {
        if !after.as_ref().is_ok_and(|after| *after != before) {
            after = step(FaultStep::Evidence).await;
        }
    }
    let faulty = after.as_ref().ok().filter(|after| **after != before);
    if let Err(reason) = undo(&*testbed, fault, node, faulty.map(String::as_str)).await {
        return Evidence::Unhealed { reason };
    }
    let from = excerpt(&before);
    match after {
        Ok(after) if after != before => {
            Evidence::installed(format!("{name} changed from {from} to {}", excerpt(&after)))
        }
        Ok(_) => Evidence::indeterminate(format!(
            "`evidence` printed {from} on {name} both before and after `begin`"
        )),
        Err(why) => Evidence::indeterminate(format!("`evidence` {why}")),
    }
}

async fn maintain(
    testbed: &dyn Testbed,
    node: NodeId,
    work: impl Future<Output = Result<String, String>>,
) -> Evidence {
    let name = testbed.name(node);
    let is_down = || {
        let running = blocking(|| testbed.restarts()?.commands(node));
        running.is_ok_and(|running| running.is_empty())
    };
    if is_down() {
        return Evidence::indeterminate(format!("{name} was down"));
    }
    match work.await {
        Ok(done) => Evidence::installed(format!("{name} finished, reporting {}", excerpt(&done))),
        Err(_) if is_down() => {
            Evidence::indeterminate(format!("{name} went down before it finished"))
        }
        Err(why) => Evidence::indeterminate(format!("it {why}")),
    }
}

/// Runs `end` until it succeeds, then waits until `evidence` no longer prints `faulty`.
async fn undo(
    testbed: &dyn Testbed,
    fault: Name,
    node: NodeId,
    faulty: Option<&str>,
) -> Result<(), String> {
    let (faults, name) = (testbed.custom_faults()?, testbed.name(node));
    let deadline = Instant::now() + testbed.recovery_deadline();
    let retry = async |problem: String| {
        if Instant::now() >= deadline {
            return Err(problem);
        }
        sleep(RETRY_PAUSE).await;
        Ok(())
    };
    while let Err(why) = faults.run_fault_step(fault, FaultStep::End, node).await {
        retry(format!("`end` {why}")).await?;
    }
    let Some(faulty) = faulty.filter(|_| faults.shows_its_end(fault)) else {
        return Ok(());
    };
    loop {
        let problem = match faults
            .run_fault_step(fault, FaultStep::Evidence, node)
            .await
        {
            Ok(now) if now != faulty => return Ok(()),
            Ok(now) => format!(
                "`evidence` still printed {} on {name} after `end`; correct `end`, or set \
                 `evidence-stays = true` if this output never changes back",
                excerpt(&now)
            ),
            Err(why) => format!("after `end`, `evidence` {why}"),
        };
        retry(problem).await?;
    }
}
