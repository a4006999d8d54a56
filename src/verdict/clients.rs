//! Detects problems caused by the clients or the host, such as falling short of `--rate`.

use std::time::Duration;

use faultbench_checkers::statistics::Statistics;

use crate::plan::Setting;
use crate::runner::{Ended, RunFacts};
use crate::text::names::counted;
use crate::topology::node::NodeId;

/// The share of scheduled calls that clients must make while no fault is active. Stalls on a busy
/// machine cost under 10% of calls, so a larger loss means that clients are too few or too slow.
const PACE_KEPT_MIN: f64 = 0.9;

/// The client is blamed after this many exits. One or two exits could be caused by a fault.
const ENDED_MIN: u64 = 3;

/// The shortest stall to report. Shorter stalls are normal on a busy machine and cause no timeouts.
const STANDSTILL_MIN: Duration = Duration::from_secs(1);

/// Reports the functions for which the client exited on every call.
pub fn never_answered(facts: &RunFacts, statistics: &Statistics) -> Option<String> {
    let functions = &statistics.overall.functions;
    let never: Vec<&Ended> = facts
        .clients_ended
        .iter()
        .filter(|ended| facts.faults.is_empty() || ended.times >= ENDED_MIN)
        .filter(|ended| {
            let made = functions.iter().find(|function| function.f == ended.f);
            made.is_some_and(|made| made.invoked == ended.times)
        })
        .collect();
    let errors = &never.last()?.complaints;
    let names: Vec<String> = never.iter().map(|ended| format!("`{}`", ended.f)).collect();
    let names = names.join(", ");
    Some(format!(
        "{names} never got a response: the client exited every time{errors}"
    ))
}

/// Client problems that do not affect the verdict.
pub fn warnings(setting: &Setting, facts: &RunFacts) -> Vec<String> {
    if facts.client_broken.is_some() {
        return Vec::new();
    }
    let ended: u64 = facts.clients_ended.iter().map(|ended| ended.times).sum();
    let last = facts.clients_ended.last();
    // Warn only in runs without faults. During a fault, a client may exit because its node is down.
    let odd = last.filter(|_| setting.nemesis.is_empty()).map(|last| {
        let (times, errors) = (counted(ended as usize, "time"), &last.complaints);
        format!("clients exited {times} without responding, although there were no faults{errors}")
    });
    let stood = (facts.standstill >= STANDSTILL_MIN).then(|| {
        format!(
            "faultbench itself stalled for {:.1?}, probably because the machine was overloaded or \
             suspended; the store did not cause the outages in that period",
            facts.standstill
        )
    });
    // More clients are no cure for a store that has stopped serving.
    let slow = missed_pace(setting, facts)
        .filter(|_| stood.is_none() && facts.has_recovered() && setting.evidence().needs_reads);
    let stuck = never_reconnected(setting, facts);
    odd.into_iter()
        .chain(stuck)
        .chain(stood)
        .chain(slow)
        .collect()
}

/// Reports stuck clients. A client is stuck if it keeps failing while its node serves a new client.
fn never_reconnected(setting: &Setting, facts: &RunFacts) -> Option<String> {
    let of = |(node, clients): &(NodeId, u64)| {
        format!("{clients} on {}", setting.topology().name(*node))
    };
    let stuck: Vec<String> = facts.clients_stuck.iter().map(of).collect();
    (!stuck.is_empty()).then(|| {
        format!(
            "some clients ({}) were replaced because they kept failing even though a new client \
             succeeded on the same node; a client must reconnect after an error",
            stuck.join(", ")
        )
    })
}

/// Warns if clients fell short of `--rate`. Calls missed during faults are ignored.
fn missed_pace(setting: &Setting, facts: &RunFacts) -> Option<String> {
    let seconds = facts.load.as_secs_f64();
    let calm = 1.0 - (under_faults(facts) / seconds).min(1.0);
    let due = facts.planned as f64 * calm;
    if facts.steps.is_interrupted() || facts.issued as f64 >= due * PACE_KEPT_MIN {
        return None;
    }
    Some(format!(
        "clients made {:.0} operations per second instead of the requested {}; raise \
         --concurrency or lower --rate",
        facts.issued as f64 / seconds,
        setting.rate_per_s
    ))
}

/// Seconds during which at least one fault was active.
fn under_faults(facts: &RunFacts) -> f64 {
    let windows = facts.faults.iter().filter_map(|f| f.begin_ns.zip(f.end_ns));
    let mut windows: Vec<(i64, i64)> = windows.collect();
    windows.sort_unstable();
    let mut covered = 0;
    let mut until = i64::MIN;
    for (begin, end) in windows {
        covered += (end - begin.max(until)).max(0);
        until = until.max(end);
    }
    covered as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::setting;
    use crate::verdict::tests::fault_between;

    /// The facts of a ten-second run in which clients made `issued` of the 4000 planned calls.
    fn facts(issued: usize, faults: &[(i64, i64)]) -> RunFacts {
        RunFacts {
            load: Duration::from_secs(10),
            planned: 4000,
            issued,
            faults: faults.iter().map(|(b, e)| fault_between(*b, *e)).collect(),
            ..RunFacts::default()
        }
    }

    #[test]
    fn missed_rate_is_reported() {
        let reported = missed_pace(&setting(), &facts(600, &[])).unwrap();
        assert!(reported.contains("60 operations per second"), "{reported}");
        assert_eq!(missed_pace(&setting(), &facts(3700, &[])), None);
    }

    #[test]
    fn calls_delayed_by_faults_are_not_missed() {
        // Two overlapping faults that cover six seconds.
        let faults = [
            (1_000_000_000, 5_000_000_000),
            (3_000_000_000, 7_000_000_000),
        ];
        assert_eq!(missed_pace(&setting(), &facts(1600, &faults)), None);
        assert!(missed_pace(&setting(), &facts(1000, &faults)).is_some());
    }

    #[test]
    fn stall_warning_replaces_rate_warning() {
        let stood = RunFacts {
            standstill: Duration::from_secs(4),
            ..facts(600, &[])
        };
        let reported = warnings(&setting(), &stood);
        assert!(reported[0].contains("stalled for 4.0s"), "{reported:?}");
        assert_eq!(reported.len(), 1, "{reported:?}");
    }

    #[test]
    fn client_exits_without_faults_are_reported() {
        let ended = Ended {
            f: "cas",
            times: 2,
            complaints: "\n    | KeyError".into(),
        };
        let calm = RunFacts {
            clients_ended: vec![ended],
            ..facts(4000, &[])
        };
        let mut setting = setting();
        setting.nemesis.clear();
        let reported = warnings(&setting, &calm);
        assert!(
            reported[0].contains("2 times") && reported[0].contains("KeyError"),
            "{reported:?}"
        );
    }
}
