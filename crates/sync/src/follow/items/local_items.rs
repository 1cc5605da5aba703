//! Reads and writes synced items in this cluster.

use super::bases::guarded_caller;
use crate::follow::error::Result;
use crate::follow::loops::worker::{SyncDependencies, SyncWorker};
use crate::follow::{SyncKey, SyncSide};
use client::{Attributes, Client};
use domain::config::batch::BatchStepPrecondition;
use domain::config::{GrayRule, VersionSelector};
use domain::follow::{
    CONFLICT_MESSAGE_PREFIX, Field, Fingerprint, ItemWrite, SYNCED_CONFIG_MESSAGE_PREFIX, SyncGuard,
};
use domain::injected_bugs::{self, ServerBug};
use domain::model::reserved_names::CONFLICT_GRAY_NAME;
use domain::model::{self, ConfigKey, Md5};
use engine::error::Error;
use migration::item::{Config, GrayVersionItem, Instance, Item, Namespace, ReportedAttributes, Rule};
use migration::sync::{Comparison, Snapshot, item_name};
use rnacos_service::base::caller::Caller;
use rnacos_service::config::ConfigWrite;
use rnacos_service::naming::copy_target::CopyTarget;
use rnacos_service::release::{Origin, Release, ReleaseResult};

impl SyncDependencies {
    /// Reads the local version of an item. Returns `None` if it does not exist, and always for mirrors and service
    /// settings.
    pub(crate) fn local_item(&self, key: &SyncKey) -> Option<Snapshot> {
        let config = |content: &[u8], attributes: &model::Attributes| Config {
            name: item_name(key),
            content: String::from_utf8_lossy(content).into_owned(),
            attributes: attributes.into(),
            reported: ReportedAttributes::All,
            ..Config::default()
        };
        let item = match key {
            SyncKey::Config(key) => self
                .configs
                .state
                .get(key)
                .map(|entry| Item::Config(Box::new(config(&entry.content, &entry.attributes))))?,
            SyncKey::Gray(key, name) => {
                let gray = self.configs.state.gray_version(key, name)?;
                let GrayRule {
                    kind,
                    version,
                    expression,
                    priority,
                    ..
                } = &gray.rule;
                let rule = Rule {
                    kind: kind.as_str().to_owned(),
                    version: version.to_string(),
                    expression: expression.to_string(),
                    priority: *priority,
                };
                Item::Gray(Box::new(GrayVersionItem {
                    gray_name: name.to_string(),
                    rule,
                    config: config(&gray.content, &gray.attributes),
                }))
            }
            SyncKey::Persistent(service, endpoint) => {
                let instance = self
                    .registry
                    .discovery
                    .with_registry(|registry, _| registry.effective_persistent_instance(service, endpoint))?;
                Item::Instance(Instance {
                    name: item_name(key),
                    cluster: endpoint.cluster.to_string(),
                    ip: endpoint.ip.to_string(),
                    port: endpoint.port,
                    weight: instance.weight,
                    enabled: instance.enabled,
                    healthy: self
                        .registry
                        .instance(service, endpoint)
                        .is_ok_and(|view| view.healthy),
                    metadata: instance
                        .metadata
                        .iter()
                        .map(|(name, value)| (name.to_owned(), value.to_owned()))
                        .collect(),
                })
            }
            SyncKey::Namespace(id) => {
                let namespace = self.namespaces.get(id.as_public_str()).ok()?;
                Item::Namespace(Namespace {
                    id: id.to_string(),
                    name: namespace.name,
                    description: namespace.description,
                    is_implicit: false,
                })
            }
            SyncKey::Copy(..) | SyncKey::Service(_) => return None,
        };
        Some(item.into())
    }

    /// The fingerprint of [`SyncDependencies::local_item`], without copying any content.
    pub(in crate::follow) fn local_fingerprint(&self, key: &SyncKey) -> Option<Fingerprint> {
        match key {
            SyncKey::Config(key) => self
                .configs
                .state
                .get(key)
                .map(|entry| Fingerprint::of_config(entry.md5, &entry.attributes)),
            _ => self.local_item(key).map(|snapshot| snapshot.fingerprint),
        }
    }

    /// Saves remote content in the local history, by publishing it as a gray version that matches no client and
    /// removing it again.
    pub(in crate::follow) async fn save_overwritten(
        &self,
        config: Config,
        address: &str,
    ) -> engine::error::Result<()> {
        let key = config.name.config_key();
        let caller = Caller::registry_sync();
        let configs = &self.configs;
        let attributes = config.attributes.to_stored_attributes(key.data_id());
        let message = format!("{CONFLICT_MESSAGE_PREFIX}{address}");
        let version = unmatched_gray_version(CONFLICT_GRAY_NAME);
        let write = ConfigWrite {
            version: version.clone(),
            message: &message,
            ..ConfigWrite::new(&key, config.content.into(), &attributes)
        };
        let publication = configs.prepare_write(write, &caller)?.with_secrets(Vec::new());
        self.execute_release(&caller, publication.into()).await?;
        let removal = configs.removal_step(key, &version, &caller);
        self.execute_release(&caller, removal.into()).await.map(drop)
    }

    /// Executes config changes of the sync.
    pub(in crate::follow) fn execute_release(
        &self,
        caller: &Caller,
        release: Release,
    ) -> impl Future<Output = engine::error::Result<ReleaseResult>> {
        self.configs
            .releases
            .execute(caller, release.with_origin(Origin::Sync))
    }
}

/// A gray version that matches no client. It also selects a gray version to remove, because removal uses only the name.
fn unmatched_gray_version(name: &str) -> VersionSelector {
    VersionSelector::Gray {
        name: name.into(),
        rule: GrayRule {
            priority: 0,
            ..GrayRule::beta("nobody")
        },
    }
}

impl SyncWorker {
    /// Makes the local write that a comparison has decided on. Returns false if the item has changed since.
    pub(in crate::follow) async fn copy_to_local(
        &self,
        client: &mut Client,
        comparison: &mut Comparison,
    ) -> Result<bool> {
        let write = &comparison.decision.writes.local;
        let keeps_content =
            matches!(write, Some(ItemWrite::Update(fields)) if !fields.contains(&Field::CONTENT));
        if let Some(remote) = comparison
            .items
            .remote
            .as_mut()
            .filter(|_| !self.task.decrypts && !keeps_content)
        {
            remote.restore_ciphertext(client).await?;
        }
        let new_version = comparison.value_for(SyncSide::Local);
        if new_version.is_none() {
            self.delete_imported_gray_versions(client, &comparison.key)
                .await?;
        }
        let mut guard = comparison.guard(self.bases.registry().id, &new_version);
        if injected_bugs::is_enabled(if matches!(comparison.key, SyncKey::Config(_)) {
            ServerBug::ConfigWithoutBase
        } else {
            ServerBug::InstanceWithoutBase
        }) {
            guard.base = comparison.stored.clone();
        }
        self.write_local(client, new_version.map(|snapshot| snapshot.item), guard)
            .await
    }

    /// Writes an item in this cluster, or deletes it if `new_version` is `None`, and stores its base. Returns false if
    /// the item no longer matches `guard`.
    pub(in crate::follow) async fn write_local(
        &self,
        client: &mut Client,
        new_version: Option<Item>,
        guard: SyncGuard,
    ) -> Result<bool> {
        let key = guard.key.clone();
        let md5 = guard.expected.as_ref().map(|version| version.md5);
        let caller = guarded_caller(&Caller::registry_sync(), guard);
        let configs = &self.dependencies.configs;
        let registry = &self.dependencies.registry;
        let namespaces = &self.dependencies.namespaces;
        let result = match (key, new_version) {
            (SyncKey::Config(key), Some(Item::Config(config))) => {
                let release = self
                    .prepare_publish(client, &key, config.content, &config.attributes, md5)
                    .await?;
                self.dependencies
                    .execute_release(&caller, release)
                    .await
                    .map(drop)
            }
            (SyncKey::Config(key), _) => {
                let mut release = Release::default();
                release.remove(
                    configs.removal_step(key, &VersionSelector::Stable, &caller),
                    BatchStepPrecondition::Any,
                );
                self.dependencies
                    .execute_release(&caller, release)
                    .await
                    .map(drop)
            }
            (SyncKey::Gray(key, name), None) => {
                let removal = configs.removal_step(key, &unmatched_gray_version(&name), &caller);
                self.dependencies
                    .execute_release(&caller, removal.into())
                    .await
                    .map(drop)
            }
            (SyncKey::Persistent(service, endpoint), Some(Item::Instance(instance))) => {
                registry
                    .register_persistent(service, endpoint, instance.settings(), instance.healthy, &caller)
                    .await
            }
            (SyncKey::Persistent(service, endpoint), _) => {
                CopyTarget(registry)
                    .deregister_persistent(service, endpoint, &caller)
                    .await
            }
            (_, Some(Item::Namespace(namespace))) => {
                namespaces
                    .create(&namespace.id, &namespace.name, &namespace.description, &caller)
                    .await
            }
            (key, _) => Err(Error::Internal(format!("the sync cannot write {key}"))),
        };
        if let Err(Error::CasMismatch | Error::NamespaceTaken { .. }) = result {
            return Ok(false);
        }
        result?;
        Ok(true)
    }

    /// Prepares the publish of a remote config, on the condition that the local content has the MD5 `expected_md5`.
    /// With `None`, the config must not exist.
    pub(in crate::follow) async fn prepare_publish(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        content: String,
        attributes: &Attributes,
        expected_md5: Option<Md5>,
    ) -> Result<Release> {
        let secrets = self
            .copy_pinned_secrets(client, key, &attributes.secret_versions)
            .await?;
        let attributes = attributes.to_stored_attributes(key.data_id());
        let message = format!("{SYNCED_CONFIG_MESSAGE_PREFIX}{}", self.task.redacted_url());
        let write = ConfigWrite {
            expected: expected_md5.map_or(BatchStepPrecondition::Absent, BatchStepPrecondition::Content),
            message: &message,
            ..ConfigWrite::new(key, content.into(), &attributes)
        };
        let configs = &self.dependencies.configs;
        let publication = configs.prepare_write(write, &Caller::registry_sync())?;
        Ok(publication.with_secrets(secrets).into())
    }
}
