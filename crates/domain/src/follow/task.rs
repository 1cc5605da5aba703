//! The sync task and its records in the replicated state, which let any node resume the sync.

use super::{BaseMd5s, Registered, RegistryId, Side, SyncStep, compare, compare_read_only};
use crate::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey, without_credentials};

/// Maximum length in bytes of each string in a task, and of a report.
pub const SYNC_STRING_BYTES_MAX: usize = 64 << 10;

/// A sync task: the remote registry and the sync options.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SyncTask {
    /// The address of the registry. Since feature level 4, it may be a comma-separated list of node addresses. Version
    /// 0.3 stored it with credentials, so display [`SyncTask::public_url`] instead.
    pub url: Box<str>,
    /// Username for the remote registry; empty for none.
    pub user: Box<str>,
    /// Password of the user. Backups without secrets do not contain it.
    pub password: Box<str>,
    /// The side that wins if both have changed a config.
    pub decides: Side,
    /// The namespaces to sync; empty for all.
    pub namespaces: Vec<NamespaceId>,
    /// Whether this cluster mirrors another rnacos site: remote configs and persistent instances are copied and are
    /// read-only locally, and the remote registry is never written to. Otherwise, applications are migrating from the
    /// remote registry to this cluster.
    pub is_read_only: bool,
    /// Whether configs that the remote registry can decrypt are stored locally as plain text. Requires feature level 4.
    pub decrypts: bool,
    /// The current phase of the task.
    pub phase: SyncPhase,
    /// Number of times an operator has confirmed pending removals.
    pub confirmed: u64,
    /// The registry IDs under which earlier imports, exports and tasks stored a sync base for this registry.
    /// Requires feature level 5.
    pub bases: Vec<RegistryId>,
}

impl SyncTask {
    /// Whether the task syncs a namespace.
    pub fn includes_namespace(&self, namespace: &NamespaceId) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace)
    }

    /// Whether the task uses this sync record as its merge base. Other records belong to another registry or
    /// to other namespaces.
    pub fn uses_record(&self, about: &SyncKey, note: SyncRecord) -> bool {
        let registry = note.registry();
        registry == RegistryId::CURRENT_SYNC_TASK
            || (self.bases.contains(&registry) && self.includes_namespace(&about.namespace_id()))
    }

    /// The ID under which the sync records of this task are kept after it ends.
    pub fn registry_id(&self) -> RegistryId {
        let ids: Vec<_> = self.urls().map(RegistryId::from_address).collect();
        let known = ids.iter().find(|id| self.bases.contains(id));
        known.or(ids.first()).copied().unwrap_or_default()
    }

    /// The address as entered, without secrets.
    pub fn public_url(&self) -> String {
        without_credentials(&self.url)
    }

    /// The address with a scheme and without credentials. It is stored in audit rows, so it must be stable across
    /// versions.
    pub fn address(&self) -> String {
        let (scheme, rest) = self.url.split_once("://").unwrap_or(("http", &self.url));
        let place = rest.rsplit_once('@').map_or(rest, |(_, place)| place);
        format!("{scheme}://{place}")
    }

    /// The node addresses of the remote registry.
    pub fn urls(&self) -> impl Iterator<Item = &str> {
        self.url.split(',')
    }

    /// Whether the task requires feature level 4, which version 0.3 does not support.
    pub fn requires_feature_level_4(&self) -> bool {
        self.decrypts || self.url.contains(',')
    }

    /// Whether the configs and persistent instances of a namespace can be changed only in the remote registry.
    pub fn is_remote_owned(&self, namespace: &NamespaceId) -> bool {
        self.is_read_only && self.includes_namespace(namespace)
    }

    /// Returns the sync action for a config or a persistent instance; see [`compare`] and [`compare_read_only`].
    pub fn next_sync_step(
        &self,
        theirs: Option<Md5>,
        ours: Option<Md5>,
        agreed: Option<BaseMd5s>,
    ) -> SyncStep {
        match self.is_read_only {
            true => compare_read_only(theirs, ours, agreed),
            false => compare(theirs, ours, agreed, self.decides),
        }
    }

    /// Checks that `next` may replace this task. With `can_move`, the address may differ: the proposer has verified
    /// that it points to the same registry.
    ///
    /// # Errors
    /// `next` targets another registry, which does not have the instances synced so far, or uses a different sync mode.
    pub fn check_replacement(&self, next: &SyncTask, can_move: bool) -> Result<(), SyncEditRejection> {
        match (can_move || self.url == next.url) && self.is_read_only == next.is_read_only {
            true => Ok(()),
            false => Err(SyncEditRejection::Busy),
        }
    }
}

impl std::fmt::Debug for SyncTask {
    /// Omits the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Task")
            .field("url", &self.public_url())
            .field("user", &self.user)
            .field("phase", &self.phase)
            .finish_non_exhaustive()
    }
}

/// The phase of a sync task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum SyncPhase {
    /// Keeps both sides in sync.
    #[default]
    Running,
    /// Only sends heartbeats for the instances that were copied to the remote registry. A restored cluster starts in
    /// this phase.
    Paused,
    /// Removes the synced instances, then deletes the task.
    Ending,
    /// Deletes the task without contacting the remote registry.
    Dropping,
}

impl SyncPhase {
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

/// The key of a sync record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SyncKey {
    /// A config.
    Config(ConfigKey),
    /// A persistent instance.
    Persistent(ServiceKey, Endpoint),
    /// A local instance that was copied to the remote registry.
    Copy(ServiceKey, Endpoint),
    /// A namespace. Requires feature level 5.
    Namespace(NamespaceId),
}

impl SyncKey {
    /// Returns the namespace of the entry.
    pub fn namespace_id(&self) -> NamespaceId {
        match self {
            SyncKey::Config(key) => key.namespace_id(),
            SyncKey::Persistent(service, _) | SyncKey::Copy(service, _) => service.namespace_id(),
            SyncKey::Namespace(id) => id.clone(),
        }
    }
}

/// A sync record: the replicated state that is kept for one synced entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncRecord {
    /// The state when both sides were last in sync.
    Agreed {
        /// The local and remote MD5s at the last sync.
        agreed: BaseMd5s,
        /// MD5 of the content that lost a conflict, kept until an operator has reviewed it.
        lost: Option<Md5>,
        /// The remote registry. Any registry other than that of the current task requires feature level 5.
        registry: RegistryId,
    },
    /// A local instance was copied to the remote registry.
    Made,
}

impl SyncRecord {
    /// Creates the record of the current sync task for an entry that is in sync.
    pub fn for_current_task(agreed: BaseMd5s, lost: Option<Md5>) -> SyncRecord {
        let registry = RegistryId::CURRENT_SYNC_TASK;
        SyncRecord::Agreed {
            agreed,
            lost,
            registry,
        }
    }

    /// Creates the sync base record for a registry that is not being synced.
    pub fn from_sync_base(agreed: BaseMd5s, registry: RegistryId) -> SyncRecord {
        SyncRecord::Agreed {
            agreed,
            lost: None,
            registry,
        }
    }

    /// The local and remote MD5s; `None` for the record of an instance that was copied to the remote
    /// registry.
    pub fn base_md5s(self) -> Option<BaseMd5s> {
        match self {
            SyncRecord::Agreed { agreed, .. } => Some(agreed),
            SyncRecord::Made => None,
        }
    }

    /// Returns the registry that the record refers to.
    pub fn registry(self) -> RegistryId {
        match self {
            SyncRecord::Agreed { registry, .. } => registry,
            SyncRecord::Made => RegistryId::CURRENT_SYNC_TASK,
        }
    }

    /// Returns the record that replaces `before`. A conflict stays recorded across later changes until an operator has
    /// reviewed it.
    #[must_use]
    pub fn preserve_conflict(self, before: Option<SyncRecord>) -> SyncRecord {
        match (self, before) {
            (
                SyncRecord::Agreed {
                    agreed, lost: None, ..
                },
                Some(SyncRecord::Agreed { lost, .. }),
            ) => SyncRecord::for_current_task(agreed, lost),
            (note, _) => note,
        }
    }
}

/// A change to the sync task or its records.
#[derive(Clone, Debug, PartialEq)]
pub enum SyncEdit {
    /// Starts a sync task, or updates the options of the current one.
    Begin(SyncTask),
    /// Sets the phase of the task.
    Turn(SyncPhase),
    /// Confirms the pending removals on behalf of an operator.
    Confirm,
    /// Stores or deletes sync records. The batch size limit of naming commands applies.
    Note(Vec<(SyncKey, Option<SyncRecord>)>),
    /// Registers, updates or removes local copies of remote instances. The batch size limit of naming
    /// commands applies.
    Copy(Vec<(ServiceKey, Endpoint, Option<Registered>)>),
    /// Reports the sync progress.
    Report(SyncProgressJson),
    /// Deletes the task. All synced instances must have been removed and, below feature level 5, all sync
    /// records.
    End,
}

impl SyncEdit {
    /// Whether the change requires feature level 4, which version 0.3 does not support.
    pub fn requires_feature_level_4(&self) -> bool {
        matches!(self, SyncEdit::Begin(task) if task.requires_feature_level_4())
    }

    /// Whether the change affects the sync base, which version 0.4 does not support.
    pub fn requires_feature_level_5(&self) -> bool {
        let is_base = |(about, note): &(SyncKey, Option<SyncRecord>)| {
            matches!(about, SyncKey::Namespace(_))
                || note.is_some_and(|note| note.registry() != RegistryId::CURRENT_SYNC_TASK)
        };
        match self {
            SyncEdit::Begin(task) => !task.bases.is_empty(),
            SyncEdit::Note(notes) => notes.iter().any(is_base),
            _ => false,
        }
    }
}

/// The reason why a change to the sync task was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum SyncEditRejection {
    /// Another registry is being synced.
    #[error("this cluster is already syncing with another registry; finish that sync first")]
    Busy,
    /// There is no sync task.
    #[error("this cluster is not syncing with another registry")]
    Nothing,
    /// Synced instances or sync records remain.
    #[error("the sync state has not been fully cleaned up yet")]
    NotEmpty,
}
