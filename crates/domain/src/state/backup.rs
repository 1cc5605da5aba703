//! Which parts of the state a backup contains, how they change when a new cluster is made from it, and how its rows are
//! read.
//!
//! A backup leaves out what is only valid within the cluster it was made from: sessions, outcomes of operations and
//! locks. From feature level 3 on, it contains the secrets that sign login tokens, because applications keep their tokens
//! for hours ([`crate::access::TokenSecrets`]). Clusters below that level cannot tell tokens of the cluster before a
//! restore from their own, so a new password would not end them.

use std::io;

use bytes::Bytes;
use raft::{Configuration, LogBase};
use storage::Table;
use storage::backup::Row;

use super::reader::Reader;
use super::rows::{self, RowError, access, audit, follow, lock, naming, proposal};
use super::{FEATURE_LEVEL_MIN, LEVEL_3};
use crate::access::DirectoryChange;
use crate::config::{Detail, Gray, History};
use crate::model::NamespaceId;
use crate::namespace::Namespace;

/// Tables of the audit log. With the tables of users and permissions they are the personal data of a backup.
const AUDIT: [Table; 2] = [audit::HEAD, audit::AUDIT];

/// What a backup contains besides configs, namespaces and services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupScope {
    /// Users, their permissions, API tokens and the audit log.
    pub users: bool,
    /// Everything that [`has_secret`] finds. Counts only with `users`.
    pub secrets: bool,
}

impl BackupScope {
    /// Whether the backup contains secrets. One without users is made for others, so it never does.
    pub fn has_secrets(self) -> bool {
        self.users && self.secrets
    }
}

/// A row of a backup.
#[derive(Debug)]
pub enum Stored {
    /// Formal version of a config.
    Config(Box<Detail>),
    /// Variant of a config.
    Variant(Box<Gray>),
    /// Earlier change of a config. The rows of a config follow each other, oldest first.
    History {
        /// The change; without its content if `content_follows`.
        row: Box<History>,
        /// The content is that of the next change of the formal version, or that of the config if there is none.
        content_follows: bool,
    },
    /// A namespace created by a user.
    Namespace(NamespaceId, Namespace),
    /// A persistent instance.
    Instance,
    /// A user, a role of a user, or a permission of a role.
    Access(DirectoryChange),
    /// Anything else.
    Other,
}

impl Reader {
    /// Writes the current state to `out`. `manifest` is called with the log position that the backup represents, and with the
    /// feature level at it.
    ///
    /// # Errors
    /// An error of `out`, or tables that cannot be read.
    pub fn write_backup(
        &self,
        out: impl io::Write,
        scope: BackupScope,
        manifest: impl FnOnce(LogBase, u32) -> Vec<u8>,
    ) -> io::Result<()> {
        let view = self.view_of_tables().map_err(io::Error::other)?;
        let membership = view.get(rows::MEMBERSHIP, rows::ONLY).map_err(io::Error::other)?;
        let configuration = match membership {
            Some(row) => rows::read_membership(row).map_err(io::Error::other)?.1,
            None => return Err(io::Error::other("this node holds nothing yet")),
        };
        let level = view.get(rows::LEVEL, rows::ONLY).map_err(io::Error::other)?;
        let level = level.map_or(Ok(FEATURE_LEVEL_MIN), rows::read_level);
        let level = level.map_err(io::Error::other)?;
        storage::backup::write(
            out,
            &manifest(view.applied(), level),
            &view,
            &configuration,
            |table, key, value| {
                let ends_with_cluster = [rows::SESSIONS, rows::OUTCOMES, lock::LOCKS].contains(&table);
                let about_people =
                    access::TABLES.contains(&table) || AUDIT.contains(&table) || table == proposal::LOGINS;
                let signs_tokens = table == access::SETTINGS && access::is_secret(key);
                if ends_with_cluster || (about_people && !scope.users) || (signs_tokens && level < LEVEL_3) {
                    return Ok(None);
                }
                match scope.has_secrets() {
                    true => Ok(Some(value)),
                    false => without_secret(table, key, value).map_err(io::Error::other),
                }
            },
        )
    }
}

/// A row without its secret; `None` if nothing of it is left. This is the list of all secrets in the tables.
fn without_secret(table: Table, key: &[u8], row: Bytes) -> Result<Option<Bytes>, RowError> {
    Ok(match table {
        access::USERS => Some(access::without_password(row)?),
        // A restored copy would accept the API tokens of the original.
        access::TOKENS => None,
        access::SETTINGS if access::is_secret(key) => None,
        naming::SWITCHES if naming::is_webhook(key) => None,
        follow::TASK => Some(follow::without_password(row)?),
        rows::HISTORY => Some(rows::history_without_login(row)?),
        audit::AUDIT => Some(audit::without_login(row)?),
        _ => Some(row),
    })
}

/// Whether a row of a backup has a secret: the hash of a password or of an API token, a secret that signs login tokens, a
/// webhook, or the login for a followed registry.
///
/// # Errors
/// A row that this version cannot read.
pub fn has_secret((table, key, row): &Row) -> Result<bool, RowError> {
    Ok(without_secret(*table, key, row.clone())?.as_ref() != Some(row))
}

/// The row to store in a new cluster whose log begins at `point` with the given membership.
pub fn restored(row: &Row, (point, configuration): (LogBase, &Configuration)) -> Bytes {
    match row {
        (rows::MEMBERSHIP, ..) => rows::membership(point.id.index, configuration),
        (follow::TASK, _, row) => follow::at_rest(row),
        (naming::SWITCHES, key, row) => naming::at_rest(key, row),
        (proposal::PROPOSALS, _, row) => proposal::at_rest(row),
        (_, _, value) => value.clone(),
    }
}

/// Reads a row of a backup.
///
/// # Errors
/// A row that this version cannot read.
pub fn stored((table, key, value): Row) -> Result<Stored, RowError> {
    Ok(match table {
        rows::CONFIGS => Stored::Config(Box::new(rows::read_config(&key, value)?)),
        rows::GRAYS => Stored::Variant(Box::new(rows::read_gray(&key, value)?)),
        rows::HISTORY => {
            let rows::StoredHistory { row, content_follows } =
                rows::read_history(&rows::config_of_history(&key)?, value)?;
            Stored::History {
                row: Box::new(row),
                content_follows,
            }
        }
        rows::NAMESPACES => {
            let id = NamespaceId::from(std::str::from_utf8(&key).ok());
            Stored::Namespace(id, rows::read_namespace(value)?)
        }
        naming::INSTANCES => Stored::Instance,
        access::USERS | access::ROLES | access::PERMISSIONS => {
            Stored::Access(access::read(table, &key, value)?)
        }
        _ => Stored::Other,
    })
}
