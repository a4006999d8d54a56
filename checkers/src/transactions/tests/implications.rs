//! Tests that the verdicts for different models are consistent, regardless of the claims.

use super::*;
use crate::consistency::{MODELS, weaker_or_equal};

pub(super) fn all() -> Vec<Model> {
    let models = MODELS.iter().map(|kind| kind.model);
    models.filter(|model| model.is_transactional()).collect()
}

fn answers(
    recording: &Recording,
    vocabulary: Vocabulary,
    consistency: Vec<Model>,
    sessions_only: bool,
) -> Vec<(Model, Validity)> {
    let params = Params {
        consistency: consistency.clone(),
        sessions_only,
        ..Params::default()
    };
    let claims = recording.judge(vocabulary.model(), &params).claims;
    let validities = claims.into_iter().map(|claim| claim.validity);
    consistency.into_iter().zip(validities).collect()
}

/// If a model fails, all stronger models fail. A model gets the same verdict whether it is claimed
/// alone or with other models.
fn fit_together(
    recording: &Recording,
    vocabulary: Vocabulary,
    sessions_only: bool,
) -> Result<(), TestCaseError> {
    let together = answers(recording, vocabulary, all(), sessions_only);
    let of = |model: Model| together.iter().find(|(other, _)| *other == model);
    let contradicts = |one, other| {
        let both = [one, other];
        both.contains(&Validity::Valid) && both.contains(&Validity::Invalid)
    };
    for (strong, answer) in &together {
        for (weak, weaker) in weaker_or_equal(*strong).iter().filter_map(of) {
            let contradicts = *answer == Validity::Valid && *weaker == Validity::Invalid;
            prop_assert!(
                !contradicts,
                "{strong:?} {weak:?} {sessions_only} {recording}"
            );
        }
        let alone = answers(recording, vocabulary, vec![*strong], sessions_only)[0].1;
        prop_assert!(
            !contradicts(*answer, alone),
            "{strong:?} {answer:?} {alone:?} {sessions_only} {recording}"
        );
    }
    Ok(())
}

proptest! {
    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn answers_to_arbitrary_histories_agree_with_the_lattice(
        size in (1u64..=5, 1u64..=4, 1u64..=3, 1u64..=4),
        vocabulary in 0..VOCABULARIES.len(),
        sessions_only: bool,
        seed: u64,
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        let vocabulary = VOCABULARIES[vocabulary];
        fit_together(&arbitrary(size, vocabulary, seed), vocabulary, sessions_only)?;
    }
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn answers_to_planted_levels_agree_with_the_lattice() {
    for (level, ..) in PLANTED {
        for (seed, vocabulary) in (1..).zip(VOCABULARIES) {
            let recording = simulate(planted_shape(level, vocabulary, seed, 60));
            fit_together(&recording, vocabulary, false).expect("answers that agree");
        }
    }
}
