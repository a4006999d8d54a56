//! The settings that all built-in clients of a run share: key prefix, TLS and login.

#[cfg(not(feature = "databases"))]
mod no_tls;
#[cfg(feature = "databases")]
mod tls;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};

use super::Target;
use super::description::{ClientKind, LoginSettings, TlsSettings};
use crate::topology::node::NodeId;
#[cfg(not(feature = "databases"))]
pub use no_tls::Tls;
#[cfg(feature = "databases")]
pub use tls::{Tls, Verify};

/// The parts of a client's URL that request TLS.
const TLS_IN_URLS: [&str; 5] = [
    "https://",
    "rediss://",
    "sslmode=require",
    "sslmode=verify-",
    "require_ssl=true",
];

#[derive(Default)]
pub struct Access {
    /// The store's client port.
    pub port: u16,
    /// Each node's own client port, if they differ.
    pub(crate) ports: Vec<u16>,
    /// The prefix of the run's keys, tables and queues: `faultbench_{run}`.
    pub prefix: String,
    pub tls: Option<Tls>,
    /// The target file's `tls` table and directory, for clients whose URLs have TLS settings too.
    pub tls_table: Option<TlsSettings>,
    pub dir: PathBuf,
    pub login: Option<Login>,
}

/// A connection, with or without TLS. Writes must be flushed.
pub type Stream = Box<dyn Duplex>;

pub trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

/// `Debug` is deliberately not implemented, to keep credentials out of logs.
pub struct Login {
    pub user: Option<String>,
    pub password: String,
    /// The session token from each server, for protocols in which logging in is slow.
    pub tokens: Mutex<BTreeMap<SocketAddr, String>>,
}

impl Login {
    /// The value of the header `Authorization`.
    pub(super) fn authorization(&self) -> String {
        let password = &self.password;
        match &self.user {
            Some(user) => format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))),
            None => format!("Bearer {password}"),
        }
    }

    fn from_env(settings: &LoginSettings) -> Result<Login, String> {
        let read = |name: &String| {
            let value = std::env::var(name).ok().filter(|value| !value.is_empty());
            value.ok_or_else(|| {
                format!("the target's `login` needs the environment variable {name}")
            })
        };
        Ok(Login {
            user: settings.user_env.as_ref().map(read).transpose()?,
            password: read(&settings.password_env)?,
            tokens: Mutex::default(),
        })
    }
}

impl Target {
    /// The clients' settings for a cluster with these addresses. Fails if a certificate or an
    /// environment variable is missing.
    pub fn access(&self, addresses: &[Ipv4Addr]) -> Result<Arc<Access>, String> {
        let description = &self.description;
        let render = |text, node| self.render(text, &self.place(node, addresses, Path::new(".")));
        let mut urls = description
            .client
            .urls()
            .into_iter()
            .map(|url| render(url, NodeId(0)));
        let is_requested = urls.any(|url| TLS_IN_URLS.iter().any(|part| url.contains(part)));
        let settings = description.tls.clone().unwrap_or_default();
        let name = |node: NodeId| {
            Some((
                addresses[node.0].into(),
                render(settings.name.as_ref()?, node),
            ))
        };
        let names = NodeId::all(addresses.len()).filter_map(name).collect();
        let tls = (is_requested || description.tls.is_some())
            .then(|| Tls::new(&settings, &description.dir, names))
            .transpose()?;
        let is_grpc = matches!(description.client, ClientKind::Grpc(_));
        Ok(Arc::new(Access {
            port: description.port,
            ports: description.ports.clone(),
            prefix: format!("faultbench_{}", self.run),
            tls: if is_grpc { tls.map(Tls::for_http2) } else { tls },
            tls_table: description.tls.clone(),
            dir: description.dir.clone(),
            login: description
                .login
                .as_ref()
                .map(Login::from_env)
                .transpose()?,
        }))
    }
}
