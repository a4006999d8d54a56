//! What faultbench asks of a store besides the workload's calls, through its driver or SQL client.

use super::driver::NO_DIGEST;
use super::location::ClientLocation;
use super::sql::error::SqlError;
use super::{Driver, NodeStatus, Target};
use crate::topology::node::NodeId;

impl Target {
    /// A driver knows only the nodes that serve clients. They come first.
    pub(super) fn among_servers(&self, location: &ClientLocation) -> ClientLocation {
        let servers = self
            .description
            .role_of(NodeId(0), location.addresses.len());
        ClientLocation {
            addresses: location.addresses[servers].into(),
            ..location.clone()
        }
    }

    /// The driver, if it can talk to the location's node.
    fn driver_at(&self, location: &ClientLocation) -> Option<(&dyn Driver, ClientLocation)> {
        let driver = self.driver.as_deref()?;
        let serves = self.description.serves_clients(location.node);
        serves.then(|| (driver, self.among_servers(location)))
    }

    /// Creates the objects that clients need, such as tables. Fails if these objects are not
    /// visible on `location.node` yet.
    pub async fn prepare(&self, location: &ClientLocation) -> Result<(), String> {
        let Some(mut client) = self.sql_client(location) else {
            return match self.driver_at(location) {
                Some((driver, at)) => driver.prepare(&at).await,
                None => Ok(()),
            };
        };
        match client.prepare().await {
            // A retry cannot fix this error, so save it for the first operation to report.
            Err(SqlError::Misconfigured(problem)) => {
                let _ = self.client_error.set(problem);
                Ok(())
            }
            prepared => prepared.map_err(|error| error.reason().to_owned()),
        }
    }

    /// See [`Driver::status`].
    pub async fn status(&self, location: &ClientLocation) -> Option<NodeStatus> {
        if self.description.learns_leader() {
            let leader = self.shared.leader();
            return Some(NodeStatus { leader, term: 0 });
        }
        let (driver, at) = self.driver_at(location)?;
        driver.status(&at).await
    }

    /// See [`Driver::doubts_leader`].
    pub(crate) async fn doubts_leader(&self, location: &ClientLocation) -> bool {
        match self.driver_at(location) {
            Some((driver, at)) => driver.doubts_leader(&at).await,
            None => false,
        }
    }

    /// See [`Driver::has_caught_up`].
    pub async fn has_caught_up(&self, location: &ClientLocation) -> bool {
        match (self.driver_at(location), self.sql_client(location)) {
            (_, Some(mut client)) => client.has_caught_up().await,
            (Some((driver, at)), None) => driver.has_caught_up(&at).await,
            (None, None) => true,
        }
    }

    /// See [`Driver::remove`].
    pub async fn remove(
        &self,
        location: &ClientLocation,
        node: NodeId,
        add_back: bool,
    ) -> Result<String, String> {
        match self.driver_at(location) {
            Some((driver, at)) => driver.remove(&at, node, add_back).await,
            None => Err("the target file has no `replace` command".to_owned()),
        }
    }

    /// See [`Driver::maintain`].
    pub async fn maintain(&self, location: &ClientLocation, name: &str) -> Result<String, String> {
        let (driver, at) = self.driver_at(location).ok_or("it has no `command`")?;
        driver.maintain(&at, name).await
    }

    /// See [`Driver::digest`].
    pub async fn digest(&self, location: &ClientLocation) -> Result<String, String> {
        let (driver, at) = self.driver_at(location).ok_or(NO_DIGEST)?;
        driver.digest(&at).await
    }

    /// See [`Driver::says_leader`].
    pub fn says_leader(&self) -> bool {
        self.driver
            .as_ref()
            .is_some_and(|driver| driver.says_leader())
    }
}
