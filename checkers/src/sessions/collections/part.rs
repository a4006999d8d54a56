//! Extracts sub-histories for shrinking. Removing an add also removes its element from every read.

use super::clocks;
use super::history::{AddId, Done, History, Lowering, Read};
use super::violation::{Violation, Why};
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::{Finding, Report};
use crate::check::shrink::{Shrinkable, reached};
use crate::consistency::Model;
use crate::graph::cycles::{Edge, shortest_of_any};
use crate::graph::{THROUGH, WW};
use crate::history::Span;
use crate::sessions::calls::Recording;
use crate::sessions::causal::history::Outcome;
use crate::sessions::judge::{Judged, Mark};

/// Finds a causal path from `from` to `to` by adding the reverse edge and searching for a cycle. If
/// causality is already cyclic, the search may find an unrelated cycle, which is harmless.
fn path(history: &History, from: u32, to: u32, meter: &mut Meter) -> Result<Vec<u32>, Exhausted> {
    if history.session_of(from) == history.session_of(to) {
        return Ok(Vec::new());
    }
    let mut builder = clocks::causality(history);
    builder.edge(to, from, THROUGH);
    meter.step(builder.bytes_to_build())?;
    let cycle = shortest_of_any(&builder.build(), history.units() as u32, meter)?;
    Ok(cycle.into_iter().flatten().map(|edge| edge.from).collect())
}

impl History {
    /// Finds a unit that read a list in which the two adds of `edge` are adjacent.
    fn reader_of(&self, edge: &Edge, meter: &mut Meter) -> Result<Option<u32>, Exhausted> {
        for read in self.data.reads.all() {
            meter.step(0)?;
            let mut pairs = self.shown(read).windows(2);
            if pairs.any(|pair| {
                let [from, to] = [pair[0], pair[1]].map(|add| self.add(add).unit);
                from == edge.from && to == edge.to
            }) {
                return Ok(Some(read.unit));
            }
        }
        Ok(None)
    }

    /// Finds another read that contains `add` and has at most as many elements as `read`. Returns
    /// two units: the writer of an element that only `read` contains, and the other reader.
    fn apart(&self, read: &Read, add: AddId, meter: &mut Meter) -> Result<Vec<u32>, Exhausted> {
        let long = self.shown(read);
        for other in self
            .data
            .reads
            .all()
            .iter()
            .filter(|other| other.key == read.key)
        {
            meter.step(0)?;
            let short = self.shown(other);
            if short.len() <= long.len() && short.contains(&add) {
                let lacks = long.iter().find(|add| !short.contains(add));
                let adder = lacks.map(|add| self.add(*add).unit);
                return Ok(adder.into_iter().chain([other.unit]).collect());
            }
        }
        Ok(Vec::new())
    }
}

impl Shrinkable for History {
    fn units(&self) -> u32 {
        self.units() as u32
    }

    fn span(&self, unit: u32) -> Span {
        self.span(unit)
    }

    fn touched(&self, unit: u32) -> Vec<u32> {
        let read = self.reads_of(unit).iter().map(|read| read.key);
        let added = self.adds_of(unit).iter().map(|add| add.key);
        read.chain(added).collect()
    }

    fn key_name(&self, key: u32) -> Option<String> {
        let key = self.data.keys.value(key);
        (!key.is_nil()).then(|| key.to_string())
    }

    /// Adds no writers. A read stays valid without them, because dropping an `add` operation also
    /// drops its element from all reads.
    fn with_sources(&self, story: &[u32], _keys: &[u32]) -> Option<Vec<u32>> {
        reached(story.to_vec(), |_| [])
    }
}

impl Judged for History {
    type Violation = Violation;

    fn sessions(&self) -> usize {
        self.sessions()
    }

    fn ambiguous(&self) -> (&'static str, u64) {
        ("ambiguous_elements", self.data.ambiguous)
    }

    fn misreads(&self) -> (usize, Vec<Finding>) {
        let misreads = &self.data.misreads;
        let first = misreads.iter().take(Report::FINDINGS_MAX);
        (
            misreads.len(),
            first.map(|misread| self.misread(misread)).collect(),
        )
    }

    fn explain(&self, claim: Model, violation: &Violation) -> Finding {
        self.to_finding(claim, violation)
    }

    fn doubt(&self, _claim: Model) -> Option<String> {
        let ambiguous = self.data.ambiguous;
        if ambiguous > 0 {
            return Some(format!(
                "duplicate adds make it impossible to identify the writer of {ambiguous} of the \
                 elements; add unique elements"
            ));
        }
        let has_reads = !self.data.reads.all().is_empty();
        (!has_reads).then(|| "no read succeeded, so no element was observed".to_owned())
    }

    /// The extra units needed to reproduce a violation: either the units on its causal path, or the
    /// units that show the conflict.
    fn between(&self, violation: &Violation, meter: &mut Meter) -> Result<Vec<u32>, Exhausted> {
        match violation {
            Violation::Missing { read, add, why } => match why {
                Why::Own | Why::Seen | Why::SameSession => Ok(Vec::new()),
                Why::Shorter => self.apart(read, *add, meter),
                Why::Known | Why::ReadBefore => path(self, self.add(*add).unit, read.unit, meter),
            },
            Violation::Order { early, late, .. } => {
                path(self, self.add(*late).unit, self.add(*early).unit, meter)
            }
            Violation::Rewritten { read, before } | Violation::Forked { read, before } => {
                let [shorter, longer] = [self.shown(read), self.shown(before)];
                let pair = shorter.iter().zip(longer).find(|(a, b)| a != b);
                let ends = [shorter, longer].map(|shown| shown.last());
                let adds = pair.map_or(ends, |(a, b)| [Some(a), Some(b)]);
                let adds = adds.into_iter().flatten();
                Ok(adds.map(|add| self.add(*add).unit).collect())
            }
            Violation::Cycle(cycle) => {
                let mut readers = Vec::new();
                for edge in cycle.iter().filter(|edge| edge.kind == WW) {
                    readers.extend(self.reader_of(edge, meter)?);
                }
                Ok(readers)
            }
        }
    }

    fn part(&self, units: &[u32], keys: &[u32]) -> Option<History> {
        let mut lowering = Lowering::default();
        let is_kept = |key: &u32| keys.binary_search(key).is_ok();
        for unit in units {
            let mut done = Done::default();
            // Record the reads first: `lowering.shown` drops elements that the unit already added.
            for read in self.reads_of(*unit).iter().filter(|r| is_kept(&r.key)) {
                let is_added = |add: &&AddId| units.binary_search(&self.add(**add).unit).is_ok();
                let shown = self.shown(read).iter().filter(is_added);
                let shown = shown.map(|add| self.data.elements.value(self.add(*add).element));
                lowering.shown(self.data.keys.value(read.key), shown, &mut done);
            }
            for add in self.adds_of(*unit).iter().filter(|add| is_kept(&add.key)) {
                let element = self.data.elements.value(add.element);
                lowering.add(self.data.keys.value(add.key), element, &mut done);
            }
            // Keep different sessions of one process separate.
            let session = i64::from(self.session_of(*unit));
            lowering.unit(session, self.span(*unit), Outcome::Committed, done);
        }
        Some(lowering.finish())
    }

    fn mark(&self, violation: &Violation) -> Mark {
        match violation {
            // Shrinking may change which of the two reads is blamed.
            Violation::Forked { .. }
            | Violation::Missing {
                why: Why::Shorter, ..
            } => Mark::Sort("fork"),
            Violation::Missing { read, .. }
            | Violation::Order { read, .. }
            | Violation::Rewritten { read, .. } => Mark::Reader(self.span(read.unit).invoked),
            Violation::Cycle(_) => Mark::Sort("cycle"),
        }
    }
}
