//! Finds the operations that succeed, and whose results a reference instance can repeat.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use faultbench_workloads::grammar::Operation;
use tokio::time::{Instant, sleep_until};

use super::store::{Failure, FailureKind, Store, Used, pause_for};
use crate::targets::draft::{MAIN_KEY, OTHER_KEY};

/// The numbers of other operations that come before a sample. They create what it needs.
const OPENINGS: [usize; 4] = [0, 2, 4, 12];
const SEQUENCES_KEPT_MAX: usize = 4;
/// The drafts' numbers stay below this, so a lifetime in seconds has ended by then.
const LIFETIME_MAX: Duration = Duration::from_millis(5500);

const NOT_REPEATABLE: &str = "it gave two groups with the same operations different results";

/// An alternative that is being tried.
#[derive(Default)]
pub(super) struct Candidate {
    pub samples: Vec<Operation>,
    /// Each ends with a sample that has succeeded.
    pub sequences: Vec<Vec<Operation>>,
    /// The gravest so far.
    pub failure: Option<Failure>,
    /// Why it must be off although it succeeds.
    pub flaw: Option<String>,
}

impl Candidate {
    pub fn has_failed(&self, kind: FailureKind) -> bool {
        self.failure
            .as_ref()
            .is_some_and(|failure| failure.kind >= kind)
    }

    /// Why it must be switched off.
    pub fn problem(&self) -> Option<String> {
        match &self.failure {
            _ if self.flaw.is_some() => self.flaw.clone(),
            Some(failure) if failure.kind == FailureKind::Late => {
                Some(format!("it waits; {}", failure.text))
            }
            _ if !self.sequences.is_empty() => None,
            Some(failure) => Some(format!("it never succeeded; {}", failure.text)),
            None => Some("no operation that is switched on uses it".to_owned()),
        }
    }

    /// Sends each sample after `first` and some of the operations in `pool`.
    pub async fn try_out(
        &mut self,
        store: &mut Store,
        first: &[Operation],
        pool: &[Operation],
        pause: Duration,
    ) -> Result<(), String> {
        let offset = self.samples.first().map_or(0, |sample| sample.text.len());
        let mut others = pool.iter().cycle().skip(offset);
        let with_opening = |(count, sample): (&usize, &Operation)| {
            let opening = first.iter().chain(others.by_ref().take(*count));
            Vec::from_iter(opening.cloned().chain([sample.clone()]))
        };
        let mixed = Vec::from_iter(OPENINGS.iter().cycle().zip(&self.samples).map(with_opening));
        self.send(store, &mixed, pause).await?;
        if !self.sequences.is_empty() || self.has_failed(FailureKind::Unanswered) {
            return Ok(());
        }
        // It may need one particular operation on the same key before it.
        let on_main_key = |operation: &Operation| Operation {
            text: operation.text.replace(OTHER_KEY, MAIN_KEY),
            ..operation.clone()
        };
        let after_one =
            |(other, sample)| Vec::from_iter(first.iter().chain([other, sample]).map(on_main_key));
        let pairs = pool.iter().chain(pool).zip(self.samples.iter().cycle());
        self.send(store, &Vec::from_iter(pairs.map(after_one)), pause)
            .await
    }

    /// Each sequence ends with a sample.
    async fn send(
        &mut self,
        store: &mut Store,
        sequences: &[Vec<Operation>],
        pause: Duration,
    ) -> Result<(), String> {
        let (samples, openings): (Vec<_>, Vec<_>) = sequences
            .iter()
            .filter_map(|sequence| sequence.split_last())
            .unzip();
        let mut groups = store.groups_after(&openings, pause).await?;
        pause_for(if groups.is_empty() { Duration::ZERO } else { pause }).await;
        for ((used, opening), sample) in groups.iter_mut().zip(openings).zip(samples) {
            let (mut sequence, sample) = (opening.to_vec(), sample.clone());
            if self.has_failed(FailureKind::Late) {
                break;
            }
            // Only the second of two may have to wait, as for a lock.
            for _ in 0..2 {
                sequence.push(sample.clone());
                match store.successful(used, &sample).await? {
                    Ok(())
                        if self
                            .sequences
                            .iter()
                            .all(|known| known.last() != Some(&sample)) =>
                    {
                        self.sequences.push(sequence.clone())
                    }
                    Ok(()) => {}
                    Err(failure) => {
                        self.failure = Some(
                            self.failure
                                .take()
                                .filter(|known| known.kind >= failure.kind)
                                .unwrap_or(failure),
                        );
                        break;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Compares groups that have got the same operations.
pub(super) struct Repeats<'a> {
    store: &'a mut Store,
    /// The entries under `dump` that are switched on.
    reads: &'a [usize],
    settle: Duration,
    /// Each has the position of its candidate, and the data that it has shown.
    finished: Vec<(usize, Used, Data)>,
}

type Data = Vec<Option<Vec<String>>>;

impl<'a> Repeats<'a> {
    /// Notes the flaws of those candidates that have succeeded. `written` leaves data in a group.
    pub async fn check(
        store: &'a mut Store,
        reads: &'a [usize],
        settle: Duration,
        written: &[Operation],
        candidates: &mut [Candidate],
    ) -> Result<(), String> {
        let mut repeats = Repeats {
            store,
            reads,
            settle,
            finished: Vec::new(),
        };
        let mut bystander = None;
        let mut open = VecDeque::from_iter(0..candidates.len());
        while let Some(at) = open.pop_front() {
            let candidate = &mut candidates[at];
            if candidate.problem().is_some() {
                continue;
            }
            let (used, before) = match bystander.take() {
                Some(known) => known,
                None => repeats.written(written).await?,
            };
            candidate.flaw = repeats.flaw(at, candidate).await?.map(str::to_owned);
            if repeats.data(&used).await? == before {
                bystander = Some((used, before));
            } else {
                candidate.flaw = Some("it changes other groups".to_owned());
                // It may have changed the groups that wait for their last dumps too.
                open.extend(BTreeSet::from_iter(
                    repeats.finished.drain(..).map(|(at, ..)| at),
                ));
            }
        }
        sleep_until(Instant::now() + LIFETIME_MAX).await;
        for (at, used, before) in std::mem::take(&mut repeats.finished) {
            if repeats.data(&used).await? != before {
                let flaw = "what it has written changes later, as with a short lifetime";
                candidates[at].flaw.get_or_insert(flaw.to_owned());
            }
        }
        Ok(())
    }

    async fn data(&mut self, used: &Used) -> Result<Data, String> {
        Ok(used.data(&self.store.read(used, self.reads).await?.unwrap_or_default()))
    }

    async fn written(&mut self, sequence: &[Operation]) -> Result<(Used, Data), String> {
        let used = self
            .store
            .groups_after(&[sequence], self.settle)
            .await?
            .swap_remove(0);
        pause_for(self.settle).await;
        let data = self.data(&used).await?;
        Ok((used, data))
    }

    async fn flaw(
        &mut self,
        at: usize,
        candidate: &Candidate,
    ) -> Result<Option<&'static str>, String> {
        let kept = candidate.sequences.iter().rev().take(SEQUENCES_KEPT_MAX);
        let (samples, openings): (Vec<_>, Vec<_>) =
            kept.filter_map(|sequence| sequence.split_last()).unzip();
        let mut ones = self
            .store
            .groups_after(&openings.repeat(2), self.settle)
            .await?;
        let mut others = ones.split_off(openings.len());
        pause_for(self.settle).await;
        let mut compared = Vec::new();
        for ((sample, opening), (mut one, mut other)) in samples
            .into_iter()
            .zip(openings)
            .zip(ones.drain(..).zip(others.drain(..)))
        {
            // An earlier operation may be to blame.
            if self.data(&one).await? != self.data(&other).await? {
                continue;
            }
            let responses = self
                .store
                .operation(&mut one, sample)
                .await?
                .unwrap_or_default();
            if one.sees_others(&responses) {
                return Ok(Some("it shows other groups"));
            }
            let again = self
                .store
                .operation(&mut other, sample)
                .await?
                .unwrap_or_default();
            if one.data(&responses) != other.data(&again) {
                return Ok(Some(NOT_REPEATABLE));
            }
            if !self.settle.is_zero() {
                let mut hurried = self
                    .store
                    .groups_after(&[opening], Duration::ZERO)
                    .await?
                    .swap_remove(0);
                let early = self
                    .store
                    .operation(&mut hurried, sample)
                    .await?
                    .unwrap_or_default();
                if hurried.data(&early) != one.data(&responses) {
                    return Ok(Some(
                        "its response depends on whether earlier writes have shown",
                    ));
                }
            }
            compared.push([one, other]);
            if self.settle.is_zero() && !self.agree(at, &mut compared).await? {
                return Ok(Some(NOT_REPEATABLE));
            }
        }
        pause_for(self.settle).await;
        Ok((!self.agree(at, &mut compared).await?).then_some(NOT_REPEATABLE))
    }

    async fn agree(&mut self, at: usize, pairs: &mut Vec<[Used; 2]>) -> Result<bool, String> {
        for [one, other] in pairs.drain(..) {
            // The later of the two is read first, so that a write which shows late is noticed.
            let data = self.data(&other).await?;
            if self.data(&one).await? != data {
                return Ok(false);
            }
            self.finished.push((at, other, data));
        }
        Ok(true)
    }
}
