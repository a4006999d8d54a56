//! Reads, writes, deletes, conditional writes, scans and writes that expire, on strings.
//!
//! Clients contend for one small group of keys, and then move on to the next. That leaves some keys
//! set, some deleted and some about to expire. Many reads and a few updates go back to earlier
//! groups, by a distance of any magnitude. So keys are read shortly before and after the end of
//! their lifetime, and long after their delete, whatever the rate.

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
pub use crate::call::key_value::{KEY_START, KeyValueCall, Payload};
use crate::workload::{Claim, NUMBERS_PER_REVISION, Workload};

pub const NAME: &str = "key-value";
/// The longest lifetime of a key.
pub const TTL_S_MAX: u32 = 3;

/// The keys of a group end in these. A store that cuts, folds or decodes keys confuses some of
/// them. It may refuse the last ones, so a call that has to succeed uses one only
/// if the store has acknowledged an update of it.
const ENDINGS: [&str; 8] = [
    "a",
    "A",
    "aa",
    "a.b",
    "%61",
    "a/ b",
    "a\0\r\n",
    "é\u{1f511}",
];
const PLAIN_ENDINGS: usize = 4;
/// So many calls in a row use the same key, unless they go back to an earlier group.
const CALLS_PER_KEY: u64 = 6;
const CALLS_PER_GROUP: u64 = CALLS_PER_KEY * ENDINGS.len() as u64;
/// After so many groups, the first is used again. That bounds the store's data.
const GROUPS: u64 = 512;
const GROUPS_PER_SCAN_MAX: u64 = 4;
/// One call in so many writes more than 64 KiB, which chance alone would rarely do.
const CALLS_PER_LARGE_VALUE: u64 = 4 * CALLS_PER_GROUP;

#[derive(Debug, Clone)]
pub struct KeyValues;

fn key(group: u64, ending: &str) -> String {
    format!("{KEY_START}{group:03}-{ending}")
}

/// The value that only call `n` writes.
fn payload(n: u64) -> Payload {
    Payload(n as i64 + 1)
}

/// A value of call `n` whose length does not fit in 16 bits. About one number in 900 has one.
fn large_payload(n: u64) -> Payload {
    const FIRST: i64 = 1_000_000_000;
    const NUMBERS_PER_CALL: i64 = 100_000;
    let first = FIRST + (n / CALLS_PER_LARGE_VALUE) as i64 * NUMBERS_PER_CALL;
    let mut all = (first..first + NUMBERS_PER_CALL).map(Payload);
    all.find(|it| it.text().len() > 1 << 16)
        .unwrap_or(payload(n))
}

/// The group of call `n` or an earlier one. The distance is about log-uniform.
fn earlier_group(n: u64) -> impl Strategy<Value = u64> {
    let current = n / CALLS_PER_GROUP;
    let used = (current + 1).min(GROUPS);
    (0..=used.ilog2(), 0..GROUPS)
        .prop_map(move |(bits, back)| (current - back % used.min(2 << bits)) % GROUPS)
}

fn scan(n: u64) -> impl Strategy<Value = KeyValueCall> {
    let ends = [select(&ENDINGS), select(&ENDINGS)];
    (earlier_group(n), 0..GROUPS_PER_SCAN_MAX, ends).prop_map(|(last, more, [one, other])| {
        let mut ends = [key(last.saturating_sub(more), one), key(last, other)];
        ends.sort_unstable();
        let [from, to] = ends;
        // Stores disagree on whether an empty range is an error.
        let to = if from == to { key(last + 1, "") } else { to };
        KeyValueCall::Scan { from, to }
    })
}

fn scan_from(group: u64) -> Call {
    let (from, to) = (key(group, ""), key(group + GROUPS_PER_SCAN_MAX, ""));
    KeyValueCall::Scan { from, to }.into()
}

/// One update of each kind, which all succeed on an absent key.
fn updates(key: &str) -> Vec<Call> {
    let key = || key.to_owned();
    let [first, old, new, last] = [1, 2, 3, 4].map(Payload);
    let calls = [
        KeyValueCall::PutIfAbsent {
            key: key(),
            value: first,
        },
        KeyValueCall::Write {
            key: key(),
            value: old,
        },
        KeyValueCall::Cas {
            key: key(),
            old,
            new,
        },
        KeyValueCall::Delete { key: key() },
        KeyValueCall::PutWithTtl {
            key: key(),
            value: last,
            ttl_s: TTL_S_MAX,
        },
    ];
    calls.map(Call::from).into()
}

impl Workload for KeyValues {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let ending = ENDINGS[(n % CALLS_PER_GROUP / CALLS_PER_KEY) as usize];
        let current = key(n / CALLS_PER_GROUP % GROUPS, ending);
        // It is the last call in a row on this key, so its value stays for a while.
        if n % CALLS_PER_LARGE_VALUE == CALLS_PER_GROUP + CALLS_PER_KEY - 1 {
            let (key, value) = (current, large_payload(n));
            return Just(KeyValueCall::Write { key, value }.into()).boxed();
        }
        let keys = |earlier_percent: u32| {
            let earlier = (earlier_group(n), select(&ENDINGS));
            prop_oneof![
                100 - earlier_percent => Just(current.clone()),
                earlier_percent => earlier.prop_map(|(group, ending)| key(group, ending)),
            ]
            .boxed()
        };
        let value = payload(n);
        let or_empty = prop_oneof![7 => Just(value), 1 => Just(Payload::EMPTY)];
        let old =
            (1..=2u64).prop_map(move |back| n.checked_sub(back).map_or(Payload::EMPTY, payload));
        let calls = prop_oneof![
            8 => keys(60).prop_map(|key| KeyValueCall::Read { key }),
            3 => scan(n),
            4 => (keys(10), or_empty).prop_map(|(key, value)| KeyValueCall::Write { key, value }),
            4 => keys(30).prop_map(|key| KeyValueCall::Delete { key }),
            2 => keys(40).prop_map(move |key| KeyValueCall::PutIfAbsent { key, value }),
            2 => (keys(5), old)
                .prop_map(move |(key, old)| KeyValueCall::Cas { key, old, new: value }),
            4 => (keys(10), 1..=TTL_S_MAX)
                .prop_map(move |(key, ttl_s)| KeyValueCall::PutWithTtl { key, value, ttl_s }),
        ];
        calls.prop_map(Call::from).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        [
            updates(&key(0, ENDINGS[0])),
            vec![self.probe(), scan_from(0)],
        ]
        .concat()
    }

    fn final_reads(&self, issued: u64) -> Vec<Call> {
        let used = issued.div_ceil(CALLS_PER_GROUP).max(1);
        let firsts = (0..used.min(GROUPS)).step_by(GROUPS_PER_SCAN_MAX as usize);
        [self.probe()]
            .into_iter()
            .chain(firsts.map(scan_from))
            .collect()
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        let Key::Text(key) = key.clone() else {
            return None;
        };
        Some(KeyValueCall::Read { key }.into())
    }

    fn revision(&self, n: u64) -> Vec<Call> {
        let numbers = (n..n + NUMBERS_PER_REVISION).zip(&ENDINGS[..PLAIN_ENDINGS]);
        let calls = numbers.map(|(n, ending)| match (n % 3, key(0, ending)) {
            (0, key) => KeyValueCall::Delete { key },
            (_, key) => KeyValueCall::Write {
                key,
                value: payload(n),
            },
        });
        calls.map(Call::from).collect()
    }

    fn final_updates(&self, n: u64) -> Vec<Call> {
        updates(&format!("{KEY_START}final-{n}"))
    }

    fn probe(&self) -> Call {
        let key = key(0, ENDINGS[0]);
        KeyValueCall::Read { key }.into()
    }

    fn claim(&self) -> Claim {
        Claim::of(faultbench_checkers::expiring::NAME)
    }

    fn rate_per_s(&self) -> u32 {
        100
    }
}
