//! Applies naming commands. Their rows are not kept in memory: a command reads earlier rows from the tables, or from
//! [`RowCache`] if the same range of log entries has written or read them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use raft::Index;
use storage::{StorageError, Table, Tables};

use super::{ApplyError, PendingChanges};
use crate::kinds::document::HEALTH_CHECKS_DEFAULT;
use crate::model::{Endpoint, Md5, ServiceKey};
use crate::naming::{
    ClusterMetadata, EnableIntent, Instance, InstanceOverride, OverridePatch, ReplicatedNamingValue,
    ServiceMetadata, ServiceRejection, StoredInstance,
};
use crate::state::command::NamingCommand;
use crate::state::digest::Digest;
use crate::state::event::Event;
use crate::state::outcome::Outcome;
use crate::state::row_codec::naming as rows;
use crate::state::{FEATURE_LEVEL_MIN, Feature, OVERRIDE_METADATA_BYTES_MAX, State};

/// Naming rows that the current range of log entries has written but not yet committed, or has read, so that each row
/// is looked up only once. `None` for rows that do not exist.
#[derive(Debug, Default)]
pub(super) struct RowCache(BTreeMap<(Table, Vec<u8>), Option<Bytes>>);

impl RowCache {
    fn get(&mut self, tables: &Tables, table: Table, key: Vec<u8>) -> Result<Option<Bytes>, StorageError> {
        Ok(match self.0.entry((table, key)) {
            Entry::Occupied(seen) => seen.get().clone(),
            Entry::Vacant(unseen) => {
                let row = tables.get(table, &unseen.key().1)?;
                unseen.insert(row).clone()
            }
        })
    }

    /// Row keys that begin with `prefix`, in order.
    pub(super) fn keys(
        &self,
        tables: &Tables,
        table: Table,
        prefix: &[u8],
    ) -> Result<Vec<Vec<u8>>, StorageError> {
        let mut keys = BTreeMap::new();
        for row in tables.scan(table, prefix) {
            keys.insert(row?.0.to_vec(), true);
        }
        let written = self.rows_with_prefix(table, prefix);
        keys.extend(written.map(|(key, row)| (key.to_vec(), row.is_some())));
        Ok(keys
            .into_iter()
            .filter_map(|(key, there)| there.then_some(key))
            .collect())
    }

    /// Returns whether any row key begins with `prefix`; stops at the first one.
    pub(super) fn has_key_with_prefix(
        &self,
        tables: &Tables,
        table: Table,
        prefix: &[u8],
    ) -> Result<bool, StorageError> {
        if self.rows_with_prefix(table, prefix).any(|(_, row)| row.is_some()) {
            return Ok(true);
        }
        for row in tables.scan(table, prefix) {
            let place = (table, row?.0.to_vec());
            // If the row key is cached, its deletion is pending: cached keys that still exist were handled above.
            if !self.0.contains_key(&place) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn rows_with_prefix<'a>(
        &'a self,
        table: Table,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = (&'a [u8], &'a Option<Bytes>)> {
        let from = Bound::Included((table, prefix.to_vec()));
        let behind = self.0.range((from, Bound::Unbounded));
        behind
            .take_while(move |((other, key), _)| *other == table && key.starts_with(prefix))
            .map(|((_, key), row)| (key.as_slice(), row))
    }
}

impl PendingChanges {
    /// Reads a row, including changes made by the log entries being applied.
    pub(super) fn read(&mut self, table: Table, key: Vec<u8>) -> Result<Option<Bytes>, StorageError> {
        self.naming.get(&self.tables, table, key)
    }

    /// Writes a row that is not kept in memory.
    pub(super) fn write(
        &mut self,
        table: Table,
        key: Vec<u8>,
        row: Option<Bytes>,
    ) -> Result<(), StorageError> {
        if let Some(before) = self.naming.get(&self.tables, table, key.clone())? {
            self.digest -= Digest::of_row(table, &key, &before);
        }
        match &row {
            Some(row) => {
                self.digest += Digest::of_row(table, &key, row);
                self.batch.put(table, &key, row);
            }
            None => self.batch.delete(table, &key),
        }
        self.naming.0.insert((table, key), row);
        Ok(())
    }

    pub(super) fn emit_naming_event(&mut self, change: ReplicatedNamingValue, index: Index) {
        self.done.events.push(Event::NamingChanged { change, index });
    }
}

impl State {
    pub(super) fn execute_naming_command(
        &self,
        pending: &mut PendingChanges,
        command: NamingCommand,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        match command {
            NamingCommand::InstancePut {
                service,
                endpoint,
                persistent,
            } => self.put_instance(pending, service, endpoint, persistent, index),
            NamingCommand::InstanceRemove { service, endpoint } => {
                self.remove_instance(pending, service, endpoint, index)
            }
            NamingCommand::Health(results) => self.set_health(pending, results, index),
            NamingCommand::SwitchPut {
                name,
                value,
                expected,
            } => self.put_switch(pending, name, value, expected, index),
            NamingCommand::ServiceCreate { service, settings } => {
                if self.has_instances(pending, &service)?
                    || self.read_service_settings(pending, &service)?.is_some()
                {
                    return Ok(Outcome::NamingRefused(ServiceRejection::Exists));
                }
                write_service(pending, service, settings, index)?;
                Ok(Outcome::NamingDone)
            }
            NamingCommand::ServicePut { service, settings } => {
                self.put_service(pending, service, settings, index)
            }
            NamingCommand::ServiceRemove(service) => {
                if self.has_instances(pending, &service)? {
                    return Ok(Outcome::NamingRefused(ServiceRejection::NotEmpty));
                }
                if self.read_service_settings(pending, &service)?.is_none() {
                    return Ok(Outcome::NamingRefused(ServiceRejection::Missing));
                }
                self.remove_service(pending, &service, index)?;
                Ok(Outcome::NamingDone)
            }
            NamingCommand::ClusterPut {
                service,
                cluster,
                settings,
                ephemeral,
            } => self.put_cluster(pending, service, cluster, settings, ephemeral, index),
            NamingCommand::OverridePut {
                service,
                endpoints,
                patch,
            } => self.put_overrides(pending, &service, endpoints, &patch, index),
            NamingCommand::Sweep { services, overrides } => {
                self.sweep_unused_settings(pending, services, overrides, index)
            }
        }
    }

    /// Called while the feature level is raised. The first node of a cluster does that before it accepts any write or
    /// member, so only a new cluster is at the lowest level and has no data. An older one gets no checks, because its
    /// nodes may be unable to reach running providers.
    pub(super) fn enable_health_checks_if_new(
        &self,
        pending: &mut PendingChanges,
        index: Index,
    ) -> Result<(), ApplyError> {
        let is_new = self.level == FEATURE_LEVEL_MIN
            && self.reader.config_count() == 0
            && self
                .reader
                .access_directory()
                .generated_signing_secret()
                .is_none()
            && !pending
                .naming
                .has_key_with_prefix(&self.tables, rows::INSTANCES, &[])?;
        if is_new {
            let _done = self.put_switch(pending, HEALTH_CHECKS_DEFAULT.into(), "true".into(), None, index)?;
        }
        Ok(())
    }

    fn put_switch(
        &self,
        pending: &mut PendingChanges,
        name: Box<str>,
        value: Box<str>,
        expected: Option<Md5>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let key = name.as_bytes();
        if let Some(expected) = expected {
            let row = pending.read(rows::SWITCHES, key.to_vec())?;
            let (_, stored) = rows::read_switch(key, row.unwrap_or_default())?;
            if Md5::of(stored.as_bytes()) != expected {
                return Ok(Outcome::CasMismatch);
            }
        }
        let is_removal = expected.is_some() && value.is_empty();
        pending.write(
            rows::SWITCHES,
            key.to_vec(),
            (!is_removal).then(|| rows::encode_switch(&value)),
        )?;
        let documents = pending
            .documents
            .get_or_insert_with(|| self.reader.documents().as_ref().clone());
        documents.set(&name, &value);
        pending
            .done
            .events
            .push(Event::NamingSwitched { name, value, index });
        Ok(Outcome::NamingDone)
    }

    fn put_instance(
        &self,
        pending: &mut PendingChanges,
        service: ServiceKey,
        endpoint: Endpoint,
        persistent: StoredInstance,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        // Settings outlive the ephemeral instances of a service. Only the proposer knows whether it still has any.
        if !Feature::ReusableServices.is_enabled_at_level(self.level)
            && let Some((settings, _)) = self.read_service_settings(pending, &service)?
            && settings.ephemeral
        {
            return Ok(Outcome::NamingRefused(ServiceRejection::WrongKind));
        }
        let before = self.read_persistent_instance(pending, &service, &endpoint)?;
        if before.as_ref() != Some(&persistent) {
            write_instance(pending, service, endpoint, Some(persistent), index)?;
        }
        Ok(Outcome::NamingDone)
    }

    fn remove_instance(
        &self,
        pending: &mut PendingChanges,
        service: ServiceKey,
        endpoint: Endpoint,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let there = self
            .read_persistent_instance(pending, &service, &endpoint)?
            .is_some();
        if there {
            write_instance(pending, service, endpoint, None, index)?;
        }
        Ok(Outcome::NamingChanged(there.into()))
    }

    fn set_health(
        &self,
        pending: &mut PendingChanges,
        results: Vec<(ServiceKey, Endpoint, bool)>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let mut changed = 0;
        for (service, endpoint, healthy) in results {
            let before = self.read_persistent_instance(pending, &service, &endpoint)?;
            let Some(before) = before.filter(|before| before.healthy != healthy) else {
                continue;
            };
            let persistent = StoredInstance { healthy, ..before };
            write_instance(pending, service, endpoint, Some(persistent), index)?;
            changed += 1;
        }
        Ok(Outcome::NamingChanged(changed))
    }

    fn put_service(
        &self,
        pending: &mut PendingChanges,
        service: ServiceKey,
        mut set: ServiceMetadata,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        if let Some((before, _)) = self.read_service_settings(pending, &service)? {
            set.ephemeral = before.ephemeral;
            set.awaits_instances |= before.awaits_instances;
        } else if set.ephemeral && self.has_instances(pending, &service)? {
            return Ok(Outcome::NamingRefused(ServiceRejection::WrongKind));
        }
        write_service(pending, service, set, index)?;
        Ok(Outcome::NamingDone)
    }

    fn put_cluster(
        &self,
        pending: &mut PendingChanges,
        service: ServiceKey,
        cluster: Arc<str>,
        value: ClusterMetadata,
        ephemeral: bool,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let settings = match self.read_service_settings(pending, &service)? {
            Some((settings, _)) => settings,
            None if ephemeral && self.has_instances(pending, &service)? => {
                return Ok(Outcome::NamingRefused(ServiceRejection::WrongKind));
            }
            None => ServiceMetadata {
                ephemeral,
                ..ServiceMetadata::default()
            },
        };
        // The service row records the index of the newest change to any part of the service. The cleanup of
        // unused settings compares this index and skips services that have changed.
        write_service(pending, service.clone(), settings, index)?;
        let key = rows::cluster_key(&service, &cluster);
        pending.write(rows::CLUSTERS, key, Some(rows::encode_cluster(&value)))?;
        let value = Some(value);
        pending.emit_naming_event(
            ReplicatedNamingValue::Cluster {
                service,
                cluster,
                value,
            },
            index,
        );
        Ok(Outcome::NamingDone)
    }

    /// Updates the overrides of all given instances, or of none if any update is rejected.
    pub(super) fn put_overrides(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoints: Vec<Endpoint>,
        patch: &OverridePatch,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let mut patched = Vec::with_capacity(endpoints.len());
        for endpoint in endpoints {
            let before = self.instance_override(pending, service, &endpoint)?;
            let before = before.map(|(set, _)| set).unwrap_or_default();
            let is_over = |now_ms| before.until_ms.is_some_and(|until_ms| until_ms <= now_ms);
            if patch.if_expired_by_ms.is_some_and(|now_ms| !is_over(now_ms)) {
                continue;
            }
            let after = self.patch_override(pending, service, &endpoint, &before, patch)?;
            if after.metadata_bytes() > OVERRIDE_METADATA_BYTES_MAX {
                return Ok(Outcome::NamingRefused(ServiceRejection::TooLarge));
            }
            patched.push((endpoint, after));
        }
        for (endpoint, set) in patched {
            let set = Some(set).filter(|set| *set != InstanceOverride::default());
            write_override(pending, service.clone(), endpoint, set, index)?;
        }
        Ok(Outcome::NamingDone)
    }

    /// Returns the override that results from a patch.
    fn patch_override(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
        before: &InstanceOverride,
        patch: &OverridePatch,
    ) -> Result<InstanceOverride, ApplyError> {
        let mut after = self.patch_enabled(pending, service, endpoint, before, patch)?;
        // An update that omits `enabled` also sets it, but is no decision about a later, disabled registration.
        let is_explicit = patch.enabled == Some(true) && patch.intent == EnableIntent::Explicit;
        let is_uniform = Feature::UniformMaintenance.is_enabled_at_level(self.level);
        // Outside a maintenance, bringing an instance online overrides its registration.
        let is_brought_online =
            is_uniform && patch.intent == EnableIntent::EndMaintenance && before.enabled != Some(false);
        let enables_persistent = !is_uniform
            && before.enabled == Some(true)
            && self
                .read_persistent_instance(pending, service, endpoint)?
                .is_some();
        let was_enabled = before.was_enabled || is_explicit || is_brought_online || enables_persistent;
        let is_relevant = after.enabled == Some(true) || after.outlives_instance();
        after.was_enabled =
            was_enabled && is_relevant && Feature::ReversibleMaintenance.is_enabled_at_level(self.level);
        Ok(after)
    }

    /// Applies a patch, and removes the `enabled` override if the instance is online without it.
    fn patch_enabled(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
        before: &InstanceOverride,
        patch: &OverridePatch,
    ) -> Result<InstanceOverride, ApplyError> {
        let is_reversible = Feature::ReversibleMaintenance.is_enabled_at_level(self.level);
        let mut after = before.with_patch(patch);
        let is_brought_online = before.enabled == Some(false) && after.enabled == Some(true);
        if !is_brought_online || !Feature::InstanceRelease.is_enabled_at_level(self.level) {
            return Ok(after);
        }
        let ends_maintenance =
            patch.intent == EnableIntent::EndMaintenance || patch.if_expired_by_ms.is_some();
        let needs_override = if is_reversible && ends_maintenance && before.outlives_instance() {
            before.was_enabled
        } else {
            let stored = self.read_persistent_instance(pending, service, endpoint)?;
            stored.is_some_and(|stored| !stored.instance.enabled)
        };
        // A mirrored instance can be disabled in the remote registry. Any other reverts to its registered state, so that
        // its application can disable it again.
        if !needs_override && !is_mirrored(pending, service, endpoint)? {
            after.enabled = None;
        }
        Ok(after)
    }

    /// Prepares for a sync that stores an enabled instance as disabled. During maintenance, that value is an echo of the
    /// maintenance itself, and must not outlast it.
    pub(super) fn enable_after_maintenance(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
        index: Index,
    ) -> Result<(), ApplyError> {
        if Feature::ReversibleMaintenance.is_enabled_at_level(self.level)
            && let Some((mut set, _)) = self.instance_override(pending, service, endpoint)?
            && set.outlives_instance()
            && let Some(stored) = self.read_persistent_instance(pending, service, endpoint)?
            && stored.instance.enabled
        {
            set.was_enabled = true;
            write_override(pending, service.clone(), endpoint.clone(), Some(set), index)?;
        }
        Ok(())
    }

    /// Whether an operator has set the override of an instance.
    pub(super) fn has_operator_override(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<bool, ApplyError> {
        let stored = self.instance_override(pending, service, endpoint)?;
        Ok(stored.is_some_and(|(set, _)| !set.is_inherited))
    }

    /// Sets [`InstanceOverride::is_inherited`], if the instance has an override.
    pub(super) fn mark_override_as_inherited(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
        index: Index,
    ) -> Result<(), ApplyError> {
        if let Some((mut set, _)) = self.instance_override(pending, service, endpoint)? {
            set.is_inherited = true;
            write_override(pending, service.clone(), endpoint.clone(), Some(set), index)?;
        }
        Ok(())
    }

    pub(super) fn remove_inherited_override(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
        index: Index,
    ) -> Result<(), ApplyError> {
        if self
            .instance_override(pending, service, endpoint)?
            .is_some_and(|(set, _)| set.is_inherited)
        {
            write_override(pending, service.clone(), endpoint.clone(), None, index)?;
        }
        Ok(())
    }

    fn sweep_unused_settings(
        &self,
        pending: &mut PendingChanges,
        services: Vec<(ServiceKey, Index)>,
        overrides: Vec<(ServiceKey, Endpoint, Index)>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let mut changed = 0;
        for (service, seen) in services {
            let settings = self.read_service_settings(pending, &service)?;
            let Some((mut set, _)) = settings.filter(|(_, changed)| *changed <= seen) else {
                continue;
            };
            if set.awaits_instances {
                // The service row gets a new log index, so that a retry of this command does not remove the service.
                set.awaits_instances = false;
                write_service(pending, service, set, index)?;
            } else if !self.has_instances(pending, &service)? {
                self.remove_service(pending, &service, index)?;
                changed += 1;
            }
        }
        for (service, endpoint, seen) in overrides {
            let untouched = self.instance_override(pending, &service, &endpoint)?;
            if untouched.is_some_and(|(_, changed)| changed <= seen) {
                write_override(pending, service, endpoint, None, index)?;
                changed += 1;
            }
        }
        Ok(Outcome::NamingChanged(changed))
    }

    /// Removes the settings of a service, its clusters and its instances.
    fn remove_service(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        index: Index,
    ) -> Result<(), ApplyError> {
        let parts = rows::service_key_prefix(service);
        for key in pending.naming.keys(&self.tables, rows::OVERRIDES, &parts)? {
            let (service, endpoint) = rows::read_override_key(&key)?;
            write_override(pending, service, endpoint, None, index)?;
        }
        for key in pending.naming.keys(&self.tables, rows::CLUSTERS, &parts)? {
            let (service, cluster) = rows::read_cluster_key(&key)?;
            let cluster = Arc::from(cluster);
            let value = None;
            pending.write(rows::CLUSTERS, key, None)?;
            pending.emit_naming_event(
                ReplicatedNamingValue::Cluster {
                    service,
                    cluster,
                    value,
                },
                index,
            );
        }
        pending.write(rows::SERVICES, service.as_bytes().to_vec(), None)?;
        let service = service.clone();
        let value = None;
        pending.emit_naming_event(ReplicatedNamingValue::Service { service, value }, index);
        Ok(())
    }

    fn has_instances(&self, pending: &PendingChanges, service: &ServiceKey) -> Result<bool, ApplyError> {
        let parts = rows::service_key_prefix(service);
        Ok(pending
            .naming
            .has_key_with_prefix(&self.tables, rows::INSTANCES, &parts)?)
    }

    pub(super) fn read_service_settings(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
    ) -> Result<Option<(ServiceMetadata, Index)>, ApplyError> {
        let key = service.as_bytes().to_vec();
        let row = pending.naming.get(&self.tables, rows::SERVICES, key)?;
        Ok(row.map(rows::read_service).transpose()?)
    }

    pub(super) fn read_persistent_instance(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<StoredInstance>, ApplyError> {
        let key = rows::endpoint_key(service, endpoint);
        let row = pending.naming.get(&self.tables, rows::INSTANCES, key)?;
        Ok(row.map(rows::read_instance).transpose()?)
    }

    /// A persistent instance with its override applied.
    pub(super) fn effective_instance(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<Arc<Instance>>, ApplyError> {
        let set = self
            .instance_override(pending, service, endpoint)?
            .map(|(set, _)| set)
            .unwrap_or_default();
        Ok(self
            .read_persistent_instance(pending, service, endpoint)?
            .map(|it| set.apply_to_instance(&it.instance)))
    }

    pub(super) fn instance_override(
        &self,
        pending: &mut PendingChanges,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<(InstanceOverride, Index)>, ApplyError> {
        let key = rows::endpoint_key(service, endpoint);
        let row = pending.naming.get(&self.tables, rows::OVERRIDES, key)?;
        Ok(row.map(rows::read_instance_override).transpose()?)
    }
}

fn write_service(
    pending: &mut PendingChanges,
    service: ServiceKey,
    value: ServiceMetadata,
    index: Index,
) -> Result<(), StorageError> {
    let key = service.as_bytes().to_vec();
    pending.write(rows::SERVICES, key, Some(rows::encode_service(&value, index)))?;
    let value = Some(value);
    pending.emit_naming_event(ReplicatedNamingValue::Service { service, value }, index);
    Ok(())
}

fn write_instance(
    pending: &mut PendingChanges,
    service: ServiceKey,
    endpoint: Endpoint,
    value: Option<StoredInstance>,
    index: Index,
) -> Result<(), StorageError> {
    let key = rows::endpoint_key(&service, &endpoint);
    pending.write(rows::INSTANCES, key, value.as_ref().map(rows::encode_instance))?;
    pending.emit_naming_event(
        ReplicatedNamingValue::Instance {
            service,
            endpoint,
            value,
        },
        index,
    );
    Ok(())
}

fn write_override(
    pending: &mut PendingChanges,
    service: ServiceKey,
    endpoint: Endpoint,
    value: Option<InstanceOverride>,
    index: Index,
) -> Result<(), StorageError> {
    let key = rows::endpoint_key(&service, &endpoint);
    let row = value
        .as_ref()
        .map(|value| rows::encode_instance_override(value, index));
    pending.write(rows::OVERRIDES, key, row)?;
    pending.emit_naming_event(
        ReplicatedNamingValue::Override {
            service,
            endpoint,
            value,
        },
        index,
    );
    Ok(())
}

/// Whether an instance is mirrored from a remote registry.
fn is_mirrored(
    pending: &mut PendingChanges,
    service: &ServiceKey,
    endpoint: &Endpoint,
) -> Result<bool, ApplyError> {
    let key = rows::endpoint_key(service, endpoint);
    Ok(pending
        .read(crate::kinds::tables::MIRRORED_INSTANCES, key)?
        .is_some())
}
