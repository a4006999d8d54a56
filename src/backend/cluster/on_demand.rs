//! What a cluster needs in order to answer the requests of its user.

use std::net::Ipv4Addr;
use std::sync::Arc;

use tokio::runtime::Runtime;

use super::Cluster;
use crate::backend::drive::no_runtime;
use crate::faults::Fault;
use crate::host::fabric::Fabric;
use crate::plan::Plan;
use crate::plan::on_demand::Asking;
use crate::plan::schedule::PlannedFault;
use crate::targets::start_modes;
use crate::text::names;
use crate::topology::node::NodeId;

impl Cluster {
    pub(in crate::backend) fn node_named(&self, name: &str) -> Result<NodeId, String> {
        let known = Vec::from_iter(self.topology.nodes().map(|it| self.topology.name(it)));
        let known = || known.iter().map(String::as_str);
        let spelled = names::find(name, known()).unwrap_or(name);
        match self.topology.called(spelled).as_deref() {
            Some([id]) if self.topology.check(*id).is_ok() => Ok(*id),
            _ => Err(names::missing("node", name, known())),
        }
    }

    pub(in crate::backend) fn address(&self, node: NodeId) -> Ipv4Addr {
        self.addresses[node.0]
    }

    /// Reads a fault in the grammar of a schedule. `plan` is the run's.
    pub(in crate::backend) fn plan_fault(
        &self,
        text: &str,
        plan: &Plan,
        active: &[Fault],
        id: u32,
    ) -> Result<PlannedFault, String> {
        let description = &self.target.description;
        let asking = Asking {
            plan,
            custom: &description.custom_faults()?,
            active,
            id,
        };
        let mut of_fault = asking.plan(text)?;
        description.check_plan(&of_fault)?;
        of_fault.setting.nemesis = Vec::from_iter(of_fault.faults[0].kind.clone());
        start_modes::check(description, &of_fault.setting)?;
        Ok(of_fault.faults.remove(0))
    }

    pub(in crate::backend) fn runtime(&self) -> Result<Runtime, String> {
        runtime_in_hub(&self.fabric)
    }
}

/// Creates a runtime in the clients' network namespace, so that client traffic uses the fabric.
pub(in crate::backend) fn runtime_in_hub(fabric: &Arc<Fabric>) -> Result<Runtime, String> {
    let fabric = Arc::clone(fabric);
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .on_thread_start(move || {
            fabric
                .enter_hub()
                .expect("a thread of a sandbox's controller may enter its own namespaces");
        })
        .build()
        .map_err(no_runtime)
}
