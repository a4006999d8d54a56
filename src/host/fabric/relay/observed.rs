//! The evidence of a fault on a request, in the same words for every protocol.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::faults::evidence::Evidence;
use crate::faults::trigger::Side;

/// How long a fault waits for either end to send or to take something.
pub const WAIT_MAX: Duration = Duration::from_secs(5);
pub const GIVEN_UP: &str = "the sender had already given up";
pub const INCOMPLETE: &str =
    "the request was incomplete or too large, so it cannot outlive its sender";

/// What was observed, or why nothing was.
pub type Observed = Result<String, &'static str>;

pub fn report(to: oneshot::Sender<Evidence>, observed: Observed) {
    let _ = to.send(observed.map_or_else(Evidence::indeterminate, Evidence::installed));
}

fn held(side: Side) -> &'static str {
    if side == Side::Before { "request" } else { "answer" }
}

pub fn dropped(side: Side, what_was_reset: &str, began: Instant) -> String {
    let (held, ms) = (held(side), began.elapsed().as_millis());
    format!("the {held} was dropped, and {what_was_reset} reset after {ms} ms")
}

pub fn replaced(side: Side, status: &str) -> String {
    format!(
        "the {} was dropped, and the sender got {status}",
        held(side)
    )
}

pub fn delayed(side: Side, began: Instant) -> String {
    let (held, ms) = (held(side), began.elapsed().as_millis());
    format!("the {held} was held for {ms} ms")
}

pub fn delivered(late: Duration, answer: &str) -> String {
    let ms = late.as_millis();
    format!("the request arrived {ms} ms late, when its sender had given up, and got {answer}")
}

pub async fn in_time<T>(
    work: impl Future<Output = Result<T, &'static str>>,
) -> Result<T, &'static str> {
    timeout(WAIT_MAX, work)
        .await
        .unwrap_or(Err("an end of the connection did not respond in time"))
}
