//! Finds the call of a grammar that has probably caused a crash, an error or a malformed reply.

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

/// The first call of unknown outcome at the time of the failure, unless a fault has cut it off.
pub(crate) struct Unanswered {
    pub symptom: Symptom,
    /// Those of its group, up to this call.
    pub requests: Requests,
    /// Its name, unless it is a dump or an admin action.
    pub operation: Option<String>,
}

impl Unanswered {
    /// Reads the history from the run's directory.
    pub fn of(results: &Results) -> Option<Unanswered> {
        let dir = results
            .setting
            .grammar()
            .and(Some(Path::new(&results.dir)))?;
        let symptom = results.symptoms.iter().find(|it| {
            matches!(
                it,
                Symptom::Crash { .. } | Symptom::Error { .. } | Symptom::MalformedReply
            )
        })?;
        let shown_ns = results.shown_ns(symptom)?;
        let history = RunDir::open(dir)
            .history_reader()
            .ok()?
            .map_while(Result::ok);
        let history: Vec<Op> = history.take_while(|it| it.time <= Some(shown_ns)).collect();
        let is_cut_off = |ns: i64| {
            results.faults.iter().any(|it| {
                (it.effects().process != Process::Runs || it.effects().cuts_off())
                    && it.begin_ns.is_some_and(|begin| begin - INJECTION_NS <= ns)
                    && it.end_ns.is_none_or(|end| ns <= end)
            })
        };
        let call = Sent::all_in(&history).into_iter().find(|it| {
            let ns = it.end.time.unwrap_or_default();
            it.is_unknown() && ns >= shown_ns - NOTICED_WITHIN_NS && !is_cut_off(ns)
        })?;
        let first = history
            .iter()
            .position(|it| it.key == call.invocation.key)?;
        let last = history.iter().rposition(|it| it.index == call.end.index)?;
        Some(Unanswered {
            symptom: symptom.clone(),
            requests: Requests::of_group(history.get(first..=last)?, call.group, None, None),
            operation: call.is_operation().then(|| call.invocation.f.to_string()),
        })
    }
}
