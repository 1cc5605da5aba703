//! Connections between this node and the others: Raft messages, RPCs, and replication of ephemeral instances.

use std::path::PathBuf;
use std::sync::Arc;

use raft::NodeId;
use storage::OpenedStorage;

use super::peers::PeerHandler;
use super::{boot_numbers, feature_level};
use crate::server::{Tuning, random_seed};
use engine::cluster::{
    CallerKind, ClusterToken, Credentials, Identity, KnownBoots, Links, LocalIdentity, PeerServer, Transport,
};
use engine::consensus;
use engine::discovery::{Discovery, DiscoveryLinkService};
use engine::shutdown::Shutdown;
use settings::Settings;

/// Connections with the other nodes.
#[derive(Clone, Debug)]
pub(crate) struct PeerConnections {
    pub(crate) peers: Arc<PeerHandler>,
    pub(crate) transport: Transport,
    pub(crate) credentials: Credentials,
    local: LocalIdentity,
    /// The latest known boot number (the count of process starts) of each member.
    known_boots: KnownBoots,
    data_dir: PathBuf,
    network: Shutdown,
}

impl PeerConnections {
    /// Sets up the connections to other nodes. They close when the shutdown signal `network` is triggered.
    pub(crate) fn new(
        settings: &Settings,
        token: ClusterToken,
        opened: &OpenedStorage,
        tuning: &Tuning,
        network: &Shutdown,
    ) -> Result<PeerConnections, storage::StorageError> {
        let identity = &opened.identity;
        let local = LocalIdentity::new(Identity {
            cluster_id: Some(opened.cluster_id),
            node_id: identity.id,
            incarnation: identity.incarnation,
            boot: identity.boot,
            feature_level: feature_level::allowed_level(tuning.feature_level, &settings.cluster),
            address: settings.cluster.node_address.clone(),
            former_cluster_id: opened.former_cluster_id,
            process: random_seed(),
            has_backups: false,
        });
        let peers = PeerHandler::new(local.clone());
        let data_dir = settings.storage.dir.clone();
        let known_boots = boot_numbers::load_boot_numbers(&data_dir)?;
        let credentials = Credentials::new(token, CallerKind::Member, (*local.get()).clone());
        let credentials = credentials.with_known_boots(known_boots.clone());
        let transport = Transport::new(credentials.clone(), peers.clone(), network.clone());
        Ok(PeerConnections {
            peers,
            transport,
            credentials,
            local,
            known_boots,
            data_dir,
            network: network.clone(),
        })
    }

    /// Reads which log entries the quarantined logs in `aside/` contain, for `rnacos cluster status`.
    pub(crate) async fn load_quarantined_logs(&self) {
        let dir = self.data_dir.clone();
        let logs = crate::server::run_blocking(move || storage::recover::quarantined_logs(dir)).await;
        match logs.and_then(|logs| Ok(logs?)) {
            Ok(logs) => self.peers.set_quarantined_logs(logs),
            Err(error) => tracing::warn!(%error, "failed to list the quarantined logs in aside/"),
        }
    }

    /// Connects the service registry with the registries of other nodes. Returns the server that handles
    /// peers on the gRPC port.
    pub(crate) fn connect(&self, registry: &Arc<Discovery>) -> Arc<PeerServer> {
        let links = Links::new(
            &self.transport,
            DiscoveryLinkService::new(registry),
            self.network.clone(),
        );
        registry.attach_links(links.clone());
        let server = PeerServer::new(
            self.local.clone(),
            self.credentials.token.clone(),
            self.peers.clone(),
            Some(self.transport.clone()),
            self.network.clone(),
        );
        Arc::new(
            server
                .with_links(links)
                .with_known_boots(self.known_boots.clone()),
        )
    }

    /// Whether other nodes must authenticate with the cluster token.
    pub(crate) fn has_token(&self) -> bool {
        self.credentials.token.is_set()
    }

    /// Persists the latest known boot number (the count of process starts) of each member after each change. Runs until
    /// its task is stopped.
    pub(crate) fn persist_boot_numbers(&self) -> impl Future<Output = ()> + Send + 'static {
        boot_numbers::persist_on_change(self.known_boots.clone(), self.data_dir.clone())
    }

    /// Returns the peer transport as the trait object that the Raft event loop uses.
    pub(crate) fn consensus_transport(&self) -> Arc<dyn consensus::Transport> {
        Arc::new(TransportAdapter(self.transport.clone()))
    }
}

/// Adapter between `cluster` and `consensus`, which must not depend on each other.
struct TransportAdapter(Transport);

impl consensus::Transport for TransportAdapter {
    fn send(&self, to: NodeId, message: raft::Message) {
        self.0.send(to, message);
    }

    fn set_members(&self, configuration: &raft::Configuration) {
        self.0.set_members(configuration);
    }

    fn last_stall(&self, member: NodeId) -> Option<tokio::time::Instant> {
        self.0.last_stall(member)
    }
}
