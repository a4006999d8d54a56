//! Readiness probes.

use std::io;
use std::time::Duration;

use hyper::{Method, Uri};

use faultbench_workloads::Outcome;

use super::command::NotReady;
use super::{Cluster, log};
use crate::targets::description::Probe;
use crate::targets::http::Http;
use crate::targets::library::NOT_OPENED;
use crate::topology::node::NodeId;

/// The time for a first probe. It doubles after each probe that needs longer.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The log probe searches this many bytes at the end of each log.
const LOG_BYTES: u64 = 1 << 20;

impl Cluster {
    /// Runs the process's readiness probe once. If that takes longer than `within`, doubles it.
    pub(super) async fn serves(
        &self,
        node: NodeId,
        process: usize,
        within: &mut Duration,
    ) -> Result<(), NotReady> {
        let probe = match &self.target.description.processes(node)[process].ready {
            Some(probe) => probe,
            None if node.0 < self.target.libraries.len() => &Probe::None,
            None => return self.listens(node),
        };
        let limit = self.health_times(node).and_then(|it| it.timeout);
        *within = limit.unwrap_or(Duration::MAX).min(*within);
        let attempt = tokio::time::timeout(*within, self.run_probe(node, process, probe));
        attempt.await.unwrap_or_else(|_| {
            let late = format!("no answer within {within:.1?}");
            *within = within.saturating_mul(2);
            Err(NotReady::yet(late))
        })
    }

    /// Runs the probes of all the node's processes once, each for at most `within`.
    pub(super) async fn is_healthy(&self, node: NodeId, within: Duration) -> Result<(), String> {
        if self.members[node.0].lock().has_finished() {
            return Ok(());
        }
        self.members[node.0].lock().check_running()?;
        for process in 0..self.target.description.processes(node).len() {
            let served = self.serves(node, process, &mut { within }).await;
            served.map_err(|not_ready| not_ready.why)?;
        }
        Ok(())
    }

    async fn run_probe(&self, node: NodeId, process: usize, probe: &Probe) -> Result<(), NotReady> {
        if let Some(library) = self.target.libraries.get(node.0) {
            match library.open().await {
                Outcome::Fail(failure) => {
                    // With no peer and no fault in its way, it would answer the same again.
                    let is_alone = self.members.len() == 1 && self.disks.of(node).is_none();
                    let why = failure.reason().to_owned();
                    let hopeless = is_alone && library.starts() == 1 && why.starts_with(NOT_OPENED);
                    return Err(NotReady { why, hopeless });
                }
                Outcome::Info(why) => return Err(NotReady::yet(why)),
                // The first call reports a driver that does not speak the protocol.
                _ => {}
            }
        }
        let place = self.place(node);
        match probe {
            Probe::None => Ok(()),
            Probe::Tcp(address) => {
                let address = self.target.render(address, &place);
                let connected = self.reach(node, &address).await;
                connected.map_err(|error| NotReady::yet(format!("{address}: {error}")))
            }
            Probe::Http(url) => {
                let url = self.target.render(url, &place);
                let answer = self.get(node, &url).await;
                answer.map_err(|error| NotReady::yet(format!("{url}: {error}")))
            }
            Probe::Command(argv) => {
                let mut task = self.task(node, argv).map_err(NotReady::yet)?;
                task.within = Duration::MAX;
                task.run_async().await
            }
            Probe::Log(text) => {
                let text = self.target.render(text, &place);
                let logs = self.logs(node, process);
                // What an earlier start has printed says nothing about this one.
                let starts = self.members[node.0].lock().log_starts[process];
                let found = logs.iter().zip(starts).any(|(file, start)| {
                    let length = file.metadata().map_or(0, |it| it.len());
                    let new = length.checked_sub(start).unwrap_or(length);
                    log::end_of(file, new.min(LOG_BYTES)).contains(&text)
                });
                found
                    .then_some(())
                    .ok_or_else(|| NotReady::yet(format!("the log does not contain {text:?}")))
            }
        }
    }

    /// Connects to any of the addresses that the name has.
    async fn reach(&self, node: NodeId, address: &str) -> io::Result<()> {
        let mut connected = Err(io::Error::other("the host has no address"));
        for to in tokio::net::lookup_host(address).await? {
            connected = self.watch.dial(node, to).await.map(drop);
            if connected.is_ok() {
                break;
            }
        }
        connected
    }

    async fn get(&self, node: NodeId, url: &str) -> Result<(), String> {
        let uri: Uri = url.parse().map_err(|error| format!("{error}"))?;
        let authority = uri.authority().ok_or("the URL names no host")?;
        let server = authority.as_str().parse();
        let server = server.map_err(|_| "the URL's host must be {ip}:port".to_owned())?;
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        let mut location = self.location(node, &self.watch);
        // A store that uses TLS may report its health on a port without TLS.
        if location.access.tls.is_some() && uri.scheme_str() != Some("https") {
            location.access = Default::default();
        }
        let mut http = Http::new(location, server);
        let answer = http.ask(Method::GET, path, Vec::new()).await;
        let status = answer.map_err(|error| error.to_string())?.status;
        status
            .is_success()
            .then_some(())
            .ok_or_else(|| status.to_string())
    }
}
