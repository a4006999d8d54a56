//! The calls of the `watch` workload.
//!
//! The watches belong to the run and not to a client, which is dropped when a call times out. Each
//! node has one lasting watch of each key, and calls only collect what it has received.

use std::collections::BTreeMap;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Past, ints};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use tokio::time::{Instant, timeout};

use super::feed::{End, Feed, StreamNames};
use super::gateway::{self, Gateway, GatewayError, number};
use super::kv::Kv;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{declined, unavailable, unsupported};
use crate::topology::node::NodeId;

const KIND: &str = "watched";
/// Beyond this many keys, a node's watch that has been unused for the longest time is closed.
const KEYS_PER_NODE_MAX: usize = 16;
/// How long a lasting watch may stay silent about an event that its node has, until it reconnects.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// A watch of past revisions makes its node scan them, so these watches are few and short.
const REWINDS_PER_KEY_MAX: usize = 2;
const REWIND_LASTS: Duration = Duration::from_millis(500);
const REWIND_EVENTS: usize = 20;
/// How many revisions a rewind goes back if the store has never been compacted.
const REWIND_REVISIONS: i64 = 50;
const FIRST_REVISION: i64 = 1;

/// The watches of a run.
pub struct Watches {
    /// How long a call waits for the events that it knows to be on their way.
    patience: Duration,
    names: StreamNames,
    watched: Mutex<BTreeMap<NodeId, BTreeMap<i64, Watched>>>,
    last_changes: Mutex<BTreeMap<i64, LastChanges>>,
}

/// The watches of one key through one node.
struct Watched {
    lasting: Feed,
    rewinds: Vec<Feed>,
    used: Instant,
}

/// The revisions of a key's last acknowledged changes.
#[derive(Default, Clone, Copy)]
struct LastChanges {
    write: Option<i64>,
    delete: Option<i64>,
}

/// What a read of a key says about revisions.
#[derive(Clone, Copy)]
struct Current {
    store: i64,
    /// The revision of the key's value, or 0 if it has none.
    value: i64,
}

impl Watches {
    pub fn new(op_timeout: Duration) -> Watches {
        Watches {
            patience: op_timeout / 2,
            names: StreamNames::default(),
            watched: Mutex::default(),
            last_changes: Mutex::default(),
        }
    }

    pub async fn call(
        &self,
        kv: &mut Kv,
        location: &ClientLocation,
        call: &Call,
    ) -> Result<Outcome, GatewayError> {
        let gateway = &mut kv.gateway;
        let result = match *call {
            Call::Put { key, value } => {
                let request = gateway::put(&gateway.key(KIND, key), &value.to_string());
                let revision = gateway::revision(&gateway.ask("/v3/kv/put", &request).await?)?;
                self.last_changes.lock().entry(key).or_default().write = Some(revision);
                ints(&[value, revision])
            }
            Call::Delete { key } => {
                let request = json!({ "key": gateway::bytes(&gateway.key(KIND, key)) });
                let answer = gateway.ask("/v3/kv/deleterange", &request).await?;
                let revision = gateway::revision(&answer)?;
                if number(&answer["deleted"]) == Some(0) {
                    return Ok(declined("the register is unset"));
                }
                self.last_changes.lock().entry(key).or_default().delete = Some(revision);
                Value::Int(revision)
            }
            // Only a linearizable read promises the newest revision.
            Call::Revision => Value::Int(current(gateway, 0, false).await?.store),
            Call::Watch { key } => return self.watch(kv, location, key).await,
            Call::Rewind { key, to } => return self.rewind(kv, location, key, to).await,
            _ => return Ok(unsupported(call)),
        };
        Ok(Outcome::Ok(Some(result)))
    }

    /// Waits for the events up to the key's current value. A stalled watch therefore causes a
    /// failure instead of an empty result.
    async fn watch(
        &self,
        kv: &mut Kv,
        location: &ClientLocation,
        key: i64,
    ) -> Result<Outcome, GatewayError> {
        let now = current(&mut kv.gateway, key, kv.serializable).await?;
        let of = (location, &kv.gateway, key, now);
        let arrived = self.with(of, |watched| watched.lasting.until_past(now.value));
        let is_behind = timeout(self.patience, arrived).await.is_err();
        // Nothing may be awaited from here on, or a timeout would lose the events.
        let parts = self.with(of, |watched| {
            if is_behind {
                watched.lasting.hurry(SILENCE_MAX);
            }
            watched.collect()
        });
        Ok(match is_behind && parts.is_empty() {
            true => unavailable(format!("the watch has not reached revision {}", now.value)),
            false => Outcome::Ok(Some(Value::List(parts))),
        })
    }

    /// Starts a short watch at a past revision. Later calls collect its events, because a node
    /// sends old events only ten times a second, and waiting for that would hold up the load.
    async fn rewind(
        &self,
        kv: &mut Kv,
        location: &ClientLocation,
        key: i64,
        to: Past,
    ) -> Result<Outcome, GatewayError> {
        let last = self.last_changes.lock().get(&key).copied();
        let now = current(&mut kv.gateway, key, kv.serializable).await?;
        let from = match to {
            Past::Write => last.and_then(|last| last.write),
            Past::Delete => last.and_then(|last| last.delete),
            // The node will refuse this revision, and name the oldest that it has.
            Past::Compaction => is_compacted(&mut kv.gateway)
                .await?
                .then_some(FIRST_REVISION),
        };
        let from = from.unwrap_or((now.store - REWIND_REVISIONS).max(FIRST_REVISION));
        let end = Some(End {
            at: Instant::now() + REWIND_LASTS,
            events: REWIND_EVENTS,
        });
        let name = kv.gateway.key(KIND, key);
        Ok(self.with((location, &kv.gateway, key, now), |watched| {
            let open = watched.rewinds.iter().filter(|feed| !feed.is_over());
            if open.count() >= REWINDS_PER_KEY_MAX {
                return declined("the client's earlier rewinds of this key are still open");
            }
            let feed = Feed::start(location, name, from, end, &self.names);
            watched.rewinds.push(feed);
            Outcome::Ok(Some(Value::List(watched.collect())))
        }))
    }

    /// Gives access to a node's watches of a key. The first use starts the lasting one.
    fn with<T>(
        &self,
        (location, gateway, key, now): (&ClientLocation, &Gateway, i64, Current),
        act: impl FnOnce(&mut Watched) -> T,
    ) -> T {
        let mut nodes = self.watched.lock();
        let keys = nodes.entry(location.node).or_default();
        if keys.len() >= KEYS_PER_NODE_MAX && !keys.contains_key(&key) {
            let oldest = keys.iter().min_by_key(|(_, watched)| watched.used);
            let oldest = oldest.map(|(key, _)| *key);
            keys.retain(|key, _| Some(*key) != oldest);
        }
        let from = if now.value > 0 { now.value } else { now.store.saturating_add(1) };
        let watched = keys.entry(key).or_insert_with(|| Watched {
            lasting: Feed::start(location, gateway.key(KIND, key), from, None, &self.names),
            rewinds: Vec::new(),
            used: Instant::now(),
        });
        watched.used = Instant::now();
        act(watched)
    }
}

impl Watched {
    fn collect(&mut self) -> Vec<Value> {
        let mut parts = self.lasting.collect();
        self.rewinds.retain(|feed| {
            let is_over = feed.is_over();
            parts.extend(feed.collect());
            !is_over
        });
        parts
    }
}

async fn current(
    gateway: &mut Gateway,
    key: i64,
    serializable: bool,
) -> Result<Current, GatewayError> {
    let request = gateway::get(&gateway.key(KIND, key), serializable);
    let range: Json = gateway.ask("/v3/kv/range", &request).await?;
    Ok(Current {
        store: gateway::revision(&range)?,
        value: number(&range["kvs"][0]["mod_revision"]).unwrap_or(0),
    })
}

/// Whether the node has dropped its first revision.
async fn is_compacted(gateway: &mut Gateway) -> Result<bool, GatewayError> {
    let mut request = gateway::get(&gateway.key(KIND, 0), true);
    request["revision"] = FIRST_REVISION.into();
    match gateway.ask("/v3/kv/range", &request).await {
        Ok(_) => Ok(false),
        Err(error) if error.is_compacted() => Ok(true),
        Err(error) => Err(error),
    }
}
