//! Handles traffic from other nodes: Raft messages go to the Raft event loop, and RPCs to the leader. Also detects when
//! an existing cluster lists this node, which must then not bootstrap another one, or serve one that it has bootstrapped
//! alone.

mod cluster_check_inputs;
mod membership;
mod warnings;

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use raft::{Boot, Incarnation, Member, Message, NodeId};
use storage::ClusterId;
use storage::recover::QuarantinedLog;
use tokio::sync::watch;

use self::membership::feature_level_rejection;
use self::warnings::PeerWarnings;
use crate::service::Services;
use crate::service::cluster::notices::Notice;
use domain::state::Reader;
use engine::cluster::{
    BoxFuture, Call, CallRejectionReason, CallReply, CallerKind, ExpectedPeer, HandshakeRejection, Identity,
    LocalIdentity, PeerIdentity, PeerService, ReplicaState, StatusReport, boot_conflict_warning,
};
use engine::consensus::{Handle, Inbox};

/// Maximum number of nodes whose feature level is remembered before they become members. A cluster has at most 64
/// members.
const TRACKED_FEATURE_LEVELS_MAX: usize = 1_024;

/// Maximum boot number (the count of process starts). Larger ones are ignored, because it must always be possible to
/// increment them.
const BOOT_NUMBER_MAX: u64 = u64::MAX / 2;

/// An existing cluster lists this node as a member although its data directory is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BootstrapConflict {
    /// ID of the existing cluster.
    pub(crate) cluster_id: ClusterId,
    /// The node that reported the conflict.
    pub(crate) reported_by: NodeId,
    /// Address of the node that reported the conflict.
    pub(crate) address: String,
}

/// Receives the messages and calls of other nodes.
#[derive(Debug)]
pub(crate) struct PeerHandler {
    local: LocalIdentity,
    running: OnceLock<AttachedRaftCore>,
    /// The service layer. The reference is weak, because the peer protocol owns this struct and outlives the services.
    services: OnceLock<Weak<Services>>,
    /// The feature level that each node announced when it last connected. The map's size is bounded by the number of
    /// nodes that were ever members.
    levels: Mutex<HashMap<NodeId, (Incarnation, u32)>>,
    conflict: watch::Sender<Option<BootstrapConflict>>,
    /// Addresses of the nodes with backups that have asked to join before this node had a cluster.
    joiners_with_backups: Mutex<BTreeSet<String>>,
    /// The latest boot number (the count of process starts) that members have seen for this data directory, if it is
    /// higher than the current one.
    stale_data_dir: watch::Sender<Option<Boot>>,
    /// Warning that a peer has left this cluster through disaster recovery and now has a cluster of its own.
    recovered_peer_warning: OnceLock<String>,
    /// Addresses of the nodes that still run the cluster from which this one was restored or recovered.
    former_members: Mutex<BTreeSet<String>>,
    /// The first member of another cluster that has called while this node was the only member of its own.
    foreign_caller: watch::Sender<Option<Identity>>,
    /// The quarantined Raft logs in `aside/`. They only change at startup.
    quarantined_logs: OnceLock<Vec<QuarantinedLog>>,
    /// Warnings about other nodes for the operator.
    pub(crate) warnings: PeerWarnings,
}

#[derive(Debug)]
struct AttachedRaftCore {
    handle: Handle,
    inbox: Inbox,
    reader: Arc<Reader>,
    /// Whether peers must authenticate with the cluster token.
    has_token: bool,
    access: settings::Access,
}

impl PeerHandler {
    pub(crate) fn new(local: LocalIdentity) -> Arc<PeerHandler> {
        let (conflict, _) = watch::channel(None);
        Arc::new(PeerHandler {
            local,
            running: OnceLock::new(),
            services: OnceLock::new(),
            levels: Mutex::default(),
            conflict,
            joiners_with_backups: Mutex::default(),
            stale_data_dir: watch::channel(None).0,
            recovered_peer_warning: OnceLock::new(),
            former_members: Mutex::default(),
            foreign_caller: watch::channel(None).0,
            quarantined_logs: OnceLock::new(),
            warnings: PeerWarnings::default(),
        })
    }

    /// Attaches the Raft core. Peer messages that arrive before this call are dropped.
    pub(crate) fn attach_raft_node(
        &self,
        handle: Handle,
        inbox: Inbox,
        reader: Arc<Reader>,
        has_token: bool,
        access: settings::Access,
    ) {
        let running = AttachedRaftCore {
            handle,
            inbox,
            reader,
            has_token,
            access,
        };
        assert!(self.running.set(running).is_ok(), "a node is started only once");
    }

    /// Starts serving queries from other nodes.
    pub(crate) fn attach_services(&self, services: &Arc<Services>) {
        assert!(
            self.services.set(Arc::downgrade(services)).is_ok(),
            "a node is started only once"
        );
    }

    /// The feature level that this member announced when it last connected. `None` if this incarnation has never
    /// connected.
    pub(crate) fn feature_level(&self, member: &Member) -> Option<u32> {
        let levels = self.levels.lock();
        let (incarnation, level) = levels.get(&member.id)?;
        (*incarnation == member.incarnation).then_some(*level)
    }

    /// Returns a receiver that reports a [`BootstrapConflict`].
    pub(crate) fn watch_bootstrap_conflicts(&self) -> watch::Receiver<Option<BootstrapConflict>> {
        self.conflict.subscribe()
    }

    /// Notifies when members have seen a later boot (process start) of this data directory, which means that the
    /// directory is stale.
    pub(crate) fn watch_stale_data_dir(&self) -> watch::Receiver<Option<Boot>> {
        self.stale_data_dir.subscribe()
    }

    /// Records that `member` of an existing cluster has connected, which means that its cluster lists this node's
    /// address or ID. Bootstrapping would then cause a split brain. A node that is already part of a cluster ignores
    /// this: its address may have belonged to another node before, or `member` may have been excluded by a disaster
    /// recovery.
    fn record_bootstrap_conflict(&self, member: &PeerIdentity) {
        let is_forming = self.local.get().cluster_id.is_none();
        if let (CallerKind::Member, Some(cluster_id), true) =
            (member.kind, member.identity.cluster_id, is_forming)
        {
            self.conflict.send_replace(Some(BootstrapConflict {
                cluster_id,
                reported_by: member.identity.node_id,
                address: member.identity.address.clone(),
            }));
        }
    }

    /// A node that joined during the initial import would serve incomplete data. One that joined a cluster without
    /// precedence could become ready.
    fn is_premature_join(&self, call: &Call) -> bool {
        matches!(call, Call::Join(_))
            && self
                .services
                .get()
                .and_then(Weak::upgrade)
                .is_none_or(|it| it.cluster.readiness.is_loading())
    }

    async fn handle_call(&self, from: &PeerIdentity, call: Call) -> CallReply {
        let Some(running) = self.running.get() else {
            return CallReply::rejection(
                CallRejectionReason::Unavailable,
                "the node is starting: try again",
            );
        };
        if self.is_premature_join(&call) {
            return CallReply::rejection(
                CallRejectionReason::Unavailable,
                super::formation::MEMBER_IS_LOADING,
            );
        }
        let AttachedRaftCore { handle, reader, .. } = running;
        match call {
            Call::Status => self.status(handle),
            Call::Identify => CallReply::Presence(self.describe_running(running)),
            Call::Join(_) if !engine::platform::IS_PRODUCTION_PLATFORM => CallReply::rejection(
                CallRejectionReason::NotAllowed,
                super::formation::CLUSTER_REQUIRES_LINUX_MESSAGE,
            ),
            Call::Join(member) => {
                match feature_level_rejection(reader.feature_level(), from)
                    .or(running.missing_token_rejection(&member))
                {
                    Some(sentence) if handle.status().leads() => {
                        CallReply::rejection(CallRejectionReason::NotAllowed, sentence)
                    }
                    _ => self.join(handle, from, member).await,
                }
            }
            Call::Change(change) => self.change_membership(handle, change).await,
            Call::Transfer(to) => self.transfer_leadership(handle, to).await,
            Call::Query(question) => self.handle_query(question).await,
        }
    }

    async fn handle_query(&self, question: Bytes) -> CallReply {
        let Some(services) = self.services.get().and_then(Weak::upgrade) else {
            return CallReply::rejection(
                CallRejectionReason::Unavailable,
                "the node is starting or stopping: try again",
            );
        };
        match services.handle_peer_query(question).await {
            Some(response) => CallReply::Answer(response),
            None => CallReply::rejection(
                CallRejectionReason::UnknownCall,
                "this node's version does not support the request: upgrade the node",
            ),
        }
    }

    /// Sets the list of quarantined Raft logs in `aside/`, for `rnacos cluster status`.
    pub(crate) fn set_quarantined_logs(&self, logs: Vec<storage::recover::QuarantinedLog>) {
        self.quarantined_logs.get_or_init(|| logs);
    }

    fn status(&self, handle: &Handle) -> CallReply {
        let services = self.services.get().and_then(Weak::upgrade);
        let status = handle.status();
        let mut core = status.raft.clone();
        // The status from the Raft event loop can be up to one tick old, so update it from the applied index: an
        // applied entry is always committed and in the log.
        core.applied = core.applied.max(handle.applied());
        core.committed = core.committed.max(core.applied);
        core.last = core.last.max(core.applied);
        let node = status.identity.id.0;
        let notices = services
            .as_ref()
            .map_or_else(Vec::new, |services| services.cluster.notices.all());
        let (problems, notices): (Vec<Notice>, Vec<Notice>) =
            notices.into_iter().partition(|notice| notice.is_problem);
        let sentences = |notices: &[Notice]| -> Vec<String> {
            notices
                .iter()
                .map(|notice| notice.message_for_node(node))
                .collect()
        };
        CallReply::Status(Box::new(StatusReport {
            identity: (*self.local.get()).clone(),
            status: core,
            space: status.space,
            failure: status.failure.clone(),
            warnings: [
                self.warnings.active_messages(),
                services
                    .as_ref()
                    .map_or_else(Vec::new, |services| services.cluster.member_warnings()),
                sentences(&problems),
            ]
            .concat(),
            recovered_peer_warning: self.recovered_peer_warning.get().cloned(),
            notices: sentences(&notices),
            limit_usage: services
                .as_ref()
                .map_or_else(Vec::new, |services| services.cluster.notices.gauges.usage()),
            dns: services
                .as_ref()
                .and_then(|services| Some(services.naming.dns.as_ref()?.summary())),
            replica_state: Some(services.as_ref().map_or(ReplicaState::Starting, |services| {
                services.cluster.readiness.state()
            })),
            quarantined_logs: match status.raft.suspicion {
                Some(_) => self.quarantined_logs.get().cloned().unwrap_or_default(),
                None => Vec::new(),
            },
            divergences: services.map_or_else(Vec::new, |services| services.cluster.divergences()),
        }))
    }
}

impl PeerService for PeerHandler {
    fn on_raft_messages(&self, from: &PeerIdentity, messages: Vec<Message>) {
        let Some(AttachedRaftCore { inbox, .. }) = self.running.get() else {
            return;
        };
        let count = messages.len();
        if !inbox.deliver(messages) {
            tracing::debug!(
                peer = from.identity.node_id.0,
                count,
                "dropped Raft messages because the consensus loop is overloaded"
            );
        }
    }

    fn call<'a>(&'a self, from: &'a PeerIdentity, call: Call) -> BoxFuture<'a, CallReply> {
        Box::pin(self.handle_call(from, call))
    }

    fn on_peer_unreachable(&self, peer: NodeId) {
        if let Some(running) = self.running.get() {
            running.inbox.report_unreachable(peer);
        }
    }

    fn on_peer_authenticated(&self, peer: &PeerIdentity) {
        let Identity {
            node_id,
            incarnation,
            feature_level,
            ..
        } = peer.identity;
        let is_member = self.running.get().is_some_and(|running| {
            let status = running.handle.status();
            status.raft.configuration.member_incarnation(node_id) == Some(incarnation)
        });
        let mut levels = self.levels.lock();
        if is_member || levels.len() < TRACKED_FEATURE_LEVELS_MAX {
            levels.insert(node_id, (incarnation, feature_level));
        }
        drop(levels);
        self.warnings.record_boot(node_id, peer.identity.boot);
    }

    fn on_caller_rejected(&self, caller: &PeerIdentity, target: &ExpectedPeer, reason: &HandshakeRejection) {
        self.record_bootstrap_conflict(caller);
        self.record_if_joiner_has_backups(&caller.identity);
        if caller.kind == CallerKind::Member {
            self.record_if_foreign(&caller.identity);
            self.record_if_called_alone(&caller.identity, target);
        }
        if let Some(sentence) = boot_conflict_warning(caller, reason) {
            self.warnings.add(caller.identity.node_id, sentence, reason);
        }
    }

    fn has_current_membership(&self) -> bool {
        let services = self.services.get().and_then(Weak::upgrade);
        services.is_some_and(|services| services.cluster.readiness.check_state_readable().is_ok())
    }

    fn on_rejected_by_peer(&self, _peer: NodeId, reason: &HandshakeRejection) {
        if let HandshakeRejection::LeftBehind { .. } = reason {
            self.recovered_peer_warning.get_or_init(|| reason.to_string());
        }
    }

    fn on_stale_data_directory(&self, reported_by: NodeId, seen: Boot) {
        if seen.0 > BOOT_NUMBER_MAX || self.stale_data_dir.borrow().is_some() {
            return;
        }
        let boot = self.local.get().boot;
        tracing::error!(
            "this data directory is an outdated copy: its start count is {boot}, but node {reported_by} has already \
             seen start count {seen}. Acknowledged writes may be missing, so this node restarts and does not count \
             toward a quorum until it has caught up"
        );
        self.stale_data_dir.send_replace(Some(seen));
    }
}
