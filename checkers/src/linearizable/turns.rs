//! Keeps a client's calls in order where their events overlap, as they may on a coarse clock. See
//! [`Clients`](crate::history::events::Clients).
//!
//! The usual methods know only intervals. A violation among the recorded intervals is real. So is a
//! linearization of shorter ones, in which each call begins after its client's last has ended. If
//! neither is found, a search follows both real time and each client's order.

use rustc_hash::FxHashMap;

use crate::check::budget::Meter;
use crate::linearizable::by_key::Operations;
use crate::linearizable::calls::End;
use crate::linearizable::explain::try_steps;
use crate::linearizable::judge::Judge;
use crate::linearizable::model::{Decision, Interval, NEVER};
use crate::linearizable::numbered::OpId;
use crate::linearizable::outcome::{CLIENT_ORDER, Cause, SearchResult, Stuck, Verdict};
use crate::linearizable::process_order::ProcessOrder;
use crate::linearizable::search::Search;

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
        let shortened = self.shortened(&found.ops)?;
        let ops = shortened
            .iter()
            .map(|at| at.with(found.ops[at.op as usize].op));
        let ops: Vec<Interval<OpId>> = ops.collect();
        let mut meter = judge.meter();
        match found.object.decide(&ops, &mut meter).ok()? {
            Some(direct) if direct.outcome.is_err() => return None,
            Some(_) if !judge.witness => return Some(outcome(key, Verdict::Valid(None), 0)),
            Some(_) => {}
            None => meter = meter.fresh(try_steps(ops.len())),
        }
        let mut search = Search::new(&found.object, &ops);
        matches!(search.run(&mut meter), Ok(Decision::Linearizable)).then(|| {
            let order = search.linearization().into_iter();
            let order = order.map(|at| shortened[at as usize].op).collect();
            outcome(key, Verdict::Valid(Some(order)), search.visited())
        })
    }

    /// The indices of the operations with their shortened intervals, sorted by start. `None` if a
    /// client's calls do not end in the order in which they began.
    fn shortened(&self, ops: &[Interval<OpId>]) -> Option<Vec<Interval<u32>>> {
        #[derive(PartialEq, Eq, PartialOrd, Ord)]
        struct Event {
            position: u32,
            is_start: bool,
            op: u32,
        }
        let mut events = Vec::with_capacity(2 * ops.len());
        for (op, interval) in (0..).zip(ops) {
            let event = |position, is_start| Event {
                position,
                is_start,
                op,
            };
            let start = self.after.get(&interval.start).unwrap_or(&interval.start);
            events.push(event(*start, true));
            events.extend((!interval.is_indefinite()).then(|| event(interval.finish, false)));
        }
        events.sort_unstable();
        let mut shortened: Vec<Interval<u32>> = Vec::with_capacity(ops.len());
        let mut places = vec![None; ops.len()];
        for (position, event) in (1..).zip(events) {
            let place = &mut places[event.op as usize];
            if event.is_start {
                *place = Some(shortened.len());
                shortened.push(Interval {
                    op: event.op,
                    start: position,
                    finish: NEVER,
                });
            } else {
                shortened[(*place)?].finish = position;
            }
        }
        Some(shortened)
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

/// Like [`Judge::decide`], but keeps the order of each client's calls on a key.
pub(crate) fn decide(judge: &Judge, keys: &[u32]) -> Vec<SearchResult> {
    let turns = |key: u32| Turns::among(judge, judge.objects.calls(key).iter().copied());
    let (plain, tied): (Vec<u32>, Vec<u32>) = keys.iter().partition(|key| turns(**key).is_empty());
    let quick = judge.on_all_threads(&tied, |key| {
        let proved = turns(*key).prove(judge, *key);
        proved.or_else(|| decide_quickly(judge, *key)).ok_or(*key)
    });
    let mut outcomes = judge.decide(&plain);
    let open = quick.iter().filter_map(|outcome| outcome.as_ref().err());
    outcomes.extend(judge.on_all_threads(&Vec::from_iter(open), |key| {
        search(&judge.objects.operations(&[**key]), **key, judge.meter())
    }));
    outcomes.extend(quick.into_iter().flatten());
    outcomes.sort_unstable_by_key(|outcome| outcome.key);
    outcomes
}

fn decide_quickly(judge: &Judge, key: u32) -> Option<SearchResult> {
    let recorded = judge.decide_quickly(key);
    let recorded = recorded.unwrap_or_else(|ops| judge.search_longer(key, ops));
    if matches!(recorded.verdict, Verdict::Invalid(_)) {
        return Some(recorded);
    }
    let found = judge.objects.operations(&[key]);
    let searched = search(&found, key, judge.meter().fresh(try_steps(found.ops.len())));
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
            unfinished.reason += "; to ignore the order of calls with equal times, pass --map \
                                  'ties=overlap'";
            Verdict::Unknown(unfinished)
        }
    };
    outcome(key, verdict, search.visited())
}
