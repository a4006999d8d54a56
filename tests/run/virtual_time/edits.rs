//! An edit of a plan changes nothing in the history before its time.

use std::fs;

use faultbench::plan::Plan;
use faultbench::plan::virtual_time::Reseed;
use faultbench::seed::Seed;
use rand::RngExt;
use serde_json::{Value, json};

use super::with_kernel;
use crate::trials::Outcome;

const RUN: &str = "--virtual -t etcd -w register --rate 20 --time-limit 2s --seed 1 --allow-skips";
const SCHEDULE: &str =
    "--schedule=partition:leader at 200ms for 900ms; power:n2 at 1200ms for 300ms";
const LOAD_MS: u64 = 2000;

/// `FAULTBENCH_EDITS` is the number of plans, each with up to three edits.
pub fn edits_keep_the_history_before_them() -> Outcome {
    let lab = with_kernel(&["etcd"])?;
    lab.run(&Vec::from_iter(RUN.split(' ').chain([SCHEDULE])));
    let (plan, history) = (
        Plan::load(&lab.latest().join("plan.json")),
        lab.latest_history(),
    );
    let plan = plan.unwrap();
    let is_load = |op: &&Value| op["value"]["phase"] == "load";
    let load_ns = history.iter().find(is_load).unwrap()["time"]
        .as_u64()
        .unwrap();
    let plans = std::env::var("FAULTBENCH_EDITS").map_or(3, |count| count.parse().unwrap());
    let mut changed = 0;
    for n in 0..plans {
        let rng = &mut Seed(1).stream("edit", n);
        let (at_ms, mut edited) = (rng.random_range(1..LOAD_MS), plan.clone());
        for kind in [3 * n, 3 * n + 1, 3 * n + 2]
            .iter()
            .take(rng.random_range(1..=3))
        {
            edit(&mut edited, at_ms, *kind + n / 7, rng);
        }
        edited.save(&lab.path("edited.json")).unwrap();
        let replay = lab.faultbench(&["replay", "edited.json"]);
        assert!(matches!(replay.code, Some(0 | 4)), "{replay}");
        let other = lab.latest_history();
        let is_before = |op: &&Value| op["time"].as_u64().unwrap() < load_ns + at_ms * 1_000_000;
        let is_same = history
            .iter()
            .filter(is_before)
            .eq(other.iter().filter(is_before));
        let text = fs::read_to_string(lab.path("edited.json")).unwrap();
        assert!(is_same, "edit {n} at {at_ms} ms changed the past:\n{text}");
        changed += u64::from(other != history);
    }
    assert!(2 * changed > plans, "only {changed} edits had an effect");
    Ok(())
}

fn edit(plan: &mut Plan, at_ms: u64, kind: u64, rng: &mut impl RngExt) {
    let later = plan.ops.partition_point(|op| op.at_us < at_ms * 1000);
    match kind % 7 {
        0 => {
            let fault = ["kill", "pause", "power:clean", "partition"][rng.random_range(0..4)];
            let node = format!("n{}", rng.random_range(1..=3));
            let on = json!({ "nodes": [node] });
            let id = plan.faults.len() + 10;
            let end_ms = at_ms + 200;
            let new =
                json!({"id": id, "start_ms": at_ms, "end_ms": end_ms, "fault": fault, "on": on});
            plan.faults.push(serde_json::from_value(new).unwrap());
        }
        1 => plan.ops.truncate(later),
        2 => plan.ops[later..]
            .iter_mut()
            .for_each(|op| op.at_us += rng.random_range(0..9000)),
        3 => {
            plan.faults.retain(|fault| fault.start_ms < at_ms);
            plan.faults
                .iter_mut()
                .for_each(|it| it.end_ms = it.end_ms.min(at_ms));
        }
        4 => {
            let reseeds = &mut plan.setting.virtual_time.as_mut().unwrap().reseeds;
            let seed = rng.random();
            reseeds.push(Reseed { at_ms, seed });
        }
        5 => plan.setting.time_limit_ms += rng.random_range(1..500),
        _ => {
            let calls = Vec::from_iter(plan.ops[later..].iter().map(|op| op.call.clone()));
            let reversed = plan.ops[later..].iter_mut().zip(calls.into_iter().rev());
            reversed.for_each(|(op, call)| op.call = call);
        }
    }
}
