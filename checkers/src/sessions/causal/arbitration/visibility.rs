//! Visibility: the writes that a guarantee requires an operation to see.

use crate::check::budget::{Exhausted, Meter};
use crate::sessions::causal::history::{History, UnitId};
use crate::sessions::causal::order::Clocks;
use crate::sessions::causal::suspects;

#[derive(Debug, Clone, Copy)]
pub enum Visibility<'c> {
    /// The session's own writes.
    OwnWrites,
    /// Writes that the session has read.
    OwnReads,
    /// Writes that the session has made or read.
    Own,
    /// The session's own writes, the writes it has read, and earlier writes by the same writers.
    Sessions,
    /// The session's own writes, and every write that was read by a unit in the causal past.
    ReadBefore(&'c Clocks),
    /// All writes in the causal past.
    Past(&'c Clocks),
}

/// Tracks the visible writes while iterating over a session.
#[derive(Debug)]
pub struct VisibleWrites<'a> {
    history: &'a History,
    visibility: Visibility<'a>,
    session: u32,
    /// For each session, how many of its units (operations or transactions) are visible.
    past: Vec<u32>,
    keys: Keys,
}

impl<'a> VisibleWrites<'a> {
    pub fn new(history: &'a History, visibility: Visibility<'a>) -> VisibleWrites<'a> {
        VisibleWrites {
            history,
            visibility,
            session: 0,
            past: vec![0; history.sessions()],
            keys: Keys {
                seen: vec![SeenOfKey::default(); history.keys()],
                touched: Vec::new(),
            },
        }
    }

    pub fn begin(&mut self, session: u32) {
        self.session = session;
        self.past.fill(0);
        for key in self.keys.touched.drain(..) {
            let seen = &mut self.keys.seen[key as usize];
            seen.writes.clear();
            seen.latest = None;
        }
    }

    /// Advances to the session's next unit and adds the writes that become visible.
    pub fn learn(&mut self, unit: UnitId, meter: &mut Meter) -> Result<(), Exhausted> {
        let (history, visibility, session) = (self.history, self.visibility, self.session);
        if let Some(previous) = history.previous(unit) {
            self.past[session as usize] += 1;
            self.keys.reveal(history, visibility, previous, true);
        }
        let mut learned = 0u64;
        let keys = &mut self.keys;
        let mut learn = |other: u32, places: std::ops::Range<u32>| {
            learned += u64::from(places.end - places.start);
            let begin = history.session(other).start;
            for place in places {
                keys.reveal(history, visibility, begin + place, false);
            }
        };
        match visibility {
            Visibility::OwnWrites | Visibility::OwnReads | Visibility::Own => {}
            Visibility::Sessions => {
                for (_, source) in history.reads_from(unit) {
                    let other = history.session_of(source);
                    let position = history.position(source);
                    let known = &mut self.past[other as usize];
                    if other != session && *known < position {
                        learn(other, *known..position);
                        *known = position;
                    }
                }
            }
            Visibility::ReadBefore(clocks) | Visibility::Past(clocks) => {
                suspects::merge_sources(history, clocks, unit, &mut self.past, learn);
            }
        }
        for _ in 0..=learned {
            meter.step(0)?;
        }
        Ok(())
    }

    /// The visible writes to `key`, except for writes that are known to be superseded.
    pub fn of(&self, key: u32) -> impl Iterator<Item = UnitId> {
        self.keys.seen[key as usize].writes.iter().copied()
    }

    /// The visible write to `key` that started last.
    pub fn latest(&self, key: u32) -> Option<UnitId> {
        self.keys.seen[key as usize].latest
    }

    /// Records that `newer`, which `unit` read or wrote, supersedes the visible writes to `key`.
    pub fn settle(&mut self, key: u32, newer: UnitId, unit: UnitId) {
        if matches!(self.visibility, Visibility::OwnWrites) {
            return;
        }
        self.keys.see(self.history, key, newer);
        let seen = &mut self.keys.seen[key as usize];
        // Several versions read by the same unit do not supersede each other.
        if seen.settled_by.replace(unit) != Some(unit) {
            seen.writes.clear();
        }
        seen.writes.push(newer);
    }
}

#[derive(Debug)]
struct Keys {
    seen: Vec<SeenOfKey>,
    /// The keys to reset for the next session.
    touched: Vec<u32>,
}

#[derive(Debug, Clone, Default)]
struct SeenOfKey {
    writes: Vec<UnitId>,
    latest: Option<UnitId>,
    settled_by: Option<UnitId>,
}

impl Keys {
    /// Marks writes as visible. Depending on `visibility`, these are the writes made by `unit`, the
    /// writes read by `unit`, or both.
    fn reveal(
        &mut self,
        history: &History,
        visibility: Visibility<'_>,
        unit: UnitId,
        is_own: bool,
    ) {
        let (shows_writes, shows_reads) = match visibility {
            Visibility::OwnWrites | Visibility::Sessions | Visibility::Past(_) => (true, false),
            Visibility::OwnReads => (false, true),
            Visibility::Own => (true, true),
            Visibility::ReadBefore(_) => (is_own, true),
        };
        if shows_reads {
            for (key, source) in history.reads_from(unit) {
                self.see(history, key, source);
            }
        }
        if shows_writes {
            for write in history.writes(unit) {
                self.see(history, write.key, unit);
            }
        }
    }

    /// Marks a write as visible. If the key's last visible write is from the same session, keeps
    /// only the newer of the two.
    fn see(&mut self, history: &History, key: u32, unit: UnitId) {
        let seen = &mut self.seen[key as usize];
        let began = |unit: UnitId| history.began(unit);
        if seen.latest.is_none() {
            self.touched.push(key);
        }
        if seen.latest.is_none_or(|latest| began(latest) < began(unit)) {
            seen.latest = Some(unit);
        }
        match seen.writes.last_mut() {
            Some(last) if history.session_of(*last) == history.session_of(unit) => {
                *last = unit.max(*last);
            }
            _ => seen.writes.push(unit),
        }
    }
}
