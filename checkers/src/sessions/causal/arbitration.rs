//! Checks that all sessions can agree on the order of the writes to each key. This order is called
//! arbitration (Viotti & Vukolić, *Consistency in non-transactional distributed storage systems*,
//! ACM CSUR 2016).
//!
//! A guarantee defines which writes are visible to a read. The write that the read returns must be
//! ordered after all other visible writes. Arbitration also respects session order. In some models,
//! a write must follow every write that its writer saw. Linearizable writes are also ordered by
//! real time. The guarantee is violated if these constraints form a cycle.

mod visibility;

use super::constraint::Constraint;
use super::convergence::{Overwritten, Violation};
use super::history::{History, INIT, Read, UnitId};
use super::path::{Step, path};
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Report;
use crate::graph::components::components;
use crate::graph::cycles::{Edge, shortest_of_any, shortest_of_each};
use crate::graph::intervals::{Interval, precedence};
use crate::graph::{GraphBuilder, Kinds};
use crate::history::sorting::sort_by_number;
pub use visibility::{Visibility, VisibleWrites};

/// The reasons for an edge from write A to write B. `KNOWN`: B's writer had seen A. `REAL_TIME`: A
/// took effect before B started. `SEEN`: a read saw both writes and returned B.
const KNOWN: Kinds = 1;
const REAL_TIME: Kinds = 1 << 1;
const SEEN: Kinds = 1 << 2;

/// An ordering forced by a read: `(older write, newer write, reader)`.
type Reason = (u32, u32, UnitId);

/// Upper bounds on when writes took effect.
#[derive(Debug)]
pub struct Times {
    /// Indexed by write id. `u64::MAX` means no bound.
    taken: Vec<u64>,
}

impl Times {
    /// A write takes effect no later than its acknowledgment or the first read that returns it.
    pub fn new(history: &History) -> Times {
        let writes = 0..history.write_count() as u32;
        let mut taken: Vec<u64> = writes
            .map(|write| {
                let (_, unit) = history.write_of(write);
                if history.is_acknowledged(unit) {
                    history.span(unit).completed
                } else {
                    u64::MAX
                }
            })
            .collect();
        for unit in 0..history.units() as UnitId {
            for (key, source) in history.reads_from(unit) {
                let taken = &mut taken[history.write_id(key, source) as usize];
                // A write cannot take effect before it starts, even if its value was read earlier.
                let read = history.span(unit).completed.max(history.began(source));
                *taken = (*taken).min(read);
            }
        }
        Times { taken }
    }

    /// Whether the write by `older` had taken effect when `newer` began.
    fn is_before(&self, history: &History, key: u32, older: UnitId, newer: UnitId) -> bool {
        self.taken[history.write_id(key, older) as usize] < history.began(newer)
    }

    /// Returns sorted constraints that put each key's writes in real-time order. Omits constraints
    /// that follow by transitivity.
    pub fn constraints(&self, history: &History) -> Vec<Constraint> {
        let mut constraints = Vec::new();
        for key in 0..history.keys() as u32 {
            let mut writers = history.writers(key).to_vec();
            sort_by_number(&mut writers, |unit| history.began(*unit));
            let interval = |unit: &UnitId| {
                let taken = self.taken[history.write_id(key, *unit) as usize];
                (history.began(*unit), (taken != u64::MAX).then_some(taken))
            };
            let intervals: Vec<Interval> = writers.iter().map(interval).collect();
            precedence(&intervals, |before, after| {
                constraints.push(Constraint {
                    after: writers[after],
                    before: writers[before],
                    because: writers[after],
                    key,
                });
            });
        }
        constraints.sort_unstable();
        constraints
    }
}

/// Collects constraints on the write order and checks them for cycles.
#[derive(Debug)]
pub struct Arbitration<'h> {
    history: &'h History,
    /// Present if writes are linearizable.
    times: Option<&'h Times>,
    /// Whether to check reads of the initial value. Needed only if several guarantees are checked
    /// jointly. For a single guarantee, the per-session check covers these reads.
    pub counts_initial: bool,
    /// The constraint graph over write ids.
    order: GraphBuilder,
    /// The read that caused each `SEEN` edge.
    readers: Vec<Reason>,
    /// Reads that are stale in every write order. Such a read returned the initial value despite
    /// a visible write, or it returned a value that took effect before another visible write began.
    stale: Vec<Overwritten>,
}

impl<'h> Arbitration<'h> {
    /// Starts with session order and, if `times` is given, real-time order.
    pub fn new(history: &'h History, times: Option<&'h Times>) -> Arbitration<'h> {
        let mut order = GraphBuilder::with_nodes(history.write_count() as u32);
        let mut edge = |key, before, after, kind| {
            let id = |unit| history.write_id(key, unit);
            order.edge(id(before), id(after), kind);
        };
        for key in 0..history.keys() as u32 {
            for pair in history.writers(key).windows(2) {
                if history.session_of(pair[0]) == history.session_of(pair[1]) {
                    edge(key, pair[0], pair[1], KNOWN);
                }
            }
        }
        for known in times.map_or_else(Vec::new, |times| times.constraints(history)) {
            edge(known.key, known.before, known.after, REAL_TIME);
        }
        Arbitration {
            history,
            times,
            counts_initial: false,
            order,
            readers: Vec::new(),
            stale: Vec::new(),
        }
    }

    /// Orders each write after all visible writes to the same key.
    pub fn keep_known(
        &mut self,
        seen: &mut VisibleWrites<'_>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let history = self.history;
        for session in 0..history.sessions() as u32 {
            seen.begin(session);
            for unit in history.session(session) {
                seen.learn(unit, meter)?;
                for write in history.writes(unit) {
                    let newer = history.write_id(write.key, unit);
                    for older in seen.of(write.key).filter(|older| *older != unit) {
                        let older = history.write_id(write.key, older);
                        self.order.edge(older, newer, KNOWN);
                    }
                    seen.settle(write.key, unit, unit);
                    meter.step(self.order.bytes_to_build())?;
                }
            }
        }
        Ok(())
    }

    /// Requires the write that each read returned to come after the other visible writes. Skips the
    /// sessions in `except`, which must be sorted.
    pub fn keep_read(
        &mut self,
        seen: &mut VisibleWrites<'_>,
        except: &[u32],
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let history = self.history;
        let sessions = 0..history.sessions() as u32;
        for session in sessions.filter(|session| except.binary_search(session).is_err()) {
            seen.begin(session);
            for unit in history.session(session) {
                seen.learn(unit, meter)?;
                let stale_before = self.stale.len();
                for read in history.reads(unit) {
                    self.keep(seen, unit, read);
                    meter.step(self.order.bytes_to_build())?;
                }
                let stale = &self.stale[stale_before..];
                for (key, source) in history.reads_from(unit) {
                    if !stale
                        .iter()
                        .any(|read| (read.key, read.source) == (key, source))
                    {
                        seen.settle(key, source, unit);
                    }
                }
            }
        }
        Ok(())
    }

    fn keep(&mut self, seen: &VisibleWrites<'_>, reader: UnitId, read: &Read) {
        let history = self.history;
        let Read { key, source } = *read;
        let had_taken_effect = |newer: &UnitId| {
            self.times
                .is_some_and(|t| t.is_before(history, key, source, *newer))
        };
        let newer = match source {
            // Every write is newer than the initial value.
            INIT if self.counts_initial => seen.of(key).find(|newer| *newer != reader),
            INIT => None,
            _ => seen.latest(key).filter(had_taken_effect),
        };
        self.stale.extend(newer.map(|newer| Overwritten {
            unit: reader,
            key,
            source,
            newer,
        }));
        if newer.is_some() || source == INIT {
            return;
        }
        let newer = history.write_id(key, source);
        for older in seen
            .of(key)
            .filter(|older| ![source, reader].contains(older))
        {
            let older = history.write_id(key, older);
            self.order.edge(older, newer, SEEN);
            self.readers.push((older, newer, reader));
        }
    }

    /// Returns the sessions in which some read is stale or contributes to a cycle.
    pub fn contradicted(self, meter: &mut Meter) -> Result<Vec<u32>, Exhausted> {
        let parts = components(&self.order.build(), Kinds::MAX, meter)?;
        let readers = self.readers.iter();
        let readers = readers.filter(|(older, newer, _)| parts.joins(*older, *newer));
        let stale = self.stale.iter().map(|stale| stale.unit);
        let units = readers.map(|(.., reader)| *reader).chain(stale);
        Ok(units.map(|unit| self.history.session_of(unit)).collect())
    }

    /// Returns all stale reads, followed by one cycle from each strongly connected component.
    pub fn violations(mut self, meter: &mut Meter) -> Result<Vec<Violation>, Exhausted> {
        self.readers.sort_unstable();
        let order = std::mem::take(&mut self.order).build();
        let writes = self.history.write_count() as u32;
        let cycles = shortest_of_each(&order, writes, Report::FINDINGS_MAX, meter)?;
        let cycles = cycles.iter().map(|cycle| self.cyclic(cycle, &self.readers));
        Ok(self.stale_reads().chain(cycles).collect())
    }

    /// Like [`Self::violations`], but each session may use its own order. Reports at most one cycle
    /// per session. Searches only the writes that lie on a cycle when all sessions are combined.
    pub fn violations_of_each(mut self, meter: &mut Meter) -> Result<Vec<Violation>, Exhausted> {
        let order = std::mem::take(&mut self.order).build();
        let parts = components(&order, Kinds::MAX, meter)?;
        let (known, writes) = order.induced(|write| parts.is_cyclic(write));
        let place = |write: &u32| writes.partition_point(|other| other < write) as u32;
        let session = |reason: &Reason| self.history.session_of(reason.2);
        let mut readers = self.readers.clone();
        readers.retain(|(older, newer, _)| parts.joins(*older, *newer));
        readers.sort_unstable();
        sort_by_number(&mut readers, |reason| session(reason).into());
        let mut found: Vec<Violation> = self.stale_reads().collect();
        for own in readers.chunk_by(|a, b| session(a) == session(b)) {
            let mut order = GraphBuilder::with_nodes(writes.len() as u32);
            for write in 0..writes.len() as u32 {
                let known = known.out(write, !SEEN);
                known.for_each(|(newer, kind)| order.edge(write, newer, kind));
            }
            for (older, newer, _) in own {
                order.edge(place(older), place(newer), SEEN);
            }
            meter.step(order.bytes_to_build())?;
            let cycle = shortest_of_any(&order.build(), writes.len() as u32, meter)?;
            found.extend(cycle.map(|mut cycle| {
                for edge in &mut cycle {
                    edge.from = writes[edge.from as usize];
                    edge.to = writes[edge.to as usize];
                }
                self.cyclic(&cycle, own)
            }));
        }
        Ok(found)
    }

    fn stale_reads(&self) -> impl Iterator<Item = Violation> {
        self.stale.iter().copied().map(Violation::Overwritten)
    }

    /// Converts a cycle of writes to a violation. `readers` must be sorted.
    fn cyclic(&self, cycle: &[Edge], readers: &[Reason]) -> Violation {
        let steps = cycle.iter().flat_map(|edge| self.steps(edge, readers));
        Violation::CyclicConflicts(steps.collect())
    }

    /// Returns the steps that explain an edge. The result is empty for a session-order edge.
    fn steps(&self, edge: &Edge, readers: &[Reason]) -> Vec<Step> {
        let (key, source) = self.history.write_of(edge.from);
        let (_, reader) = self.history.write_of(edge.to);
        let because = match edge.kind {
            KNOWN => return path(self.history, &[], source, reader).unwrap_or_default(),
            SEEN => {
                let ends = (edge.from, edge.to);
                let first = readers.partition_point(|(from, to, _)| (*from, *to) < ends);
                readers[first].2
            }
            _ => reader,
        };
        vec![Step {
            source,
            reader,
            key,
            because: Some(because),
        }]
    }
}
