//! Sequential consistency: one order of all operations that respects each process's order.
//!
//! Cheap checks run first. A linearizable history is valid, and a history that violates a weaker
//! model is invalid. If neither check decides, each nonlinearizable key is searched separately.
//! Finally, all keys are searched together. If writes are assumed to be linearizable, the order
//! must also keep each key's writes in real-time order.

use crate::check::Checker;
use crate::check::budget::Exhausted;
use crate::check::report::{Finding, Report, Validity};
use crate::history::sorting::sort_by_number;
use crate::linearizable::by_key::Operations;
use crate::linearizable::evidence::Explainer;
use crate::linearizable::explain::try_steps;
use crate::linearizable::judge::Judge;
use crate::linearizable::minimal::{self, Core, OPS_TRIED_MAX};
use crate::linearizable::model::{Decision, Interval, Model, NEVER};
use crate::linearizable::numbered::{Numbered, OpId};
use crate::linearizable::outcome::{SearchResult, Stuck, Verdict};
use crate::linearizable::process_order::{OfProcess, ProcessOrder, replays_in_process_order};
use crate::linearizable::turns::Turns;

/// Longer histories are not shrunk: searching them without real-time constraints is too slow.
const SHRUNK_OPS_MAX: usize = 2000;

/// A search for one order of all operations on a set of keys.
struct JointSearch<'a> {
    judge: &'a Judge<'a>,
    found: Operations<'a>,
    explainer: Explainer<'a>,
    searched: Vec<Interval<OfProcess<OpId>>>,
    /// Each operation's deadline for taking effect. Set only if writes must follow real time.
    taken: Option<Vec<u32>>,
}

enum Answer {
    Valid(Vec<u32>),
    Invalid(Stuck),
    Unknown(Exhausted, Stuck),
}

/// Checks all keys together. `follows` optionally checks a weaker model, whose violation also
/// rules out sequential consistency.
pub(crate) fn conclude(
    judge: &Judge<'_>,
    turns: &Turns,
    follows: Option<Box<dyn Checker>>,
    report: &mut Report,
) {
    let keys = judge.keys();
    let is_valid = |outcome: &SearchResult| matches!(outcome.verdict, Verdict::Valid(_));
    let are_linearizable: Vec<bool> = match turns.is_empty() {
        true => judge.decide(&keys).iter().map(is_valid).collect(),
        false => judge.on_all_threads(&keys, |key| turns.prove(judge, *key).is_some()),
    };
    let judged = keys.iter().zip(are_linearizable);
    let doubtful = Vec::from_iter(judged.filter_map(|(key, is_so)| (!is_so).then_some(*key)));
    report.figure("keys_linearizable", keys.len() - doubtful.len());
    if doubtful.is_empty() {
        if judge.witness {
            add_witness(judge, &keys, report);
        }
        return;
    }
    let ruled_out = follows.map(|follows| follows.finish(judge.budget));
    if let Some(found) = ruled_out.filter(|found| found.validity == Validity::Invalid) {
        report.validity = Validity::Invalid;
        report.findings = found.findings;
        for (name, value) in found.figures {
            report.figures.entry(name).or_insert(value);
        }
        return;
    }
    search(judge, &keys, &doubtful, report);
}

/// Searches each `doubtful` key on its own, and then all keys together. A key is doubtful if it is
/// not known to be linearizable.
fn search(judge: &Judge<'_>, keys: &[u32], doubtful: &[u32], report: &mut Report) {
    let mut alone = judge.on_all_threads(doubtful, |key| JointSearch::of(judge, &[*key]).decide());
    let mut wrong: Vec<(u32, &Stuck)> = Vec::new();
    for (key, (answer, _)) in doubtful.iter().zip(&alone) {
        if let Answer::Invalid(stuck) = answer {
            wrong.push((*key, stuck));
        }
    }
    let finish = |(key, stuck): &(u32, &Stuck)| judge.objects.finish(*key, stuck.op).into();
    sort_by_number(&mut wrong, finish);
    let visited: usize = alone.iter().map(|(_, visited)| visited).sum();
    report.figure("configurations", visited);
    if !wrong.is_empty() {
        report.figure("keys_invalid", wrong.len());
        report.validity = Validity::Invalid;
        wrong.truncate(Report::FINDINGS_MAX);
        let share = OPS_TRIED_MAX / wrong.len();
        let finding = |(key, stuck)| JointSearch::of(judge, &[key]).finding(stuck, share);
        report.findings = wrong.into_iter().map(finding).collect();
        return;
    }
    let together = JointSearch::of(judge, keys);
    let answer = match alone.pop().filter(|_| keys.len() == 1) {
        Some((answer, _)) => answer,
        None => {
            let (answer, more) = together.decide();
            report.figure("configurations", visited + more);
            answer
        }
    };
    together.report(answer, report);
}

/// Adds a witness for a valid history, or a warning if the budget runs out first.
fn add_witness(judge: &Judge<'_>, keys: &[u32], report: &mut Report) {
    let together = JointSearch::of(judge, keys);
    match together.decide() {
        (answer @ Answer::Valid(_), _) => together.report(answer, report),
        _ => report.warnings.push(
            "no witness: each key is linearizable, so an order of all operations exists, but the \
             search for that order ran out of budget"
                .to_owned(),
        ),
    }
}

impl<'a> JointSearch<'a> {
    fn of(judge: &'a Judge<'a>, keys: &[u32]) -> JointSearch<'a> {
        let found = judge.objects.operations(keys);
        let taken = judge.writes_in_time.then(|| judge.objects.taken(keys));
        let taken = taken.map(|taken| found.ops.iter().map(|op| taken[&op.start]).collect());
        let explainer = found.explainer();
        JointSearch {
            judge,
            searched: found.of_processes(),
            taken,
            found,
            explainer,
        }
    }

    fn begin<'s>(
        &'s self,
        ops: &'s [Interval<OfProcess<OpId>>],
        taken: Option<Vec<u32>>,
    ) -> ProcessOrder<'s, Numbered<'a>> {
        let search = ProcessOrder::new(&self.found.object, ops);
        match taken {
            Some(taken) => search.with_writes_in_time(taken),
            None => search,
        }
    }

    /// The answer, and how many configurations were visited.
    fn decide(&self) -> (Answer, usize) {
        let object = &self.found.object;
        let mut meter = self.judge.meter();
        let mut search = self.begin(&self.searched, self.taken.clone());
        let outcome = meter.check_clock().and_then(|()| search.run(&mut meter));
        let answer = match outcome {
            Ok(Decision::Linearizable) => Answer::Valid(search.order()),
            Ok(Decision::Impossible(furthest)) => Answer::Invalid(Stuck::new(object, furthest)),
            Err(exhausted) => Answer::Unknown(exhausted, Stuck::new(object, search.furthest())),
        };
        (answer, search.visited())
    }

    fn report(&self, answer: Answer, report: &mut Report) {
        let explainer = &self.explainer;
        match answer {
            Answer::Valid(order) => {
                let object = &self.found.object;
                let taken = self.taken.as_deref();
                if self.judge.witness
                    && replays_in_process_order(object, &self.searched, &order, taken)
                {
                    report.witness.push(explainer.witness(&order, Vec::new()));
                }
            }
            Answer::Invalid(stuck) => {
                report.validity = Validity::Invalid;
                report.findings = vec![self.finding(&stuck, OPS_TRIED_MAX)];
            }
            Answer::Unknown(exhausted, stuck) => report.doubt(format!(
                "{exhausted}: the search interleaved {} of {} operations, then stalled on the {}",
                stuck.prefix.len(),
                self.searched.len(),
                explainer.described(stuck.op)
            )),
        }
    }

    fn finding(&self, stuck: &Stuck, share: usize) -> Finding {
        self.explainer.without_order(stuck, self.core(share))
    }

    /// Finds a minimal set of operations that is enough to show the violation.
    fn core(&self, share: usize) -> Option<Core> {
        if self.searched.len() > SHRUNK_OPS_MAX {
            return None;
        }
        let meter = self.judge.meter();
        let object = &self.found.object;
        let is_impossible = |tried: &[Interval<OfProcess<OpId>>]| {
            let mut meter = meter.fresh(try_steps(tried.len()));
            let taken = self.taken.as_ref().map(|taken| {
                let all = &self.searched;
                let of = |op: &Interval<OfProcess<OpId>>| {
                    let at = all.partition_point(|other| other.start < op.start);
                    // An operation that is optional in this attempt has no deadline.
                    let is_kept = all[at].finish == op.finish;
                    if is_kept { taken[at] } else { NEVER }
                };
                tried.iter().map(of).collect()
            });
            let outcome = self.begin(tried, taken).run(&mut meter);
            matches!(outcome, Ok(Decision::Impossible(_)))
        };
        let prune = |ops: &mut Vec<Interval<OfProcess<OpId>>>| {
            ops.retain(|op| !(op.is_indefinite() && object.reads_only(&op.op.op)));
        };
        let all: Vec<u32> = (0..self.searched.len() as u32).collect();
        minimal::core(
            &self.searched,
            NEVER,
            Some(&all),
            prune,
            is_impossible,
            &meter,
            share,
        )
    }
}
