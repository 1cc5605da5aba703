//! Decides whether the certificate of a server is trusted.
//!
//! A certificate is trusted if a trusted CA signed it, or if it is itself among the trusted certificates. rustls alone
//! rejects the second case for the output of `openssl req -x509`, which is marked as a CA and often names its host only
//! in `CN`.

use std::sync::Arc;

use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;

/// Verifies server certificates against a set of trusted certificates.
#[derive(Clone, Debug)]
pub(super) struct TrustVerifier {
    ca_verifier: Arc<WebPkiServerVerifier>,
    certificates: Arc<[CertificateDer<'static>]>,
    /// The name that the certificate must match. If set, it overrides the server name passed for the TLS connection.
    name: Option<ServerName<'static>>,
}

impl TrustVerifier {
    /// Creates the verifier. Returns `None` if none of the certificates is usable.
    pub(super) fn new(certificates: Vec<CertificateDer<'static>>) -> Option<TrustVerifier> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        Some(TrustVerifier {
            ca_verifier: WebPkiServerVerifier::builder(Arc::new(roots)).build().ok()?,
            certificates: certificates.into(),
            name: None,
        })
    }

    /// Trusts only a server with this name.
    pub(super) fn with_required_name(&self, name: ServerName<'static>) -> TrustVerifier {
        TrustVerifier {
            name: Some(name),
            ..self.clone()
        }
    }
}

impl ServerCertVerifier for TrustVerifier {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.name.as_ref().unwrap_or(name);
        let signed = self
            .ca_verifier
            .verify_server_cert(shown, intermediates, name, ocsp, now);
        let Err(error) = signed else { return signed };
        let Ok(decoded) = Certificate::from_der(shown) else {
            return Err(error);
        };
        if self.certificates.iter().any(|one| one[..] == shown[..]) {
            return check_validity_and_name(shown, &decoded, name, now);
        }
        let content = decoded.tbs_certificate();
        match error {
            // rustls would say `CaUsedAsEndEntity`, which hides that this certificate is not among the trusted ones.
            Error::InvalidCertificate(CertificateError::Other(_))
                if content.issuer() == content.subject() =>
            {
                Err(CertificateError::UnknownIssuer.into())
            }
            error => Err(error),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.ca_verifier.verify_tls12_signature(message, shown, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.ca_verifier.verify_tls13_signature(message, shown, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.ca_verifier.supported_verify_schemes()
    }
}

/// The remaining checks for a directly trusted certificate: validity period and name.
fn check_validity_and_name(
    shown: &CertificateDer<'_>,
    decoded: &Certificate,
    name: &ServerName<'_>,
    now: UnixTime,
) -> Result<ServerCertVerified, Error> {
    let content = decoded.tbs_certificate();
    if now.as_secs() < content.validity().not_before.to_unix_duration().as_secs() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now.as_secs() > content.validity().not_after.to_unix_duration().as_secs() {
        return Err(CertificateError::Expired.into());
    }
    // `CN` counts only if the certificate has no other names (RFC 6125, section 6.4.4).
    let has_only_cn = matches!(content.get_extension::<SubjectAltName>(), Ok(None));
    let cn = content.subject().common_name().ok().flatten();
    if !(has_only_cn && cn.is_some_and(|cn| cn.value().eq_ignore_ascii_case(&name.to_str()))) {
        verify_server_name(&ParsedCertificate::try_from(shown)?, name)?;
    }
    Ok(ServerCertVerified::assertion())
}
