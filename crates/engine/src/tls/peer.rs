//! TLS between nodes.
//!
//! A node does not verify the certificate of another node: both authenticate with the cluster token, and over TLS the
//! proof is bound to the channel ([`ChannelBinding`]). A man in the middle has two channels, and a proof for neither.
//! So any certificate will do, and a node without one generates it.

use std::io;
use std::sync::{Arc, LazyLock};

use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::{CryptoProvider, ring, verify_tls13_signature};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{
    self, ClientConfig, DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
    SupportedProtocolVersion, version,
};
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, server};

/// TLS channel binding: bytes that only the two ends of the channel know.
pub type ChannelBinding = [u8; 32];

/// Label for exporting TLS keying material. RFC 5705 requires a distinct label for each use.
const EXPORTER_LABEL: &[u8] = b"EXPORTER-rnacos-peer";

/// Only TLS 1.3 is allowed: in older versions, exported keying material does not cover the entire handshake.
const PEER_TLS_VERSIONS: &[&SupportedProtocolVersion] = &[&version::TLS13];

/// Server name (SNI) that nodes send. Their certificates have other names, or none.
pub const PEER_SERVER_NAME: &str = "rnacos";

/// Why a node without a certificate rejects a client that uses TLS.
pub const NO_CERTIFICATE_MESSAGE: &str =
    "the client uses TLS, but this node has no certificate (RNACOS_GRPC_TLS_CERT_FILE)";

/// TLS settings of a node that dials its peers with TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerTls {
    /// Whether plaintext connections from other machines are rejected.
    pub required: bool,
}

/// Establishes TLS on a connection to another node.
///
/// # Errors
/// The remote node has no certificate.
pub async fn connect(stream: TcpStream) -> io::Result<(TlsStream<TcpStream>, ChannelBinding)> {
    let connector = TlsConnector::from(Arc::new(build_client_config()?));
    let name = ServerName::try_from(PEER_SERVER_NAME).map_err(io::Error::other)?;
    let stream = connector.connect(name, stream).await?;
    let (_, connection) = stream.get_ref();
    let binding = connection.export_keying_material(ChannelBinding::default(), EXPORTER_LABEL, None);
    Ok((stream, binding.map_err(io::Error::other)?))
}

/// Accepts TLS on a node without a certificate. The connection must be used only for the peer protocol.
///
/// # Errors
/// The caller is not a node, or the handshake fails.
pub async fn accept_with_generated_certificate(
    stream: TcpStream,
) -> io::Result<server::TlsStream<TcpStream>> {
    static CONFIG: LazyLock<anyhow::Result<Arc<ServerConfig>>> = LazyLock::new(generate_server_config);

    let start = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
    if start.client_hello().server_name() != Some(PEER_SERVER_NAME) {
        return Err(io::Error::new(io::ErrorKind::Unsupported, NO_CERTIFICATE_MESSAGE));
    }
    let config = CONFIG
        .as_ref()
        .map_err(|error| io::Error::other(format!("failed to generate a certificate: {error}")))?;
    start.into_stream(Arc::clone(config)).await
}

fn generate_server_config() -> anyhow::Result<Arc<ServerConfig>> {
    let generated = rcgen::generate_simple_self_signed([PEER_SERVER_NAME.to_owned()])?;
    let key = PrivatePkcs8KeyDer::from(generated.signing_key.serialize_der());
    let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_protocol_versions(PEER_TLS_VERSIONS)?
        .with_no_client_auth()
        .with_single_cert(vec![generated.cert.into()], key.into())?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Arc::new(config))
}

/// Returns the channel binding on the server side; `None` for a TLS version without a secure one.
pub fn server_channel_binding(connection: &rustls::ServerConnection) -> Option<ChannelBinding> {
    let is_new = connection.protocol_version() == Some(rustls::ProtocolVersion::TLSv1_3);
    let binding = connection.export_keying_material(ChannelBinding::default(), EXPORTER_LABEL, None);
    binding.ok().filter(|_| is_new)
}

fn build_client_config() -> io::Result<ClientConfig> {
    let provider = Arc::new(ring::default_provider());
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(PEER_TLS_VERSIONS)
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AcceptAnyServerCertificate(provider)))
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    // Disable TLS session resumption: all nodes use the same server name, so one node's session could be offered to
    // another.
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// Accepts any server certificate, provided that the server holds its private key.
#[derive(Debug)]
struct AcceptAnyServerCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AcceptAnyServerCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General(
            "peer connections require TLS 1.3".to_owned(),
        ))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(
            message,
            certificate,
            signature,
            &self.0.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

/// Requests a client certificate like the regular verifier, but accepts any certificate, or none.
#[derive(Debug)]
pub(super) struct AcceptAnyClientCertificate(Arc<dyn ClientCertVerifier>);

impl AcceptAnyClientCertificate {
    /// Creates the verifier. `clients` is the verifier for client certificates.
    pub(super) fn from_client_verifier(clients: Arc<dyn ClientCertVerifier>) -> AcceptAnyClientCertificate {
        AcceptAnyClientCertificate(clients)
    }
}

impl ClientCertVerifier for AcceptAnyClientCertificate {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
