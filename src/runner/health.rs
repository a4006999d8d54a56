//! The driver for a target without a client: each call runs a node's health check.

use std::sync::Arc;

use faultbench_checkers::Value;
use faultbench_checkers::check::commands::{CommandCheck, CommandResult};
use faultbench_workloads::{Call, Failure, Outcome, health};
use futures_util::future::BoxFuture;

use super::client::{Client, System};
use super::driver::CallDriver;
use super::{RunContext, checks};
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

pub(super) struct HealthChecks;

impl CallDriver for HealthChecks {
    fn connect(&self, context: &RunContext, node: NodeId) -> Box<dyn Client> {
        let system = Arc::clone(&context.system);
        Box::new(Health { system, node })
    }

    fn note_recovery(&self, context: &RunContext) {
        let passed = CommandCheck {
            name: health::NAME.to_owned(),
            result: CommandResult::Passed,
            nodes: String::new(),
            text: String::new(),
        };
        checks::record(context, &passed);
    }
}
