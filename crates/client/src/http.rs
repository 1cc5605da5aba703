//! Requests to other servers over HTTP, with or without TLS and a proxy.
//!
//! Redirects are returned as they are, never followed: they could lead to an address that the caller does not allow.

mod body;
mod connect;
mod happy_eyeballs;
#[cfg(any(debug_assertions, feature = "simulation"))]
pub mod simulation;
mod tls;
mod trust;
mod url;

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use domain::model::Reason;
use futures_util::future::BoxFuture;
use http::header::HOST;
use http::{HeaderValue, Request, Response};
use http_body_util::{Either, Full};
use hyper::client::conn::http1::SendRequest;
use tokio::time::timeout;

pub use self::body::Body;
#[cfg(feature = "grpc")]
pub(crate) use self::connect::open_http2_stream;
pub use self::connect::open_socket;
pub use self::happy_eyeballs::first_successful_attempt;
pub use self::tls::{Tls, TlsFiles};
pub use self::url::{Url, UrlCredentials};
use domain::model::with_causes;

/// Reason why a request got no response, or an incomplete one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// The string is not an HTTP URL.
    #[error("{0} is not a URL such as http://10.0.0.1:8848")]
    InvalidUrl(String),
    /// A TLS file is unreadable or invalid.
    #[error("{}: {why}", path.display())]
    File {
        /// Path of the certificate or key file.
        path: PathBuf,
        /// The reason why the file cannot be used.
        why: String,
    },
    /// A client key was specified without its certificate.
    #[error("{}: cannot use a key without its certificate", .0.display())]
    KeyWithoutCertificate(PathBuf),
    /// No CA certificates are available to verify the server's certificate.
    #[error("no CA certificates found in the system trust store")]
    NoCaCertificate,
    /// The caller's [`AddressRule`] blocks the server's address. Nothing was sent.
    #[error("{server} resolves to {address}, which is a blocked address")]
    Forbidden {
        /// The server address, as specified by the caller.
        server: String,
        /// The address that the name was resolved to.
        address: IpAddr,
    },
    /// The connection failed. Nothing was sent.
    #[error("no server answers at {server} ({why})")]
    Unreachable {
        /// The server address, as specified by the caller.
        server: String,
        /// The reason why the connection failed.
        why: String,
    },
    /// The request was sent, but no response arrived. The server may have executed it.
    #[error("{server}: {why}")]
    NoResponse {
        /// The server address, as specified by the caller.
        server: String,
        /// The reason why no response arrived.
        why: String,
    },
    /// The response body is incomplete.
    #[error("the response was interrupted: {0}")]
    Broken(String),
    /// The response body is larger than [`Limits::body_bytes`].
    #[error("the response has more than {0} bytes")]
    TooLarge(usize),
}

impl HttpError {
    pub(crate) fn reason(&self) -> Option<Reason> {
        match self {
            HttpError::KeyWithoutCertificate(_) => Some(Reason::KeyWithoutCertificate),
            HttpError::NoCaCertificate => Some(Reason::UnknownIssuer),
            HttpError::Unreachable { why, .. } => tls_failure(why).or(Some(Reason::ConnectionFailed)),
            HttpError::NoResponse { why, .. } => tls_failure(why),
            _ => None,
        }
    }
}

/// Recognizes a TLS failure by the name of the alert or certificate error that rustls reports.
pub(crate) fn tls_failure(causes: &str) -> Option<Reason> {
    let has = |name| causes.contains(name);
    if has("CertificateRequired") {
        Some(Reason::CertificateRequired)
    } else if has("received fatal alert") && (has("ertificate") || has("UnknownCA")) {
        Some(Reason::CertificateRejected)
    } else {
        has("UnknownIssuer").then_some(Reason::UnknownIssuer)
    }
}

/// Result of a request.
pub type Result<T> = std::result::Result<T, HttpError>;

/// Timeouts and size limit for each request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Timeout for name resolution, connecting and the TLS handshake.
    pub connect: Duration,
    /// Timeout from the request to the response headers, and between two chunks of the body.
    pub response: Duration,
    /// Maximum size of a response that is read into memory.
    pub body_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            connect: Duration::from_secs(5),
            response: Duration::from_mins(1),
            body_bytes: 256 << 20,
        }
    }
}

/// Decides whether an address and port may be contacted.
#[derive(Clone)]
pub struct AddressRule(Arc<dyn Fn(IpAddr, u16) -> bool + Send + Sync>);

impl AddressRule {
    /// Allows the addresses and ports for which `allows` returns true. `allows` receives the resolved IP address that
    /// the client connects to. A proxy resolves host names itself, so with a proxy only literal IP addresses in URLs
    /// are checked.
    pub fn new(allows: impl Fn(IpAddr, u16) -> bool + Send + Sync + 'static) -> AddressRule {
        AddressRule(Arc::new(allows))
    }

    /// Allows all addresses, for servers that the user specified.
    pub fn allow_all() -> AddressRule {
        AddressRule::new(|_, _| true)
    }

    /// Whether this address and port may be contacted.
    pub fn allows_address(&self, address: IpAddr, port: u16) -> bool {
        (self.0)(address, port)
    }
}

impl fmt::Debug for AddressRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AddressRule")
    }
}

/// Connection settings for a server: URL, TLS, proxy and limits.
#[derive(Clone, Debug)]
pub struct Route {
    /// URL of the server.
    pub url: Url,
    /// Trusted CA certificates and the client certificate; unused for `http` URLs. `None` uses the system trust store.
    pub tls: Option<Tls>,
    /// Proxy through which the server is reached.
    pub proxy: Option<Url>,
    /// Filter for the IP addresses and ports that the client may connect to.
    pub rule: AddressRule,
    /// Timeouts and size limit for each request.
    pub limits: Limits,
}

impl Route {
    /// Creates connection settings without a proxy or address restrictions.
    pub fn direct(url: Url) -> Route {
        Route {
            url,
            tls: None,
            proxy: None,
            rule: AddressRule::allow_all(),
            limits: Limits::default(),
        }
    }
}

/// Sends requests to one server sequentially over one connection. Clones share only the connection settings,
/// so their requests run concurrently.
#[derive(Debug)]
pub struct HttpClient {
    route: Arc<Route>,
    connection: Option<SendRequest<Full<Bytes>>>,
}

impl Clone for HttpClient {
    fn clone(&self) -> HttpClient {
        HttpClient {
            route: Arc::clone(&self.route),
            connection: None,
        }
    }
}

impl HttpClient {
    /// Creates a client, which connects on the first request.
    ///
    /// # Errors
    /// The server uses TLS, and the system has no trusted CA certificates.
    pub fn new(mut route: Route) -> Result<HttpClient> {
        if route.url.is_tls && route.tls.is_none() {
            route.tls = Some(Tls::new(&TlsFiles::default())?);
        }
        Ok(HttpClient {
            route: Arc::new(route),
            connection: None,
        })
    }

    /// The settings with which this client connects to its server.
    pub fn route(&self) -> &Route {
        &self.route
    }

    pub(crate) fn set_response_timeout(&mut self, timeout: Duration) {
        Arc::make_mut(&mut self.route).limits.response = timeout;
    }

    /// Sends a request and reads the complete response. The request URI is the path and query, without [`Url::prefix`].
    ///
    /// # Errors
    /// The response is missing or incomplete. An HTTP error status is not an error.
    pub async fn send_and_read(&mut self, request: Request<Bytes>) -> Result<Response<Bytes>> {
        let (head, body) = self.stream(request).await?.into_parts();
        Ok(Response::from_parts(head, body.read_to_end().await?))
    }

    /// Sends a request and returns the response body as a stream.
    ///
    /// # Errors
    /// No response arrives.
    pub fn stream(&mut self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>>> {
        Box::pin(async move {
            #[cfg(any(debug_assertions, feature = "simulation"))]
            if let Some(network) = simulation::NETWORK.get() {
                let response = network(&self.route.url.host, request).await?;
                return Ok(response.map(|body| Body::from_bytes(body, self.route.limits)));
            }
            let mut request = self.prepare_request(request)?;
            let within = self.route.limits.response;
            // The server may have closed the idle connection. In that case, hyper returns the request without sending it.
            let open = self.connection.take().filter(SendRequest::is_ready);
            let is_new = open.is_none();
            let mut open = match open {
                Some(open) => open,
                None => connect::connect(&self.route).await?,
            };
            loop {
                let sent = timeout(within, open.try_send_request(request)).await;
                let sent = sent.map_err(|_| {
                    self.no_response_error(format!("no response within {} s", within.as_secs()))
                })?;
                match sent {
                    Ok(response) => {
                        self.connection = Some(open);
                        return Ok(response.map(|body| Body::new(Either::Left(body), self.route.limits)));
                    }
                    Err(mut error) => match error.take_message() {
                        Some(unsent) if !is_new => {
                            request = unsent;
                            open = connect::connect(&self.route).await?;
                        }
                        _ => {
                            return Err(self
                                .no_response_error(format!("no response: {}", with_causes(error.error()))));
                        }
                    },
                }
            }
        })
    }

    fn no_response_error(&self, why: String) -> HttpError {
        let server = self.route.url.authority();
        HttpError::NoResponse { server, why }
    }

    /// Adds the path prefix, the `Host` header (unless the caller set it) and the proxy-specific parts to a
    /// request.
    fn prepare_request(&self, request: Request<Bytes>) -> Result<Request<Full<Bytes>>> {
        let url = &self.route.url;
        let (mut head, body) = request.into_parts();
        let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
        let target = format!("{}{path}", url.prefix);
        let proxy = self.route.proxy.as_ref().filter(|_| !url.is_tls);
        let target = match proxy {
            Some(_) => format!("http://{}{target}", url.host_header()),
            None => target,
        };
        let wrong = || HttpError::InvalidUrl(target.clone());
        head.uri = target.parse().map_err(|_| wrong())?;
        let host = HeaderValue::try_from(url.host_header()).map_err(|_| wrong())?;
        head.headers.entry(HOST).or_insert(host);
        if let Some(login) = proxy.and_then(|proxy| proxy.credentials.as_ref()) {
            let name = http::header::PROXY_AUTHORIZATION;
            head.headers.insert(name, login.basic_auth_header());
        }
        Ok(Request::from_parts(head, Full::new(body)))
    }
}
