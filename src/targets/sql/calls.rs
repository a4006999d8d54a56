//! Translates operations to SQL.

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Step, ints};

use super::error::{SqlError, unreadable};
use super::tables::Tables;
use super::{Answer, Connection, Dialect};
use crate::runner::client::operation;
use crate::targets::outcomes::{declined, unsupported};

const COUNTER: i64 = 0;

pub struct Calls<'a> {
    pub connection: &'a mut dyn Connection,
    pub dialect: &'a dyn Dialect,
    pub tables: &'a Tables,
    /// The suffix for each `SELECT` in a transaction, such as ` FOR UPDATE`.
    pub locks: &'a str,
}

impl Calls<'_> {
    /// Runs an operation. A definite failure may leave a transaction open.
    pub async fn make(&mut self, call: &Call) -> Result<Outcome, SqlError> {
        let registers = &self.tables.registers;
        let elements = &self.tables.elements;
        let done = Ok(Outcome::Ok(None));
        match *call {
            Call::Read { key } => {
                let read = self.run(&select(registers, key)).await?.numbers(0)?;
                ok(read.first().map_or(Value::Nil, |value| Value::Int(*value)))
            }
            Call::ReadCounter => {
                let read = self.run(&select(registers, COUNTER)).await?.numbers(0)?;
                ok(Value::Int(read.first().copied().unwrap_or(0)))
            }
            Call::Write { key, value } => self.write(key, value).await.and(done),
            Call::Cas { key, old, new } => {
                let update =
                    format!("UPDATE {registers} SET v = {new} WHERE k = {key} AND v = {old}");
                match self.run(&update).await?.affected {
                    0 => Ok(declined("the register holds another value")),
                    _ => done,
                }
            }
            Call::Increment { by } => self.increment(COUNTER, by).await.and(done),
            Call::Inc { key } => self.increment(key, 1).await.and(done),
            Call::Pay { key, amount } => self.increment(key, amount).await.and(done),
            Call::Add { element } | Call::Broadcast { element } | Call::Enqueue { element } => {
                let insert = format!("INSERT INTO {elements} VALUES ({element})");
                self.run(&insert).await.and(done)
            }
            Call::ReadSet => {
                let read = self.run(&format!("SELECT k FROM {elements}")).await?;
                ok(ints(&read.numbers(0)?))
            }
            Call::OpenAccounts { accounts, balance } => {
                let rows = (0..accounts).map(|account| format!("({account}, {balance})"));
                let rows = rows.collect::<Vec<_>>().join(", ");
                let same = format!("{registers}.v");
                self.upsert(registers, &rows, &same).await.and(done)
            }
            Call::ReadAccounts { .. } => {
                let read = self.run(&format!("SELECT k, v FROM {registers}")).await?;
                let accounts = read.numbers(0)?.into_iter().map(Value::Int);
                let balances = read.numbers(1)?.into_iter().map(Value::Int);
                ok(Value::Map(accounts.zip(balances).collect()))
            }
            Call::Transfer { from, to, amount } => self.transfer(from, to, amount).await,
            Call::Txn { ref ops } => {
                self.begin().await?;
                let found = self.steps(ops).await.map_err(SqlError::before_commit)?;
                self.run("COMMIT").await?;
                let found = found.iter().map(Option::as_deref);
                Ok(Outcome::Ok(call.txn_value(found)))
            }
            Call::Dequeue => {
                let taken = self.take("LIMIT 1 FOR UPDATE SKIP LOCKED").await?;
                ok(taken.first().map_or(Value::Nil, |taken| Value::Int(*taken)))
            }
            // A drain must wait for locked rows, because their transaction may yet roll back.
            Call::Drain => ok(ints(&self.take("FOR UPDATE").await?)),
            _ => Ok(unsupported(call)),
        }
    }

    async fn run(&mut self, statement: &str) -> Result<Answer, SqlError> {
        // The comment comes last, because proxies route a statement by its first word.
        let numbered =
            operation().map(|number| format!("{statement} /* faultbench op {number} */"));
        self.connection
            .run(numbered.as_deref().unwrap_or(statement))
            .await
    }

    async fn begin(&mut self) -> Result<(), SqlError> {
        let begun = self.run("BEGIN").await;
        begun.map(drop).map_err(SqlError::before_commit)
    }

    async fn upsert(&mut self, table: &str, rows: &str, update: &str) -> Result<(), SqlError> {
        let or_update = self.dialect.or_update();
        let insert = format!("INSERT INTO {table} VALUES {rows} {or_update} v = {update}");
        self.run(&insert).await.map(drop)
    }

    async fn write(&mut self, key: i64, value: i64) -> Result<(), SqlError> {
        let registers = &self.tables.registers;
        let row = format!("({key}, {value})");
        self.upsert(registers, &row, &value.to_string()).await
    }

    async fn increment(&mut self, key: i64, by: i64) -> Result<(), SqlError> {
        let registers = &self.tables.registers;
        let row = format!("({key}, {by})");
        self.upsert(registers, &row, &format!("{registers}.v + {by}"))
            .await
    }

    /// Runs the steps of a transaction and returns the values read.
    async fn steps(&mut self, steps: &[Step]) -> Result<Vec<Option<Vec<i64>>>, SqlError> {
        let registers = &self.tables.registers;
        let lists = &self.tables.lists;
        let mut all = Vec::new();
        for step in steps {
            all.push(match *step {
                Step::Append { key, element } => {
                    let row = format!("({key}, '{element},')");
                    let append = format!("CONCAT({lists}.v, '{element},')");
                    self.upsert(lists, &row, &append).await?;
                    None
                }
                Step::Write { key, value } => {
                    self.write(key, value).await?;
                    None
                }
                Step::Read { key } => {
                    let read = self.locking(&select(lists, key)).await?;
                    Some(read.field().map_or(Ok(Vec::new()), list)?)
                }
                Step::ReadRegister { key } => {
                    Some(self.locking(&select(registers, key)).await?.numbers(0)?)
                }
                Step::Delete { key } => {
                    self.run(&format!("DELETE FROM {registers} WHERE k = {key}"))
                        .await?;
                    None
                }
                Step::Scan { from, to } => {
                    let scan =
                        format!("SELECT k, v FROM {registers} WHERE k >= {from} AND k < {to}");
                    let read = self.locking(&scan).await?;
                    let rows = read.numbers(0)?.into_iter().zip(read.numbers(1)?);
                    Some(rows.flat_map(<[i64; 2]>::from).collect())
                }
            });
        }
        Ok(all)
    }

    async fn locking(&mut self, select: &str) -> Result<Answer, SqlError> {
        let select = format!("{select}{}", self.locks);
        self.run(&select).await
    }

    /// Reads both balances, computes the new balances in the client, and writes them back.
    async fn transfer(&mut self, from: i64, to: i64, amount: i64) -> Result<Outcome, SqlError> {
        self.begin().await?;
        let moved = self.move_money(from, to, amount).await;
        if moved.map_err(SqlError::before_commit)? {
            self.run("COMMIT").await.map(|_| Outcome::Ok(None))
        } else {
            let ended = self.run("ROLLBACK").await.map_err(SqlError::before_commit);
            ended.map(|_| declined("too little money"))
        }
    }

    /// Returns whether the source account had enough money.
    async fn move_money(&mut self, from: i64, to: i64, amount: i64) -> Result<bool, SqlError> {
        let registers = &self.tables.registers;
        let mut balances = [0; 2];
        for (balance, account) in balances.iter_mut().zip([from, to]) {
            let read = self.locking(&select(registers, account)).await?;
            let missing = || unreadable(None);
            *balance = *read.numbers(0)?.first().ok_or_else(missing)?;
        }
        if balances[0] < amount {
            return Ok(false);
        }
        let after = [balances[0] - amount, balances[1] + amount];
        for (balance, account) in after.iter().zip([from, to]) {
            let update = format!("UPDATE {registers} SET v = {balance} WHERE k = {account}");
            self.run(&update).await?;
        }
        Ok(true)
    }

    /// Dequeues elements, skipping rows that other transactions have locked.
    async fn take(&mut self, which: &str) -> Result<Vec<i64>, SqlError> {
        self.begin().await?;
        let taken = self.take_in_transaction(which).await;
        let taken = taken.map_err(SqlError::before_commit)?;
        self.run("COMMIT").await.map(|_| taken)
    }

    async fn take_in_transaction(&mut self, which: &str) -> Result<Vec<i64>, SqlError> {
        let elements = &self.tables.elements;
        let select = format!("SELECT k FROM {elements} ORDER BY k {which}");
        let taken = self.run(&select).await?.numbers(0)?;
        if !taken.is_empty() {
            let keys: Vec<_> = taken.iter().map(i64::to_string).collect();
            let delete = format!("DELETE FROM {elements} WHERE k IN ({})", keys.join(", "));
            self.run(&delete).await?;
        }
        Ok(taken)
    }
}

fn ok(value: Value) -> Result<Outcome, SqlError> {
    Ok(Outcome::Ok(Some(value)))
}

fn select(table: &str, key: i64) -> String {
    format!("SELECT v FROM {table} WHERE k = {key}")
}

/// Parses a comma-separated list.
fn list(text: &str) -> Result<Vec<i64>, SqlError> {
    let numbers = text.strip_suffix(',').unwrap_or(text).split(',');
    let number = |number: &str| number.parse().map_err(|_| unreadable(Some(text)));
    numbers.map(number).collect()
}
