//! The DNS port, for UDP and TCP. [`engine::zone`] reads questions and writes answers, and `service::dns` knows the names.
//!
//! The port answers from the moment that it is opened. While the node reads its data folder, askers get `SERVFAIL`, and
//! turn to another node without waiting.

mod tcp;
mod udp;

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::net::{TcpListener, UdpSocket};

use crate::service::Services;
use domain::model::address;
use domain::naming::Host;
use engine::metrics::{self, DnsOutcome};
use engine::settings;
use engine::shutdown::Shutdown;
use engine::zone::{Lookup, Scratch, Transport, Zone};

/// Pause after an error of a socket that may last, such as a lack of files or memory.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// The open port. It is closed when this is dropped.
#[derive(Debug)]
pub(crate) struct DnsPort {
    answerer: Arc<Answerer>,
    tasks: Shutdown,
}

/// What the tasks of the port share.
#[derive(Debug)]
struct Answerer {
    zone: Zone,
    counters: Arc<metrics::Dns>,
    /// Set when the node has started.
    services: OnceLock<Arc<Services>>,
}

impl DnsPort {
    /// Opens the port and begins to answer. `node_address` is the `host:port` at which other nodes reach this one.
    ///
    /// # Errors
    /// The port is in use or not allowed.
    pub(crate) async fn open(settings: &settings::Dns, node_address: &str) -> io::Result<DnsPort> {
        let socket = UdpSocket::bind(settings.address).await?;
        let listener = TcpListener::bind(settings.address).await?;
        let own = settings.address.ip();
        let known = Host::parse(address::split(node_address).0).filter(|_| own.is_unspecified());
        let answerer = Arc::new(Answerer {
            zone: Zone::new(
                &settings.suffix,
                settings.ttl_s,
                known.unwrap_or(Host::Address(own)),
            ),
            counters: Arc::default(),
            services: OnceLock::new(),
        });
        let tasks = Shutdown::new();
        tasks.spawn_while_running(udp::serve(socket, Arc::clone(&answerer)));
        tasks.spawn_while_running(tcp::serve(listener, Arc::clone(&answerer), tasks.clone()));
        Ok(DnsPort { answerer, tasks })
    }

    /// Counters of the port.
    pub(crate) fn counters(&self) -> Arc<metrics::Dns> {
        Arc::clone(&self.answerer.counters)
    }

    /// Answers from the registry until `stopping` begins. The port is free when its tasks have ended.
    pub(crate) fn serve(self, services: &Arc<Services>, stopping: &Shutdown) {
        self.answerer.services.get_or_init(|| Arc::clone(services));
        let begun = stopping.begun();
        drop(stopping.spawn(async move {
            begun.await;
            self.tasks.begin();
            // The caller has a time limit of its own.
            self.tasks.drained(Duration::MAX).await
        }));
    }
}

impl Drop for DnsPort {
    fn drop(&mut self) {
        self.tasks.begin();
    }
}

impl Answerer {
    fn has_pressure(&self) -> bool {
        let services = self.services.get();
        services.is_some_and(|services| services.clients.admission.has_pressure())
    }

    fn answer(
        &self,
        message: &[u8],
        asker: IpAddr,
        transport: Transport<'_>,
        scratch: &mut Scratch,
    ) -> DnsOutcome {
        let dns = self
            .services
            .get()
            .and_then(|services| services.naming.dns.as_ref());
        let look_up = |name: &str| dns.map_or(Lookup::Unavailable, |dns| dns.look_up(name));
        self.zone.answer(message, asker, transport, scratch, look_up)
    }
}
