//! Defines which parts of the state a backup contains, how they change when restored into a new cluster, and how backup
//! rows are decoded.
//!
//! [`StoredKind`] defines which backups contain a kind, and whether it has secrets.
//!
//! Since feature level 3, a backup contains the secrets that sign login tokens, because applications keep their tokens
//! for hours ([`crate::access::TokenSecrets`]). A cluster below that level cannot distinguish tokens issued before a
//! restore from its own, so a password change would not revoke them. Of a secret that is derived from the key file, a
//! backup has only the salt.

use std::io;

use bytes::Bytes;
use raft::{Configuration, LogPosition};
use storage::Table;
use storage::backup::Row;

use super::FEATURE_LEVEL_MIN;
use super::reader::{ReadError, Reader};
use super::row_codec::{self, RowError, access, audit, follow, naming, proposal};
use crate::access::{DirectoryChange, TokenSecrets};
use crate::config::{ConfigHistoryRow, EntryWithAuthor, GrayVersion};
use crate::kinds::{BackupInclusion, SecretRedaction, StoredKind};
use crate::model::NamespaceId;
use crate::namespace::Namespace;
use crate::secret::{Secret, SecretId};

/// What a backup contains besides configs, namespaces and services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupScope {
    /// Whether the backup includes users, their permissions, API tokens and the audit log.
    pub users: bool,
    /// Whether the backup includes the secrets detected by [`has_secret`]. Ignored unless `users` is set.
    pub secrets: bool,
}

impl BackupScope {
    /// Whether the backup contains secrets. A backup without users is meant for sharing, so it never does.
    pub fn has_secrets(self) -> bool {
        self.users && self.secrets
    }
}

/// A decoded row of a backup.
#[derive(Debug)]
pub enum BackupRow {
    /// Stable version of a config.
    Config(Box<EntryWithAuthor>),
    /// Gray version of a config.
    Gray(Box<GrayVersion>),
    /// A history row of a config. The rows of one config are contiguous, oldest first.
    History {
        /// The history row. Its content is omitted if `content_follows` is set.
        row: Box<ConfigHistoryRow>,
        /// If true, the content is stored in the next history row of the stable version or, if there is none,
        /// in the current config.
        content_follows: bool,
    },
    /// A namespace created by a user.
    Namespace(NamespaceId, Namespace),
    /// A persistent instance.
    Instance,
    /// A secret with its encrypted versions.
    Secret(SecretId, Secret),
    /// A user, a role of a user, or a permission of a role.
    Access(DirectoryChange),
    /// The cluster-wide switch for client authentication, which has a row only while it is on.
    AuthenticationSwitch,
    /// A row of any other object kind.
    Other,
}

impl Reader {
    /// Returns when the cluster was restored from a backup, as Unix time in milliseconds; 0 if never.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn restore_time_ms(&self) -> Result<u64, ReadError> {
        Ok(row_codec::read_restore_time_ms(
            self.tables_snapshot()?
                .get(row_codec::FEATURE_LEVEL, row_codec::SINGLETON_KEY)?,
        )?)
    }

    /// Writes the current state to `out`. `manifest` is called with the log position that the backup
    /// represents, and the feature level at that position. The secrets that sign login tokens are omitted, whatever the
    /// scope, if `omits_token_keys` is set.
    ///
    /// # Errors
    /// Writing to `out` or reading the tables failed.
    pub fn write_backup(
        &self,
        out: impl io::Write,
        scope: BackupScope,
        omits_token_keys: bool,
        manifest: impl FnOnce(LogPosition, u32) -> Vec<u8>,
    ) -> io::Result<()> {
        let view = self.tables_snapshot().map_err(io::Error::other)?;
        let membership = view
            .get(row_codec::MEMBERSHIP, row_codec::SINGLETON_KEY)
            .map_err(io::Error::other)?;
        let configuration = match membership {
            Some(row) => row_codec::read_membership(row).map_err(io::Error::other)?.1,
            None => return Err(io::Error::other("this node has no data yet")),
        };
        let level = view
            .get(row_codec::FEATURE_LEVEL, row_codec::SINGLETON_KEY)
            .map_err(io::Error::other)?;
        let level = level.map_or(Ok(FEATURE_LEVEL_MIN), row_codec::read_feature_level);
        let level = level.map_err(io::Error::other)?;
        let secrets = view
            .get(access::AUTH_SETTINGS, access::ADDITIONAL_SECRETS_KEY.as_bytes())
            .map_err(io::Error::other)?;
        let secrets = secrets.map_or_else(|| Ok(TokenSecrets::default()), access::read_token_secrets);
        let secrets = secrets.map_err(io::Error::other)?;
        let included_secrets = (!omits_token_keys).then_some(&secrets);
        storage::backup::write(
            out,
            &manifest(view.applied_position(), level),
            &view,
            &configuration,
            |table, key, value| {
                row_for_backup(scope, included_secrets, table, key, value).map_err(io::Error::other)
            },
        )
    }
}

/// Returns the row as it appears in a backup; `None` if it is omitted. `token_secrets` are those of the state, if the
/// backup includes them.
fn row_for_backup(
    scope: BackupScope,
    token_secrets: Option<&TokenSecrets>,
    table: Table,
    key: &[u8],
    row: Bytes,
) -> Result<Option<Bytes>, RowError> {
    let kind = row_kind(table, key)?;
    let is_included = match kind.backup_inclusion() {
        BackupInclusion::All => true,
        BackupInclusion::WithUsers => scope.users,
        BackupInclusion::None => false,
    };
    if !is_included {
        return Ok(None);
    }
    if !scope.has_secrets() {
        return without_secret(kind, table, row);
    }
    if kind == StoredKind::SigningSecret {
        return Ok(token_secrets.and_then(|secrets| without_derived_secrets(secrets, key, row)));
    }
    Ok(Some(row))
}

/// Returns a row with token signing secrets as it appears in a backup; `None` if it is omitted.
fn without_derived_secrets(secrets: &TokenSecrets, key: &[u8], row: Bytes) -> Option<Bytes> {
    if key == access::CLUSTER_SECRET_KEY.as_bytes() {
        return (!secrets.is_derived()).then_some(row);
    }
    Some(access::encode_token_secrets(&secrets.without_derived_secrets()))
}

/// Returns the object kind of a row. An unknown kind is an error, because the row may contain a secret.
fn row_kind(table: Table, key: &[u8]) -> Result<StoredKind, RowError> {
    StoredKind::for_row(table, key).ok_or_else(|| RowError {
        table: "(unknown)",
        why: format!("table number {}", table.0),
    })
}

/// Strips the credentials or other secret field from a row; `None` if nothing remains.
fn without_secret(kind: StoredKind, table: Table, row: Bytes) -> Result<Option<Bytes>, RowError> {
    Ok(match (kind.secret_redaction(), table) {
        (SecretRedaction::None, _) => Some(row),
        (SecretRedaction::Part(_), access::USERS) => Some(access::strip_password(row)?),
        (SecretRedaction::Part(_), follow::SYNC_TASK) => Some(follow::strip_password(row)?),
        (SecretRedaction::Part(_), row_codec::HISTORY) => Some(row_codec::history_without_credentials(row)?),
        (SecretRedaction::Part(_), audit::AUDIT) => Some(audit::without_credentials(row)?),
        // The other tables of these object kinds contain no secrets.
        (
            SecretRedaction::Part(_),
            proposal::CREDENTIAL_CHANGE_INDEXES
            | follow::SYNC_RECORDS
            | follow::SYNC_BASES
            | follow::MIRRORED_INSTANCES
            | row_codec::HISTORY_RANGES
            | row_codec::HISTORY_DAY_INDEX
            | audit::HEAD,
        ) => Some(row),
        // Omit any row whose secret was not stripped above, so that the secret cannot leak.
        (SecretRedaction::Whole | SecretRedaction::Part(_), _) => None,
    })
}

/// Whether a row of a backup has a secret, see [`StoredKind::secret_redaction`].
///
/// # Errors
/// This version cannot decode the row.
pub fn has_secret((table, key, row): &Row) -> Result<bool, RowError> {
    Ok(without_secret(row_kind(*table, key)?, *table, row.clone())?.as_ref() != Some(row))
}

/// Converts a backup row into the row to store in a new cluster, whose log begins at `point` with the given membership.
/// `now_ms` is the time of the restore.
pub fn backup_row_to_stored_row(
    row: &Row,
    (point, configuration): (LogPosition, &Configuration),
    now_ms: u64,
) -> Bytes {
    match row {
        (row_codec::FEATURE_LEVEL, _, row) => match row_codec::read_feature_level(row.clone()) {
            Ok(level) => row_codec::encode_feature_level(level, now_ms),
            // Keep an invalid row unchanged: the node then fails at startup and reports the error.
            Err(_) => row.clone(),
        },
        (row_codec::MEMBERSHIP, ..) => row_codec::encode_membership(point.id.index, configuration),
        (_, _, value) => turn_off_for_restore(row).map_or_else(|| value.clone(), |(_, changed)| changed),
    }
}

/// An activity that a restore turns off, because the original cluster may still run it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    /// An enabled webhook.
    Webhook,
    /// The schedule of a release.
    Schedule,
    /// The sync with another registry.
    Sync,
}

/// The activity in a backup row, if it has one, and the value of the row with that activity turned off.
pub fn turn_off_for_restore((table, key, value): &Row) -> Option<(Activity, Bytes)> {
    match *table {
        follow::SYNC_TASK => Some((Activity::Sync, follow::pause_sync_for_restore(value)?)),
        naming::SWITCHES if StoredKind::for_row(naming::SWITCHES, key) == Some(StoredKind::Webhook) => {
            Some((Activity::Webhook, disable_webhook(key, value)?))
        }
        proposal::PROPOSALS => Some((Activity::Schedule, proposal::cancel_schedule_for_restore(value)?)),
        _ => None,
    }
}

/// Returns the row of an enabled webhook with the webhook disabled, and `None` for any other row. The JSON is edited
/// untyped, so that all its other fields stay as they are.
fn disable_webhook(key: &[u8], row: &Bytes) -> Option<Bytes> {
    let (_, document) = naming::read_switch(key, row.clone()).ok()?;
    let mut webhook: serde_json::Value = serde_json::from_str(&document).ok()?;
    let is_on = webhook.get_mut("isOn")?;
    if *is_on == false {
        return None;
    }

    *is_on = false.into();
    Some(naming::encode_switch(&webhook.to_string()))
}

/// Decodes a row of a backup.
///
/// # Errors
/// This version cannot decode the row.
pub fn decode_backup_row((table, key, value): Row) -> Result<BackupRow, RowError> {
    Ok(match table {
        row_codec::CONFIGS => BackupRow::Config(Box::new(row_codec::read_config(&key, value)?)),
        row_codec::GRAY_VERSIONS => BackupRow::Gray(Box::new(row_codec::read_gray_version(&key, value)?)),
        row_codec::HISTORY => {
            let row_codec::StoredHistoryRow { row, content_follows } =
                row_codec::read_history(&row_codec::read_history_config_key(&key)?, value)?;
            BackupRow::History {
                row: Box::new(row),
                content_follows,
            }
        }
        row_codec::NAMESPACES => {
            let id = NamespaceId::from(std::str::from_utf8(&key).ok());
            match row_codec::read_namespace(value)? {
                row if row.is_deleted => BackupRow::Other,
                row => BackupRow::Namespace(id, row),
            }
        }
        row_codec::SECRETS => {
            let (id, secret) = row_codec::read_secret(&key, value)?;
            BackupRow::Secret(id, secret)
        }
        naming::INSTANCES => BackupRow::Instance,
        access::USERS | access::ROLES | access::PERMISSIONS => {
            BackupRow::Access(access::read(table, &key, value)?)
        }
        access::AUTH_SETTINGS if *key == *access::AUTH_REQUIRED_KEY.as_bytes() => {
            BackupRow::AuthenticationSwitch
        }
        _ => BackupRow::Other,
    })
}
