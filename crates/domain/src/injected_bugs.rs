//! Injected bugs (feature `seeded-bugs`), which the test harness must detect.
//!
//! `jepsen injected-bugs` starts servers with one of these bugs at a time and succeeds only if the chaos tests detect each of
//! them. `bash tests/suites/sdk/run --broken` does the same for bugs that SDKs can detect. Without the feature, the variable
//! `SEEDED_BUG` has no effect. In a debug build, a simulator can still enable a bug for its own threads. In a release build,
//! every check below is a constant `false`.
//!
//! `crates/service/src/base/injected_bugs.rs` implements the bugs that only corrupt a request or a response. The others are checked
//! where they take effect.

/// A bug that can be injected for testing. Each description begins with the value for `SEEDED_BUG`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerBug {
    /// `stale-read`: a node serves linearizable reads from its own state, without contacting the leader. (The similar
    /// bug of a leader that does not check whether it still leads, `raft::RaftBug::ReadWithoutQuorum`, cannot be found with real
    /// processes, because the old leader steps down before another one is elected. The simulator finds it.)
    StaleRead,
    /// `lost-ack`: a leader acknowledges entries after appending them, before they are committed.
    LostAck,
    /// `double-apply`: a repeated operation is applied again.
    DoubleApply,
    /// `applied-apart`: node 2 stores a different publish time from the other nodes.
    ReplicasDiverge,
    /// `unsynced-ack`: followers acknowledge entries, and the leader counts itself, before they are synced
    /// (`raft::RaftBug::AckBeforeSync`).
    UnsyncedAck,
    /// `cas-ignored`: the expected MD5 of a publish is ignored.
    CasIgnored,
    /// `gray-is-stable`: publishing a beta or tag version replaces the stable version.
    GrayReplacesStable,
    /// `content-changed`: contents lose their carriage returns and everything after 150,000 bytes.
    ContentChanged,
    /// `remove-ignored`: removing a config reports success but does nothing.
    RemoveIgnored,
    /// `public-apart`: the namespace IDs "public" and "" refer to different namespaces.
    PublicNamespaceIsSeparate,
    /// `never-told`: clients that listen to configs or subscribe to services are not notified of changes.
    NeverNotified,
    /// `listen-blind`: over gRPC, a new listen request is not compared with the current version, so the
    /// client does not learn of changes made while it was disconnected.
    ListenSkipsComparison,
    /// `clients-unasked`: a query for the config versions that clients have cached returns an empty result.
    ClientVersionsEmpty,
    /// `fuzzy-never-told`: clients that watch a pattern get the initial matches but no later changes.
    FuzzyNeverNotified,
    /// `words-lost`: the weight and the metadata sent by a client for an instance are lost.
    WeightAndMetadataLost,
    /// `not-deregistered`: deregistering an instance reports success but does nothing.
    NotDeregistered,
    /// `batch-adds`: instances missing from a new batch are not removed.
    BatchKeepsOldInstances,
    /// `redo-changes`: registering an existing instance again increments its weight.
    ReregistrationChangesWeight,
    /// `redo-ignored`: registering an instance that any node already lists reports success but does nothing.
    ReregistrationIgnored,
    /// `pushed-empty`: subscribers get services without their instances.
    PushWithoutInstances,
    /// `dead-stay`: instances remain after their heartbeats, connections or nodes have ended.
    DeadInstancesRemain,
    /// `one-takes-all`: an instance with several owners on a node is removed when one of them is gone.
    DisconnectRemovesOtherOwners,
    /// `beats-ignored`: heartbeats report success but do not keep instances alive.
    HeartbeatsIgnored,
    /// `disabled-shown`: disabled instances are listed like others.
    DisabledShown,
    /// `clusters-ignored`: a query for certain clusters returns the instances of all clusters.
    ClustersIgnored,
    /// `groups-mixed`: services of the same name in different groups are the same service.
    GroupsMixed,
    /// `pages-ignored`: every page of a service list is the first one.
    PagesIgnored,
    /// `persistent-forgotten`: a persistent instance is only kept in the memory of the node that received the request.
    PersistentForgotten,
    /// `empty-at-once`: a restarted node returns empty lists for three seconds, and then its instances.
    EmptyListsAfterRestart,
    /// `login-forgotten`: over gRPC, a request that needs no login, such as a health check, clears the login of its
    /// connection if it carries no credentials.
    LoginForgotten,
    /// `no-grace`: the instances of another node are dropped as soon as it cannot be reached.
    NoGracePeriod,
    /// `never-lagging`: a node that has caught up once never reports itself as lagging again.
    NeverLagging,
    /// `never-moves`: an isolated node asks no client to move. This is the control for lasting faults.
    IsolatedNodeKeepsClients,
    /// `revoked-writes`: a write omits the revision of the users and permissions against which it was authorized.
    WriteSkipsRevocationCheck,
    /// `clock-trusted`: a node trusts its own wall clock, even if it jumps or the other members disagree.
    ClockTrusted,
    /// `prune-unread`: `export --prune` takes an item that it failed to read for deleted.
    PrunesUnreadItems,
    /// `registration-ignored`: a registration with unchanged values does not protect an instance from a synced deletion.
    RegistrationIgnored,
    /// `marker-rewritten`: the sync writes a missing marker again, and so takes a restored registry for an edited one.
    MarkerRewritten,
    /// `marker-counter-ignored`: the sync takes a marker from a backup for the current one.
    MarkerCounterIgnored,
    /// `start-unconfirmed`: a sync starts without confirmation, whatever its first round writes.
    StartUnconfirmed,
    /// `finish-forgotten`: a finish is not recorded, so later changes in the remote registry count as edits.
    FinishForgotten,
    /// `displaced-finish`: `follow finish` compares nothing if the marker names another cluster.
    DisplacedFinishSkipsComparison,
    /// `mapping-always-merged`: the sync merges every change in the group `mapping`.
    MappingAlwaysMerged,
    /// `base-by-content`: a registry that resembles a known one uses the base of that one.
    BaseByContent,
    /// `instance-without-base`: the sync copies a persistent instance to this cluster without storing its base.
    InstanceWithoutBase,
    /// `config-without-base`: the sync copies a config to this cluster without storing its base.
    ConfigWithoutBase,
    /// `sync-without-pending`: a remote write is not recorded before it is sent.
    SyncWithoutPending,
    /// `finish-unchecked`: `follow finish` does not compare the registries.
    FinishUnchecked,
    /// `sync-unconditional`: a sync write applies even if the local item has changed.
    SyncUnconditional,
    /// `attributes-unsynced`: attributes are copied regardless of which side has changed them.
    AttributesUnsynced,
    /// `stale-inheritance`: a node that is behind serves a parent's config, although it may be missing the override.
    StaleNodeInherits,
    /// `children-unnotified`: a change of a parent's config does not notify the listeners in its descendants.
    ChildListenersNotNotified,
    /// `listen-checks-child`: listening checks the permissions for secrets on the requested config, not on the stored one.
    ListenChecksRequestedKey,
    /// `source-timestamp-kept`: when a child's list changes its source, its timestamp is not raised above the previous list.
    SourceChangeKeepsTimestamp,
    /// `unloaded-inherits`: a starting node takes a child's service that it has not loaded for empty, and serves the parent's.
    UnloadedServiceInherits,
}

/// All injectable bugs, each with the value of `SEEDED_BUG` that selects it.
#[cfg(feature = "seeded-bugs")]
const BUGS_BY_NAME: &[(&str, ServerBug)] = &[
    ("stale-read", ServerBug::StaleRead),
    ("lost-ack", ServerBug::LostAck),
    ("double-apply", ServerBug::DoubleApply),
    ("applied-apart", ServerBug::ReplicasDiverge),
    ("unsynced-ack", ServerBug::UnsyncedAck),
    ("cas-ignored", ServerBug::CasIgnored),
    ("gray-is-formal", ServerBug::GrayReplacesStable),
    ("content-changed", ServerBug::ContentChanged),
    ("remove-ignored", ServerBug::RemoveIgnored),
    ("public-apart", ServerBug::PublicNamespaceIsSeparate),
    ("never-told", ServerBug::NeverNotified),
    ("listen-blind", ServerBug::ListenSkipsComparison),
    ("clients-unasked", ServerBug::ClientVersionsEmpty),
    ("fuzzy-never-told", ServerBug::FuzzyNeverNotified),
    ("words-lost", ServerBug::WeightAndMetadataLost),
    ("not-deregistered", ServerBug::NotDeregistered),
    ("batch-adds", ServerBug::BatchKeepsOldInstances),
    ("redo-changes", ServerBug::ReregistrationChangesWeight),
    ("redo-ignored", ServerBug::ReregistrationIgnored),
    ("pushed-empty", ServerBug::PushWithoutInstances),
    ("dead-stay", ServerBug::DeadInstancesRemain),
    ("one-takes-all", ServerBug::DisconnectRemovesOtherOwners),
    ("beats-ignored", ServerBug::HeartbeatsIgnored),
    ("disabled-shown", ServerBug::DisabledShown),
    ("clusters-ignored", ServerBug::ClustersIgnored),
    ("groups-mixed", ServerBug::GroupsMixed),
    ("pages-ignored", ServerBug::PagesIgnored),
    ("persistent-forgotten", ServerBug::PersistentForgotten),
    ("empty-at-once", ServerBug::EmptyListsAfterRestart),
    ("login-forgotten", ServerBug::LoginForgotten),
    ("no-grace", ServerBug::NoGracePeriod),
    ("never-lagging", ServerBug::NeverLagging),
    ("never-moves", ServerBug::IsolatedNodeKeepsClients),
    ("revoked-writes", ServerBug::WriteSkipsRevocationCheck),
    ("clock-trusted", ServerBug::ClockTrusted),
    ("prune-unread", ServerBug::PrunesUnreadItems),
    ("registration-ignored", ServerBug::RegistrationIgnored),
    ("marker-rewritten", ServerBug::MarkerRewritten),
    ("marker-counter-ignored", ServerBug::MarkerCounterIgnored),
    ("start-unconfirmed", ServerBug::StartUnconfirmed),
    ("finish-forgotten", ServerBug::FinishForgotten),
    ("displaced-finish", ServerBug::DisplacedFinishSkipsComparison),
    ("mapping-always-merged", ServerBug::MappingAlwaysMerged),
    ("base-by-content", ServerBug::BaseByContent),
    ("instance-without-base", ServerBug::InstanceWithoutBase),
    ("config-without-base", ServerBug::ConfigWithoutBase),
    ("sync-without-pending", ServerBug::SyncWithoutPending),
    ("finish-unchecked", ServerBug::FinishUnchecked),
    ("sync-unconditional", ServerBug::SyncUnconditional),
    ("attributes-unsynced", ServerBug::AttributesUnsynced),
    ("stale-inheritance", ServerBug::StaleNodeInherits),
    ("children-unnotified", ServerBug::ChildListenersNotNotified),
    ("listen-checks-child", ServerBug::ListenChecksRequestedKey),
    ("source-timestamp-kept", ServerBug::SourceChangeKeepsTimestamp),
    ("unloaded-inherits", ServerBug::UnloadedServiceInherits),
];

#[cfg(debug_assertions)]
std::thread_local! {
    /// The bug that a simulator has enabled for this thread.
    pub static SIMULATED_BUG: std::cell::Cell<Option<ServerBug>> = const { std::cell::Cell::new(None) };
}

/// Returns whether this bug is enabled.
#[cfg(not(any(debug_assertions, feature = "seeded-bugs")))]
#[must_use]
pub const fn is_enabled(_bug: ServerBug) -> bool {
    false
}

/// Returns whether this bug is enabled.
#[cfg(any(debug_assertions, feature = "seeded-bugs"))]
#[must_use]
pub fn is_enabled(bug: ServerBug) -> bool {
    #[cfg(debug_assertions)]
    if SIMULATED_BUG.get() == Some(bug) {
        return true;
    }
    #[cfg(feature = "seeded-bugs")]
    if selected_bug() == Some(bug) {
        return true;
    }
    false
}

/// Clock skew in milliseconds that this node adds to a publish time when applying it; always 0 without the
/// `seeded-bugs` feature.
#[cfg(not(feature = "seeded-bugs"))]
#[must_use]
pub const fn publish_time_skew_ms() -> i64 {
    0
}

/// Milliseconds that this node adds to the time of a publish when applying it. Only node 2 adds any, with
/// [`ServerBug::ReplicasDiverge`].
#[cfg(feature = "seeded-bugs")]
#[must_use]
pub fn publish_time_skew_ms() -> i64 {
    let is_second = || std::env::var("RNACOS_RAFT_NODE_ID").is_ok_and(|id| id == "2");
    i64::from(is_enabled(ServerBug::ReplicasDiverge) && is_second())
}

/// Does nothing, because this build has no injected Raft bugs.
#[cfg(not(feature = "seeded-bugs"))]
pub const fn inject_raft_bug(_config: &mut raft::Config) {}

/// Enables the injected Raft bug that `SEEDED_BUG` selects, if any.
#[cfg(feature = "seeded-bugs")]
pub fn inject_raft_bug(config: &mut raft::Config) {
    let chosen = selected_bug();
    tracing::warn!(
        ?chosen,
        "this server was built with seeded bugs: use it for tests only"
    );
    config.bug = match chosen {
        Some(ServerBug::UnsyncedAck) => Some(raft::RaftBug::AckBeforeSync),
        _ => None,
    };
}

/// The bug named by `SEEDED_BUG`.
///
/// # Panics
/// There is no bug with this name. Ignoring a misspelt name would look as if the harness failed to find the bug.
#[cfg(feature = "seeded-bugs")]
fn selected_bug() -> Option<ServerBug> {
    static SELECTED_BUG: std::sync::OnceLock<Option<ServerBug>> = std::sync::OnceLock::new();
    *SELECTED_BUG.get_or_init(|| {
        let given = std::env::var("SEEDED_BUG").ok()?;
        let known = BUGS_BY_NAME.iter().find(|(name, _)| *name == given);
        let Some((_, bug)) = known else {
            panic!("SEEDED_BUG={given}: no such bug")
        };
        Some(*bug)
    })
}
