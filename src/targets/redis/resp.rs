//! A client for any store that speaks the Redis protocol. It talks to one node.

use std::net::SocketAddr;
use std::sync::Arc;

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::commands::{Done, Durability, perform};
use super::wire::Wire;
use crate::runner::client::Client;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{declined, in_doubt, unavailable};
use crate::targets::reading::Rules;
use crate::targets::reading::response::{Ending, Response};
use crate::targets::session::NodeClient;
use crate::topology::node::NodeId;

/// Redis gives these errors before it runs a command. Other stores also give them for a write that
/// has lost its leader or its quorum, and may still commit.
const ABOUT_THE_CLUSTER: [&str; 4] = ["CLUSTERDOWN", "MASTERDOWN", "NOREPLICAS", "TRYAGAIN"];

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

    fn may_have_had_effect(&self, call: &Call, error: &str) -> bool {
        let response = Response::new(Ending::Error, error);
        ABOUT_THE_CLUSTER.iter().any(|code| error.starts_with(code))
            && !self.rules.says_unavailable(call, &response)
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
            Done::Refused(error) if self.may_have_had_effect(call, &error) => in_doubt(call, error),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{fixed, location};

    #[tokio::test]
    async fn an_error_about_the_cluster_is_definite_only_by_a_rule() {
        for (error, rules, is_definite) in [
            ("CLUSTERDOWN no leader", "", false),
            (
                "CLUSTERDOWN no leader",
                "unavailable.text = '^CLUSTER'",
                true,
            ),
            ("LOADING the log", "", true),
        ] {
            let location = location(vec![vec![fixed(format!("-{error}\r\n"))]]).await;
            let mut own = Rules::default();
            own.given = toml::from_str(rules).unwrap();
            let mut client = RespClient::new(location.server(), location).with_rules(own.into());
            let outcome = client.make(&Call::Write { key: 1, value: 2 }).await;
            let expected =
                if is_definite { unavailable(error) } else { Outcome::Info(error.into()) };
            assert_eq!(outcome, expected);
        }
    }
}
