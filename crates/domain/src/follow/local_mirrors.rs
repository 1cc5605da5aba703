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

/// How long Nacos keeps an instance disabled after it disappears, in milliseconds.
const DISABLED_STATE_RETENTION_MS: u64 = 60_000;

/// Sync state of the local mirrors of remote instances, in addition to the data in the registry.
#[derive(Clone, Debug, Default)]
pub(super) struct LocalInstanceMirrors {
    /// Instances with a local change that is in flight to the remote registry.
    edited: BTreeMap<Endpoint, InstanceMergeState>,
    /// Local mirrors of disabled instances that disappeared from the remote registry, with the time of disappearance in
    /// milliseconds. If the application starts in this cluster, the mirror keeps the new instance disabled
    /// (`naming::service`) until the remote registry shows whether an operator disabled it.
    held: BTreeMap<Endpoint, u64>,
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
        let mut edited = std::mem::take(&mut self.edited);
        let held = std::mem::take(&mut self.held);
        for (&endpoint, &listed) in &by_registrant.applications {
            if is_in_other_cluster(endpoint) {
                continue;
            }
            if local.copies.get(endpoint) != Some(listed) {
                plan.copies.push((endpoint.clone(), Some(listed.clone())));
            }
            let merge_state = edited.remove(endpoint);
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
                    self.edited.insert(endpoint.clone(), merge_state);
                }
            }
        }
        let mut stale = Vec::new();
        for (endpoint, mirror) in &local.copies {
            if by_registrant.applications.contains_key(endpoint) && !is_in_other_cluster(endpoint) {
                continue;
            }
            let has_moved = local_addresses.contains(&address(endpoint))
                || by_registrant.addresses.contains(&address(endpoint));
            let can_hold =
                snapshot.rules.keeps_edits && !snapshot.rules.is_read_only && mirror.instance.is_offline();
            let since_ms = held.get(endpoint).copied().unwrap_or(snapshot.now_ms);
            // Operator changes are applied before the local mirrors of remote instances are removed.
            if can_hold
                && !remote_mirrors.is_listed_remotely(endpoint)
                && snapshot.now_ms < since_ms + DISABLED_STATE_RETENTION_MS
            {
                self.held.insert(endpoint.clone(), since_ms);
            } else if has_moved || can_hold {
                plan.copies.push((endpoint.clone(), None));
            } else {
                stale.push(endpoint.clone());
            }
        }
        let effect = if local.clients.len() >= stale.len() {
            RemovalEffect::Replaced
        } else if local.clients.is_empty() && by_registrant.applications.is_empty() {
            RemovalEffect::EmptiesService
        } else {
            RemovalEffect::LeavesOthers
        };
        plan.stale_copies
            .extend(stale.into_iter().map(|endpoint| (endpoint, effect)));
    }

    pub(super) fn has_pending_work(&self) -> bool {
        !(self.edited.is_empty() && self.held.is_empty())
    }

    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.edited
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
    let stored = snapshot
        .local
        .copies
        .get(endpoint)
        .filter(|_| !(override_may_expire && remote.enabled));
    let base = stored.map_or(remote, |mirror| &mirror.instance);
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
        plan.add_remote_write(WriteOperation::Edit, WriteTarget::Application, endpoint, &wanted);
    }
}
