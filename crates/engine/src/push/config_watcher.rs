//! A client that listens to configs, and the configs that have changed for it.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::dirty_set::{DirtyItems, DirtySet};
use super::listeners::Slot;
use domain::config::{Client, ClientConfigVersion, ClientLabels};
use domain::injected_bugs::{self, ServerBug};
use domain::model::Md5;
use domain::secret::SecretReader;

/// A client that listens to configs, with dirty flags for the configs that have changed since it last checked.
#[derive(Debug, Default)]
pub struct ConfigWatcher {
    /// ID of the gRPC connection; empty for a long poll.
    id: Box<str>,
    /// Address of the client.
    ip: Box<str>,
    /// The client's tag, which selects tag gray versions of configs.
    tag: Mutex<Option<Box<str>>>,
    /// Labels that the client has sent for its connection.
    labels: Option<Arc<ClientLabels>>,
    login: OnceLock<Login>,
    /// MD5s of the configs that the client has fetched but not yet sent in a listen request.
    received: Mutex<BTreeMap<Slot, Md5>>,
    marks: DirtySet<Slot>,
}

/// The credentials of a client.
#[derive(Debug)]
enum Login {
    /// An application, which gets the values of the secrets that it may read.
    Application(Arc<dyn SecretReader>),
    /// A tool that reads configs without resolving their secrets.
    Tool(Arc<dyn SecretReader>),
}

impl ConfigWatcher {
    /// Creates a watcher with no pending changes, for a client with this address and optional tag.
    pub(super) fn new(
        id: &str,
        ip: &str,
        tag: Option<&str>,
        labels: Option<Arc<ClientLabels>>,
    ) -> ConfigWatcher {
        ConfigWatcher {
            id: id.into(),
            ip: ip.into(),
            tag: Mutex::new(tag.map(Box::from)),
            labels,
            login: OnceLock::new(),
            received: Mutex::default(),
            marks: DirtySet::default(),
        }
    }

    /// ID of the gRPC connection; empty for a long poll.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Address of the client.
    pub fn ip(&self) -> &str {
        &self.ip
    }

    /// Sets the check of the client's permission to read secrets. Later calls have no effect.
    pub fn set_secret_reader(&self, reader: Arc<dyn SecretReader>) {
        self.login.get_or_init(|| Login::Application(reader));
    }

    /// Sets the credentials of a tool, which only identify it. Later calls have no effect.
    pub fn set_tool_login(&self, login: Arc<dyn SecretReader>) {
        self.login.get_or_init(|| Login::Tool(login));
    }

    /// The check of the client's permission to read secrets; `None` for a tool that reads configs without resolving
    /// them.
    pub fn secret_reader(&self) -> Option<&dyn SecretReader> {
        match self.login.get()? {
            Login::Application(reader) => Some(reader.as_ref()),
            Login::Tool(_) => None,
        }
    }

    /// The user or API token of the client; empty if it has not logged in.
    pub fn user(&self) -> String {
        match self.login.get() {
            Some(Login::Application(login) | Login::Tool(login)) => login.user(),
            None => String::new(),
        }
    }

    /// Changes the tag of the client.
    pub fn set_tag(&self, tag: Option<&str>) {
        let mut own = self.tag.lock();
        if own.as_deref() != tag {
            *own = tag.map(Box::from);
        }
    }

    /// Calls `read` with the properties of the client that decide which version of a config it sees. `read` must not
    /// block.
    pub fn with_client_properties<R>(&self, read: impl FnOnce(&Client<'_>) -> R) -> R {
        let tag = self.tag.lock();
        read(&Client {
            ip: &self.ip,
            tag: tag.as_deref(),
            labels: self.labels.as_deref(),
        })
    }

    /// Records the MD5 of a config that the client has fetched; `None` once it has sent that MD5 in a listen request.
    pub fn set_fetched_md5(&self, slot: Slot, md5: Option<Md5>) {
        let mut received = self.received.lock();
        match md5 {
            Some(md5) => received.insert(slot, md5),
            None => received.remove(&slot),
        };
    }

    /// Returns the MD5 of the content that the client has: the MD5 it last fetched if one is recorded, otherwise the
    /// one `reported` in its last listen request.
    pub(super) fn effective_version(&self, slot: Slot, reported: ClientConfigVersion) -> ClientConfigVersion {
        self.received
            .lock()
            .get(&slot)
            .map_or(reported, |md5| ClientConfigVersion::Md5(*md5))
    }

    /// Marks a watch as changed.
    pub fn mark_changed(&self, slot: Slot, since: Instant) {
        if !injected_bugs::is_enabled(ServerBug::NeverNotified) {
            self.marks.mark_dirty(slot, since);
        }
    }

    /// Marks all watches as changed.
    pub fn mark_all_changed(&self, since: Instant) {
        self.marks.mark_all_dirty(since);
    }

    /// Waits until a watched config changes, and returns and clears the set of changed configs.
    ///
    /// # Cancel safety
    /// Same as [`DirtySet::wait_for_changes`].
    pub async fn wait_for_changes(&self) -> DirtyItems<Slot> {
        self.marks.wait_for_changes().await
    }
}
