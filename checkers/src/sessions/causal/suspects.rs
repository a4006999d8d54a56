//! Finds reads that may be stale with respect to their causal past.
//!
//! Take any topological sort of the causal order. A read is up to date if it returns the visible
//! write that sorts last. Any other read is a *suspect* and needs an exact check.

use super::history::{History, INIT, Read, UnitId};
use super::order::{Clocks, ranks};
use crate::check::budget::{Exhausted, Meter};

#[derive(Debug, Clone, Copy)]
pub struct Suspect<'a> {
    pub unit: UnitId,
    pub read: Read,
    /// The unit's vector clock.
    pub past: &'a [u32],
}

/// Whether the vector clock `past` includes `unit`.
#[inline]
pub fn knows(history: &History, past: &[u32], unit: UnitId) -> bool {
    past[history.session_of(unit) as usize] >= history.position(unit)
}

/// Adds the units that `unit` read from, and their pasts, to the vector clock `past`. Whenever a
/// session's entry advances, calls `learn` with the session and its newly visible positions.
#[inline]
pub fn merge_sources(
    history: &History,
    clocks: &Clocks,
    unit: UnitId,
    past: &mut [u32],
    mut learn: impl FnMut(u32, std::ops::Range<u32>),
) {
    for (_, source) in history.reads_from(unit) {
        if knows(history, past, source) {
            continue;
        }
        let their = history.session_of(source) as usize;
        let source_past = clocks.past(source);
        for other in 0..past.len() {
            let target = if other == their { history.position(source) } else { source_past[other] };
            if past[other] < target {
                learn(other as u32, past[other]..target);
                past[other] = target;
            }
        }
    }
}

/// Calls `suspect` for every read that does not return the last write in its causal past.
///
/// Visits units in the topological order `sorted`, which has good locality. For each read, it scans
/// the key's writers, newest first, until it reaches the read's source. If that scan gets long, it
/// checks the last visible writer of each session instead.
pub fn sweep(
    history: &History,
    clocks: &Clocks,
    sorted: &[UnitId],
    meter: &mut Meter,
    mut suspect: impl FnMut(Suspect<'_>),
) -> Result<(), Exhausted> {
    let sessions = history.sessions();
    meter.step(clocks.bytes() + sessions as u64 * history.clock_bytes())?;
    let mut latest = Latest::new(history, sorted);
    // The current vector clock of each session.
    let mut pasts = vec![0u32; sessions * sessions];
    for unit in sorted.iter().copied() {
        let session = history.session_of(unit) as usize;
        let past = &mut pasts[session * sessions..(session + 1) * sessions];
        clocks.follow(history, unit, past);
        let past = &*past;
        for read in history.reads(unit) {
            meter.step(0)?;
            if latest.is_newer(unit, read, past) {
                suspect(Suspect {
                    unit,
                    read: *read,
                    past,
                });
            }
        }
        latest.pass(unit);
    }
    Ok(())
}

#[derive(Debug, Clone, Copy)]
struct Writer {
    unit: UnitId,
    session: u32,
    position: u32,
}

const NO_WRITER: Writer = Writer {
    unit: INIT,
    session: 0,
    position: 0,
};

/// The writers visited so far, stored contiguously per key for fast scans.
struct Latest<'a> {
    history: &'a History,
    /// Each unit's position in the topological order.
    rank: Vec<u32>,
    /// Grouped by key, then in topological order.
    writers: Vec<Writer>,
    /// The filled range of `writers` for each key.
    ranges: Vec<[u32; 2]>,
    scan_max: usize,
}

impl<'a> Latest<'a> {
    fn new(history: &'a History, sorted: &[UnitId]) -> Latest<'a> {
        let mut begin = 0;
        let range = |key: u32| {
            let range = [begin; 2];
            begin += history.writers(key).len() as u32;
            range
        };
        Latest {
            history,
            rank: ranks(sorted),
            writers: vec![NO_WRITER; history.write_count()],
            ranges: (0..history.keys() as u32).map(range).collect(),
            // Beyond this many writers, checking one writer per session is cheaper than scanning.
            scan_max: history.sessions(),
        }
    }

    fn pass(&mut self, unit: UnitId) {
        for write in self.history.writes(unit) {
            let end = &mut self.ranges[write.key as usize][1];
            self.writers[*end as usize] = Writer {
                unit,
                session: self.history.session_of(unit),
                position: self.history.position(unit),
            };
            *end += 1;
        }
    }

    /// Whether `past` contains a write that is ordered after the read's source.
    #[inline]
    fn is_newer(&self, unit: UnitId, read: &Read, past: &[u32]) -> bool {
        let [begin, end] = self.ranges[read.key as usize];
        let writers = &self.writers[begin as usize..end as usize];
        for writer in writers.iter().rev().take(self.scan_max) {
            if writer.unit == read.source {
                return false;
            }
            if past[writer.session as usize] >= writer.position {
                return true;
            }
        }
        writers.len() > self.scan_max && self.is_newer_of_any(unit, read, past)
    }

    /// The fallback of `is_newer`: checks the last visible writer of each session.
    fn is_newer_of_any(&self, unit: UnitId, read: &Read, past: &[u32]) -> bool {
        let writers = self.history.writers(read.key);
        let sessions = (0..past.len() as u32).filter(|session| past[*session as usize] > 0);
        let mut last = sessions.filter_map(|session| {
            let begin = self.history.session(session).start;
            let known = begin..begin + past[session as usize];
            let end = writers.partition_point(|writer| *writer < known.end);
            writers[..end]
                .last()
                .copied()
                .filter(|writer| known.contains(writer))
        });
        last.any(|writer| {
            let is_after = || self.rank[writer as usize] > self.rank[read.source as usize];
            writer != unit && writer != read.source && (read.source == INIT || is_after())
        })
    }
}

/// The latest visible write to each key.
struct LatestWrites {
    /// The session that set each entry in `unit`. An entry is valid only for that session.
    session: Vec<u32>,
    unit: Vec<UnitId>,
}

impl LatestWrites {
    #[inline]
    fn see(&mut self, session: u32, key: u32, unit: UnitId, rank: &[u32]) {
        let key = key as usize;
        let known = self.session[key] == session;
        if !known || rank[self.unit[key] as usize] < rank[unit as usize] {
            self.session[key] = session;
            self.unit[key] = unit;
        }
    }

    /// Marks as visible every write that `unit` has read. If `unit` belongs to `session`, also
    /// marks the unit's own writes.
    #[inline]
    fn reveal(&mut self, history: &History, session: u32, unit: UnitId, rank: &[u32]) {
        if history.session_of(unit) == session {
            for write in history.writes(unit) {
                self.see(session, write.key, unit, rank);
            }
        }
        for read in history.reads(unit) {
            if read.source != INIT {
                self.see(session, read.key, read.source, rank);
            }
        }
    }
}

/// Calls `suspect` for every read whose source has a lower `rank` than some visible write. A write
/// is visible if the session made it, or if an operation in the session's causal past read it.
/// Takes O(reads × sessions) time.
pub fn sweep_reads(
    history: &History,
    clocks: &Clocks,
    rank: &[u32],
    meter: &mut Meter,
    mut suspect: impl FnMut(Suspect<'_>),
) -> Result<(), Exhausted> {
    let mut latest = LatestWrites {
        session: vec![u32::MAX; history.keys()],
        unit: vec![INIT; history.keys()],
    };
    let mut past = vec![0u32; history.sessions()];
    for session in 0..history.sessions() as u32 {
        past.fill(0);
        let mut last = None;
        for unit in history.session(session) {
            if let Some(own) = last.replace(unit) {
                past[session as usize] += 1;
                latest.reveal(history, session, own, rank);
            }
            let mut learned = 0u64;
            merge_sources(history, clocks, unit, &mut past, |other, places| {
                let begin = history.session(other).start;
                learned += u64::from(places.end - places.start);
                for place in places {
                    latest.reveal(history, session, begin + place, rank);
                }
            });
            for _ in 0..=learned {
                meter.step(0)?;
            }
            for read in history.reads(unit) {
                let key = read.key as usize;
                let newest = latest.unit[key];
                let is_known = latest.session[key] == session && newest != read.source;
                let is_older =
                    || read.source == INIT || rank[read.source as usize] < rank[newest as usize];
                if is_known && newest != unit && is_older() {
                    suspect(Suspect {
                        unit,
                        read: *read,
                        past: &past,
                    });
                }
            }
        }
    }
    Ok(())
}
