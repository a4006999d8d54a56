//! Checks that each consumer's polls and each producer's sends follow the order of the log.
//!
//! Positions are tracked per process and key. A poll that failed or has an unknown outcome is
//! checked, but does not advance the position. When a consumer unsubscribes from a key, its
//! position for that key is discarded. Jumps that a group rebalance can explain are counted but
//! allowed.

use std::cmp::Ordering;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use super::Found;
use super::history::{Consumes, History};
use super::order::Orders;
use crate::OpType;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Finding;
use crate::check::words::{self, Moment};
use crate::history::intern::ValueId;

/// The anomaly names for jumps within one operation and for jumps between operations. Each pair is
/// `[backward jump, forward jump]`.
struct Names {
    within: [&'static str; 2],
    between: [&'static str; 2],
    did: &'static str,
}

const POLLS: Names = Names {
    within: ["int-nonmonotonic-poll", "int-poll-skip"],
    between: ["nonmonotonic-poll", "poll-skip"],
    did: "polled",
};

/// Gaps between a producer's messages are allowed, because other producers may send in between.
const SENDS: Names = Names {
    within: ["int-nonmonotonic-send", "int-send-skip"],
    between: ["nonmonotonic-send", "int-send-skip"],
    did: "sent",
};

/// Maps `(process, key)` to the current position and the operation that set that position.
type Places = FxHashMap<(i64, ValueId), (u32, u32)>;

pub(super) fn judge(
    history: &History,
    orders: &Orders,
    found: &mut Found,
    meter: &mut Meter,
) -> Result<(), Exhausted> {
    let (mut polled, mut sent) = (Places::default(), Places::default());
    let mut in_groups: FxHashSet<i64> = FxHashSet::default();
    for (number, done) in (0..).zip(&history.done) {
        meter.step(0)?;
        if let Some(Consumes { keys, in_group }) = &done.consumes {
            for places in [&mut polled, &mut sent] {
                places.retain(|(process, key), _| *process != done.process || keys.contains(key));
            }
            if *in_group {
                in_groups.insert(done.process)
            } else {
                in_groups.remove(&done.process)
            };
            continue;
        }
        let one = Operation {
            history,
            orders,
            number,
            in_group: in_groups.contains(&done.process),
        };
        one.judge(true, &mut polled, found);
        if done.kind != OpType::Fail {
            one.judge(false, &mut sent, found);
        }
    }
    Ok(())
}

struct Operation<'a> {
    history: &'a History,
    orders: &'a Orders,
    number: u32,
    in_group: bool,
}

impl Operation<'_> {
    fn judge(&self, polls: bool, places: &mut Places, found: &mut Found) {
        let done = &self.history.done[self.number as usize];
        let names = if polls { &POLLS } else { &SENDS };
        let mut own: FxHashMap<ValueId, u32> = FxHashMap::default();
        for message in done
            .messages
            .iter()
            .filter(|message| message.is_polled == polls)
        {
            let Some(position) = self.orders.position(message.key, message.value) else {
                continue;
            };
            let key = message.key;
            if let Some(before) = own.insert(key, position) {
                self.compare(key, names, None, before, position, found);
            } else if let Some((before, by)) = places.get(&(done.process, key)).copied() {
                self.compare(key, names, Some(by), before, position, found);
            }
        }
        if done.kind == OpType::Ok {
            for (key, position) in own {
                places.insert((done.process, key), (position, self.number));
            }
        }
    }

    fn compare(
        &self,
        key: ValueId,
        names: &Names,
        by: Option<u32>,
        before: u32,
        position: u32,
        found: &mut Found,
    ) {
        let [back, skip] = if by.is_some() { names.between } else { names.within };
        let anomaly = match position {
            ahead if ahead <= before => back,
            next if next == before + 1 => return,
            _ if skip == SENDS.within[1] => {
                found.count(skip, u64::from(by.is_none()));
                return;
            }
            _ => skip,
        };
        if self.in_group && by.is_some() && POLLS.between.contains(&anomaly) {
            found.count(anomaly, 1);
            return;
        }
        let done = &self.history.done[self.number as usize];
        let earlier = by.map(|by| &self.history.done[by as usize]);
        found.add(anomaly, || {
            let value = |position: u32| {
                let values = &self.orders.by_position[&key];
                self.history.value_text(values[position as usize])
            };
            let skipped: Vec<String> = (before + 1..position).map(value).collect();
            let key = self.history.key_text(key);
            let (title, problem) = match position.cmp(&before) {
                Ordering::Greater => (
                    "Skipped message",
                    format!("skipping {}", words::list(&skipped)),
                ),
                Ordering::Equal => ("Duplicate message", "which is the same message".to_owned()),
                Ordering::Less => (
                    "Messages out of order",
                    "but the log has them in the opposite order".to_owned(),
                ),
            };
            let within = earlier.map_or(" in one operation", |_| "");
            let summary = format!(
                "process {} {} {} and then {} on key {key}{within}, {problem}",
                done.process,
                names.did,
                value(before),
                value(position)
            );
            let details = json!({
                "key": key,
                "values": [value(before), value(position)],
                "delta": i64::from(position) - i64::from(before),
                "skipped": skipped,
            });
            let ends = earlier.into_iter().chain([done]).map(|done| done.end);
            Finding::new(anomaly, summary, &ends.collect::<Vec<Moment>>(), details)
                .with_title(title)
        });
    }
}
