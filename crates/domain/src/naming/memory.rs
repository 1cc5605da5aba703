//! Memory usage of the registry, and whether it has room for a write.
//!
//! All instance records count, because every node stores the records of all nodes. The figures are estimates, which
//! `loadtest capacity` compares with the actual process memory.
//!
//! A node checks only the writes of its own clients. It never rejects what a peer replicates, so the registry can
//! exceed its limit, and running providers must stay listed in that state:
//!
//! - A write that needs no additional memory is always accepted.
//! - A provider that moves to another connection or node *repeats* its registration. The new record shares the metadata
//!   of the old one, so it has a fixed size. Such records are limited by their number instead.

use std::collections::BTreeSet;

use crate::model::{Endpoint, ServiceKey};

use super::instance::{Instance, Metadata};
use super::operator_settings::{
    ClusterMetadata, InstanceOverride, MetadataPatch, OverridePatch, ServiceMetadata,
};
use super::record::{Owner, Record};
use super::registry::Registry;
use super::service::InstanceEntry;

/// Memory usage of an instance record, a persistent instance or a mirrored instance, without metadata, in bytes.
const RECORD_BYTES: usize = 480;
/// Memory of a service without its instances, in bytes.
const SERVICE_BYTES: usize = 1_200;
/// Memory overhead of a metadata entry, excluding its key and value strings, in bytes.
const METADATA_ENTRY_BYTES: usize = 64;
/// Operator settings may use 1/N of the limit even if instances have filled the registry. An operator must still be
/// able to take an instance offline, and the routes of Nacos send its metadata along.
const SETTINGS_RESERVE_DIVISOR: usize = 10;

/// The memory that a registration adds to the registry and frees in it.
#[derive(Debug, Default)]
struct Growth {
    added_bytes: usize,
    freed_bytes: usize,
    /// Number of new records that repeat a registration.
    repeats: usize,
}

impl Registry {
    /// Approximate memory of all services, instances and operator settings, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.index.entry_bytes + self.index.settings_bytes + self.services.len() * SERVICE_BYTES
    }

    /// Sets the memory limit of the registry. Nothing is evicted if usage exceeds it.
    pub fn set_memory_limit(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// The memory that is left for new instances, in bytes.
    pub fn remaining_bytes(&self) -> usize {
        self.bytes_max.saturating_sub(self.memory_bytes())
    }

    /// Whether an owner may register these instances. Those of a connection replace all that it has in the service.
    pub fn has_room_for_instances<'a>(
        &self,
        owner: &Owner,
        service: &ServiceKey,
        instances: impl Iterator<Item = (&'a Endpoint, &'a Instance)>,
    ) -> bool {
        let mut replaced = match owner {
            Owner::Connection(id) => BTreeSet::from_iter(self.instances_of_connection(id, service)),
            Owner::Heartbeats => BTreeSet::new(),
        };
        let mut growth = Growth::default();
        let mut instances = instances.peekable();
        if instances.peek().is_some() {
            growth.added_bytes += self.new_service_bytes(service);
        }

        for (endpoint, instance) in instances {
            // A batch can name an endpoint twice, but replaces its record only once.
            let may_replace = replaced.remove(endpoint) || *owner == Owner::Heartbeats;
            let entry = self.instance_entry(service, endpoint);
            let own = entry.and_then(|entry| entry.record(self.local_origin, owner));
            growth.add_record(entry, own.filter(|_| may_replace), instance);
        }
        for endpoint in &replaced {
            if let Some(entry) = self.instance_entry(service, endpoint)
                && let Some(own) = entry.record(self.local_origin, owner)
            {
                growth.freed_bytes += entry.unshared_bytes(own);
            }
        }

        growth.added_bytes.saturating_sub(growth.freed_bytes) <= self.remaining_bytes()
            && growth.repeats <= self.remaining_repeats()
    }

    /// Whether a full heartbeat may be handled. It registers its instance unless heartbeats already keep that alive.
    pub fn has_room_for_heartbeat(&self, service: &ServiceKey, endpoint: &Endpoint, full: &Instance) -> bool {
        let entry = self.instance_entry(service, endpoint);
        let record = entry.and_then(InstanceEntry::heartbeat_record);
        record.is_some_and(Record::is_live)
            || self.has_room_for_instances(&Owner::Heartbeats, service, std::iter::once((endpoint, full)))
    }

    /// How many more records this node may write for registrations that it already has. It can always take over each
    /// instance of the cluster.
    pub(super) fn remaining_repeats(&self) -> usize {
        let records_max = self.instance_count() + self.bytes_max / RECORD_BYTES;
        records_max.saturating_sub(self.local_record_count())
    }

    /// The memory that is left for operator settings, in bytes.
    pub fn remaining_settings_bytes(&self) -> usize {
        let reserve = self.bytes_max / SETTINGS_RESERVE_DIVISOR;
        let left_of_reserve = reserve.saturating_sub(self.index.settings_bytes);
        self.remaining_bytes().max(left_of_reserve)
    }

    /// The additional memory for storing a persistent instance, in bytes.
    pub fn persistent_instance_growth(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
        instance: &Instance,
    ) -> usize {
        let entry = self.instance_entry(service, endpoint);
        let before = entry.and_then(|entry| entry.persistent.as_ref());
        let before_bytes = before.map_or(0, |before| instance_memory_bytes(&before.instance));
        self.new_service_bytes(service) + instance_memory_bytes(instance).saturating_sub(before_bytes)
    }

    /// The additional memory for storing the settings of a service, in bytes.
    pub fn service_settings_growth(&self, service: &ServiceKey, settings: &ServiceMetadata) -> usize {
        let before = self
            .operator_settings(service)
            .and_then(|all| all.service.as_ref());
        let before_bytes = before.map_or(0, ServiceMetadata::memory_bytes);
        self.new_service_bytes(service) + settings.memory_bytes().saturating_sub(before_bytes)
    }

    /// The additional memory for storing the settings of a cluster, in bytes.
    pub fn cluster_settings_growth(
        &self,
        service: &ServiceKey,
        cluster: &str,
        settings: &ClusterMetadata,
    ) -> usize {
        let before = self
            .operator_settings(service)
            .and_then(|all| all.clusters.get(cluster));
        let before_bytes = before.map_or(0, ClusterMetadata::memory_bytes);
        settings.memory_bytes().saturating_sub(before_bytes)
    }

    /// An upper bound of the additional memory for patching the override of an instance, in bytes. A patch without
    /// metadata is free for an instance that exists.
    pub fn override_growth(&self, service: &ServiceKey, endpoint: &Endpoint, patch: &OverridePatch) -> usize {
        let before = self
            .operator_settings(service)
            .and_then(|all| all.instances.get(endpoint));
        let metadata_bytes = match &patch.metadata {
            MetadataPatch::Keep | MetadataPatch::Unset(_) => 0,
            MetadataPatch::Merge(metadata) => metadata.memory_bytes(),
            MetadataPatch::Remove(names) => names_memory_bytes(names),
            MetadataPatch::Set(metadata) => {
                let before_bytes = before.map_or(0, |before| before.metadata.memory_bytes());
                metadata.memory_bytes().saturating_sub(before_bytes)
            }
        };
        let is_known = before.is_some() || self.instance_entry(service, endpoint).is_some();
        metadata_bytes + if is_known { 0 } else { RECORD_BYTES }
    }

    fn new_service_bytes(&self, service: &ServiceKey) -> usize {
        if self.has_service(service) {
            0
        } else {
            SERVICE_BYTES
        }
    }
}

impl Growth {
    /// Counts the record of an instance, which replaces the record `own` of the same owner, if there is one.
    fn add_record(&mut self, entry: Option<&InstanceEntry>, own: Option<&Record>, instance: &Instance) {
        let Some(entry) = entry else {
            self.added_bytes += instance_memory_bytes(instance);
            return;
        };
        // A provider that migrates to this cluster repeats the instance that was mirrored for it.
        let mirrored = entry.copy.iter().map(|copy| &*copy.instance);
        let is_repeat = entry
            .registrations()
            .chain(mirrored)
            .any(|known| known.metadata == instance.metadata && known.id().len() >= instance.id().len());

        match own {
            Some(_) if is_repeat => {}
            Some(own) => {
                self.added_bytes += instance_memory_bytes(instance) - RECORD_BYTES;
                self.freed_bytes += entry.unshared_bytes(own);
            }
            None if is_repeat => self.repeats += 1,
            None => self.added_bytes += instance_memory_bytes(instance),
        }
    }
}

impl InstanceEntry {
    /// Approximate memory usage of this instance entry, in bytes. Metadata that its records share counts once.
    pub(super) fn memory_bytes(&self) -> usize {
        let id_bytes: usize = self.registrations().map(|instance| instance.id().len()).sum();
        let stored = self.persistent.iter().chain(&self.copy);
        let stored_bytes: usize = stored.map(|stored| instance_memory_bytes(&stored.instance)).sum();
        self.records.len() * RECORD_BYTES + id_bytes + self.distinct_metadata_bytes() + stored_bytes
    }

    fn distinct_metadata_bytes(&self) -> usize {
        let all = self.registrations().map(|instance| &instance.metadata);
        // The usual case needs no allocation.
        if self.records.len() == 1 {
            return all.map(Metadata::memory_bytes).sum();
        }
        let mut distinct = Vec::from_iter(all);
        distinct.sort_unstable_by_key(|metadata| metadata.address());
        distinct.dedup_by_key(|metadata| metadata.address());
        distinct.into_iter().map(Metadata::memory_bytes).sum()
    }

    /// The memory that is freed when a record loses its settings, in bytes.
    fn unshared_bytes(&self, record: &Record) -> usize {
        let Some((instance, _)) = record.settings() else {
            return 0;
        };
        let address = instance.metadata.address();
        let users = self
            .registrations()
            .filter(|other| other.metadata.address() == address);
        let metadata_bytes = if users.count() == 1 {
            instance.metadata.memory_bytes()
        } else {
            0
        };
        metadata_bytes + instance.id().len()
    }

    /// The settings of all live records.
    fn registrations(&self) -> impl Iterator<Item = &Instance> {
        let settings = self.records.iter().filter_map(Record::settings);
        settings.map(|(instance, _)| &**instance)
    }
}

impl Metadata {
    /// Approximate memory usage, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.len() * METADATA_ENTRY_BYTES + self.text_bytes()
    }
}

impl MetadataPatch {
    /// Approximate memory usage, in bytes.
    pub fn memory_bytes(&self) -> usize {
        match self {
            MetadataPatch::Keep => 0,
            MetadataPatch::Set(metadata) | MetadataPatch::Merge(metadata) => metadata.memory_bytes(),
            MetadataPatch::Remove(names) | MetadataPatch::Unset(names) => names_memory_bytes(names),
        }
    }
}

impl ServiceMetadata {
    pub(super) fn memory_bytes(&self) -> usize {
        self.selector.len() + self.metadata.memory_bytes()
    }
}

impl ClusterMetadata {
    pub(super) fn memory_bytes(&self) -> usize {
        RECORD_BYTES + self.checker.len() + self.metadata.memory_bytes()
    }
}

impl InstanceOverride {
    pub(super) fn memory_bytes(&self) -> usize {
        RECORD_BYTES + self.metadata.memory_bytes() + names_memory_bytes(&self.hidden)
    }
}

fn instance_memory_bytes(instance: &Instance) -> usize {
    RECORD_BYTES + instance.metadata.memory_bytes() + instance.id().len()
}

fn names_memory_bytes(names: &BTreeSet<Box<str>>) -> usize {
    names.iter().map(|name| METADATA_ENTRY_BYTES + name.len()).sum()
}
