//! The memory that the registry takes, and the room that is left for new instances.
//!
//! All records count, because every node holds those of all nodes. The figures are estimates, which `loadtest capacity`
//! compares with the memory of a process.

use super::instance::Instance;
use super::record::Body;
use super::registry::Registry;
use super::service::Entry;

/// Memory of a record, a persistent instance or a copy, without metadata, in bytes.
const RECORD_BYTES: usize = 480;
/// Memory of a service without its instances, in bytes.
const SERVICE_BYTES: usize = 1_200;
/// Memory of a name and a value in metadata, without their texts, in bytes.
const PAIR_BYTES: usize = 64;

impl Registry {
    /// Approximate memory of all services and instances, in bytes.
    pub fn bytes(&self) -> usize {
        self.listed.entry_bytes + self.services.len() * SERVICE_BYTES
    }

    /// Sets the memory that the registry may take. Nothing is removed if it takes more.
    pub fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Number of further records without metadata that this node may write: as many as fit into the memory, or as many
    /// as it lacks to have `own_min` of its own.
    pub fn room(&self, own_min: usize) -> usize {
        let by_memory = self.bytes_max.saturating_sub(self.bytes()) / RECORD_BYTES;
        by_memory.max(own_min.saturating_sub(self.own_records()))
    }

    /// Memory that [`Registry::room`] stands for, in bytes.
    pub fn room_bytes(&self, own_min: usize) -> usize {
        self.room(own_min) * RECORD_BYTES
    }
}

impl Entry {
    /// Approximate memory of everything that is known about this instance.
    pub(super) fn bytes(&self) -> usize {
        let records = self.records.iter().map(|record| match &record.body {
            Body::Live { instance, .. } => bytes_of(instance),
            Body::Tombstone { .. } => RECORD_BYTES,
        });
        let others = self.persistent.iter().chain(self.copy.as_deref());
        records.chain(others.map(|other| bytes_of(&other.instance))).sum()
    }
}

fn bytes_of(instance: &Instance) -> usize {
    let pairs = instance.metadata.iter();
    let metadata: usize = pairs
        .map(|(name, value)| PAIR_BYTES + name.len() + value.len())
        .sum();
    RECORD_BYTES + metadata
}
