//! Shows that the healed store still accepts every kind of update.
//!
//! One node must accept them, because the others may be replicas. If all nodes accepted updates
//! before the first fault, all must do so again.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use faultbench_workloads::Call;
use faultbench_workloads::custom::as_final_updates;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::runner::recovery::IN_TIME;
use crate::runner::steps::StepOutcome;
use crate::runner::worker::Worker;
use crate::runner::{RunContext, RunFacts, Unserved};
use crate::text::names::{self, Name};
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How often a declined call is made in one round. Its node may not have the previous update yet.
const TRIES_PER_ROUND: usize = 3;
/// After this many rounds, we give up on a declined call that may never succeed.
const DECLINED_ROUNDS_MAX: usize = 12;
/// A store that answers every write like this does serve, although it promises nothing.
const ACCEPTED: &str = "202 Accepted";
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

/// Supplies rounds of updates, of which no two use the same values.
pub(super) struct Rounds {
    pub context: Arc<RunContext>,
    /// No call of the load has reached this number.
    planned: u64,
    /// The calls that follow the plan's, if a program generates the workload.
    generated: Result<Option<Vec<Call>>, String>,
    taken: AtomicU64,
}

/// What the clients of all nodes share.
struct Updating<'a> {
    rounds: &'a Rounds,
    deadline: Instant,
    /// The node that was the first to accept a round.
    accepted_by: OnceLock<NodeId>,
}

/// Makes each kind of update. Also returns a node that has accepted them.
pub(super) async fn until_accepted(
    rounds: &Rounds,
    facts: &mut RunFacts,
) -> (StepOutcome, Option<NodeId>) {
    let context = &rounds.context;
    if let Err(why) = &rounds.generated {
        // A program need not have more operations than the plan takes.
        let reason = format!("the generator gave no operations for them: {why}");
        return (StepOutcome::Inconclusive { reason }, None);
    }
    let updating = Updating {
        rounds,
        deadline: Instant::now() + context.plan.setting.recovery_deadline(),
        accepted_by: OnceLock::new(),
    };
    let clients = context.servers().into_iter();
    let updated = join_all(clients.map(|node| updating.update_node(node))).await;
    let mut refused = Vec::from_iter(updated.into_iter().filter_map(Result::err));
    refused.retain(|refused| {
        !updating.is_excused(refused) && !context.excuse_for_damage(refused.node)
    });
    if context.lacks_majority() || context.stop.is_requested() {
        refused.clear();
    }
    (facts.updates_declined, refused) = refused.into_iter().partition(|it| it.may_be_right);
    let outcome = StepOutcome::of(refused.iter().map(|it| {
        let node = context.topology.name(it.node);
        it.why
            .as_problem(&format!("no `{}` through {node} succeeded {IN_TIME}", it.f))
    }));
    (outcome, updating.accepted_by.into_inner())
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

impl Updating<'_> {
    fn is_excused(&self, refused: &RefusedUpdate) -> bool {
        let context = &self.rounds.context;
        let may_be_replica = !context.answers.all_took_updates() || refused.may_be_right;
        self.accepted_by.get().is_some()
            && (may_be_replica || context.may_be_follower(&refused.why))
    }

    async fn update_node(&self, node: NodeId) -> Result<(), RefusedUpdate> {
        let context = &self.rounds.context;
        let mut worker = Worker::new(node, context);
        let (mut declined, mut last) = (0, None);
        loop {
            let calls = self.rounds.next();
            if calls.is_empty() || context.stop.is_requested() {
                return last.map_or(Ok(()), Err);
            }
            let made = self.rounds.make(&mut worker, &calls, self.deadline).await;
            let Err((call, why)) = made else {
                self.accepted_by.get_or_init(|| worker.contacted());
                return Ok(());
            };
            let is_unproven = is_custom(call) || !context.answers.has_succeeded(call.f());
            let is_answered =
                matches!(why, Unserved::Declined(_)) || why.reason().starts_with(ACCEPTED);
            let refused = RefusedUpdate {
                may_be_right: is_answered && is_unproven,
                why: worker.with_client_errors(why),
                f: call.f(),
                node,
            };
            declined += usize::from(refused.may_be_right);
            let is_late = Instant::now() >= self.deadline || context.recorder.has_failed();
            if is_late || declined == DECLINED_ROUNDS_MAX || self.is_excused(&refused) {
                return Err(refused);
            }
            last = Some(refused);
            // A client holds at most one lock.
            if worker.holds_a_lock() {
                worker = Worker::new(node, context);
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

impl Rounds {
    pub async fn of(context: &Arc<RunContext>, planned: u64) -> Rounds {
        Rounds {
            context: Arc::clone(context),
            planned,
            generated: generated(context, planned).await,
            taken: AtomicU64::new(0),
        }
    }

    /// This number and those above it belong to no call so far.
    pub fn unused(&self) -> u64 {
        self.planned + 1 + self.taken.load(Ordering::Relaxed)
    }

    pub fn are_used_up(&self) -> bool {
        self.numbered(self.taken.load(Ordering::Relaxed)).is_empty()
    }

    /// Empty if the workload has no more updates.
    pub fn next(&self) -> Vec<Call> {
        self.numbered(self.taken.fetch_add(1, Ordering::Relaxed))
    }

    fn numbered(&self, round: u64) -> Vec<Call> {
        let workload = &self.context.workload;
        let Ok(Some(generated)) = &self.generated else {
            return workload.final_updates(self.planned + 1 + round);
        };
        let calls = generated.chunks(GENERATED_PER_ROUND).nth(round as usize);
        as_final_updates(calls.unwrap_or_default().to_vec(), &workload.final_reads(0))
    }

    /// Makes the calls in order, and returns the first that fails. The preconditions of a custom
    /// workload are unknown, so its calls may be declined as long as one of them succeeds.
    pub async fn make<'a>(
        &self,
        worker: &mut Worker,
        calls: &'a [Call],
        deadline: Instant,
    ) -> Result<(), (&'a Call, Unserved)> {
        let (mut published, mut declined, mut succeeded) = (None, None, false);
        for call in calls {
            let owed = published.filter(|element| call.covers(*element));
            match self.update(worker, call, owed, deadline).await {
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
        deadline: Instant,
    ) -> Result<(), Unserved> {
        let mut tries = 0;
        loop {
            tries += 1;
            match (worker.read(call).await, owed) {
                (Ok(shown), Some(owed)) if !shown.contains(&owed) => {
                    if Instant::now() >= deadline || self.context.stop.is_requested() {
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
