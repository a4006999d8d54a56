//! The NATS client protocol (`docs.nats.io/reference/reference-protocols/nats-protocol`). The
//! protocol consists of text lines. Some lines give the length of a payload that follows.
//!
//! The `async-nats` crate (0.53) would add about 30 crates to the build. It also queues requests
//! while reconnecting, so even an unsent request would time out with an unknown outcome.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde_json::{Value as Json, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufStream};

use crate::targets::access::Stream;
use crate::targets::location::{ClientLocation, connected};

const CONNECT_WITHIN: Duration = Duration::from_millis(500);
/// The longest line is the server's greeting, which lists all members.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// The server's default payload limit.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Gives each connection a unique inbox.
static CLIENTS: AtomicU64 = AtomicU64::new(0);

/// A connection to one server, with an inbox for replies.
pub struct Wire {
    stream: BufStream<Stream>,
    /// The subject of the run's stream, which is also the stream's name.
    pub subject: String,
    pub server_name: String,
    /// The prefix of the subjects that this connection subscribes to.
    inbox: String,
    asked: u64,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The subject. A message from a stream keeps the subject it was published to.
    pub to: String,
    /// The reply subject. Empty if no reply is expected.
    pub reply: String,
    /// An HTTP-like status code that the server sends instead of a payload.
    pub status: Option<u16>,
    pub body: Vec<u8>,
}

impl Wire {
    /// Connects to `server`. On failure, no request was sent.
    pub async fn open(location: &ClientLocation, server: SocketAddr) -> Result<Wire, String> {
        Wire::open_as(location, server, None).await
    }

    /// Like [`Wire::open`], but a given user and password replace the target's login.
    pub async fn open_as(
        location: &ClientLocation,
        server: SocketAddr,
        user: Option<(&str, &str)>,
    ) -> Result<Wire, String> {
        let open = async {
            let stream = location
                .dial_tcp(server)
                .await
                .map_err(|error| error.to_string())?;
            let client = CLIENTS.fetch_add(1, Ordering::Relaxed);
            let mut wire = Wire {
                stream: BufStream::new(stream),
                subject: location.access.prefix.clone(),
                server_name: String::new(),
                inbox: format!("_INBOX.{}.{client}", location.access.prefix),
                asked: 0,
            };
            // The server sends its first line before the TLS handshake.
            if location.access.tls.is_some() {
                wire.greeting_line().await?;
                let secured = location.secure(wire.stream.into_inner(), server).await;
                wire.stream = BufStream::new(secured.map_err(|error| error.to_string())?);
            }
            let mut options = json!({ "verbose": false, "headers": true, "no_responders": true });
            if let Some((user, password)) = user {
                options["user"] = json!(user);
                options["pass"] = json!(password);
            } else if let Some(login) = &location.access.login {
                let secret = if login.user.is_some() { "pass" } else { "auth_token" };
                options["user"] = json!(login.user);
                options[secret] = json!(login.password);
            }
            let greeting = format!("CONNECT {options}\r\nSUB {}.* 1\r\nPING\r\n", wire.inbox);
            wire.send(greeting.as_bytes()).await?;
            while wire.greeting_line().await? != "PONG" {}
            Ok(wire)
        };
        connected(server, location.with_handshake(CONNECT_WITHIN), open).await
    }

    /// Reads a line of the handshake, and records the server's name if the line has it.
    async fn greeting_line(&mut self) -> Result<String, String> {
        let line = self.line().await?;
        if let Some(Ok(info)) = line.strip_prefix("INFO ").map(serde_json::from_str::<Json>) {
            self.server_name = info["server_name"].as_str().unwrap_or_default().to_owned();
        }
        if line.starts_with("-ERR") { Err(line) } else { Ok(line) }
    }

    /// Subscribes to a new subject and returns the subject. Streams do not deliver to wildcard
    /// subscriptions, so they cannot use the inbox.
    pub async fn subscribe(&mut self) -> Result<String, String> {
        let subject = format!("{}.own", self.address());
        self.send(format!("SUB {subject} 2\r\n").as_bytes()).await?;
        Ok(subject)
    }

    fn address(&mut self) -> String {
        self.asked += 1;
        format!("{}.{}", self.inbox, self.asked)
    }

    /// Publishes a message and waits for the reply. On failure, the outcome is unknown.
    pub async fn ask(&mut self, subject: &str, body: &[u8]) -> Result<Message, String> {
        let address = self.publish(subject, body).await?;
        self.answer(&address).await
    }

    /// Publishes a message and returns its reply subject.
    pub async fn publish(&mut self, subject: &str, body: &[u8]) -> Result<String, String> {
        self.publish_with(subject, &[], body).await
    }

    /// Each header is `Name:value`.
    pub async fn publish_with(
        &mut self,
        subject: &str,
        headers: &[&str],
        body: &[u8],
    ) -> Result<String, String> {
        let address = self.address();
        let head = if headers.is_empty() {
            format!("PUB {subject} {address} {}\r\n", body.len())
        } else {
            let lines =
                String::from_iter(headers.iter().map(|it| it.replacen(':', ": ", 1) + "\r\n"));
            let headers = format!("NATS/1.0\r\n{lines}\r\n");
            let (length, total) = (headers.len(), headers.len() + body.len());
            format!("HPUB {subject} {address} {length} {total}\r\n{headers}")
        };
        self.send(&[head.as_bytes(), body, b"\r\n"].concat())
            .await?;
        Ok(address)
    }

    /// Waits for a message sent to `address`. Discards all other messages.
    pub async fn answer(&mut self, address: &str) -> Result<Message, String> {
        loop {
            let message = self.next().await?;
            if message.to == address {
                return Ok(message);
            }
        }
    }

    /// Waits for the next message. Fails on a disconnect, a server error or a protocol error.
    pub async fn next(&mut self) -> Result<Message, String> {
        loop {
            let line = self.line().await?;
            match Head::parse(&line) {
                Some(head) => return self.message(head).await,
                None if line == "PING" => self.send(b"PONG\r\n").await?,
                None if line.starts_with("-ERR") => return Err(line),
                // The server may send cluster updates at any time.
                None if line == "PONG" || line.starts_with("INFO ") => {}
                None => return Err(format!("the server sent an unexpected line: {line:?}")),
            }
        }
    }

    async fn message(&mut self, head: Head) -> Result<Message, String> {
        let mut bytes = vec![0; head.bytes + b"\r\n".len()];
        let read = self.stream.read_exact(&mut bytes).await;
        read.map_err(|error| error.to_string())?;
        bytes.truncate(head.bytes);
        let body = bytes.split_off(head.headers);
        Ok(Message {
            to: head.to,
            reply: head.reply,
            status: status(&bytes),
            body,
        })
    }

    async fn send(&mut self, bytes: &[u8]) -> Result<(), String> {
        let sent = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        sent.await.map_err(|error| error.to_string())
    }

    async fn line(&mut self) -> Result<String, String> {
        let mut line = String::new();
        let mut limited = (&mut self.stream).take(LINE_BYTES_MAX);
        let read = limited.read_line(&mut line).await;
        read.map_err(|error| error.to_string())?;
        match line.strip_suffix("\r\n") {
            Some(line) => Ok(line.to_owned()),
            None => Err("the server closed the connection".to_owned()),
        }
    }
}

/// A message's header line: `MSG subject sid [reply] bytes` or `HMSG subject sid [reply] headers
/// bytes`. The count `bytes` includes the headers.
#[derive(Debug, PartialEq, Eq)]
struct Head {
    to: String,
    reply: String,
    headers: usize,
    bytes: usize,
}

impl Head {
    fn parse(line: &str) -> Option<Head> {
        let words: Vec<&str> = line.split(' ').collect();
        let (to, reply, sizes) = match words[..] {
            ["MSG", to, _, bytes] => (to, "", ["0", bytes]),
            ["MSG", to, _, reply, bytes] => (to, reply, ["0", bytes]),
            ["HMSG", to, _, headers, bytes] => (to, "", [headers, bytes]),
            ["HMSG", to, _, reply, headers, bytes] => (to, reply, [headers, bytes]),
            _ => return None,
        };
        let [headers, bytes] = sizes.map(|size| size.parse::<usize>().ok());
        let bytes = bytes.filter(|bytes| *bytes <= MESSAGE_BYTES_MAX)?;
        Some(Head {
            to: to.to_owned(),
            reply: reply.to_owned(),
            headers: headers.filter(|headers| *headers <= bytes)?,
            bytes,
        })
    }
}

/// Parses the status from headers such as `NATS/1.0 503`.
fn status(headers: &[u8]) -> Option<u16> {
    let first = std::str::from_utf8(headers).ok()?.lines().next()?;
    first.split(' ').nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_of_messages_are_read() {
        let parsed = |line: &str| {
            let head = Head::parse(line)?;
            assert_eq!(head.to, "a");
            Some((head.reply, head.headers, head.bytes))
        };
        let of = |reply: &str, headers, bytes| Some((reply.to_owned(), headers, bytes));
        assert_eq!(parsed("MSG a 1 5"), of("", 0, 5));
        assert_eq!(parsed("MSG a 1 to.me 5"), of("to.me", 0, 5));
        assert_eq!(parsed("HMSG a 1 12 15"), of("", 12, 15));
        assert_eq!(parsed("HMSG a 1 to.me 12 15"), of("to.me", 12, 15));
        for wrong in [
            "",
            "MSG a 1",
            "MSG a 1 -5",
            "HMSG a 1 16 15",
            "MSG a 1 99999999999",
        ] {
            assert_eq!(parsed(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn the_status_is_parsed_from_the_first_header() {
        assert_eq!(
            status(b"NATS/1.0 503\r\nNats-Subject: a\r\n\r\n"),
            Some(503)
        );
        assert_eq!(status(b"NATS/1.0 404 No Messages\r\n\r\n"), Some(404));
        assert_eq!(status(b"NATS/1.0\r\nA: b\r\n\r\n"), None);
        assert_eq!(status(b""), None);
    }
}
