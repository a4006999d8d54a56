//! Tries the candidates of a search side by side.
//!
//! Most candidates pass their first run, which rejects them. The search is therefore asked what it
//! would try next if they did, and those plans run together until one fails. Only that plan gets
//! more runs. The result is that of trying them one by one.

use std::collections::VecDeque;

use super::Trial;
use crate::backend;
use crate::plan::Plan;
use crate::series::Ran;
use crate::series::reruns::Rate;
use crate::series::reruns::runner::{Order, Reproduction, Reruns, Seeding};
use crate::verdict::explanation::Explanation;

/// Carries out a search, and runs up to `width` of its candidates at once.
pub(crate) fn ahead<T>(
    reruns: &mut Reruns<'_>,
    width: usize,
    search: impl Fn(&mut dyn Trial) -> T,
) -> T {
    let (mut answers, mut first_runs) = (Vec::new(), VecDeque::new());
    search(&mut |plan: &Plan| {
        if first_runs.is_empty() {
            let plans = if width > 1 {
                candidates(&search, &answers, width)
            } else {
                vec![plan.clone()]
            };
            reruns.each(
                &mut plans.into_iter(),
                Order::AsStarted,
                &mut |_, ran, failure| {
                    let counts = failure.is_some() && could_pass(ran);
                    first_runs.push_back(if counts { failure } else { None });
                    !counts
                },
            )?;
        }
        let fails = match first_runs.pop_front()? {
            Some(example) => confirm(reruns, plan, example)?,
            None => false,
        };
        answers.push(fails);
        Some(fails)
    })
}

/// Repeats the search with the answers so far, and goes on as if no candidate failed any more.
fn candidates<T>(
    search: impl Fn(&mut dyn Trial) -> T,
    answers: &[bool],
    count: usize,
) -> Vec<Plan> {
    let (mut answers, mut plans) = (answers.iter(), Vec::new());
    search(&mut |plan: &Plan| {
        answers.next().copied().or_else(|| {
            plans.push(plan.clone());
            if plans.len() < count { Some(false) } else { None }
        })
    });
    plans
}

/// Returns whether a plan that has failed once is reliable, and remembers it if so.
fn confirm(reruns: &mut Reruns<'_>, plan: &Plan, example: Explanation) -> Option<bool> {
    if !backend::of(&plan.setting).repeats() {
        let mut seen = Reproduction::default();
        (seen.shown, seen.runs) = (1, 1);
        let mut counts = |ran: &Ran, has_failed| has_failed && could_pass(ran);
        reruns.repeat(
            (plan, Seeding::Own),
            &mut seen,
            &Rate::runs_to_decide,
            &mut counts,
        )?;
        if !seen.rate().is_reliable() {
            return Some(false);
        }
    }
    reruns.note(plan, example);
    Some(true)
}

/// If no fault shows an effect, the plan would be `not covered` once the bug is fixed.
fn could_pass(ran: &Ran) -> bool {
    ran.fresh().is_some_and(|run| {
        let faults = &run.results.faults;
        backend::of(&run.plan.setting).repeats()
            || faults.is_empty()
            || faults.iter().any(|it| it.observed())
    })
}
