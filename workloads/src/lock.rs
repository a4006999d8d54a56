//! Clients acquire and release locks.
//!
//! Based on Jepsen's lock tests of etcd 3.4.3 (2020). A lease can expire without its holder
//! noticing, so two clients may both believe they hold the lock. This is not a violation if the
//! store issues increasing fencing tokens.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// Keeps the locks held most of the time, so that most faults affect a lock holder.
#[derive(Debug, Clone)]
pub struct Locks;

const LOCKS: i64 = 4;

/// The rate is low and releases are rare, so that clients contend for locks and hold them for
/// longer than one lease period.
const RATE_PER_S: u32 = 24;
const ACQUIRES_PER_RELEASE: u32 = 7;

impl Workload for Locks {
    fn call(&self, _n: u64) -> BoxedStrategy<Call> {
        let acquire = (0..LOCKS).prop_map(|lock| Call::Acquire { lock });
        let release = (0..LOCKS).prop_map(|lock| Call::Release { lock });
        prop_oneof![ACQUIRES_PER_RELEASE => acquire, 1 => release].boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let (acquire, release) = (Call::Acquire { lock: 0 }, Call::Release { lock: 0 });
        vec![acquire.clone(), release, acquire]
    }

    fn final_reads(&self, _issued: u64) -> Vec<Call> {
        Vec::new()
    }

    fn probe(&self) -> Call {
        // The probing client holds no lock, so a healthy store declines the release.
        Call::Release { lock: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("lock-safety")
    }

    fn rate_per_s(&self) -> u32 {
        RATE_PER_S
    }
}
