//! Applies changes of sync bases, and the writes that are conditional on them.

use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::follow::{
    ANY_REVISION, Fingerprint, ItemBase, ItemBases, KnownRegistry, RegistryId, SyncGuard, SyncKey,
    SyncRecord, SyncTask, diff_as_patches,
};
use crate::naming::OverridePatch;
use crate::seeded::{self, Bug};
use crate::state::Feature;
use crate::state::outcome::Outcome;
use crate::state::row_codec::follow as rows;
use crate::state::{Author, Command, NamingCommand, State};

impl State {
    /// Executes a command and stores the new base, unless the item or its base has changed.
    pub(super) fn execute_sync_write(
        &mut self,
        pending: &mut PendingChanges,
        (guard, command): (SyncGuard, Command),
        author: Option<Author>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let bases = pending.item_bases(&guard.key)?;
        let revision = bases
            .iter()
            .find(|(id, _)| *id == guard.registry)
            .map_or(0, |(_, base)| base.revision);
        let is_changed = self.fingerprint(pending, &guard.key)? != guard.expected
            && !seeded::is_enabled(Bug::SyncUnconditional);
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
        let registered = match &command {
            Command::Naming(NamingCommand::InstancePut { persistent, .. }) => {
                Some(persistent.instance.clone())
            }
            _ => None,
        };
        let outcome = self.execute_if_approved(pending, command, author, index)?;
        let is_done = matches!(
            outcome,
            Outcome::Released(_) | Outcome::NamespaceDone | Outcome::NamingDone | Outcome::NamingChanged(_)
        );
        if !is_done && !outcome.is_change_applied() {
            return Ok(outcome);
        }
        // An earlier override must not hide the copied values.
        if let (SyncKey::Persistent(service, at), Some(wanted)) = (&guard.key, registered)
            && let Some(shown) = self.effective_instance(pending, service, at)?
        {
            let mut patches = diff_as_patches(&shown, &wanted);
            // Lists do not show who drained an instance. An override keeps it drained when its application moves here.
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
                let patched = self.put_overrides(pending, service, vec![at.clone()], &patch, index)?;
                if patched != Outcome::NamingDone {
                    return Ok(patched);
                }
            }
        }
        pending.put_base(guard.registry, &guard.key, Some(guard.base), index)?;
        Ok(outcome)
    }

    /// Marks the bases of an instance that a client registers. Their new revision cancels any deletion that is in progress.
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
            || seeded::is_enabled(Bug::RegistrationIgnored)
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
            // Revision 0 also matches an item that a sync has copied and deleted since an export read it.
            let is_first_copy = base.as_ref().is_some_and(|it| {
                it.revision == 0 && it.pending.as_ref().is_some_and(|write| write.after.is_some())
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
                .formal
                .map(|it| Fingerprint::of_config(it.md5, &it.attributes)),
            SyncKey::Gray(key, name) => {
                let all = self.current_config_versions(pending, key).grays;
                all.by_name(name)
                    .map(|it| Fingerprint::of_gray_version(it.md5, &it.rule.expression, it.rule.priority))
            }
            SyncKey::Persistent(service, at) | SyncKey::Copy(service, at) => self
                .effective_instance(pending, service, at)?
                .map(|it| Fingerprint::of_instance(&it)),
            SyncKey::Namespace(id) => {
                let stored = self.reader.current_namespaces();
                let all = pending.namespaces.as_ref().unwrap_or(&stored);
                all.get(id)
                    .map(|it| Fingerprint::of_namespace(&it.name, &it.description))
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
        let mut all = rows::read_registries(row.unwrap_or_default())?;
        let result = edit(&mut all);
        self.write(
            rows::SYNC_BASES,
            rows::REGISTRIES_KEY.to_vec(),
            rows::encode_registries(&all),
        )?;
        Ok(result)
    }

    pub(super) fn put_registry(&mut self, mut new: KnownRegistry, index: Index) -> Result<(), ApplyError> {
        self.edit_registries(|all| {
            all.retain(|it| !new.aliases.contains(&it.id));
            new.used_at = index.0;
            match all.iter_mut().find(|it| it.id == new.id) {
                Some(old) => {
                    *old = KnownRegistry {
                        dropped_at: old.dropped_at,
                        ..new
                    }
                }
                None => all.push(new),
            }
        })
    }

    /// Replaces or removes a base. Returns false if it no longer has the expected revision.
    fn put_base(
        &mut self,
        registry: RegistryId,
        key: &SyncKey,
        new: Option<ItemBase>,
        index: Index,
    ) -> Result<bool, ApplyError> {
        let mut all = self.item_bases(key)?;
        let old = all
            .extract_if(.., |(id, _)| *id == registry)
            .last()
            .unwrap_or_default()
            .1;
        if let Some(mut new) = new {
            // A command repeats an update whose response was lost.
            let is_repeated = || {
                old == ItemBase {
                    revision: old.revision,
                    synced_at: old.synced_at,
                    ..new.clone()
                }
            };
            if ![old.revision, ANY_REVISION].contains(&new.revision) && !is_repeated() {
                return Ok(false);
            }
            new.revision = index.0;
            new.synced_at = if new.synced_at == 0 {
                index.0
            } else {
                new.synced_at
            };
            all.push((registry, new));
        }
        // A tombstone shows that the record of another registry is older. For a namespace or a gray version, it also
        // turns off the rules for items that were never synced.
        if all.iter().all(|(_, base)| base.is_tombstone())
            && !matches!(key, SyncKey::Namespace(_) | SyncKey::Gray(..))
        {
            for (id, _) in all.drain(..) {
                self.edit_registries(|known| {
                    known
                        .iter_mut()
                        .filter(|it| it.id == id)
                        .for_each(|it| it.dropped_at = index.0)
                })?;
            }
        }
        self.write(
            rows::SYNC_BASES,
            rows::sync_record_key(key),
            rows::encode_item_bases(&all),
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
                record.map(|it| ItemBase {
                    revision: ANY_REVISION,
                    ..it.into()
                }),
                index,
            )?;
            ids.insert(id);
        }
        for id in ids.into_iter().filter(|id| *id != RegistryId::CURRENT_SYNC_TASK) {
            if !self.edit_registries(|all| all.iter().any(|it| it.has_address(id)))? {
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
