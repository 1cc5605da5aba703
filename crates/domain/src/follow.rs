//! Decision logic that keeps this cluster in sync with a remote registry during a live migration. The remote registry
//! is a running Nacos or r-nacos.
//!
//! | Module | Responsibility |
//! |---|---|
//! | `three_way_merge` | which side of a stored item to write; also used by import and export |
//! | `base`, `fingerprint` | the sync base, against which items are compared |
//! | `last_synced` | recognizing a remote registry by its address or its configs |
//! | `dubbo_mapping` | merging the lists in Dubbo's `mapping` group |
//! | `removals` | whether a removal is applied immediately, deferred, or requires confirmation by an operator |
//! | `service` | comparison of one service, using the next three modules; `plan` defines its input and output |
//! | `remote_mirrors` | creating and removing remote mirrors of local instances |
//! | `local_mirrors` | creating and removing local mirrors of remote instances |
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
mod base;
mod consistency;
mod dubbo_mapping;
mod fingerprint;
mod instance_merge;
mod last_synced;
mod local_mirrors;
mod new_name_search;
mod plan;
mod poll_interval;
mod remote_mirrors;
mod removals;
pub mod report;
mod service;
mod task;
mod three_way_merge;

pub use crate::application_data::{DUBBO_MAPPING_GROUP as MAPPING_GROUP, is_mapping_name};
pub use crate::naming::StoredInstance as Registered;
pub use address::{
    AmbiguousAddress, CONFLICT_MESSAGE_PREFIX, SYNCED_CONFIG_MESSAGE_PREFIX, normalize_registry_address,
    reason_without_credentials,
};
pub use base::{
    ALIASES_MAX, ANY_REVISION, ItemBase, ItemBases, KnownBases, KnownRegistry, PendingWrite, REGISTRIES_MAX,
    Sides, SyncGuard, SyncSide, Synced,
};
pub use consistency::{DifferenceTracker, describe_difference};
pub use dubbo_mapping::{application_names, is_application_list, keep_providers, merge_application_lists};
pub use fingerprint::{Field, Fingerprint};
pub use instance_merge::diff_as_patches;
pub use last_synced::{LastSyncedEntry, LastSyncedMd5Pair, RegistryId, resembling_registries};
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
    SYNC_TASK_FIELD_BYTES_MAX, SyncEdit, SyncEditRejection, SyncKey, SyncKeyRange, SyncPhase,
    SyncProgressJson, SyncRecord, SyncTask,
};
pub use three_way_merge::{
    Decision, Hold, IN_FLIGHT_MS, ItemWrite, LOCAL_ONLY_REASON, MergeMode, MergeRules, decide,
};

#[cfg(test)]
mod tests;
