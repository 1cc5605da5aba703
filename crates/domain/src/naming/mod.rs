//! The service registry as pure logic: which instances exist, which node reported them, and what readers see.
//!
//! - [`Instance`] is what a client registers. [`Record`] is what one node reports about an instance.
//! - Each node changes only its own records, so two nodes never change the same one. The [`Origin`] of a record is the
//!   node that wrote it, and a number that rises with each start of that node's registry.
//! - If several nodes report the same instance, readers see the record with the highest [`Stamp`]. A stamp is the time
//!   of the client's operation, on a logical clock. Nodes exchange the times of their clocks and advance them to the
//!   highest one, so stamps of different nodes can be compared.
//! - Each node numbers its changes ([`Revision`]). A peer confirms the last number that it has received, and gets the
//!   changes after it ([`Batch`]). Nodes also compare digests of groups of services. If one
//!   differs, the peer gets all records of that group ([`Bucket`]).
//! - [`Registry`] holds the records of this node and copies of those of all others. Its input is requests of clients,
//!   the time, changes from peers, and the replicated state (persistent instances, and operators' settings:
//!   [`Overlay`]). Its output is [`RegistryEvent`]s, and a [`View`] for each reader.
//!
//! This module reads no clock, never waits and does no I/O. The caller passes monotonic times in milliseconds. So a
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
