//! Decision logic that keeps this cluster in sync with a remote registry during a live migration. The remote registry
//! is a running Nacos or r-nacos.
//!
//! | Module | Responsibility |
//! |---|---|
//! | `three_way_merge` | three-way comparison and conflict resolution for configs and persistent instances, including read-only mode |
//! | `last_synced` | finding the last-synced state of a remote registry; also used by import and export |
//! | `dubbo_mapping` | merging the lists in Dubbo's `dubbo_mapping` group |
//! | `removals` | whether a removal is applied immediately, deferred, or requires confirmation by an operator |
//! | `service` | comparison of one service, using the next four modules; `plan` defines its input and output |
//! | `remote_mirrors` | creating and removing remote mirrors of local instances |
//! | `local_mirrors` | creating and removing local mirrors of remote instances |
//! | `persistent_instances` | copying and removing persistent instances |
//! | `instance_merge` | merging the weight, `enabled` flag and metadata of an instance that exists on both sides |
//! | `consistency` | verifying that consumers get the same instances on both sides |
//! | `new_name_search` | finding new names in a long list with few reads |
//! | `poll_interval` | the delay between two comparisons |
//! | `task` | the registry sync task and its replicated per-object state |
//!
//! In names, "here" and "ours" mean local (this cluster), and "there" and "theirs" mean remote. A *mirrored
//! instance* (`copy` in names) is an ephemeral instance that the registry sync worker registers on one side
//! for an application that is registered on the other. In *read-only* mode, the remote registry is another
//! rnacos site and is never written to.
//!
//! This module reads no clock and does no I/O. The caller passes complete lists of both sides. Nothing is decided
//! without a complete list, so an unresponsive server never causes a removal.

mod address;
mod consistency;
mod dubbo_mapping;
mod instance_merge;
mod last_synced;
mod local_mirrors;
mod new_name_search;
mod persistent_instances;
mod plan;
mod poll_interval;
mod remote_mirrors;
mod removals;
mod service;
mod task;
mod three_way_merge;

pub use crate::naming::StoredInstance as Registered;
pub use address::{
    AmbiguousAddress, CONFLICT_MESSAGE_PREFIX, SYNCED_CONFIG_MESSAGE_PREFIX, normalize_registry_address,
    reason_without_credentials,
};
pub use consistency::{DifferenceTracker, describe_difference};
pub use dubbo_mapping::{DUBBO_MAPPING_GROUP as MAPPING_GROUP, merge_application_lists};
pub use last_synced::{LastSyncedEntry, RegistryId, matching_registries};
pub use new_name_search::NewNameSearch;
pub use plan::{
    InstanceOrigin, RemoteInstance, RemoteService, RemoteWrite, ServiceSyncSnapshot, SyncPlan, SyncRules,
    WriteOperation, WriteTarget, instance_md5,
};
pub use poll_interval::pause_after_comparison;
pub use remote_mirrors::{HEARTBEAT_METADATA_KEYS, without_heartbeat_settings};
pub use removals::{RemovalDecision, RemovalEffect, RemovalGuard};
pub use service::ServiceSyncState;
pub use task::{
    SYNC_TASK_FIELD_BYTES_MAX, SyncEdit, SyncEditRejection, SyncKey, SyncPhase, SyncProgressJson, SyncRecord,
    SyncTask,
};
pub use three_way_merge::{
    LOCAL_ONLY_REASON, LastSyncedMd5Pair, SyncSide, SyncStep, compare, compare_read_only, is_conflict,
};

#[cfg(test)]
mod tests;
