//! Transfers between bank accounts, whose total must stay constant.
//!
//! Based on Jepsen's `bank` test. If transfers are serializable, every read sees the initial total.
//! A non-atomic or partly lost transfer changes the total.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// The bank's parameters. Balances are small, so some transfers exceed the available funds. These
/// transfers test whether the store prevents overdrafts.
#[derive(Debug, Clone)]
pub struct Bank {
    pub accounts: i64,
    pub opening_balance: i64,
    pub transfer_max: i64,
}

impl Default for Bank {
    fn default() -> Bank {
        Bank {
            accounts: 8,
            opening_balance: 10,
            transfer_max: 5,
        }
    }
}

impl Bank {
    fn read_all(&self) -> Call {
        Call::ReadAccounts {
            accounts: self.accounts,
        }
    }
}

impl Workload for Bank {
    fn setup(&self) -> Vec<Call> {
        vec![Call::OpenAccounts {
            accounts: self.accounts,
            balance: self.opening_balance,
        }]
    }

    fn call(&self, _n: u64) -> BoxedStrategy<Call> {
        let accounts = self.accounts;
        // `to` always differs from `from`, since a transfer to the same account tests nothing.
        let transfer = (0..accounts, 1..accounts, 1..=self.transfer_max).prop_map(
            move |(from, step, amount)| Call::Transfer {
                from,
                to: (from + step) % accounts,
                amount,
            },
        );
        prop_oneof![3 => transfer, 1 => Just(self.read_all())].boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let transfer = Call::Transfer {
            from: 0,
            to: 1,
            amount: 1,
        };
        vec![transfer, self.read_all()]
    }

    /// Each round tries another account, because an account may be empty.
    fn final_updates(&self, n: u64) -> Vec<Call> {
        let from = n as i64 % self.accounts;
        vec![Call::Transfer {
            from,
            to: (from + 1) % self.accounts,
            amount: 1,
        }]
    }

    fn probe(&self) -> Call {
        self.read_all()
    }

    fn claim(&self) -> Claim {
        Claim {
            total: Some(self.accounts * self.opening_balance),
            ..Claim::of("bank")
        }
    }
}
