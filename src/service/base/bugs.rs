//! Deliberate bugs that corrupt a request before it is handled, or a response before it is sent. Bugs in deeper layers
//! are injected where they take effect. [`domain::seeded`] describes all of them.
//!
//! Without the feature `seeded-bugs` none of these functions has an effect, and the compiler removes their calls.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Filter, Instance, Metadata, Owner, Registry, StoredInstance};
use domain::seeded::{Bug, has};
use engine::discovery::Discovery;

/// An address that no instance has (RFC 5737).
const UNUSED_ADDRESS: &str = "192.0.2.0";

/// Changes the namespace ID in the name of a config or a service ([`Bug::PublicApart`]).
#[inline]
pub(in crate::service) fn namespace(id: &str) -> &str {
    match id {
        "public" if has(Bug::PublicApart) => "public-apart",
        id => id,
    }
}

/// Empties the response to a query for the configs held by clients ([`Bug::ClientsUnasked`]).
#[inline]
pub(in crate::service) fn client_metrics(found: &mut BTreeMap<String, Value>) {
    if has(Bug::ClientsUnasked) {
        found.clear();
    }
}

/// Changes the group in the name of a service ([`Bug::GroupsMixed`]).
#[inline]
pub(in crate::service) fn group(name: &str) -> &str {
    if has(Bug::GroupsMixed) { "" } else { name }
}

/// Changes an instance sent by a client ([`Bug::WordsLost`]).
#[inline]
pub(in crate::service) fn instance(instance: &mut Instance) {
    if has(Bug::WordsLost) {
        instance.weight = 1.0;
        instance.metadata = Metadata::default();
    }
}

/// Handles the registration of an instance that any node lists already. True if it must be ignored
/// ([`Bug::RedoChanges`], [`Bug::RedoIgnored`]).
#[inline]
pub(in crate::service) fn registration(
    discovery: &Discovery,
    service: &ServiceKey,
    endpoint: &Endpoint,
    instance: &mut Instance,
) -> bool {
    has_redo_bug() && discovery.with_registry(|registry, _| repeat(registry, service, endpoint, instance))
}

/// Handles the instances that a connection registers in a service. True if nothing is left to be done (as
/// [`registration`], and [`Bug::BatchAdds`]).
#[inline]
pub(in crate::service) fn batch(
    registry: &mut Registry,
    now_ms: u64,
    connection: &Arc<str>,
    service: &ServiceKey,
    set: &mut Vec<(Endpoint, Instance, bool)>,
) -> bool {
    if has(Bug::BatchAdds) {
        let owner = Owner::Connection(Arc::clone(connection));
        return set.iter().all(|(endpoint, instance, healthy)| {
            let added = registry.register(now_ms, &owner, service, endpoint, instance.clone(), *healthy);
            added.is_ok()
        });
    }
    if !has_redo_bug() {
        return false;
    }
    set.retain_mut(|(endpoint, instance, _)| !repeat(registry, service, endpoint, instance));
    set.is_empty()
}

fn has_redo_bug() -> bool {
    has(Bug::RedoChanges) || has(Bug::RedoIgnored)
}

fn repeat(registry: &Registry, service: &ServiceKey, endpoint: &Endpoint, instance: &mut Instance) -> bool {
    let Some(known) = registry.instance(service, endpoint) else {
        return false;
    };
    if has(Bug::RedoChanges) {
        instance.weight = known.instance.weight + 1.0;
    }
    has(Bug::RedoIgnored)
}

/// Registers a persistent instance on this node only. True if that was done ([`Bug::PersistentForgotten`]).
#[inline]
pub(in crate::service) fn persistent(
    discovery: &Discovery,
    service: &ServiceKey,
    endpoint: &Endpoint,
    instance: &StoredInstance,
) -> bool {
    if has(Bug::PersistentForgotten) {
        discovery.update(|registry, now_ms| {
            registry.set_persistent(now_ms, service, endpoint, Some(instance.clone()));
        });
    }
    has(Bug::PersistentForgotten)
}

/// Changes the address of the instance to be deregistered to one that does not exist ([`Bug::NotDeregistered`]).
#[inline]
pub(in crate::service) fn deregistration(endpoint: &mut Endpoint) {
    if has(Bug::NotDeregistered) {
        endpoint.ip = UNUSED_ADDRESS.into();
    }
}

/// True if heartbeats must be acknowledged without being handled ([`Bug::BeatsIgnored`]).
#[inline]
pub(in crate::service) fn ignores_heartbeats() -> bool {
    has(Bug::BeatsIgnored)
}

/// True if the instances of a closed connection must stay ([`Bug::DeadStay`]).
#[inline]
pub(in crate::service) fn keeps_instances() -> bool {
    has(Bug::DeadStay)
}

/// Changes a query for instances ([`Bug::ClustersIgnored`], [`Bug::DisabledShown`]).
#[inline]
pub(in crate::service) fn filter(filter: &mut Filter) {
    if has(Bug::ClustersIgnored) {
        filter.clusters = Box::default();
    }
    if has(Bug::DisabledShown) {
        filter.with_disabled = true;
    }
}

/// Changes the number of services that a page of the list skips ([`Bug::PagesIgnored`]).
#[inline]
pub(in crate::service) fn page(skip: &mut usize) {
    if has(Bug::PagesIgnored) {
        *skip = 0;
    }
}
