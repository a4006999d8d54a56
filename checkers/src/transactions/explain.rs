//! Explains dependency cycles edge by edge.
//!
//! The graph stores only the kind of each edge, so the reason is recomputed from the two
//! transactions.

mod shape;

use serde_json::{Value as Json, json};

pub(crate) use self::shape::headline;
use super::codes::NIL;
use super::history::{History, Mop, MopKind, NEVER, Outcome, TxnId};
use super::{Datatype, ReadsReveal, Reason, Step};
use crate::check::report::{Basis, Finding};
use crate::check::words;
use crate::consistency::{Anomaly, AnomalySet, ruled_out};
use crate::graph::cycles::Edge;
use crate::graph::{Kinds, PROCESS, REALTIME, RW, WR, WW};

/// Assigns the labels T1, T2 and so on to a finding's transactions.
#[derive(Debug, Default)]
pub(crate) struct Labels {
    /// The transactions in cycle order, as shown in diagrams.
    txns: Vec<TxnId>,
    /// The same transactions, sorted by label.
    numbered: Vec<TxnId>,
}

impl Labels {
    /// Numbers the transactions that have no label yet, in history order.
    pub fn extend(&mut self, txns: impl IntoIterator<Item = TxnId>) {
        let known = self.txns.len();
        for txn in txns {
            if !self.txns.contains(&txn) {
                self.txns.push(txn);
                self.numbered.push(txn);
            }
        }
        self.numbered[known..].sort_unstable();
    }

    /// The label of a transaction that was passed to [`Labels::extend`].
    pub fn of(&self, txn: TxnId) -> String {
        let earlier = self.numbered.iter().take_while(|known| **known != txn);
        format!("T{}", earlier.count() + 1)
    }

    pub fn numbered(&self) -> &[TxnId] {
        &self.numbered
    }

    pub fn txns(&self) -> &[TxnId] {
        &self.txns
    }

    pub fn json<D: Datatype>(&self, history: &History<D>) -> Vec<Json> {
        let json = self.txns.iter().map(|txn| {
            let mut json = history.txn_json(*txn);
            json["label"] = self.of(*txn).into();
            json
        });
        json.collect()
    }
}

/// An edge of a cycle, with its explanation and the labels of its two transactions.
pub(crate) struct Explained {
    pub from: String,
    pub to: String,
    pub step: Step,
    pub reason: Reason,
}

/// Joins the explanations of a cycle's edges into one sentence.
pub(crate) fn sentence(cycle: &[Explained]) -> String {
    let why: Vec<&str> = cycle.iter().map(|edge| edge.reason.why.as_str()).collect();
    why.join("; ")
}

/// Collapses each path through waypoints into one step between transactions.
pub(crate) fn steps(cycle: &[Edge], txns: usize) -> Vec<Step> {
    let is_txn = |node: u32| (node as usize) < txns;
    let mut steps: Vec<Step> = Vec::new();
    for edge in cycle {
        if is_txn(edge.from) {
            steps.push(Step {
                from: edge.from,
                to: edge.to,
                kind: edge.kind,
            });
        } else if let Some(last) = steps.last_mut() {
            last.to = edge.to;
        }
    }
    steps
}

/// Returns one sentence per edge of the cycle, followed by a conclusion.
pub(crate) fn proof(cycle: &[Explained]) -> Vec<String> {
    let step = |edge: &Explained| {
        format!(
            "{}, so {} must precede {}",
            edge.reason.why, edge.from, edge.to
        )
    };
    let conclusion = "no order of the transactions satisfies all of these constraints".to_owned();
    cycle.iter().map(step).chain([conclusion]).collect()
}

/// The transactions to blame for a cycle. Prefers transactions that missed a write, and then those
/// that saw one.
pub(crate) fn culprits(cycle: &[Explained]) -> Vec<TxnId> {
    let has_miss = cycle.iter().any(|edge| edge.step.kind == RW);
    let reads = cycle.iter().filter(|edge| edge.step.kind == WR);
    let readers = Vec::from_iter(reads.map(|edge| edge.step.to));
    if !has_miss && !readers.is_empty() {
        return readers;
    }
    let is_blamed =
        |edge: &&Explained| edge.step.kind == RW || !has_miss || shape::is_lost_update(cycle);
    cycle
        .iter()
        .filter(is_blamed)
        .map(|edge| edge.step.from)
        .collect()
}

fn kind_name(kind: Kinds) -> &'static str {
    match kind {
        WW => "ww",
        WR => "wr",
        RW => "rw",
        PROCESS => "process",
        _ => "realtime",
    }
}

impl<D: Datatype> History<D> {
    /// The edges of a cycle, each with its reason.
    pub fn explained(&self, cycle: &[Edge], labels: &mut Labels) -> Vec<Explained> {
        let steps = steps(cycle, self.txns.len());
        labels.extend(steps.iter().map(|step| step.from));
        let explained = steps.iter().map(|step| {
            let (from, to) = (labels.of(step.from), labels.of(step.to));
            let reason = self.reason(step, &from, &to);
            Explained {
                from,
                to,
                step: *step,
                reason,
            }
        });
        explained.collect()
    }

    pub fn cycle_json(&self, cycle: &[Explained]) -> Json {
        let edges = cycle.iter().map(|edge| {
            json!({
                "from": edge.from,
                "to": edge.to,
                "kind": kind_name(edge.step.kind),
                "key": edge.reason.key.map(|key| self.key_text(key)),
                "why": edge.reason.why,
            })
        });
        edges.collect()
    }

    pub fn cycle(&self, anomaly: Anomaly, cycle: &[Edge]) -> Finding {
        let mut labels = Labels::default();
        let cycle = self.explained(cycle, &mut labels);
        self.cyclic(anomaly, &cycle, &labels)
    }

    /// Builds the finding for a cycle whose edges are already explained.
    pub fn cyclic(&self, anomaly: Anomaly, cycle: &[Explained], labels: &Labels) -> Finding {
        let out = ruled_out([anomaly].into_iter().collect::<AnomalySet>());
        let weakest: Vec<&str> = out.weakest().into_iter().map(|m| m.name()).collect();
        let details = json!({
            "cycle": self.cycle_json(cycle),
            "transactions": labels.json(self),
            "rules_out": weakest,
        });
        let (title, summary) = headline(cycle);
        let summary = self.missed_finished_write(cycle).unwrap_or(summary);
        let readers = cycle
            .iter()
            .filter_map(|edge| self.reader_of_order(edge, labels));
        let readers = Vec::from_iter(readers);
        let has_read = cycle.iter().any(|edge| matches!(edge.step.kind, RW | WR));
        let wrong = if has_read || readers.is_empty() { culprits(cycle) } else { readers.clone() };
        let mut txns = labels.txns().to_vec();
        for reader in readers {
            txns.extend((!txns.contains(&reader)).then_some(reader));
        }
        let is_inferred = cycle.iter().any(|edge| self.is_order_inferred(edge));
        let finding = self
            .finding(anomaly, summary, &txns, details)
            .resting_on(is_inferred.then_some(Basis::WriteOrder));
        self.with_read_notes(finding, cycle)
            .with_title(title)
            .with_proof(&proof(cycle))
            .with_wrong(self.completions(&wrong))
            .with_labels(self.completions(labels.numbered()))
    }

    /// For a `ww` edge in a collection, a read that has the first write, and lacks the second or
    /// else lists it later. Prefers one that is listed anyway.
    fn reader_of_order(&self, edge: &Explained, labels: &Labels) -> Option<TxnId> {
        let is_shown = edge.step.kind == WW && D::READS_REVEAL == ReadsReveal::Order;
        let key = edge.reason.key.filter(|_| is_shown)?;
        let first = self.writes(edge.step.from).find(|it| it.key == key)?;
        let second = self
            .writes(edge.step.to)
            .filter(|it| it.key == key)
            .last()?;
        let reads = self.mops.iter().filter(|it| it.key == key);
        let ordered = reads.filter_map(|read| {
            let place = |write: &Mop| self.elements(read).iter().position(|it| *it == write.value);
            let (early, late) = (place(first)?, place(second));
            let rank = (!labels.txns().contains(&read.txn), late.is_some(), read.txn);
            late.is_none_or(|it| early < it).then_some(rank)
        });
        ordered.min().map(|(.., txn)| txn)
    }

    /// Whether the edge leads to a write that has replaced a register's value without reading it.
    fn is_order_inferred(&self, edge: &Explained) -> bool {
        let reads = |txn| self.reads(txn).filter(|it| Some(it.key) == edge.reason.key);
        let has_value = match edge.step.kind {
            RW => reads(edge.step.from).any(|it| it.value != NIL),
            kind => kind == WW,
        };
        D::READS_REVEAL == ReadsReveal::Last && has_value && reads(edge.step.to).next().is_none()
    }

    /// Annotates each read in the cycle with the write that the read saw or missed.
    pub fn with_read_notes(&self, finding: Finding, cycle: &[Explained]) -> Finding {
        cycle.iter().fold(finding, |finding, edge| {
            let (reader, text) = match edge.step.kind {
                RW => (edge.step.from, format!("misses {}'s write", edge.to)),
                WR => (edge.step.to, format!("sees {}'s write", edge.from)),
                _ => return finding,
            };
            let Some(key) = edge.reason.key else {
                return finding;
            };
            finding.with_note(self.txn(reader).indices[1], Some(self.key_text(key)), &text)
        })
    }

    /// Returns a simpler summary for a long cycle with exactly one missed write. Applies only if
    /// the write finished before the read began.
    fn missed_finished_write(&self, cycle: &[Explained]) -> Option<String> {
        let mut misses = cycle.iter().filter(|edge| edge.step.kind == RW);
        let miss = misses.next().filter(|_| misses.next().is_none())?;
        let (reader, writer) = (self.txn(miss.step.from), self.txn(miss.step.to));
        let had_finished = writer.outcome == Outcome::Ok && writer.end < reader.begin;
        (had_finished && !self.sessions_only && cycle.len() > 3).then(|| {
            let Explained {
                from, to, reason, ..
            } = miss;
            let before = words::before(writer.times[1], reader.times[0]);
            format!(
                "{}, though {to} finished {before} {from} began. The other transactions confirm \
                 that {to} came first",
                reason.why
            )
        })
    }

    pub fn reason(&self, step: &Step, from: &str, to: &str) -> Reason {
        let (a, b) = (self.txn(step.from), self.txn(step.to));
        let why = match step.kind {
            PROCESS => format!("process {} ran {from} before {to}", a.process),
            REALTIME => {
                let end = a.times[1].filter(|_| a.end != NEVER);
                format!(
                    "{from} finished {} {to} began",
                    words::before(end, b.times[0])
                )
            }
            kind => match (D::EXPLAIN)(self, step, from, to) {
                Some(reason) => return reason,
                None => format!("{to} depends on {from} ({})", kind_name(kind)),
            },
        };
        Reason { why, key: None }
    }

    pub fn writes(&self, txn: TxnId) -> impl Iterator<Item = &Mop> {
        let mops = self.mops_of(txn).iter();
        mops.filter(|mop| mop.kind == MopKind::Write)
    }

    pub fn reads(&self, txn: TxnId) -> impl Iterator<Item = &Mop> {
        self.mops_of(txn).iter().filter(|mop| mop.is_read())
    }
}
