//! Verifies the sync independently: queries both registries as an application does, without relying on
//! anything that the sync has read or written.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::error::{Result, isolate_item_failure};
use super::keys::{config_name_parts, config_path, service_path};
use super::pool::RemoteClientPool;
use super::remote_configs::is_synced;
use super::report::REPORTED_NAMES_MAX;
use super::services::instance_endpoint;
use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use client::{Client, Product, SdkConfigRead};
use domain::follow::{DifferenceTracker, Registered, describe_difference};
use domain::model::{ConfigKey, ServiceKey};
use domain::naming::Filter;
use engine::clock;

/// Interval between full consistency checks of the two registries.
const FULL_CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// Interval at which differences between the two registries are rechecked.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Number of rechecks that a new leader needs to tell persistent differences between the registries from
/// transient ones.
const RECHECKS_UNTIL_STABLE: usize = 3;
/// Maximum number of configs per consistency check. The next check continues with the following configs.
const CONFIGS_PER_CHECK_MAX: usize = 2_000;
/// Number of concurrent requests to the remote registry during a consistency check.
const REMOTE_CHECK_CONCURRENCY: usize = 4;

/// A service or config that the consistency check compares between the two registries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum CheckTarget {
    Service(ServiceKey),
    Config(ConfigKey),
}

impl fmt::Display for CheckTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CheckTarget::Service(service) => write!(f, "service {}", service_path(service)),
            CheckTarget::Config(key) => write!(f, "config {}", config_path(key)),
        }
    }
}

/// State that is carried over between consistency checks.
#[derive(Default)]
struct CheckState {
    pool: RemoteClientPool,
    differences: DifferenceTracker<CheckTarget>,
    /// The last config that the previous consistency check compared; the next check continues after it.
    last: Option<ConfigKey>,
}

impl SyncWorker {
    /// Runs the periodic verification of the registry sync until the future is dropped.
    pub(super) async fn run_consistency_checks(&self) {
        let mut check = CheckState::default();
        let mut next = clock::now();
        let mut rounds = 0;
        loop {
            sleep(RECHECK_INTERVAL).await;
            let report = self.current_report();
            if report.configs_ms.min(report.instances_ms) < report.since_ms || !report.error.is_empty() {
                continue;
            }
            let is_whole = clock::now() >= next;
            let started = clock::now();
            if let Err(error) = self.run_consistency_check(&mut check, is_whole).await {
                check.pool.handle_error(&error);
                let failure = format!("consistency check failed: {error}");
                self.lock_sync_state()
                    .set_failures(FailureCategory::Check, vec![failure]);
                continue;
            }
            if is_whole {
                next = started + FULL_CHECK_INTERVAL;
            }
            rounds += 1;
            if rounds >= RECHECKS_UNTIL_STABLE {
                self.report_differences(&check.differences);
            }
        }
    }

    fn report_differences(&self, differences: &DifferenceTracker<CheckTarget>) {
        let lasting = differences.persistent_differences().take(REPORTED_NAMES_MAX);
        let lines: Vec<String> = lasting
            .map(|(about, reason)| format!("{about}: {reason}"))
            .collect();
        let mut report = self.lock_report();
        for new in lines.iter().filter(|line| !report.differences.contains(line)) {
            tracing::warn!(
                "clients of the remote registry receive different data than clients of this cluster: {new}"
            );
        }
        report.difference_count = differences.persistent_differences().count() as u64;
        report.differences = lines;
    }

    async fn run_consistency_check(&self, check: &mut CheckState, is_whole: bool) -> Result<()> {
        let mut all: BTreeSet<CheckTarget> = check.differences.keys_to_recheck().cloned().collect();
        let client = check.pool.connect(&self.task).await?;
        if is_whole {
            all.extend(
                self.all_services(client)
                    .await?
                    .into_iter()
                    .map(CheckTarget::Service),
            );
            all.extend(
                self.next_config_batch(&mut check.last)
                    .into_iter()
                    .map(CheckTarget::Config),
            );
        }
        let all = Vec::from_iter(all);
        let product = check.pool.product;
        let mut asked = Vec::new();
        for (client, part) in check.pool.distribute_work(&all, REMOTE_CHECK_CONCURRENCY) {
            asked.push(self.check_batch(client, product, part));
        }
        let found = try_join_all(asked).await?.into_iter().flatten();
        let mut failures = Vec::new();
        for (about, found) in all.into_iter().zip(found) {
            if let (Err(error), None) = (&found, failures.first()) {
                failures.push(format!("consistency check of {about} failed: {error}"));
            }
            check.differences.record_check(about, found.unwrap_or_default());
        }
        if is_whole {
            self.lock_sync_state()
                .set_failures(FailureCategory::Check, failures);
        }
        Ok(())
    }

    async fn all_services(&self, client: &mut Client) -> Result<Vec<ServiceKey>> {
        let namespaces = self.lock_sync_state().namespaces.clone();
        let mut all: Vec<ServiceKey> = self.list_local_services().into_keys().collect();
        all.retain(|service| namespaces.contains(&service.namespace_id()));
        for id in &namespaces {
            let listed = client.services(id.as_public_str(), "").await?;
            all.extend(
                listed
                    .iter()
                    .map(|one| ServiceKey::new(id, &one.group, &one.name)),
            );
        }
        Ok(all)
    }

    /// The next batch of configs to compare, plus the configs that failed to sync.
    fn next_config_batch(&self, last: &mut Option<ConfigKey>) -> Vec<ConfigKey> {
        let (namespaces, mut keys) = (self.lock_sync_state().namespaces.clone(), BTreeSet::new());
        for namespace in &namespaces {
            self.services.configs.state.for_each_key(namespace, |key| {
                let is_next = last.as_ref().is_none_or(|last| key > last);
                if is_next && (keys.len() < CONFIGS_PER_CHECK_MAX || keys.last().is_some_and(|end| key < end))
                {
                    keys.insert(key.clone());
                    if keys.len() > CONFIGS_PER_CHECK_MAX {
                        keys.pop_last();
                    }
                }
            });
        }
        *last = keys
            .last()
            .filter(|_| keys.len() == CONFIGS_PER_CHECK_MAX)
            .cloned();
        keys.extend(
            self.lock_sync_state()
                .failed_configs()
                .take(CONFIGS_PER_CHECK_MAX),
        );
        keys.into_iter().filter(is_synced).collect()
    }

    /// For each service or config, returns how it differs between the two registries, or why it could not be
    /// compared.
    async fn check_batch(
        &self,
        client: &mut Client,
        product: Product,
        some: &[CheckTarget],
    ) -> Result<Vec<Result<Option<String>>>> {
        let mut found = Vec::with_capacity(some.len());
        for one in some {
            found.push(isolate_item_failure(match one {
                CheckTarget::Service(service) => self.check_service(client, product, service).await,
                CheckTarget::Config(key) => self.check_config(client, key).await,
            })?);
        }
        Ok(found)
    }

    async fn check_service(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
    ) -> Result<Option<String>> {
        let id = service.namespace_id();
        let key = (id.as_public_str(), service.group(), service.name());
        let theirs = client.get_instances_as_sdk(key, product).await?.into_iter();
        let mut theirs: Vec<_> = theirs
            .map(|one| (instance_endpoint(&one), self.parse_remote_instance(one).0))
            .collect();
        let ours = self
            .services
            .registry
            .consumer_view(service, &Filter::default())?
            .hosts
            .into_iter();
        let ours = ours.map(|(endpoint, seen)| {
            let instance = seen.instance;
            let healthy = seen.healthy;
            (endpoint, Registered { instance, healthy })
        });
        let mut ours: Vec<_> = ours.collect();
        let here = self
            .read_local_services([service])
            .remove(service)
            .unwrap_or_default();
        if self.task.is_read_only {
            // When replicating from another site, ignore locally registered instances and local operator
            // overrides: they are expected to differ.
            let is_copied = |at: &_| !here.clients.contains_key(at) && !here.overrides.contains_key(at);
            ours.retain(|(at, _)| is_copied(at));
            theirs.retain(|(at, _)| is_copied(at));
            if describe_difference(&theirs, &ours, |_| false).is_some() {
                // Instances that the remote site has itself synced from elsewhere are not replicated, and pre-existing
                // persistent instances stay local.
                let listed = client.all_service_instances(key, product).await?;
                theirs.retain(|(at, _)| {
                    !listed
                        .iter()
                        .any(|one| one.is_copy && instance_endpoint(one) == *at)
                });
                let is_there = |at: &_| listed.iter().any(|one| instance_endpoint(one) == *at);
                ours.retain(|(at, _)| !here.persistent.contains_key(at) || is_there(at));
            }
        }
        let is_on_both_sides = |at: &_| here.clients.contains_key(at) && here.copies.contains_key(at);
        let found = describe_difference(&theirs, &ours, is_on_both_sides);
        let cause = self.lock_sync_state().failure_of_service(service);
        Ok(found
            .map(|reason| cause.map_or_else(|| reason.clone(), |cause| format!("{reason}, because {cause}"))))
    }

    async fn check_config(&self, client: &mut Client, key: &ConfigKey) -> Result<Option<String>> {
        if self.uses_secrets(key) {
            // SDK routes return resolved content, so the stored content is compared instead.
            let theirs = client
                .get_config(config_name_parts(key))
                .await?
                .filter(|_| self.task.is_read_only);
            let differs = theirs
                .zip(self.services.configs.state.get(key))
                .is_some_and(|(theirs, ours)| {
                    !theirs.has_md5(ours.md5_hex.as_str())
                        || theirs.attributes.secret_versions != ours.attributes.secret_versions
                });
            return Ok(differs.then(|| "the content or the versions of its secrets differ".to_owned()));
        }
        let theirs = client.get_config_as_sdk(config_name_parts(key)).await?;
        let ours = self.services.configs.state.get(key).map(|entry| entry.md5);
        let reason = match (theirs, ours) {
            (SdkConfigRead::Content(md5s), Some(ours)) if !md5s.contains(&ours) => "the content differs",
            (SdkConfigRead::Content(_), None) => "only the remote registry serves this config",
            (SdkConfigRead::Missing, Some(_)) if !self.task.is_read_only => {
                // Nacos serves the tenant `public` only over gRPC.
                if client
                    .get_config(config_name_parts(key))
                    .await?
                    .is_some_and(|it| it.public_row.is_some())
                {
                    return Ok(None);
                }
                "only this cluster serves this config"
            }
            _ => return Ok(None),
        };
        Ok(Some(reason.to_owned()))
    }
}
