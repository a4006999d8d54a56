//! Recognizes the familiar shapes of dependency cycles and summarizes them.

use super::{Explained, sentence};
use crate::check::words;
use crate::graph::{Kinds, PROCESS, REALTIME, RW, WR, WW};

/// The maximum number of edges that a summary describes. The proof always lists every edge.
const EDGES_MAX: usize = 4;

/// Whether two transactions updated the same key and at least one missed the other's update.
pub(super) fn is_lost_update(cycle: &[Explained]) -> bool {
    let [a, b] = cycle else { return false };
    matches!([a.step.kind, b.step.kind], [RW, RW | WW] | [WW, RW])
        && a.reason.key.is_some()
        && a.reason.key == b.reason.key
}

/// The title and summary of a cycle.
pub(crate) fn headline(cycle: &[Explained]) -> (&'static str, String) {
    // Start with the most surprising edge: a missed write, if there is one.
    let rank = |at: &usize| {
        let step = cycle[*at].step;
        (step.kind != RW, step.kind != WW, step.kind != WR, step.from)
    };
    let first = (0..cycle.len()).min_by_key(rank).unwrap_or(0);
    let edges: Vec<&Explained> = cycle[first..].iter().chain(&cycle[..first]).collect();
    let kinds: Vec<Kinds> = edges.iter().map(|edge| edge.step.kind).collect();
    let why: Vec<String> = edges.iter().map(|edge| edge.reason.why.clone()).collect();
    let summary = match (&kinds[..], &why[..]) {
        ([RW, RW], [one, other]) => format!(
            "{one}. {other}. Had they run one at a time, the second would have seen the first \
             one's write"
        ),
        ([RW, WR | WW, RW, WR | WW], _) => {
            let view = |seen: &Explained, missed: &Explained| {
                let (reader, first, second) = (&seen.to, &seen.from, &missed.to);
                let verb = if seen.step.kind == WR { "saw" } else { "wrote after" };
                format!("reader {reader} {verb} {first} but did not see {second}")
            };
            format!(
                "two readers disagree on which of the writers {} and {} committed first: {}, while \
                 {}",
                edges[3].from,
                edges[1].from,
                view(edges[3], edges[0]),
                view(edges[1], edges[2])
            )
        }
        (_, [first, rest @ ..]) if why.len() > EDGES_MAX => format!(
            "{first}, though a chain of {} dependencies puts {} ahead of {}",
            rest.len(),
            edges[0].to,
            edges[0].from
        ),
        ([_, others @ ..], [first, rest @ ..]) if !others.contains(&RW) => {
            format!("{first}, though {}", words::list(rest))
        }
        _ => format!(
            "{}. Running them one at a time cannot give these results",
            sentence(cycle)
        ),
    };
    let title = if is_lost_update(cycle) { "Lost update" } else { title(&kinds) };
    (title, summary)
}

/// Names a cycle. `kinds` must start with an `RW` edge if the cycle has any. Failing that, `kinds`
/// must start with a `WW` edge if the cycle has any.
fn title(kinds: &[Kinds]) -> &'static str {
    let only = |kinds: &[Kinds], mask: Kinds| kinds.iter().all(|kind| kind & mask != 0);
    match kinds {
        [RW, WR | WW, RW, WR | WW] => "Long fork",
        [RW, ..] if only(kinds, RW) => "Write skew",
        [RW, rest @ ..] if rest.contains(&RW) => "Missed writes",
        [RW, rest @ ..] if only(rest, PROCESS) => "Own write not read",
        [RW, .., PROCESS | REALTIME] => "Stale read",
        [RW, .., WR] => "Read skew",
        [RW, ..] => "Missed write",
        _ if only(kinds, WW) => "Interleaved writes",
        _ if only(kinds, WW | WR) => "Circular dependency",
        [WW, ..] => "Writes applied out of order",
        _ => "Read from the future",
    }
}
