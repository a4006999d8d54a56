//! Searches for a serial order of counter transactions that explains every read. Dependencies alone
//! cannot prove that such an order exists.
//!
//! The search builds the order by *placing* one transaction at a time. A transaction can go next if
//! its predecessors are placed and its reads match the current values. Read-only transactions are
//! placed immediately. Writers are tried in completion order, but writers with an unknown outcome
//! come last. The search backtracks if a monotonic counter passes a value that an unplaced
//! transaction still has to read. Counter values do not depend on the order of placement, so each
//! set of placed transactions is tried once. Only the step limit ends the search early.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use serde_json::json;

use super::Counter;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Finding;
use crate::consistency::{Anomaly, Model, ruled_out, weaker_or_equal};
use crate::graph::{Graph, Kinds, Node, PROCESS, REALTIME, RW, THROUGH, WR, WW};
use crate::linearizable::search::zobrist;
use crate::transactions::evidence::{Evidence, Searched};
use crate::transactions::history::{History, MopKind, Outcome, TxnId};
use crate::transactions::isolation::polygraph::Access;

/// The step limit of one search. A much higher limit would rarely help.
const STEPS_MAX: u64 = 1 << 22;

/// Rows of `(model, required order, anomaly, message fragment)`, strongest model first.
const ORDERS: [(Model, Kinds, Anomaly, &str); 3] = [
    (
        Model::StrictSerializable,
        REALTIME,
        Anomaly::NonserializableRealtime,
        " that respects real time",
    ),
    (
        Model::StrongSessionSerializable,
        PROCESS,
        Anomaly::NonserializableProcess,
        " that respects each process's order",
    ),
    (Model::Serializable, 0, Anomaly::Nonserializable, ""),
];

/// Tries to prove each remaining model by finding a valid serial order.
pub(super) fn search(
    evidence: &Evidence<Counter>,
    graph: &Graph,
    _accesses: Vec<Access>,
    meter: &mut Meter,
) -> Searched {
    let mut searched = Searched::default();
    let mut shown = evidence.shown();
    let effects: Vec<Effect> = (0..evidence.history.txns.len() as TxnId)
        .map(|txn| Effect::of(evidence.history, txn))
        .collect();
    let is_timeless = evidence.history.sessions_only;
    let always = if is_timeless { PROCESS } else { 0 };
    for (model, kept, anomaly, how) in ORDERS {
        let needs_times = is_timeless && model.keeps_real_time();
        if needs_times || ruled_out(shown).contains(model) || searched.valid.contains(model) {
            continue;
        }
        let mask = WW | WR | RW | THROUGH | kept | always;
        let mut placing = Placing::new(evidence, graph, &effects, mask);
        match placing.solve(&mut meter.fresh(STEPS_MAX)) {
            Ok(true) => searched.valid = searched.valid.or(weaker_or_equal(model)),
            Ok(false) => {
                shown.insert(anomaly);
                searched
                    .refuted
                    .push((anomaly, placing.refuted(anomaly, how)));
            }
            Err(exhausted) if evidence.claims.contains(&model) => {
                searched.cut_short.get_or_insert((model, exhausted));
            }
            Err(_) => {}
        }
    }
    searched
}

/// The values that a transaction read and the amounts that it added, by key.
struct Effect {
    needs: Vec<(usize, i128)>,
    adds: Vec<(usize, i128)>,
}

impl Effect {
    fn of(history: &History<Counter>, txn: TxnId) -> Effect {
        let mut own: BTreeMap<usize, i128> = BTreeMap::new();
        let mut needs = Vec::new();
        for mop in history.mops_of(txn) {
            let key = mop.key as usize;
            let number = i128::from(history.codes.as_int(mop.value).unwrap_or(0));
            let own = own.entry(key).or_default();
            match mop.kind {
                MopKind::Write => *own += number,
                MopKind::Read => needs.push((key, number - *own)),
                _ => {}
            }
        }
        needs.sort_unstable();
        needs.dedup();
        let adds = own.into_iter().filter(|(_, amount)| *amount != 0);
        Effect {
            needs,
            adds: adds.collect(),
        }
    }
}

/// A ready transaction, as `(may not have committed, end, id)`. The best candidate sorts first.
type Candidate = (bool, u32, TxnId);

/// A backtracking point with its untried alternatives.
struct Decision {
    rest: Vec<Candidate>,
    /// The number of transactions placed before this point.
    placed: usize,
}

struct Placing<'a, 'h> {
    evidence: &'a Evidence<'h, Counter>,
    graph: &'a Graph,
    effects: &'a [Effect],
    mask: Kinds,
    /// For each node, the number of edges from unplaced nodes.
    open: Vec<u32>,
    ready: BTreeSet<Candidate>,
    placed: Vec<TxnId>,
    /// The number of committed transactions still to place.
    left: usize,
    /// These three fields are indexed by key. `signs` is 1 if the counter only grows, -1 if it only
    /// falls, and 0 otherwise. `awaited` counts the unplaced reads of each `sign * value`.
    values: Vec<i128>,
    signs: Vec<i128>,
    awaited: Vec<BTreeMap<i128, u32>>,
    /// A hash of the set of placed transactions. A collision can only make us miss a valid order.
    fingerprint: u128,
    dead: FxHashSet<u128>,
    /// The length of the longest order so far, and the transaction at which that order got stuck.
    furthest: (usize, TxnId),
}

impl<'a, 'h> Placing<'a, 'h> {
    fn new(
        evidence: &'a Evidence<'h, Counter>,
        graph: &'a Graph,
        effects: &'a [Effect],
        mask: Kinds,
    ) -> Self {
        let history = evidence.history;
        let keys = history.keys.codes.len();
        let mut placing = Placing {
            evidence,
            graph,
            effects,
            mask,
            open: vec![0; graph.len()],
            ready: BTreeSet::new(),
            placed: Vec::new(),
            left: evidence.committed.iter().filter(|sure| **sure).count(),
            values: vec![history.initial_amount(); keys],
            signs: history.directions(),
            awaited: vec![BTreeMap::new(); keys],
            fingerprint: 0,
            dead: FxHashSet::default(),
            furthest: (0, 0),
        };
        for node in 0..graph.len() as Node {
            for (to, _) in graph.out(node, mask) {
                placing.open[to as usize] += 1;
            }
        }
        for txn in 0..history.txns.len() as TxnId {
            placing.await_reads(txn, true);
        }
        let first: Vec<Node> = (0..graph.len() as Node)
            .filter(|node| placing.open[*node as usize] == 0)
            .collect();
        first.into_iter().for_each(|node| placing.reach(node));
        placing
    }

    fn candidate(&self, txn: TxnId) -> Candidate {
        let row = self.evidence.history.txn(txn);
        (!self.evidence.committed[txn as usize], row.end, txn)
    }

    fn effect(&self, txn: TxnId) -> &'a Effect {
        &self.effects[txn as usize]
    }

    /// Adds a transaction's reads to `awaited` if `comes` is true. Otherwise removes them.
    fn await_reads(&mut self, txn: TxnId, comes: bool) {
        for (key, value) in &self.effect(txn).needs {
            let awaited = &mut self.awaited[*key];
            let value = self.signs[*key] * value;
            let count = awaited.entry(value).or_default();
            if comes {
                *count += 1;
            } else {
                *count -= 1;
            }
            if *count == 0 {
                awaited.remove(&value);
            }
        }
    }

    /// Whether a transaction's reads match the current values.
    fn runs(&self, txn: TxnId) -> bool {
        let mut needs = self.effect(txn).needs.iter();
        needs.all(|(key, value)| self.values[*key] == *value)
    }

    /// Called once all predecessors of `node` are placed. A transaction becomes ready, whereas a
    /// waypoint counts as placed immediately.
    fn reach(&mut self, node: Node) {
        let mut reached = vec![node];
        while let Some(node) = reached.pop() {
            if (node as usize) < self.evidence.history.txns.len() {
                let failed = self.evidence.history.txn(node).outcome == Outcome::Fail;
                if !failed {
                    self.ready.insert(self.candidate(node));
                }
                continue;
            }
            for (to, _) in self.graph.out(node, self.mask) {
                self.open[to as usize] -= 1;
                if self.open[to as usize] == 0 {
                    reached.push(to);
                }
            }
        }
    }

    /// Undoes [`Placing::reach`].
    fn leave(&mut self, node: Node) {
        let mut left = vec![node];
        while let Some(node) = left.pop() {
            if (node as usize) < self.evidence.history.txns.len() {
                self.ready.remove(&self.candidate(node));
                continue;
            }
            for (to, _) in self.graph.out(node, self.mask) {
                self.open[to as usize] += 1;
                if self.open[to as usize] == 1 {
                    left.push(to);
                }
            }
        }
    }

    /// Applies a transaction's increments, or undoes them if `sign` is -1.
    fn apply(&mut self, txn: TxnId, sign: i128) {
        for (key, amount) in &self.effect(txn).adds {
            self.values[*key] += sign * amount;
        }
        self.await_reads(txn, sign < 0);
        self.fingerprint ^= zobrist(u64::from(txn));
    }

    fn place(&mut self, candidate: Candidate) {
        let (optional, _, txn) = candidate;
        self.ready.remove(&candidate);
        self.placed.push(txn);
        self.left -= usize::from(!optional);
        self.apply(txn, 1);
        let out: Vec<Node> = self.graph.out(txn, self.mask).map(|(to, _)| to).collect();
        for to in out {
            self.open[to as usize] -= 1;
            if self.open[to as usize] == 0 {
                self.reach(to);
            }
        }
    }

    fn take_back(&mut self, placed: usize) {
        while self.placed.len() > placed {
            let Some(txn) = self.placed.pop() else {
                return;
            };
            let out: Vec<Node> = self.graph.out(txn, self.mask).map(|(to, _)| to).collect();
            for to in out {
                self.open[to as usize] += 1;
                if self.open[to as usize] == 1 {
                    self.leave(to);
                }
            }
            self.apply(txn, -1);
            let candidate = self.candidate(txn);
            self.left += usize::from(!candidate.0);
            self.ready.insert(candidate);
        }
    }

    /// Whether `txn` moved a monotonic counter past a value that has yet to be read.
    fn is_past(&self, txn: TxnId) -> bool {
        self.effect(txn).adds.iter().any(|(key, _)| {
            let next = self.awaited[*key].keys().next();
            let here = self.signs[*key] * self.values[*key];
            next.is_some_and(|next| *next < here)
        })
    }

    /// Places all read-only transactions that are ready. Returns the other candidates, best last.
    fn candidates(&mut self, meter: &mut Meter) -> Result<Vec<Candidate>, Exhausted> {
        loop {
            let mut idle = Vec::new();
            let mut others = Vec::new();
            // The earliest end time of a committed writer. Candidates that start after this time
            // get a lower priority.
            let mut first_end = None;
            for candidate in &self.ready {
                meter.step(0)?;
                let (optional, end, txn) = *candidate;
                let adds = !self.effect(txn).adds.is_empty();
                first_end = first_end.or((adds && !optional).then_some(end));
                match adds {
                    _ if !self.runs(txn) => {}
                    true => others.push(*candidate),
                    false if optional => {}
                    false => idle.push(*candidate),
                }
            }
            if idle.is_empty() {
                let begin = |txn: TxnId| self.evidence.history.txn(txn).begin;
                let is_later = |txn| first_end.is_some_and(|end| begin(txn) > end);
                others
                    .sort_unstable_by_key(|candidate| Reverse((is_later(candidate.2), *candidate)));
                return Ok(others);
            }
            idle.into_iter().for_each(|candidate| self.place(candidate));
        }
    }

    /// Whether every committed transaction can be placed.
    fn solve(&mut self, meter: &mut Meter) -> Result<bool, Exhausted> {
        let mut choices = vec![Decision {
            rest: self.candidates(meter)?,
            placed: self.placed.len(),
        }];
        while self.left > 0 {
            meter.step(0)?;
            let Some(choice) = choices.last_mut() else {
                return Ok(false);
            };
            let placed = choice.placed;
            let next = choice.rest.pop();
            self.take_back(placed);
            let Some(next) = next else {
                self.dead.insert(self.fingerprint);
                choices.pop();
                continue;
            };
            self.place(next);
            if self.is_past(next.2) {
                continue;
            }
            let rest = self.candidates(meter)?;
            self.note_progress();
            if self.dead.contains(&self.fingerprint) {
                continue;
            }
            choices.push(Decision {
                rest,
                placed: self.placed.len(),
            });
        }
        Ok(true)
    }

    fn note_progress(&mut self) {
        if self.placed.len() > self.furthest.0 {
            let first = self.ready.iter().find(|(optional, ..)| !optional);
            self.furthest = (
                self.placed.len(),
                first.map_or(self.furthest.1, |first| first.2),
            );
        }
    }

    /// The finding for an exhaustive search that found no order.
    fn refuted(&self, anomaly: Anomaly, how: &str) -> Finding {
        let history = self.evidence.history;
        let (placed, stuck) = self.furthest;
        let summary = format!(
            "no order of the transactions{how} gives the sums that were read. The longest valid \
             sequence includes {placed} of the transactions and gets stuck at {}",
            history.txn_name(stuck)
        );
        let details = json!({ "transactions": [history.txn_json(stuck)], "placed": placed });
        // If it has read nothing, the search does not know whose sum is wrong.
        let wrong = history.reads(stuck).next().map(|it| it.txn);
        history
            .finding(anomaly, summary, &[stuck], details)
            .with_wrong(history.completions(wrong.as_slice()))
            .with_title("No serial order")
    }
}
