//! Property tests on simulated logs and consumer groups: correct histories pass, and planted
//! anomalies are found.

use proptest::prelude::*;

use super::tests::{found, poll, send};
use crate::Value;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, ints};

const KEYS: usize = 2;
const CONSUMERS: usize = 3;
const FIRST_CONSUMER: i64 = 10;

/// Three random numbers: one selects the action, one the key and consumer, and one the outcome.
type Step = (u8, u8, u8);

struct Simulated {
    recording: Recording,
    /// The `(offset, value)` pairs of each key. Transactions leave gaps between offsets.
    logs: [Vec<(i64, i64)>; KEYS],
    /// The group member that owns each key. `polled` and `committed` are also indexed by key.
    owners: [usize; KEYS],
    polled: [usize; KEYS],
    committed: [usize; KEYS],
    /// The positions of consumers outside a group.
    places: [[usize; KEYS]; CONSUMERS],
    /// Values whose send failed and may be retried.
    refused: Vec<(usize, i64)>,
}

impl Simulated {
    fn new(in_group: bool) -> Simulated {
        let mut recording = Recording::default();
        let f = if in_group { "subscribe" } else { "assign" };
        for consumer in 0..CONSUMERS as i64 {
            recording.call(FIRST_CONSUMER + consumer, f, ints(&[0, 1]));
        }
        Simulated {
            recording,
            logs: Default::default(),
            owners: [0; KEYS],
            polled: [0; KEYS],
            committed: [0; KEYS],
            places: [[0; KEYS]; CONSUMERS],
            refused: Vec::new(),
        }
    }

    fn send(&mut self, key: usize, value: i64, luck: u8) {
        let process = 100 + self.recording.ops.len() as i64;
        let asked = Value::List(vec![send(key as i64, Value::Int(value))]);
        self.recording.invoke(process, "send", asked.clone());
        let last = self.logs[key].last().map_or(0, |(offset, _)| *offset);
        let offset = last + 1 + i64::from(luck % 2);
        if luck < 2 {
            self.recording.fail(process, "send", asked);
            self.refused.push((key, value));
            return;
        }
        if luck != 2 {
            self.logs[key].push((offset, value));
        }
        if luck < 4 {
            self.recording.info(process, "send", asked);
        } else {
            let done = send(key as i64, ints(&[offset, value]));
            self.recording.ok(process, "send", Value::List(vec![done]));
        }
    }

    fn poll(&mut self, consumer: usize, in_group: bool, count: usize) {
        let mut shown: Vec<(i64, Vec<(i64, i64)>)> = Vec::new();
        for key in 0..KEYS {
            let place = match in_group {
                true if self.owners[key] != consumer => continue,
                true => &mut self.polled[key],
                false => &mut self.places[consumer][key],
            };
            let until = self.logs[key].len().min(*place + count);
            shown.push((key as i64, self.logs[key][*place..until].to_vec()));
            *place = until;
        }
        let shown: Vec<(i64, &[(i64, i64)])> =
            shown.iter().map(|(k, list)| (*k, &list[..])).collect();
        let process = FIRST_CONSUMER + consumer as i64;
        let asked = Value::List(vec![Value::List(vec![Value::keyword("poll")])]);
        self.recording.invoke(process, "poll", asked);
        self.recording
            .ok(process, "poll", Value::List(vec![poll(&shown)]));
    }

    fn run(steps: &[Step], in_group: bool) -> Simulated {
        let mut store = Simulated::new(in_group);
        for (at, (what, pick, luck)) in (1i64..).zip(steps) {
            let (key, consumer) = (usize::from(pick % 2), usize::from(pick % 3));
            match what {
                0..4 => store.send(key, at, luck % 12),
                4 => {
                    if let Some((key, value)) = store.refused.pop() {
                        store.send(key, value, 5);
                    }
                }
                5 => store.committed = store.polled,
                // Rebalance: the new consumer may see some messages again.
                6 => {
                    store.owners[key] = consumer;
                    store.polled[key] = store.committed[key];
                }
                _ => store.poll(consumer, in_group, usize::from(luck % 4)),
            }
        }
        store
    }

    /// Returns a message from the last non-empty poll.
    fn last_shown(&mut self) -> Option<&mut Value> {
        let mut ops = self.recording.ops.iter_mut().rev();
        ops.find_map(|op| match &mut op.value {
            Value::List(micro) => match micro.first_mut() {
                Some(Value::List(parts)) => match parts.get_mut(1) {
                    Some(Value::Map(keys)) => keys.iter_mut().find_map(|(_, list)| match list {
                        Value::List(messages) => messages.last_mut(),
                        _ => None,
                    }),
                    _ => None,
                },
                _ => None,
            },
            _ => None,
        })
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0..12u8, any::<u8>(), any::<u8>()), 1..60)
}

proptest! {
    #[test]
    fn rebalances_are_not_violations(steps in steps(), in_group: bool) {
        let store = Simulated::run(&steps, in_group);
        let report = store.recording.check("kafka");
        prop_assert_ne!(report.validity, Validity::Invalid, "{:#?} {}", report, store.recording);
    }

    #[test]
    fn planted_anomalies_are_found(steps in steps(), in_group: bool) {
        let mut invented = Simulated::run(&steps, in_group);
        if let Some(Value::List(message)) = invented.last_shown() {
            message[1] = Value::Int(10_000);
            let found = found(&invented.recording.check("kafka"));
            prop_assert!(found.contains(&"thin-air-read"), "{:?}", found);
        }
        // Plant an acknowledged message that no consumer receives.
        let mut lost = Simulated::run(&steps, in_group);
        lost.send(0, 20_000, 5);
        let process = FIRST_CONSUMER + 5;
        let (offset, _) = lost.logs[0].pop().expect("a message");
        lost.send(0, 20_001, 5);
        let last = lost.logs[0].last_mut().expect("a message");
        last.0 = offset + 1;
        let after = *last;
        let done = send(0, ints(&[after.0, after.1]));
        lost.recording.ops.last_mut().expect("a send").value = Value::List(vec![done]);
        lost.recording.call(process, "subscribe", ints(&[0]));
        let asked = Value::List(vec![Value::List(vec![Value::keyword("poll")])]);
        lost.recording.invoke(process, "poll", asked);
        let shown = Value::List(vec![poll(&[(0, &[after])])]);
        lost.recording.ok(process, "poll", shown);
        let found = found(&lost.recording.check("kafka"));
        prop_assert!(found.contains(&"lost-write"), "{:?}", found);
    }
}
