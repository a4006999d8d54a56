//! Detects clients that fail to reconnect, so that their failures are not blamed on the store.
//!
//! A failed call does not show whether the client or the store is at fault. If a client keeps
//! failing, we create a new client, make the same call with both, and compare the results.

use std::time::Duration;

use tokio::time::Instant;

use super::{Unserved, Worker};

/// How long a client must keep failing before it is compared with a new client. This is also the
/// minimum interval between comparisons on one node.
const COMPARE_AFTER: Duration = Duration::from_secs(1);

/// A client's consecutive failed calls.
#[derive(Debug, Clone, Copy)]
pub struct Failing {
    since: Instant,
    /// The best result among these calls.
    service: Service,
}

/// The result of a call, ordered from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Service {
    None,
    /// The client reported a rejection for an application reason.
    Declined,
    Full,
}

impl Service {
    fn of(served: &Result<(), Unserved>) -> Service {
        match served {
            Ok(()) => Service::Full,
            Err(Unserved::Declined(_)) => Service::Declined,
            Err(_) => Service::None,
        }
    }
}

impl Failing {
    /// Extends the series of failures with a call's result. Returns `None` if the call succeeded.
    pub fn after(before: Option<Failing>, served: &Result<(), Unserved>) -> Option<Failing> {
        let service = Service::of(served);
        let now = Failing {
            since: Instant::now(),
            service,
        };
        (service != Service::Full).then(|| {
            before.map_or(now, |before| Failing {
                service: before.service.max(service),
                ..before
            })
        })
    }
}

impl Worker {
    /// If the client keeps failing while a new one succeeds, reports it as stuck and replaces it.
    pub(super) async fn replace_if_stuck(&mut self) {
        let Some(failing) = self.failing else {
            return;
        };
        // A lagging node may legitimately refuse a session that has seen newer data.
        if self.client.has_seen_more() {
            return;
        }
        // Replacing a client would drop the lock it holds.
        if failing.since.elapsed() < COMPARE_AFTER || self.holds.is_some() {
            return;
        }
        let node = self.caller.node;
        if !self.context.trouble.may_compare(node, COMPARE_AFTER) {
            return;
        }
        let call = self.context.workload.probe();
        let mut fresh = Worker::new(node, &self.context);
        let before = Service::of(&fresh.call(&call).await);
        if before <= failing.service {
            return;
        }
        // The node has just served a call, so check its other failing clients without delay.
        self.context.trouble.compare_at_once(node);
        let process = self.caller.process;
        let own = Service::of(&self.call(&call).await);
        let after = Service::of(&fresh.call(&call).await);
        // Skip the client if its process id changed: an unknown outcome has already replaced it.
        if own < before.min(after) && process == self.caller.process {
            self.context.trouble.stuck(node);
            *self = fresh;
        }
    }
}
