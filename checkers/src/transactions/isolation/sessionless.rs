//! Checks causal consistency without session order, so causality is just transitive reads-from.
//!
//! Vector clocks need sessions, so this module tracks each transaction's causal past as a bit set,
//! for 64 writers at a time. It guesses an order of writes and then refines it, as in
//! [`arbitrate`](crate::sessions::causal::convergence::arbitrate).

use crate::check::budget::{Exhausted, Meter};
use crate::sessions::causal::constraint::Constraint;
use crate::sessions::causal::convergence::{Overwritten, Violation, refine_order};
use crate::sessions::causal::history::{History, INIT, UnitId};
use crate::sessions::causal::order::{self, ranks};

const BATCH_SIZE: usize = u64::BITS as usize;

/// Finds causality violations in a history in which every transaction has its own session.
pub fn violations(history: &History, meter: &mut Meter) -> Result<Vec<Violation>, Exhausted> {
    let causal = match order::sort(history, &[], meter)? {
        Ok(sorted) => sorted,
        Err(cycle) => return Ok(vec![Violation::CyclicOrder(cycle)]),
    };
    let sweep = |sorted: &[UnitId], constraints: &mut Vec<Constraint>, meter: &mut Meter| {
        sweep(history, &causal, &ranks(sorted), constraints, meter)
    };
    let refined = refine_order(history, &causal, Vec::new(), meter, sweep)?;
    Ok(refined.err().unwrap_or_default())
}

/// Checks the candidate order `rank` and appends any violated constraints to `constraints`. Returns
/// the reads that no order can explain.
pub(super) fn sweep(
    history: &History,
    causal: &[UnitId],
    rank: &[u32],
    constraints: &mut Vec<Constraint>,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let mut sweep = Sweep::new(history, causal, rank);
    let writes = |unit: &UnitId| !history.writes(*unit).is_empty();
    let writers: Vec<UnitId> = causal.iter().copied().filter(writes).collect();
    for batch in writers.chunks(BATCH_SIZE) {
        sweep.follow(batch, constraints, meter)?;
    }
    Ok(sweep.broken)
}

struct Sweep<'h> {
    history: &'h History,
    /// The transactions in a topological order of reads-from.
    causal: &'h [UnitId],
    /// Each transaction's position in the candidate order.
    rank: &'h [u32],
    /// For each transaction, a bit set: which writers of the current batch are in its causal past.
    /// That past includes the transaction itself.
    known: Vec<u64>,
    /// For each key, its writers in this batch.
    writing: Vec<u64>,
    broken: Vec<Violation>,
}

impl<'h> Sweep<'h> {
    fn new(history: &'h History, causal: &'h [UnitId], rank: &'h [u32]) -> Sweep<'h> {
        Sweep {
            history,
            causal,
            rank,
            known: vec![0; history.units()],
            writing: vec![0; history.keys()],
            broken: Vec::new(),
        }
    }

    /// Checks all reads against one batch of writers.
    fn follow(
        &mut self,
        batch: &[UnitId],
        constraints: &mut Vec<Constraint>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let history = self.history;
        self.known.fill(0);
        for (bit, writer) in batch.iter().enumerate() {
            self.known[*writer as usize] = 1 << bit;
            for write in history.writes(*writer) {
                self.writing[write.key as usize] |= 1 << bit;
            }
        }
        for unit in self.causal {
            meter.step(0)?;
            let reads = history.reads(*unit).iter();
            let sources = reads.clone().filter(|read| read.source != INIT);
            let past = sources.fold(0, |past, read| past | self.known[read.source as usize]);
            self.known[*unit as usize] |= past;
            if past == 0 {
                continue;
            }
            for read in reads {
                let mut newer = past & self.writing[read.key as usize];
                while newer != 0 {
                    let writer = batch[newer.trailing_zeros() as usize];
                    newer &= newer - 1;
                    if read.source == INIT {
                        self.broken.push(Violation::Overwritten(Overwritten {
                            unit: *unit,
                            key: read.key,
                            source: INIT,
                            newer: writer,
                        }));
                    } else if self.rank[writer as usize] > self.rank[read.source as usize] {
                        constraints.push(Constraint {
                            after: read.source,
                            before: writer,
                            because: *unit,
                            key: read.key,
                        });
                    }
                }
            }
        }
        for write in batch.iter().flat_map(|writer| history.writes(*writer)) {
            self.writing[write.key as usize] = 0;
        }
        Ok(())
    }
}
