//! Serves the runs in a store directory over HTTP.
//!
//! Log contents and file names come from the nodes and cannot be trusted. Only the report pages of
//! runs and campaigns are served as HTML. To prevent DNS rebinding, a server on a loopback address
//! accepts only loopback names in the `Host` header.

mod archive;
mod files;
mod live;

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{
    ALLOW, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, HeaderValue, LOCATION,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;

use self::files::Found;
use self::live::Live;
use crate::report::index::{self, Place, campaigns};
use crate::verdict::run_dir::listing;

type Body = UnsyncBoxBody<Bytes, io::Error>;
type Answer = Response<Body>;

const HTML: &str = "text/html; charset=utf-8";
/// Lets the browser display an untrusted file without executing any of it.
const SANDBOX_POLICY: &str = "default-src 'none'; sandbox";

/// The connection is closed if a request's headers take longer than this to arrive.
pub const REQUEST_WITHIN: Duration = Duration::from_secs(30);

struct Served {
    /// A canonical path, without symlinks.
    store: PathBuf,
    /// Whether the server listens on a loopback address.
    is_local: bool,
    live: Live,
}

/// Serves a store directory until the listener fails.
pub async fn serve(store: &Path, listener: TcpListener) -> io::Result<()> {
    let served = Arc::new(Served {
        store: store.canonicalize()?,
        is_local: listener.local_addr()?.ip().is_loopback(),
        live: Live::default(),
    });
    loop {
        let (stream, _) = listener.accept().await?;
        let served = Arc::clone(&served);
        tokio::spawn(async move {
            let answer = service_fn(|request| {
                let served = Arc::clone(&served);
                async move { Ok::<_, Infallible>(served.answer(&request).await) }
            });
            let mut connection = hyper::server::conn::http1::Builder::new();
            connection
                .timer(TokioTimer::new())
                .header_read_timeout(REQUEST_WITHIN);
            // Browsers disconnect routinely; ignore the error.
            let _ = connection
                .serve_connection(TokioIo::new(stream), answer)
                .await;
        });
    }
}

impl Served {
    async fn answer(self: Arc<Served>, request: &Request<Incoming>) -> Answer {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            let mut answer = plain_text(StatusCode::METHOD_NOT_ALLOWED, "the server is read-only");
            answer
                .headers_mut()
                .insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return answer;
        }
        let host = request
            .headers()
            .get(HOST)
            .and_then(|host| host.to_str().ok());
        if self.is_local && !host.is_some_and(is_this_machine) {
            return plain_text(
                StatusCode::FORBIDDEN,
                "this server only accepts requests for localhost",
            );
        }
        let path = request.uri().path().to_owned();
        // Reading the store blocks on disk I/O.
        let found = tokio::task::spawn_blocking(move || self.find(&path)).await;
        let failed = |error: &dyn std::fmt::Display| {
            plain_text(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string())
        };
        match found {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => plain_text(
                StatusCode::NOT_FOUND,
                "no such file in the results directory",
            ),
            Ok(Err(error)) => failed(&error),
            Err(error) => failed(&error),
        }
    }

    fn find(&self, path: &str) -> io::Result<Answer> {
        if path == "/" {
            let place = Place {
                store: "",
                is_served: true,
            };
            let (runs, campaigns) = (listing::runs(&self.store)?, campaigns::list(&self.store));
            return Ok(page(index::page(&runs, &campaigns, &place)));
        }
        match files::find(&self.store, path)? {
            Found::Folder(_) if !path.ends_with('/') => {
                let mut answer = plain_text(StatusCode::MOVED_PERMANENTLY, "this is a directory");
                // Use exactly one leading slash: `//name` would redirect to another host.
                let to = format!("/{}/", path.trim_matches('/'));
                let to = HeaderValue::from_str(&to).map_err(io::Error::other)?;
                answer.headers_mut().insert(LOCATION, to);
                Ok(answer)
            }
            Found::Folder(folder) => Ok(page(files::list(&folder, path)?)),
            Found::Page(file) => Ok(with(HTML, files::content(&file)?)),
            Found::File(file) => Ok(sandboxed(files::media_type(&file), files::content(&file)?)),
            Found::Archive(run) => Ok(sandboxed("application/gzip", archive::of(run))),
            Found::Unwritten(run) => Ok(page(self.live.page(&run)?)),
        }
    }
}

/// Whether a `Host` header is `localhost` or a loopback address.
fn is_this_machine(host: &str) -> bool {
    let is_address = host
        .parse::<SocketAddr>()
        .is_ok_and(|at| at.ip().is_loopback())
        || host
            .parse::<std::net::IpAddr>()
            .is_ok_and(|at| at.is_loopback());
    let name = host.split_once(':').map_or(host, |(name, _)| name);
    is_address || name.eq_ignore_ascii_case("localhost") || host == "[::1]"
}

fn with(media_type: &'static str, body: Body) -> Answer {
    let mut answer = Response::new(body);
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    answer
}

fn sandboxed(media_type: &'static str, body: Body) -> Answer {
    let mut answer = with(media_type, body);
    let policy = HeaderValue::from_static(SANDBOX_POLICY);
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    answer
}

fn whole(text: String) -> Body {
    let body = Full::new(Bytes::from(text));
    body.map_err(|never| match never {}).boxed_unsync()
}

fn page(text: String) -> Answer {
    with(HTML, whole(text))
}

fn plain_text(status: StatusCode, text: &str) -> Answer {
    let mut answer = sandboxed("text/plain; charset=utf-8", whole(format!("{text}\n")));
    *answer.status_mut() = status;
    answer
}

#[cfg(test)]
mod tests;
