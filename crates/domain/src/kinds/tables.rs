//! The IDs of all tables. Each table belongs to an object kind; see `StoredKind::storage_location`.
//! `state/row_codec.rs` describes their keys and rows.

use storage::Table;

/// The current cluster membership.
pub(crate) const MEMBERSHIP: Table = Table(1);
/// The feature level.
pub(crate) const FEATURE_LEVEL: Table = Table(2);
/// The current command deduplication session of each node.
pub(crate) const SESSIONS: Table = Table(3);
/// Results of recent commands, kept to answer retries.
pub(crate) const OPERATION_OUTCOMES: Table = Table(4);
/// Namespaces. Deleting a namespace keeps its configs and services.
pub(crate) const NAMESPACES: Table = Table(5);
/// Stable versions of configs.
pub(crate) const CONFIGS: Table = Table(6);
/// Gray versions of configs.
pub(crate) const GRAY_VERSIONS: Table = Table(7);
/// The sequence number range of each config's history rows.
pub(crate) const HISTORY_RANGES: Table = Table(8);
/// Config history rows.
pub(crate) const HISTORY: Table = Table(9);
/// Index from a day to the configs that have history rows on that day.
pub(crate) const HISTORY_DAY_INDEX: Table = Table(10);
/// Settings of services.
pub(crate) const SERVICES: Table = Table(11);
/// Settings of the clusters of services.
pub(crate) const CLUSTERS: Table = Table(12);
/// Persistent instances.
pub(crate) const INSTANCES: Table = Table(13);
/// Operator overrides for instances.
pub(crate) const OVERRIDES: Table = Table(14);
/// Naming switches, and [JSON settings](super::document) such as webhooks and quotas.
pub(crate) const SWITCHES: Table = Table(15);
/// User accounts, by name.
pub(crate) const USERS: Table = Table(16);
/// Roles of users.
pub(crate) const ROLES: Table = Table(17);
/// Permissions of roles.
pub(crate) const PERMISSIONS: Table = Table(18);
/// Authentication settings and token signing secrets.
pub(crate) const AUTH_SETTINGS: Table = Table(19);
/// The range of rows in the audit log.
pub(crate) const AUDIT_RANGE: Table = Table(20);
/// Rows of the audit log.
pub(crate) const AUDIT: Table = Table(21);
/// Distributed locks.
pub(crate) const LOCKS: Table = Table(22);
/// API tokens.
pub(crate) const TOKENS: Table = Table(23);
/// Console sessions that were logged out.
pub(crate) const LOGOUTS: Table = Table(24);
/// The registry sync task.
pub(crate) const SYNC_TASK: Table = Table(32);
/// The sync state of each config, instance and namespace that is synced with a remote registry.
pub(crate) const SYNC_RECORDS: Table = Table(33);
/// Instances mirrored from a remote registry, in the same row format as persistent instances.
pub(crate) const MIRRORED_INSTANCES: Table = Table(34);
/// The sync bases of each item, and the list of their registries. From feature level 6, [`SYNC_RECORDS`] has only the
/// instances that are mirrored to the remote registry.
pub(crate) const SYNC_BASES: Table = Table(35);
/// Prompts and skills with their versions.
pub(crate) const AI_RESOURCES: Table = Table(40);
/// Contents of prompt and skill versions. Excluded from the state digest, because the resource row contains their MD5s.
pub(crate) const AI_RESOURCE_CONTENTS: Table = Table(41);
/// Proposals without their contents, as JSON.
pub(crate) const PROPOSALS: Table = Table(48);
/// Contents of proposals.
pub(crate) const PROPOSAL_CONTENTS: Table = Table(49);
/// Approval rules by namespace, as JSON.
pub(crate) const APPROVAL_RULES: Table = Table(50);
/// For each user, the log index at which the password or external account was last set.
pub(crate) const CREDENTIAL_CHANGE_INDEXES: Table = Table(51);
/// Secrets with their encrypted versions.
pub(crate) const SECRETS: Table = Table(52);
