//! A lane is one link's packet queue. It applies the link's conditions and holds packets until due.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::packet;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::{LiveCounters, count};
use crate::faults::link::dice::{Dice, Rolls};
use crate::faults::link::fate::Fate;

/// The queue limit per link: one second at 128 Mbit/s. Further packets are dropped.
const QUEUE_BYTES_MAX: usize = 16 << 20;
/// A rate-limited link buffers 100 ms of traffic, like a router.
const RATE_QUEUES_PER_S: u64 = 10;
/// Even the slowest link buffers ten full packets.
const RATE_QUEUE_BITS_MIN: u64 = 10 * 1500 * 8;
/// How long a reordered packet waits for another packet to overtake it.
const REORDER_WAIT: Duration = Duration::from_millis(10);

pub(super) struct Sent<'a> {
    pub frame: &'a [u8],
    /// The offset of the IP packet within the frame.
    pub header_bytes: usize,
    /// The number of earlier packets on the link.
    pub index: u64,
    pub at: Instant,
}

#[derive(Clone)]
struct Waiting {
    frame: Box<[u8]>,
    sent: Instant,
    due: Instant,
    /// True if a delay or rate limit caused the wait. False for a hold or a reordering.
    delayed: bool,
}

pub(super) struct Lane {
    conditions: Conditions,
    fate: Fate,
    /// In delivery order.
    queue: VecDeque<Waiting>,
    queue_bytes: usize,
    /// The packet held back for reordering.
    overtaken: Option<Waiting>,
    /// When the forwarding thread will next check this lane.
    pub visit: Option<Instant>,
}

impl Lane {
    pub(super) fn new(dice: Dice) -> Lane {
        Lane {
            conditions: Conditions::default(),
            fate: Fate::new(dice, Instant::now()),
            queue: VecDeque::new(),
            queue_bytes: 0,
            overtaken: None,
            visit: None,
        }
    }

    pub(super) fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    /// Whether the lane can be removed.
    pub(super) fn is_idle(&self) -> bool {
        self.conditions == Conditions::default() && self.queue.is_empty()
    }

    /// Replaces the conditions. The new maximum delay also applies to packets already queued.
    pub(super) fn change(&mut self, conditions: Conditions, now: Instant, live: &LiveCounters) {
        if let Some(late) = self.overtaken.take() {
            self.enqueue(late);
        }
        let longest = self.fate.change(&conditions, now);
        let newly_held = conditions.hold && !self.conditions.hold;
        for waiting in &mut self.queue {
            waiting.due = waiting.due.min(now + longest);
            if newly_held {
                waiting.delayed = false;
                count(&live.held_packets);
            }
        }
        self.conditions = conditions;
    }

    /// Drops or queues a packet. If a reset fault hits the packet, returns the RST for the sender.
    pub(super) fn admit(&mut self, sent: &Sent<'_>, live: &LiveCounters) -> Option<Box<[u8]>> {
        let packet_bytes = sent.frame.len() - sent.header_bytes;
        let rolls = self.fate.dice.of_packet(sent.index);
        if self
            .fate
            .drops(&self.conditions, &rolls, packet_bytes, live)
        {
            return None;
        }
        let Some(due) = self.due(sent.at, packet_bytes, &rolls) else {
            count(&live.queue_full_packets);
            return None;
        };
        let mut frame: Box<[u8]> = sent.frame.into();
        let answer = self.change_frame(&mut frame, sent.header_bytes, &rolls, live);
        if self.conditions.hold {
            count(&live.held_packets);
        }
        let delays = self.conditions.delay.is_some() || self.conditions.rate_bits_per_s.is_some();
        let waiting = Waiting {
            frame,
            sent: sent.at,
            due,
            delayed: delays && !self.conditions.hold,
        };
        self.line_up(waiting, &rolls, live);
        answer
    }

    /// The packet's delivery time; `None` if the queue is full.
    fn due(&mut self, now: Instant, packet_bytes: usize, rolls: &Rolls) -> Option<Instant> {
        let backlog_s = self.fate.backlog(now).as_secs_f64();
        let overflows = |rate| backlog_s > rate_queue_bits(rate) as f64 / rate as f64;
        let is_full = self.queue_bytes + packet_bytes > QUEUE_BYTES_MAX
            || self.conditions.rate_bits_per_s.is_some_and(overflows);
        (!is_full).then(|| now + self.fate.send(&self.conditions, rolls, packet_bytes, now))
    }

    fn change_frame(
        &self,
        frame: &mut Box<[u8]>,
        header_bytes: usize,
        rolls: &Rolls,
        live: &LiveCounters,
    ) -> Option<Box<[u8]>> {
        let (header, packet) = frame.split_at_mut(header_bytes);
        if rolls.corrupt.hits(self.conditions.corrupt) && packet::corrupt(packet, rolls.bit) {
            count(&live.corrupted_packets);
            return None;
        }
        if rolls.tamper.hits(self.conditions.tamper) && packet::tamper(packet, rolls.bit) {
            count(&live.tampered_packets);
        }
        if !rolls.reset.hits(self.conditions.reset) {
            return None;
        }
        let resets = packet::resets(packet)?;
        count(&live.reset_packets);
        let answer = [&*header, &resets.to_sender].concat();
        *frame = [&*header, &resets.to_receiver].concat().into();
        Some(answer.into())
    }

    /// Queues a packet, applying reordering and duplication.
    fn line_up(&mut self, waiting: Waiting, rolls: &Rolls, live: &LiveCounters) {
        let late = self.overtaken.take();
        if late.is_none() && rolls.reorder.hits(self.conditions.reorder) {
            self.overtaken = Some(waiting);
            return;
        }
        if rolls.duplicate.hits(self.conditions.duplicate) {
            count(&live.duplicated_packets);
            self.enqueue(waiting.clone());
        }
        self.enqueue(waiting);
        if let Some(late) = late {
            count(&live.reordered_packets);
            self.enqueue(late);
        }
    }

    /// Queues a packet behind all earlier packets, even if it would be due sooner.
    fn enqueue(&mut self, mut waiting: Waiting) {
        if let Some(last) = self.queue.back() {
            waiting.due = waiting.due.max(last.due);
        }
        self.queue_bytes += waiting.frame.len();
        self.queue.push_back(waiting);
    }

    /// When [`Lane::next`] should be called again.
    pub(super) fn next_due(&self) -> Option<Instant> {
        if self.conditions.hold {
            return None;
        }
        let late = self.overtaken.as_ref().map(|late| late.due + REORDER_WAIT);
        let head = self.queue.front().map(|head| head.due);
        head.into_iter().chain(late).min()
    }

    /// Removes and returns the next packet that is due.
    pub(super) fn next(&mut self, now: Instant, live: &LiveCounters) -> Option<Box<[u8]>> {
        if self.conditions.hold {
            return None;
        }
        let is_due = |late: &mut Waiting| late.due + REORDER_WAIT <= now;
        if let Some(late) = self.overtaken.take_if(is_due) {
            self.enqueue(late);
        }
        let is_due = |head: &Waiting| head.due <= now;
        while self.queue.front().is_some_and(is_due)
            && let Some(head) = self.queue.pop_front()
        {
            self.queue_bytes -= head.frame.len();
            // The packet was in flight when the link was cut.
            if self.conditions.cut {
                count(&live.cut_packets);
                continue;
            }
            if head.delayed {
                live.count_delay(now - head.sent);
            }
            return Some(head.frame);
        }
        None
    }
}

pub(super) fn rate_queue_bits(rate_bits_per_s: u64) -> u64 {
    RATE_QUEUE_BITS_MIN.max(rate_bits_per_s / RATE_QUEUES_PER_S)
}

#[cfg(test)]
mod tests;
