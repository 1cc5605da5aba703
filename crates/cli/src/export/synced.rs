//! Exports the items that have a sync base, with the protocol of [`migration::sync`].

use std::time::Duration;

use super::base::{ExportBase, Recorder};
use super::remote_only::newest_change;
use client::{Address, Client, ClientError, GrayReleaseTarget, Product, Result, ServerInfo};
use domain::follow::{
    Field, Hold, IN_FLIGHT_MS, ItemWrite, KnownBases, MergeMode, MergeRules, Sides, SyncKey, SyncSide,
};
use domain::model::address;
use engine::clock;
use migration::item::{GrayVersionItem, Instance, Item, Service, is_import_message};
use migration::remote_writes;
use migration::report::{ItemImportResult, Outcome};
use migration::sync::{CHANGED_CONCURRENTLY, Comparison, RemoteRegistry, Snapshot, Written};

const ALREADY_EXISTS_MESSAGE: &str =
    "a different version exists in the target; use --policy overwrite to replace it";

/// The connections of one concurrent part of an export.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) source: Client,
    pub(super) target: Client,
}

/// One pass of an export over the synced items.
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
            Item::Service(it) => return self.export_service(clients, key, it).await,
            Item::Variant(it)
                if it.rule.kind != "beta" && (it.rule.kind != "tag" || self.product != Product::Own) =>
            {
                return self.export_unlisted_gray_version(&mut clients.target, &it).await;
            }
            item => item,
        };
        let item = self.compare(&mut clients.target, key, Some(item.into())).await?;
        let is_created = item.decision.writes.remote == Some(ItemWrite::Create);
        let mut lost = Vec::new();
        match item.items.local.as_ref().map(|it| &it.item) {
            Some(Item::Config(it)) => {
                lost = it
                    .attributes
                    .differing_attribute_names(&self.remote.storable(&it.attributes))
            }
            Some(Item::Variant(it))
                if is_created && item.stored.revision == 0 && self.was_stopped(clients, it).await? =>
            {
                let reason = "this gray release was imported and has since been stopped in the target; publish it again \
                    in this cluster to export it";
                return Ok(ItemImportResult::new(Outcome::Kept, reason));
            }
            Some(Item::Instance(it))
                if is_created && self.is_in_other_cluster(&mut clients.target, it).await? =>
            {
                return self.move_instance(clients, &item, it).await;
            }
            _ => {}
        }
        let note = if lost.is_empty() {
            String::new()
        } else {
            format!("without {}", lost.join(", "))
        };
        self.apply(clients, &item, &note, uses_secrets).await
    }

    /// Reads the target's version of an item, and compares it with `local`.
    pub(super) async fn compare(
        &self,
        target: &mut Client,
        key: &SyncKey,
        local: Option<Snapshot>,
    ) -> Result<Comparison> {
        let remote = self.remote.read(target, key).await.known()?;
        let item = self.decide(key, Sides { local, remote }, false);
        let Some(pending) = item
            .stored
            .pending
            .as_ref()
            .filter(|_| item.decision.hold == Some(Hold::InFlight))
        else {
            return Ok(item);
        };
        tokio::time::sleep(Duration::from_millis(
            IN_FLIGHT_MS.saturating_sub(clock::wall_ms().abs_diff(pending.at_ms)),
        ))
        .await;
        let remote = RemoteRegistry::new(self.product, &self.info)
            .read(target, key)
            .await
            .known()?;
        Ok(self.decide(key, Sides { remote, ..item.items }, false))
    }

    /// Compares two versions. With `is_target_unchanged`, the base is not used.
    pub(super) fn decide(
        &self,
        key: &SyncKey,
        mut items: Sides<Option<Snapshot>>,
        is_target_unchanged: bool,
    ) -> Comparison {
        let mut bases: KnownBases = self.base.items.get(key).cloned().unwrap_or_default();
        if let (
            Some(Snapshot {
                item: Item::Config(it),
                ..
            }),
            Some(remote),
        ) = (&items.local, &mut items.remote)
            && self.remote.storable(&it.attributes).kind != it.attributes.kind
        {
            remote.print.fields.remove(&Field::TYPE);
        }
        if is_target_unchanged || self.ignores_base {
            let target = items
                .remote
                .as_ref()
                .filter(|_| is_target_unchanged || items.local.is_some());
            bases = bases.ignored(target.map(|it| &it.print));
        }
        let rules = MergeRules {
            winner: SyncSide::Local,
            mode: MergeMode::OneWay,
            can_defer: self.base.is_complete,
            now_ms: clock::wall_ms(),
        };
        Comparison::new(key.clone(), items, &bases, rules)
    }

    /// Writes the target if the comparison and the policy say so. `note` is reported with a write.
    pub(super) async fn apply(
        &self,
        clients: &mut Clients,
        item: &Comparison,
        note: &str,
        uses_secrets: bool,
    ) -> Result<ItemImportResult> {
        // r-nacos cannot rename a namespace.
        let can_update = self.product != Product::RNacos || !matches!(item.key, SyncKey::Namespace(_));
        let overwrites = (self.overwrites && can_update) || item.items.local.is_none();
        let outcome = match item.outcome_for(SyncSide::Remote, overwrites, ALREADY_EXISTS_MESSAGE) {
            Ok(outcome) => outcome,
            Err(kept) => {
                if !uses_secrets {
                    self.record_comparison(item);
                }
                // If the target has lost all its data, the export must not skip its items and report success.
                return Ok(ItemImportResult {
                    is_newer: kept.is_newer && !self.base.is_remote_emptied,
                    ..kept
                });
            }
        };
        if !self.dry_run {
            let mut recorder = Recorder {
                base: Some(self.base).filter(|_| !uses_secrets),
                own: &mut clients.source,
            };
            match Box::pin(self.remote.write(&mut clients.target, &mut recorder, item, false)).await? {
                Written::Done(_) => {}
                Written::Outdated => {
                    return Ok(ItemImportResult::new(Outcome::Refused, CHANGED_CONCURRENTLY));
                }
                Written::Failed(error) | Written::Unconfirmed(error @ ClientError::Unreachable(_)) => {
                    return Err(error);
                }
                Written::Unconfirmed(error) => {
                    let unconfirmed =
                        ItemImportResult::new(outcome, format!("the write is not confirmed: {error}"));
                    return Ok(ItemImportResult::new(
                        Outcome::Refused,
                        item.annotate(SyncSide::Remote, unconfirmed).why,
                    ));
                }
            }
        }
        Ok(item.annotate(SyncSide::Remote, ItemImportResult::new(outcome, note)))
    }

    /// Records what a comparison has found, for an item that is not written.
    pub(super) fn record_comparison(&self, item: &Comparison) {
        match self.ignores_base {
            _ if self.dry_run => {}
            true => self.base.store_later(
                &item.key,
                item.decision.is_in_sync().then(|| item.decision.base.clone()),
            ),
            false => self.base.store_later(&item.key, item.changed_base()),
        }
    }

    /// For a beta version without a base: whether it was imported, and is missing from a config that the target had.
    async fn was_stopped(&self, clients: &mut Clients, it: &GrayVersionItem) -> Result<bool> {
        let name = &it.config.name;
        let is_synced = self
            .base
            .items
            .get(&SyncKey::Config(name.config_key()))
            .is_some_and(|it| it.own.synced.is_some());
        if self.base.knows_gray_versions || self.ignores_base || !is_synced || it.rule.kind != "beta" {
            return Ok(false);
        }
        Ok(newest_change(&mut clients.source, name.key(), true)
            .await?
            .is_some_and(|change| is_import_message(&change.message)))
    }

    /// Exports a gray version that the target does not list, so that it cannot be compared.
    async fn export_unlisted_gray_version(
        &self,
        target: &mut Client,
        it: &GrayVersionItem,
    ) -> Result<ItemImportResult> {
        if it.rule.kind != "tag" {
            return Err(ClientError::Refused(
                format!(
                    "the Nacos API does not support gray releases of type {}",
                    it.rule.kind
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
            let config = &it.config;
            let tag = GrayReleaseTarget::Tag(&it.rule.expression);
            target
                .publish_gray_version(config.name.key(), tag, &config.content, &config.attributes)
                .await?;
        }
        Ok(Outcome::Created.into())
    }

    async fn is_in_other_cluster(&self, target: &mut Client, it: &Instance) -> Result<bool> {
        let listed = self.remote.instances(target, &it.name.service_key()).await?;
        Ok(listed
            .keys()
            .any(|at| address::same_host(&at.ip, &it.ip) && at.port == it.port && *at.cluster != it.cluster))
    }

    async fn move_instance(
        &self,
        clients: &mut Clients,
        item: &Comparison,
        it: &Instance,
    ) -> Result<ItemImportResult> {
        if !self.overwrites {
            return Ok(ItemImportResult::new(
                Outcome::Kept,
                "the instance has a different cluster in the target",
            ));
        }
        // Later versions replace the instance at an address themselves.
        if !self.dry_run && self.product == Product::Nacos1 {
            clients
                .target
                .deregister_persistent(
                    it.name.key(),
                    Address {
                        ip: &it.ip,
                        port: &it.port.to_string(),
                    },
                )
                .await?;
        }
        let done = self.apply(clients, item, "", false).await?;
        Ok(ItemImportResult {
            outcome: done.outcome.max(Outcome::Changed),
            ..done
        })
    }

    async fn export_service(
        &self,
        clients: &mut Clients,
        key: &SyncKey,
        it: Service,
    ) -> Result<ItemImportResult> {
        let there = clients.target.service_settings(it.name.key()).await?;
        // Nacos does not return the settings of clusters without instances, so they may differ.
        let mut unlisted = it.clone();
        unlisted.clusters.retain(|name, _| {
            there
                .as_ref()
                .is_none_or(|there| !there.cluster_names.contains(name))
        });
        let is_missing = there.is_none();
        let remote = there.filter(|there| !there.is_default()).map(|mut there| {
            there.clusters.extend(unlisted.clusters.clone());
            Item::Service(Service::new(it.name.clone(), it.ephemeral, there)).into()
        });
        let note = if is_missing && it.ephemeral && self.info.major_minor_version() >= (2, 0) {
            "Nacos deletes an empty service after one minute; export again once the service has an instance"
        } else {
            ""
        };
        // Settings that expire in this way were not deleted by a user.
        let has_expired = remote.is_none() && (is_missing || it.ephemeral);
        let item = self.decide(
            key,
            Sides {
                local: Some(Item::Service(it).into()),
                remote,
            },
            has_expired,
        );
        let done = self.apply(clients, &item, note, false).await?;
        if done.outcome == Outcome::Equal && !self.dry_run {
            remote_writes::write_cluster_settings(&mut clients.target, &unlisted).await?;
        }
        Ok(done)
    }
}
