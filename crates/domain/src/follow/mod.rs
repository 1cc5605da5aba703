//! Keeps this cluster and another registry equal while applications move from there to here: all decisions, as plain
//! values. The other registry is a running Nacos or r-nacos.
//!
//! | file | decides |
//! |---|---|
//! | `sides` | for a config or a persistent instance: which side has changed, and who wins if both have; the same for read-only copies |
//! | `base` | which stored agreements apply to a registry; import and export use them too |
//! | `mapping` | how the lists of Dubbo's group `mapping` are merged |
//! | `removals` | which removals are carried out at once, which wait, and which an operator must confirm |
//! | `service` | for a service: everything, with the next four files; `plan` has what it is given and what it returns |
//! | `copies_there` | which instances here get a copy there, and when that ends |
//! | `copies_here` | the same in the other direction |
//! | `persistent` | which persistent instances are copied or removed |
//! | `link` | for an instance on both sides: whose weight, `enabled` and metadata count |
//! | `check` | whether consumers get the same on both sides |
//! | `new_names` | which rows of a long list are read to find new names |
//! | `pauses` | how long the follower rests between two comparisons |
//! | `task` | nothing: it is what the replicated state remembers of all this |
//!
//! "Here" and "ours" mean this cluster, "there" and "theirs" the other registry. A *copy* is an ephemeral instance that
//! the follower has registered on one side for an application that is registered on the other. With *read-only copies*, the
//! other registry is another site of ours, and nothing is written there.
//!
//! This module reads no clock and does no I/O. The caller passes complete lists of both sides. Without a complete list
//! there is nothing to decide, so a silent server never causes a removal.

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
