//! The in-memory sync state of the leader. The part that a successor needs is in the replicated state.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tokio::time::Instant;

use super::error::SyncError;
use super::keys::{config_path, service_path};
use domain::follow::{BaseMd5s, RemovalGuard, ServiceSyncState, Side, SyncKey, SyncRecord, WriteTarget};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey};
use engine::clock;

/// Initial backoff before a failed config copy is retried, unless the config changes first. It doubles with each
/// failure.
const RETRY_BACKOFF_MIN: Duration = Duration::from_secs(1);
/// Maximum backoff.
const RETRY_BACKOFF_MAX: Duration = Duration::from_mins(1);
/// Maximum length of a failure message in a report, in characters.
const FAILURE_CHARS_MAX: usize = 200;

/// The MD5s of a config on the two sides of the sync.
pub(super) type Md5Pair = (Option<Md5>, Option<Md5>);

/// A category of failures whose list is replaced as a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FailureCategory {
    Namespaces,
    Uncreated,
    Resources,
    Variants,
    Check,
}

/// Why a config could not be copied.
#[derive(Debug)]
struct ConfigCopyFailure {
    /// The MD5s of both sides at the time of the failure.
    pair: Md5Pair,
    why: String,
    at: Instant,
    /// The backoff before the next attempt.
    pause: Duration,
}

/// The in-memory sync state of the leader.
#[derive(Debug, Default)]
pub(super) struct SyncState {
    /// The synced namespaces.
    pub(super) namespaces: BTreeSet<NamespaceId>,
    /// Namespaces that both sides had according to the sync base.
    pub(super) base_namespaces: Vec<NamespaceId>,
    /// Configs that were equal on both sides.
    pub(super) configs: HashMap<ConfigKey, BaseMd5s>,
    /// The sync state of each service.
    pub(super) services: HashMap<ServiceKey, ServiceSyncState>,
    /// Whether each remote service is ephemeral, where the listings do not report it.
    pub(super) kinds: HashMap<ServiceKey, bool>,
    /// Removals of configs, by the side from which they are removed.
    pub(super) config_removals: BothSides<RemovalGuard<ConfigKey>>,
    /// Removals of persistent instances, by the side from which they are removed.
    pub(super) persistent_removals: BothSides<RemovalGuard<(ServiceKey, Endpoint)>>,
    /// Pending removals of instances that were synced from the remote registry.
    pub(super) copy_removals: RemovalGuard<(ServiceKey, Endpoint)>,
    config_failures: HashMap<ConfigKey, ConfigCopyFailure>,
    service_failures: HashMap<ServiceKey, String>,
    other_failures: BTreeMap<FailureCategory, Vec<String>>,
}

/// A pair of values: one for the remote registry and one for this cluster.
#[derive(Debug, Default)]
pub(super) struct BothSides<T> {
    theirs: T,
    ours: T,
}

impl<T> BothSides<T> {
    pub(super) fn side_mut(&mut self, side: Side) -> &mut T {
        match side {
            Side::Theirs => &mut self.theirs,
            Side::Ours => &mut self.ours,
        }
    }
}

impl SyncState {
    /// Restores a sync record from the replicated state.
    pub(super) fn restore_record(&mut self, about: SyncKey, note: SyncRecord) {
        let (service, target, endpoint) = match (about, note) {
            (SyncKey::Config(key), SyncRecord::Agreed { agreed, .. }) => {
                self.configs.insert(key, agreed);
                return;
            }
            (SyncKey::Config(_), SyncRecord::Made) => return,
            (SyncKey::Namespace(id), _) => return self.base_namespaces.push(id),
            (SyncKey::Persistent(service, endpoint), _) => (service, WriteTarget::Persistent, endpoint),
            (SyncKey::Copy(service, endpoint), _) => (service, WriteTarget::Copy, endpoint),
        };
        let known = self.services.entry(service).or_default();
        known.set_sync_record(target, &endpoint, Some(note));
    }

    /// Whether any sync record was restored.
    pub(super) fn has_base(&self) -> bool {
        !(self.configs.is_empty() && self.services.is_empty() && self.base_namespaces.is_empty())
    }

    /// Number of configs that are equal on both sides.
    pub(super) fn equal_config_count(&self) -> u64 {
        let waiting = self.pending_config_removals().count();
        let failed = self.failed_configs().filter(|key| self.configs.contains_key(key));
        self.configs.len().saturating_sub(waiting + failed.count()) as u64
    }

    /// Configs with a pending removal.
    pub(super) fn pending_config_removals(&self) -> impl Iterator<Item = ConfigKey> {
        let BothSides { theirs, ours } = &self.config_removals;
        theirs.pending_removals().chain(ours.pending_removals()).cloned()
    }

    /// Configs that could not be copied.
    pub(super) fn failed_configs(&self) -> impl Iterator<Item = ConfigKey> {
        self.config_failures.keys().cloned()
    }

    /// The instances that were synced to the remote registry.
    pub(super) fn instances_synced_to_remote(&self) -> impl Iterator<Item = (ServiceKey, Endpoint)> {
        self.services.iter().flat_map(|(service, known)| {
            let copies = known.remote_copies();
            copies.map(|endpoint| (service.clone(), endpoint.clone()))
        })
    }

    /// Whether copying a config failed recently and neither side has changed since.
    pub(super) fn is_in_retry_backoff(&self, key: &ConfigKey, pair: Md5Pair) -> bool {
        let failure = self.config_failures.get(key);
        failure.is_some_and(|failure| failure.pair == pair && failure.at.elapsed() < failure.pause)
    }

    /// Records why a config could not be copied.
    pub(super) fn record_config_failure(&mut self, key: ConfigKey, pair: Md5Pair, error: &SyncError) {
        let before = self
            .config_failures
            .get(&key)
            .filter(|before| before.pair == pair);
        let failure = ConfigCopyFailure {
            pair,
            why: error.to_string(),
            at: clock::now(),
            pause: before.map_or(RETRY_BACKOFF_MIN, |before| {
                (before.pause * 2).min(RETRY_BACKOFF_MAX)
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

    /// Sets or clears the copy failure of a service.
    pub(super) fn set_service_failure(&mut self, service: &ServiceKey, why: Option<String>) {
        match why {
            Some(why) => self.service_failures.insert(service.clone(), why),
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

    /// The failures, for operators.
    pub(super) fn failures(&self, most: usize) -> Vec<String> {
        let configs = self.config_failures.iter();
        let configs = configs.map(|(key, failure)| format!("config {}: {}", config_path(key), failure.why));
        let services = self.service_failures.iter();
        let services = services.map(|(service, why)| format!("service {}: {why}", service_path(service)));
        let all = configs
            .chain(services)
            .chain(self.other_failures.values().flatten().cloned());
        let lines: BTreeSet<String> = all
            .map(|line| line.chars().take(FAILURE_CHARS_MAX).collect())
            .collect();
        lines.into_iter().take(most).collect()
    }
}
