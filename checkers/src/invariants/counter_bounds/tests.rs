//! Bounds of a counter.

use proptest::prelude::*;

use crate::Value;
use crate::check::report::Validity;
use crate::testing::recording::Recording;

#[test]
fn reads_lie_between_acknowledged_and_attempted_sums() {
    let mut recording = Recording::default();
    recording.call(0, "add", 2);
    recording.invoke(1, "add", 5);
    recording.call(0, "read", 2);
    recording.call(0, "read", 7);
    assert_eq!(recording.check("counter-bounds").validity, Validity::Valid);
    recording.call(0, "read", 8);
    let report = recording.check("counter-bounds");
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(
        report.findings[0].summary,
        "a read returned 8, but the counter must have been at most 7. Reads out of \
         bounds: 1 of 3"
    );
}

#[test]
fn decrements_bound_from_the_other_side() {
    let mut recording = Recording::default();
    recording.invoke(1, "add", -5);
    recording.call(0, "read", -5);
    recording.call(0, "read", 0);
    assert_eq!(recording.check("counter-bounds").validity, Validity::Valid);
    recording.ok(1, "add", -5);
    recording.call(0, "read", 0);
    assert_eq!(
        recording.check("counter-bounds").validity,
        Validity::Invalid
    );
}

#[test]
fn failed_adds_are_ignored() {
    let mut recording = Recording::default();
    recording.invoke(1, "add", 5);
    recording.call(0, "read", 5);
    recording.fail(1, "add", 5);
    assert_eq!(
        recording.check("counter-bounds").validity,
        Validity::Invalid
    );
}

#[test]
fn a_read_before_the_final_ones_may_lag_but_not_invent() {
    for (found, validity) in [(0, Validity::Valid), (2, Validity::Invalid)] {
        let mut recording = Recording::default();
        recording.call(0, "add", 1);
        recording.call(1, "read", found);
        recording.invoke(1, "read", Value::Nil).is_final = true;
        recording.ok(1, "read", 1);
        assert_eq!(recording.check("counter-bounds").validity, validity);
    }
}

proptest! {
    /// Each add and each read takes effect atomically.
    #[test]
    fn linearizable_counters_are_never_flagged(
        steps in prop::collection::vec((0..4i64, -3..4i64, any::<bool>()), 1..60)
    ) {
        let mut recording = Recording::default();
        let mut total = 0;
        let mut open: [Option<(bool, i64)>; 4] = [None; 4];
        for (process, amount, is_read) in steps {
            let slot = &mut open[process as usize];
            match slot.take() {
                None if is_read => {
                    recording.invoke(process, "read", Value::Nil);
                    *slot = Some((true, total));
                }
                None => {
                    recording.invoke(process, "add", amount);
                    *slot = Some((false, amount));
                }
                Some((true, seen)) => {
                    let value = if amount > 0 { total } else { seen };
                    recording.ok(process, "read", value);
                }
                Some((false, amount)) => {
                    total += amount;
                    recording.ok(process, "add", amount);
                }
            }
        }
        let report = recording.check("counter-bounds");
        prop_assert!(report.validity != Validity::Invalid, "{:?}", report.findings);
    }
}
