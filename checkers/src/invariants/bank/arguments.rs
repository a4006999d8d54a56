//! Parses the arguments of `transfer` and `open`.

use std::collections::BTreeSet;

use crate::check::OpError;
use crate::check::balances::{Account, field, money};
use crate::formats::lexicon::bank::{AMOUNT, FROM, TO};
use crate::{Op, Value};

const ACCOUNTS_MAX: i64 = 1 << 20;

pub(super) struct Transfer {
    pub from: Account,
    pub to: Account,
    pub amount: i64,
}

impl Transfer {
    pub fn of(op: &Op) -> Result<Transfer, OpError> {
        let expected = "{:from account, :to account, :amount n} or [from to amount]";
        Transfer::parsed(&op.value)
            .ok_or_else(|| OpError::of_value(op, "the arguments of a transfer are", expected))
    }

    fn parsed(arguments: &Value) -> Option<Transfer> {
        let [from, to, amount] = match arguments {
            Value::Map(members) => [FROM, TO, AMOUNT].map(|names| field(members, names)),
            Value::List(items) if items.len() == 3 => [0, 1, 2].map(|at| items.get(at)),
            _ => return None,
        };
        Some(Transfer {
            from: Account::of(from?)?,
            to: Account::of(to?)?,
            amount: money(amount?)?,
        })
    }
}

/// The accounts that an `open` creates, and the balance of each.
pub(super) struct Opened {
    pub accounts: Vec<Account>,
    pub balance: i64,
}

impl Opened {
    pub fn of(op: &Op) -> Result<Opened, OpError> {
        Opened::parsed(&op.value).ok_or_else(|| {
            let expected = format!(
                "{{:accounts n, :balance b}}, where n is a list of accounts or a count of at most \
                 {ACCOUNTS_MAX}"
            );
            OpError::of_value(op, "the arguments of `open` are", &expected)
        })
    }

    fn parsed(arguments: &Value) -> Option<Opened> {
        let accounts = match arguments.get("accounts")? {
            Value::Int(count @ 0..=ACCOUNTS_MAX) => (0..*count).map(Account::from).collect(),
            named => {
                let accounts = named.as_items()?.iter().map(Account::of);
                Vec::from_iter(accounts.collect::<Option<BTreeSet<_>>>()?)
            }
        };
        let balance = money(arguments.get("balance")?)?;
        Some(Opened { accounts, balance })
    }
}
