//! The client for PostgreSQL and compatible servers: CockroachDB, YugabyteDB, connection poolers.

mod channel;
mod url;

use faultbench_checkers::Value;
use faultbench_workloads::grammar::refusal;
use futures_util::future::{BoxFuture, FutureExt};
use tokio::task::JoinHandle;
use tokio_postgres::config::{SslMode, SslNegotiation};
use tokio_postgres::error::{DbError, Severity, SqlState};
use tokio_postgres::{Client, SimpleQueryMessage};

use super::error::{SqlError, whole};
use super::{Answer, Connection, Dialect, open_in_time, requests};
use crate::targets::location::ClientLocation;
use crate::topology::node::NodeId;
use channel::{Channel, Negotiated};
use url::{Encrypt, Url};

/// SQLSTATE classes that mean a rollback (appendix A of the PostgreSQL manual). An error in any
/// other class leaves the outcome of a commit unknown. Examples are connection errors (08),
/// operator intervention (57), system errors (58) and internal errors (XX).
const ROLLED_BACK: &[&str] = &[
    "0A", "0B", "0L", "0P", "20", "21", "22", "23", "25", "26", "27", "28", "2B", "2D", "2F", "34",
    "38", "39", "3B", "3D", "3F", "40", "42", "44", "53", "54", "55", "P0",
];

/// Rollbacks caused by other transactions: integrity constraints (23), conflicts and deadlocks
/// (40).
const CONFLICTS: &[&str] = &["23", "40"];

/// Unlike the other codes in class 40, this code means that the statement may have completed.
const COMPLETION_UNKNOWN: &str = "40003";

/// The rollbacks that depend on timing or faults: conflicts (40), a lack of resources (53), a
/// standby (25006), and another session's locks (55P03). A table that is in use (55006) is none of
/// them, because the session's own transaction uses it.
const TEMPORARY: &[&str] = &["40", "53", "25006", "55P03"];

pub struct Postgres;

impl Dialect for Postgres {
    fn read_only(&self) -> &'static str {
        "SELECT current_setting('transaction_read_only')::boolean::integer"
    }

    fn or_update(&self) -> &'static str {
        "ON CONFLICT (k) DO UPDATE SET"
    }

    fn for_share(&self) -> &'static str {
        " FOR SHARE"
    }

    /// Standbys do not support serializable transactions and use repeatable read instead.
    fn set_isolation(&self, level: &str) -> String {
        let level = level.to_lowercase();
        format!(
            "SELECT set_config('default_transaction_isolation', CASE WHEN pg_is_in_recovery() AND \
             '{level}' = 'serializable' THEN 'repeatable read' ELSE '{level}' END, false)"
        )
    }

    fn connect<'a>(
        &'a self,
        location: &'a ClientLocation,
        url: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn Connection>, SqlError>> {
        Box::pin(async move {
            let url = Url::parse(url, location.access.tls_table.as_ref());
            let url = url.map_err(SqlError::Misconfigured)?;
            open_in_time(location, url.has_handshake(), Open::new(location, url)).await
        })
    }
}

struct Open {
    client: Client,
    node: Option<NodeId>,
    /// The task that performs the connection's I/O.
    driver: JoinHandle<()>,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

impl Open {
    async fn new(location: &ClientLocation, mut url: Url) -> Result<Open, SqlError> {
        let server = location.resolve(&url.host, url.port).await;
        let server = server.map_err(SqlError::Refused)?;
        if let Some(login) = &location.access.login {
            url.config.password(&login.password);
            if let Some(user) = &login.user {
                url.config.user(user);
            }
        }
        // With these settings, the library sends no request for TLS of its own.
        url.config
            .ssl_mode(SslMode::Require)
            .ssl_negotiation(SslNegotiation::Direct);
        let mut encrypt = url.encrypt;
        let (client, connection) = loop {
            let channel = Channel::open(location, server, &url, encrypt).await?;
            let is_optional = channel.is_encrypted && url.encrypt == Encrypt::IfOffered;
            match url.config.connect_raw(channel, Negotiated).await {
                Ok(opened) => break opened,
                Err(error) if is_not_admitted(&error) && encrypt == Encrypt::IfNeeded => {
                    encrypt = Encrypt::IfOffered;
                }
                Err(error) if is_not_admitted(&error) && is_optional => {
                    return Err(SqlError::Misconfigured(format!(
                        "{}; if the server takes this login only without TLS, add \
                         sslmode=disable to the URL",
                        whole(&error)
                    )));
                }
                Err(error) => return Err(connect_error(error)),
            }
        };
        // Ignore connection errors here, because the pending query also reports them.
        let driver = tokio::spawn(connection.map(drop).boxed());
        Ok(Open {
            client,
            node: location.node_of(server),
            driver,
        })
    }
}

impl Connection for Open {
    fn node(&self) -> Option<NodeId> {
        self.node
    }

    fn respond<'a>(&'a mut self, request: &'a str) -> BoxFuture<'a, Result<Value, SqlError>> {
        Box::pin(async move {
            let messages = match self.client.simple_query(request).await {
                Ok(messages) => messages,
                Err(error) => {
                    let refused = error
                        .as_db_error()
                        .filter(|it| is_repeatable(it.code().code(), severity(it)));
                    return refused
                        .map(|it| refusal(it.message()))
                        .ok_or_else(|| failed(&error));
                }
            };
            let (mut rows, mut affected) = (Vec::new(), 0);
            for message in messages {
                match message {
                    SimpleQueryMessage::Row(row) => {
                        let names = row.columns().iter().map(|it| it.name().to_owned());
                        let fields = (0..row.len()).map(|at| match row.try_get(at) {
                            Ok(field) => field.map_or(Value::Nil, Value::str),
                            Err(error) => refusal(&whole(&error)),
                        });
                        rows.push(requests::row(names.zip(fields)));
                    }
                    SimpleQueryMessage::CommandComplete(count) => affected = count,
                    _ => {}
                }
            }
            Ok(requests::response(rows, affected))
        })
    }

    fn run<'a>(&'a mut self, statement: &'a str) -> BoxFuture<'a, Result<Answer, SqlError>> {
        Box::pin(async move {
            let messages = self.client.simple_query(statement).await;
            let mut answer = Answer::default();
            for message in messages.map_err(|error| failed(&error))? {
                match message {
                    SimpleQueryMessage::Row(row) => {
                        let fields = (0..row.len()).map(|at| row.get(at).map(str::to_owned));
                        answer.rows.push(fields.collect());
                    }
                    SimpleQueryMessage::CommandComplete(rows) => answer.affected = rows,
                    _ => {}
                }
            }
            Ok(answer)
        })
    }
}

/// Whether the server's rules do not admit this kind of connection, whatever the password.
fn is_not_admitted(error: &tokio_postgres::Error) -> bool {
    error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION)
}

/// Classifies a connection error. Errors that a retry cannot fix are `Misconfigured`.
fn connect_error(error: tokio_postgres::Error) -> SqlError {
    let reason = whole(&error);
    let code = error.code().map_or("", |code| code.code());
    match code.get(..2) {
        // Invalid authorization or unknown database.
        Some("28" | "3D") => SqlError::Misconfigured(reason),
        // Authentication failed on the client side, for example because the password is missing.
        None if !error.is_closed() && error.to_string().contains("authentication") => {
            SqlError::Misconfigured(reason)
        }
        _ => SqlError::Refused(reason),
    }
}

fn failed(error: &tokio_postgres::Error) -> SqlError {
    let reason = whole(error);
    match error.as_db_error() {
        Some(error) => classify(error.code().code(), severity(error), reason),
        None => SqlError::InDoubt(reason),
    }
}

fn severity(error: &DbError) -> Severity {
    // Servers before 9.6 send only a localized severity.
    error.parsed_severity().unwrap_or(Severity::Error)
}

fn is_repeatable(code: &str, severity: Severity) -> bool {
    let is_of = |classes: &[&str]| classes.iter().any(|class| code.starts_with(class));
    severity == Severity::Error && is_of(ROLLED_BACK) && !is_of(TEMPORARY)
}

/// Classifies a statement's error cautiously, since the statement may be a commit.
fn classify(code: &str, severity: Severity, reason: String) -> SqlError {
    let is_of = |classes: &[&str]| classes.iter().any(|class| code.starts_with(class));
    match severity {
        Severity::Error if code == COMPLETION_UNKNOWN => SqlError::InDoubt(reason),
        Severity::Error if is_of(CONFLICTS) => SqlError::Declined(reason),
        Severity::Error if is_of(ROLLED_BACK) => SqlError::Refused(reason),
        _ => SqlError::InDoubt(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_codes_are_classified() {
        let classified = |code, severity| classify(code, severity, String::new());
        let reason = String::new;
        for (code, severity, expected) in [
            ("40001", Severity::Error, SqlError::Declined(reason())),
            ("40P01", Severity::Error, SqlError::Declined(reason())),
            ("23505", Severity::Error, SqlError::Declined(reason())),
            ("25006", Severity::Error, SqlError::Refused(reason())),
            ("42P01", Severity::Error, SqlError::Refused(reason())),
            ("40003", Severity::Error, SqlError::InDoubt(reason())),
            ("08007", Severity::Error, SqlError::InDoubt(reason())),
            ("XX000", Severity::Error, SqlError::InDoubt(reason())),
            // A server may commit just before it reports its shutdown.
            ("57P01", Severity::Fatal, SqlError::InDoubt(reason())),
            ("53300", Severity::Fatal, SqlError::InDoubt(reason())),
        ] {
            assert_eq!(classified(code, severity), expected, "{code}");
            assert_eq!(
                is_repeatable(code, severity),
                ["23505", "42P01"].contains(&code)
            );
        }
        assert!(is_repeatable("55006", Severity::Error));
    }
}
