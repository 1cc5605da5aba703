//! The replicated state of a sync with a remote registry, which lets any node resume the sync.

use super::{ItemBase, KnownRegistry, LastSyncedMd5Pair, Registered, RegistryId, SyncSide};
use crate::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey, without_credentials};

/// Maximum length in bytes of each option of a registry sync task, and of its progress report.
pub const SYNC_TASK_FIELD_BYTES_MAX: usize = 64 << 10;

/// A registry sync task: the remote registry and the sync options.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SyncTask {
    /// The address of the registry. It may be a comma-separated list of node
    /// addresses. rnacos 0.3 stored it with credentials, so display [`SyncTask::redacted_url`] instead.
    pub url: Box<str>,
    /// Username for the remote registry; empty for none.
    pub user: Box<str>,
    /// Password of the user. Backups without secrets do not contain it.
    pub password: Box<str>,
    /// The registry that wins if both have changed a config.
    pub conflict_winner: SyncSide,
    /// The namespaces to sync; empty for all.
    pub namespaces: Vec<NamespaceId>,
    /// Whether this cluster mirrors another rnacos site: remote configs and persistent instances are copied and are
    /// read-only locally, and the remote registry is never written to. Otherwise, applications are migrating from the
    /// remote registry to this cluster.
    pub is_read_only: bool,
    /// Whether configs that the remote registry can decrypt are stored locally as plain text.
    pub decrypts: bool,
    /// The current phase of the registry sync task.
    pub phase: SyncPhase,
    /// A counter that increases each time an operator confirms the held deletions ([`SyncEdit::Confirm`]).
    pub confirmed: u64,
    /// The IDs under which earlier imports, exports and syncs stored the last-synced state of this remote
    /// registry.
    pub bases: Vec<RegistryId>,
}

impl SyncTask {
    /// Whether the registry sync task syncs a namespace.
    pub fn includes_namespace(&self, namespace: &NamespaceId) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace)
    }

    /// Whether this is a live migration that is running or paused.
    pub fn is_active_migration(&self) -> bool {
        !self.is_read_only && !self.phase.is_finishing()
    }

    /// Whether a sync state record belongs to this sync task's remote registry and namespaces.
    pub fn owns_sync_record(&self, key: &SyncKey, record: SyncRecord) -> bool {
        let registry = record.registry();
        registry == RegistryId::CURRENT_SYNC_TASK
            || (self.bases.contains(&registry) && self.includes_namespace(&key.namespace_id()))
    }

    /// The registry ID under which the last-synced state is kept after the sync ends.
    pub fn registry_id(&self) -> RegistryId {
        let ids: Vec<_> = self.urls().map(RegistryId::from_address).collect();
        let known = ids.iter().find(|id| self.bases.contains(id));
        known.or(ids.first()).copied().unwrap_or_default()
    }

    /// The address as entered, without secrets.
    pub fn redacted_url(&self) -> String {
        without_credentials(&self.url)
    }

    /// The address with a scheme and without credentials. It is stored in audit rows, so it must be stable across
    /// versions.
    pub fn address(&self) -> String {
        let (scheme, rest) = self.url.split_once("://").unwrap_or(("http", &self.url));
        let location = rest.rsplit_once('@').map_or(rest, |(_, location)| location);
        format!("{scheme}://{location}")
    }

    /// The node addresses of the remote registry.
    pub fn urls(&self) -> impl Iterator<Item = &str> {
        self.url.split(',')
    }

    /// Whether the configs and persistent instances of a namespace can be changed only in the remote registry.
    pub fn is_namespace_read_only(&self, namespace: &NamespaceId) -> bool {
        self.is_read_only && self.includes_namespace(namespace)
    }

    /// The registry ID under which the task stores its bases. A read-only replica uses the
    /// placeholder ID, whose bases are deleted when the task ends.
    pub fn base_id(&self) -> RegistryId {
        if self.is_read_only {
            RegistryId::CURRENT_SYNC_TASK
        } else {
            self.registry_id()
        }
    }

    /// Checks that `next` may replace this registry sync task. With `allows_new_address`, the address may differ,
    /// because the proposing node has verified that it points to the same registry.
    ///
    /// # Errors
    /// `next` uses a different sync mode, or targets another registry, which would not have the instances synced so
    /// far.
    pub fn check_replacement(
        &self,
        next: &SyncTask,
        allows_new_address: bool,
    ) -> Result<(), SyncEditRejection> {
        if (allows_new_address || self.url == next.url) && self.is_read_only == next.is_read_only {
            Ok(())
        } else {
            Err(SyncEditRejection::Busy)
        }
    }
}

impl std::fmt::Debug for SyncTask {
    /// Omits the password from the debug output.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Task")
            .field("url", &self.redacted_url())
            .field("user", &self.user)
            .field("phase", &self.phase)
            .finish_non_exhaustive()
    }
}

/// The phase of a registry sync task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum SyncPhase {
    /// Keeps both registries in sync.
    #[default]
    Running,
    /// Only sends heartbeats for the instances that were copied to the remote registry. A restored cluster starts in
    /// this phase.
    Paused,
    /// Removes the mirrored instances, then deletes the registry sync task.
    Ending,
    /// Deletes the registry sync task without contacting the remote registry.
    Dropping,
}

impl SyncPhase {
    /// Checks that a sync in this phase may enter the phase `next`.
    ///
    /// # Errors
    /// The sync is finishing, and `next` would cancel that.
    pub fn check_transition(self, next: SyncPhase) -> Result<(), SyncEditRejection> {
        if self.is_finishing() && !next.is_finishing() {
            return Err(SyncEditRejection::Finishing);
        }
        Ok(())
    }

    /// Whether the leader is about to delete the registry sync task.
    pub fn is_finishing(self) -> bool {
        matches!(self, SyncPhase::Ending | SyncPhase::Dropping)
    }

    /// Returns the name used in API responses.
    pub fn as_str(self) -> &'static str {
        match self {
            SyncPhase::Running => "running",
            SyncPhase::Paused => "paused",
            SyncPhase::Ending | SyncPhase::Dropping => "ending",
        }
    }
}

/// The sync progress as JSON. It is opaque to the state machine.
pub type SyncProgressJson = Box<str>;

/// Identifies a config, instance or namespace that is synced with a remote registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SyncKey {
    /// The key of a synced config.
    Config(ConfigKey),
    /// The service and endpoint of a synced persistent instance.
    Persistent(ServiceKey, Endpoint),
    /// A local instance that was copied to the remote registry.
    Copy(ServiceKey, Endpoint),
    /// The ID of a synced namespace.
    Namespace(NamespaceId),
    /// A gray version, by config and name.
    Gray(ConfigKey, Box<str>),
    /// The settings of a service.
    Service(ServiceKey),
}

/// Selects the items for which a query returns the sync bases.
#[derive(Clone, Debug)]
pub enum SyncKeyRange {
    /// All items.
    All,
    /// All configs.
    Configs,
    /// All namespaces.
    Namespaces,
    /// The persistent instances of one service, or of all.
    Instances(Option<ServiceKey>),
    /// A single item.
    One(SyncKey),
}

impl SyncKeyRange {
    /// Whether an item is in the range.
    pub fn contains(&self, key: &SyncKey) -> bool {
        match (self, key) {
            (SyncKeyRange::All, _)
            | (SyncKeyRange::Configs, SyncKey::Config(_))
            | (SyncKeyRange::Namespaces, SyncKey::Namespace(_)) => true,
            (SyncKeyRange::Instances(selected), SyncKey::Persistent(service, _)) => {
                selected.as_ref().is_none_or(|selected| selected == service)
            }
            (SyncKeyRange::One(selected), key) => selected == key,
            _ => false,
        }
    }
}

impl std::fmt::Display for SyncKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let id = self.namespace_id();
        match self {
            SyncKey::Config(key) => write!(f, "config {id}/{}/{}", key.group(), key.data_id()),
            SyncKey::Gray(key, name) => write!(f, "variant {name} of {id}/{}/{}", key.group(), key.data_id()),
            SyncKey::Persistent(service, endpoint) | SyncKey::Copy(service, endpoint) => {
                write!(
                    f,
                    "instance {endpoint} of {id}/{}/{}",
                    service.group(),
                    service.name()
                )
            }
            SyncKey::Service(service) => write!(f, "service {id}/{}/{}", service.group(), service.name()),
            SyncKey::Namespace(_) => write!(f, "namespace {id}"),
        }
    }
}

impl SyncKey {
    /// Whether the last-synced state lists this kind of item.
    pub fn has_last_synced_md5s(&self) -> bool {
        matches!(
            self,
            SyncKey::Config(_) | SyncKey::Persistent(..) | SyncKey::Namespace(_)
        )
    }

    /// Whether a live migration can change or delete this kind of item, so that a finish ends its sync.
    pub fn is_written_by_sync(&self) -> bool {
        matches!(
            self,
            SyncKey::Config(_) | SyncKey::Persistent(..) | SyncKey::Gray(..)
        )
    }

    /// Returns the namespace of the synced object.
    pub fn namespace_id(&self) -> NamespaceId {
        match self {
            SyncKey::Config(key) | SyncKey::Gray(key, _) => key.namespace_id(),
            SyncKey::Persistent(service, _) | SyncKey::Copy(service, _) | SyncKey::Service(service) => {
                service.namespace_id()
            }
            SyncKey::Namespace(id) => id.clone(),
        }
    }
}

/// The replicated sync state of one config, instance or namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncRecord {
    /// The state when both registries were last in sync.
    InSync {
        /// The local and remote MD5s at the last sync.
        md5s: LastSyncedMd5Pair,
        /// MD5 of the content that lost a conflict, kept until an operator has reviewed it.
        loser_md5: Option<Md5>,
        /// The remote registry.
        registry: RegistryId,
    },
    /// A local instance was copied to the remote registry.
    RemoteCopy,
}

impl SyncRecord {
    /// Creates the last-synced state of an object for the remote registry that is currently being synced.
    pub fn for_current_task(md5s: LastSyncedMd5Pair, loser_md5: Option<Md5>) -> SyncRecord {
        let registry = RegistryId::CURRENT_SYNC_TASK;
        SyncRecord::InSync {
            md5s,
            loser_md5,
            registry,
        }
    }

    /// Returns the ID of the remote registry that the object was synced with.
    pub fn registry(self) -> RegistryId {
        match self {
            SyncRecord::InSync { registry, .. } => registry,
            SyncRecord::RemoteCopy => RegistryId::CURRENT_SYNC_TASK,
        }
    }
}

/// A change to the registry sync task or its per-object sync state.
#[derive(Clone, Debug, PartialEq)]
pub enum SyncEdit {
    /// Starts a registry sync task, or updates the options of the current one.
    Begin(SyncTask),
    /// Sets the phase of the registry sync task.
    SetPhase(SyncPhase),
    /// Confirms the pending removals on behalf of an operator.
    Confirm,
    /// Stores or deletes sync state records. The batch size limit of naming commands applies.
    PutRecords(Vec<(SyncKey, Option<SyncRecord>)>),
    /// Registers, updates or removes local mirrors of remote instances. The batch size limit of naming
    /// commands applies.
    Copy(Vec<(ServiceKey, Endpoint, Option<Registered>)>),
    /// Reports the sync progress.
    Report(SyncProgressJson),
    /// Deletes the registry sync task. All mirrored instances must have been removed and, below feature level
    /// 5, all sync state records.
    End,
    /// Replaces or removes the bases of items. The batch size limit of naming commands applies.
    PutBases(RegistryId, Vec<(SyncKey, Option<ItemBase>)>),
    /// Adds or replaces an entry in the list of registries that have sync bases.
    PutRegistry(KnownRegistry),
    /// Removes a registry from the list of registries that have a base.
    RemoveRegistry(RegistryId),
}

/// The reason why a change to the registry sync task was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum SyncEditRejection {
    /// Another registry is being synced.
    #[error("this cluster is already syncing with another registry; finish that sync first")]
    Busy,
    /// There is no registry sync task.
    #[error("this cluster is not syncing with another registry")]
    NoTask,
    /// Mirrored instances or sync state records remain.
    #[error("the registry sync cannot end until its mirrored instances and sync state are removed")]
    NotEmpty,
    /// The sync is finishing, and may have removed its marker already.
    #[error(
        "the sync is finishing, so it cannot be paused or resumed; if it does not end, run `rnacos follow finish --force`"
    )]
    Finishing,
}
