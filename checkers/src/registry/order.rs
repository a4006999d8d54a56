//! Decides whether a history happened in the order of its file or in that of its times.
//!
//! Jepsen numbers its events, and their order outranks their times, which are taken a moment
//! earlier. In any other file, times that go back mean that it was written out of order.

use super::alternative::{Alternative, Choice};
use crate::formats::{Map, Rival};
use crate::{Op, OpType};

/// What the events so far say about their order.
#[derive(Debug, Default)]
pub struct Order {
    first: Option<i64>,
    latest: i64,
    last: i64,
    next_index: u64,
    has_restarted_indices: bool,
    /// The index of the first event, and whether another has it too.
    first_index: Option<u64>,
    has_equal_indices: bool,
    /// The furthest that a time lay behind an earlier event's.
    lag_max: i64,
    /// Whether time went back anywhere but at the first call of a client.
    is_interleaved: bool,
    has_read_after_pause: bool,
}

impl Order {
    /// How long Maelstrom lets its nodes converge before the final reads, in nanoseconds.
    const PAUSE: u64 = 10_000_000_000;

    /// `is_known` means that the event's client has had an event before.
    #[inline(always)]
    pub(super) fn see(&mut self, is_known: bool, op: &Op) {
        if op.index < self.next_index || self.first_index.is_none() {
            self.has_restarted_indices |= self.first_index.is_some();
            self.has_equal_indices |= self.first_index == Some(op.index);
            self.first_index.get_or_insert(op.index);
        }
        self.next_index = op.index.saturating_add(1);
        let Some(time) = op.time else {
            return;
        };
        if self.first.is_none() {
            (self.first, self.latest) = (Some(time), time);
        } else if time.wrapping_sub(self.last).cast_unsigned() >= Order::PAUSE {
            self.jump(is_known, op, time);
        }
        (self.last, self.latest) = (time, self.latest.max(time));
    }

    /// Notes a time that lies before the last one, or long after it.
    #[cold]
    fn jump(&mut self, is_known: bool, op: &Op, time: i64) {
        if time < self.last {
            self.lag_max = self.lag_max.max(self.latest.saturating_sub(time));
            self.is_interleaved |= is_known || op.kind != OpType::Invoke;
        } else {
            self.has_read_after_pause = op.kind == OpType::Invoke && op.f == "read";
        }
    }

    pub(super) fn has_read_after_pause(&self) -> bool {
        self.has_read_after_pause
    }

    /// Whether the events must be merged by time. `has_indices` means that the file numbers them.
    pub fn needs_sorting(&self, has_indices: bool) -> bool {
        self.lag_max > 0 && (!has_indices || self.has_restarted_indices)
    }

    /// The readings in the other order, if the file leaves room for it.
    pub fn alternatives(&self, is_sorted: bool) -> Vec<Alternative> {
        const QUESTION: &str = "whether its times or the order of its events is right";
        let [this, other] =
            [is_sorted, !is_sorted].map(|by_time| Choice::Map(Map::of_order(by_time)));
        let span = self.latest.saturating_sub(self.first.unwrap_or_default());
        match (self.lag_max, is_sorted) {
            (0, _) if span == 0 && self.has_restarted_indices && !self.has_equal_indices => {
                Rival::of_indices().map(Alternative::from).into()
            }
            (0, _) => Vec::new(),
            // Logs that follow one another say nothing by their order.
            (_, true) if !self.is_interleaved => Vec::new(),
            (lag, false) if lag > span / 10 => Alternative::both_ways(QUESTION, this, other).into(),
            _ => vec![Alternative::milder(QUESTION, this, other)],
        }
    }
}
