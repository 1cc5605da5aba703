//! TLS and plaintext connections on the same port, tested over real sockets and in real time, without waiting for
//! timeouts.

use std::path::Path;
use std::sync::Arc;

use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

use super::support::*;
use engine::tls::{Files, Protocol, Tls, TlsError};

/// Accepts exactly one certificate, ignoring its validity period.
#[derive(Debug)]
struct PinnedCertVerifier(CertificateDer<'static>);

impl ServerCertVerifier for PinnedCertVerifier {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if *shown == self.0 {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(Error::General("another certificate".to_owned()))
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let ring = ring::default_provider();
        ring.signature_verification_algorithms.supported_schemes()
    }
}

fn fixture_path(name: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/fixtures/tls")
        .join(name)
}

/// Copies the certificate and key of a fixture to the paths that the server reads.
fn install_certificate(files: &Files, name: &str) {
    std::fs::copy(fixture_path(&format!("{name}.cert.pem")), &files.certificates).expect("a copy");
    std::fs::copy(fixture_path(&format!("{name}.key.pem")), &files.key).expect("a copy");
}

fn tls_file_paths(dir: &Path) -> Files {
    Files {
        certificates: dir.join("cert.pem"),
        key: dir.join("key.pem"),
        client_authorities: None,
    }
}

async fn connect(address: std::net::SocketAddr, expected: &str) -> Result<Client, std::io::Error> {
    let pem = fixture_path(&format!("{expected}.cert.pem"));
    let only = PinnedCertVerifier(CertificateDer::from_pem_file(pem).expect("a certificate"));
    let mut config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(only))
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let stream = TcpStream::connect(address).await?;
    let name = ServerName::try_from("localhost").expect("a name");
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    Ok(Client::from_stream(stream).await)
}

#[tokio::test]
async fn tls_and_plaintext_share_port_and_certificate_reloads() {
    let dir = tempfile::tempdir().expect("a folder");
    let files = tls_file_paths(dir.path());
    install_certificate(&files, "first");
    let tls = Arc::new(Tls::load(files.clone(), Protocol::Http2).expect("a certificate"));
    let (port, address) = TestGrpcServer::start_on_socket(Some(tls.clone()));
    let (mut clear, _clear_stream, _) = Client::connect(address).await.register_connection().await;
    let encrypted = connect(address, "first").await.expect("a connection");
    let (mut encrypted, _stream, _) = encrypted.register_connection().await;
    assert_eq!(port.gateway.connections().len(), 2);
    assert!(connect(address, "second").await.is_err());

    install_certificate(&files, "second");
    tls.reload().expect("it is read");
    assert!(connect(address, "first").await.is_err());
    let renewed = connect(address, "second").await.expect("a connection");
    let (_renewed, _renewed_stream, _) = renewed.register_connection().await;
    assert_eq!(
        encrypted.health_check().await.result_and_error_code(),
        (200, 0),
        "what is open stays"
    );

    std::fs::write(&files.key, "no key").expect("it is written");
    assert!(tls.reload().expect_err("it is no key").contains("key.pem"));
    assert!(
        connect(address, "second").await.is_ok(),
        "what was in use stays in use"
    );
    assert_eq!(clear.health_check().await.result_and_error_code(), (200, 0));
}

/// A request without TLS is rejected with a reason for the client's log, and the connection is closed. (Peers without
/// TLS are accepted, see `listener::tests`.)
#[tokio::test]
async fn plaintext_is_rejected_when_tls_is_required() {
    let dir = tempfile::tempdir().expect("a folder");
    let files = tls_file_paths(dir.path());
    install_certificate(&files, "first");
    let tls = Tls::load(files, Protocol::Http2)
        .expect("a certificate")
        .with_tls_required(true);
    let (port, address) = TestGrpcServer::start_on_socket(Some(Arc::new(tls)));
    let mut clear = Client::connect(address).await;
    let rejected = clear.health_check().await.status();
    assert!(rejected.starts_with('7'), "{rejected}");
    clear.wait_until_closed().await;
    assert!(port.gateway.connections().is_empty());
    let (mut encrypted, _stream, _) = connect(address, "first")
        .await
        .expect("TLS")
        .register_connection()
        .await;
    assert_eq!(encrypted.health_check().await.result_and_error_code(), (200, 0));
}

#[tokio::test]
async fn tls_connection_is_closed_without_certificate() {
    let (_port, address) = TestGrpcServer::start_on_socket(None);
    assert!(connect(address, "first").await.is_err());
    Client::connect(address).await.register_connection().await;
}

#[test]
fn invalid_tls_files_are_reported() {
    let dir = tempfile::tempdir().expect("a folder");
    let files = tls_file_paths(dir.path());
    let missing = Tls::load(files.clone(), Protocol::Http2).expect_err("there is none");
    assert!(missing.to_string().contains("cert.pem"), "{missing}");
    install_certificate(&files, "first");
    std::fs::copy(fixture_path("second.key.pem"), &files.key).expect("a copy");
    assert!(matches!(
        Tls::load(files.clone(), Protocol::Http2),
        Err(TlsError::Mismatch { .. })
    ));
    std::fs::write(&files.certificates, "").expect("it is written");
    assert!(matches!(
        Tls::load(files, Protocol::Http2),
        Err(TlsError::Contents { .. })
    ));
}
