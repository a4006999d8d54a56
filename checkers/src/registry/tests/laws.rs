//! Laws that hold for every model of the registry. A new model needs only a [sample](samples).

mod evidence;
mod exceptions;
mod history;
mod outcomes;
mod samples;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, subsequence};
use proptest::test_runner::TestRunner;

use crate::OpType::{Fail, Info, Ok as Done};
use crate::check::report::Validity::{self, Invalid, Valid};
use crate::consistency::{Model, weaker_or_equal};
use crate::registry::{MODELS, ModelKind, model_named};
use crate::testing::recording::Recording;
use exceptions::{Case, Origin};
use history::{Fate, Names, USUAL_NAMES, claims, judge, text};
use samples::{SAMPLES, Sample, opening};

/// Values that a checker could take for something else.
const ODD_VALUES: [&str; 7] = [
    "-1",
    "0",
    "\"\"",
    "false",
    "\"11\"",
    ":x",
    "9223372036854775807",
];
const CALLS_MAX: usize = 10;

fn all() -> impl Iterator<Item = (&'static ModelKind, &'static Sample)> {
    let of = |it: &'static Sample| {
        it.models
            .iter()
            .map(move |name| (model_named(name).unwrap(), it))
    };
    SAMPLES.iter().flat_map(of)
}

/// The history of these calls, after the one that the model needs first.
fn written(kind: &ModelKind, calls: &[(&str, Fate)], names: Names) -> Recording {
    let first = Fate {
        delay_ms: -35,
        ..Fate::PLAIN
    };
    let opening = opening(kind.name).map(|it| (it, first));
    Recording::parse(&text(
        &Vec::from_iter(opening.into_iter().chain(calls.iter().copied())),
        names,
    ))
}

fn verdict(kind: &ModelKind, claim: Option<Model>, history: &Recording) -> Option<Validity> {
    judge(kind, claim, history).map(|it| it.validity)
}

impl Sample {
    fn story(&self, answer: Option<&'static str>) -> impl Iterator<Item = &'static str> {
        let write = Some(self.write).filter(|it| !it.is_empty());
        write
            .into_iter()
            .chain(answer)
            .chain(self.rest.iter().copied())
    }

    fn disturbed(&self, by: &Disturbance) -> Vec<(&'static str, Fate)> {
        let answer = by
            .answer
            .filter(|_| !self.answers.is_empty())
            .map(|it| *it.get(self.answers));
        self.story(answer).zip(by.fates.iter().copied()).collect()
    }
}

/// Fails with every breach of a law, and not just the first.
#[track_caller]
fn assert_none(breaches: Vec<String>) {
    assert!(breaches.is_empty(), "\n{}", breaches.join("\n"));
}

#[test]
fn every_function_of_every_model_has_a_sample_that_is_right() {
    let mut breaches = Vec::new();
    for kind in MODELS {
        let own = || {
            all()
                .filter(|(it, _)| it.name == kind.name)
                .map(|(_, it)| it)
        };
        let calls = || own().flat_map(|it| it.story(None).chain(it.answers.iter().copied()));
        let is_called = |f: &str| {
            calls()
                .chain(opening(kind.name))
                .any(|it| it.starts_with(f))
        };
        let missing = kind
            .functions
            .iter()
            .filter(|f| !is_called(f) && !exceptions::is_ignored(f));
        breaches.extend(missing.map(|f| format!("{} has no sample of {f}", kind.name)));
    }
    for (kind, sample) in all() {
        let calls = Vec::from_iter(sample.story(None).map(|it| (it, Fate::PLAIN)));
        let history = written(kind, &calls, USUAL_NAMES);
        for claim in claims(kind) {
            let found = verdict(kind, claim, &history);
            let is_right = found == Some(Valid)
                || found == Some(Validity::Unknown) && exceptions::cannot_prove(kind);
            breaches.extend((!is_right).then(|| format!("{} {claim:?}: {found:?}", kind.name)));
        }
    }
    assert_none(breaches);
}

#[test]
fn a_value_that_no_write_explains_is_caught_in_every_kind_of_answer() {
    let mut breaches = Vec::new();
    for (kind, sample) in all() {
        for &answer in sample.answers {
            let write = |outcome| (sample.write, Fate::of(0, outcome));
            let shown = (answer, Fate::of(1, Done));
            for (origin, calls) in [
                (Origin::Write, vec![write(Done), shown]),
                (Origin::Write, vec![write(Info), shown]),
                (Origin::Nobody, vec![shown]),
                (Origin::Later, vec![shown, write(Done)]),
                (Origin::Later, vec![shown, write(Info)]),
                (Origin::Failed, vec![write(Fail), shown]),
                (Origin::Retried, vec![write(Fail), shown, write(Done)]),
            ] {
                let history = written(kind, &calls, USUAL_NAMES);
                let mut wrong = claims(kind);
                wrong.retain(|&claim| {
                    let is_caught = verdict(kind, claim, &history) == Some(Invalid);
                    let case = Case {
                        kind,
                        claim,
                        origin,
                    };
                    is_caught != (origin != Origin::Write && !case.is_exempt())
                        && !case.may_go_either_way()
                });
                let breach = || format!("{} `{answer}` {origin:?}: {wrong:?}", kind.name);
                breaches.extend((!wrong.is_empty()).then(breach));
            }
        }
    }
    assert_none(breaches);
}

#[test]
fn a_history_in_which_no_update_succeeded_is_not_plainly_valid() {
    let mut breaches = Vec::new();
    for (kind, sample) in all().filter(|(_, it)| !it.write.is_empty()) {
        for outcome in [Some(Fail), Some(Info), None] {
            let write = outcome.map(|it| (sample.write, Fate::of(0, it)));
            let blank = exceptions::blank_read(kind).map(|it| (it, Fate::of(1, Done)));
            let calls = Vec::from_iter(write.into_iter().chain(blank));
            for claim in claims(kind).into_iter().filter(|_| !calls.is_empty()) {
                let report = judge(kind, claim, &written(kind, &calls, USUAL_NAMES));
                let is_right = report.as_ref().is_some_and(|it| match it.validity {
                    Valid => outcome != Some(Fail) && !it.warnings.is_empty(),
                    other => other != Invalid,
                });
                breaches
                    .extend((!is_right).then(|| format!("{} {claim:?} {outcome:?}", kind.name)));
            }
        }
    }
    assert_none(breaches);
}

#[test]
fn an_update_that_changes_nothing_counts_as_none() {
    let mut breaches = Vec::new();
    for (kind, sample) in all() {
        let Some(idle) = samples::idle_update(kind.name) else {
            continue;
        };
        let blank = exceptions::blank_read(kind).unwrap();
        let calls = [
            (sample.write, Fate::of(0, Fail)),
            (idle, Fate::PLAIN),
            (blank, Fate::PLAIN),
        ];
        let history = written(kind, &calls, USUAL_NAMES);
        let mut wrong = claims(kind);
        wrong.retain(|&claim| verdict(kind, claim, &history) != Some(Validity::Unknown));
        breaches.extend((!wrong.is_empty()).then(|| format!("{}: {wrong:?}", kind.name)));
    }
    assert_none(breaches);
}

#[test]
fn no_transaction_may_read_its_own_later_write() {
    let mut breaches = Vec::new();
    for (kind, sample) in all() {
        let Some(write) = sample.write.strip_prefix("txn [") else {
            continue;
        };
        let then_write = |steps: &str| format!("{} {write}", &steps[..steps.len() - 1]);
        let halves = Vec::from_iter(sample.answers[0].split(" => ").map(then_write));
        let history = written(kind, &[(&halves.join(" => "), Fate::PLAIN)], USUAL_NAMES);
        let mut wrong = claims(kind);
        wrong.retain(|&claim| verdict(kind, claim, &history) != Some(Invalid));
        breaches.extend((!wrong.is_empty()).then(|| format!("{}: {wrong:?}", kind.name)));
    }
    assert_none(breaches);
}

/// What happens to the calls of every sample in one case.
#[derive(Debug)]
struct Disturbance {
    fates: Vec<Fate>,
    answer: Option<Index>,
    odd_values: Vec<&'static str>,
    /// Picks one of the calls that succeeded.
    success: Index,
}

type Law = fn(&ModelKind, &Sample, &Disturbance) -> Option<String>;

/// Each case goes through all models and claims, so there are fewer than usual.
fn holds_for_all(law: Law) {
    let usual = ProptestConfig::default();
    holds_in(
        ProptestConfig {
            cases: usual.cases.div_ceil(16),
            ..usual
        },
        law,
    );
}

fn holds_in(cases: ProptestConfig, law: Law) {
    let mut runner = TestRunner::new(ProptestConfig {
        // A breach prints its own history, which is short.
        max_shrink_iters: 0,
        failure_persistence: None,
        ..cases
    });
    let odd_values = subsequence(&ODD_VALUES, 3).prop_shuffle();
    let drawn = (
        vec(Fate::any(), CALLS_MAX),
        any::<Option<Index>>(),
        odd_values,
        any::<Index>(),
    );
    let result = runner.run(&drawn, |(fates, answer, odd_values, success)| {
        let disturbance = Disturbance {
            fates,
            answer,
            odd_values,
            success,
        };
        assert_none(
            all()
                .filter_map(|(kind, it)| law(kind, it, &disturbance))
                .collect(),
        );
        Ok(())
    });
    result.unwrap();
}

#[test]
fn what_passes_a_stronger_model_passes_every_weaker_one() {
    holds_for_all(|kind, sample, disturbance| {
        let history = written(kind, &sample.disturbed(disturbance), USUAL_NAMES);
        let judged = |it: Model| (it, verdict(kind, Some(it), &history));
        let verdicts = Vec::from_iter(claims(kind).into_iter().flatten().map(judged));
        let (passed, others): (Vec<_>, Vec<_>) =
            verdicts.into_iter().partition(|it| it.1 == Some(Valid));
        others.into_iter().find_map(|(weak, found)| {
            let is_exempt = |strong| match found {
                Some(Invalid) => exceptions::may_be_stricter(kind, strong),
                _ => exceptions::may_be_open(kind, strong),
            };
            let implies = |strong| {
                let is_of_object = strong == Model::Linearizable && kind.judged.is_object();
                weaker_or_equal(strong).contains(weak) || is_of_object && weak == Model::Prefix
            };
            let mut passed = passed.iter().map(|it| it.0);
            let strong = passed.find(|it| implies(*it) && !is_exempt(*it))?;
            let name = kind.name;
            Some(format!(
                "{name}: {strong:?} holds, but {weak:?} is {found:?} in{history}"
            ))
        })
    });
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn renaming_opaque_values_changes_no_verdict() {
    holds_for_all(|kind, sample, disturbance| {
        sample.story(None).find(|it| it.contains('A'))?;
        let name = |at: usize| match disturbance.odd_values[at] {
            odd if exceptions::has_meaning(kind, odd) => USUAL_NAMES[at],
            odd => odd,
        };
        let calls = sample.disturbed(disturbance);
        let [usual, renamed] =
            [USUAL_NAMES, [0, 1, 2].map(name)].map(|it| written(kind, &calls, it));
        let differs =
            |it: &Option<Model>| verdict(kind, *it, &usual) != verdict(kind, *it, &renamed);
        let claim = claims(kind).into_iter().find(differs)?;
        Some(format!("{} {claim:?} differs for{renamed}", kind.name))
    });
}

#[test]
fn what_passes_a_stronger_checker_breaks_no_weaker_one() {
    holds_for_all(|kind, sample, disturbance| {
        let weaker = model_named(samples::weaker_checker(kind.name)?).unwrap();
        let calls = sample.disturbed(disturbance);
        (1..=calls.len()).find_map(|end| {
            let history = written(kind, &calls[..end], USUAL_NAMES);
            // The weaker one may be unknown, because it cannot tell what an unanswered call took.
            let is_breach = verdict(kind, None, &history) == Some(Valid)
                && verdict(weaker, None, &history) == Some(Invalid);
            is_breach.then(|| format!("{} holds, but not {} in{history}", kind.name, weaker.name))
        })
    });
}
