//! Reads the replicated naming data from the tables. The registry on each node caches this data and is faster, but may
//! lag behind. So callers that are about to make a change read from the tables instead.

use std::sync::Arc;

use raft::Index;

use super::{ReadError, Reader};
use crate::model::{Endpoint, ServiceKey};
use crate::naming::{InstanceOverride, ReplicatedNamingValue, ServiceMetadata, StoredInstance};
use crate::state::row_codec::{follow, naming as rows};

/// An instance override, with the log index and expiry time that the leader needs to clean it up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverrideInfo {
    /// The service of the instance.
    pub service: ServiceKey,
    /// The address of the instance.
    pub endpoint: Endpoint,
    /// Log index of the newest change.
    pub changed: Index,
    /// Time at which the instance comes back online, as Unix time in milliseconds.
    pub until_ms: Option<i64>,
    /// See [`InstanceOverride::is_maintenance`].
    pub is_maintenance: bool,
}

impl OverrideInfo {
    /// See [`InstanceOverride::outlives_instance`].
    pub fn outlives_instance(&self) -> bool {
        self.is_maintenance || self.until_ms.is_some()
    }
}

impl Reader {
    /// The settings of a service, and the log index of the newest change to the service or its clusters.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn naming_service(
        &self,
        service: &ServiceKey,
    ) -> Result<Option<(ServiceMetadata, Index)>, ReadError> {
        let row = self.tables.get(rows::SERVICES, service.as_bytes())?;
        self.check_not_reloading(row.map(rows::read_service).transpose()?)
    }

    /// A persistent instance.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn naming_instance(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<StoredInstance>, ReadError> {
        let key = rows::endpoint_key(service, endpoint);
        let row = self.tables.get(rows::INSTANCES, &key)?;
        self.check_not_reloading(row.map(rows::read_instance).transpose()?)
    }

    /// The override of an instance, and the log index of its newest change.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn naming_override(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<(InstanceOverride, Index)>, ReadError> {
        let key = rows::endpoint_key(service, endpoint);
        let row = self.tables.get(rows::OVERRIDES, &key)?;
        self.check_not_reloading(row.map(rows::read_instance_override).transpose()?)
    }

    /// Calls `found` for all replicated naming data in a consistent view, and returns the log index of that view. To
    /// load a registry without gaps: start buffering change events, apply all values from this method, then apply the
    /// buffered events with an index above the returned one.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may have been called for some items before.
    pub fn for_each_naming_item(
        &self,
        mut found: impl FnMut(ReplicatedNamingValue),
    ) -> Result<Index, ReadError> {
        let tables = self.tables()?;
        for row in tables.scan(rows::SERVICES, &[]) {
            let (key, row) = row?;
            let (set, _) = rows::read_service(row)?;
            found(ReplicatedNamingValue::Service {
                service: rows::read_service_key(&key)?,
                value: Some(set),
            });
        }
        for row in tables.scan(rows::CLUSTERS, &[]) {
            let (key, row) = row?;
            let (service, cluster) = rows::read_cluster_key(&key)?;
            found(ReplicatedNamingValue::Cluster {
                service,
                cluster: Arc::from(cluster),
                value: Some(rows::read_cluster(row)?),
            });
        }
        // Overrides come before the instances, so that an instance never appears without its override.
        for row in tables.scan(rows::OVERRIDES, &[]) {
            let (key, row) = row?;
            let (service, endpoint) = rows::read_override_key(&key)?;
            let (set, _) = rows::read_instance_override(row)?;
            found(ReplicatedNamingValue::Override {
                service,
                endpoint,
                value: Some(set),
            });
        }
        for row in tables.scan(rows::INSTANCES, &[]) {
            let (key, row) = row?;
            let (service, endpoint) = rows::read_instance_key(&key)?;
            found(ReplicatedNamingValue::Instance {
                service,
                endpoint,
                value: Some(rows::read_instance(row)?),
            });
        }
        for row in tables.scan(follow::MIRRORED_INSTANCES, &[]) {
            let (key, row) = row?;
            let (service, endpoint) = rows::read_instance_key(&key)?;
            found(ReplicatedNamingValue::Copy {
                service,
                endpoint,
                value: Some(rows::read_instance(row)?),
            });
        }
        self.check_not_reloading(tables.applied_position().id.index)
    }

    /// Names and values of the naming switches that were set for all nodes.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn naming_switches(&self) -> Result<Vec<rows::NamingSwitch>, ReadError> {
        let mut found = Vec::new();
        for row in self.tables()?.scan(rows::SWITCHES, &[]) {
            let (key, row) = row?;
            found.push(rows::read_switch(&key, row)?);
        }
        self.check_not_reloading(found)
    }

    /// Returns the services that have settings. Each comes with the log index of its latest change, and a flag that is
    /// set if it was imported and has had no instance yet.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn naming_services(&self) -> Result<Vec<(ServiceKey, Index, bool)>, ReadError> {
        let mut found = Vec::new();
        for row in self.tables()?.scan(rows::SERVICES, &[]) {
            let (key, row) = row?;
            let (set, changed) = rows::read_service(row)?;
            found.push((rows::read_service_key(&key)?, changed, set.awaits_instances));
        }
        self.check_not_reloading(found)
    }

    /// Returns all instance overrides, including those of unregistered instances, each with the log index of its latest
    /// change.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn naming_overrides(&self) -> Result<Vec<OverrideInfo>, ReadError> {
        let mut found = Vec::new();
        for row in self.tables()?.scan(rows::OVERRIDES, &[]) {
            let (key, row) = row?;
            let (service, endpoint) = rows::read_override_key(&key)?;
            let (set, changed) = rows::read_instance_override(row)?;
            found.push(OverrideInfo {
                service,
                endpoint,
                changed,
                until_ms: set.until_ms,
                is_maintenance: set.is_maintenance,
            });
        }
        self.check_not_reloading(found)
    }
}
