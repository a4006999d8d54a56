//! RabbitMQ's client protocol, AMQP 0-9-1 (`rabbitmq.com/amqp-0-9-1-reference`).
//!
//! The `lapin` crate (4.13) would add about 25 crates to the build. The lighter `amqprs` crate
//! (2.1) reports success before it has written an acknowledgement to the socket.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Buf, BufMut, TryGetError};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufStream};

use crate::targets::access::Stream;
use crate::targets::location::{ClientLocation, connected};

const CONNECT_WITHIN: Duration = Duration::from_secs(1);
/// The server splits larger content into several frames.
const FRAME_BYTES_MAX: usize = 128 << 10;

/// The frame types and the frame-end byte.
const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;
const END: u8 = 0xCE;

/// Channel 0 controls the connection. The client opens one more channel.
const CONNECTION: u16 = 0;
const CHANNEL: u16 = 1;

/// A method's class id and method id.
pub type Name = (u16, u16);

const START: Name = (10, 10);
const START_OK: Name = (10, 11);
const TUNE: Name = (10, 30);
const TUNE_OK: Name = (10, 31);
const OPEN: Name = (10, 40);
const OPEN_OK: Name = (10, 41);
const CLOSE: Name = (10, 50);
const CHANNEL_OPEN: Name = (20, 10);
const CHANNEL_OPEN_OK: Name = (20, 11);
const CHANNEL_CLOSE: Name = (20, 40);
const DECLARE: Name = (50, 10);
const DECLARE_OK: Name = (50, 11);
const PUBLISH: Name = (60, 40);
const RETURN: Name = (60, 50);
const GET: Name = (60, 70);
const GET_OK: Name = (60, 71);
const GET_EMPTY: Name = (60, 72);
const ACK: Name = (60, 80);
const CONFIRM: Name = (85, 10);
const CONFIRM_OK: Name = (85, 11);

/// The content header flag and value that mark a message as persistent.
const HAS_DELIVERY_MODE: u16 = 1 << 12;
const PERSISTENT: u8 = 2;

/// An AMQP method received from the server, along with any message content.
struct Received {
    name: Name,
    arguments: Vec<u8>,
    content: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Published {
    /// The server took responsibility for the message.
    Confirmed,
    /// The queue does not exist.
    Returned,
    /// The message may or may not have been queued.
    Unconfirmed,
}

/// A delivered message. It returns to the queue unless it is acknowledged.
pub struct Delivery {
    pub tag: u64,
    pub body: String,
}

/// A connection with a single channel. The channel uses RabbitMQ's "publisher confirms" mode.
pub struct Channel {
    stream: BufStream<Stream>,
    queue: String,
}

impl Channel {
    /// Connects to `location.node`. On failure, no request was sent.
    pub async fn open(location: &ClientLocation) -> Result<Channel, String> {
        let server = location.server();
        connected(
            server,
            location.with_handshake(CONNECT_WITHIN),
            Channel::greet(location, server),
        )
        .await
    }

    async fn greet(location: &ClientLocation, server: SocketAddr) -> Result<Channel, String> {
        let stream = location.dial(server).await.map_err(error_text)?;
        let mut channel = Channel {
            stream: BufStream::new(stream),
            queue: location.access.prefix.clone(),
        };
        let version = b"AMQP\x00\x00\x09\x01";
        channel
            .stream
            .write_all(version)
            .await
            .map_err(error_text)?;
        channel.stream.flush().await.map_err(error_text)?;
        channel.expect(START).await?;
        let mut login = Vec::new();
        // No client properties.
        login.put_u32(0);
        put_short(&mut login, "PLAIN");
        let given = location.access.login.as_ref();
        let user = given
            .and_then(|given| given.user.as_deref())
            .unwrap_or("guest");
        let password = given.map_or("guest", |given| &given.password);
        put_long(&mut login, &format!("\0{user}\0{password}"));
        put_short(&mut login, "en_US");
        channel.call(CONNECTION, START_OK, &login).await?;
        let tune = channel
            .expect(TUNE)
            .await
            .map_err(|error| format!("the login failed: {error}"))?;
        let mut tuned = tune.arguments;
        // Accept the server's channel and frame limits, and disable heartbeats.
        tuned.truncate(6);
        tuned.put_u16(0);
        channel.call(CONNECTION, TUNE_OK, &tuned).await?;
        let mut host = Vec::new();
        put_short(&mut host, "/");
        host.put_slice(&[0, 0]);
        channel.call(CONNECTION, OPEN, &host).await?;
        channel.expect(OPEN_OK).await?;
        channel.call(CHANNEL, CHANNEL_OPEN, &[0]).await?;
        channel.expect(CHANNEL_OPEN_OK).await?;
        channel.call(CHANNEL, CONFIRM, &[0]).await?;
        channel.expect(CONFIRM_OK).await?;
        Ok(channel)
    }

    /// Declares a durable queue. Fails if the queue exists with different settings.
    pub async fn declare(&mut self, kind: &str) -> Result<(), String> {
        const DURABLE: u8 = 2;
        let mut arguments = Vec::new();
        arguments.put_u16(0);
        put_short(&mut arguments, &self.queue);
        arguments.put_u8(DURABLE);
        let mut options = Vec::new();
        put_short(&mut options, "x-queue-type");
        options.put_u8(b'S');
        put_long(&mut options, kind);
        arguments.put_u32(options.len() as u32);
        arguments.put_slice(&options);
        self.call(CHANNEL, DECLARE, &arguments).await?;
        self.expect(DECLARE_OK).await.map(drop)
    }

    /// Publishes a message and waits for confirmation. On failure, the outcome is unknown.
    pub async fn publish(&mut self, body: &str) -> Result<Published, String> {
        const MANDATORY: u8 = 1;
        let mut arguments = Vec::new();
        arguments.put_u16(0);
        // The default exchange routes by queue name.
        put_short(&mut arguments, "");
        put_short(&mut arguments, &self.queue);
        arguments.put_u8(MANDATORY);
        let mut header = Vec::new();
        header.put_u16(PUBLISH.0);
        header.put_u16(0);
        header.put_u64(body.len() as u64);
        header.put_u16(HAS_DELIVERY_MODE);
        header.put_u8(PERSISTENT);
        self.write(CHANNEL, METHOD, &encode_method(PUBLISH, &arguments))
            .await?;
        self.write(CHANNEL, HEADER, &header).await?;
        self.write(CHANNEL, BODY, body.as_bytes()).await?;
        self.stream.flush().await.map_err(error_text)?;
        match self.receive().await?.name {
            ACK => Ok(Published::Confirmed),
            // The server sends a confirmation even for a returned message, so consume that too.
            RETURN => self.receive().await.map(|_| Published::Returned),
            _ => Ok(Published::Unconfirmed),
        }
    }

    /// Fetches up to `count` messages. On failure, fetched messages return to the queue.
    pub async fn get(&mut self, count: usize) -> Result<Vec<Delivery>, String> {
        let mut arguments = Vec::new();
        arguments.put_u16(0);
        put_short(&mut arguments, &self.queue);
        // Require acknowledgements.
        arguments.put_u8(0);
        for _ in 0..count {
            self.write(CHANNEL, METHOD, &encode_method(GET, &arguments))
                .await?;
        }
        self.stream.flush().await.map_err(error_text)?;
        let mut taken = Vec::new();
        for _ in 0..count {
            let answer = self.receive().await?;
            match answer.name {
                GET_EMPTY => {}
                GET_OK => taken.push(Delivery {
                    tag: answer
                        .arguments
                        .as_slice()
                        .try_get_u64()
                        .map_err(truncated)?,
                    body: String::from_utf8_lossy(&answer.content).into_owned(),
                }),
                name => return Err(unexpected(name)),
            }
        }
        Ok(taken)
    }

    /// Acknowledges all deliveries up to and including `tag`.
    pub async fn acknowledge(&mut self, tag: u64) -> Result<(), String> {
        let mut arguments = Vec::new();
        arguments.put_u64(tag);
        arguments.put_u8(1);
        self.call(CHANNEL, ACK, &arguments).await
    }

    async fn call(&mut self, channel: u16, name: Name, arguments: &[u8]) -> Result<(), String> {
        self.write(channel, METHOD, &encode_method(name, arguments))
            .await?;
        self.stream.flush().await.map_err(error_text)
    }

    async fn write(&mut self, channel: u16, kind: u8, payload: &[u8]) -> Result<(), String> {
        let mut frame = Vec::new();
        frame.put_u8(kind);
        frame.put_u16(channel);
        frame.put_u32(payload.len() as u32);
        frame.put_slice(payload);
        frame.put_u8(END);
        self.stream.write_all(&frame).await.map_err(error_text)
    }

    async fn expect(&mut self, name: Name) -> Result<Received, String> {
        let method = self.receive().await?;
        if method.name == name { Ok(method) } else { Err(unexpected(method.name)) }
    }

    async fn receive(&mut self) -> Result<Received, String> {
        let method = self.frame(METHOD).await?;
        let mut arguments = &method[..];
        let class = arguments.try_get_u16().map_err(truncated)?;
        let name = (class, arguments.try_get_u16().map_err(truncated)?);
        let content = match name {
            GET_OK | RETURN => self.content().await?,
            CLOSE | CHANNEL_CLOSE => return Err(closed(arguments)),
            _ => Vec::new(),
        };
        Ok(Received {
            name,
            arguments: arguments.to_vec(),
            content,
        })
    }

    async fn content(&mut self) -> Result<Vec<u8>, String> {
        let header = self.frame(HEADER).await?;
        // Skip the class id and the unused weight field.
        let mut length = header.get(4..).unwrap_or_default();
        let length = length.try_get_u64().map_err(truncated)?;
        let mut content = Vec::new();
        while (content.len() as u64) < length {
            content.extend(self.frame(BODY).await?);
        }
        Ok(content)
    }

    async fn frame(&mut self, expected: u8) -> Result<Vec<u8>, String> {
        let kind = self.stream.read_u8().await.map_err(error_text)?;
        self.stream.read_u16().await.map_err(error_text)?;
        let length = self.stream.read_u32().await.map_err(error_text)? as usize;
        if kind != expected || length > FRAME_BYTES_MAX {
            return Err(format!(
                "the server sent an unexpected frame (type {kind}, {length} bytes)"
            ));
        }
        let mut payload = vec![0; length + 1];
        self.stream
            .read_exact(&mut payload)
            .await
            .map_err(error_text)?;
        match payload.pop() {
            Some(END) => Ok(payload),
            _ => Err("the server sent a frame without an end marker".to_owned()),
        }
    }
}

fn encode_method(name: Name, arguments: &[u8]) -> Vec<u8> {
    let mut method = Vec::new();
    method.put_u16(name.0);
    method.put_u16(name.1);
    method.put_slice(arguments);
    method
}

fn put_short(to: &mut Vec<u8>, text: &str) {
    to.put_u8(text.len() as u8);
    to.put_slice(text.as_bytes());
}

fn put_long(to: &mut Vec<u8>, text: &str) {
    to.put_u32(text.len() as u32);
    to.put_slice(text.as_bytes());
}

fn error_text(error: impl ToString) -> String {
    error.to_string()
}

fn truncated(_: TryGetError) -> String {
    "the server sent a truncated method".to_owned()
}

fn unexpected((class, number): Name) -> String {
    format!("the server answered with method {class}.{number}")
}

/// Builds an error from a close method. Its arguments start with a code and a short string.
fn closed(arguments: &[u8]) -> String {
    let text = arguments.get(2..).and_then(|text| text.split_first());
    let text = text.and_then(|(length, text)| text.get(..usize::from(*length)));
    format!(
        "the server closed the channel: {}",
        String::from_utf8_lossy(text.unwrap_or_default())
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_says_why_it_closed() {
        let mut arguments = Vec::new();
        arguments.put_u16(404);
        put_short(&mut arguments, "NOT_FOUND");
        arguments.put_u32(0);
        assert!(closed(&arguments).ends_with(": NOT_FOUND"));
        assert!(closed(&arguments[..5]).ends_with(": "));
    }
}
