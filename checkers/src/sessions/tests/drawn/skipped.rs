//! The sessions in which monotonic writes and writes-follow-reads cannot be checked.

use super::*;

impl Meant {
    /// The sessions whose writes and reads contradict the known order.
    pub fn contradicted(&self, naive: &Naive<'_>, real_time: bool) -> Vec<u32> {
        // Reading a write makes only that write visible, not the rest of its transaction.
        let is_old = |unit: UnitId, read: &Read| {
            let own = &naive.of_key[self.history.session_of(unit) as usize][read.key as usize];
            self.units().any(|other| {
                let is_seen = naive.wrote(unit, other) || self.had_read(unit, read.key, other);
                let is_newer = read.source == INIT || own[read.source as usize][other as usize];
                is_seen && is_newer && other != read.source && self.writes(other, read.key)
            })
        };
        let mut broken: Vec<u32> = Vec::new();
        for unit in self.units() {
            if self
                .history
                .reads(unit)
                .iter()
                .any(|read| is_old(unit, read))
            {
                broken.push(self.history.session_of(unit));
            }
        }
        self.on_cycles(naive, MonotonicReads, real_time, broken)
    }

    /// Those, and the sessions that miss a write of their own if writes follow causal order.
    pub fn overlooking(&self, naive: &Naive<'_>, real_time: bool) -> Vec<u32> {
        let broken = self.contradicted(naive, real_time);
        self.on_cycles(naive, WritesFollowReads, real_time, broken)
    }

    /// Adds the sessions whose own past contradicts the order of writes that `by` requires.
    fn on_cycles(
        &self,
        naive: &Naive<'_>,
        by: Model,
        real_time: bool,
        broken: Vec<u32>,
    ) -> Vec<u32> {
        let mut found = broken.clone();
        for key in 0..self.history.keys() as u32 {
            let must_see = |unit, other| {
                naive.wrote(unit, other)
                    || by != WritesFollowReads && self.had_read(unit, key, other)
            };
            let reasons = self.reasons(key, &broken, must_see);
            let in_time = |a: UnitId, b: UnitId| {
                real_time && self.times[a as usize].1 < self.times[b as usize].0
            };
            let stale = |unit: &UnitId| {
                let mut of_unit = reasons.iter().filter(|reason| reason.0 == *unit);
                of_unit.any(|(_, older, newer)| in_time(*newer, *older))
            };
            let n = self.history.units();
            let mut order = vec![vec![false; n]; n];
            for older in self.units().filter(|unit| self.writes(*unit, key)) {
                for newer in self.units().filter(|unit| self.writes(*unit, key)) {
                    let ends = (older, newer);
                    order[older as usize][newer as usize] =
                        self.is_older(naive, by, real_time, ends);
                }
            }
            for (unit, older, newer) in &reasons {
                order[*older as usize][*newer as usize] |= !stale(unit);
            }
            oracle::close(&mut order);
            let contradicted = reasons.iter().filter(|(unit, older, newer)| {
                stale(unit) || order[*newer as usize][*older as usize]
            });
            found.extend(contradicted.map(|(unit, ..)| self.history.session_of(*unit)));
        }
        found
    }
}
