//! Exports the items that have a sync base, with the protocol of [`migration::sync`].

use std::time::Duration;

use super::remote_only::newest_change;
use super::sync_bases::{BaseRecorder, ExportBase};
use client::{Address, Client, ClientError, GrayReleaseTarget, Product, Result, ServerInfo};
use domain::follow::{
    Field, Hold, IN_FLIGHT_MS, ItemWrite, KnownBases, MergeMode, MergeRules, Sides, SyncKey, SyncSide,
};
use domain::model::address;
use engine::clock;
use migration::item::{GrayVersionItem, Instance, Item, Service, is_import_message};
use migration::mcp_namesakes::remote_name_conflict;
use migration::remote_writes;
use migration::report::{ItemImportResult, Outcome};
use migration::sync::{CHANGED_CONCURRENTLY, Comparison, RemoteRegistry, Snapshot, WriteOutcome};

const ALREADY_EXISTS_MESSAGE: &str =
    "a different version exists in the target; use --policy overwrite to replace it";

/// The clients for the source cluster and the target registry. Each concurrent export task has its own pair.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) source: Client,
    pub(super) target: Client,
}

/// The options and bases for one export pass, which is either a dry run or the actual export.
pub(super) struct SyncedExport<'a> {
    pub(super) base: &'a ExportBase,
    pub(super) product: Product,
    pub(super) info: ServerInfo,
    pub(super) remote: RemoteRegistry,
    pub(super) overwrites: bool,
    pub(super) ignores_base: bool,
    pub(super) dry_run: bool,
}

impl SyncedExport<'_> {
    pub(super) async fn export(
        &self,
        clients: &mut Clients,
        key: &SyncKey,
        item: Item,
        uses_secrets: bool,
    ) -> Result<ItemImportResult> {
        let item = match item {
            Item::Service(service) => return self.export_service(clients, key, service).await,
            Item::Gray(gray)
                if gray.rule.kind != "beta" && (gray.rule.kind != "tag" || self.product != Product::Own) =>
            {
                return self
                    .export_unlisted_gray_version(&mut clients.target, &gray)
                    .await;
            }
            item => item,
        };
        let comparison = self.compare(&mut clients.target, key, Some(item.into())).await?;
        let needs_creation = comparison.decision.writes.remote == Some(ItemWrite::Create);
        let mut omitted_attributes = Vec::new();
        match comparison.items.local.as_ref().map(|snapshot| &snapshot.item) {
            Some(Item::Config(config)) => {
                if needs_creation
                    && let Some(reason) = remote_name_conflict(&mut clients.target, config).await?
                {
                    return Ok(ItemImportResult {
                        is_newer: true,
                        ..ItemImportResult::new(Outcome::Kept, reason)
                    });
                }
                omitted_attributes = config
                    .attributes
                    .differing_attribute_names(&self.remote.storable(&config.attributes))
            }
            Some(Item::Gray(gray))
                if needs_creation
                    && comparison.stored.revision == 0
                    && self.was_beta_stopped_in_target(clients, gray).await? =>
            {
                let reason = "this gray release was imported and has since been stopped in the target; publish it again \
                    in this cluster to export it";
                return Ok(ItemImportResult {
                    is_newer: true,
                    ..ItemImportResult::new(Outcome::Kept, reason)
                });
            }
            Some(Item::Instance(instance))
                if needs_creation && self.is_in_other_cluster(&mut clients.target, instance).await? =>
            {
                return self.change_instance_cluster(clients, &comparison, instance).await;
            }
            _ => {}
        }
        let note = if omitted_attributes.is_empty() {
            String::new()
        } else {
            format!("without {}", omitted_attributes.join(", "))
        };
        self.apply(clients, &comparison, &note, uses_secrets).await
    }

    /// Reads the target's version of an item, and compares it with `local`.
    pub(super) async fn compare(
        &self,
        target: &mut Client,
        key: &SyncKey,
        local: Option<Snapshot>,
    ) -> Result<Comparison> {
        let remote = self.remote.read(target, key).await.known()?;
        let comparison = self.decide(key, Sides { local, remote }, false);
        let Some(pending) = comparison
            .stored
            .pending
            .as_ref()
            .filter(|_| comparison.decision.hold == Some(Hold::InFlight))
        else {
            return Ok(comparison);
        };
        tokio::time::sleep(Duration::from_millis(
            IN_FLIGHT_MS.saturating_sub(clock::wall_ms().abs_diff(pending.at_ms)),
        ))
        .await;
        let remote = RemoteRegistry::new(self.product, &self.info)
            .read(target, key)
            .await
            .known()?;
        Ok(self.decide(
            key,
            Sides {
                remote,
                ..comparison.items
            },
            false,
        ))
    }

    /// Compares the local and remote versions of an item. With `is_target_unchanged`, the stored base is ignored, and
    /// every difference counts as a local change.
    pub(super) fn decide(
        &self,
        key: &SyncKey,
        mut items: Sides<Option<Snapshot>>,
        is_target_unchanged: bool,
    ) -> Comparison {
        let mut bases: KnownBases = self.base.items.get(key).cloned().unwrap_or_default();
        if let (
            Some(Snapshot {
                item: Item::Config(config),
                ..
            }),
            Some(remote),
        ) = (&items.local, &mut items.remote)
            && self.remote.storable(&config.attributes).kind != config.attributes.kind
        {
            remote.fingerprint.fields.remove(&Field::TYPE);
        }
        if is_target_unchanged || self.ignores_base {
            let target = items
                .remote
                .as_ref()
                .filter(|_| is_target_unchanged || items.local.is_some());
            bases = bases.assuming_target_unchanged(target.map(|snapshot| &snapshot.fingerprint));
        }
        let rules = MergeRules {
            winner: SyncSide::Local,
            mode: MergeMode::OneWay,
            now_ms: clock::wall_ms(),
        };
        Comparison::new(key.clone(), items, &bases, rules)
    }

    /// Writes the item to the target if it needs a write and the conflict policy allows that. `note` is added to the
    /// report line of a written item.
    pub(super) async fn apply(
        &self,
        clients: &mut Clients,
        comparison: &Comparison,
        note: &str,
        uses_secrets: bool,
    ) -> Result<ItemImportResult> {
        // r-nacos cannot rename a namespace.
        let can_update = self.product != Product::RNacos || !matches!(comparison.key, SyncKey::Namespace(_));
        let overwrites = (self.overwrites && can_update) || comparison.items.local.is_none();
        let outcome = match comparison.outcome_for(SyncSide::Remote, overwrites, ALREADY_EXISTS_MESSAGE) {
            Ok(outcome) => outcome,
            Err(kept) => {
                if !uses_secrets {
                    self.record_comparison(comparison);
                }
                // No export can rename that namespace, so it is no failure.
                let is_newer = kept.is_newer || !can_update;
                return Ok(ItemImportResult { is_newer, ..kept });
            }
        };
        if !self.dry_run {
            let mut recorder = BaseRecorder {
                base: Some(self.base).filter(|_| !uses_secrets),
                source: &mut clients.source,
            };
            match Box::pin(self.remote.write(
                &mut clients.target,
                &mut recorder,
                comparison,
                migration::sync::InstanceAuthor::Unknown,
            ))
            .await?
            {
                WriteOutcome::Done(_) => {}
                WriteOutcome::Outdated => {
                    return Ok(ItemImportResult::new(Outcome::Refused, CHANGED_CONCURRENTLY));
                }
                WriteOutcome::Failed(error)
                | WriteOutcome::Unconfirmed(error @ ClientError::Unreachable(_)) => {
                    return Err(error);
                }
                WriteOutcome::Unconfirmed(error) => {
                    let unconfirmed =
                        ItemImportResult::new(outcome, format!("the write is not confirmed: {error}"));
                    return Ok(ItemImportResult::new(
                        Outcome::Refused,
                        comparison.add_conflict_notes(SyncSide::Remote, unconfirmed).why,
                    ));
                }
            }
        }
        Ok(comparison.add_conflict_notes(SyncSide::Remote, ItemImportResult::new(outcome, note)))
    }

    /// Queues the updated base of an item that is not written.
    pub(super) fn record_comparison(&self, comparison: &Comparison) {
        if self.dry_run {
            return;
        }
        let decision = &comparison.decision;
        let base = if self.ignores_base {
            decision.is_in_sync().then(|| decision.base.clone())
        } else {
            comparison.changed_base()
        };
        self.base.store_later(&comparison.key, base);
    }

    /// Whether a beta version without a base was stopped in the target. This is assumed if the beta version was
    /// imported and its config has been synced with the target.
    async fn was_beta_stopped_in_target(
        &self,
        clients: &mut Clients,
        gray: &GrayVersionItem,
    ) -> Result<bool> {
        let name = &gray.config.name;
        let is_synced = self.base.has_synced(&SyncKey::Config(name.config_key()));
        if self.base.knows_gray_versions || self.ignores_base || !is_synced || gray.rule.kind != "beta" {
            return Ok(false);
        }
        Ok(newest_change(&mut clients.source, name.key(), true)
            .await?
            .is_some_and(|change| is_import_message(&change.message)))
    }

    /// Exports a gray version without comparing it, because the target's API does not list this type of gray version.
    async fn export_unlisted_gray_version(
        &self,
        target: &mut Client,
        gray: &GrayVersionItem,
    ) -> Result<ItemImportResult> {
        if gray.rule.kind != "tag" {
            return Err(ClientError::Refused(
                format!(
                    "the Nacos API does not support gray releases of type {}",
                    gray.rule.kind
                )
                .into(),
            ));
        }
        if !self.overwrites {
            let reason =
                "Nacos does not report whether this gray version already exists; use `--policy overwrite`";
            return Ok(ItemImportResult::new(Outcome::Kept, reason));
        }
        if !self.dry_run {
            let config = &gray.config;
            let tag = GrayReleaseTarget::Tag(&gray.rule.expression);
            target
                .publish_gray_version(config.name.key(), tag, &config.content, &config.attributes)
                .await?;
        }
        Ok(Outcome::Created.into())
    }

    async fn is_in_other_cluster(&self, target: &mut Client, instance: &Instance) -> Result<bool> {
        let listed = self
            .remote
            .instances(target, &instance.name.service_key())
            .await?;
        Ok(listed.keys().any(|endpoint| {
            address::same_host(&endpoint.ip, &instance.ip)
                && endpoint.port == instance.port
                && *endpoint.cluster != instance.cluster
        }))
    }

    async fn change_instance_cluster(
        &self,
        clients: &mut Clients,
        comparison: &Comparison,
        instance: &Instance,
    ) -> Result<ItemImportResult> {
        if !self.overwrites {
            return Ok(ItemImportResult::new(
                Outcome::Kept,
                "the instance has a different cluster in the target",
            ));
        }
        // Nacos 1 needs a deregistration first. Later versions replace the instance at the same address.
        if !self.dry_run && self.product == Product::Nacos1 {
            clients
                .target
                .deregister_persistent(
                    instance.name.key(),
                    Address {
                        ip: &instance.ip,
                        port: &instance.port.to_string(),
                    },
                )
                .await?;
        }
        let result = self.apply(clients, comparison, "", false).await?;
        Ok(ItemImportResult {
            outcome: result.outcome.max(Outcome::Changed),
            ..result
        })
    }

    async fn export_service(
        &self,
        clients: &mut Clients,
        key: &SyncKey,
        service: Service,
    ) -> Result<ItemImportResult> {
        let target_settings = clients.target.service_settings(service.name.key()).await?;
        // Nacos does not return the settings of clusters without instances. These settings cannot be compared, so they
        // are written even if the rest of the service is equal.
        let mut with_unlisted_clusters = service.clone();
        with_unlisted_clusters.clusters.retain(|name, _| {
            target_settings
                .as_ref()
                .is_none_or(|target_settings| !target_settings.cluster_names.contains(name))
        });
        let is_missing = target_settings.is_none();
        let remote = target_settings
            .filter(|target_settings| !target_settings.is_default())
            .map(|mut target_settings| {
                target_settings
                    .clusters
                    .extend(with_unlisted_clusters.clusters.clone());
                Item::Service(Service::new(
                    service.name.clone(),
                    service.ephemeral,
                    target_settings,
                ))
                .into()
            });
        let note = if is_missing && service.ephemeral && self.info.major_minor_version() >= (2, 0) {
            "Nacos deletes an empty service after one minute; export again once the service has an instance"
        } else {
            ""
        };
        // Nacos drops the settings of an empty service. That must not count as a deletion by a user.
        let has_expired = remote.is_none() && (is_missing || service.ephemeral);
        let comparison = self.decide(
            key,
            Sides {
                local: Some(Item::Service(service).into()),
                remote,
            },
            has_expired,
        );
        let result = self.apply(clients, &comparison, note, false).await?;
        if result.outcome == Outcome::Equal && !self.dry_run {
            remote_writes::write_cluster_settings(&mut clients.target, &with_unlisted_clusters).await?;
        }
        Ok(result)
    }
}
