//! Adds message counts and latencies to the results, and fails the run if they exceed their limits.

use faultbench_checkers::check::report::Finding;
use faultbench_checkers::history::events::Phase;
use faultbench_checkers::statistics::FunctionStatistics;
use faultbench_workloads::maelstrom::{Kind, TARGET};

use super::options::Options;
use crate::verdict::results::{Messages, Results};
use crate::verdict::{Cause, Exit, Part, Symptom, coverage};

const NS_PER_MS: u64 = 1_000_000;

pub fn apply(results: &mut Results, mut messages: Messages, options: &Options, kind: Kind) {
    let mut problems = Vec::new();
    if let (Some(statistics), Some(report)) = (&results.statistics, &mut results.report) {
        let load = statistics
            .phases
            .iter()
            .find(|phase| phase.name == Phase::Load.name());
        let load = load.map_or(&[][..], |load| &load.functions);
        messages.per_op =
            messages.between_servers as f64 / statistics.overall.availability.invoked.max(1) as f64;
        messages.is_stable_latency = kind.is_set();
        let latencies_ns = if kind.is_set() {
            // Stale reads are allowed, so report staleness as a latency instead of a finding.
            report.findings.retain(|finding| finding.anomaly != "stale");
            report.findings.iter_mut().for_each(blame_the_read);
            ["p50", "max"].map(|name| report.figures.get("stable_latency_ns")?[name].as_u64())
        } else {
            let all = || load.iter().filter_map(|function| function.latency.as_ref());
            [
                all().map(|latency| latency.p50).max(),
                all().map(|latency| latency.max).max(),
            ]
        };
        [messages.latency_median_ms, messages.latency_max_ms] =
            latencies_ns.map(|ns| Some(ns? / NS_PER_MS));
        // Limits apply to a full run, not to the few calls of a shrunk or interrupted one.
        if results.setting.is_drawn() && !results.interrupted {
            let must_answer = kind == Kind::Echo && results.faults.is_empty();
            problems.extend(unavailable(
                load,
                options.availability.or(must_answer.then_some(1.0)),
            ));
            problems.extend(exceeded(&messages, options));
        }
        // Most workloads expect no outage, so drop the warning that the faults had no effect.
        let unfelt = coverage::unfelt(statistics);
        results
            .warnings
            .retain(|warning| Some(warning) != unfelt.as_ref());
        results.messages = Some(messages);
    } else if results.verdict.exit() != Exit::Coverage {
        // Another problem in the verdict already explains why nothing was checked.
        results.verdict.coverage = Part::default();
    }
    let (verdict, name) = (&mut results.verdict, options.name());
    // On an overloaded machine, latencies and timeouts say nothing about the nodes.
    if !problems.is_empty() && verdict.overload.is_none() {
        verdict.exit_code = verdict.exit().worse(Exit::Liveness).code();
        results
            .symptoms
            .extend(verdict.liveness.ok().then_some(Symptom::RequirementMissed));
        verdict.liveness.add(Cause::RequirementMissed, problems);
    }
    let (liveness, coverage) = (
        &mut verdict.liveness.problems,
        &mut verdict.coverage.problems,
    );
    for problem in liveness.iter_mut().chain(coverage) {
        *problem = reworded(problem);
    }
    results.sentence = match (verdict.exit(), verdict.liveness.problems.first()) {
        (Exit::Liveness, Some(first)) => format!(
            "{name} failed: {}",
            first.lines().next().unwrap_or_default()
        ),
        (Exit::Coverage, _) => reworded(&results.sentence).replacen(TARGET, name, 1),
        _ => results.sentence.replacen(TARGET, name, 1),
    };
}

/// Maelstrom nodes may acknowledge an element before replicating it. If an element is lost, we
/// therefore blame the read that missed it rather than the acknowledgment.
fn blame_the_read(finding: &mut Finding) {
    if finding.anomaly == "lost" {
        // The read ends after every other event of the finding.
        finding.details["wrong"] = finding.ops.iter().max().copied().into_iter().collect();
    }
}

/// As in Maelstrom, each kind of operation must succeed at least once.
fn unavailable(load: &[FunctionStatistics], share_min: Option<f64>) -> Option<String> {
    if let Some(never) = load
        .iter()
        .find(|function| function.ok == 0 && function.invoked > 0)
    {
        let FunctionStatistics { f, fail, info, .. } = never;
        return Some(format!(
            "no `{f}` succeeded: {fail} failed, and {info} got no usable reply"
        ));
    }
    let ok: u64 = load.iter().map(|function| function.ok).sum();
    let all: u64 = load.iter().map(|function| function.invoked).sum();
    let share = share_min.filter(|share| (ok as f64) < share * all as f64)?;
    Some(format!(
        "only {ok} of {all} operations succeeded, but the required availability is {share}"
    ))
}

fn exceeded(messages: &Messages, options: &Options) -> Vec<String> {
    let (mut problems, per_op) = (Vec::new(), messages.per_op);
    if let Some(limit) = options.max_msgs_per_op.filter(|limit| per_op > *limit) {
        problems.push(format!(
            "{per_op:.2} messages per operation exceed --max-msgs-per-op {limit}"
        ));
    }
    for (name, found, flag, limit) in [
        (
            "median",
            messages.latency_median_ms,
            "--max-median-latency-ms",
            options.max_median_latency_ms,
        ),
        (
            "maximum",
            messages.latency_max_ms,
            "--max-latency-ms",
            options.max_latency_ms,
        ),
    ] {
        if let Some((found, limit)) = found.zip(limit).filter(|(found, limit)| found > limit) {
            problems.push(format!(
                "the {name} latency of {found} ms exceeds {flag} {limit}"
            ));
        }
    }
    problems
}

/// Adapts advice that was written for `faultbench run` to Maelstrom's flags.
pub fn reworded(advice: &str) -> String {
    let advice = advice
        .split(", or set `failover-time`")
        .next()
        .unwrap_or_default();
    advice
        .replace("--recovery-deadline", &format!("{:?}", super::RECOVERY))
        .replace(" and --fault-gap", "")
        .replace("--fault-duration", "--nemesis-interval")
        .replace("--nodes", "--node-count")
}
