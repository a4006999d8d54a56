//! Finds the call of a grammar that has probably caused a crash, a hang or a malformed reply.

use std::path::Path;

use faultbench_checkers::Op;

use super::Symptom;
use super::requests::{Requests, Sent};
use super::results::Results;
use super::run_dir::RunDir;
use crate::faults::effects::Process;

/// A call that has ended longer before the failure was noticed is not its cause.
const NOTICED_WITHIN_NS: i64 = 3_000_000_000;
/// A fault can cut off a call this long before it is recorded.
const INJECTION_NS: i64 = 200_000_000;

pub(crate) struct Unanswered {
    pub symptom: Symptom,
    /// Those of its group, up to this call.
    pub requests: Requests,
}

/// The first call of unknown outcome at the time of a failure, unless a fault has cut it off.
fn first_at<'a>(shown_ns: i64, history: &'a [Op], results: &Results) -> Option<Sent<'a>> {
    let is_cut_off = |ns: i64| {
        results.faults.iter().any(|it| {
            (it.effects().process != Process::Runs || it.effects().cuts_off())
                && it.begin_ns.is_some_and(|begin| begin - INJECTION_NS <= ns)
                && it.end_ns.is_none_or(|end| ns <= end)
        })
    };
    Sent::all_in(history).into_iter().find(|it| {
        let ns = it.end.time.unwrap_or_default();
        it.is_unknown() && ns >= shown_ns - NOTICED_WITHIN_NS && !is_cut_off(ns)
    })
}

/// The first try of an operation whose repeat after the faults has ended the run.
fn repeated_in_vain(history: &[Op]) -> Option<Sent<'_>> {
    let all = Sent::all_in(history);
    let is_unanswered = |it: &&Sent<'_>| it.is_operation() && it.is_unknown();
    let (last, earlier) = all.split_last().filter(|it| is_unanswered(&it.0))?;
    let mut tries = earlier.iter().filter(is_unanswered);
    tries.find(|it| it.group == last.group).copied()
}

impl Unanswered {
    /// Reads the history from the run's directory.
    pub fn of(results: &Results) -> Option<Unanswered> {
        let dir = results
            .setting
            .grammar()
            .and(Some(Path::new(&results.dir)))?;
        let sudden = results.symptoms.iter().find(|it| {
            matches!(
                it,
                Symptom::Crash { .. } | Symptom::Error { .. } | Symptom::MalformedReply
            )
        });
        let lasting = results
            .symptoms
            .iter()
            .find(|it| **it == Symptom::NoRecovery);
        let symptom = sudden.or(lasting)?;
        let shown_ns = sudden.map_or(Some(i64::MAX), |it| results.shown_ns(it))?;
        let history = RunDir::open(dir)
            .history_reader()
            .ok()?
            .map_while(Result::ok);
        let history: Vec<Op> = history.take_while(|it| it.time <= Some(shown_ns)).collect();
        let call = match sudden {
            Some(_) => first_at(shown_ns, &history, results)?,
            None => repeated_in_vain(&history)?,
        };
        let first = history
            .iter()
            .position(|it| it.key == call.invocation.key)?;
        let last = history.iter().rposition(|it| it.index == call.end.index)?;
        Some(Unanswered {
            symptom: symptom.clone(),
            requests: Requests::of_group(history.get(first..=last)?, call.group, None, None),
        })
    }
}
