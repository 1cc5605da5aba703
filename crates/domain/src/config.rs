//! The config domain model, without I/O.
//!
//! - [`Entry`] contains the content and metadata that are served for a config, precomputed once per write.
//!   [`GrayVersion`] is a gray version, which only some clients see. [`ConfigHistoryRow`] is an earlier version.
//! - [`Attributes`](crate::model::Attributes) is the metadata of a version.
//! - [`change`] contains the rules for publishing and removing. They are pure functions, so all nodes that apply the
//!   same log get the same configs. [`batch`] applies several changes atomically.
//! - [`Store`] holds the applied configs in memory, shared by all reading threads.
//! - [`Query`] selects configs from the store.
//! - [`ClientConfigVersion`] is the version of a config that a client reports to have.
//!
//! This module is independent of the log, the tables, HTTP and gRPC. `crate::state` calls [`change`] to apply a
//! command, writes the result to the tables and then makes it visible to readers in the store.

mod approval;
pub mod batch;
pub mod change;
mod client_version;
pub mod gray;
pub mod gray_base;
mod history;
mod index;
pub mod label_expression;
mod md5_snapshot;
pub mod percent_rule;
pub mod provenance;
pub(crate) mod published_version;
pub mod push;
pub mod rollback;
mod rotation;
mod search;
mod stable_version;
mod store;

pub(crate) use approval::EMERGENCY_PREFIX;
pub use approval::{Approval, ApprovalView};
pub use change::{
    Authorship, ConfigChangeResult, ImportedChange, Publish, PublishPrecondition, Removal, VersionSelector,
};
pub use client_version::ClientConfigVersion;
pub use gray::{
    Client, ClientLabels, GrayError, GrayRule, GrayVersion, GrayVersions, LABEL_PRIORITY, RULE_VERSION,
    RuleKind,
};
pub(crate) use history::CHANGE_POSITION_BITS;
pub use history::{ConfigHistoryRow, HistoryId, HistorySize, Operation};
pub use md5_snapshot::ConfigVersionMd5s;
pub use published_version::{AttributeValues, attribute_values};
pub use rotation::Rotation;
pub use search::{Pattern, Query, has_searchable_content};
pub use stable_version::{ConfigId, Entry, EntryWithAuthor, PackedHistoryRange};
pub use store::{SelectedVersion, Store};
