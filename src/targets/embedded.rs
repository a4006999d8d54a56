//! The driver of the embedded stores. Each node is a `faultbench node` process.

mod calls;
pub mod session;

use futures_util::TryFutureExt;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use faultbench_stores::protocol::{self, ClientError, Op, Reply, Token};
use faultbench_stores::store::Config;

use super::location::{ClientLocation, connected};
use super::place::Place;
use super::{Driver, NodeStatus, Options, described};
use crate::plan::Setting;
use crate::runner::client::Client;
use crate::topology::node::NodeId;
use session::{Session, Way};

/// Must match the target files.
const PORT: u16 = 7400;

/// A connect timeout is a definite failure, because no request was sent.
const CONNECT_WITHIN: Duration = Duration::from_millis(500);

struct Embedded {
    bug: Option<String>,
    /// The store's options. Numeric values become JSON numbers.
    tuning: BTreeMap<String, serde_json::Value>,
    has_leader: bool,
    sessions_move: bool,
}

pub fn driver(setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    let description = described(setting)?;
    let chosen = |(name, value): (&String, &String)| {
        let number = value.parse::<u64>().map(serde_json::Value::from);
        let value = number.unwrap_or_else(|_| value.clone().into());
        (name.clone(), value)
    };
    Ok(Box::new(Embedded {
        bug: setting.bug.clone(),
        tuning: options.iter().map(chosen).collect(),
        has_leader: !description.is_leaderless(),
        sessions_move: description.clients.moves(),
    }))
}

fn socket(address: Ipv4Addr) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(address), PORT)
}

async fn ask(location: &ClientLocation, op: Op) -> Result<Reply, String> {
    let stream = location
        .network
        .dial(location.node, socket(location.address()));
    let node = stream.await.and_then(protocol::Client::over);
    let mut node = node.map_err(|error| error.to_string())?;
    node.call(&op).await.map_err(|error| error.to_string())
}

async fn status(location: &ClientLocation) -> Option<protocol::Status> {
    match ask(location, Op::Status).await.ok()? {
        Reply::Ok(protocol::Value::Status(status)) => Some(status),
        _ => None,
    }
}

/// Converts an embedded store's status to the form common to all targets.
pub fn node_status(status: &protocol::Status) -> NodeStatus {
    NodeStatus {
        leader: status.leader.map(|id| NodeId(id as usize - 1)),
        term: status.term,
    }
}

impl Driver for Embedded {
    fn config(&self, place: &Place<'_>) -> Option<String> {
        let sockets = place.addresses.iter().copied().map(socket);
        let config = Config {
            id: place.node.0 as u64 + 1,
            listen: socket(place.addresses[place.node.0]),
            peers: (1..).zip(sockets).collect(),
            dir: place.data.to_owned(),
            bug: self.bug.clone(),
            tuning: self.tuning.clone(),
            seed: None,
            joins: false,
        };
        Some(serde_json::to_string(&config).expect("a configuration is serializable"))
    }

    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        let nodes = if self.sessions_move {
            Arc::clone(&location.addresses)
        } else {
            Arc::from([location.address()])
        };
        let home = if self.sessions_move { location.node.0 } else { 0 };
        let count = nodes.len();
        Box::new(Session::new(OverTcp { nodes, open: None }, count, home))
    }

    fn says_leader(&self) -> bool {
        self.has_leader
    }

    fn status<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move { status(location).await.as_ref().map(node_status) })
    }

    fn remove<'a>(
        &'a self,
        location: &'a ClientLocation,
        node: NodeId,
        add_back: bool,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let node = node.0 as u64 + 1;
            let op = if add_back { Op::Replace { node } } else { Op::Remove { node } };
            match ask(location, op).await {
                Ok(Reply::Ok(_)) if !add_back => Ok(format!("{} removed n{node}", location.node)),
                Ok(Reply::Ok(_)) => Ok(format!("{} added a replacement member", location.node)),
                Ok(other) => Err(format!("{other:?}")),
                Err(problem) => Err(problem),
            }
        })
    }

    fn has_caught_up<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            status(location)
                .await
                .is_some_and(|status| status.caught_up)
        })
    }
}

/// Keeps one TCP connection, and reconnects when the session moves to another node.
struct OverTcp {
    nodes: Arc<[Ipv4Addr]>,
    open: Option<(usize, protocol::Client)>,
}

impl Way for OverTcp {
    fn ask<'a>(
        &'a mut self,
        node: usize,
        op: &'a Op,
        session: &'a mut Token,
    ) -> BoxFuture<'a, Result<Reply, ClientError>> {
        Box::pin(async move {
            let mut client = match self.open.take() {
                Some((open, client)) if open == node => client,
                _ => connect(self.nodes[node]).await?,
            };
            client.resume(session.clone());
            let reply = client.call(op).await?;
            *session = client.session().clone();
            self.open = Some((node, client));
            Ok(reply)
        })
    }
}

async fn connect(address: Ipv4Addr) -> Result<protocol::Client, ClientError> {
    let server = socket(address);
    let opened = protocol::Client::connect(server).map_err(|error| error.to_string());
    let opened = connected(server, CONNECT_WITHIN, opened).await;
    opened.map_err(|why| ClientError::NotSent(io::Error::other(why)))
}
