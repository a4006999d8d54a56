//! Describes one member's own copy of the data, so that members can be compared.
//!
//! etcd's `HashKV` covers all revisions since the last compaction. Two hashes are comparable only
//! at the same revision and compaction revision, so the description names both. A compaction is
//! replicated like a write, and correct members come to agree on all three.
//!
//! The hash leaves out what a compaction should have removed, so the current keys are read too.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;

use hyper::Method;
use serde_json::{Value as Json, json};

use super::PEER_PORT;
use super::gateway::{self, Gateway, GatewayError, number};
use crate::targets::http::Http;
use crate::targets::location::ClientLocation;

pub async fn digest(location: &ClientLocation) -> Result<String, String> {
    let mut gateway = Gateway::new(location.clone(), location.server());
    let history = history(&mut gateway, location).await?;
    let keys = by_reading(&mut gateway)
        .await
        .map_err(GatewayError::reason)?;
    Ok(history.map_or(keys.clone(), |it| format!("{it}; now at {keys}")))
}

/// `None` if the member offers no hash.
async fn history(
    gateway: &mut Gateway,
    location: &ClientLocation,
) -> Result<Option<String>, String> {
    // Older gateways lack this path. Their `/v3/maintenance/hash` covers more than the data.
    let hashed = match gateway.ask("/v3/maintenance/hashkv", &json!({})).await {
        Ok(hashed) => Some(hashed),
        Err(GatewayError::NotSent(reason)) => return Err(reason),
        Err(GatewayError::InDoubt(_)) => as_a_peer(location).await,
    };
    Ok(hashed.as_ref().and_then(describe))
}

/// Asks for the hash as members do when they check each other.
async fn as_a_peer(location: &ClientLocation) -> Option<Json> {
    let peer = SocketAddr::from((location.address(), PEER_PORT));
    let mut http = Http::new(location.clone(), peer);
    let answer = http.ask(Method::GET, "/members/hashkv", b"{}".into()).await;
    serde_json::from_slice(&answer.ok()?.body).ok()
}

fn describe(hashed: &Json) -> Option<String> {
    let (revision, hash) = (gateway::revision(hashed).ok()?, number(&hashed["hash"])?);
    Some(match number(&hashed["compact_revision"])? {
        ..=0 => format!("revision {revision}, never compacted, hash {hash}"),
        at => format!("revision {revision}, compacted at {at}, hash {hash}"),
    })
}

/// Hashes the run's current keys.
async fn by_reading(gateway: &mut Gateway) -> Result<String, GatewayError> {
    let all = gateway.key("", "");
    let request = gateway::get_all(all.strip_suffix('/').unwrap_or(&all), true);
    let range = gateway.ask("/v3/kv/range", &request).await?;
    let (revision, found) = (gateway::revision(&range)?, gateway::found(&range));
    let mut hasher = DefaultHasher::new();
    for entry in &found {
        (&entry.key, &entry.value, entry.mod_revision).hash(&mut hasher);
    }
    let (keys, hash) = (found.len(), hasher.finish());
    Ok(format!(
        "revision {revision}, {keys} keys, hash {hash:016x}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{http, location};

    #[tokio::test]
    async fn old_and_new_versions_describe_the_same_data_alike() {
        let new = r#"{"header":{"revision":"9"},"hash":34,"compact_revision":"5"}"#;
        let peer = r#"{"header":{"revision":9},"hash":34,"compact_revision":5}"#;
        let old = [http("404 Not Found", "Not Found"), http("200 OK", peer)];
        let connections = [http("200 OK", new)].into_iter().chain(old);
        let location = location(connections.map(|answer| vec![answer]).collect()).await;
        for _ in ["new", "old"] {
            let mut gateway = Gateway::new(location.clone(), location.server());
            let text = history(&mut gateway, &location).await.unwrap().unwrap();
            assert_eq!(text, "revision 9, compacted at 5, hash 34");
        }
    }
}
