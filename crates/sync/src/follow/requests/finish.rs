//! Finishes a registry sync: checks that nothing is left behind, and removes the mirrored instances.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::time::sleep;

use super::accounts::account_findings;
use super::final_comparison::{self, parse_finding};
use super::remaining_clients::RemoteClients;
use crate::follow::MarkerOwner;
use crate::follow::RegistryAddress;
use crate::follow::error::Result;
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use crate::follow::{
    RegistrySync, SyncDependencies, SyncEdit, SyncKey, SyncPhase, SyncRecord, SyncReport, SyncTask, marker,
};
pub use domain::api::sync::RemainingClient;
use domain::follow::{ServiceSyncSnapshot, SyncEditRejection, WriteTarget};
use domain::injected_bugs::{self, ServerBug};
use domain::model::ServiceKey;
use domain::naming::LocalInstances;
use engine::cluster::BoxFuture;
use engine::error::Error;
use engine::probe::InstanceKey;
use migration::difference::{Difference, DifferenceRule, Finding};
use rnacos_service::base::blocking::read_storage;
use rnacos_service::base::caller::Caller;

/// The reason why a paused sync cannot be finished.
const PAUSED_REASON: &str = "paused, so the two registries may differ; resume it first";

/// What the checks before the end of a sync have found.
#[derive(Debug, Default)]
pub struct FinishCheck {
    /// The clients and differences that prevent the end of the sync.
    pub blockers: Vec<RemainingClient>,
    /// The other differences, and what could not be checked.
    pub warnings: Vec<String>,
}

impl RegistrySync {
    /// Lists the clients that still use the remote registry, except for config listeners, which take long to find.
    ///
    /// # Errors
    /// There is no sync task, or the remote registry does not respond.
    pub fn remaining_clients(&self) -> BoxFuture<'_, engine::error::Result<Vec<RemainingClient>>> {
        Box::pin(async move {
            let (task, _) = self.require_task()?;
            // A remote site keeps serving its own clients after the registry sync ends, so they are not listed.
            if task.is_read_only {
                return Ok(Vec::new());
            }
            let clients = RemoteClients::list(self, &task, &mut RemoteClientPool::default()).await?;
            Ok(clients.remaining.into_iter().collect())
        })
    }

    /// Checks whether the registry sync can finish: lists the remaining clients, the problems that the sync has found,
    /// and the differences that a new comparison finds.
    ///
    /// # Errors
    /// Same as [`RegistrySync::remaining_clients`].
    pub fn check_finish<'a>(
        &'a self,
        dependencies: &'a Arc<SyncDependencies>,
    ) -> BoxFuture<'a, engine::error::Result<FinishCheck>> {
        Box::pin(async move {
            let (task, _) = self.require_task()?;
            let mut pool = RemoteClientPool::default();
            let mut clients = RemoteClients::default();
            if !task.is_read_only {
                clients = RemoteClients::list(self, &task, &mut pool).await?;
                clients.add_config_listeners(&mut pool).await?;
            } else if pool.connect(&task).await.is_err() {
                // An unreachable remote site can no longer be synced, so differences do not block finishing.
                return Ok(FinishCheck::default());
            }

            let mut check = FinishCheck {
                blockers: clients.remaining.into_iter().collect(),
                warnings: Vec::new(),
            };
            let differences = self.find_differences(dependencies).await?;
            for finding in differences.into_iter().chain(clients.unseen) {
                if DifferenceRule::default().is_failure(finding.difference) {
                    check.blockers.push(RemainingClient {
                        service: finding.item,
                        kind: "difference".into(),
                        who: finding.reason,
                    });
                } else {
                    check.warnings.push(finding.to_string());
                }
            }
            Ok(check)
        })
    }

    /// Returns one finding for each item that differs, and the reasons why the sync is not working.
    async fn find_differences(
        &self,
        dependencies: &Arc<SyncDependencies>,
    ) -> engine::error::Result<Vec<Finding>> {
        let Some((task, report)) = self.task_and_report()? else {
            return Ok(Vec::new());
        };
        let is_migration = !task.is_read_only
            && (report.halt_reason.is_empty()
                || !injected_bugs::is_enabled(ServerBug::DisplacedFinishSkipsComparison));
        let is_compared =
            task.phase == SyncPhase::Running && !injected_bugs::is_enabled(ServerBug::FinishUnchecked);
        let compared = if is_compared {
            Box::pin(final_comparison::differences(dependencies, &task)).await?
        } else {
            Vec::new()
        };

        let undecided = self.undecided_items(Some(task.base_id())).await?;
        let mut findings = Vec::from_iter(undecided.into_iter().map(|undecided| Finding {
            item: undecided.item,
            reason: format!(
                "undecided: {}; choose a side with `rnacos follow resolve`",
                undecided.reason
            ),
            difference: Difference::Outdated,
        }));
        findings.extend(
            report
                .differences
                .iter()
                .map(|line| parse_finding(line, Difference::Outdated)),
        );
        if is_migration {
            findings.extend(report.failures.iter().filter_map(|line| classify_failure(line)));
        }
        findings.extend(compared);
        let health_changes = dependencies.probes.predict_changes_of_exempt_instances().await;
        findings.extend(health_changes.into_iter().map(describe_health_change));
        if is_compared {
            findings.extend(Box::pin(account_findings(self, &task)).await?);
        }

        // The first failure of an item is kept, or else its first warning.
        findings.sort_by_key(|finding| !DifferenceRule::default().is_failure(finding.difference));
        let mut items = BTreeSet::new();
        findings.retain(|finding| items.insert(finding.item.clone()));

        findings.extend(describe_interruptions(
            &report,
            is_migration && task.phase == SyncPhase::Paused,
        ));
        Ok(findings)
    }

    fn require_task(&self) -> engine::error::Result<(SyncTask, SyncReport)> {
        let no_task = || Error::NotFound(SyncEditRejection::NoTask.to_string());
        self.task_and_report()?.ok_or_else(no_task)
    }

    /// Returns all last-synced records in the replicated state.
    pub(super) async fn stored_sync_records(&self) -> Result<BTreeMap<SyncKey, SyncRecord>> {
        let records = read_storage(&self.state, |state| {
            let mut records = BTreeMap::new();
            let read = state.for_each_sync_record(|key, record| records.extend([(key, record)]));
            read.map(|()| records)
        });
        Ok(records.await?)
    }
}

/// Reports a persistent instance that this cluster's health checks will judge differently than the remote registry.
fn describe_health_change(((service, endpoint), is_healthy): (InstanceKey, bool)) -> Finding {
    let reason = if is_healthy {
        "it is unhealthy in the remote registry, but passes the health check of this cluster, so it would get traffic; \
         change the health check of its service"
    } else {
        "it is healthy in the remote registry, but fails the health check of this cluster, so it would get no traffic; \
         let the nodes reach it, or change the health check of its service"
    };
    Finding {
        item: SyncKey::Persistent(service, endpoint).to_string(),
        reason: reason.to_owned(),
        difference: Difference::Outdated,
    }
}

/// Classifies a line of [`SyncReport::failures`]. `None` if the final comparison has a more recent result.
fn classify_failure(line: &str) -> Option<Finding> {
    let difference = match line.split(' ').next() {
        // An item that failed to sync differs, even if no consistency check has detected that yet.
        Some("service" | "config") => Difference::Outdated,
        // The applications of services without a namespace are in no list of remaining clients.
        Some("services") => Difference::Outdated,
        Some("gray") => return None,
        // Prompts and skills have no base that would show which side has changed them.
        _ => Difference::Unverifiable,
    };
    Some(parse_finding(line, difference))
}

/// Reports a stalled or paused sync. The item `copying` is part of the JSON API, and must not change.
fn describe_interruptions(report: &SyncReport, is_paused: bool) -> Vec<Finding> {
    let mut reasons = Vec::new();
    let seconds = report.standstill_ms / 1_000;
    if seconds > 0 {
        reasons.push(format!("registry sync has been stalled for {seconds} s"));
    }
    if is_paused && report.halt_reason.is_empty() {
        reasons.push(PAUSED_REASON.to_owned());
    } else if is_paused {
        reasons.push(report.halt_reason.clone());
    }

    let findings = reasons.into_iter().map(|reason| Finding {
        item: "copying".to_owned(),
        reason,
        difference: Difference::Outdated,
    });
    findings.collect()
}

impl SyncWorker {
    /// Removes the mirrored instances in both registries and deletes the sync task. Retries until it
    /// succeeds.
    pub(in crate::follow) async fn finish_sync(self: &Arc<Self>) {
        while let Err(error) = self.try_finish_sync().await {
            self.record_failure(SyncLoopKind::Finish, &error);
            sleep(error.backoff()).await;
        }
        tracing::info!(url = %self.task.redacted_url(), "finished sync with the remote registry");
    }

    async fn try_finish_sync(self: &Arc<Self>) -> Result<()> {
        if !self.task.is_read_only
            && let Err(error) = self.remove_remote_mirrors().await
        {
            if self.task.phase != SyncPhase::Dropping {
                return Err(error);
            }
            tracing::warn!(%error, "failed to remove synced instances from the remote registry; they will expire there");
        }
        self.remove_local_mirrors(&self.list_local_services()).await?;
        let follow = &self.dependencies.follow;
        let mut records = follow.stored_sync_records().await?;
        records.retain(|key, record| self.task.owns_sync_record(key, *record));
        if self.task.is_read_only {
            follow.remove_bases(self.task.base_id(), |_| true).await?;
            // Also remove the bases of earlier imports from this site. They are outdated, because replication does not
            // update them.
            for url in self.task.urls() {
                let import_base_id = follow.select_base(&RegistryAddress::new(url)).await?.registry.id;
                follow
                    .remove_bases(import_base_id, |key| {
                        self.task.includes_namespace(&key.namespace_id())
                    })
                    .await?;
            }
        }
        let is_marker_missing = self.lock_report().kept.is_marker_missing;
        if is_marker_missing {
            self.bases.distrust(Vec::new()).await?;
        }
        let removals = records.into_keys().map(|key| (key, None));
        follow.store_sync_records(removals.collect()).await?;
        Ok(follow
            .apply_sync_edit(SyncEdit::End, &Caller::registry_sync())
            .await?)
    }

    /// Removes the instances that were synced to the remote registry, as if their applications had stopped.
    async fn remove_remote_mirrors(&self) -> Result<()> {
        let mut pool = RemoteClientPool::default();
        pool.connect(&self.task).await?;
        let owner = MarkerOwner::read(pool.primary_client()?, &self.dependencies.follow.node, 0).await?;
        if matches!(owner, MarkerOwner::FormerCluster | MarkerOwner::OtherCluster(_)) {
            // The copies may be those of a cluster that is still running. Otherwise they expire.
            return Ok(());
        }
        let services: BTreeSet<ServiceKey> = self
            .lock_sync_state()
            .remote_mirrors()
            .map(|(service, _)| service)
            .collect();
        let services = Vec::from_iter(services);
        let product = pool.product;
        let listed = self
            .read_remote_services(pool.primary_client()?, product, &services)
            .await?;
        let mut plans = Vec::new();
        for (service, remote) in services.into_iter().zip(listed) {
            let mut service_state = self
                .lock_sync_state()
                .services
                .get(&service)
                .cloned()
                .unwrap_or_default();
            let mut plan = service_state.plan_sync(ServiceSyncSnapshot {
                now_ms: self.now_ms(),
                remote: &remote.unwrap_or_default(),
                local: &LocalInstances::default(),
                rules: self.sync_rules(product),
            });
            plan.writes.retain(|write| write.target == WriteTarget::Copy);

            plans.push((service, plan));
        }
        self.apply_remote_changes(&mut pool, plans).await?;
        marker::release_sync_ownership(pool.primary_client()?, self.cluster_id()).await
    }
}
