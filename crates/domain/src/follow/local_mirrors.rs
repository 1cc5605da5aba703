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
        sides: ServiceSyncSnapshot<'_>,
        sorted: &InstancesByRegistrant<'_>,
        created: &RemoteInstanceMirrors,
        plan: &mut SyncPlan,
    ) {
        let here = sides.local;
        let ours: HashSet<Address<'_>> = here.clients.keys().map(address).collect();
        let is_elsewhere =
            |endpoint: &Endpoint| ours.contains(&address(endpoint)) && !here.clients.contains_key(endpoint);
        let mut edited = std::mem::take(&mut self.edited);
        let held = std::mem::take(&mut self.held);
        for (&endpoint, &listed) in &sorted.applications {
            if is_elsewhere(endpoint) {
                continue;
            }
            if here.copies.get(endpoint) != Some(listed) {
                plan.copies.push((endpoint.clone(), Some(listed.clone())));
            }
            let link = edited.remove(endpoint);
            if !sides.rules.is_read_only && (link.is_some() || here.overrides.contains_key(endpoint)) {
                let mut link = link.unwrap_or_default();
                let may_end = created.remote_override_may_expire(sides.now_ms, endpoint);
                propagate_operator_overrides(sides, endpoint, listed, &mut link, may_end, plan);
                if !link.unconfirmed_writes().is_empty() || link.is_edited {
                    self.edited.insert(endpoint.clone(), link);
                }
            }
        }
        let mut gone = Vec::new();
        for (endpoint, copy) in &here.copies {
            if sorted.applications.contains_key(endpoint) && !is_elsewhere(endpoint) {
                continue;
            }
            let has_moved =
                ours.contains(&address(endpoint)) || sorted.addresses.contains(&address(endpoint));
            let can_hold = sides.rules.keeps_edits && !sides.rules.is_read_only && copy.instance.is_offline();
            let since_ms = held.get(endpoint).copied().unwrap_or(sides.now_ms);
            // Operator changes are applied before the local mirrors of remote instances are removed.
            if can_hold
                && !created.is_listed_remotely(endpoint)
                && sides.now_ms < since_ms + DISABLED_STATE_RETENTION_MS
            {
                self.held.insert(endpoint.clone(), since_ms);
            } else if has_moved || can_hold {
                plan.copies.push((endpoint.clone(), None));
            } else {
                gone.push(endpoint.clone());
            }
        }
        let effect = if here.clients.len() >= gone.len() {
            RemovalEffect::Replaced
        } else if here.clients.is_empty() && sorted.applications.is_empty() {
            RemovalEffect::EmptiesService
        } else {
            RemovalEffect::LeavesOthers
        };
        plan.stale_copies
            .extend(gone.into_iter().map(|endpoint| (endpoint, effect)));
    }

    pub(super) fn has_pending_work(&self) -> bool {
        !(self.edited.is_empty() && self.held.is_empty())
    }

    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.edited
            .values()
            .any(|link| link.has_recent_unconfirmed_write(now_ms))
    }
}

/// Merges local operator overrides with the instance that the remote registry lists. The merge base is the stored local
/// mirror, which reflects the previous remote list. While the remote operator override may be expiring (`may_end`), the
/// local value wins unless the instance goes offline. The remote override is reapplied afterwards.
fn propagate_operator_overrides(
    sides: ServiceSyncSnapshot<'_>,
    endpoint: &Endpoint,
    listed: &Registered,
    link: &mut InstanceMergeState,
    may_end: bool,
    plan: &mut SyncPlan,
) {
    let there = &listed.instance;
    let has_ended = link.is_edited && !may_end;
    let stored = sides
        .local
        .copies
        .get(endpoint)
        .filter(|_| !(may_end && there.enabled));
    let base = stored.map_or(there, |copy| &copy.instance);
    link.base = Some(Arc::clone(base));
    let wanted = Registered {
        instance: link.merge(&sides.local.with_overrides(endpoint, base), there),
        healthy: listed.healthy,
    };
    link.is_edited = may_end;
    plan.add_local_overrides(
        endpoint,
        &sides.local.with_overrides(endpoint, there),
        &wanted.instance,
    );
    if link
        .plan_remote_write(sides.now_ms, &wanted.instance, Some(there))
        .is_some()
        || has_ended
    {
        plan.add_remote_write(WriteOperation::Edit, WriteTarget::Application, endpoint, &wanted);
    }
}
