//! Collects leader changes and clock offsets from harness events.

use faultbench_checkers::history::events::{CLOCK, HARNESS, LEADER};
use faultbench_checkers::{Op, Process, Value};

use super::texts::clipped;

/// The maximum number of bands of each kind. A band is an interval drawn on the timeline.
pub const BANDS_MAX: usize = 1000;
pub const BAND_CHARS_MAX: usize = 200;
const READINGS_MAX: usize = 20_000;

/// An interval in which a node considered itself leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderInterval {
    pub node: String,
    pub begin: i64,
    /// `None` if the node was still leader at the end.
    pub end: Option<i64>,
}

/// One reading of a node's wall clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClockReading {
    pub node: String,
    pub at: i64,
    /// How far the clock is ahead of the true time, in nanoseconds.
    pub ahead: i64,
}

#[derive(Debug, Clone, Default)]
pub struct HarnessEvents {
    pub leaders: Vec<LeaderInterval>,
    pub clocks: Vec<ClockReading>,
}

impl HarnessEvents {
    pub fn push(&mut self, op: &Op) {
        let is_harness = matches!(&op.process, Process::Named(name) if name == HARNESS);
        let Some(time) = op.time.filter(|_| is_harness) else {
            return;
        };
        if op.f == LEADER {
            self.leader(&op.value, time);
        } else if let (true, Value::Map(clocks)) = (op.f == CLOCK, &op.value) {
            let read = clocks.iter().filter_map(|(node, ahead)| {
                Some(ClockReading {
                    node: clipped(&node.as_name()?, BAND_CHARS_MAX),
                    at: time,
                    ahead: ahead.as_int()?,
                })
            });
            let room = READINGS_MAX.saturating_sub(self.clocks.len());
            self.clocks.extend(read.take(room));
        }
    }

    fn leader(&mut self, value: &Value, time: i64) {
        let node = value.get("node").and_then(Value::as_name);
        let Some(node) = node.map(|node| clipped(&node, BAND_CHARS_MAX)) else {
            return;
        };
        let is_on = |reign: &&mut LeaderInterval| reign.node == node && reign.end.is_none();
        if let Some(reign) = self.leaders.iter_mut().rev().find(is_on) {
            reign.end = Some(time);
        }
        let leads = value.get("leads") == Some(&Value::Bool(true));
        if leads && self.leaders.len() < BANDS_MAX {
            self.leaders.push(LeaderInterval {
                node,
                begin: time,
                end: None,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use faultbench_checkers::OpType;

    fn leads(time: i64, node: &str, leads: bool) -> Op {
        Op {
            time: Some(time),
            kind: OpType::Info,
            process: Process::Named(HARNESS.into()),
            f: LEADER.into(),
            value: Value::Map(vec![
                (Value::keyword("node"), Value::str(node)),
                (Value::keyword("leads"), Value::Bool(leads)),
            ]),
            ..Op::default()
        }
    }

    #[test]
    fn leader_intervals_can_overlap() {
        let mut events = HarnessEvents::default();
        for op in [
            leads(1, "n1", true),
            leads(5, "n2", true),
            leads(7, "n1", false),
        ] {
            events.push(&op);
        }
        let leaders = events.leaders.iter();
        let leaders: Vec<_> = leaders
            .map(|reign| (reign.node.as_str(), reign.begin, reign.end))
            .collect();
        assert_eq!(leaders, [("n1", 1, Some(7)), ("n2", 5, None)]);
    }
}
