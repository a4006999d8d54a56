//! How a run makes its calls. The workload decides this once, before the run begins.

mod election;

use faultbench_workloads::Call;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::RunContext;
use super::client::Client;
use super::queue::Tally;
use crate::topology::node::NodeId;

pub(super) trait CallDriver: Send + Sync {
    /// The client with which a worker calls this node.
    fn connect(&self, context: &RunContext, node: NodeId) -> Box<dyn Client>;

    /// The last step of the setup.
    fn before_load<'a>(&'a self, _: &'a RunContext) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// Makes and records a call of the load. `None` leaves that to the worker and its client.
    fn call<'a>(&'a self, _: &'a RunContext, _: LoadCall<'a>) -> Option<BoxFuture<'a, ()>> {
        None
    }

    fn end_load(&self, _: LoadEnd) {}

    /// Why no more calls will be made, so that a further fault would test nothing.
    fn why_over(&self) -> Option<&'static str> {
        None
    }

    /// Learns that every node serves again.
    fn note_recovery(&self, _: &RunContext) {}

    /// The step after the final reads and the checks.
    fn after_checks<'a>(&'a self, _: &'a RunContext) -> BoxFuture<'a, Option<LateCall>> {
        Box::pin(async { None })
    }
}

/// When the time of the load is up, and whether calls may still begin after that.
#[derive(Clone, Copy)]
pub(super) struct LoadEnd {
    pub at: Instant,
    /// The plan is a list of calls without a time limit.
    pub is_listed: bool,
    pub needs_all_calls: bool,
}

pub(super) struct LoadCall<'a> {
    pub call: &'a Call,
    /// The caller, which is replaced if the outcome is unknown.
    pub process: &'a mut i64,
    pub tally: &'a Tally,
}

/// A final call that did not end in time.
pub(super) struct LateCall {
    pub what: String,
    pub why: String,
}

/// Makes every call with the target's client.
pub(super) struct Clients;

impl CallDriver for Clients {
    fn connect(&self, context: &RunContext, node: NodeId) -> Box<dyn Client> {
        context.system.connect(node)
    }

    fn before_load<'a>(&'a self, context: &'a RunContext) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async {
            election::wait(context).await;
            Ok(())
        })
    }
}
