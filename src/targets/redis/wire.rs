//! The Redis protocol, RESP2 (`redis.io/docs/latest/develop/reference/protocol-spec`).
//!
//! The `redis` crate (1.8) could replace this file, since it accepts an existing socket and can run
//! without retries. However, it would add about 17 crates to the build.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufStream};

use crate::targets::access::{Login, Stream};
use crate::targets::location::{ClientLocation, connected};
use crate::targets::reading::Rules;

const CONNECT_WITHIN: Duration = Duration::from_millis(500);
/// The limit for single-line replies, such as errors and integers.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// The size limit for bulk strings. The longest expected string is the output of `CLUSTER NODES`.
const TEXT_BYTES_MAX: usize = 1 << 20;
/// The nesting limit for arrays. `COMMAND DOCS` has the deepest.
const DEPTH_MAX: usize = 32;

/// Errors that guarantee that the command had no effect.
pub const REFUSALS: &[&str] = &[
    "READONLY",
    "LOADING",
    "BUSYLOADING",
    "MASTERDOWN",
    "NOREPLICAS",
    "CLUSTERDOWN",
    "TRYAGAIN",
    "MOVED",
    "ASK",
    "MISCONF",
    "OOM",
    "EXECABORT",
    "CROSSSLOT",
    "NOAUTH",
];

/// A connection to one server. Do not reuse it after an error.
pub struct Wire {
    pub stream: BufStream<Stream>,
    pub server: SocketAddr,
    /// The prefix of the run's keys.
    pub prefix: String,
    /// Whether the server knows `ECHO`; `None` until the first request of a grammar.
    pub echoes: Option<bool>,
    /// They say which errors for a grammar's requests are not responses.
    pub(super) rules: Arc<Rules>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum WireError {
    /// The command definitely had no effect.
    Refused(String),
    /// The command may have taken effect.
    Unclear(String),
    /// The reply is not of the command's type.
    Malformed(String),
}

impl WireError {
    pub fn reason(self) -> String {
        let (WireError::Refused(why) | WireError::Unclear(why) | WireError::Malformed(why)) = self;
        why
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum Reply {
    Nil,
    Int(i64),
    Text(String),
    List(Vec<Reply>),
}

/// A command name or argument.
pub type Word<'a> = &'a (dyn Display + Sync);

pub fn command(words: &[Word<'_>]) -> String {
    let mut sent = format!("*{}\r\n", words.len());
    for word in words {
        let word = word.to_string();
        sent += &format!("${}\r\n{word}\r\n", word.len());
    }
    sent
}

impl Wire {
    /// Connects to `server`. On failure, no request was sent.
    pub async fn open(location: &ClientLocation, server: SocketAddr) -> Result<Wire, String> {
        let open = async {
            let stream = location
                .dial(server)
                .await
                .map_err(|error| error.to_string())?;
            let mut wire = Wire::over(server, stream, &location.access.prefix);
            if let Some(login) = &location.access.login {
                wire.log_in(login).await?;
            }
            Ok(wire)
        };
        connected(server, location.with_handshake(CONNECT_WITHIN), open).await
    }

    pub fn over(server: SocketAddr, stream: Stream, prefix: &str) -> Wire {
        Wire {
            stream: BufStream::new(stream),
            server,
            prefix: prefix.to_owned(),
            echoes: None,
            rules: Arc::default(),
        }
    }

    pub async fn log_in(&mut self, login: &Login) -> Result<(), String> {
        let reply = match &login.user {
            Some(user) => self.ask(&[&"AUTH", user, &login.password]).await,
            None => self.ask(&[&"AUTH", &login.password]).await,
        };
        match reply {
            Ok(_) => Ok(()),
            // Sentinels often need no login. If a login is required, the next command fails.
            Err(_) if self.server.port() == super::SENTINEL_PORT => Ok(()),
            // A generic error may quote the command, including the password.
            Err(WireError::Unclear(why)) if why.starts_with("ERR") => {
                Err("the server rejected AUTH; check `login`".to_owned())
            }
            Err(error) => Err(error.reason()),
        }
    }

    pub async fn ask(&mut self, words: &[Word<'_>]) -> Result<Reply, WireError> {
        self.send(command(words).as_bytes()).await?;
        self.reply().await
    }

    /// Runs [`command`]s between `MULTI` and `EXEC`, and returns their replies.
    pub async fn transact(&mut self, commands: &[String]) -> Result<Vec<Reply>, WireError> {
        let [begin, end] = [command(&[&"MULTI"]), command(&[&"EXEC"])];
        self.send((begin + &commands.concat() + &end).as_bytes())
            .await?;
        let mut first = None;
        for _ in 0..=commands.len() {
            if let Err(WireError::Refused(why) | WireError::Unclear(why)) = self.reply().await {
                first.get_or_insert(why);
            }
        }
        match self.reply().await {
            // Report the error of the command that aborted the transaction.
            Err(WireError::Refused(aborted)) => Err(WireError::Refused(first.unwrap_or(aborted))),
            reply => reply?.list(),
        }
    }

    pub async fn send(&mut self, commands: &[u8]) -> Result<(), WireError> {
        let sent = async {
            self.stream.write_all(commands).await?;
            self.stream.flush().await
        };
        sent.await.map_err(unclear)
    }

    async fn reply(&mut self) -> Result<Reply, WireError> {
        // The arrays that are still being parsed, each with a count of its remaining elements.
        let mut open: Vec<(usize, Vec<Reply>)> = Vec::new();
        loop {
            let mut reply = match self.item().await {
                // An error inside an array means that other commands may have run.
                Err(WireError::Refused(why)) if !open.is_empty() => Err(WireError::Unclear(why)),
                Ok(Item::List(0)) => Ok(Reply::List(Vec::new())),
                Ok(Item::List(members)) if open.len() < DEPTH_MAX => {
                    open.push((members, Vec::new()));
                    continue;
                }
                Ok(Item::List(_)) => Err(unclear("the reply is nested too deeply")),
                Ok(Item::Whole(reply)) => Ok(reply),
                Err(trouble) => Err(trouble),
            }?;
            loop {
                let Some((missing, members)) = open.last_mut() else {
                    return Ok(reply);
                };
                members.push(reply);
                *missing -= 1;
                if *missing > 0 {
                    break;
                }
                reply = Reply::List(open.pop().unwrap_or_default().1);
            }
        }
    }

    async fn item(&mut self) -> Result<Item, WireError> {
        let line = self.line().await?;
        let odd = || unclear(format!("the server answered {line:?}, which is not RESP"));
        let (kind, rest) = line.split_at_checked(1).ok_or_else(odd)?;
        let count = || rest.parse::<usize>().map_err(|_| odd());
        Ok(match kind {
            "+" => Item::Whole(Reply::Text(rest.to_owned())),
            "-" if REFUSALS.contains(&rest.split(' ').next().unwrap_or(rest)) => {
                return Err(WireError::Refused(rest.to_owned()));
            }
            "-" => return Err(unclear(rest)),
            ":" => Item::Whole(Reply::Int(rest.parse().map_err(|_| odd())?)),
            "$" | "*" if rest == "-1" => Item::Whole(Reply::Nil),
            "$" => Item::Whole(Reply::Text(self.text(count()?).await?)),
            "*" => Item::List(count()?),
            _ => return Err(odd()),
        })
    }

    async fn text(&mut self, length: usize) -> Result<String, WireError> {
        if length > TEXT_BYTES_MAX {
            return Err(unclear(format!("the reply is too long ({length} bytes)")));
        }
        let mut bytes = vec![0; length + b"\r\n".len()];
        self.stream.read_exact(&mut bytes).await.map_err(unclear)?;
        bytes.truncate(length);
        String::from_utf8(bytes).map_err(unclear)
    }

    async fn line(&mut self) -> Result<String, WireError> {
        let mut line = String::new();
        let mut limited = (&mut self.stream).take(LINE_BYTES_MAX);
        limited.read_line(&mut line).await.map_err(unclear)?;
        match line.strip_suffix("\r\n") {
            Some(line) => Ok(line.to_owned()),
            None => Err(unclear("the server closed the connection")),
        }
    }
}

/// A complete reply or the start of an array.
enum Item {
    Whole(Reply),
    /// The length of the array.
    List(usize),
}

fn unclear(why: impl ToString) -> WireError {
    WireError::Unclear(why.to_string())
}

impl Reply {
    /// Parses an integer or a numeric string. Nil becomes `None`.
    pub fn int(&self) -> Result<Option<i64>, WireError> {
        match self {
            Reply::Nil => Ok(None),
            Reply::Int(int) => Ok(Some(*int)),
            other => match other.text().and_then(|text| text.parse().ok()) {
                Some(int) => Ok(Some(int)),
                None => Err(other.instead_of("a number")),
            },
        }
    }

    /// Parses an array of integers.
    pub fn ints(self) -> Result<Vec<i64>, WireError> {
        let members = self.list()?.into_iter();
        let number = |member: Reply| {
            member
                .int()?
                .ok_or_else(|| Reply::Nil.instead_of("a number"))
        };
        members.map(number).collect()
    }

    pub fn text(&self) -> Option<&str> {
        match self {
            Reply::Text(text) => Some(text),
            _ => None,
        }
    }

    pub fn list(self) -> Result<Vec<Reply>, WireError> {
        match self {
            Reply::List(members) => Ok(members),
            other => Err(other.instead_of("a list")),
        }
    }

    pub fn instead_of(&self, expected: &str) -> WireError {
        WireError::Malformed(format!(
            "the server answered {self:?} instead of {expected}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `bytes` twice: as a single reply and as the result of a transaction.
    async fn answered(
        bytes: &'static str,
    ) -> (Result<Reply, WireError>, Result<Vec<Reply>, WireError>) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = listener.local_addr().unwrap();
        let serve = async {
            for _ in 0..2 {
                let (mut client, _) = listener.accept().await.unwrap();
                client.write_all(bytes.as_bytes()).await.unwrap();
            }
        };
        let open = async || {
            let stream: Stream = Box::new(tokio::net::TcpStream::connect(server).await.unwrap());
            Wire {
                stream: BufStream::new(stream),
                server,
                prefix: String::new(),
                echoes: None,
                rules: Arc::default(),
            }
        };
        let ask = async {
            let reply = open().await.reply().await;
            let result = open().await.transact(&[command(&[&"GET", &"a"])]).await;
            (reply, result)
        };
        tokio::join!(ask, serve).0
    }

    #[tokio::test]
    async fn replies_are_read() {
        let text = |text: &str| Reply::Text(text.to_owned());
        let unclear = |why: &str| Err(WireError::Unclear(why.to_owned()));
        let closed = || unclear("the server closed the connection");
        for (bytes, expected) in [
            ("+OK\r\n", Ok(text("OK"))),
            (":-7\r\n", Ok(Reply::Int(-7))),
            ("$4\r\na\r\nb\r\n", Ok(text("a\r\nb"))),
            ("$-1\r\n", Ok(Reply::Nil)),
            ("*0\r\n", Ok(Reply::List(Vec::new()))),
            (
                "*3\r\n*1\r\n$1\r\na\r\n*-1\r\n:1\r\n",
                Ok(Reply::List(vec![
                    Reply::List(vec![text("a")]),
                    Reply::Nil,
                    Reply::Int(1),
                ])),
            ),
            (
                "-MOVED 5 10.0.0.1:6379\r\n",
                Err(WireError::Refused("MOVED 5 10.0.0.1:6379".to_owned())),
            ),
            ("-ERR no\r\n", unclear("ERR no")),
            ("*2\r\n:1\r\n-OOM now\r\n", unclear("OOM now")),
            (
                "$99999999999\r\n",
                unclear("the reply is too long (99999999999 bytes)"),
            ),
            ("", closed()),
            ("*2\r\n:1\r\n", closed()),
            (
                "HTTP/1.1 400\r\n",
                unclear("the server answered \"HTTP/1.1 400\", which is not RESP"),
            ),
        ] {
            assert_eq!(answered(bytes).await.0, expected, "{bytes:?}");
        }
        let deep = ("*1\r\n".repeat(DEPTH_MAX + 1) + ":1\r\n").leak() as &str;
        assert!(answered(deep).await.0.is_err());
    }

    #[tokio::test]
    async fn a_transaction_is_all_or_refused_or_unclear() {
        let queued = "+OK\r\n+QUEUED\r\n*1\r\n$1\r\n7\r\n";
        assert_eq!(
            answered(queued).await.1,
            Ok(vec![Reply::Text("7".to_owned())])
        );
        let moved = "+OK\r\n-MOVED 5 a:1\r\n-EXECABORT discarded\r\n";
        let refused = Err(WireError::Refused("MOVED 5 a:1".to_owned()));
        assert_eq!(answered(moved).await.1, refused);
        let lost = answered("+OK\r\n-OOM now\r\n").await.1;
        assert!(matches!(lost, Err(WireError::Unclear(_))));
    }
}
