//! Tells whether a queue that seems empty is empty. AMQP does not show the messages that a dead
//! connection still holds, so the clients keep count together.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A confirmed message counts as lost once the queue has seemed empty for this long. A final drain
/// is tried for longer.
const RETURNS_WITHIN: Duration = Duration::from_secs(8);

#[derive(Clone, Default)]
pub struct Backlog(Arc<Mutex<Counts>>);

#[derive(Default)]
struct Counts {
    confirmed: BTreeSet<i64>,
    /// A message may be taken before its sender has the confirmation.
    taken: BTreeSet<i64>,
    empty_since: Option<Instant>,
}

impl Backlog {
    pub fn note_confirmed(&self, element: i64) {
        self.0.lock().confirmed.insert(element);
    }

    pub fn note_taken(&self, elements: &[i64]) {
        self.0.lock().taken.extend(elements);
    }

    /// For a queue that has no message ready. Fails while a confirmed one may yet return to it.
    pub fn check_empty(&self) -> Result<(), String> {
        let mut counts = self.0.lock();
        let missing = counts.confirmed.difference(&counts.taken).count();
        if missing > 0
            && counts
                .empty_since
                .get_or_insert_with(Instant::now)
                .elapsed()
                < RETURNS_WITHIN
        {
            return Err(format!(
                "the queue seems empty, but {missing} of its confirmed messages may yet be requeued"
            ));
        }
        counts.confirmed.clear();
        counts.empty_since = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_missing_message_is_waited_for_once() {
        let backlog = Backlog::default();
        backlog.note_taken(&[1]);
        backlog.note_confirmed(1);
        backlog.note_confirmed(2);
        assert!(backlog.check_empty().is_err());
        backlog.note_taken(&[2]);
        assert_eq!(backlog.check_empty(), Ok(()));
        backlog.note_confirmed(3);
        for is_given_up in [false, false, true, true] {
            assert_eq!(backlog.check_empty().is_ok(), is_given_up);
            tokio::time::advance(RETURNS_WITHIN / 2).await;
        }
    }
}
