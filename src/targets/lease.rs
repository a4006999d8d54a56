//! Renews a lock's lease in the background, and notifies the client when the lease is lost.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt};
use tokio::sync::SetOnce;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};

pub trait Renew: Send {
    /// Asks the store to extend the lease.
    fn renew(&mut self) -> BoxFuture<'_, Renewal>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewal {
    /// The lease is valid until this time.
    Until(Instant),
    /// The lease has expired or was revoked.
    Gone,
    /// The store gave no definite answer.
    Unknown,
}

/// The intervals at which a client maintains its lease.
#[derive(Debug, Clone, Copy)]
pub struct LeaseTiming {
    /// The interval between renewals. This is also the timeout of each renewal.
    pub renews_every: Duration,
    /// The interval between expiry checks.
    pub looks_every: Duration,
}

/// A lease that is kept alive until it is dropped or lost.
pub struct Lease {
    renewer: JoinHandle<()>,
    lost: Arc<SetOnce<()>>,
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.renewer.abort();
    }
}

impl Lease {
    /// Starts renewing a lease. `until` is the lease's current expiry time.
    pub fn keep(until: Instant, timing: LeaseTiming, renew: impl Renew + 'static) -> Lease {
        let lost = Arc::new(SetOnce::new());
        let lost_flag = Arc::clone(&lost);
        let renewer = async move {
            keep(until, timing, renew).await;
            let _ = lost_flag.set(());
        };
        Lease {
            renewer: tokio::spawn(renewer.boxed()),
            lost,
        }
    }

    pub fn is_lost(&self) -> bool {
        self.lost.initialized()
    }

    /// Waits until the lease expires or the store reports that the lease is gone.
    pub async fn until_lost(&self) {
        self.lost.wait().await;
    }
}

/// Waits until the lease is lost, or forever if there is no lease.
pub(super) async fn until_lost(lease: Option<&Lease>) {
    match lease {
        Some(lease) => lease.until_lost().await,
        None => std::future::pending().await,
    }
}

/// Renews until the lease is lost.
async fn keep(mut until: Instant, timing: LeaseTiming, mut renew: impl Renew) {
    let begun = Instant::now();
    loop {
        let renewed = async {
            sleep(timing.renews_every).await;
            timeout(timing.renews_every, renew.renew()).await
        };
        tokio::select! {
            biased;
            () = sleep_until(next_check(begun, until, timing.looks_every)) => return,
            renewed = renewed => match renewed {
                Ok(Renewal::Until(later)) => until = later,
                Ok(Renewal::Gone) => return,
                Ok(Renewal::Unknown) | Err(_) => {}
            }
        }
    }
}

/// The time of the first expiry check at or after `moment`.
fn next_check(begun: Instant, moment: Instant, every: Duration) -> Instant {
    if every.is_zero() {
        return moment;
    }
    let looks = moment
        .duration_since(begun)
        .as_nanos()
        .div_ceil(every.as_nanos());
    begun + every * u32::try_from(looks).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A mock store that grants the given number of renewals, then always returns the given result.
    struct Script(u32, Renewal);

    impl Renew for Script {
        fn renew(&mut self) -> BoxFuture<'_, Renewal> {
            let answer = match self.0.checked_sub(1) {
                Some(left) => {
                    self.0 = left;
                    Renewal::Until(Instant::now() + 2 * SECOND)
                }
                None => self.1,
            };
            Box::pin(async move { answer })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_holder_learns_that_its_lease_is_lost() {
        let timing = |looks_every| LeaseTiming {
            renews_every: SECOND,
            looks_every,
        };
        for (renewals, then, looks_every, expected_ms) in [
            // The third renewal reports the loss.
            (2, Renewal::Gone, SECOND, 3_000),
            // The lease expires 2 s after the last renewal. The next check detects the expiry.
            (2, Renewal::Unknown, Duration::ZERO, 4_000),
            (2, Renewal::Unknown, Duration::from_millis(1_500), 4_500),
        ] {
            let begun = Instant::now();
            let script = Script(renewals, then);
            let lease = Lease::keep(begun + 2 * SECOND, timing(looks_every), script);
            assert!(!lease.is_lost());
            lease.until_lost().await;
            assert_eq!(begun.elapsed().as_millis(), expected_ms, "{then:?}");
        }
    }
}
