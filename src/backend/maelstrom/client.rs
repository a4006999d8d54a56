//! Translates calls to Maelstrom requests, and validates the replies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::call::micro_op;
use faultbench_workloads::maelstrom::Kind;
use faultbench_workloads::{Call, Failure, Outcome, ints};
use futures_util::future::BoxFuture;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::cluster::Cluster;
use super::exact;
use super::protocol::{Address, DECLINED, KEY_DOES_NOT_EXIST, Message, UNAVAILABLE, quoted};
use crate::runner::client::{Client, CpuUse, System};
use crate::targets::json;
use crate::topology::node::NodeId;

impl System for Cluster {
    fn connect(&self, node: NodeId) -> Box<dyn Client> {
        Box::new(Connection {
            cluster: self.this.upgrade().expect("the cluster is in use"),
            kind: self.exercise.kind,
            address: Address::Client(self.clients.fetch_add(1, Ordering::Relaxed)),
            node,
            requests: 0,
            offsets: BTreeMap::new(),
        })
    }

    /// These exercises are usually solved with a leader, and Maelstrom lets the others refuse.
    fn followers_may_refuse(&self) -> bool {
        self.exercise.kind == Kind::LinKv || self.exercise.kind.has_transactions()
    }

    /// A clock that fast-forwards waits for the nodes, however busy the machine is.
    fn cpu_use(&self, node: NodeId) -> Option<CpuUse> {
        let router = self.router();
        router
            .time
            .is_none()
            .then(|| router.nodes[node].cpu_use())?
    }

    /// Nodes do not report convergence, so always wait for the full duration.
    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            if self.exercise.kind.converges() {
                tokio::time::sleep(within).await;
            }
            Ok(())
        })
    }
}

struct Connection {
    cluster: Arc<Cluster>,
    kind: Kind,
    address: Address,
    node: NodeId,
    requests: u64,
    /// The next offset to poll in each log.
    offsets: BTreeMap<String, i64>,
}

impl Client for Connection {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            match self.perform(call).await {
                Ok(returned) => Outcome::Ok(returned),
                Err(Outcome::Info(why)) if call.is_read() => {
                    Outcome::Fail(Failure::Unavailable(why))
                }
                Err(outcome) => outcome,
            }
        })
    }

    /// Always true, which stops a failing client from being replaced. Replacement is unsafe because
    /// nodes may keep per-client state.
    fn has_seen_more(&self) -> bool {
        true
    }
}

impl Connection {
    async fn perform(&mut self, call: &Call) -> Result<Option<Value>, Outcome> {
        let arguments = || json::of(&call.value());
        let (request, field) = match *call {
            Call::Echo { .. } => (json!({"echo": arguments()}), Some("echo")),
            Call::Generate => (json!({}), Some("id")),
            Call::Broadcast { element } => (json!({"message": element}), None),
            Call::Add { element } => (json!({"element": element}), None),
            Call::Increment { by } => (json!({"delta": by}), None),
            Call::ReadSet if self.kind == Kind::Broadcast => (json!({}), Some("messages")),
            Call::ReadSet | Call::ReadCounter => (json!({}), Some("value")),
            Call::Read { key } => (json!({"key": key}), Some("value")),
            Call::Write { key, value } => (json!({"key": key, "value": value}), None),
            Call::Cas { key, old, new } => (json!({"key": key, "from": old, "to": new}), None),
            Call::Txn { .. } => (json!({"txn": arguments()}), Some("txn")),
            Call::Send { key, message } => {
                return self.send(key.to_string(), message).await.map(Some);
            }
            Call::Poll { key } => {
                let keys = [key, key.wrapping_add(1)].map(|key| key.to_string());
                return self.poll(keys).await.map(Some);
            }
            _ => {
                return Err(Outcome::ClientBroken(format!(
                    "Maelstrom has no operation `{}`",
                    call.f()
                )));
            }
        };
        let reply = self.ask(call.f(), request).await?;
        let Some(field) = field else {
            return Ok(None);
        };
        let value = match call {
            Call::Generate => identifier(&reply),
            _ => reply.body.get(field).and_then(json::value),
        };
        call.returned(value.as_ref())
            .map_err(|expected| malformed(&reply, field, expected))
    }

    async fn send(&mut self, key: String, message: i64) -> Result<Value, Outcome> {
        let reply = self
            .ask("send", json!({"key": key, "msg": message}))
            .await?;
        let offset: i64 = field(&reply, "offset", "a whole number")?;
        let record = ints(&[offset, message]);
        Ok(micro_op("send", &[Value::str(&key), record]))
    }

    /// Polls from this client's offsets, then commits the highest offsets received. As in
    /// Maelstrom, the client sends `list_committed_offsets` before it first polls a key. It
    /// starts at offset 0 anyway, which shows more of the log.
    async fn poll(&mut self, keys: [String; 2]) -> Result<Value, Outcome> {
        if keys.iter().any(|key| !self.offsets.contains_key(key)) {
            self.check_committed(&keys).await?;
        }
        let offsets =
            BTreeMap::from(keys.map(|key| (key.clone(), *self.offsets.entry(key).or_default())));
        let reply = self.ask("poll", json!({"offsets": offsets})).await?;
        let mut logs: BTreeMap<String, Option<Vec<[i64; 2]>>> = field(
            &reply,
            "msgs",
            "a map from keys to lists of [offset, message] pairs",
        )?;
        // Record an empty list for each key that has nothing new. That shows the end of its log.
        for key in offsets.into_keys() {
            logs.entry(key).or_default();
        }
        let (mut last, mut polled) = (BTreeMap::new(), Vec::new());
        for (key, pairs) in logs {
            let pairs = pairs.unwrap_or_default();
            let values = pairs.iter().map(|pair| ints(pair));
            polled.push((Value::str(&key), Value::List(values.collect())));
            let highest = pairs.iter().map(|[offset, _]| *offset).max();
            last.extend(highest.map(|offset| (key, offset)));
        }
        for (key, offset) in &last {
            let mut committed = self.cluster.committed.lock();
            let highest = committed.entry(key.clone()).or_default();
            *highest = *offset.max(highest);
        }
        if !last.is_empty() {
            self.ask("commit_offsets", json!({"offsets": last})).await?;
        }
        for (key, offset) in last {
            let next = self.offsets.entry(key).or_default();
            *next = offset.saturating_add(1).max(*next);
        }
        Ok(micro_op("poll", &[Value::Map(polled)]))
    }

    /// A consumer that trusted an offset that nobody committed would skip messages. A node may
    /// answer with the offset after the committed one, as Kafka does.
    async fn check_committed(&mut self, keys: &[String; 2]) -> Result<(), Outcome> {
        let request = json!({"keys": keys});
        let reply = self.ask("list_committed_offsets", request).await?;
        let listed: BTreeMap<String, i64> = field(&reply, "offsets", "a map from keys to offsets")?;
        let committed = self.cluster.committed.lock();
        let next = |key| committed.get(key).map_or(0, |last| last.saturating_add(1));
        match listed.iter().all(|(key, offset)| *offset <= next(key)) {
            true => Ok(()),
            false => Err(malformed(
                &reply,
                "offsets",
                "offsets that clients committed",
            )),
        }
    }

    /// Sends a request and returns its `_ok` reply. Otherwise, `Err` holds the call's outcome.
    async fn ask(&mut self, kind: &str, mut body: Json) -> Result<Message, Outcome> {
        body["type"] = kind.into();
        self.requests += 1;
        let reply = self
            .cluster
            .router()
            .request(self.address, self.node, self.requests, body);
        let down = || Outcome::Fail(Failure::Unavailable(format!("{} is down", self.node)));
        let reply = reply
            .ok_or_else(down)?
            .await
            .map_err(|error| Outcome::Info(error.to_string()))?;
        if reply.kind().strip_suffix("_ok") == Some(kind) {
            return Ok(reply);
        }
        if reply.kind() != "error" {
            return Err(malformed(
                &reply,
                "type",
                &format!("`{kind}_ok` or `error`"),
            ));
        }
        // Maelstrom's Go library omits the error code if it is 0 (timeout).
        let code = field::<Option<i64>>(&reply, "code", "a whole number")?.unwrap_or(0);
        let why = format!(
            "error {code}: {}",
            reply.body["text"].as_str().unwrap_or("no text")
        );
        Err(match code {
            KEY_DOES_NOT_EXIST if self.kind == Kind::LinKv && kind == "read" => {
                Outcome::Ok(Some(Value::Nil))
            }
            code if DECLINED.contains(&code) => Outcome::Fail(Failure::Declined(why)),
            code if UNAVAILABLE.contains(&code) => Outcome::Fail(Failure::Unavailable(why)),
            _ => Outcome::Info(why),
        })
    }
}

fn field<'a, T: Deserialize<'a>>(
    reply: &'a Message,
    name: &str,
    expected: &str,
) -> Result<T, Outcome> {
    T::deserialize(&reply.body[name]).map_err(|_| malformed(reply, name, expected))
}

/// The outcome is unknown and the run continues, so that it can still show a violation.
fn malformed(reply: &Message, field: &str, expected: &str) -> Outcome {
    let line = quoted(&reply.line);
    Outcome::Malformed(format!("{line}. Its `{field}` must be {expected}"))
}

/// An id can be any JSON value. Strings and small integers are recorded as they are, and other
/// values as JSON text.
fn identifier(reply: &Message) -> Option<Value> {
    let id = reply.body.get("id")?;
    if id.is_i64() || id.is_string() {
        return json::value(id);
    }
    let exact = exact::body(reply)["id"].to_string();
    Some(Value::str(&exact::unmarked(&exact)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huge_ids_stay_distinct() {
        let id = |last: u8| {
            let body = format!(
                r#"{{"id":["\"12345678901234567890",true,12345678901234567890123456789{last}]}}"#
            );
            let line = format!(r#"{{"src":"n1","dest":"c1","body":{body}}}"#);
            identifier(
                &Message::parse(&line, NodeId(0), &crate::topology::Topology::of(1)).unwrap(),
            )
            .unwrap()
        };
        assert_eq!(id(1), id(1));
        assert_ne!(id(1), id(2));
    }
}
