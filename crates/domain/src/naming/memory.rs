//! Memory usage of the registry, and the remaining capacity for new instances.
//!
//! All instance records count, because every node stores the records of all nodes. The figures are estimates, which
//! `loadtest capacity` compares with the actual process memory.

use super::instance::Instance;
use super::record::RecordBody;
use super::registry::Registry;
use super::service::InstanceEntry;

/// Memory usage of an instance record, a persistent instance or a mirrored instance, without metadata, in bytes.
const RECORD_BYTES: usize = 480;
/// Memory of a service without its instances, in bytes.
const SERVICE_BYTES: usize = 1_200;
/// Memory overhead of a metadata entry, excluding its key and value strings, in bytes.
const METADATA_ENTRY_BYTES: usize = 64;

impl Registry {
    /// Approximate memory of all services and instances, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.index.entry_bytes + self.services.len() * SERVICE_BYTES
    }

    /// Sets the memory limit of the registry. Nothing is evicted if usage exceeds it.
    pub fn set_memory_limit(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Returns how many more instance records without metadata this node may write within the memory limit. The node
    /// may always own `own_min` records, even above the limit.
    pub fn remaining_capacity(&self, own_min: usize) -> usize {
        let by_memory = self.bytes_max.saturating_sub(self.memory_bytes()) / RECORD_BYTES;
        by_memory.max(own_min.saturating_sub(self.local_record_count()))
    }

    /// Returns [`Registry::remaining_capacity`] in bytes.
    pub fn remaining_capacity_bytes(&self, own_min: usize) -> usize {
        self.remaining_capacity(own_min) * RECORD_BYTES
    }
}

impl InstanceEntry {
    /// Approximate memory usage of this instance entry, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        let records = self.records.iter().map(|record| match &record.body {
            RecordBody::Live { instance, .. } => instance_memory_bytes(instance),
            RecordBody::Tombstone { .. } => RECORD_BYTES,
        });
        let others = self.persistent.iter().chain(&self.copy);
        records
            .chain(others.map(|other| instance_memory_bytes(&other.instance)))
            .sum()
    }
}

fn instance_memory_bytes(instance: &Instance) -> usize {
    let pairs = instance.metadata.iter();
    let metadata: usize = pairs
        .map(|(name, value)| METADATA_ENTRY_BYTES + name.len() + value.len())
        .sum();
    RECORD_BYTES + metadata + instance.id().len()
}
