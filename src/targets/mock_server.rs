//! Mock servers that replay the responses of real servers, for client tests.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::NodeCommand;
use super::location::{ClientLocation, Network, Pipes};
use crate::topology::node::NodeId;

/// Computes the response to a request.
pub type Answer = Box<dyn Fn(&str) -> Vec<u8> + Send>;

/// A fixed response.
pub fn fixed(answer: impl Into<Vec<u8>>) -> Answer {
    let answer = answer.into();
    Box::new(move |_| answer.clone())
}

/// A fixed HTTP response.
pub fn http(status: &str, body: &str) -> Answer {
    let length = body.len();
    fixed(format!(
        "HTTP/1.1 {status}\r\nContent-Length: {length}\r\n\r\n{body}"
    ))
}

/// Starts a mock server and returns a client location that connects to it. Each conversation lists
/// the responses for one connection. The server sends one response per request, then closes the
/// connection. The server stops listening after the last conversation.
pub async fn location(conversations: Vec<Vec<Answer>>) -> ClientLocation {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let server = listener.local_addr().unwrap();
    tokio::spawn(async move {
        for conversation in conversations {
            let Ok((client, _)) = listener.accept().await else {
                return;
            };
            tokio::spawn(converse(client, conversation));
        }
    });
    location_of(server)
}

/// A location from which every address leads to this server.
pub fn location_of(server: SocketAddr) -> ClientLocation {
    ClientLocation {
        node: NodeId(0),
        addresses: Arc::new([Ipv4Addr::LOCALHOST]),
        network: Arc::new(Everywhere(server)),
        access: Arc::default(),
    }
}

async fn converse(mut client: TcpStream, conversation: Vec<Answer>) {
    let mut sent = vec![0; 64 << 10];
    for answer in conversation {
        let length = client.read(&mut sent).await.unwrap_or(0);
        let answer = answer(&String::from_utf8_lossy(&sent[..length]));
        if length == 0 || client.write_all(&answer).await.is_err() {
            return;
        }
    }
    // Closing with unread data would reset the connection and drop the last response.
    let _ = client.read(&mut sent).await;
}

/// A network that routes every address to one server.
struct Everywhere(SocketAddr);

impl Network for Everywhere {
    fn dial(&self, _node: NodeId, _to: SocketAddr) -> BoxFuture<'_, io::Result<TcpStream>> {
        Box::pin(TcpStream::connect(self.0))
    }

    fn spawn(&self, _node: NodeId, _command: NodeCommand) -> Result<Pipes, String> {
        Err("no programs here".to_owned())
    }
}
