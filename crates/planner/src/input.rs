//! What the planner knows about a copied config and its target.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use crate::Copier;
use domain::api::promotion::{RestoredConfig, Selection};
use domain::config::Entry;
use domain::model::{Attributes, ConfigKey, NamespaceId, OptionalAttribute};
use syntax::environment_keys::Marks;

/// The content and the attributes of a config.
#[derive(Clone, Debug, Default)]
pub struct Version {
    /// The content, in UTF-8.
    pub content: Bytes,
    /// The attributes.
    pub attributes: Arc<Attributes>,
}

impl Version {
    /// Takes ownership of a content and its attributes.
    pub fn new(content: String, attributes: Attributes) -> Version {
        Version {
            content: content.into(),
            attributes: Arc::new(attributes),
        }
    }

    /// The content as text.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.content)
    }

    /// Whether the references in the content stand for secrets, instead of being literal text.
    pub fn uses_secrets(&self) -> bool {
        !self.attributes.secret_versions.is_empty()
    }
}

impl From<&Entry> for Version {
    fn from(entry: &Entry) -> Version {
        Version {
            content: entry.content.clone(),
            attributes: Arc::clone(&entry.attributes),
        }
    }
}

/// A config that is copied.
#[derive(Clone, Debug)]
pub struct Incoming {
    /// The namespace that it comes from; `None` if a file does not say.
    pub namespace: Option<NamespaceId>,
    /// Its group in the source.
    pub group: String,
    /// Its Data ID in the source.
    pub data_id: String,
    /// What is copied.
    pub version: Version,
    /// The attributes that the source names as empty. For other empty attributes, the target keeps its own.
    pub cleared: Vec<OptionalAttribute>,
    /// How the user has selected the config.
    pub selection: Selection,
}

impl Incoming {
    /// A stored config that names only the attributes that it has.
    pub fn new(key: &ConfigKey, version: Version, selection: Selection) -> Incoming {
        Incoming {
            namespace: Some(key.namespace_id()),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            version,
            cleared: Vec::new(),
            selection,
        }
    }

    /// A config of the namespace `source` in a backup, which names all attributes.
    pub fn from_backup(source: &NamespaceId, config: RestoredConfig, selection: Selection) -> Incoming {
        Incoming {
            namespace: Some(source.clone()),
            group: config.group_name,
            data_id: config.data_id,
            version: Version::new(config.content, (&config.attributes).into()),
            cleared: OptionalAttribute::ALL.to_vec(),
            selection,
        }
    }

    /// An unknown source counts as another namespace.
    pub(crate) fn is_from_namespace_of(&self, target: &Target) -> bool {
        self.namespace == Some(target.key.namespace_id())
    }
}

/// What the target namespace has under the name of the copy.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name of the copy.
    pub key: ConfigKey,
    /// The stable version that the namespace stores.
    pub stored: Option<Version>,
    /// The stable version that the namespace inherits.
    pub inherited: Option<Version>,
    /// Whether the user may not read that version. A link grants no access to a config that uses secrets.
    pub is_inherited_hidden: bool,
    /// The last change that is scheduled before the copy.
    pub scheduled: Option<ScheduledChange>,
    /// The marks of [`Copier::marking_namespaces`].
    pub marks: Arc<Marks>,
    /// The secrets that the user cannot add to this config, among those that any of the contents refers to.
    pub unusable_secrets: Vec<UnusableSecret>,
    /// The Data ID under which the target has this config with the [suffix](crate::suffixes) of another environment.
    pub counterpart: Option<String>,
}

impl Target {
    /// A target without marks, parents, schedules and secrets.
    pub fn new(key: ConfigKey, stored: Option<Version>) -> Target {
        Target {
            key,
            stored,
            inherited: None,
            is_inherited_hidden: false,
            scheduled: None,
            marks: Arc::default(),
            unusable_secrets: Vec::new(),
            counterpart: None,
        }
    }

    /// The content that applications get right before the copy.
    pub(crate) fn served_content(&self) -> Option<&Bytes> {
        let scheduled = self.scheduled.as_ref().and_then(|change| change.content.as_ref());
        scheduled.or(self.served_now().map(|version| &version.content))
    }

    pub(crate) fn served_now(&self) -> Option<&Version> {
        self.stored.as_ref().or(self.inherited.as_ref())
    }

    /// Whether the user may not read the content that applications get.
    pub(crate) fn is_served_content_hidden(&self) -> bool {
        self.stored.is_none() && self.is_inherited_hidden
    }
}

/// A scheduled change of the stable version.
#[derive(Clone, Debug)]
pub struct ScheduledChange {
    /// ID of its proposal.
    pub proposal: u64,
    /// The new content; `None` for a deletion.
    pub content: Option<Bytes>,
}

/// A secret to which a release could not add a reference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnusableSecret {
    /// The target namespace has no secret with this name.
    Missing(String),
    /// The user has no permission for this name.
    Forbidden(String),
}

/// The marked keys about which the user has decided.
#[derive(Debug, Default)]
pub struct Confirmations {
    /// Keys that may follow the source.
    pub copied: Marks,
    /// Keys that stay as they are in the target, even if that means absent.
    pub kept: Marks,
}

/// The options of a copy.
#[derive(Clone, Debug)]
pub struct Options {
    /// The operation.
    pub copier: Copier,
    /// Whether a config is skipped if applications in the target already get one under its name.
    pub only_new: bool,
    /// Those of the request, and those of the config.
    pub confirmations: Vec<Arc<Confirmations>>,
}

impl From<Copier> for Options {
    fn from(copier: Copier) -> Options {
        Options {
            copier,
            only_new: false,
            confirmations: Vec::new(),
        }
    }
}
