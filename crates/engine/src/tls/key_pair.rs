//! Reading certificates and keys from PEM files, with errors that say what to do.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{self, RootCertStore};
use x509_cert::der::Decode;

use super::fallback_copies::NamedFileContent;
use crate::clock::Validity;

/// Maximum size of a PEM file. A complete system CA bundle is about 250 KiB.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Error when loading certificates or keys.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{}: {source}", path.display())]
    File {
        /// Path of the unreadable file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// A file has invalid content.
    #[error("{}: {problem}", path.display())]
    Contents {
        /// Path of the invalid file.
        path: PathBuf,
        /// What is wrong, and what to do.
        problem: String,
    },
    /// The certificate and the key do not match.
    #[error(
        "the certificate in {} does not match the private key in {} (the server certificate must be the first in its \
         file)",
        certificates.display(), key.display()
    )]
    Mismatch {
        /// The file with the certificates.
        certificates: PathBuf,
        /// The file with the private key.
        key: PathBuf,
    },
    /// The TLS library rejects the configuration.
    #[error("failed to configure TLS: {0}")]
    Library(#[from] rustls::Error),
}

/// Summary of a certificate for operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// Subject of the certificate, such as `CN=node-1.example`. Can be empty.
    pub subject: String,
    /// The validity period. `None` if the certificate cannot be decoded completely.
    pub validity: Option<Validity>,
}

impl Certificate {
    fn from_der(der: &CertificateDer<'_>) -> Certificate {
        let Ok(decoded) = x509_cert::Certificate::from_der(der) else {
            return Certificate {
                subject: String::new(),
                validity: None,
            };
        };
        let tbs = decoded.tbs_certificate();
        let ms = |time: x509_cert::time::Time| {
            i64::try_from(time.to_unix_duration().as_millis()).unwrap_or(i64::MAX)
        };
        Certificate {
            subject: tbs.subject().to_string(),
            validity: Some(Validity {
                from_ms: ms(tbs.validity().not_before),
                until_ms: ms(tbs.validity().not_after),
            }),
        }
    }
}

/// A certificate chain with its private key.
pub struct CertificateKeyPair {
    /// The chain and key in the form that the TLS library needs.
    pub(super) certified: Arc<CertifiedKey>,
    /// The certificates, beginning with the server's own.
    pub certificates: Vec<Certificate>,
    /// The contents of the certificate and key files, saved for the next start.
    pub(super) contents: [NamedFileContent; 2],
}

impl CertificateKeyPair {
    /// Reads a certificate chain and its private key, and checks that they match. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn read(certificates: &Path, key: &Path) -> Result<CertificateKeyPair, TlsError> {
        CertificateKeyPair::decode([read_pem_file(certificates)?, read_pem_file(key)?])
    }

    /// Decodes the contents of the certificate and key files. The file names are used in errors.
    pub(super) fn decode(contents: [NamedFileContent; 2]) -> Result<CertificateKeyPair, TlsError> {
        let [(chain, chain_pem), (key, key_pem)] = &contents;
        let ders = parse_certificates(chain, chain_pem)?;
        let der = parse_private_key(key, key_pem)?;
        let shown = ders.iter().map(Certificate::from_der).collect();
        let unusable = |error: rustls::Error| match error {
            rustls::Error::InconsistentKeys(_) => TlsError::Mismatch {
                certificates: chain.to_owned(),
                key: key.to_owned(),
            },
            // Certificate and key are decoded in one step; the error variant shows which of them is invalid.
            rustls::Error::InvalidCertificate(reason) => invalid_content_error(
                chain,
                format!("the file contains an invalid certificate: {reason:?}"),
            ),
            other => invalid_content_error(key, format!("the file contains an invalid private key: {other}")),
        };
        let certified = CertifiedKey::from_der(ders, der, &ring::default_provider()).map_err(unusable)?;
        Ok(CertificateKeyPair {
            certified: Arc::new(certified),
            certificates: shown,
            contents,
        })
    }
}

impl fmt::Debug for CertificateKeyPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pair")
            .field("certificates", &self.certificates)
            .finish_non_exhaustive()
    }
}

/// CA certificates for verifying client certificates.
#[derive(Debug)]
pub struct ClientCaBundle {
    /// Verifies client certificates.
    pub(super) verifier: Arc<dyn ClientCertVerifier>,
    /// The CA certificates.
    pub certificates: Vec<Certificate>,
    /// The contents of the file, saved for the next start.
    pub(super) contents: NamedFileContent,
}

impl ClientCaBundle {
    /// Reads the CA certificates. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn read(file: &Path) -> Result<ClientCaBundle, TlsError> {
        ClientCaBundle::decode(read_pem_file(file)?)
    }

    /// Decodes the contents of the file. The file name is used in errors.
    pub(super) fn decode(contents: NamedFileContent) -> Result<ClientCaBundle, TlsError> {
        let (file, pem) = &contents;
        let ders = parse_certificates(file, pem)?;
        let shown = ders.iter().map(Certificate::from_der).collect();
        let unusable = |reason: String| {
            invalid_content_error(
                file,
                format!("the file contains no valid CA certificate: {reason}"),
            )
        };
        let mut roots = RootCertStore::empty();
        for der in ders {
            roots.add(der).map_err(|error| unusable(error.to_string()))?;
        }
        let provider = Arc::new(ring::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
        Ok(ClientCaBundle {
            verifier: verifier.map_err(|error| unusable(error.to_string()))?,
            certificates: shown,
            contents,
        })
    }
}

fn read_pem_file(path: &Path) -> Result<NamedFileContent, TlsError> {
    let read = || {
        let mut bytes = Vec::new();
        File::open(path)?
            .take(FILE_BYTES_MAX + 1)
            .read_to_end(&mut bytes)?;
        if bytes.len() as u64 > FILE_BYTES_MAX {
            return Err(io::Error::other("the PEM file exceeds 4 MiB"));
        }
        Ok((path.to_owned(), bytes))
    };
    read().map_err(|source| TlsError::File {
        path: path.to_owned(),
        source,
    })
}

fn invalid_content_error(path: &Path, problem: impl Into<String>) -> TlsError {
    TlsError::Contents {
        path: path.to_owned(),
        problem: problem.into(),
    }
}

/// Parses all certificates of a PEM file. Fails if there are none.
fn parse_certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let found = found
        .map_err(|error| invalid_content_error(path, format!("the file is not a valid PEM file: {error}")))?;
    if found.is_empty() {
        return Err(invalid_content_error(
            path,
            missing_section_message(pem, "certificate", "openssl x509 -inform der"),
        ));
    }
    Ok(found)
}

fn parse_private_key(path: &Path, pem: &[u8]) -> Result<PrivateKeyDer<'static>, TlsError> {
    if is_encrypted(pem) {
        return Err(invalid_content_error(
            path,
            "the file contains a password-protected private key, which is not supported: decrypt it \
             (`openssl pkey -in OLD -out NEW`), and make it readable only by the user that runs the server",
        ));
    }
    PrivateKeyDer::from_pem_slice(pem).map_err(|error| match error {
        pem::Error::NoItemsFound => invalid_content_error(
            path,
            missing_section_message(pem, "private key", "openssl pkey -inform der"),
        ),
        error => invalid_content_error(path, format!("the file is not a valid PEM file: {error}")),
    })
}

/// Returns whether the private key is encrypted. PKCS#8 indicates this in the PEM label, older formats in a header.
fn is_encrypted(pem: &[u8]) -> bool {
    let has = |text: &[u8]| pem.windows(text.len()).any(|part| part == text);
    has(b"-----BEGIN ENCRYPTED PRIVATE KEY-----") || has(b"Proc-Type: 4,ENCRYPTED")
}

/// Builds the error message for a file without a PEM section of type `wanted`.
fn missing_section_message(found: &[u8], wanted: &str, convert: &str) -> String {
    // DER begins with a sequence, and so does PKCS#12.
    if found.first() == Some(&0x30) {
        return format!(
            "the file contains no {wanted} in PEM format: convert it (`{convert} -in OLD -out NEW`)"
        );
    }
    let other = String::from_utf8_lossy(found);
    let other = other
        .split("-----BEGIN ")
        .nth(1)
        .and_then(|rest| rest.split("-----").next());
    match other {
        Some(other) => format!(
            "the file contains a {} instead of a {wanted}: are the files swapped?",
            other.to_lowercase()
        ),
        None => format!("the file contains no {wanted} in PEM format"),
    }
}
