//! Finds the reads that belong into a dump, and how long writes take to show in them.

use std::time::Duration;

use faultbench_workloads::grammar::Operation;
use serde_json::Value as Json;
use tokio::time::{Instant, sleep};

use super::store::{Failure, Store, Used, describe, first_refusal};

/// A write that has not shown after this time is taken to show in no read.
const QUIET: Duration = Duration::from_secs(1);
const WATCHED_MAX: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(10);
const SEQUENCES_AT_ONCE: usize = 12;
const WITNESSES_MAX: usize = 4;
/// A run has more clients than the probe, so its writes wait longer.
const SETTLE_FACTOR: u32 = 4;

const SHOWS_NOTHING: &str = "it has shown no write";

/// Whether nothing is wrong with a read, except that it shows nothing.
fn is_harmless(problem: &Option<String>) -> bool {
    problem
        .as_ref()
        .is_some_and(|problem| problem.starts_with(SHOWS_NOTHING))
}

/// For each entry under `dump`, why it must be switched off. The store may still be starting.
pub(super) async fn on_empty_group(
    store: &mut Store,
    count: usize,
) -> Result<Vec<Option<String>>, String> {
    let (empty, since) = (store.new_group(), Instant::now());
    loop {
        let mut problems = Vec::new();
        for entry in 0..count {
            let reads = store.reads(&empty, &[entry]);
            let read = store.read(&empty, &[entry]).await?;
            if read.as_ref().is_ok_and(|responses| !responses.is_empty()) {
                store.sign_of_life.get_or_insert(reads.into());
            }
            problems.push(read.err().map(|failure| failure.text));
        }
        if store.sign_of_life.is_some() {
            // An earlier read may have come too early.
            for (entry, problem) in problems
                .iter_mut()
                .enumerate()
                .filter(|(_, problem)| problem.is_some())
            {
                *problem = store
                    .read(&empty, &[entry])
                    .await?
                    .err()
                    .map(|failure| failure.text);
            }
            return Ok(problems);
        }
        if !store.is_worth_retry(since).await {
            let first = problems.into_iter().flatten().next().unwrap_or_default();
            return Err(format!(
                "no read under `dump` got a response; the first was {first}"
            ));
        }
    }
}

/// Switches off each read that shows no write, or changes something. Returns the sequences whose
/// writes the others show.
pub(super) async fn after_writes<'a>(
    store: &mut Store,
    problems: &mut [Option<String>],
    sequences: &[&'a [Operation]],
    pause: Duration,
) -> Result<Vec<&'a [Operation]>, String> {
    let mut open = Vec::from_iter((0..problems.len()).filter(|entry| problems[*entry].is_none()));
    let mut shown = Vec::new();
    for batch in sequences.chunks(SEQUENCES_AT_ONCE) {
        if open.is_empty() {
            break;
        }
        // Each read has groups of its own, since it may destroy them.
        let groups = store.groups_after(&batch.repeat(open.len()), pause).await?;
        sleep(QUIET).await;
        let mut tried = Vec::new();
        for (entry, groups) in std::mem::take(&mut open)
            .into_iter()
            .zip(groups.chunks(batch.len()))
        {
            let mut firsts = Vec::new();
            for used in groups {
                if firsts.last().is_none_or(Result::is_ok) {
                    firsts.push(store.read(used, &[entry]).await?);
                }
            }
            tried.push((entry, groups, firsts));
        }
        // What a read changes may show as late as a write.
        sleep(QUIET).await;
        for (entry, groups, firsts) in tried {
            match shown_by(store, entry, groups, firsts).await? {
                Ok(positions) => {
                    problems[entry] = None;
                    shown.extend(positions.into_iter().map(|at| (entry, batch[at])));
                }
                Err(problem) => problems[entry] = Some(problem),
            }
            open.extend(is_harmless(&problems[entry]).then_some(entry));
        }
    }
    switch_off_side_effects(store, problems, &shown, pause).await?;
    Ok(shown.into_iter().map(|(_, sequence)| sequence).collect())
}

/// The positions of the groups whose writes a read shows, or else what is wrong with it.
async fn shown_by(
    store: &mut Store,
    entry: usize,
    groups: &[Used],
    firsts: Vec<Result<Vec<Json>, Failure>>,
) -> Result<Result<Vec<usize>, String>, String> {
    let (empty, mut shown, mut problem) = (store.new_group(), Vec::new(), SHOWS_NOTHING.to_owned());
    let nothing = empty.without_name(&store.read(&empty, &[entry]).await?.unwrap_or_default());
    for (at, (used, first)) in groups.iter().zip(firsts).enumerate() {
        let first = match first {
            Ok(first) => first,
            Err(failure) => return Ok(Err(failure.text)),
        };
        let second = store.read(used, &[entry]).await?.unwrap_or_default();
        let [was_empty, is_empty] =
            [&first, &second].map(|responses| used.without_name(responses) == nothing);
        if used.sees_others(&first) {
            return Ok(Err("it shows other groups".to_owned()));
        }
        if used.data(&first) != used.data(&second) || is_empty && !was_empty {
            return Ok(Err("it changes what it reads".to_owned()));
        }
        if used.data(&first).iter().any(Option::is_some) {
            shown.extend((!was_empty).then_some(at));
        } else if let Some(error) = first_refusal(&first) {
            let request = store.reads(used, &[entry]).requests().join("\n");
            problem = format!("{SHOWS_NOTHING}; {}", describe(&request, &error));
        }
    }
    Ok(if shown.is_empty() { Err(problem) } else { Ok(shown) })
}

/// Makes sure that one read is on which needs no remembered value, even if that shows nothing.
pub(super) fn keep_one_without_id(
    store: &mut Store,
    problems: &mut [Option<String>],
) -> Result<(), String> {
    let empty = store.new_group();
    let without_id =
        (0..problems.len()).filter(|entry| !store.reads(&empty, &[*entry]).requests().is_empty());
    let usable =
        without_id.filter(|entry| problems[*entry].is_none() || is_harmless(&problems[*entry]));
    let kept = usable.min_by_key(|entry| problems[*entry].is_some());
    problems[kept.ok_or("`dump` needs a harmless read without a remembered value; add one")?] =
        None;
    Ok(())
}

/// A read may return the same twice, and yet change what another shows.
async fn switch_off_side_effects(
    store: &mut Store,
    problems: &mut [Option<String>],
    shown: &[(usize, &[Operation])],
    pause: Duration,
) -> Result<(), String> {
    let mut reads = shown.to_vec();
    reads.dedup_by_key(|(entry, _)| *entry);
    let witnesses = &reads[..reads.len().min(WITNESSES_MAX)];
    let sequences = Vec::from_iter(witnesses.iter().map(|(_, sequence)| *sequence));
    let groups = store
        .groups_after(&sequences.repeat(reads.len()), pause)
        .await?;
    sleep(QUIET).await;
    let mut read = Vec::new();
    for ((entry, _), groups) in reads.iter().zip(groups.chunks(witnesses.len().max(1))) {
        for ((witness, _), used) in witnesses.iter().zip(groups) {
            let before = store.read(used, &[*witness]).await?.unwrap_or_default();
            let _ = store.read(used, &[*entry]).await?;
            read.push((*entry, *witness, used, before));
        }
    }
    sleep(QUIET).await;
    for (entry, witness, used, before) in read {
        let after = store.read(used, &[witness]).await?.unwrap_or_default();
        if used.data(&before) != used.data(&after) {
            problems[entry] = Some("it changes what another read shows".to_owned());
        }
    }
    Ok(())
}

/// Zero if every write shows at once.
pub(super) async fn settle_time(
    store: &mut Store,
    entries: &[usize],
    sequences: &[&[Operation]],
) -> Result<Duration, String> {
    let mut watched = Vec::new();
    for sequence in sequences
        .iter()
        .step_by(sequences.len() / SEQUENCES_AT_ONCE + 1)
    {
        for used in store.groups_after(&[sequence], Duration::ZERO).await? {
            let written = Instant::now();
            let data = used.data(&store.read(&used, entries).await?.unwrap_or_default());
            watched.push((used, written, data));
        }
    }
    let (began, mut changed, mut longest) = (Instant::now(), Instant::now(), Duration::ZERO);
    while changed.elapsed() < QUIET && began.elapsed() < WATCHED_MAX {
        sleep(POLL_PAUSE).await;
        for (used, written, last) in &mut watched {
            let data = used.data(&store.read(used, entries).await?.unwrap_or_default());
            if std::mem::replace(last, data) != *last {
                (changed, longest) = (Instant::now(), longest.max(written.elapsed()));
            }
        }
    }
    Ok(longest * SETTLE_FACTOR)
}
