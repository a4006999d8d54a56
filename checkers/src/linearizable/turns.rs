//! Keeps a client's calls in order where their events overlap, as they may on a coarse clock. See
//! [`Clients`](crate::history::events::Clients).
//!
//! The usual methods know only intervals. A violation among the recorded intervals is real. So is a
//! linearization of shorter ones, in which each call begins after its client's last has ended. If
//! neither is found, a search follows both real time and each client's order.
//!
//! That search is as hard as one for sequential consistency. If it takes too long, intervals still
//! express the order of any one client. Each is then checked in turn, and the report says so.

mod retimed;

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use crate::check::budget::Meter;
use crate::check::report::Report;
use crate::history::plural::counted;
use crate::linearizable::by_key::Operations;
use crate::linearizable::calls::End;
use crate::linearizable::explain::try_steps;
use crate::linearizable::judge::Judge;
use crate::linearizable::model::Decision;
use crate::linearizable::outcome::{CLIENT_ORDER, Cause, SearchResult, Stuck, Verdict};
use crate::linearizable::process_order::ProcessOrder;
use retimed::{Event, Retimed, Stage};

/// The method that keeps the order of one client at a time.
const EACH_CLIENT: &str = "each-client";

/// The steps of the first search that keeps the order of all clients at once.
const STEPS_TOGETHER: u64 = 10_000;
const STEPS_TOGETHER_PER_OP: u64 = 2;
/// The steps of a search that keeps the order of one client.
const STEPS_ALONE_PER_OP: u64 = 1000;

/// The calls that begin before an earlier call of their client has ended.
#[derive(Default)]
pub(crate) struct Turns {
    /// Maps the start of each such call to the finish of the earlier one.
    after: FxHashMap<u32, u32>,
}

impl Turns {
    /// Finds them among some calls, which are in the order of their invocations.
    pub fn among(judge: &Judge, calls: impl Iterator<Item = u32>) -> Turns {
        let mut turns = Turns::default();
        let mut finishes: FxHashMap<i64, u32> = FxHashMap::default();
        for call in calls.map(|call| judge.objects.history().call(call)) {
            let last = finishes.entry(call.process).or_default();
            if *last > call.start {
                turns.after.insert(call.start, *last);
            }
            if call.end == End::Ok {
                *last = call.finish.max(*last);
            }
        }
        turns
    }

    /// Looks for a linearization of the shortened intervals, for a short while.
    pub fn prove(&self, judge: &Judge, key: u32) -> Option<SearchResult> {
        let found = judge.objects.operations(&[key]);
        let shortened = Retimed::of(&found, |op, is_finish| {
            let recorded = &found.ops[op as usize];
            let start = self.after.get(&recorded.start).unwrap_or(&recorded.start);
            Some(Event {
                at: i64::from(if is_finish { recorded.finish } else { *start }),
                stage: if is_finish { Stage::First } else { Stage::Last },
                op,
                is_finish,
            })
        })?;
        let verdict =
            shortened.decide(judge.witness, &judge.meter(), try_steps(found.ops.len()))?;
        matches!(verdict, Verdict::Valid(_)).then(|| outcome(key, verdict, 0))
    }

    /// Keeps the order of one client at a time, while all other calls with equal times overlap.
    fn of_each_client(judge: &Judge, found: &Operations, key: u32) -> Option<SearchResult> {
        let history = judge.objects.history();
        let calls = Vec::from_iter(
            found
                .explainer()
                .calls
                .iter()
                .map(|call| history.call(*call)),
        );
        let clients: BTreeSet<i64> = calls.iter().map(|call| call.process).collect();
        for client in clients {
            let retimed = Retimed::of(found, |op, is_finish| {
                let call = &calls[op as usize];
                let at = history
                    .moment(if is_finish { call.finish } else { call.start })?
                    .time?;
                let stage = match is_finish {
                    _ if call.process == client => Stage::Between,
                    true => Stage::Last,
                    false => Stage::First,
                };
                Some(Event {
                    at,
                    stage,
                    op,
                    is_finish,
                })
            })?;
            judge.meter().check_clock().ok()?;
            let steps = STEPS_ALONE_PER_OP * calls.len() as u64;
            if let verdict @ Verdict::Invalid(_) = retimed.decide(false, &judge.meter(), steps)? {
                return Some(outcome(key, verdict, 0));
            }
        }
        Some(SearchResult {
            method: EACH_CLIENT,
            ..outcome(key, Verdict::Valid(None), 0)
        })
    }

    pub fn is_empty(&self) -> bool {
        self.after.is_empty()
    }
}

fn outcome(key: u32, verdict: Verdict, visited: usize) -> SearchResult {
    SearchResult {
        key,
        method: CLIENT_ORDER,
        verdict,
        visited,
    }
}

/// Checks linearizability, and keeps the order of each client's calls on a key.
pub(crate) fn conclude(judge: &Judge, keys: &[u32], report: &mut Report) {
    let turns = |key: u32| Turns::among(judge, judge.objects.calls(key).iter().copied());
    let (plain, tied): (Vec<u32>, Vec<u32>) = keys.iter().partition(|key| turns(**key).is_empty());
    let quick = judge.on_all_threads(&tied, |key| {
        let proved = turns(*key).prove(judge, *key);
        proved.or_else(|| decide_quickly(judge, *key)).ok_or(*key)
    });
    let mut outcomes = judge.decide(&plain);
    let open = quick.iter().filter_map(|outcome| outcome.as_ref().err());
    outcomes.extend(judge.on_all_threads(&Vec::from_iter(open), |key| {
        let found = judge.objects.operations(&[**key]);
        Turns::of_each_client(judge, &found, **key)
            .unwrap_or_else(|| search(&found, **key, judge.meter()))
    }));
    outcomes.extend(quick.into_iter().flatten());
    outcomes.sort_unstable_by_key(|outcome| outcome.key);
    judge.conclude(&outcomes, report);
    let partly = outcomes
        .iter()
        .filter(|it| it.method == EACH_CLIENT)
        .count();
    report.warnings.extend((partly > 0).then(|| {
        format!(
            "so many operations on {} have equal times that their order was checked for one client at a \
             time; record finer times to check it for all at once",
            counted(partly, "key")
        )
    }));
}

fn decide_quickly(judge: &Judge, key: u32) -> Option<SearchResult> {
    let recorded = judge.decide_quickly(key);
    let recorded = recorded.unwrap_or_else(|ops| judge.search_longer(key, ops));
    if matches!(recorded.verdict, Verdict::Invalid(_)) {
        return Some(recorded);
    }
    let found = judge.objects.operations(&[key]);
    let steps = STEPS_TOGETHER + STEPS_TOGETHER_PER_OP * found.ops.len() as u64;
    let searched = search(&found, key, judge.meter().fresh(steps));
    Some(searched).filter(|searched| !matches!(searched.verdict, Verdict::Unknown(_)))
}

fn search(found: &Operations, key: u32, mut meter: Meter) -> SearchResult {
    let ops = found.of_processes();
    let mut search = ProcessOrder::new(&found.object, &ops).with_all_in_time();
    let verdict = match search.run(&mut meter) {
        Ok(Decision::Linearizable) => Verdict::Valid(Some(search.order())),
        Ok(Decision::Impossible(furthest)) => Verdict::Invalid(Cause::Stuck(
            CLIENT_ORDER,
            Stuck::new(&found.object, furthest),
        )),
        Err(exhausted) => {
            let stuck = Stuck::new(&found.object, search.furthest());
            let explainer = found.explainer();
            let mut unfinished = explainer.unfinished(exhausted, Some(&stuck), search.visited());
            unfinished.reason += "; to ignore the order of operations with equal times, pass --map \
                                  'ties=overlap'";
            Verdict::Unknown(unfinished)
        }
    };
    outcome(key, verdict, search.visited())
}
