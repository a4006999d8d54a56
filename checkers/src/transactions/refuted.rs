//! Explains why no version order works. The explanation shows a cycle, and then justifies each
//! write order that the cycle relies on.

use serde_json::{Value as Json, json};

use super::explain::{Explained, Labels, culprits, headline, proof, sentence, steps};
use super::history::{History, MopKind, TxnId};
use super::serialization::Method;
use super::{Datatype, Reason, Step};
use crate::check::report::Finding;
use crate::check::words;
use crate::graph::cycles::Edge;
use crate::graph::topology::Tagged;
use crate::graph::{PROCESS, REALTIME, RW, THROUGH, WR, WW};
use crate::transactions::isolation::polygraph::{Form, INIT, Polygraph, WriterPair};
use crate::transactions::isolation::refutation::{Forced, Refutation, Why};

/// How many forced write orders a finding lists in its proof, and how many in its details.
const FORCED_IN_PROOF_MAX: usize = 3;
const FORCED_KEPT_MAX: usize = 64;

struct Explainer<'a, 'g, D: Datatype> {
    history: &'a History<D>,
    polygraph: &'a Polygraph<'g>,
    refutation: &'a Refutation,
    labels: Labels,
}

/// Two writers of a key that can only be ordered one way.
struct ForcedOrder {
    first: String,
    second: String,
    key: String,
    why: String,
    /// The cycle that the opposite order would create.
    cycle: Option<Vec<Explained>>,
}

impl<D: Datatype> History<D> {
    pub fn refuted(
        &self,
        method: Method,
        polygraph: &Polygraph,
        refutation: &Refutation,
    ) -> Finding {
        let mut explainer = Explainer {
            history: self,
            polygraph,
            refutation,
            labels: Labels::default(),
        };
        let cycle = explainer.cycle(&refutation.cycle);
        let forced = refutation.forced.iter().rev().take(FORCED_KEPT_MAX);
        let forced = forced.filter_map(|forced| explainer.forced(forced));
        let forced: Vec<ForcedOrder> = forced.collect();
        let (mut title, mut summary) = headline(&cycle);
        let mut proof = proof(&cycle);
        if !forced.is_empty() {
            title = match method.form {
                Form::Serial => "No serial order",
                Form::Snapshot | Form::Prefix => "Inconsistent snapshots",
            };
            summary += &no_alternative(&forced);
            proof.extend(
                forced
                    .iter()
                    .take(FORCED_IN_PROOF_MAX)
                    .map(|forced| forced.why.clone()),
            );
        }
        // Blame the first cycle that has an `rw` edge, because that edge identifies a wrong read.
        let alternatives = forced.iter().filter_map(|order| order.cycle.as_ref());
        let has_miss = |cycle: &&Vec<Explained>| cycle.iter().any(|edge| edge.step.kind == RW);
        let blamed = [&cycle].into_iter().chain(alternatives).find(has_miss);
        let forced = forced.iter().map(|forced| {
            json!({
                "first": forced.first,
                "second": forced.second,
                "key": forced.key,
                "why": forced.why,
                "cycle": forced.cycle.as_ref().map(|cycle| self.cycle_json(cycle)),
            })
        });
        let labels = &explainer.labels;
        let details = json!({
            "cycle": self.cycle_json(&cycle),
            "forced": forced.collect::<Vec<Json>>(),
            "combinations_refuted": refutation.conflicts,
            "transactions": labels.json(self),
        });
        let finding = self.finding(method.anomaly, summary, labels.txns(), details);
        self.with_read_notes(finding, blamed.unwrap_or(&cycle))
            .with_title(title)
            .with_proof(&proof)
            .with_wrong(self.completions(&culprits(blamed.unwrap_or(&cycle))))
            .with_labels(self.completions(labels.numbered()))
    }
}

impl<D: Datatype> Explainer<'_, '_, D> {
    /// Converts a cycle of events to a cycle of transactions, with reasons.
    fn cycle(&mut self, cycle: &[Tagged]) -> Vec<Explained> {
        let is_txn = |edge: &Tagged| self.polygraph.txn_of(edge.from).is_some();
        let begin = cycle.iter().position(is_txn).unwrap_or(0);
        let cycle = cycle[begin..].iter().chain(&cycle[..begin]);
        let edges = cycle.filter_map(|edge| Some((edge, self.edge(edge)?)));
        let (tags, edges): (Vec<&Tagged>, Vec<Edge>) = edges.unzip();
        let tags: Vec<&Tagged> = tags.into_iter().filter(|edge| is_txn(edge)).collect();
        let steps = steps(&edges, self.history.txns.len());
        self.labels.extend(steps.iter().map(|step| step.from));
        let explained = steps.iter().zip(tags).map(|(step, tag)| {
            let (from, to) = (self.labels.of(step.from), self.labels.of(step.to));
            let reason = match self.refutation.choice(tag.tag) {
                Some(choice) => self.chosen(step, choice, &from, &to),
                None => self.history.reason(step, &from, &to),
            };
            Explained {
                from,
                to,
                step: *step,
                reason,
            }
        });
        explained.collect()
    }

    fn node(&self, event: u32) -> u32 {
        match self.polygraph.form {
            Form::Serial => event,
            _ => event / 2,
        }
    }

    /// Maps an edge from the event graph to the transaction graph. Returns `None` for a self-loop.
    fn edge(&self, edge: &Tagged) -> Option<Edge> {
        let (from, to) = (self.node(edge.from), self.node(edge.to));
        if from == to {
            return None;
        }
        if let Some(choice) = self.refutation.choice(edge.tag) {
            let (first, _) = choice.side(edge.tag % 2 == 1);
            let kind = if first == from { WW } else { RW };
            return Some(Edge { from, to, kind });
        }
        let is_rw = |event: u32| event.is_multiple_of(2);
        let all = WW | WR | RW | PROCESS | REALTIME | THROUGH;
        let kinds = self.polygraph.graph.out(from, all & self.polygraph.mask);
        let fits = |kind: u8| match self.polygraph.form {
            Form::Serial => true,
            _ => kind == THROUGH || (kind == RW) == is_rw(edge.from),
        };
        let mut kinds = kinds.filter(|(node, kind)| *node == to && fits(*kind));
        kinds.next().map(|(_, kind)| Edge { from, to, kind })
    }

    /// The last value that `txn` wrote to `key`.
    fn left(&self, txn: TxnId, key: u32) -> String {
        let mut mops = self.history.mops_of(txn).iter().rev();
        let last = mops.find(|mop| mop.kind == MopKind::Write && mop.key == key);
        last.map_or_else(String::new, |mop| self.history.codes.text(mop.value))
    }

    /// Explains an edge that follows from a chosen write order.
    fn chosen(&self, step: &Step, choice: WriterPair, from: &str, to: &str) -> Reason {
        let key = self.history.key_text(choice.key);
        let writer = if choice.one == step.to { choice.other } else { choice.one };
        let value = self.left(step.to, choice.key);
        let old = match writer {
            INIT => self.history.codes.text(self.history.initial),
            writer => self.left(writer, choice.key),
        };
        Reason {
            why: match step.kind {
                RW => format!("{from} read key {key} = {old} and missed {to}'s write of {value}"),
                _ => {
                    format!("{to}'s write of {value} to key {key} follows {from}'s write of {old}")
                }
            },
            key: Some(choice.key),
        }
    }

    /// Explains why two writers can be ordered only one way.
    fn forced(&mut self, forced: &Forced) -> Option<ForcedOrder> {
        if forced.why == Why::Initial {
            return None;
        }
        let choice = self.refutation.choice(forced.literal)?;
        let (first, second) = choice.side(forced.literal % 2 == 1);
        self.labels.extend([first, second]);
        let [first, second] = [first, second].map(|txn| self.labels.of(txn));
        let key = self.history.key_text(choice.key);
        let cycle = match &forced.why {
            Why::Cycle(cycle) => Some(self.cycle(cycle)),
            _ => None,
        };
        let otherwise = match &cycle {
            Some(cycle) => sentence(cycle),
            None => "its transactions depend on how the other writes are ordered".to_owned(),
        };
        Some(ForcedOrder {
            why: format!(
                "{first}'s write to key {key} must precede {second}'s, because the opposite order \
                 gives a cycle: {otherwise}"
            ),
            first,
            second,
            key,
            cycle,
        })
    }
}

/// A sentence saying that all other write orders fail too. It is appended to the description of a
/// cycle that assumes one order.
fn no_alternative(forced: &[ForcedOrder]) -> String {
    let mut keys: Vec<String> = Vec::new();
    for key in forced.iter().map(|order| format!("key {}", order.key)) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    let keys = words::list(&keys);
    format!(". Any other order of the writes to {keys} leads to a contradiction too")
}
