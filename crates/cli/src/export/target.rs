//! The third-party registry that an export writes to, one item at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::accounts::Accounts;
use super::instances::RegisteredInstances;
use super::remote_only::newest_change;
use crate::Failure;
use crate::last_synced::LastSyncedState;
use client::{
    Attributes, Client, ClientError, ClusterSettings, Condition, GrayReleaseTarget, NewConfig, ServerInfo,
    ServiceSettings,
};
use domain::ai::resource;
use domain::follow::LastSyncedMd5Pair;
use domain::model::Md5;
use migration::item::{
    Config, GrayVersionItem, Item, ItemName, Namespace, Service, is_import_message, namespace_or_empty,
};
use migration::last_synced::{Drift, sync_key_and_md5};
use migration::live_server::SourceProduct;
use migration::remote_writes;
use migration::report::{ItemImportResult, Outcome, Report};

pub(super) struct TargetRegistry {
    pub(super) client: Client,
    pub(super) kind: SourceProduct,
    pub(super) base: LastSyncedState,
    /// Client for the rnacos server, used to read its history.
    source_client: Client,
    server_info: ServerInfo,
    /// Whether the target supports prompts and skills.
    supports_ai_resources: bool,
    /// The namespaces by ID.
    namespaces: BTreeMap<String, client::Namespace>,
    accounts: Accounts,
    registered: RegisteredInstances,
    /// The most recent config that was missing in the target. The gray versions of a config are exported right after
    /// it.
    last_missing_config: Option<ItemName>,
}

/// Number of attempts to set the clusters of a service in Nacos 1.
const SET_CLUSTERS_ATTEMPTS_MAX: u32 = 5;
/// Time that Nacos 1 usually needs to apply a change to a service.
const SERVICE_APPLY_DELAY: Duration = Duration::from_millis(500);

const ALREADY_EXISTS_MESSAGE: &str =
    "a different version exists in the target; use --policy overwrite to replace it";

/// The local and remote MD5s from the last time that both sides were in sync.
type LastSyncedMd5s = Option<(Md5, Md5)>;

type WriteResult = Result<ItemImportResult, ClientError>;

fn rejected_result(reason: &str) -> WriteResult {
    Ok(ItemImportResult::new(Outcome::Refused, reason))
}

/// Decides the export outcome of an item that may exist in the target. `differs` is `None` if it does not exist.
pub(super) fn decide_export_outcome(
    differs: Option<bool>,
    overwrites: bool,
    what: &str,
) -> Result<Outcome, ItemImportResult> {
    match differs {
        None => Ok(Outcome::Created),
        Some(false) => Err(Outcome::Equal.into()),
        Some(true) if overwrites => Ok(Outcome::Changed),
        Some(true) => Err(ItemImportResult::new(Outcome::Kept, what)),
    }
}

impl TargetRegistry {
    pub(super) async fn open(
        mut client: Client,
        source_client: Client,
        kind: SourceProduct,
        base: LastSyncedState,
    ) -> Result<TargetRegistry, Failure> {
        let namespaces = client.namespaces_with_descriptions().await?;
        let named = namespaces
            .into_iter()
            .map(|it| (namespace_or_empty(&it.id).to_owned(), it));
        let (mut server_info, mut accounts) = (ServerInfo::default(), Accounts::default());
        if kind == SourceProduct::Nacos {
            server_info = client.server_info().await?;
            accounts = Accounts::read(&mut client, server_info.clone()).await;
        }
        let supports_ai_resources = kind == SourceProduct::Nacos
            && match client.resource_names(resource::Kind::Prompt, "").await {
                Ok(names) => names.is_some(),
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                // Assume that the target supports prompts and skills; the first write reports any error.
                Err(_) => true,
            };
        Ok(TargetRegistry {
            supports_ai_resources,
            namespaces: named.collect(),
            client,
            kind,
            base,
            source_client,
            server_info,
            accounts,
            registered: RegisteredInstances::default(),
            last_missing_config: None,
        })
    }

    /// Returns the reason why the registry cannot store this kind of item, if any.
    pub(super) fn unsupported_reason(&self, item: &Item) -> Option<&'static str> {
        match item {
            Item::User(it) if !self.accounts.has_user(&it.user) => Some(
                "the user does not exist in the target, and its API does not accept password hashes; create the \
                     user in the target",
            ),
            Item::Role(_) | Item::Permission(_) if self.kind == SourceProduct::RNacos => {
                Some("r-nacos supports only three built-in roles")
            }
            Item::Variant(_) if self.kind == SourceProduct::RNacos => {
                Some("r-nacos does not support gray releases")
            }
            Item::Resource(_) if self.kind == SourceProduct::RNacos => {
                Some(migration::r_nacos::PROMPTS_AND_SKILLS_UNSUPPORTED)
            }
            Item::Resource(_) if !self.supports_ai_resources => {
                Some("prompts and skills require Nacos 3.2 or later")
            }
            _ => None,
        }
    }

    /// Writes an item, unless this is a dry run. If no result is returned, [`TargetRegistry::report_delayed_results`]
    /// reports it later.
    pub(super) async fn export_item(
        &mut self,
        item: &Item,
        overwrites: bool,
        dry_run: bool,
    ) -> Result<Option<ItemImportResult>, Failure> {
        let base = sync_key_and_md5(item).and_then(|(about, _)| self.base.last_synced_md5s(&about));
        let done = match item {
            Item::Namespace(it) => self.export_namespace(it, base, overwrites, dry_run).await,
            Item::Config(it) => self.export_config(it, base, overwrites, dry_run).await,
            Item::Variant(it) => self.export_gray_version(it, overwrites, dry_run).await,
            Item::Service(it) => self.export_service(it, overwrites, dry_run).await,
            Item::Instance(it) => {
                let done = self
                    .registered
                    .register(
                        &mut self.client,
                        it,
                        |ours, theirs| self.base.changes_since_last_sync(base, ours, theirs),
                        overwrites,
                        dry_run,
                    )
                    .await;
                let Some(done) = done.transpose() else {
                    return Ok(None);
                };
                done
            }
            Item::Resource(it) => {
                match super::prompts_and_skills::export_version(&mut self.client, it, overwrites, dry_run)
                    .await
                {
                    // Permissions for the AI registry are granted separately from all others.
                    Err(ClientError::NotAllowed(reason)) => rejected_result(&reason),
                    done => done,
                }
            }
            Item::User(_) => Ok(Outcome::Equal.into()),
            Item::Role(it) => self.accounts.export_role(&mut self.client, it, dry_run).await,
            Item::Permission(it) => {
                self.accounts
                    .export_permission(&mut self.client, it, dry_run)
                    .await
            }
        };
        match done {
            Err(error @ (ClientError::Unreachable(_) | ClientError::NotAllowed(_))) => {
                Err(Failure::Failed(format!("{}: {error}", item.label())))
            }
            Err(error) => Ok(Some(ItemImportResult::new(Outcome::Refused, error.to_string()))),
            // If the target has lost all its data, its missing items must not count as intentional deletions. Otherwise
            // the export would skip them and report success.
            Ok(outcome) => Ok(Some(ItemImportResult {
                is_newer: outcome.is_newer && !self.base.is_remote_emptied,
                ..outcome
            })),
        }
    }

    /// Adds to the report the results of writes that the target registry shows only after a delay.
    pub(super) async fn report_delayed_results(&mut self, report: &mut Report) -> Result<(), Failure> {
        Ok(self
            .registered
            .report_results(&mut self.client, self.kind, report)
            .await?)
    }

    async fn export_namespace(
        &mut self,
        it: &Namespace,
        base: LastSyncedMd5s,
        overwrites: bool,
        dry_run: bool,
    ) -> WriteResult {
        let is_nacos = self.kind == SourceProduct::Nacos;
        let there = self.namespaces.get(&it.id);
        let exists = LastSyncedMd5Pair::NAMESPACE_EXISTS.local;
        if let Some(kept) =
            Drift::from_md5s(exists, there.map(|_| exists), base).result_if_skipped(overwrites)
        {
            return Ok(kept);
        }
        // r-nacos has no descriptions.
        let differs =
            there.map(|there| there.name != it.name || (is_nacos && there.description != it.description));
        let what = match there {
            Some(there) if there.name != it.name => {
                format!("the namespace is named {} in the target", there.name)
            }
            _ => "the namespace has a different description in the target".to_owned(),
        };
        let done = match decide_export_outcome(differs, overwrites && is_nacos, &what) {
            Ok(done) => done,
            Err(outcome) => return Ok(outcome),
        };
        let Namespace {
            id,
            name,
            description,
            ..
        } = it;
        match done {
            _ if dry_run => {}
            Outcome::Created => self.client.create_namespace(id, name, description).await?,
            _ => self.client.update_namespace(id, name, description).await?,
        }
        Ok(done.into())
    }

    async fn export_config(
        &mut self,
        it: &Config,
        base: LastSyncedMd5s,
        overwrites: bool,
        dry_run: bool,
    ) -> WriteResult {
        let key = it.name.key();
        let there = self.client.get_config(key).await?;
        self.last_missing_config = there.is_none().then(|| it.name.clone());
        let ours = Md5::of(it.content.as_bytes());
        let theirs = there
            .as_ref()
            .map(|there| remote_config_md5(there, [ours].into_iter().chain(base.map(|(_, theirs)| theirs))));
        let drift = self.base.changes_since_last_sync(base, ours, theirs);
        if let Some(kept) = drift.result_if_skipped(overwrites) {
            return Ok(kept);
        }
        let attributes = self.supported_attributes(&it.attributes);
        let lost = it.attributes.differing_attribute_names(&attributes);
        let differs = there
            .as_ref()
            .map(|there| !has_same_content(there, it) || self.has_different_attributes(there, &attributes));
        let done = match decide_export_outcome(differs, overwrites, ALREADY_EXISTS_MESSAGE) {
            Ok(done) => done,
            Err(outcome) => return Ok(drift.add_conflict_reason(outcome)),
        };
        if !dry_run {
            let condition = match &there {
                Some(there) => Condition::Md5(&there.md5),
                None => Condition::Absent,
            };
            let new = NewConfig {
                content: &it.content,
                attributes: &attributes,
                message: "from rnacos",
                condition,
            };
            self.client.publish(key, new).await?;
        }
        let reason = if lost.is_empty() {
            String::new()
        } else {
            format!("without {}", lost.join(", "))
        };
        Ok(drift.add_conflict_reason(ItemImportResult::new(done, reason)))
    }

    /// Returns the subset of the attributes that the registry can store.
    fn supported_attributes(&self, all: &Attributes) -> Attributes {
        match self.kind {
            SourceProduct::Nacos
                if all.kind == "toml"
                    && ((1, 0)..(2, 3)).contains(&self.server_info.major_minor_version()) =>
            {
                Attributes {
                    kind: "text".to_owned(),
                    ..all.clone()
                }
            }
            SourceProduct::Nacos => all.clone(),
            SourceProduct::RNacos => Attributes {
                kind: all.kind.clone(),
                description: all.description.clone(),
                encrypted_data_key: all.encrypted_data_key.clone(),
                ..Attributes::default()
            },
        }
    }

    /// Whether the config attributes differ, considering only those that the target registry returns.
    fn has_different_attributes(&self, there: &client::Config, wanted: &Attributes) -> bool {
        let sorted = |tags: &str| tags.split(',').map(str::to_owned).collect::<BTreeSet<_>>();
        let counts = |name: &&str| match *name {
            "key" => !there.is_decrypted,
            "tags" => sorted(&there.attributes.tags) != sorted(&wanted.tags),
            "use" | "effect" | "schema" => self.server_info.major_minor_version() < (3, 0),
            _ => true,
        };
        self.kind == SourceProduct::Nacos
            && wanted
                .differing_attribute_names(&there.attributes)
                .iter()
                .any(counts)
    }

    async fn export_gray_version(
        &mut self,
        it: &GrayVersionItem,
        overwrites: bool,
        dry_run: bool,
    ) -> WriteResult {
        let audience = match it.rule.kind.as_str() {
            "beta" => GrayReleaseTarget::Addresses(&it.rule.expression),
            "tag" => GrayReleaseTarget::Tag(&it.rule.expression),
            kind => {
                return rejected_result(&format!(
                    "the Nacos API does not support gray releases of type {kind}"
                ));
            }
        };
        let name = &it.config.name;
        let key = name.key();
        let there = self.client.list_gray_versions(key).await?;
        let there = there.iter().find(|there| there.name == it.variant);
        if there.is_none()
            && matches!(audience, GrayReleaseTarget::Tag(_))
            && !self.server_info.is_rnacos()
            && !overwrites
        {
            let reason =
                "Nacos does not report whether this gray version already exists; use `--policy overwrite`";
            return Ok(ItemImportResult::new(Outcome::Kept, reason));
        }
        if there.is_none()
            && matches!(audience, GrayReleaseTarget::Addresses(_))
            && self.last_missing_config.as_ref() != Some(name)
        {
            let newest = newest_change(&mut self.source_client, key, true).await?;
            if newest.is_some_and(|change| is_import_message(&change.message)) {
                let reason = "this gray release was imported and has since been stopped in the target; publish it again in \
                     this cluster to export it";
                return Ok(ItemImportResult::new(Outcome::Kept, reason));
            }
        }
        let differs = there.map(|there| {
            !has_same_content(&there.config, &it.config) || there.rule["expr"] != it.rule.expression.as_str()
        });
        let done = match decide_export_outcome(differs, overwrites, ALREADY_EXISTS_MESSAGE) {
            Ok(done) => done,
            Err(outcome) => return Ok(outcome),
        };
        if !dry_run {
            let Config {
                content, attributes, ..
            } = &it.config;
            self.client
                .publish_gray_version(key, audience, content, attributes)
                .await?;
        }
        Ok(ItemImportResult::new(done, ""))
    }

    async fn export_service(&mut self, it: &Service, overwrites: bool, dry_run: bool) -> WriteResult {
        let there = self.client.service_settings(it.name.key()).await?;
        // A service that exists only implicitly, through its instances, has no settings that could be overwritten.
        let set = there
            .as_ref()
            .filter(|there| !there.is_default() || has_same_service_settings(there, it));
        let differs = set.map(|there| !has_same_service_settings(there, it));
        let done = match decide_export_outcome(
            differs,
            overwrites,
            "the service has different settings in the target",
        ) {
            Ok(done) => done,
            Err(outcome) => {
                // Nacos does not return the settings of clusters without instances, so they may differ.
                let is_untold = |name| {
                    there
                        .as_ref()
                        .is_some_and(|there| !there.cluster_names.contains(name))
                };
                if outcome.outcome == Outcome::Equal && !dry_run && it.clusters.keys().any(is_untold) {
                    remote_writes::write_cluster_settings(&mut self.client, it).await?;
                }
                return Ok(outcome);
            }
        };
        if !dry_run {
            remote_writes::set_service(&mut self.client, it, there.is_none()).await?;
            let mut all = it.clone();
            for name in there.iter().flat_map(|there| there.clusters.keys()) {
                all.clusters.entry(name.clone()).or_default();
            }
            remote_writes::write_cluster_settings(&mut self.client, &all).await?;
            if self.server_info.major_minor_version().0 == 1
                && !all.clusters.is_empty()
                && !self.ensure_clusters_applied(&all).await?
            {
                return rejected_result("Nacos accepted the service settings but did not store them");
            }
        }
        let is_empty = there.is_none() && it.ephemeral && self.server_info.major_minor_version() >= (2, 0);
        let reason =
            "Nacos deletes an empty service after one minute; export again once the service has an instance";
        Ok(ItemImportResult::new(done, if is_empty { reason } else { "" }))
    }

    /// Nacos 1 applies a service update asynchronously, which can overwrite a subsequent cluster update. In that case
    /// the cluster is written again.
    async fn ensure_clusters_applied(&mut self, it: &Service) -> Result<bool, ClientError> {
        let mut wanted = it.clone();
        wanted
            .clusters
            .retain(|_, cluster| *cluster != ClusterSettings::default());
        for _ in 0..SET_CLUSTERS_ATTEMPTS_MAX {
            tokio::time::sleep(SERVICE_APPLY_DELAY).await;
            let there = self.client.service_settings(it.name.key()).await?;
            if there.is_some_and(|there| has_same_service_settings(&there, &wanted)) {
                return Ok(true);
            }
            remote_writes::write_cluster_settings(&mut self.client, it).await?;
        }
        Ok(false)
    }
}

/// Returns the MD5 of a remote config. An encrypted config has a plaintext MD5 and a ciphertext MD5; the one
/// in `known` is preferred.
pub(super) fn remote_config_md5(there: &client::Config, known: impl IntoIterator<Item = Md5>) -> Md5 {
    let plain = Md5::of(there.content.as_bytes());
    let mut known = known.into_iter();
    known.find(|md5| there.has_md5(&md5.to_string())).unwrap_or(plain)
}

/// Whether the remote config has the same content. A registry that decrypts configs returns plaintext, so the
/// ciphertext can only be compared by MD5.
fn has_same_content(there: &client::Config, it: &Config) -> bool {
    there.has_md5(&Md5::of(it.content.as_bytes()).to_string())
}

/// Whether the remote service has the same settings, as far as the registry returns them.
fn has_same_service_settings(there: &ServiceSettings, it: &Service) -> bool {
    let is_same = |name: &String| there.clusters.get(name) == it.clusters.get(name);
    there.protect_threshold.total_cmp(&it.protect_threshold).is_eq()
        && there.metadata == it.metadata
        && there.selector == it.selector
        && there.cluster_names.iter().all(is_same)
}
