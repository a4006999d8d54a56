//! An SQL client, configured by a target file.

use futures_util::future::BoxFuture;

use faultbench_workloads::{Call, Outcome};

use super::calls::Calls;
use super::error::SqlError;
use super::tables::Tables;
use super::{Connection, Dialect, failover, requests};
use crate::runner::client::Client;
use crate::targets::description::Database;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::declined;
use crate::targets::responses::answered;
use crate::targets::template::Template;
use crate::topology::node::NodeId;

pub struct SqlClient {
    location: ClientLocation,
    dialect: &'static dyn Dialect,
    tables: Tables,
    settings: Result<Settings, String>,
    /// The open connections, indexed by `ALL`, `READS` and `OWN`. `READS` is used only if reads
    /// have a separate URL.
    open: [Option<Box<dyn Connection>>; 3],
    contacted: Option<NodeId>,
}

/// A [`Database`] with its placeholders expanded.
struct Settings {
    urls: [Option<String>; 3],
    locks: &'static str,
    session: Vec<String>,
}

const ALL: usize = 0;
const READS: usize = 1;
/// For the dumps of the copy on the client's own node.
const OWN: usize = 2;

impl SqlClient {
    /// `render` expands the placeholders. If an expanded setting is invalid, every operation fails.
    pub fn new(
        location: ClientLocation,
        dialect: &'static dyn Dialect,
        database: &Database,
        render: impl Fn(&Template) -> String,
    ) -> SqlClient {
        SqlClient {
            tables: Tables::new(&location.access.prefix),
            settings: Settings::of(&location, dialect, database, render),
            location,
            dialect,
            open: [None, None, None],
            contacted: None,
        }
    }

    /// Creates any missing tables and checks that reads can see them. Any error except
    /// `Misconfigured` is worth retrying.
    pub async fn prepare(&mut self) -> Result<(), SqlError> {
        let (create, read_marker) = (self.tables.create(), self.tables.read_marker());
        let connection = self.connection(ALL).await?;
        if connection.run(&read_marker).await.is_err() {
            for table in &create {
                connection.run(table).await?;
            }
        }
        if self.reads_elsewhere() {
            self.connection(READS).await?.run(&read_marker).await?;
        }
        Ok(())
    }

    /// Writes a marker and waits until it is readable. All earlier writes are then visible too.
    pub async fn has_caught_up(&mut self) -> bool {
        self.see_mark().await.unwrap_or(false)
    }

    async fn see_mark(&mut self) -> Result<bool, SqlError> {
        let (marks, read_marker) = (&self.tables.marks, self.tables.read_marker());
        let or_update = self.dialect.or_update();
        let mark = format!("INSERT INTO {marks} VALUES (0, 0) {or_update} v = {marks}.v + 1");
        let connection = self.connection(ALL).await?;
        connection.run(&mark).await?;
        let made = connection.run(&read_marker).await?.numbers(0)?;
        if !self.reads_elsewhere() {
            return Ok(true);
        }
        loop {
            let connection = self.connection(READS).await?;
            let seen = connection.run(&read_marker).await?.numbers(0)?;
            if seen >= made {
                return Ok(true);
            }
        }
    }

    fn reads_elsewhere(&self) -> bool {
        self.settings
            .as_ref()
            .is_ok_and(|m| m.urls[READS].is_some())
    }

    /// Returns the `ALL` or `READS` connection, opening it if necessary.
    async fn connection(&mut self, purpose: usize) -> Result<&mut dyn Connection, SqlError> {
        let settings = self.settings.as_ref();
        let settings = settings.map_err(|problem| SqlError::Misconfigured(problem.clone()))?;
        if self.open[purpose].is_none() {
            let url = settings.urls[purpose].as_deref().unwrap_or_default();
            let connected =
                failover::connect(self.dialect, &self.location, url, purpose == ALL).await;
            let mut connection = connected.map_err(SqlError::before_commit)?;
            for statement in &settings.session {
                let made = connection.run(statement).await;
                made.map_err(SqlError::before_commit)?;
            }
            self.open[purpose] = Some(connection);
        }
        Ok(self.open[purpose]
            .as_deref_mut()
            .expect("the connection was opened above"))
    }

    async fn make(&mut self, call: &Call) -> Outcome {
        self.contacted = None;
        let purpose = match call {
            Call::Grammar { call } if call.is_local() => OWN,
            // A dump must show the operations before it.
            Call::Grammar { .. } => ALL,
            _ if call.is_read() && self.reads_elsewhere() => READS,
            _ => ALL,
        };
        if self
            .settings
            .as_ref()
            .is_ok_and(|it| it.urls[purpose].is_none())
        {
            return declined("the URL does not lead to this node");
        }
        if let Err(error) = self.connection(purpose).await {
            return error.outcome(call);
        }
        // Remove the connection from `open`, so that it is never reused in an unknown state.
        let mut connection = self.open[purpose]
            .take()
            .expect("the connection was opened above");
        self.contacted = connection.node();
        let mut calls = Calls {
            connection: &mut *connection,
            dialect: self.dialect,
            tables: &self.tables,
            locks: match (purpose, &self.settings) {
                (ALL, Ok(settings)) => settings.locks,
                _ => "",
            },
        };
        let made = match call {
            Call::Grammar { call } => requests::ask(calls.connection, &call.requests())
                .await
                .map(answered),
            _ => calls.make(call).await,
        };
        let is_clean = match &made {
            Ok(_) => true,
            Err(SqlError::Declined(_)) => connection.run("ROLLBACK").await.is_ok(),
            Err(_) => false,
        };
        self.open[purpose] = is_clean.then_some(connection);
        made.unwrap_or_else(|error| error.outcome(call))
    }
}

impl Client for SqlClient {
    fn contacted(&self) -> Option<NodeId> {
        self.contacted
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.make(call))
    }
}

impl Settings {
    fn of(
        location: &ClientLocation,
        dialect: &dyn Dialect,
        database: &Database,
        render: impl Fn(&Template) -> String,
    ) -> Result<Settings, String> {
        let url = render(&database.url);
        let reads = database.reads.as_ref().map(&render);
        let mut session = Vec::new();
        if let Some(isolation) = &database.isolation {
            session.push(dialect.set_isolation(&level(&render(isolation))?));
        }
        session.extend(database.session.iter().map(&render));
        Ok(Settings {
            urls: [
                Some(url.clone()),
                reads.filter(|reads| *reads != url),
                failover::of_own_node(location, &url),
            ],
            locks: match &database.row_locks {
                Some(locks) => row_locks(dialect, &render(locks))?,
                None => "",
            },
            session,
        })
    }
}

/// Converts an isolation level such as `repeatable-read` to SQL.
fn level(value: &str) -> Result<String, String> {
    let level = value.to_ascii_uppercase().replace('-', " ");
    let is_word = |c: char| c.is_ascii_uppercase() || c == ' ';
    if !level.is_empty() && level.chars().all(is_word) {
        Ok(level)
    } else {
        Err(format!(
            "invalid isolation {value:?}: use read-committed, repeatable-read or serializable"
        ))
    }
}

/// The suffix for each `SELECT` in a transaction.
fn row_locks(dialect: &dyn Dialect, value: &str) -> Result<&'static str, String> {
    match value {
        "none" => Ok(""),
        "share" => Ok(dialect.for_share()),
        "update" => Ok(" FOR UPDATE"),
        _ => Err(format!(
            "invalid row-locks {value:?}: use none, share or update"
        )),
    }
}

#[cfg(test)]
mod tests;
