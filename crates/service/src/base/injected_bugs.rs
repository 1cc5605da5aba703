//! Injected bugs that corrupt a request before it is handled, or a response before it is sent. Bugs in deeper
//! layers are injected where they take effect. [`domain::injected_bugs`] describes all of them.
//!
//! Without the feature `seeded-bugs` none of these functions has an effect, and the compiler removes their calls.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use domain::injected_bugs::{ServerBug, is_enabled};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Filter, Instance, Metadata, Owner, Registry, StoredInstance};
use engine::discovery::Discovery;

/// An address that no instance has (RFC 5737).
const UNUSED_ADDRESS: &str = "192.0.2.0";

/// Fault injection: alters the namespace ID in a config key or a service key ([`ServerBug::PublicNamespaceIsSeparate`]).
#[inline]
pub(crate) fn inject_namespace_bug(id: &str) -> &str {
    match id {
        "public" if is_enabled(ServerBug::PublicNamespaceIsSeparate) => "public-apart",
        id => id,
    }
}

/// Fault injection: empties the response to a query for the configs held by clients
/// ([`ServerBug::ClientVersionsEmpty`]).
#[inline]
pub(crate) fn inject_client_metrics_bug(found: &mut BTreeMap<String, Value>) {
    if is_enabled(ServerBug::ClientVersionsEmpty) {
        found.clear();
    }
}

/// Fault injection: alters the group in the name of a service ([`ServerBug::GroupsMixed`]).
#[inline]
pub(crate) fn inject_group_bug(name: &str) -> &str {
    if is_enabled(ServerBug::GroupsMixed) {
        ""
    } else {
        name
    }
}

/// Fault injection: alters an instance sent by a client ([`ServerBug::WeightAndMetadataLost`]).
#[inline]
pub(crate) fn inject_instance_bug(instance: &mut Instance) {
    if is_enabled(ServerBug::WeightAndMetadataLost) {
        instance.weight = 1.0;
        instance.metadata = Metadata::default();
    }
}

/// Fault injection: mishandles the re-registration of a known instance. Returns true if the registration must
/// be ignored ([`ServerBug::ReregistrationChangesWeight`], [`ServerBug::ReregistrationIgnored`]).
#[inline]
pub(crate) fn inject_registration_bug(
    discovery: &Discovery,
    service: &ServiceKey,
    endpoint: &Endpoint,
    instance: &mut Instance,
) -> bool {
    has_reregistration_bug()
        && discovery
            .with_registry(|registry, _| inject_reregistration_bug(registry, service, endpoint, instance))
}

/// Fault injection: mishandles a batch registration. Returns true if the caller must skip the normal
/// registration (see [`inject_registration_bug`], and [`ServerBug::BatchKeepsOldInstances`]).
#[inline]
pub(crate) fn inject_batch_registration_bug(
    registry: &mut Registry,
    now_ms: u64,
    connection: &Arc<str>,
    service: &ServiceKey,
    set: &mut Vec<(Endpoint, Instance, bool)>,
) -> bool {
    if is_enabled(ServerBug::BatchKeepsOldInstances) {
        let owner = Owner::Connection(Arc::clone(connection));
        return set.iter().all(|(endpoint, instance, healthy)| {
            let added = registry.register(now_ms, &owner, service, endpoint, instance.clone(), *healthy);
            added.is_ok()
        });
    }
    if !has_reregistration_bug() {
        return false;
    }
    set.retain_mut(|(endpoint, instance, _)| {
        !inject_reregistration_bug(registry, service, endpoint, instance)
    });
    set.is_empty()
}

fn has_reregistration_bug() -> bool {
    is_enabled(ServerBug::ReregistrationChangesWeight) || is_enabled(ServerBug::ReregistrationIgnored)
}

fn inject_reregistration_bug(
    registry: &Registry,
    service: &ServiceKey,
    endpoint: &Endpoint,
    instance: &mut Instance,
) -> bool {
    let Some(known) = registry.instance(service, endpoint) else {
        return false;
    };
    if is_enabled(ServerBug::ReregistrationChangesWeight) {
        instance.weight = known.instance.weight + 1.0;
    }
    is_enabled(ServerBug::ReregistrationIgnored)
}

/// Fault injection: registers a persistent instance on this node only. Returns true if the bug was injected
/// ([`ServerBug::PersistentForgotten`]).
#[inline]
pub(crate) fn inject_persistent_instance_bug(
    discovery: &Discovery,
    service: &ServiceKey,
    endpoint: &Endpoint,
    instance: &StoredInstance,
) -> bool {
    if is_enabled(ServerBug::PersistentForgotten) {
        discovery.update_registry(|registry, now_ms| {
            registry.set_persistent_instance(now_ms, service, endpoint, Some(instance.clone()));
        });
    }
    is_enabled(ServerBug::PersistentForgotten)
}

/// Fault injection: redirects a deregistration to an unused address ([`ServerBug::NotDeregistered`]).
#[inline]
pub(crate) fn inject_deregistration_bug(endpoint: &mut Endpoint) {
    if is_enabled(ServerBug::NotDeregistered) {
        endpoint.ip = UNUSED_ADDRESS.into();
    }
}

/// Fault injection: whether heartbeats are acknowledged without being handled ([`ServerBug::HeartbeatsIgnored`]).
#[inline]
pub(crate) fn ignores_heartbeats() -> bool {
    is_enabled(ServerBug::HeartbeatsIgnored)
}

/// Fault injection: whether the instances of a closed connection stay registered ([`ServerBug::DeadInstancesRemain`]).
#[inline]
pub(crate) fn keeps_dead_instances() -> bool {
    is_enabled(ServerBug::DeadInstancesRemain)
}

/// Fault injection: alters the filter of an instance query ([`ServerBug::ClustersIgnored`],
/// [`ServerBug::DisabledShown`]).
#[inline]
pub(crate) fn inject_filter_bug(filter: &mut Filter) {
    if is_enabled(ServerBug::ClustersIgnored) {
        filter.clusters = Box::default();
    }
    if is_enabled(ServerBug::DisabledShown) {
        filter.with_disabled = true;
    }
}

/// Fault injection: alters the page offset of a service list ([`ServerBug::PagesIgnored`]).
#[inline]
pub(crate) fn inject_paging_bug(skip: &mut usize) {
    if is_enabled(ServerBug::PagesIgnored) {
        *skip = 0;
    }
}
