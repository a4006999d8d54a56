//! Enough of Tarantool's protocol to run a Lua script that returns a string. Messages are
//! length-prefixed MessagePack (`tarantool.io/en/doc/latest/reference`, "Binary protocol").
//!
//! The `tarantool-rs` crate (0.0.10) is unsuitable because it requires Tarantool 2.10. It also
//! opens its own sockets, so it cannot connect from a node's side of a partition.

use std::net::Ipv4Addr;
use std::time::Duration;

use bytes::{Buf, BufMut, TryGetError};
use futures_util::TryFutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::targets::access::Stream;
use crate::targets::location::{ClientLocation, connected};

const CONNECT_WITHIN: Duration = Duration::from_secs(1);
const GREETING_BYTES: usize = 128;
/// Large enough for a read of the whole set.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// The keys of the MessagePack maps in requests and responses.
const KIND: u64 = 0x00;
const ARGUMENTS: u8 = 0x21;
const EXPRESSION: u8 = 0x27;
const DATA: u64 = 0x30;
/// The kind of request that evaluates an expression.
const EVALUATE: u8 = 0x08;
/// This bit marks an error response. The lower bits hold the error code.
const IS_ERROR: u64 = 0x8000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The server's error code and message.
    Error(u64, String),
    /// The response was missing or malformed.
    Lost(String),
}

impl From<std::io::Error> for Problem {
    fn from(error: std::io::Error) -> Problem {
        Problem::Lost(error.to_string())
    }
}

impl From<TryGetError> for Problem {
    fn from(_: TryGetError) -> Problem {
        Problem::Lost("the server sent a truncated response".to_owned())
    }
}

pub struct Wire(Stream);

impl Wire {
    /// Connects to `address`. On failure, no request was sent.
    pub async fn open(location: &ClientLocation, address: Ipv4Addr) -> Result<Wire, String> {
        let server = location.server_at(address);
        let open = async {
            let mut stream = location.dial(server).await?;
            stream.read_exact(&mut [0; GREETING_BYTES]).await?;
            Ok(Wire(stream))
        };
        let open = open.map_err(|error: std::io::Error| error.to_string());
        connected(server, location.with_handshake(CONNECT_WITHIN), open).await
    }

    /// Runs a Lua script on the server and returns its string result.
    pub async fn run(&mut self, lua: &str) -> Result<String, Problem> {
        self.0.write_all(&request(lua)).await?;
        self.0.flush().await?;
        // The server always encodes the length in five bytes.
        self.0.read_u8().await?;
        let length = self.0.read_u32().await? as usize;
        if length > ANSWER_BYTES_MAX {
            return Err(Problem::Lost(format!(
                "the server's response is too long ({length} bytes)"
            )));
        }
        let mut answer = vec![0; length];
        self.0.read_exact(&mut answer).await?;
        read(&mut &answer[..])
    }
}

fn request(lua: &str) -> Vec<u8> {
    let mut request = vec![0x81, KIND as u8, EVALUATE, 0x82, EXPRESSION, 0xdb];
    request.put_u32(lua.len() as u32);
    request.put_slice(lua.as_bytes());
    // There are no arguments.
    request.put_slice(&[ARGUMENTS, 0x90]);
    let mut framed = vec![0xce];
    framed.put_u32(request.len() as u32);
    framed.put_slice(&request);
    framed
}

/// Parses a response, which consists of a header map and a body map. The first entry of the body
/// holds the result or the error message.
fn read(answer: &mut &[u8]) -> Result<String, Problem> {
    let mut kind = 0;
    for _ in 0..number(answer)? {
        let (key, value) = (number(answer)?, number(answer)?);
        if key == KIND {
            kind = value;
        }
    }
    number(answer)?;
    if number(answer)? == DATA {
        number(answer)?;
    }
    let length = number(answer)? as usize;
    let text = answer.get(..length).ok_or_else(|| {
        Problem::Lost(format!(
            "the server announced {length} bytes but sent fewer"
        ))
    })?;
    let text = String::from_utf8_lossy(text).into_owned();
    match kind & IS_ERROR {
        0 => Ok(text),
        _ => Err(Problem::Error(kind - IS_ERROR, text)),
    }
}

/// Reads an integer, or the length of a map, array or string.
fn number(from: &mut &[u8]) -> Result<u64, Problem> {
    Ok(match from.try_get_u8()? {
        small @ 0x00..=0x7f => small.into(),
        map_or_list @ 0x80..=0x9f => (map_or_list & 0x0f).into(),
        text @ 0xa0..=0xbf => (text & 0x1f).into(),
        0xcc | 0xd9 => from.try_get_u8()?.into(),
        0xcd | 0xda | 0xdc | 0xde => from.try_get_u16()?.into(),
        0xce | 0xdb | 0xdd | 0xdf => from.try_get_u32()?.into(),
        0xcf => from.try_get_u64()?,
        other => {
            return Err(Problem::Lost(format!(
                "the server sent an unexpected MessagePack type {other:#x}"
            )));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read() {
        // The response type, request id and schema version, then an array with one string.
        let fine = b"\x83\x00\xce\x00\x00\x00\x00\x01\xcf\x00\x00\x00\x00\x00\x00\x00\x00\x05\x50\
                     \x81\x30\xdd\x00\x00\x00\x01\xa2[]";
        assert_eq!(read(&mut &fine[..]), Ok("[]".to_owned()));
        let error = b"\x81\x00\xcd\x80\x07\x82\x31\xa3bad\x52\x80";
        let bad = Problem::Error(7, "bad".to_owned());
        assert_eq!(read(&mut &error[..]), Err(bad));
        assert!(read(&mut &fine[..fine.len() - 1]).is_err());
    }
}
