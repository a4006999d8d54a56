//! Verifies as much of a server's certificate as the client was asked to.
//!
//! With a CA of the user's own, two kinds of certificates pass that browsers reject but
//! PostgreSQL's manual tells users to make: a self-signed CA certificate that is itself the trusted
//! one, and a certificate that has its host only as the common name.

use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::WebPkiSupportedAlgorithms;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

use super::certificate::Certificate;

/// The schemes that may sign a TLS 1.3 handshake (RFC 8446, section 4.2.3).
const TLS13_SCHEMES: [SignatureScheme; 6] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PSS_SHA256,
    SignatureScheme::RSA_PSS_SHA384,
    SignatureScheme::RSA_PSS_SHA512,
];

/// What a client verifies. The server must always prove that it has the certificate's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verify {
    Nothing,
    Issuer,
    IssuerAndName,
}

#[derive(Debug)]
pub struct Verifier {
    pub verify: Verify,
    pub roots: RootCertStore,
    /// The trusted certificates, if they are the user's own.
    pub own_roots: Vec<CertificateDer<'static>>,
    pub algorithms: WebPkiSupportedAlgorithms,
}

/// Whether rustls reported this error of its certificate library, whose types it does not export.
fn is(error: &Error, name: &str) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::Other(other))
        if other.to_string() == name)
}

/// What the user can do about a failed handshake.
pub fn advice(error: &Error) -> &'static str {
    use CertificateError::{NotValidForName, NotValidForNameContext, UnknownIssuer};
    match error {
        _ if is(error, "UnsupportedCertVersion") => {
            "the server's certificate has X.509 version 1, which cannot be verified. Sign it again \
             with a subjectAltName: add `-extfile FILE` to `openssl x509 -req`, where FILE holds \
             `subjectAltName=DNS:HOST`"
        }
        _ if is(error, "CaUsedAsEndEntity") => {
            "the server presents a CA's certificate as its own. To trust it, name that same \
             certificate in `tls.ca` in the target file, or in a PostgreSQL URL's `sslrootcert`"
        }
        Error::InvalidCertificate(UnknownIssuer) => {
            "name the certificate of the server's CA in `tls.ca` in the target file, or in a \
             PostgreSQL URL's `sslrootcert`"
        }
        Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }) => {
            "set `tls.name` in the target file to a name in the server's certificate"
        }
        _ => "check `tls` in the target file and the server's certificate",
    }
}

impl Verifier {
    /// Verifies a handshake's signature. rustls cannot do that with a version 1 certificate.
    fn verify_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
        algorithms_max: usize,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = Certificate::parse(certificate).ok_or(CertificateError::BadEncoding)?;
        let schemes = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = schemes.flat_map(|(_, all)| all.iter().take(algorithms_max));
        let algorithm = algorithms.find(|it| *it.public_key_alg_id() == *certificate.key_algorithm);
        algorithm
            .and_then(|it| {
                it.verify_signature(certificate.key, message, signed.signature())
                    .ok()
            })
            .map(|()| HandshakeSignatureValid::assertion())
            .ok_or(CertificateError::BadSignature.into())
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.verify == Verify::Nothing {
            return Ok(ServerCertVerified::assertion());
        }
        let parsed = ParsedCertificate::try_from(own)?;
        let (roots, all) = (&self.roots, self.algorithms.all);
        match verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, all) {
            // This error comes only after the certificate's period of validity has been checked.
            Err(error) if is(&error, "CaUsedAsEndEntity") && self.own_roots.contains(own) => {}
            verified => verified?,
        }
        let is_common_name = |own: Certificate| own.has_only_common_name(&name.to_str());
        let is_named =
            !self.own_roots.is_empty() && Certificate::parse(own).is_some_and(is_common_name);
        if self.verify == Verify::IssuerAndName && !is_named {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify_signature(message, certificate, signed, usize::MAX)
    }

    /// In TLS 1.3, a scheme also fixes the curve, so only its first algorithm applies.
    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms_max = TLS13_SCHEMES.contains(&signed.scheme).into();
        self.verify_signature(message, certificate, signed, algorithms_max)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
