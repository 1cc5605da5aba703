//! Applies changes of sync bases, and the writes that are conditional on them.

use std::sync::Arc;

use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::follow::{
    ANY_REVISION, Fingerprint, ItemBase, ItemBases, KnownRegistry, RegistryId, SyncGuard, SyncKey,
    SyncRecord, SyncTask, diff_as_patches,
};
use crate::injected_bugs::{self, ServerBug};
use crate::model::{Endpoint, ServiceKey};
use crate::naming::{Instance, OverridePatch};
use crate::state::Feature;
use crate::state::outcome::Outcome;
use crate::state::row_codec::follow as rows;
use crate::state::{Author, Command, NamingCommand, State};

impl State {
    /// Executes a command and stores the new base, unless the item or its base has changed.
    pub(super) fn execute_sync_write(
        &mut self,
        pending: &mut PendingChanges,
        (guard, mut command): (SyncGuard, Command),
        author: Option<Author>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let bases = pending.item_bases(&guard.key)?;
        let revision = bases
            .iter()
            .find(|(id, _)| *id == guard.registry)
            .map_or(0, |(_, base)| base.revision);
        let is_changed = self.fingerprint(pending, &guard.key)? != guard.expected
            && !injected_bugs::is_enabled(ServerBug::SyncUnconditional);
        // Only a replica deletes gray versions along with a config.
        let has_grays = |key| {
            !self
                .current_config_versions(pending, key)
                .grays
                .as_slice()
                .is_empty()
        };
        let deletes_gray_version = matches!(&guard.key, SyncKey::Config(key) if has_grays(key))
            && guard.base.synced.is_none()
            && guard.registry != RegistryId::CURRENT_SYNC_TASK;
        if is_changed || deletes_gray_version || revision != guard.base.revision {
            return Ok(Outcome::CasMismatch);
        }
        let registered = match &mut command {
            Command::Naming(NamingCommand::InstancePut {
                service,
                endpoint,
                persistent,
            }) => {
                if !persistent.instance.enabled {
                    self.enable_after_maintenance(pending, service, endpoint, index)?;
                }
                let copied = Arc::clone(&persistent.instance);
                persistent.instance = self.without_labels(pending, service, endpoint, &copied)?;
                Some(copied)
            }
            // The sync has read back which values an operator has set remotely. They replace the inherited ones.
            Command::Naming(NamingCommand::OverridePut {
                service, endpoints, ..
            }) => {
                for endpoint in endpoints {
                    self.remove_inherited_override(pending, service, endpoint, index)?;
                }
                None
            }
            _ => None,
        };
        let outcome = self.execute_if_approved(pending, command, author, index)?;
        let has_succeeded = matches!(
            outcome,
            Outcome::Released(_) | Outcome::NamespaceDone | Outcome::NamingDone | Outcome::NamingChanged(_)
        );
        if !has_succeeded && !outcome.is_change_applied() {
            return Ok(outcome);
        }
        // An earlier override must not hide the copied values.
        if let (SyncKey::Persistent(service, endpoint), Some(wanted)) = (&guard.key, registered)
            && let Some(effective) = self.effective_instance(pending, service, endpoint)?
        {
            let is_inherited = Feature::InheritedOverrides.is_enabled_at_level(self.level)
                && !self.has_operator_override(pending, service, endpoint)?;
            let mut patches = diff_as_patches(&effective, &wanted);
            // A new instance is the registration of an application, which ends no maintenance. The next comparison
            // takes it offline in the remote registry.
            if guard.expected.is_none()
                && Feature::SyncedOverrides.is_enabled_at_level(self.level)
                && self
                    .instance_override(pending, service, endpoint)?
                    .is_some_and(|(set, _)| set.outlives_instance())
            {
                patches.iter_mut().for_each(|patch| patch.enabled = None);
            }
            // Remote lists do not show whether an operator or the application drained an instance. Store an override,
            // so that the instance stays drained when its application registers in this cluster, until the sync has
            // asked the remote registry.
            let is_replica = guard.registry == RegistryId::CURRENT_SYNC_TASK;
            let has_no_weight = wanted.weight == 0.0;
            let is_drained = has_no_weight || !wanted.enabled;
            if is_drained && !is_replica && Feature::SyncSafeguards.is_enabled_at_level(self.level) {
                patches.push(OverridePatch {
                    enabled: (!wanted.enabled).then_some(false),
                    weight: has_no_weight.then_some(wanted.weight),
                    ..OverridePatch::default()
                });
            }
            for patch in patches {
                let patched = self.put_overrides(pending, service, vec![endpoint.clone()], &patch, index)?;
                if patched != Outcome::NamingDone {
                    return Ok(patched);
                }
            }
            if is_inherited {
                self.mark_override_as_inherited(pending, service, endpoint, index)?;
            }
        }
        pending.put_base(guard.registry, &guard.key, Some(guard.base), index)?;
        Ok(outcome)
    }

    /// Removes the metadata that an operator has added in this cluster from a copied instance. As a part of the
    /// registration, it would remain after the operator removes it.
    fn without_labels(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
        copied: &Arc<Instance>,
    ) -> Result<Arc<Instance>, ApplyError> {
        let overrides = self.instance_override(pending, service, endpoint)?;
        let is_enabled = Feature::SyncedOverrides.is_enabled_at_level(self.level);
        let Some((overrides, _)) = overrides.filter(|(set, _)| is_enabled && !set.is_inherited) else {
            return Ok(Arc::clone(copied));
        };

        let stored = self.read_persistent_instance(pending, service, endpoint)?;
        let registered = stored.map(|stored| stored.instance).unwrap_or_default();
        let is_label = |name, value| {
            overrides.metadata.get(name) == Some(value) && registered.metadata.get(name).is_none()
        };
        let metadata = copied
            .metadata
            .iter()
            .filter(|(name, value)| !is_label(*name, *value));
        Ok(Arc::new(Instance {
            metadata: metadata.collect(),
            ..Instance::clone(copied)
        }))
    }

    /// Sets `is_registered` in the bases of an instance that a client registers. This changes their revision, so a
    /// concurrent deletion by the sync is rejected.
    pub(super) fn record_registration(
        &self,
        pending: &mut PendingChanges,
        command: &NamingCommand,
        index: Index,
    ) -> Result<(), ApplyError> {
        let NamingCommand::InstancePut {
            service, endpoint, ..
        } = command
        else {
            return Ok(());
        };
        if !Feature::SyncSafeguards.is_enabled_at_level(self.level)
            || injected_bugs::is_enabled(ServerBug::RegistrationIgnored)
        {
            return Ok(());
        }
        let key = SyncKey::Persistent(service.clone(), endpoint.clone());
        for (registry, base) in pending.item_bases(&key)? {
            if !base.is_tombstone() {
                let marked = ItemBase {
                    is_registered: true,
                    held_deletion: None,
                    undecided: None,
                    ..base
                };
                pending.put_base(registry, &key, Some(marked), index)?;
            }
        }
        Ok(())
    }

    pub(super) fn put_bases(
        &self,
        pending: &mut PendingChanges,
        registry: RegistryId,
        updates: Vec<(SyncKey, Option<ItemBase>)>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let mut skipped = 0;
        for (key, base) in updates {
            // Revision 0 means that no base exists, which is also true if a sync has copied and deleted the item since
            // an export read it. So check that the item still exists.
            let is_first_copy = base.as_ref().is_some_and(|base| {
                base.revision == 0 && base.pending.as_ref().is_some_and(|write| write.after.is_some())
            });
            let is_deleted = is_first_copy
                && matches!(key, SyncKey::Config(_) | SyncKey::Persistent(..))
                && self.fingerprint(pending, &key)?.is_none();
            skipped += u32::from(is_deleted || !pending.put_base(registry, &key, base, index)?);
        }
        Ok(Outcome::BasesStored {
            revision: index.0,
            skipped,
        })
    }

    fn fingerprint(
        &self,
        pending: &mut PendingChanges,
        key: &SyncKey,
    ) -> Result<Option<Fingerprint>, ApplyError> {
        Ok(match key {
            SyncKey::Config(key) => self
                .current_config_versions(pending, key)
                .stable
                .map(|config| Fingerprint::of_config(config.md5, &config.attributes)),
            SyncKey::Gray(key, name) => {
                let grays = self.current_config_versions(pending, key).grays;
                grays.by_name(name).map(|gray| {
                    Fingerprint::of_gray_version(gray.md5, &gray.rule.expression, gray.rule.priority)
                })
            }
            SyncKey::Persistent(service, endpoint) | SyncKey::Copy(service, endpoint) => self
                .effective_instance(pending, service, endpoint)?
                .map(|instance| Fingerprint::of_instance(&instance)),
            SyncKey::Namespace(id) => {
                let stored = self.reader.current_namespaces();
                let namespaces = pending.namespaces.as_ref().unwrap_or(&stored);
                namespaces
                    .get(id)
                    .map(|namespace| Fingerprint::of_namespace(&namespace.name, &namespace.description))
            }
            SyncKey::Service(service) => self
                .read_service_settings(pending, service)?
                .map(|(_, changed)| Fingerprint::of_revision(changed.0)),
        })
    }
}

impl PendingChanges {
    fn item_bases(&mut self, key: &SyncKey) -> Result<ItemBases, ApplyError> {
        Ok(rows::read_item_bases(
            self.read(rows::SYNC_BASES, rows::sync_record_key(key))?
                .unwrap_or_default(),
        )?)
    }

    pub(super) fn edit_registries<T>(
        &mut self,
        edit: impl FnOnce(&mut Vec<KnownRegistry>) -> T,
    ) -> Result<T, ApplyError> {
        let row = self.read(rows::SYNC_BASES, rows::REGISTRIES_KEY.to_vec())?;
        let mut registries = rows::read_registries(row.unwrap_or_default())?;
        let result = edit(&mut registries);
        self.write(
            rows::SYNC_BASES,
            rows::REGISTRIES_KEY.to_vec(),
            rows::encode_registries(&registries),
        )?;
        Ok(result)
    }

    pub(super) fn put_registry(
        &mut self,
        mut registry: KnownRegistry,
        index: Index,
    ) -> Result<(), ApplyError> {
        self.edit_registries(|registries| {
            registries.retain(|known| !registry.aliases.contains(&known.id));
            registry.used_at = index.0;
            match registries.iter_mut().find(|known| known.id == registry.id) {
                Some(old) => {
                    *old = KnownRegistry {
                        dropped_at: old.dropped_at,
                        ..registry
                    }
                }
                None => registries.push(registry),
            }
        })
    }

    /// Replaces or removes a base. Returns false if it no longer has the expected revision.
    fn put_base(
        &mut self,
        registry: RegistryId,
        key: &SyncKey,
        new_base: Option<ItemBase>,
        index: Index,
    ) -> Result<bool, ApplyError> {
        let mut bases = self.item_bases(key)?;
        let old_base = bases
            .extract_if(.., |(id, _)| *id == registry)
            .last()
            .unwrap_or_default()
            .1;
        if let Some(mut new_base) = new_base {
            // Accept an identical update, because the CLI retries when a response is lost.
            let is_repeated = || {
                old_base
                    == ItemBase {
                        revision: old_base.revision,
                        synced_at: old_base.synced_at,
                        ..new_base.clone()
                    }
            };
            if ![old_base.revision, ANY_REVISION].contains(&new_base.revision) && !is_repeated() {
                return Ok(false);
            }
            new_base.revision = index.0;
            new_base.synced_at = if new_base.synced_at == 0 {
                index.0
            } else {
                new_base.synced_at
            };
            bases.push((registry, new_base));
        }
        // Tombstones are needed only to show that another registry's base is outdated, so drop them when no other base
        // remains. Namespaces and gray versions keep theirs, to distinguish deleted items from those never synced.
        if bases.iter().all(|(_, base)| base.is_tombstone())
            && !matches!(key, SyncKey::Namespace(_) | SyncKey::Gray(..))
        {
            for (id, _) in bases.drain(..) {
                self.edit_registries(|registries| {
                    registries
                        .iter_mut()
                        .filter(|known| known.id == id)
                        .for_each(|known| known.dropped_at = index.0)
                })?;
            }
        }
        self.write(
            rows::SYNC_BASES,
            rows::sync_record_key(key),
            rows::encode_item_bases(&bases),
        )?;
        Ok(true)
    }

    /// Converts the bases of feature level 5, when the cluster reaches level 6.
    pub(super) fn carry_over_bases(&mut self, index: Index) -> Result<(), ApplyError> {
        let task = self
            .read(rows::SYNC_TASK, rows::sync_task_key())?
            .map(rows::read_sync_task)
            .transpose()?
            .map(|(task, _)| task);
        if let Some(task) = task.as_ref().filter(|task| !task.is_read_only) {
            let id = task.registry_id();
            let address = task.redacted_url();
            self.put_registry(
                KnownRegistry {
                    id,
                    address,
                    is_carried_over: true,
                    ..KnownRegistry::default()
                },
                index,
            )?;
        }
        let mut records = Vec::new();
        for row_key in self.naming.keys(&self.tables, rows::SYNC_RECORDS, &[])? {
            let key = rows::read_sync_record_key(&row_key)?;
            if !matches!(key, SyncKey::Copy(..)) {
                let record = self
                    .read(rows::SYNC_RECORDS, row_key.clone())?
                    .map(rows::read_sync_record)
                    .transpose()?;
                self.write(rows::SYNC_RECORDS, row_key, None)?;
                records.push((key, record));
            }
        }
        self.put_level_5_bases(task.as_ref(), records, index)
    }

    /// Stores records of feature level 5 as bases. Some may have been proposed just before the level was raised.
    pub(super) fn put_level_5_bases(
        &mut self,
        task: Option<&SyncTask>,
        records: Vec<(SyncKey, Option<SyncRecord>)>,
        index: Index,
    ) -> Result<(), ApplyError> {
        let current = task.map(SyncTask::base_id).unwrap_or_default();
        let mut ids = std::collections::BTreeSet::new();
        for (key, record) in records {
            let foreign =
                record.filter(|record| task.is_none_or(|task| !task.owns_sync_record(&key, *record)));
            let id = foreign.map_or(current, SyncRecord::registry);
            self.put_base(
                id,
                &key,
                record.map(|record| ItemBase {
                    revision: ANY_REVISION,
                    ..record.into()
                }),
                index,
            )?;
            ids.insert(id);
        }
        for id in ids.into_iter().filter(|id| *id != RegistryId::CURRENT_SYNC_TASK) {
            if !self
                .edit_registries(|registries| registries.iter().any(|registry| registry.has_address(id)))?
            {
                self.put_registry(
                    KnownRegistry {
                        id,
                        is_carried_over: true,
                        ..KnownRegistry::default()
                    },
                    index,
                )?;
            }
        }
        Ok(())
    }
}
