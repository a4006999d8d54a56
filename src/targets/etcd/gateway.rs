//! A client of etcd's JSON gateway, and builders for its requests.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use faultbench_workloads::{Call, Outcome};
use hyper::Method;
use hyper::body::Incoming;
use serde_json::{Value as Json, json};

use crate::targets::access::Access;
use crate::targets::http::{Http, HttpError};
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::{in_doubt, unavailable};

/// The longest lease that etcd grants.
const TTL_S_MAX: i64 = 9_000_000_000;

pub struct Gateway {
    http: Http,
    server: SocketAddr,
    access: Arc<Access>,
}

/// A lease as the server has granted it, which may be for longer than was requested.
pub(super) struct Granted {
    pub id: String,
    pub ttl: Duration,
}

#[derive(Debug)]
pub enum GatewayError {
    /// The request was never sent.
    NotSent(String),
    /// The request may have taken effect.
    InDoubt(String),
}

impl GatewayError {
    pub fn outcome(self, call: &Call) -> Outcome {
        match self {
            GatewayError::NotSent(reason) => unavailable(reason),
            GatewayError::InDoubt(reason) => in_doubt(call, reason),
        }
    }

    /// Whether the request named a revision that a compaction has passed.
    pub fn is_compacted(&self) -> bool {
        matches!(self, GatewayError::InDoubt(reason) if reason.contains("has been compacted"))
    }

    pub fn reason(self) -> String {
        match self {
            GatewayError::NotSent(reason) | GatewayError::InDoubt(reason) => reason,
        }
    }
}

impl Gateway {
    pub fn new(location: ClientLocation, server: SocketAddr) -> Gateway {
        Gateway {
            server,
            access: Arc::clone(&location.access),
            http: Http::new(location, server),
        }
    }

    /// The key of one of this run's objects.
    pub fn key(&self, kind: &str, id: impl Display) -> String {
        format!("{}/{kind}/{id}", self.access.prefix)
    }

    /// Sends a request and returns the JSON response. Logs in first if necessary.
    pub async fn ask(&mut self, path: &str, request: &Json) -> Result<Json, GatewayError> {
        let access = Arc::clone(&self.access);
        let Some(login) = &access.login else {
            return self.post(path, request).await;
        };
        let tokens = || login.tokens.lock();
        self.http.authorization = tokens().get(&self.server).cloned();
        if self.http.authorization.is_none() {
            let credentials = json!({ "name": login.user, "password": login.password });
            let answer = self.post("/v3/auth/authenticate", &credentials).await;
            let answer = answer.map_err(|error| GatewayError::NotSent(error.reason()))?;
            let token = answer["token"].as_str().unwrap_or_default();
            tokens().insert(self.server, token.to_owned());
            self.http.authorization = Some(token.to_owned());
        }
        let answer = self.post(path, request).await;
        // A token becomes invalid when it expires, the node restarts, or permissions change.
        if matches!(&answer, Err(GatewayError::InDoubt(reason)) if reason.contains("auth")) {
            tokens().remove(&self.server);
        }
        answer
    }

    pub(super) async fn grant(&mut self, ttl_s: u64) -> Result<Granted, GatewayError> {
        let lease = self
            .ask("/v3/lease/grant", &json!({ "TTL": ttl_s }))
            .await?;
        match (lease["ID"].as_str(), number(&lease["TTL"])) {
            (Some(id), Some(granted_s @ 1..=TTL_S_MAX)) => Ok(Granted {
                id: id.to_owned(),
                ttl: Duration::from_secs(granted_s.unsigned_abs()),
            }),
            _ => Err(GatewayError::InDoubt(format!(
                "/v3/lease/grant returned {lease}, but a lease has an ID and a TTL"
            ))),
        }
    }

    /// Opens a stream of responses. Reuses the previous request's auth token.
    pub async fn stream(&mut self, path: &str, request: &Json) -> Result<Incoming, HttpError> {
        self.http
            .stream(path, request.to_string().into_bytes())
            .await
    }

    async fn post(&mut self, path: &str, request: &Json) -> Result<Json, GatewayError> {
        let body = request.to_string().into_bytes();
        let answer = self.http.ask(Method::POST, path, body).await;
        let answer = answer.map_err(|error| match error {
            HttpError::NotSent(reason) => GatewayError::NotSent(reason),
            HttpError::InDoubt(reason) => GatewayError::InDoubt(reason),
        })?;
        let document: Json = serde_json::from_slice(&answer.body).map_err(|error| {
            GatewayError::InDoubt(format!("{path} returned invalid JSON: {error}"))
        })?;
        if answer.status.is_success() {
            return Ok(document);
        }
        let error = reason(&document).unwrap_or("no reason given");
        Err(GatewayError::InDoubt(format!("{}: {error}", answer.status)))
    }
}

/// Extracts the error text. etcd 3.6 sets only `message`; earlier versions also set `error`.
fn reason(refusal: &Json) -> Option<&str> {
    let message = refusal["message"].as_str();
    message.or_else(|| refusal["error"].as_str())
}

/// Encodes a key or value.
pub fn bytes(text: &str) -> String {
    STANDARD.encode(text)
}

/// Decodes a key or value.
pub fn text(json: &Json) -> Option<String> {
    let decoded = STANDARD.decode(json.as_str()?).ok()?;
    String::from_utf8(decoded).ok()
}

/// Decodes a 64-bit number. The gateway encodes numbers as strings and omits fields that are 0.
pub fn number(json: &Json) -> Option<i64> {
    match json {
        Json::Null => Some(0),
        Json::String(text) => text.parse().ok(),
        other => other.as_i64(),
    }
}

/// The store's revision in the header of a response.
pub fn revision(answer: &Json) -> Result<i64, GatewayError> {
    let revision = number(&answer["header"]["revision"]).filter(|revision| *revision > 0);
    revision.ok_or_else(|| GatewayError::InDoubt(format!("the response has no revision: {answer}")))
}

pub fn get(key: &str, serializable: bool) -> Json {
    json!({ "key": bytes(key), "serializable": serializable })
}

/// A range request for all keys that begin with `prefix`. The prefix must end in `/`.
pub fn get_all(prefix: &str, serializable: bool) -> Json {
    let end = format!("{}0", prefix.trim_end_matches('/'));
    json!({ "key": bytes(prefix), "range_end": bytes(&end), "serializable": serializable })
}

pub fn put(key: &str, value: &str) -> Json {
    json!({ "key": bytes(key), "value": bytes(value) })
}

/// The condition that a key was last modified at this revision. Revision 0 means the key is absent.
pub fn unchanged(key: &str, mod_revision: i64) -> Json {
    json!({
        "key": bytes(key),
        "target": "MOD",
        "result": "EQUAL",
        "mod_revision": mod_revision.to_string(),
    })
}

/// The condition that a key is absent or was last modified at this revision or before.
pub fn not_after(key: &str, mod_revision: i64) -> Json {
    let mut condition = unchanged(key, mod_revision.saturating_add(1));
    condition["result"] = "LESS".into();
    condition
}

/// Extends a request or a condition to all keys before `end`, if there is one.
pub fn up_to(mut request: Json, end: &Option<String>) -> Json {
    if let Some(end) = end {
        request["range_end"] = bytes(end).into();
    }
    request
}

/// The condition that a key has this value.
pub fn holds(key: &str, value: &str) -> Json {
    json!({ "key": bytes(key), "target": "VALUE", "result": "EQUAL", "value": bytes(value) })
}

/// An entry of a range response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    pub key: String,
    pub value: String,
    pub mod_revision: i64,
}

/// Parses a range response.
pub fn found(range: &Json) -> Vec<Found> {
    let one = |kv: &Json| {
        Some(Found {
            key: text(&kv["key"])?,
            value: text(&kv["value"]).unwrap_or_default(),
            mod_revision: number(&kv["mod_revision"])?,
        })
    };
    let kvs = range["kvs"].as_array();
    kvs.into_iter().flatten().filter_map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{http, location};

    #[tokio::test]
    async fn errors_of_old_and_new_versions_are_parsed() {
        let why = "etcdserver: requested lease not found";
        let old = format!(r#"{{"error":"{why}","message":"{why}","code":5}}"#);
        let new = format!(r#"{{"code":5,"message":"{why}","details":[]}}"#);
        for refusal in [old, new] {
            let location = location(vec![vec![http("404 Not Found", &refusal)]]).await;
            let mut gateway = Gateway::new(location, ([127, 0, 0, 1], 2379).into());
            let refused = gateway.ask("/v3/lease/revoke", &json!({ "ID": "7" })).await;
            let reported = refused.unwrap_err().reason();
            assert_eq!(reported, format!("404 Not Found: {why}"));
        }
    }

    #[test]
    fn a_range_is_read_from_the_gateways_json() {
        let range = json!({ "kvs": [
            { "key": "YS8x", "value": "Nw==", "mod_revision": "5" },
            { "key": "YS8y", "mod_revision": "6" },
        ]});
        let read = found(&range);
        assert_eq!((read[0].key.as_str(), read[0].value.as_str()), ("a/1", "7"));
        assert_eq!((read[1].value.as_str(), read[1].mod_revision), ("", 6));
        assert_eq!(found(&json!({ "header": {} })), []);
    }

    #[test]
    fn a_prefix_range_ends_at_the_incremented_last_byte() {
        let request = get_all("set/", false);
        assert_eq!(text(&request["range_end"]).unwrap(), "set0");
    }
}
