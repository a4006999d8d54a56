//! gRPC over one HTTP/2 connection (`grpc/doc/PROTOCOL-HTTP2.md`). Unlike a gRPC library, it never
//! retries, because that would hide the outcome of the first attempt.

use std::net::SocketAddr;

use bytes::{Buf, BufMut, Bytes};
use futures_util::FutureExt;
use h2::client::{ResponseFuture, SendRequest};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, TE};
use hyper::{HeaderMap, Request};
use percent_encoding::percent_decode;

use crate::faults::request_fault::INJECTED;
use crate::runner::client::operation;
use crate::targets::ANSWER_BYTES_MAX;
use crate::targets::description::grpc::StatusCode;
use crate::targets::http::{CONNECT_WITHIN, OPERATION_HEADER};
use crate::targets::location::{ClientLocation, connected};
use crate::targets::responses::NoResponse;

/// The default of 64 KiB would cost a large response several round trips.
const WINDOW_BYTES: u32 = 4 << 20;

/// A client of one server. It connects on first use and reconnects after an error.
pub struct Channel {
    location: ClientLocation,
    server: SocketAddr,
    pub metadata: HeaderMap,
    open: Option<SendRequest<Bytes>>,
}

/// A status other than `OK`.
#[derive(Debug, thiserror::Error)]
#[error("{code}{}{message}", if message.is_empty() { "" } else { ": " })]
pub struct Status {
    pub code: StatusCode,
    pub message: String,
    /// It stands for an HTTP status, which a proxy may have given.
    is_inferred: bool,
}

/// How a server has ended a call.
pub type Reply<T> = Result<T, Status>;

impl Channel {
    pub fn new(location: ClientLocation, server: SocketAddr) -> Channel {
        Channel {
            location,
            server,
            metadata: HeaderMap::new(),
            open: None,
        }
    }

    /// Sends all messages of a call, and waits for its end. `method` is `package.Service/Method`.
    pub async fn call(
        &mut self,
        method: &str,
        messages: &[Vec<u8>],
    ) -> Result<Reply<Vec<Bytes>>, NoResponse> {
        match self.call_inferring(method, messages).await? {
            Err(status) if status.is_inferred => Err(NoResponse::InDoubt(status.message)),
            reply => Ok(reply),
        }
    }

    /// Like [`Self::call`], but an HTTP response without a gRPC status gets the one that fits it.
    pub(crate) async fn call_inferring(
        &mut self,
        method: &str,
        messages: &[Vec<u8>],
    ) -> Result<Reply<Vec<Bytes>>, NoResponse> {
        let request = self.request(method).map_err(|error| {
            NoResponse::Invalid(format!("cannot call {method}: {error}; check `login`"))
        })?;
        let mut sender = self.sender().await.map_err(NoResponse::NoEffect)?;
        let sent = sender.send_request(request, false);
        let (response, mut stream) = sent.map_err(|it| NoResponse::NoEffect(it.to_string()))?;
        // If the server has already ended the call, its response says why.
        let _ = stream.send_data(framed(messages), true);
        let reply = reply(response).await?;
        self.open = Some(sender);
        match reply {
            // The store has not said that, so it is not bound by it.
            Err(status) if status.message == INJECTED => {
                Err(NoResponse::InDoubt(status.to_string()))
            }
            reply => Ok(reply),
        }
    }

    fn request(&self, method: &str) -> Result<Request<()>, hyper::http::Error> {
        let access = &self.location.access;
        let scheme = if access.tls.is_some() { "https" } else { "http" };
        let mut request = Request::post(format!("{scheme}://{}/{method}", self.server))
            .header(CONTENT_TYPE, "application/grpc")
            .header("grpc-accept-encoding", "identity")
            .header(TE, "trailers");
        if let Some(login) = &access.login {
            request = request.header(AUTHORIZATION, login.authorization());
        }
        if let Some(number) = operation() {
            request = request.header(OPERATION_HEADER, number);
        }
        let mut request = request.body(())?;
        request.headers_mut().extend(self.metadata.clone());
        Ok(request)
    }

    async fn sender(&mut self) -> Result<SendRequest<Bytes>, String> {
        if let Some(sender) = self.open.take()
            && let Ok(sender) = sender.ready().await
        {
            return Ok(sender);
        }
        let greetings = async {
            let stream = self.location.dial(self.server).await;
            let greeted = h2::client::Builder::new()
                .initial_window_size(WINDOW_BYTES)
                .initial_connection_window_size(WINDOW_BYTES)
                .enable_push(false)
                .handshake(stream.map_err(|it| it.to_string())?);
            greeted.await.map_err(|it| it.to_string())
        };
        let within = self.location.with_handshake(CONNECT_WITHIN);
        let (sender, connection) = connected(self.server, within, greetings).await?;
        // The task exits when the sender is dropped.
        tokio::spawn(connection.map(drop).boxed());
        sender.ready().await.map_err(|it| it.to_string())
    }
}

async fn reply(response: ResponseFuture) -> Result<Reply<Vec<Bytes>>, NoResponse> {
    let (head, mut stream) = response.await.map_err(broken)?.into_parts();
    // A call without messages may have its status among the headers.
    if let Some(ended) = status(&head.headers) {
        return Ok(ended.map(|()| Vec::new()));
    }
    let mut body = Vec::new();
    while let Some(data) = stream.data().await {
        let data = data.map_err(broken)?;
        let _ = stream.flow_control().release_capacity(data.len());
        body.extend_from_slice(&data);
        if body.len() > ANSWER_BYTES_MAX {
            let why = format!("the response has more than {ANSWER_BYTES_MAX} bytes");
            return Err(NoResponse::InDoubt(why));
        }
    }
    let trailers = stream.trailers().await.map_err(broken)?;
    match trailers.as_ref().and_then(status) {
        Some(Ok(())) => unframed(body.into()).map(Ok),
        Some(Err(status)) => Ok(Err(status)),
        None => Ok(Err(Status {
            code: StatusCode::of_http(head.status.as_u16()),
            message: format!("the HTTP response {} has no gRPC status", head.status),
            is_inferred: true,
        })),
    }
}

fn broken(error: h2::Error) -> NoResponse {
    match error.reason() {
        Some(h2::Reason::REFUSED_STREAM) if error.is_reset() => {
            NoResponse::NoEffect(error.to_string())
        }
        Some(h2::Reason::FRAME_SIZE_ERROR) if error.is_library() => NoResponse::InDoubt(
            "the server's answer is not HTTP/2; check the port, and whether it needs TLS".into(),
        ),
        _ => NoResponse::InDoubt(error.to_string()),
    }
}

fn status(fields: &HeaderMap) -> Option<Reply<()>> {
    let number = fields.get("grpc-status")?.to_str().ok()?.parse().ok()?;
    let message = fields.get("grpc-message").map(|it| it.as_bytes());
    let message = percent_decode(message.unwrap_or_default()).decode_utf8_lossy();
    Some(StatusCode::numbered(number).map_or(Ok(()), |code| {
        Err(Status {
            code,
            message: message.into_owned(),
            is_inferred: false,
        })
    }))
}

fn framed(messages: &[Vec<u8>]) -> Bytes {
    let mut body = Vec::new();
    for message in messages {
        body.put_u8(0);
        body.put_u32(message.len() as u32);
        body.put_slice(message);
    }
    body.into()
}

fn unframed(mut body: Bytes) -> Result<Vec<Bytes>, NoResponse> {
    let mut messages = Vec::new();
    while let Ok(is_compressed) = body.try_get_u8() {
        if is_compressed != 0 {
            let why = "the server compressed its response, although the client did not offer \
                       that; turn the server's compression off";
            return Err(NoResponse::Invalid(why.to_owned()));
        }
        let length = body.try_get_u32().ok().map(|it| it as usize);
        let length = length.filter(|it| *it <= body.len()).ok_or_else(|| {
            NoResponse::Malformed("the status was OK, but a message is cut off".to_owned())
        })?;
        messages.push(body.split_to(length));
    }
    Ok(messages)
}
