//! Connections to a server, directly or through a proxy.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, PROXY_AUTHORIZATION};
use http::{Method, Request};
use http_body_util::{Empty, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use super::{HttpError, Result, Route, Url, first_successful_attempt};

/// Delay before the next address of a host is tried in parallel, as RFC 8305 recommends.
const CONNECTION_ATTEMPT_DELAY: Duration = Duration::from_millis(250);

type HttpRequestSender = SendRequest<Full<Bytes>>;

/// Opens a connection over which requests can be sent.
pub(super) async fn connect(route: &Route) -> Result<HttpRequestSender> {
    with_connect_timeout(route, Box::pin(connect_without_timeout(route))).await
}

/// Opens a connection for gRPC. It bypasses the proxy, because proxies rarely allow ports other than the web ports.
#[cfg(feature = "grpc")]
pub(crate) async fn open_http2_stream(
    route: &Route,
) -> Result<impl AsyncRead + AsyncWrite + Unpin + Send + use<>> {
    use tokio_util::either::Either;

    let opening = async {
        let socket = open_tcp_stream(route).await?;
        let url = &route.url;
        let Some(tls) = route.tls.as_ref().filter(|_| url.is_tls) else {
            return Ok(Either::Left(socket));
        };
        let secured = tls.for_http2().connect(&url.host, socket).await;
        Ok(Either::Right(
            secured.map_err(|reason| unreachable_error(url, reason))?,
        ))
    };
    let opening = with_connect_timeout(route, Box::pin(opening));
    #[cfg(any(debug_assertions, feature = "simulation"))]
    let opening = super::simulation::connect_grpc_or(&route.url.host, opening);
    opening.await
}

async fn with_connect_timeout<T>(route: &Route, connecting: impl Future<Output = Result<T>>) -> Result<T> {
    let within = route.limits.connect;
    let late = |_| {
        unreachable_error(
            &route.url,
            format!("connection timed out after {} s", within.as_secs()),
        )
    };
    timeout(within, connecting).await.map_err(late)?
}

async fn connect_without_timeout(route: &Route) -> Result<HttpRequestSender> {
    let url = &route.url;
    let tls = route.tls.as_ref().filter(|_| url.is_tls);
    let reason = |reason: String| unreachable_error(url, reason);
    let Some(proxy) = &route.proxy else {
        let socket = open_tcp_stream(route).await?;
        return match tls {
            None => http_handshake(socket).await.map_err(reason),
            Some(tls) => http_handshake(tls.connect(&url.host, socket).await.map_err(reason)?)
                .await
                .map_err(reason),
        };
    };
    if let Ok(address) = url.host.parse::<IpAddr>()
        && !route.rule.allows_address(address, url.port)
    {
        return Err(forbidden_address_error(url, address));
    }
    let through = |reason: String| unreachable_error(url, format!("proxy {}: {reason}", proxy.authority()));
    let socket = open_socket(&proxy.host, proxy.port).await;
    let socket = socket.map_err(|error| through(error.to_string()))?;
    match tls {
        None => http_handshake(socket).await.map_err(through),
        Some(tls) => {
            let tunnel = open_proxy_tunnel(socket, url, proxy).await.map_err(through)?;
            let secured = tls.connect(&url.host, tunnel).await.map_err(reason)?;
            http_handshake(secured).await.map_err(reason)
        }
    }
}

/// Connects to the first allowed address of the server that responds.
async fn open_tcp_stream(route: &Route) -> Result<TcpStream> {
    #[cfg(any(debug_assertions, feature = "simulation"))]
    if super::simulation::NETWORK.get().is_some() {
        return Err(unreachable_error(
            &route.url,
            "the network is simulated".to_owned(),
        ));
    }
    connect_with_resolver(route, resolve, connect_tcp).await
}

/// Connects to the first address of a host that responds. The caller applies the timeout.
///
/// # Errors
/// The host has no address, or all addresses refuse the connection.
pub async fn open_socket(host: &str, port: u16) -> io::Result<TcpStream> {
    connect_first_responding(resolve(host.to_owned(), port).await?, connect_tcp).await
}

async fn resolve(host: String, port: u16) -> io::Result<Vec<SocketAddr>> {
    Ok(lookup_host((host, port)).await?.collect())
}

async fn connect_tcp(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(socket)
}

/// Like [`open_tcp_stream`], with custom functions for name resolution and connecting. The name is resolved
/// once. Each address is checked, and the connection goes to exactly the checked address.
async fn connect_with_resolver<Socket, Resolved, Opened>(
    route: &Route,
    resolve: impl FnOnce(String, u16) -> Resolved,
    connect: impl Fn(SocketAddr) -> Opened,
) -> Result<Socket>
where
    Resolved: Future<Output = io::Result<Vec<SocketAddr>>>,
    Opened: Future<Output = io::Result<Socket>>,
{
    let url = &route.url;
    let found = resolve(url.host.clone(), url.port).await;
    let found = found.map_err(|error| unreachable_error(url, error.to_string()))?;
    let is_allowed = |at: &SocketAddr| route.rule.allows_address(at.ip(), at.port());
    let (allowed, rejected): (Vec<_>, Vec<_>) = found.into_iter().partition(is_allowed);
    if let (None, Some(at)) = (allowed.first(), rejected.first()) {
        return Err(forbidden_address_error(url, at.ip()));
    }
    let opened = connect_first_responding(allowed, connect).await;
    opened.map_err(|error| unreachable_error(url, error.to_string()))
}

/// Alternates between IPv4 and IPv6, because a network that drops packets for one address often drops them for the
/// entire address family.
async fn connect_first_responding<Socket, Opened>(
    mut addresses: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> Opened,
) -> io::Result<Socket>
where
    Opened: Future<Output = io::Result<Socket>>,
{
    for at in 1..addresses.len() {
        let was_ipv4 = addresses[at - 1].is_ipv4();
        if let Some(other) = addresses[at..].iter().position(|one| one.is_ipv4() != was_ipv4) {
            addresses[at..=at + other].rotate_right(1);
        }
    }
    let attempts = addresses.into_iter().map(connect).collect();
    let opened = first_successful_attempt(attempts, CONNECTION_ATTEMPT_DELAY).await;
    opened.map_err(|mut errors| {
        errors
            .pop()
            .unwrap_or_else(|| io::Error::other("the host name did not resolve to any address"))
    })
}

/// Requests a tunnel to the server from the proxy.
async fn open_proxy_tunnel(
    socket: TcpStream,
    url: &Url,
    proxy: &Url,
) -> std::result::Result<impl AsyncRead + AsyncWrite + Unpin + Send + 'static, String> {
    let (mut sender, connection) = http1::handshake::<_, Empty<Bytes>>(TokioIo::new(socket))
        .await
        .map_err(|error| error.to_string())?;
    tokio::task::spawn(async move { drop(connection.with_upgrades().await) });
    let mut request = Request::builder()
        .method(Method::CONNECT)
        .uri(url.authority())
        .header(HOST, url.authority());
    if let Some(login) = &proxy.credentials {
        request = request.header(PROXY_AUTHORIZATION, login.basic_auth_header());
    }
    let request = request.body(Empty::new()).map_err(|error| error.to_string())?;
    let response = sender
        .send_request(request)
        .await
        .map_err(|error| error.to_string())?;
    if !response.status().is_success() {
        return Err(format!("it returned HTTP {}", response.status()));
    }
    let upgraded = hyper::upgrade::on(response).await;
    upgraded.map(TokioIo::new).map_err(|error| error.to_string())
}

async fn http_handshake(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> std::result::Result<HttpRequestSender, String> {
    let (sender, connection) = http1::handshake(TokioIo::new(socket))
        .await
        .map_err(|error| error.to_string())?;
    // The result can be ignored, because the affected request also returns the connection error.
    tokio::task::spawn(async move { drop(connection.await) });
    Ok(sender)
}

fn unreachable_error(url: &Url, why: String) -> HttpError {
    let server = url.authority();
    HttpError::Unreachable { server, why }
}

fn forbidden_address_error(url: &Url, address: IpAddr) -> HttpError {
    let server = url.authority();
    HttpError::Forbidden { server, address }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use crate::http::AddressRule;

    /// Addresses that the test's [`AddressRule`] rejects.
    const FORBIDDEN_ADDRESSES: [&str; 8] = [
        "127.0.0.1",
        "0.0.0.0",
        "::1",
        "169.254.169.254",
        "100.100.100.200",
        "fe80::1",
        "::ffff:127.0.0.1",
        "64:ff9b::a9fe:a9fe",
    ];

    /// Returns the addresses that would be contacted if the URL's host resolved to the addresses in `has`. The test
    /// stubs name resolution and records each address instead of connecting.
    async fn contacted_addresses(has: &[&str]) -> (Vec<String>, HttpError) {
        let forbidden = FORBIDDEN_ADDRESSES.map(|text| text.parse::<std::net::IpAddr>().expect("an address"));
        let route = Route {
            rule: AddressRule::new(move |address, _| !forbidden.contains(&address)),
            ..Route::direct(Url::parse("http://receiver.example:80").expect("a URL"))
        };
        let resolve = |host: String, port: u16| {
            assert_eq!((&*host, port), ("receiver.example", 80));
            let address = |text: &&str| SocketAddr::new(text.parse().expect("an address"), port);
            let found: Vec<SocketAddr> = has.iter().map(address).collect();
            async move { Ok::<_, io::Error>(found) }
        };
        let noted = Mutex::new(Vec::new());
        let connect = |address: SocketAddr| {
            noted.lock().expect("the list").push(address.ip().to_string());
            async { Err::<(), _>(io::Error::other("noted")) }
        };
        let error = connect_with_resolver(&route, resolve, connect)
            .await
            .expect_err("no socket");
        (noted.into_inner().expect("the list"), error)
    }

    #[tokio::test]
    async fn only_allowed_addresses_are_contacted() {
        for address in FORBIDDEN_ADDRESSES {
            let (contacted, error) = contacted_addresses(&[address]).await;
            assert_eq!(contacted, Vec::<String>::new(), "{address}");
            assert!(matches!(error, HttpError::Forbidden { .. }), "{address}: {error}");
        }
        let (contacted, error) = contacted_addresses(&FORBIDDEN_ADDRESSES).await;
        assert_eq!(contacted, Vec::<String>::new());
        assert!(matches!(error, HttpError::Forbidden { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn unresponsive_addresses_are_skipped() {
        let silent = (1..40).map(|number| format!("[fd00::{number}]:80"));
        let all = silent.chain(["10.0.0.1:80".to_owned(), "10.0.0.2:80".to_owned()]);
        let all: Vec<SocketAddr> = all.map(|text| text.parse().expect("an address")).collect();
        let well = all[40];
        let begin = tokio::time::Instant::now();
        let connect = |address| async move {
            if address != well {
                std::future::pending::<()>().await;
            }
            Ok(address)
        };
        assert_eq!(
            connect_first_responding(all, connect).await.expect("a socket"),
            well
        );
        assert_eq!(begin.elapsed(), 3 * CONNECTION_ATTEMPT_DELAY);
    }

    #[tokio::test]
    async fn host_with_two_addresses_uses_allowed_one() {
        for address in FORBIDDEN_ADDRESSES {
            for both in [[address, "10.0.0.1"], ["10.0.0.1", address]] {
                assert_eq!(contacted_addresses(&both).await.0, ["10.0.0.1"], "{both:?}");
            }
        }
        assert_eq!(
            contacted_addresses(&["10.0.0.1", "10.0.0.2"]).await.0,
            ["10.0.0.1", "10.0.0.2"]
        );
    }
}
