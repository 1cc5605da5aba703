//! The ports for clients and other nodes. They are opened first, so that a port in use is reported before anything is
//! changed on the disk.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use super::certificates::Certificates;
use crate::http::{HttpAcceptor, Port, StartupState};
use crate::service::Services;
use engine::capacity::Capacity;
use engine::listener::{BindError, Limits, Listener, maximize_backlog};
use engine::open_files::FileDescriptorBudget;
use engine::secret_keys::{self, KeyRing};
use engine::shutdown::Shutdown;
use engine::tls::Reloadable;
use rnacos_dns::DnsServer;
use settings::{Network, Settings};

/// The HTTP and DNS ports, and the state shared by all ports.
#[derive(Debug)]
pub(crate) struct Ports {
    http: HttpAcceptor,
    /// The separate port of the console.
    console: Option<HttpAcceptor>,
    pub(crate) dns: Option<DnsServer>,
    /// The status reported to probes until the server has started.
    pub(crate) startup: StartupState,
    pub(crate) http_address: SocketAddr,
    pub(crate) grpc_address: SocketAddr,
    pub(crate) certificates: Certificates,
    /// The encryption keys for secrets. Like the certificates, they are loaded before any port is opened.
    pub(crate) secret_keys: Arc<Reloadable<KeyRing>>,
    /// The limits derived from memory and the open file limit.
    pub(crate) capacity: Arc<Capacity>,
    files: Arc<FileDescriptorBudget>,
}

impl Ports {
    /// Opens all ports. The returned listener is that of the gRPC port. If the OS chooses that port, the settings are
    /// updated with the resulting address for other nodes.
    pub(crate) async fn open(settings: &mut Settings) -> anyhow::Result<(Ports, Listener)> {
        let http = bind_http(settings.network.http_address()).await?;
        let http_address = http.local_addr()?;
        let console = bind_console(&settings.network).await?;
        let certificates = Certificates::load(settings).await?;
        let secret_keys = load_secret_keys(settings).await?;
        let files = FileDescriptorBudget::for_process();
        let capacity = Arc::new(Capacity::new(
            settings.operation.memory_bytes,
            settings.network.grpc_connections_max,
            files.connections_per_protocol_max(),
        ));
        let limits = Limits {
            connections_max: settings.network.grpc_connections_max.min(Semaphore::MAX_PERMITS),
            ..Limits::default()
        };
        let listener = Listener::bind(settings.network.grpc_address(), limits)?
            .with_tls(certificates.grpc.clone())
            .with_file_descriptor_budget(Arc::clone(&files))
            .with_capacity(Arc::clone(&capacity));
        let grpc_address = listener.local_address();
        if let Some(host) = settings.cluster.node_address.strip_suffix(":0") {
            settings.cluster.node_address = format!("{host}:{}", grpc_address.port());
        }
        let ports = Ports {
            http: HttpAcceptor::new(http, Port::Main),
            console: console.map(|console| HttpAcceptor::new(console, Port::Console)),
            dns: open_dns(settings).await?,
            startup: StartupState::new(settings.network.context_path.clone()),
            http_address,
            grpc_address,
            certificates,
            secret_keys,
            capacity,
            files,
        };
        Ok((ports, listener))
    }

    /// Runs a startup step while serving probes. The step may report to them what it is waiting for.
    pub(crate) async fn serve_probes_during<T>(&self, step: impl Future<Output = T>) -> T {
        self.startup
            .set_status("this node is starting and loading its data directory");
        let startup = &self.startup;
        let tls = self.certificates.http.as_ref();
        let console = async {
            match &self.console {
                Some(console) => console.serve_probes(startup, tls).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            done = step => done,
            never = self.http.serve_probes(startup, tls) => match never {},
            never = console => match never {},
        }
    }

    /// Serves only probes: the node is alive, but not ready.
    pub(crate) async fn stay_in_maintenance(&self) -> std::convert::Infallible {
        let status =
            "this node is in maintenance mode: restart it without RNACOS_MAINTENANCE_NODES to serve clients";
        tracing::warn!("{status}");
        self.serve_probes_during(async {
            self.startup.set_status(status);
            std::future::pending().await
        })
        .await
    }

    /// Serves HTTP requests and DNS queries until `stopping` is triggered.
    pub(crate) fn serve(self, services: &Arc<Services>, stopping: &Shutdown) {
        self.startup.finish();
        if let Some(dns) = self.dns {
            dns.serve(services, stopping);
        }
        for entrance in self.console.into_iter().chain([self.http]) {
            let serving = crate::http::serve(
                entrance,
                self.certificates.http.clone(),
                Arc::clone(&self.files),
                Arc::clone(services),
                stopping.clone(),
            );
            drop(stopping.spawn(serving));
        }
    }
}

async fn bind_http(address: SocketAddr) -> anyhow::Result<TcpListener> {
    let listener = TcpListener::bind(address).await;
    let listener = listener.and_then(|listener| maximize_backlog(&listener).map(|()| listener));
    Ok(listener.map_err(|source| BindError {
        address,
        purpose: "HTTP port",
        hint: "stop the process that uses this port, or set RNACOS_HTTP_PORT".to_owned(),
        source,
    })?)
}

async fn open_dns(settings: &Settings) -> anyhow::Result<Option<DnsServer>> {
    let Some(dns) = &settings.dns else {
        return Ok(None);
    };
    let port = DnsServer::check_bindable(dns, &settings.cluster.node_address).await;
    Ok(Some(port.map_err(|source| BindError {
        address: dns.address,
        purpose: "DNS, over UDP and TCP",
        hint: "change RNACOS_DNS_PORT or RNACOS_DNS_HOST".to_owned(),
        source,
    })?))
}

/// Opens the port of the console. If the port is in use, this is only an error if it was set explicitly.
async fn bind_console(network: &Network) -> anyhow::Result<Option<TcpListener>> {
    let Some(address) = network.console else {
        return Ok(None);
    };
    match TcpListener::bind(address).await {
        Ok(listener) => Ok(Some(listener)),
        Err(source) if network.console_is_wanted => Err(BindError {
            address,
            purpose: "console",
            hint: "change RNACOS_HTTP_CONSOLE_PORT, or set it to 0 to disable this port".to_owned(),
            source,
        }
        .into()),
        Err(error) => {
            tracing::warn!(%address, %error, "failed to open the console port; the console is served on the HTTP port");
            Ok(None)
        }
    }
}

async fn load_secret_keys(settings: &Settings) -> anyhow::Result<Arc<Reloadable<KeyRing>>> {
    let file = settings.access.secrets_key_file.clone();
    let data_dir = settings.storage.dir.clone();
    let context = format!(
        "cannot use {} (RNACOS_SECRETS_KEY_FILE)",
        file.as_deref().unwrap_or_default()
    );
    let keys = crate::server::run_blocking(move || secret_keys::load(file.as_deref(), &data_dir)).await?;
    Ok(Arc::new(keys.context(context)?))
}
