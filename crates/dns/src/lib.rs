//! The DNS port, for UDP and TCP. [`engine::dns_zone`] parses queries and encodes responses, and `service::dns` resolves
//! the names.
//!
//! The port stays closed while the node is starting and has no data, so that resolvers fail over to another node
//! without waiting.

mod tcp;
mod udp;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, UdpSocket};
use tokio::time::sleep;

use domain::model::address;
use domain::naming::Host;
use engine::dns_zone::{Lookup, ResponseBuffers, Transport, Zone};
use engine::metrics::{self, DnsOutcome};
use engine::shutdown::Shutdown;
use rnacos_service::Services;
use rnacos_service::base::failure_log::FailureLog;

/// Delay after a socket error that may persist, such as running out of file descriptors or memory.
const SOCKET_ERROR_DELAY: Duration = Duration::from_millis(10);

/// Retry interval for a port that is in use.
const BIND_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The DNS port, before its sockets are opened.
#[derive(Debug)]
pub struct DnsServer {
    address: SocketAddr,
    zone: Zone,
    counters: Arc<metrics::DnsMetrics>,
}

/// State shared by the tasks of the DNS port.
#[derive(Debug)]
struct DnsResponder {
    zone: Zone,
    counters: Arc<metrics::DnsMetrics>,
    services: Arc<Services>,
}

impl DnsServer {
    /// Checks that the port can be opened. `node_address` is the `host:port` at which other nodes reach this one.
    ///
    /// # Errors
    /// The port is in use, or binding it is not permitted.
    pub async fn check_bindable(settings: &settings::Dns, node_address: &str) -> io::Result<DnsServer> {
        drop(bind(settings.address).await?);
        let own = settings.address.ip();
        let known = Host::parse(address::split_host_port(node_address).0).filter(|_| own.is_unspecified());
        Ok(DnsServer {
            address: settings.address,
            zone: Zone::new(
                &settings.suffix,
                settings.ttl_s,
                known.unwrap_or(Host::Address(own)),
            ),
            counters: Arc::default(),
        })
    }

    /// Metrics counters of the DNS server.
    pub fn counters(&self) -> Arc<metrics::DnsMetrics> {
        Arc::clone(&self.counters)
    }

    /// Opens the port once the node has data, and serves queries until `stopping` is triggered.
    pub fn serve(self, services: &Arc<Services>, stopping: &Shutdown) {
        let DnsServer {
            address,
            zone,
            counters,
        } = self;
        let services = Arc::clone(services);
        let tasks = stopping.clone();
        stopping.spawn_until_shutdown(async move {
            while services
                .cluster
                .readiness
                .wait_until_state_readable()
                .await
                .is_err()
            {}
            let failures = FailureLog::new("opening the DNS port");
            let (socket, listener) = loop {
                match failures.record_result(bind(address).await) {
                    Some(sockets) => break sockets,
                    None => sleep(BIND_RETRY_INTERVAL).await,
                }
            };
            let answerer = Arc::new(DnsResponder {
                zone,
                counters,
                services,
            });
            tasks.spawn_until_shutdown(udp::serve(socket, Arc::clone(&answerer)));
            tasks.spawn_until_shutdown(tcp::serve(listener, answerer, tasks.clone()));
        });
    }
}

async fn bind(address: SocketAddr) -> io::Result<(UdpSocket, TcpListener)> {
    Ok((UdpSocket::bind(address).await?, TcpListener::bind(address).await?))
}

impl DnsResponder {
    fn is_node_overloaded(&self) -> bool {
        self.services.clients.admission.is_overloaded()
    }

    fn build_response(
        &self,
        message: &[u8],
        requester: IpAddr,
        transport: Transport<'_>,
        scratch: &mut ResponseBuffers,
    ) -> DnsOutcome {
        let dns = self.services.naming.dns.as_ref();
        let look_up = |name: &str| dns.map_or(Lookup::Unavailable, |dns| dns.look_up(name));
        self.zone.answer(message, requester, transport, scratch, look_up)
    }
}
