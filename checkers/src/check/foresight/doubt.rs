//! A read that the writes which have ended do not explain.

use serde_json::json;

use super::supply::{Lack, Part};
use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::{Op, Value};

pub const TITLE: &str = "Read from the future";

#[derive(Debug, Clone, Copy)]
pub(super) struct Event {
    at: Moment,
    process: i64,
}

impl Event {
    pub fn of(op: &Op) -> Event {
        Event {
            at: Moment::of(op),
            process: op.process.client().unwrap_or_default(),
        }
    }
}

#[derive(Debug)]
pub(super) struct Doubt {
    read: Event,
    value: Value,
    lack: Lack,
    /// The writes that had begun would explain it, if none of them failed.
    pub is_dirty: bool,
    /// How much of the lack is made up by writes that began too late, and the first of these.
    late: u64,
    first_late: Option<Event>,
}

impl Doubt {
    pub fn new(read: &Op, value: &Value, lack: Lack, is_dirty: bool) -> Doubt {
        Doubt {
            read: Event::of(read),
            value: value.clone(),
            lack,
            is_dirty,
            late: 0,
            first_late: None,
        }
    }

    pub fn of_whole(read: &Op, value: &Value, is_dirty: bool) -> Doubt {
        Doubt::new(read, value, Lack::WHOLE, is_dirty)
    }

    /// Takes a write that has ended. Returns false if the read is now explained.
    pub fn remains_after(&mut self, part: &Part, began: Event, has_failed: bool) -> bool {
        let share = self.lack.share_of(part, &self.value);
        let is_in_time = match began.at.time.zip(self.read.at.time) {
            Some((write, read)) => write <= read,
            None => began.at.index < self.read.at.index,
        };
        if is_in_time {
            self.lack.amount = self
                .lack
                .amount
                .saturating_sub(if has_failed { 0 } else { share });
        } else if share > 0 {
            self.late = self.late.saturating_add(share);
            let is_first = self
                .first_late
                .is_none_or(|it| began.at.index < it.at.index);
            self.first_late = if is_first { Some(began) } else { self.first_late };
        }
        self.lack.amount > 0
    }

    /// Whether only the order of the events says that its writes began too late.
    pub fn rests_on_order(&self) -> bool {
        let write = self.first_late.filter(|_| self.late >= self.lack.amount);
        write.is_some_and(|it| it.at.time.and(self.read.at.time).is_none())
    }

    /// Puts doubts in the order of their reads, whatever the order in which they are stored.
    pub fn rank(&self) -> impl Ord + use<> {
        (
            self.read.at.index,
            self.first_late.map(|it| it.at.index),
            self.value.identity(),
        )
    }

    /// The finding if later writes explain the read, or if it `needs_a_write` and none does.
    pub fn finding(&self, needs_a_write: bool) -> Option<Finding> {
        let Some(write) = self.first_late.filter(|_| self.late >= self.lack.amount) else {
            return needs_a_write.then(|| self.unwritten());
        };
        let what = match self.lack.is_whole() {
            true => "to write that value",
            false => "a write that this value needs",
        };
        let failed = if self.is_dirty { ". An earlier such write has failed" } else { "" };
        let summary = format!(
            "process {} read {} {}, but process {} began {what} only {}{failed}",
            self.read.process, self.value, self.read.at, write.process, write.at
        );
        let events = [write.at, self.read.at];
        Some(Finding::new("future-read", summary, &events, json!({})).with_title(TITLE))
    }

    fn unwritten(&self) -> Finding {
        let (anomaly, title, why) = match self.is_dirty {
            true => (
                "aborted-read",
                "Dirty read",
                "only a failed write could have given it",
            ),
            false => (
                "thin-air-read",
                "Value never written",
                "no client's writes give that",
            ),
        };
        let Event { at, process } = self.read;
        let summary = format!("process {process} read {} {at}, but {why}", self.value);
        Finding::new(anomaly, summary, &[at], json!({})).with_title(title)
    }
}
