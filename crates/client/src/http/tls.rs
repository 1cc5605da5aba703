//! TLS of the client: which authorities it trusts, and the certificate by which a server knows it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::{HttpError, Result};
use engine::error::with_causes;

/// PEM files for TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsFiles {
    /// Authorities that sign the server's certificate; by default those that this machine trusts.
    pub authorities: Option<PathBuf>,
    /// Certificate of the client, for servers that ask for one.
    pub certificate: Option<PathBuf>,
    /// Key of that certificate. By default, it is in the same file.
    pub key: Option<PathBuf>,
}

impl TlsFiles {
    /// The paths of certificate and key, if the client has a certificate.
    ///
    /// # Errors
    /// There is a key, and no certificate.
    pub fn of_client(&self) -> Result<Option<(&Path, &Path)>> {
        match (&self.certificate, &self.key) {
            (None, None) => Ok(None),
            (Some(certificate), key) => Ok(Some((certificate, key.as_ref().unwrap_or(certificate)))),
            (None, Some(key)) => Err(unusable(key, "it is a key without its certificate")),
        }
    }
}

/// Settings for TLS connections. The files are read once, so work that takes long does not depend on their later contents.
#[derive(Clone)]
pub struct Tls {
    files: TlsFiles,
    connector: TlsConnector,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Tls").field(&self.files).finish()
    }
}

impl Tls {
    /// Reads the files.
    ///
    /// # Errors
    /// There are no usable authorities, or certificate and key cannot be used.
    pub fn new(files: &TlsFiles) -> Result<Tls> {
        let config = ClientConfig::builder().with_root_certificates(authorities(files)?);
        let config = match files.of_client()? {
            None => config.with_no_client_auth(),
            Some((certificate, key)) => {
                let (certificates, key_read) = (certificates(certificate)?, private_key(key)?);
                let config = config.with_client_auth_cert(certificates, key_read);
                config.map_err(|error| {
                    let why = format!(
                        "it and the key in {} cannot be used together: {error}",
                        key.display()
                    );
                    unusable(certificate, why)
                })?
            }
        };
        Ok(Tls {
            files: files.clone(),
            connector: TlsConnector::from(Arc::new(config)),
        })
    }

    /// The files that were read.
    pub fn files(&self) -> &TlsFiles {
        &self.files
    }

    /// The settings, for connections of other protocols.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(self.connector.config())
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

fn authorities(files: &TlsFiles) -> Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    match &files.authorities {
        Some(file) => {
            roots.add_parsable_certificates(certificates(file)?);
        }
        None => {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
    }
    match &files.authorities {
        _ if !roots.is_empty() => Ok(roots),
        Some(file) => Err(unusable(file, "it holds no usable authority")),
        None => Err(HttpError::NoAuthority),
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_file_iter(path)
        .and_then(Iterator::collect::<std::result::Result<Vec<_>, _>>)
        .map_err(|error| unusable(path, error))?;
    if found.is_empty() {
        return Err(unusable(path, "it holds no certificate (PEM is expected)"));
    }
    Ok(found)
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_file(path).map_err(|error| {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        if text.contains("ENCRYPTED") {
            let why =
                "the key is protected by a password: write one without it with `openssl pkey -in … -out …`";
            return unusable(path, why);
        }
        match error {
            pem::Error::NoItemsFound => unusable(path, "it holds no key (PEM is expected)"),
            error => unusable(path, error),
        }
    })
}

fn unusable(path: &Path, why: impl std::fmt::Display) -> HttpError {
    HttpError::File {
        path: path.to_owned(),
        why: why.to_string(),
    }
}
