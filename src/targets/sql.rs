//! The protocol-independent part of the SQL clients.
//!
//! Like typical applications, clients send one statement at a time between `BEGIN` and `COMMIT`.
//! Statements from different transactions can therefore interleave.

pub mod calls;
pub mod client;
pub mod error;
mod failover;
#[cfg(feature = "databases")]
mod mysql;
#[cfg(feature = "databases")]
mod postgres;
mod requests;
mod tables;

use faultbench_checkers::Value;
use futures_util::future::BoxFuture;

use super::description::{ClientKind, Database};
use super::location::ClientLocation;
use crate::topology::node::NodeId;
use error::SqlError;

/// The dialect and settings of an SQL client. `None` for other clients, or if SQL support is not
/// compiled in.
pub fn spoken(client: &ClientKind) -> Option<(&'static dyn Dialect, &Database)> {
    match client {
        #[cfg(feature = "databases")]
        ClientKind::Postgres(database) => Some((&postgres::Postgres, database)),
        #[cfg(feature = "databases")]
        ClientKind::Mysql(database) => Some((&mysql::Mysql, database)),
        _ => None,
    }
}

/// Fails if the target needs an SQL client that is not compiled in.
pub fn check_built(client: &ClientKind) -> Result<(), String> {
    let speaks_sql = matches!(client, ClientKind::Postgres(_) | ClientKind::Mysql(_));
    if speaks_sql && spoken(client).is_none() {
        Err(
            "this faultbench was built without SQL clients: build it with \
             `cargo build --release --features databases`"
                .to_owned(),
        )
    } else {
        Ok(())
    }
}

/// Opens a connection. The timeout is long enough for the server to start a process for the client.
/// It is longer if the target or its URL has TLS or a password.
#[cfg(feature = "databases")]
async fn open_in_time(
    location: &ClientLocation,
    url_has_handshake: bool,
    open: impl Future<Output = Result<impl Connection + 'static, SqlError>>,
) -> Result<Box<dyn Connection>, SqlError> {
    let plain = std::time::Duration::from_secs(1);
    let within = if url_has_handshake {
        plain + super::location::HANDSHAKE_WITHIN
    } else {
        location.with_handshake(plain)
    };
    let late = |_| SqlError::Refused(format!("no connection within {within:?}"));
    let opened = tokio::time::timeout(within, open).await.map_err(late)?;
    Ok(Box::new(opened?))
}

/// A database's protocol and SQL syntax.
pub trait Dialect: Send + Sync {
    /// The upsert clause between `INSERT INTO … VALUES …` and the assignments. The key column is
    /// `k`.
    fn or_update(&self) -> &'static str;

    /// The `SELECT` suffix that takes shared row locks.
    fn for_share(&self) -> &'static str;

    /// The statement that sets the connection's isolation level.
    fn set_isolation(&self, level: &str) -> String;

    /// A query that returns 0 if the server accepts writes.
    fn read_only(&self) -> &'static str {
        "SELECT 0"
    }

    fn connect<'a>(
        &'a self,
        location: &'a ClientLocation,
        url: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn Connection>, SqlError>>;
}

pub trait Connection: Send {
    /// The node at the other end, or `None` if the server is not a node.
    fn node(&self) -> Option<NodeId> {
        None
    }

    /// Runs a grammar's request. An error that depends only on it and on the data is a response.
    fn respond<'a>(&'a mut self, request: &'a str) -> BoxFuture<'a, Result<Value, SqlError>>;

    /// Runs one statement and waits for its result.
    fn run<'a>(&'a mut self, statement: &'a str) -> BoxFuture<'a, Result<Answer, SqlError>>;
}

/// The result of a statement.
#[derive(Debug, Default)]
pub struct Answer {
    /// All fields as text, regardless of column type. `None` is NULL.
    pub rows: Vec<Vec<Option<String>>>,
    /// The number of rows that were found, inserted, updated or deleted.
    pub affected: u64,
}

impl Answer {
    /// Parses a column as integers.
    pub fn numbers(&self, column: usize) -> Result<Vec<i64>, SqlError> {
        let number = |row: &Vec<Option<String>>| {
            let field = row.get(column).and_then(Option::as_deref);
            let number = field.and_then(|field| field.parse().ok());
            number.ok_or_else(|| error::unreadable(field))
        };
        self.rows.iter().map(number).collect()
    }

    pub fn field(&self) -> Option<&str> {
        self.rows.first()?.first()?.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::describe;

    #[test]
    fn missing_sql_support_is_reported() {
        assert_eq!(check_built(&describe("etcd").unwrap().client), Ok(()));
        let checked = check_built(&describe("postgres").unwrap().client);
        if cfg!(feature = "databases") {
            assert_eq!(checked, Ok(()))
        } else {
            assert!(checked.unwrap_err().contains("--features databases"))
        }
    }

    #[cfg(feature = "databases")]
    #[tokio::test(start_paused = true)]
    async fn a_password_or_tls_in_a_url_gets_more_time_to_connect() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let server = silent.local_addr().unwrap();
        let location = crate::targets::mock_server::location_of(server);
        let (postgres, mysql): (&dyn Dialect, &dyn Dialect) = (&postgres::Postgres, &mysql::Mysql);
        for (dialect, url, within) in [
            (postgres, "postgresql://a@SERVER/b", "1s"),
            (postgres, "postgresql://a:secret@SERVER/b", "6s"),
            (postgres, "postgresql://a@SERVER/b?sslmode=require", "6s"),
            (postgres, "postgresql://a@SERVER/b?sslrootcert=c", "6s"),
            (mysql, "mysql://a@SERVER/b", "1s"),
            (mysql, "mysql://a:secret@SERVER/b", "6s"),
            (mysql, "mysql://a@SERVER/b?require_ssl=true", "6s"),
        ] {
            let url = url.replace("SERVER", &server.to_string());
            let late = SqlError::Refused(format!("no connection within {within}"));
            let error = dialect.connect(&location, &url).await.err();
            assert_eq!(error, Some(late), "{url}");
        }
    }
}
