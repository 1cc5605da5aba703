//! A single health check over the network.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::address_guard::AddressGuard;
use super::schedule::{CheckFailure, Probe, ProbeResult};
use crate::clock;
use domain::naming::{Checker, HttpCheck};

/// Timeout for resolving a name, and separately for opening a connection. A timeout counts as a failed check
/// (nacos-protocol.md, "Services over HTTP").
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout for sending a request and receiving the status line of the response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of concurrent name lookups. A lookup cannot be cancelled: if the resolver does not respond, it blocks
/// a thread for half a minute, and the whole process shares these threads.
const LOOKUPS_MAX: usize = 8;
/// Maximum number of response bytes read. Only the status line is needed.
const RESPONSE_BYTES_MAX: usize = 512;
/// The `User-Agent` header of HTTP health checks.
const USER_AGENT: &str = concat!("rnacos-check/", env!("CARGO_PKG_VERSION"));

/// Runs health checks of instances, at the addresses that the [`AddressGuard`] allows.
#[derive(Clone, Debug)]
pub struct Prober {
    /// Decides which addresses may be contacted.
    pub guard: AddressGuard,
    /// Timeout for resolving a name, and separately for connecting.
    pub connect_timeout: Duration,
    /// Timeout for the request and its response.
    pub response_timeout: Duration,
    /// Limits concurrent name lookups ([`LOOKUPS_MAX`]).
    pub(super) lookups: Arc<Semaphore>,
}

impl Prober {
    /// Creates a prober with the same timeouts as Nacos.
    pub fn new(guard: AddressGuard) -> Prober {
        Prober {
            guard,
            connect_timeout: CONNECT_TIMEOUT,
            response_timeout: RESPONSE_TIMEOUT,
            lookups: Arc::new(Semaphore::new(LOOKUPS_MAX)),
        }
    }

    /// Runs one health check of an instance.
    ///
    /// # Cancel safety
    /// Dropping the future closes the connection; the check then has no result.
    pub(super) async fn check(&self, probe: &Probe) -> ProbeResult {
        // A failed lookup would mark an instance as unhealthy that may not be checked at all.
        if !self.guard.allows_port(probe.port) {
            return ProbeResult::Forbidden;
        }

        let (_, endpoint) = &probe.instance;
        let host = endpoint.ip.trim_start_matches('[').trim_end_matches(']');
        let address = match host.parse::<IpAddr>() {
            Ok(address) => SocketAddr::new(address, probe.port),
            Err(_) => match self.resolve(host, probe.port).await {
                Ok(address) => address,
                Err(found) => return found,
            },
        };
        if !self.guard.allows_address(address.ip(), address.port()) {
            return ProbeResult::Forbidden;
        }
        let started = clock::now();
        let found = match &*probe.checker {
            Checker::Tcp => self.connect(address).await.map(drop),
            Checker::Http(check) => match self.connect(address).await {
                Ok(stream) => self.run_http_check(stream, &endpoint.ip, probe.port, check).await,
                Err(found) => Err(found),
            },
            Checker::None | Checker::Mysql => Err(ProbeResult::Forbidden),
        };
        match found {
            Ok(()) => ProbeResult::Healthy {
                took_ms: u64::try_from((clock::now() - started).as_millis()).unwrap_or(u64::MAX),
            },
            Err(found) => found,
        }
    }

    /// Resolves a name to its first address. The caller passes this same address to the guard and to `connect`. If the
    /// name were resolved again in between, a different address could bypass the guard.
    async fn resolve(&self, host: &str, port: u16) -> Result<SocketAddr, ProbeResult> {
        let room = Arc::clone(&self.lookups).acquire_owned();
        let Ok(Ok(room)) = timeout(self.connect_timeout, room).await else {
            return Err(ProbeResult::Skipped);
        };
        let host = host.to_owned();
        let looking = crate::blocking::spawn_blocking(move || {
            let address = (host.as_str(), port).to_socket_addrs().ok()?.next();
            drop(room);
            address
        });
        match timeout(self.connect_timeout, looking).await {
            Ok(Ok(Some(address))) => Ok(address),
            _ => Err(ProbeResult::TransientFailure(CheckFailure::UnknownHost)),
        }
    }

    async fn connect(&self, address: SocketAddr) -> Result<TcpStream, ProbeResult> {
        match timeout(self.connect_timeout, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => Ok(stream),
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                Err(ProbeResult::DefiniteFailure(CheckFailure::Refused))
            }
            Ok(Err(_)) | Err(_) => Err(ProbeResult::TransientFailure(CheckFailure::NoConnection)),
        }
    }

    async fn run_http_check(
        &self,
        mut stream: TcpStream,
        host: &str,
        port: u16,
        check: &HttpCheck,
    ) -> Result<(), ProbeResult> {
        let exchange = async {
            stream
                .write_all(build_http_request(host, port, check).as_bytes())
                .await
                .ok()?;
            read_http_status(&mut stream).await
        };
        match timeout(self.response_timeout, exchange).await {
            Ok(Some(status)) if status == check.expected => Ok(()),
            // The instance is reachable but busy or redirects. Nacos marks it unhealthy only after several such
            // responses, but immediately after any other unexpected status.
            Ok(Some(status @ (301 | 302 | 303 | 307 | 308 | 503))) => {
                Err(ProbeResult::TransientFailure(CheckFailure::Status(status)))
            }
            Ok(Some(status)) => Err(ProbeResult::DefiniteFailure(CheckFailure::Status(status))),
            Ok(None) | Err(_) => Err(ProbeResult::TransientFailure(CheckFailure::NoResponse)),
        }
    }
}

fn build_http_request(host: &str, port: u16, check: &HttpCheck) -> String {
    let host = if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]")
    } else {
        host.to_owned()
    };
    let mut head = format!(
        "GET {} HTTP/1.1\r\nhost: {host}:{port}\r\nuser-agent: {USER_AGENT}\r\naccept: */*\r\nconnection: close\r\n",
        check.path
    );
    for (name, value) in &check.headers {
        for part in [name, ": ", value, "\r\n"] {
            head.push_str(part);
        }
    }
    head.push_str("\r\n");
    head
}

/// Reads the status of an HTTP response; `None` if the response is not HTTP.
async fn read_http_status(stream: &mut TcpStream) -> Option<u16> {
    let mut response = [0; RESPONSE_BYTES_MAX];
    let mut read = 0;
    while let Some(rest) = response.get_mut(read..).filter(|rest| !rest.is_empty()) {
        let count = stream.read(rest).await.ok().filter(|count| *count > 0)?;
        read += count;
        let so_far = response.get(..read)?;
        if let Some(end) = so_far.iter().position(|byte| *byte == b'\n') {
            return parse_status(so_far.get(..end)?);
        }
    }
    None
}

/// Parses a line such as `HTTP/1.1 200 OK`.
fn parse_status(line: &[u8]) -> Option<u16> {
    let line = std::str::from_utf8(line).ok()?.trim_end_matches('\r');
    let rest = line.strip_prefix("HTTP/1.")?.get(1..)?.strip_prefix(' ')?;
    let code = rest.split(' ').next()?;
    code.parse().ok().filter(|code| (100..1_000).contains(code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_lines_are_parsed() {
        for (line, status) in [
            ("HTTP/1.1 200 OK\r", Some(200)),
            ("HTTP/1.0 503", Some(503)),
            ("HTTP/1.1 200", Some(200)),
            ("HTTP/2 200", None),
            ("HTTP/1.1200 OK", None),
            ("HTTP/1.1  200", None),
            ("HTTP/1.1 99999", None),
            ("HTTP/1.\u{e9} 200", None),
            ("SSH-2.0-OpenSSH", None),
            ("", None),
        ] {
            assert_eq!(parse_status(line.as_bytes()), status, "{line:?}");
        }
        assert_eq!(parse_status(b"HTTP/1.1 \xff"), None);
    }

    #[tokio::test]
    async fn name_is_not_looked_up_for_a_forbidden_port() {
        use domain::model::{Endpoint, NamespaceId, ServiceKey};

        let prober = Prober::new(AddressGuard::new(Vec::new(), vec![443..=443]));
        // Any lookup now ends as skipped.
        prober.lookups.close();
        let service = ServiceKey::new(&NamespaceId::new("public"), "DEFAULT_GROUP", "shop");
        let probe = |port| Probe {
            instance: (service.clone(), Endpoint::new("shop.invalid", port, "DEFAULT")),
            port,
            checker: Arc::new(Checker::Tcp),
            number: 1,
        };

        assert_eq!(prober.check(&probe(443)).await, ProbeResult::Skipped);
        assert_eq!(prober.check(&probe(80)).await, ProbeResult::Forbidden);
    }

    #[test]
    fn probe_sends_exactly_one_request() {
        let check = HttpCheck {
            path: "/up?a=1".into(),
            headers: vec![("x-a".into(), "b c".into())],
            expected: 200,
        };
        let head = build_http_request("::1", 80, &check);
        assert!(
            head.starts_with("GET /up?a=1 HTTP/1.1\r\nhost: [::1]:80\r\n"),
            "{head}"
        );
        assert!(head.ends_with("\r\nx-a: b c\r\n\r\n"), "{head}");
        assert_eq!(head.matches("\r\n\r\n").count(), 1);
    }
}
