//! Copies the published versions of prompts and skills from the remote registry, and lists what is not copied.
//!
//! No sync state is kept for them, so a removal cannot be distinguished from an addition on the other side. Therefore
//! nothing is removed, and nothing is written to the remote registry.

use crate::follow::error::{Result, SyncError, isolate_item_failure};
use crate::follow::loops::sync_state::FailureCategory;
use crate::follow::loops::worker::SyncWorker;
use client::{Client, Product};
use domain::ai::copy::ExportedAiVersion;
use domain::ai::prompts_and_skills::{Kind, State};
use domain::follow::report::REPORTED_NAMES_MAX;
use domain::kinds::CopyOperation;
use domain::model::NamespaceId;
use migration::skipped_data;
use rnacos_service::base::caller::Caller;

/// Message that lists the resources that are never copied from a Nacos or r-nacos namespace.
const NOT_COPIED_FROM_NACOS_MESSAGE: &str =
    "gray versions, config history, service settings: use `rnacos import` to copy them";

impl SyncWorker {
    /// Compares prompts and skills between the two registries once.
    pub(in crate::follow) async fn sync_ai_resources(
        &self,
        client: &mut Client,
        product: Product,
    ) -> Result<()> {
        let namespaces = self.lock_sync_state().namespaces.clone();
        let mut failures = Vec::new();
        let mut skipped = vec![skipped_data::skipped_cluster_data(CopyOperation::Follow)];
        let mut config_notices = Vec::new();
        for namespace in &namespaces {
            config_notices.extend(self.sync_secrets(client, namespace).await?);
            config_notices.extend(
                self.dependencies
                    .follow
                    .describe_mcp_namesakes(|id| id == namespace),
            );
            config_notices.truncate(REPORTED_NAMES_MAX);
            for kind in Kind::ALL {
                let compared = self
                    .sync_ai_resources_of_kind(client, kind, namespace, &mut failures)
                    .await;
                if let Err(error) = isolate_item_failure(compared)? {
                    failures.push(format!("{}s of {namespace}: {error}", kind.as_str()));
                }
                failures.truncate(REPORTED_NAMES_MAX);
            }
            if product != Product::Own {
                continue;
            }
            let skipped_in_namespace = skipped_data::skipped_namespace_data(
                client,
                namespace.as_public_str(),
                CopyOperation::Follow,
                &[],
            )
            .await;
            skipped.extend(skipped_in_namespace?);
            skipped.truncate(REPORTED_NAMES_MAX);
        }
        self.lock_sync_state()
            .set_failures(FailureCategory::Resources, failures);
        let nacos_notice = (product != Product::Own).then(|| NOT_COPIED_FROM_NACOS_MESSAGE.to_owned());
        self.lock_report().left_out = skipped
            .iter()
            .map(ToString::to_string)
            .chain(nacos_notice)
            .chain(config_notices)
            .collect();
        Ok(())
    }

    async fn sync_ai_resources_of_kind(
        &self,
        client: &mut Client,
        kind: Kind,
        namespace: &NamespaceId,
        failures: &mut Vec<String>,
    ) -> Result<()> {
        let id = namespace.as_public_str();
        let mut local_resources: std::collections::BTreeMap<_, _> = self
            .dependencies
            .resources
            .list(kind, namespace)
            .into_iter()
            .collect();
        let mut local_only = Vec::new();
        let Some(names) = client.resource_names(kind, id).await? else {
            let reason = "the remote registry does not support prompts and skills";
            failures.extend(
                local_resources
                    .keys()
                    .map(|name| format!("{} {id}/{name}: {reason}", kind.as_str())),
            );
            return Ok(());
        };
        for name in names {
            let remote_versions = client.resource_versions(kind, id, &name).await?;
            let local_resource = local_resources.remove(name.as_str()).unwrap_or_default();
            let exists_remotely = |version: &str| {
                remote_versions
                    .iter()
                    .any(|remote_version| remote_version.version == version)
            };
            let local_only_versions = local_resource
                .online_versions()
                .filter(|stored| !exists_remotely(&stored.version));
            local_only.extend(local_only_versions.map(|stored| format!("{name} {}", stored.version)));
            for remote_version in remote_versions
                .into_iter()
                .filter(|remote_version| remote_version.state != State::Draft)
            {
                let label = remote_version.to_string();
                if let Err(reason) = self.copy_version(client, remote_version).await {
                    failures.push(format!("{label}: {reason}"));
                }
            }
        }
        local_only.extend(local_resources.into_keys().map(String::from));
        let reason = if self.task.is_read_only {
            "exists only in this cluster"
        } else {
            "exists only in this cluster; use `rnacos export nacos` to copy it"
        };
        failures.extend(
            local_only
                .iter()
                .map(|name| format!("{} {id}/{name}: {reason}", kind.as_str())),
        );
        Ok(())
    }

    /// Copies a prompt or skill version to this cluster. In a read-only synced namespace, also updates the state,
    /// labels and settings of an existing version. Existing content is never replaced, because prompts and skills have
    /// no history to preserve it.
    async fn copy_version(&self, client: &mut Client, mut remote_version: ExportedAiVersion) -> Result<()> {
        let resources = &self.dependencies.resources;
        let overwrites = self.task.is_read_only;
        match resources.differing_fields(&remote_version, remote_version.md5)? {
            Some(differences) if differences.is_empty() => return Ok(()),
            Some(differences) if !overwrites || differences.contains(&"content") => {
                let reason = format!("the local copy differs: {}", differences.join(", "));
                return Err(SyncError::NeedsOperator(reason));
            }
            _ => {}
        }
        remote_version.content = client.resource_content(&remote_version).await?;
        let imported = resources
            .import_version(remote_version, overwrites, &Caller::registry_sync())
            .await;
        Ok(imported.map(drop)?)
    }
}
