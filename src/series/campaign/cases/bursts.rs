//! The cheapest test: many operations at full speed, a kill of all nodes, and a comparison, several
//! times in the life of one cluster.

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::classes::known;
use super::lessons::Lessons;
use super::space::{Draft, Load, Space};
use crate::faults::KILL;
use crate::faults::choice::ALL;
use crate::faults::request::Request;
use crate::plan::burst::Burst;
use crate::plan::script::Entry;
use crate::seed::Seed;
use crate::series::campaign::{Combination, Strategy};

/// The first decision for such a run.
pub fn label(has_grammar: bool) -> &'static str {
    if has_grammar { "bursts of a grammar" } else { "bursts" }
}

/// Those whose final reads show a loss, and whose updates seldom conflict.
const WORKLOADS: [&str; 6] = [
    "set",
    "broadcast",
    "register",
    "last-write",
    "list-append",
    "key-value",
];
/// The calls in a workload's first run, and in its largest.
const FIRST_CALLS: u64 = 600;
const CALLS_MAX: u64 = 4_000;
const GRAMMAR_CALLS_MAX: u64 = 24_000;
/// The next run is larger if the last took less than this beyond its plan, and smaller if it took
/// four times as long.
const QUICK_S: f64 = 6.0;
const CALLS_PER_ROUND: u64 = 3_000;
const ROUNDS_MIN: u64 = 3;
const FIRST_BURST_MS: u64 = 500;
/// The time between a burst and a fault, and how long the nodes stay down.
const STEP_MS: u64 = 20;
const MAINTENANCE_MS: u64 = 300;

/// Whether the store must survive such a run, and the workload can show that it has.
pub fn suit(space: &Space, lessons: &Lessons, workload: &str) -> bool {
    let kill = space.classes.named(known::KILL);
    let class = &space.classes[kill];
    let is_kill_of_all = |request: &Request| *request == Request::of(&KILL).on(&ALL);
    let mut kinds = class.kinds.iter();
    class.is_promised
        && kinds.any(|kind| kind.is_possible && is_kill_of_all(&kind.request))
        && !lessons.closed.contains(&kill)
        && (WORKLOADS.contains(&workload) || space.target.has_grammar(workload))
}

/// The calls of the next run, which follow from how long the `last` one has taken.
fn calls_after(last: Option<&Combination>) -> u64 {
    let Some((spec, run)) = last.and_then(|last| Some((&last.case.spec, last.runs.first()?)))
    else {
        return FIRST_CALLS;
    };
    let calls: u64 = spec.bursts.iter().map(|burst| burst.calls).sum();
    let took_s = run.seconds - spec.time_limit.unwrap_or_default().as_secs_f64();
    if took_s < QUICK_S {
        4 * calls
    } else if took_s < 4.0 * QUICK_S {
        calls
    } else {
        calls / 2
    }
}

/// `last` is the workload's latest such run that has ended.
pub fn draft(
    space: &Space,
    lessons: &Lessons,
    workload: &str,
    last: Option<&Combination>,
    seed: u64,
) -> Draft {
    let rng = &mut Seed(seed).stream("campaign", 0);
    let (nodes, has_grammar) = (space.sizes()[0], space.target.has_grammar(workload));
    let most = if has_grammar { GRAMMAR_CALLS_MAX } else { CALLS_MAX };
    let calls = calls_after(last).clamp(FIRST_CALLS, most);
    let rounds = ROUNDS_MIN.max(calls / CALLS_PER_ROUND);
    // A grammar's burst waits until the store serves, and reads everything back by itself.
    let (load, recovery_ms) = match nodes {
        _ if has_grammar => (Load::Idle, STEP_MS),
        1 => (Load::Modest, space.felt_ms() / 2),
        _ => (Load::Modest, space.felt_ms() * 3 / 2),
    };
    let mut draft = Draft {
        settings: space.stress(workload, rng),
        fault: "bursts and kills".to_owned(),
        length_ms: recovery_ms.min(FIRST_BURST_MS),
        load,
        ..Draft::new(Strategy::Swarm, workload, nodes)
    };
    let works = space.maintenance(workload, nodes);
    for _ in 0..rounds {
        draft.bursts.push(Burst {
            at_ms: draft.length_ms,
            calls: calls / rounds,
        });
        let mut add = |fault: Request, lasts_ms: u64| {
            let entry = Entry::new(fault).at_ms(draft.length_ms + STEP_MS);
            draft.schedule.entries.push(entry.for_ms(lasts_ms));
            draft.length_ms += STEP_MS + lasts_ms;
        };
        // Maintenance repairs what was logged wrongly, so most rounds have none.
        if rng.random_ratio(1, 3)
            && let Some(work) = works.choose(rng)
        {
            add(work.clone(), MAINTENANCE_MS);
        }
        add(Request::of(&KILL).on(&ALL), STEP_MS);
        draft.length_ms += recovery_ms;
    }
    draft.testing(space.classes.named(known::KILL), space, lessons)
}
