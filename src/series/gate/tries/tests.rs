//! What holds for every gate on the model store.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::followed_up;
use crate::series::gate::file::{self, Case};
use crate::series::gate::shard::Shard;
use crate::series::gate::summary::Summary;
use crate::series::journal::Records;
use crate::series::judge::{Facts, Lack, Reach};
use crate::series::tests::model::{self, HARSH_FAULTS, Store, USUAL_FAULTS, bug};
use crate::verdict::{Exit, Symptom};

/// Makes up to `runs_max` of the runs that the journal lacks, or that need more tries.
fn conduct(store: &Store, cases: &[Case], journal: &mut Records, runs_max: usize) {
    let runs = cases
        .iter()
        .flat_map(|case| case.seeds.iter().map(move |seed| (case, seed)));
    for (case, seed) in runs.take(runs_max) {
        let earlier = journal.get(case, seed);
        let job = followed_up(case.job(seed), case.clone(), earlier, None);
        if earlier.is_none() || job.continues.is_some() {
            journal.add(model::journalled(&store.run(job).record));
        }
    }
}

/// `spoil` takes from a failed run what it needs to pass once the failure is known.
fn is_replaced_by_its_retry(spoil: fn(&mut Facts), before: Exit) {
    let dir = tempfile::tempdir().unwrap();
    let text = format!(
        "[[case]]\ntarget = '{}'\nrate = 1\ntime-limit = '7s'\nschedule = 'kill:n1 at 1s for 100ms'",
        model::target(dir.path(), 3)
    );
    let mut cases = file::parse(&text).unwrap().cases;
    let bug = model::Bug {
        needs: Vec::new(),
        symptom: Symptom::anomaly("lost", None),
        odds: 1.0,
        is_prompt: true,
    };
    let mut store = Store::new(vec![bug], 0.0, 1);
    let seed = cases[0].seeds.iter().next().unwrap();
    let mut failed = store.run(cases[0].job(seed)).record;
    spoil(failed.facts.as_mut().unwrap());
    let mut journal = Records::default();
    journal.add(failed.clone());
    cases[0].expectation.known = model::known(&std::mem::take(&mut store.bugs));
    assert_eq!(Summary::of(&cases, &journal).exit(), before);

    conduct(&store, &cases, &mut journal, usize::MAX);
    // A merge may read the journal's lines in any order.
    journal.add(failed);
    assert_eq!(Summary::of(&cases, &journal).exit(), Exit::Valid);
}

#[test]
fn the_retry_of_a_finding_that_has_become_known_replaces_it() {
    is_replaced_by_its_retry(|it| it.faults[0].reach = Reach::Skipped, Exit::Coverage);
    is_replaced_by_its_retry(|it| it.lack = Some(Lack::Overload), Exit::Unknown);
}

#[test]
fn confirming_a_cause_leaves_time_for_the_later_runs() {
    let now = std::time::Instant::now();
    let until = now + std::time::Duration::from_secs(60);
    let seconds = |later_runs| {
        super::TimeLeft { until, later_runs }
            .to_confirm(now, 5.0)
            .as_secs()
    };
    assert_eq!([0, 1, 3, 9].map(seconds), [55, 25, 10, 0]);
}

proptest! {
    #![proptest_config(model::config(100))]

    /// The gate is interrupted, and then resumed in shards with a file of known findings.
    #[test]
    fn gates_keep_the_laws(
        (bugs, mut listed) in vec(bug(), 0..4).prop_flat_map(|it| (Just(it.clone()), subsequence(it.clone(), 0..=it.len()))),
        others in vec(bug(), 0..3),
        faults in subsequence([USUAL_FAULTS, HARSH_FAULTS].concat(), 1..6).prop_shuffle(),
        bad_luck in select(vec![0.0, 0.4]),
        runs_before in 0..3_usize,
        shards in 1..3_usize,
        is_regression in proptest::bool::weighted(0.2),
        seed in any::<u64>(),
    ) {
        listed.extend(others);
        let dir = tempfile::tempdir().unwrap();
        let schedule = Vec::from_iter((1..).zip(faults).map(|(at, it)| format!("{it}:n1 at {at}s for 100ms")));
        let text = format!(
            "[[case]]\ntarget = '{}'\nrate = 1\ntime-limit = '7s'\nseeds = '1-3'\nregression = {is_regression}\nschedule = '{}'",
            model::target(dir.path(), 3),
            schedule.join("; ")
        );
        let mut cases = file::parse(&text).unwrap().cases;
        let store = Store::new(bugs, bad_luck, seed);
        let mut journal = Records::default();
        conduct(&store, &cases, &mut journal, runs_before);
        prop_assert_ne!(Summary::of(&cases, &journal).exit(), Exit::Valid);
        cases[0].expectation.known = model::known(&listed);
        for shard in Shard::all(shards) {
            conduct(&store, &shard.of(cases.clone()), &mut journal, usize::MAX);
        }
        let summary = Summary::of(&cases, &journal);
        let report = crate::report::gate::summary(&summary);
        let mut new = store.shown(None);
        new.retain(|it| is_regression || !it.is_listed_in(&listed));
        let has_rare_loss = store.shown(None).iter().any(|it| !it.is_certain() && !it.symptom.is_outage());
        if new.is_empty() && has_rare_loss && summary.exit() == Exit::Unknown {
            prop_assert!(report.contains("too rare for reruns to tell"), "{}", report);
        } else if new.is_empty() {
            prop_assert_eq!(summary.exit(), Exit::Valid, "{}", report);
        } else if new.iter().any(|it| it.is_certain()) {
            prop_assert!([Exit::Safety, Exit::Liveness].contains(&summary.exit()), "{}", report);
        }
    }
}
