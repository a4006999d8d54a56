//! Shows that the healed store still accepts every kind of update.
//!
//! One node must accept them, because the others may be replicas. If all nodes accepted updates
//! before the first fault, all must do so again. The updates come last, so that they can neither
//! hide a loss from the final reads nor make a lagging node look wrong.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use faultbench_workloads::Call;
use faultbench_workloads::custom::as_final_updates;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::recovery::IN_TIME;
use super::sequel::reads_back;
use super::steps::StepOutcome;
use super::worker::Worker;
use super::{RunContext, RunFacts, Unserved, final_reads, read_back};
use crate::text::names::{self, Name};
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How often a declined call is made in one round. Its node may not have the previous update yet.
const TRIES_PER_ROUND: usize = 3;
/// After this many rounds, we give up on a declined call that may never succeed.
const DECLINED_ROUNDS_MAX: usize = 12;
/// The number of calls that a generator program supplies for one round.
const GENERATED_PER_ROUND: usize = 32;
const GENERATED_ROUNDS: usize = 32;

/// An update that a node did not accept.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RefusedUpdate {
    pub node: NodeId,
    #[serde(deserialize_with = "names::deserialize")]
    pub f: Name,
    pub why: Unserved,
    /// The call was declined, and the store may be right to do so: the function has never
    /// succeeded, or its precondition is unknown.
    pub may_be_right: bool,
}

/// What the clients of all nodes share.
struct Updating {
    context: Arc<RunContext>,
    /// No call of the load has reached this number.
    planned: u64,
    /// The calls that follow the plan's, if a program generates the workload.
    generated: Option<Vec<Call>>,
    deadline: Instant,
    has_one_accepted: AtomicBool,
}

pub(super) async fn make(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    issued: u64,
) -> StepOutcome {
    let accepted = until_accepted(context, facts).await;
    let is_accepted = accepted == StepOutcome::Done && facts.updates_declined.is_empty();
    if !is_accepted || context.lacks_majority() {
        return accepted;
    }
    // A replica that has stopped to follow may have missed no earlier write.
    if context.plan.setting.eventual().is_some() {
        let read = final_reads::make(context, &reads(context, facts), facts).await;
        context.recorder.mark_calls_final(false);
        if read != StepOutcome::Done {
            return read;
        }
    }
    let repeated = super::unanswered::repeat(context, facts).await;
    if repeated != StepOutcome::Done || !context.system.may_lose_writes() {
        return repeated;
    }
    let unused = facts.calls_planned + 1 + context.update_rounds.load(Ordering::Relaxed);
    read_back::make(context, issued, unused).await
}

/// The reads of all final updates so far.
pub(super) fn reads(context: &RunContext, facts: &RunFacts) -> Vec<Call> {
    let first = facts.calls_planned + 1;
    let rounds = first..first + context.update_rounds.load(Ordering::Relaxed);
    let updates = Vec::from_iter(rounds.flat_map(|n| context.workload.final_updates(n)));
    reads_back(updates.iter(), &[])
}

/// Makes each kind of update. No two calls of this function use the same values.
pub(super) async fn until_accepted(context: &Arc<RunContext>, facts: &mut RunFacts) -> StepOutcome {
    let planned = facts.calls_planned;
    let generated = match generated(context, planned).await {
        Ok(calls) => calls,
        Err(why) => {
            // A program need not have more operations than the plan takes.
            let reason = format!("the generator gave no operations for them: {why}");
            return StepOutcome::Inconclusive { reason };
        }
    };
    let updating = Arc::new(Updating {
        generated,
        context: Arc::clone(context),
        planned,
        deadline: Instant::now() + context.plan.setting.recovery_deadline(),
        has_one_accepted: AtomicBool::new(false),
    });
    let mut clients = JoinSet::new();
    for node in context.servers() {
        let updating = Arc::clone(&updating);
        clients.spawn(async move { updating.update_node(node).await.err() });
    }
    let mut refused: Vec<_> = clients.join_all().await.into_iter().flatten().collect();
    refused.retain(|refused| {
        !updating.is_excused(refused) && !context.excuse_for_damage(refused.node)
    });
    if context.lacks_majority() {
        refused.clear();
    }
    sort_few(&mut refused, |refused| refused.node);
    (facts.updates_declined, refused) = refused.into_iter().partition(|it| it.may_be_right);
    StepOutcome::of(refused.iter().map(|it| {
        let node = context.topology.name(it.node);
        it.why
            .as_problem(&format!("no `{}` through {node} succeeded {IN_TIME}", it.f))
    }))
}

/// `None` unless a program generates the workload.
async fn generated(context: &Arc<RunContext>, planned: u64) -> Result<Option<Vec<Call>>, String> {
    let custom = context.plan.setting.custom_workload.as_ref();
    if custom.is_none_or(|it| it.generator.is_none()) {
        return Ok(None);
    }
    let (context, more) = (Arc::clone(context), GENERATED_PER_ROUND * GENERATED_ROUNDS);
    let generate = move || context.plan.setting.generated(planned + more as u64);
    let calls = tokio::task::spawn_blocking(generate)
        .await
        .map_err(|it| it.to_string())?;
    let calls = calls.map_err(|it| it.to_string())?;
    Ok(calls.map(|mut it| it.split_off(planned as usize)))
}

impl Updating {
    fn next_round(&self) -> Vec<Call> {
        let (round, workload) = (
            self.context.update_rounds.fetch_add(1, Ordering::Relaxed),
            &self.context.workload,
        );
        let Some(generated) = &self.generated else {
            return workload.final_updates(self.planned + 1 + round);
        };
        let calls = generated.chunks(GENERATED_PER_ROUND).nth(round as usize);
        as_final_updates(calls.unwrap_or_default().to_vec(), &workload.final_reads(0))
    }

    fn is_excused(&self, refused: &RefusedUpdate) -> bool {
        let context = &self.context;
        let may_be_replica = !context.answers.all_took_updates() || refused.may_be_right;
        self.has_one_accepted.load(Ordering::Relaxed)
            && (may_be_replica || context.may_be_follower(&refused.why))
    }

    async fn update_node(&self, node: NodeId) -> Result<(), RefusedUpdate> {
        let mut worker = Worker::new(node, &self.context);
        let (mut declined, mut last) = (0, None);
        loop {
            let calls = self.next_round();
            if calls.is_empty() {
                return last.map_or(Ok(()), Err);
            }
            let Err((call, why)) = self.round(&mut worker, &calls).await else {
                self.has_one_accepted.store(true, Ordering::Relaxed);
                return Ok(());
            };
            let is_unproven = is_custom(call) || !self.context.answers.has_succeeded(call.f());
            let refused = RefusedUpdate {
                may_be_right: matches!(why, Unserved::Declined(_)) && is_unproven,
                why: worker.with_client_errors(why),
                f: call.f(),
                node,
            };
            declined += usize::from(refused.may_be_right);
            let is_late = Instant::now() >= self.deadline || self.context.recorder.has_failed();
            if is_late || declined == DECLINED_ROUNDS_MAX || self.is_excused(&refused) {
                return Err(refused);
            }
            last = Some(refused);
            // A client holds at most one lock.
            if worker.holds_a_lock() {
                worker = Worker::new(node, &self.context);
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Makes the calls in order, and returns the first that fails. The preconditions of a custom
    /// workload are unknown, so its calls may be declined as long as one of them succeeds.
    async fn round<'a>(
        &self,
        worker: &mut Worker,
        calls: &'a [Call],
    ) -> Result<(), (&'a Call, Unserved)> {
        let (mut published, mut declined, mut succeeded) = (None, None, false);
        for call in calls {
            let owed = published.filter(|element| call.covers(*element));
            match self.update(worker, call, owed).await {
                Ok(()) => succeeded = true,
                Err(Unserved::Unsupported(_)) => {}
                Err(why @ Unserved::Declined(_)) if is_custom(call) => declined = Some((call, why)),
                Err(why) => return Err((call, why)),
            }
            published = call.publishes().or(published);
        }
        declined.filter(|_| !succeeded).map_or(Ok(()), Err)
    }

    /// Makes one call. A read of a stream is repeated until it delivers the `owed` element.
    async fn update(
        &self,
        worker: &mut Worker,
        call: &Call,
        owed: Option<(i64, i64)>,
    ) -> Result<(), Unserved> {
        let mut tries = 0;
        loop {
            tries += 1;
            match (worker.read(call).await, owed) {
                (Ok(shown), Some(owed)) if !shown.contains(&owed) => {
                    if Instant::now() >= self.deadline {
                        let why = "it never delivered an acknowledged update";
                        return Err(Unserved::Unavailable(why.to_owned()));
                    }
                }
                (Err(Unserved::Declined(_)), _) if tries < TRIES_PER_ROUND && !is_custom(call) => {}
                (result, _) => return result.map(drop),
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

fn is_custom(call: &Call) -> bool {
    matches!(call, Call::Custom { .. })
}
