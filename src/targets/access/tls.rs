//! TLS for the built-in clients.

mod certificate;
mod verifier;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, Error, RootCertStore};

use super::Stream;
use crate::targets::description::TlsSettings;
use certificate::Certificate;
use verifier::Verifier;
pub use verifier::Verify;

pub struct Tls {
    pub ca: Option<PathBuf>,
    /// The files with the client's certificate chain and private key.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// The name expected in each server's certificate.
    pub names: BTreeMap<IpAddr, String>,
    pub verify: Verify,
    connector: TlsConnector,
}

impl Tls {
    /// Reads the files in `settings`, relative to `dir`. The server's certificate and name will be
    /// verified, unless `settings` turn that off.
    pub fn new(
        settings: &TlsSettings,
        dir: &Path,
        names: BTreeMap<IpAddr, String>,
    ) -> Result<Tls, String> {
        Tls::verifying(Verify::IssuerAndName, settings, dir, names)
    }

    /// Like [`Tls::new`], but verifies only as much as `verify` says.
    pub fn verifying(
        verify: Verify,
        settings: &TlsSettings,
        dir: &Path,
        names: BTreeMap<IpAddr, String>,
    ) -> Result<Tls, String> {
        if let Some(name) = names
            .values()
            .find(|name| ServerName::try_from(name.as_str()).is_err())
        {
            return Err(format!(
                "`tls.name` is {name:?}, which is not a DNS name or an address"
            ));
        }
        let [ca, cert, key] = [&settings.ca, &settings.cert, &settings.key]
            .map(|file| file.as_ref().map(|file| dir.join(file)));
        #[expect(
            deprecated,
            reason = "ring lacks post-quantum algorithms, but is quick to build"
        )]
        let provider = ring::default_provider();
        let (roots, own_roots) = roots(ca.as_deref())?;
        let verify = if settings.verify == Some(false) { Verify::Nothing } else { verify };
        let verifier = Verifier {
            verify,
            roots,
            own_roots,
            algorithms: provider.signature_verification_algorithms,
        };
        let config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let identity = cert.zip(key);
        let config = match &identity {
            Some((cert, key)) => {
                let key =
                    PrivateKeyDer::from_pem_file(key).map_err(|error| unusable(key, error))?;
                let config = config.with_client_auth_cert(certificates(cert)?, key);
                config.map_err(|error| unusable(cert, error))?
            }
            None => config.with_no_client_auth(),
        };
        Ok(Tls {
            ca,
            identity,
            names,
            verify,
            connector: Arc::new(config).into(),
        })
    }

    /// gRPC servers refuse a client that does not name its protocol in the handshake.
    pub(super) fn for_http2(self) -> Tls {
        let mut config = ClientConfig::clone(self.connector.config());
        config.alpn_protocols = vec![b"h2".to_vec()];
        let connector = Arc::new(config).into();
        Tls { connector, ..self }
    }

    /// The name that the server's certificate must have. Defaults to `host`.
    pub fn name(&self, server: IpAddr, host: &str) -> String {
        self.names
            .get(&server)
            .cloned()
            .unwrap_or_else(|| host.to_owned())
    }

    /// Why a handshake failed, and what the user can do about it.
    pub fn explain(error: &Error) -> String {
        let mut reason = format!("TLS failed: {error}; {}", verifier::advice(error));
        if matches!(error, Error::InvalidCertificate(_)) {
            reason += ". To encrypt without verifying the server, set `tls.verify = false`";
        }
        reason
    }

    pub async fn secure(&self, stream: Stream, server: IpAddr, host: &str) -> io::Result<Stream> {
        Ok(self.handshake(stream, server, host).await?.0)
    }

    /// Starts TLS, and also returns the channel binding `tls-server-end-point` if there is one.
    /// Errors that a retry cannot fix have the kind `InvalidData`.
    pub async fn handshake(
        &self,
        stream: Stream,
        server: IpAddr,
        host: &str,
    ) -> io::Result<(Stream, Option<Vec<u8>>)> {
        let name = ServerName::try_from(self.name(server, host)).map_err(io::Error::other)?;
        let stream = self
            .connector
            .connect(name, stream)
            .await
            .map_err(with_advice)?;
        let own = stream
            .get_ref()
            .1
            .peer_certificates()
            .and_then(<[_]>::first);
        let end_point = own.and_then(|own| Certificate::parse(own)?.end_point());
        Ok((Box::new(stream), end_point))
    }
}

fn with_advice(error: io::Error) -> io::Error {
    match error
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<Error>())
    {
        Some(inner) => io::Error::new(io::ErrorKind::InvalidData, Tls::explain(inner)),
        None => error,
    }
}

/// The CAs in `file` with their certificates, or else the public CAs.
fn roots(file: Option<&Path>) -> Result<(RootCertStore, Vec<CertificateDer<'static>>), String> {
    let Some(file) = file else {
        return Ok((
            webpki_roots::TLS_SERVER_ROOTS.iter().cloned().collect(),
            Vec::new(),
        ));
    };
    let (mut roots, own) = (RootCertStore::empty(), certificates(file)?);
    for certificate in &own {
        roots
            .add(certificate.clone())
            .map_err(|error| unusable(file, error))?;
    }
    Ok((roots, own))
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
    match read {
        Ok(all) if all.is_empty() => Err(unusable(file, "expected a certificate in PEM format")),
        read => read.map_err(|error| unusable(file, error)),
    }
}

fn unusable(file: &Path, problem: impl std::fmt::Display) -> String {
    format!("cannot use {} for TLS: {problem}", file.display())
}
