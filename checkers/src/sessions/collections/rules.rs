//! Defines which elements a read of a collection must return, and in which order.
//!
//! A read shows one replica's complete state for one key, and nothing about other keys. Each read
//! can therefore be checked separately. Depending on the guarantee, a read must include:
//!
//! - Read your writes, monotonic reads: the elements that its session added or read earlier.
//! - Monotonic writes: for each returned add, the earlier adds of the same session.
//! - Writes follow reads: for each returned add, the elements its writer had read, transitively.
//! - PRAM: the reader's own adds, the adds it has seen, and their sessions' earlier adds.
//! - Causal: all adds in its causal past.
//!
//! The order of a list must also respect these dependencies. Under PRAM and causal memory, a
//! session's view of a list may only grow at the end. Under causal convergence, the union of list
//! order and causal order must be acyclic.

use rustc_hash::{FxHashMap, FxHashSet};

use super::clocks::{self, Clocks, Past, latest};
use super::history::{AddId, History, Read};
use super::own_order;
use super::violation::{Violation, Why};
use crate::check::budget::{Exhausted, Meter};
use crate::consistency::Model;
use crate::graph::cycles::{Edge, shortest_of_any};
use crate::graph::{PROCESS, WR};

/// The adds to one key as `(unit, add)` pairs, grouped by session.
type BySession = FxHashMap<u32, Vec<(u32, AddId)>>;

struct Index {
    /// For each key, the adds of each session, in order.
    added: Vec<BySession>,
    /// For each key and session: the adds that the session saw, and the unit that first saw each.
    shown: Vec<BySession>,
}

impl Index {
    fn new(history: &History) -> Index {
        let keys = history.data.keys.len();
        let mut index = Index {
            added: vec![BySession::default(); keys],
            shown: vec![BySession::default(); keys],
        };
        for (number, add) in (0..).zip(&history.data.adds) {
            let session = history.session_of(add.unit);
            let added = index.added[add.key as usize].entry(session).or_default();
            added.push((add.unit, number));
        }
        let mut seen_by = vec![u32::MAX; history.data.adds.len()];
        for read in history.data.reads.all() {
            let session = history.session_of(read.unit);
            for add in history.shown(read) {
                if std::mem::replace(&mut seen_by[*add as usize], session) != session {
                    let shown = index.shown[read.key as usize].entry(session).or_default();
                    shown.push((read.unit, *add));
                }
            }
        }
        index
    }

    fn of(&self, guarantee: Model, key: u32) -> &BySession {
        match guarantee {
            Model::MonotonicReads | Model::WritesFollowReads => &self.shown[key as usize],
            _ => &self.added[key as usize],
        }
    }
}

pub(super) struct Rules<'h> {
    history: &'h History,
    guarantee: Model,
    is_serial: bool,
    index: Index,
    clocks: Option<Clocks>,
    /// For each add, the `stamp` (serial number) of the last read that returned it.
    present: Vec<u32>,
    stamp: u32,
    /// The number of units of each session that are visible to the current session.
    known: FxHashMap<u32, u32>,
    /// The current session's last read of each key.
    last: FxHashMap<u32, Read>,
    pub found: Vec<Violation>,
}

/// Returns the violations of `guarantee`, sorted by unit. Reports at most one per read.
pub(super) fn violations(
    history: &History,
    guarantee: Model,
    is_ordered: bool,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    judge(history, guarantee, is_ordered, true, meter)
}

/// Checks that `guarantees` hold together. Assumes that each guarantee holds on its own.
pub(super) fn violations_together(
    history: &History,
    guarantees: &[Model],
    is_ordered: bool,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    use Model::*;
    let equivalent = match guarantees {
        [ReadYourWrites, MonotonicReads, MonotonicWrites] => Pram,
        [
            ReadYourWrites,
            MonotonicReads,
            MonotonicWrites,
            WritesFollowReads,
        ] => Causal,
        _ => return Ok(Vec::new()),
    };
    judge(history, equivalent, is_ordered, false, meter)
}

/// If `is_serial` is set, each session also needs one operation order that explains all its reads.
fn judge(
    history: &History,
    guarantee: Model,
    is_ordered: bool,
    is_serial: bool,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    use Model::*;
    let is_causal = matches!(guarantee, Causal | CausalConvergence | CausalMemory);
    let units = history.units() as u32;
    if (is_causal || guarantee == WritesFollowReads)
        && let Some(cycle) = shortest_of_any(&clocks::causality(history).build(), units, meter)?
    {
        return Ok(vec![Violation::Cycle(cycle)]);
    }
    if guarantee == Prefix {
        return super::prefix::violations(history, is_ordered, meter);
    }
    let past = match guarantee {
        WritesFollowReads => Some(Past::Read),
        _ => is_causal.then_some(Past::Causal),
    };
    let clocks = past.map(|past| Clocks::new(history, past, meter));
    let mut rules = Rules {
        history,
        guarantee,
        is_serial,
        index: Index::new(history),
        clocks: clocks.transpose()?,
        present: vec![0; history.data.adds.len()],
        stamp: 0,
        known: FxHashMap::default(),
        last: FxHashMap::default(),
        found: Vec::new(),
    };
    for session in 0..history.sessions() as u32 {
        // Clearing a map takes time proportional to its capacity, so allocate new maps.
        rules.known = FxHashMap::default();
        rules.last = FxHashMap::default();
        for unit in history.session(session) {
            for read in history.reads_of(unit) {
                let shown = history.shown(read);
                rules.stamp += 1;
                for add in shown {
                    meter.step(0)?;
                    rules.present[*add as usize] = rules.stamp;
                }
                let found = match rules.missing(session, read, meter)? {
                    None if is_ordered => rules.misplaced(read, meter)?,
                    found => found,
                };
                rules.found.extend(found);
                rules.last.insert(read.key, *read);
            }
        }
    }
    if is_ordered && is_serial && rules.found.is_empty() {
        let cycles = together(history, guarantee, meter)?;
        rules.found.extend(cycles.into_iter().map(Violation::Cycle));
    }
    Ok(rules.found)
}

/// Finds ordering cycles that span several keys. Assumes that each list is valid on its own.
fn together(
    history: &History,
    guarantee: Model,
    meter: &mut Meter,
) -> Result<Vec<Vec<Edge>>, Exhausted> {
    use Model::*;
    let before = match guarantee {
        CausalConvergence => {
            return Ok(clocks::with_lists(history, meter)?.into_iter().collect());
        }
        CausalMemory => clocks::causality(history),
        Pram => own_order::sessions(history),
        _ => return Ok(Vec::new()),
    };
    let mut found = Vec::new();
    for session in 0..history.sessions() as u32 {
        found.extend(own_order::cycle(history, session, before.clone(), meter)?);
    }
    Ok(found)
}

impl Rules<'_> {
    /// Finds a required element that is missing from the read.
    fn missing(
        &mut self,
        session: u32,
        read: &Read,
        meter: &mut Meter,
    ) -> Result<Option<Violation>, Exhausted> {
        use Model::*;
        let history = self.history;
        let why = match self.guarantee {
            ReadYourWrites => Why::Own,
            MonotonicReads => Why::Seen,
            MonotonicWrites => Why::SameSession,
            WritesFollowReads => Why::ReadBefore,
            _ => Why::Known,
        };
        if let Some(add) = self.own_later(session, read) {
            return Ok(Some(add));
        }
        let mut must = self.must(session, read);
        // Sort to make the result deterministic.
        must.sort_unstable();
        let by_session = self.index.of(self.guarantee, read.key);
        for (other, units) in must {
            let until = history.session(other).start + units;
            for (unit, add) in by_session.get(&other).into_iter().flatten() {
                meter.step(0)?;
                if *unit >= until {
                    break;
                }
                let is_own = history.add(*add).unit == read.unit;
                if !is_own && self.present[*add as usize] != self.stamp {
                    return Ok(Some(Violation::Missing {
                        read: *read,
                        add: *add,
                        why,
                    }));
                }
            }
        }
        Ok(None)
    }

    /// Returns `(session, n)` pairs. The read must include every element that the first `n`
    /// operations of `session` added (or read, for monotonic reads and writes-follow-reads).
    fn must(&mut self, session: u32, read: &Read) -> Vec<(u32, u32)> {
        use Model::*;
        let history = self.history;
        let before = |unit| (history.session_of(unit), history.position(unit) - 1);
        let by_session = self.index.of(self.guarantee, read.key);
        let of_the_key = |past: &[u32]| {
            by_session
                .keys()
                .map(|other| (*other, past[*other as usize]))
                .collect()
        };
        match (self.guarantee, &self.clocks) {
            (MonotonicWrites, _) => latest(history, read).into_iter().map(before).collect(),
            (Pram, _) => {
                for unit in latest(history, read) {
                    let known = self.known.entry(history.session_of(unit)).or_default();
                    *known = (*known).max(history.position(unit));
                }
                self.known.insert(session, history.position(read.unit) - 1);
                self.known
                    .iter()
                    .map(|(other, units)| (*other, *units))
                    .collect()
            }
            (WritesFollowReads, Some(clocks)) => {
                let mut past = vec![0; history.sessions()];
                for unit in latest(history, read) {
                    clocks.learn(history, unit, &mut past);
                }
                of_the_key(&past)
            }
            (_, Some(clocks)) => of_the_key(clocks.past(read.unit)),
            (_, None) => vec![before(read.unit)],
        }
    }

    /// Under PRAM, detects a session that reads one of its own elements before adding it.
    fn own_later(&self, session: u32, read: &Read) -> Option<Violation> {
        let history = self.history;
        if self.guarantee != Model::Pram || !self.is_serial {
            return None;
        }
        let mut units = history.shown(read).iter().map(|add| history.add(*add).unit);
        let later = |unit: &u32| history.session_of(*unit) == session && *unit > read.unit;
        units.find(later).map(|later| {
            let edge = |from, to, kind| Edge { from, to, kind };
            Violation::Cycle(vec![
                edge(later, read.unit, WR),
                edge(read.unit, later, PROCESS),
            ])
        })
    }

    /// Detects misordered elements, or a list that contradicts the session's previous read.
    fn misplaced(&self, read: &Read, meter: &mut Meter) -> Result<Option<Violation>, Exhausted> {
        use Model::*;
        let history = self.history;
        let shown = history.shown(read);
        let keeps = |before: &Read| match self.guarantee {
            Pram | CausalMemory => !self.is_serial || shown.starts_with(history.shown(before)),
            MonotonicReads => is_subsequence(history.shown(before), shown),
            _ => true,
        };
        if let Some(before) = self.last.get(&read.key).filter(|before| !keeps(before)) {
            return Ok(Some(Violation::Rewritten {
                read: *read,
                before: *before,
            }));
        }
        match (self.guarantee, &self.clocks) {
            (WritesFollowReads, Some(clocks)) => self.read_before(read, clocks, meter),
            (_, Some(clocks)) => self.past_before(read, clocks, meter),
            (MonotonicWrites | Pram, None) => self.session_before(read, meter),
            (_, None) => Ok(None),
        }
    }

    /// Finds two elements whose list order contradicts session order.
    fn session_before(
        &self,
        read: &Read,
        meter: &mut Meter,
    ) -> Result<Option<Violation>, Exhausted> {
        let history = self.history;
        let mut last: FxHashMap<u32, AddId> = FxHashMap::default();
        for add in history.shown(read) {
            meter.step(0)?;
            let unit = history.add(*add).unit;
            let last = last.entry(history.session_of(unit)).or_insert(*add);
            if history.add(*last).unit > unit {
                return Ok(Some(Violation::Order {
                    read: *read,
                    early: *last,
                    late: *add,
                }));
            }
            *last = *add;
        }
        Ok(None)
    }

    /// Finds two elements whose list order contradicts causal order.
    fn past_before(
        &self,
        read: &Read,
        clocks: &Clocks,
        meter: &mut Meter,
    ) -> Result<Option<Violation>, Exhausted> {
        let history = self.history;
        let shown = history.shown(read);
        // The combined causal past of the elements so far. No later element may be in this past.
        let mut past = vec![0; history.sessions()];
        for (at, add) in shown.iter().enumerate() {
            meter.step(0)?;
            let unit = history.add(*add).unit;
            let session = history.session_of(unit) as usize;
            let position = history.position(unit);
            if past[session] >= position {
                let is_later = |early: &AddId| {
                    let other = history.add(*early).unit;
                    let own = history.session_of(other) as usize == session;
                    own && other > unit || clocks.past(other)[session] >= position
                };
                let early = shown[..at].iter().copied().find(is_later);
                return Ok(early.map(|early| Violation::Order {
                    read: *read,
                    early,
                    late: *add,
                }));
            }
            for (known, more) in past.iter_mut().zip(clocks.past(unit)) {
                *known = (*known).max(*more);
            }
            past[session] = past[session].max(position - 1);
        }
        Ok(None)
    }

    /// Finds two elements whose list order violates writes-follow-reads.
    fn read_before(
        &self,
        read: &Read,
        clocks: &Clocks,
        meter: &mut Meter,
    ) -> Result<Option<Violation>, Exhausted> {
        let history = self.history;
        let mut past = vec![0; history.sessions()];
        let shown_to = &self.index.shown[read.key as usize];
        let mut looked_at: FxHashMap<u32, usize> = FxHashMap::default();
        let mut listed: FxHashSet<AddId> = FxHashSet::default();
        for add in history.shown(read) {
            clocks.learn(history, history.add(*add).unit, &mut past);
            for (session, shown) in shown_to {
                let next = looked_at.entry(*session).or_default();
                let until = history.session(*session).start + past[*session as usize];
                while let Some((unit, before)) = shown.get(*next)
                    && *unit < until
                {
                    meter.step(0)?;
                    let is_own = history.add(*before).unit == history.add(*add).unit;
                    if !is_own && !listed.contains(before) {
                        return Ok(Some(Violation::Order {
                            read: *read,
                            early: *add,
                            late: *before,
                        }));
                    }
                    *next += 1;
                }
            }
            listed.insert(*add);
        }
        Ok(None)
    }
}

fn is_subsequence(part: &[AddId], whole: &[AddId]) -> bool {
    let mut whole = whole.iter();
    part.iter().all(|add| whole.any(|other| other == add))
}
