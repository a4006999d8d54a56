//! The usual names of the fields in a bank's operations, most telling first.

pub(crate) const ACCOUNT: &str =
    "account accountid accountno accountnumber accountname acct acctid id key k name owner";
pub(crate) const BALANCE: &str = "balance bal amount value val v money funds";
pub(crate) const ALL_ACCOUNTS: &str = "balances accounts rows";
pub(crate) const FROM: &str =
    "from fromaccount fromid src source sender payer debit debitaccount debitaccountid";
pub(crate) const TO: &str = "to toaccount toid dst dest destination target receiver recipient \
                             payee credit creditaccount creditaccountid";
pub(crate) const AMOUNT: &str = "amount amt value delta sum";
