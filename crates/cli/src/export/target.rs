//! The third-party registry that an export writes to, one item at a time.

use futures_util::future::join_all;

use super::accounts::Accounts;
use super::synced::{Clients, SyncedExport};
use crate::Failure;
use client::{ClientError, Product, ServerInfo};
use domain::ai::prompts_and_skills;
use domain::follow::SyncKey;
use migration::item::Item;
use migration::live_server::SourceProduct;
use migration::notice::Topic;
use migration::report::{ItemImportResult, Outcome, Report};
use migration::sync::{group_by_address, sync_key};

/// Number of concurrent instance writes. Each waits about half a second until Nacos lists it.
const INSTANCE_CONCURRENCY: usize = 64;

pub(super) struct TargetRegistry {
    pub(super) clients: Clients,
    pub(super) kind: SourceProduct,
    pub(super) product: Product,
    pub(super) info: ServerInfo,
    /// Whether the target supports prompts and skills.
    supports_ai_resources: bool,
    accounts: Accounts,
    /// The persistent instances, which are written together at the end.
    queued_instances: Vec<(SyncKey, Item)>,
}

impl TargetRegistry {
    pub(super) async fn open(mut clients: Clients, kind: SourceProduct) -> Result<TargetRegistry, Failure> {
        let client = &mut clients.target;
        // Fails early if the target is not a registry, or rejects the login.
        client.namespaces().await?;
        let mut product = Product::RNacos;
        let mut info = ServerInfo::default();
        let mut accounts = Accounts::default();
        if kind == SourceProduct::Nacos {
            (product, info) = client.detect_product().await?;
            accounts = Accounts::read(client, info.clone()).await;
        }
        let supports_ai_resources = kind == SourceProduct::Nacos
            && match client.resource_names(prompts_and_skills::Kind::Prompt, "").await {
                Ok(names) => names.is_some(),
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                // Assume that the target supports prompts and skills; the first write reports any error.
                Err(_) => true,
            };
        Ok(TargetRegistry {
            clients,
            kind,
            product,
            info,
            supports_ai_resources,
            accounts,
            queued_instances: Vec::new(),
        })
    }

    /// Returns the reason why the registry cannot store this kind of item, if any.
    pub(super) fn unsupported_reason(&self, item: &Item) -> Option<&'static str> {
        match item {
            Item::Role(_) | Item::Permission(_) if self.kind == SourceProduct::RNacos => {
                Some("r-nacos supports only three built-in roles")
            }
            Item::Gray(_) if self.kind == SourceProduct::RNacos => {
                Some("r-nacos does not support gray releases")
            }
            Item::Gray(gray) if gray.rule.kind == "percent" => {
                Some("Nacos does not support gray releases by percent")
            }
            Item::Resource(_) if self.kind == SourceProduct::RNacos => {
                Some(migration::r_nacos::PROMPTS_AND_SKILLS_UNSUPPORTED)
            }
            Item::Resource(_) if !self.supports_ai_resources => {
                Some("prompts and skills require Nacos 3.2 or later")
            }
            _ => self.accounts.missing_user_reason(item),
        }
    }

    /// Exports one item. Persistent instances are only queued for [`TargetRegistry::export_instances`].
    pub(super) async fn export_item(
        &mut self,
        pass: &SyncedExport<'_>,
        item: Item,
        uses_secrets: bool,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let label = item.label();
        let client = &mut self.clients.target;
        let result = match (sync_key(&item), item) {
            (Some(key), item @ Item::Instance(_)) => {
                self.queued_instances.push((key, item));
                return Ok(());
            }
            (Some(key), item) => Box::pin(pass.export(&mut self.clients, &key, item, uses_secrets)).await,
            (_, Item::Resource(version)) => {
                match super::prompts_and_skills::export_version(
                    client,
                    &version,
                    pass.overwrites,
                    pass.dry_run,
                )
                .await
                {
                    // The AI registry has its own permissions, so a denial fails only this item, not the whole export.
                    Err(ClientError::NotAllowed(reason)) => Err(ClientError::Refused(reason)),
                    result => result,
                }
            }
            (_, Item::Role(role)) => self.accounts.export_role(client, &role, pass.dry_run).await,
            (_, Item::Permission(permission)) => {
                self.accounts
                    .export_permission(client, &permission, pass.dry_run)
                    .await
            }
            (_, Item::User(_)) => {
                report.notices.add(Topic::Passwords, None);
                Ok(Outcome::Equal.into())
            }
            _ => Ok(Outcome::Equal.into()),
        };
        add_result(report, label, result)
    }

    pub(super) async fn export_instances(
        &mut self,
        pass: &SyncedExport<'_>,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let groups = group_by_address(self.queued_instances.drain(..));
        let mut worker_clients = vec![self.clients.clone(); INSTANCE_CONCURRENCY];
        for batch in groups.chunks(INSTANCE_CONCURRENCY) {
            let exports = batch
                .iter()
                .zip(&mut worker_clients)
                .map(async |(group, clients)| {
                    let mut results = Vec::new();
                    for (key, item) in group {
                        results.push((
                            item.label(),
                            Box::pin(pass.export(clients, key, item.clone(), false)).await,
                        ));
                    }
                    results
                });
            let results = join_all(exports).await.into_iter().flatten();
            results
                .map(|(label, result)| add_result(report, label, result))
                .fold(Ok(()), Result::and)?;
        }
        Ok(())
    }
}

/// Adds the result of an item to the report. Connection and permission errors abort the export, because they would
/// affect all other items too.
pub(super) fn add_result(
    report: &mut Report,
    label: String,
    result: client::Result<ItemImportResult>,
) -> Result<(), Failure> {
    if let Err(error @ (ClientError::Unreachable(_) | ClientError::NotAllowed(_))) = result {
        return Err(Failure::Failed(format!("{label}: {error}")));
    }
    report.add(
        label,
        result.unwrap_or_else(|error| ItemImportResult::new(Outcome::Refused, error.to_string())),
    );
    Ok(())
}
