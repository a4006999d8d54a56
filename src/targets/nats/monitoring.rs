//! Asks each server about its own state. The JetStream API cannot, because leaders answer it.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;
use hyper::Method;
use serde::Deserialize;
use serde_json::Value as Json;
use tokio::time::{Instant, sleep, timeout};

use crate::targets::http::Http;
use crate::targets::location::ClientLocation;

/// Must match the target file.
const MONITORING_PORT: u16 = 8222;
/// A server that does not hear of a change in this time is taken to be cut off or paused.
const HEARS_WITHIN: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub struct Monitor {
    server: SocketAddr,
    http: Http,
}

/// A server's position in the Raft log of streams' and consumers' settings.
#[derive(Clone, Copy, Deserialize)]
struct Progress {
    committed: u64,
    applied: u64,
}

impl Monitor {
    pub fn new(location: &ClientLocation, address: Ipv4Addr) -> Monitor {
        let server = SocketAddr::from((address, MONITORING_PORT));
        let http = Http::new(location.clone(), server);
        Monitor { server, http }
    }

    pub async fn report(&mut self, path: &str) -> Result<Json, String> {
        let server = self.server;
        let answer = self.http.ask(Method::GET, path, Vec::new()).await;
        let answer = answer.map_err(|error| error.to_string())?;
        if !answer.status.is_success() {
            return Err(format!("{server}{path} returned {}", answer.status));
        }
        serde_json::from_slice(&answer.body)
            .map_err(|error| format!("{server}{path} returned invalid JSON: {error}"))
    }

    async fn progress(&mut self) -> Option<Progress> {
        let report = timeout(HEARS_WITHIN, self.report("/raftz?group=_meta_")).await;
        let accounts = report.ok()?.ok()?;
        Progress::deserialize(&accounts.as_object()?.values().next()?["_meta_"]).ok()
    }
}

/// Waits until the servers have applied all changes of streams and consumers. One server confirms
/// such a change, and until then the others may answer as if it had not happened.
pub async fn await_metadata(monitors: &mut [Monitor]) {
    let began = Instant::now();
    let first = join_all(monitors.iter_mut().map(Monitor::progress)).await;
    let newest = first.iter().flatten().map(|it| it.committed).max();
    let is_catching_up = |it: Progress| {
        Some(it.applied) < newest && (it.applied < it.committed || began.elapsed() < HEARS_WITHIN)
    };
    for (monitor, mut progress) in monitors.iter_mut().zip(first) {
        while progress.is_some_and(is_catching_up) {
            sleep(POLL_INTERVAL).await;
            progress = monitor.progress().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{http, location};

    #[tokio::test]
    async fn the_wait_ends_when_the_first_commit_index_is_applied() {
        let at = |(committed, applied)| {
            let group = serde_json::json!({ "committed": committed, "applied": applied });
            http("200 OK", &format!(r#"{{"$SYS":{{"_meta_":{group}}}}}"#))
        };
        let location = location(vec![[(3, 1), (4, 2), (5, 3), (9, 9)].map(at).into()]).await;
        let mut monitors = [Monitor::new(&location, location.address())];
        await_metadata(&mut monitors).await;
        assert_eq!(monitors[0].progress().await.unwrap().applied, 9);
    }
}
