//! Gathers the evidence that a key is not linearizable. The verdict is already final, so running
//! out of budget only makes the evidence less complete.

use crate::check::budget::Meter;
use crate::check::report::Finding;
use crate::linearizable::by_key::Operations;
use crate::linearizable::evidence::Evidence;
use crate::linearizable::minimal::{self, Core, OPS_TRIED_MAX};
use crate::linearizable::model::{Decision, Interval, Model, NEVER};
use crate::linearizable::numbered::{Numbered, OpId};
use crate::linearizable::outcome::{CLIENT_ORDER, Cause, Stuck};
use crate::linearizable::refused;
use crate::linearizable::search::Search;
use crate::linearizable::trial::has_order;

/// Once a violation is known, a search lists the object's possible states at that point. This is
/// the step limit of that search.
const STEPS_MAX: u64 = 1 << 20;
/// The memory limit of the same search, which stores every state that it visits.
const BYTES_MAX: u64 = 32 << 20;
/// The step limit per operation for one shrink attempt. Slower attempts are abandoned.
const TRY_STEPS_PER_OP: u64 = 20;
/// The fixed part of the step limit for one shrink attempt.
const TRY_STEPS: u64 = 1000;

/// The step limit for a shrink attempt on `ops` operations.
pub(crate) fn try_steps(ops: usize) -> u64 {
    TRY_STEPS + TRY_STEPS_PER_OP * ops as u64
}

/// Builds the finding for one key. `count` is the number of keys that share the budget.
pub(crate) fn explain(
    found: &Operations<'_>,
    cause: &Cause,
    count: usize,
    meter: &Meter<'_>,
) -> Finding {
    let (object, ops) = (&found.object, &found.ops);
    let allowed = OPS_TRIED_MAX / count;
    let searched;
    let (stuck, core) = match cause {
        Cause::Stuck(CLIENT_ORDER, stuck) => (Some(stuck), None),
        Cause::Contradiction(CLIENT_ORDER, _) => (None, None),
        Cause::Stuck(_, stuck) => {
            let before = ops[stuck.op as usize].finish;
            let core = core(object, ops, before, None, meter, allowed, try_steps);
            (Some(stuck), core)
        }
        Cause::Contradiction(_, contradiction) => {
            let story = &contradiction.story[..];
            let finishes = story.iter().map(|op| ops[*op as usize].finish);
            let before = finishes.filter(|finish| *finish != NEVER).max();
            let before = before.unwrap_or(NEVER);
            let steps = STEPS_MAX / count as u64;
            let until = minimal::until(ops, before);
            searched = search(object, &until, &mut meter.smaller(steps, BYTES_MAX));
            let core = core(object, ops, before, Some(story), meter, allowed, try_steps);
            (searched.as_ref(), core)
        }
    };
    let refused = match core.as_ref().map(|core| &core.ops[..]) {
        Some([alone]) => refused::explaining_calls(found, *alone, meter),
        _ => Vec::new(),
    };
    let is_read = |op: u32| object.reads_only(&ops[op as usize].op);
    let here = stuck.filter(|stuck| stuck.op == cause.about());
    let explainer = found.explainer();
    explainer.finding(&Evidence {
        cause,
        stuck,
        core,
        refused,
        is_read: is_read(cause.about()) || explainer.is_read(cause.about()),
        was_once_correct: here.is_some_and(|stuck| was_once_correct(object, ops, stuck)),
        last_write: here.and_then(|stuck| stuck.prefix.iter().copied().rfind(|op| !is_read(*op))),
    })
}

/// Whether the operation that blocked the search would have been legal in an earlier state.
fn was_once_correct(object: &Numbered, ops: &[Interval<OpId>], stuck: &Stuck) -> bool {
    let bytes_max = object.bytes() + BYTES_MAX;
    let mut state = object.init();
    for op in &stuck.prefix {
        if object.step(&state, &ops[stuck.op as usize].op).is_some() {
            return true;
        }
        match object.step(&state, &ops[*op as usize].op) {
            Some(next) if object.bytes() < bytes_max => state = next,
            _ => break,
        }
    }
    false
}

/// Finds where the search gets stuck on operations that are known to be nonlinearizable.
fn search(object: &Numbered, ops: &[Interval<OpId>], meter: &mut Meter<'_>) -> Option<Stuck> {
    match Search::new(object, ops).run(meter) {
        Ok(Decision::Impossible(furthest)) => Some(Stuck::new(object, furthest)),
        Ok(Decision::Linearizable) | Err(_) => None,
    }
}

/// Finds a minimal set of operations that shows the violation. `story` is an optional first guess.
/// Given a number of operations, `try_steps` returns the step limit for one shrink attempt.
pub(crate) fn core(
    object: &Numbered,
    ops: &[Interval<OpId>],
    before: u32,
    story: Option<&[u32]>,
    meter: &Meter<'_>,
    allowed: usize,
    try_steps: fn(usize) -> u64,
) -> Option<Core> {
    let is_impossible = |tried: &[Interval<OpId>]| {
        has_order(object, tried, meter, try_steps(tried.len())) == Some(false)
    };
    let prune = |ops: &mut Vec<Interval<OpId>>| object.prune(ops);
    minimal::core(ops, before, story, prune, is_impossible, meter, allowed)
}
