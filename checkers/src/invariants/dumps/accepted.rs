//! Finds the differences that follow an operation which the store has only accepted.
//!
//! HTTP's 202 promises nothing. Where it is the usual response, a dump before the next fault shows
//! that the operation has taken effect. Otherwise its outcome is unknown, and so is what follows.

use serde_json::Value as Json;

use super::mismatch::Mismatch;
use super::recorded::Recorded;
use super::responses::has_refusal;
use crate::check::words::Moment;

fn has_accepted(responses: &Json) -> bool {
    let mut all = responses.as_array().into_iter().flatten();
    all.any(|response| response["status"] == 202)
}

pub(super) fn may_explain(mismatch: &Mismatch<'_>, recorded: &Recorded) -> bool {
    let group = mismatch.group;
    let operations = group.operations.iter().take(mismatch.position.operations);
    operations.enumerate().any(|(at, operation)| {
        if !operation.responses.as_deref().is_some_and(has_accepted) {
            return false;
        }
        let expected = (group.instances.first()).and_then(|first| first.responses.get(at));
        if expected.is_some_and(|own| !has_accepted(own)) {
            return !expected.is_some_and(|own| has_refusal(own));
        }
        let mut dumps = group.dumps.iter();
        let shown = dumps
            .find(|dump| dump.position.operations > at && dump.end.index < mismatch.end.index)
            .map_or(mismatch.end, |dump| dump.end);
        let begin = Moment {
            index: operation.begin,
            ..operation.end
        };
        recorded.faults_before(begin) < recorded.faults_before(shown)
    })
}
