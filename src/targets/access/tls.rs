//! TLS for the built-in clients. The server's certificate and name are always verified.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::Stream;
use crate::targets::description::TlsSettings;

pub struct Tls {
    pub ca: Option<PathBuf>,
    /// The files with the client's certificate chain and private key.
    pub identity: Option<(PathBuf, PathBuf)>,
    names: BTreeMap<IpAddr, String>,
    connector: TlsConnector,
}

impl Tls {
    /// Reads the files in `settings`, relative to `dir`. `names` holds the name expected in each
    /// server's certificate.
    pub fn new(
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
        let mut roots = RootCertStore::empty();
        match &ca {
            Some(file) => {
                for certificate in certificates(file)? {
                    roots
                        .add(certificate)
                        .map_err(|error| unusable(file, error))?;
                }
            }
            None => roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned()),
        }
        #[expect(
            deprecated,
            reason = "ring lacks post-quantum algorithms, but is quick to build"
        )]
        let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .with_root_certificates(roots);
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
            connector: Arc::new(config).into(),
        })
    }

    /// The name that the server's certificate must have. Defaults to `host`.
    pub fn name(&self, server: IpAddr, host: &str) -> String {
        self.names
            .get(&server)
            .cloned()
            .unwrap_or_else(|| host.to_owned())
    }

    pub async fn secure(&self, stream: Stream, server: IpAddr, host: &str) -> io::Result<Stream> {
        let name = ServerName::try_from(self.name(server, host)).map_err(io::Error::other)?;
        match self.connector.connect(name, stream).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(io::Error::other(
                format!("TLS failed: {error}; check `tls` in the target file"),
            )),
            Err(error) => Err(error),
        }
    }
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
