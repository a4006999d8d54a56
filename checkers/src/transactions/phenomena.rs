//! Finds dependency cycles and classifies them as Adya's phenomena (1999).
//!
//! The search makes three passes, called *levels*. The first uses only data dependencies, the
//! second adds session order, and the third adds real time. Each pass looks for these cycles:
//! - G0: only write dependencies.
//! - G1c: write and read dependencies.
//! - G-single: exactly one anti-dependency.
//! - G-nonadjacent: several anti-dependencies, no two of them consecutive.
//! - G2-item: any anti-dependencies.
//!
//! The search skips anomalies that an earlier result implies, since they rule out no further
//! models. For example, G0 implies G0-realtime, so the search skips G0-realtime after finding G0.
//!
//! Each check takes roughly linear time. It computes the strongly connected components over the
//! edge kinds that the cycle may use. G0 needs a `ww` edge inside a component, G1c a `wr` edge, and
//! G2-item an `rw` edge. G-nonadjacent applies the same test to the [`states`] graph. G-single uses
//! reachability queries in batches of 64. For each component, the search reports the shortest cycle
//! found in [`WITNESS_STEPS_MAX`] steps.

use crate::check::budget::{Exhausted, Meter};
use crate::consistency::{Anomaly, AnomalySet};
use crate::graph::components::{Components, components};
use crate::graph::cycles::{CycleSearch, Edge, Rule, states};
use crate::graph::reach::{PAIRS_MAX, Reach};
use crate::graph::{Graph, Kinds, Node, PROCESS, REALTIME, RW, THROUGH, WR, WW};
use crate::history::sorting::{sort_by_number, sort_by_numbers};

const WITNESSES_MAX: usize = 8;

/// Stop looking for a shorter cycle in a component after examining this many edges.
const WITNESS_STEPS_MAX: u64 = 200_000;

/// A cycle that shows an anomaly.
#[derive(Debug, Clone)]
pub(crate) struct Witness {
    pub anomaly: Anomaly,
    pub cycle: Vec<Edge>,
}

#[derive(Debug, Default)]
pub(crate) struct Phenomena {
    pub witnesses: Vec<Witness>,
    /// The number of strongly connected components that contain a cycle.
    pub components: u64,
    pub nodes_in_cycles: u64,
    /// Set if the budget ran out.
    pub exhausted: Option<Exhausted>,
}

/// For each pass, the edge kinds that it adds and the five anomalies that it reports.
const LEVELS: [(Kinds, [Anomaly; 5]); 3] = [
    (
        0,
        [
            Anomaly::G0,
            Anomaly::G1c,
            Anomaly::GSingleItem,
            Anomaly::GNonadjacentItem,
            Anomaly::G2Item,
        ],
    ),
    (
        PROCESS,
        [
            Anomaly::G0Process,
            Anomaly::G1cProcess,
            Anomaly::GSingleItemProcess,
            Anomaly::GNonadjacentItemProcess,
            Anomaly::G2ItemProcess,
        ],
    ),
    (
        // Real-time order includes session order.
        REALTIME,
        [
            Anomaly::G0Realtime,
            Anomaly::G1cRealtime,
            Anomaly::GSingleItemRealtime,
            Anomaly::GNonadjacentItemRealtime,
            Anomaly::G2ItemRealtime,
        ],
    ),
];

/// Searches for all phenomena. With `sessions_only`, every pass includes session order.
pub(crate) fn find(graph: &Graph, sessions_only: bool, meter: &mut Meter) -> Phenomena {
    let mut phenomena = Phenomena::default();
    let always = if sessions_only { PROCESS } else { 0 };
    if let Err(exhausted) = find_in(graph, always, &mut phenomena, meter) {
        phenomena.exhausted = Some(exhausted);
    }
    phenomena
}

fn find_in(
    graph: &Graph,
    always: Kinds,
    found: &mut Phenomena,
    meter: &mut Meter,
) -> Result<(), Exhausted> {
    let all = components(graph, Kinds::MAX & !PROCESS | always, meter)?;
    if !all.any_cycle() {
        return Ok(());
    }
    found.components = all.sizes.iter().filter(|size| **size > 1).count() as u64;
    let (cyclic, names) = graph.induced(|node| all.is_cyclic(node));
    drop(all);
    found.nodes_in_cycles = names.len() as u64;
    let mut search = Levels {
        graph: &cyclic,
        cycles: CycleSearch::new(&cyclic),
        shown: AnomalySet::default(),
        witnesses: Vec::new(),
    };
    let searched = LEVELS
        .iter()
        .try_for_each(|(extra, anomalies)| search.level(extra | always, anomalies, meter));
    found.witnesses = search.witnesses;
    for witness in &mut found.witnesses {
        for edge in &mut witness.cycle {
            edge.from = names[edge.from as usize];
            edge.to = names[edge.to as usize];
        }
    }
    searched
}

struct Levels<'g> {
    graph: &'g Graph,
    cycles: CycleSearch<'g>,
    /// The anomalies found so far and the anomalies they imply.
    shown: AnomalySet,
    witnesses: Vec<Witness>,
}

impl Levels<'_> {
    fn level(
        &mut self,
        extra: Kinds,
        anomalies: &[Anomaly; 5],
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let [g0, g1c, single, nonadjacent, g2] = *anomalies;
        let writes = WW | THROUGH | extra;
        let reads = writes | WR;
        let all = reads | RW;
        for (anomaly, mask, kind) in [(g0, writes, WW), (g1c, reads, WR)] {
            if !self.shown.contains(anomaly) {
                let parts = components(self.graph, mask, meter)?;
                let edges = self.edges(kind, |edge| parts.joins(edge.from, edge.to));
                self.witness(anomaly, Rule::any(mask), &edges, &parts, meter)?;
            }
        }
        if self.shown.contains(g2) && self.shown.contains(single) {
            return Ok(());
        }
        let parts = components(self.graph, all, meter)?;
        if !parts.any_cycle() {
            return Ok(());
        }
        if !self.shown.contains(single) {
            let by_state = components(&states(self.graph, all), all, meter)?;
            let apart = |edge: &Edge| by_state.joins(edge.from * 2, edge.to * 2 + 1);
            let edges = self.edges(RW, apart);
            let alone = self.closed_without_rw(&edges, reads, &parts, meter)?;
            self.witness(single, Rule::any(reads), &alone, &parts, meter)?;
            if !self.shown.contains(nonadjacent) {
                let rule = Rule {
                    mask: all,
                    nonadjacent: true,
                };
                self.witness(nonadjacent, rule, &edges, &parts, meter)?;
            }
        }
        if !self.shown.contains(g2) {
            let edges = self.edges(RW, |edge| parts.joins(edge.from, edge.to));
            self.witness(g2, Rule::any(all), &edges, &parts, meter)?;
        }
        Ok(())
    }

    fn edges(&self, kind: Kinds, keep: impl Fn(&Edge) -> bool) -> Vec<Edge> {
        let nodes = 0..self.graph.len() as Node;
        let out = |from| {
            self.graph
                .out(from, kind)
                .map(move |(to, kind)| Edge { from, to, kind })
        };
        nodes.flat_map(out).filter(keep).collect()
    }

    /// Returns each `rw` edge that is the only `rw` edge of some cycle.
    fn closed_without_rw(
        &mut self,
        edges: &[Edge],
        mask: Kinds,
        parts: &Components,
        meter: &mut Meter,
    ) -> Result<Vec<Edge>, Exhausted> {
        let components = components(self.graph, mask, meter)?;
        let mut reach = Reach::new(self.graph, mask, &components);
        let mut left = edges.to_vec();
        sort_by_number(&mut left, |edge| components.of[edge.to as usize].into());
        let mut closed: Vec<Edge> = Vec::new();
        // One cycle per component is enough, so skip components with a known cycle.
        let mut answered = vec![false; parts.sizes.len()];
        let mut answers = 0;
        for batch in left.chunks(PAIRS_MAX) {
            let open = |edge: &&Edge| !answered[parts.of[edge.from as usize] as usize];
            let batch: Vec<Edge> = batch.iter().filter(open).copied().collect();
            let pairs: Vec<(Node, Node)> = batch.iter().map(|edge| (edge.to, edge.from)).collect();
            let connected = reach.decide(&pairs, meter)?;
            for (bit, edge) in batch.iter().enumerate() {
                if connected >> bit & 1 == 1 {
                    closed.push(*edge);
                    let part = parts.of[edge.from as usize] as usize;
                    answers += usize::from(!answered[part]);
                    answered[part] = true;
                }
            }
            if answers >= WITNESSES_MAX {
                break;
            }
        }
        Ok(closed)
    }

    /// Records up to [`WITNESSES_MAX`] short cycles through `edges`, at most one per component.
    fn witness(
        &mut self,
        anomaly: Anomaly,
        rule: Rule,
        edges: &[Edge],
        parts: &Components,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let mut by_part: Vec<(u32, Edge)> = edges
            .iter()
            .map(|edge| (parts.of[edge.from as usize], *edge))
            .collect();
        sort_by_numbers(&mut by_part, |(part, edge)| [*part, edge.from, edge.to]);
        let mut found: Vec<Witness> = Vec::new();
        for same in by_part.chunk_by(|a, b| a.0 == b.0) {
            let mut best: Option<Vec<Edge>> = None;
            let begin = self.cycles.steps;
            for (_, edge) in same {
                let edges_max = best.as_ref().map_or(usize::MAX, Vec::len);
                if let Some(cycle) = self.cycles.shortest(*edge, rule, edges_max, meter)? {
                    best = Some(cycle);
                }
                if best.is_some() && self.cycles.steps - begin > WITNESS_STEPS_MAX {
                    break;
                }
            }
            found.extend(best.map(|cycle| Witness { anomaly, cycle }));
            if found.len() == WITNESSES_MAX {
                break;
            }
        }
        if !found.is_empty() {
            self.shown.insert(anomaly);
            self.shown = self.shown.closure();
        }
        sort_by_number(&mut found, |witness| witness.cycle.len() as u64);
        self.witnesses.extend(found);
        Ok(())
    }
}
