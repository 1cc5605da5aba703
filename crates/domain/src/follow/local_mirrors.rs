//! Local mirrors of instances that applications registered in the remote registry.
//!
//! An application that is registered in both registries also has a local mirror of its remote instance. That mirror
//! stays hidden from consumers until the application deregisters locally.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::instance_merge::InstanceMergeState;
use super::plan::{ServiceSyncSnapshot, SyncPlan, WriteOperation, WriteTarget};
use super::remote_mirrors::{Address, InstancesByRegistrant, RemoteInstanceMirrors, address};
use super::{Registered, RemovalEffect};
use crate::model::Endpoint;
use crate::naming::{Instance, Metadata};

/// How long Nacos keeps an instance disabled after it disappears, in milliseconds.
const DISABLED_STATE_RETENTION_MS: u64 = 60_000;

/// In-memory sync state of one service's local mirrors. The mirrors themselves are in the naming registry.
#[derive(Clone, Debug, Default)]
pub(super) struct LocalInstanceMirrors {
    /// Instances with a local change that is in flight to the remote registry.
    pending_edits: BTreeMap<Endpoint, InstanceMergeState>,
    /// Local mirrors of disabled instances that disappeared from the remote registry, with the time of disappearance in
    /// milliseconds. If the application starts in this cluster, the mirror keeps the new instance disabled
    /// (`naming::service`) until the remote registry shows whether an operator disabled it.
    retained_since_ms: BTreeMap<Endpoint, u64>,
}

impl LocalInstanceMirrors {
    pub(super) fn plan_sync(
        &mut self,
        snapshot: ServiceSyncSnapshot<'_>,
        by_registrant: &InstancesByRegistrant<'_>,
        remote_mirrors: &RemoteInstanceMirrors,
        plan: &mut SyncPlan,
    ) {
        let local = snapshot.local;
        let local_addresses: HashSet<Address<'_>> = local.clients.keys().map(address).collect();
        let is_in_other_cluster = |endpoint: &Endpoint| {
            local_addresses.contains(&address(endpoint)) && !local.clients.contains_key(endpoint)
        };
        let mut pending_edits = std::mem::take(&mut self.pending_edits);
        let retained_since_ms = std::mem::take(&mut self.retained_since_ms);
        for (&endpoint, &listed) in &by_registrant.applications {
            if is_in_other_cluster(endpoint) {
                continue;
            }
            if local.copies.get(endpoint) != Some(listed) {
                plan.copies.push((endpoint.clone(), Some(listed.clone())));
            }
            let merge_state = pending_edits.remove(endpoint);
            if !snapshot.rules.is_read_only
                && (merge_state.is_some() || local.overrides.contains_key(endpoint))
            {
                let mut merge_state = merge_state.unwrap_or_default();
                let override_may_expire =
                    remote_mirrors.remote_override_may_expire(snapshot.now_ms, endpoint);
                propagate_operator_overrides(
                    snapshot,
                    endpoint,
                    listed,
                    &mut merge_state,
                    override_may_expire,
                    plan,
                );
                if !merge_state.unconfirmed_writes().is_empty() || merge_state.is_edited {
                    self.pending_edits.insert(endpoint.clone(), merge_state);
                }
            }
        }
        let mut stale_mirrors = Vec::new();
        for (endpoint, mirror) in &local.copies {
            if by_registrant.applications.contains_key(endpoint) && !is_in_other_cluster(endpoint) {
                continue;
            }
            let has_moved = local_addresses.contains(&address(endpoint))
                || by_registrant.addresses.contains(&address(endpoint));
            let can_retain =
                snapshot.rules.keeps_edits && !snapshot.rules.is_read_only && mirror.instance.is_offline();
            let since_ms = retained_since_ms
                .get(endpoint)
                .copied()
                .unwrap_or(snapshot.now_ms);
            // Keep an offline mirror until the remote list shows whether an operator has disabled its address, or until
            // Nacos has dropped the disabled state.
            if can_retain
                && !remote_mirrors.is_listed_remotely(endpoint)
                && snapshot.now_ms < since_ms + DISABLED_STATE_RETENTION_MS
            {
                self.retained_since_ms.insert(endpoint.clone(), since_ms);
            } else if has_moved || can_retain {
                plan.copies.push((endpoint.clone(), None));
            } else {
                stale_mirrors.push(endpoint.clone());
            }
        }
        let effect = if local.clients.len() >= stale_mirrors.len() {
            RemovalEffect::Replaced
        } else if local.clients.is_empty() && by_registrant.applications.is_empty() {
            RemovalEffect::EmptiesService
        } else {
            RemovalEffect::LeavesOthers
        };
        plan.stale_copies
            .extend(stale_mirrors.into_iter().map(|endpoint| (endpoint, effect)));
    }

    pub(super) fn has_pending_work(&self) -> bool {
        !(self.pending_edits.is_empty() && self.retained_since_ms.is_empty())
    }

    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.pending_edits
            .values()
            .any(|merge_state| merge_state.has_recent_unconfirmed_write(now_ms))
    }
}

/// Merges local operator overrides with the instance that the remote registry lists. The merge base is the stored local
/// mirror, which reflects the previous remote list. While the remote operator override may be expiring
/// (`override_may_expire`), the local value wins unless the instance goes offline. The remote override is reapplied
/// afterwards.
fn propagate_operator_overrides(
    snapshot: ServiceSyncSnapshot<'_>,
    endpoint: &Endpoint,
    listed: &Registered,
    merge_state: &mut InstanceMergeState,
    override_may_expire: bool,
    plan: &mut SyncPlan,
) {
    let remote = &listed.instance;
    let has_override_expired = merge_state.is_edited && !override_may_expire;
    let stored_mirror = snapshot
        .local
        .copies
        .get(endpoint)
        .filter(|_| !(override_may_expire && remote.enabled));
    let base = stored_mirror.map_or(remote, |mirror| &mirror.instance);
    merge_state.base = Some(Arc::clone(base));
    let wanted = Registered {
        instance: merge_state.merge(&snapshot.local.with_overrides(endpoint, base), remote),
        healthy: listed.healthy,
    };
    merge_state.is_edited = override_may_expire;
    plan.add_local_overrides(
        endpoint,
        &snapshot.local.with_overrides(endpoint, remote),
        &wanted.instance,
    );
    if merge_state
        .plan_remote_write(snapshot.now_ms, &wanted.instance, Some(remote))
        .is_some()
        || has_override_expired
    {
        plan_remote_edit(snapshot, endpoint, remote, wanted, plan);
    }
}

/// Overrides only the edited metadata keys if possible. Others would hide those of the application's next version.
fn plan_remote_edit(
    snapshot: ServiceSyncSnapshot<'_>,
    endpoint: &Endpoint,
    remote: &Instance,
    mut wanted: Registered,
    plan: &mut SyncPlan,
) {
    let target = WriteTarget::ApplicationInstance;
    let metadata = &wanted.instance.metadata;
    let removes_keys = remote.metadata.iter().any(|(key, _)| metadata.get(key).is_none());
    if removes_keys || !snapshot.rules.keeps_edits {
        return plan.add_remote_write(WriteOperation::Edit, target, endpoint, &wanted);
    }
    plan.add_remote_write(WriteOperation::EditTraffic, target, endpoint, &wanted);
    let edit = snapshot.local.overrides.get(endpoint);
    let is_edited = |(key, value): &(&str, &str)| {
        remote.metadata.get(key) != Some(value) || edit.is_some_and(|edit| edit.metadata.get(key).is_some())
    };
    let labels: Metadata = metadata.iter().filter(is_edited).collect();
    if !labels.is_empty() {
        Arc::make_mut(&mut wanted.instance).metadata = labels;
        plan.add_remote_write(WriteOperation::Label, target, endpoint, &wanted);
    }
}
