//! Finds a causal path between two units, using as few hops between sessions as possible.
//!
//! This is a backward breadth-first search in which session-order edges have zero cost. The search
//! remembers how much of each session it has covered, so it visits every unit at most once.

use std::collections::VecDeque;

use super::constraint::{Constraint, constraints_on};
use super::history::{History, INIT, Read, UnitId};

/// An edge from `source` to `reader`, usually between different sessions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    pub source: UnitId,
    pub reader: UnitId,
    pub key: u32,
    /// `None` if `reader` read `key` from `source`. Otherwise both units wrote the key, and this
    /// field holds [`Constraint::because`].
    pub because: Option<UnitId>,
}

impl From<&Constraint> for Step {
    fn from(constraint: &Constraint) -> Step {
        Step {
            source: constraint.before,
            reader: constraint.after,
            key: constraint.key,
            because: Some(constraint.because),
        }
    }
}

/// The edges into `unit`, from its `reads` and from the sorted `constraints`.
pub fn steps_to<'a>(
    unit: UnitId,
    reads: &'a [Read],
    constraints: &'a [Constraint],
) -> impl Iterator<Item = Step> + 'a {
    let reads = reads.iter().map(move |read| Step {
        source: read.source,
        reader: unit,
        key: read.key,
        because: None,
    });
    let forced = constraints_on(constraints, unit).iter().map(Step::from);
    reads.chain(forced).filter(|step| step.source != INIT)
}

/// Finds a path from `from` to `to`. Session-order edges are implicit, so a path within one session
/// is empty.
pub fn path(
    history: &History,
    constraints: &[Constraint],
    from: UnitId,
    to: UnitId,
) -> Option<Vec<Step>> {
    let goal = history.session_of(from);
    let mut reached = vec![0u32; history.sessions()];
    // Each step found, with the index of the next step towards `to`.
    let mut steps: Vec<(Step, Option<usize>)> = Vec::new();
    let mut queue = VecDeque::from([(to, None)]);
    let mut is_first = true;
    while let Some((unit, next)) = queue.pop_front() {
        let session = history.session_of(unit);
        // `to` is not in its own past.
        let holds = if is_first { unit } else { unit + 1 };
        if session == goal && from < holds {
            return Some(unwind(&steps, next));
        }
        is_first = false;
        let begin = history.session(session).start;
        let known = begin + reached[session as usize];
        let end = unit + 1;
        reached[session as usize] = reached[session as usize].max(end - begin);
        for reader in (known..end).rev() {
            for step in steps_to(reader, history.reads(reader), constraints) {
                let source = step.source;
                let position = history.position(source);
                let is_new = reached[history.session_of(source) as usize] < position;
                if is_new {
                    steps.push((step, next));
                    queue.push_back((source, Some(steps.len() - 1)));
                }
            }
        }
    }
    None
}

fn unwind(steps: &[(Step, Option<usize>)], mut next: Option<usize>) -> Vec<Step> {
    let mut path = Vec::new();
    while let Some(at) = next {
        path.push(steps[at].0);
        next = steps[at].1;
    }
    path
}

/// Finds a shortest cycle that starts with `step`.
pub fn cycle(history: &History, constraints: &[Constraint], step: Step) -> Option<Vec<Step>> {
    let mut steps = vec![step];
    steps.extend(path(history, constraints, step.reader, step.source)?);
    Some(steps)
}
