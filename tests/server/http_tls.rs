//! The HTTP and gRPC ports accept TLS and plaintext. If configured, they require client certificates.
//! Certificate expiry is reported in advance, and a renewed certificate is used without a restart.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use engine::tls::CertificateKeyPair;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use support::certificates::{CertificateAuthority, CertificateFiles, CertificateSpec, PLAINTEXT_ALLOWED};
use support::grpc_client::{CallOutcome, Client, encode_grpc_frame};
use support::http::exchange;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::{wait_until, with_timeout};

fn fixture_path(name: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests/fixtures/tls", name]
        .iter()
        .collect()
}

fn certificate(name: &str) -> CertificateDer<'static> {
    CertificateDer::from_pem_file(fixture_path(&format!("{name}.cert.pem"))).expect("a certificate")
}

/// Sends a request over TLS as a client that trusts only the fixture certificate `first`. Returns the beginning of the
/// response.
async fn send_tls_request(server: &TestServer, own: Option<&str>) -> io::Result<String> {
    let mut stream = connect(server.address(), "localhost", certificate("first"), own).await?;
    let request =
        b"GET /nacos/v1/console/health/liveness HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    stream.write_all(request).await?;
    let mut response = vec![0; 15];
    with_timeout("an answer", stream.read_exact(&mut response)).await?;
    Ok(String::from_utf8_lossy(&response).into_owned())
}

/// Connects as a client that trusts one certificate.
async fn connect(
    address: SocketAddr,
    name: &'static str,
    trusted: CertificateDer<'static>,
    own: Option<&str>,
) -> io::Result<TlsStream<TcpStream>> {
    let mut known = RootCertStore::empty();
    known.add(trusted).expect("a certificate");
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(known);
    let config = match own {
        None => config.with_no_client_auth(),
        Some(name) => {
            let key = PrivateKeyDer::from_pem_file(fixture_path(&format!("{name}.key.pem"))).expect("a key");
            let with_own = config.with_client_auth_cert(vec![certificate(name)], key);
            with_own.expect("a certificate and its key")
        }
    };
    let socket = TcpStream::connect(address).await?;
    let name = ServerName::try_from(name).expect("a name");
    TlsConnector::from(Arc::new(config)).connect(name, socket).await
}

async fn start_server(more: &[(&str, &str)]) -> TestServer {
    let [chain, key] =
        ["first.cert.pem", "first.key.pem"].map(|name| fixture_path(name).display().to_string());
    let files = [
        ("RNACOS_GRPC_TLS_CERT_FILE", chain.as_str()),
        ("RNACOS_GRPC_TLS_KEY_FILE", key.as_str()),
    ];
    TestServer::start(&[&files, more].concat()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_port_serves_tls_and_plaintext() {
    let server = start_server(&[]).await;
    assert_eq!(
        send_tls_request(&server, None).await.expect("a response"),
        "HTTP/1.1 200 OK"
    );
    assert_eq!(server.get("/nacos/v1/console/health/liveness").await.status, 200);
    let written = server
        .post("/nacos/v1/cs/configs", "dataId=a&group=g&content=1")
        .await;
    assert_eq!(written.status, 200);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn client_certificate_is_required_if_configured() {
    let authorities = fixture_path("second.cert.pem").display().to_string();
    let server = start_server(&[
        ("RNACOS_TLS_CLIENT_CA_FILE", &authorities),
        PLAINTEXT_ALLOWED[0],
        PLAINTEXT_ALLOWED[1],
    ])
    .await;
    assert_eq!(
        send_tls_request(&server, Some("second"))
            .await
            .expect("a response"),
        "HTTP/1.1 200 OK"
    );
    assert!(send_tls_request(&server, None).await.is_err(), "no certificate");
    assert!(
        send_tls_request(&server, Some("first")).await.is_err(),
        "of another authority"
    );
    server.close().await;
}

/// Sends a request that needs no registration to the gRPC port, and returns the status of the response.
async fn send_grpc_request(stream: TlsStream<TcpStream>) -> Result<String, h2::Error> {
    let (send, connection) = h2::client::handshake(stream).await?;
    let driver = tokio::spawn(connection);
    let mut client = Client { send, driver };
    // Send an empty gRPC message.
    match client.send_raw(encode_grpc_frame(b"", false)).await {
        CallOutcome::Response(_) => Ok("0".to_owned()),
        CallOutcome::Status(status, message) => Ok(format!("{status} {message}")),
        CallOutcome::Broken(error) => Err(error),
    }
}

/// Peers need no client certificate on the gRPC port, but a client cannot bypass the check by sending the
/// peers' TLS server name.
#[tokio::test(flavor = "multi_thread")]
async fn grpc_port_requires_client_certificate_for_any_server_name() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = CertificateFiles::in_directory(dir.path(), "server");
    files.renew_for_hosts("server", &["localhost", "rnacos"], CertificateSpec::default());
    let server = || CertificateDer::from_pem_file(&files.certificate).expect("a certificate");
    let authorities = fixture_path("second.cert.pem").display().to_string();
    let [certificate, key] = files.settings();
    let test_server = TestServer::start(&[
        (certificate.0, &certificate.1),
        (key.0, &key.1),
        ("RNACOS_TLS_CLIENT_CA_FILE", &authorities),
        PLAINTEXT_ALLOWED[0],
        PLAINTEXT_ALLOWED[1],
    ])
    .await;
    for name in ["localhost", "rnacos"] {
        for (own, is_accepted) in [(Some("second"), true), (Some("first"), false), (None, false)] {
            let connected = connect(test_server.grpc_address(), name, server(), own).await;
            let response = match connected {
                Ok(stream) => send_grpc_request(stream).await.map_err(|error| error.to_string()),
                Err(error) => Err(error.to_string()),
            };
            match (is_accepted, name, &response) {
                (true, _, Ok(status)) => assert!(!status.contains("CA_FILE"), "{name}, {own:?}: {status}"),
                (false, "rnacos", Ok(status)) => assert!(status.starts_with("16 "), "{own:?}: {status}"),
                // The rejection reason may not arrive: a client may still be sending when the server closes
                // the connection.
                (false, _, Err(_refused)) => {}
                _ => panic!("{name}, {own:?}: {response:?}"),
            }
        }
    }
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expiry_of_each_certificate_is_reported() {
    let dir = tempfile::tempdir().expect("a directory");
    let (authority, files) = (
        CertificateAuthority::new("clients"),
        CertificateFiles::in_directory(dir.path(), "server"),
    );
    let ends_in = |days| CertificateSpec {
        expires_in_days: Some(days),
        ..CertificateSpec::default()
    };
    for (days, notices, gauge) in [(20, 0, false), (10, 1, true), (-1, 1, true)] {
        files.renew("server", ends_in(days));
        let [certificate, key] = files.settings();
        let clients = authority.write(dir.path());
        let test_server = TestServer::start(&[
            (certificate.0, &certificate.1),
            (key.0, &key.1),
            ("RNACOS_TLS_CLIENT_CA_FILE", &clients),
            PLAINTEXT_ALLOWED[0],
            PLAINTEXT_ALLOWED[1],
            CONSOLE_AUTH_DISABLED,
        ])
        .await;
        let metrics = test_server.get("/metrics").await.body;
        let value = |name: &str, port: &str, (kind, subject): (&str, &str)| {
            let sample = format!(
                "rnacos_certificate_{name}_timestamp_seconds{{port=\"{port}\",kind=\"{kind}\",subject=\"CN={subject}\",\
                 place=\"1\"}} "
            );
            let value = metrics
                .lines()
                .find_map(|line| line.strip_prefix(&sample)?.parse::<f64>().ok());
            value.unwrap_or_else(|| panic!("{sample}: {metrics}"))
        };
        let now = std::time::UNIX_EPOCH
            .elapsed()
            .expect("a time after 1970")
            .as_secs_f64();
        for port in ["grpc", "http"] {
            let server = ("server", "server");
            let expires = value("expires", port, server);
            assert!((expires - now - days as f64 * 86_400.0).abs() < 60.0, "{expires}");
            assert_eq!(value("notice", port, server) <= now, gauge, "{days}");
            value("expires", port, ("client_authority", "clients"));
        }
        let members = wait_until("the members are known", async || {
            let members = test_server.get("/nacos/v3/console/rnacos/members").await;
            (members.status == 200).then_some(members.body)
        })
        .await;
        assert_eq!(
            members.matches("certificate CN=server").count(),
            notices,
            "{members}"
        );
        assert_eq!(members.contains("has expired"), days < 0, "{members}");
        test_server.close().await;
    }
}

/// Sends a request on an open connection, and reads the complete response.
async fn request_on_open_connection(open: &mut TlsStream<TcpStream>) {
    let request = b"GET /nacos/v1/console/health/liveness HTTP/1.1\r\nhost: localhost\r\n\r\n";
    assert_eq!(exchange(open, request).await.assert_ok().body, "OK");
}

#[tokio::test(flavor = "multi_thread")]
async fn renewed_certificate_applies_to_new_connections() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = CertificateFiles::in_directory(dir.path(), "server");
    files.renew("server", CertificateSpec::default());
    let old = CertificateDer::from_pem_file(&files.certificate).expect("a certificate");
    let [certificate, key] = files.settings();
    let server = TestServer::start(&[(certificate.0, &certificate.1), (key.0, &key.1)]).await;
    let mut open = connect(server.address(), "localhost", old.clone(), None)
        .await
        .expect("a connection");
    files.renew("server", CertificateSpec::default());
    let new = CertificateDer::from_pem_file(&files.certificate).expect("a certificate");
    wait_until("the new certificate is used", async || {
        request_on_open_connection(&mut open).await;
        connect(server.address(), "localhost", new.clone(), None)
            .await
            .is_ok()
    })
    .await;
    assert!(
        connect(server.grpc_address(), "localhost", new, None)
            .await
            .is_ok()
    );
    assert!(connect(server.address(), "localhost", old, None).await.is_err());
    request_on_open_connection(&mut open).await;
    server.close().await;
}

#[test]
fn invalid_tls_files_are_explained() {
    let protected = "password-protected";
    for (certificate, key, expected) in [
        ("first.cert.pem", "protected.key.pem", protected),
        ("first.cert.pem", "protected-old.key.pem", protected),
        (
            "first.cert.pem",
            "second.key.pem",
            "does not match the private key",
        ),
        ("first.key.pem", "first.cert.pem", "are the files swapped"),
        (
            "first.cert.pem",
            "first.cert.pem",
            "contains a certificate instead of a private key",
        ),
        ("first.cert.pem", "missing.pem", "No such file"),
    ] {
        let error = CertificateKeyPair::read(&fixture_path(certificate), &fixture_path(key))
            .expect_err("unusable files");
        let error = error.to_string();
        assert!(
            error.contains(expected) && error.contains("tests/fixtures/tls/"),
            "{error}"
        );
    }
}

#[test]
fn client_ca_needs_a_decision_about_plaintext_on_both_ports() {
    let base = [
        ("RNACOS_GRPC_TLS_CERT_FILE", "server.pem"),
        ("RNACOS_GRPC_TLS_KEY_FILE", "server.key"),
        ("RNACOS_TLS_CLIENT_CA_FILE", "clients.pem"),
    ];
    let [grpc, http] = PLAINTEXT_ALLOWED;
    for (given, missing) in [(grpc, http), (http, grpc)] {
        let errors = settings::Settings::with(&[&base[..], &[given]].concat()).expect_err("an error");
        assert_eq!(
            Vec::from_iter(errors.0.iter().map(|error| &error.name)),
            [missing.0]
        );
    }
}
