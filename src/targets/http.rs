//! A small HTTP/1.1 client with one persistent connection. It uses hyper without a pool, because a
//! silent retry would hide the outcome of the first attempt.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::FutureExt;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{
    AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HOST, LOCATION, TRANSFER_ENCODING,
};
use hyper::{HeaderMap, Method, Request, Response, StatusCode, Uri};
use hyper_util::rt::TokioIo;

use super::ANSWER_BYTES_MAX;
use super::access::Login;
use super::location::{ClientLocation, connected};
use super::responses::first_word;
use crate::runner::client::operation;

/// Not `X-Request-Id`, by which some servers drop duplicates: the numbers recur in every run.
pub(super) const OPERATION_HEADER: &str = "x-faultbench-op";

/// A connect timeout is a definite failure, because no request was sent.
pub const CONNECT_WITHIN: Duration = Duration::from_millis(500);

/// A client of one server. It connects on first use and reconnects after an error.
pub struct Http {
    location: ClientLocation,
    server: SocketAddr,
    /// The `Authorization` header. Defaults to the target's login.
    pub authorization: Option<String>,
    /// Extra headers. They override default headers of the same name.
    pub headers: HeaderMap,
    open: Option<SendRequest<Full<Bytes>>>,
}

#[derive(Debug)]
pub struct Answer {
    pub status: StatusCode,
    pub body: Bytes,
    /// False if the body ended with the connection, which a killed server may have closed early.
    pub is_whole: bool,
    /// The header `Location`.
    pub(crate) location: Option<String>,
    /// It asks the client to send the same request to another server.
    pub(crate) is_redirect: bool,
}

/// Why a request got no response.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("{0}")]
    NotSent(String),
    #[error("{0}")]
    InDoubt(String),
}

/// Splits a grammar's request into its method, path and body.
pub fn parse_request(request: &str) -> Result<(Method, &str, &str), &'static str> {
    let (method, rest) = first_word(request);
    let (path, body) = first_word(rest);
    let is_path = path.starts_with('/') && !path.starts_with("//") && path.parse::<Uri>().is_ok();
    match method.parse() {
        Ok(method) if is_path => Ok((method, path, body)),
        _ => Err("expected a method, a path without a host, and any body, as in PUT /keys/a 7"),
    }
}

/// The older statuses are also an API's own responses, as for a short link or a finished write. A
/// follower differs in that it names the same path, or only a port, on another server.
fn is_redirect(status: StatusCode, location: Option<&str>, server: SocketAddr, path: &str) -> bool {
    let is_elsewhere = |url: Uri| {
        let port = url.port_u16();
        let is_own = |host| ["localhost", "127.0.0.1", &server.ip().to_string()].contains(&host);
        let has_path = path.split('?').next() == Some(url.path());
        url.host()
            .is_some_and(|host| !is_own(host) || port.unwrap_or(80) != server.port())
            && (has_path || url.path() == "/" && port.is_some())
    };
    match status.as_u16() {
        307 | 308 => true,
        301..=303 => location.is_some_and(|url| url.parse().is_ok_and(is_elsewhere)),
        _ => false,
    }
}

impl Http {
    pub fn new(location: ClientLocation, server: SocketAddr) -> Http {
        Http {
            authorization: location.access.login.as_ref().map(Login::authorization),
            location,
            server,
            headers: HeaderMap::new(),
            open: None,
        }
    }

    /// Sends a request with a JSON body, which may be empty.
    pub async fn ask(
        &mut self,
        method: Method,
        path: &str,
        body: Vec<u8>,
    ) -> Result<Answer, HttpError> {
        let is_head = method == Method::HEAD;
        let response = self.send(method, path, body).await?;
        // Reuse the connection only after a complete response.
        let sender = self.open.take();
        let status = response.status();
        let has = |header| response.headers().contains_key(header);
        let has_no_body = is_head || status == StatusCode::NO_CONTENT;
        let is_whole = has_no_body || has(CONTENT_LENGTH) || has(TRANSFER_ENCODING);
        let location = response.headers().get(LOCATION);
        let location = location.map(|url| String::from_utf8_lossy(url.as_bytes()).into_owned());
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX);
        let body = body.collect().await;
        let body = body.map_err(|error| HttpError::InDoubt(error.to_string()))?;
        self.open = sender;
        Ok(Answer {
            status,
            body: body.to_bytes(),
            is_whole,
            is_redirect: is_redirect(status, location.as_deref(), self.server, path),
            location,
        })
    }

    /// Posts a request whose response is a stream. Later requests use another connection.
    pub async fn stream(&mut self, path: &str, body: Vec<u8>) -> Result<Incoming, HttpError> {
        let response = self.send(Method::POST, path, body).await?;
        self.open = None;
        match response.status() {
            status if status.is_success() => Ok(response.into_body()),
            status => Err(HttpError::InDoubt(format!("{path} returned {status}"))),
        }
    }

    async fn send(
        &mut self,
        method: Method,
        path: &str,
        body: Vec<u8>,
    ) -> Result<Response<Incoming>, HttpError> {
        let mut sender = self.sender().await?;
        let mut request = Request::builder();
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        if let Some(number) = operation() {
            request = request.header(OPERATION_HEADER, number);
        }
        let mut request = request
            .method(method)
            .uri(path)
            .header(HOST, self.server.to_string())
            .header(CONTENT_TYPE, "application/json")
            .body(Full::from(body))
            .map_err(|error| HttpError::NotSent(error.to_string()))?;
        request.headers_mut().extend(self.headers.clone());
        let response = sender.send_request(request).await;
        let response = response.map_err(|error| {
            if error.is_canceled() {
                HttpError::NotSent(error.to_string())
            } else {
                HttpError::InDoubt(error.to_string())
            }
        })?;
        self.open = Some(sender);
        Ok(response)
    }

    /// Returns the open connection, connecting first if necessary.
    async fn sender(&mut self) -> Result<SendRequest<Full<Bytes>>, HttpError> {
        if let Some(mut sender) = self.open.take()
            && sender.ready().await.is_ok()
        {
            return Ok(sender);
        }
        let greetings = async {
            let stream = self.location.dial(self.server).await;
            let stream = stream.map_err(|error| error.to_string())?;
            let greeted = handshake(TokioIo::new(stream)).await;
            greeted.map_err(|error| error.to_string())
        };
        let within = self.location.with_handshake(CONNECT_WITHIN);
        let opened = connected(self.server, within, greetings).await;
        let (sender, connection) = opened.map_err(HttpError::NotSent)?;
        // The task exits when the sender is dropped.
        tokio::spawn(connection.map(drop).boxed());
        Ok(sender)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_redirect_is_a_refusal_only_if_it_names_the_request_elsewhere() {
        let server = "10.0.0.2:8002".parse().unwrap();
        for (location, expected) in [
            ("http://10.0.0.1:8002/a/b?c", true),
            ("http://localhost:8001/a/b", true),
            ("http://n1:8001", true),
            ("http://localhost:8002/a/b", false),
            ("/a/b", false),
            ("https://example.invalid/", false),
        ] {
            let found = is_redirect(StatusCode::FOUND, Some(location), server, "/a/b?c");
            assert_eq!(found, expected, "{location}");
        }
    }
}
