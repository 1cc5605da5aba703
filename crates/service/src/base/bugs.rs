//! Injected bugs that corrupt a request before it is handled, or a response before it is sent. Bugs in deeper
//! layers are injected where they take effect. [`domain::injected_bugs`] describes all of them.
//!
//! Without the feature `seeded-bugs` none of these functions has an effect, and the compiler removes their calls.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use domain::injected_bugs::{Bug, is_enabled};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Filter, Instance, Metadata, Owner, Registry, StoredInstance};
use engine::discovery::Discovery;

/// An address that no instance has (RFC 5737).
const UNUSED_ADDRESS: &str = "192.0.2.0";

/// Fault injection: alters the namespace ID in a config key or a service key ([`Bug::PublicApart`]).
#[inline]
pub(crate) fn inject_namespace_bug(id: &str) -> &str {
    match id {
        "public" if is_enabled(Bug::PublicApart) => "public-apart",
        id => id,
    }
}

/// Fault injection: empties the response to a query for the configs held by clients
/// ([`Bug::ClientsUnasked`]).
#[inline]
pub(crate) fn inject_client_metrics_bug(found: &mut BTreeMap<String, Value>) {
    if is_enabled(Bug::ClientsUnasked) {
        found.clear();
    }
}

/// Fault injection: alters the group in the name of a service ([`Bug::GroupsMixed`]).
#[inline]
pub(crate) fn inject_group_bug(name: &str) -> &str {
    if is_enabled(Bug::GroupsMixed) { "" } else { name }
}

/// Fault injection: alters an instance sent by a client ([`Bug::WordsLost`]).
#[inline]
pub(crate) fn inject_instance_bug(instance: &mut Instance) {
    if is_enabled(Bug::WordsLost) {
        instance.weight = 1.0;
        instance.metadata = Metadata::default();
    }
}

/// Fault injection: mishandles the re-registration of a known instance. Returns true if the registration must
/// be ignored ([`Bug::RedoChanges`], [`Bug::RedoIgnored`]).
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
/// registration (see [`inject_registration_bug`], and [`Bug::BatchAdds`]).
#[inline]
pub(crate) fn inject_batch_registration_bug(
    registry: &mut Registry,
    now_ms: u64,
    connection: &Arc<str>,
    service: &ServiceKey,
    set: &mut Vec<(Endpoint, Instance, bool)>,
) -> bool {
    if is_enabled(Bug::BatchAdds) {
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
    is_enabled(Bug::RedoChanges) || is_enabled(Bug::RedoIgnored)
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
    if is_enabled(Bug::RedoChanges) {
        instance.weight = known.instance.weight + 1.0;
    }
    is_enabled(Bug::RedoIgnored)
}

/// Fault injection: registers a persistent instance on this node only. Returns true if the bug was injected
/// ([`Bug::PersistentForgotten`]).
#[inline]
pub(crate) fn inject_persistent_instance_bug(
    discovery: &Discovery,
    service: &ServiceKey,
    endpoint: &Endpoint,
    instance: &StoredInstance,
) -> bool {
    if is_enabled(Bug::PersistentForgotten) {
        discovery.update_registry(|registry, now_ms| {
            registry.set_persistent_instance(now_ms, service, endpoint, Some(instance.clone()));
        });
    }
    is_enabled(Bug::PersistentForgotten)
}

/// Fault injection: redirects a deregistration to an unused address ([`Bug::NotDeregistered`]).
#[inline]
pub(crate) fn inject_deregistration_bug(endpoint: &mut Endpoint) {
    if is_enabled(Bug::NotDeregistered) {
        endpoint.ip = UNUSED_ADDRESS.into();
    }
}

/// Fault injection: whether heartbeats are acknowledged without being handled ([`Bug::BeatsIgnored`]).
#[inline]
pub(crate) fn ignores_heartbeats() -> bool {
    is_enabled(Bug::BeatsIgnored)
}

/// Fault injection: whether the instances of a closed connection stay registered ([`Bug::DeadStay`]).
#[inline]
pub(crate) fn keeps_dead_instances() -> bool {
    is_enabled(Bug::DeadStay)
}

/// Fault injection: alters the filter of an instance query ([`Bug::ClustersIgnored`],
/// [`Bug::DisabledShown`]).
#[inline]
pub(crate) fn inject_filter_bug(filter: &mut Filter) {
    if is_enabled(Bug::ClustersIgnored) {
        filter.clusters = Box::default();
    }
    if is_enabled(Bug::DisabledShown) {
        filter.with_disabled = true;
    }
}

/// Fault injection: alters the page offset of a service list ([`Bug::PagesIgnored`]).
#[inline]
pub(crate) fn inject_paging_bug(skip: &mut usize) {
    if is_enabled(Bug::PagesIgnored) {
        *skip = 0;
    }
}
