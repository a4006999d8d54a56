//! The judge's rules, each on a few runs. The laws over whole gates and campaigns are tested with
//! the model store.

mod excuses;
mod findings;
mod passes;
mod replays;
mod reruns;

use super::*;
use crate::faults::crash_states::Flaw;
use crate::faults::effects::Milder;
use crate::series::known::Known;
use crate::verdict::Symptom;
use crate::verdict::symptom::Named;

const FAILED_SYNC: &str = "disk:fail-once=drop-pages";
const CLASSES: [&str; 8] = [
    "load",
    "partition",
    "kill",
    "clock",
    "power",
    "strict-power",
    "disk:full",
    FAILED_SYNC,
];

fn class(word: &str) -> usize {
    CLASSES
        .iter()
        .position(|it| *it == word.replace("pause", "kill"))
        .unwrap()
}

/// The policy of a campaign that promises the first four classes, and these.
fn promising(more: &[&str]) -> Policy<'static> {
    let classes = CLASSES.map(|it| Class {
        is_promised: class(it) < 4 || more.contains(&it),
        allows_lost_writes: false,
        spares_data: false,
        needs_power_cut: it == FAILED_SYNC,
    });
    Policy {
        classes: classes.into(),
        is_search: true,
        retries_max: 1,
        ..Policy::default()
    }
}

/// Each entry is a loss under some faults.
fn knowing(entries: &[&[&str]]) -> Policy<'static> {
    let entry =
        |faults| format!("[[known]]\nsymptoms = ['lost']\nfaults = {faults:?}\nwhy = 'x'\n");
    Policy {
        known: Known::parse(&String::from_iter(entries.iter().map(entry)))
            .unwrap()
            .0
            .leak(),
        ..promising(&[])
    }
}

fn named(name: &str) -> Named {
    Named::parse(&[name.to_owned()]).unwrap()
}

/// `@` gives it a trigger, `?` means that it was not observed, and `-` that it was skipped.
fn fault(id: u32, text: &str) -> Fault {
    let word = text.trim_end_matches(['@', '?', '-']);
    let milder = match word {
        "strict-power" => vec![Milder::Power, Milder::Kill],
        "power" => vec![Milder::Kill],
        _ => Vec::new(),
    };
    let reach = match text.chars().last() {
        Some('-') => Reach::Skipped,
        Some('?') => Reach::Injected,
        _ => Reach::Observed,
    };
    Fault {
        before: Default::default(),
        id,
        word: word.to_owned(),
        names: milder
            .iter()
            .map(|it| it.word())
            .chain([word])
            .map(str::to_owned)
            .collect(),
        milder,
        aimed: text.contains('@').then(String::new),
        reach,
        had_no_effect: reach == Reach::Injected && !word.contains("power") && word != "kill",
        tests: (reach == Reach::Observed).into(),
        class: class(word),
        planned_class: class(word),
    }
}

fn symptom(word: &str) -> Symptom {
    match word.strip_prefix("crash:") {
        Some(reason) => Symptom::Crash {
            reason: Some(reason.to_owned()),
        },
        None => Symptom::anomaly(word, None),
    }
}

/// Faults and `!symptoms`, in the order in which they came.
fn run(events: &str) -> Run {
    thread_local!(static RUNS: std::cell::Cell<u32> = const { std::cell::Cell::new(0) });
    let key = format!("{:06}", RUNS.replace(RUNS.get() + 1));
    let mut run = Run {
        attempt: key.clone(),
        key,
        tries_before: 0,
        purpose: Purpose::Test,
        exit: Exit::Valid,
        facts: Facts::default(),
        anomalies: Vec::new(),
        counts: Minimum {
            ok: 100,
            ..Minimum::default()
        },
        choices: Vec::new(),
        has_one_node: false,
        bugs: Vec::new(),
        is_shrunk: false,
    };
    for word in events.split_whitespace() {
        let faults = &mut run.facts.faults;
        let Some(name) = word.strip_prefix('!') else {
            faults.push(fault(faults.len() as u32 + 1, word));
            run.counts.faults = faults.iter().map(|it| it.tests).sum();
            continue;
        };
        let symptom = (name != "doubt").then(|| symptom(name));
        run.exit = run.exit.worse(match &symptom {
            None => Exit::Unknown,
            Some(it) if it.is_of_liveness() => Exit::Liveness,
            Some(_) => Exit::Safety,
        });
        run.anomalies.push(name.to_owned());
        let after = faults
            .iter()
            .filter(|it| it.reach > Reach::Skipped)
            .map(|it| it.id)
            .collect();
        run.facts.failures.push(Failure {
            symptom,
            after,
            flaw: None,
        });
    }
    run
}

/// Its first failure is that of a crash state.
fn flawed(flaw: Flaw, events: &str) -> Run {
    let mut run = run(events);
    run.facts.failures[0].flaw = Some(flaw);
    run
}

fn unsynced(file: &str) -> Flaw {
    Flaw::Unsynced(file.to_owned())
}

fn runs(all: &[&str]) -> Vec<Run> {
    all.iter().copied().map(run).collect()
}

fn lacking(lack: Lack, calls: u64, events: &str) -> Run {
    let mut run = run(events);
    run.exit = run
        .exit
        .worse(if lack == Lack::Overload { Exit::Unknown } else { Exit::Coverage });
    run.facts.lack = Some(lack);
    run.counts.ok = calls;
    run
}

/// Gives each contrast run that the judge needs the next of these results.
fn contrasted(mut runs: Vec<Run>, results: Vec<Run>, policy: &Policy<'_>) -> Judgement {
    for result in results {
        let Need::Contrast { contrast, .. } = judge(&runs, policy).needs.remove(0) else {
            panic!("no contrast run is needed");
        };
        runs.push(Run {
            purpose: Purpose::Contrast(contrast),
            ..result
        });
    }
    judge(&runs, policy)
}

fn told(judgement: &Judgement) -> String {
    let all = judgement.findings.iter().map(|it| {
        let best = it.best();
        format!(
            "{} {:?} {}",
            it.symptom,
            best.standing,
            best.word().unwrap_or("-")
        )
    });
    Vec::from_iter(all).join("; ")
}

#[test]
fn a_shard_without_a_verdict_still_says_if_it_did_its_work() {
    assert_eq!(unjudged(Exit::Safety, true), Exit::Valid);
    assert_eq!(unjudged(Exit::Harness, true), Exit::Harness);
    assert_eq!(unjudged(Exit::Coverage, false), Exit::Coverage);
    assert_eq!(overall([Exit::Valid], false), Exit::Coverage);
    assert_eq!(overall([Exit::Safety], false), Exit::Safety);
}
