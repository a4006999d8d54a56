//! The client for MySQL, MariaDB and compatible databases: Galera, TiDB, Vitess.

use std::net::{IpAddr, SocketAddr};

use faultbench_checkers::Value as Response;
use faultbench_workloads::grammar::refusal;
use futures_util::future::BoxFuture;
use mysql_async::prelude::Queryable;
use mysql_async::{ClientIdentity, Conn, Error, IoError, Opts, OptsBuilder, Row, SslOpts, Value};

use super::error::{SqlError, whole};
use super::{Answer, Connection, Dialect, open_in_time, requests};
use crate::targets::access::{Access, Tls, Verify};
use crate::targets::location::ClientLocation;
use crate::targets::responses::text;
use crate::topology::node::NodeId;

/// The packet limit and the idle timeout. Setting these values stops the library from querying the
/// server for them on every new connection.
const PACKET_BYTES_MAX: usize = 16 << 20;
const IDLE_S: usize = 28_800;

/// Conflicts with other transactions: duplicate key (1062), lock not acquired in time (1205, 3572),
/// deadlock or conflict between nodes (1213), row changed since it was read (1020).
const CONFLICTS: &[u16] = &[1020, 1062, 1205, 1213, 3572];

/// Errors that reject a statement before it runs: access denied, unknown object or bad syntax (1044
/// to 1064, 1142, 1146), too many connections (1040), node not in its cluster (1047), table full
/// (1114), read-only server (1290, 1792, 1836).
const REFUSALS: &[u16] = &[
    1040, 1044, 1045, 1046, 1047, 1049, 1054, 1064, 1114, 1142, 1146, 1290, 1792, 1836,
];

/// Refusals caused by the client's settings. Retrying cannot fix them.
const MISCONFIGURED: &[u16] = &[1044, 1045, 1049];

/// Errors that depend on timing or faults, though their SQLSTATE does not say so: a lack of space,
/// threads or connections, failed commits and logs, locks, time limits and read-only servers.
const TEMPORARY: &[u16] = &[
    1105, 1114, 1135, 1180, 1181, 1197, 1203, 1205, 1206, 1220, 1223, 1226, 1290, 1296, 1297, 1412,
    1598, 1615, 1637, 1792, 1799, 1836, 1878, 3024, 3100, 3572,
];

pub struct Mysql;

impl Dialect for Mysql {
    fn read_only(&self) -> &'static str {
        "SELECT CONCAT(@@global.read_only) NOT IN ('0', 'OFF')"
    }

    fn or_update(&self) -> &'static str {
        "ON DUPLICATE KEY UPDATE"
    }

    /// MariaDB does not support `FOR SHARE`.
    fn for_share(&self) -> &'static str {
        " LOCK IN SHARE MODE"
    }

    fn set_isolation(&self, level: &str) -> String {
        format!("SET SESSION TRANSACTION ISOLATION LEVEL {level}")
    }

    fn connect<'a>(
        &'a self,
        location: &'a ClientLocation,
        url: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn Connection>, SqlError>> {
        Box::pin(async move {
            // Do not print the URL, which may contain a password.
            let invalid = |error| SqlError::Misconfigured(format!("invalid database URL: {error}"));
            let url = Opts::from_url(url).map_err(invalid)?;
            let has_handshake = url.pass().is_some() || url.ssl_opts().is_some();
            open_in_time(location, has_handshake, Open::new(location, url)).await
        })
    }
}

fn tls_options(tls: &Tls, name: String) -> SslOpts {
    let identity = tls
        .identity
        .clone()
        .map(|(cert, key)| ClientIdentity::new(cert.into(), key.into()));
    SslOpts::default()
        .with_root_certs(tls.ca.iter().map(|ca| ca.clone().into()).collect())
        .with_disable_built_in_roots(tls.ca.is_some())
        .with_client_identity(identity)
        .with_danger_accept_invalid_certs(tls.verify == Verify::Nothing)
        .with_danger_tls_hostname_override(Some(name))
}

/// The library connects to `gateway`, and expects the certificate of `server`.
fn options(url: &Opts, server: IpAddr, gateway: SocketAddr, access: &Access) -> OptsBuilder {
    let mut options = OptsBuilder::from_opts(url.clone())
        .ip_or_hostname(gateway.ip().to_string())
        .tcp_port(gateway.port());
    if let Some(tls) = &access.tls {
        options = options.ssl_opts(tls_options(tls, tls.name(server, url.ip_or_hostname())));
    }
    if let Some(login) = &access.login {
        options = options.pass(Some(&login.password));
        if let Some(user) = &login.user {
            options = options.user(Some(user));
        }
    }
    options
        .prefer_socket(false)
        .max_allowed_packet(Some(PACKET_BYTES_MAX))
        .wait_timeout(Some(IDLE_S))
        // Count matched rows even if their value did not change.
        .client_found_rows(true)
}

struct Open(Conn, Option<NodeId>);

impl Open {
    async fn new(location: &ClientLocation, url: Opts) -> Result<Open, SqlError> {
        let server = location.resolve(url.ip_or_hostname(), url.tcp_port()).await;
        let server = server.map_err(SqlError::Refused)?;
        let gateway = location.gateway_to(server).await;
        let gateway = gateway.map_err(|error| SqlError::Refused(error.to_string()))?;
        match Conn::new(options(&url, server.ip(), gateway, &location.access)).await {
            Ok(connection) => Ok(Open(connection, location.node_of(server))),
            Err(Error::Server(error)) if MISCONFIGURED.contains(&error.code) => {
                Err(SqlError::Misconfigured(error.to_string()))
            }
            Err(error) => Err(SqlError::Refused(why_not_connected(&error))),
        }
    }
}

fn why_not_connected(error: &Error) -> String {
    let of_tls = match error {
        Error::Io(IoError::Io(error)) => error.get_ref().and_then(|inner| inner.downcast_ref()),
        _ => None,
    };
    of_tls.map_or_else(|| whole(error), Tls::explain)
}

impl Connection for Open {
    fn node(&self) -> Option<NodeId> {
        self.1
    }

    fn respond<'a>(&'a mut self, request: &'a str) -> BoxFuture<'a, Result<Response, SqlError>> {
        Box::pin(async move {
            match response(&mut self.0, request).await {
                Err(Error::Server(it)) if is_repeatable(it.code, &it.state, &it.message) => {
                    Ok(refusal(&it.message))
                }
                other => other.map_err(|error| failed(&error)),
            }
        })
    }

    fn run<'a>(&'a mut self, statement: &'a str) -> BoxFuture<'a, Result<Answer, SqlError>> {
        Box::pin(async move {
            let asked = self.0.query_iter(statement).await;
            let mut result = asked.map_err(|error| failed(&error))?;
            let rows = result
                .collect::<Row>()
                .await
                .map_err(|error| failed(&error))?;
            Ok(Answer {
                rows: rows.into_iter().map(fields).collect(),
                affected: result.affected_rows(),
            })
        })
    }
}

async fn response(connection: &mut Conn, request: &str) -> Result<Response, Error> {
    let (mut result, mut rows) = (connection.query_iter(request).await?, Vec::new());
    // A procedure may return several results.
    while !result.is_empty() {
        for row in result.collect::<Row>().await? {
            let names = row
                .columns_ref()
                .iter()
                .map(|it| it.name_str().into_owned());
            let fields = (0..row.len()).map(|at| match row.as_ref(at) {
                Some(Value::Bytes(bytes)) => Response::str(&text(bytes)),
                _ => Response::Nil,
            });
            rows.push(requests::row(names.zip(fields)));
        }
    }
    let affected = result.affected_rows();
    result.drop_result().await?;
    Ok(requests::response(rows, affected))
}

fn is_repeatable(code: u16, state: &str, message: &str) -> bool {
    match code {
        // A database exists or is missing, a key is taken, or the engine lacks an option.
        1007 | 1008 | 1022 | 1031 => true,
        // These wrap an error of the engine, where 121 and 150 are about foreign keys.
        1005 | 1025 => ["errno: 121", "errno: 150"]
            .iter()
            .any(|it| message.contains(it)),
        // The errors of files and memory, and those of TiDB's storage.
        ..=1043 | 9000.. => false,
        // A lost connection, a conflict, or an interruption.
        _ if ["08", "40", "70"].iter().any(|it| state.starts_with(it)) => false,
        _ => !TEMPORARY.contains(&code),
    }
}

/// The fields of a row. The text protocol returns every field as a string.
fn fields(row: Row) -> Vec<Option<String>> {
    let text = |value: Value| match value {
        Value::Bytes(text) => Some(String::from_utf8_lossy(&text).into_owned()),
        _ => None,
    };
    row.unwrap().into_iter().map(text).collect()
}

fn failed(error: &Error) -> SqlError {
    match error {
        Error::Server(error) => classify(error.code, error.to_string()),
        error => SqlError::InDoubt(whole(error)),
    }
}

/// Classifies a statement's error cautiously, since the statement may be a commit. Unlisted codes,
/// such as a commit error (1180) or a server shutdown (1053), mean an unknown outcome.
fn classify(code: u16, reason: String) -> SqlError {
    match code {
        code if CONFLICTS.contains(&code) => SqlError::Declined(reason),
        code if REFUSALS.contains(&code) => SqlError::Refused(reason),
        _ => SqlError::InDoubt(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_repeatable_error_is_a_response() {
        assert!(is_repeatable(1062, "23000", ""));
        assert!(is_repeatable(1005, "HY000", "errno: 150"));
        for (code, state) in [
            (1005, "HY000"),
            (1205, "HY000"),
            (1213, "40001"),
            (1053, "08S01"),
        ] {
            assert!(!is_repeatable(code, state, "errno: 28"), "{code}");
        }
    }

    #[test]
    fn error_codes_are_classified() {
        let reason = String::new;
        for (code, expected) in [
            (1213, SqlError::Declined(reason())),
            (1020, SqlError::Declined(reason())),
            (1047, SqlError::Refused(reason())),
            (1180, SqlError::InDoubt(reason())),
            (1053, SqlError::InDoubt(reason())),
        ] {
            assert_eq!(classify(code, reason()), expected, "{code}");
        }
    }

    #[test]
    fn the_resolved_address_replaces_the_host_name() {
        let url = Opts::from_url("mysql://me@db1:3307/db").unwrap();
        let server = SocketAddr::from(([10, 77, 0, 1], 3307));
        let used: Opts = options(&url, server.ip(), server, &Access::default()).into();
        assert_eq!(
            (used.ip_or_hostname(), used.tcp_port()),
            ("10.77.0.1", 3307)
        );
    }
}
