//! etcd's lock. The lock is a key with a lease, and the holder keeps renewing the lease.
//!
//! The holder behaves like etcd's own client (`client/v3/lease.go`). The lease counts as lost when
//! a renewal returns no TTL or the last TTL expires. The holder checks for expiry only once a
//! second, so two clients can briefly hold the lock. Jepsen demonstrated this overlap in etcd 3.4.3
//! (2020). etcd's advice is to use the lock's revision as a fencing token.
//!
//! After an unknown outcome, the runner drops the client, which thereby loses its lock. The history
//! shows this loss only if the operation was a release of that lock. Any other operation by a lock
//! holder must therefore have a definite outcome.

use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::Outcome;
use futures_util::future::BoxFuture;
use serde_json::{Value as Json, json};
use tokio::time::Instant;

use super::Choices;
use super::gateway::{self, Gateway, GatewayError, Granted};
use crate::targets::lease::{Lease, LeaseTiming, Renew, Renewal, until_lost};
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{declined, unavailable};

/// How long a client waits in the lock's queue. Shorter than the operation timeout.
const QUEUE_FOR: Duration = Duration::from_millis(400);
const RENEWALS_PER_LEASE: u32 = 3;
/// How often etcd's client checks whether a lease has expired.
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A lock client. It holds at most one lock at a time.
pub struct Lock {
    location: ClientLocation,
    gateway: Gateway,
    choices: Choices,
    held: Option<Held>,
}

struct Held {
    lock: i64,
    /// The key that etcd created for this holder.
    key: Json,
    session: Session,
}

/// A lease and its id. Dropping the session stops the renewals.
struct Session {
    id: String,
    lease: Lease,
}

impl Lock {
    pub fn new(location: ClientLocation, choices: Choices) -> Lock {
        Lock {
            gateway: gateway_of(&location),
            location,
            choices,
            held: None,
        }
    }

    pub async fn acquire(&mut self, lock: i64) -> Outcome {
        let session = match self.grant().await {
            Ok(session) => session,
            // Even if the lease was granted, no lock was acquired.
            Err(refusal) => return unavailable(refusal.reason()),
        };
        let request = json!({ "name": self.name(lock), "lease": session.id });
        let locked = self.gateway.ask("/v3/lock/lock", &request);
        match tokio::time::timeout(QUEUE_FOR, locked).await {
            Ok(Ok(_)) if session.lease.is_lost() => declined("the lease expired while queueing"),
            Ok(Ok(answer)) => self.locked(lock, session, &answer),
            Ok(Err(GatewayError::NotSent(reason))) => unavailable(reason),
            Ok(Err(GatewayError::InDoubt(reason))) => Outcome::Info(reason),
            Err(_) => self.give_up(session).await,
        }
    }

    fn locked(&mut self, lock: i64, session: Session, answer: &Json) -> Outcome {
        let token = gateway::number(&answer["header"]["revision"]).map(Value::Int);
        self.held = Some(Held {
            lock,
            key: answer["key"].clone(),
            session,
        });
        let token = token.filter(|_| self.choices.fencing);
        Outcome::Ok(Some(token.unwrap_or_default()))
    }

    /// Stops waiting for the lock. Revokes the lease so that the lock cannot be granted later.
    async fn give_up(&mut self, session: Session) -> Outcome {
        self.gateway = gateway_of(&self.location);
        let request = json!({ "ID": session.id });
        let revoked = self.gateway.ask("/v3/lease/revoke", &request);
        match revoked.await {
            Ok(_) => declined(format!(
                "did not reach the front of the queue within {QUEUE_FOR:?}"
            )),
            Err(refusal) => Outcome::Info(refusal.reason()),
        }
    }

    pub async fn release(&mut self, lock: i64) -> Outcome {
        let Some(held) = self.held.take_if(|held| held.lock == lock) else {
            return self.not_held(lock).await;
        };
        let unlocked = self
            .gateway
            .ask("/v3/lock/unlock", &json!({ "key": held.key }))
            .await;
        let revoke = json!({ "ID": held.session.id });
        match unlocked {
            Ok(_) => {
                // If this request fails, the unused lease simply expires.
                let _ = self.gateway.ask("/v3/lease/revoke", &revoke).await;
                Outcome::Ok(None)
            }
            Err(error) => Outcome::Info(error.reason()),
        }
    }

    /// Declines the release of a lock that this client does not hold. A declined operation counts
    /// as served, so first check that the store answers. That check must time out before the
    /// operation does, or the runner would drop this client and any other lock it holds.
    async fn not_held(&mut self, lock: i64) -> Outcome {
        let request = json!({ "key": self.name(lock) });
        let lost = until_lost(self.held.as_ref().map(|held| &held.session.lease));
        let asked = self.gateway.ask("/v3/kv/range", &request);
        let asked = tokio::time::timeout(QUEUE_FOR, asked);
        tokio::select! {
            biased;
            // Report a lost lock immediately.
            () = lost => unavailable("the client has since lost the lock"),
            asked = asked => match asked {
                Ok(Ok(_)) => declined("this client does not hold the lock"),
                Ok(Err(refusal)) => unavailable(refusal.reason()),
                Err(_) => unavailable(format!("no answer within {QUEUE_FOR:?}")),
            }
        }
    }

    /// Waits until this client learns that it has lost its lock.
    pub async fn until_lost(&mut self) {
        until_lost(self.held.as_ref().map(|held| &held.session.lease)).await;
        self.held = None;
    }

    fn name(&self, lock: i64) -> String {
        gateway::bytes(&self.gateway.key("lock", lock))
    }

    async fn grant(&mut self) -> Result<Session, GatewayError> {
        let Granted { id, ttl } = self.gateway.grant(self.choices.lease.as_secs()).await?;
        let timing = LeaseTiming {
            renews_every: ttl / RENEWALS_PER_LEASE,
            looks_every: EXPIRY_CHECK_INTERVAL,
        };
        let renewer = Renewer {
            gateway: gateway_of(&self.location),
            request: json!({ "ID": id }),
        };
        Ok(Session {
            id,
            lease: Lease::keep(Instant::now() + ttl, timing, renewer),
        })
    }
}

fn gateway_of(location: &ClientLocation) -> Gateway {
    Gateway::new(location.clone(), location.server())
}

struct Renewer {
    gateway: Gateway,
    request: Json,
}

impl Renew for Renewer {
    fn renew(&mut self) -> BoxFuture<'_, Renewal> {
        Box::pin(async {
            let kept = self.gateway.ask("/v3/lease/keepalive", &self.request).await;
            let Some(kept) = kept.ok().and_then(|answer| answer.get("result").cloned()) else {
                return Renewal::Unknown;
            };
            // If the lease has expired, the response looks successful but has no TTL.
            match gateway::number(&kept["TTL"]) {
                Some(seconds @ 1..) => {
                    Renewal::Until(Instant::now() + Duration::from_secs(seconds as u64))
                }
                _ => Renewal::Gone,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{http, location};

    #[tokio::test]
    async fn a_renewal_without_ttl_means_the_lease_expired() {
        let alive = r#"{"result":{"header":{"revision":"4"},"ID":"7","TTL":"2"}}"#;
        let expired = r#"{"result":{"header":{"revision":"4"},"ID":"7"}}"#;
        let failed = r#"{"error":{"grpc_code":14,"message":"etcdserver: no leader"}}"#;
        let answers = [alive, failed, expired].map(|answer| http("200 OK", answer));
        let mut renewer = Renewer {
            gateway: gateway_of(&location(vec![answers.into()]).await),
            request: json!({ "ID": "7" }),
        };
        assert!(matches!(renewer.renew().await, Renewal::Until(_)));
        assert_eq!(renewer.renew().await, Renewal::Unknown);
        assert_eq!(renewer.renew().await, Renewal::Gone);
    }
}
