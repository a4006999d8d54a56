//! Reports a compare-and-set that says that it swapped, and that it found another value than it
//! expected. No state of the store explains that response, so it breaks every model.

use serde_json::json;

use super::report::Finding;
use super::words::Moment;
use crate::Op;

/// The finding for a completion that is marked.
#[cold]
pub(super) fn finding(op: &Op) -> Option<Finding> {
    op.contradiction().map(|found| {
        let at = Moment::of(op);
        let summary = format!(
            "the `{}` of process {} succeeded {at}, although it found {found}, which it did not expect",
            op.f, op.process
        );
        Finding::new("nonlinearizable", summary, &[at], json!({})).with_title("Impossible result")
    })
}
