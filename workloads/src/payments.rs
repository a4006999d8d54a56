//! Payments into accounts: each must be applied exactly once, however often it is retried on its
//! way. `bank` cannot tell, because a repeated transfer keeps the total.
//!
//! An account receives the amounts 1, 10, 100 and so on, each once. So each digit of its balance
//! counts how often one payment was applied.

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

#[derive(Debug, Clone)]
pub struct Payments;

/// With this many digits, a balance fits in 32 bits.
const PAYMENTS_PER_ACCOUNT: u64 = 9;
/// Each group of calls has this many payments, and then one read.
const PAYMENTS_PER_READ: u64 = 3;
const CALLS_PER_ACCOUNT: u64 = PAYMENTS_PER_ACCOUNT + PAYMENTS_PER_ACCOUNT / PAYMENTS_PER_READ;
/// A retry may arrive late, so reads also go back to earlier accounts.
const ACCOUNTS_BACK_MAX: i64 = 8;

impl Workload for Payments {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let (key, turn) = ((n / CALLS_PER_ACCOUNT) as i64, n % CALLS_PER_ACCOUNT);
        let (reads, place) = (
            turn / (PAYMENTS_PER_READ + 1),
            turn % (PAYMENTS_PER_READ + 1),
        );
        if place < PAYMENTS_PER_READ {
            let amount = 10i64.pow((turn - reads) as u32);
            return Just(Call::Pay { key, amount }).boxed();
        }
        let back = prop_oneof![Just(0), 0..=ACCOUNTS_BACK_MAX.min(key)];
        back.prop_map(move |back| Call::Read { key: key - back })
            .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Pay { key: 0, amount: 1 }, self.probe()]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(Call::Read { key: key.number()? })
    }

    fn final_updates(&self, n: u64) -> Vec<Call> {
        self.examples().into_iter().map(|it| it.fresh(n)).collect()
    }

    fn probe(&self) -> Call {
        Call::Read { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("payments")
    }

    fn rate_per_s(&self) -> u32 {
        100
    }
}
