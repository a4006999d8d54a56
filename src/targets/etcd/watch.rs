//! Watches a key. The stream stays open between calls. After a disconnect, the watch resumes after
//! the last event received. Events are reported exactly as they arrive.

use std::collections::BTreeMap;

use faultbench_checkers::Value;
use faultbench_workloads::{Outcome, ints};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde_json::{Value as Json, json};

use super::gateway::{self, Gateway, GatewayError, number};
use super::kv::Kv;
use crate::targets::outcomes::unavailable;

const KIND: &str = "watched";

/// Writes a key. The result is the value and its revision.
pub async fn put(gateway: &mut Gateway, key: i64, value: i64) -> Result<Outcome, GatewayError> {
    let request = gateway::put(&gateway.key(KIND, key), &value.to_string());
    let answer = gateway.ask("/v3/kv/put", &request).await?;
    let revision = number(&answer["header"]["revision"]);
    Ok(Outcome::Ok(
        revision.map(|revision| ints(&[value, revision])),
    ))
}

#[derive(Default)]
pub struct Watcher {
    /// The revision of the last reported event of each key.
    reported: BTreeMap<i64, i64>,
    stream: Option<Stream>,
}

struct Stream {
    key: i64,
    body: Incoming,
    unread: Vec<u8>,
}

impl Watcher {
    /// Waits for all new events up to the key's current revision, and returns them. A stalled
    /// stream therefore causes a timeout instead of an empty result.
    pub async fn watch(&mut self, kv: &mut Kv, key: i64) -> Outcome {
        let mut events = Vec::new();
        match self.catch_up(kv, key, &mut events).await {
            Err(reason) if events.is_empty() => unavailable(reason),
            _ => Outcome::Ok(Some(Value::List(events))),
        }
    }

    async fn catch_up(
        &mut self,
        kv: &mut Kv,
        key: i64,
        events: &mut Vec<Value>,
    ) -> Result<(), String> {
        let name = kv.gateway.key(KIND, key);
        let request = gateway::get(&name, kv.serializable);
        let range = kv.gateway.ask("/v3/kv/range", &request).await;
        let range = range.map_err(GatewayError::reason)?;
        let revision = |field: &str| number(&range["kvs"][0][field]).unwrap_or(0);
        let reported = self.reported.entry(key).or_default();
        if *reported >= revision("mod_revision") {
            return Ok(());
        }
        let mut stream = match self.stream.take().filter(|stream| stream.key == key) {
            Some(stream) => stream,
            None => {
                let start = revision("create_revision").max(*reported + 1);
                let watch = json!({ "key": request["key"], "start_revision": start });
                let request = json!({ "create_request": watch });
                let body = kv.gateway.stream("/v3/watch", &request).await;
                Stream {
                    key,
                    body: body.map_err(|error| error.to_string())?,
                    unread: Vec::new(),
                }
            }
        };
        while *reported < revision("mod_revision") {
            let response = stream.response().await?;
            for event in response["events"].as_array().into_iter().flatten() {
                let text = gateway::text(&event["kv"]["value"]).unwrap_or_default();
                let value = text.parse().map_or_else(|_| Value::str(&text), Value::Int);
                *reported = number(&event["kv"]["mod_revision"]).unwrap_or(0);
                events.push(Value::List(vec![Value::Int(*reported), value]));
            }
        }
        self.stream = Some(stream);
        Ok(())
    }
}

impl Stream {
    /// Reads one line. Fails if the watch has ended.
    async fn response(&mut self) -> Result<Json, String> {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.unread.drain(..=end).collect();
                let line: Json = serde_json::from_slice(&line)
                    .map_err(|error| format!("the watch sent invalid JSON: {error}"))?;
                let result = line
                    .get("result")
                    .filter(|result| result["canceled"] != true);
                return result
                    .cloned()
                    .ok_or_else(|| format!("the watch ended: {line}"));
            }
            let frame = self.body.frame().await.ok_or("the watch was closed")?;
            let frame = frame.map_err(|error| error.to_string())?;
            self.unread.extend(frame.into_data().unwrap_or_default());
        }
    }
}
