//! Finds the unit (operation or transaction) that wrote the value of each recorded read.

use super::{
    Access, Fault, History, INIT, Misread, Outcome, Read, Recorder, Registers, UnitId, Write,
};
use crate::graph::rows::Rows;
use crate::sessions::history::Recorded;

/// A unit index that means "no unit".
const NOBODY: u32 = u32::MAX;

/// The writer of one version (a key-value pair). `unit` is an index in recording order.
#[derive(Debug, Clone, Copy)]
struct Writer {
    unit: u32,
    outcome: Outcome,
    /// Whether this is the unit's last write to the key.
    is_final: bool,
    /// Whether the version is written more than once.
    is_shared: bool,
}

const NO_WRITER: Writer = Writer {
    unit: NOBODY,
    outcome: Outcome::Aborted,
    is_final: true,
    is_shared: false,
};

/// The latest write to a key by `unit`. Slots are never cleared, so a slot is valid only if `unit`
/// is the unit being processed.
#[derive(Debug, Clone, Copy)]
struct Slot {
    unit: u32,
    version: u32,
    /// Index among the unit's writes.
    at: u32,
}

const NO_SLOT: Slot = Slot {
    unit: NOBODY,
    version: NOBODY,
    at: 0,
};

impl Recorder {
    /// Finds the source of every read and numbers the units.
    pub fn finish(self) -> History {
        let writers = self.writers();
        let counts = self.counted(&writers);
        let registers = Registers {
            timeless: self.timeless,
            ..Registers::default()
        };
        let (mut history, order) = self.units.numbered(&counts, registers);
        let mut ids = vec![NOBODY; self.units.all.len()];
        for (unit, at) in (0..).zip(&order) {
            ids[*at as usize] = unit;
        }
        history.data.reads.reserve(self.accesses.len());
        history.data.writes.reserve(self.accesses.len());
        let mut slots = vec![NO_SLOT; self.keys.len()];
        for at in order {
            self.resolve(at, &writers, &ids, &mut slots, &mut history.data);
            history.data.reads.end_row();
            history.data.writes.end_row();
        }
        let rows = (0..).zip(history.data.writes.iter());
        let writes = rows.flat_map(|(unit, writes)| writes.iter().map(move |w| (w.key, unit)));
        history.data.writers = Rows::new(self.keys.len(), writes);
        history.data.init = self.initial[0];
        history.data.keys = self.keys;
        history.data.values = self.values;
        history
    }

    fn accesses_of(&self, unit: usize) -> &[Access] {
        let begin = unit
            .checked_sub(1)
            .map_or(0, |before| self.units.all[before].done);
        &self.accesses[begin as usize..self.units.all[unit].done as usize]
    }

    /// Finds the writer of every version, preferring units that did not abort.
    fn writers(&self) -> Vec<Writer> {
        let mut writers = vec![NO_WRITER; self.versions.len()];
        let mut slots = vec![NO_SLOT; self.keys.len()];
        for (at, unit) in self.units.all.iter().enumerate() {
            let unit_number = at as u32;
            for access in self.accesses_of(at).iter().filter(|access| access.is_write) {
                let slot = &mut slots[access.key as usize];
                if slot.unit == unit_number {
                    let before = &mut writers[slot.version as usize];
                    before.is_final &= before.unit != unit_number;
                }
                *slot = Slot {
                    unit: unit_number,
                    version: access.version,
                    at: 0,
                };
                let writer = &mut writers[access.version as usize];
                let is_first = writer.unit == NOBODY;
                if is_first || writer.outcome == Outcome::Aborted {
                    *writer = Writer {
                        unit: unit_number,
                        outcome: unit.outcome,
                        is_final: true,
                        is_shared: false,
                    };
                } else {
                    writer.is_shared |= unit.outcome != Outcome::Aborted;
                }
            }
        }
        for (version, writer) in self.versions.iter().zip(&mut writers) {
            let is_written = writer.unit != NOBODY && writer.outcome != Outcome::Aborted;
            writer.is_shared |= is_written && self.initial.contains(version);
        }
        writers
    }

    /// Marks the units that took effect. A unit with an unknown outcome counts if a read saw it.
    fn counted(&self, writers: &[Writer]) -> Vec<bool> {
        let committed = |unit: &Recorded<u32>| unit.outcome == Outcome::Committed;
        let mut counts: Vec<bool> = self.units.all.iter().map(committed).collect();
        let is_indefinite = |unit: &Recorded<u32>| unit.outcome == Outcome::Indefinite;
        if !self.units.all.iter().any(is_indefinite) {
            return counts;
        }
        for (at, unit) in self.units.all.iter().enumerate() {
            if !committed(unit) {
                continue;
            }
            for access in self.accesses_of(at).iter().filter(|a| !a.is_write) {
                let writer = writers[access.version as usize];
                if writer.unit != NOBODY && writer.outcome == Outcome::Indefinite {
                    counts[writer.unit as usize] = true;
                }
            }
        }
        counts
    }

    fn resolve(
        &self,
        at: u32,
        writers: &[Writer],
        ids: &[UnitId],
        slots: &mut [Slot],
        done: &mut Registers,
    ) {
        let unit = ids[at as usize];
        let is_definite = self.units.all[at as usize].outcome == Outcome::Committed;
        for access in self.accesses_of(at as usize) {
            let key = access.key;
            let slot = &mut slots[key as usize];
            let wrote = (slot.unit == at).then_some(slot.version);
            if access.is_write {
                let write = Write {
                    key,
                    value: self.versions[access.version as usize],
                };
                let written = done.writes.open_row();
                let place = match wrote {
                    Some(_) => slot.at,
                    None => written.len() as u32,
                };
                match written.get_mut(place as usize) {
                    Some(before) => *before = write,
                    None => done.writes.add(write),
                }
                *slot = Slot {
                    unit: at,
                    version: access.version,
                    at: place,
                };
                continue;
            }
            if !is_definite || wrote == Some(access.version) {
                continue;
            }
            let source = match wrote {
                Some(_) => Source::Wrong(Fault::Internal),
                None => self.source(at, access.version, writers, ids),
            };
            match source {
                Source::Unit(source) => done.reads.add(Read { key, source }),
                Source::Ambiguous => done.ambiguous_reads += 1,
                Source::Wrong(fault) => {
                    let writer = writers[access.version as usize].unit;
                    let is_theirs = matches!(fault, Fault::Aborted | Fault::Intermediate);
                    done.misreads.push(Misread {
                        fault,
                        unit,
                        key,
                        value: self.versions[access.version as usize],
                        writer: is_theirs.then(|| self.units.all[writer as usize].span),
                    });
                }
            }
        }
    }

    /// Finds the source of a read that the recorded unit `at` made before any write of its own to
    /// the key.
    fn source(&self, at: u32, version: u32, writers: &[Writer], ids: &[UnitId]) -> Source {
        let writer = writers[version as usize];
        let is_written = writer.unit != NOBODY;
        let counts = is_written && ids[writer.unit as usize] != NOBODY;
        if writer.is_shared {
            Source::Ambiguous
        } else if writer.unit == at {
            Source::Wrong(Fault::Future)
        } else if counts && writer.is_final {
            Source::Unit(ids[writer.unit as usize])
        } else if counts {
            Source::Wrong(Fault::Intermediate)
        } else if self.initial.contains(&self.versions[version as usize]) {
            Source::Unit(INIT)
        } else if is_written {
            Source::Wrong(Fault::Aborted)
        } else {
            Source::Wrong(Fault::ThinAir)
        }
    }
}

enum Source {
    Unit(UnitId),
    /// Several units wrote the value.
    Ambiguous,
    Wrong(Fault),
}
