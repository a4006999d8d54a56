//! The sequence of events orders two calls only if their times or their client do.

use proptest::prelude::*;

use super::*;
use crate::history::events::Clients;

#[derive(Debug, Clone, Copy, Default)]
struct Seen {
    begin: usize,
    end: usize,
    session: i64,
}

fn arranged(calls: &[Timed]) -> Vec<Seen> {
    let mut seen = vec![Seen::default(); calls.len()];
    let mut clients = Clients::default();
    let mut open = FxHashMap::default();
    for (position, next) in Arrangement::of(calls, None).enumerate() {
        match next {
            Arranged::SameClient(same) => assert!(clients.see(&same.event(0))),
            Arranged::Event(event) if event.is_end => {
                assert_eq!(open.remove(&event.process), Some(event.call));
                seen[event.call].end = position;
            }
            Arranged::Event(event) => {
                assert_eq!(open.insert(event.process, event.call), None);
                seen[event.call].begin = position;
                seen[event.call].session = clients.of(event.process);
            }
        }
    }
    seen
}

fn call(client: i64, start: Tick, end: Tick) -> Timed {
    Timed {
        client,
        start,
        end: Some(end),
        is_definite: true,
    }
}

#[test]
fn a_client_that_does_not_wait_is_ordered_only_by_its_clock() {
    let seen = arranged(&[call(0, 1, 2), call(0, 2, 5), call(0, 4, 6)]);
    assert!(seen[1].begin < seen[0].end && seen[0].session != seen[1].session);
}

#[test]
fn a_shuffled_file_does_not_order_calls_with_the_same_times() {
    let seen = arranged(&[call(0, 2, 2), call(0, 2, 2), call(0, 1, 1)]);
    assert!(seen[1].begin < seen[0].end && seen[0].session != seen[1].session);
}

proptest! {
    #[test]
    fn no_order_is_invented_or_lost(
        steps in prop::collection::vec((0..3usize, 0..2i128, 0..2i128, 0..5), 1..16),
    ) {
        let mut clocks = [0; 3];
        let calls = Vec::from_iter(steps.into_iter().map(|(client, pause, length, luck)| {
            let start = clocks[client] + pause;
            clocks[client] = start + length;
            Timed { is_definite: luck > 0, ..call(client as i64, start, start + length) }
        }));
        let seen = arranged(&calls);
        for (a, first) in calls.iter().enumerate() {
            prop_assert_eq!(seen[a].session, first.client);
            for (b, second) in calls.iter().enumerate() {
                if first.client != second.client {
                    prop_assert_eq!(seen[a].end < seen[b].begin, first.end < Some(second.start));
                } else if a < b {
                    prop_assert!(seen[a].begin < seen[b].begin && seen[a].end < seen[b].end);
                }
            }
        }
    }
}
