//! Instances with the same address in several clusters of a service.
//!
//! In Nacos, an HTTP client is identified by its address and has one instance per service. Registering in another
//! cluster moves the instance, and a deregistration without a cluster removes it from any cluster (nacos-protocol.md,
//! "Data model"). In rnacos, the cluster is part of the instance key, because a gRPC connection may register the same
//! address in several clusters. This module applies the Nacos rule to HTTP clients.

use crate::model::{Endpoint, ServiceKey, address};

use super::record::{Owner, Record};
use super::registry::{InstanceKind, Registry};
use super::service::InstanceEntry;

impl Registry {
    /// Finds the instances at an address when the client did not specify a cluster: the instance at the endpoint
    /// `there` if it exists, otherwise those in the other clusters of the service. Only instances of the given kind
    /// match, and ephemeral ones only if they are kept alive by heartbeats. Returns `there` if nothing matches, so the
    /// result is never empty.
    pub fn find_in_any_cluster(
        &self,
        service: &ServiceKey,
        there: &Endpoint,
        kind: InstanceKind,
    ) -> Vec<Endpoint> {
        let is_of_kind = |entry: &InstanceEntry| match kind {
            InstanceKind::Ephemeral => {
                let beats = |record: &Record| record.is_live() && record.owner == Owner::Heartbeats;
                entry.winning_record().is_some_and(Record::is_live) && entry.records.iter().any(beats)
            }
            InstanceKind::Persistent => entry.persistent.is_some(),
        };
        let found = self.find_at_address(service, there, is_of_kind);
        if found.is_empty() {
            vec![there.clone()]
        } else {
            found
        }
    }

    /// The ephemeral instances that a deregistration over HTTP means. Those of HTTP clients come first. Any other at
    /// the address may be a placeholder, which an operator wants to remove.
    pub fn http_deregistration_targets(&self, service: &ServiceKey, named: &Endpoint) -> Vec<Endpoint> {
        let found = self.find_in_any_cluster(service, named, InstanceKind::Ephemeral);
        if found.contains(named) {
            return vec![self.find_endpoint(service, named)];
        }
        found
    }

    /// The lookup of every deregistration: the exact endpoint if it matches, otherwise the same address in any cluster.
    pub(super) fn find_at_address(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
        matches: impl Fn(&InstanceEntry) -> bool,
    ) -> Vec<Endpoint> {
        if self.instance_entry(service, endpoint).is_some_and(&matches) {
            return vec![endpoint.clone()];
        }
        self.entries_in_other_clusters(service, endpoint)
            .filter(|(_, entry)| matches(entry))
            .map(|(endpoint, _)| endpoint.clone())
            .collect()
    }

    /// Finds the instance at the endpoint `there` or, failing that, at the same address in another cluster of the
    /// service, regardless of how it is kept alive. Returns `there` if nothing matches.
    pub fn find_endpoint(&self, service: &ServiceKey, there: &Endpoint) -> Endpoint {
        if self.instance(service, there).is_some() {
            return there.clone();
        }
        let mut others = self
            .entries_in_other_clusters(service, there)
            .map(|(place, _)| place);
        let found = others.find(|place| self.instance(service, place).is_some());
        found.unwrap_or(there).clone()
    }

    /// Finds the instance that a heartbeat belongs to, which may be in a different cluster than the heartbeat
    /// specifies. Recently deregistered instances also match, so that a late heartbeat does not recreate them. Returns
    /// `there` if nothing matches.
    pub fn heartbeat_target(&self, now_ms: u64, service: &ServiceKey, there: &Endpoint) -> Endpoint {
        let is_live = |entry: &InstanceEntry| entry.heartbeat_record().is_some_and(Record::is_live);
        if self.instance_entry(service, there).is_some_and(is_live) {
            return there.clone();
        }
        let found = self
            .find_in_any_cluster(service, there, InstanceKind::Ephemeral)
            .swap_remove(0);
        if found != *there || self.instance_entry(service, there).is_some() {
            return found;
        }
        let has_left = |entry: &InstanceEntry| {
            entry
                .winning_record()
                .is_some_and(|winner| winner.holds_off_heartbeats(now_ms))
        };
        let mut others = self.entries_in_other_clusters(service, there);
        let left = others.find(|(_, entry)| has_left(entry));
        left.map_or_else(|| there.clone(), |(place, _)| place.clone())
    }

    /// Persistent instances with this address in other clusters of the service.
    pub fn persistent_instances_in_other_clusters(
        &self,
        service: &ServiceKey,
        here: &Endpoint,
    ) -> Vec<Endpoint> {
        let others = self.entries_in_other_clusters(service, here);
        let persistent = others.filter(|(_, entry)| entry.persistent.is_some());
        persistent.map(|(endpoint, _)| endpoint.clone()).collect()
    }

    /// After an HTTP client has registered at the endpoint `here`, removes its instances in other clusters of the
    /// service. Instances that a gRPC connection keeps alive are not removed.
    pub fn remove_from_other_clusters(&mut self, now_ms: u64, service: &ServiceKey, here: &Endpoint) {
        let beats_alone = |entry: &InstanceEntry| {
            let mut live = entry.records.iter().filter(|record| record.is_live());
            entry.winning_record().is_some_and(Record::is_live)
                && live.all(|record| record.owner == Owner::Heartbeats)
        };
        let others = self.entries_in_other_clusters(service, here);
        let left = others.filter(|(_, entry)| beats_alone(entry));
        let left: Vec<Endpoint> = left.map(|(endpoint, _)| endpoint.clone()).collect();
        for endpoint in left {
            self.deregister(now_ms, service, &endpoint);
        }
    }

    /// Returns the instance entries with the same address in other clusters. Endpoints are sorted by address first, so
    /// the cost depends on the number of matches and not on the size of the service. An IPv6 address requires a full
    /// scan, because its other spellings also match and can sort anywhere.
    fn entries_in_other_clusters<'a>(
        &'a self,
        service: &ServiceKey,
        here: &'a Endpoint,
    ) -> impl Iterator<Item = (&'a Endpoint, &'a InstanceEntry)> {
        use std::ops::Bound::{Excluded, Unbounded};
        let same = |place: &(&Endpoint, &InstanceEntry)| place.0.ip == here.ip && place.0.port == here.port;
        let is_ipv6 = here.ip.contains(':');
        let service = self.services.get(service).filter(|service| {
            let first = service.endpoints().next();
            is_ipv6
                || service.had_several_clusters
                || first.is_some_and(|first| first.cluster != here.cluster)
        });
        let entries = service.map(|service| &service.entries);
        entries.into_iter().flat_map(move |entries| {
            let below = entries.range::<Endpoint, _>((Unbounded, Excluded(here)));
            let above = entries.range::<Endpoint, _>((Excluded(here), Unbounded));
            let below = below.rev().take_while(same);
            let all = is_ipv6.then_some(entries).into_iter().flatten();
            let spelled = all.filter(|(place, _)| {
                place.port == here.port && place.ip != here.ip && address::same_host(&place.ip, &here.ip)
            });
            below.chain(above.take_while(same)).chain(spelled)
        })
    }
}
