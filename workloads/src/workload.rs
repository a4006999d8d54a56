//! The interface between workloads and the harness.

use std::time::Duration;

use faultbench_checkers::check::steps::Key;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;

/// A named workload and its constructor.
#[derive(Debug, Clone, Copy)]
pub struct WorkloadKind {
    pub name: &'static str,
    /// One line for `faultbench list`.
    pub about: &'static str,
    pub build: fn() -> Box<dyn Workload>,
}

/// The property that a workload tests: a checker model and its parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The checker's model name, as in `faultbench check --model`.
    pub model: &'static str,
    /// For `bank`: the total every read must see.
    pub total: Option<i64>,
    /// The names of the consistency models to check. Empty means the checker's default.
    pub consistency: &'static [&'static str],
}

impl Claim {
    pub fn of(model: &'static str) -> Claim {
        Claim {
            model,
            total: None,
            consistency: &[],
        }
    }
}

/// What makes a workload's calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Driver {
    /// The target's client.
    Client,
    /// The health check of the node that is called.
    HealthCheck,
    /// The test command that the call names.
    Commands,
}

/// What a run must show to be valid, and what it has then shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Evidence {
    /// Clients must read enough data after updates, and around each kind of fault.
    pub needs_reads: bool,
    /// Each function must succeed at least once.
    pub needs_each_function: bool,
    /// Calls are short, so their times measure the store's latency and outages.
    pub measures_service: bool,
    /// What the target did in a valid run. `None` if it kept the promise that the checker names.
    pub shown: Option<&'static str>,
    /// A sentence about what a valid run leaves open.
    pub caveat: Option<&'static str>,
}

impl Default for Evidence {
    fn default() -> Evidence {
        Evidence {
            needs_reads: true,
            needs_each_function: true,
            measures_service: true,
            shown: None,
            caveat: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    pub rate_per_s: u32,
    pub clients: usize,
}

/// The loads among which a campaign chooses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Paces {
    pub light: Pace,
    pub usual: Pace,
    pub heavy: Pace,
}

/// Generates calls. Each call is generated independently, based on its position in the plan.
/// Removing one operation from a plan therefore leaves the other operations unchanged.
pub trait Workload: Sync + Send {
    /// Calls that prepare the store. They run once, in order, before the load phase.
    fn setup(&self) -> Vec<Call> {
        Vec::new()
    }

    /// Returns the generator for call `n` of the load phase. Use `n` to derive unique values.
    fn call(&self, n: u64) -> BoxedStrategy<Call>;

    /// The most calls that a load has, however long it is.
    fn calls_max(&self) -> u64 {
        u64::MAX
    }

    /// Calls of each kind, enough for a verdict, and ordered so that every call can succeed.
    fn examples(&self) -> Vec<Call>;

    /// The reads that end every run, whichever keys it has updated. `issued` counts the calls of
    /// the load phase. The default is the probe.
    fn final_reads(&self, _issued: u64) -> Vec<Call> {
        vec![self.probe()]
    }

    /// The read that shows an updated key. `None` if the final reads show all data.
    fn read_of(&self, _key: &Key) -> Option<Call> {
        None
    }

    /// Reads that show the same data again, in the other ways that the workload has.
    fn other_reads(&self) -> Vec<Call> {
        Vec::new()
    }

    /// Overwrites and deletes old data, as far as the workload can. Each round takes the numbers
    /// from `n` to `n + NUMBERS_PER_REVISION`, which no other call has.
    fn revision(&self, n: u64) -> Vec<Call> {
        let updates = (n..n + NUMBERS_PER_REVISION).flat_map(|it| self.final_updates(it));
        updates.filter(|it| !it.is_optional()).collect()
    }

    /// Whether only the final reads must be up to date. They are then marked in the history.
    fn converges(&self) -> bool {
        false
    }

    /// The calls that show, at the end of a run, that the store still accepts every kind of update.
    /// A healthy store accepts them in this order. Each round gets its own `n`, which no call of
    /// the load has.
    fn final_updates(&self, n: u64) -> Vec<Call> {
        let examples = self.examples().into_iter();
        let updates = examples.filter(|call| !call.is_read() || call.is_stream());
        updates.map(|call| call.fresh(n)).collect()
    }

    /// A cheap call that tests whether a node is serving. A declined call counts as served.
    fn probe(&self) -> Call;

    fn claim(&self) -> Claim;

    /// Whether clients switch nodes after each call. This overrides the target's client placement.
    fn moves_sessions(&self) -> bool {
        false
    }

    /// Whether the calls need the driver of a library, and must come one at a time.
    fn needs_library(&self) -> bool {
        false
    }

    /// The default number of calls per second, across all clients.
    fn rate_per_s(&self) -> u32 {
        RATE_PER_S
    }

    /// Like [`Workload::rate_per_s`], once the number of nodes that serve clients is known.
    fn rate_per_s_on(&self, _servers: usize) -> u32 {
        self.rate_per_s()
    }

    /// The default number of concurrent clients.
    fn clients(&self, servers: usize) -> usize {
        CLIENTS_PER_SERVER.saturating_mul(servers)
    }

    /// The default time limit of a call.
    fn op_timeout(&self) -> Duration {
        OP_TIMEOUT
    }

    /// The loads that suit these calls. `None` if that depends on the target's client.
    fn paces(&self, _nodes: usize) -> Option<Paces> {
        None
    }

    fn driver(&self) -> Driver {
        Driver::Client
    }

    fn evidence(&self) -> Evidence {
        Evidence::default()
    }

    /// Warnings about the parts of its definition that never run.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

/// See [`Workload::revision`]. Under stress settings, two revisions can fill a segment of a log.
pub const NUMBERS_PER_REVISION: u64 = 16;
const RATE_PER_S: u32 = 400;
const CLIENTS_PER_SERVER: usize = 2;
const OP_TIMEOUT: Duration = Duration::from_secs(1);
