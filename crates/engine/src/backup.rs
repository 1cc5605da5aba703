//! Backup files: reading the manifest, verifying a file, listing its contents, and restoring it into a data directory.
//! `storage::backup` defines the file format.

mod atomic_write;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use raft::{Incarnation, NodeId};
use serde::{Deserialize, Serialize};
use storage::backup::{BackupFile, NewNode};
use storage::{ClusterId, Marker, OpenError};

pub use self::atomic_write::{PartialBackup, VerifiedBackup};
use crate::clock;
use domain::access::DirectoryChange;
use domain::application_data::ApplicationData;
pub use domain::config::{
    ConfigHistoryRow, EntryWithAuthor, GrayVersion, Operation, VersionSelector as Version,
};
use domain::model::{Attributes, ConfigKey};
use domain::naming::BackupClock;
use domain::secret::SecretId;
pub use domain::state::backup::BackupRow;
pub use domain::state::backup::BackupScope;
use domain::state::backup::{
    Activity, backup_row_to_stored_row, decode_backup_row, has_secret, turn_off_for_restore,
};
use domain::state::{FEATURE_LEVEL_MAX, RowError};

/// Manifest of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// Time at which the backup was started, as Unix time in milliseconds.
    pub made_ms: i64,
    /// ID of the node that created the backup.
    pub node: u64,
    /// ID of the cluster.
    pub cluster: String,
    /// Version of the server that created the backup.
    pub version: String,
    /// Feature level of the cluster.
    pub feature_level: u32,
    /// Log index of the state in the backup.
    pub index: u64,
    /// Term of the log entry at `index`.
    pub term: u64,
    /// Whether a majority confirmed, at the start of the backup, that the node's state was up to date.
    pub is_current: bool,
    /// Whether the backup contains users, permissions and the audit log.
    pub with_users: bool,
    /// Whether the backup contains password hashes and the secrets that sign login tokens. `None` if it has
    /// only the hashes: the cluster was below feature level 3, or had both a key file and `RNACOS_TOKEN_SECRET_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_secrets: Option<bool>,
    /// How far the timestamps of instance lists were ahead of the wall clock, in milliseconds. `None` before 0.6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub list_clock_lead_ms: Option<u64>,
    /// Whether the cluster had no data yet. Never true before 0.10.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
}

impl Manifest {
    /// Reads the manifest of a backup, also at a feature level that this version does not support.
    ///
    /// # Errors
    /// The file is not a backup, or cannot be read.
    pub fn read(path: &Path) -> Result<Manifest, BackupError> {
        Ok(Backup::open_any_level(path)?.manifest)
    }

    /// A timestamp above those of the instance lists that the backed-up cluster has served until `now_ms`.
    fn restored_list_timestamp(&self, now_ms: u64) -> u64 {
        let clock = BackupClock {
            version: &self.version,
            created_ms: u64::try_from(self.made_ms).unwrap_or_default(),
            lead_ms: self.list_clock_lead_ms,
        };
        clock.restored_list_timestamp(now_ms).0
    }
}

/// Number of items in a backup, by kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupItemCounts {
    /// Number of namespaces, excluding the default namespace.
    pub namespaces: u64,
    /// Number of configs.
    pub configs: u64,
    /// Number of gray versions of configs.
    #[serde(rename = "variants")]
    pub gray_versions: u64,
    /// Number of config history entries.
    pub history: u64,
    /// Number of persistent instances.
    pub instances: u64,
    /// Number of users.
    pub users: u64,
    /// Number of rows that contain a credential, such as a password hash. Counted instead of taken from the manifest,
    /// because version 0.3 left secrets in backups created without users.
    #[serde(skip)]
    pub secrets: u64,
    /// The encrypted secrets that configs refer to.
    #[serde(skip)]
    pub config_secrets: BackupSecrets,
    /// Whether the backup has an MCP server or an agent.
    #[serde(skip)]
    pub has_ai_entries: bool,
    /// Whether the cluster-wide switch for client authentication is on.
    #[serde(skip)]
    pub is_authentication_switched_on: bool,
    /// The number of activities of each kind that a restore turns off.
    #[serde(skip)]
    pub activities: BTreeMap<Activity, u64>,
}

/// The secrets that the configs in a backup refer to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupSecrets {
    /// Number of secrets in the backup.
    pub count: u64,
    /// Fingerprints of the encryption keys needed for the released and the pinned versions of the secrets.
    pub required_keys: BTreeSet<String>,
    /// The secrets that configs pin and that the backup does not contain, as `namespace/name`.
    pub missing: Vec<String>,
}

/// Error when creating or using a backup.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The file is corrupt or incomplete, or the target directory is not empty.
    #[error(transparent)]
    Storage(#[from] OpenError),
    /// A row cannot be decoded.
    #[error(transparent)]
    Row(#[from] RowError),
    /// The manifest cannot be decoded by this version.
    #[error("failed to read the backup manifest: {0}")]
    Manifest(#[from] serde_json::Error),
    /// A file could not be written.
    #[error("{}: {source}", path.display())]
    Store {
        /// Path of the file or directory that could not be written.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The backup was created at a feature level that this version does not support.
    #[error(
        "the backup was created at feature level {found}, but this server version supports levels up to \
         {FEATURE_LEVEL_MAX}: use version {version} or newer"
    )]
    FeatureLevel {
        /// Feature level of the backup.
        found: u32,
        /// Version of the server that created the backup.
        version: String,
    },
}

/// An open backup file.
#[derive(Debug)]
pub struct Backup {
    /// Manifest of the backup.
    pub manifest: Manifest,
    file: BackupFile,
}

impl Backup {
    /// Opens a file and reads the manifest. The rest is read on demand.
    ///
    /// # Errors
    /// The file is not a backup, or was created by an incompatible version.
    pub fn open(path: &Path) -> Result<Backup, BackupError> {
        let Backup { manifest, file } = Backup::open_any_level(path)?;
        if manifest.feature_level > FEATURE_LEVEL_MAX {
            return Err(BackupError::FeatureLevel {
                found: manifest.feature_level,
                version: manifest.version,
            });
        }
        Ok(Backup { manifest, file })
    }

    fn open_any_level(path: &Path) -> Result<Backup, BackupError> {
        let file = BackupFile::open(path)?;
        let manifest = serde_json::from_slice(file.manifest())?;
        Ok(Backup { manifest, file })
    }

    /// Number of bytes read so far while the file is verified, searched or restored.
    pub fn bytes_read_counter(&self) -> Arc<AtomicU64> {
        self.file.read_bytes()
    }

    /// Size of the file in bytes.
    pub fn size_bytes(&self) -> u64 {
        self.file.size_bytes()
    }

    /// Reads the whole file and counts its items.
    ///
    /// # Errors
    /// The file is corrupt or incomplete.
    pub fn verify(&self) -> Result<BackupItemCounts, BackupError> {
        let mut counts = BackupItemCounts::default();
        let mut pinned = BTreeMap::<_, BTreeSet<_>>::new();
        for row in self.file.rows()? {
            let row = row?;
            counts.secrets += u64::from(has_secret(&row)?);
            if let Some((activity, _)) = turn_off_for_restore(&row) {
                *counts.activities.entry(activity).or_default() += 1;
            }
            let mut add_pins = |key: &ConfigKey, attributes: &Attributes| {
                for (name, version) in attributes.secret_versions.iter() {
                    pinned
                        .entry(SecretId::new(&key.namespace_id(), name))
                        .or_default()
                        .insert(version);
                }
            };
            let count = match decode_backup_row(row)? {
                BackupRow::Config(config) => {
                    add_pins(&config.entry.key, &config.entry.attributes);
                    let key = &config.entry.key;
                    let kind = ApplicationData::of(key.group(), key.data_id(), &config.entry.attributes);
                    counts.has_ai_entries |= kind == Some(ApplicationData::AiEntry);
                    &mut counts.configs
                }
                BackupRow::Gray(gray) => {
                    add_pins(&gray.key, &gray.attributes);
                    &mut counts.gray_versions
                }
                // In the file, the secrets table comes after the tables of configs and gray versions.
                BackupRow::Secret(id, secret) => {
                    let numbers = pinned.remove(&id).into_iter().flatten().chain([secret.released]);
                    let keys =
                        numbers.filter_map(|number| Some(secret.version(number)?.value.key.to_string()));
                    counts.config_secrets.required_keys.extend(keys);
                    &mut counts.config_secrets.count
                }
                BackupRow::History { .. } => &mut counts.history,
                BackupRow::Namespace(..) => &mut counts.namespaces,
                BackupRow::Instance => &mut counts.instances,
                BackupRow::Access(DirectoryChange::User(..)) => &mut counts.users,
                BackupRow::AuthenticationSwitch => {
                    counts.is_authentication_switched_on = true;
                    continue;
                }
                BackupRow::Access(_) | BackupRow::Other => continue,
            };
            *count += 1;
        }
        counts.config_secrets.missing = pinned.keys().map(ToString::to_string).collect();
        Ok(counts)
    }

    /// Iterates over all rows that are portable to another cluster, in this order: namespaces, configs, gray versions,
    /// config history, users, roles and permissions.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn rows(&self) -> Result<impl Iterator<Item = Result<BackupRow, BackupError>>, BackupError> {
        let rows = self.file.rows()?;
        Ok(rows.map(|row| Ok(decode_backup_row(row?)?)))
    }

    /// Calls `found` for every config, ordered by namespace, group and Data ID.
    ///
    /// # Errors
    /// The file is corrupt. `found` may already have been called for some configs.
    pub fn for_each_config(&self, mut found: impl FnMut(EntryWithAuthor)) -> Result<(), BackupError> {
        for row in self.file.rows()? {
            if let BackupRow::Config(detail) = decode_backup_row(row?)? {
                found(*detail);
            }
        }
        Ok(())
    }

    /// Checks whether [`Backup::restore`] would accept a directory, without modifying anything.
    ///
    /// # Errors
    /// The directory is not empty, or there is not enough disk space.
    pub fn check_restore_directory(&self, dir: &Path) -> Result<(), BackupError> {
        Ok(storage::backup::check_restore_target(dir, &self.file)?)
    }

    /// Restores the backup into a new data directory, as a new single-node cluster. With `is_local`, the node may start
    /// without a choice, and then serves only this machine.
    ///
    /// # Errors
    /// The directory is not empty, the backup is corrupt, or the disk is full.
    pub fn restore(
        &self,
        dir: &Path,
        node: u64,
        address: &str,
        is_local: bool,
    ) -> Result<ClusterId, BackupError> {
        use rand::RngExt as _;
        let now_ms = u64::try_from(clock::wall_ms()).unwrap_or_default();
        let new = NewNode {
            id: NodeId(node),
            incarnation: Incarnation(rand::rng().random_range(1..=u64::MAX)),
            address: address.to_owned(),
            cluster_id: ClusterId(rand::rng().random_range(1..=u128::MAX)),
            former_cluster_id: u128::from_str_radix(&self.manifest.cluster, 16)
                .ok()
                .map(ClusterId),
            list_timestamp: self.manifest.restored_list_timestamp(now_ms),
        };
        storage::backup::restore(dir, &self.file, &new, |row, start| {
            backup_row_to_stored_row(row, start, now_ms)
        })?;
        Marker::Local.set(dir, is_local).map_err(OpenError::from)?;
        Ok(new.cluster_id)
    }
}
