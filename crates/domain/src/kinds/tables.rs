//! The numbers of all tables. Each belongs to a kind, see [`StoredKind::place`](super::StoredKind::place).
//! `state/rows.rs` describes their keys and rows.

use storage::Table;

/// The members in force.
pub(crate) const MEMBERSHIP: Table = Table(1);
/// The feature level.
pub(crate) const LEVEL: Table = Table(2);
/// The newest session of each node.
pub(crate) const SESSIONS: Table = Table(3);
/// Outcomes of the operations of these sessions.
pub(crate) const OUTCOMES: Table = Table(4);
/// Namespaces. A deleted one keeps its configs and services.
pub(crate) const NAMESPACES: Table = Table(5);
/// Formal versions of configs.
pub(crate) const CONFIGS: Table = Table(6);
/// Variants of configs.
pub(crate) const GRAYS: Table = Table(7);
/// Which history rows each config has.
pub(crate) const HISTORY_HEADS: Table = Table(8);
/// History rows.
pub(crate) const HISTORY: Table = Table(9);
/// Which configs have history rows of each day.
pub(crate) const HISTORY_DAYS: Table = Table(10);
/// Settings of services.
pub(crate) const SERVICES: Table = Table(11);
/// Settings of their clusters.
pub(crate) const CLUSTERS: Table = Table(12);
/// Persistent instances.
pub(crate) const INSTANCES: Table = Table(13);
/// What operators have set for instances.
pub(crate) const OVERRIDES: Table = Table(14);
/// Switches, and [documents](super::document).
pub(crate) const SWITCHES: Table = Table(15);
/// Users.
pub(crate) const USERS: Table = Table(16);
/// Roles of users.
pub(crate) const ROLES: Table = Table(17);
/// Permissions of roles.
pub(crate) const PERMISSIONS: Table = Table(18);
/// Settings of logins, and the secrets that sign them.
pub(crate) const SETTINGS: Table = Table(19);
/// Which rows the audit log has.
pub(crate) const AUDIT_HEAD: Table = Table(20);
/// Rows of the audit log.
pub(crate) const AUDIT: Table = Table(21);
/// Distributed locks.
pub(crate) const LOCKS: Table = Table(22);
/// API tokens.
pub(crate) const TOKENS: Table = Table(23);
/// The followed registry.
pub(crate) const TASK: Table = Table(32);
/// What the follower remembers of it.
pub(crate) const NOTES: Table = Table(33);
/// Copies of its instances. The rows are those of persistent instances.
pub(crate) const COPIES: Table = Table(34);
/// Prompts and skills with their versions.
pub(crate) const RESOURCES: Table = Table(40);
/// Contents of these versions. The digest leaves them out: the row of a resource has their MD5s.
pub(crate) const CONTENTS: Table = Table(41);
/// Proposals without their texts: JSON.
pub(crate) const PROPOSALS: Table = Table(48);
/// Texts of proposals.
pub(crate) const TEXTS: Table = Table(49);
/// Approval rules by namespace: JSON.
pub(crate) const RULES: Table = Table(50);
/// Log index of the newest password or company account, by user.
pub(crate) const LOGINS: Table = Table(51);
