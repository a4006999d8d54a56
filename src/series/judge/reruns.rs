//! The reruns of a failed run, with and without a fault, and how many of them a cause needs.
//!
//! A failure that shows in one run of twenty will most likely miss any single rerun, whatever its
//! cause. So the plan also runs again with the fault, until it has failed twice more, and each of
//! those runs that passes calls for four more without the fault.
//!
//! For example, a store that never syncs fails both reruns with the power cut, and two passes
//! without it settle the cause. If it takes seven reruns to fail twice, five have passed, and
//! 2 + 4 × 5 must pass without the cut. A failure that does not need the cut has four times as
//! many chances there, so both repeats come with the cut in only about one case of 25.

use std::collections::BTreeMap;

use faultbench_checkers::history::sorting::sort_few;

use super::findings::Finding;
use super::policy::Policy;
use super::ruling::{Need, Odds, Sighting, Standing};
use super::run::{Contrast, Failure, Purpose, Removal, Run};
use crate::verdict::Symptom;

/// A plan is given up after this many reruns without an answer.
pub(super) const TRIES_MAX: usize = 5;
/// How often a failure must show again with its fault.
const FAILURES_MIN: usize = 2;
/// The reruns that must pass without the fault, if the failure shows each time with it.
pub(super) const PASSES_MIN: usize = 2;
/// So many more must pass for each rerun that has passed with the fault.
const PASSES_PER_MISS: usize = 4;
/// The most reruns that pass with a fault, and the most without it.
const PASSES_MAX: usize = 50;

pub(super) struct Contrasts<'a> {
    runs: &'a [Run],
    policy: &'a Policy<'a>,
    /// In the order of their keys.
    tries: BTreeMap<&'a Contrast, Vec<usize>>,
}

impl Odds {
    fn passes_due(self) -> usize {
        PASSES_MIN + PASSES_PER_MISS * self.passed_with_fault
    }

    pub fn confirm_the_cause(self) -> bool {
        self.failed_with_fault >= FAILURES_MIN && self.passed_without_fault >= self.passes_due()
    }

    pub(super) fn never_repeats(self) -> bool {
        self.failed_with_fault == 0 && self.passed_with_fault >= PASSES_MAX
    }

    fn runs(self) -> usize {
        self.failed_with_fault + self.passed_with_fault + self.passed_without_fault
    }
}

impl<'a> Contrasts<'a> {
    pub fn among(runs: &'a [Run], policy: &'a Policy<'a>) -> Contrasts<'a> {
        let mut tries = BTreeMap::<_, Vec<usize>>::new();
        for (at, run) in runs.iter().enumerate() {
            if let Purpose::Contrast(contrast) = &run.purpose {
                tries.entry(contrast).or_default().push(at);
            }
        }
        for own in tries.values_mut() {
            sort_few(own, |at| &runs[*at].key);
        }
        Contrasts {
            runs,
            policy,
            tries,
        }
    }

    fn contrast(&self, run: usize, without: &[Removal]) -> Contrast {
        Contrast {
            of: self.runs[run].plan().to_owned(),
            without: without.to_vec(),
        }
    }

    /// The first run of this run's plan.
    fn first(&self, run: usize) -> usize {
        let plan = self.runs[run].plan();
        self.runs
            .iter()
            .position(|it| it.key == plan)
            .unwrap_or(run)
    }

    /// The reruns of this run's plan that lack exactly these faults.
    pub fn of(&self, run: usize, without: &[Removal]) -> &[usize] {
        self.tries
            .get(&self.contrast(run, without))
            .map_or(&[], Vec::as_slice)
    }

    /// Asks for `count` more of them.
    pub fn more(
        &self,
        run: usize,
        without: &[Removal],
        count: usize,
        is_optional: bool,
    ) -> Vec<Need> {
        let made = self.of(run, without).len();
        let need = |tries_before| Need::Contrast {
            is_optional,
            run: self.first(run),
            contrast: self.contrast(run, without),
            tries_before,
        };
        (made..made + count).map(need).collect()
    }

    /// Whether the rerun has done enough work that it could have shown the failure.
    pub fn could_show(&self, rerun: &Run, of: &Sighting) -> bool {
        let failed = &self.runs[of.run];
        // The plan may be too short for a verdict, and yet it was long enough for the failure.
        let has_calls =
            rerun.has_verdict() || rerun.is_thin() && 2 * rerun.counts.ok >= failed.counts.ok;
        let has_states = !rerun.facts.ran_out_of_time || 2 * rerun.tests() >= failed.tests();
        // A store need not start after a fault that is not promised. The reruns for that outage go
        // on to the promised faults, and read the data there.
        let is_promised = rerun.facts.faults.iter().all(|it| self.policy.promises(it));
        let is_hidden = of.failure.is_in_the_data() && rerun.was_left_unread() && is_promised;
        has_calls && has_states && !is_hidden
    }

    /// Gives each finding that a fault explains its odds, and returns the reruns that they lack.
    /// One plan speaks for a finding: the one that is furthest along.
    pub fn confirm(&self, findings: &mut [Finding]) -> Vec<Need> {
        let mut needs = Vec::new();
        for finding in findings {
            let expected = finding.sightings.iter().filter(|it| {
                matches!(it.standing, Standing::Known(_) | Standing::Unpromised) && !it.is_explained
            });
            let measured = expected.filter_map(|it| Some((it, self.odds(it)?)));
            let rank = |(it, odds): &(&Sighting, Odds)| {
                let runs = std::cmp::Reverse(odds.runs());
                (!odds.confirm_the_cause(), runs, self.runs[it.run].plan())
            };
            if let Some((sighting, odds)) = measured.min_by_key(rank) {
                needs.push((odds.runs(), self.lacking(sighting, odds)));
                finding.odds = Some(odds);
            } else if self.lacks_a_repeat(finding) {
                needs.push((usize::MAX, self.more(finding.best().run, &[], 1, true)));
            }
        }
        // The findings take turns, so that a rare one does not use up the time of the others.
        sort_few(&mut needs, |(runs, _)| *runs);
        needs.into_iter().flat_map(|(_, own)| own).collect()
    }

    /// Whether a failure that counts has passed without its fault, and has not run again with it.
    fn lacks_a_repeat(&self, finding: &Finding) -> bool {
        let best = finding.best();
        best.standing == Standing::Counts
            && best.is_confirmed
            && !finding.has_confirmed_cause(self.runs)
            && self.of(best.run, &[]).is_empty()
    }

    fn passes(&self, of: &Sighting, without: &[Removal]) -> usize {
        let reruns = self.of(of.run, without).iter();
        reruns
            .filter(|at| self.could_show(&self.runs[**at], of))
            .count()
    }

    /// `None` if no fault is needed to explain the failure.
    fn odds(&self, of: &Sighting) -> Option<Odds> {
        let same = self
            .of(of.run, &[])
            .iter()
            .copied()
            .chain([self.first(of.run)]);
        let others = same.filter(|at| *at != of.run).map(|at| &self.runs[at]);
        let repeats = |run: &&Run| {
            run.facts
                .failures
                .iter()
                .any(|it| is_repeat(it, &of.failure))
        };
        let (failed, rest): (Vec<_>, Vec<_>) = others.partition(repeats);
        Some(Odds {
            failed_with_fault: failed.len(),
            passed_with_fault: rest.iter().filter(|it| self.could_show(it, of)).count(),
            passed_without_fault: of.removals.iter().map(|it| self.passes(of, it)).min()?,
        })
    }

    /// Those without the fault come first, since only they can show that the failure counts.
    fn lacking(&self, of: &Sighting, odds: Odds) -> Vec<Need> {
        let more = |without: &[Removal], answers: usize, count: usize| {
            let is_given_up = self.of(of.run, without).len() >= answers + TRIES_MAX;
            self.more(of.run, without, if is_given_up { 0 } else { count }, true)
        };
        let mut needs = Vec::new();
        for without in &of.removals {
            let passes = self.passes(of, without);
            let due = odds.passes_due().min(PASSES_MAX);
            needs.extend(more(without, passes, due.saturating_sub(passes)));
        }
        let repeats_due = if odds.passes_due() <= PASSES_MAX {
            FAILURES_MIN
        } else {
            // The cause can no longer be confirmed. A gate still needs the failure to repeat.
            usize::from(!self.policy.is_search && !odds.never_repeats())
        };
        let answers = odds.failed_with_fault + odds.passed_with_fault;
        needs.extend(more(
            &[],
            answers,
            repeats_due.saturating_sub(odds.failed_with_fault),
        ));
        needs
    }
}

/// One loss of writes shows as other anomalies in each run.
fn is_repeat(later: &Failure, first: &Failure) -> bool {
    let is_loss = |it: &Failure| {
        it.symptom
            .as_ref()
            .is_some_and(Symptom::may_come_from_lost_writes)
    };
    later.is_like(first) || is_loss(later) && is_loss(first)
}
