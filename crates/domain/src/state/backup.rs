//! Which parts of the state a backup contains, how they change when a new cluster is made from it, and how its rows are
//! read.
//!
//! [`StoredKind`] says which backups contain a kind, and whether it has a secret.
//!
//! From feature level 3 on, a backup contains the secrets that sign login tokens, because applications keep their tokens
//! for hours ([`crate::access::TokenSecrets`]). Clusters below that level cannot tell tokens of the cluster before a
//! restore from their own, so a new password would not end them.

use std::io;

use bytes::Bytes;
use raft::{Configuration, LogBase};
use storage::Table;
use storage::backup::Row;

use super::reader::{ReadError, Reader};
use super::rows::{self, RowError, access, audit, follow, naming, proposal};
use super::{FEATURE_LEVEL_MIN, LEVEL_3};
use crate::access::DirectoryChange;
use crate::config::{Detail, Gray, History};
use crate::kinds::{InBackups, Secret, StoredKind};
use crate::model::NamespaceId;
use crate::namespace::Namespace;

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
    /// When the cluster was restored from a backup, ms since the epoch; 0 if it never was.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn restored_ms(&self) -> Result<u64, ReadError> {
        Ok(rows::read_restored_ms(
            self.view_of_tables()?.get(rows::LEVEL, rows::ONLY)?,
        )?)
    }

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
            None => return Err(io::Error::other("this node has no data yet")),
        };
        let level = view.get(rows::LEVEL, rows::ONLY).map_err(io::Error::other)?;
        let level = level.map_or(Ok(FEATURE_LEVEL_MIN), rows::read_level);
        let level = level.map_err(io::Error::other)?;
        storage::backup::write(
            out,
            &manifest(view.applied(), level),
            &view,
            &configuration,
            |table, key, value| in_backup(scope, level, table, key, value).map_err(io::Error::other),
        )
    }
}

/// What a backup has of a row; `None` if it leaves the row out.
fn in_backup(
    scope: BackupScope,
    level: u32,
    table: Table,
    key: &[u8],
    row: Bytes,
) -> Result<Option<Bytes>, RowError> {
    let kind = kind_of(table, key)?;
    let is_included = match kind.in_backups() {
        InBackups::All => true,
        InBackups::WithUsers => scope.users,
        InBackups::None => false,
    };
    if !is_included || (kind == StoredKind::SigningSecret && level < LEVEL_3) {
        return Ok(None);
    }
    match scope.has_secrets() {
        true => Ok(Some(row)),
        false => without_secret(kind, table, row),
    }
}

/// A row of no known kind is an error, because it may hold a secret.
fn kind_of(table: Table, key: &[u8]) -> Result<StoredKind, RowError> {
    StoredKind::of_row(table, key).ok_or_else(|| RowError {
        table: "(unknown)",
        why: format!("table number {}", table.0),
    })
}

/// A row without its secret; `None` if nothing of it is left.
fn without_secret(kind: StoredKind, table: Table, row: Bytes) -> Result<Option<Bytes>, RowError> {
    Ok(match (kind.secret(), table) {
        (Secret::None, _) => Some(row),
        (Secret::Part(_), access::USERS) => Some(access::without_password(row)?),
        (Secret::Part(_), follow::TASK) => Some(follow::without_password(row)?),
        (Secret::Part(_), rows::HISTORY) => Some(rows::history_without_login(row)?),
        (Secret::Part(_), audit::AUDIT) => Some(audit::without_login(row)?),
        // The other tables of these kinds.
        (
            Secret::Part(_),
            proposal::LOGINS
            | follow::NOTES
            | follow::COPIES
            | rows::HISTORY_HEADS
            | rows::HISTORY_DAYS
            | audit::HEAD,
        ) => Some(row),
        // A secret that no arm above takes out of its row must not be given away either.
        (Secret::Whole | Secret::Part(_), _) => None,
    })
}

/// Whether a row of a backup has a secret, see [`StoredKind::secret`].
///
/// # Errors
/// A row that this version cannot read.
pub fn has_secret((table, key, row): &Row) -> Result<bool, RowError> {
    Ok(without_secret(kind_of(*table, key)?, *table, row.clone())?.as_ref() != Some(row))
}

/// The row to store in a new cluster whose log begins at `point` with the given membership. `now_ms` is the time of
/// the restore.
pub fn restored(row: &Row, (point, configuration): (LogBase, &Configuration), now_ms: u64) -> Bytes {
    match row {
        (rows::LEVEL, _, row) => match rows::read_level(row.clone()) {
            Ok(level) => rows::level(level, now_ms),
            // The node refuses to start with this row, and says why.
            Err(_) => row.clone(),
        },
        (rows::MEMBERSHIP, ..) => rows::membership(point.id.index, configuration),
        (follow::TASK, _, row) => follow::at_rest(row),
        (naming::SWITCHES, key, row)
            if StoredKind::of_row(naming::SWITCHES, key) == Some(StoredKind::Webhook) =>
        {
            naming::at_rest(key, row)
        }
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
