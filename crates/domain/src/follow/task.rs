//! What the replicated state remembers, so that any node can go on following.

use super::{Agreed, Registered, RegistryId, Side, Step, compare, mirror};
use crate::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey, without_login};

/// Maximum length in bytes of each text of a task, and of a report.
pub const TEXT_BYTES_MAX: usize = 64 << 10;

/// Another registry, and how it is followed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Task {
    /// The address of the registry; from feature level 4 on, those of several of its nodes with commas between them. Version 0.3 stored it with a login, so show [`Task::public_url`] instead.
    pub url: Box<str>,
    /// User there; empty for none.
    pub user: Box<str>,
    /// Password of the user. Backups without secrets do not contain it.
    pub password: Box<str>,
    /// The side that wins if both have changed a config.
    pub decides: Side,
    /// Only these namespaces, if there are any.
    pub namespaces: Vec<NamespaceId>,
    /// The other registry is another site of ours: its configs and persistent instances are copied to this one, where they
    /// cannot be changed, and nothing is written there. Otherwise, applications are moving from there to here.
    pub is_read_only: bool,
    /// Configs that the other registry can decrypt are stored here as plain text. Needs feature level 4.
    pub decrypts: bool,
    /// What the follower does.
    pub phase: Phase,
    /// How often an operator has confirmed the removals that wait.
    pub confirmed: u64,
    /// The IDs under which earlier imports, exports and tasks have stored a base with this registry. Needs feature level 5.
    pub bases: Vec<RegistryId>,
}

impl Task {
    /// Whether a namespace is followed.
    pub fn covers(&self, namespace: &NamespaceId) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace)
    }

    /// Whether the follower starts from this note. Other notes are the base with another registry, or of other namespaces.
    pub fn uses(&self, about: &Followed, note: Note) -> bool {
        let registry = note.registry();
        registry == RegistryId::FOLLOWED
            || (self.bases.contains(&registry) && self.covers(&about.namespace_id()))
    }

    /// The ID under which the notes of this task are kept when it ends.
    pub fn registry_id(&self) -> RegistryId {
        let ids: Vec<_> = self.urls().map(RegistryId::of).collect();
        let known = ids.iter().find(|id| self.bases.contains(id));
        known.or(ids.first()).copied().unwrap_or_default()
    }

    /// The address as it was typed, without secrets.
    pub fn public_url(&self) -> String {
        without_login(&self.url)
    }

    /// The address with a scheme and without a login. Audit rows contain it, so all versions must compute the same.
    pub fn address(&self) -> String {
        let (scheme, rest) = self.url.split_once("://").unwrap_or(("http", &self.url));
        let place = rest.rsplit_once('@').map_or(rest, |(_, place)| place);
        format!("{scheme}://{place}")
    }

    /// The addresses of the nodes of the other registry.
    pub fn urls(&self) -> impl Iterator<Item = &str> {
        self.url.split(',')
    }

    /// Whether nodes of version 0.3 could not carry it out.
    pub fn is_of_level_4(&self) -> bool {
        self.decrypts || self.url.contains(',')
    }

    /// Whether the configs and persistent instances of a namespace can only be changed at the other registry.
    pub fn owns(&self, namespace: &NamespaceId) -> bool {
        self.is_read_only && self.covers(namespace)
    }

    /// What to do about a config or a persistent instance; see [`compare`] and [`mirror`].
    pub fn step(&self, theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<Agreed>) -> Step {
        match self.is_read_only {
            true => mirror(theirs, ours, agreed),
            false => compare(theirs, ours, agreed, self.decides),
        }
    }

    /// Whether `next` may take the place of this task. With `can_move`, it may have another address: whoever proposes it has
    /// made sure that the same registry answers there.
    ///
    /// # Errors
    /// It is for another registry, which knows nothing of the copies that were made, or copies in another way.
    pub fn replaced_by(&self, next: &Task, can_move: bool) -> Result<(), FollowRefusal> {
        match (can_move || self.url == next.url) && self.is_read_only == next.is_read_only {
            true => Ok(()),
            false => Err(FollowRefusal::Busy),
        }
    }
}

impl std::fmt::Debug for Task {
    /// Leaves out the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Task")
            .field("url", &self.public_url())
            .field("user", &self.user)
            .field("phase", &self.phase)
            .finish_non_exhaustive()
    }
}

/// What the follower does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Phase {
    /// It keeps both sides equal.
    #[default]
    Running,
    /// It only keeps the copies on the other side alive. After a restore, a cluster begins like this.
    Paused,
    /// It withdraws the copies, then forgets the task.
    Ending,
    /// It forgets the task without asking the other side.
    Dropping,
}

impl Phase {
    /// The word for it in answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Phase::Running => "running",
            Phase::Paused => "paused",
            Phase::Ending | Phase::Dropping => "ending",
        }
    }
}

/// How far the follower is, as JSON. The state stores it without interpreting it.
pub type Report = Box<str>;

/// Something of which the follower remembers anything.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Followed {
    /// A config.
    Config(ConfigKey),
    /// A persistent instance.
    Persistent(ServiceKey, Endpoint),
    /// A copy on the other side.
    Copy(ServiceKey, Endpoint),
    /// A namespace. Needs feature level 5.
    Namespace(NamespaceId),
}

impl Followed {
    /// The namespace to which it belongs.
    pub fn namespace_id(&self) -> NamespaceId {
        match self {
            Followed::Config(key) => key.namespace_id(),
            Followed::Persistent(service, _) | Followed::Copy(service, _) => service.namespace_id(),
            Followed::Namespace(id) => id.clone(),
        }
    }
}

/// What it remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Note {
    /// When both sides were equal.
    Agreed {
        /// The MD5s of both sides.
        agreed: Agreed,
        /// A content that has lost against that of the other side, until somebody has looked at it.
        lost: Option<Md5>,
        /// The other side. Any other than the followed one needs feature level 5.
        registry: RegistryId,
    },
    /// A copy was made on the other side.
    Made,
}

impl Note {
    /// The note of the follower for sides that are equal.
    pub fn followed(agreed: Agreed, lost: Option<Md5>) -> Note {
        let registry = RegistryId::FOLLOWED;
        Note::Agreed {
            agreed,
            lost,
            registry,
        }
    }

    /// The note for the base with a registry that is not followed.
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

    /// The registry that the note is about.
    pub fn registry(self) -> RegistryId {
        match self {
            Note::Agreed { registry, .. } => registry,
            Note::Made => RegistryId::FOLLOWED,
        }
    }

    /// What to remember after `before`: a content that has lost stays until somebody has looked at it, whatever changes
    /// later.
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

/// A change of all this.
#[derive(Clone, Debug, PartialEq)]
pub enum Edit {
    /// Follows another registry, or changes how the same one is followed.
    Begin(Task),
    /// Changes what the follower does.
    Turn(Phase),
    /// An operator confirms the removals that wait.
    Confirm,
    /// Remembers or forgets something, at most as many as a naming command may have.
    Note(Vec<(Followed, Option<Note>)>),
    /// Registers, changes or removes copies on this side, at most as many.
    Copy(Vec<(ServiceKey, Endpoint, Option<Registered>)>),
    /// Tells how far the follower is.
    Report(Report),
    /// Forgets the task. No copies may be left, and below feature level 5 no notes.
    End,
}

impl Edit {
    /// Whether nodes of version 0.3 could not carry it out.
    pub fn is_of_level_4(&self) -> bool {
        matches!(self, Edit::Begin(task) if task.is_of_level_4())
    }

    /// Whether it concerns the sync base, which nodes of version 0.4 do not know.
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

/// Why such a change was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum FollowRefusal {
    /// Another registry is followed.
    #[error("this cluster is already syncing with another registry; finish that sync first")]
    Busy,
    /// There is no task.
    #[error("this cluster is not syncing with another registry")]
    Nothing,
    /// Copies or notes are left.
    #[error("the sync state has not been fully cleaned up yet")]
    NotEmpty,
}
