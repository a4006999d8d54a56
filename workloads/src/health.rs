//! Runs the nodes' health checks. This is the workload of a target without a client.

use std::time::Duration;

use faultbench_checkers::registry::CUSTOM;
use proptest::prelude::*;

use crate::call::{Call, CustomCall};
use crate::workload::{Claim, Driver, Evidence, Pace, Paces, Workload};

/// The name of the workload, and of its only function.
pub const NAME: &str = "health";
const RATE_PER_S: u32 = 8;
const RATE_PER_SERVER_S: u32 = 2;
/// A health check may start a slow program.
const OP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
pub struct HealthChecks;

impl Workload for HealthChecks {
    fn call(&self, _: u64) -> BoxedStrategy<Call> {
        Just(self.probe()).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![self.probe()]
    }

    fn final_updates(&self, _: u64) -> Vec<Call> {
        Vec::new()
    }

    fn probe(&self) -> Call {
        Call::from(CustomCall {
            f: NAME,
            key: None,
            value: serde_json::Value::Null,
        })
    }

    fn claim(&self) -> Claim {
        Claim::of(CUSTOM.name)
    }

    fn rate_per_s(&self) -> u32 {
        RATE_PER_S
    }

    fn rate_per_s_on(&self, servers: usize) -> u32 {
        RATE_PER_SERVER_S.saturating_mul(servers as u32)
    }

    fn op_timeout(&self) -> Duration {
        OP_TIMEOUT
    }

    /// More checks would test nothing more.
    fn paces(&self, nodes: usize) -> Option<Paces> {
        let pace = Pace {
            rate_per_s: RATE_PER_S,
            clients: nodes,
        };
        Some(Paces {
            light: pace,
            usual: pace,
            heavy: pace,
        })
    }

    fn driver(&self) -> Driver {
        Driver::HealthCheck
    }

    fn evidence(&self) -> Evidence {
        Evidence {
            needs_reads: false,
            shown: Some("did not crash and became healthy again"),
            caveat: Some(
                "That is all that was checked: without a client, no data was written or read",
            ),
            ..Evidence::default()
        }
    }
}
