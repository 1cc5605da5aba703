//! State change events for the components that notify clients.

use std::sync::Arc;

use raft::Index;

use crate::ai::prompts_and_skills::{Key, Resource};
use crate::config::ConfigVersionMd5s;
use crate::lock;
use crate::model::{ConfigKey, NamespaceId};
use crate::namespace::Links;
use crate::naming::ReplicatedNamingValue;

/// A change of the replicated state. Events are delivered in log order, after the change has become visible to readers.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// Listeners of this config may now see a different version.
    ConfigChanged {
        /// Key of the changed config.
        key: ConfigKey,
        /// Log index of the change. A reader that has applied this index sees the change.
        index: Index,
        /// Versions before the change.
        before: ConfigVersionMd5s,
        /// Versions after the change. At least one content or rule differs from `before`.
        after: ConfigVersionMd5s,
    },
    /// A namespace was created, renamed or deleted.
    NamespaceChanged {
        /// ID of the changed namespace.
        id: NamespaceId,
        /// Log index of the change.
        index: Index,
    },
    /// The link of a namespace to its parent was set, changed or ended.
    LinkChanged {
        /// The namespace, followed by its descendants. Their applications may now get other configs and services.
        namespaces: Vec<NamespaceId>,
        /// All links after the change.
        links: Arc<Links>,
        /// Log index of the change.
        index: Index,
    },
    /// Replicated naming data, which the service registry caches, has changed.
    NamingChanged {
        /// The changed item with its new value.
        change: ReplicatedNamingValue,
        /// Log index of the change.
        index: Index,
    },
    /// A naming switch was set on all nodes.
    NamingSwitched {
        /// Name of the switch.
        name: Box<str>,
        /// New value of the switch.
        value: Box<str>,
        /// Log index of the change.
        index: Index,
    },
    /// The holder or the queue of a lock has changed.
    LockChanged {
        /// The key of the lock.
        key: lock::LockKey,
        /// New state of the lock.
        lock: Arc<lock::Lock>,
        /// Log index of the change.
        index: Index,
    },
    /// A prompt or a skill has changed.
    ResourceChanged {
        /// The key of the prompt or skill.
        key: Key,
        /// The new state; `None` if it was deleted.
        resource: Option<Arc<Resource>>,
        /// Log index of the change.
        index: Index,
    },
    /// A proposal or an approval rule has changed.
    ProposalsChanged {
        /// Log index of the change.
        index: Index,
    },
    /// Users, roles or permissions have changed.
    AccessChanged {
        /// Log index of the change.
        index: Index,
    },
    /// The cluster has reached this feature level and now accepts the commands that require it.
    FeatureLevelRaised {
        /// The new feature level.
        level: u32,
        /// Log index of the change.
        index: Index,
    },
    /// A snapshot has replaced the whole state, so any stored object may have changed.
    Reloaded {
        /// Log index of the snapshot.
        index: Index,
    },
}
