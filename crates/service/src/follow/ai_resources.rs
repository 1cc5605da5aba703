//! Copies the published versions of prompts and skills from the remote registry, and lists what is not copied.
//!
//! No sync state is kept for them, so a removal cannot be distinguished from an addition on the other side. Therefore
//! nothing is removed, and nothing is written to the remote registry.

use super::error::{Result, SyncError, isolate_item_failure};
use super::report::REPORTED_NAMES_MAX;
use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use crate::base::caller::Caller;
use client::{Client, Product};
use domain::ai::copy::ExportedAiVersion;
use domain::ai::resource::{Kind, State};
use domain::kinds::CopyOperation;
use domain::model::NamespaceId;
use migration::skipped_data;

/// Message that lists the resources that are never copied from a Nacos or r-nacos namespace.
const NOT_COPIED_FROM_NACOS_MESSAGE: &str =
    "gray versions, config history, service settings: use `rnacos import` to copy them";

impl SyncWorker {
    /// Compares prompts and skills between the two registries once.
    pub(super) async fn compare_all_resources(&self, client: &mut Client, product: Product) -> Result<()> {
        let namespaces = self.lock_sync_state().namespaces.clone();
        let mut failures = Vec::new();
        let mut left = vec![skipped_data::skipped_cluster_data(CopyOperation::Follow)];
        let mut with_secrets = Vec::new();
        for namespace in &namespaces {
            with_secrets.extend(self.sync_secrets(client, namespace).await?);
            with_secrets.truncate(REPORTED_NAMES_MAX);
            for kind in Kind::ALL {
                let compared = self
                    .compare_resources(client, kind, namespace, &mut failures)
                    .await;
                if let Err(error) = isolate_item_failure(compared)? {
                    failures.push(format!("{}s of {namespace}: {error}", kind.as_str()));
                }
                failures.truncate(REPORTED_NAMES_MAX);
            }
            if product != Product::Own {
                continue;
            }
            let named = skipped_data::skipped_namespace_data(
                client,
                namespace.as_public_str(),
                CopyOperation::Follow,
                &[],
            )
            .await;
            left.extend(named?);
            left.truncate(REPORTED_NAMES_MAX);
        }
        self.lock_sync_state()
            .set_failures(FailureCategory::Resources, failures);
        let of_others = (product != Product::Own).then(|| NOT_COPIED_FROM_NACOS_MESSAGE.to_owned());
        self.lock_report().left_out = left
            .iter()
            .map(ToString::to_string)
            .chain(of_others)
            .chain(with_secrets)
            .collect();
        Ok(())
    }

    async fn compare_resources(
        &self,
        client: &mut Client,
        kind: Kind,
        namespace: &NamespaceId,
        failures: &mut Vec<String>,
    ) -> Result<()> {
        let id = namespace.as_public_str();
        let mut ours: std::collections::BTreeMap<_, _> = self
            .services
            .resources
            .list(kind, namespace)
            .into_iter()
            .collect();
        let mut only_here = Vec::new();
        let Some(names) = client.resource_names(kind, id).await? else {
            let reason = "the remote registry does not support prompts and skills";
            failures.extend(
                ours.keys()
                    .map(|name| format!("{} {id}/{name}: {reason}", kind.as_str())),
            );
            return Ok(());
        };
        for name in names {
            let theirs = client.resource_versions(kind, id, &name).await?;
            let here = ours.remove(name.as_str()).unwrap_or_default();
            let is_there = |version: &str| theirs.iter().any(|copy| copy.version == version);
            let extra = here.online_versions().filter(|stored| !is_there(&stored.version));
            only_here.extend(extra.map(|stored| format!("{name} {}", stored.version)));
            for copy in theirs.into_iter().filter(|copy| copy.state != State::Draft) {
                let what = copy.to_string();
                if let Err(reason) = self.copy_version(client, copy).await {
                    failures.push(format!("{what}: {reason}"));
                }
            }
        }
        only_here.extend(ours.into_keys().map(String::from));
        let reason = if self.task.is_read_only {
            "exists only in this cluster"
        } else {
            "exists only in this cluster; use `rnacos export nacos` to copy it"
        };
        failures.extend(
            only_here
                .iter()
                .map(|name| format!("{} {id}/{name}: {reason}", kind.as_str())),
        );
        Ok(())
    }

    /// Copies a prompt or skill version to this cluster. In a read-only synced namespace, also updates the state,
    /// labels and settings of an existing version. Existing content is never replaced, because prompts and skills have
    /// no history to preserve it.
    async fn copy_version(&self, client: &mut Client, mut copy: ExportedAiVersion) -> Result<()> {
        let resources = &self.services.resources;
        let overwrites = self.task.is_read_only;
        match resources.differing_fields(&copy, copy.md5)? {
            Some(differences) if differences.is_empty() => return Ok(()),
            Some(differences) if !overwrites || differences.contains(&"content") => {
                let reason = format!("the local copy differs: {}", differences.join(", "));
                return Err(SyncError::NeedsOperator(reason));
            }
            _ => {}
        }
        copy.content = client.resource_content(&copy).await?;
        let taken = resources
            .import_version(copy, overwrites, &Caller::registry_sync())
            .await;
        Ok(taken.map(drop)?)
    }
}
