//! Kinds of resources that fuzzy watch patterns can match: configs in the replicated state, and services in the
//! registry.

use std::sync::Arc;

use tokio::time::Instant;

use super::super::service_layer::Services;
use super::READ_INDEX_BACKOFF;
use crate::base::read_index::ReadPoint;
use crate::config::listen::ConfigStateSource;
use domain::access::Resource;
use domain::model::{ConfigKey, GroupedKey, ServiceKey};
use domain::naming::Registry;
use engine::clock;
use engine::error::Result;
use engine::push::{FuzzyPattern, FuzzyPush, MATCHES_PER_PATTERN_MAX};

/// Number of services that are scanned per acquisition of the registry lock; one batch takes about 20 µs.
const SCAN_BATCH_SIZE: usize = 256;

/// A config or service key that fuzzy watch patterns can match, and how this node finds such keys.
pub trait Watchable: GroupedKey {
    /// The fuzzy watches of this resource kind on this node.
    fn watch_registry(services: &Services) -> &Arc<FuzzyPush<Self>>;

    /// The resource that permissions are checked against.
    fn resource(&self) -> Resource<'_>;

    /// True if a config or service with this key exists.
    fn exists(services: &Services, key: &Self) -> bool;

    /// False if a client that knows this key must not be told that it is missing.
    fn may_report_absence(services: &Services, key: &Self) -> bool;

    /// The configs or services that match a pattern, up to one more than the maximum number of matches. This may take
    /// long and must be called from a blocking thread.
    fn find_matches(services: &Services, pattern: &FuzzyPattern) -> Vec<Self>;

    /// Waits until this node has caught up with all data that a client could have seen at the given read point.
    fn wait_until_caught_up(
        services: &Services,
        asked: ReadPoint,
        deadline: Instant,
    ) -> impl Future<Output = Result<()>> + Send;
}

impl Watchable for ConfigKey {
    fn watch_registry(services: &Services) -> &Arc<FuzzyPush<ConfigKey>> {
        &services.configs.push.fuzzy
    }

    fn resource(&self) -> Resource<'_> {
        Resource::config(self)
    }

    fn exists(services: &Services, key: &ConfigKey) -> bool {
        services.configs.state.get(key).is_some()
    }

    fn may_report_absence(services: &Services, key: &ConfigKey) -> bool {
        services.configs.state.has_deleted(key)
    }

    fn find_matches(services: &Services, pattern: &FuzzyPattern) -> Vec<ConfigKey> {
        let mut found = Vec::new();
        services.configs.state.for_each_key(pattern.namespace(), |key| {
            if found.len() <= MATCHES_PER_PATTERN_MAX && pattern.matches(key) {
                found.push(key.clone());
            }
        });
        found
    }

    async fn wait_until_caught_up(services: &Services, asked: ReadPoint, deadline: Instant) -> Result<()> {
        Ok(ConfigStateSource::wait_until_caught_up(&*services.configs, asked, deadline).await?)
    }
}

impl Watchable for ServiceKey {
    fn watch_registry(services: &Services) -> &Arc<FuzzyPush<ServiceKey>> {
        &services.naming.subscribers.naming_push.fuzzy
    }

    fn resource(&self) -> Resource<'_> {
        Resource::service(self)
    }

    fn exists(services: &Services, key: &ServiceKey) -> bool {
        services
            .naming
            .registry
            .discovery
            .with_registry(|registry, _| registry.has_instances(key))
    }

    fn may_report_absence(_: &Services, _: &ServiceKey) -> bool {
        true
    }

    fn find_matches(services: &Services, pattern: &FuzzyPattern) -> Vec<ServiceKey> {
        // This start key sorts before every service in the namespace.
        let mut after = ServiceKey::new(pattern.namespace(), "", "");
        let mut found = Vec::new();
        loop {
            let look = |registry: &Registry, _| registry.scan_non_empty_services(&after, SCAN_BATCH_SIZE);
            let (names, last) = services.naming.registry.discovery.with_registry(look);
            let ours = names.into_iter().filter(|name| pattern.matches(name));
            found.extend(ours.take(MATCHES_PER_PATTERN_MAX + 1 - found.len()));
            match last {
                Some(last) if found.len() <= MATCHES_PER_PATTERN_MAX => after = last,
                _ => return found,
            }
        }
    }

    /// The registry needs no leader. While it is still loading, missing services must not be reported as deleted.
    async fn wait_until_caught_up(services: &Services, _: ReadPoint, deadline: Instant) -> Result<()> {
        loop {
            match services.naming.registry.check_readable() {
                Err(_) if clock::now() < deadline => tokio::time::sleep(READ_INDEX_BACKOFF).await,
                ready => return ready,
            }
        }
    }
}
