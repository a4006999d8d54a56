//! The methods that `Testbed` had before it was split into capabilities. They are not trait
//! methods, because they would then be ambiguous with those of the capabilities.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

use crate::faults::disk_fault::DiskFault;
use crate::faults::skew::Skew;
use crate::faults::testbed::{ClockSeen, Contents, FaultStep, PowerCut, StartMode, Testbed};
use crate::topology::node::NodeId;

renamed!(Manner => StartMode);

impl dyn Testbed + '_ {
    #[deprecated = "use `Testbed::topology`"]
    pub fn nodes(&self) -> usize {
        self.topology().size()
    }

    #[deprecated = "the method for each capability returns this error"]
    pub fn unsupported(&self, faults: &str) -> String {
        format!("this cluster does not support {faults}")
    }

    #[deprecated = "use `Testbed::leaders`"]
    pub fn tells_leaders_every(&self) -> Option<Duration> {
        self.leaders()?.polled_every()
    }

    #[deprecated = "use `Testbed::leaders`"]
    pub fn leads(&self, node: NodeId) -> BoxFuture<'_, bool> {
        match self.leaders() {
            Some(leaders) => leaders.leads(node),
            None => Box::pin(async { false }),
        }
    }

    #[deprecated = "use `Testbed::restarts`"]
    pub fn stop(&self, node: NodeId) -> Result<Option<String>, String> {
        self.restarts()?.stop(node)
    }

    #[deprecated = "use `Testbed::restarts`"]
    pub fn start_as(&self, node: NodeId, mode: StartMode) -> Result<(), String> {
        self.restarts()?.start_as(node, mode)
    }

    #[deprecated = "use `Testbed::restarts`"]
    pub fn until_serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move { self.restarts()?.until_serves(node).await })
    }

    #[deprecated = "use `Testbed::restarts`"]
    pub fn commands(&self, node: NodeId) -> Result<Vec<String>, String> {
        self.restarts()?.commands(node)
    }

    #[deprecated = "use `Testbed::files`"]
    pub fn data(&self, node: NodeId) -> Result<PathBuf, String> {
        self.files()?.data(node)
    }

    #[deprecated = "use `Testbed::files`"]
    pub fn trouble_disk(&self, node: NodeId, fault: Option<DiskFault>) -> Result<u64, String> {
        self.files()?.trouble_disk(node, fault)
    }

    #[deprecated = "use `Testbed::disks`"]
    pub fn empty_disk(&self, node: NodeId) -> Result<Contents, String> {
        self.disks()?.empty_disk(node)
    }

    #[deprecated = "use `Testbed::disks`"]
    pub fn cut_power(&self, node: NodeId, tear: Option<u64>) -> Result<Option<PowerCut>, String> {
        self.disks()?.cut_power(node, tear)
    }

    #[deprecated = "use `Testbed::membership`"]
    pub fn replace_member(&self, node: NodeId) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async move { self.membership()?.replace_member(node).await })
    }

    #[deprecated = "use `Testbed::membership`"]
    pub fn remove_member(&self, node: NodeId) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async move { self.membership()?.remove_member(node).await })
    }

    #[deprecated = "use `Testbed::resources`"]
    pub fn cpu_time(&self, node: NodeId) -> Result<Duration, String> {
        self.resources()?.cpu_time(node)
    }

    #[deprecated = "use `Testbed::resources`"]
    pub fn hold_back(&self, node: NodeId, back: bool) -> Result<(), String> {
        self.resources()?.hold_back(node, back)
    }

    #[deprecated = "use `Testbed::resources`"]
    pub fn refuse_memory(&self, node: NodeId, refuse: bool) -> Result<u64, String> {
        self.resources()?.refuse_memory(node, refuse)
    }

    #[deprecated = "use `Testbed::clocks`"]
    pub fn set_clock(&self, node: NodeId, skew: Skew) -> Result<(), String> {
        self.clocks()?.set_clock(node, skew)
    }

    #[deprecated = "use `Testbed::clocks`"]
    pub fn read_clock(&self, node: NodeId) -> Result<ClockSeen, String> {
        self.clocks()?.read_clock(node)
    }

    #[deprecated = "use `Testbed::clocks`"]
    pub fn clocks_ahead(&self) -> Vec<i64> {
        self.clocks().map_or(Vec::new(), |clocks| clocks.ahead())
    }

    #[deprecated = "use `Testbed::membership`"]
    pub fn membership_lock(&self) -> Option<Arc<tokio::sync::Mutex<()>>> {
        self.membership().ok()?.membership_lock()
    }

    #[deprecated = "use `Testbed::custom_faults`"]
    pub fn run_fault_step<'a>(
        &'a self,
        fault: &'a str,
        step: FaultStep,
        node: NodeId,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            self.custom_faults()?
                .run_fault_step(fault, step, node)
                .await
        })
    }
}
