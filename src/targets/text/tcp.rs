//! One request and its response as text over TCP.
//!
//! Each request has a connection of its own. Otherwise a line that is left over from one response,
//! such as a prompt, would be taken for the next response.
//!
//! The end of a packet is never the end of a response. If a server marks none, the client closes
//! its own side once the response has begun, so that the server closes the other when it is done.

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
        let (mut received, mut is_closing) = (Vec::with_capacity(4 << 10), false);
        loop {
            let patience = if received.is_empty() { Duration::MAX } else { SILENCE_MAX };
            let Ok(read) = timeout(patience, stream.read_buf(&mut received)).await else {
                return Ok(Received::Unfinished(without_end(&received)));
            };
            let is_closed = read.map_err(broken)? == 0;
            if is_closed && received.is_empty() {
                let why = "the server closed the connection without a response";
                return Err(NoResponse::InDoubt(why.to_owned()));
            }
            if is_closed {
                return Ok(Received::Complete(without_end(&received)));
            }
            if let Some(whole) = self.until_end(&received) {
                return Ok(Received::Complete(whole));
            }
            if !is_closing && self.end.as_ref().is_some_and(marks_nothing) {
                is_closing = true;
                // If the server has closed first, the next read shows that.
                let _ = stream.shutdown().await;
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
    fn until_end(&self, received: &[u8]) -> Option<Response> {
        let new = |text: &str| Response::new(Ending::Line, text);
        match &self.end {
            Some(end) if marks_nothing(end) => {
                Some(without_end(received)).filter(|own| own.is_whole)
            }
            Some(end) => {
                // White space that follows the mark may not have arrived yet.
                let text = String::from_utf8_lossy(received);
                end.0.is_match(&text).then(|| new(text.trim_end()))
            }
            None => {
                let line = &received[..=memchr::memchr(b'\n', received)?];
                Some(new(&String::from_utf8_lossy(line)))
            }
        }
    }
}

/// Whether the pattern is found in the first byte of a value.
fn marks_nothing(end: &Pattern) -> bool {
    end.0.is_match("1")
}

fn without_end(received: &[u8]) -> Response {
    Response::without_end(Ending::Line, &String::from_utf8_lossy(received))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::targets::mock_server::location_of;

    #[tokio::test]
    async fn a_response_without_a_mark_ends_with_its_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            loop {
                let (mut client, _) = listener.accept().await.unwrap();
                client.write_all(b"12").await.unwrap();
                // The rest comes only after the client has seen the start.
                client.read_to_end(&mut Vec::new()).await.unwrap();
                client.write_all(b"34").await.unwrap();
            }
        });
        for end in ["", "."] {
            let server = Server {
                address,
                newline: "\n".to_owned(),
                end: Some(Pattern(end.parse().unwrap())),
            };
            let from = location_of(address);
            let response = loop {
                if let Received::Complete(response) = server.ask(&from, "GET").await.unwrap() {
                    break response;
                }
            };
            assert_eq!((&*response.text, response.is_whole), ("1234", false));
        }
    }
}
