//! Decision logic that keeps this cluster in sync with a remote registry during a live migration. The remote registry
//! is a running Nacos or r-nacos.
//!
//! | Module | Responsibility |
//! |---|---|
//! | `sides` | three-way comparison and conflict resolution for configs and persistent instances, including read-only mode |
//! | `base` | matching a stored sync base to a registry; also used by import and export |
//! | `mapping` | merging the lists in Dubbo's `mapping` group |
//! | `removals` | whether a removal is applied immediately, deferred, or requires confirmation by an operator |
//! | `service` | comparison of one service, using the next four modules; `plan` defines its input and output |
//! | `copies_there` | creating and removing remote copies of local instances |
//! | `copies_here` | creating and removing local copies of remote instances |
//! | `persistent` | copying and removing persistent instances |
//! | `link` | merging the weight, `enabled` flag and metadata of an instance that exists on both sides |
//! | `check` | verifying that consumers get the same instances on both sides |
//! | `new_names` | finding new names in a long list with few reads |
//! | `pauses` | the delay between two comparisons |
//! | `task` | the sync task and its records in the replicated state |
//!
//! In names, "here" and "ours" mean local (this cluster), and "there" and "theirs" mean remote. A *copy* is an
//! ephemeral instance that the sync worker registers on one side for an application that is registered on the other. In
//! *read-only* mode, the remote registry is another rnacos site and is never written to.
//!
//! This module reads no clock and does no I/O. The caller passes complete lists of both sides. Nothing is decided
//! without a complete list, so an unresponsive server never causes a removal.

mod address;
mod base;
mod check;
mod copies_here;
mod copies_there;
mod link;
mod mapping;
mod new_names;
mod pauses;
mod persistent;
mod plan;
mod removals;
mod service;
mod sides;
mod task;

pub use crate::naming::Persistent as Registered;
pub use address::{COPIED_FROM, LOST_FROM, UnclearAddress, address_to_store, reason_without_login};
pub use base::{BaseEntry, RegistryId, matching_registries};
pub use check::{Differences, difference};
pub use copies_there::{BEAT_TIMES, without_beat_times};
pub use mapping::{GROUP as MAPPING_GROUP, merged};
pub use new_names::NewNames;
pub use pauses::pause;
pub use plan::{Comparison, Listed, Made, Plan, Rules, Target, There, Verb, Write, instance_md5};
pub use removals::{Judged, RemovalEffect, Removals};
pub use service::ServiceMemory;
pub use sides::{Agreed, ONLY_HERE, Side, Step, compare, is_conflict, mirror};
pub use task::{Edit, FollowRefusal, Followed, Note, Phase, Report, TEXT_BYTES_MAX, Task};

#[cfg(test)]
mod tests;
