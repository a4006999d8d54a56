//! Describes one server's own copy of the stream, so that servers can be compared.
//!
//! The stream's leader answers all requests of the JetStream API. Only the monitoring port shows a
//! follower's state.

use std::net::SocketAddr;

use hyper::Method;
use serde_json::Value as Json;

use crate::targets::http::Http;
use crate::targets::location::ClientLocation;

/// Must match the target file.
const MONITORING_PORT: u16 = 8222;
const PATH: &str = "/jsz?accounts=true&streams=true";

pub async fn digest(location: &ClientLocation) -> Result<String, String> {
    let server = SocketAddr::from((location.address(), MONITORING_PORT));
    let mut http = Http::new(location.clone(), server);
    let answer = http.ask(Method::GET, PATH, Vec::new()).await;
    let answer = answer.map_err(|error| error.to_string())?;
    if !answer.status.is_success() {
        return Err(format!("{server}{PATH} returned {}", answer.status));
    }
    let report = serde_json::from_slice(&answer.body)
        .map_err(|error| format!("{server}{PATH} returned invalid JSON: {error}"))?;
    Ok(describe(&report, &location.access.prefix))
}

fn describe(report: &Json, name: &str) -> String {
    let accounts = report["account_details"].as_array().into_iter().flatten();
    let streams = accounts.filter_map(|account| account["stream_detail"].as_array());
    let Some(stream) = streams.flatten().find(|stream| stream["name"] == name) else {
        return "no copy of the stream".to_owned();
    };
    let [messages, bytes, last] =
        ["messages", "bytes", "last_seq"].map(|field| stream["state"][field].as_u64().unwrap_or(0));
    format!("{messages} messages of {bytes} bytes, up to sequence number {last}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_runs_stream_is_described() {
        let state = json!({ "messages": 3, "bytes": 120, "last_seq": 4 });
        let streams = json!([{ "name": "other", "state": {} }, { "name": "own", "state": state }]);
        let report = json!({ "account_details": [{}, { "stream_detail": streams }] });
        let expected = "3 messages of 120 bytes, up to sequence number 4";
        assert_eq!(describe(&report, "own"), expected);
        assert_eq!(describe(&report, "lost"), "no copy of the stream");
    }
}
