//! Commands of the replicated state machine. `envelope` and `codec` encode them for the log, with one module for the
//! parts of each area. `policy` says how the server treats each command.

mod access;
mod batch;
mod codec;
mod config;
mod envelope;
mod follow;
mod imported_history;
mod lock;
mod naming;
mod policy;
mod prompts_and_skills;
mod proposal;
mod secret;
pub(super) mod sync_base;

pub(super) use access::{account_from_wire, account_to_wire};
pub(super) use batch::{from_wire as batch_from_wire, to_wire as batch_to_wire};
pub(super) use codec::{link_from_wire, link_to_wire};
pub(super) use config::{
    md5_from_wire, rule_from_wire, rule_to_wire, source_from_wire, type_from_wire, type_to_wire,
    version_selector_from_wire, version_selector_to_wire,
};
pub use envelope::{ENVELOPE_VERSION, Envelope};
pub(super) use follow::{sync_record_from_wire, sync_record_to_wire, task_from_wire, task_to_wire};
pub use naming::NamingCommand;
pub(super) use naming::{
    cluster_from_wire, cluster_to_wire, instance_from_wire, instance_to_wire, metadata_from_wire,
    metadata_to_wire, service_from_wire, service_to_wire,
};
pub(super) use prompts_and_skills::{
    from_wire as put_from_wire, resource_from_wire, resource_to_wire, to_wire as put_to_wire,
};
pub use proposal::ProposalEdit;
pub use secret::{SecretEdit, decode_secret, encode_secret};

use crate::access::DirectoryEdit;
use crate::ai::prompts_and_skills::AiResourceWrite;
use crate::config::batch::BatchStep;
use crate::config::provenance::ChangeSource;
use crate::config::{Authorship, ConfigId, Publish, Removal};
use crate::model::{ConfigKey, NamespaceId};
use crate::namespace::{Link, NamespaceFields};
use crate::secret::SecretId;

// The limits below are part of the Raft log format, see the note in `state.rs`.

/// Maximum number of configs that one command removes.
pub const REMOVE_BATCH_MAX: usize = 4_096;

/// Maximum number of instances, services or health check results in one naming command. Each is read from the tables
/// while applying, which takes about 5 ms for a full batch.
pub const NAMING_BATCH_MAX: usize = 1_024;
/// Maximum number of lock timeouts (of leases or waiting clients) in one command.
pub const LOCK_EXPIRIES_MAX: usize = 1_024;
/// Maximum number of imported history entries in one publish.
pub const IMPORTED_HISTORY_MAX: usize = 1_000;
/// Maximum number of changes in a batch of configs.
pub const BATCH_STEPS_MAX: usize = 1_000;
/// Maximum length in bytes of a naming switch's value.
pub const NAMING_SWITCH_BYTES_MAX: usize = 16 << 10;

/// A change of the replicated state.
///
/// Commands are deterministic. The proposer puts times, hashes and random IDs into the command; applying it depends
/// only on these, the state and the log index.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Opens the deduplication session identified by the operation ID. Must be the first command of a session.
    OpenSession,
    /// Publishes the stable version or a gray version of a config.
    ConfigPut(Box<Publish>),
    /// Removes the stable version or a gray version of a config.
    ConfigRemove(Removal),
    /// Removes the stable versions of several configs that were selected from a listing.
    ConfigRemoveBatch {
        /// The configs to remove, at most [`REMOVE_BATCH_MAX`]. A config with a different ID was deleted and recreated
        /// after the listing, and is kept.
        configs: Vec<(ConfigKey, ConfigId)>,
        /// Author, time, client address and reason of the change.
        authorship: Authorship,
    },
    /// Atomically publishes and removes up to [`BATCH_STEPS_MAX`] config versions.
    ConfigBatch(Vec<BatchStep>),
    /// Records that a push has found configs equal to its files, so that later pushes may replace them.
    ConfigAdopt {
        /// At most [`BATCH_STEPS_MAX`] configs, each with the revision of its stable version or of its deletion.
        revisions: Vec<(ConfigKey, u64)>,
        /// The source that these revisions get.
        source: ChangeSource,
    },
    /// Changes a prompt or a skill.
    Resource(Box<AiResourceWrite>),
    /// Changes a proposal or the approval rules.
    Proposal(Box<ProposalEdit>),
    /// Stores, copies or removes a secret, or records its export.
    Secret(Box<(SecretId, SecretEdit)>),
    /// Creates a namespace.
    NamespaceCreate(NamespaceFields),
    /// Renames a namespace.
    NamespaceUpdate(NamespaceFields),
    /// Deletes a namespace. Configs and services in it remain.
    NamespaceDelete(NamespaceId),
    /// Sets or ends the link of a namespace to its parent.
    NamespaceLink {
        /// ID of the child.
        id: NamespaceId,
        /// The new link; `None` ends the current one.
        link: Option<Link>,
    },
    /// Removes history rows by age.
    TrimHistory {
        /// Removes the rows of full days (UTC) that ended before this time.
        before_ms: i64,
        /// Maximum number of rows to remove, itself limited by [`super::TRIM_ROWS_MAX`].
        rows_max: u32,
        /// The first history row to keep: it and all later rows are retained regardless of their age.
        retained: Option<HistoryRetentionBoundary>,
    },
    /// Raises the feature level. Proposed only when every member supports the new one.
    RaiseFeatureLevel(u32),
    /// Changes services or persistent instances.
    Naming(NamingCommand),
    /// Changes users, roles or permissions.
    Access(Box<DirectoryEdit>),
    /// Acquires, renews, releases or expires locks.
    Lock(Box<crate::lock::LockEdit>),
    /// Changes the registry sync task or its per-object sync state.
    Follow(Box<crate::follow::SyncEdit>),
    /// Executes another command if a synced item is unchanged, and stores its new base.
    SyncWrite(Box<(crate::follow::SyncGuard, Command)>),
    /// Removes audit rows by age.
    TrimAudit {
        /// Removes rows of changes made before this time.
        before_ms: i64,
        /// Maximum number of rows to remove, itself limited by [`super::TRIM_ROWS_MAX`].
        rows_max: u32,
    },
}

/// The first config history row in log order that has not expired. A later row with an older timestamp was written by a
/// node with a wrong clock, or was imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryRetentionBoundary {
    /// ID of the history row.
    pub id: u64,
    /// Day on which the history row was written, in days since the Unix epoch.
    pub day: u64,
}

/// The type of a command's author, which determines how approval rules apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AuthorType {
    /// An application, an unauthenticated client, the server itself, or unknown.
    #[default]
    Program,
    /// A user who has logged in.
    Person,
    /// The server, when it syncs changes from a remote registry.
    SyncWorker,
}

/// The user who issued a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Author {
    /// Time on the proposing node's clock, as Unix time in milliseconds.
    pub now_ms: i64,
    /// The authenticated user; empty for an unauthenticated request.
    pub user: String,
    /// Remote address of the client's connection; empty for commands of the server itself.
    pub address: String,
    /// The type of the author.
    pub author_type: AuthorType,
    /// The reason for bypassing approvals in an emergency; empty otherwise.
    pub emergency: String,
    /// Set if the author wants the release ID returned in [`Outcome::Released`](super::Outcome::Released). The value is
    /// 0 in the first log entry of a release, and the ID of that entry in later ones.
    pub release: Option<u64>,
    /// The reason for a change of a prompt or a skill; config commands have their own reason field. Set only
    /// together with `release`. An import marks its changes of accounts with a reason that names its source.
    pub reason: String,
}

/// Reason why an envelope or command cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// Written by a newer version of the server. This node must stop: if it skipped the command, its state would differ
    /// from that of other nodes.
    #[error("unknown command format version {0}; upgrade this node")]
    Version(u8),
    /// The kind of command is unknown to this version.
    #[error("unknown command type; upgrade this node")]
    Kind,
    /// The bytes are not a valid command envelope, or contain an invalid value.
    #[error("the command is malformed: {0}")]
    Malformed(&'static str),
}

#[cfg(test)]
mod tests;
