//! Finds the reads whose responses neither a rule of the target file nor a fault explains.
//!
//! Such a response may be an error in the store's own words, or damaged data. Only the user knows.
//! A fault accounts for it until the node has served again.

use std::ops::Range;

use faultbench_workloads::{Call, Failure, Outcome};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::RunContext;
use super::faults::FaultRecord;
use crate::topology::node::NodeId;

/// How a client's reason for such a failure begins.
pub(crate) const UNEXPLAINED: &str = "no rule explains the response";
/// How it ends if the response has the words of a result, which no fault accounts for.
pub(crate) const LIKE_A_RESULT: &str = ", which matches `responses.value` but has no valid result";
/// How it begins if the response may hold several versions of the key.
pub(crate) const CONFLICT: &str = "the response reports a conflict";

const ABOUT_ERRORS: &str = "If that is an error, describe it under `responses.error` in the target \
    file; otherwise the store has damaged its data";
const ABOUT_CONFLICTS: &str = "If that is an error, put its status under `responses.error` in the \
    target file. If it holds several versions of the key, write a client program that chooses one \
    (`faultbench new client`)";

#[derive(Default)]
pub(super) struct Unexplained(Mutex<Vec<Read>>);

struct Read {
    /// From the invocation of the node's last success before it, if a fault can account for it.
    span_ns: Option<Range<i64>>,
    text: String,
}

/// The text with what the user can do about it, if it quotes a conflict.
pub(crate) fn about_conflict(text: &str) -> Option<String> {
    let has_conflict = text.contains(CONFLICT);
    has_conflict.then(|| format!("{text}. {ABOUT_CONFLICTS}"))
}

impl Unexplained {
    pub fn note(
        &self,
        context: &RunContext,
        (node, served_ns): (NodeId, i64),
        call: &Call,
        outcome: &Outcome,
    ) {
        if let Outcome::Fail(Failure::Unavailable(why)) = outcome
            && (why.starts_with(UNEXPLAINED) || why.starts_with(CONFLICT))
        {
            let (f, node) = (call.f(), context.topology.name(node));
            let has_excuse = !why.ends_with(LIKE_A_RESULT);
            let when = if has_excuse { " while no fault was active" } else { "" };
            self.0.lock().push(Read {
                span_ns: has_excuse.then(|| served_ns..context.time_ns(Instant::now())),
                text: format!("`{f}` failed on {node}{when}, and {why}"),
            });
        }
    }

    /// Describes the first of the reads so far that none of these faults accounts for.
    pub fn problem(&self, context: &RunContext, faults: &[FaultRecord]) -> Option<String> {
        let mut faults_ns = context.injections.lock().clone();
        for fault in faults {
            if let Some(begin_ns) = fault.begin_ns
                && !fault.effects().is_after_the_run()
            {
                faults_ns.push(begin_ns..fault.end_ns.unwrap_or(i64::MAX));
            }
        }
        let is_outside = |Read { span_ns, .. }: &&Read| {
            span_ns.as_ref().is_none_or(|span| {
                let mut all = faults_ns.iter();
                all.all(|fault| fault.end < span.start || span.end < fault.start)
            })
        };
        let reads = self.0.lock();
        let text = &reads.iter().find(is_outside)?.text;
        about_conflict(text).or_else(|| Some(format!("{text}. {ABOUT_ERRORS}")))
    }
}
