//! An insufficient budget can make a verdict unknown, but never wrong.

use super::*;
use crate::testing::recording::NoShrinking;

fn judged_within(recording: &Recording, vocabulary: Vocabulary, budget: &Budget) -> Report {
    let judged = recording.check_within(vocabulary.model(), &Params::default(), budget);
    judged.expect("a readable history")
}

#[test]
fn a_search_without_steps_is_unknown() {
    let recording = planted(Level::StrictSerializable, Vocabulary::Lists, 1);
    let budget = Budget {
        steps: 10,
        ..Budget::unlimited()
    };
    let report = judged_within(&recording, Vocabulary::Lists, &budget);
    assert_eq!(report.validity, Validity::Unknown);
    let why = report.unknown.expect("a reason");
    assert!(why.contains("10 search steps"), "{why}");
}

#[test]
fn every_budget_gives_the_correct_verdict_or_unknown() {
    let in_haste = Budget {
        workers: &NoShrinking,
        ..Budget::unlimited()
    };
    for vocabulary in [Vocabulary::Lists, Vocabulary::Registers] {
        for level in LEVELS {
            let recording = simulate(planted_shape(level, vocabulary, 7, 2 * TXNS));
            let truth = judged(&recording, vocabulary, StrictSerializable).validity;
            let mut doubted = 0;
            for power in (0..24).step_by(2) {
                let limit = 1 << power;
                for budget in [
                    Budget {
                        steps: limit,
                        ..in_haste
                    },
                    Budget {
                        bytes: limit,
                        ..in_haste
                    },
                ] {
                    let found = judged_within(&recording, vocabulary, &budget).validity;
                    doubted += usize::from(found == Validity::Unknown);
                    assert!(
                        found == truth || found == Validity::Unknown,
                        "{level:?}: {found:?} with {limit}"
                    );
                }
            }
            assert!(doubted > 0, "{level:?}: every budget sufficed");
            let generous = Budget {
                steps: 1 << 24,
                bytes: 1 << 24,
                ..in_haste
            };
            assert_eq!(
                judged_within(&recording, vocabulary, &generous).validity,
                truth
            );
        }
    }
}

#[test]
fn an_expired_deadline_stops_the_check() {
    let recording = planted(Level::StrictSerializable, Vocabulary::Registers, 3);
    let budget = Budget {
        wall: std::time::Duration::from_secs(1),
        clock: &|| std::time::Duration::from_secs(2),
        ..Budget::unlimited()
    };
    let why = judged_within(&recording, Vocabulary::Registers, &budget).unknown;
    assert!(why.is_some_and(|why| why.contains("time limit")));
}
