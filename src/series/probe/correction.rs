//! Tries a draft on the real store, and works out which of its alternatives to switch on or off.

mod operations;
mod reads;
mod store;

use std::time::Duration;

use faultbench_workloads::grammar::{Alternative, Generator, Grammar, Operation};
use serde::Serialize;
use tokio::time::Instant;

use operations::{Candidate, Repeats};
pub(crate) use store::Connect;
use store::{FailureKind, Store};

const SAMPLES: usize = 8;
/// A cluster may answer reads this long before it takes writes.
const STARTING_MAX: Duration = Duration::from_secs(3);
const SECOND_ATTEMPT_PAUSE: Duration = Duration::from_millis(500);
const NOTHING_SHOWN: &str = "no read has shown a write";
const SHOWN_PROBLEMS_MAX: usize = 6;
const SETTLE_STEP_MS: u32 = 50;

pub(crate) const FIRST: &str = "first";
pub(crate) const OPS: &str = "ops";
pub(crate) const DUMP: &str = "dump";

/// What has become of one alternative.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Decision {
    /// `first`, `ops`, `dump` or the name of a rule.
    pub list: String,
    pub text: String,
    pub was_on: bool,
    /// Why it is switched off.
    pub problem: Option<String>,
    /// Its position in its list, which is under `off` unless it was on.
    #[serde(skip)]
    pub position: usize,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Correction {
    pub decisions: Vec<Decision>,
    /// The rules without one of whose alternatives their operation never succeeds.
    pub required_rules: Vec<String>,
    /// `None` if writes show at once.
    pub settle_ms: Option<u32>,
}

fn decisions(list: &str, on: &[Alternative], grammar: &Grammar) -> Vec<Decision> {
    let off = grammar
        .off
        .as_ref()
        .and_then(|off| off.get(list))
        .into_iter()
        .flatten();
    let all = on
        .iter()
        .enumerate()
        .map(|entry| (true, entry))
        .chain(off.enumerate().map(|entry| (false, entry)));
    let decision = |(was_on, (position, alternative)): (bool, (usize, &Alternative))| Decision {
        list: list.to_owned(),
        text: alternative.text().to_owned(),
        was_on,
        problem: None,
        position,
    };
    all.map(decision).collect()
}

fn generator(grammar: &Grammar) -> Result<Generator, String> {
    Generator::of(grammar, None).map_err(|error| format!("with what is under `off`, {error}"))
}

/// The grammar with all operations and reads switched on. A weight of 0 stays.
fn whole(grammar: &Grammar) -> Grammar {
    let mut whole = grammar.clone();
    let off = |list| {
        grammar
            .off
            .iter()
            .flat_map(move |off| off.get(list))
            .flatten()
    };
    whole.first.extend(off(FIRST).cloned());
    whole.ops.extend(off(OPS).cloned());
    whole
        .dump
        .extend(off(DUMP).map(|read| read.text().to_owned()));
    whole
}

/// Returns a successful operation for each entry under `first` that has one.
async fn first_operations(
    store: &mut Store,
    decisions: &mut [Decision],
    pause: Duration,
) -> Result<Vec<Operation>, String> {
    let (mut first, since) = (Vec::new(), Instant::now());
    for (samples, decision) in store
        .generator
        .samples_of_first(SAMPLES)
        .into_iter()
        .zip(decisions)
    {
        let mut candidate = Candidate {
            samples,
            ..Candidate::default()
        };
        candidate.try_out(store, &first, &[], pause).await?;
        // A cluster may answer reads before it has a leader.
        while first.is_empty()
            && candidate.sequences.is_empty()
            && candidate.has_failed(FailureKind::Unanswered)
            && store.is_worth_retry(since).await
        {
            candidate.failure = None;
            candidate.try_out(store, &first, &[], pause).await?;
        }
        decision.problem = candidate.problem();
        first.extend(
            candidate
                .sequences
                .first()
                .and_then(|sequence| sequence.last())
                .cloned(),
        );
    }
    Ok(first)
}

/// One successful operation of each candidate.
fn pool_of(candidates: &[Candidate]) -> Vec<Operation> {
    let working = candidates
        .iter()
        .filter(|candidate| candidate.problem().is_none());
    working
        .filter_map(|candidate| candidate.sequences.first()?.last().cloned())
        .collect()
}

/// The second round has the operations that the first has found to work.
async fn operations(
    store: &mut Store,
    count: usize,
    first: &[Operation],
    pause: Duration,
) -> Result<Vec<Candidate>, String> {
    let candidate = |at| Candidate {
        samples: store
            .generator
            .samples(OPS, at, SAMPLES)
            .into_iter()
            .map(|(_, sample)| sample)
            .collect(),
        ..Candidate::default()
    };
    let (mut candidates, since) = (Vec::from_iter((0..count).map(candidate)), Instant::now());
    loop {
        for candidate in &mut candidates {
            candidate.try_out(store, first, &[], pause).await?;
        }
        let is_starting =
            pool_of(&candidates).is_empty() || first.is_empty() && since.elapsed() < STARTING_MAX;
        let is_unanswered = |candidate: &Candidate| {
            candidate.sequences.is_empty()
                && candidate
                    .failure
                    .as_ref()
                    .is_some_and(|failure| failure.kind == FailureKind::Unanswered)
        };
        if !(is_starting
            && candidates.iter().any(is_unanswered)
            && store.is_worth_retry(since).await)
        {
            break;
        }
    }
    let pool = pool_of(&candidates);
    for candidate in &mut candidates {
        candidate.try_out(store, first, &pool, pause).await?;
    }
    Ok(candidates)
}

/// An optional field, and the position of the operation that has it.
struct Optional {
    decision: Decision,
    user: Option<usize>,
}

/// Tries each optional field by itself, and adds its candidate to those of the operations.
async fn optional_fields(
    store: &mut Store,
    whole: &Grammar,
    first: &[Operation],
    candidates: &mut Vec<Candidate>,
    pause: Duration,
) -> Result<Vec<Optional>, String> {
    let (pool, mut all) = (pool_of(candidates), Vec::new());
    for (name, on) in whole
        .rules
        .iter()
        .filter(|(name, _)| ![FIRST, OPS, DUMP].contains(&name.as_str()))
    {
        for decision in decisions(name, &[], whole) {
            let mut with_field = whole.clone();
            with_field
                .rules
                .entry(name.clone())
                .or_default()
                .push(Alternative::Table {
                    text: decision.text.clone(),
                    weight: Some(u16::MAX),
                    name: None,
                });
            let mut samples =
                generator(&with_field)?.samples(&format!("rules.{name}"), on.len(), SAMPLES);
            samples.retain(|(user, _)| !candidates[*user].has_failed(FailureKind::Late));
            let user = samples.first().map(|(user, _)| *user);
            let samples = samples.into_iter().map(|(_, sample)| sample).collect();
            let mut candidate = Candidate {
                samples,
                ..Candidate::default()
            };
            candidate.try_out(store, first, &pool, pause).await?;
            if candidate.has_failed(FailureKind::Unanswered) {
                candidate.flaw = candidate
                    .failure
                    .as_ref()
                    .map(|failure| failure.text.clone());
            }
            candidates.push(candidate);
            all.push(Optional { decision, user });
        }
    }
    Ok(all)
}

/// One successful sequence of each operation. It has an optional field only if it needs one.
fn plain_sequences<'a>(candidates: &'a [Candidate], optional: &[Optional]) -> Vec<&'a [Operation]> {
    let (operations, fields) = candidates.split_at(candidates.len() - optional.len());
    let is_needed = |field: &Optional| {
        field
            .user
            .is_some_and(|user| operations[user].sequences.is_empty())
    };
    let needed = fields
        .iter()
        .zip(optional)
        .filter(|(_, field)| is_needed(field));
    let all = operations
        .iter()
        .chain(needed.map(|(candidate, _)| candidate));
    let working = all.filter(|candidate| candidate.problem().is_none());
    working
        .filter_map(|candidate| Some(&candidate.sequences.last()?[..]))
        .collect()
}

fn nothing_shown(problems: impl Iterator<Item = String>) -> String {
    format!(
        "{NOTHING_SHOWN}. Correct these requests, or raise `settle-ms` if writes are \
         queued, and try again:\n  {}",
        Vec::from_iter(problems.take(SHOWN_PROBLEMS_MAX)).join("\n  ")
    )
}

/// An error says why the draft cannot be corrected.
pub(crate) async fn correct(
    grammar: Grammar,
    connect: Connect,
    op_timeout: Duration,
    recovery_deadline: Duration,
) -> Result<Correction, String> {
    let store = &mut Store::new(
        connect,
        generator(&whole(&grammar))?,
        op_timeout,
        recovery_deadline,
    );
    let pause = store.generator.settle();
    match attempt(store, &grammar, pause).await {
        // A container may take a while to exist.
        Err(problem)
            if problem.starts_with(NOTHING_SHOWN)
                && pause.is_zero()
                && !grammar.first.is_empty() =>
        {
            attempt(store, &grammar, SECOND_ATTEMPT_PAUSE).await
        }
        result => result,
    }
}

/// `pause` is the time that writes get to show, until that has been measured.
async fn attempt(
    store: &mut Store,
    grammar: &Grammar,
    pause: Duration,
) -> Result<Correction, String> {
    let whole = whole(grammar);
    let reads = Vec::from_iter(grammar.dump.iter().cloned().map(Alternative::Text));
    let [mut of_first, mut of_ops, mut of_dump] =
        [(FIRST, &grammar.first), (OPS, &grammar.ops), (DUMP, &reads)]
            .map(|(list, on)| decisions(list, on, grammar));

    let mut read_problems = reads::on_empty_group(store, of_dump.len()).await?;
    let first = first_operations(store, &mut of_first, pause).await?;
    let mut candidates = operations(store, of_ops.len(), &first, pause).await?;
    let optional = optional_fields(store, &whole, &first, &mut candidates, pause).await?;
    let sequences = plain_sequences(&candidates, &optional);
    let shown = reads::after_writes(store, &mut read_problems, &sequences, pause).await?;
    let Some(written) = shown.first().map(|sequence| sequence.to_vec()) else {
        let of_first = of_first.into_iter().filter_map(|decision| decision.problem);
        let of_ops = candidates.iter().filter_map(Candidate::problem);
        return Err(nothing_shown(
            of_first
                .chain(of_ops)
                .chain(read_problems.into_iter().flatten()),
        ));
    };
    let on = Vec::from_iter((0..of_dump.len()).filter(|entry| read_problems[*entry].is_none()));
    let settle = reads::settle_time(store, &on, &shown).await?;
    Repeats::check(store, &on, settle, &written, &mut candidates).await?;
    reads::keep_one_without_id(store, &mut read_problems)?;

    let problems = read_problems
        .into_iter()
        .chain(candidates.iter().map(Candidate::problem));
    let (mut of_rules, users): (Vec<_>, Vec<_>) = optional
        .into_iter()
        .map(|field| (field.decision, field.user))
        .unzip();
    for (decision, problem) in of_dump
        .iter_mut()
        .chain(&mut of_ops)
        .chain(&mut of_rules)
        .zip(problems)
    {
        decision.problem = problem;
    }
    let mut required_rules = Vec::new();
    for (field, user) in of_rules
        .iter()
        .zip(users)
        .filter(|(field, _)| field.problem.is_none())
    {
        if let Some(user) = user.filter(|user| candidates[*user].sequences.is_empty()) {
            of_ops[user].problem = None;
            required_rules.push(field.list.clone());
        }
    }
    required_rules.dedup();
    let settle_ms = (settle.as_millis() as u32)
        .max(1)
        .next_multiple_of(SETTLE_STEP_MS);
    Ok(Correction {
        decisions: [of_first, of_ops, of_dump, of_rules].concat(),
        required_rules,
        settle_ms: (!settle.is_zero()).then_some(settle_ms),
    })
}

#[cfg(test)]
mod tests;
