//! The service registry as pure logic: which instances exist, which node reported them, and what readers see.
//!
//! - [`Instance`] is what a client registers. [`Record`] is what one node reports about an instance.
//! - Each node changes only its own records, so two nodes never change the same one. The [`Origin`] of a record is the
//!   node that wrote it, plus a boot number that increases with each start of that node's registry.
//! - If several nodes report the same instance, readers see the record with the highest [`Stamp`]. A stamp is the
//!   logical timestamp of the client's operation. Nodes exchange their clock values and advance to the highest one, so
//!   stamps from different nodes are comparable.
//! - Each node numbers its changes ([`Revision`]). A peer acknowledges the last revision it received and is sent the
//!   later changes ([`Batch`]). Nodes also compare digests of buckets of services. If a digest differs, the peer is
//!   sent all records of that bucket ([`Bucket`]).
//! - [`Registry`] contains the records of this node and replicas of those of all other nodes. Its inputs are client
//!   requests, the time, changes from peers, and the replicated state (persistent instances and operator settings:
//!   [`Overlay`]). Its outputs are [`RegistryEvent`]s and a [`View`] for each reader.
//!
//! This module reads no clock, never blocks and does no I/O. The caller passes monotonic times in milliseconds, so a
//! test can simulate many nodes in one loop.

mod bucket;
pub(crate) mod bugs;
mod changes;
mod checker;
mod dns;
mod expiry;
mod followed;
mod health;
mod instance;
mod memory;
mod overlay;
mod own;
mod own_keys;
mod places;
mod publishers;
mod record;
mod registry;
mod replica;
mod replicated;
mod returning;
mod service;
mod service_table;
mod stamp;
mod view;
mod wheel;
mod withdraw;

pub use bucket::{Bucket, PAGE_COUNT};
pub use changes::{BUCKETS, Digest, bucket_of};
pub use checker::{Checker, HttpCheck, WrongChecker};
pub use dns::{DnsEntry, DnsService, Host, Placed, Target, Targets, Unreachable, part_for};
pub use followed::Sides;
#[cfg(test)]
pub(crate) use followed::beside_copy;
pub use health::HealthFacts;
pub use instance::{BEAT_INTERVAL_MS, BEAT_TIMEOUT_MS, DELETE_TIMEOUT_MS, Instance, Metadata, preserved};
pub use overlay::{
    ClusterMetadata, InstanceOverride, MetadataPatch, Overlay, OverridePatch, ServiceMetadata,
};
pub use publishers::Publisher;
pub use record::{Body, Origin, Owner, Record, RecordKey, Revision};
pub use registry::{Beat, Kind, Registration, Registry, RegistryEvent, WrongKind};
pub use replica::{Batch, BatchRefused, Delta, Dropped};
pub use replicated::{Replicated, ServiceRefusal};
pub use service::{InstanceView, Persistent};
pub use stamp::{Clocks, Stamp, StampClock, Times};
pub use view::{Filter, Tally, View, Whole};

#[cfg(test)]
mod tests;
