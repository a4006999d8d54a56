//! Active faults and the evidence that they took effect.

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::loss::Discarded;
use crate::topology::node::NodeId;

/// An active fault, or the reason why the fault could not be injected.
pub type Injection = Result<Box<dyn Injected>, String>;

pub trait Injected: Send {
    /// Describes the fault, with roles such as "leader" resolved to nodes.
    fn what(&self) -> String;

    /// The nodes that the fault stops completely. They answer no requests until the fault heals.
    fn silenced(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// What a power cut took from the nodes' disks.
    fn discarded(&self) -> Vec<Discarded> {
        Vec::new()
    }

    /// Whether this is a power cut that is known to have taken nothing.
    fn lost_nothing(&self) -> bool {
        false
    }

    /// Waits for a fault that begins in the background. Returns false if it could not begin.
    fn takes_effect(&mut self) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }

    /// Heals the fault and reports its observed effect.
    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence>;
}

/// Builds an active fault that leaves all nodes running. `heal` runs only when the fault ends.
pub(super) fn active(
    what: String,
    heal: impl Future<Output = Evidence> + Send + 'static,
) -> Box<dyn Injected> {
    let heal = Box::pin(heal);
    Box::new(Active { what, heal })
}

struct Active {
    what: String,
    heal: BoxFuture<'static, Evidence>,
}

impl Injected for Active {
    fn what(&self) -> String {
        self.what.clone()
    }

    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        self.heal
    }
}

/// Whether a fault took effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum Evidence {
    /// The fault was injected and its effect was observed.
    Installed { observed: String },
    /// The fault was never injected.
    Skipped { reason: String },
    /// Injection appeared to succeed, but no effect was observed.
    Indeterminate { reason: String },
    /// The command that ends a custom fault kept failing, or had no effect.
    Unhealed { reason: String },
}

impl Evidence {
    pub(crate) fn installed(observed: String) -> Evidence {
        Evidence::Installed { observed }
    }

    pub(crate) fn indeterminate(reason: impl Into<String>) -> Evidence {
        let reason = reason.into();
        Evidence::Indeterminate { reason }
    }

    /// Describes the observed effect, or explains why no effect was observed.
    pub fn reason(&self) -> &str {
        match self {
            Evidence::Installed { observed: reason }
            | Evidence::Skipped { reason }
            | Evidence::Unhealed { reason }
            | Evidence::Indeterminate { reason } => reason,
        }
    }
}
