//! Compact storage for event indices and timestamps. It saves memory when indices are consecutive,
//! as in most histories, and when there are no timestamps.

use crate::Op;
use crate::check::words::Moment;
use crate::linearizable::chunks::Chunks;

/// Marks a missing timestamp. Using `Option<i64>` instead would double the memory use.
const TIME_MISSING: i64 = i64::MIN;

/// The index and time of each event, by zero-based position.
#[derive(Default)]
pub(crate) struct Moments {
    len: usize,
    /// The `(position, index)` at which each run of consecutive indices starts.
    jumps: Vec<(usize, u64)>,
    /// Ends with the last event that has a timestamp.
    times: Chunks<i64>,
    /// The index that would continue the last run.
    next: Option<u64>,
}

impl Moments {
    #[inline(always)]
    pub fn push(&mut self, op: &Op) {
        if self.next.replace(op.index.wrapping_add(1)) != Some(op.index) {
            self.jumps.push((self.len, op.index));
        }
        if let Some(time) = op.time {
            self.push_time(time);
        }
        self.len += 1;
    }

    fn push_time(&mut self, time: i64) {
        while self.times.len() < self.len {
            self.times.push(TIME_MISSING);
        }
        self.times.push(time);
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn get(&self, at: usize) -> Option<Moment> {
        let jumps = self.jumps.partition_point(|(from, _)| *from <= at);
        let (from, index) = *self.jumps[..jumps].last()?;
        let time = (at < self.times.len()).then(|| self.times[at]);
        (at < self.len).then_some(Moment {
            index: index_at(from, index, at),
            time: time.filter(|time| *time != TIME_MISSING),
        })
    }
}

/// The index at position `at`, if position `from` has `index` and the indices are consecutive.
fn index_at(from: usize, index: u64, at: usize) -> u64 {
    index.wrapping_add((at - from) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indices_and_times_round_trip() {
        let events = [
            (3, None),
            (4, None),
            (9, Some(70)),
            (10, None),
            (2, Some(i64::MAX)),
        ];
        let mut moments = Moments::default();
        for (index, time) in events {
            moments.push(&Op {
                index,
                time,
                ..Op::default()
            });
        }
        assert_eq!(moments.len(), events.len());
        for (at, (index, time)) in events.into_iter().enumerate() {
            assert_eq!(moments.get(at), Some(Moment { index, time }));
        }
        assert_eq!(moments.get(events.len()), None);
        assert_eq!(Moments::default().get(0), None);
    }
}
