//! A waiting client and its changed configs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

use super::listeners::Slot;
use super::marks::{DirtyMarks, MarkedItems};
use domain::config::{Client, ClientConfigVersion, ClientLabels};
use domain::model::Md5;
use domain::seeded::{self, Bug};

/// A waiting client, with dirty marks for the watches that have changed since it last checked.
#[derive(Debug, Default)]
pub struct ConfigWatcher {
    /// ID of the gRPC connection; empty for a long poll.
    id: Box<str>,
    /// Address of the client.
    ip: Box<str>,
    /// Tag of the client.
    tag: Mutex<Option<Box<str>>>,
    /// Labels that the client has sent for its connection.
    labels: Option<Arc<ClientLabels>>,
    /// Versions that the client has received and not reported yet.
    received: Mutex<BTreeMap<Slot, Md5>>,
    marks: DirtyMarks<Slot>,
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
            received: Mutex::default(),
            marks: DirtyMarks::default(),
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

    /// Changes the tag of the client.
    pub fn set_tag(&self, tag: Option<&str>) {
        let mut own = self.tag();
        if own.as_deref() != tag {
            *own = tag.map(Box::from);
        }
    }

    /// Calls `read` with the properties of the client that decide which version of a config it sees. `read` must not
    /// block.
    pub fn as_client<R>(&self, read: impl FnOnce(&Client<'_>) -> R) -> R {
        let tag = self.tag();
        read(&Client {
            ip: &self.ip,
            tag: tag.as_deref(),
            labels: self.labels.as_deref(),
        })
    }

    /// Records that the client has received a version that it will report later; `None` once it has reported it.
    pub fn set_received_version(&self, slot: Slot, md5: Option<Md5>) {
        let mut received = self.lock_received_versions();
        match md5 {
            Some(md5) => received.insert(slot, md5),
            None => received.remove(&slot),
        };
    }

    /// The version that the client has, given the one that it last reported.
    pub(super) fn version(&self, slot: Slot, reported: ClientConfigVersion) -> ClientConfigVersion {
        self.lock_received_versions()
            .get(&slot)
            .map_or(reported, |md5| ClientConfigVersion::Md5(*md5))
    }

    /// Marks a watch as changed.
    pub fn mark(&self, slot: Slot, since: Instant) {
        if !seeded::is_enabled(Bug::NeverNotified) {
            self.marks.mark(slot, since);
        }
    }

    /// Marks all watches as changed.
    pub fn mark_all(&self, since: Instant) {
        self.marks.mark_all(since);
    }

    /// Waits until a watched config changes, and takes the dirty marks.
    ///
    /// # Cancel safety
    /// Same as [`DirtyMarks::wait_for_changes`].
    pub async fn wait_for_changes(&self) -> MarkedItems<Slot> {
        self.marks.wait_for_changes().await
    }

    /// A poisoned lock is ignored: no code can panic while it is held.
    fn lock_received_versions(&self) -> MutexGuard<'_, BTreeMap<Slot, Md5>> {
        self.received.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A poisoned lock is ignored: no code can panic while it is held.
    fn tag(&self) -> MutexGuard<'_, Option<Box<str>>> {
        self.tag.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
