//! Guarantees that are claimed together must all hold for the same order of writes.

use super::drawn::{AGREEMENTS, Meant, assume, drawn, events, meant, timeline};
use super::*;
use crate::sessions::agreement::{Agreement, UNITED};
use crate::{OpType, Value};

pub(super) fn judged_together(recording: &Recording, claims: &[Model], params: &Params) -> Report {
    let mut checker: Box<dyn check::Checker> = Box::new(Checker::new(claims.to_vec(), params));
    each_call(&recording.ops, |call, op| checker.take(call, op)).expect("a readable history");
    checker.finish(&Budget::unlimited())
}

/// Implements the definitions of Terry et al. (1994), which specify the writes a read must see.
struct Together<'a> {
    meant: &'a Meant,
    naive: Naive<'a>,
    claims: &'a [Model],
}

impl Together<'_> {
    fn has(&self, guarantee: Model) -> bool {
        self.claims.contains(&guarantee)
    }

    /// The units whose writes must be visible when `unit` reads.
    fn seen(&self, unit: UnitId) -> Vec<UnitId> {
        let history = &self.meant.history;
        let earlier = |of: UnitId| {
            let session = history.session(history.session_of(of));
            session.take_while(move |other| *other < of)
        };
        let sources = |of: UnitId| history.reads_from(of).map(|(_, source)| source);
        // Assume that sessions never forget a write. Otherwise, monotonic writes and
        // writes-follow-reads would allow a read to return anything.
        let mut open: Vec<UnitId> = earlier(unit).flat_map(sources).collect();
        open.extend(earlier(unit).filter(|own| !history.writes(*own).is_empty()));
        open.extend(sources(unit));
        let mut seen = Vec::new();
        while let Some(write) = open.pop() {
            if seen.contains(&write) {
                continue;
            }
            seen.push(write);
            if self.has(MonotonicWrites) {
                open.extend(earlier(write).filter(|before| !history.writes(*before).is_empty()));
            }
            if self.has(WritesFollowReads) {
                open.extend(earlier(write).chain([write]).flat_map(sources));
            }
        }
        seen
    }

    /// Whether the reads of these sessions fit one order of each key's writes.
    fn has_order(&self, sessions: &[u32], real_time: bool) -> bool {
        let history = &self.meant.history;
        let n = history.units();
        let mut before = vec![vec![false; n]; n];
        for older in self.meant.units() {
            for newer in self.meant.units() {
                let times = &self.meant.times;
                let in_time = real_time && times[older as usize].1 < times[newer as usize].0;
                let known = if self.has(WritesFollowReads) {
                    self.naive.causality[older as usize][newer as usize]
                } else {
                    self.naive.wrote(newer, older)
                };
                before[older as usize][newer as usize] = in_time || known;
            }
        }
        let units = self.meant.units();
        let units: Vec<UnitId> = units
            .filter(|unit| sessions.contains(&history.session_of(*unit)))
            .collect();
        (0..history.keys() as u32).all(|key| {
            oracle::any_order(history.writers(key), &before, &mut |order| {
                units.iter().all(|unit| {
                    let seen = self.seen(*unit);
                    let visible = |write: &&UnitId| **write != *unit && seen.contains(write);
                    let newest = order.iter().rev().find(visible).copied().unwrap_or(INIT);
                    let reads = history.reads(*unit).iter();
                    reads
                        .filter(|read| read.key == key)
                        .all(|read| read.source == newest)
                })
            })
        })
    }

    fn holds(&self, agreement: Agreement) -> bool {
        let real_time = agreement == Agreement::RealTime;
        let sessions = Vec::from_iter(0..self.meant.history.sessions() as u32);
        match agreement {
            Agreement::None => sessions.iter().all(|s| self.has_order(&[*s], false)),
            _ => self.has_order(&sessions, real_time),
        }
    }
}

/// Every combination of two or more of the four guarantees.
fn choices() -> impl Iterator<Item = Vec<Model>> {
    let chosen = |bits: u32| {
        let all = UNITED.into_iter().enumerate();
        all.filter(move |(at, _)| bits >> at & 1 == 1)
            .map(|(_, guarantee)| guarantee)
            .collect::<Vec<Model>>()
    };
    (0..16).map(chosen).filter(|chosen| chosen.len() > 1)
}

proptest! {
    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn guarantees_hold_together_by_one_order(drawn in drawn()) {
        let calls = timeline(&drawn);
        let meant = meant(&calls);
        let recording = events(&calls, &Value::Nil);
        let is_cyclic = oracle::is_cyclic(&oracle::causality(&meant.history));
        if is_cyclic || !calls.iter().any(|call| call.end == OpType::Ok) {
            return Ok(());
        }
        for agreement in AGREEMENTS {
            let params = Params {
                assume: assume(agreement),
                ..Params::default()
            };
            let is_kept = |claims: &[Model]| {
                judged_together(&recording, claims, &params).validity == Validity::Valid
            };
            for claims in choices() {
                let alone = claims.iter().all(|claim| is_kept(&[*claim]));
                let together = Together {
                    meant: &meant,
                    naive: Naive::new(&meant.history),
                    claims: &claims,
                };
                let expected = alone && together.holds(agreement);
                prop_assert_eq!(is_kept(&claims), expected, "{:?} {:?}", claims, agreement);
            }
        }
    }
}

/// Two guarantees require opposite orders for the same pair of writes.
#[test]
fn monotonic_reads_and_read_your_writes_can_conflict() {
    let recording = calls(&[
        (0, "write", 1, Some(1)),
        (1, "write", 1, Some(2)),
        (0, "read", 1, Some(2)),
        (0, "read", 1, Some(1)),
    ]);
    let params = Params::default();
    for claim in UNITED {
        let report = judged_together(&recording, &[claim], &params);
        let needs_both = matches!(claim, MonotonicWrites | WritesFollowReads);
        let expected = if needs_both { Validity::Unknown } else { Validity::Valid };
        assert_eq!(report.validity, expected, "{claim:?}");
    }
    let report = judged_together(&recording, &UNITED, &params);
    assert_eq!(anomalies(&report), ["no-common-order"]);
    let broken = report
        .claims
        .iter()
        .filter(|c| c.validity == Validity::Invalid);
    let broken: Vec<&str> = broken.map(|claim| claim.model).collect();
    assert_eq!(broken, ["read-your-writes", "monotonic-reads"]);
    assert_eq!(
        report.findings[0].summary,
        "process 0 read 2 and then read 1 from key 1, but process 0 wrote 1 and then read 2 from \
         key 1. The two writes were seen in opposite orders. Each of read-your-writes and \
         monotonic-reads allows this on its own, but their combination does not"
    );
}

/// Together, the four guarantees imply causal consistency. The session that wrote 2 had read 1, so
/// every session must treat 2 as the newer value.
#[test]
fn all_four_guarantees_imply_causal_consistency() {
    let recording = calls(&[
        (0, "write", 1, Some(1)),
        (1, "read", 1, Some(1)),
        (1, "write", 1, Some(2)),
        (2, "read", 1, Some(2)),
        (2, "read", 1, Some(1)),
    ]);
    let params = Params::default();
    for claim in UNITED {
        let report = judged_together(&recording, &[claim], &params);
        assert_eq!(report.validity, Validity::Valid, "{claim:?}");
    }
    assert_eq!(check(&recording, Causal).validity, Validity::Invalid);
    let report = judged_together(&recording, &UNITED, &params);
    assert_eq!(report.validity, Validity::Invalid);
}

#[test]
fn what_a_session_has_seen_of_another_key_orders_no_write() {
    let recording = calls(&[
        (0, "write", 1, Some(1)),
        (0, "write", 2, Some(2)),
        (1, "read", 2, Some(2)),
        (1, "write", 1, Some(3)),
        (1, "read", 1, Some(1)),
    ]);
    let verdicts = [ReadYourWrites, Pram].map(|it| check(&recording, it).validity);
    assert_eq!(verdicts, [Validity::Valid, Validity::Invalid]);
}

/// Processes 0 and 2 see two writes in opposite orders, which must not exempt either from the check.
#[test]
fn sessions_that_disagree_are_still_checked_together() {
    let recording = calls(&[
        (0, "write", 1, Some(1)),
        (1, "read", 1, Some(1)),
        (1, "write", 1, Some(2)),
        (2, "read", 1, Some(2)),
        (2, "read", 1, Some(1)),
        (0, "read", 1, Some(2)),
    ]);
    let claims = [MonotonicReads, WritesFollowReads];
    let report = judged_together(&recording, &claims, &Params::default());
    assert_eq!(report.validity, Validity::Invalid);
}
