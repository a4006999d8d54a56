//! The interface between workloads and the harness.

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

    /// One call of each kind, ordered so that every call can succeed.
    fn examples(&self) -> Vec<Call>;

    /// The calls to send to every node after healing. `issued` counts the calls of the load phase.
    /// The default is the probe.
    fn final_reads(&self, _issued: u64) -> Vec<Call> {
        vec![self.probe()]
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

    /// The default number of calls per second, across all clients.
    fn rate_per_s(&self) -> u32 {
        RATE_PER_S
    }
}

const RATE_PER_S: u32 = 400;
