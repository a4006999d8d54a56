//! Two laws on a model store: harmless variation never gives a violation, and a change to written
//! data never gives `valid`.

mod model;

use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::*;
use model::{Bug, Data, GROUPS, Model, TRAITS, Trait};

fn model(bugs: &'static [Option<Bug>]) -> impl Strategy<Value = Model> {
    let traits = subsequence(&TRAITS[..], 0..=TRAITS.len());
    let data = select(&[Data::Words, Data::Numbers, Data::Sums][..]);
    (any::<u64>(), traits, data, select(bugs)).prop_map(|(seed, traits, data, bug)| Model {
        seed,
        traits,
        data,
        bug,
        groups: GROUPS,
    })
}

const BUGS: &[Option<Bug>] = &[
    Some(Bug::RestoresOldest),
    Some(Bug::DropsRows),
    Some(Bug::Garbles),
    Some(Bug::LosesDocument),
    Some(Bug::Shortens),
];

const LIFETIME_BUGS: &[Option<Bug>] = &[
    Some(Bug::CutsLifetime),
    Some(Bug::LosesLifetime),
    Some(Bug::RenewsLifetime),
];

fn config() -> ProptestConfig {
    ProptestConfig {
        cases: 24,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn harmless_variation_never_gives_a_violation(model in model(&[None]), groups in 4..=GROUPS) {
        let report = Model { groups, ..model }.report();
        prop_assert_eq!(report.validity, Validity::Valid, "{:?} {:?}", report.unknown, report.findings.first());
    }

    #[test]
    fn harmless_variation_never_gives_a_violation_in_few_groups(
        mut model in model(&[None]),
        unwritten in subsequence(&[Trait::Cached, Trait::Shard][..], 0..=2),
        groups in 1..=3_usize,
    ) {
        model.traits.extend(unwritten);
        let report = Model { groups, ..model }.report();
        prop_assert_ne!(report.validity, Validity::Invalid, "{:?}", report.findings.first());
    }

    #[test]
    fn a_change_to_written_data_never_gives_valid_in_few_groups(
        model in model(BUGS),
        groups in 1..=3_usize,
    ) {
        let report = Model { groups, ..model }.report();
        prop_assert_ne!(report.validity, Validity::Valid, "{:?}", report.warnings);
    }

    #[test]
    fn a_change_to_written_data_never_gives_valid(model in model(BUGS)) {
        let report = model.report();
        prop_assert_ne!(report.validity, Validity::Valid, "{:?}", report.warnings);
        // A number beside a random one is told by its place, where these bugs strike too often.
        // So is one in a list that is only a little too small, as a lifetime is.
        let has = |own| model.traits.contains(&own);
        let is_sure = match model.data {
            Data::Words => true,
            Data::Numbers if matches!(model.bug, Some(Bug::Shortens)) => false,
            Data::Numbers => !has(Trait::Timed) && !has(Trait::Columns),
            Data::Sums => false,
        };
        prop_assert!(report.validity == Validity::Invalid || !is_sure, "{:?}", report.unknown);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: config().cases / 4, ..config() })]

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn a_list_in_the_wrong_order_never_gives_valid(mut model in model(&[Some(Bug::Misorders)])) {
        model.traits.retain(|own| !matches!(own, Trait::Orders | Trait::ById));
        model.data = if model.seed % 2 == 0 { Data::Words } else { Data::Numbers };
        prop_assert_ne!(model.report().validity, Validity::Valid);
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn a_lifetime_must_count_down_across_a_restart(mut model in model(LIFETIME_BUGS)) {
        model.traits.push(Trait::Lifetimes);
        let is_renewed = matches!(model.bug, Some(Bug::RenewsLifetime));
        let expected = if is_renewed { Validity::Unknown } else { Validity::Invalid };
        prop_assert_eq!(model.report().validity, expected);
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn a_change_to_an_unwritten_field_gives_no_verdict_and_hides_none(
        mut model in model(&[None, Some(Bug::Garbles)]),
        own in select(&[Trait::Cached, Trait::Shard][..]),
    ) {
        model.traits.push(own);
        model.data = Data::Words;
        let expected = if model.bug.is_some() { Validity::Invalid } else { Validity::Unknown };
        prop_assert_eq!(model.report().validity, expected);
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn a_lost_flag_that_only_one_group_has_never_gives_valid(
        mut model in model(&[Some(Bug::Unlocks)]),
    ) {
        model.traits.push(Trait::Locked);
        prop_assert_ne!(model.report().validity, Validity::Valid);
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn what_is_seldom_set_at_random_never_gives_a_violation(mut model in model(&[None])) {
        model.traits.extend([Trait::Locked, Trait::Latency]);
        prop_assert_eq!(model.report().validity, Validity::Valid);
        model.traits.push(Trait::Slow);
        prop_assert_ne!(model.report().validity, Validity::Invalid);
    }

    #[test]
    fn incomparable_data_gives_no_verdict(mut model in model(&[None]), is_encoded: bool) {
        model.traits.retain(|own| (*own as u8) < Trait::Columns as u8);
        let selected = [Trait::Orders, Trait::FirstTwo];
        model.traits.extend(if is_encoded { &[Trait::Encoded][..] } else { &selected });
        model.data = if model.seed % 2 == 0 { Data::Words } else { Data::Numbers };
        let report = model.report();
        prop_assert_eq!(report.validity, Validity::Unknown, "{:?}", report.findings.first());
    }
}
