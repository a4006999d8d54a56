//! Helpers for dequeue and drain operations.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::ints;
use parking_lot::Mutex;

/// Shorter than the operation timeout, so that a slow dequeue can be recorded as failed. An
/// abandoned dequeue has no effect, because unacknowledged messages return to the queue.
const DEQUEUE_TIMEOUT: Duration = Duration::from_millis(800);

/// Runs a dequeue or a drain with a timeout.
pub async fn in_time<T>(taking: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let taken = tokio::time::timeout(DEQUEUE_TIMEOUT, taking).await;
    taken.unwrap_or_else(|_| Err(format!("timed out after {DEQUEUE_TIMEOUT:?}")))
}

/// Elements that were drained but not reported yet. All clients share this set. If a drain times
/// out, the next drain can still report the removed elements.
#[derive(Clone, Default)]
pub struct Drained(Arc<Mutex<BTreeSet<i64>>>);

impl Drained {
    pub fn add(&self, elements: impl IntoIterator<Item = i64>) {
        self.0.lock().extend(elements);
    }

    pub fn take_all(&self) -> Value {
        let all = std::mem::take(&mut *self.0.lock());
        ints(&all.into_iter().collect::<Vec<_>>())
    }
}
