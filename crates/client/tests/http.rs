//! Tests the HTTP client against small local servers.

use watchdog as _;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use client::http::{AddressRule, HttpClient, HttpError, Route, Tls, TlsFiles, Url};
use client::parse_nacos_url;
use http::Request;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;

const HELLO_RESPONSE: &str = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello";

/// Reads the head of a request; empty at the end of the connection.
async fn read_request_head(socket: &mut (impl AsyncBufReadExt + Unpin)) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if socket.read_line(&mut head).await.unwrap_or(0) == 0 {
            break;
        }
    }
    head
}

async fn serve_connection(socket: impl AsyncRead + AsyncWrite + Unpin, answer: impl Fn(&str) -> String) {
    let mut socket = BufReader::new(socket);
    loop {
        let asked = read_request_head(&mut socket).await;
        if asked.is_empty() {
            break;
        }
        let answer = answer(&asked);
        socket
            .write_all(answer.as_bytes())
            .await
            .expect("an open connection");
        if answer.contains("connection: gone") {
            break;
        }
    }
}

/// Starts a server that responds to each request with `response`. Returns its address and its connection count.
async fn start_test_server(response: fn(&str) -> String) -> (SocketAddr, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let at = listener.local_addr().expect("an address");
    let count = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&count);
    tokio::task::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            counted.fetch_add(1, Relaxed);
            tokio::task::spawn(serve_connection(socket, response));
        }
    });
    (at, count)
}

fn direct_route(at: SocketAddr) -> Route {
    Route::direct(Url::parse(&format!("http://{at}/nacos/")).expect("a URL"))
}

fn get_request(path: &str) -> Request<Bytes> {
    Request::get(path).body(Bytes::new()).expect("a request")
}

#[tokio::test]
async fn connection_is_reused_and_replaced_when_closed() {
    let (at, count) = start_test_server(|_| HELLO_RESPONSE.to_owned()).await;
    let mut client = HttpClient::new(direct_route(at)).expect("a client");
    for _ in 0..20 {
        assert_eq!(
            client
                .send_and_read(get_request("/v1"))
                .await
                .expect("an answer")
                .body(),
            "hello"
        );
    }
    assert_eq!(count.load(Relaxed), 1);

    let (at, count) =
        start_test_server(|_| HELLO_RESPONSE.replace("\r\n\r\n", "\r\nconnection: gone\r\n\r\n")).await;
    let mut client = HttpClient::new(direct_route(at)).expect("a client");
    for _ in 0..20 {
        assert_eq!(
            client
                .send_and_read(get_request("/v1"))
                .await
                .expect("an answer")
                .body(),
            "hello"
        );
        tokio::task::yield_now().await;
    }
    assert!(count.load(Relaxed) > 1);
}

#[tokio::test]
async fn prefix_and_host_are_added_and_redirects_not_followed() {
    let (at, _) = start_test_server(|asked| {
        assert!(asked.starts_with("GET /nacos/v1?a=b HTTP/1.1\r\n"), "{asked}");
        assert!(asked.contains("host: 127.0.0.1:"), "{asked}");
        "HTTP/1.1 302 Found\r\nlocation: http://169.254.169.254/\r\ncontent-length: 0\r\n\r\n".to_owned()
    })
    .await;
    let response = HttpClient::new(direct_route(at))
        .expect("a client")
        .send_and_read(get_request("/v1?a=b"))
        .await;
    assert_eq!(response.expect("an answer").status(), 302);
}

#[tokio::test]
async fn forbidden_address_is_not_contacted() {
    let (at, count) = start_test_server(|_| HELLO_RESPONSE.to_owned()).await;
    let guarded = Route {
        rule: AddressRule::new(|address, _| !address.is_loopback()),
        ..direct_route(at)
    };
    let proxied = Route {
        proxy: Some(guarded.url.clone()),
        ..guarded.clone()
    };
    for route in [guarded, proxied] {
        let rejected = HttpClient::new(route)
            .expect("a client")
            .send_and_read(get_request("/"))
            .await;
        assert!(
            matches!(rejected, Err(HttpError::Forbidden { .. })),
            "{rejected:?}"
        );
    }
    assert_eq!(count.load(Relaxed), 0);
}

#[tokio::test]
async fn timeout_and_body_size_limit_are_enforced() {
    let (at, _) = start_test_server(|asked| match asked {
        slow if slow.contains("/slow") => "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhe".to_owned(),
        silent if silent.contains("/silent") => String::new(),
        _ => HELLO_RESPONSE.to_owned(),
    })
    .await;
    let mut route = direct_route(at);
    route.limits.response = Duration::from_millis(100);
    route.limits.body_bytes = 4;
    let mut client = HttpClient::new(route).expect("a client");
    let large = client.send_and_read(get_request("/large")).await;
    assert_eq!(large.expect_err("too large"), HttpError::TooLarge(4));
    let slow = client.send_and_read(get_request("/slow")).await;
    assert!(matches!(slow, Err(HttpError::Broken(_))), "{slow:?}");
    let silent = client.send_and_read(get_request("/silent")).await;
    assert!(matches!(silent, Err(HttpError::NoResponse { .. })), "{silent:?}");
}

#[tokio::test]
async fn proxy_receives_absolute_url_and_credentials() {
    let (at, _) = start_test_server(|asked| {
        assert!(
            asked.starts_with("GET http://nacos.test:8848/nacos/v1 HTTP/1.1\r\n"),
            "{asked}"
        );
        assert!(
            asked.contains("proxy-authorization: Basic bWU6c2VjcmV0\r\n"),
            "{asked}"
        );
        HELLO_RESPONSE.to_owned()
    })
    .await;
    let proxied = Route {
        proxy: Some(Url::parse(&format!("http://me:secret@{at}")).expect("a URL")),
        ..Route::direct(parse_nacos_url("http://nacos.test/nacos").expect("a URL"))
    };
    let response = HttpClient::new(proxied)
        .expect("a client")
        .send_and_read(get_request("/v1"))
        .await;
    assert_eq!(response.expect("an answer").body(), "hello");
}

#[tokio::test]
async fn proxy_password_is_percent_decoded() {
    // The proxy accepts only the literal password `%41`.
    let (at, _) = start_test_server(|asked| {
        if asked.contains("proxy-authorization: Basic bWU6JTQx\r\n") {
            HELLO_RESPONSE.to_owned()
        } else {
            "HTTP/1.1 407 Proxy Authentication Required\r\ncontent-length: 0\r\n\r\n".to_owned()
        }
    })
    .await;
    for (password, status) in [("%2541", 200), ("%41", 407)] {
        let proxied = Route {
            proxy: Some(Url::parse(&format!("http://me:{password}@{at}")).expect("a URL")),
            ..Route::direct(parse_nacos_url("http://nacos.test/nacos").expect("a URL"))
        };
        let response = HttpClient::new(proxied)
            .expect("a client")
            .send_and_read(get_request("/v1"))
            .await;
        assert_eq!(response.expect("an answer").status(), status, "{password}");
    }
}

/// A response whose body is the value of this request header.
fn echo_header_response(asked: &str, header: &str) -> String {
    let value = asked
        .lines()
        .find_map(|line| line.strip_prefix(&format!("{header}: ")));
    let value = value.unwrap_or_default();
    format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{value}",
        value.len()
    )
}

/// Accepts one TLS connection and responds to each request with its `Host` header.
async fn start_tls_server(certificate: rcgen::CertifiedKey<rcgen::KeyPair>) -> SocketAddr {
    let key = PrivateKeyDer::try_from(certificate.signing_key.serialize_der()).expect("a key");
    let config = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.cert.der().clone()], key)
        .expect("a certificate");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let at = listener.local_addr().expect("an address");
    tokio::task::spawn(async move {
        let (socket, _) = listener.accept().await.expect("a connection");
        // The client may reject the certificate.
        if let Ok(socket) = TlsAcceptor::from(Arc::new(config)).accept(socket).await {
            serve_connection(socket, |asked| echo_header_response(asked, "host")).await;
        }
    });
    at
}

#[tokio::test]
async fn tls_is_tunneled_through_proxy() {
    let certificate = rcgen::generate_simple_self_signed(["nacos.test".to_owned()]).expect("a certificate");
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("ca.pem");
    std::fs::write(&file, certificate.cert.pem()).expect("a file");
    let target = start_tls_server(certificate).await;
    let proxy = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let at = proxy.local_addr().expect("an address");
    tokio::task::spawn(async move {
        let (socket, _) = proxy.accept().await.expect("a connection");
        let mut socket = BufReader::new(socket);
        assert!(
            read_request_head(&mut socket)
                .await
                .starts_with("CONNECT nacos.test:443 HTTP/1.1\r\n")
        );
        socket
            .write_all(b"HTTP/1.1 200 OK\r\n\r\n")
            .await
            .expect("an open connection");
        let mut target = TcpStream::connect(target).await.expect("the server");
        // An error only means that one side closed the connection.
        drop(tokio::io::copy_bidirectional(&mut socket, &mut target).await);
    });
    let files = TlsFiles {
        ca_file: Some(file),
        ..TlsFiles::default()
    };
    let proxied = Route {
        tls: Some(Tls::new(&files).expect("an authority")),
        proxy: Some(Url::parse(&format!("http://{at}")).expect("a URL")),
        ..Route::direct(Url::parse("https://nacos.test").expect("a URL"))
    };
    let response = HttpClient::new(proxied)
        .expect("a client")
        .send_and_read(get_request("/v1"))
        .await;
    assert_eq!(response.expect("an answer").body(), "nacos.test");
}

#[tokio::test]
async fn host_header_omits_default_port() {
    let (at, _) = start_test_server(|asked| echo_header_response(asked, "host")).await;
    for (url, host) in [
        ("http://a.test:80", "a.test"),
        ("http://a.test:443", "a.test:443"),
        ("http://[fd00::1]", "[fd00::1]"),
        ("http://[fd00::1]:81", "[fd00::1]:81"),
    ] {
        let proxied = Route {
            proxy: Some(direct_route(at).url),
            ..Route::direct(Url::parse(url).expect("a URL"))
        };
        let response = HttpClient::new(proxied)
            .expect("a client")
            .send_and_read(get_request("/"))
            .await;
        assert_eq!(response.expect("an answer").body(), host);
    }
}

/// A self-signed certificate that is marked as a CA, as `openssl req -x509` creates it.
fn self_signed_certificate(cn: &str, names: &[&str], years: [i32; 2]) -> rcgen::CertifiedKey<rcgen::KeyPair> {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut content = rcgen::CertificateParams::new(names).expect("names");
    content.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    content.distinguished_name.push(rcgen::DnType::CommonName, cn);
    [content.not_before, content.not_after] = years.map(|year| rcgen::date_time_ymd(year, 1, 1));
    let signing_key = rcgen::KeyPair::generate().expect("a key");
    let cert = content.self_signed(&signing_key).expect("a certificate");
    rcgen::CertifiedKey { cert, signing_key }
}

#[tokio::test]
async fn pinned_certificate_is_checked_for_name_and_validity() {
    const LOOPBACK_IP: &str = "127.0.0.1";
    const VALID_YEARS: [i32; 2] = [2000, 3000];
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("trusted.pem");
    let twin = self_signed_certificate("a", &[LOOPBACK_IP], VALID_YEARS)
        .cert
        .pem();
    for (shown, is_in_file, rejection) in [
        (
            self_signed_certificate("a", &[LOOPBACK_IP], VALID_YEARS),
            true,
            None,
        ),
        (self_signed_certificate(LOOPBACK_IP, &[], VALID_YEARS), true, None),
        (
            self_signed_certificate("a", &[LOOPBACK_IP], VALID_YEARS),
            false,
            Some("UnknownIssuer"),
        ),
        (
            self_signed_certificate("a", &[], VALID_YEARS),
            true,
            Some("not valid for name"),
        ),
        (
            self_signed_certificate(LOOPBACK_IP, &["a"], VALID_YEARS),
            true,
            Some("not valid for name"),
        ),
        (
            self_signed_certificate("a", &[LOOPBACK_IP], [2000, 2001]),
            true,
            Some("Expired"),
        ),
        (
            self_signed_certificate("a", &[LOOPBACK_IP], [2999, 3000]),
            true,
            Some("NotValidYet"),
        ),
    ] {
        let trusted = if is_in_file {
            shown.cert.pem()
        } else {
            twin.clone()
        };
        std::fs::write(&file, trusted).expect("a file");
        let files = TlsFiles {
            ca_file: Some(file.clone()),
            ..TlsFiles::default()
        };
        let at = start_tls_server(shown).await;
        let secured = Route {
            tls: Some(Tls::new(&files).expect("a certificate")),
            ..Route::direct(Url::parse(&format!("https://{at}")).expect("a URL"))
        };
        let response = HttpClient::new(secured)
            .expect("a client")
            .send_and_read(get_request("/"))
            .await;
        match (response, rejection) {
            (Ok(_), None) => {}
            (Err(error), Some(reason)) if error.to_string().contains(reason) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn only_nacos_urls_default_to_port_8848() {
    for (text, of_nacos, of_others) in [
        ("10.0.0.1", 8848, 80),
        ("http://a.test/", 8848, 80),
        ("http://a.test:80", 80, 80),
        ("https://a.test", 443, 443),
        ("https://a.test:8848", 8848, 8848),
    ] {
        assert_eq!(parse_nacos_url(text).expect(text).port, of_nacos, "{text}");
        assert_eq!(Url::parse(text).expect(text).port, of_others, "{text}");
    }
}

#[test]
fn url_parsing_preserves_host_and_path_prefix() {
    for (text, parsed) in [
        ("localhost:1", "http://localhost:1"),
        ("HTTPS://Nacos_1.test/", "https://Nacos_1.test:443"),
        (
            "http://nacos.1/a%20b/配置?c#d",
            "http://nacos.1:80/a%20b/%E9%85%8D%E7%BD%AE",
        ),
        ("http://me:secret@[::1]:80/a/b/", "http://[::1]:80/a/b"),
        ("http://me:12/secret@a.test", "http://a.test"),
        ("me:50%@[fe80::1]:1/%5D", "http://[fe80::1]:1/%5D"),
    ] {
        assert_eq!(format!("{:?}", Url::parse(text).expect(text)), parsed);
    }
}

#[test]
fn url_credentials_are_percent_decoded() {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    for (written, sent) in [
        ("CORP%5Cme:a%23b%2541", &br"CORP\me:a#b%41"[..]),
        ("me:a;b=50%@c:d", b"me:a;b=50%@c:d"),
        ("me:%E4", b"me:\xe4"),
        ("token", b"token:"),
    ] {
        let url = Url::parse(&format!("http://{written}@a.test")).expect(written);
        let basic = format!("Basic {}", BASE64_STANDARD.encode(sent));
        assert_eq!(
            url.credentials.expect("a login").basic_auth_header(),
            basic,
            "{written}"
        );
    }
}

#[test]
fn invalid_url_errors_omit_passwords() {
    for wrong in [
        "",
        "ftp://a",
        "http://",
        "http:///a",
        "a:65536",
        "a:port",
        "a\nb",
        "http://a\\b",
        "http://[::1",
        "http://[fe80::1%eth0]",
        "http://me:secret@a b",
    ] {
        let error = Url::parse(wrong).expect_err(wrong).to_string();
        assert!(!error.contains("secret"), "{error}");
    }
}
