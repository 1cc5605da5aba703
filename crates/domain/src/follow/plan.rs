//! Input and output types for comparing one service between this cluster and a remote registry.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::instance_merge::diff_as_patches;
use super::{LastSyncedMd5Pair, Registered, RemovalEffect, SyncRecord};
use crate::model::{Endpoint, Md5};
use crate::naming::{Instance, LocalInstances, OverridePatch};

/// Who registered a remote instance, according to the sync marker in its metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstanceOrigin {
    /// An application registered the instance: its metadata has no sync marker.
    ByApplication,
    /// The instance has the sync marker (a metadata entry) of this cluster. After an edit in the Nacos
    /// console, the next instance at that address inherits the marker.
    ByThisCluster,
    /// The registry sync worker of another cluster registered the instance.
    ByOtherCluster,
}

/// An ephemeral instance as listed by the remote registry.
#[derive(Clone, Debug, PartialEq)]
pub struct RemoteInstance {
    /// IP address, port and cluster of the instance.
    pub endpoint: Endpoint,
    /// Settings of the instance, without the metadata entry that marks a mirrored instance.
    pub registered: Registered,
    /// Who registered the instance.
    pub origin: InstanceOrigin,
    /// Whether this is a mirrored instance that is missing its long timeouts, for example after an operator's edit.
    pub needs_timeouts: bool,
}

/// A service as listed by the remote registry.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RemoteService {
    /// The ephemeral instances. Nacos 2 lists an address twice if the application is connected over gRPC
    /// while the registry sync worker keeps a mirrored instance at that address alive over HTTP.
    pub ephemeral: Vec<RemoteInstance>,
    /// The persistent instances.
    pub persistent: BTreeMap<Endpoint, Registered>,
    /// ID of the uninterrupted session with the remote registry in which the service was read, if any. The remote
    /// registry does not restart within a session.
    pub session_id: Option<u64>,
}

impl RemoteService {
    /// Whether the service has no instances.
    pub fn is_empty(&self) -> bool {
        self.ephemeral.is_empty() && self.persistent.is_empty()
    }
}

/// Sync rules that apply to all services.
#[derive(Clone, Copy, Debug, Default)]
pub struct SyncRules {
    /// Whether writes to the remote registry are disabled.
    pub is_read_only: bool,
    /// Whether the remote registry stores operator edits separately from registrations, as Nacos 2 and 3 do.
    pub keeps_edits: bool,
    /// Whether persistent instances take their health from the remote registry instead of local health checks.
    pub copies_health: bool,
}

/// A snapshot of a service in the local cluster and in the remote registry.
#[derive(Clone, Copy, Debug)]
pub struct ServiceSyncSnapshot<'a> {
    /// Monotonic time, in milliseconds.
    pub now_ms: u64,
    /// The service in the remote registry.
    pub remote: &'a RemoteService,
    /// The service in this cluster.
    pub local: &'a LocalInstances,
    /// Sync rules that apply to all services.
    pub rules: SyncRules,
}

/// The kind of remote instance that a write targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteTarget {
    /// The remote mirror of a locally registered instance.
    Copy,
    /// An instance that an application registered directly in the remote registry, as opposed to a mirror.
    ApplicationInstance,
}

/// The operation of a remote write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOperation {
    /// Registers the instance, as an application does.
    Register,
    /// Edits the instance, as an operator does. Replaces the previous edit.
    Edit,
    /// Like [`WriteOperation::Edit`], but changes only the weight and `enabled`.
    EditTraffic,
    /// Adds metadata to the edit that [`WriteOperation::EditTraffic`] has just made.
    Label,
    /// Removes the sync marker and the heartbeat settings from the metadata of the remote operator override, and keeps
    /// its other values.
    Unmark,
    /// Deregisters the instance, as an application does.
    Deregister,
}

/// A write request to the remote registry.
#[derive(Clone, Debug, PartialEq)]
pub struct RemoteWrite {
    /// The operation to perform on the remote instance.
    pub operation: WriteOperation,
    /// The kind of instance to write.
    pub target: WriteTarget,
    /// IP address, port and cluster of the instance.
    pub endpoint: Endpoint,
    /// Settings of the instance, without the metadata entry that marks a mirrored instance.
    pub registered: Registered,
}

/// The sync actions for a service, executed in field order. After a failure, later comparisons plan the remaining
/// actions again.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SyncPlan {
    /// Sync state records to store in or delete from the replicated state.
    pub records: Vec<(Endpoint, Option<SyncRecord>)>,
    /// Changed health statuses of persistent instances, to store locally.
    pub health: Vec<(Endpoint, bool)>,
    /// Instance overrides to apply in this cluster.
    pub patches: Vec<(Endpoint, OverridePatch)>,
    /// Local mirrors of remote instances to register, or to remove immediately.
    pub copies: Vec<(Endpoint, Option<Registered>)>,
    /// Local mirrors of remote instances to remove, subject to the mass-removal safeguards.
    pub stale_copies: Vec<(Endpoint, RemovalEffect)>,
    /// Write requests to the remote registry.
    pub writes: Vec<RemoteWrite>,
    /// Mirrored instances in the remote registry that are no longer tracked once the writes are done.
    pub finished_copies: Vec<Endpoint>,
    /// The reason why the service cannot be synced, if any.
    pub skip_reason: Option<&'static str>,
    /// Number of instances that applications registered remotely.
    pub applications: usize,
}

impl SyncPlan {
    /// Whether the plan contains no sync actions.
    pub fn has_no_actions(&self) -> bool {
        let skip_reason = self.skip_reason;
        let applications = self.applications;
        *self
            == SyncPlan {
                skip_reason,
                applications,
                ..SyncPlan::default()
            }
    }

    pub(super) fn add_remote_write(
        &mut self,
        operation: WriteOperation,
        target: WriteTarget,
        endpoint: &Endpoint,
        registered: &Registered,
    ) {
        self.writes.push(RemoteWrite {
            operation,
            target,
            endpoint: endpoint.clone(),
            registered: registered.clone(),
        });
    }

    /// Plans an operator override for an instance that was just registered in the remote registry. If that registry
    /// stores overrides separately, the metadata is omitted, because it would mask the metadata of later registrations.
    pub(super) fn add_remote_override(
        &mut self,
        rules: SyncRules,
        target: WriteTarget,
        endpoint: &Endpoint,
        registered: &Registered,
    ) {
        let mut registered = registered.clone();
        if rules.keeps_edits {
            Arc::make_mut(&mut registered.instance).metadata = Default::default();
        }
        self.add_remote_write(WriteOperation::Edit, target, endpoint, &registered);
    }

    /// Plans the local override patches that change an instance from its currently `visible` state to `wanted`.
    pub(super) fn add_local_overrides(&mut self, endpoint: &Endpoint, visible: &Instance, wanted: &Instance) {
        if visible != wanted {
            let patches = diff_as_patches(visible, wanted).into_iter();
            self.patches
                .extend(patches.map(|patch| (endpoint.clone(), patch)));
        }
    }
}

/// Hashes the weight, `enabled` flag and metadata. The hash is stored in sync state records, so it must be
/// stable across versions.
pub fn instance_md5<'a>(
    weight: f64,
    enabled: bool,
    metadata: impl Iterator<Item = (&'a str, &'a str)>,
) -> Md5 {
    let mut metadata: Vec<(&str, &str)> = metadata.collect();
    metadata.sort_unstable();
    Md5::of(format!("{weight} {enabled} {metadata:?}").as_bytes())
}

pub(super) fn md5(instance: &Instance) -> Md5 {
    instance_md5(instance.weight, instance.enabled, instance.metadata.iter())
}

/// Returns the sync state record for an instance that is identical in both registries.
pub(super) fn last_synced_record(instance: &Instance) -> SyncRecord {
    SyncRecord::for_current_task(LastSyncedMd5Pair::with_same_md5(md5(instance)), None)
}

/// Reconstructs an instance's merge base from its last-synced MD5s after a leader change. The registry that
/// changed since then wins. If both changed, the local side wins, except that an instance that is offline in
/// either registry stays offline.
pub(super) fn merge_base_from_record(
    record: SyncRecord,
    local: &Arc<Instance>,
    remote: &Arc<Instance>,
) -> Arc<Instance> {
    match record {
        SyncRecord::InSync { md5s, .. } if md5s.remote == md5(remote) => Arc::clone(remote),
        SyncRecord::InSync { md5s, .. } if md5s.local == md5(local) => Arc::clone(local),
        _ => Arc::new(Instance {
            enabled: true,
            ..(**remote).clone()
        }),
    }
}
