//! A member of a simulated cluster. Besides HTTP, it serves SDKs and its peers over in-memory connections, so the
//! registry is replicated, lag is detected and reads are relayed by the real code. Only Raft is replaced.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::future::LocalBoxFuture;
use raft::{Configuration, NodeId};
use storage::{ClusterId, DataDir, OpenedStorage};
use tokio::io::DuplexStream;

use crate::grpc::Gateway;
use crate::server::membership::peer_connections::PeerConnections;
use crate::server::start::observers::Observers;
use crate::server::start::ports::Ports;
use crate::server::start::wiring::{ServiceBuildContext, build_services};
use crate::server::{Tuning, start};
use crate::service::Services;
use crate::service::base::readiness::OwnState;
use domain::state::{Reader, State};
use engine::consensus::simulation::{LogRequests, SimulatedLog, SimulatedLogParams};
use engine::listener::{ConnectionStreamKind, Limits, ListenerState};
use engine::shutdown::Shutdown;
use settings::{Exposure, Settings};

/// What a member keeps while it is stopped. The database stays open, because the simulated log is not stored in it.
pub struct MemberStorage {
    settings: Settings,
    members: Configuration,
    opened: OpenedStorage,
    reader: Arc<Reader>,
}

/// A running member.
pub struct SimulatedMember {
    /// The services of the node.
    pub services: Arc<Services>,
    /// The log.
    pub log: SimulatedLog,
    storage: MemberStorage,
    address: SocketAddr,
    grpc_port: Arc<ListenerState>,
    stopping: Shutdown,
}

impl MemberStorage {
    /// Initializes the data directory of one of the `members`, and returns it with its empty state machine.
    pub fn create(
        mut settings: Settings,
        cluster_id: ClusterId,
        members: Configuration,
    ) -> LocalBoxFuture<'static, anyhow::Result<(MemberStorage, State)>> {
        Box::pin(async move {
            let id = NodeId(settings.cluster.node_id);
            let member = members.members.get(&id).context("the node is not a member")?;
            settings.cluster.node_address = member.address.clone();
            settings.set_exposure(Exposure::BySetting);

            let mut dir = DataDir::open(settings.storage.dir.clone())?;
            dir.begin_init(id, member.incarnation, Some(cluster_id))?;
            dir.finish_init(cluster_id, None)?;
            let level = Tuning::default().feature_level;
            let (opened, state, reader) = start::data_dir::load(dir, &settings, level).await?;
            let storage = MemberStorage {
                settings,
                members,
                opened,
                reader,
            };
            Ok((storage, state))
        })
    }
}

impl SimulatedMember {
    /// Starts the member. The caller must serve its requests to the log.
    pub fn start(
        storage: MemberStorage,
        state: State,
    ) -> LocalBoxFuture<'static, anyhow::Result<(SimulatedMember, LogRequests)>> {
        Box::pin(async move {
            let tuning = Tuning::default();
            let stopping = Shutdown::new();
            let MemberStorage { opened, reader, .. } = &storage;
            let mut settings = storage.settings.clone();
            let (ports, _listener) = Ports::open(&mut settings).await?;
            let token = settings.cluster.token_for_node();
            let connections = PeerConnections::new(&settings, token, opened, &tuning, &stopping)?;
            let observers = Observers::open(opened.identity.id, &settings, reader, &ports.capacity).await?;
            let peer_server = connections.connect(&observers.discovery);
            connections.transport.set_members(&storage.members);

            let (log, handle, requests) = SimulatedLog::attach(SimulatedLogParams {
                identity: opened.identity,
                members: storage.members.clone(),
                state,
                metrics: opened.writer.metrics(),
                on_change: observers.on_change(),
            });
            connections.peers.attach_raft_node(
                handle.clone(),
                SimulatedLog::inbox(),
                Arc::clone(reader),
                connections.has_token(),
                settings.access.clone(),
            );
            observers.start(&handle, &stopping);

            let context = ServiceBuildContext {
                settings: &settings,
                tuning: &tuning,
                ports: &ports,
                connections: &connections,
                observers: &observers,
                reader,
                handle: &handle,
                own_state: Some(OwnState {
                    committed: log.applied(),
                    is_switched_on: false,
                }),
                writer: opened.writer.metrics(),
                stopping: &stopping,
            };
            let authenticator =
                start::external_auth::create_authenticator(&settings.access.external_auth, None).await?;
            let services = build_services(&context, authenticator);
            connections.peers.attach_services(&services);
            start_tasks(&services, &stopping);

            let address = settings.cluster.node_address.parse()?;
            let grpc_port = ListenerState::new(
                Some(peer_server),
                Gateway::new(Arc::clone(&services), false, stopping.clone()),
                Limits::default(),
                address,
                Arc::clone(&services.operation.metrics.grpc),
                &stopping,
                &stopping,
            );
            let member = SimulatedMember {
                services,
                log,
                storage,
                address,
                grpc_port: Arc::new(grpc_port),
                stopping,
            };
            Ok((member, requests))
        })
    }

    /// Stops the tasks of the member without handing anything over, and returns the arguments of its next start.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn stop(self) -> anyhow::Result<(MemberStorage, State)> {
        self.stopping.begin();
        let mut storage = self.storage;
        storage.opened.identity.boot.0 += 1;
        let mut state = self.log.into_state();
        state.reload()?;
        Ok((storage, state))
    }

    /// Opens a connection to the HTTP port.
    pub fn connect_http(&self) -> DuplexStream {
        crate::http::connect_in_memory(Arc::clone(&self.services), self.stopping.clone())
    }

    /// Opens a connection to the gRPC port, for an SDK or a peer.
    pub fn connect_grpc(&self, remote: SocketAddr) -> DuplexStream {
        let (client, socket) = tokio::io::duplex(1 << 16);
        self.grpc_port
            .spawn_connection(remote, self.address, ConnectionStreamKind::Memory(socket));
        client
    }
}

/// Starts the tasks that affect what applications receive.
fn start_tasks(services: &Services, stopping: &Shutdown) {
    let cluster = Arc::clone(&services.cluster);
    stopping.spawn_until_shutdown(async move { cluster.catch_up_after_start().await });
    let cluster = Arc::clone(&services.cluster);
    stopping.spawn_until_shutdown(async move { cluster.compare_states().await });
    let resolver = Arc::clone(&services.configs.releases.resolver);
    stopping.spawn_until_shutdown(async move { resolver.notify_after_access_changes().await });
    let early_closes = Arc::clone(&services.naming.early_closes);
    stopping.spawn_until_shutdown(async move { early_closes.run().await });
}
