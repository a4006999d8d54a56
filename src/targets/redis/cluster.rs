//! The Redis Cluster driver. A client stays connected to the owner of the keys and follows `MOVED`
//! redirects. After an error, the client reconnects, trying its own node first. During a partition,
//! each client is on the same side as its node.
//!
//! All keys share one hash slot, except those of a grammar. The primary that owns this slot counts
//! as the `leader`.

use futures_util::future::BoxFuture;
use std::net::SocketAddr;

use faultbench_workloads::{Call, Outcome};

use super::commands::{Done, Durability, TAG, perform};
use super::sentinel::durability;
use super::wire::{Wire, WireError};
use crate::plan::Setting;
use crate::runner::client::Client;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{declined, unavailable};
use crate::targets::{Driver, NodeStatus, Options};
use crate::topology::node::NodeId;

/// The redirect limit per operation. Reaching it means that nodes disagree on who owns the keys.
const REDIRECTIONS_MAX: usize = 5;

struct Cluster {
    durability: Durability,
}

pub fn driver(_setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    Ok(Box::new(Cluster {
        durability: durability(options)?,
    }))
}

impl Driver for Cluster {
    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        Box::new(ClusterClient {
            durability: self.durability,
            location,
            owner: None,
            own: None,
            contacted: None,
        })
    }

    fn says_leader(&self) -> bool {
        true
    }

    /// Asks `location.node` which primary owns the keys.
    fn status<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            let mut node = Wire::open(location, location.server()).await.ok()?;
            let slot = node.ask(&[&"CLUSTER", &"KEYSLOT", &TAG]).await.ok()?;
            let slot = slot.int().ok()??.try_into().ok()?;
            let nodes = node.ask(&[&"CLUSTER", &"NODES"]).await.ok()?;
            let (address, epoch) = primary_of(slot, nodes.text()?)?;
            Some(NodeStatus {
                leader: Some(location.node_at(&address)?),
                term: epoch,
            })
        })
    }
}

/// Finds the address and configuration epoch of a slot's primary in the output of `CLUSTER NODES`.
/// Each line is `id ip:port@bus flags primary ping pong epoch link slots…`.
fn primary_of(slot: u16, nodes: &str) -> Option<(String, u64)> {
    nodes.lines().find_map(|line| {
        let words: Vec<&str> = line.split(' ').collect();
        let [_, address, flags, _, _, _, epoch, _, slots @ ..] = words.as_slice() else {
            return None;
        };
        let has = slots.iter().any(|range| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let first = first.parse().ok();
            first.is_some_and(|first: u16| last.parse().is_ok_and(|l| (first..=l).contains(&slot)))
        });
        let primary = flags.split(',').any(|flag| flag == "master");
        let ip = address.split(':').next()?;
        (has && primary).then_some((ip.to_owned(), epoch.parse().ok()?))
    })
}

struct ClusterClient {
    durability: Durability,
    location: ClientLocation,
    /// The connection to the last known owner of the keys.
    owner: Option<Wire>,
    /// For the dumps of this node's own copy.
    own: Option<Wire>,
    contacted: Option<NodeId>,
}

impl Client for ClusterClient {
    fn contacted(&self) -> Option<NodeId> {
        self.contacted
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if matches!(call, Call::Grammar { call } if call.is_local()) {
                self.contacted = Some(self.location.node);
                return self.read_own_copy(call).await.unwrap_or_else(unavailable);
            }
            self.contacted = None;
            let mut connection = match self.owner.take() {
                Some(connection) => connection,
                None => match self.any_node().await {
                    Ok(connection) => connection,
                    Err(reason) => return unavailable(reason),
                },
            };
            for _ in 0..REDIRECTIONS_MAX {
                self.contacted = self.location.node_of(connection.server);
                let error = match perform(&mut connection, call, self.durability).await {
                    Done::Refused(error) => error,
                    Done::Outcome(outcome) => {
                        if matches!(outcome, Outcome::Ok(_)) {
                            self.owner = Some(connection);
                        }
                        return outcome;
                    }
                };
                connection = match moved_to(&error) {
                    Some(owner) => match Wire::open(&self.location, owner).await {
                        Ok(connection) => connection,
                        Err(reason) => return unavailable(reason),
                    },
                    None => return unavailable(error),
                };
            }
            unavailable(format!("redirected {REDIRECTIONS_MAX} times"))
        })
    }
}

/// Parses the address from `MOVED slot ip:port`.
fn moved_to(error: &str) -> Option<SocketAddr> {
    let (_slot, owner) = error.strip_prefix("MOVED ")?.split_once(' ')?;
    owner.parse().ok()
}

impl ClusterClient {
    async fn read_own_copy(&mut self, call: &Call) -> Result<Outcome, String> {
        let mut own = match self.own.take() {
            Some(own) => own,
            None => {
                let mut own = Wire::open(&self.location, self.location.server()).await?;
                own.ask(&[&"READONLY"]).await.map_err(WireError::reason)?;
                own
            }
        };
        match perform(&mut own, call, self.durability).await {
            Done::Refused(error) if moved_to(&error).is_some() => Ok(declined(error)),
            Done::Refused(error) => Err(error),
            Done::Outcome(outcome) => {
                self.own = matches!(outcome, Outcome::Ok(_)).then_some(own);
                Ok(outcome)
            }
        }
    }

    /// Connects to any node, trying the client's own node first.
    async fn any_node(&self) -> Result<Wire, String> {
        let nodes = self.location.addresses.len();
        let NodeId(own) = self.location.node;
        let mut last = String::new();
        for at in (own..nodes).chain(0..own) {
            match Wire::open(
                &self.location,
                self.location.server_at(self.location.addresses[at]),
            )
            .await
            {
                Ok(connection) => return Ok(connection),
                Err(reason) => last = reason,
            }
        }
        Err(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_primary_of_a_slot_is_found() {
        let nodes = "a 10.77.0.1:6379@16379 master,fail - 0 1 1 connected\n\
                     b 10.77.0.2:6379@16379 myself,master - 0 1 7 connected 0-5460 9000\n\
                     c 10.77.0.3:6379@16379 slave b 0 1 7 connected\n";
        assert_eq!(primary_of(5000, nodes), Some(("10.77.0.2".into(), 7)));
        assert_eq!(primary_of(9000, nodes), Some(("10.77.0.2".into(), 7)));
        assert_eq!(primary_of(9001, nodes), None);
    }
}
