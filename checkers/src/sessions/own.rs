//! Checks read-your-writes, monotonic reads and monotonic writes, one session at a time.
//!
//! A read violates a guarantee if it returns a value older than a write that must be visible. A
//! session knows that write `a` is older than write `b` if:
//! - `a` precedes `b` in session order,
//! - the session read `a`, or a later write of that key by its writer, before it wrote `b`, or
//! - the session read `a` and then `b`.
//!
//! These orderings hold in every PRAM serialization, so a PRAM history passes all three checks.

use rustc_hash::FxHashMap;

use crate::check::budget::{Exhausted, Meter};
use crate::sessions::causal::convergence::Overwritten;
use crate::sessions::causal::history::{History, INIT, Read, UnitId};

/// The reads that violate each guarantee, in unit order.
#[derive(Debug, Default)]
pub struct Broken {
    pub read_your_writes: Vec<Overwritten>,
    pub monotonic_reads: Vec<Overwritten>,
    /// Checked only in sessions that satisfy read-your-writes and monotonic reads.
    pub monotonic_writes: Vec<Overwritten>,
}

#[derive(Clone, Copy)]
struct Advance {
    reader: UnitId,
    source: UnitId,
}

/// The observations of the current session.
struct SessionView<'a> {
    history: &'a History,
    session: u32,
    /// For each other session, the position of its latest write that the current session has read.
    known: Vec<u32>,
    /// The session's last write of each key.
    own: FxHashMap<u32, UnitId>,
    /// For each `(key, writing session)`, the reads by which the current session saw a later write.
    read: FxHashMap<(u32, u32), Vec<Advance>>,
    /// The source of the last read of each key.
    read_of_key: FxHashMap<u32, UnitId>,
    touched: Vec<u32>,
}

pub fn broken(history: &History, meter: &mut Meter) -> Result<Broken, Exhausted> {
    let sessions = history.sessions();
    let mut broken = Broken::default();
    let mut seen = SessionView {
        history,
        session: 0,
        known: vec![0; sessions],
        own: FxHashMap::default(),
        read: FxHashMap::default(),
        read_of_key: FxHashMap::default(),
        touched: Vec::new(),
    };
    for session in 0..sessions as u32 {
        seen.begin(session);
        for unit in history.session(session) {
            meter.step(0)?;
            for read in history.reads(unit) {
                seen.judge(unit, read, &mut broken, meter)?;
                seen.learn(unit, read);
            }
            for write in history.writes(unit) {
                seen.own.insert(write.key, unit);
            }
        }
    }
    let already_violating = broken.sessions(history);
    broken.monotonic_writes.retain(|found| {
        let session = history.session_of(found.unit);
        already_violating.binary_search(&session).is_err()
    });
    Ok(broken)
}

impl Broken {
    /// The reads by which a session saw two of its own writes in reverse order.
    pub fn own_writes_reversed(mut self, history: &History) -> Vec<Overwritten> {
        self.monotonic_reads.retain(|found| {
            let is_own = |unit| history.session_of(unit) == history.session_of(found.unit);
            found.source < found.newer && is_own(found.source) && is_own(found.newer)
        });
        self.monotonic_reads
    }

    /// The sessions that violate read-your-writes or monotonic reads, in ascending order.
    pub fn sessions(&self, history: &History) -> Vec<u32> {
        let found = self.read_your_writes.iter().chain(&self.monotonic_reads);
        let mut sessions: Vec<u32> = found.map(|found| history.session_of(found.unit)).collect();
        sessions.sort_unstable();
        sessions.dedup();
        sessions
    }
}

impl SessionView<'_> {
    fn begin(&mut self, session: u32) {
        self.session = session;
        for other in self.touched.drain(..) {
            self.known[other as usize] = 0;
        }
        self.own.clear();
        self.read.clear();
        self.read_of_key.clear();
    }

    fn judge(
        &self,
        unit: UnitId,
        read: &Read,
        broken: &mut Broken,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let found = |newer| Overwritten {
            unit,
            key: read.key,
            source: read.source,
            newer,
        };
        let unseen = self.own.get(&read.key).copied();
        let unseen = unseen.filter(|own| self.is_older(read, *own));
        broken.read_your_writes.extend(unseen.map(found));
        let forgotten = self.newer_read(read);
        broken.monotonic_reads.extend(forgotten.map(found));
        if unseen.is_none() && forgotten.is_none() {
            let skipped = self.newer_known(read, meter)?;
            broken.monotonic_writes.extend(skipped.map(found));
        }
        Ok(())
    }

    /// Whether the read's write is known to be older than `own`, a write of this session. What the
    /// session has seen of other keys says nothing: only stronger models tie the keys together.
    fn is_older(&self, read: &Read, own: UnitId) -> bool {
        if read.source == INIT {
            return true;
        }
        let session = self.history.session_of(read.source);
        if session == self.session {
            return read.source < own;
        }
        let advances = self.advances(read.key, session);
        let then = &advances[..advances.partition_point(|it| it.reader <= own)];
        then.last().is_some_and(|it| it.source >= read.source)
    }

    fn advances(&self, key: u32, writer: u32) -> &[Advance] {
        self.read.get(&(key, writer)).map_or(&[], Vec::as_slice)
    }

    /// Finds a write that the session read earlier and that is newer than the source of `read`.
    /// Reading `a`, then `b`, then `a` again is a violation no matter which write is newer.
    fn newer_read(&self, read: &Read) -> Option<UnitId> {
        let last = self.read_of_key.get(&read.key).copied();
        if read.source == INIT {
            return last;
        }
        let session = self.history.session_of(read.source);
        let latest = |writer| self.advances(read.key, writer).last().map(|it| it.source);
        let of_session = latest(session);
        let own = latest(self.session);
        let is_read_again = of_session == Some(read.source);
        of_session
            .filter(|newer| *newer > read.source)
            .or_else(|| own.filter(|own| *own != read.source && self.is_older(read, *own)))
            .or_else(|| last.filter(|last| is_read_again && *last != read.source))
    }

    /// Finds a newer write that this read must see under the monotonic-writes guarantee.
    fn newer_known(&self, read: &Read, meter: &mut Meter) -> Result<Option<UnitId>, Exhausted> {
        let writers = self.history.writers(read.key);
        let is_known = |writer: UnitId| {
            let session = self.history.session_of(writer);
            session != self.session && self.known[session as usize] >= self.history.position(writer)
        };
        if read.source != INIT {
            let session = self.history.session_of(read.source);
            let next = writers.partition_point(|writer| *writer <= read.source);
            let next = writers.get(next).copied();
            let next = next.filter(|writer| self.history.session_of(*writer) == session);
            return Ok(next.filter(|writer| is_known(*writer)));
        }
        for writer in writers {
            meter.step(0)?;
            if is_known(*writer) {
                return Ok(Some(*writer));
            }
        }
        Ok(None)
    }

    fn learn(&mut self, unit: UnitId, read: &Read) {
        if read.source == INIT {
            return;
        }
        let session = self.history.session_of(read.source);
        let advances = self.read.entry((read.key, session)).or_default();
        if advances.last().is_none_or(|it| it.source < read.source) {
            advances.push(Advance {
                reader: unit,
                source: read.source,
            });
        }
        self.read_of_key.insert(read.key, read.source);
        let position = self.history.position(read.source);
        let known = &mut self.known[session as usize];
        if session != self.session && *known < position {
            if *known == 0 {
                self.touched.push(session);
            }
            *known = position;
        }
    }
}
