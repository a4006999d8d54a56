//! Runs a target's `[[check]]` commands and records their results in the history.

mod rules;

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::check::commands::{CommandCheck, CommandResult, EVENT};
use faultbench_checkers::history::json;
use futures_util::future::{join_all, try_join_all};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::RunContext;
use super::steps::{ProblemKind, StepProblem};
use crate::text::shell::Output;
pub use rules::{CheckNodes, CheckRules};

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Requires each check to pass before the load starts. Otherwise a mistake in the check itself
/// would look like a violation, because many programs exit with 1 after any error. A new cluster
/// may still be electing a leader, so a check has as long as after the faults.
pub(super) async fn before_load(context: &RunContext) -> Result<(), String> {
    for check in context.system.checks() {
        // Do not compare the nodes' output yet, because the store is still empty.
        let check = CheckRules {
            agree: false,
            ..check
        };
        let last = until(
            || run(context, &check),
            context.plan.setting.recovery_deadline(),
            &[CommandResult::Passed],
        )
        .await?;
        if last.result != CommandResult::Passed {
            return Err(format!(
                "the check {:?} must pass before the load, but it {}",
                check.name, last.text
            ));
        }
    }
    Ok(())
}

/// Starts the periodic checks. They stop when the returned set is dropped. If a check is broken,
/// its task returns an error message.
pub(super) fn during_load(context: &Arc<RunContext>) -> JoinSet<Option<String>> {
    let mut tasks = JoinSet::new();
    for check in context.system.checks() {
        let context = Arc::clone(context);
        tasks.spawn(async move {
            loop {
                sleep(check.every?).await;
                match run(&context, &check).await {
                    Ok(result) => record(&context, &result),
                    Err(problem) => return Some(problem),
                }
            }
        });
    }
    tasks
}

/// Runs each check on the healed cluster. If the nodes disagree or the result is unknown, retries
/// until the recovery deadline. Returns a problem for each broken check.
pub(super) async fn after_load(context: &RunContext) -> Vec<StepProblem> {
    let within = context.plan.setting.recovery_deadline();
    let mut checks = context.system.checks();
    let is_alone = |check: &CheckRules| check.group(&context.topology).size() == 1;
    checks.retain(|check| !(is_alone(check) && check.agree && check.may_have_peers));
    let wanted = &[CommandResult::Passed, CommandResult::Violated];
    let last = |check| until(move || run(context, check), within, wanted);
    let results = join_all(checks.iter().map(last)).await.into_iter();
    results
        .filter_map(|result| result.map(|result| record(context, &result)).err())
        .map(|it| ProblemKind::CheckBroken.with(it))
        .collect()
}

/// Repeats a check until it has one of the `wanted` results or time runs out.
async fn until<F: Future<Output = Result<CommandCheck, String>>>(
    attempt: impl Fn() -> F,
    within: Duration,
    wanted: &[CommandResult],
) -> Result<CommandCheck, String> {
    let start = Instant::now();
    let mut difference = None;
    loop {
        let last = attempt().await?;
        if wanted.contains(&last.result) {
            return Ok(last);
        }
        // An early difference may be lag. A late one stands until the nodes are seen to agree.
        if last.result == CommandResult::Disagreed && start.elapsed() >= within / 2 {
            difference = Some(last.clone());
        }
        if start.elapsed() >= within {
            return Ok(difference.unwrap_or(last));
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn run(context: &RunContext, check: &CheckRules) -> Result<CommandCheck, String> {
    let judged = outputs(context, check)
        .await
        .and_then(|outputs| check.judge(&outputs));
    judged.map_err(|problem| format!("the check {:?} is broken: it {problem}", check.name))
}

async fn outputs(
    context: &RunContext,
    check: &CheckRules,
) -> Result<Vec<(String, Output)>, String> {
    let on = |node| async move {
        let output = context.system.run_check(&check.name, node).await;
        output.map(|output| (context.topology.name(node), output))
    };
    let group = check.group(&context.topology);
    let all = group.nodes().filter(|node| !context.is_out(*node));
    let leaders = context.testbed.as_ref().map(|testbed| testbed.leaders());
    match (check.on, leaders) {
        (CheckNodes::Every, _) => try_join_all(all.map(on)).await,
        (CheckNodes::Leader, Some(Some(leaders))) => {
            try_join_all(leaders.leader_of(&group).await.map(on)).await
        }
        (CheckNodes::Leader, Some(None)) => Ok(Vec::new()),
        (CheckNodes::First | CheckNodes::Leader, _) => try_join_all(all.take(1).map(on)).await,
        (CheckNodes::Once, _) => {
            let mut last = Vec::new();
            for node in all {
                last = vec![on(node).await?];
                if !check.cannot_tell(&last[0].1) {
                    break;
                }
            }
            Ok(last)
        }
    }
}

pub(super) fn record(context: &RunContext, result: &CommandCheck) {
    let value = json::value(&serde_json::json!(result)).unwrap_or_default();
    context.record_event(EVENT, value);
}

#[cfg(test)]
mod tests {
    use CommandResult::*;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_agreement_takes_back_a_lasting_difference() {
        for (seconds, then, expected) in [
            (9, Unknown, Disagreed),
            (9, Passed, Passed),
            (1, Unknown, Unknown),
        ] {
            let start = Instant::now();
            let attempt = || async move {
                Ok(CommandCheck {
                    name: String::new(),
                    result: if start.elapsed().as_secs() < seconds { Disagreed } else { then },
                    nodes: String::new(),
                    text: String::new(),
                })
            };
            let last = until(attempt, Duration::from_secs(10), &[Passed]).await;
            assert_eq!(last.unwrap().result, expected);
        }
    }
}
