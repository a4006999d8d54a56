//! The client of a target that has none of its own: each call runs a node's health check.

use std::sync::Arc;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Failure, Outcome};
use futures_util::future::BoxFuture;

use super::RunContext;
use super::client::{Client, System};
use crate::topology::node::NodeId;

struct Health {
    system: Arc<dyn System>,
    node: NodeId,
}

impl Client for Health {
    fn call<'a>(&'a mut self, _: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async {
            match self.system.health(self.node).await {
                Ok(()) => Outcome::Ok(Some(Value::str("healthy"))),
                Err(why) => {
                    let first_line = why.lines().next().unwrap_or_default();
                    Outcome::Fail(Failure::Unavailable(first_line.to_owned()))
                }
            }
        })
    }
}

impl RunContext {
    pub(super) fn connect(&self, node: NodeId) -> Box<dyn Client> {
        if self.plan.setting.has_client() {
            return self.system.connect(node);
        }
        let system = Arc::clone(&self.system);
        Box::new(Health { system, node })
    }
}
