//! The in-memory registry sync state of the leader. The part that the next leader needs is stored in the replicated
//! state.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tokio::time::Instant;

use super::error::SyncError;
use super::keys::{config_path, service_path};
use domain::follow::{
    LastSyncedMd5Pair, RemovalGuard, ServiceSyncState, SyncKey, SyncRecord, SyncSide, WriteTarget,
};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey};
use engine::clock;

/// Initial backoff before a failed config copy is retried, unless the config changes first. It doubles with each
/// failure.
const RETRY_BACKOFF_MIN: Duration = Duration::from_secs(1);
/// Maximum backoff before a failed config copy is retried.
const RETRY_BACKOFF_MAX: Duration = Duration::from_mins(1);
/// Maximum length of a failure message in a report, in characters.
const FAILURE_MESSAGE_CHARS_MAX: usize = 200;

/// The MD5s of a config in the two synced registries.
pub(super) type Md5Pair = (Option<Md5>, Option<Md5>);

/// A category of sync failures. Each update replaces all failures of one category.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FailureCategory {
    Namespaces,
    ImplicitNamespaces,
    Resources,
    GrayVersions,
    Check,
}

/// Why a config could not be copied.
#[derive(Debug)]
struct ConfigCopyFailure {
    /// The config's MD5 in each of the two registries at the time of the failure.
    pair: Md5Pair,
    reason: String,
    at: Instant,
    /// The backoff before the next attempt.
    backoff: Duration,
}

/// The in-memory registry sync state of the leader.
#[derive(Debug, Default)]
pub(super) struct SyncState {
    /// The synced namespaces.
    pub(super) namespaces: BTreeSet<NamespaceId>,
    /// Namespaces that both registries had according to the last-synced state.
    pub(super) base_namespaces: Vec<NamespaceId>,
    /// The last-synced MD5s of each config.
    pub(super) configs: HashMap<ConfigKey, LastSyncedMd5Pair>,
    /// The registry sync state of each service.
    pub(super) services: HashMap<ServiceKey, ServiceSyncState>,
    /// Whether each remote service is ephemeral, for registries whose listings do not report this.
    pub(super) kinds: HashMap<ServiceKey, bool>,
    /// Config deletions that await confirmation, grouped by the registry that they would be applied to.
    pub(super) config_removals: LocalAndRemote<RemovalGuard<ConfigKey>>,
    /// Deletions of persistent instances that await confirmation, grouped by the registry that they would be applied
    /// to.
    pub(super) persistent_removals: LocalAndRemote<RemovalGuard<(ServiceKey, Endpoint)>>,
    /// Pending removals of instances that were synced from the remote registry.
    pub(super) copy_removals: RemovalGuard<(ServiceKey, Endpoint)>,
    config_failures: HashMap<ConfigKey, ConfigCopyFailure>,
    service_failures: HashMap<ServiceKey, String>,
    other_failures: BTreeMap<FailureCategory, Vec<String>>,
}

/// A pair of values: one for the remote registry and one for this cluster.
#[derive(Debug, Default)]
pub(super) struct LocalAndRemote<T> {
    remote: T,
    local: T,
}

impl<T> LocalAndRemote<T> {
    pub(super) fn side_mut(&mut self, side: SyncSide) -> &mut T {
        match side {
            SyncSide::Remote => &mut self.remote,
            SyncSide::Local => &mut self.local,
        }
    }
}

impl SyncState {
    /// Restores a last-synced record from the replicated state.
    pub(super) fn restore_record(&mut self, about: SyncKey, note: SyncRecord) {
        let (service, target, endpoint) = match (about, note) {
            (SyncKey::Config(key), SyncRecord::InSync { md5s, .. }) => {
                self.configs.insert(key, md5s);
                return;
            }
            (SyncKey::Config(_), SyncRecord::RemoteCopy) => return,
            (SyncKey::Namespace(id), _) => return self.base_namespaces.push(id),
            (SyncKey::Persistent(service, endpoint), _) => (service, WriteTarget::Persistent, endpoint),
            (SyncKey::Copy(service, endpoint), _) => (service, WriteTarget::Copy, endpoint),
        };
        let known = self.services.entry(service).or_default();
        known.set_sync_record(target, &endpoint, Some(note));
    }

    /// Whether any last-synced state was loaded from storage.
    pub(super) fn has_last_synced_state(&self) -> bool {
        !(self.configs.is_empty() && self.services.is_empty() && self.base_namespaces.is_empty())
    }

    /// Number of configs that are equal in both registries.
    pub(super) fn equal_config_count(&self) -> u64 {
        let waiting = self.pending_config_removals().count();
        let failed = self.failed_configs().filter(|key| self.configs.contains_key(key));
        self.configs.len().saturating_sub(waiting + failed.count()) as u64
    }

    /// Configs with a pending removal.
    pub(super) fn pending_config_removals(&self) -> impl Iterator<Item = ConfigKey> {
        let LocalAndRemote { remote, local } = &self.config_removals;
        remote.pending_removals().chain(local.pending_removals()).cloned()
    }

    /// Configs that could not be copied.
    pub(super) fn failed_configs(&self) -> impl Iterator<Item = ConfigKey> {
        self.config_failures.keys().cloned()
    }

    /// The instances that were synced to the remote registry.
    pub(super) fn instances_synced_to_remote(&self) -> impl Iterator<Item = (ServiceKey, Endpoint)> {
        self.services.iter().flat_map(|(service, known)| {
            let copies = known.mirrored_endpoints();
            copies.map(|endpoint| (service.clone(), endpoint.clone()))
        })
    }

    /// Whether copying a config failed recently and neither registry has changed since.
    pub(super) fn is_in_retry_backoff(&self, key: &ConfigKey, pair: Md5Pair) -> bool {
        let failure = self.config_failures.get(key);
        failure.is_some_and(|failure| failure.pair == pair && failure.at.elapsed() < failure.backoff)
    }

    /// Records why a config could not be copied.
    pub(super) fn record_config_failure(&mut self, key: ConfigKey, pair: Md5Pair, error: &SyncError) {
        let before = self
            .config_failures
            .get(&key)
            .filter(|before| before.pair == pair);
        let failure = ConfigCopyFailure {
            pair,
            reason: error.to_string(),
            at: clock::now(),
            backoff: before.map_or(RETRY_BACKOFF_MIN, |before| {
                (before.backoff * 2).min(RETRY_BACKOFF_MAX)
            }),
        };
        self.config_failures.insert(key, failure);
    }

    /// Records that a config is fully synced.
    pub(super) fn record_config_synced(&mut self, key: &ConfigKey) {
        if !self.config_failures.is_empty() {
            self.config_failures.remove(key);
        }
    }

    /// Sets or clears the registry sync error of a service.
    pub(super) fn set_service_failure(&mut self, service: &ServiceKey, reason: Option<String>) {
        match reason {
            Some(reason) => self.service_failures.insert(service.clone(), reason),
            None => self.service_failures.remove(service),
        };
    }

    pub(super) fn failure_of_service(&self, service: &ServiceKey) -> Option<String> {
        self.service_failures.get(service).cloned()
    }

    /// Replaces the failures of a category. Each message names the affected resource.
    pub(super) fn set_failures(&mut self, topic: FailureCategory, failures: Vec<String>) {
        self.other_failures.insert(topic, failures);
    }

    /// All current sync errors, formatted for operators.
    pub(super) fn failures(&self, max: usize) -> Vec<String> {
        let configs = self.config_failures.iter();
        let configs =
            configs.map(|(key, failure)| format!("config {}: {}", config_path(key), failure.reason));
        let services = self.service_failures.iter();
        let services =
            services.map(|(service, reason)| format!("service {}: {reason}", service_path(service)));
        let all = configs
            .chain(services)
            .chain(self.other_failures.values().flatten().cloned());
        let lines: BTreeSet<String> = all
            .map(|line| line.chars().take(FAILURE_MESSAGE_CHARS_MAX).collect())
            .collect();
        lines.into_iter().take(max).collect()
    }
}
