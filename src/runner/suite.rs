//! Runs the test commands of a suite by the rules of their prefixes.
//!
//! A command of the load waits for its turn before it is recorded. It has no time limit while the
//! load lasts, because many drivers never end.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use faultbench_checkers::check::suite::{MISTAKE, SKIPPED, TIMED_OUT};
use faultbench_workloads::suite::{Prefix, Suite, TestCommand};
use faultbench_workloads::{Call, Failure, Outcome};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rand::RngExt;
use serde_json::json;
use tokio::sync::{RwLock, watch};
use tokio::time::{sleep, sleep_until};

use super::RunContext;
use super::client::{Client, Mistake, TestRun};
use super::driver::{CallDriver, LateCall, LoadCall, LoadEnd};
use super::health::HealthChecks;
use super::recorder::Caller;
use crate::plan::{PlanError, Setting};
use crate::seed::Seed;
use crate::topology::node::NodeId;

/// How long commands may outlast the load if an `eventually_` command follows.
const BEFORE_EVENTUALLY: Duration = Duration::from_secs(5);
const SUITE_OVER: &str = "every test command had ended; lower --fault-gap and --fault-duration, or \
                          add an `eventually_` command";

pub(super) struct Commands {
    suite: Suite,
    turns: Turns,
}

impl Commands {
    pub fn of(setting: &Setting) -> Result<Commands, PlanError> {
        let problem = "the plan has no test commands in `suite`; make it with `faultbench plan`";
        let suite = setting.suite.clone();
        Ok(Commands {
            suite: suite.ok_or_else(|| PlanError::Workload(problem.to_owned()))?,
            turns: Turns::default(),
        })
    }
}

impl CallDriver for Commands {
    /// Workers use their clients only to see whether the nodes serve.
    fn connect(&self, context: &RunContext, node: NodeId) -> Box<dyn Client> {
        HealthChecks.connect(context, node)
    }

    fn before_load<'a>(&'a self, context: &'a RunContext) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(run_first(context, &self.suite))
    }

    fn call<'a>(
        &'a self,
        context: &'a RunContext,
        call: LoadCall<'a>,
    ) -> Option<BoxFuture<'a, ()>> {
        Some(Box::pin(run_planned(context, self, call)))
    }

    fn end_load(&self, end: LoadEnd) {
        self.turns.end.send_replace(Some(end));
    }

    fn why_over(&self) -> Option<&'static str> {
        let follows = |it: Prefix| it == Prefix::Anytime || it.is_last();
        let has_ended = self.turns.has_singleton_ended.load(Ordering::Relaxed);
        (has_ended && self.suite.find(follows).is_none()).then_some(SUITE_OVER)
    }

    fn after_checks<'a>(&'a self, context: &'a RunContext) -> BoxFuture<'a, Option<LateCall>> {
        Box::pin(run_last(context, self))
    }
}

/// What the commands of a run share.
#[derive(Default)]
struct Turns {
    /// Parallel drivers share it, and the other drivers have it alone.
    drivers: RwLock<()>,
    end: watch::Sender<Option<LoadEnd>>,
    /// The commands that have passed at some time, and those that were killed.
    passed: Mutex<BTreeSet<&'static str>>,
    killed: Mutex<BTreeSet<&'static str>>,
    has_singleton_ended: AtomicBool,
}

impl Turns {
    /// Resolves when the load has ended.
    async fn until_end(&self) -> LoadEnd {
        let known = self
            .end
            .subscribe()
            .wait_for(Option::is_some)
            .await
            .map(|it| *it);
        let end = known.ok().flatten().expect("the sender is alive");
        sleep_until(end.at).await;
        end
    }

    async fn until_too_late(&self) {
        let end = self.until_end().await;
        if end.is_listed || end.needs_all_calls {
            std::future::pending().await
        }
    }
}

/// Makes a call of the load as this process, unless the load ends before its turn.
async fn run_planned(context: &RunContext, commands: &Commands, planned: LoadCall<'_>) {
    let Commands { suite, turns } = commands;
    let LoadCall {
        call,
        process,
        tally,
    } = planned;
    let prefix = Prefix::of(call.f());
    let turn = async {
        match prefix {
            Some(Prefix::Parallel) => (Some(turns.drivers.read().await), None),
            Some(Prefix::Anytime) => (None, None),
            _ => (None, Some(turns.drivers.write().await)),
        }
    };
    let _turn = tokio::select! {
        biased;
        () = context.stop.requested() => return,
        turn = turn => turn,
        () = turns.until_too_late() => return,
    };
    let mut more = context.plan.setting.op_timeout();
    if suite.find(|it| it == Prefix::Eventually).is_some() {
        more = more.min(BEFORE_EVENTUALLY);
    }
    let over = async {
        let setting = &context.plan.setting;
        match setting.program.as_ref().map(|it| it.time_limit_ms) {
            Some(None) => std::future::pending().await,
            Some(Some(ms)) => sleep(Duration::from_millis(ms)).await,
            // Without a time limit, the load has no end to cut a command short.
            None if turns.until_end().await.is_listed => sleep(setting.op_timeout()).await,
            None => sleep(more).await,
        }
        note(context, TIMED_OUT, call.f());
    };
    tally.note_issued();
    match run(context, suite, *process, call, over).await {
        Ok(Outcome::Ok(_)) => {
            tally.note_succeeded();
            turns.passed.lock().insert(call.f());
        }
        Ok(Outcome::Fail(_)) | Err(_) => {}
        _ => {
            turns.killed.lock().insert(call.f());
            *process = context.new_process();
        }
    }
    if prefix == Some(Prefix::Singleton) {
        turns.has_singleton_ended.store(true, Ordering::Relaxed);
    }
}

/// Fails unless the first command, if there is one, passes.
async fn run_first(context: &RunContext, suite: &Suite) -> Result<(), String> {
    match run_alone(context, suite, suite.find(|it| it == Prefix::First)).await {
        None | Some((_, Ok(Outcome::Ok(_)))) => Ok(()),
        Some(_) if context.stop.is_requested() => Ok(()),
        // No other command can run, and the store has not failed to start.
        Some((name, Err(Mistake(why)))) => {
            context.trouble.broken(format!("{name} {why}"));
            until_aborted().await
        }
        Some((_, Ok(Outcome::ClientBroken(_)))) => until_aborted().await,
        Some((name, Ok(Outcome::Fail(failure)))) => Err(format!("{name} {}", failure.reason())),
        Some((name, _)) => Err(format!("{name} {}", too_slow(context))),
    }
}

/// The runner drops its work once it hears of a broken client.
async fn until_aborted<T>() -> T {
    std::future::pending().await
}

fn note(context: &RunContext, event: &str, command: &str) {
    context
        .recorder
        .events()
        .write(event, &json!({ "command": command }));
}

/// A command of the load that is known to end, and can stand in for a last command. One that was
/// killed comes first, because it may have hung.
fn stand_in(commands: &Commands) -> Option<&TestCommand> {
    let passed = commands.turns.passed.lock();
    let killed = commands.turns.killed.lock();
    let all = commands.suite.commands.iter();
    all.filter(|it| passed.contains(&*it.name) && it.is(|it| it != Prefix::Singleton))
        .max_by_key(|it| (killed.contains(&*it.name), it.is(Prefix::is_driver)))
}

/// Returns the last command and the reason, if it did not exit by itself.
async fn run_last(context: &RunContext, commands: &Commands) -> Option<LateCall> {
    let Commands { suite, turns } = commands;
    let mut last = suite.find(Prefix::is_last);
    let was_one_killed = !turns.killed.lock().is_empty();
    if let Some(skipped) = last.take_if(|it| was_one_killed && it.is(|it| it == Prefix::Finally)) {
        note(context, SKIPPED, &skipped.name);
    }
    let (name, outcome) = run_alone(context, suite, last.or_else(|| stand_in(commands))).await?;
    let why = match outcome.ok()? {
        Outcome::Ok(_) | Outcome::Fail(Failure::Declined(_)) => return None,
        _ if context.stop.is_requested() => return None,
        Outcome::Fail(failure) => format!("it could not start: {}", failure.reason()),
        _ => format!("it {}", too_slow(context)),
    };
    let what = format!("command {name}");
    Some(LateCall { what, why })
}

fn too_slow(context: &RunContext) -> String {
    let within = context.plan.setting.op_timeout();
    format!("did not finish within {within:?} (--op-timeout)")
}

async fn run_alone<'a>(
    context: &RunContext,
    suite: &Suite,
    command: Option<&'a TestCommand>,
) -> Option<(&'a str, Result<Outcome, Mistake>)> {
    let setting = &context.plan.setting;
    let command = command.filter(|_| !context.stop.is_requested())?;
    let call = command.call(Seed(setting.seed).stream(&command.name, 0).random());
    let over = sleep(setting.op_timeout());
    let outcome = run(context, suite, context.new_process(), &call, over).await;
    Some((&command.name, outcome))
}

/// Runs and records a command. It is killed when its time is `over`.
async fn run(
    context: &RunContext,
    suite: &Suite,
    process: i64,
    call: &Call,
    over: impl Future<Output = ()> + Send,
) -> Result<Outcome, Mistake> {
    let (name, seed) = (call.f(), call.value().as_int().unwrap_or_default() as u64);
    let nodes = nodes(context, suite, name);
    let Some(&node) = nodes.get(seed as usize % nodes.len().max(1)) else {
        let problem = format!("the plan calls {name}, which no node of its suite has");
        context.trouble.broken(problem.clone());
        return Ok(Outcome::ClientBroken(problem));
    };
    let caller = Caller { process, node };
    context.recorder.invoke(caller, call);
    let kill = Box::pin(async {
        tokio::select! {
            biased;
            () = context.stop.requested() => {}
            () = over => {}
        }
    });
    let ended = context
        .system
        .run_test(TestRun { node, name, seed }, kill)
        .await;
    let outcome = ended.clone().unwrap_or_else(|Mistake(why)| {
        let event = json!({ "command": name, "why": why });
        context.recorder.events().write(MISTAKE, &event);
        Outcome::Fail(Failure::Unavailable(why))
    });
    context.recorder.complete(caller, call, outcome);
    if let Ok(Outcome::ClientBroken(problem)) = &ended {
        context.trouble.broken(problem.clone());
    }
    ended
}

/// The nodes in which a command can run, or which it can be told to call.
fn nodes(context: &RunContext, suite: &Suite, name: &str) -> Vec<NodeId> {
    let topology = &context.topology;
    let Some(command) = suite.commands.iter().find(|it| it.name == name) else {
        return Vec::new();
    };
    if command.nodes.is_empty() {
        let serving = suite.serves.as_ref().and_then(|role| topology.only(role));
        return serving.as_ref().unwrap_or(topology).servers().collect();
    }
    let named = command.nodes.iter().filter_map(|name| topology.find(name));
    named
        .filter(|it| topology.position(*it).is_some())
        .collect()
}
