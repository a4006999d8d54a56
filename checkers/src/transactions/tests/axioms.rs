//! If the axioms alone prove a claim, the full check must agree.

use super::*;
use crate::testing::recording::planted_seeds;

const CLAIMS: [Model; 4] = [
    ReadCommitted,
    MonotonicAtomicView,
    ReadAtomic,
    TransactionalCausal,
];

fn is_proven(recording: &Recording, claim: Model, sessions_only: bool) -> bool {
    let params = Params {
        consistency: vec![claim],
        sessions_only,
        ..Params::default()
    };
    let transactions = taken(recording, &params);
    let meter = &mut Budget::unlimited().meter();
    serialization::prove_by_axioms(&transactions.history, &[claim], meter).is_some()
}

fn all_looked_at(recording: &Recording, claim: Model, sessions_only: bool) -> Validity {
    let params = Params {
        consistency: vec![claim],
        sessions_only,
        ..Params::default()
    };
    recording.judge("rw-register", &params).validity
}

proptest! {
    #[test]
    fn proofs_by_axioms_are_sound(
        size in (1u64..=5, 1u64..=4, 1u64..=3, 1u64..=4),
        sessions_only: bool,
        seed: u64,
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        let recording = arbitrary(size, Vocabulary::Registers, seed);
        for claim in CLAIMS {
            if is_proven(&recording, claim, sessions_only) {
                let found = all_looked_at(&recording, claim, sessions_only);
                prop_assert_ne!(found, Validity::Invalid, "{:?} {}", claim, recording);
            }
        }
    }
}

#[test]
fn axioms_alone_distinguish_planted_levels() {
    for seed in 0..planted_seeds(3) {
        for (level, ..) in PLANTED {
            let recording = planted(level, Vocabulary::Registers, seed);
            for claim in CLAIMS {
                let found = all_looked_at(&recording, claim, true);
                let expected = found == Validity::Valid;
                let proven = is_proven(&recording, claim, true);
                assert_eq!(proven, expected, "{level:?} {claim:?} {seed} {found:?}");
            }
        }
    }
}
