//! The simulated store: each register's current version and its remaining readers.

use crate::graph::rows::Rows;
use crate::transactions::codes::Code;
use crate::transactions::history::{History, Mop, MopKind, Outcome, TxnId};
use crate::transactions::register::Register;
use crate::transactions::register::axioms::versions_of;

/// The versions of a key that a transaction read (`found`) and wrote (`left`). Either may be the
/// sentinel `Store::none`.
#[derive(Debug, Clone, Copy)]
pub struct KeyVersions {
    pub key: u32,
    pub found: u32,
    pub left: u32,
}

/// The placeholder in `Store::writers` for an initial version, which no transaction wrote.
pub const NOBODY: TxnId = TxnId::MAX;

pub struct Store {
    pub touches: Rows<KeyVersions>,
    pub none: u32,
    /// This field and the next three are indexed by version. `unread` counts the pending readers.
    /// `last_read` is the invocation time of the version's last reader.
    pub writers: Vec<TxnId>,
    pub readers: Rows,
    pub unread: Vec<u32>,
    pub last_read: Vec<u32>,
    /// The current version of each key.
    pub current: Vec<u32>,
    /// The version that each access overwrote, for `take_back` to restore.
    before: Vec<u32>,
}

impl Store {
    /// Creates the initial state. Returns `None` unless every read has exactly one valid source.
    pub fn new(history: &History<Register>) -> Option<Store> {
        let (values, version_of) = versions_of(history);
        let mut recorder = Recorder {
            writers: vec![NOBODY; values.len() + 1],
            touches: Rows::default(),
            last: vec![(NOBODY, 0); history.keys.codes.len()],
            unreadable: Vec::new(),
            initial: history.initial,
            values,
        };
        recorder.touches.reserve(history.mops.len() / 2);
        for (txn, row) in (0..).zip(&history.txns) {
            row.invoked.then_some(())?;
            let numbers = history.numbers_of(txn);
            let mops = history.mops[numbers.clone()].iter();
            for (mop, version) in mops.zip(&version_of[numbers]) {
                recorder.take(mop, *version)?;
            }
            recorder.end(row.outcome);
        }
        recorder.finish(history)
    }

    pub fn bytes(&self) -> u64 {
        let words = 3 * self.writers.len() + self.current.len() + self.before.len();
        self.touches.bytes() + self.readers.bytes() + (words * size_of::<u32>()) as u64
    }

    pub fn can_run(&self, txn: TxnId) -> bool {
        self.touches.of(txn).iter().all(|touch| {
            let top = self.current[touch.key as usize];
            let is_there = touch.found == self.none || touch.found == top;
            let own = u32::from(touch.found == top);
            is_there && (touch.left == self.none || self.unread[top as usize] <= own)
        })
    }

    /// Whether `touch` is a blind write that still has pending readers. The search must choose
    /// where such a write goes in the version order.
    pub fn is_open(&self, touch: &KeyVersions) -> bool {
        touch.found == self.none && self.unread[touch.left as usize] > 0
    }

    pub fn run(&mut self, txn: TxnId) {
        for at in self.touches.range(txn) {
            let KeyVersions { key, found, left } = self.touches.all()[at];
            if found != self.none {
                self.unread[found as usize] -= 1;
            }
            if left != self.none {
                self.before[at] = std::mem::replace(&mut self.current[key as usize], left);
            }
        }
    }

    /// Undoes `txn`, which must be the last transaction that ran.
    pub fn take_back(&mut self, txn: TxnId) {
        for at in self.touches.range(txn) {
            let KeyVersions { key, found, left } = self.touches.all()[at];
            if found != self.none {
                self.unread[found as usize] += 1;
            }
            if left != self.none {
                self.current[key as usize] = self.before[at];
            }
        }
    }
}

struct Recorder {
    /// The value of each version.
    values: Vec<Code>,
    initial: Code,
    writers: Vec<TxnId>,
    touches: Rows<KeyVersions>,
    /// For each key, the last transaction that accessed the key, and the index of its versions.
    last: Vec<(TxnId, usize)>,
    /// Intermediate and aborted versions, which other transactions must not read.
    unreadable: Vec<u32>,
}

impl Recorder {
    fn take(&mut self, mop: &Mop, version: u32) -> Option<()> {
        if mop.kind == MopKind::Unknown {
            return Some(());
        }
        let none = self.values.len() as u32;
        let (toucher, place) = &mut self.last[mop.key as usize];
        if *toucher != mop.txn {
            (*toucher, *place) = (mop.txn, self.touches.open_row().len());
            self.touches.add(KeyVersions {
                key: mop.key,
                found: none,
                left: none,
            });
        }
        let touch = &mut self.touches.open_row()[*place];
        if mop.kind == MopKind::Write {
            let writer = &mut self.writers[version as usize];
            let is_new = *writer == NOBODY && mop.value != self.initial;
            *writer = mop.txn;
            self.unreadable
                .push(std::mem::replace(&mut touch.left, version));
            return is_new.then_some(());
        }
        if (touch.found, touch.left) == (none, none) {
            touch.found = version;
        }
        let seen = if touch.left == none { touch.found } else { touch.left };
        (seen == version).then_some(())
    }

    fn end(&mut self, outcome: Outcome) {
        if outcome == Outcome::Fail {
            let left = self.touches.open_row().iter().map(|touch| touch.left);
            self.unreadable.extend(left);
        }
        self.touches.end_row();
    }

    fn finish(self, history: &History<Register>) -> Option<Store> {
        let none = self.values.len() as u32;
        let mut current = vec![none; self.last.len()];
        let mut last_read = vec![0; self.writers.len()];
        let mut reads = Vec::with_capacity(self.touches.all().len());
        for (txn, row) in (0..).zip(&history.txns) {
            let touches = self.touches.of(txn).iter();
            for touch in touches.filter(|touch| touch.found != none) {
                if self.values[touch.found as usize] == self.initial {
                    current[touch.key as usize] = touch.found;
                } else if self.writers[touch.found as usize] == NOBODY {
                    return None;
                }
                reads.push((touch.found, txn));
                last_read[touch.found as usize] = row.begin;
            }
        }
        let readers = Rows::new(self.writers.len(), reads.iter().copied());
        let unread: Vec<u32> = readers.iter().map(|readers| readers.len() as u32).collect();
        let mut unreadable = self.unreadable.iter();
        if unreadable.any(|version| unread[*version as usize] > 0) {
            return None;
        }
        Some(Store {
            before: vec![none; self.touches.all().len()],
            touches: self.touches,
            none,
            writers: self.writers,
            readers,
            unread,
            last_read,
            current,
        })
    }
}
