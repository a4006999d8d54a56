//! Opens the connection to a PostgreSQL server, negotiates TLS, and hands both to the library.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};

use super::url::{Encrypt, Url};
use crate::targets::access::{Stream, Tls};
use crate::targets::location::ClientLocation;
use crate::targets::sql::error::SqlError;

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// A connection, with or without TLS.
pub struct Channel {
    stream: Stream,
    pub is_encrypted: bool,
    /// What SCRAM binds a login to, if the connection has TLS.
    end_point: Option<Vec<u8>>,
}

impl Channel {
    /// Connects. If the server offers TLS and `encrypt` asks for it, there is no way back to plain
    /// text, which libpq would try.
    pub async fn open(
        location: &ClientLocation,
        server: SocketAddr,
        url: &Url,
        encrypt: Encrypt,
    ) -> Result<Channel, SqlError> {
        let failed = |error: io::Error| {
            let reason = format!("cannot connect to {server}: {error}");
            match error.kind() {
                io::ErrorKind::InvalidData => SqlError::Misconfigured(reason),
                _ => SqlError::Refused(reason),
            }
        };
        let mut stream = location.dial_tcp(server).await.map_err(failed)?;
        let asks = matches!(encrypt, Encrypt::IfOffered | Encrypt::Always);
        if asks && offers_tls(&mut stream).await.map_err(failed)? {
            let access = &location.access;
            let names = access
                .tls
                .as_ref()
                .map(|tls| tls.names.clone())
                .unwrap_or_default();
            let tls = Tls::verifying(url.verify, &url.files, &access.dir, names);
            let tls = tls.map_err(SqlError::Misconfigured)?;
            let secured = tls.handshake(stream, server.ip(), &url.host).await;
            let (stream, end_point) = secured.map_err(failed)?;
            return Ok(Channel {
                stream,
                is_encrypted: true,
                end_point,
            });
        }
        if encrypt == Encrypt::Always {
            return Err(SqlError::Misconfigured(format!(
                "{server} does not offer TLS, which the URL's `sslmode` or the `tls` table \
                 requires; set `ssl = on` on the server, or use sslmode=prefer without the table"
            )));
        }
        Ok(Channel {
            stream,
            is_encrypted: false,
            end_point: None,
        })
    }
}

async fn offers_tls(stream: &mut Stream) -> io::Result<bool> {
    stream.write_all(&SSL_REQUEST).await?;
    match stream.read_u8().await? {
        b'S' => Ok(true),
        b'N' => Ok(false),
        _ => Err(io::Error::other(
            "the server answered the request for TLS with an error",
        )),
    }
}

/// Stands in for the library's TLS handshake, which is the only way to give it a channel binding.
pub struct Negotiated;

impl TlsConnect<Channel> for Negotiated {
    type Stream = Channel;
    type Error = Infallible;
    type Future = Ready<Result<Channel, Infallible>>;

    fn connect(self, channel: Channel) -> Self::Future {
        ready(Ok(channel))
    }
}

impl TlsStream for Channel {
    fn channel_binding(&self) -> ChannelBinding {
        let end_point = self.end_point.clone();
        end_point.map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
    }
}

impl AsyncRead for Channel {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Channel {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
