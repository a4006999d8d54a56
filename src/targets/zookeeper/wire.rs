//! ZooKeeper's client protocol: length-prefixed records of big-endian integers and strings.
//! `zookeeper.jute` in the ZooKeeper source defines the records.
//!
//! The `zookeeper-client` crate (0.11) would add about 50 crates to the build. It also queues
//! requests while reconnecting, so even an unsent request would time out with an unknown outcome.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::{Buf, BufMut, TryGetError};
use faultbench_workloads::{Call, Outcome};
use futures_util::TryFutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::targets::access::Stream;
use crate::targets::location::{ClientLocation, connected};
use crate::targets::outcomes::{declined, in_doubt, unavailable};

/// Allows time for the servers to agree on the new session.
const OPEN_WITHIN: Duration = Duration::from_secs(1);
/// The session timeout, equal to `maxSessionTimeout` in the target file. A long timeout is
/// harmless, because this client creates no ephemeral znodes.
const SESSION_MS: i32 = 600_000;
/// Large enough for a read of the whole set.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// All ACL permission bits.
const ALL_RIGHTS: i32 = 31;
/// Matches any version of a znode.
pub const ANY: i32 = -1;

/// Error codes that mean a definite failure.
pub const NO_NODE: i32 = -101;
pub const BAD_VERSION: i32 = -103;
pub const NODE_EXISTS: i32 = -110;
const SESSION_EXPIRED: i32 = -112;
const SESSION_MOVED: i32 = -118;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The server returned an error code.
    Code(i32),
    /// The response was missing or malformed.
    Lost(String),
}

impl Problem {
    /// Whether the error concerns a znode rather than the session. After any other error, the
    /// session is abandoned.
    fn is_znode_error(&self) -> bool {
        matches!(self, Problem::Code(NO_NODE | BAD_VERSION | NODE_EXISTS))
    }

    pub fn reason(&self) -> String {
        match self {
            Problem::Code(code) => format!("ZooKeeper answered with error {code}"),
            Problem::Lost(reason) => reason.clone(),
        }
    }

    /// Only znode errors and session errors are definite failures.
    pub fn outcome(&self, call: &Call) -> Outcome {
        match self {
            problem if problem.is_znode_error() => declined(self.reason()),
            Problem::Code(SESSION_EXPIRED | SESSION_MOVED) => unavailable(self.reason()),
            _ => in_doubt(call, self.reason()),
        }
    }
}

impl From<std::io::Error> for Problem {
    fn from(error: std::io::Error) -> Problem {
        Problem::Lost(error.to_string())
    }
}

impl From<TryGetError> for Problem {
    fn from(_: TryGetError) -> Problem {
        truncated()
    }
}

fn truncated() -> Problem {
    Problem::Lost("the server sent a truncated record".to_owned())
}

/// A request, sent alone or as part of a `multi`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request<'a> {
    Create {
        path: &'a str,
        data: String,
    },
    Set {
        path: &'a str,
        data: String,
        version: i32,
    },
    /// Fails unless the znode has this version. Valid only in a `multi`.
    Check {
        path: &'a str,
        version: i32,
    },
    Get {
        path: &'a str,
    },
    Children {
        path: &'a str,
    },
    /// Makes the server catch up with the leader.
    Sync {
        path: &'a str,
    },
}

impl Request<'_> {
    /// The opcode.
    fn kind(&self) -> i32 {
        match self {
            Request::Create { .. } => 1,
            Request::Get { .. } => 4,
            Request::Set { .. } => 5,
            Request::Children { .. } => 8,
            Request::Sync { .. } => 9,
            Request::Check { .. } => 13,
        }
    }

    fn write(&self, to: &mut Vec<u8>) {
        match self {
            Request::Create { path, data } => {
                put_text(to, path);
                put_text(to, data);
                // One ACL entry and no flags.
                to.put_i32(1);
                to.put_i32(ALL_RIGHTS);
                put_text(to, "world");
                put_text(to, "anyone");
                to.put_i32(0);
            }
            Request::Set {
                path,
                data,
                version,
            } => {
                put_text(to, path);
                put_text(to, data);
                to.put_i32(*version);
            }
            Request::Check { path, version } => {
                put_text(to, path);
                to.put_i32(*version);
            }
            Request::Get { path } | Request::Children { path } => {
                put_text(to, path);
                // No watch.
                to.put_u8(0);
            }
            Request::Sync { path } => put_text(to, path),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Znode {
    pub data: String,
    /// The number of times the data was set.
    pub version: i32,
}

/// A session with one server.
pub struct Session {
    stream: Stream,
    requests: i32,
    /// Whether the session has become unusable because it expired or a request went unanswered.
    has_ended: bool,
}

impl Session {
    /// Opens a session with `location.node`. On failure, no request was sent.
    pub async fn open(location: &ClientLocation) -> Result<Session, String> {
        let server = location.server();
        let greetings = Session::greet(location, server).map_err(|problem| problem.reason());
        connected(server, location.with_handshake(OPEN_WITHIN), greetings).await
    }

    async fn greet(location: &ClientLocation, server: SocketAddr) -> Result<Session, Problem> {
        let stream = location.dial(server).await?;
        let mut session = Session {
            stream,
            requests: 0,
            has_ended: false,
        };
        let mut hello = Vec::new();
        // The protocol version and the last zxid seen.
        hello.put_i32(0);
        hello.put_i64(0);
        hello.put_i32(SESSION_MS);
        // A new session has no id or password.
        hello.put_i64(0);
        put_text(&mut hello, &"\0".repeat(16));
        session.send(&hello).await?;
        let answer = session.receive().await?;
        let mut answer = &answer[..];
        answer.try_get_i32()?;
        match answer.try_get_i32()? {
            0 => Err(Problem::Code(SESSION_EXPIRED)),
            _ => Ok(session),
        }
    }

    pub fn is_open(&self) -> bool {
        !self.has_ended
    }

    /// Reads a znode. `None` if it does not exist.
    pub async fn get(&mut self, path: &str) -> Result<Option<Znode>, Problem> {
        let answer = match self.ask(&Request::Get { path }).await {
            Ok(answer) => answer,
            Err(Problem::Code(NO_NODE)) => return Ok(None),
            Err(problem) => return Err(problem),
        };
        let mut answer = &answer[..];
        let data = text(&mut answer)?;
        // Skip czxid, mzxid, ctime and mtime.
        for _ in 0..4 {
            answer.try_get_i64()?;
        }
        let version = answer.try_get_i32()?;
        Ok(Some(Znode { data, version }))
    }

    /// The names of a znode's children.
    pub async fn children(&mut self, path: &str) -> Result<Vec<String>, Problem> {
        let answer = self.ask(&Request::Children { path }).await?;
        let mut answer = &answer[..];
        let count = answer.try_get_i32()?;
        (0..count).map(|_| text(&mut answer)).collect()
    }

    /// Runs the requests atomically as a `multi`. If a request fails, returns its error code.
    pub async fn multi(&mut self, requests: &[Request<'_>]) -> Result<(), Problem> {
        const MULTI: i32 = 14;
        let mut body = Vec::new();
        for request in requests {
            put_part(&mut body, request.kind(), false);
            request.write(&mut body);
        }
        put_part(&mut body, -1, true);
        let answer = self.exchange(MULTI, &body).await?;
        failed_part(&answer)?.map_or(Ok(()), |code| Err(Problem::Code(code)))
    }

    /// Sends a request and returns the response body.
    pub async fn ask(&mut self, request: &Request<'_>) -> Result<Vec<u8>, Problem> {
        let mut body = Vec::new();
        request.write(&mut body);
        self.exchange(request.kind(), &body).await
    }

    async fn exchange(&mut self, kind: i32, body: &[u8]) -> Result<Vec<u8>, Problem> {
        let answer = self.answer(kind, body).await;
        let ends = |problem: &Problem| !problem.is_znode_error();
        self.has_ended |= answer.as_ref().is_err_and(ends);
        answer
    }

    async fn answer(&mut self, kind: i32, body: &[u8]) -> Result<Vec<u8>, Problem> {
        self.requests += 1;
        let mut request = Vec::new();
        request.put_i32(self.requests);
        request.put_i32(kind);
        request.put_slice(body);
        self.send(&request).await?;
        let mut answer = self.receive().await?;
        let mut head = &answer[..];
        let of = head.try_get_i32()?;
        // Skip the zxid.
        head.try_get_i64()?;
        let code = head.try_get_i32()?;
        let length = head.len();
        if of != self.requests {
            return Err(Problem::Lost(format!(
                "the server answered the wrong request (id {of})"
            )));
        }
        match code {
            0 => Ok(answer.split_off(answer.len() - length)),
            code => Err(Problem::Code(code)),
        }
    }

    async fn send(&mut self, record: &[u8]) -> Result<(), Problem> {
        let mut framed = Vec::new();
        framed.put_i32(record.len() as i32);
        framed.put_slice(record);
        self.stream.write_all(&framed).await?;
        Ok(self.stream.flush().await?)
    }

    async fn receive(&mut self) -> Result<Vec<u8>, Problem> {
        let length = self.stream.read_i32().await?;
        let length = usize::try_from(length).ok();
        let length = length.filter(|length| *length <= ANSWER_BYTES_MAX);
        let too_long = || Problem::Lost("the server sent an invalid record length".into());
        let mut record = vec![0; length.ok_or_else(too_long)?];
        self.stream.read_exact(&mut record).await?;
        Ok(record)
    }
}

/// The output of the `srvr` command. `None` if the server does not answer.
pub async fn about(location: &ClientLocation, address: Ipv4Addr) -> Option<String> {
    let mut stream = location.dial(location.server_at(address)).await.ok()?;
    stream.write_all(b"srvr").await.ok()?;
    stream.flush().await.ok()?;
    let mut text = String::new();
    stream.read_to_string(&mut text).await.ok()?;
    Some(text)
}

fn put_text(to: &mut Vec<u8>, text: &str) {
    to.put_i32(text.len() as i32);
    to.put_slice(text.as_bytes());
}

fn text(from: &mut &[u8]) -> Result<String, Problem> {
    // A null string has a negative length.
    let length = usize::try_from(from.try_get_i32()?).unwrap_or(0);
    let (text, rest) = from.split_at_checked(length).ok_or_else(truncated)?;
    *from = rest;
    Ok(String::from_utf8_lossy(text).into_owned())
}

/// Writes the header of a request in a `multi`, or the end marker.
fn put_part(to: &mut Vec<u8>, kind: i32, is_end: bool) {
    to.put_i32(kind);
    to.put_u8(is_end.into());
    to.put_i32(-1);
}

/// The error code of the request that aborted a `multi`. `None` on success.
fn failed_part(mut answer: &[u8]) -> Result<Option<i32>, Problem> {
    const ERROR: i32 = -1;
    /// When one request aborts a `multi`, the remaining requests report one of these codes.
    const NOT_TO_BLAME: [i32; 2] = [-2, 0];
    let mut failed = None;
    while answer.try_get_i32()? == ERROR && answer.try_get_u8()? == 0 {
        answer.try_get_i32()?;
        let code = answer.try_get_i32()?;
        if failed.is_none_or(|failed| NOT_TO_BLAME.contains(&failed)) {
            failed = Some(code);
        }
    }
    Ok(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(parts: &[(i32, bool, i32)]) -> Vec<u8> {
        let mut answer = Vec::new();
        for (kind, is_end, code) in parts {
            answer.put_i32(*kind);
            answer.put_u8((*is_end).into());
            answer.put_i32(*code);
            if *kind == -1 && !is_end {
                answer.put_i32(*code);
            }
        }
        answer
    }

    #[test]
    fn a_multi_reports_the_code_of_the_failed_request() {
        let end = (-1, true, -1);
        let failed = answer(&[
            (-1, false, 0),
            (-1, false, BAD_VERSION),
            (-1, false, -2),
            end,
        ]);
        assert_eq!(failed_part(&failed), Ok(Some(BAD_VERSION)));
        assert_eq!(failed_part(&answer(&[(13, false, 0), end])), Ok(None));
        assert!(failed_part(&failed[..7]).is_err());
    }

    #[test]
    fn a_truncated_string_is_rejected() {
        let mut record = Vec::new();
        put_text(&mut record, "ab");
        assert_eq!(text(&mut &record[..]), Ok("ab".to_owned()));
        assert!(text(&mut &record[..5]).is_err());
        assert_eq!(text(&mut &[255; 4][..]), Ok(String::new()));
    }
}
