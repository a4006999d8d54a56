//! Expands scans into reads of single keys, checks each transaction against itself, and separates
//! the reads and writes that are certain from those that only a search can settle.

use rustc_hash::FxHashMap;
use serde_json::json;

use super::search::{Read, Unit, Write};
use super::steps::{Step, Steps};
use crate::check::budget::{Exhausted, Meter};
use crate::consistency::Anomaly;
use crate::transactions::Register;
use crate::transactions::codes::{Code, NIL};
use crate::transactions::history::{History, Mop, MopKind, Outcome, TxnId};
use crate::transactions::inference::Case;

/// Which reads count: those of single rows, or also the absences that scans saw.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reads {
    Items,
    All,
}

/// What a transaction knows about a key from its own steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Own {
    Wrote(Code),
    Saw(Code),
    Missed(Reads),
    /// Deleted a row that it had seen or written.
    Deleted,
    /// Deleted the key without knowing whether it had a row.
    Cleared,
}

/// A result that contradicts its own step, or an earlier one of the same transaction.
pub(super) struct Misread {
    pub anomaly: Anomaly,
    txn: TxnId,
    key: u32,
    found: Code,
    before: Option<Own>,
}

impl Misread {
    pub fn case(&self, history: &History<Register>) -> Case {
        let (key, text) = (history.key_text(self.key), |code| history.codes.text(code));
        let found = match self.found {
            NIL => format!("no key {key}"),
            value => format!("key {key} = {}", text(value)),
        };
        let before = match self.before {
            None if self.anomaly == Anomaly::GarbageRead => {
                " in a scan whose range does not have that key. A range excludes its upper bound"
                    .to_owned()
            }
            None => " twice in one scan".to_owned(),
            Some(Own::Missed(Reads::All)) => {
                ", which an earlier scan of the same transaction had not returned".to_owned()
            }
            Some(own) => {
                let did = match own {
                    Own::Wrote(value) => format!("written {} to it", text(value)),
                    Own::Saw(value) => format!("read {} from it", text(value)),
                    Own::Missed(_) => "found it absent".to_owned(),
                    Own::Deleted | Own::Cleared => "deleted it".to_owned(),
                };
                format!(", though the same transaction had {did}")
            }
        };
        let mut details = json!({ "key": key, "read": text(self.found) });
        if self.anomaly == Anomaly::GarbageRead {
            details["title"] = "Row outside its scan".into();
        }
        Case {
            summary: format!("{} found {found}{before}", history.who(self.txn)),
            txns: vec![self.txn],
            details,
        }
    }
}

#[derive(Default)]
pub(super) struct Certain {
    /// The certain micro-operations, each with the first kind of reads that includes it.
    mops: Vec<(Mop, Reads)>,
    pub misreads: Vec<Misread>,
    /// The transactions that may have committed, with all that they saw of others and did.
    pub units: Vec<Unit>,
    /// Whether no transaction contradicts itself.
    pub is_consistent: bool,
    /// Whether `mops` leaves out a step on a single row, or an absence that a scan saw.
    lacks_items: bool,
    lacks_absences: bool,
}

impl Certain {
    pub fn of(
        history: &mut History<Register>,
        steps: &Steps,
        meter: &mut Meter,
    ) -> Result<Certain, Exhausted> {
        let mut walk = Walk {
            certain: Certain {
                is_consistent: true,
                ..Certain::default()
            },
            deleters: deleters(history, steps),
            history,
            own: FxHashMap::default(),
            unit: Unit::default(),
            reads: 0,
        };
        for txn in 0..walk.history.txns.len() as TxnId {
            walk.transaction(txn, steps, meter)?;
        }
        Ok(walk.certain)
    }

    pub fn mops(&self, reads: Reads) -> Vec<Mop> {
        let counts = |(_, needs): &&(Mop, Reads)| reads == Reads::All || *needs == Reads::Items;
        self.mops
            .iter()
            .filter(counts)
            .map(|(mop, _)| *mop)
            .collect()
    }

    /// Whether [`Certain::mops`] leaves nothing out.
    pub fn is_whole(&self, reads: Reads) -> bool {
        !self.lacks_items && (reads == Reads::Items || !self.lacks_absences)
    }

    /// Whether `txn` saw that `key` was absent, and only by scanning.
    pub fn is_missed_by_scan(&self, txn: TxnId, key: u32) -> bool {
        let own = &self.mops[self.mops.partition_point(|(mop, _)| mop.txn < txn)..];
        let own = own.iter().take_while(|(mop, _)| mop.txn == txn);
        let absences = own.filter(|(mop, _)| mop.key == key && mop.value == NIL);
        absences.map(|(_, needs)| *needs).last() == Some(Reads::All)
    }

    /// How many rows transactions read from other transactions.
    pub fn rows_read(&self) -> usize {
        let reads = self.units.iter().flat_map(|unit| &unit.reads);
        reads.filter(|read| read.value != NIL).count()
    }
}

/// For each key, the first two transactions that may have deleted it, as `(begin, transaction)`.
fn deleters(history: &History<Register>, steps: &Steps) -> Vec<Vec<(u32, TxnId)>> {
    let mut deleters = vec![Vec::new(); history.keys.codes.len()];
    for (txn, row) in (0..).zip(&history.txns) {
        for step in steps
            .of(txn)
            .iter()
            .filter(|_| row.outcome != Outcome::Fail)
        {
            if let Step::Delete(key) = step {
                let first = &mut deleters[*key as usize];
                first.push((if history.sessions_only { 0 } else { row.begin }, txn));
                first.sort_unstable();
                first.dedup();
                first.truncate(2);
            }
        }
    }
    deleters
}

struct Walk<'h> {
    certain: Certain,
    history: &'h mut History<Register>,
    deleters: Vec<Vec<(u32, TxnId)>>,
    /// The current transaction, and what it knows about each key.
    unit: Unit,
    own: FxHashMap<u32, Own>,
    /// The number of reads in all units.
    reads: usize,
}

impl Walk<'_> {
    fn transaction(
        &mut self,
        txn: TxnId,
        steps: &Steps,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let row = *self.history.txn(txn);
        self.own.clear();
        self.unit = Unit {
            txn,
            session: row.invoked.then_some(row.process),
            begin: if self.history.sessions_only { 0 } else { row.begin },
            end: row.end,
            ..Unit::default()
        };
        for step in steps.of(txn) {
            let per_read = size_of::<(Mop, Reads)>() + size_of::<Mop>() + size_of::<Read>();
            let reads = self.certain.mops.len().max(self.reads);
            meter.step((reads * per_read) as u64)?;
            match step {
                Step::Write(key, value) => self.write(*key, *value),
                Step::Delete(key) => self.delete(*key, row.outcome),
                Step::Read(key, Some(NIL)) => self.missed(*key, Reads::Items),
                Step::Read(key, Some(value)) => self.found(*key, *value),
                Step::Scan(range, Some(rows)) => self.scan(steps.keys_in(range), rows),
                Step::Read(_, None) | Step::Scan(_, None) => {}
            }
        }
        if row.outcome != Outcome::Fail {
            self.reads += self.unit.reads.len();
            self.certain.units.push(std::mem::take(&mut self.unit));
        }
        Ok(())
    }

    fn emit(&mut self, key: u32, value: Code, kind: MopKind, needs: Reads) {
        let mop = Mop {
            txn: self.unit.txn,
            key,
            value,
            branch: 0,
            kind,
        };
        self.certain.mops.push((mop, needs));
    }

    fn misread(&mut self, anomaly: Anomaly, key: u32, found: Code, before: Option<Own>) {
        self.certain.is_consistent = false;
        self.certain.lacks_absences = true;
        self.certain.lacks_items |= anomaly != Anomaly::Pmp;
        self.certain.misreads.push(Misread {
            anomaly,
            txn: self.unit.txn,
            key,
            found,
            before,
        });
    }

    /// Records the transaction's last word on the key.
    fn leave(&mut self, key: u32, value: Code) {
        let writes = &mut self.unit.writes;
        let has_written = matches!(
            self.own.get(&key),
            Some(Own::Wrote(_) | Own::Deleted | Own::Cleared)
        );
        match writes
            .iter_mut()
            .rev()
            .take_while(|_| has_written)
            .find(|write| write.key == key)
        {
            Some(write) => {
                (write.value, write.is_certain) = (value, write.is_certain || value != NIL)
            }
            None => writes.push(Write {
                key,
                value,
                is_certain: value != NIL,
            }),
        }
    }

    fn write(&mut self, key: u32, value: Code) {
        self.emit(key, value, MopKind::Write, Reads::Items);
        self.leave(key, value);
        self.own.insert(key, Own::Wrote(value));
    }

    fn delete(&mut self, key: u32, outcome: Outcome) {
        self.leave(key, NIL);
        match self.own.get(&key) {
            Some(Own::Wrote(_) | Own::Saw(_)) => {
                let deletion = self.history.codes.deletion(self.certain.mops.len());
                self.emit(key, deletion, MopKind::Write, Reads::Items);
                self.own.insert(key, Own::Deleted);
            }
            Some(Own::Deleted) => {}
            _ => {
                self.certain.lacks_items |= outcome != Outcome::Fail;
                self.own.insert(key, Own::Cleared);
            }
        }
    }

    fn scan(&mut self, keys: impl Iterator<Item = u32>, rows: &[(u32, Code)]) {
        for same in rows.chunk_by(|a, b| a.0 == b.0) {
            let (key, value) = same[0];
            self.found(key, value);
            if same.len() > 1 {
                self.misread(Anomaly::DuplicateElements, key, value, None);
            }
        }
        let mut is_asked = vec![false; rows.len()];
        for key in keys {
            let first = rows.partition_point(|row| row.0 < key);
            let count = rows[first..].iter().take_while(|row| row.0 == key).count();
            is_asked[first..first + count].fill(true);
            if count == 0 {
                self.missed(key, Reads::All);
            }
        }
        if let Some(at) = is_asked.iter().position(|it| !it) {
            let (key, value) = rows[at];
            self.misread(Anomaly::GarbageRead, key, value, None);
        }
    }

    /// Records a row. The inference for registers reports a conflict with an earlier row.
    fn found(&mut self, key: u32, value: Code) {
        self.emit(key, value, MopKind::Read, Reads::Items);
        let before = self.own.get(&key).copied();
        match before {
            None => self.unit.reads.push(Read { key, value }),
            Some(Own::Missed(Reads::All)) => self.misread(Anomaly::Pmp, key, value, before),
            Some(Own::Missed(_)) if !self.is_initial(key) => {
                self.misread(Anomaly::NonRepeatableRead, key, value, before);
            }
            Some(Own::Cleared) => self.misread(Anomaly::Internal, key, value, before),
            Some(Own::Wrote(known) | Own::Saw(known)) if known == value => {}
            Some(_) => self.certain.is_consistent = false,
        }
        if matches!(before, None | Some(Own::Missed(_))) {
            self.own.insert(key, Own::Saw(value));
        }
    }

    fn missed(&mut self, key: u32, how: Reads) {
        let before = self.own.get(&key).copied();
        match before {
            Some(Own::Wrote(_)) if self.history.sessions_only => {
                return self.misread(Anomaly::UnseenOwnWrite, key, NIL, before);
            }
            Some(Own::Wrote(_)) => return self.misread(Anomaly::Internal, key, NIL, before),
            Some(Own::Saw(_)) => return self.misread(Anomaly::NonRepeatableRead, key, NIL, before),
            None => self.unit.reads.push(Read { key, value: NIL }),
            Some(Own::Missed(Reads::All)) if how == Reads::Items => {}
            Some(_) => return,
        }
        self.own.insert(key, Own::Missed(how));
        match how {
            _ if self.is_initial(key) => self.emit(key, NIL, MopKind::Read, how),
            Reads::Items => self.certain.lacks_items = true,
            Reads::All => self.certain.lacks_absences = true,
        }
    }

    /// Whether only the empty table can explain that the current transaction finds `key` absent.
    fn is_initial(&self, key: u32) -> bool {
        let mut deleters = self.deleters[key as usize].iter();
        !deleters.any(|(begin, txn)| *txn != self.unit.txn && *begin <= self.unit.end)
    }
}
