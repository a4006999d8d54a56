//! Describes one server's own copy of the stream, so that servers can be compared.

use serde_json::Value as Json;

use super::monitoring::Monitor;
use crate::targets::location::ClientLocation;

pub async fn digest(location: &ClientLocation) -> Result<String, String> {
    let mut monitor = Monitor::new(location, location.address());
    let report = monitor.report("/jsz?accounts=true&streams=true").await?;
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
