//! Starts and stops the server. Each component starts after its dependencies, and they stop in reverse order. Only this
//! module knows all the others.

mod start;

mod membership;

mod tasks;

#[cfg(any(debug_assertions, feature = "simulation"))]
#[doc(hidden)]
pub mod simulation;

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use anyhow::Context;
use futures_util::future::BoxFuture;
use raft::Boot;
use storage::{OpenedStorage, Verifier, WriterMetrics};
use tokio::sync::watch;

use self::membership::peer_connections::PeerConnections;
use self::membership::removal_detection::Removal;
use self::start::external_auth::create_authenticator;
use self::start::initialization::InitializedNode;
use self::start::observers::Observers;
#[doc(hidden)]
pub use self::start::tuning::Tuning;
use self::start::wiring::ServiceBuildContext;
use crate::grpc::Gateway;
use crate::http::Assets;
use crate::service::Services;
use crate::service::base::readiness::Readiness;
use domain::state::{Reader, State};
use engine::clock;
use engine::cluster::PeerServer;
use engine::consensus::{Handle, Node, NodeParams};
use engine::discovery::Discovery;
use engine::listener::Listener;
use engine::shutdown::Shutdown;
use settings::Settings;

/// How long a stopping leader waits for the new leader to be elected after a leadership transfer.
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// How long [`Server::prepared`] waits for the initial setup of a new cluster.
const INITIAL_SETUP_TIMEOUT: Duration = Duration::from_secs(60);

/// A running server.
#[derive(Debug)]
pub struct Server {
    http_address: SocketAddr,
    grpc_address: SocketAddr,
    handle: Handle,
    settings: Settings,
    verifier: Verifier,
    reader: Weak<Reader>,
    readiness: Arc<Readiness>,
    /// Highest feature level that this node allows.
    feature_level: u32,
    is_repair_due: watch::Receiver<bool>,
    stale_data_dir: watch::Receiver<Option<Boot>>,
    removed: watch::Receiver<Option<Removal>>,
    /// Shutdown signal for client connections, which are closed first.
    clients: Shutdown,
    /// Shutdown signal for the Raft core, its threads and background tasks.
    node: Shutdown,
    /// Shutdown signal for peer connections. They are closed last, so that leadership can be transferred and
    /// acknowledgements can be sent.
    network: Shutdown,
    discovery: Arc<Discovery>,
    gateway: Weak<Gateway>,
}

impl Server {
    /// Starts a server: opens its ports, creates or opens the data directory, starts the raft core, and begins serving.
    ///
    /// # Errors
    /// Any problem that prevents the server from working, with a message that says what to do. All components started
    /// so far are stopped.
    ///
    /// # Cancel safety
    /// If the future is dropped, the next start finishes initializing the data directory.
    pub async fn start(settings: crate::settings::Settings) -> anyhow::Result<Server> {
        Server::start_boxed(settings.0, Tuning::default()).await
    }

    /// Address of the HTTP port.
    pub fn http_address(&self) -> SocketAddr {
        self.http_address
    }

    /// Address of the gRPC port, used by SDKs and by other nodes.
    pub fn grpc_address(&self) -> SocketAddr {
        self.grpc_address
    }

    /// Stops the server: a leader transfers leadership, pending requests complete, then the raft core and the peer
    /// connections shut down. Returns false if any of this timed out.
    ///
    /// The service manager is notified, and kills the process if it does not exit by itself.
    pub async fn stop(self) -> bool {
        start::systemd_notify::notify_stopping();
        self.shut_down_components().await
    }
}

/// For the `rnacos` binary, the tests and the benchmarks. These methods are not part of the library API.
#[doc(hidden)]
impl Server {
    /// Like [`Server::start`], with the internal settings type and custom limits.
    ///
    /// # Errors
    /// The same as [`Server::start`]; also fails if the limits contradict each other.
    pub async fn start_tuned(settings: Settings, tuning: Tuning) -> anyhow::Result<Server> {
        Server::start_boxed(settings, tuning).await
    }

    /// The body of an `async fn` is compiled in every crate that awaits it. A trait object is compiled only here.
    fn start_boxed(settings: Settings, tuning: Tuning) -> BoxFuture<'static, anyhow::Result<Server>> {
        let assets = Assets {
            console: assets::CONSOLE,
            console_hash: assets::CONSOLE_HASH,
            openapi: assets::OPENAPI,
        };
        assets.install();
        Box::pin(Server::start_components(settings, tuning))
    }

    async fn start_components(settings: Settings, tuning: Tuning) -> anyhow::Result<Server> {
        if !settings.network.param_check {
            domain::model::validate::allow_any_characters();
        }
        let proxy = settings.operation.proxy();
        let authenticator = create_authenticator(&settings.access.external_auth, proxy).await?;
        let level = tuning.feature_level;
        let InitializedNode {
            settings,
            ports,
            listener,
            token,
            dir,
        } = start::initialization::initialize(&settings, level).await?;
        let (opened, state, reader) = ports
            .serve_probes_during(start::data_dir::load(dir, &settings, level))
            .await?;
        let identity = opened.identity;
        let own_state = start::stored_state::find_own_state(&opened, &reader, &settings);
        let own_state = ports.serve_probes_during(own_state).await?;
        start::exposure::check_stored_state(&settings, &opened, own_state).await?;

        let clients = Shutdown::new();
        let node = Shutdown::new();
        let network = Shutdown::new();
        let connections = PeerConnections::new(&settings, token, &opened, &tuning, &network)?;
        connections.load_quarantined_logs().await;
        let observers = Observers::open(identity.id, &settings, &reader, &ports.capacity);
        let observers = ports.serve_probes_during(observers).await?;
        let server = connections.connect(&observers.discovery);

        let core = build_consensus_dependencies(opened, state, &connections, &observers, &tuning, &node);
        let (handle, writer) = start_consensus(core, &connections, &reader, &node, &settings.access)?;
        let removed = tasks::cluster_tasks::start(&settings, &connections, &handle, &reader, &node);
        observers.start(&handle, &node);

        let foundation = ServiceBuildContext {
            settings: &settings,
            tuning: &tuning,
            ports: &ports,
            connections: &connections,
            observers: &observers,
            reader: &reader,
            handle: &handle,
            own_state,
            writer,
            stopping: &clients,
        };
        let services = start::wiring::build_services(&foundation, authenticator);
        let gateway = serve_grpc(&services, &foundation, listener, server, &network);
        let starting = start::wiring::start_service_tasks(&services, &foundation);
        let is_repair_due = ports.serve_probes_during(starting).await?;
        let http_address = ports.http_address;
        let grpc_address = ports.grpc_address;
        tasks::local_commands::store_listen_addresses(&settings, &ports).await;
        ports.serve(&services, &clients);
        tracing::info!(http = %http_address, grpc = %grpc_address, node = identity.id.0, boot = identity.boot.0, "serving");
        start::systemd_notify::notify_ready();
        Ok(Server {
            http_address,
            grpc_address,
            handle,
            feature_level: settings.cluster.feature_level_max.unwrap_or(level).min(level),
            settings,
            verifier: reader.table_verifier().clone(),
            reader: Arc::downgrade(&reader),
            readiness: Arc::clone(&services.cluster.readiness),
            is_repair_due,
            stale_data_dir: connections.peers.watch_stale_data_dir(),
            removed,
            clients,
            node,
            network,
            discovery: observers.discovery,
            gateway: Arc::downgrade(&gateway),
        })
    }

    /// The gRPC gateway, for a benchmark that connects SDKs without sockets.
    pub fn gateway(&self) -> Option<Arc<Gateway>> {
        self.gateway.upgrade()
    }

    /// Returns a handle to the Raft core.
    pub fn consensus(&self) -> &Handle {
        &self.handle
    }

    /// The replicated state; `None` once the node has stopped.
    pub fn replicated_state(&self) -> Option<Arc<Reader>> {
        self.reader.upgrade()
    }

    /// Completes when a new cluster has finished its initial setup: it has reached the feature level of this node, and
    /// the configured first administrator exists.
    ///
    /// # Errors
    /// The setup took more than a minute.
    pub async fn prepared(&self) -> anyhow::Result<()> {
        let is_prepared = |reader: Arc<Reader>| {
            let directory = reader.access_directory();
            let has_logins = directory.has_administrator() && directory.generated_signing_secret().is_some();
            let needs_logins = self.settings.access.first_administrator.is_some();
            reader.feature_level() >= self.feature_level && (has_logins || !needs_logins)
        };
        let until = clock::now() + INITIAL_SETUP_TIMEOUT;
        while !self.reader.upgrade().is_some_and(is_prepared) {
            anyhow::ensure!(
                clock::now() < until,
                "the server did not become ready within one minute: see its log"
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    /// Completes when the server can no longer work. Returns the reason and what to do about it.
    pub async fn failed(&self) -> String {
        let mut removed = self.removed.clone();
        let mut status = self.handle.status_changes();
        tokio::select! {
            Ok(removal) = removed.wait_for(Option::is_some) => match &*removal {
                Some(removal) => removal.to_string(),
                None => String::new(),
            },
            message = start::exposure::wait_until_switch_is_lost(&self.settings, &self.readiness, &self.reader) => message,
            // The Raft event loop has ended without reporting a failure. Nothing else would end the process
            // in this case.
            status = status.wait_for(|status| status.failure.is_some()) => match status {
                Ok(status) => status.failure.clone().unwrap_or_default(),
                Err(_) => "the Raft core has stopped".to_owned(),
            },
        }
    }

    /// Completes when other members have seen a later boot (process start) of this data directory, which means that
    /// this process runs on a stale copy of the directory. Returns that boot number, for [`Server::become_suspect`].
    pub async fn is_old_copy(&self) -> Boot {
        let mut seen = self.stale_data_dir.clone();
        match seen.wait_for(Option::is_some).await.map(|seen| *seen) {
            Ok(Some(boot)) => boot,
            _ => std::future::pending().await,
        }
    }

    /// Stops the server and records in the data directory that this node may have lost acknowledged data.
    /// After the next start it does not count towards any majority until a leader has updated it. A restart
    /// is needed because another process has used this boot number, so the state machine would treat new
    /// operations as duplicates.
    ///
    /// # Errors
    /// The directory cannot be written. Other nodes still reject this node as long as they remember its later boot.
    pub async fn become_suspect(self, seen: Boot) -> anyhow::Result<()> {
        let settings = self.settings.clone();
        self.shut_down_components().await;
        let dir = start::data_dir::reacquire_lock(&settings).await?;
        Ok(run_blocking(move || dir.mark_as_stale_copy(seen)).await??)
    }

    /// Completes when this member has a corrupt table and the cluster can tolerate its absence, for [`Server::repair`].
    pub async fn is_due_for_repair(&self) {
        if self
            .is_repair_due
            .clone()
            .wait_for(|is_due| *is_due)
            .await
            .is_err()
        {
            std::future::pending().await
        }
    }

    /// Whether the failure reported by [`Server::failed`] was caused by a corrupt table that can be restored from other
    /// voters.
    pub async fn can_be_repaired(&self) -> bool {
        let status = self.handle.status();
        let verifier = self.verifier.clone();
        if status.failure.is_none() {
            return false;
        }
        // Verify the tables even if this node is the only voter, so that its log output names the corrupt file.
        let is_damaged = run_blocking(move || !verifier.verify_now().corruption_messages().is_empty()).await;
        is_damaged.unwrap_or(false)
            && status
                .raft
                .configuration
                .voters
                .iter()
                .any(|id| *id != status.identity.id)
    }

    /// Stops the server and quarantines its corrupt database. The data is restored after the next start.
    ///
    /// # Errors
    /// The directory cannot be opened.
    pub async fn repair(self) -> anyhow::Result<()> {
        tracing::warn!("this node has a corrupt database table; restarting to repair it");
        let settings = self.settings.clone();
        self.shut_down_components().await;
        start::data_dir::open(start::data_dir::reacquire_lock(&settings).await?, &settings, true)
            .await
            .map(drop)
    }

    async fn shut_down_components(self) -> bool {
        let Server {
            handle,
            clients,
            node,
            network,
            discovery,
            settings,
            ..
        } = self;
        let shutdown_timeout = settings.operation.shutdown_timeout;
        let status = handle.status();
        if status.leads() && status.raft.configuration.voters.len() > 1 && status.failure.is_none() {
            match handle
                .transfer(None, clock::now() + LEADER_TRANSFER_TIMEOUT)
                .await
            {
                Ok(()) => tracing::info!("transferred leadership"),
                Err(refusal) => {
                    tracing::warn!(%refusal, "failed to transfer leadership; the other nodes will elect a leader")
                }
            }
        }
        discovery.begin_stop();
        clients.begin();
        let answered = clients.wait_for_tasks(shutdown_timeout).await;
        node.begin();
        let stopped = node.wait_for_tasks(shutdown_timeout).await;
        let closing = engine::blocking::spawn_blocking(move || discovery.close());
        if !matches!(tokio::time::timeout(shutdown_timeout, closing).await, Ok(Ok(()))) {
            tracing::warn!(
                "the most recently registered instances may not have been saved to disk; clients will \
                 register them again"
            );
        }
        network.begin();
        let hung_up = network.wait_for_tasks(shutdown_timeout).await;
        if !(answered && stopped && hung_up) {
            tracing::warn!(
                client_tasks = clients.running_task_count(),
                node_tasks = node.running_task_count(),
                connection_tasks = network.running_task_count(),
                "graceful shutdown timed out while waiting for {}",
                match (answered, stopped) {
                    (false, _) => "client requests or background jobs",
                    (true, false) => "the Raft log or the service registry",
                    (true, true) => "gRPC connections",
                }
            );
        }
        answered && stopped && hung_up
    }
}

/// Starts the raft core and attaches it to the peer server. Returns its handle and the metrics of the log writer.
fn start_consensus(
    parts: NodeParams,
    connections: &PeerConnections,
    reader: &Arc<Reader>,
    node: &Shutdown,
    access: &settings::Access,
) -> anyhow::Result<(Handle, Arc<WriterMetrics>)> {
    let (core, handle, inbox) = Node::start(parts)?;
    let writer = core.log_metrics();
    let peers = &connections.peers;
    peers.attach_raft_node(
        handle.clone(),
        inbox,
        reader.clone(),
        connections.has_token(),
        access.clone(),
    );
    drop(node.spawn(engine::priority_tasks::run_with_priority(Box::pin(core.run()))));
    Ok((handle, writer))
}

/// Makes the services available to peers and clients on the gRPC port.
fn serve_grpc(
    services: &Arc<Services>,
    from: &ServiceBuildContext<'_>,
    listener: Listener,
    server: Arc<PeerServer>,
    network: &Shutdown,
) -> Arc<Gateway> {
    from.connections.peers.attach_services(services);
    let gateway = Gateway::new(
        Arc::clone(services),
        from.settings.network.compress,
        from.stopping.clone(),
    );
    from.observers
        .disconnect_clients_on_registry_reset(Arc::clone(gateway.connections()));
    let counters = Arc::clone(&services.operation.metrics.grpc);
    from.ports.certificates.watch_for_changes(from.stopping);
    listener.serve(Some(server), gateway.clone(), counters, from.stopping, network);
    gateway
}

fn build_consensus_dependencies(
    opened: OpenedStorage,
    state: State,
    connections: &PeerConnections,
    observers: &Observers,
    tuning: &Tuning,
    node: &Shutdown,
) -> NodeParams {
    NodeParams {
        config: tuning.raft,
        identity: opened.identity,
        recovered: opened.recovered,
        seed: random_seed(),
        reader: opened.reader,
        writer: opened.writer,
        snapshots: opened.snapshots,
        state,
        transport: connections.consensus_transport(),
        compact_every_bytes: tuning.compact_every_bytes,
        on_change: observers.on_change(),
        shutdown: node.clone(),
    }
}

/// Runs blocking work, such as disk access, on a thread of its own.
async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> anyhow::Result<T> {
    engine::blocking::spawn_blocking(work)
        .await
        .context("a server thread panicked")
}

fn random_seed() -> u64 {
    use rand::RngExt as _;
    rand::rng().random()
}
