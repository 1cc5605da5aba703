//! The service registry as pure logic: which instances exist, which node reported them, and what consumers see.
//!
//! - [`Instance`] is what a client registers. [`Record`] is what one node reports about an instance.
//! - Each node changes only its own instance records, so two nodes never change the same one. The [`Origin`] of a
//!   record is the node that wrote it, plus a boot number that differs for each start of that node's registry.
//! - If several nodes report the same instance, consumers see the record with the highest [`Timestamp`]. A
//!   timestamp is the logical time of the client's operation. Nodes exchange their clock values and advance
//!   to the highest one, so timestamps from different nodes are comparable.
//! - A record whose connection or node is gone is a *placeholder*. It keeps the instance listed while its client may
//!   return. The module `placeholders` decides what remains when a registration ends.
//! - Each node numbers its changes ([`Revision`]). A peer acknowledges the last revision it received and is sent the
//!   later changes ([`Batch`]). Nodes also compare digests of buckets of services. If a digest differs, the peer is
//!   sent all records of that bucket ([`BucketPage`]).
//! - [`Registry`] contains the instance records of this node and replicas of those of all other nodes. Its inputs are
//!   client requests, the current time, changes from peers, and the replicated state (persistent instances and operator
//!   settings: [`OperatorSettings`]). Its outputs are [`RegistryEvent`]s and a [`View`] for each query.
//!
//! This module reads no clock, never blocks and does no I/O. The caller passes monotonic times in milliseconds, so a
//! test can simulate many nodes in one loop.

mod adoption;
mod bucket_transfer;
mod changelog;
mod cross_cluster;
mod dns;
mod early_closes;
mod expiry;
mod grpc_deregister;
mod health;
mod health_check_settings;
mod inheritance;
pub(crate) mod injected_bugs;
mod instance;
mod local_record_keys;
mod local_records;
mod memory;
mod mirrored_instances;
mod operator_settings;
mod placeholders;
mod publishers;
mod reconnecting_clients;
mod record;
mod registry;
mod replica;
mod replicated_state;
mod saved_clocks;
mod service;
mod service_table;
mod timer_wheel;
mod timestamp;
mod view;

pub(crate) use adoption::LostRun;
pub use bucket_transfer::{BucketPage, PAGE_RECORDS_MAX};
pub use changelog::{BUCKET_COUNT, Digest, bucket_index};
pub use dns::{
    DnsLookupResult, DnsNameError, DnsService, Host, RingItem, SrvTarget, Targets, ring_indexes_for_client,
};
pub use early_closes::ClosedConnection;
#[cfg(test)]
pub(crate) use early_closes::SECOND_RECONNECT_WINDOW_MS;
#[cfg(test)]
pub(crate) use expiry::ISOLATION_SETTLE_MS;
pub use health::HealthDetails;
pub use health_check_settings::{Checker, HttpCheck, InvalidChecker};
pub use inheritance::{ListSource, ServiceLinks};
pub use instance::{
    DELETE_TIMEOUT_MS, HEARTBEAT_INTERVAL_MS, HEARTBEAT_TIMEOUT_MS, Instance, Metadata, preserved,
};
pub use mirrored_instances::LocalInstances;
#[cfg(test)]
pub(crate) use mirrored_instances::merge_with_mirrored_instance;
pub use operator_settings::{
    ClusterMetadata, EnableIntent, InstanceOverride, MetadataPatch, OperatorSettings, OverridePatch,
    ServiceMetadata,
};
pub use publishers::Publisher;
pub use record::{Origin, Owner, Record, RecordBody, RecordKey, Revision};
pub use registry::{
    HeartbeatResult, InstanceKind, InstanceKindMismatch, Registration, Registry, RegistryEvent,
};
pub use replica::{Batch, BatchRejected, MESSAGE_METADATA_BYTES, RecordDelta, ReplicaRemovalProgress};
pub use replicated_state::{ReplicatedNamingValue, ServiceRejection};
pub use saved_clocks::{BackupClock, SavedClocks};
pub use service::{InstanceView, StoredInstance};
pub use timestamp::{LogicalTimes, RegistryClocks, Timestamp, TimestampClock};
pub use view::{Filter, ServiceCounts, ServiceSnapshot, View};

#[cfg(test)]
mod tests;
