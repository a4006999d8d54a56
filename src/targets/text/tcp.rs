//! One request and its response as text over TCP.
//!
//! Each request has a connection of its own. Otherwise a line that is left over from one response,
//! such as a prompt, would be taken for the next response.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::targets::description::responses::Pattern;
use crate::targets::http::CONNECT_WITHIN;
use crate::targets::location::{ClientLocation, connected};
use crate::targets::reading::response::{Ending, Response};
use crate::targets::responses::NoResponse;

/// A response that has begun but does not end is given up after this much silence.
const SILENCE_MAX: Duration = Duration::from_millis(400);
/// The end is looked for in all that has arrived, so a longer response would take too long.
const RESPONSE_BYTES_MAX: usize = 4 << 20;

pub(super) struct Server {
    pub address: SocketAddr,
    pub newline: String,
    pub end: Option<Pattern>,
}

pub(super) enum Received {
    Complete(Response),
    /// The server has fallen silent before the end, and has left the connection open.
    Unfinished(Response),
}

impl Server {
    pub async fn ask(&self, from: &ClientLocation, request: &str) -> Result<Received, NoResponse> {
        let dial = async {
            from.dial(self.address)
                .await
                .map_err(|error| error.to_string())
        };
        let stream = connected(self.address, from.with_handshake(CONNECT_WITHIN), dial).await;
        let mut stream = stream.map_err(NoResponse::NoEffect)?;
        let broken = |error: std::io::Error| NoResponse::InDoubt(error.to_string());
        let line = [request, &self.newline].concat();
        stream.write_all(line.as_bytes()).await.map_err(broken)?;
        stream.flush().await.map_err(broken)?;
        let mut received = Vec::with_capacity(4 << 10);
        loop {
            let patience = if received.is_empty() { Duration::MAX } else { SILENCE_MAX };
            let Ok(read) = timeout(patience, stream.read_buf(&mut received)).await else {
                return Ok(Received::Unfinished(response(&received, false)));
            };
            let is_closed = read.map_err(broken)? == 0;
            if is_closed && received.is_empty() {
                let why = "the server closed the connection without a response";
                return Err(NoResponse::InDoubt(why.to_owned()));
            }
            if is_closed {
                return Ok(Received::Complete(response(&received, false)));
            }
            if let Some(whole) = self.until_end(&received) {
                let is_whole = whole.contains(&b'\n');
                return Ok(Received::Complete(response(whole, is_whole)));
            }
            if received.len() > RESPONSE_BYTES_MAX {
                return Err(NoResponse::Malformed(format!(
                    "the response has no end within {RESPONSE_BYTES_MAX} bytes; check `end` in \
                     [client.text]"
                )));
            }
        }
    }

    /// The response, once it is complete. By default, that is the first line.
    fn until_end<'a>(&self, received: &'a [u8]) -> Option<&'a [u8]> {
        match &self.end {
            Some(end) if end.0.is_match(&String::from_utf8_lossy(received)) => Some(received),
            Some(_) => None,
            None => Some(&received[..=memchr::memchr(b'\n', received)?]),
        }
    }
}

fn response(received: &[u8], is_whole: bool) -> Response {
    Response {
        is_whole,
        ..Response::new(Ending::Line, &String::from_utf8_lossy(received))
    }
}
