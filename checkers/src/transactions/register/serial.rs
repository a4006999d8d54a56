//! Looks for a strictly serializable order by simulating the transactions.
//!
//! A transaction can run if its reads match the current versions. It must also wait for all other
//! readers of the versions that it overwrites. Most transactions run as soon as they can. The
//! exception is a transaction with a blind write (a write without a prior read of the key) whose
//! value is read later. That write's place in the version order must be guessed, so the transaction
//! waits until the simulation is stuck. The simulation is stuck when it reaches the completion of a
//! transaction that has not run. The search then picks a waiting transaction, and backtracks if
//! that leads to a dead end.
//!
//! Finding an order proves strict serializability far more cheaply than building the dependency
//! graph. The search may give up early, so failing to find an order proves nothing.

mod store;

use std::cmp::Reverse;

use super::Register;
use crate::check::budget::Meter;
use crate::history::by_int::ByInt;
use crate::transactions::history::{History, Outcome, TxnId};
use store::{KeyVersions, NOBODY, Store};

/// The search gives up if it has simulated more than `RUNS_MAX * n + RUNS_MORE` transactions to get
/// through `n` completions.
const RUNS_MAX: usize = 3;
const RUNS_MORE: usize = 10_000;

/// The heuristics scan at most this many entries per list. If a list contains a transaction that
/// blocks progress, that transaction is usually near the start.
const SCAN_MAX: usize = 32;

#[derive(Debug, Clone, Copy)]
struct Decision {
    /// The length of `Run::order` at this point.
    ran: usize,
    begun: usize,
    ended: usize,
    /// The offset in `Run::candidates` of the transactions still to be tried at this point.
    candidates: usize,
}

struct Run<'h> {
    history: &'h History<Register>,
    store: Store,
    /// The serial order so far.
    order: Vec<TxnId>,
    has_run: Vec<bool>,
    /// Transactions that were invoked but have not run.
    open: Vec<TxnId>,
    begun: usize,
    /// Committed transactions in completion order. `committed[..ended]` has been handled.
    committed: Vec<TxnId>,
    ended: usize,
    choices: Vec<Decision>,
    candidates: Vec<TxnId>,
    /// How often each transaction was blamed for a dead end. Higher counts are tried first.
    missed: Vec<u32>,
    runs: usize,
}

/// Looks for an order that explains all reads. On success, returns the number of reads-from edges.
pub(super) fn explained_reads(history: &History<Register>, meter: &mut Meter) -> Option<usize> {
    // Real time alone does not keep a client's order if its transactions overlap.
    let mut ends: ByInt<u32> = ByInt::default();
    for row in &history.txns {
        if row.invoked && ends.get(row.process) > row.begin {
            return None;
        }
        if row.outcome == Outcome::Ok {
            ends.replace(row.process, row.end);
        }
    }
    let mut run = Run::new(history)?;
    let held = run.store.bytes();
    while let Some(&txn) = run.committed.get(run.ended) {
        meter.step(held).ok()?;
        run.begin_all_before(history.txn(txn).end);
        if run.has_run[txn as usize] {
            run.ended += 1;
        } else {
            run.choose(txn)?;
        }
        if run.runs > RUNS_MAX * run.ended + RUNS_MORE {
            return None;
        }
    }
    let found = run.store.touches.all().iter().map(|touch| touch.found);
    let explained = found.filter(|found| run.store.writers[*found as usize] != NOBODY);
    Some(explained.count())
}

impl<'h> Run<'h> {
    fn new(history: &'h History<Register>) -> Option<Run<'h>> {
        let is_ok = |txn: &TxnId| history.txn(*txn).outcome == Outcome::Ok;
        Some(Run {
            history,
            store: Store::new(history)?,
            order: Vec::new(),
            has_run: vec![false; history.txns.len()],
            open: Vec::new(),
            begun: 0,
            committed: history.ended.iter().copied().filter(is_ok).collect(),
            ended: 0,
            choices: Vec::new(),
            candidates: Vec::new(),
            missed: vec![0; history.txns.len()],
            runs: 0,
        })
    }

    fn begin_all_before(&mut self, moment: u32) {
        while let Some(row) = self.history.txns.get(self.begun)
            && row.begin < moment
        {
            let txn = self.begun as TxnId;
            self.begun += 1;
            if row.outcome == Outcome::Fail {
                continue;
            }
            if self.may_run_at_once(txn) {
                self.run(txn);
                self.run_all_safe();
            } else {
                self.open.push(txn);
            }
        }
    }

    /// Whether `txn` can run now without creating a backtracking point.
    fn may_run_at_once(&self, txn: TxnId) -> bool {
        let mut touches = self.store.touches.of(txn).iter();
        !touches.any(|touch| self.store.is_open(touch)) && self.store.can_run(txn)
    }

    fn run_all_safe(&mut self) {
        let mut at = 0;
        while at < self.open.len() {
            let txn = self.open[at];
            if self.may_run_at_once(txn) {
                self.open.swap_remove(at);
                self.run(txn);
                at = 0;
            } else {
                at += 1;
            }
        }
    }

    fn run(&mut self, txn: TxnId) {
        self.store.run(txn);
        self.has_run[txn as usize] = true;
        self.order.push(txn);
        self.runs += 1;
    }

    /// Picks the next transaction to run when `txn` is due to complete but has not run. Returns
    /// `None` if no candidates remain.
    fn choose(&mut self, txn: TxnId) -> Option<()> {
        let first = self.candidates.len();
        for &other in &self.open {
            if self.store.can_run(other) && !self.has_to_wait(other) {
                self.candidates.push(other);
            }
        }
        let urgency = |txn: &TxnId| {
            let (missed, end) = (self.missed[*txn as usize], self.history.txn(*txn).end);
            (missed, Reverse(end))
        };
        self.candidates[first..].sort_by_key(urgency);
        if self.candidates.len() == first {
            self.blame(txn);
        }
        self.choices.push(Decision {
            ran: self.order.len(),
            begun: self.begun,
            ended: self.ended,
            candidates: first,
        });
        while let Some(&choice) = self.choices.last() {
            self.go_back_to(choice);
            if self.candidates.len() > choice.candidates {
                let next = self.candidates.pop()?;
                self.open.retain(|open| *open != next);
                self.run(next);
                self.run_all_safe();
                return Some(());
            }
            self.choices.pop();
        }
        None
    }

    fn go_back_to(&mut self, choice: Decision) {
        while self.order.len() > choice.ran
            && let Some(txn) = self.order.pop()
        {
            self.store.take_back(txn);
            self.has_run[txn as usize] = false;
            self.open.push(txn);
        }
        if self.begun > choice.begun {
            self.open.retain(|txn| (*txn as usize) < choice.begun);
        }
        (self.begun, self.ended) = (choice.begun, choice.ended);
    }

    /// Whether it is too early to run `txn`, because one of its blind writes would be overwritten
    /// before all readers of that write can run.
    fn has_to_wait(&self, txn: TxnId) -> bool {
        let touches = self.store.touches.of(txn).iter().take(SCAN_MAX);
        let mut open = touches.filter(|touch| self.store.is_open(touch));
        open.any(|touch| {
            let writes_it = |other: &TxnId| *other != txn && self.writes(*other, touch.key);
            let last_read = self.store.last_read[touch.left as usize];
            let ends_before = |open: &&TxnId| self.history.txn(**open).end < last_read;
            let mut ending = self.open.iter().take(SCAN_MAX).filter(ends_before);
            let readers = self.waiting_readers(touch.left);
            let mut others = readers.filter(|reader| *reader != txn);
            ending.any(writes_it) || others.any(|reader| self.awaits(reader, &writes_it))
        })
    }

    fn writes(&self, txn: TxnId, key: u32) -> bool {
        let mut touches = self.store.touches.of(txn).iter().take(SCAN_MAX);
        touches.any(|touch| touch.key == key && touch.left != self.store.none)
    }

    /// Whether `txn` waits for a transaction that satisfies `is_one`. A transaction waits for the
    /// writers of the values it reads, and for the remaining readers of the versions it overwrites.
    fn awaits(&self, txn: TxnId, is_one: &impl Fn(&TxnId) -> bool) -> bool {
        let mut touches = self.store.touches.of(txn).iter().take(SCAN_MAX);
        touches.any(|touch| {
            let writer = self.store.writers[touch.found as usize];
            let waits = writer != NOBODY && !self.has_run[writer as usize];
            let top = self.store.current[touch.key as usize];
            let replaces = touch.left != self.store.none && self.store.unread[top as usize] > 0;
            waits && is_one(&writer)
                || replaces && {
                    let readers = self.waiting_readers(top);
                    let mut others = readers.filter(|reader| *reader != txn);
                    others.any(|reader| is_one(&reader))
                }
        })
    }

    /// The pending readers of `version`, most recently invoked first.
    fn waiting_readers(&self, version: u32) -> impl Iterator<Item = TxnId> {
        let readers = self.store.readers.of(version).iter().rev();
        let waits = |reader: &TxnId| !self.has_run[*reader as usize];
        readers.take(SCAN_MAX).copied().filter(waits)
    }

    /// After a dead end at `txn`, raises the priority of `txn` and of the transactions blocking it.
    fn blame(&mut self, txn: TxnId) {
        self.missed[txn as usize] += 1;
        for at in self.store.touches.range(txn).take(SCAN_MAX) {
            let KeyVersions { key, found, left } = self.store.touches.all()[at];
            let top = self.store.current[key as usize];
            if found != self.store.none && found != top {
                let writer = self.store.writers[found as usize];
                if writer != NOBODY && !self.has_run[writer as usize] {
                    self.missed[writer as usize] += 1;
                }
            } else if left != self.store.none {
                let readers: Vec<TxnId> = self.waiting_readers(top).collect();
                for reader in readers.into_iter().filter(|reader| *reader != txn) {
                    self.missed[reader as usize] += 1;
                }
            }
        }
    }
}
