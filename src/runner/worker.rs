//! Workers: logical processes that make the planned calls.
//!
//! A process in a history makes one call at a time. A call with an unknown outcome may still take
//! effect later, so the worker continues with a new process id and connection, as in Jepsen.

pub(super) mod grammar;
mod load;
mod stuck_client;

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::closing::Element;
use faultbench_workloads::{Call, Failure, Outcome};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::RunContext;
use super::client::{Client, Silence, numbered};
use super::recorder::Caller;
use super::steps::{ProblemKind, StepProblem};
use crate::topology::node::NodeId;
use stuck_client::Failing;

/// A logical process on one node.
pub struct Worker {
    caller: Caller,
    context: Arc<RunContext>,
    client: Box<dyn Client>,
    /// No fault has been injected yet, so a missing response is blamed on the client.
    fresh: bool,
    /// After a timeout, how long to wait for a late response before closing the client's stdin to
    /// test for unflushed output. Zero until the client first appears to hold back a response.
    grace: Duration,
    /// Set while the client's calls keep failing.
    failing: Option<Failing>,
    /// The lock that the client holds. A client never holds more than one lock.
    holds: Option<i64>,
    /// While a caller asks for it, the last result.
    result: Option<Value>,
    /// The last call was a read that lacked an update which it owed.
    has_lagged: bool,
    /// Its calls get at most this long, even if the usual timeout is longer.
    limit: Duration,
    /// Its last transfer has an unknown outcome, and no read has succeeded since.
    is_in_doubt: bool,
    /// The next call has this much more time than usual.
    extension: Duration,
    /// The time in the plan of the burst that the next call belongs to.
    burst: Option<Duration>,
    /// The last burst for which it has made a grammar's call, and when it made the first.
    burst_began_ns: Option<(Duration, i64)>,
    /// A grammar's call was not served, so the others up to this time would only wait in vain.
    given_up_until: Option<Duration>,
}

/// Why a call did not succeed, as far as is known.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unserved {
    /// The store rejected the call for an application reason, such as insufficient funds.
    Declined(String),
    /// The store was unavailable, or the outcome is unknown.
    Unavailable(String),
    /// The call timed out. Either the store or the client may be at fault.
    Late(String),
    /// The client exited without responding. Either its node was down or the client has a bug.
    ClientEnded(String),
    /// The client does not have the function.
    Unsupported(String),
}

impl Unserved {
    /// For an operation that had to succeed.
    pub(super) fn as_problem(&self, what: &str) -> StepProblem {
        let kind = match self {
            Unserved::ClientEnded(_) => ProblemKind::ClientEnded,
            _ => ProblemKind::Unserved,
        };
        kind.with(format!("{what}: {}", self.reason()))
    }

    pub fn reason(&self) -> &str {
        match self {
            Unserved::Declined(why)
            | Unserved::Unavailable(why)
            | Unserved::Late(why)
            | Unserved::Unsupported(why)
            | Unserved::ClientEnded(why) => why,
        }
    }
}

impl Worker {
    pub fn new(node: NodeId, context: &Arc<RunContext>) -> Worker {
        Worker {
            caller: Caller {
                process: context.new_process(),
                node,
            },
            context: Arc::clone(context),
            client: context.connect(node),
            fresh: false,
            grace: Duration::ZERO,
            failing: None,
            holds: None,
            result: None,
            has_lagged: false,
            limit: Duration::MAX,
            is_in_doubt: false,
            extension: Duration::ZERO,
            burst: None,
            burst_began_ns: None,
            given_up_until: None,
        }
    }

    /// Like [`Worker::new`], for use before the first fault, while every node is healthy.
    pub fn before_faults(node: NodeId, context: &Arc<RunContext>) -> Worker {
        Worker {
            fresh: true,
            ..Worker::new(node, context)
        }
    }

    /// Makes one call and records its invocation and completion.
    pub async fn call(&mut self, call: &Call) -> Result<(), Unserved> {
        if self.lacks(call) {
            let why = format!("the client does not support `{}`", call.f());
            return Err(Unserved::Unsupported(why));
        }
        let served_ns = self.context.answers.last_made_ns(self.caller.node);
        let (number, made) = self.context.recorder.invoke_numbered(self.caller, call);
        let answer = self.answer(number, call).await;
        let late = answer.is_err();
        let no_answer = |waited| Outcome::Info(format!("no answer within {waited:?}"));
        let mut outcome = answer.unwrap_or_else(no_answer);
        if let (Some(groups), Call::Grammar { call }) = (&self.context.groups, call) {
            outcome = groups.note(self.caller.node, call, outcome);
        }
        let served = match self.served(call, &outcome) {
            Err(Unserved::Unavailable(why)) if late => Err(Unserved::Late(why)),
            served => served,
        };
        let answers = &self.context.answers;
        let node = self.contacted();
        let heard = if self.client.has_left_own_node() { node } else { self.caller.node };
        answers.note(heard, made, call, &outcome);
        // Nothing but its disk can be the reason, since it has no peers and no network.
        if let Outcome::Info(why) = &outcome
            && !late
            && self.context.topology.size() == 1
            && self.context.system.is_library()
        {
            answers.note_error(|| super::Unprovoked {
                f: call.f().to_owned(),
                why: why.clone(),
                at_ns: self.context.time_ns(Instant::now()),
            });
        }
        if let Some(served_ns) = served_ns {
            (self.context.unexplained).note(&self.context, (node, served_ns), call, &outcome);
        }
        let span_ns = || made..self.context.time_ns(Instant::now());
        self.context.updates.note(call, &outcome, span_ns);
        if let (Some(kept), Outcome::Ok(Some(result))) = (&mut self.result, &outcome) {
            kept.clone_from(result);
        }
        let retire = !matches!(outcome, Outcome::Ok(_) | Outcome::Fail(_));
        self.holds = self.holds_after(call, &served);
        self.failing = Failing::after(self.failing, &served).filter(|_| !retire);
        let refused = matches!(outcome, Outcome::Fail(Failure::Unavailable(_)));
        self.context.note_serving(served.is_ok().then_some(node));
        let caller = Caller {
            node,
            ..self.caller
        };
        self.has_lagged = self.context.recorder.complete(caller, call, outcome);
        if retire {
            self.caller.process = self.context.new_process();
            // A lock belongs to the connection.
            if self.holds.take().is_some() || late || !self.client.was_refused() {
                self.client = self.context.connect(self.caller.node);
            }
        }
        if refused {
            tokio::time::sleep(REFUSED_PAUSE).await;
        }
        served
    }

    /// Whether the client does not have the call's function. Such a call is not made.
    fn lacks(&self, call: &Call) -> bool {
        if !self.context.system.supports(call) {
            self.context.answers.note_unsupported(call);
        }
        self.context.answers.is_unsupported(call)
    }

    /// Like [`Worker::call`], but returns the elements in the result.
    pub async fn read(&mut self, call: &Call) -> Result<Vec<Element>, Unserved> {
        self.result = Some(Value::Nil);
        let served = self.call(call).await;
        served.and(Ok(call.shown(&self.result.take().unwrap_or_default())))
    }

    /// Like [`Worker::call_until`], but returns the elements in the result.
    pub(super) async fn read_until(
        &mut self,
        call: &Call,
        deadline: Instant,
        good: impl Fn(&Unserved) -> bool,
    ) -> Result<Vec<Element>, Unserved> {
        self.result = Some(Value::Nil);
        let served = self.call_until(call, deadline, good).await;
        served.and(Ok(call.shown(&self.result.take().unwrap_or_default())))
    }

    /// Records a read that an interrupt has cut off, so that the one before it proves no loss.
    pub(super) fn leave_unanswered(&self, call: &Call) {
        let failure = Failure::Unavailable("the run was interrupted".to_owned());
        self.context.recorder.invoke(self.caller, call);
        (self.context.recorder).complete(self.caller, call, Outcome::Fail(failure));
    }

    pub(super) fn has_lagged(&self) -> bool {
        self.has_lagged
    }

    pub(super) fn limit_calls(&mut self, limit: Duration) {
        self.limit = limit;
    }

    /// The node that received the last call.
    pub(super) fn contacted(&self) -> NodeId {
        self.client.contacted().unwrap_or(self.caller.node)
    }

    /// Whether a refusal has sent its last call to another node.
    pub(super) fn has_left_own_node(&self) -> bool {
        self.client.has_left_own_node()
    }

    pub fn holds_a_lock(&self) -> bool {
        self.holds.is_some()
    }

    /// The lock that the client holds after a call with this result.
    fn holds_after(&self, call: &Call, served: &Result<(), Unserved>) -> Option<i64> {
        match (call, served) {
            (Call::Acquire { lock }, Ok(())) => Some(*lock),
            (Call::Release { lock }, Ok(()) | Err(Unserved::Declined(_))) => {
                self.holds.filter(|held| held != lock)
            }
            // A call that did not reach the store changes nothing.
            _ => self.holds,
        }
    }

    /// Returns the outcome that the client reports, or the time waited if the call times out.
    async fn answer(&mut self, number: u64, call: &Call) -> Result<Outcome, Duration> {
        let setting = &self.context.plan.setting;
        let timeout = match call {
            // Abandoning a drain would lose the elements it has already dequeued.
            Call::Drain => setting.op_timeout().max(setting.recovery_deadline()),
            _ => setting.op_timeout().min(self.limit),
        };
        let starts = !self.client.is_started();
        let allowance = if starts { self.context.start_allowance.get() } else { Duration::ZERO };
        let within = timeout + allowance + std::mem::take(&mut self.extension);
        let begun = Instant::now();
        let answer = tokio::time::timeout(within, numbered(number, &mut *self.client, call)).await;
        let node = self.client.contacted().unwrap_or(self.caller.node);
        if answer.is_ok()
            && self.client.has_open_end()
            && self.context.system.may_have_ended(node, begun.into_std())
        {
            return Ok(Outcome::Info(CUT_OFF.to_owned()));
        }
        if !self.fresh {
            return answer.map_err(|_| within);
        }
        if let Ok(outcome) = answer {
            self.context.trouble.answered();
            if starts {
                self.context.start_allowance.learn(begun.elapsed());
            }
            return Ok(outcome);
        }
        match self.client.silence(self.grace).await {
            Silence::HeldBack if !self.context.trouble.any_answered() => {
                self.grace = 2 * within;
                return Ok(Outcome::ClientEnded(HELD_BACK.to_owned()));
            }
            Silence::Late => self.context.trouble.answered(),
            Silence::HeldBack | Silence::Lasting => {}
        }
        if starts {
            self.context.start_allowance.raise();
        }
        Err(within)
    }

    /// Whether another try cannot succeed, or could not be recorded.
    fn waits_in_vain(&self) -> bool {
        let context = &self.context;
        context.recorder.has_failed() || context.system.is_down_after_crash(self.caller.node)
    }

    fn must_stop(&self) -> bool {
        self.context.stop.is_requested() || self.context.recorder.has_failed()
    }

    /// Waits until `due`. Returns false if the run is stopped first.
    async fn until(&mut self, due: Instant) -> bool {
        let stop = self.context.stop.clone();
        self.wait_for(stop.sleep_until(due)).await
    }

    /// If the client loses its lock during the wait, records a release, because the client stops
    /// relying on the lock.
    async fn wait_for<T>(&mut self, event: impl Future<Output = T>) -> T {
        let mut event = std::pin::pin!(event);
        while let Some(lock) = self.holds {
            tokio::select! {
                biased;
                () = self.client.until_lock_lost() => {
                    let release = Call::Release { lock };
                    self.context.recorder.invoke(self.caller, &release);
                    let given_up = Outcome::Ok(None);
                    self.context.recorder.complete(self.caller, &release, given_up);
                    self.holds = None;
                }
                result = &mut event => return result,
            }
        }
        event.await
    }

    /// Classifies an outcome and records any client failure.
    fn served(&self, call: &Call, outcome: &Outcome) -> Result<(), Unserved> {
        Err(match outcome {
            Outcome::Ok(_) => return Ok(()),
            Outcome::Fail(Failure::Declined(why)) => Unserved::Declined(why.clone()),
            Outcome::Fail(Failure::Unsupported(why)) => Unserved::Unsupported(why.clone()),
            Outcome::Fail(Failure::Unavailable(why))
            | Outcome::Info(why)
            | Outcome::Malformed(why) => Unserved::Unavailable(why.clone()),
            Outcome::ClientEnded(why) => {
                self.context.trouble.ended(call, self.caller.node);
                Unserved::ClientEnded(why.clone())
            }
            Outcome::ClientBroken(why) => {
                self.blame_client(why);
                Unserved::ClientEnded(why.clone())
            }
        })
    }

    /// Aborts the run and reports the client as broken.
    fn blame_client(&self, how: &str) {
        let (node, errors) = (
            self.context.topology.name(self.caller.node),
            self.client_errors(),
        );
        self.context
            .trouble
            .broken(format!("at {node} {how}{errors}"));
    }

    /// Appends the client's error output if the client has exited.
    pub fn with_client_errors(&self, unserved: Unserved) -> Unserved {
        match unserved {
            Unserved::ClientEnded(how) => Unserved::ClientEnded(how + &self.client_errors()),
            other => other,
        }
    }

    fn client_errors(&self) -> String {
        let errors = self.context.system.complaints(self.caller.node);
        errors.unwrap_or_default()
    }

    /// Retries a call until it succeeds. Returns the last failure if `deadline` passes. An optional
    /// call that the client lacks is left out.
    pub async fn call_until_ok(&mut self, call: &Call, deadline: Instant) -> Result<(), Unserved> {
        self.call_until(call, deadline, |_| false).await
    }

    /// Like [`Worker::call_until_ok`], but also accepts failures for which `good` is true.
    pub async fn call_until(
        &mut self,
        call: &Call,
        deadline: Instant,
        good: impl Fn(&Unserved) -> bool,
    ) -> Result<(), Unserved> {
        let mut silent_since = None;
        loop {
            let unserved = match self.call(call).await {
                Err(unserved) if !good(&unserved) => unserved,
                _ => return Ok(()),
            };
            match &unserved {
                Unserved::ClientEnded(how) if self.fresh => {
                    let since = silent_since.get_or_insert_with(Instant::now);
                    if since.elapsed() >= SILENCE_MAX {
                        self.blame_client(how);
                    }
                }
                Unserved::Declined(_) | Unserved::Unavailable(_) => silent_since = None,
                Unserved::Late(_) | Unserved::ClientEnded(_) => {}
                Unserved::Unsupported(_) if call.is_optional() => return Ok(()),
                Unserved::Unsupported(why) => {
                    self.blame_client(&format!("the workload cannot run: {why}"));
                    return Err(unserved);
                }
            }
            if Instant::now() + RETRY_PAUSE >= deadline || self.waits_in_vain() {
                return Err(self.with_client_errors(unserved));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
            if matches!(unserved, Unserved::Late(_)) {
                self.extend_read(call, deadline);
            }
        }
    }

    /// Makes a call that may take until the deadline. `None` if its outcome is known.
    pub(super) async fn why_unknown(&mut self, call: &Call, deadline: Instant) -> Option<Unserved> {
        let process = self.caller.process;
        let left = deadline.saturating_duration_since(Instant::now());
        self.extension = Duration::from_secs_f64(left.as_secs_f64().ceil());
        let why = self.call(call).await.err();
        why.filter(|_| self.caller.process != process)
    }

    /// Repeats an update while the store is unavailable, as long as it has certainly had no effect.
    pub(super) async fn call_once_available(
        &mut self,
        call: &Call,
        deadline: Instant,
    ) -> Result<(), Unserved> {
        // An unknown outcome ends the process.
        let process = self.caller.process;
        loop {
            let served = self.call(call).await;
            let is_refused =
                matches!(served, Err(Unserved::Unavailable(_))) && self.caller.process == process;
            if !is_refused
                || Instant::now() >= deadline
                || self.waits_in_vain()
                || self.is_burst_served()
            {
                return served;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// A burst can leave more data than a store reads within the usual timeout. Half of the time
    /// stays for another try, in case this connection is dead.
    fn extend_read(&mut self, call: &Call, deadline: Instant) {
        let setting = &self.context.plan.setting;
        if call.is_read() && !setting.bursts.is_empty() {
            let left = deadline.saturating_duration_since(Instant::now());
            let within = (left / 2).min(setting.op_timeout() * READ_TIMEOUTS_MAX);
            self.extension = within.saturating_sub(setting.op_timeout());
        }
    }

    /// Keeps the client alive if it still holds a lock after its last call. If the client were
    /// dropped, its lease would expire without a `release` in the history, and the next `acquire`
    /// would look like a violation.
    pub async fn keep_lock(mut self) {
        while self.holds.is_some() && self.until(Instant::now() + RETRY_PAUSE).await {}
    }
}

const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// After a burst, a read that is tried again gets up to this many times the usual timeout.
const READ_TIMEOUTS_MAX: u32 = 5;

/// During setup, a client counts as broken once it has kept exiting for this long. Until then,
/// exits are tolerated, because a store may report readiness shortly before it can serve.
const SILENCE_MAX: Duration = Duration::from_secs(1);

const CUT_OFF: &str = "the response may be cut off: it ended with its connection, as a node ended";

const HELD_BACK: &str = "the client responded only after its input was closed: it must flush \
                         its output after every line";

/// A node that is down refuses calls instantly. Without this pause, that node's workers would take
/// most of the calls from the shared queue.
const REFUSED_PAUSE: Duration = Duration::from_millis(10);
