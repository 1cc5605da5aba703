//! Client-side TLS: trusted CA certificates and the client certificate.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};

use super::trust::TrustVerifier;
use super::{HttpError, Result};
use domain::model::with_causes;

/// PEM files for TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsFiles {
    /// CA certificates that sign the server's certificate, or that certificate itself. Defaults to the system trust
    /// store.
    pub ca_file: Option<PathBuf>,
    /// Client certificate, for servers that request one.
    pub certificate: Option<PathBuf>,
    /// Private key of the client certificate. By default, it is read from the certificate file.
    pub key: Option<PathBuf>,
}

impl TlsFiles {
    /// The paths of certificate and key, if the client has a certificate.
    ///
    /// # Errors
    /// A key is given without a certificate.
    pub fn client_cert_paths(&self) -> Result<Option<(&Path, &Path)>> {
        match (&self.certificate, &self.key) {
            (None, None) => Ok(None),
            (Some(certificate), key) => Ok(Some((certificate, key.as_ref().unwrap_or(certificate)))),
            (None, Some(key)) => Err(HttpError::KeyWithoutCertificate(key.clone())),
        }
    }
}

/// Settings for TLS connections. The PEM files are read once, so long-running work is not affected by later
/// changes to them.
#[derive(Clone)]
pub struct Tls {
    files: TlsFiles,
    trust: TrustVerifier,
    connector: TlsConnector,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Tls").field(&self.files).finish()
    }
}

impl Tls {
    /// Builds the TLS settings from the certificate and key files.
    ///
    /// # Errors
    /// There are no valid CA certificates, or the client certificate or key is invalid.
    pub fn new(files: &TlsFiles) -> Result<Tls> {
        let trust = load_trust_verifier(files)?;
        let config = ClientConfig::builder()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(trust.clone()));
        let config = match files.client_cert_paths()? {
            None => config.with_no_client_auth(),
            Some((certificate, key)) => {
                let certificates = read_certificates(certificate)?;
                let key_read = read_private_key(key)?;
                let config = config.with_client_auth_cert(certificates, key_read);
                config.map_err(|error| {
                    let reason = format!(
                        "the certificate cannot be used with the private key in {}: {error}",
                        key.display()
                    );
                    invalid_file_error(certificate, reason)
                })?
            }
        };
        Ok(Tls {
            files: files.clone(),
            trust,
            connector: TlsConnector::from(Arc::new(config)),
        })
    }

    /// The rustls configuration, for connections that use a protocol other than HTTP.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(self.connector.config())
    }

    /// Like [`Tls::config`], for a library that cannot pass this IP address as the server name. The certificate must
    /// match the address, regardless of the name that the library passes.
    pub fn config_for_ip(&self, address: IpAddr) -> Arc<ClientConfig> {
        let mut config = ClientConfig::clone(self.connector.config());
        // TLS sessions would be cached under the server name that the library passes, not under the IP
        // address.
        config.resumption = Resumption::disabled();
        let trust = self.trust.with_required_name(address.into());
        config.dangerous().set_certificate_verifier(Arc::new(trust));
        Arc::new(config)
    }

    /// Returns a copy of the TLS settings that negotiates HTTP/2.
    #[cfg(feature = "grpc")]
    pub(super) fn for_http2(&self) -> Tls {
        let mut config = ClientConfig::clone(self.connector.config());
        config.alpn_protocols = vec![b"h2".to_vec()];
        Tls {
            connector: TlsConnector::from(Arc::new(config)),
            ..self.clone()
        }
    }

    pub(super) async fn connect<S>(&self, host: &str, socket: S) -> std::result::Result<TlsStream<S>, String>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
        let connected = self.connector.connect(name, socket).await;
        connected.map_err(|error| with_causes(&error))
    }
}

fn load_trust_verifier(files: &TlsFiles) -> Result<TrustVerifier> {
    match &files.ca_file {
        Some(file) => TrustVerifier::new(read_certificates(file)?)
            .ok_or_else(|| invalid_file_error(file, "the file contains no valid CA certificate")),
        None => TrustVerifier::new(rustls_native_certs::load_native_certs().certs)
            .ok_or(HttpError::NoCaCertificate),
    }
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_file_iter(path)
        .and_then(Iterator::collect::<std::result::Result<Vec<_>, _>>)
        .map_err(|error| invalid_file_error(path, error))?;
    if found.is_empty() {
        return Err(invalid_file_error(path, "the file contains no PEM certificate"));
    }
    Ok(found)
}

fn read_private_key(path: &Path) -> Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_file(path).map_err(|error| {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        if text.contains("ENCRYPTED") {
            let reason = "the private key is password-protected; decrypt it with `openssl pkey -in … -out …`";
            return invalid_file_error(path, reason);
        }
        match error {
            pem::Error::NoItemsFound => invalid_file_error(path, "the file contains no PEM private key"),
            error => invalid_file_error(path, error),
        }
    })
}

fn invalid_file_error(path: &Path, reason: impl std::fmt::Display) -> HttpError {
    HttpError::File {
        path: path.to_owned(),
        why: reason.to_string(),
    }
}
