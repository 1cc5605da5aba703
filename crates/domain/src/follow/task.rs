//! The sync task and its records in the replicated state, which let any node resume the sync.

use super::{Agreed, Registered, RegistryId, Side, Step, compare, mirror};
use crate::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey, without_login};

/// Maximum length in bytes of each string in a task, and of a report.
pub const TEXT_BYTES_MAX: usize = 64 << 10;

/// A sync task: the remote registry and the sync options.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Task {
    /// The address of the registry. Since feature level 4, it may be a comma-separated list of node addresses. Version
    /// 0.3 stored it with credentials, so display [`Task::public_url`] instead.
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
    pub phase: Phase,
    /// Number of times an operator has confirmed pending removals.
    pub confirmed: u64,
    /// The IDs under which earlier imports, exports and tasks stored a sync base for this registry. Requires feature
    /// level 5.
    pub bases: Vec<RegistryId>,
}

impl Task {
    /// Whether the task syncs a namespace.
    pub fn covers(&self, namespace: &NamespaceId) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace)
    }

    /// Whether the task uses this sync record as its base. Other records belong to another registry or to other
    /// namespaces.
    pub fn uses(&self, about: &Followed, note: Note) -> bool {
        let registry = note.registry();
        registry == RegistryId::FOLLOWED
            || (self.bases.contains(&registry) && self.covers(&about.namespace_id()))
    }

    /// The ID under which the sync records of this task are kept after it ends.
    pub fn registry_id(&self) -> RegistryId {
        let ids: Vec<_> = self.urls().map(RegistryId::of).collect();
        let known = ids.iter().find(|id| self.bases.contains(id));
        known.or(ids.first()).copied().unwrap_or_default()
    }

    /// The address as entered, without secrets.
    pub fn public_url(&self) -> String {
        without_login(&self.url)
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
    pub fn is_of_level_4(&self) -> bool {
        self.decrypts || self.url.contains(',')
    }

    /// Whether the configs and persistent instances of a namespace can be changed only in the remote registry.
    pub fn owns(&self, namespace: &NamespaceId) -> bool {
        self.is_read_only && self.covers(namespace)
    }

    /// Returns the sync action for a config or a persistent instance; see [`compare`] and [`mirror`].
    pub fn step(&self, theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<Agreed>) -> Step {
        match self.is_read_only {
            true => mirror(theirs, ours, agreed),
            false => compare(theirs, ours, agreed, self.decides),
        }
    }

    /// Checks that `next` may replace this task. With `can_move`, the address may differ: the proposer has verified
    /// that it points to the same registry.
    ///
    /// # Errors
    /// `next` targets another registry, which does not have the existing copies, or uses a different sync mode.
    pub fn replaced_by(&self, next: &Task, can_move: bool) -> Result<(), FollowRefusal> {
        match (can_move || self.url == next.url) && self.is_read_only == next.is_read_only {
            true => Ok(()),
            false => Err(FollowRefusal::Busy),
        }
    }
}

impl std::fmt::Debug for Task {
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
pub enum Phase {
    /// Keeps both sides in sync.
    #[default]
    Running,
    /// Only keeps the remote copies alive. A restored cluster starts in this phase.
    Paused,
    /// Removes the copies, then deletes the task.
    Ending,
    /// Deletes the task without contacting the remote registry.
    Dropping,
}

impl Phase {
    /// Returns the name used in API responses.
    pub fn as_str(self) -> &'static str {
        match self {
            Phase::Running => "running",
            Phase::Paused => "paused",
            Phase::Ending | Phase::Dropping => "ending",
        }
    }
}

/// The sync progress as JSON. It is opaque to the state machine.
pub type Report = Box<str>;

/// The key of a sync record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Followed {
    /// A config.
    Config(ConfigKey),
    /// A persistent instance.
    Persistent(ServiceKey, Endpoint),
    /// A copy in the remote registry.
    Copy(ServiceKey, Endpoint),
    /// A namespace. Requires feature level 5.
    Namespace(NamespaceId),
}

impl Followed {
    /// Returns the namespace of the entry.
    pub fn namespace_id(&self) -> NamespaceId {
        match self {
            Followed::Config(key) => key.namespace_id(),
            Followed::Persistent(service, _) | Followed::Copy(service, _) => service.namespace_id(),
            Followed::Namespace(id) => id.clone(),
        }
    }
}

/// A sync record: the replicated state that is kept for one synced entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Note {
    /// The state when both sides were last in sync.
    Agreed {
        /// The MD5s of both sides.
        agreed: Agreed,
        /// MD5 of the content that lost a conflict, kept until an operator has reviewed it.
        lost: Option<Md5>,
        /// The remote registry. Any registry other than that of the current task requires feature level 5.
        registry: RegistryId,
    },
    /// A copy was created in the remote registry.
    Made,
}

impl Note {
    /// Creates the record of the current sync task for an entry that is in sync.
    pub fn followed(agreed: Agreed, lost: Option<Md5>) -> Note {
        let registry = RegistryId::FOLLOWED;
        Note::Agreed {
            agreed,
            lost,
            registry,
        }
    }

    /// Creates the sync base record for a registry that is not being synced.
    pub fn base(agreed: Agreed, registry: RegistryId) -> Note {
        Note::Agreed {
            agreed,
            lost: None,
            registry,
        }
    }

    /// The MD5s of both sides; `None` for a copy.
    pub fn agreed(self) -> Option<Agreed> {
        match self {
            Note::Agreed { agreed, .. } => Some(agreed),
            Note::Made => None,
        }
    }

    /// Returns the registry that the record refers to.
    pub fn registry(self) -> RegistryId {
        match self {
            Note::Agreed { registry, .. } => registry,
            Note::Made => RegistryId::FOLLOWED,
        }
    }

    /// Returns the record that replaces `before`. A conflict stays recorded across later changes until an operator has
    /// reviewed it.
    #[must_use]
    pub fn after(self, before: Option<Note>) -> Note {
        match (self, before) {
            (
                Note::Agreed {
                    agreed, lost: None, ..
                },
                Some(Note::Agreed { lost, .. }),
            ) => Note::followed(agreed, lost),
            (note, _) => note,
        }
    }
}

/// A change to the sync task or its records.
#[derive(Clone, Debug, PartialEq)]
pub enum Edit {
    /// Starts a sync task, or updates the options of the current one.
    Begin(Task),
    /// Sets the phase of the task.
    Turn(Phase),
    /// Confirms the pending removals on behalf of an operator.
    Confirm,
    /// Stores or deletes sync records. The size limit is that of a naming command.
    Note(Vec<(Followed, Option<Note>)>),
    /// Registers, updates or removes local copies. The size limit is that of a naming command.
    Copy(Vec<(ServiceKey, Endpoint, Option<Registered>)>),
    /// Reports the sync progress.
    Report(Report),
    /// Deletes the task. No copies may remain, and below feature level 5 no sync records either.
    End,
}

impl Edit {
    /// Whether the change requires feature level 4, which version 0.3 does not support.
    pub fn is_of_level_4(&self) -> bool {
        matches!(self, Edit::Begin(task) if task.is_of_level_4())
    }

    /// Whether the change affects the sync base, which version 0.4 does not support.
    pub fn is_of_level_5(&self) -> bool {
        let is_base = |(about, note): &(Followed, Option<Note>)| {
            matches!(about, Followed::Namespace(_))
                || note.is_some_and(|note| note.registry() != RegistryId::FOLLOWED)
        };
        match self {
            Edit::Begin(task) => !task.bases.is_empty(),
            Edit::Note(notes) => notes.iter().any(is_base),
            _ => false,
        }
    }
}

/// The reason why a change to the sync task was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum FollowRefusal {
    /// Another registry is being synced.
    #[error("this cluster is already syncing with another registry; finish that sync first")]
    Busy,
    /// There is no task.
    #[error("this cluster is not syncing with another registry")]
    Nothing,
    /// Copies or sync records remain.
    #[error("the sync state has not been fully cleaned up yet")]
    NotEmpty,
}
