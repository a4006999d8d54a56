//! The etcd driver. It uses the JSON gateway of the v3 API, which encodes keys and values in base64
//! (`etcd.io/docs/v3.4/dev-guide/api_grpc_gateway`).
//!
//! etcd's errors rarely say whether a write took effect. Once a write has been sent, any error
//! therefore means that its outcome is unknown.

mod digest;
mod feed;
mod gateway;
mod key_value;
mod kv;
mod leadership;
mod lock;
mod maintenance;
mod requests;
mod watch;

use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

use faultbench_workloads::{Call, Outcome};
use serde_json::{Value as Json, json};

use super::location::ClientLocation;
use super::responses::answered;
use super::status::MemberNames;
use super::{Driver, NodeStatus, Options};
use crate::plan::Setting;
use crate::runner::client::Client;
use crate::topology::node::NodeId;
use gateway::{Gateway, GatewayError};
use kv::Kv;
use leadership::Leadership;
use lock::Lock;
use watch::Watches;

/// Must match the target file.
const PEER_PORT: u16 = 2380;
/// The time limit for confirming the leader. It must be shorter than the status poll's timeout.
const CONFIRMED_WITHIN: Duration = Duration::from_millis(150);

/// The values of the target's options.
#[derive(Debug, Clone, Copy)]
struct Choices {
    /// Whether nodes answer reads without consulting their peers.
    serializable: bool,
    /// Whether acquiring a lock returns a fencing token.
    fencing: bool,
    lease: Duration,
}

struct Etcd {
    choices: Choices,
    members: MemberNames,
    watches: Arc<Watches>,
}

/// Creates the driver. Fails if the `lease` option is not a positive number of seconds.
pub fn driver(setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    let is = |name: &str, choice: &str| options.get(name).is_some_and(|chosen| chosen == choice);
    let lease = options.get("lease").and_then(|lease| lease.parse().ok());
    let lease = lease.filter(|seconds| *seconds > 0);
    let lease = lease.ok_or("the etcd option `lease` must be a number of seconds")?;
    Ok(Box::new(Etcd {
        choices: Choices {
            serializable: is("reads", "serializable"),
            fencing: is("fencing", "on"),
            lease: Duration::from_secs(lease),
        },
        members: MemberNames::default(),
        watches: Arc::new(Watches::new(setting.op_timeout())),
    }))
}

impl Driver for Etcd {
    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        let gateway = Gateway::new(location.clone(), location.server());
        Box::new(Connection {
            kv: Kv {
                gateway,
                serializable: self.choices.serializable,
            },
            lock: Lock::new(location.clone(), self.choices),
            watches: Arc::clone(&self.watches),
            location,
        })
    }

    fn offers(&self) -> &'static [&'static str] {
        maintenance::OFFERED
    }

    fn maintain<'a>(
        &'a self,
        location: &'a ClientLocation,
        name: &'a str,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(maintenance::maintain(location, name))
    }

    fn digest<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(digest::digest(location))
    }

    fn says_leader(&self) -> bool {
        true
    }

    fn status<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            let mut gateway = Gateway::new(location.clone(), location.server());
            let reported = Leadership::reported(&mut gateway).await.ok()?;
            // An isolated node cannot confirm the leader. Use the unconfirmed status in that case.
            let confirmed = reported
                .clone()
                .confirmed(&mut gateway, CONFIRMED_WITHIN)
                .await;
            let Leadership {
                member,
                leader,
                term,
            } = confirmed.unwrap_or(reported);
            Some(NodeStatus {
                leader: self
                    .members
                    .resolve(location.node, &member, leader.as_deref()),
                term: term as u64,
            })
        })
    }

    fn remove<'a>(
        &'a self,
        location: &'a ClientLocation,
        node: NodeId,
        add_back: bool,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let mut gateway = Gateway::new(location.clone(), location.server());
            let url = format!("http://{}:{PEER_PORT}", location.addresses[node.0]);
            remove(&mut gateway, &url, add_back)
                .await
                .map_err(GatewayError::reason)
        })
    }
}

/// Removes any existing member at `url`, then optionally adds a new member with the same URL.
async fn remove(gateway: &mut Gateway, url: &str, add_back: bool) -> Result<String, GatewayError> {
    let listed = gateway.ask("/v3/cluster/member/list", &json!({})).await?;
    let is_there = |member: &&Json| {
        let urls = member["peerURLs"].as_array();
        urls.is_some_and(|urls| urls.iter().any(|other| other == url))
    };
    let member = listed["members"].as_array();
    let member = member.and_then(|members| members.iter().find(is_there));
    if let Some(member) = member {
        let old = json!({ "ID": member["ID"] });
        gateway.ask("/v3/cluster/member/remove", &old).await?;
    }
    if !add_back {
        let listed = gateway.ask("/v3/cluster/member/list", &json!({})).await?;
        let left = listed["members"].as_array().map_or(0, Vec::len);
        return Ok(format!("the member was removed ({left} remaining)"));
    }
    let new = json!({ "peerURLs": [url] });
    let added = gateway.ask("/v3/cluster/member/add", &new).await?;
    let new = added["member"]["ID"].as_str().unwrap_or("(unknown id)");
    Ok(format!("member {new} was added"))
}

struct Connection {
    kv: Kv,
    lock: Lock,
    watches: Arc<Watches>,
    location: ClientLocation,
}

impl Client for Connection {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            match call {
                Call::Acquire { lock } => self.lock.acquire(*lock).await,
                Call::Release { lock } => self.lock.release(*lock).await,
                Call::Put { .. }
                | Call::Delete { .. }
                | Call::Watch { .. }
                | Call::Rewind { .. }
                | Call::Revision => {
                    let made = self.watches.call(&mut self.kv, &self.location, call);
                    made.await.unwrap_or_else(|error| error.outcome(call))
                }
                Call::Grammar { call: drawn } => {
                    let asked = requests::ask(&mut self.kv.gateway, drawn).await;
                    asked.map_or_else(|it| it.outcome(call), answered)
                }
                Call::KeyValue { call: on_strings } => {
                    let made = key_value::make(&mut self.kv, on_strings).await;
                    made.unwrap_or_else(|error| error.outcome(call))
                }
                Call::Inspect => leadership::inspect(&mut self.kv.gateway).await,
                _ => self
                    .kv
                    .call(call)
                    .await
                    .unwrap_or_else(|error| error.outcome(call)),
            }
        })
    }

    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.lock.until_lost())
    }
}
