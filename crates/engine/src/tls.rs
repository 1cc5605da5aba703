//! TLS for the ports: certificate, key, and client CA certificates.
//!
//! TLS and plaintext connections use the same port, and are distinguished by their first byte. SDKs use TLS according
//! to their `tls.enable`, unless the server requires it. In that case, plaintext requests are rejected and the
//! connection is closed.
//!
//! Nodes authenticate with the cluster token and use TLS according to their settings ([`peer`]). Client certificate
//! rules do not apply to them.
//!
//! All files are read by [`Reloadable`], which keeps the previous value while new files are invalid.

mod fallback_copies;
mod key_pair;
pub mod peer;
mod reloadable;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::server::{Acceptor, NoClientAuth, danger::ClientCertVerifier};
use tokio_rustls::rustls::sign::SingleCertAndKey;
use tokio_rustls::rustls::{self, ServerConfig};
use tokio_rustls::server::TlsStream;
use tracing::error;

pub use self::key_pair::{Certificate, CertificateKeyPair, ClientCaBundle, TlsError};
use self::peer::AcceptAnyClientCertificate;
pub use self::reloadable::Reloadable;
use crate::clock;

/// First byte of a TLS handshake. HTTP begins with a letter.
pub const TLS_HANDSHAKE_BYTE: u8 = 0x16;

/// Protocol used within TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// HTTP/2, for gRPC.
    Http2,
    /// HTTP/1.1
    Http1,
}

/// Paths of the certificate and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// PEM file with the certificate chain, beginning with the server's own certificate.
    pub certificates: PathBuf,
    /// PEM file with the private key: PKCS#8, PKCS#1 or SEC1.
    pub key: PathBuf,
    /// PEM file with CA certificates. Each client must have a certificate signed by one of them; `None` if clients need
    /// no certificate.
    pub client_authorities: Option<PathBuf>,
}

impl Protocol {
    /// Name of the port that uses this protocol.
    pub fn name(self) -> &'static str {
        match self {
            Protocol::Http2 => "grpc",
            Protocol::Http1 => "http",
        }
    }
}

/// File name of the saved copy of the client CA certificates.
const CLIENT_CA_FALLBACK_FILE_NAME: &str = "clients";

fn fallback_cert_file_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("certificate-{name}"))
}

/// TLS configuration of one port.
#[derive(Debug)]
pub struct Tls {
    files: Files,
    protocol: Protocol,
    pair: Arc<Reloadable<CertificateKeyPair>>,
    clients: Option<Arc<Reloadable<ClientCaBundle>>>,
    /// Built from the current certificates, and rebuilt when they change.
    configs: ArcSwap<RustlsConfigs>,
    /// Whether clients must use TLS.
    required: bool,
}

/// The rustls configurations, and the values from which they were built.
#[derive(Debug)]
struct RustlsConfigs {
    pair: Arc<CertificateKeyPair>,
    clients: Option<Arc<ClientCaBundle>>,
    /// Configuration for client connections.
    strict: Arc<ServerConfig>,
    /// Configuration for connections that may come from a cluster peer, which may present any certificate, or none.
    lenient: Arc<ServerConfig>,
}

/// A certificate that a port uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveCertificate {
    /// Name of the port: `grpc` or `http`.
    pub port: &'static str,
    /// Whether this is a CA certificate for verifying clients.
    pub is_authority: bool,
    /// The file from which the certificate was read.
    pub file: PathBuf,
    /// Position of the certificate in the file, starting at 1.
    pub place: usize,
    /// Subject and validity period of the certificate.
    pub certificate: Certificate,
}

/// A connection on which TLS was established.
#[derive(Debug)]
pub struct AcceptedTls {
    /// The connection.
    pub stream: TlsStream<TcpStream>,
    /// Whether clients may use the connection. Otherwise only cluster peers may, because it has no valid client
    /// certificate.
    pub is_for_clients: bool,
}

impl Tls {
    /// Reads the certificate, private key and client CA files. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`TlsError`], which says what to do.
    pub fn load(files: Files, protocol: Protocol) -> Result<Tls, TlsError> {
        Tls::load_with_fallback(files, protocol, None)
    }

    /// Like [`Tls::load`]. If the files are invalid, falls back to the copies that [`Tls::save_fallback_cert_files`]
    /// has saved in `dir`.
    ///
    /// # Errors
    /// Same as [`Tls::load`], if no last known good copy of these files was saved.
    pub fn load_with_fallback(files: Files, protocol: Protocol, dir: Option<&Path>) -> Result<Tls, TlsError> {
        let kept = |name: &str, files: &[PathBuf], reason: &TlsError| {
            let contents = fallback_copies::load(&fallback_cert_file_path(dir?, name), files)?;
            error!("failed to load the TLS files; using the saved copy of the previous ones: {reason}");
            Some(contents)
        };
        let pair = vec![files.certificates.clone(), files.key.clone()];
        let read = files.clone();
        let pair = Reloadable::load_with_fallback(
            pair.clone(),
            move || CertificateKeyPair::read(&read.certificates, &read.key),
            |reason| CertificateKeyPair::decode(kept(protocol.name(), &pair, reason)?.try_into().ok()?).ok(),
        )?;
        let clients = files.client_authorities.clone().map(|file| {
            let files = vec![file.clone()];
            let loaded = Reloadable::load_with_fallback(
                files.clone(),
                move || ClientCaBundle::read(&file),
                |reason| {
                    ClientCaBundle::decode(kept(CLIENT_CA_FALLBACK_FILE_NAME, &files, reason)?.pop()?).ok()
                },
            );
            loaded.map(Arc::new)
        });
        Tls::from_certificates(files, protocol, Arc::new(pair), clients.transpose()?)
    }

    /// Creates the TLS configuration for another port with the same files.
    ///
    /// # Errors
    /// The TLS library rejects the configuration.
    pub fn clone_for_protocol(&self, protocol: Protocol) -> Result<Tls, TlsError> {
        Tls::from_certificates(
            self.files.clone(),
            protocol,
            self.pair.clone(),
            self.clients.clone(),
        )
    }

    fn from_certificates(
        files: Files,
        protocol: Protocol,
        pair: Arc<Reloadable<CertificateKeyPair>>,
        clients: Option<Arc<Reloadable<ClientCaBundle>>>,
    ) -> Result<Tls, TlsError> {
        let authorities = clients.as_ref().map(|clients| clients.get());
        Ok(Tls {
            configs: ArcSwap::from_pointee(RustlsConfigs::from_certificates(
                pair.get(),
                authorities,
                protocol,
            )?),
            files,
            protocol,
            pair,
            clients,
            required: false,
        })
    }

    /// Sets whether clients must use TLS.
    #[must_use]
    pub fn with_tls_required(self, required: bool) -> Tls {
        Tls { required, ..self }
    }

    /// Returns whether clients must use TLS.
    pub fn is_required(&self) -> bool {
        self.required
    }

    /// Name of the port: `grpc` or `http`.
    pub fn protocol_name(&self) -> &'static str {
        self.protocol.name()
    }

    /// All certificates in use: the chain, then the client CA certificates.
    pub fn active_certificates(&self) -> Vec<ActiveCertificate> {
        let of = |is_authority, file: &Path, certificates: &[Certificate]| -> Vec<ActiveCertificate> {
            let places = (1..).zip(certificates);
            places
                .map(|(place, certificate)| ActiveCertificate {
                    port: self.protocol_name(),
                    is_authority,
                    file: file.to_owned(),
                    place,
                    certificate: certificate.clone(),
                })
                .collect()
        };
        let mut in_use = of(false, &self.files.certificates, &self.pair.get().certificates);
        if let (Some(file), Some(clients)) = (&self.files.client_authorities, &self.clients) {
            in_use.extend(of(true, file, &clients.get().certificates));
        }
        in_use
    }

    /// Files whose current content is invalid, with the reason. Their earlier content is in use instead.
    pub fn reload_failures(&self) -> Vec<(String, String)> {
        let pair = (self.pair.files(), self.pair.failure());
        let clients = self
            .clients
            .as_ref()
            .map(|clients| (clients.files(), clients.failure()));
        let failures = std::iter::once(pair).chain(clients);
        let failed = failures.filter_map(|(files, failure)| {
            let files: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
            Some((files.join(" and "), failure?))
        });
        failed.collect()
    }

    /// The current certificate and key. Other code must get them here instead of reading the files.
    pub fn key_pair(&self) -> &Arc<Reloadable<CertificateKeyPair>> {
        &self.pair
    }

    /// The CA certificates for verifying clients; `None` if clients need no certificate.
    pub fn client_cas(&self) -> Option<&Arc<Reloadable<ClientCaBundle>>> {
        self.clients.as_ref()
    }

    /// Reloads the certificate, private key and client CA files. Open connections keep the previous certificate. Blocks
    /// on disk I/O.
    ///
    /// # Errors
    /// Describes the invalid files. The previous certificate, or the previous CA certificates, remain in use.
    pub fn reload(&self) -> Result<(), String> {
        let pair = self.pair.reload();
        let clients = self.clients.as_ref().map_or(Ok(()), |clients| clients.reload());
        pair.and(clients)
    }

    /// Saves copies of the files in use in `dir`, for [`Tls::load_with_fallback`]. Blocks on disk I/O.
    pub fn save_fallback_cert_files(&self, dir: &Path) {
        fallback_copies::store(
            &fallback_cert_file_path(dir, self.protocol.name()),
            &self.pair.get().contents,
        );
        if let Some(clients) = &self.clients {
            fallback_copies::store(
                &fallback_cert_file_path(dir, CLIENT_CA_FALLBACK_FILE_NAME),
                std::slice::from_ref(&clients.get().contents),
            );
        }
    }

    /// Deletes the copies that [`Tls::save_fallback_cert_files`] has saved for a port. Blocks on disk I/O.
    pub fn delete_fallback_cert_files(dir: &Path, protocol: Protocol) {
        fallback_copies::delete(&fallback_cert_file_path(dir, protocol.name()));
    }

    /// Accepts TLS on a connection whose client has begun a TLS handshake.
    ///
    /// # Errors
    /// The handshake fails, for example because a required client certificate is missing.
    pub async fn accept(&self, stream: TcpStream) -> std::io::Result<TlsStream<TcpStream>> {
        let acceptor = tokio_rustls::TlsAcceptor::from(self.configs().strict.clone());
        acceptor.accept(stream).await
    }

    /// Like [`Tls::accept`], for a port that cluster peers use too.
    ///
    /// # Errors
    /// The handshake fails.
    pub async fn accept_peer_or_client(&self, stream: TcpStream) -> std::io::Result<AcceptedTls> {
        let configs = self.configs();
        let Some(clients) = &configs.clients else {
            let stream = self.accept(stream).await?;
            return Ok(AcceptedTls {
                stream,
                is_for_clients: true,
            });
        };
        let start = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        // A client may send the same server name (SNI) as peers do, for example if a Kubernetes Service has that name.
        // Its certificate is then verified after the handshake.
        let may_be_node = start.client_hello().server_name() == Some(peer::PEER_SERVER_NAME);
        if !may_be_node {
            let stream = start.into_stream(configs.strict.clone()).await?;
            return Ok(AcceptedTls {
                stream,
                is_for_clients: true,
            });
        }
        let stream = start.into_stream(configs.lenient.clone()).await?;
        let now = Duration::from_millis(clock::wall_ms().unsigned_abs());
        let now = UnixTime::since_unix_epoch(now);
        let shown = stream
            .get_ref()
            .1
            .peer_certificates()
            .and_then(<[_]>::split_first);
        let is_for_clients = shown.is_some_and(|(own, others)| {
            let checked = clients.verifier.verify_client_cert(own, others, now);
            checked.is_ok()
        });
        Ok(AcceptedTls {
            stream,
            is_for_clients,
        })
    }

    /// The rustls configurations for the current certificates.
    fn configs(&self) -> Arc<RustlsConfigs> {
        let configs = self.configs.load_full();
        let pair = self.pair.get();
        let clients = self.clients.as_ref().map(|clients| clients.get());
        if configs.uses_certificates(&pair, clients.as_ref()) {
            return configs;
        }
        match RustlsConfigs::from_certificates(pair, clients, self.protocol) {
            Ok(new) => {
                let new = Arc::new(new);
                self.configs.store(new.clone());
                new
            }
            // Unreachable in practice: rustls accepted the same settings with the previous certificate.
            Err(_) => configs,
        }
    }
}

impl RustlsConfigs {
    fn uses_certificates(
        &self,
        pair: &Arc<CertificateKeyPair>,
        clients: Option<&Arc<ClientCaBundle>>,
    ) -> bool {
        let same_clients = match (&self.clients, clients) {
            (Some(before), Some(now)) => Arc::ptr_eq(before, now),
            (before, now) => before.is_none() && now.is_none(),
        };
        same_clients && Arc::ptr_eq(&self.pair, pair)
    }

    fn from_certificates(
        pair: Arc<CertificateKeyPair>,
        clients: Option<Arc<ClientCaBundle>>,
        protocol: Protocol,
    ) -> Result<RustlsConfigs, TlsError> {
        let config = |verifier: Arc<dyn ClientCertVerifier>| -> Result<Arc<ServerConfig>, rustls::Error> {
            let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
                .with_safe_default_protocol_versions()?
                .with_client_cert_verifier(verifier)
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(pair.certified.clone())));
            config.alpn_protocols = vec![match protocol {
                Protocol::Http2 => b"h2".to_vec(),
                Protocol::Http1 => b"http/1.1".to_vec(),
            }];
            Ok(Arc::new(config))
        };
        let (strict, lenient) = match &clients {
            None => {
                let any = config(Arc::new(NoClientAuth))?;
                (any.clone(), any)
            }
            Some(authorities) => {
                let any = AcceptAnyClientCertificate::from_client_verifier(authorities.verifier.clone());
                (config(authorities.verifier.clone())?, config(Arc::new(any))?)
            }
        };
        Ok(RustlsConfigs {
            pair,
            clients,
            strict,
            lenient,
        })
    }
}
