//! Checks the keys in parallel, then explains the results.
//!
//! Evidence is gathered only after every key has a verdict. Otherwise, shrinking and witness
//! searches could use up the time budget before all keys are checked.

use std::sync::OnceLock;

use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Finding, Report, Validity, Witness};
use crate::history::plural::counted;
use crate::history::sorting::sort_by_number;
use crate::linearizable::beam;
use crate::linearizable::by_key::Objects;
use crate::linearizable::evidence::Explainer;
use crate::linearizable::explain::explain;
use crate::linearizable::model::{Decision, replays};
use crate::linearizable::outcome::{Cause, SearchResult, Stuck, Verdict};
use crate::linearizable::search::Search;
use crate::linearizable::summary;

/// Method names, as they appear in a report's figures.
const SEARCH: &str = "search";
const BEAM: &str = "beam";
const BOUNDS: &str = "bounds";

/// The first pass postpones a key after this many steps per operation. Most keys need at most 1.
const STEPS_BEFORE_OTHERS: u64 = 4;

/// Beam search takes over after this many search steps per operation.
const STEPS_BEFORE_BEAM: u64 = 64;

/// Beam widths to try. A narrow beam is faster; a wide one finds more orders.
const WIDTHS: [usize; 2] = [32, 128];

/// Beam search may take `BEAM_STEPS * width` steps per operation.
const BEAM_STEPS: usize = 4;

pub(crate) struct Judge<'a> {
    pub objects: &'a dyn Objects,
    pub budget: &'a Budget<'a>,
    /// Whether to report an order that explains a valid history.
    pub witness: bool,
    /// Whether a sequential order must also keep each key's writes in real-time order.
    pub writes_in_time: bool,
    /// Whether the calls of one client may overlap.
    pub has_turns: bool,
}

impl<'a> Judge<'a> {
    /// Maps `items` in parallel, keeping their order.
    pub fn on_all_threads<I: Sync, T: Send + Sync>(
        &self,
        items: &[I],
        make: impl Fn(&I) -> T + Sync,
    ) -> Vec<T> {
        let made: Vec<OnceLock<T>> = items.iter().map(|_| OnceLock::new()).collect();
        self.budget.workers.share(items.len(), &|at| {
            made[at].get_or_init(|| make(&items[at]));
        });
        made.into_iter().filter_map(OnceLock::into_inner).collect()
    }

    /// One thread's share of the budget.
    pub fn meter(&self) -> Meter<'a> {
        let mut budget = *self.budget;
        budget.bytes /= budget.workers.count().max(1) as u64;
        budget.meter()
    }

    /// The keys that have calls.
    pub fn keys(&self) -> Vec<u32> {
        let keys = 0..self.objects.keys();
        keys.filter(|key| !self.objects.calls(*key).is_empty())
            .collect()
    }

    /// Checks the keys. A quick first pass decides the easy keys. The remaining keys are searched
    /// from smallest to largest, so that one hard key cannot starve the others.
    pub fn decide(&self, keys: &[u32]) -> Vec<SearchResult> {
        let decided = self.on_all_threads(keys, |key| self.decide_quickly(*key));
        let waits =
            |(at, outcome): (usize, &Result<_, usize>)| Some((*outcome.as_ref().err()?, at));
        let mut waiting: Vec<(usize, usize)> =
            decided.iter().enumerate().filter_map(waits).collect();
        sort_by_number(&mut waiting, |(ops, _)| *ops as u64);
        let searched = self.on_all_threads(&waiting, |(ops, at)| self.search_long(keys[*at], *ops));
        let mut outcomes: Vec<Option<SearchResult>> = decided.into_iter().map(Result::ok).collect();
        for ((_, at), outcome) in waiting.iter().zip(searched) {
            outcomes[*at] = Some(outcome);
        }
        outcomes.into_iter().flatten().collect()
    }

    /// Combines the outcomes into a verdict and adds the available evidence.
    pub fn conclude(&self, outcomes: &[SearchResult], report: &mut Report) {
        summary::conclude(self.objects.history(), outcomes, report);
        match report.validity {
            Validity::Invalid => report.findings = self.explain_first(outcomes),
            Validity::Valid if self.witness => self.add_witnesses(outcomes, report),
            _ => {}
        }
    }

    /// The outcome for a key that was skipped because the budget ran out.
    fn not_begun(&self, key: u32, exhausted: Exhausted) -> SearchResult {
        let explainer = Explainer {
            history: self.objects.history(),
            key,
            calls: self.objects.calls(key).to_vec(),
        };
        SearchResult {
            key,
            method: "none",
            verdict: Verdict::Unknown(explainer.unfinished(exhausted, None, 0)),
            visited: 0,
        }
    }

    /// Tries a direct method or a short search. If a longer search is needed, returns `Err` with
    /// the key's operation count.
    pub fn decide_quickly(&self, key: u32) -> Result<SearchResult, usize> {
        let mut meter = self.meter();
        let decided = meter
            .check_clock()
            .and_then(|()| self.objects.decide(key, self.witness, &mut meter));
        let direct = match decided {
            Ok(Ok(direct)) => direct,
            Ok(Err(ops)) => {
                let short = meter.fresh(STEPS_BEFORE_OTHERS * ops as u64);
                let outcome = self.search(key, short);
                let is_unknown = matches!(outcome.verdict, Verdict::Unknown(_));
                return if is_unknown { Err(ops) } else { Ok(outcome) };
            }
            Err(exhausted) => return Ok(self.not_begun(key, exhausted)),
        };
        Ok(SearchResult {
            key,
            method: direct.method,
            verdict: match direct.outcome {
                Ok(order) => Verdict::Valid(order),
                Err(found) => Verdict::Invalid(Cause::Contradiction(direct.method, found)),
            },
            visited: 0,
        })
    }

    /// Checks the model's necessary conditions. Then tries a longer search.
    pub fn search_longer(&self, key: u32, ops: usize) -> SearchResult {
        let found = self.objects.operations(&[key]);
        if let Some(contradiction) = found.object.refute(&found.ops) {
            return SearchResult {
                key,
                method: BOUNDS,
                verdict: Verdict::Invalid(Cause::Contradiction(BOUNDS, contradiction)),
                visited: 0,
            };
        }
        let longer = self.meter().fresh(STEPS_BEFORE_BEAM * ops as u64);
        self.search(key, longer)
    }

    /// Tries a longer search, beam search, and a search with the remaining budget.
    fn search_long(&self, key: u32, ops: usize) -> SearchResult {
        let outcome = self.search_longer(key, ops);
        if !matches!(outcome.verdict, Verdict::Unknown(_)) {
            return outcome;
        }
        let found = self.objects.operations(&[key]);
        for width in WIDTHS {
            let mut meter = self.meter().fresh((BEAM_STEPS * width * ops) as u64);
            let order = beam::linearization(&found.object, &found.ops, width, &mut meter);
            let explains = |order: &Vec<u32>| replays(&found.object, &found.ops, order);
            if let Some(order) = order.ok().flatten().filter(explains) {
                return SearchResult {
                    key,
                    method: BEAM,
                    verdict: Verdict::Valid(self.witness.then_some(order)),
                    visited: 0,
                };
            }
        }
        self.search(key, self.meter())
    }

    fn search(&self, key: u32, mut meter: Meter<'_>) -> SearchResult {
        if let Err(exhausted) = meter.check_clock() {
            return self.not_begun(key, exhausted);
        }
        let found = self.objects.operations(&[key]);
        let mut search = Search::new(&found.object, &found.ops);
        let verdict = match search.run(&mut meter) {
            Ok(Decision::Linearizable) => {
                Verdict::Valid(self.witness.then(|| search.linearization()))
            }
            Ok(Decision::Impossible(furthest)) => {
                Verdict::Invalid(Cause::Stuck(SEARCH, Stuck::new(&found.object, furthest)))
            }
            Err(exhausted) => {
                let stuck = Stuck::new(&found.object, search.furthest());
                let explainer = found.explainer();
                Verdict::Unknown(explainer.unfinished(exhausted, Some(&stuck), search.visited()))
            }
        };
        SearchResult {
            key,
            method: SEARCH,
            verdict,
            visited: search.visited(),
        }
    }

    /// Findings for the earliest violations, in history order.
    fn explain_first(&self, outcomes: &[SearchResult]) -> Vec<Finding> {
        let mut wrong: Vec<(u32, &Cause)> = outcomes
            .iter()
            .filter_map(|outcome| match &outcome.verdict {
                Verdict::Invalid(cause) => Some((outcome.key, cause)),
                _ => None,
            })
            .collect();
        let finish = |(key, cause): &(u32, &Cause)| self.objects.finish(*key, cause.about()).into();
        sort_by_number(&mut wrong, finish);
        wrong.truncate(Report::FINDINGS_MAX);
        self.on_all_threads(&wrong, |&(key, cause)| {
            let found = self.objects.operations(&[key]);
            explain(&found, cause, wrong.len(), &self.meter())
        })
    }

    /// Adds a witness for each key. Warns if the budget runs out first.
    fn add_witnesses(&self, outcomes: &[SearchResult], report: &mut Report) {
        let witnesses = self.on_all_threads(outcomes, |outcome| {
            let Verdict::Valid(order) = &outcome.verdict else {
                return None;
            };
            self.witness(outcome.key, order.as_deref())
        });
        let missing = witnesses.iter().filter(|order| order.is_none()).count();
        report.witness = witnesses.into_iter().flatten().collect();
        if missing > 0 {
            report.warnings.push(format!(
                "no witness for {missing} of {}: the history is valid, but the search for an \
                 order ran out of budget",
                counted(outcomes.len(), "key")
            ));
        }
    }

    /// Builds a witness by replaying `order`. If `order` is `None`, searches for an order first.
    fn witness(&self, key: u32, order: Option<&[u32]>) -> Option<Witness> {
        let found = self.objects.operations(&[key]);
        let order = match order {
            Some(order) => order.to_vec(),
            None => {
                let mut search = Search::new(&found.object, &found.ops);
                search.run(&mut self.meter()).ok()?;
                search.linearization()
            }
        };
        let states = self.objects.states(key, &order)?;
        Some(found.explainer().witness(&order, states))
    }
}
