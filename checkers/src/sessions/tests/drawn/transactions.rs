//! Tests the checker against the formal definitions, using multi-key transactions.

use super::*;

proptest! {
    /// A transaction reads several keys at once, so it adds more constraints than a single read.
    #[test]
    fn transactions_are_checked_as_defined(shapes in shapes(7, 3)) {
        let history = history(&shapes);
        // Non-repeatable reads are outside the scope of session guarantees.
        let is_repeatable = |unit: UnitId| {
            let reads = history.reads(unit);
            reads.iter().all(|a| reads.iter().all(|b| a.key != b.key || a.source == b.source))
        };
        let is_cyclic = oracle::is_cyclic(&oracle::causality(&history));
        if is_cyclic || !(0..history.units() as UnitId).all(is_repeatable) {
            return Ok(());
        }
        let meant = Meant {
            times: vec![(0, u64::MAX); history.units()],
            history,
            is_impossible: false,
        };
        let meter = &mut Budget::unlimited().meter();
        for guarantee in GUARANTEES {
let name = guarantee.name();
            let found = violations(&meant.history, guarantee, meter).expect("no limit");
            if guarantee == Prefix || !found.is_empty() {
                continue;
            }
            let more = Agreement::OneOrder.violations(&meant.history, guarantee, &found, meter);
            let is_kept = more.expect("no limit").is_empty();
            prop_assert_eq!(is_kept, meant.has_one_order(guarantee, false), "{}", name);
        }
    }
}
