//! The interface between workloads and the harness.

use proptest::strategy::BoxedStrategy;

use crate::call::Call;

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
    /// Creates a claim for `model` with default parameters.
    pub fn of(model: &'static str) -> Claim {
        Claim {
            model,
            total: None,
            consistency: &[],
        }
    }
}

/// Generates calls. Each call's generator depends only on its position, so removing one operation
/// from a plan leaves the other operations unchanged.
pub trait Workload: Sync + Send {
    /// Calls that prepare the store before the load, made once each, in order.
    fn setup(&self) -> Vec<Call>;

    /// The generator of the `n`-th call of the load. Values that must be unique derive from `n`.
    fn call(&self, n: u64) -> BoxedStrategy<Call>;

    /// One call of each kind, ordered so that every call can succeed.
    fn examples(&self) -> Vec<Call>;

    /// The calls to send to every node after healing. `issued` is the number of calls in the load.
    fn final_reads(&self, issued: u64) -> Vec<Call>;

    /// A cheap call that tests whether a node is serving. A declined call counts as served.
    fn probe(&self) -> Call;

    fn claim(&self) -> Claim;

    /// Whether clients switch nodes after each call, regardless of where the target places them.
    fn moves_sessions(&self) -> bool {
        false
    }

    /// The default number of calls per second, across all clients.
    fn rate_per_s(&self) -> u32 {
        RATE_PER_S
    }
}

const RATE_PER_S: u32 = 400;
