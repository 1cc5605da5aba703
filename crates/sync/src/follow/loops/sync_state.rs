//! The in-memory registry sync state of the leader. The part that the next leader needs is stored in the replicated
//! state.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tokio::time::Instant;

use crate::follow::error::SyncError;
use crate::follow::items::persistent_instances::PersistentLists;
use crate::follow::key_format::service_path;
use domain::follow::report::PendingRemovals;
use domain::follow::{RemovalGuard, ServiceSyncState, Sides, SyncKey};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey};
use domain::namespace::Links;
use engine::clock;

/// Initial backoff before a failed copy is retried, unless the item changes first. It doubles with each
/// failure.
const RETRY_BACKOFF_MIN: Duration = Duration::from_secs(1);
/// Maximum backoff before a failed copy is retried.
const RETRY_BACKOFF_MAX: Duration = Duration::from_mins(1);
/// Maximum length of a failure message in a report, in characters.
const FAILURE_MESSAGE_CHARS_MAX: usize = 300;

/// The MD5s of an item in the two synced registries.
pub(in crate::follow) type Md5Pair = Sides<Option<Md5>>;

/// A category of sync failures. Each update replaces all failures of one category.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::follow) enum FailureCategory {
    Namespaces,
    ImplicitNamespaces,
    Links,
    Resources,
    GrayVersions,
    Check,
}

/// Why an item could not be copied.
#[derive(Debug)]
struct CopyFailure {
    /// The item's MD5 in each of the two registries at the time of the failure.
    md5s: Md5Pair,
    reason: String,
    failed_at: Instant,
    /// The backoff before the next attempt.
    backoff: Duration,
}

/// The links of the remote registry.
#[derive(Debug, Default)]
pub(in crate::follow) struct RemoteLinks {
    /// As in the latest namespace list.
    pub(in crate::follow) listed: Links,
    /// As listed before the latest full comparison of the configs; `None` until that has ended.
    pub(in crate::follow) compared: Option<Links>,
}

/// The in-memory registry sync state of the leader.
#[derive(Debug, Default)]
pub(in crate::follow) struct SyncState {
    /// The links between the remote namespaces.
    pub(in crate::follow) links: RemoteLinks,
    /// The synced namespaces.
    pub(in crate::follow) namespaces: BTreeSet<NamespaceId>,
    /// The message that names the remote services under the empty namespace; `None` if there are none.
    pub(in crate::follow) services_without_namespace: Option<String>,
    /// The registry sync state of each service.
    pub(in crate::follow) services: HashMap<ServiceKey, ServiceSyncState>,
    /// Whether each remote service is ephemeral, for registries whose listings do not report this.
    pub(in crate::follow) is_ephemeral_by_service: HashMap<ServiceKey, bool>,
    /// The lists that the loop for persistent instances has yet to compare.
    pub(in crate::follow) persistent: PersistentLists,
    /// When each instance without a base was first seen on both sides.
    pub(in crate::follow) new_on_both_sides: HashMap<SyncKey, tokio::time::Instant>,
    /// The deletions of persistent instances that are held back.
    pub(in crate::follow) persistent_removals: PendingRemovals,
    /// The deletions of mirrored instances that are held back.
    pub(in crate::follow) mirror_removals: PendingRemovals,
    /// Pending removals of instances that were synced from the remote registry.
    pub(in crate::follow) mirror_removal_guard: RemovalGuard<(ServiceKey, Endpoint)>,
    item_failures: HashMap<SyncKey, CopyFailure>,
    service_failures: HashMap<ServiceKey, String>,
    other_failures: BTreeMap<FailureCategory, Vec<String>>,
}

impl SyncState {
    /// Configs that could not be copied.
    pub(in crate::follow) fn failed_configs(&self) -> impl Iterator<Item = ConfigKey> {
        self.item_failures
            .keys()
            .filter_map(crate::follow::key_format::config_key)
    }

    pub(in crate::follow) fn has_item_failure(&self, key: &SyncKey) -> bool {
        self.item_failures.contains_key(key)
    }

    /// The instances that were synced to the remote registry.
    pub(in crate::follow) fn remote_mirrors(&self) -> impl Iterator<Item = (ServiceKey, Endpoint)> {
        self.services.iter().flat_map(|(service, service_state)| {
            let endpoints = service_state.mirrored_endpoints();
            endpoints.map(|endpoint| (service.clone(), endpoint.clone()))
        })
    }

    /// Whether copying an item failed recently and neither registry has changed since.
    pub(in crate::follow) fn is_in_retry_backoff(&self, key: &SyncKey, md5s: Md5Pair) -> bool {
        let failure = self.item_failures.get(key);
        failure.is_some_and(|failure| failure.md5s == md5s && failure.failed_at.elapsed() < failure.backoff)
    }

    /// Records why an item could not be copied.
    pub(in crate::follow) fn record_item_failure(&mut self, key: SyncKey, md5s: Md5Pair, error: &SyncError) {
        let previous = self
            .item_failures
            .get(&key)
            .filter(|previous| previous.md5s == md5s);
        let failure = CopyFailure {
            md5s,
            reason: error.to_string(),
            failed_at: clock::now(),
            backoff: previous.map_or(RETRY_BACKOFF_MIN, |previous| {
                (previous.backoff * 2).min(RETRY_BACKOFF_MAX)
            }),
        };
        self.item_failures.insert(key, failure);
    }

    /// Records that an item is fully synced.
    pub(in crate::follow) fn clear_item_failure(&mut self, key: &SyncKey) {
        if !self.item_failures.is_empty() {
            self.item_failures.remove(key);
        }
    }

    /// Sets or clears the registry sync error of a service.
    pub(in crate::follow) fn set_service_failure(&mut self, service: &ServiceKey, reason: Option<String>) {
        match reason {
            Some(reason) => self.service_failures.insert(service.clone(), reason),
            None => self.service_failures.remove(service),
        };
    }

    pub(in crate::follow) fn failure_of_service(&self, service: &ServiceKey) -> Option<String> {
        self.service_failures.get(service).cloned()
    }

    /// Replaces the failures of a category. Each message names the affected resource.
    pub(in crate::follow) fn set_failures(&mut self, category: FailureCategory, failures: Vec<String>) {
        self.other_failures.insert(category, failures);
    }

    /// All current sync errors, formatted for operators.
    pub(in crate::follow) fn failures(&self, max: usize) -> Vec<String> {
        let items = self.item_failures.iter();
        let items = items.map(|(key, failure)| format!("{key}: {}", failure.reason));
        let services = self.service_failures.iter();
        let services =
            services.map(|(service, reason)| format!("service {}: {reason}", service_path(service)));
        let messages = items
            .chain(services)
            .chain(self.other_failures.values().flatten().cloned());
        let lines: BTreeSet<String> = messages
            .map(|line| line.chars().take(FAILURE_MESSAGE_CHARS_MAX).collect())
            .collect();
        lines.into_iter().take(max).collect()
    }
}
