//! Verifies the sync independently: queries both registries as an application does, without relying on
//! anything that the sync has read or written.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::items::remote_configs::is_synced;
use crate::follow::key_format::{config_name_parts, config_path, service_path};
use crate::follow::mirrors::services::instance_endpoint;
use crate::follow::pool::RemoteClientPool;
use client::{Client, Product, SdkConfigRead};
use domain::follow::report::REPORTED_NAMES_MAX;
use domain::follow::{DifferenceTracker, Registered, describe_difference};
use domain::model::{ConfigKey, ServiceKey};
use domain::naming::Filter;
use engine::clock;
use rnacos_service::naming::copy_target::CopyTarget;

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
    last_checked_config: Option<ConfigKey>,
}

impl SyncWorker {
    /// Runs the periodic verification of the registry sync until the future is dropped.
    pub(in crate::follow) async fn run_consistency_checks(&self) {
        let mut check = CheckState::default();
        let mut next_full_check = clock::now();
        let mut rounds = 0;
        loop {
            sleep(RECHECK_INTERVAL).await;
            let report = self.current_report();
            if report.configs_ms.min(report.instances_ms) < report.since_ms || !report.error.is_empty() {
                continue;
            }
            let is_full_check = clock::now() >= next_full_check;
            let started = clock::now();
            if let Err(error) = self.run_consistency_check(&mut check, is_full_check).await {
                check.pool.handle_error(&error);
                let failure = format!("consistency check failed: {error}");
                self.lock_sync_state()
                    .set_failures(FailureCategory::Check, vec![failure]);
                continue;
            }
            if is_full_check {
                next_full_check = started + FULL_CHECK_INTERVAL;
            }
            rounds += 1;
            if rounds >= RECHECKS_UNTIL_STABLE {
                self.report_differences(&check.differences);
            }
        }
    }

    fn report_differences(&self, differences: &DifferenceTracker<CheckTarget>) {
        let persistent = differences.persistent_differences().take(REPORTED_NAMES_MAX);
        let lines: Vec<String> = persistent
            .map(|(target, reason)| format!("{target}: {reason}"))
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

    async fn run_consistency_check(&self, check: &mut CheckState, is_full_check: bool) -> Result<()> {
        let mut targets: BTreeSet<CheckTarget> = check.differences.keys_to_recheck().cloned().collect();
        let client = check.pool.connect(&self.task).await?;
        if is_full_check {
            targets.extend(
                self.all_services(client)
                    .await?
                    .into_iter()
                    .map(CheckTarget::Service),
            );
            targets.extend(
                self.next_config_batch(&mut check.last_checked_config)
                    .into_iter()
                    .map(CheckTarget::Config),
            );
        }
        let targets = Vec::from_iter(targets);
        let product = check.pool.product;
        let mut requests = Vec::new();
        for (client, batch) in check.pool.distribute_work(&targets, REMOTE_CHECK_CONCURRENCY) {
            requests.push(self.check_batch(client, product, batch));
        }
        let found = try_join_all(requests).await?.into_iter().flatten();
        let mut failures = Vec::new();
        for (target, found) in targets.into_iter().zip(found) {
            if let (Err(error), None) = (&found, failures.first()) {
                failures.push(format!("consistency check of {target} failed: {error}"));
            }
            check.differences.record_check(target, found.unwrap_or_default());
        }
        if is_full_check {
            self.lock_sync_state()
                .set_failures(FailureCategory::Check, failures);
        }
        Ok(())
    }

    async fn all_services(&self, client: &mut Client) -> Result<Vec<ServiceKey>> {
        let namespaces = self.lock_sync_state().namespaces.clone();
        let mut services: Vec<ServiceKey> = self.list_local_services().into_keys().collect();
        services.retain(|service| namespaces.contains(&service.namespace_id()));
        for id in &namespaces {
            let listed = client.services(id.as_public_str(), "").await?;
            services.extend(
                listed
                    .iter()
                    .map(|listed_service| ServiceKey::new(id, &listed_service.group, &listed_service.name)),
            );
        }
        Ok(services)
    }

    /// The next batch of configs to compare, plus the configs that failed to sync.
    fn next_config_batch(&self, last_checked: &mut Option<ConfigKey>) -> Vec<ConfigKey> {
        let namespaces = self.lock_sync_state().namespaces.clone();
        let mut keys = BTreeSet::new();
        for namespace in &namespaces {
            self.dependencies.configs.state.for_each_key(namespace, |key| {
                let is_next = last_checked
                    .as_ref()
                    .is_none_or(|last_checked| key > last_checked);
                if is_next && (keys.len() < CONFIGS_PER_CHECK_MAX || keys.last().is_some_and(|end| key < end))
                {
                    keys.insert(key.clone());
                    if keys.len() > CONFIGS_PER_CHECK_MAX {
                        keys.pop_last();
                    }
                }
            });
        }
        *last_checked = keys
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
        targets: &[CheckTarget],
    ) -> Result<Vec<Result<Option<String>>>> {
        let mut results = Vec::with_capacity(targets.len());
        for target in targets {
            results.push(isolate_item_failure(match target {
                CheckTarget::Service(service) => self.check_service(client, product, service).await,
                CheckTarget::Config(key) => self.check_config(client, key).await,
            })?);
        }
        Ok(results)
    }

    async fn check_service(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
    ) -> Result<Option<String>> {
        let id = service.namespace_id();
        let key = (id.as_public_str(), service.group(), service.name());
        let remote = client.get_instances_as_sdk(key, product).await?.into_iter();
        let mut remote: Vec<_> = remote
            .map(|listed_instance| {
                (
                    instance_endpoint(&listed_instance),
                    self.parse_remote_instance(listed_instance).0,
                )
            })
            .collect();
        let local = CopyTarget(&self.dependencies.registry)
            .consumer_view(service, &Filter::default())?
            .hosts
            .into_iter();
        let local = local.map(|(endpoint, host)| {
            let instance = host.instance;
            let healthy = host.healthy;
            (endpoint, Registered { instance, healthy })
        });
        let mut local: Vec<_> = local.collect();
        let local_instances = self
            .read_local_services([service])
            .remove(service)
            .unwrap_or_default();
        if self.task.is_read_only {
            // When replicating from another site, ignore locally registered instances and local operator
            // overrides: they are expected to differ.
            let is_copied = |endpoint: &_| {
                !local_instances.clients.contains_key(endpoint)
                    && !local_instances.overrides.contains_key(endpoint)
            };
            local.retain(|(endpoint, _)| is_copied(endpoint));
            remote.retain(|(endpoint, _)| is_copied(endpoint));
            if describe_difference(&remote, &local, |_| false).is_some() {
                // Instances that the remote site has itself synced from elsewhere are not replicated, and pre-existing
                // persistent instances stay local.
                let listed = client.all_service_instances(key, product).await?;
                remote.retain(|(endpoint, _)| {
                    !listed.iter().any(|listed_instance| {
                        listed_instance.is_copy && instance_endpoint(listed_instance) == *endpoint
                    })
                });
                let exists_remotely = |endpoint: &_| {
                    listed
                        .iter()
                        .any(|listed_instance| instance_endpoint(listed_instance) == *endpoint)
                };
                local.retain(|(endpoint, _)| {
                    !local_instances.persistent.contains_key(endpoint) || exists_remotely(endpoint)
                });
            }
        }
        let is_on_both_sides = |endpoint: &_| {
            local_instances.clients.contains_key(endpoint) && local_instances.copies.contains_key(endpoint)
        };
        let difference = describe_difference(&remote, &local, is_on_both_sides);
        let cause = self.lock_sync_state().failure_of_service(service);
        Ok(difference
            .map(|reason| cause.map_or_else(|| reason.clone(), |cause| format!("{reason}, because {cause}"))))
    }

    async fn check_config(&self, client: &mut Client, key: &ConfigKey) -> Result<Option<String>> {
        if self.is_part_of_mcp_namesake(key) {
            return Ok(None);
        }
        if self.uses_secrets(key) {
            // SDK routes return resolved content, so the stored content is compared instead.
            let remote = client
                .get_config(config_name_parts(key))
                .await?
                .filter(|_| self.task.is_read_only);
            let differs =
                remote
                    .zip(self.dependencies.configs.state.get(key))
                    .is_some_and(|(remote, local)| {
                        !remote.has_md5(local.md5_hex.as_str())
                            || remote.attributes.secret_versions != local.attributes.secret_versions
                    });
            return Ok(differs.then(|| "the content or the versions of its secrets differ".to_owned()));
        }
        let remote = client.get_config_as_sdk(config_name_parts(key)).await?;
        let local = self.dependencies.configs.state.get(key).map(|entry| entry.md5);
        let reason = match (remote, local) {
            (SdkConfigRead::Content(md5s), Some(local)) if !md5s.contains(&local) => "the content differs",
            (SdkConfigRead::Content(_), None) => "only the remote registry serves this config",
            (SdkConfigRead::Missing, Some(_)) if !self.task.is_read_only => {
                // Nacos serves the tenant `public` only over gRPC.
                if client
                    .get_config(config_name_parts(key))
                    .await?
                    .is_some_and(|config| config.public_row.is_some())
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
