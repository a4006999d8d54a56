//! The lock from the Redis manual. A client acquires the lock by setting a key with `NX` and an
//! expiry. Like common client libraries, the holder keeps extending the expiry.
//!
//! Expiry uses the primary's wall clock, so a forward clock jump frees every lock. The holder
//! detects the loss at the next renewal, or when the lease expires on the holder's own clock.

use std::net::SocketAddr;
use std::time::Duration;

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::commands;
use super::wire::{Reply, Wire, WireError, Word};
use crate::targets::lease::{Lease, LeaseTiming, Renew, Renewal, until_lost};
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{declined, in_doubt, unavailable, unsupported};

/// Scripts that delete or extend the key only if the caller still owns it.
const RELEASE: &str = "if redis.call('get', KEYS[1]) == ARGV[1] then \
                       return redis.call('del', KEYS[1]) else return 0 end";
const EXTEND: &str = "if redis.call('get', KEYS[1]) == ARGV[1] then \
                      return redis.call('pexpire', KEYS[1], ARGV[2]) else return 0 end";

const RENEWALS_PER_LEASE: u32 = 3;

/// The timeout for releasing a lock that the client does not hold. It must be shorter than the
/// operation timeout. Otherwise the runner could drop a client that still holds a different lock.
const ASK_WITHIN: Duration = Duration::from_millis(400);

/// A client's lock state. A client holds at most one lock at a time.
pub struct Locks {
    /// Identifies this client as the owner of a lock.
    token: u64,
    lease: Duration,
    held: Option<Held>,
}

struct Held {
    lock: i64,
    lease: Lease,
}

impl Locks {
    pub fn new(lease: Duration) -> Locks {
        Locks {
            token: rand::random(),
            lease,
            held: None,
        }
    }

    pub async fn call(
        &mut self,
        location: &ClientLocation,
        redis: &mut Wire,
        call: &Call,
    ) -> Outcome {
        let made = match call {
            Call::Acquire { lock } => self.acquire(location, redis, *lock).await,
            Call::Release { lock } => {
                let held = self.held.take_if(|held| held.lock == *lock);
                let released = self.release(redis, *lock);
                match held {
                    // The release succeeds even if the lock was already lost.
                    Some(_) => released.await.map(|_| Outcome::Ok(None)),
                    None => tokio::select! {
                        biased;
                        // Report a lost lock immediately.
                        () = until_lost(self.held.as_ref().map(|held| &held.lease)) => {
                            return unavailable("the client has since lost the lock");
                        }
                        answer = tokio::time::timeout(ASK_WITHIN, released) => match answer {
                            Ok(answer) => answer,
                            Err(_) => {
                                return unavailable(format!("no answer within {ASK_WITHIN:?}"));
                            }
                        }
                    },
                }
            }
            _ => return unsupported(call),
        };
        match made {
            Ok(outcome) => outcome,
            Err(WireError::Refused(why)) => unavailable(why),
            Err(WireError::Unclear(why)) => in_doubt(call, why),
            Err(WireError::Malformed(why)) => Outcome::Malformed(why),
        }
    }

    /// Waits until this client learns that it has lost its lock.
    pub async fn until_lost(&mut self) {
        until_lost(self.held.as_ref().map(|held| &held.lease)).await;
        self.held = None;
    }

    async fn acquire(
        &mut self,
        location: &ClientLocation,
        redis: &mut Wire,
        lock: i64,
    ) -> Result<Outcome, WireError> {
        let (key, lease) = (key(redis, lock), self.lease.as_millis());
        let asked = Instant::now();
        let set = [&"SET" as Word, &key, &self.token, &"NX", &"PX", &lease];
        if redis.ask(&set).await? == Reply::Nil {
            return Ok(declined("the lock is already held"));
        }
        let timing = LeaseTiming {
            renews_every: self.lease / RENEWALS_PER_LEASE,
            looks_every: Duration::ZERO,
        };
        let renewer = Renewer {
            location: location.clone(),
            server: redis.server,
            key,
            token: self.token,
            lease: self.lease,
        };
        self.held = Some(Held {
            lock,
            lease: Lease::keep(asked + self.lease, timing, renewer),
        });
        Ok(Outcome::Ok(None))
    }

    async fn release(&self, redis: &mut Wire, lock: i64) -> Result<Outcome, WireError> {
        let key = key(redis, lock);
        let released = redis
            .ask(&[&"EVAL", &RELEASE, &1, &key, &self.token])
            .await?;
        Ok(match released.int()? {
            Some(1) => Outcome::Ok(None),
            _ => declined("this client does not hold the lock"),
        })
    }
}

fn key(redis: &Wire, lock: i64) -> String {
    commands::key(redis, &format!("lock:{lock}"))
}

struct Renewer {
    location: ClientLocation,
    server: SocketAddr,
    key: String,
    token: u64,
    lease: Duration,
}

impl Renew for Renewer {
    fn renew(&mut self) -> BoxFuture<'_, Renewal> {
        Box::pin(async {
            let asked = Instant::now();
            let Ok(mut redis) = Wire::open(&self.location, self.server).await else {
                return Renewal::Unknown;
            };
            let lease = self.lease.as_millis();
            let extend = [&"EVAL" as Word, &EXTEND, &1, &self.key, &self.token, &lease];
            let extended = redis.ask(&extend).await;
            match extended.and_then(|extended| extended.int()) {
                Ok(Some(1)) => Renewal::Until(asked + self.lease),
                Ok(_) => Renewal::Gone,
                Err(_) => Renewal::Unknown,
            }
        })
    }
}
