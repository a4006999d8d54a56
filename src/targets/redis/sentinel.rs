//! The Redis Sentinel driver: a primary, replicas, and a sentinel on every node.
//!
//! Clients follow the Sentinel client guidelines: ask a sentinel for the primary, connect, verify
//! the role, and start over after any error. During a partition, each client is on the same side as
//! its node, like an application in the same rack.

use futures_util::future::BoxFuture;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use faultbench_workloads::{Call, Outcome};

use super::SENTINEL_PORT;
use super::commands::{Done, Durability, perform};
use super::lock::Locks;
use super::resp::RespClient;
use super::wire::{Reply, Wire, WireError, Word};
use crate::plan::Setting;
use crate::runner::client::Client;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::unavailable;
use crate::targets::{Driver, NodeStatus, Options};
use crate::topology::node::NodeId;

/// The name under which sentinels monitor the primary. The `master-name` option overrides it.
const WATCHED: &str = "faultbench";
/// How long to wait for a sentinel before trying the next.
const SENTINEL_WITHIN: Duration = Duration::from_millis(300);

struct Sentinel {
    watched: String,
    durability: Durability,
    /// How long a lock lasts without a renewal.
    lease: Duration,
}

pub fn driver(_setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    Ok(Box::new(Sentinel {
        watched: options
            .get("master-name")
            .map_or(WATCHED, String::as_str)
            .to_owned(),
        durability: durability(options)?,
        lease: Duration::from_secs(number(options, "lease")?.max(1).into()),
    }))
}

/// Parses the `wait` and `wait-ms` options.
pub(super) fn durability(options: &Options) -> Result<Durability, String> {
    Ok(Durability {
        wait_replicas: number(options, "wait")?,
        wait_ms: number(options, "wait-ms")?.into(),
    })
}

fn number(options: &Options, name: &str) -> Result<u32, String> {
    let value = options.get(name).map_or("0", String::as_str);
    let number = value.parse();
    number.map_err(|_| format!("option {name} must be a number, not {value:?}"))
}

impl Driver for Sentinel {
    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        Box::new(SentinelClient {
            watched: self.watched.clone(),
            durability: self.durability,
            locks: Locks::new(self.lease),
            own: RespClient::new(location.server(), location.clone()),
            location,
            primary: None,
            contacted: None,
        })
    }

    fn says_leader(&self) -> bool {
        true
    }

    /// Reports the primary if the node's sentinel and its Redis server both name the same primary.
    fn status<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            let primary = Primary::seen_from(location, &self.watched).await?;
            let address = primary.field("ip")?;
            let leader = location.node_at(address)?;
            let mut own = Wire::open(location, location.server()).await.ok()?;
            let follows = Role::of(&mut own)
                .await
                .ok()?
                .fits(leader, address, location);
            let term = primary.field("config-epoch")?.parse().ok()?;
            follows.then_some(NodeStatus {
                leader: Some(leader),
                term,
            })
        })
    }

    fn doubts_leader<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let primary = Primary::seen_from(location, &self.watched).await;
            primary.is_none_or(|it| it.is_doubted())
        })
    }
}

fn sentinel(address: Ipv4Addr) -> SocketAddr {
    SocketAddr::from((address, SENTINEL_PORT))
}

/// The reply to `SENTINEL MASTER`: what one sentinel knows of the primary.
struct Primary(Vec<Reply>);

impl Primary {
    async fn seen_from(location: &ClientLocation, watched: &str) -> Option<Primary> {
        let address = sentinel(location.address());
        let mut sentinel = Wire::open(location, address).await.ok()?;
        let reply = sentinel.ask(&[&"SENTINEL", &"MASTER", &watched]).await;
        reply.ok()?.list().ok().map(Primary)
    }

    fn field(&self, name: &str) -> Option<&str> {
        let mut pairs = self.0.chunks(2);
        let pair = pairs.find(|pair| pair[0].text() == Some(name))?;
        pair.last()?.text()
    }

    /// Whether the sentinel has begun a failover, or counts the time until it may begin one. It
    /// completes a failover even if the primary answers again.
    fn is_doubted(&self) -> bool {
        let mut flags = self.field("flags").unwrap_or_default().split(',');
        let has_unanswered_ping = self.field("last-ping-sent").is_some_and(|ms| ms != "0");
        has_unanswered_ping || flags.any(|it| matches!(it, "disconnected" | "failover_in_progress"))
    }
}

/// The reply to `ROLE`.
struct Role(Vec<Reply>);

impl Role {
    async fn of(redis: &mut Wire) -> Result<Role, WireError> {
        redis.ask(&[&"ROLE"]).await?.list().map(Role)
    }

    fn word(&self, at: usize) -> Option<&str> {
        self.0.get(at)?.text()
    }

    fn is_primary(&self) -> bool {
        self.word(0) == Some("master")
    }

    /// Whether the role of `location.node` is consistent with `leader` being the primary.
    fn fits(&self, leader: NodeId, address: &str, location: &ClientLocation) -> bool {
        if leader == location.node {
            return self.is_primary();
        }
        let linked = self.word(3) == Some("connected");
        linked && self.word(1) == Some(address)
    }
}

struct SentinelClient {
    watched: String,
    durability: Durability,
    locks: Locks,
    location: ClientLocation,
    primary: Option<Wire>,
    /// For the dumps of this node's own copy.
    own: RespClient,
    contacted: Option<NodeId>,
}

impl Client for SentinelClient {
    fn contacted(&self) -> Option<NodeId> {
        self.contacted
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if matches!(call, Call::Grammar { call } if call.is_local()) {
                self.contacted = Some(self.location.node);
                return self.own.call(call).await;
            }
            self.contacted = None;
            let mut primary = match self.primary.take() {
                Some(primary) => primary,
                None => match self.find_primary().await {
                    Ok(primary) => primary,
                    Err(reason) => return unavailable(reason),
                },
            };
            self.contacted = self.location.node_of(primary.server);
            let done = match call {
                Call::Acquire { .. } | Call::Release { .. } => {
                    Done::Outcome(self.locks.call(&self.location, &mut primary, call).await)
                }
                _ => perform(&mut primary, call, self.durability).await,
            };
            match done {
                Done::Refused(error) => unavailable(error),
                Done::Outcome(outcome) => {
                    if matches!(outcome, Outcome::Ok(_)) {
                        self.primary = Some(primary);
                    }
                    outcome
                }
            }
        })
    }

    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.locks.until_lost())
    }
}

impl SentinelClient {
    async fn find_primary(&self) -> Result<Wire, String> {
        let address = self.ask_sentinels().await?;
        let mut primary = Wire::open(&self.location, self.location.server_at(address)).await?;
        match Role::of(&mut primary).await {
            Ok(role) if role.is_primary() => Ok(primary),
            Ok(_) => Err(format!(
                "a sentinel pointed to {address}, but that server is not a primary"
            )),
            Err(error) => Err(error.reason()),
        }
    }

    /// Asks each sentinel in turn for the primary's address, starting at the client's own node.
    async fn ask_sentinels(&self) -> Result<Ipv4Addr, String> {
        let nodes = self.location.addresses.len();
        let own = self.location.node.0;
        let mut last = String::new();
        for at in (own..nodes).chain(0..own) {
            let asked = self.ask_sentinel(self.location.addresses[at]);
            match tokio::time::timeout(SENTINEL_WITHIN, asked).await {
                Ok(Ok(address)) => return Ok(address),
                Ok(Err(reason)) => last = reason,
                Err(_) => last = format!("no answer within {SENTINEL_WITHIN:?}"),
            }
        }
        Err(format!("no sentinel reported a primary: {last}"))
    }

    async fn ask_sentinel(&self, address: Ipv4Addr) -> Result<Ipv4Addr, String> {
        let mut connection = Wire::open(&self.location, sentinel(address)).await?;
        let ask = [
            &"SENTINEL" as Word,
            &"GET-MASTER-ADDR-BY-NAME",
            &self.watched,
        ];
        match connection.ask(&ask).await.and_then(Reply::list).as_deref() {
            Ok([address, _port]) => {
                let address = address.text().and_then(|address| address.parse().ok());
                address.ok_or_else(|| "the sentinel returned an invalid address".to_owned())
            }
            Ok(_) => Err("the sentinel does not know the primary".to_owned()),
            Err(WireError::Refused(why) | WireError::Unclear(why) | WireError::Malformed(why)) => {
                Err(why.clone())
            }
        }
    }
}
