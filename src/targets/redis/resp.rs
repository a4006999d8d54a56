//! A client for any store that speaks the Redis protocol. It talks to one node.

use std::net::SocketAddr;
use std::sync::Arc;

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::commands::{Done, Durability, perform};
use super::wire::Wire;
use crate::runner::client::Client;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{declined, unavailable};
use crate::targets::reading::Rules;
use crate::targets::session::NodeClient;
use crate::topology::node::NodeId;

/// Parses the URL of a `redis` client. The error omits the URL, which may contain a password.
pub fn server(url: &str) -> Result<SocketAddr, String> {
    let server = url
        .strip_prefix("redis://")
        .or(url.strip_prefix("rediss://"));
    let server = server.and_then(|server| server.trim_end_matches('/').parse().ok());
    server.ok_or_else(|| {
        "expected redis://{ip}:PORT or rediss://{ip}:PORT; credentials belong in `login`".to_owned()
    })
}

pub struct RespClient {
    location: ClientLocation,
    server: SocketAddr,
    open: Option<Wire>,
    rules: Arc<Rules>,
}

impl RespClient {
    pub fn new(server: SocketAddr, location: ClientLocation) -> RespClient {
        RespClient {
            location,
            server,
            open: None,
            rules: Arc::default(),
        }
    }

    pub(crate) fn with_rules(self, rules: Arc<Rules>) -> RespClient {
        RespClient { rules, ..self }
    }

    async fn make(&mut self, call: &Call) -> Outcome {
        let is_local = matches!(call, Call::Grammar { call } if call.is_local());
        if is_local && self.contacted() != Some(self.location.node) {
            return declined("the URL does not lead to this node");
        }
        let mut connection = match self.open.take() {
            Some(connection) => connection,
            None => match Wire::open(&self.location, self.server).await {
                Ok(connection) => Wire {
                    rules: Arc::clone(&self.rules),
                    ..connection
                },
                Err(reason) => return unavailable(reason),
            },
        };
        match perform(&mut connection, call, Durability::default()).await {
            Done::Refused(error) => unavailable(error),
            Done::Outcome(outcome) => {
                if matches!(outcome, Outcome::Ok(_)) {
                    self.open = Some(connection);
                }
                outcome
            }
        }
    }
}

impl NodeClient for RespClient {}

impl Client for RespClient {
    fn contacted(&self) -> Option<NodeId> {
        self.location.node_of(self.server)
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.make(call))
    }
}
