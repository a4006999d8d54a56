//! Stops and starts hosts that are containers, through their engine. A container gets a new network
//! namespace at each start, so its shells and its rules do not outlast a stop.

use super::host::Host;
use super::survey::Survey;
use super::{Hosts, lock};
use crate::text::shell::quote;

impl Hosts {
    /// Like `fb_down`, for a container. `None` if the hosts are not containers.
    pub(super) fn stop_container(&self, host: &Host, signal: &str) -> Option<String> {
        let engine = self.target.description.engine?.program();
        let (seconds, name) = (self.lifetime.as_secs(), quote(&host.name));
        Some(format!(
            "fb_stop_container {signal} {seconds} {engine} {name}"
        ))
    }

    /// Enters a container that has just been started, and brings back its rules.
    pub(super) fn enter_again(&self, host: &Host) -> Result<(), String> {
        if self.target.description.engine.is_none() {
            return Ok(());
        }
        host.disconnect();
        let address = self.addresses[host.node.0];
        if !Survey::of(host)?.addresses.contains(&address.into()) {
            return Err(format!(
                "{host}: the container no longer has the address {address} after its restart; \
                 give it a fixed one, as with `docker run --ip`"
            ));
        }
        let active = lock(&self.conditions);
        if lock(&self.tables[host.node.0]).forget_rules() {
            self.doubt(format!("{host}: a restart removed its rules for a moment"));
        }
        self.install_on(host, &active)
    }
}
