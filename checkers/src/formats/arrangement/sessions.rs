//! Finds the *sessions* of each client: the calls that it made one after the other.
//!
//! Most clients have one. A client whose calls overlap anywhere does not wait for its answers, so
//! only its clock orders its calls, and each overlap or tie begins a new session.

use super::{Tick, Timed};
use crate::formats::map::Ties;

/// Passes each session to `take`, as positions in `calls`. Those of one client come in a row.
pub(super) fn each(calls: &[Timed], ties: Option<Ties>, mut take: impl FnMut(&[u32])) {
    let call = |at: &u32| &calls[*at as usize];
    let mut all: Vec<u32> = (0..calls.len() as u32).collect();
    all.sort_by_key(|at| call(at).client);
    for own in all.chunk_by_mut(|a, b| call(a).client == call(b).client) {
        let is_listed_in_order = are_in_turn(own.iter().map(call).filter(|it| it.is_definite));
        if !are_in_turn(own.iter().map(call)) {
            // A call with an unknown outcome may take effect late, so it is safe to put it early.
            own.sort_by_key(|at| (call(at).start, call(at).is_definite, call(at).end));
        }
        let waits = ties != Some(Ties::Overlap) && are_in_turn(own.iter().map(call));
        let follows = |before: &Timed, after: &Timed| match waits {
            true => is_listed_in_order || !before.is_definite || after.end != Some(before.start),
            false => before.end.is_some_and(|end| end < after.start),
        };
        own.chunk_by(|a, b| follows(call(a), call(b)))
            .for_each(&mut take);
    }
}

/// Whether no call starts while its client is known to have waited for the one before. A call with
/// an unknown outcome is often given the end of the run as its end.
fn are_in_turn<'c>(mut calls: impl Iterator<Item = &'c Timed>) -> bool {
    let mut free_from = Tick::MIN;
    calls.all(|call| {
        let end = call.end.filter(|_| call.is_definite);
        std::mem::replace(&mut free_from, end.unwrap_or(call.start)) <= call.start
    })
}
